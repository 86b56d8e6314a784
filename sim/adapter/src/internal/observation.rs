//! The reports of a machine that are not outputs of its engine.

use crate::server::TaskOutcome;

/// A report about one step of a machine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Observation {
    /// The runner cannot continue, for this reason. The run ends, and its verdict is invalid.
    RunnerError(String),
    /// The template of a reply for which the clients have no rule.
    UnrecognisedReply(String),
    /// The start of a request or a reply.
    Exchange(String),
    /// A request for a lock was answered. The outcome is `None` if no rule fits the reply.
    LockReply(Option<TaskOutcome>),
    /// The command with this key of the server file has ended. A failure has its output.
    CommandEnded(String, Result<(), String>),
}

/// Replaces each word of `line` that has a digit by `N`, so that similar lines are equal.
#[must_use]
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
