//! The port of a [`Node`](crate::node::Node): bytes and files in, bytes and files out. Whoever
//! hosts a node implements the other side.
//!
//! # A host
//! This is `examples/host.rs`: nodes on real files and sockets.
//!
#![doc = concat!("```\n", include_str!("../examples/host.rs"), "```")]

use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, OpId};

use crate::codec::Malformed;
use crate::ids::{ClientAddr, NodeId, Slot};

/// What happens to a node.
#[derive(Debug)]
pub enum Input<'a> {
    /// The process has started. Always the first input of a boot.
    Boot {
        /// Randomness for this boot; the only one that the node ever gets.
        entropy: [u8; 32],
    },
    /// Bytes that claim to come from a peer.
    Message {
        /// The peer at the other end of the connection.
        from: NodeId,
        /// A frame, perhaps damaged.
        bytes: &'a [u8],
    },
    /// Bytes from a client.
    Request {
        /// Where a reply goes.
        from: ClientAddr,
        /// A frame, perhaps damaged.
        bytes: &'a [u8],
    },
    /// An operator wants this node to lead.
    Campaign,
    /// An operator wants a snapshot now, unless one is on its way to the disk.
    Snapshot,
    /// The deadline that the node asked for has been reached. The next may have been reached as well, while there
    /// is much to do; whatever else has come goes in between.
    Deadline,
    /// A disk operation has ended. The host drops completions that an earlier boot asked for.
    Disk {
        /// Which one.
        op: OpId,
        /// How.
        result: Result<DiskOk, DiskError>,
    },
}

/// What a node wants done. In order of a step's effects; a host may lose all from any point on by
/// being killed there.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Output {
    /// Send a frame to a peer.
    Send {
        /// The peer.
        to: NodeId,
        /// The frame.
        bytes: Bytes,
    },
    /// Send a frame to a client.
    Reply {
        /// The client.
        to: ClientAddr,
        /// The frame.
        bytes: Bytes,
    },
    /// Do something to the disk.
    Disk {
        /// Comes back with the completion.
        op: OpId,
        /// What to do.
        what: DiskOp,
    },
    /// Recovery is over; the node takes part.
    Ready,
    /// The node stops, for good: it will not step again in this boot.
    Halt(Halt),
}

/// Why a node stopped by its own will.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Halt {
    /// No intact copy of the promise: what this acceptor has promised cannot be known.
    #[error("no intact copy of the promise is left")]
    PromiseLost,
    /// A synced part of the log is damaged: what this acceptor has voted for cannot be known.
    #[error("the log is damaged at segment {segment}, sector {sector}")]
    LogDamaged {
        /// The segment's number.
        segment: u64,
        /// The first bad sector.
        sector: u32,
    },
    /// The log was cut behind a snapshot, and no snapshot is whole.
    #[error("no intact snapshot is left, and the log begins behind one")]
    SnapshotLost,
    /// The state machine does not read what one wrote, here or at a peer.
    #[error("the state machine does not read a snapshot: was that written by another version?")]
    SnapshotForeign,
    /// The files belong to another cluster or node, or this version cannot decode a file, a log record or a
    /// committed command. [`Node::unsupported`](crate::node::Node::unsupported) locates a record or command.
    #[error(
        "the data belongs to another cluster or node, or has a format, record or command that is unknown to \
         this version"
    )]
    Foreign,
    /// The log says that this slot is chosen, and not with what.
    #[error("slot {0} is chosen, and the log does not say with what")]
    SlotMissing(Slot),
    /// The files were written in a cluster of another size, or one that keeps other numbers of sessions:
    /// quorums, and which commands of the log are done, would change under what is agreed on.
    #[error(
        "the files are of a cluster of {nodes} nodes that keeps {sessions} sessions, and the configuration \
         says otherwise"
    )]
    Reconfigured {
        /// How many nodes the cluster has.
        nodes: u8,
        /// How many sessions it keeps.
        sessions: u32,
    },
    /// The disk failed again and again while recovering.
    #[error("the disk cannot be read")]
    Unreadable,
    /// A peer has another value for a slot that is chosen here: one of the two applied what was never
    /// agreed on, and nobody can say which. It halts at each boot from then on.
    #[error("two values are chosen in slot {0}")]
    TwoValuesChosen(Slot),
}

/// Intact data that this version cannot decode, most likely because a newer version wrote it.
///
/// Skipping such data would make replicas diverge, and repairing it would destroy it. The node halts with
/// [`Halt::Foreign`] and leaves the data in place for a version that knows it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Unsupported {
    /// A command in a committed batch. No command of the batch was applied.
    #[error(
        "slot {slot} holds a command that this version cannot decode ({cause}); upgrade this node"
    )]
    Command {
        /// The slot of the batch.
        slot: Slot,
        /// The decoding error.
        cause: Malformed,
    },
    /// A log record with a valid checksum.
    #[error(
        "log segment {segment}, sector {sector} holds a record that this version cannot decode ({cause}); \
         upgrade this node"
    )]
    Record {
        /// The segment's number.
        segment: u64,
        /// The first sector of the record's group.
        sector: u32,
        /// The decoding error.
        cause: Malformed,
    },
}

/// Who takes the outputs of a step, in their order: a vector, or a host's own queues.
pub trait Sink {
    /// Takes the next one.
    fn push(&mut self, output: Output);
}

/// The outputs of one step, reused from step to step.
pub type Outputs = Vec<Output>;

impl Sink for Outputs {
    #[inline]
    fn push(&mut self, output: Output) {
        Self::push(self, output);
    }
}
