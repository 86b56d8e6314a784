//! The binary encoding of messages, requests, replies, batches and log records.
//!
//! Decoding any byte string gives a value or [`Malformed`]. It never panics, and allocates at most
//! a small multiple of the input's size. All integers are little-endian and of fixed width.
//! Decoding bounds the protocol's counters (slots below 2^47, rounds and other counters below 2^62,
//! node ids below 64), so that arithmetic on untrusted input cannot overflow.
//!
//! | module | encodes |
//! |---|---|
//! | [`frame`] | the envelope of messages, requests and replies: checksum, version, cluster, sender |
//! | [`message`] | messages between replicas |
//! | [`control`] | further messages between replicas, which software version 1 drops |
//! | [`request`] | client requests and their replies |
//! | [`read`] | reads that any replica serves |
//! | [`command`] | the batch of commands in a slot's value |
//! | [`membership`] | the membership, and the command that changes it |
//! | `reservation` | the disk reservation, and the command that changes it |
//! | [`record`] | log records |

pub mod command;
pub mod control;
pub mod frame;
pub mod membership;
pub mod message;
pub mod read;
pub mod record;
pub mod request;
pub(crate) mod reservation;
pub(crate) mod wire;

/// The reason why bytes do not decode.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
pub enum Malformed {
    /// The input is truncated.
    #[error("the bytes end too early")]
    Short,
    /// The input has trailing bytes.
    #[error("unexpected trailing bytes")]
    Long,
    /// A kind, a tag or a flag that this version does not know.
    #[error("an unknown {0}")]
    Unknown(&'static str),
    /// The named number exceeds its bound.
    #[error("a number is out of range: {0}")]
    Range(&'static str),
    /// The checksum does not match.
    #[error("the checksum does not match")]
    Checksum,
    /// The frame has a version that this build does not support.
    #[error("this build does not support version {0}")]
    Version(u8),
}
