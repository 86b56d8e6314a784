//! The reports of a machine that are not outputs of its engine.

use std::sync::Arc;

pub use synod_assert::collector::Kind;

use super::ExitReport;
use crate::ids::{Client, FaultNumber};
use crate::server::TaskOutcome;

/// Work whose result a machine reports as an [`Observation`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MachineTask {
    /// Runs the maintenance command of this name for a fault.
    Maintenance(&'static str, FaultNumber),
    /// Runs the operator's command for an outage, unless it is running.
    Recover,
    /// Reads the replica's digest and its own values of these keys, as far as the engine offers them.
    ReadLocalState(Vec<Arc<[u8]>>),
}

/// A report about one step of a machine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Observation {
    /// The runner cannot continue, for this reason. The run ends, and its verdict is invalid.
    RunnerError(String),
    /// The template of a reply for which the clients have no rule.
    UnrecognisedReply(String),
    /// The template of a line of the engine's log that reports an error.
    ErrorLine(String),
    /// The server has ended, and this step halts its replica.
    Exit(Box<ExitReport>),
    /// The description of some output of the engine that no check has seen.
    DroppedInput(String),
    /// The output at this index of the step is a note that is no line of the engine's own log.
    RunnerNote(usize),
    /// A client's request was answered with an error that leaves its outcome open.
    IndefiniteReply,
    /// This reply says that the stream, bucket or table of the clients does not exist.
    StoreMissing(String),
    /// The engine has an assertion of this kind and name, which it may never evaluate.
    AssertionDeclared(Kind, &'static str),
    /// The engine has evaluated such an assertion. A false condition has its details.
    AssertionEvaluated(Kind, &'static str, Result<(), String>),
    /// The [maintenance](MachineTask::Maintenance) of this fault has succeeded.
    Maintained(FaultNumber),
    /// The name and the value of a part of the [local state](MachineTask::ReadLocalState).
    LocalState(String, String),
    /// The start of a request or a reply.
    Exchange(String),
    /// The reply to a write names its position in a watch or a log.
    WritePosition {
        /// The client and the sequence number of the write.
        request: (Client, u64),
        /// The position.
        position: u64,
    },
    /// A statement of a transaction was sent to the server.
    Statement {
        /// The client and the sequence number of the transaction.
        request: (Client, u64),
        /// 0 for the start of the transaction, and then the number of its statement.
        index: usize,
    },
    /// A request for a lock was answered. The outcome is `None` if no rule fits the reply.
    LockReply(Option<TaskOutcome>),
    /// The command with this key of the server file has ended. A failure has its output.
    CommandEnded(String, Result<(), String>),
}

/// Replaces each word of `line` that has a digit by `N`, so that similar lines are equal.
pub fn template(line: &str) -> String {
    let mut line = Vec::from_iter(line.chars());
    line.dedup_by(|a, b| (*a, *b) == (' ', ' '));
    let words = line.chunk_by(|a, b| a.is_alphanumeric() && b.is_alphanumeric());
    words
        .flat_map(|word| {
            if word.iter().any(char::is_ascii_digit) {
                &['N']
            } else {
                word
            }
        })
        .collect()
}
