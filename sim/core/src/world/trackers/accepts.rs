//! Tracks which replicas have accepted the newest values, so that faults can target them.
//!
//! The tracker decodes messages as they are sent, with the adapter's reader. The proposer of a
//! ballot counts as an acceptor, although it sends no accept message.

use synod_adapter::fact::BallotPair;
use synod_adapter::ids::Node;
use synod_adapter::process::{Claim, Reader};

use super::voters::BallotVoters;

/// The number of (slot, ballot) pairs that are kept. The lowest are forgotten first.
const SLOTS: usize = 64;

/// The accepts for one slot at one ballot.
#[derive(Clone, Copy, Debug)]
struct SlotAccepts {
    slot: u64,
    ballot: BallotPair,
    /// A bit for each replica that has accepted.
    voters: u16,
}

/// The accepts in the newest slots.
#[derive(Clone)]
pub(crate) struct AcceptTracker {
    reader: Option<&'static dyn Reader>,
    pub voters: BallotVoters,
    /// Sorted by slot and ballot.
    casts: Vec<SlotAccepts>,
}

impl AcceptTracker {
    /// Creates an empty tracker. Without a `reader`, it stays empty.
    pub const fn new(voters: BallotVoters, reader: Option<&'static dyn Reader>) -> Self {
        Self {
            reader,
            voters,
            casts: Vec::new(),
        }
    }

    /// Records the accepts in a message that `node` sends.
    pub fn sent(&mut self, node: Node, bytes: &[u8]) {
        let Some(reader) = self.reader else { return };
        if let Claim::Votes(ballot, slots) = reader.claim(bytes) {
            for slot in slots {
                self.cast(node, slot, ballot);
            }
        }
    }

    /// Returns whether a message that `node` is about to send completes a quorum for some slot.
    pub fn completes(&self, node: Node, bytes: &[u8]) -> bool {
        let claim = self.reader.map(|reader| reader.claim(bytes));
        let Some(Claim::Votes(ballot, slots)) = claim else {
            return false;
        };
        let completes = |slot: &u64| self.is_last_of_quorum(node, *slot, ballot);
        slots.iter().any(completes)
    }

    /// Returns whether this accept would complete a quorum. False if the slot may be forgotten.
    fn is_last_of_quorum(&self, node: Node, slot: u64, ballot: BallotPair) -> bool {
        let cast = self
            .casts
            .binary_search_by_key(&(slot, ballot), |cast| (cast.slot, cast.ballot));
        let before = match cast {
            Ok(at) => self.casts[at].voters,
            Err(0) if self.casts.len() == SLOTS => return false,
            Err(_) => 0,
        };
        let after = before | 1 << node.0 | 1 << ballot.1;
        !self.voters.is_quorum(ballot, before) && self.voters.is_quorum(ballot, after)
    }

    fn cast(&mut self, node: Node, slot: u64, ballot: BallotPair) {
        let voters = 1 << node.0 | 1 << ballot.1;
        match self
            .casts
            .binary_search_by_key(&(slot, ballot), |cast| (cast.slot, cast.ballot))
        {
            Ok(at) => self.casts[at].voters |= voters,
            Err(at) => {
                let cast = SlotAccepts {
                    slot,
                    ballot,
                    voters,
                };
                self.casts.insert(at, cast);
                if self.casts.len() > SLOTS {
                    self.casts.remove(0);
                }
            }
        }
    }

    /// Returns the newest tracked slot in which `node` has accepted a value, or 0.
    pub fn newest_of(&self, node: Node) -> u64 {
        let has_accepted = |cast: &&SlotAccepts| cast.voters >> node.0 & 1 == 1;
        self.casts
            .iter()
            .rfind(has_accepted)
            .map_or(0, |cast| cast.slot)
    }

    /// Returns the voters of `among` that accepted the newest committed value, except its proposer.
    pub fn acknowledgers(&self, among: &[Node]) -> Vec<Node> {
        self.of_newest(among, true)
    }

    /// Returns the voters of `among` that have not accepted the newest committed value.
    pub fn laggards(&self, among: &[Node]) -> Vec<Node> {
        self.of_newest(among, false)
    }

    /// Filters `among` by the newest accepts that form a quorum. Empty if there is no quorum yet.
    fn of_newest(&self, among: &[Node], accepted: bool) -> Vec<Node> {
        let is_committed =
            |accepts: &&SlotAccepts| self.voters.is_quorum(accepts.ballot, accepts.voters);
        let Some(newest) = self.casts.iter().rfind(is_committed) else {
            return Vec::new();
        };
        let matches = |node: &Node| {
            let has_accepted = newest.voters >> node.0 & 1 == 1;
            let is_voter = self.voters.of(newest.ballot) >> node.0 & 1 == 1;
            is_voter && node.0 != newest.ballot.1 && has_accepted == accepted
        };
        among.iter().copied().filter(matches).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_follow_the_newest_quorum_and_exclude_its_proposer() {
        let all: Vec<Node> = (0..5).map(Node).collect();
        let mut tracker = AcceptTracker::new(BallotVoters::fixed(5), None);
        let nodes = |of: &[u8]| of.iter().copied().map(Node).collect::<Vec<_>>();
        tracker.cast(Node(1), 7, (1, 0));
        assert_eq!(tracker.of_newest(&all, true), []);
        assert_eq!(tracker.of_newest(&all, false), []);
        tracker.cast(Node(3), 7, (1, 0));
        assert_eq!(tracker.of_newest(&all, true), nodes(&[1, 3]));
        assert_eq!(tracker.of_newest(&all, false), nodes(&[2, 4]));
        // A newer slot counts only once a quorum has accepted there at a single ballot.
        tracker.cast(Node(2), 9, (1, 0));
        tracker.cast(Node(4), 9, (2, 3));
        assert_eq!(tracker.of_newest(&all, true), nodes(&[1, 3]));
        tracker.cast(Node(2), 9, (2, 3));
        assert_eq!(tracker.of_newest(&all, true), nodes(&[2, 4]));
        assert_eq!(tracker.of_newest(&nodes(&[1, 2]), true), nodes(&[2]));
        assert_eq!(tracker.of_newest(&nodes(&[1, 2, 8]), false), nodes(&[1]));
    }

    #[test]
    fn accept_that_completes_a_quorum_is_detected_before_it_is_sent() {
        let mut tracker = AcceptTracker::new(BallotVoters::fixed(5), None);
        let ballot = (1, 0);
        assert!(!tracker.is_last_of_quorum(Node(1), 7, ballot));
        tracker.cast(Node(1), 7, ballot);
        let completes = |tracker: &AcceptTracker| {
            [0, 1, 2, 3].map(|node| tracker.is_last_of_quorum(Node(node), 7, ballot))
        };
        assert_eq!(completes(&tracker), [false, false, true, true]);
        assert!(
            !tracker.is_last_of_quorum(Node(2), 7, (2, 3)),
            "accepts at different ballots do not add up"
        );
        tracker.cast(Node(2), 7, ballot);
        assert_eq!(
            completes(&tracker),
            [false; 4],
            "the quorum is already complete"
        );
        let mut three = AcceptTracker::new(BallotVoters::fixed(3), None);
        assert!(three.is_last_of_quorum(Node(1), 0, ballot));
        (1..=SLOTS as u64).for_each(|slot| three.cast(Node(1), slot, ballot));
        assert!(
            !three.is_last_of_quorum(Node(1), 0, ballot),
            "slot 0 is no longer tracked"
        );
    }

    #[test]
    fn old_slots_are_forgotten() {
        let mut tracker = AcceptTracker::new(BallotVoters::fixed(3), None);
        for slot in 0..1_000 {
            tracker.cast(Node(1), slot, (1, 0));
        }
        assert_eq!(tracker.casts.len(), SLOTS);
        assert_eq!(tracker.casts.last().map(|cast| cast.slot), Some(999));
    }
}
