//! The events that the simulator reports to checkers and recorders.

use std::fmt::Arguments;

use serde::{Deserialize, Serialize};
use synod_adapter::assert::collector::Evaluation;
use synod_adapter::event::Event as EngineEvent;
use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::{Client, Endpoint, Node};
use synod_adapter::internal::feed::Feed;
use synod_adapter::log_event::{LogEvent, LogEventKind, ProtocolFamily, Voters};
use synod_adapter::membership::OperatorCommand;
use synod_adapter::time::Instant;
use synod_adapter::workload::{DynWorkload, MachineEvent};
use synod_linearizability::history::operation::{Call, Return};
use synod_port::files::{DiskError, FileName};

use crate::reason::FailureReason;
use crate::trace::fault::{FaultIdentity, FaultStage};
use crate::trace::weak_read::WeakRead;

/// The time and sequence number of an event.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Stamp {
    /// The global virtual time, which no replica's clock skew affects.
    pub time: Instant,
    /// The event's number in the run, from 0. Numbers order events that have the same time.
    pub number: u64,
}

/// A reply that a replica has sent but that its client has not yet received.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InFlightReply {
    /// The moment at which in-flight replies were collected, which is not before this one was sent.
    pub stamp: Stamp,
    /// The process whose operation the reply completes.
    pub process: u32,
    /// The client that runs the process.
    pub client: Client,
    /// The outcome in the reply.
    pub outcome: Outcome,
}

impl InFlightReply {
    /// Returns the event that the reply's arrival would cause.
    pub const fn as_event(&self) -> Event<'_> {
        Event::Returned {
            process: self.process,
            client: self.client,
            outcome: &self.outcome,
        }
    }
}

/// One event of a run.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// A replica's process started.
    Boot {
        /// The replica.
        node: Node,
        /// The number of times that the replica has started, including this one.
        boot: u64,
    },
    /// A replica finished recovery.
    Ready(Node),
    /// A replica's process was killed. Its completed writes stay visible.
    Killed(Node),
    /// A replica's process finished a clean stop. Its completed writes stay visible.
    Exited(Node),
    /// A replica lost power. Any subset of its unsynced sectors and directory entries survives.
    PowerLost(Node),
    /// A replica stopped itself.
    Halted {
        /// The replica.
        node: Node,
        /// The reason that the replica gave.
        reason: &'a str,
        /// Whether the replica stopped because it found its storage corrupt.
        damaged: bool,
    },
    /// A replica wrote a line to the event log.
    Noted {
        /// The replica.
        node: Node,
        /// The text of the line.
        text: &'a str,
    },
    /// A replica's process was paused.
    Paused(Node),
    /// A paused replica was resumed.
    Resumed(Node),
    /// A replica was notified that a link session (a connection) with a peer began or ended.
    Session {
        /// The notified replica.
        node: Node,
        /// The replica at the other end.
        peer: Node,
        /// The number of the session.
        session: u64,
        /// `true` if the session began, `false` if it ended.
        begins: bool,
    },
    /// Links between replicas were cut or restored. For each replica, the slice holds the number of
    /// peers that it can reach in both directions.
    Contacts(&'a [u8]),
    /// A message was sent.
    Sent {
        /// The sender.
        from: Endpoint,
        /// The receiver.
        to: Endpoint,
        /// The encoded message.
        bytes: &'a [u8],
    },
    /// A message was delivered.
    Delivered {
        /// The sender.
        from: Endpoint,
        /// The receiver.
        to: Endpoint,
        /// The encoded message, which may have been corrupted in transit.
        bytes: &'a [u8],
        /// The number of the message's [`Self::Sent`]. Content cannot identify a message: retries
        /// have the same bytes, and corruption changes them.
        sent: u64,
    },
    /// Sectors became durable: an fsync succeeded, a failed fsync wrote them anyway, or they
    /// survived a power loss unsynced.
    Synced {
        /// The replica.
        node: Node,
        /// The file.
        file: FileName,
        /// The index and content of each sector.
        sectors: &'a [(u32, &'a [u8])],
    },
    /// The durable directory contents were established: a directory fsync succeeded, power
    /// returned, or the disk was formatted.
    NamesSynced {
        /// The replica.
        node: Node,
        /// All durable file names, sorted.
        names: &'a [FileName],
    },
    /// A disk operation failed.
    DiskFailed {
        /// The replica.
        node: Node,
        /// The name of the operation, such as `write`.
        what: &'static str,
        /// The error that the replica receives.
        error: DiskError,
    },
    /// A replica reported an instrumentation event.
    Fact {
        /// The replica.
        node: Node,
        /// The instrumentation event.
        fact: &'a Fact,
    },
    /// A client invoked an operation. Retries do not repeat this event.
    Invoked {
        /// The process in the history. A process has at most one pending operation.
        process: u32,
        /// The client that runs the process.
        client: Client,
        /// The session (0 if the engine has no sessions) and the sequence number in it.
        request: (u64, u64),
        /// The operation.
        call: &'a Call,
    },
    /// An operation completed, or its client stopped waiting for it.
    Returned {
        /// The process in the history.
        process: u32,
        /// The client that runs the process.
        client: Client,
        /// The outcome.
        outcome: &'a Outcome,
    },
    /// A client received a final reply to a request. Late and duplicate replies are included.
    Answered {
        /// The client.
        client: Client,
        /// The request's session, or 0 if the engine has no sessions.
        session: u64,
        /// The request's sequence number in the session.
        sequence: u64,
        /// Success or definite failure, never [`Outcome::Unknown`].
        outcome: &'a Outcome,
    },
    /// A client was told that its session expired, although too few sessions were opened to evict
    /// it.
    SessionGone {
        /// The client.
        client: Client,
        /// The session.
        session: u64,
    },
    /// A client received a late reply to an operation that had an unknown outcome.
    Learned {
        /// The process in the history.
        process: u32,
        /// The client that ran the process.
        client: Client,
        /// The outcome in the reply.
        outcome: &'a Outcome,
    },
    /// A client received a second reply to a read, with a different value. Each value must have
    /// been current at some time between the invocation and its reply, so the history gets a second
    /// read.
    Reread {
        /// A new process in the history, for the second read.
        process: u32,
        /// The client.
        client: Client,
        /// The read.
        call: &'a Call,
        /// The invocation of the original read.
        since: Stamp,
        /// The outcome in the second reply.
        outcome: &'a Outcome,
    },
    /// An observation period for leader stability begins. The core (the healed replicas) has been
    /// free of faults for a long time. The event repeats at intervals of at least two election
    /// timeouts.
    Lull,
    /// A fault affected a message.
    Befell {
        /// The effect on the message.
        fate: MessageFate,
        /// The cause, as named in the fault counters.
        why: &'static str,
        /// The sender.
        from: Endpoint,
        /// The receiver.
        to: Endpoint,
        /// The encoded message.
        bytes: &'a [u8],
        /// The number of the message's [`Self::Sent`].
        sent: u64,
    },
    /// A fault of the plan changed its stage.
    Fault {
        /// The new stage.
        stage: FaultStage,
        /// The fault.
        fault: &'a FaultIdentity,
        /// A description that starts with the fault's name.
        detail: Arguments<'a>,
    },
    /// A fault took effect on a replica.
    Effect {
        /// The replica.
        node: Node,
        /// The effect's name in the fault counters, or `sent-in-no-session`.
        kind: &'static str,
        /// A description of the data that the replica's disk lost or now holds corrupted, if any.
        harm: Option<Arguments<'a>>,
    },
    /// A replica reported an instrumentation event.
    Engine {
        /// The replica.
        node: Node,
        /// The instrumentation event.
        event: &'a EngineEvent,
    },
    /// The end of a replica's lease has changed: the replica reported a new end, gave up the lease or
    /// stopped, or the rate of its clock changed.
    Lease {
        /// The replica.
        node: Node,
        /// The ballot at which the replica leads.
        ballot: BallotPair,
        /// The true time at which the lease ends, if the clock keeps its rate.
        until: Instant,
        /// Whether the replica held a lease until now.
        was_held: bool,
    },
    /// The run uses leases or weak reads, whose checks apply only then. This precedes all operations.
    ReadFeatures {
        /// Whether the engine may use leases.
        leases: bool,
        /// Whether the workload has reads at or after a log position.
        positions: bool,
        /// Whether the workload has reads with a staleness bound.
        staleness: bool,
    },
    /// A client received a reply to a read that is not linearizable. Such a read has no other events.
    WeakRead(&'a WeakRead),
    /// The run can change its membership, and these replicas are the first voters. Every other
    /// machine holds a new member. This precedes all numbered events. Without it, all replicas are voters
    /// for the whole run.
    Founded(&'a [Node]),
    /// The disk of a machine was erased and formatted.
    Formatted {
        /// The machine.
        node: Node,
        /// Whether the disk claims the identity of the machine's founder. Otherwise it holds a new
        /// member.
        is_founder: bool,
    },
    /// A replica refused a command of the operator.
    CommandRefused {
        /// The replica.
        node: Node,
        /// The command.
        command: &'a OperatorCommand,
        /// The engine's reason, if it gives one.
        reason: Option<&'a str>,
    },
    /// A replica has reported all instrumentation events of one step. Only a run that can change
    /// its membership has this event.
    Reported(Node),
    /// The next [`Self::Effect`] with a description concerns this file.
    FileAffected(FileName),
    /// The next [`Self::Effect`] is a step of this consumer.
    Consumer(Client),
    /// The engine reports log events. This precedes all of them.
    LogReporting {
        /// The kinds that the engine reports.
        kinds: &'static [LogEventKind],
        /// The number of replicas.
        replicas: u8,
        /// The initial voters, or `None` if the run's quorums do not follow from these and the
        /// reported configurations.
        founders: Option<Voters>,
    },
    /// The line of one log event. Of the entries that a replica recovers, only the last has one.
    LogLine {
        /// The replica.
        node: Node,
        /// Whether the event describes the recovered state.
        origin: LogOrigin,
        /// The event.
        event: LogEvent,
    },
    /// All log events of one step of a replica, or of its whole recovery. This follows their lines.
    LogStep {
        /// The replica.
        node: Node,
        /// Whether the events describe the recovered state.
        origin: LogOrigin,
        /// The events, oldest first.
        events: &'a [LogEvent],
    },
    /// Clients send the operations of a user's workload. This precedes all other events.
    Workload {
        /// The workload.
        workload: &'static dyn DynWorkload,
        /// Whether the replicas run its machine in this process, so that `Machine` events follow.
        has_machine: bool,
    },
    /// The user's state machine in a replica has applied a write or loaded a snapshot.
    Machine {
        /// The replica.
        node: Node,
        /// The event.
        event: &'a MachineEvent,
    },
    /// A replica evaluated one of its own assertions.
    Assertion {
        /// The replica.
        node: Node,
        /// The evaluations in one step.
        evaluation: &'a Evaluation,
        /// Whether this is a violation, or the first time in the run that a `sometimes` holds.
        is_news: bool,
    },
    /// The protocol that the engine declares. This precedes `LogReporting`; without it, that is Raft.
    LogFamily(ProtocolFamily),
    /// The simulator has compared a part of the history of a watch, a log or a queue.
    FeedChecked(Feed, &'a Result<(), FailureReason>),
    /// The replica's next [`Self::PowerLost`] interrupts a change of this file.
    UnfinishedWrite(Node, FileName),
}

impl Event<'_> {
    /// Returns whether the event uses up an event number. Any other event has the number of the
    /// next one. Stored histories and reproducers refer to event numbers, so this must not change.
    #[inline]
    pub const fn is_numbered(&self) -> bool {
        !matches!(
            self,
            Self::Assertion { is_news: false, .. }
                | Self::CommandRefused { .. }
                | Self::Consumer(_)
                | Self::FeedChecked(..)
                | Self::FileAffected(_)
                | Self::Formatted { .. }
                | Self::Founded(_)
                | Self::LogFamily(_)
                | Self::LogReporting { .. }
                | Self::LogStep { .. }
                | Self::Machine { .. }
                | Self::ReadFeatures { .. }
                | Self::Reported(_)
                | Self::UnfinishedWrite(..)
                | Self::Workload { .. }
        )
    }
}

/// The occasion on which a replica reports log events.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LogOrigin {
    /// The replica is ready, and reports changes.
    Step,
    /// The replica has booted, and reports its whole state.
    Recovery,
    /// As `Recovery`, from a disk that a fault has corrupted, erased or replaced.
    RecoveryAfterDataLoss,
}

/// The effect of a fault on a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum MessageFate {
    /// The message, or this copy of it, is dropped.
    Lost,
    /// The message is held back until a fault ends.
    Waits,
    /// The message is delayed.
    Late,
    /// The message is delivered a second time.
    Again,
    /// The message arrives corrupted.
    Damaged,
    /// The message arrives after one that was sent later.
    Overtaken,
    /// An override in the scenario decides the message's delivery.
    Told,
}

/// The outcome of an operation as its client sees it: Jepsen's `ok`, `fail` and `info`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The operation took effect.
    Ok {
        /// The result.
        result: Return,
        /// The log position as (slot, index in the batch), if the reply names one. A read has the
        /// last slot that it saw and the index `u16::MAX`.
        place: Option<(u64, u16)>,
    },
    /// The operation did not take effect and never will.
    Fail,
    /// The client timed out or stopped waiting. The operation may take effect at any later time, or
    /// never.
    Unknown,
}
