//! Cluster membership and the cluster version: the replicated configuration, and the commands that
//! change it.
//!
#![doc = include_str!("../docs/membership.md")]

use std::fmt::{self, Display, Formatter};

use synod_assert::limit;
use synod_port::files::Bytes;

pub use crate::ids::Generation;
use crate::ids::{Era, NodeId, NodeSet, Slot};

mod change;

pub use change::{ChangeError, ChangeProgress, MembershipChange};

/// The exclusive bound on the [`NodeId`] of a member.
/// Fixed: it is a documented bound on arguments.
pub const MAX_NODES: u8 = 63;
/// The number of removed members that a [`Membership`] remembers.
pub const MAX_RETIRED: usize = 64;
/// The maximum length of [`Membership::data`], in bytes.
/// Fixed: it is a documented bound on arguments.
pub const MAX_DATA_BYTES: usize = 1 << 16;

/// The version of the commands and files that a cluster may write.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ClusterVersion(pub u16);

impl ClusterVersion {
    /// The version of software version 1, at which every cluster starts. Its members are fixed.
    pub const FIRST: Self = Self(1);
    /// The version that adds membership changes.
    pub const SECOND: Self = Self(2);
    /// The version that adds the refusal of old copies of a disk, and that a raise of the
    /// [`MachineVersion`] needs.
    pub const THIRD: Self = Self(3);
    /// The version that replicates the [`Reservation`](crate::reservation::Reservation) of disk space, and
    /// limits the cached replies.
    pub const FOURTH: Self = Self(4);
    /// The highest version that this build supports.
    pub const LATEST: Self = Self::FOURTH;
}

/// The version of the rules by which the application's state machine executes commands. See
/// [`StateMachine::machine_versions`](crate::state_machine::StateMachine::machine_versions).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct MachineVersion(pub u16);

impl MachineVersion {
    /// The version at which every log starts.
    pub const FIRST: Self = Self(1);
}

/// The identity of a member. It belongs to one disk, and is never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct MemberId {
    /// The member's address, which a later member may use again.
    pub node: NodeId,
    /// The member's generation at that address.
    pub generation: Generation,
}

impl MemberId {
    /// Returns the identity of the founding member at `node`.
    #[must_use]
    pub const fn founder(node: NodeId) -> Self {
        Self {
            node,
            generation: Generation::FOUNDER,
        }
    }
}

/// The relation of a replica to the membership that it has applied.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Standing {
    /// The replica has not been added yet, or has not caught up to the change that added it.
    Joining,
    /// The replica receives the log, but does not count towards quorums.
    Learner,
    /// The replica counts towards quorums, and may lead.
    Voter,
    /// The replica was removed, but must keep running: the new voters may still need its state.
    Leaving,
    /// The replica was removed, and a quorum of later voters holds the state durably. The host may
    /// stop it and erase its files.
    Removed,
}

/// The members of a cluster during one era.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct Membership {
    /// The number of membership changes since the cluster was founded.
    pub epoch: u64,
    /// The cluster version.
    pub version: ClusterVersion,
    /// The version of the state machine's rules.
    pub machine_version: MachineVersion,
    /// The first slot after the command that installed this membership.
    pub first_slot: Slot,
    /// The members that count towards quorums, in ascending order.
    pub voters: Vec<MemberId>,
    /// The members that only receive the log, in ascending order.
    pub learners: Vec<MemberId>,
    /// The addresses of the members of the previous epoch.
    pub previous: NodeSet,
    /// The last [`MAX_RETIRED`] removed members, oldest first.
    pub retired: Vec<MemberId>,
    /// The application's data, such as the network addresses of the members.
    pub data: Bytes,
}

impl Membership {
    /// Returns the membership of a new cluster, whose voters are the nodes `0..nodes`.
    #[must_use]
    pub fn founding(nodes: u8) -> Self {
        Self {
            epoch: 0,
            version: ClusterVersion::FIRST,
            machine_version: MachineVersion::FIRST,
            first_slot: Slot(0),
            voters: (0..nodes).map(NodeId).map(MemberId::founder).collect(),
            learners: Vec::new(),
            previous: NodeSet::default(),
            retired: Vec::new(),
            data: Bytes::default(),
        }
    }

    /// Returns the number of membership changes and version raises so far.
    #[must_use]
    pub const fn era(&self) -> Era {
        let cluster_raises = self.version.0 - ClusterVersion::FIRST.0;
        let machine_raises = self.machine_version.0 - MachineVersion::FIRST.0;
        Era(self.epoch + cluster_raises as u64 + machine_raises as u64)
    }

    /// Returns the voters and then the learners.
    pub fn members(&self) -> impl Iterator<Item = MemberId> + Clone {
        self.voters.iter().chain(&self.learners).copied()
    }

    /// Whether `member` is a voter or a learner.
    #[must_use]
    pub fn contains(&self, member: MemberId) -> bool {
        self.members().any(|known| known == member)
    }

    /// Whether `member` is known to have been removed. Every founder that is not a member was.
    #[must_use]
    pub fn is_retired(&self, member: MemberId) -> bool {
        let is_founder = member.generation == Generation::FOUNDER;
        self.retired.contains(&member) || (is_founder && !self.contains(member))
    }

    /// Returns the addresses of the voters.
    #[must_use]
    pub fn voter_nodes(&self) -> NodeSet {
        self.voters.iter().map(|member| member.node).collect()
    }

    /// Returns the addresses of the voters and the learners.
    #[must_use]
    pub fn nodes(&self) -> NodeSet {
        self.members().map(|member| member.node).collect()
    }

    /// Returns the membership after a command in `slot` has raised the version by one.
    pub(crate) fn with_next_version(&self, slot: Slot) -> Self {
        Self {
            version: ClusterVersion(self.version.0 + 1),
            first_slot: slot.next(),
            ..self.clone()
        }
    }

    /// Returns the membership after a stop in `slot` has raised the machine version by one.
    pub(crate) fn with_next_machine_version(&self, slot: Slot) -> Self {
        Self {
            machine_version: MachineVersion(self.machine_version.0 + 1),
            first_slot: slot.next(),
            ..self.clone()
        }
    }

    /// Returns the membership after a stop in `slot` has made `change`.
    pub(crate) fn changed(&self, change: &MembershipChange, slot: Slot) -> Self {
        let removed = self.members().filter(|member| !change.contains(*member));
        let mut retired: Vec<_> = self.retired.iter().copied().chain(removed).collect();
        // The members that this change removes must hand over to the new ones, so even a small limit keeps them.
        let newest = (retired.len() - self.retired.len()).min(MAX_RETIRED);
        let kept = limit!("retired-members", MAX_RETIRED, 1..=4).cap(retired.len());
        retired.drain(..retired.len() - kept.max(newest));
        Self {
            epoch: self.epoch + 1,
            version: self.version,
            machine_version: self.machine_version,
            first_slot: slot.next(),
            voters: sorted(&change.voters),
            learners: sorted(&change.learners),
            previous: self.nodes(),
            retired,
            data: change.data.as_ref().unwrap_or(&self.data).clone(),
        }
    }

    /// Whether this membership has the members and the data that `change` asks for.
    pub(crate) fn satisfies(&self, change: &MembershipChange) -> bool {
        self.voters == sorted(&change.voters)
            && self.learners == sorted(&change.learners)
            && change.data.as_ref().is_none_or(|data| *data == self.data)
    }
}

fn sorted(members: &[MemberId]) -> Vec<MemberId> {
    let mut members = members.to_vec();
    members.sort_unstable();
    members
}

/// Displays a founder as `r2`, and a later member as `r2/2c0ffee1`.
impl Display for MemberId {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.generation {
            Generation::FOUNDER => self.node.fmt(f),
            Generation(generation) => write!(f, "{}/{generation:08x}", self.node),
        }
    }
}

impl Display for ClusterVersion {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Display for MachineVersion {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
