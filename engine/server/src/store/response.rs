//! The responses to commands. The result of an operation is their concatenation.

use super::operation::{put_field, take_field};

/// The response to one command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Response<'a> {
    /// The value was set.
    Ok,
    /// The key is absent, or a condition does not hold.
    Nil,
    /// A count, a length or a sum.
    Integer(i64),
    /// The key's value.
    Value(&'a [u8]),
    /// The command had no effect.
    Error(CommandError),
    /// A short text, such as a type's name.
    Status(&'a [u8]),
    /// The error of a script, which starts with a code such as `ERR`.
    Failure(&'a [u8]),
    /// Further responses, which [`Response::all`] decodes.
    Array(&'a [u8]),
}

/// The reason why a command had no effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CommandError {
    /// The operation does not decode, a read has a command that writes, or a command needs a higher
    /// version.
    #[error("the operation is malformed")]
    Malformed,
    /// The value to increment is not a 64-bit decimal integer.
    #[error("value is not an integer or out of range")]
    NotAnInteger,
    /// The sum does not fit in 64 bits.
    #[error("increment or decrement would overflow")]
    Overflow,
    /// The key exceeds [`MAX_KEY_BYTES`](super::MAX_KEY_BYTES).
    #[error("the key exceeds the limit of 65,535 bytes")]
    KeyTooLong,
    /// The value would exceed [`MAX_VALUE_BYTES`](super::MAX_VALUE_BYTES).
    #[error("the value exceeds the limit of 1 MiB")]
    ValueTooLong,
    /// The command or its transaction would return more than 8 MiB.
    #[error("the replies exceed the limit of 8 MiB")]
    ReplyTooLarge,
    /// The command would grow a state that has reached its [quota](super::Store::quota_bytes).
    #[error("the state has reached its quota; delete keys, or raise --quota")]
    QuotaReached,
    /// The cache has no script with this digest.
    #[error("No matching script. Please use EVAL.")]
    UnknownScript,
    /// The command or its transaction would stall the node.
    #[error(
        "this examines too many keys or runs too many scripts; use SCAN, or a shorter transaction"
    )]
    TooMuchWork,
    /// The key to rename is absent.
    #[error("no such key")]
    NoSuchKey,
}

impl CommandError {
    /// All errors, by their code. Sessions store the codes, so the order must not change.
    const ALL: [Self; 10] = [
        Self::Malformed,
        Self::NotAnInteger,
        Self::Overflow,
        Self::KeyTooLong,
        Self::ValueTooLong,
        Self::ReplyTooLarge,
        Self::QuotaReached,
        Self::UnknownScript,
        Self::TooMuchWork,
        Self::NoSuchKey,
    ];

    /// Returns the error's text in RESP. Clients parse its first word.
    pub(crate) fn to_reply(self) -> String {
        match self {
            Self::QuotaReached => format!("OOM {self}"),
            Self::UnknownScript => format!("NOSCRIPT {self}"),
            _ => format!("ERR {self}"),
        }
    }
}

impl<'a> Response<'a> {
    /// Decodes the responses in an operation's result.
    pub fn all(mut result: &'a [u8]) -> impl Iterator<Item = Self> {
        std::iter::from_fn(move || {
            Some(match result.split_off_first()? {
                0 => Self::Ok,
                1 => Self::Nil,
                2 => Self::Integer(i64::from_le_bytes(result.split_off(..8)?.try_into().ok()?)),
                3 => Self::Value(take_field(&mut result)?),
                4 => Self::Error(*CommandError::ALL.get(usize::from(*result.split_off_first()?))?),
                5 => Self::Status(take_field(&mut result)?),
                6 => Self::Failure(take_field(&mut result)?),
                7 => Self::Array(take_field(&mut result)?),
                _ => return None,
            })
        })
    }

    /// Decodes the first response in an operation's result.
    #[must_use]
    pub fn first(result: &'a [u8]) -> Option<Self> {
        Self::all(result).next()
    }

    /// Returns a count, or 1 and 0 for a `bool`.
    pub(super) fn count(count: impl TryInto<i64>) -> Self {
        Self::Integer(count.try_into().unwrap_or(i64::MAX))
    }

    pub(super) fn encode(self, out: &mut Vec<u8>) {
        let (kind, field) = match self {
            Self::Ok => return out.push(0),
            Self::Nil => return out.push(1),
            Self::Integer(number) => {
                return out.extend([2].into_iter().chain(number.to_le_bytes()));
            }
            Self::Value(value) => (3, value),
            Self::Error(error) => return out.extend([4, error as u8]),
            Self::Status(text) => (5, text),
            Self::Failure(text) => (6, text),
            Self::Array(items) => (7, items),
        };
        out.push(kind);
        put_field(out, field);
    }
}
