//! The ways in which a child can fail, and the check that each of them fails.

use std::fmt::Display;
use std::time::Duration;

use synod_adapter::internal::ExitReport;
use synod_adapter::process::{HANG_PREFIX, MISUSE_PREFIX};

use crate::protocol::VERSION;

/// The most characters of a child's output that a message quotes.
const QUOTED_CHARS_MAX: usize = 300;

/// A failure of a child. Its text is a verb phrase whose subject is the child.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChildError {
    #[error("could not be started: {0}")]
    Start(std::io::Error),
    #[error("{}", .0.reason)]
    Exited(Box<ExitReport>),
    #[error(
        "did not answer within {0:?}; if it is not stuck, make it flush its standard output, or \
         raise --step-timeout"
    )]
    Hung(Duration),
    #[error("wrote more than {0} in one step")]
    Flooded(&'static str),
    #[error("wrote an invalid line ({problem}): {line}")]
    Invalid {
        problem: ProtocolError,
        line: String,
    },
}

impl ChildError {
    pub fn invalid(problem: ProtocolError, line: &[u8]) -> Self {
        Self::Invalid {
            problem,
            line: quoted(&String::from_utf8_lossy(line)),
        }
    }

    /// Ends the run with this failure of `culprit`, under the check `hang`, `port` or `panic`.
    pub fn end_run(&self, culprit: impl Display) -> ! {
        let prefix = match self {
            Self::Hung(_) => HANG_PREFIX,
            Self::Flooded(_) | Self::Invalid { .. } => MISUSE_PREFIX,
            Self::Start(_) => "",
            Self::Exited(exit) => std::panic::resume_unwind(Box::new(ExitReport {
                reason: format!("{culprit} {}", exit.reason),
                former_reason: format!("{culprit} {}", exit.former_reason),
                ..(**exit).clone()
            })),
        };
        // `panic!` would add a location in this crate, which is not to blame.
        std::panic::resume_unwind(Box::new(format!("{prefix}{culprit} {self}")))
    }
}

/// The way in which a line of a child breaks the step protocol.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProtocolError {
    #[error("not a JSON object; log to standard error instead")]
    NotAnObject,
    #[error("`body` is not an object")]
    BodyNotAnObject,
    #[error("{}", without_position(.0))]
    Json(#[from] serde_json::Error),
    #[error("the child has not read its input")]
    UnreadInput,
    #[error("the step has already ended")]
    AfterStep,
    #[error("this release speaks protocol {VERSION}, not {0}")]
    Version(Box<serde_json::Value>),
    #[error("expected `hello_ok`: {0}")]
    NotAHandshake(serde_json::Error),
    /// Holds the rule that the handshake breaks.
    #[error("{0}")]
    HandshakeRule(&'static str),
    #[error("`dest` is neither `synod`, one of `node_ids` nor a client")]
    UnknownDestination,
    #[error("its `type` is not among the handshake's `kinds`")]
    UndeclaredKind,
    #[error("`in_reply_to` is not the `msg_id` of a request")]
    UnknownRequest,
    #[error("its `type` does not fit the request that it answers")]
    WrongReplyType,
    #[error(r#"its `txn` is not a list of steps such as ["r", 1, [2, 3]] and ["append", 1, 4]"#)]
    InvalidTransaction,
    #[error("after `timer`, `deadline` must be null or later than `now`")]
    PastDeadline,
    #[error("the handshake sets `storage` to `none`")]
    NoStorage,
    #[error("the handshake declares the other kind of `storage`")]
    OtherStorage,
    #[error("{0:?} is not one of `node_ids`")]
    UnknownReplica(String),
    #[error("`{0}` is not among the handshake's `events`")]
    UndeclaredEvent(&'static str),
    #[error("`always` and `sometimes` need a `condition`")]
    NoCondition,
    #[error(
        "the `name` of an assertion must be a short line of text, and one of at most 1,000; put \
         values that vary in `details`"
    )]
    AssertionName,
    #[error("an offset or a length is above 4 GiB")]
    FileTooLarge,
    #[error("{0:?} is not a file name of 1 to 23 ASCII characters without a slash")]
    FileName(String),
    #[error("invalid Base64: {0}")]
    Base64(#[from] base64::DecodeError),
}

fn without_position(error: &serde_json::Error) -> String {
    let position = format!(" at line {} column {}", error.line(), error.column());
    error.to_string().replace(&position, "")
}

/// Returns the start of `text`, with control characters escaped.
pub(crate) fn quoted(text: &str) -> String {
    let (mut shown, mut chars) = (String::new(), text.trim_end().chars());
    for char in chars.by_ref().take(QUOTED_CHARS_MAX) {
        if char.is_control() {
            shown.extend(char.escape_default());
        } else {
            shown.push(char);
        }
    }
    shown + chars.next().map_or("", |_| "…")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_output_is_short_and_has_no_control_characters() {
        assert_eq!(quoted("a\u{1b}[2J\n"), "a\\u{1b}[2J");
        assert_eq!(quoted(&"é".repeat(999)), "é".repeat(300) + "…");
    }
}
