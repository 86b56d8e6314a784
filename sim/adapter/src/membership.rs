//! The commands of the simulated operator, and the membership that a replica reports.
//!
//! An engine declares the commands that it takes with [`Subject::reconfigures`],
//! [`Subject::versions`] and [`Subject::transfers_leadership`]. The operator passes them to a
//! replica as [`Input::Operator`], and reads their effect from [`Process::membership`].
//!
//! [`Subject::reconfigures`]: crate::Subject::reconfigures
//! [`Subject::versions`]: crate::Subject::versions
//! [`Subject::transfers_leadership`]: crate::Subject::transfers_leadership
//! [`Input::Operator`]: crate::Input::Operator
//! [`Process::membership`]: crate::Process::membership

use std::fmt::{self, Display, Formatter};

use crate::ids::Node;

/// The identity of a member: one disk in one machine. It is never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub struct Member {
    /// The machine.
    pub node: Node,
    /// The number that distinguishes the members which the machine has held. It is 0 for a founder.
    /// The engine chooses it for any other member.
    pub generation: u64,
}

impl Member {
    /// Creates the identity with this generation on `node`.
    #[must_use]
    pub const fn new(node: Node, generation: u64) -> Self {
        Self { node, generation }
    }

    /// Creates the identity of an initial voter.
    #[must_use]
    pub const fn founder(node: Node) -> Self {
        Self::new(node, 0)
    }
}

/// The members and the version of a cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Configuration {
    /// The number of membership changes that have taken effect.
    pub epoch: u64,
    /// The cluster version. Raising it does not change the epoch.
    pub version: u32,
    /// The members that count towards quorums, in ascending order.
    pub voters: Vec<Member>,
    /// The members that replicate the log without voting, in ascending order.
    pub learners: Vec<Member>,
}

impl Configuration {
    /// Creates a configuration, and sorts its members.
    #[must_use]
    pub fn new(
        epoch: u64,
        version: u32,
        mut voters: Vec<Member>,
        mut learners: Vec<Member>,
    ) -> Self {
        voters.sort_unstable();
        learners.sort_unstable();
        Self {
            epoch,
            version,
            voters,
            learners,
        }
    }

    /// Returns the voters, followed by the learners.
    pub fn members(&self) -> impl Iterator<Item = Member> {
        self.voters.iter().chain(&self.learners).copied()
    }

    /// Returns the voter or learner on the machine `node`.
    #[must_use]
    pub fn member_at(&self, node: Node) -> Option<Member> {
        self.members().find(|member| member.node == node)
    }

    /// Returns whether `member` is a voter or a learner.
    #[must_use]
    pub fn contains(&self, member: Member) -> bool {
        self.member_at(member.node) == Some(member)
    }
}

/// A request to replace the members of a cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct MembershipChange {
    /// The epoch that the change ends. In any other epoch, the request must have no effect.
    pub epoch: u64,
    /// The new voters, in ascending order. There is at least one.
    pub voters: Vec<Member>,
    /// The new learners, in ascending order.
    pub learners: Vec<Member>,
    /// Whether to make the change even if the new voters have no reachable quorum.
    pub force: bool,
}

impl MembershipChange {
    /// Creates a change that is not forced, and sorts its members.
    #[must_use]
    pub fn new(epoch: u64, mut voters: Vec<Member>, mut learners: Vec<Member>) -> Self {
        voters.sort_unstable();
        learners.sort_unstable();
        Self {
            epoch,
            voters,
            learners,
            force: false,
        }
    }
}

/// A command of the operator.
///
/// The operator repeats a command until it has taken effect. It also sends commands to replicas
/// that do not lead, and sends outdated commands again. A replica ignores a command that it cannot
/// carry out.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum OperatorCommand {
    /// Changes the members.
    Reconfigure(MembershipChange),
    /// Raises the cluster version to this value, provided that every member's software supports it.
    RaiseVersion(u32),
    /// Hands the leadership to this replica. The operator sends this command only once.
    TransferLeadership(Node),
}

/// A replica's answer to an [`OperatorCommand`]. The `operator` check compares it with the
/// configurations that are chosen.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum CommandResult {
    /// This call has no effect. An earlier call may still take effect.
    Refused,
    /// The command may take effect at any time.
    InProgress,
    /// The command has taken effect, and no earlier call can undo it.
    Complete,
}

/// The relation of a replica to the configuration that it knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Standing {
    /// The replica has never been a member.
    Joining,
    /// The replica is a learner.
    Learner,
    /// The replica is a voter.
    Voter,
    /// The replica was removed, but the new voters may still need its state.
    Leaving,
    /// The replica knows that it was removed and is no longer needed.
    Removed,
}

/// A replica's answer to the operator's status request.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct MemberStatus {
    /// The replica's own identity.
    pub member: Member,
    /// The replica's relation to `configuration`.
    pub standing: Standing,
    /// The newest configuration that the replica knows to be committed.
    pub configuration: Configuration,
    /// Whether the replica leads, and has proposed or recovered a change that is not yet committed.
    pub is_changing: bool,
    /// Whether the replica knows that a quorum of `configuration` holds the state durably, so that
    /// the members of earlier epochs are no longer needed.
    pub is_complete: bool,
}

impl MemberStatus {
    /// Creates a status in which `is_changing` and `is_complete` are false.
    #[must_use]
    pub const fn new(member: Member, standing: Standing, configuration: Configuration) -> Self {
        Self {
            member,
            standing,
            configuration,
            is_changing: false,
            is_complete: false,
        }
    }
}

/// The facts about a replica's installation that [`Setup`](crate::Setup) does not hold.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Deployment {
    /// The initial voters, in ascending order. The other machines start as spares.
    pub founders: Vec<Node>,
    /// The version of the replica's software, one of
    /// [`Subject::versions`](crate::Subject::versions).
    pub version: u32,
    /// The version of the software with which the founders started.
    #[doc(hidden)]
    pub first_version: u32,
    /// Set for a new member of an unmodified server.
    #[doc(hidden)]
    pub joining: Option<crate::server::Joining>,
    /// The disk space within which the replica must stay, in bytes.
    #[doc(hidden)]
    pub disk_budget_bytes: Option<u64>,
}

impl Deployment {
    /// Creates a deployment.
    #[must_use]
    pub const fn new(founders: Vec<Node>, version: u32) -> Self {
        Self {
            founders,
            version,
            first_version: version,
            joining: None,
            disk_budget_bytes: None,
        }
    }
}

/// Shows a founder as `r2`, and a later member with its generation, as `r2/2c0ffee1`.
impl Display for Member {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.generation {
            0 => self.node.fmt(f),
            generation => write!(f, "{}/{generation:08x}", self.node),
        }
    }
}

fn write_members(f: &mut Formatter<'_>, voters: &[Member], learners: &[Member]) -> fmt::Result {
    f.write_str("voters")?;
    voters
        .iter()
        .try_for_each(|member| write!(f, " {member}"))?;
    if !learners.is_empty() {
        f.write_str(" and learners")?;
    }
    learners
        .iter()
        .try_for_each(|member| write!(f, " {member}"))
}

impl Display for Configuration {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "epoch {} with ", self.epoch)?;
        write_members(f, &self.voters, &self.learners)
    }
}

impl Display for OperatorCommand {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Reconfigure(change) => {
                write!(f, "change epoch {} to ", change.epoch)?;
                write_members(f, &change.voters, &change.learners)?;
                f.write_str(if change.force { " (forced)" } else { "" })
            }
            Self::RaiseVersion(version) => write!(f, "raise the cluster version to {version}"),
            Self::TransferLeadership(node) => write!(f, "transfer the leadership to {node}"),
        }
    }
}

/// A feature that an engine's older software may lack.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum VersionedFeature {
    /// Leader leases.
    Leases,
    /// Reads at any replica.
    ReplicaReads,
    /// A log on persistent memory.
    PersistentMemoryLog,
    /// Membership changes. If that is not the oldest version, a change may raise the cluster to it.
    /// Otherwise a change may raise the cluster to any version.
    MembershipChanges,
}
