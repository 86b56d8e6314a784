//! What a replica wants done after a step: typed, and in the order in which it wants it. The
//! [`node`](crate::node) turns it into bytes and files.

use crate::ids::{Ballot, ClientAddr, Lsn, NodeId, Slot};
use crate::io::Halt;
use crate::message::{Message, Reply};
use crate::record::Record;
use crate::snapshot::{Part, Snapshot};

/// Who gets a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum To {
    /// One peer.
    One(NodeId),
    /// All nodes but this one; the node encodes the message once.
    Peers,
}

/// Records that say once more all that counts of some slots.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rewritten {
    /// The first of these slots.
    pub from: Slot,
    /// The last of the records. Once it is durable, what was written of the slots before this step is of no use.
    pub last: Lsn,
}

/// The effects of a step; the node takes everything out after each step and reuses the vectors.
#[derive(Clone, Debug, Default)]
pub struct Effects {
    /// Messages that may leave now: whatever they rest on is durable.
    pub sends: Vec<(To, Message)>,
    /// Replies that may leave now.
    pub replies: Vec<(ClientAddr, Reply)>,
    /// Records to append to the log, oldest first; each takes the next [`Lsn`],
    /// from 1 at boot.
    pub records: Vec<Record>,
    /// What some of these records make up for. Who ignores it loses nothing but room on the disk.
    pub rewritten: Option<Rewritten>,
    /// Make this promise durable. A later one supersedes an earlier one that is not being written
    /// yet.
    pub promise: Option<Ballot>,
    /// Make this snapshot durable, in place of one that is not yet.
    pub snapshot: Option<Snapshot>,
    /// Keep these bytes of a snapshot that a peer sends, so that the transfer may go on after a restart. Nothing
    /// rests on that.
    pub part: Option<Part>,
    /// Stop for good, and do nothing of the above.
    pub halt: Option<Halt>,
}
