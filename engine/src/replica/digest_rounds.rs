//! The state digests that a replica has collected, and the verdict that follows from them.

use std::collections::BTreeMap;

use crate::ids::{NodeId, NodeSet, Slot};
use crate::quorum::Quorum;
use crate::time::Mono;

/// The number of rounds that are kept at or below the applied index, and separately above it.
const KEPT_ROUNDS: usize = 8;

/// The digests at one applied index, by replica. They include this replica's own once it is taken.
pub(super) type Round = BTreeMap<NodeId, u64>;

/// The recent comparisons of a replica.
#[derive(Clone, Hash, Debug)]
pub(super) struct DigestRounds {
    pub(super) rounds: BTreeMap<Slot, Round>,
    /// The lowest index of a round that this replica has yet to reach, or [`Slot::MAX`].
    pub(super) next: Slot,
    /// The latest index at which a quorum had this replica's digest.
    pub(super) verified: Option<Slot>,
    /// An index above `verified` at which a voter had another digest.
    pub(super) disputed: Option<Slot>,
    /// When to ask the silent voters again, and how often that has been done for the latest round.
    pub(super) retry: Option<(Mono, u32)>,
}

impl Default for DigestRounds {
    fn default() -> Self {
        Self {
            rounds: BTreeMap::new(),
            next: Slot::MAX,
            verified: None,
            disputed: None,
            retry: None,
        }
    }
}

impl DigestRounds {
    #[inline]
    pub(super) const fn is_disputed(&self) -> bool {
        self.disputed.is_some()
    }

    /// The digest of `node` at the applied index `below`.
    pub(super) fn get(&self, below: Slot, node: NodeId) -> Option<u64> {
        self.rounds.get(&below)?.get(&node).copied()
    }

    /// Drops the rounds that replica `me` has passed without a digest, and all but those nearest to
    /// its applied index.
    pub(super) fn trim(&mut self, me: NodeId, applied: Slot) {
        self.rounds
            .retain(|below, round| *below >= applied || round.contains_key(&me));
        while self.rounds.range(..=applied).count() > KEPT_ROUNDS {
            self.rounds.pop_first();
        }
        while self.rounds.range(applied.next()..).count() > KEPT_ROUNDS {
            self.rounds.pop_last();
        }
        let ahead = self.rounds.range(applied.next()..).next();
        self.next = ahead.map_or(Slot::MAX, |(below, _)| *below);
    }
}

/// The meaning of a round for a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Verdict {
    /// No voter has reported another digest, but too few have reported the same.
    Open,
    /// A quorum has the replica's digest.
    Verified,
    /// A voter has another digest, and the silent voters can still complete a quorum.
    Disputed,
    /// This quorum has this other digest.
    Outvoted(NodeSet, u64),
    /// These voters have other digests, and no digest can reach a quorum.
    Split(NodeSet),
}

/// Returns the verdict for a replica whose digest in `round` is `own`.
pub(super) fn verdict(round: &Round, own: u64, voters: NodeSet, quorum: &Quorum) -> Verdict {
    let voters_where = |holds: &dyn Fn(Option<u64>) -> bool| -> NodeSet {
        let all = voters.ascending();
        all.filter(|voter| holds(round.get(voter).copied()))
            .collect()
    };
    let with = |digest: u64| voters_where(&|reported| reported == Some(digest));
    let others = voters_where(&|reported| reported.is_some_and(|digest| digest != own));
    let silent = voters_where(&|reported| reported.is_none());
    let mut digests = round.values().copied();
    let agreed = digests.clone().find(|it| quorum.is_reached(with(*it)));
    match agreed {
        Some(agreed) if agreed == own => Verdict::Verified,
        Some(agreed) => Verdict::Outvoted(with(agreed), agreed),
        None if others.is_empty() => Verdict::Open,
        None if digests.any(|it| quorum.is_reached(with(it).union(silent))) => Verdict::Disputed,
        None => Verdict::Split(others),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(nodes: &[u8]) -> NodeSet {
        nodes.iter().copied().map(NodeId).collect()
    }

    /// The verdict for node 0 among `voters`. In `digests`, 0 stands for a silent node.
    fn verdict_of(voters: &[u8], digests: &[u64]) -> Verdict {
        let all = (0..).map(NodeId).zip(digests.iter().copied());
        let round: Round = all.filter(|(_, digest)| *digest > 0).collect();
        let quorum = Quorum::majority_of(set(voters));
        verdict(&round, digests[0], set(voters), &quorum)
    }

    #[test]
    fn only_a_quorum_decides_which_state_is_right() {
        let of_three = |digests: [u64; 3]| verdict_of(&[0, 1, 2], &digests);
        assert_eq!(of_three([7, 0, 0]), Verdict::Open);
        assert_eq!(of_three([7, 7, 0]), Verdict::Verified);
        assert_eq!(of_three([7, 8, 7]), Verdict::Verified);
        assert_eq!(of_three([7, 8, 0]), Verdict::Disputed);
        assert_eq!(of_three([7, 8, 8]), Verdict::Outvoted(set(&[1, 2]), 8));
        assert_eq!(of_three([7, 8, 9]), Verdict::Split(set(&[1, 2])));
        assert_eq!(verdict_of(&[0, 1], &[7, 8]), Verdict::Split(set(&[1])));
    }

    #[test]
    fn learners_are_judged_but_do_not_count() {
        assert_eq!(verdict_of(&[0, 1, 2], &[7, 0, 0, 8, 8]), Verdict::Open);
        assert_eq!(verdict_of(&[0, 1, 2], &[7, 0, 0, 7]), Verdict::Open);
        assert_eq!(verdict_of(&[1], &[7, 8]), Verdict::Outvoted(set(&[1]), 8));
    }

    #[test]
    fn only_the_rounds_near_the_applied_index_are_kept() {
        let mut digests = DigestRounds::default();
        for below in 1..100 {
            let node = NodeId(u8::from(below == 49));
            digests.rounds.insert(Slot(below), [(node, 7)].into());
        }
        digests.trim(NodeId(0), Slot(50));
        let kept: Vec<u64> = digests.rounds.keys().map(|below| below.0).collect();
        let expected: Vec<u64> = (42..=58).filter(|below| *below != 49).collect();
        assert_eq!((kept, digests.next), (expected, Slot(51)));
    }
}
