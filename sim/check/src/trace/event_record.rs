//! The typed form of an event log line, for programs that select lines.
//!
//! Each [`Line`](super::event_log::Line) has an [`EventRecord`], which holds what its tags lack.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_adapter::fact::Fact;
use synod_reports::record::RunRecord;

use crate::reason::Involved;
use crate::trace::event::{Event, MessageFate, Outcome};
use crate::trace::fault::{FaultIdentity, FaultStage};
use crate::trace::replica_summary::ReplicaSummary;

/// The kinds of [`Event::Effect`] that report a decision of the simulator, and not a fault's effect.
const REMARKS: [&str; 4] = [crate::CONSUMER_LINE, "operator", "excused", "fault-budget"];

/// The typed form of a run's failure.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct TypedTrace {
    /// What the run's failure is about, or `None` if only its message is known.
    pub failure: Option<Involved>,
    /// After a stall, the lines in which each replica shows the stacks of its threads.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stacks: BTreeMap<String, Vec<String>>,
    /// The SQL of a script's transactions, in the order in which the server got it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub schedule: Vec<String>,
}

impl TypedTrace {
    /// Returns whether nothing is known, as for a run that has passed.
    pub fn is_empty(&self) -> bool {
        self.failure.is_none() && self.stacks.is_empty()
    }

    /// Returns what the failure of `record`, the result of this run, is about.
    pub fn involved(&self, record: &RunRecord) -> Involved {
        let (check, message) = (record.check(), record.message());
        let of_text = || Involved::of_message(check, message);
        self.failure.clone().unwrap_or_else(of_text)
    }
}

/// The type and the details of a logged event.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct EventRecord {
    /// The type of the event.
    pub kind: EventKind,
    /// The session and sequence number of the client request that the event concerns. An engine
    /// without sessions has session 0.
    pub request: Option<(u64, u64)>,
    /// The [labels](value_label) of the values in an operation, or in the listed operations of an
    /// accept. The value that an operation writes comes last.
    pub values: Vec<String>,
    /// The files that were synced, damaged or found corrupt.
    pub files: Vec<String>,
    /// For a power loss, the shown names of the files that had a change in flight.
    pub unfinished_writes: Vec<String>,
    /// The content of a message, if it can be decoded.
    pub message: Option<MessageContent>,
    /// For a delivery, the event number of the message's send.
    pub sent: Option<u64>,
    /// For the start of a replica, the number of its boot, from 1.
    pub boot: Option<u64>,
    /// For a step of a consumer, the index of its client.
    pub consumer: Option<u16>,
    /// For a line of a replica's own log, that line.
    pub output: Option<String>,
    /// The new state of the replica, if the event changed it.
    pub state: Option<Box<ReplicaSummary>>,
}

/// The type of a logged event.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum EventKind {
    /// A client invoked an operation as this process of the history.
    Invocation(u32),
    /// An operation completed, timed out, or received a late or second reply.
    Completion {
        /// The process in the history.
        process: u32,
        /// Whether the client was told that the operation has no effect.
        has_failed: bool,
    },
    /// A message was sent.
    Send,
    /// A message was delivered.
    Delivery,
    /// A fault affected a message. The line's `kind` tag names the cause.
    MessageFault(MessageFate),
    /// A fault changed its stage.
    Fault(FaultStage, Box<FaultIdentity>),
    /// A fault changed a replica's disk, state or software. The line's `kind` tag names the effect.
    Damage,
    /// A replica started, crashed, halted, paused or resumed.
    StatusChange,
    /// A replica finished recovery.
    Ready,
    /// A replica took a step to rebuild its state, other than installing a snapshot.
    Recovery,
    /// A replica installed a snapshot.
    Install,
    /// A replica promised a ballot.
    Promise,
    /// A replica became leader.
    Election,
    /// A leader stepped down.
    StepDown,
    /// A replica accepted a value.
    Accept,
    /// A replica committed the value with this hash, or without a hash all slots up to one.
    Commit(Option<u64>),
    /// A replica executed a request.
    Execution,
    /// A replica applied a slot.
    Apply,
    /// A disk operation failed.
    DiskError,
    /// Sectors of a file became durable.
    FileSync,
    /// The directory became durable.
    DirectorySync,
    /// A log event of a replica, with the term that it names. The line's tags have its kind and index.
    Log(Option<u64>),
    /// A replica refused a command of the operator.
    Refusal,
    /// Any other event.
    #[default]
    Other,
}

impl EventKind {
    /// Returns the type of `event`.
    pub(super) fn of(event: &Event<'_>) -> Self {
        match *event {
            Event::Invoked { process, .. } => Self::Invocation(process),
            Event::Returned {
                process, outcome, ..
            }
            | Event::Learned {
                process, outcome, ..
            }
            | Event::Reread {
                process, outcome, ..
            } => Self::Completion {
                process,
                has_failed: *outcome == Outcome::Fail,
            },
            Event::Fault { stage, fault, .. } => Self::Fault(stage, Box::new(fault.clone())),
            Event::LogLine { event, .. } => Self::Log(event.term()),
            Event::CommandRefused { .. } => Self::Refusal,
            Event::Sent { .. } => Self::Send,
            Event::Delivered { .. } => Self::Delivery,
            Event::Befell { fate, .. } => Self::MessageFault(fate),
            Event::Effect { kind, harm, .. } if harm.is_some() && !REMARKS.contains(&kind) => {
                Self::Damage
            }
            Event::Boot { .. }
            | Event::Killed(_)
            | Event::Exited(_)
            | Event::PowerLost(_)
            | Event::Halted { .. }
            | Event::Paused(_)
            | Event::Resumed(_) => Self::StatusChange,
            Event::Ready(_) => Self::Ready,
            Event::DiskFailed { .. } => Self::DiskError,
            Event::Synced { .. } => Self::FileSync,
            Event::NamesSynced { .. } => Self::DirectorySync,
            Event::Fact { fact, .. } => match *fact {
                Fact::Recovered { .. }
                | Fact::FellBack
                | Fact::Resumed
                | Fact::FoundDamage(_)
                | Fact::Repairs { .. }
                | Fact::Repaired { .. } => Self::Recovery,
                Fact::Installed { .. } => Self::Install,
                Fact::Promised(_) => Self::Promise,
                Fact::Campaigned(_) => Self::Other,
                Fact::Led(_) => Self::Election,
                Fact::SteppedDown(_) => Self::StepDown,
                Fact::Voted { .. } => Self::Accept,
                Fact::Chosen { value, .. } => Self::Commit(Some(value)),
                Fact::Decided { .. } => Self::Commit(None),
                Fact::Executed { .. } => Self::Execution,
                Fact::Applied { .. } => Self::Apply,
            },
            _ => Self::Other,
        }
    }
}

/// The content of a message.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum MessageContent {
    /// A promise (phase 1b).
    Promise,
    /// An acknowledgement of the accepts in these slots (phase 2b).
    Accepted(Vec<u64>),
    /// Another message between replicas, with its type.
    Peer(String),
    /// A request or its result, with the operation's name if it is known.
    Client(Option<String>),
    /// A replica's refusal of a request, with the operation's name if it is known.
    Rejection(Option<String>),
}

/// Returns the unique label of a value that the workload wrote, without any padding: `p2.117`.
/// Returns `None` for any other value, and for a list of appended values.
pub fn value_label(value: &str) -> Option<&str> {
    let (process, rest) = value.strip_prefix('p')?.split_once('.')?;
    process.parse::<u32>().ok()?;
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    let is_list = rest.trim_end_matches(';').contains(';');
    (digits > 0 && !is_list).then(|| &value[..value.len() - rest.len() + digits])
}
