//! Quorums. A replica has a single [`Quorum`] and passes it to each role that counts replies, so no
//! role keeps a copy or knows the size of a majority.

mod injected;

use crate::ids::{NodeId, NodeSet};

/// The members of a cluster and the sets of them that form a quorum. Any two quorums intersect.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Quorum {
    members: NodeSet,
    size: usize,
}

impl Quorum {
    /// Returns majority quorums of the replicas `0..nodes`. `nodes` must be at most 63.
    pub fn majority(nodes: u8) -> Self {
        Self::majority_of((0..nodes).map(NodeId).collect())
    }

    /// Returns majority quorums of `voters`.
    pub const fn majority_of(voters: NodeSet) -> Self {
        Self {
            members: voters,
            size: voters.len() / 2 + 1,
        }
    }

    /// Whether `by` contains a quorum. Replicas that are not members are ignored.
    #[inline]
    pub const fn is_reached(&self, by: NodeSet) -> bool {
        NodeSet(by.0 & self.members.0).len() >= self.size
    }

    /// The number of members in a quorum. Only messages and injected bugs use this; the protocol
    /// uses [`is_reached`](Self::is_reached).
    pub const fn size(&self) -> usize {
        self.size
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disjoint_sets_are_never_both_quorums() {
        for nodes in 1..=6 {
            let quorum = Quorum::majority(nodes);
            let all = (1 << nodes) - 1;
            for one in 0..=all {
                let sides = [one, all & !one].map(|side| quorum.is_reached(NodeSet(side)));
                assert_ne!(sides, [true, true]);
                assert!(nodes % 2 == 0 || sides != [false, false]);
            }
        }
    }

    #[test]
    fn non_members_do_not_count() {
        let quorum = Quorum::majority(3);
        assert!(!quorum.is_reached([0, 3, 4].map(NodeId).into_iter().collect()));
        assert!(quorum.is_reached([0, 2].map(NodeId).into_iter().collect()));
    }
}
