//! The simulator's record of the disk faults that it injected.
//!
//! Only this record can excuse a halt or a missing response. An engine's own reports about its disk
//! are checked against the record.
//!
//! Corruption means a silent change to synced data. Losing unsynced data is not corruption, and
//! neither is a failed fsync, because the engine sees the error.

use synod_adapter::ids::Node;
use synod_adapter::time::Instant;

use crate::world::disk::{CorruptedSector, CorruptionId, CorruptionKind};
use crate::world::lost_data::LostData;

/// The guarantee that a quorum must give when all other replicas are down, from weakest to
/// strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum RequiredAvailability {
    /// No guarantee: a member has corruption that no checksum can detect.
    Nothing,
    /// Safety only: a member has detectable corruption or lost its disk. The quorum may be
    /// unavailable, but must not give a wrong response.
    Truth,
    /// Safety and availability: the quorum must respond correctly to every request.
    Answers,
}

/// One corrupted sector.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CorruptSector {
    /// The sector and the kind of corruption.
    pub hit: CorruptedSector,
    /// The time of the injection.
    pub time: Instant,
    /// Whether the corruption is gone, because the sector was overwritten or its file was durably
    /// removed.
    pub mended: bool,
}

impl CorruptSector {
    /// Returns whether the replica may lack synced data because of this sector.
    ///
    /// Detectable corruption (a bad checksum, or a hole before later data) stops counting once it
    /// is gone, because the engine had to notice it before then. A sector that reverted to its old
    /// content looks valid, so even a correct engine may have continued without the lost data.
    const fn loses_data(&self) -> bool {
        !self.mended || self.misleads()
    }

    /// Returns whether the engine cannot detect this corruption.
    const fn misleads(&self) -> bool {
        matches!(self.hit.damage, CorruptionKind::Outdated)
    }
}

/// The disk faults of one replica.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct ReplicaFaults {
    damaged: Vec<CorruptSector>,
    /// The number of I/O errors that were injected in the current boot.
    failures: u32,
    /// The number of those errors that hit reads.
    unread: u32,
    /// The time at which the whole disk was last lost.
    lost: Option<Instant>,
    /// Whether the state machine has diverged. Its snapshots may keep the change in later boots.
    has_diverged: bool,
    /// Whether an earlier member's disk in this machine was corrupted or lost.
    had_earlier_fault: bool,
    /// Whether a fault that destroys data was aimed at the disk. It may take effect later, or never.
    is_targeted: bool,
}

/// The disk faults that were injected at each replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InjectedFaultLog {
    nodes: Vec<ReplicaFaults>,
    /// The number of I/O errors in one boot that the engine must tolerate without halting.
    borne: u32,
    /// Whether the state of any replica has diverged.
    has_divergence: bool,
    /// Whether a divergence has reached a replica at which it was not injected.
    has_spread: bool,
}

impl ReplicaFaults {
    const fn was_damaged(&self) -> bool {
        self.lost.is_some()
            || self.has_diverged
            || !self.damaged.is_empty()
            || self.had_earlier_fault
    }
}

impl InjectedFaultLog {
    /// Creates an empty record. The engine must tolerate `tolerated_errors` I/O errors in each boot.
    pub fn new(replicas: u8, tolerated_errors: u32) -> Self {
        Self {
            borne: tolerated_errors,
            has_divergence: false,
            has_spread: false,
            nodes: vec![ReplicaFaults::default(); usize::from(replicas)],
        }
    }

    /// Records a boot of `node`. I/O errors of earlier boots excuse nothing in the new boot.
    pub fn on_boot(&mut self, node: Node) {
        let record = self.record(node);
        (record.failures, record.unread) = (0, 0);
    }

    /// Records an injected I/O error. `read` says whether the operation was a read.
    pub fn record_io_error(&mut self, node: Node, read: bool) {
        let record = self.record(node);
        record.failures += 1;
        record.unread += u32::from(read);
    }

    /// Records the corruption of a synced sector.
    pub fn record_corruption(&mut self, node: Node, hit: CorruptedSector, time: Instant) {
        self.record(node).damaged.push(CorruptSector {
            hit,
            time,
            mended: false,
        });
    }

    /// Records the loss of the whole disk.
    pub fn record_disk_loss(&mut self, node: Node, time: Instant) {
        self.record(node).lost = Some(time);
    }

    /// Records that the state of `node` was changed without a command.
    pub fn record_divergence(&mut self, node: Node) {
        self.has_divergence = true;
        self.record(node).has_diverged = true;
    }

    /// Records that `node` has taken over the state of a diverged replica, or cannot outvote it.
    pub fn record_spread_divergence(&mut self, node: Node) {
        self.has_spread = true;
        self.record_divergence(node);
    }

    /// Returns whether the state of any replica has diverged.
    #[inline]
    pub const fn has_divergence(&self) -> bool {
        self.has_divergence
    }

    /// Returns whether a divergence has reached a replica at which it was not injected.
    pub const fn has_spread_divergence(&self) -> bool {
        self.has_spread
    }

    /// Returns whether the state of the member in `node` has ever diverged.
    pub fn has_diverged(&self, node: Node) -> bool {
        self.of(node).is_some_and(|record| record.has_diverged)
    }

    /// Records that `node` holds a new member, which the faults of the old disk do not excuse.
    /// `had_fault` says whether there were any.
    pub fn record_new_disk(&mut self, node: Node, had_fault: bool) {
        *self.record(node) = ReplicaFaults {
            had_earlier_fault: had_fault,
            ..ReplicaFaults::default()
        };
    }

    /// Records that a fault which destroys data is aimed at the disk of `node`.
    pub fn record_victim(&mut self, node: Node) {
        self.record(node).is_targeted = true;
    }

    /// Returns whether a fault that destroys data has ever been aimed at the current disk of `node`.
    pub fn is_victim(&self, node: Node) -> bool {
        self.of(node).is_some_and(|record| {
            record.is_targeted
                || record.has_diverged
                || record.lost.is_some()
                || !record.damaged.is_empty()
        })
    }

    /// Marks all corruption of `node` as gone unless it is in `flaws`, the sorted result of
    /// [`Disk::corruptions`](crate::world::disk::Disk::corruptions). Only needed if [`InjectedFaultLog::has_damage`]
    /// returns true.
    pub fn reconcile(&mut self, node: Node, flaws: &[CorruptionId]) {
        for damaged in &mut self.record(node).damaged {
            damaged.mended = flaws.binary_search(&damaged.hit.flaw).is_err();
        }
    }

    /// Returns whether `node` has corruption that is not known to be gone.
    pub fn has_damage(&self, node: Node) -> bool {
        self.of(node)
            .is_some_and(|record| record.damaged.iter().any(|damaged| !damaged.mended))
    }

    /// Returns whether any disk was ever corrupted or lost.
    pub fn was_damaged(&self) -> bool {
        self.nodes.iter().any(ReplicaFaults::was_damaged)
    }

    /// Returns whether the disk of `node` was ever corrupted or lost.
    pub fn had_disk_fault(&self, node: Node) -> bool {
        self.of(node).is_some_and(ReplicaFaults::was_damaged)
    }

    /// Returns all corruption that was ever injected at `node`, oldest first.
    pub fn damage(&self, node: Node) -> &[CorruptSector] {
        self.of(node).map_or(&[], |record| &record.damaged)
    }

    /// Returns whether a fault can have caused a halt of `node`: its disk is corrupt or lost, or has
    /// had more I/O errors in this boot than the engine must tolerate.
    pub fn excuses_halt(&self, node: Node) -> bool {
        self.copy_lost(node) || self.io_kept_failing(node)
    }

    /// Returns whether a running `node` may report a file as corrupt: its disk is corrupt or lost,
    /// or a read has failed in this boot.
    pub fn explains_damage(&self, node: Node) -> bool {
        self.copy_lost(node) || self.of(node).is_some_and(|record| record.unread > 0)
    }

    /// Returns whether more reads have failed in this boot than the engine must tolerate.
    pub fn reads_kept_failing(&self, node: Node) -> bool {
        self.of(node)
            .is_some_and(|record| record.unread > self.borne)
    }

    /// Returns whether `node` may have lost synced data, or may find that its state differs from a
    /// quorum's. Only this excuses a halt that blames corruption.
    pub fn copy_lost(&self, node: Node) -> bool {
        self.has_spread
            || self.of(node).is_some_and(|record| {
                record.lost.is_some()
                    || record.has_diverged
                    || record.damaged.iter().any(CorruptSector::loses_data)
            })
    }

    /// Returns the guarantee that `quorum` must give when all other replicas are down.
    pub fn required_availability(&self, quorum: &[Node]) -> RequiredAvailability {
        let guarantee = |node: &Node| {
            if self.damage(*node).iter().any(CorruptSector::misleads) {
                RequiredAvailability::Nothing
            } else if self.copy_lost(*node) {
                RequiredAvailability::Truth
            } else {
                RequiredAvailability::Answers
            }
        };
        quorum
            .iter()
            .map(guarantee)
            .min()
            .unwrap_or(RequiredAvailability::Answers)
    }

    /// Returns the loss of `node` that lasts until its disk is replaced, whatever its files hold.
    pub(super) fn permanent_loss(&self, node: Node) -> Option<LostData> {
        let record = self.of(node)?;
        if record.lost.is_some() {
            return Some(LostData::irreparable(node, "its disk", None));
        }
        if record.has_diverged || self.has_spread {
            return Some(LostData::irreparable(
                node,
                "a state that agrees with its peers",
                None,
            ));
        }
        let outdated = record.damaged.iter().find(|sector| sector.misleads())?;
        Some(LostData::irreparable(
            node,
            "a synced write",
            Some(outdated.hit.to_string()),
        ))
    }

    /// Returns whether `node` has had more I/O errors in this boot than the engine must tolerate.
    pub(super) fn io_kept_failing(&self, node: Node) -> bool {
        self.of(node)
            .is_some_and(|record| record.failures > self.borne)
    }

    fn of(&self, node: Node) -> Option<&ReplicaFaults> {
        self.nodes.get(usize::from(node.0))
    }

    fn record(&mut self, node: Node) -> &mut ReplicaFaults {
        &mut self.nodes[usize::from(node.0)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_port::files::FileName;

    const ONE: Node = Node(0);
    const TWO: Node = Node(1);
    const THREE: Node = Node(2);

    fn hit(flaw: u32, damage: CorruptionKind) -> CorruptedSector {
        CorruptedSector {
            flaw: CorruptionId(flaw),
            file: FileName::new("log-00000001").expect("the name is valid"),
            sector: 3,
            damage,
        }
    }

    #[test]
    fn empty_record_excuses_nothing() {
        let ledger = InjectedFaultLog::new(3, 0);
        assert!(!ledger.excuses_halt(ONE) && !ledger.copy_lost(ONE) && !ledger.has_damage(ONE));
        assert_eq!(
            ledger.required_availability(&[ONE, TWO, THREE]),
            RequiredAvailability::Answers
        );
    }

    #[test]
    fn io_error_excuses_a_halt_in_its_boot_but_is_not_data_loss() {
        let mut ledger = InjectedFaultLog::new(3, 0);
        ledger.record_io_error(TWO, false);
        assert!(ledger.excuses_halt(TWO) && !ledger.excuses_halt(ONE));
        assert!(!ledger.explains_damage(TWO) && !ledger.reads_kept_failing(TWO));
        ledger.record_io_error(TWO, true);
        assert!(ledger.explains_damage(TWO) && ledger.reads_kept_failing(TWO));
        assert_eq!(
            ledger.required_availability(&[ONE, TWO]),
            RequiredAvailability::Answers
        );
        ledger.on_boot(TWO);
        assert!(!ledger.excuses_halt(TWO));
    }

    #[test]
    fn detectable_corruption_counts_as_data_loss_until_it_is_gone() {
        for damage in [
            CorruptionKind::Bit,
            CorruptionKind::Zeroed,
            CorruptionKind::Unwritten,
        ] {
            let mut ledger = InjectedFaultLog::new(3, 0);
            ledger.record_corruption(ONE, hit(4, damage), Instant(7));
            ledger.on_boot(ONE);
            assert!(ledger.excuses_halt(ONE) && ledger.copy_lost(ONE) && ledger.has_damage(ONE));
            assert_eq!(
                ledger.required_availability(&[ONE, TWO]),
                RequiredAvailability::Truth
            );
            assert_eq!(
                ledger.required_availability(&[TWO, THREE]),
                RequiredAvailability::Answers
            );
            ledger.reconcile(ONE, &[CorruptionId(2), CorruptionId(4)]);
            assert!(ledger.copy_lost(ONE));
            ledger.reconcile(ONE, &[CorruptionId(2)]);
            assert!(!ledger.copy_lost(ONE) && !ledger.excuses_halt(ONE));
            assert_eq!(
                ledger.required_availability(&[ONE, TWO]),
                RequiredAvailability::Answers
            );
            assert_eq!(ledger.damage(ONE).len(), 1);
        }
    }

    #[test]
    fn outdated_sector_counts_as_data_loss_permanently() {
        let mut ledger = InjectedFaultLog::new(3, 0);
        ledger.record_corruption(THREE, hit(0, CorruptionKind::Outdated), Instant(7));
        ledger.reconcile(THREE, &[]);
        assert!(ledger.copy_lost(THREE) && !ledger.has_damage(THREE));
        assert_eq!(
            ledger.required_availability(&[THREE, TWO]),
            RequiredAvailability::Nothing
        );
    }

    #[test]
    fn lost_disk_counts_as_data_loss() {
        let mut ledger = InjectedFaultLog::new(3, 0);
        ledger.record_disk_loss(TWO, Instant(1));
        assert!(
            ledger.copy_lost(TWO)
                && ledger.excuses_halt(TWO)
                && ledger.required_availability(&[TWO, ONE]) == RequiredAvailability::Truth
        );
    }
}
