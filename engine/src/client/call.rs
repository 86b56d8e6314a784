//! A client's calls, their results and their frames.

use synod_port::files::Bytes;

use crate::codec::read::encode_read;
use crate::codec::request::encode_request;
use crate::ids::{ClusterId, SessionId, Slot};
use crate::message::{Request, RequestId};
use crate::read::{Freshness, ReadRequest};

/// An operation for the state machine, and the way in which it runs.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Call {
    /// Applies the operation through the log, at most once.
    Write(Bytes),
    /// A linearizable read at the leader.
    Read(Bytes),
    /// A [read that any replica serves](crate::read).
    ReplicaRead {
        /// The read-only operation.
        operation: Bytes,
        /// How recent the state must be.
        freshness: Freshness,
        /// The read sees every slot below this one. See [`Answer::position`].
        min_applied: Slot,
    },
}

impl Call {
    /// Returns the state machine's operation.
    #[must_use]
    pub fn operation(&self) -> &[u8] {
        let (Self::Write(operation) | Self::Read(operation) | Self::ReplicaRead { operation, .. }) =
            self;
        operation
    }

    /// Returns a call that runs `operation` in the same way as this one.
    pub(super) fn with_operation(&self, operation: Bytes) -> Self {
        match *self {
            Self::Write(_) => Self::Write(operation),
            Self::Read(_) => Self::Read(operation),
            Self::ReplicaRead {
                freshness,
                min_applied,
                ..
            } => Self::ReplicaRead {
                operation,
                freshness,
                min_applied,
            },
        }
    }

    /// Returns the conditions under which a replica may serve this call, unless only the leader may.
    pub(super) const fn replica_guarantees(&self) -> Option<(Freshness, Slot)> {
        match *self {
            Self::Write(_) | Self::Read(_) => None,
            Self::ReplicaRead {
                freshness,
                min_applied,
                ..
            } => Some((freshness, min_applied)),
        }
    }
}

/// The result of a successful call.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Answer {
    /// The state machine's result.
    pub result: Bytes,
    /// A replica that has applied the slots below this one has the call's write, or all that its
    /// read saw.
    pub position: Slot,
}

impl Answer {
    pub(super) const fn new(result: Bytes, position: Slot) -> Self {
        Self { result, position }
    }
}

/// The end of a call without a result.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CallError {
    /// The call has had no effect and never will, so it is safe to repeat.
    #[error("the call failed and had no effect: {0}")]
    Failed(Cause),
    /// The write may have taken effect, or may still do so. A new call could apply it twice.
    #[error("the outcome of the write is unknown: {0}")]
    Unknown(Cause),
}

/// The reason for a [`CallError`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Cause {
    /// No leader answered within [`timeout`](super::ClientOptions::timeout).
    #[error("no leader answered in time")]
    TimedOut,
    /// The operation does not fit in a slot.
    #[error("the operation is too large")]
    TooLarge,
    /// A voter has no more disk space, so the cluster takes only writes that
    /// [free some](crate::state_machine::StateMachine::frees_space).
    #[error("the cluster's disks are full; delete data or add disk space")]
    NoSpace,
    /// The cluster evicted the session while an earlier attempt was unanswered.
    #[error("the session expired")]
    SessionExpired,
    /// The driver has reached its limit of pending calls.
    #[error("too many calls are pending")]
    Overloaded,
    /// The client was stopped.
    #[error("the client has stopped")]
    Stopped,
    /// The [`Merger`](super::Merger) found no result for this write in that of the merged write.
    #[error("the result of the merged write has no part for this call")]
    MissingResult,
}

/// A request that a driver must send.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ClientFrame {
    /// A request for the leader.
    Request(Request),
    /// A read for any replica.
    Read(ReadRequest),
}

impl ClientFrame {
    /// Encodes the request. `buffer` is scratch space.
    pub fn encode(&self, buffer: &mut Vec<u8>, cluster: ClusterId) -> Bytes {
        match self {
            Self::Request(request) => encode_request(buffer, cluster, request),
            Self::Read(read) => encode_read(buffer, cluster, read),
        }
    }

    /// Returns the id that the reply carries.
    #[must_use]
    pub const fn id(&self) -> RequestId {
        match self {
            Self::Request(request) => request.id(),
            Self::Read(read) => RequestId::Nonce(read.nonce),
        }
    }

    /// Returns the session of a write.
    #[must_use]
    pub const fn session(&self) -> Option<SessionId> {
        match self {
            Self::Request(Request::Apply { session, .. }) => Some(*session),
            _ => None,
        }
    }
}
