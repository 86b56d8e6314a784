//! Tracks which replicas have each committed value on disk.
//!
//! The `last-holder` role, `lag` expectations and targeted audits use this state. The adapter's
//! reader decodes it from the sectors of each fsync, and the engine's own reports are not used.
//! Corruption is not tracked here: callers pass in the replicas that have lost data.

use std::collections::BTreeMap;

use synod_adapter::fact::BallotPair;
use synod_adapter::ids::Node;
use synod_adapter::process::{DurableRecord, Reader, StorageReader};
use synod_port::files::FileName;

use super::voters::BallotVoters;

/// The durable accepts for one value at one ballot.
#[derive(Clone, Copy, Debug)]
struct DurableAccepts {
    ballot: BallotPair,
    value: u64,
    /// A bit for each replica that has accepted.
    voters: u16,
}

/// The durable copies of a value that replicas have learned from a peer as committed.
#[derive(Clone, Copy, Debug)]
struct LearnedCopies {
    value: u64,
    /// A bit for each replica that has a copy.
    replicas: u16,
}

/// The durable records of one slot.
#[derive(Clone, Default, Debug)]
struct SlotRecords {
    casts: Vec<DurableAccepts>,
    learned: Vec<LearnedCopies>,
    /// A bit for each replica that has lost its disk and not written this slot since.
    lost: u16,
}

/// The durable records of all replicas.
#[derive(Clone)]
pub(crate) struct DurabilityTracker {
    /// The decoder of each replica's disk.
    media: Vec<Box<dyn StorageReader>>,
    pub voters: BallotVoters,
    /// The slots from `held_below` on.
    slots: BTreeMap<u64, SlotRecords>,
    /// Every replica has stored the committed value of each slot below this one.
    held_below: u64,
    /// For each replica, the slot below which its snapshots cover everything.
    saved: Vec<u64>,
    /// For each replica, the value of `held_below` when it last lost its disk.
    lost_below: Vec<u64>,
}

impl DurabilityTracker {
    /// Creates an empty tracker, or returns `None` if `reader` cannot decode disks.
    pub fn new(replicas: u8, voters: BallotVoters, reader: &dyn Reader) -> Option<Self> {
        let media: Option<Vec<_>> = (0..replicas).map(|_| reader.media()).collect();
        Some(Self {
            media: media?,
            voters,
            slots: BTreeMap::new(),
            held_below: 0,
            saved: vec![0; usize::from(replicas)],
            lost_below: vec![0; usize::from(replicas)],
        })
    }

    /// Records that `sectors` of `file` have become durable at `node`.
    pub fn synced(&mut self, node: Node, file: FileName, sectors: &[(u32, &[u8])]) {
        self.read(node, |media, found| media.synced(file, sectors, found));
    }

    /// Records that the durable file names of `node` are now exactly `names`.
    pub fn named(&mut self, node: Node, names: &[FileName]) {
        self.read(node, |media, found| media.named(names, found));
    }

    pub fn power_lost(&mut self, node: Node) {
        self.read(node, |media, _| media.power_lost());
    }

    pub fn booted(&mut self, node: Node) {
        self.read(node, |media, _| media.booted());
    }

    /// Records that `node` has lost its disk. Committed slots stay committed.
    pub fn lost(&mut self, node: Node) {
        let bit = 1 << node.0;
        self.slots.values_mut().for_each(|held| held.lost |= bit);
        self.saved[usize::from(node.0)] = 0;
        self.lost_below[usize::from(node.0)] = self.held_below;
    }

    /// Replaces the decoder of `node`, whose disk was lost and then formatted.
    pub fn formatted(&mut self, node: Node, media: Box<dyn StorageReader>) {
        self.media[usize::from(node.0)] = media;
    }

    /// Runs `reading` on the decoder of `node`, and adds the records that it finds.
    fn read(
        &mut self,
        node: Node,
        reading: impl FnOnce(&mut dyn StorageReader, &mut Vec<DurableRecord>),
    ) {
        let Some(media) = self.media.get_mut(usize::from(node.0)) else {
            return;
        };
        let mut found = Vec::new();
        reading(&mut **media, &mut found);
        for durable in found {
            self.holds(node, &durable);
        }
    }

    /// Adds a durable record of `node`, and drops the slots that all replicas now have.
    fn holds(&mut self, node: Node, durable: &DurableRecord) {
        let bit = 1 << node.0;
        match *durable {
            DurableRecord::Vote {
                slot,
                ballot,
                value,
            } if slot >= self.held_below => {
                let held = self.slots.entry(slot).or_default();
                held.lost &= !bit;
                let casts = &mut held.casts;
                let same =
                    |cast: &&mut DurableAccepts| (cast.ballot, cast.value) == (ballot, value);
                match casts.iter_mut().find(same) {
                    Some(cast) => cast.voters |= bit,
                    None => casts.push(DurableAccepts {
                        ballot,
                        value,
                        voters: bit,
                    }),
                }
            }
            DurableRecord::Learned { slot, value } if slot >= self.held_below => {
                let held = self.slots.entry(slot).or_default();
                held.lost &= !bit;
                let learned = &mut held.learned;
                match learned.iter_mut().find(|copies| copies.value == value) {
                    Some(copies) => copies.replicas |= bit,
                    None => learned.push(LearnedCopies {
                        value,
                        replicas: bit,
                    }),
                }
            }
            DurableRecord::Snapshot { below } => {
                let saved = &mut self.saved[usize::from(node.0)];
                *saved = below.max(*saved);
            }
            DurableRecord::Promise(_)
            | DurableRecord::Vote { .. }
            | DurableRecord::Learned { .. } => return,
        }
        let all = self.all_replicas();
        while let Some(first) = self.slots.get(&self.held_below)
            && self.of(self.held_below, first) == Some(all)
        {
            self.slots.remove(&self.held_below);
            self.held_below += 1;
        }
    }

    /// Returns whether a quorum has durably accepted one value in `slot`, or a snapshot covers it.
    pub fn is_chosen(&self, slot: u64) -> bool {
        let holds = |held| self.of(slot, held).is_some();
        slot < self.held_below
            || self.saved.iter().any(|below| *below > slot)
            || self.slots.get(&slot).is_some_and(holds)
    }

    /// Returns a bit for each replica that has the committed value of `slot` on disk, or `None` if
    /// the slot is not committed.
    fn of(&self, slot: u64, held: &SlotRecords) -> Option<u16> {
        let quorum = |cast: &&DurableAccepts| self.voters.is_quorum(cast.ballot, cast.voters);
        let chosen = held.casts.iter().find(quorum)?.value;
        let voters = held.casts.iter().filter(|cast| cast.value == chosen);
        let voters = voters.fold(0, |nodes, cast| nodes | cast.voters);
        let learned = held.learned.iter().find(|copies| copies.value == chosen);
        let saved = (0..).zip(&self.saved).filter(|(_, below)| **below > slot);
        let saved = saved.fold(0, |nodes, (node, _)| nodes | 1 << node);
        let logged = voters | learned.map_or(0, |copies| copies.replicas);
        Some(saved | logged & !held.lost)
    }

    fn all_replicas(&self) -> u16 {
        (1 << self.media.len()) - 1
    }

    /// Returns the number of committed slots that `node` does not have on disk.
    pub fn lag(&self, node: Node) -> u64 {
        let slots = self.slots.iter();
        let chosen = slots.filter_map(|(slot, held)| self.of(*slot, held));
        let lacks = chosen.filter(|holders| holders >> node.0 & 1 == 0).count() as u64;
        let node = usize::from(node.0);
        lacks + self.lost_below[node].saturating_sub(self.saved[node])
    }

    /// Finds the newest committed slot that has exactly one intact copy, and returns the replica
    /// with that copy. `lost` tells which replicas have lost data.
    pub fn last(&self, lost: impl Fn(Node) -> bool) -> Option<Node> {
        let nodes = (0..self.media.len() as u8).map(Node);
        let intact = nodes.filter(|node| !lost(*node));
        let intact = intact.fold(0, |nodes, node| nodes | 1 << node.0);
        let all = (self.held_below > 0).then(|| self.all_replicas());
        let newest_first = self.slots.iter().rev();
        let newest_first = newest_first.filter_map(|(slot, held)| self.of(*slot, held));
        let mut copies = newest_first.chain(all).map(|holders| holders & intact);
        let last: u16 = copies.find(|copies| copies.count_ones() == 1)?;
        u8::try_from(last.trailing_zeros()).ok().map(Node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::process::Subject;
    use synod_builtin::paxos::Synod;

    fn three() -> DurabilityTracker {
        let reader = Synod.reader().expect("the engine has a reader");
        DurabilityTracker::new(3, BallotVoters::fixed(3), reader).expect("the reader decodes disks")
    }

    fn accept(tracker: &mut DurabilityTracker, node: u8, slot: u64, ballot: u64, value: u64) {
        let accept = DurableRecord::Vote {
            slot,
            ballot: (ballot, 0),
            value,
        };
        tracker.holds(Node(node), &accept);
    }

    fn learn(tracker: &mut DurabilityTracker, node: u8, slot: u64, value: u64) {
        tracker.holds(Node(node), &DurableRecord::Learned { slot, value });
    }

    fn lags(tracker: &DurabilityTracker) -> [u64; 3] {
        [0, 1, 2].map(|node| tracker.lag(Node(node)))
    }

    #[test]
    fn replica_lags_until_it_stores_the_committed_values() {
        let mut tracker = three();
        for slot in 0..5 {
            accept(&mut tracker, 0, slot, 1, 7);
        }
        assert_eq!(lags(&tracker), [0, 0, 0], "no slot is committed");
        for slot in 0..5 {
            accept(&mut tracker, 1, slot, 1, 7);
        }
        assert_eq!(lags(&tracker), [0, 0, 5]);
        // A copy of a value other than the committed one does not count.
        accept(&mut tracker, 2, 4, 0, 8);
        learn(&mut tracker, 2, 3, 8);
        assert_eq!(lags(&tracker), [0, 0, 5]);
        learn(&mut tracker, 2, 0, 7);
        accept(&mut tracker, 2, 2, 1, 7);
        assert_eq!(lags(&tracker), [0, 0, 3]);
        assert_eq!((tracker.held_below, tracker.slots.len()), (1, 4));
        // Late accepts in a slot that all replicas have change nothing.
        accept(&mut tracker, 0, 0, 2, 7);
        accept(&mut tracker, 1, 0, 2, 7);
        assert_eq!(lags(&tracker), [0, 0, 3]);
    }

    #[test]
    fn replica_that_lost_its_disk_lags_until_it_has_a_snapshot() {
        let mut tracker = three();
        for slot in 0..5 {
            (0..3).for_each(|node| accept(&mut tracker, node, slot, 1, 7));
        }
        accept(&mut tracker, 1, 5, 1, 7);
        accept(&mut tracker, 2, 5, 1, 7);
        assert_eq!(lags(&tracker), [1, 0, 0]);
        tracker.lost(Node(2));
        assert_eq!(lags(&tracker), [1, 0, 6], "slot 5 stays committed");
        accept(&mut tracker, 2, 5, 2, 7);
        assert_eq!(lags(&tracker), [1, 0, 5]);
        tracker.holds(Node(2), &DurableRecord::Snapshot { below: 4 });
        assert_eq!(lags(&tracker), [1, 0, 1]);
    }

    #[test]
    fn last_holder_has_the_only_intact_copy() {
        let none = |_: Node| false;
        let (first, second) = (|node: Node| node.0 == 0, |node: Node| node.0 == 1);
        let mut tracker = three();
        accept(&mut tracker, 0, 0, 1, 7);
        assert_eq!(tracker.last(second), None, "no slot is committed");
        accept(&mut tracker, 1, 0, 1, 7);
        assert_eq!(tracker.last(none), None, "two copies are intact");
        assert_eq!(tracker.last(first), Some(Node(1)));
        assert_eq!(tracker.last(second), Some(Node(0)));
        learn(&mut tracker, 2, 0, 7);
        assert_eq!(
            tracker.last(first),
            None,
            "r3 has learned a second intact copy"
        );
        assert_eq!(tracker.held_below, 1);
        assert_eq!(tracker.last(|node| node.0 != 2), Some(Node(2)));
        assert_eq!(tracker.last(|_| true), None, "no copy is intact");
        // The newest slot with a single intact copy decides.
        accept(&mut tracker, 1, 1, 1, 7);
        accept(&mut tracker, 2, 1, 1, 7);
        assert_eq!(tracker.last(|node| node.0 == 2), Some(Node(1)));
        assert_eq!(tracker.last(first), None);
    }
}
