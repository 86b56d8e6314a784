//! The reference model's record of each slot's proposals, and of the replicas that durably accepted
//! them.
//!
//! Entries are never dropped. A replica that has applied a slot may still lose it at the next power
//! loss.

use smallvec::SmallVec;
use synod_adapter::ids::Node;

use crate::checkers::signal::PackedBallot;
use crate::cow_vec::CowVec;

/// The value proposed for a slot at one ballot, and the replicas that durably accepted it.
#[derive(Clone, Copy, Debug)]
pub struct Tally {
    /// The ballot of the proposal.
    pub ballot: PackedBallot,
    /// The hash of the proposed value.
    pub value: u64,
    /// The disks with a durable accept, one bit each. A replica's current disk has the bit of the
    /// replica, and erased disks have higher bits.
    pub voters: u64,
}

impl Tally {
    /// Returns whether `node` has durably accepted this proposal.
    pub const fn is_accepted_by(&self, node: Node) -> bool {
        self.voters >> node.0 & 1 == 1
    }
}

/// The reason why a proposal cannot be recorded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TallyError {
    /// The slot is at or beyond [`INDEX_BOUND`](crate::cow_vec::INDEX_BOUND).
    OutOfReach,
    /// Another value was proposed in the slot at the same ballot.
    AnotherValue,
}

/// The tallies of all slots.
#[derive(Clone, Default, Debug)]
pub struct Tallies {
    slots: CowVec<SmallVec<Tally, 2>>,
}

impl Tallies {
    /// Returns the tallies of `slot`, in the order in which they were first seen.
    pub fn of(&self, slot: u64) -> &[Tally] {
        self.slots.get(slot).map_or(&[], |tallies| tallies)
    }

    /// Returns whether `node` has a durable accept for `slot` at exactly `ballot`.
    pub fn has_accepted(&self, node: Node, slot: u64, ballot: PackedBallot) -> bool {
        let has = |tally: &Tally| tally.ballot == ballot && tally.is_accepted_by(node);
        self.of(slot).iter().any(has)
    }

    /// Returns the hash of the value that was proposed for `slot` at `ballot`.
    pub fn proposed(&self, slot: u64, ballot: PackedBallot) -> Option<u64> {
        let mut tallies = self.of(slot).iter();
        tallies
            .find(|tally| tally.ballot == ballot)
            .map(|tally| tally.value)
    }

    /// Returns the highest durable accept of `node` for `slot` below `ballot`.
    pub fn accept_below(&self, node: Node, slot: u64, ballot: PackedBallot) -> Option<&Tally> {
        highest_below(self.of(slot), node, ballot)
    }

    /// Like [`accept_below`](Self::accept_below), for each slot in `from..end` that has such an accept.
    pub fn accepts_below(
        &self,
        node: Node,
        (from, end): (u64, u64),
        ballot: PackedBallot,
    ) -> impl Iterator<Item = (u64, &Tally)> {
        self.slots
            .range(from, end)
            .filter_map(move |(slot, tallies)| Some((slot, highest_below(tallies, node, ballot)?)))
    }

    /// Returns the tallies of all slots after `slot`, each with its slot.
    pub fn after(&self, slot: u64) -> impl Iterator<Item = (u64, &Tally)> {
        let slots = self.slots.range(slot.saturating_add(1), u64::MAX);
        slots.flat_map(|(slot, tallies)| tallies.iter().map(move |tally| (slot, tally)))
    }

    /// Takes all accepts from `node`, whose disk was erased. They replace those of the bit `to`, if
    /// there is one.
    pub fn move_accepts(&mut self, node: Node, to: Option<u8>) {
        let (from, to) = (1 << node.0, to.map_or(0, |bit| 1 << bit));
        let is_affected = |tally: &Tally| tally.voters & (from | to) != 0;
        let slots = self.slots.range(0, u64::MAX);
        let slots = slots.filter(|(_, tallies)| tallies.iter().any(is_affected));
        for slot in slots.map(|(slot, _)| slot).collect::<Vec<_>>() {
            for tally in self.slots.entry(slot).into_iter().flatten() {
                let moved = if tally.is_accepted_by(node) { to } else { 0 };
                tally.voters = tally.voters & !(from | to) | moved;
            }
        }
    }

    /// Returns the tally of `value` for `slot` at `ballot`, creating it if needed.
    ///
    /// # Errors
    /// Fails if the slot is out of bounds or already has another value at this ballot.
    pub fn entry(
        &mut self,
        slot: u64,
        ballot: PackedBallot,
        value: u64,
    ) -> Result<&mut Tally, TallyError> {
        let tallies = self.slots.entry(slot).ok_or(TallyError::OutOfReach)?;
        let at = match tallies.iter().position(|tally| tally.ballot == ballot) {
            Some(at) => at,
            None => {
                tallies.push(Tally {
                    ballot,
                    value,
                    voters: 0,
                });
                tallies.len() - 1
            }
        };
        let tally = &mut tallies[at];
        if tally.value == value {
            Ok(tally)
        } else {
            Err(TallyError::AnotherValue)
        }
    }

    /// Returns the heap usage in bytes, including chunks that are shared with copies.
    pub fn bytes(&self) -> u64 {
        self.slots.bytes()
    }
}

fn highest_below(tallies: &[Tally], node: Node, ballot: PackedBallot) -> Option<&Tally> {
    tallies
        .iter()
        .filter(|tally| tally.ballot < ballot && tally.is_accepted_by(node))
        .max_by_key(|tally| tally.ballot)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOW: PackedBallot = PackedBallot::of((1, 0));
    const HIGH: PackedBallot = PackedBallot::of((2, 1));

    #[test]
    fn finds_the_highest_accept_below_a_ballot() {
        let mut tallies = Tallies::default();
        for (slot, ballot, voters) in [(3, HIGH, 0b10), (3, LOW, 0b11), (70, LOW, 0b01)] {
            tallies.entry(slot, ballot, 7).unwrap().voters = voters;
        }
        let below = |node, slot, ballot| {
            tallies
                .accept_below(Node(node), slot, ballot)
                .map(|tally| tally.ballot)
        };
        let top = PackedBallot::of((9, 0));
        assert_eq!(
            [0, 1, 2].map(|node| below(node, 3, top)),
            [Some(LOW), Some(HIGH), None]
        );
        assert_eq!((below(1, 3, HIGH), below(1, 3, LOW)), (Some(LOW), None));
        let slots = |node, from, end| {
            tallies
                .accepts_below(Node(node), (from, end), top)
                .map(|(slot, _)| slot)
                .collect::<Vec<_>>()
        };
        assert_eq!(slots(0, 0, u64::MAX), [3, 70]);
        assert_eq!((slots(0, 4, 70), slots(1, 0, 80)), (vec![], vec![3]));
        assert_eq!(
            (tallies.proposed(3, HIGH), tallies.proposed(70, HIGH)),
            (Some(7), None)
        );
    }

    #[test]
    fn a_ballot_has_one_value() {
        let mut tallies = Tallies::default();
        tallies.entry(3, LOW, 7).unwrap().voters = 1;
        assert_eq!(
            tallies.entry(3, LOW, 8).unwrap_err(),
            TallyError::AnotherValue
        );
        tallies.entry(3, HIGH, 8).unwrap();
        assert_eq!(
            tallies.entry(1 << 60, LOW, 7).unwrap_err(),
            TallyError::OutOfReach
        );
        assert!(tallies.has_accepted(Node(0), 3, LOW));
        assert!(!tallies.has_accepted(Node(1), 3, LOW));
        assert!(!tallies.has_accepted(Node(0), 3, HIGH));
    }
}
