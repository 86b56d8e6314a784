//! The outputs of a replica's step: typed messages, replies and disk writes, each list in order.
//! The [`node`](crate::node) turns them into bytes and file operations.

use crate::ids::{Ballot, ClientAddr, NodeId};
use crate::io::Halt;
use crate::message::{Message, Outcome, Reply, RequestId};
use crate::record::Record;
use crate::snapshot::{Snapshot, SnapshotChunk};

/// The destination of a message.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Destination {
    /// A single peer.
    One(NodeId),
    /// All peers. The node encodes the message only once.
    Peers,
}

/// The outputs of a step. The node drains them after each step and reuses the vectors.
#[derive(Clone, Debug, Default)]
pub struct Effects {
    /// Messages to send now. Any state that they depend on is already durable.
    pub sends: Vec<(Destination, Message)>,
    /// Client replies to send now.
    pub replies: Vec<(ClientAddr, Reply)>,
    /// Records to append to the log, oldest first. Each takes the next [`Lsn`](crate::ids::Lsn),
    /// starting from 1 at startup.
    pub records: Vec<Record>,
    /// A promise to make durable. It supersedes an earlier promise whose write has not started.
    pub promise: Option<Ballot>,
    /// A snapshot to make durable. It replaces an earlier snapshot that is not durable yet.
    pub snapshot: Option<Snapshot>,
    /// A chunk of a peer's snapshot to store, so that the transfer can resume after a restart.
    /// Correctness does not depend on it.
    pub part: Option<SnapshotChunk>,
    /// If set, the node must halt permanently and discard the other effects.
    pub halt: Option<Halt>,
}

impl Effects {
    #[inline]
    pub(crate) fn send(&mut self, to: NodeId, message: Message) {
        self.sends.push((Destination::One(to), message));
    }

    #[inline]
    pub(crate) fn broadcast(&mut self, message: Message) {
        self.sends.push((Destination::Peers, message));
    }

    #[inline]
    pub(crate) fn reply(&mut self, client: ClientAddr, to: RequestId, outcome: Outcome) {
        self.replies.push((client, Reply { to, outcome }));
    }
}
