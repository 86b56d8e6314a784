//! Messages between replicas, and the requests and replies of clients. The [`codec`](crate::codec)
//! module encodes them.

use synod_port::files::Bytes;

use crate::command::Value;
use crate::ids::{Ballot, CommandPosition, Sequence, SessionId, Slot};

/// A message between replicas. The enclosing frame carries the sender's id and incarnation.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Message {
    /// A pre-vote request: asks whether the receiver would promise a ballot. It precedes phase 1,
    /// so that a node that cannot win does not disrupt the leader (Raft thesis 9.6).
    Canvass {
        /// The ballot that the sender would use.
        ballot: Ballot,
    },
    /// The reply to a pre-vote request.
    CanvassReply {
        /// The ballot of the request.
        ballot: Ballot,
        /// Whether the sender hears from no leader and has promised only lower ballots.
        granted: bool,
        /// The highest ballot that the sender has promised.
        promised: Ballot,
        /// The sender's commit index. The requester has no leader from which to learn it.
        chosen_below: Slot,
    },
    /// Phase 1a.
    Prepare {
        /// The candidate's ballot.
        ballot: Ballot,
        /// The first slot for which the receiver must report its accepts.
        from: Slot,
    },
    /// Phase 1b: a promise, with one page of the sender's accepts.
    Promise {
        /// The ballot that was promised.
        ballot: Ballot,
        /// The first slot of this page, which is the `from` of the prepare.
        from: Slot,
        /// The accepts of this page, in slot order.
        votes: Vec<Vote>,
        /// The first slot of the next page, or `None` if the sender has no further accepts.
        next: Option<Slot>,
        /// The sender's commit index: it knows all slots below to be chosen.
        chosen_below: Slot,
    },
    /// Phase 2a for one slot.
    Accept {
        /// The leader's ballot.
        ballot: Ballot,
        /// The slot.
        slot: Slot,
        /// The proposed value.
        value: Value,
        /// The leader's commit index: all slots below are chosen.
        chosen_below: Slot,
    },
    /// Phase 2b: the sender has durably accepted these slots at this ballot.
    Accepted {
        /// The leader's ballot.
        ballot: Ballot,
        /// The slots, in increasing order.
        slots: Vec<Slot>,
    },
    /// The sender refused a prepare or an accept.
    Reject {
        /// The ballot that was refused.
        ballot: Ballot,
        /// The higher ballot that the sender has promised.
        promised: Ballot,
    },
    /// The leader's periodic message, which keeps its followers and carries its commit index.
    Heartbeat {
        /// The leader's ballot.
        ballot: Ballot,
        /// The number of the leader's confirmation round, from 1.
        round: u64,
        /// The leader's commit index: all slots below are chosen.
        chosen_below: Slot,
        /// The end of the slots that this leader's phase 1 recovered. No slot from here on was
        /// chosen at a lower ballot. A replica under [repair](crate::recovered::Recovered::lost)
        /// must learn all slots below.
        reported_below: Slot,
    },
    /// Confirms that the sender still follows a leader. It answers a heartbeat, or accepts behind
    /// which the heartbeats are delayed.
    HeartbeatReply {
        /// The leader's ballot.
        ballot: Ballot,
        /// The round of the heartbeat, or 0 if this answers no heartbeat.
        round: u64,
        /// The sender's commit index: it has the chosen values of all slots below.
        chosen_below: Slot,
    },
    /// The sender has stepped down as leader, so its followers need not wait for their election
    /// timeout. Safety does not depend on this hint.
    Resign {
        /// The ballot at which the sender led.
        ballot: Ballot,
    },
    /// Requests chosen values.
    CatchUp {
        /// The first slot that the sender lacks.
        from: Slot,
    },
    /// The chosen values of consecutive slots.
    CatchUpReply {
        /// The slot of the first value.
        from: Slot,
        /// The values.
        values: Vec<Value>,
        /// The sender's commit index: it knows all slots below to be chosen.
        chosen_below: Slot,
    },
    /// Requests the next chunk of a snapshot.
    FetchSnapshot {
        /// The first slot that is not in the snapshot.
        below: Slot,
        /// The byte offset of the chunk.
        at: u64,
    },
    /// A chunk of a snapshot. It also answers a catch-up request or a prepare for slots that the
    /// sender has compacted.
    SnapshotPart {
        /// The first slot that is not in the snapshot.
        below: Slot,
        /// The length of the whole snapshot, in bytes.
        length: u64,
        /// The CRC-32C of the whole snapshot.
        sum: u32,
        /// The byte offset of this chunk.
        at: u64,
        /// The chunk.
        bytes: Bytes,
    },
}

/// An acceptor's latest accept for one slot, as reported in a promise.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Vote {
    /// The slot.
    pub slot: Slot,
    /// The ballot at which the value was accepted.
    pub ballot: Ballot,
    /// The value.
    pub value: Value,
    /// Whether the acceptor knows that this value is chosen.
    pub chosen: bool,
}

/// A request from a client, which only the leader serves. A client retries until it gets a reply.
/// Any replica serves a [`ReadRequest`](crate::read::ReadRequest).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Opens a session, which [`Apply`](Self::Apply) requires.
    Register {
        /// Echoed in the reply. A retry with the same nonce on the same connection gets the same
        /// session, as long as that session is unused. Use a new nonce for each session.
        nonce: u64,
    },
    /// Applies an operation exactly once, however often the request is retried.
    Apply {
        /// The session from [`Outcome::Registered`].
        session: SessionId,
        /// The request's number in the session. A retry uses the same number.
        sequence: Sequence,
        /// The client has received the replies to all requests below this number, so the replicas
        /// may discard them.
        answered_below: Sequence,
        /// The operation, in the state machine's encoding.
        operation: Bytes,
    },
    /// Performs a linearizable read without writing to the log. The leader first confirms its
    /// leadership with a round of heartbeats (Raft thesis 6.4).
    Read {
        /// Echoed in the reply.
        nonce: u64,
        /// The read-only operation, in the state machine's encoding.
        operation: Bytes,
    },
}

impl Request {
    /// The id that the reply to this request carries.
    pub(crate) const fn id(&self) -> RequestId {
        match *self {
            Self::Register { nonce } | Self::Read { nonce, .. } => RequestId::Nonce(nonce),
            Self::Apply {
                session, sequence, ..
            } => RequestId::Numbered(session, sequence),
        }
    }
}

/// A reply to a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reply {
    /// The request that this reply answers.
    pub to: RequestId,
    /// The result of the request.
    pub outcome: Outcome,
}

/// Identifies the request that a reply answers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum RequestId {
    /// A registration or a read, by the client's nonce.
    Nonce(u64),
    /// An operation, by session and sequence.
    Numbered(SessionId, Sequence),
}

/// The result of a request.
///
/// `NotLeader`, `Busy` and `TooLarge` mean that *this* attempt was not proposed. An earlier attempt
/// of the same request may still take effect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The session is open.
    Registered(SessionId),
    /// The operation was applied, by this attempt or an earlier one.
    Done {
        /// The operation's position in the log.
        place: CommandPosition,
        /// The state machine's result.
        result: Bytes,
    },
    /// The result of a read.
    Read {
        /// The read saw the state after all slots below this one.
        below: Slot,
        /// The state machine's result.
        result: Bytes,
    },
    /// This replica is not the leader. The client should try another.
    NotLeader {
        /// The leader that this replica follows, if any.
        hint: Option<crate::ids::NodeId>,
    },
    /// The leader cannot take the request now. The client should retry later.
    Busy,
    /// The request does not fit in a slot.
    TooLarge,
    /// The session cannot serve the request. Either the session was evicted, or the client has
    /// already acknowledged this reply, or the session has reached its limit of 256 unacknowledged
    /// replies or 16 MiB of results.
    ///
    /// This attempt had no effect, whether or not it was proposed. Another attempt may have taken
    /// effect or may still do so, so the operation's outcome is unknown.
    SessionGone,
}
