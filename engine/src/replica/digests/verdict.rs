//! The verdict that follows from the digests at one applied index.

use std::collections::BTreeMap;

use crate::quorum::Quorum;
use crate::replica::prelude::*;

/// The digests at one applied index, by replica. They include this replica's own once it is taken.
pub(crate) type Round = BTreeMap<NodeId, u64>;

/// The meaning of a round for a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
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
pub(crate) fn verdict(round: &Round, own: u64, voters: NodeSet, quorum: &Quorum) -> Verdict {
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
}
