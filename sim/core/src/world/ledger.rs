//! The simulator's record of the disk faults that it injected.
//!
//! Only this record can excuse a halt or a missing response. An engine's own reports about its disk
//! are checked against the record.
//!
//! Corruption means a silent change to synced data. Losing unsynced data is not corruption, and
//! neither is a failed fsync, because the engine sees the error.

use synod_adapter::ids::Node;
use synod_adapter::time::Instant;

use crate::world::disk::{Damage, FlawId, Hit};

/// The guarantee that a quorum must give when all other replicas are down, from weakest to
/// strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Owed {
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
pub struct Damaged {
    /// The sector and the kind of corruption.
    pub hit: Hit,
    /// The time of the injection.
    pub time: Instant,
    /// Whether the corruption is gone, because the sector was overwritten or its file was durably
    /// removed.
    pub mended: bool,
}

impl Damaged {
    /// Returns whether the replica may lack synced data because of this sector.
    ///
    /// Detectable corruption (a bad checksum, or a hole before later data) stops counting once it
    /// is gone, because the engine had to notice it before then. A sector that reverted to its old
    /// content looks valid, so even a correct engine may have continued without the lost data.
    const fn costs_the_copy(&self) -> bool {
        !self.mended || self.misleads()
    }

    /// Returns whether the engine cannot detect this corruption.
    const fn misleads(&self) -> bool {
        matches!(self.hit.damage, Damage::Outdated)
    }
}

/// The disk faults of one replica.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Record {
    damaged: Vec<Damaged>,
    /// The number of I/O errors that were injected in the current boot.
    failures: u32,
    /// The number of those errors that hit reads.
    unread: u32,
    /// The time at which the whole disk was last lost.
    lost: Option<Instant>,
}

/// The disk faults that were injected at each replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Ledger {
    nodes: Vec<Record>,
    /// The number of I/O errors in one boot that the engine must tolerate without halting.
    borne: u32,
}

impl Record {
    const fn was_damaged(&self) -> bool {
        self.lost.is_some() || !self.damaged.is_empty()
    }
}

impl Ledger {
    /// Creates an empty record. The engine must tolerate `tolerated_errors` I/O errors in each boot.
    #[must_use]
    pub fn new(replicas: u8, tolerated_errors: u32) -> Self {
        Self {
            borne: tolerated_errors,
            nodes: vec![Record::default(); usize::from(replicas)],
        }
    }

    /// Records a boot of `node`. I/O errors of earlier boots excuse nothing in the new boot.
    pub fn booted(&mut self, node: Node) {
        let record = self.record(node);
        (record.failures, record.unread) = (0, 0);
    }

    /// Records an injected I/O error. `read` says whether the operation was a read.
    pub fn failed(&mut self, node: Node, read: bool) {
        let record = self.record(node);
        record.failures += 1;
        record.unread += u32::from(read);
    }

    /// Records the corruption of a synced sector.
    pub fn damaged(&mut self, node: Node, hit: Hit, time: Instant) {
        self.record(node).damaged.push(Damaged {
            hit,
            time,
            mended: false,
        });
    }

    /// Records the loss of the whole disk.
    pub fn lost(&mut self, node: Node, time: Instant) {
        self.record(node).lost = Some(time);
    }

    /// Marks all corruption of `node` as gone unless it is in `flaws`, the sorted result of
    /// [`Disk::flaws`](crate::world::disk::Disk::flaws). Only needed if [`Ledger::has_damage`]
    /// returns true.
    pub fn reconcile(&mut self, node: Node, flaws: &[FlawId]) {
        for damaged in &mut self.record(node).damaged {
            damaged.mended = flaws.binary_search(&damaged.hit.flaw).is_err();
        }
    }

    /// Returns whether `node` has corruption that is not known to be gone.
    #[must_use]
    pub fn has_damage(&self, node: Node) -> bool {
        self.of(node)
            .is_some_and(|record| record.damaged.iter().any(|damaged| !damaged.mended))
    }

    /// Returns whether any disk was ever corrupted or lost.
    #[must_use]
    pub fn was_damaged(&self) -> bool {
        self.nodes.iter().any(Record::was_damaged)
    }

    /// Returns whether the disk of `node` was ever corrupted or lost.
    #[must_use]
    pub fn has_suffered(&self, node: Node) -> bool {
        self.of(node).is_some_and(Record::was_damaged)
    }

    /// Returns all corruption that was ever injected at `node`, oldest first.
    #[must_use]
    pub fn damage(&self, node: Node) -> &[Damaged] {
        self.of(node).map_or(&[], |record| &record.damaged)
    }

    /// Returns whether `node` may halt: its disk is corrupt or lost, or has had more I/O errors in
    /// this boot than the engine must tolerate.
    #[must_use]
    pub fn excuses_halt(&self, node: Node) -> bool {
        let failed = |record: &Record| record.failures > self.borne;
        self.copy_lost(node) || self.of(node).is_some_and(failed)
    }

    /// Returns whether a running `node` may report a file as corrupt: its disk is corrupt or lost,
    /// or a read has failed in this boot.
    #[must_use]
    pub fn explains_damage(&self, node: Node) -> bool {
        self.copy_lost(node) || self.of(node).is_some_and(|record| record.unread > 0)
    }

    /// Returns whether more reads have failed in this boot than the engine must tolerate.
    #[must_use]
    pub fn reads_kept_failing(&self, node: Node) -> bool {
        self.of(node)
            .is_some_and(|record| record.unread > self.borne)
    }

    /// Returns whether `node` may have lost synced data. Only this excuses a halt that blames
    /// corruption.
    #[must_use]
    pub fn copy_lost(&self, node: Node) -> bool {
        self.of(node).is_some_and(|record| {
            record.lost.is_some() || record.damaged.iter().any(Damaged::costs_the_copy)
        })
    }

    /// Returns the guarantee that `quorum` must give when all other replicas are down.
    #[must_use]
    pub fn owed(&self, quorum: &[Node]) -> Owed {
        let guarantee = |node: &Node| {
            if self.damage(*node).iter().any(Damaged::misleads) {
                Owed::Nothing
            } else if self.copy_lost(*node) {
                Owed::Truth
            } else {
                Owed::Answers
            }
        };
        quorum.iter().map(guarantee).min().unwrap_or(Owed::Answers)
    }

    fn of(&self, node: Node) -> Option<&Record> {
        self.nodes.get(usize::from(node.0))
    }

    fn record(&mut self, node: Node) -> &mut Record {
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

    fn hit(flaw: u32, damage: Damage) -> Hit {
        Hit {
            flaw: FlawId(flaw),
            file: FileName::new("log-00000001").expect("the name is valid"),
            sector: 3,
            damage,
        }
    }

    #[test]
    fn empty_record_excuses_nothing() {
        let ledger = Ledger::new(3, 0);
        assert!(!ledger.excuses_halt(ONE) && !ledger.copy_lost(ONE) && !ledger.has_damage(ONE));
        assert_eq!(ledger.owed(&[ONE, TWO, THREE]), Owed::Answers);
    }

    #[test]
    fn io_error_excuses_a_halt_in_its_boot_but_is_not_data_loss() {
        let mut ledger = Ledger::new(3, 0);
        ledger.failed(TWO, false);
        assert!(ledger.excuses_halt(TWO) && !ledger.excuses_halt(ONE));
        assert!(!ledger.explains_damage(TWO) && !ledger.reads_kept_failing(TWO));
        ledger.failed(TWO, true);
        assert!(ledger.explains_damage(TWO) && ledger.reads_kept_failing(TWO));
        assert_eq!(ledger.owed(&[ONE, TWO]), Owed::Answers);
        ledger.booted(TWO);
        assert!(!ledger.excuses_halt(TWO));
    }

    #[test]
    fn detectable_corruption_counts_as_data_loss_until_it_is_gone() {
        for damage in [Damage::Bit, Damage::Zeroed, Damage::Unwritten] {
            let mut ledger = Ledger::new(3, 0);
            ledger.damaged(ONE, hit(4, damage), Instant(7));
            ledger.booted(ONE);
            assert!(ledger.excuses_halt(ONE) && ledger.copy_lost(ONE) && ledger.has_damage(ONE));
            assert_eq!(ledger.owed(&[ONE, TWO]), Owed::Truth);
            assert_eq!(ledger.owed(&[TWO, THREE]), Owed::Answers);
            ledger.reconcile(ONE, &[FlawId(2), FlawId(4)]);
            assert!(ledger.copy_lost(ONE));
            ledger.reconcile(ONE, &[FlawId(2)]);
            assert!(!ledger.copy_lost(ONE) && !ledger.excuses_halt(ONE));
            assert_eq!(ledger.owed(&[ONE, TWO]), Owed::Answers);
            assert_eq!(ledger.damage(ONE).len(), 1);
        }
    }

    #[test]
    fn outdated_sector_counts_as_data_loss_permanently() {
        let mut ledger = Ledger::new(3, 0);
        ledger.damaged(THREE, hit(0, Damage::Outdated), Instant(7));
        ledger.reconcile(THREE, &[]);
        assert!(ledger.copy_lost(THREE) && !ledger.has_damage(THREE));
        assert_eq!(ledger.owed(&[THREE, TWO]), Owed::Nothing);
    }

    #[test]
    fn lost_disk_counts_as_data_loss() {
        let mut ledger = Ledger::new(3, 0);
        ledger.lost(TWO, Instant(1));
        assert!(
            ledger.copy_lost(TWO)
                && ledger.excuses_halt(TWO)
                && ledger.owed(&[TWO, ONE]) == Owed::Truth
        );
    }
}
