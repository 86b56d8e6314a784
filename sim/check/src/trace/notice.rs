//! Observations beyond [`Event`](super::event::Event), which cannot gain variants.

use synod_adapter::assert::collector::Evaluation;
use synod_adapter::event::Event as EngineEvent;
use synod_adapter::fact::BallotPair;
use synod_adapter::ids::{Client, Node};
use synod_adapter::log_event::{LogEvent, LogEventKind, ProtocolFamily, Voters};
use synod_adapter::membership::OperatorCommand;
use synod_adapter::time::Instant;
use synod_adapter::workload::{DynWorkload, MachineEvent};
use synod_port::files::FileName;

use crate::checkers::signal::SignalMask;
use crate::trace::event_record::{FaultIdentity, FaultStage};
use crate::trace::weak_read::WeakRead;

/// An observation that the simulator passes to
/// [`Observer::on_notice`](super::observer::Observer::on_notice).
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Notice<'a> {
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
    /// machine holds a new member. This precedes all events. Without it, all replicas are voters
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
    /// A replica refused a command of the operator. This has a line, but uses up no event number.
    CommandRefused {
        /// The replica.
        node: Node,
        /// The command.
        command: &'a OperatorCommand,
        /// The engine's reason, if it gives one.
        reason: Option<&'a str>,
    },
    /// A replica has reported all instrumentation events of one step. Only a run that can change
    /// its membership has this notice.
    Reported(Node),
    /// The next event is an [`Event::Fault`](super::event::Event::Fault) about this fault.
    Fault(FaultStage, &'a FaultIdentity),
    /// The next [`Event::Effect`](super::event::Event::Effect) with a description concerns this file.
    FileAffected(FileName),
    /// The next [`Event::Effect`](super::event::Event::Effect) is a step of this consumer.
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
    /// Clients send the operations of a user's workload. This precedes all other notices and events.
    Workload {
        /// The workload.
        workload: &'static dyn DynWorkload,
        /// Whether the replicas run its machine in this process, so that `Machine` notices follow.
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
    #[doc(hidden)]
    FeedChecked(
        synod_adapter::internal::feed::Feed,
        &'a crate::checkers::signal::CheckResult,
    ),
    /// The replica's next [`Event::PowerLost`](super::event::Event::PowerLost) interrupts a change of this file.
    UnfinishedWrite(Node, FileName),
}

/// The occasion on which a replica reports log events.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum LogOrigin {
    /// The replica is ready, and reports changes.
    Step,
    /// The replica has booted, and reports its whole state.
    Recovery,
    /// As `Recovery`, from a disk that a fault has corrupted, erased or replaced.
    RecoveryAfterDataLoss,
}

impl Notice<'_> {
    /// Returns the kind by which checkers subscribe to this notice.
    #[inline]
    #[must_use]
    pub const fn kind(&self) -> SignalMask {
        match self {
            Self::ReadFeatures { .. } => SignalMask::CLIENTS.union(SignalMask::NOTICES),
            Self::FeedChecked(..) | Self::WeakRead(_) => SignalMask::CLIENTS,
            Self::Workload { .. } | Self::Machine { .. } => {
                SignalMask::CLIENTS.union(SignalMask::MACHINES)
            }
            Self::LogFamily(_) | Self::LogReporting { .. } | Self::LogStep { .. } => {
                SignalMask::LOGS
            }
            Self::Assertion { .. } => SignalMask::ASSERTIONS,
            Self::Fault(..)
            | Self::FileAffected(_)
            | Self::UnfinishedWrite(..)
            | Self::Consumer(_)
            | Self::LogLine { .. }
            | Self::CommandRefused { .. } => SignalMask::NOTHING,
            _ => SignalMask::NOTICES,
        }
    }

    /// Returns whether the notice has a line in the event log, and so uses up an event number.
    #[inline]
    #[must_use]
    pub const fn is_logged(&self) -> bool {
        matches!(
            self,
            Self::Engine { .. }
                | Self::Lease { .. }
                | Self::WeakRead(_)
                | Self::LogLine { .. }
                | Self::Assertion { is_news: true, .. }
        )
    }
}
