//! The simulator's own record of what it did to disks: the only source of excuses. What a subject
//! says of its disk is checked against it and never believed.
//!
//! Losing what no sync covered is no damage and excuses nothing, and neither does a failed sync, of
//! which the subject was told. Damage is what hit synced data behind the subject's back.

use synod_adapter::ids::Node;
use synod_adapter::time::Instant;

use crate::world::disk::{Damage, FlawId, Hit};

/// What a quorum that is left alone owes to whoever asks it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Owed {
    /// Nothing: a copy in it was damaged in a way that no redundancy reveals.
    Nothing,
    /// It may be silent, and must not lie: a copy in it is damaged or lost, and can be seen to be.
    Truth,
    /// Every answer, and the right one.
    Answers,
}

/// One place that was damaged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Damaged {
    /// Where and how.
    pub hit: Hit,
    /// When.
    pub time: Instant,
    /// It is no longer on the media: written over, or its file is durably removed.
    pub mended: bool,
}

impl Damaged {
    /// Whether the node's copy may lack something that was synced.
    ///
    /// What a checksum can tell, or a hole before later data, is no danger once it is mended: until then the
    /// subject had to notice. A sector that holds what it held before looks sound, so the subject may in
    /// good faith have gone on without what it should hold.
    const fn costs_the_copy(&self) -> bool {
        !self.mended || self.misleads()
    }

    /// Whether the subject may have gone on in good faith without what it should hold.
    const fn misleads(&self) -> bool {
        matches!(self.hit.damage, Damage::Outdated)
    }
}

/// What was done to one node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Record {
    damaged: Vec<Damaged>,
    /// Disk operations of the present boot that failed though nothing was wrong with the request.
    failures: u32,
    /// Those of them that read.
    unread: u32,
    /// Its whole disk is gone.
    lost: Option<Instant>,
}

/// What was done to all nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Ledger {
    nodes: Vec<Record>,
    /// So many failures of a disk in one boot excuse nothing yet.
    borne: u32,
}

impl Record {
    const fn was_damaged(&self) -> bool {
        self.lost.is_some() || !self.damaged.is_empty()
    }
}

impl Ledger {
    /// Nothing was done to these replicas, which bear so many failures of their disks in one boot.
    #[must_use]
    pub fn new(replicas: u8, borne: u32) -> Self {
        Self {
            borne,
            nodes: vec![Record::default(); usize::from(replicas)],
        }
    }

    /// The node started: what failed in earlier boots explains nothing in this one.
    pub fn booted(&mut self, node: Node) {
        let record = self.record(node);
        (record.failures, record.unread) = (0, 0);
    }

    /// A disk operation of the node was made to fail, which was to read something or not.
    pub fn failed(&mut self, node: Node, read: bool) {
        let record = self.record(node);
        record.failures += 1;
        record.unread += u32::from(read);
    }

    /// A synced sector of the node was damaged.
    pub fn damaged(&mut self, node: Node, hit: Hit, time: Instant) {
        self.record(node).damaged.push(Damaged {
            hit,
            time,
            mended: false,
        });
    }

    /// The node's whole disk was lost.
    pub fn lost(&mut self, node: Node, time: Instant) {
        self.record(node).lost = Some(time);
    }

    /// Tells which of the node's flaws are still on its media, in order
    /// ([`Disk::flaws`](crate::world::disk::Disk::flaws)). Worth asking only when
    /// [`Ledger::has_damage`] says so.
    pub fn reconcile(&mut self, node: Node, flaws: &[FlawId]) {
        for damaged in &mut self.record(node).damaged {
            damaged.mended = flaws.binary_search(&damaged.hit.flaw).is_err();
        }
    }

    /// Whether the node has damage that is not known to be mended.
    #[must_use]
    pub fn has_damage(&self, node: Node) -> bool {
        self.of(node)
            .is_some_and(|record| record.damaged.iter().any(|damaged| !damaged.mended))
    }

    /// Whether any disk was ever damaged or lost.
    #[must_use]
    pub fn was_damaged(&self) -> bool {
        self.nodes.iter().any(Record::was_damaged)
    }

    /// Whether the node's disk was.
    #[must_use]
    pub fn has_suffered(&self, node: Node) -> bool {
        self.of(node).is_some_and(Record::was_damaged)
    }

    /// All damage that was ever done to the node, in order of time.
    #[must_use]
    pub fn damage(&self, node: Node) -> &[Damaged] {
        self.of(node).map_or(&[], |record| &record.damaged)
    }

    /// Whether the node may halt by its own will: its disk is damaged or lost, or has failed it in
    /// this boot more often than it bears.
    #[must_use]
    pub fn excuses_halt(&self, node: Node) -> bool {
        let failed = |record: &Record| record.failures > self.borne;
        self.copy_lost(node) || self.of(node).is_some_and(failed)
    }

    /// Whether the node may take a file for damaged while it runs: something is, or could not be read in
    /// this boot.
    #[must_use]
    pub fn explains_damage(&self, node: Node) -> bool {
        self.copy_lost(node) || self.of(node).is_some_and(|record| record.unread > 0)
    }

    /// Whether more reads failed in this boot than the node tolerates.
    #[must_use]
    pub fn reads_kept_failing(&self, node: Node) -> bool {
        self.of(node)
            .is_some_and(|record| record.unread > self.borne)
    }

    /// Whether the node's copy does not count towards what the cluster must remember. A halt for
    /// good, because of the disk, is excused by nothing less.
    #[must_use]
    pub fn copy_lost(&self, node: Node) -> bool {
        self.of(node).is_some_and(|record| {
            record.lost.is_some() || record.damaged.iter().any(Damaged::costs_the_copy)
        })
    }

    /// What this quorum owes when it is left alone.
    #[must_use]
    pub fn owed(&self, quorum: &[Node]) -> Owed {
        let owes = |node: &Node| {
            if self.damage(*node).iter().any(Damaged::misleads) {
                Owed::Nothing
            } else if self.copy_lost(*node) {
                Owed::Truth
            } else {
                Owed::Answers
            }
        };
        quorum.iter().map(owes).min().unwrap_or(Owed::Answers)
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
            file: FileName::new("log-00000001").expect("a name"),
            sector: 3,
            damage,
        }
    }

    #[test]
    fn nothing_done_excuses_nothing() {
        let ledger = Ledger::new(3, 0);
        assert!(!ledger.excuses_halt(ONE) && !ledger.copy_lost(ONE) && !ledger.has_damage(ONE));
        assert_eq!(ledger.owed(&[ONE, TWO, THREE]), Owed::Answers);
    }

    #[test]
    fn a_failing_disk_excuses_a_halt_of_that_boot_but_costs_no_copy() {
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
    fn damage_that_can_be_seen_costs_the_copy_until_it_is_mended() {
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
    fn an_outdated_sector_costs_the_copy_for_good() {
        let mut ledger = Ledger::new(3, 0);
        ledger.damaged(THREE, hit(0, Damage::Outdated), Instant(7));
        ledger.reconcile(THREE, &[]);
        assert!(ledger.copy_lost(THREE) && !ledger.has_damage(THREE));
        assert_eq!(ledger.owed(&[THREE, TWO]), Owed::Nothing);
    }

    #[test]
    fn a_lost_disk_costs_the_copy() {
        let mut ledger = Ledger::new(3, 0);
        ledger.lost(TWO, Instant(1));
        assert!(
            ledger.copy_lost(TWO)
                && ledger.excuses_halt(TWO)
                && ledger.owed(&[TWO, ONE]) == Owed::Truth
        );
    }
}
