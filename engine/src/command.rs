//! The value of a slot, which is a batch of commands or a no-op.
//!
//! A value stays encoded while it is proposed, accepted, logged and sent; only the executor decodes
//! it. Accepting a value therefore copies a pointer, and two values are equal if their bytes are.

use std::sync::Arc;

use synod_port::files::Bytes;

use crate::ids::{Origin, Sequence, SessionId};

/// The value of one slot: an encoded batch. The empty value is the no-op, with which a new leader
/// fills holes in the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Value(pub Bytes);

impl Value {
    /// Returns the no-op.
    #[must_use]
    pub fn noop() -> Self {
        Self(Arc::from([]))
    }

    /// Whether this is the no-op.
    #[must_use]
    pub fn is_noop(&self) -> bool {
        self.0.is_empty()
    }
}

/// One command of a batch, borrowed from the value that holds it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Command<'a> {
    /// Opens a session.
    Register {
        /// A number that the client chooses for each session, and by which it recognises the reply.
        nonce: u64,
        /// The node and connection that received the request, and so must send the reply.
        origin: Origin,
    },
    /// Applies an operation to the state machine, exactly once in its session.
    Apply {
        /// The session.
        session: SessionId,
        /// The request's number in the session.
        sequence: Sequence,
        /// The client has received the replies to all requests below this number, so they may be
        /// discarded (RIFL's acknowledgement).
        answered_below: Sequence,
        /// The state machine's own encoding of the operation.
        operation: &'a [u8],
    },
}
