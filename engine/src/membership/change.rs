//! An operator's request to change the membership, and its results.

use synod_port::files::Bytes;

use super::{MAX_DATA_BYTES, MAX_NODES, MachineVersion, MemberId, Membership};
use crate::ids::{NodeId, NodeSet};

/// The argument of [`Node::reconfigure`](crate::node::Node::reconfigure): the complete set of
/// members that the cluster should have.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct MembershipChange {
    /// The epoch that the change replaces. In any other epoch the change is refused.
    pub expected_epoch: u64,
    /// The new voters, in any order.
    pub voters: Vec<MemberId>,
    /// The new learners, in any order.
    pub learners: Vec<MemberId>,
    /// The new [`Membership::data`], or `None` to keep the data.
    pub data: Option<Bytes>,
    /// Whether to propose the change without hearing from any member first. The cluster then stops
    /// until a quorum of the new voters is running and has caught up.
    pub force: bool,
}

impl MembershipChange {
    /// Returns a change of epoch `expected_epoch` to these voters and no learners.
    #[must_use]
    pub fn new(expected_epoch: u64, voters: impl IntoIterator<Item = MemberId>) -> Self {
        Self {
            expected_epoch,
            voters: voters.into_iter().collect(),
            learners: Vec::new(),
            data: None,
            force: false,
        }
    }

    /// Returns a change that keeps all members of `current`, to be edited with the other methods.
    #[must_use]
    pub fn of(current: &Membership) -> Self {
        Self {
            learners: current.learners.clone(),
            ..Self::new(current.epoch, current.voters.iter().copied())
        }
    }

    /// Removes the member at `node`, if there is one.
    #[must_use]
    pub fn without(mut self, node: NodeId) -> Self {
        self.voters.retain(|member| member.node != node);
        self.learners.retain(|member| member.node != node);
        self
    }

    /// Makes `member` a voter, in place of any member at the same address.
    #[must_use]
    pub fn with_voter(self, member: MemberId) -> Self {
        let mut change = self.without(member.node);
        change.voters.push(member);
        change
    }

    /// Makes `member` a learner, in place of any member at the same address.
    #[must_use]
    pub fn with_learner(self, member: MemberId) -> Self {
        let mut change = self.without(member.node);
        change.learners.push(member);
        change
    }

    /// Returns the voters and then the learners.
    pub(crate) fn members(&self) -> impl Iterator<Item = MemberId> {
        self.voters.iter().chain(&self.learners).copied()
    }

    pub(crate) fn contains(&self, member: MemberId) -> bool {
        self.members().any(|wanted| wanted == member)
    }

    /// Checks the rules that do not depend on the state of the cluster.
    pub(crate) fn validate(&self) -> Result<(), ChangeError> {
        if self.voters.is_empty() {
            return Err(ChangeError::NoVoters);
        }
        let mut nodes = NodeSet::default();
        for MemberId { node, .. } in self.members() {
            if node.0 >= MAX_NODES {
                return Err(ChangeError::NodeOutOfRange(node.0));
            }
            if !nodes.insert(node) {
                return Err(ChangeError::DuplicateNode(node));
            }
        }
        match self.data.as_deref().map(<[u8]>::len) {
            Some(bytes) if bytes > MAX_DATA_BYTES => Err(ChangeError::DataTooLarge(bytes)),
            _ => Ok(()),
        }
    }
}

/// How far a membership change or a version raise has come. Until it is `Complete`, the operator
/// repeats the same call, at the leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ChangeProgress {
    /// The leader waits for these members to answer or to catch up. Nothing is proposed yet. The set
    /// is empty until a new leader has greeted the members.
    Waiting(NodeSet),
    /// The leader has proposed the change, or the version raise that must precede it.
    Proposed,
    /// The change is chosen. The old members must keep running until it is complete.
    Chosen,
    /// The change is chosen, and a quorum of the new voters holds the state durably.
    Complete,
}

/// The reason why a replica refused a membership change or a version raise. The refused call had no
/// effect, but an earlier call may still take effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ChangeError {
    /// The node is recovering or has halted.
    #[error("the node is not running")]
    NotReady,
    /// The replica is not the leader.
    #[error("this replica is not the leader")]
    NotLeader {
        /// The leader that this replica follows, if any.
        hint: Option<NodeId>,
    },
    /// Another change has taken effect since the operator read the membership.
    #[error("the change expects epoch {expected}, but the cluster is in epoch {current}")]
    StaleEpoch {
        /// The epoch that the change named.
        expected: u64,
        /// The replica's epoch.
        current: u64,
    },
    /// Another change is proposed and not decided yet.
    #[error("another membership change is in progress")]
    InProgress,
    /// The change has no voter.
    #[error("a cluster needs at least one voter")]
    NoVoters,
    /// A node id is not below [`MAX_NODES`].
    #[error("node id {0} is out of range; the highest is {max}", max = MAX_NODES - 1)]
    NodeOutOfRange(u8),
    /// Two members have the same address.
    #[error("{0} is listed twice")]
    DuplicateNode(NodeId),
    /// The application's data has this many bytes, which exceeds [`MAX_DATA_BYTES`].
    #[error("the data has {0} bytes, above the limit of {MAX_DATA_BYTES}")]
    DataTooLarge(usize),
    /// The member was removed earlier, or its disk was formatted for a founder.
    #[error("{0} cannot be added; format its disk as a new member")]
    Retired(MemberId),
    /// These new voters do not answer under the identity that the change names.
    #[error(
        "the new voters {0:?} do not answer; check that they run, that their `Config` matches the \
         founders', and that the change names their `member_id`"
    )]
    Unreachable(NodeSet),
    /// These new voters cannot get the disk space of the [reservation](crate::reservation::Reservation).
    #[error(
        "the new voters {0:?} lack the disk space that every voter holds; enlarge their disks, or delete data"
    )]
    NoSpace(NodeSet),
    /// The new voters have no quorum without these, which are silent or cannot accept.
    #[error("the new voters have no quorum without {0:?}; bring them back, or force the change")]
    WouldLoseQuorum(NodeSet),
    /// These members have not advertised the cluster version that the request needs.
    #[error(
        "{0:?} are down or run a build that is too old for the cluster version; start or upgrade \
         them, or leave them out of the cluster"
    )]
    NotUpgraded(NodeSet),
    /// These members have not advertised the machine version that the request needs.
    #[error(
        "each of the members {0:?} is down or runs a build without machine version {1}; start or \
         upgrade it, or leave it out of the cluster"
    )]
    MachineNotUpgraded(NodeSet, MachineVersion),
}
