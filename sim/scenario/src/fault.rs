//! The faults of a plan, and the types of their values.

use synod_adapter::ids::{Client, Node};
use synod_adapter::time::Span;

pub use crate::planned_fault::Fault;
pub use crate::trigger::{ProtocolStep, RareEvent, Trigger, TriggerEvent};

/// The target replicas of a step or fault in a plan. The simulator resolves roles such as
/// [`ReplicaTarget::Leader`] when the step runs; all other selections are names once the plan is drawn.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplicaTarget {
    /// Every replica.
    All,
    /// The named replicas.
    Nodes(Vec<Node>),
    /// The most recent leader; no replica before the first election.
    Leader,
    /// All replicas except the one that `Leader` last resolved to, or else the most recent leader.
    Others,
    /// The first running voter after the leader, in order of replica number.
    Follower,
    /// The listed replicas that acknowledged the newest slot accepted by a quorum, excluding its
    /// proposer.
    Acknowledgers(Vec<Node>),
    /// The listed replicas that did not acknowledge that slot, excluding its proposer.
    Laggards(Vec<Node>),
    /// The replica that holds the last intact copy of a chosen value (of the newest such value); no
    /// replica if every chosen value has several copies or none.
    LastHolder,
    /// The voters of the newest committed configuration.
    Voters,
    /// The learners of the newest committed configuration.
    Learners,
    /// The machines that are neither voters nor learners of that configuration.
    Spares,
    /// The replica that fired the fault's own trigger, or else the latest trigger of the script.
    Triggered,
}

impl ReplicaTarget {
    /// Returns whether resolving this target requires tracking accept acknowledgements.
    pub const fn needs_accept_tracking(&self) -> bool {
        matches!(self, Self::Acknowledgers(_) | Self::Laggards(_))
    }

    /// Returns whether resolving this target requires reading the replicas' durable storage.
    pub const fn needs_storage_inspection(&self) -> bool {
        matches!(self, Self::LastHolder)
    }
}

/// One side of a partition: replicas and clients.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Side {
    /// The replicas, by role or by name.
    pub replicas: Vec<ReplicaTarget>,
    /// The clients.
    pub clients: Vec<Client>,
}

/// A network partition. A replica or client that is on no side keeps all its links.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Partition {
    /// The listed sides cannot reach each other.
    Groups {
        /// The sides, at least two.
        sides: Vec<Side>,
        /// Whether only the messages from the first side to the second are lost. There are then two sides.
        is_one_way: bool,
    },
    /// The links that a named shape cuts.
    Cut {
        /// The shape.
        cut: PartitionShape,
        /// All replicas, in the order in which they fill the positions of the shape.
        order: Vec<Node>,
        /// The clients on the leader's side.
        clients: Vec<Client>,
    },
}

/// The shape of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PartitionShape {
    /// A random minority (with a random share of the clients) against the rest.
    Halves,
    /// Messages from the first half to the second half are lost; the other direction works.
    OneWay,
    /// One random replica against the rest.
    IsolateOne,
    /// The leader, with a random share of the clients, against the rest. Before the first election
    /// the first replica in the order takes the leader's position.
    IsolateLeader,
    /// The leader in the largest minority, with a random share of the clients, against the rest.
    LeaderInMinority,
    /// The replicas in a ring, each reaching only its two neighbours.
    Ring,
    /// Two halves that cannot reach each other, and the first replica, which reaches both.
    Bridge,
    /// Every replica reaches only one hub, which is not the leader (Omni-Paxos: quorum loss).
    Hub,
    /// The replicas in a line, each reaching only its neighbours.
    Chain,
    /// As `Hub`, but the leader is cut off from the hub too (Omni-Paxos: constrained election).
    Constrained,
}

impl PartitionShape {
    /// Returns whether the shape separates the leader from the majority. [`ReplicaTarget::Others`] then
    /// excludes that leader in later steps.
    pub const fn isolates_leader(self) -> bool {
        matches!(
            self,
            Self::IsolateLeader | Self::LeaderInMinority | Self::Constrained
        )
    }

    /// The size of the smallest cluster in which this cuts a link between replicas.
    pub const fn min_replicas(self) -> u8 {
        match self {
            Self::Halves
            | Self::OneWay
            | Self::IsolateOne
            | Self::IsolateLeader
            | Self::LeaderInMinority => 2,
            Self::Bridge | Self::Hub | Self::Chain | Self::Constrained => 3,
            Self::Ring => 4,
        }
    }

    /// Returns whether the shape puts clients on the leader's side.
    pub(crate) const fn assigns_clients(self) -> bool {
        matches!(self, Self::IsolateLeader | Self::LeaderInMinority)
    }

    /// Returns whether the plan draws clients for the smaller side or the leader's side.
    pub(crate) const fn draws_clients(self) -> bool {
        self.assigns_clients() || matches!(self, Self::Halves)
    }

    /// Returns whether the shape is only a split into sides, which a plan stores as
    /// [`Partition::Groups`].
    pub(crate) const fn is_plain_split(self) -> bool {
        matches!(self, Self::Halves | Self::IsolateOne)
    }
}

/// A fault that affects every message on a link.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LinkFault {
    /// Messages are buffered until the fault ends, then delivered.
    Clog,
    /// Every message is delayed by this much more.
    Slow(Span),
}

/// Selects the sectors that a disk fault corrupts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SectorSelection {
    /// The number of sectors.
    pub sectors: u8,
    /// The prefix of the affected file names; empty for all files.
    pub files: String,
    /// Whether to corrupt only the last non-empty sectors of the last matching file in name order.
    /// In a log these hold the newest records.
    pub tail: bool,
}

impl SectorSelection {
    /// Selects `sectors` random sectors of any file.
    pub const fn anywhere(sectors: u8) -> Self {
        Self {
            sectors,
            files: String::new(),
            tail: false,
        }
    }

    /// Restricts the selection to files whose name starts with `files`.
    #[must_use]
    pub fn in_files(self, files: &str) -> Self {
        Self {
            files: files.to_owned(),
            ..self
        }
    }
}

/// Selects the messages between replicas that a fault affects.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MessageFilter {
    /// The senders.
    pub from: ReplicaTarget,
    /// The receivers.
    pub to: ReplicaTarget,
    /// The message kinds, as the system under test names them; empty for all kinds.
    pub kinds: Vec<String>,
    /// The position of the only affected message among the matches sent since the fault began,
    /// from 1. `None` affects every match.
    pub nth: Option<u32>,
}

/// The effect of a fault on the messages that it selects.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MessageFault {
    /// Each message is lost with this probability, in parts per million.
    Lose(u32),
    /// Messages are delivered twice.
    Duplicate {
        /// The probability, in parts per million.
        ppm: u32,
        /// The longest extra delay of the copy.
        later: Span,
    },
    /// Each message has bits flipped or is truncated with this probability, in parts per million.
    Corrupt(u32),
    /// Messages are delayed by this much more.
    Delay(Span),
    /// Messages are withheld until an event occurs.
    HoldBack(ReleaseEvent),
}

/// The event that releases withheld messages. The end of the fault always releases them. Every
/// variant except `End` and `Healed` corresponds to the milestone of the same name.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ReleaseEvent {
    /// The fault ends, because its hold expires or a heal ends it.
    #[default]
    End,
    /// A different replica becomes the leader.
    LeaderChanged,
    /// The sender is ready again after a restart.
    Rejoined,
    /// The receiver starts an election with a new ballot.
    Campaigned,
    /// The receiver becomes the leader with a new ballot.
    Elected,
    /// A partition or a link fault ends.
    Healed,
}

/// The part of the unsynced data that survives a power loss.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum UnsyncedSurvival {
    /// A random subset of the unsynced sectors and directory entries.
    #[default]
    Any,
    /// No unsynced data.
    Nothing,
    /// All unsynced data.
    Everything,
}

/// The permanent fault of the replicas outside the core after the fault phase.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum NonCoreFault {
    /// The replicas stay down.
    #[default]
    Gone,
    /// The replicas run but receive no messages.
    Deaf,
    /// The replicas run but all their messages are lost.
    Mute,
    /// The replicas run, and each reaches only one member of the core (and the clients).
    Chained,
}

impl NonCoreFault {
    /// Returns the value of `heal.others` that selects this variant.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Gone => "gone",
            Self::Deaf => "deaf",
            Self::Mute => "mute",
            Self::Chained => "chained",
        }
    }
}

/// The limit on corruption and loss of durable data.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum FaultBudget {
    /// Only a minority of replicas, all outside the core, is affected. The cluster must recover.
    #[default]
    Survivable,
    /// Any replica may be affected, by detectable corruption only. After the first corruption the
    /// cluster may stall, but it must not give a wrong answer.
    None,
}

/// The point in a replica's execution at which it crashes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum CrashTiming {
    /// Immediately, between two inputs.
    #[default]
    Now,
    /// While handling the next input that has outputs, after a random number of those outputs.
    InStep,
    /// Immediately, and again during the next recoveries, each time after a random number of disk
    /// operations.
    InRecovery {
        /// The number of consecutive recoveries that crash.
        deaths: u8,
    },
    /// Just before the trigger's output. Earlier outputs for the same input take effect.
    Before(Trigger),
}

/// A disk operation other than a read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskTriggerOp {
    /// Creates a file.
    Create,
    /// Writes to a file.
    Write,
    /// Fsyncs a file.
    Sync,
    /// Renames a file. A trigger matches the old or the new name.
    Rename,
    /// Removes a file.
    Remove,
    /// Changes the length of a file.
    Truncate,
    /// Fsyncs the directory.
    SyncDir,
}

impl CrashTiming {
    /// A crash during the next recovery only.
    pub const IN_RECOVERY: Self = Self::InRecovery { deaths: 1 };
}

/// A change of the members that the operator wants the cluster to have.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Reconfiguration {
    /// The new voters. With `None`, the voters stay.
    pub voters: Option<ReplicaTarget>,
    /// The new learners. With `None`, the learners stay unless `voters` is set.
    pub learners: Option<ReplicaTarget>,
    /// The replicas that also become voters.
    pub add: Option<ReplicaTarget>,
    /// The replicas that leave the cluster.
    pub remove: Option<ReplicaTarget>,
    /// Whether the engine must make the change even if the new voters have no reachable quorum.
    pub force: bool,
    /// Whether removed machines are powered off once the change is complete.
    pub shut_down: bool,
}

/// Extra operations of the workload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Burst {
    /// The number of operations.
    pub operations: u32,
    /// The number of them that are open at a time.
    pub concurrency: u32,
    /// Whether they all go to the hot key.
    pub hot: bool,
}

/// Returns whether the value of a `file` or `files` key is a pattern, and not a prefix.
pub fn is_file_pattern(selector: &str) -> bool {
    selector.contains(['*', '?'])
}
