//! The errors of the history readers.

use thiserror::Error;

/// The reason why a history could not be read.
#[derive(Debug, Error)]
pub enum InputError {
    /// A line is malformed or inconsistent with earlier lines.
    #[error("line {line}: {message}")]
    Line {
        /// The line number, counted from 1.
        line: u32,
        /// A description of the problem and of the expected input.
        message: String,
    },
    /// Several lines are malformed.
    #[error("{}", lines(.0))]
    Lines(Vec<Self>),
    /// The input contains no operations.
    #[error("the input has no operations; expected {expected}")]
    Empty {
        /// Examples of the expected input.
        expected: &'static str,
    },
    /// The initial value is malformed or does not fit the history.
    #[error("the initial value {value:?} is invalid: {message}")]
    Initial {
        /// The value as the user gave it.
        value: String,
        /// A description of the problem.
        message: String,
    },
    /// The input could not be read or decoded.
    #[error("{0}")]
    Io(#[from] std::io::Error),
}

fn lines(errors: &[InputError]) -> String {
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    lines.join("\n  ")
}

impl InputError {
    /// Combines `errors` into one error. Returns `Ok` if there are none.
    pub(super) fn all(mut errors: Vec<Self>) -> Result<(), Self> {
        match errors.len() {
            0 => Ok(()),
            1 => Err(errors.remove(0)),
            _ => Err(Self::Lines(errors)),
        }
    }

    pub(super) fn at(line: u32, message: impl ToString) -> Self {
        Self::Line {
            line,
            message: message.to_string(),
        }
    }
}
