//! The faults of a plan and their targets.
//!
//! [`Fault`] is the released view of the faults in the registry (`kinds`), and cannot grow. A fault
//! without a variant appears as a [`Fault::Reconfigure`] that changes nothing. [`Fault::kind`]
//! returns its name, and it is run, printed and shrunk like any other.

use synod_adapter::ids::{Client, Node};
use synod_adapter::time::Span;

use crate::fault_spec::{FaultSpec, Value};
use crate::internal::is_triggered;
use crate::internal::kinds::Trait;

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
}

impl ReplicaTarget {
    /// Returns whether resolving this target requires tracking accept acknowledgements.
    #[must_use]
    pub const fn needs_accept_tracking(&self) -> bool {
        matches!(self, Self::Acknowledgers(_) | Self::Laggards(_)) && !is_triggered(self)
    }

    /// Returns whether resolving this target requires reading the replicas' durable storage.
    #[must_use]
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
    Groups(Vec<Side>),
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
    #[must_use]
    pub const fn isolates_leader(self) -> bool {
        matches!(
            self,
            Self::IsolateLeader | Self::LeaderInMinority | Self::Constrained
        )
    }

    /// The size of the smallest cluster in which this cuts a link between replicas.
    #[must_use]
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
    #[must_use]
    pub const fn assigns_clients(self) -> bool {
        matches!(self, Self::IsolateLeader | Self::LeaderInMinority)
    }

    /// Returns whether the plan draws clients for the smaller side or the leader's side.
    #[must_use]
    pub const fn draws_clients(self) -> bool {
        self.assigns_clients() || matches!(self, Self::Halves)
    }

    /// Returns whether the shape is only a split into sides, which a plan stores as
    /// [`Partition::Groups`].
    #[must_use]
    pub const fn is_plain_split(self) -> bool {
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
    #[must_use]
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
    #[must_use]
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

/// A trigger: an output that a replica is about to emit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Trigger {
    /// A message of one of these kinds to another replica; empty for any kind.
    Send(Vec<String>),
    /// An fsync of a file that has unsynced data and whose name has this prefix.
    Sync(String),
    /// This disk operation on a file whose name has this prefix.
    Disk(DiskTriggerOp, String),
    /// The accept acknowledgement that completes a quorum for a slot and ballot.
    CompletesQuorum,
    /// The first successful reply to a client from a leader that replaced another leader.
    FirstAck,
    /// A leader's next output after the step in which it proposed or recovered a membership change.
    ChangeProposed,
    /// A replica's first output after it has applied a membership change.
    ChangeApplied,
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
#[non_exhaustive]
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
    /// A fault of a kind that has no variant of [`Fault`]. The other fields then change nothing.
    pub(crate) added: Option<FaultSpec>,
}

impl Reconfiguration {
    /// Returns the selectors that are set, each with its key in a scenario file.
    pub fn selectors(&self) -> impl Iterator<Item = (&'static str, &ReplicaTarget)> {
        let all = [
            ("voters", &self.voters),
            ("learners", &self.learners),
            ("add", &self.add),
            ("remove", &self.remove),
        ];
        all.into_iter()
            .filter_map(|(key, who)| Some((key, who.as_ref()?)))
    }

    /// Returns the selectors that are set, mutably.
    pub fn selectors_mut(&mut self) -> impl Iterator<Item = &mut ReplicaTarget> {
        [
            &mut self.voters,
            &mut self.learners,
            &mut self.add,
            &mut self.remove,
        ]
        .into_iter()
        .flatten()
    }
}

/// A fault in a plan. When its hold expires the fault ends, and a crashed replica restarts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    /// Partitions the network.
    Partition(Partition),
    /// Affects the links between replicas from `from` to `to`.
    Links {
        /// The senders.
        from: ReplicaTarget,
        /// The receivers.
        to: ReplicaTarget,
        /// The effect on each link.
        fault: LinkFault,
    },
    /// Affects selected messages between replicas.
    Messages {
        /// The selection of messages.
        aim: MessageFilter,
        /// The effect on each selected message.
        fault: MessageFault,
    },
    /// Kills processes. They restart when the hold expires.
    Kill {
        /// The target replicas.
        who: ReplicaTarget,
        /// The point of the crash.
        boundary: CrashTiming,
    },
    /// Cuts the power. The replicas restart when the hold expires.
    PowerLoss {
        /// The target replicas.
        who: ReplicaTarget,
        /// The part of the unsynced data that survives the power loss.
        keep: UnsyncedSurvival,
        /// The point of the crash.
        boundary: CrashTiming,
    },
    /// Tells replicas to start an election, as an operator would.
    Campaign(ReplicaTarget),
    /// Tells replicas to take a snapshot, as an operator would.
    Snapshot(ReplicaTarget),
    /// Makes the operator change the members of the cluster.
    Reconfigure(Box<Reconfiguration>),
    /// Makes the operator wipe machines and add them to the cluster as new members.
    Replace(ReplicaTarget),
    /// Kills founders and formats their disks again under their old identity. The processes restart
    /// when the hold expires.
    Reformat(ReplicaTarget),
    /// Restarts replicas with the newest software.
    Upgrade(ReplicaTarget),
    /// Restarts replicas with the software of the current cluster version.
    Rollback(ReplicaTarget),
    /// Makes the operator raise the cluster version to this value.
    RaiseVersion(u32),
    /// Asks the leader to hand the leadership to the first of these replicas that does not lead.
    Transfer(ReplicaTarget),
    /// Pauses processes. Their clocks keep running.
    Pause(ReplicaTarget),
    /// Pauses processes and stops their clocks, as suspending a virtual machine does.
    Suspend(ReplicaTarget),
    /// Makes each input take time to handle: outputs are delayed and further inputs queue.
    SlowCpu {
        /// The target replicas.
        who: ReplicaTarget,
        /// The time per input.
        by: Span,
    },
    /// Makes fsyncs fail. Any part of the data that a failed fsync covered may be lost, although
    /// reads may still return it.
    SyncFailure {
        /// The target replicas.
        who: ReplicaTarget,
        /// The probability that an fsync fails, in parts per million.
        ppm: u32,
    },
    /// Makes writes and directory operations fail. A failed operation may still have taken effect.
    WriteFailure {
        /// The target replicas.
        who: ReplicaTarget,
        /// The probability that an operation fails, in parts per million.
        ppm: u32,
    },
    /// Makes reads fail with an I/O error.
    ReadFailure {
        /// The target replicas.
        who: ReplicaTarget,
        /// The probability that a read fails, in parts per million.
        ppm: u32,
    },
    /// Makes writes that need new space fail.
    DiskFull(ReplicaTarget),
    /// Adds latency to every disk operation.
    SlowDisk {
        /// The target replicas.
        who: ReplicaTarget,
        /// The extra time of each operation.
        by: Span,
    },
    /// Blocks all disk operations until the fault ends.
    DiskStall(ReplicaTarget),
    /// Corrupts durable sectors.
    BitRot {
        /// The target replicas.
        who: ReplicaTarget,
        /// The sectors to corrupt.
        spots: SectorSelection,
    },
    /// Makes durable sectors unreadable until they are fully overwritten (latent sector errors).
    SectorError {
        /// The target replicas.
        who: ReplicaTarget,
        /// The sectors to make unreadable.
        spots: SectorSelection,
    },
    /// Sends one of the next writes to the wrong offset; the intended offset keeps its old data.
    /// The corruption becomes visible after the file's next fsync.
    MisdirectedWrite(ReplicaTarget),
    /// Kills the process and replaces its disk with an empty one. The process restarts when the
    /// hold expires.
    DiskLoss(ReplicaTarget),
    /// Changes the state machine's data without a command, in a way that no client can see.
    Diverge(ReplicaTarget),
    /// Steps the wall clock forwards or backwards.
    ClockJump {
        /// The target replicas.
        who: ReplicaTarget,
        /// The signed size of the jump, in nanoseconds.
        by: i64,
    },
    /// Changes the rate of the clocks.
    ClockDrift {
        /// The target replicas.
        who: ReplicaTarget,
        /// The new rate error, in parts per million of true time.
        ppm: i32,
    },
    /// A fault that starts when the trigger fires; see [`Fault::triggering_replicas`]. It ends when
    /// its hold expires, even if the trigger never fired. A crash has [`CrashTiming::Before`] instead.
    Before(Trigger, Box<Self>),
    /// Lets writes that are in flight at a kill land later, possibly after the restarted process
    /// has read the file. Without this fault they land at the kill or never.
    LateWrites {
        /// The target replicas.
        who: ReplicaTarget,
        /// The longest time from the kill until a write lands.
        by: Span,
    },
    /// A slow, stalled or failing disk, restricted to the files whose name has this prefix.
    OnFiles(String, Box<Self>),
    /// Makes the workload's clients invoke extra operations without a pause.
    Burst(Burst),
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

impl Fault {
    /// Returns the trigger that the fault waits for, if any.
    #[must_use]
    pub const fn trigger(&self) -> Option<&Trigger> {
        match self {
            Self::Before(moment, _)
            | Self::Kill {
                boundary: CrashTiming::Before(moment),
                ..
            }
            | Self::PowerLoss {
                boundary: CrashTiming::Before(moment),
                ..
            } => Some(moment),
            _ => None,
        }
    }

    /// Returns the fault inside [`Fault::Before`], or else `self`.
    #[must_use]
    pub const fn without_trigger(&self) -> &Self {
        match self {
            Self::Before(_, fault) => fault,
            other => other,
        }
    }

    /// Returns the fault inside [`Fault::Before`], or else `self`, mutably.
    #[must_use]
    pub const fn without_trigger_mut(&mut self) -> &mut Self {
        match self {
            Self::Before(_, fault) => fault,
            other => other,
        }
    }

    /// Returns whether the fault affects a disk, or restarts a replica from its disk.
    #[must_use]
    pub const fn needs_storage(&self) -> bool {
        self.definition().has(Trait::Storage)
    }

    /// Returns whether the fault is outside the fault model of `subject`.
    #[doc(hidden)]
    #[must_use]
    pub fn exceeds_model_of(&self, subject: &dyn synod_adapter::process::Subject) -> bool {
        self.definition().exceeds_model_of(subject) && !self.spec().get::<bool>("detectable")
    }

    /// Returns the fault inside [`Fault::OnFiles`] with its prefix, or else `self` with an empty one.
    #[must_use]
    pub const fn split_files(&self) -> (&Self, &str) {
        match self {
            Self::OnFiles(files, fault) => (fault, files.as_str()),
            other => (other, ""),
        }
    }

    /// Returns the replicas of a [`Fault::Before`] that each get the fault when they fire its
    /// trigger. With `None`, the whole fault starts when any replica does.
    #[must_use]
    pub const fn triggering_replicas(&self) -> Option<&ReplicaTarget> {
        match self.without_trigger() {
            // The target of a transfer is not the replica that acts.
            Self::Transfer(_) => None,
            fault => match fault.target() {
                Some(target) if is_triggered(target) => None,
                target => target,
            },
        }
    }

    /// Returns the message kinds that the fault or its trigger names. The slice is empty if the
    /// fault matches every kind or does not involve messages.
    #[must_use]
    pub fn message_kinds(&self) -> &[String] {
        match (self.without_trigger(), self.trigger()) {
            (Self::Messages { aim, .. }, _) if !aim.kinds.is_empty() => &aim.kinds,
            (_, Some(trigger)) if !trigger.message_kinds().is_empty() => trigger.message_kinds(),
            _ => match self.added_value("kind") {
                Some(Value::Names(kinds)) => kinds,
                _ => &[],
            },
        }
    }

    /// Returns the file name prefix that the fault or its trigger names. The prefix is empty if the
    /// fault matches every file or does not involve files.
    #[must_use]
    pub fn file_prefix(&self) -> &str {
        match (self.without_trigger(), self.trigger()) {
            (_, Some(trigger)) if !trigger.file_prefix().is_empty() => trigger.file_prefix(),
            (Self::BitRot { spots, .. } | Self::SectorError { spots, .. }, _) => &spots.files,
            (Self::OnFiles(files, _), _) => files,
            _ => match self.added_value("files") {
                Some(Value::Text(files)) => files,
                _ => "",
            },
        }
    }

    /// Returns whether any of the fault's targets satisfies `predicate`.
    #[must_use]
    pub fn any_target(&self, predicate: fn(&ReplicaTarget) -> bool) -> bool {
        self.spec()
            .selections()
            .into_iter()
            .any(|(_, who)| predicate(who))
    }

    /// Returns the fault's key in a scenario file, which is also the name of its effect counter.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        self.definition().key.name
    }
}
