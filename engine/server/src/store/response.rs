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
}

/// The reason why a command had no effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CommandError {
    /// The operation does not decode, or a read has a command that writes.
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
    /// The transaction has already returned 8 MiB.
    #[error("the replies of the transaction exceed the limit of 8 MiB")]
    ReplyTooLarge,
}

impl CommandError {
    /// All errors, by their code. Sessions store the codes, so the order must not change.
    const ALL: [Self; 6] = [
        Self::Malformed,
        Self::NotAnInteger,
        Self::Overflow,
        Self::KeyTooLong,
        Self::ValueTooLong,
        Self::ReplyTooLarge,
    ];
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
                _ => return None,
            })
        })
    }

    /// Decodes the first response in an operation's result.
    #[must_use]
    pub fn first(result: &'a [u8]) -> Option<Self> {
        Self::all(result).next()
    }

    pub(super) fn encode(self, out: &mut Vec<u8>) {
        match self {
            Self::Ok => out.push(0),
            Self::Nil => out.push(1),
            Self::Integer(number) => out.extend([2].into_iter().chain(number.to_le_bytes())),
            Self::Value(value) => {
                out.push(3);
                put_field(out, value);
            }
            Self::Error(error) => out.extend([4, error as u8]),
        }
    }
}
