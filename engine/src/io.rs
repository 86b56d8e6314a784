//! The inputs and outputs of a [`Node`](crate::node::Node), which are its whole interface to the
//! host.
//!
//! The host passes each [`Input`] to [`Node::step`](crate::node::Node::step), and performs each
//! [`Output`]. The network may lose, duplicate, reorder or corrupt frames. [`synod_port::files`]
//! defines the disk operations and their guarantees.
//!
//! The crate `synod-host` is a host for real files and TCP.

use std::ops::RangeInclusive;

use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, OpId};
use synod_port::memory::MemoryOp;

use crate::codec::Malformed;
use crate::ids::{ClientAddr, NodeId, Slot};
use crate::membership::MachineVersion;
use crate::notification::Notification;

/// An event that the host passes to [`Node::step`](crate::node::Node::step).
#[derive(Clone, Debug)]
pub enum Input<'a> {
    /// The process has started. This must be the first input; the node then recovers its files.
    Boot {
        /// The seed for election timeouts, and the node's only source of randomness. It should
        /// differ between nodes and between boots, and need not be secret.
        entropy: [u8; 32],
    },
    /// A frame has arrived from a peer.
    Message {
        /// The peer at the other end of the connection. The node drops a frame that names another
        /// sender.
        from: NodeId,
        /// One whole frame. The node verifies its checksum.
        bytes: &'a [u8],
    },
    /// A frame has arrived from a client.
    Request {
        /// The address that the host will find in the [`Output::Reply`].
        from: ClientAddr,
        /// One whole frame. The node verifies its checksum.
        bytes: &'a [u8],
    },
    /// An operator asks this node to become the leader. Ignored before [`Output::Ready`], and if
    /// the node already leads or campaigns.
    Campaign,
    /// An operator asks for a snapshot. Ignored before [`Output::Ready`], during a repair, while
    /// another snapshot is being written, and if nothing was applied since the last one.
    Snapshot,
    /// The time from [`Node::deadline`](crate::node::Node::deadline) has been reached. Passing this
    /// input early is harmless.
    ///
    /// A node with much work, such as serialising a large snapshot, may return a next deadline that
    /// has already passed. The host should deliver other pending inputs in between.
    Deadline,
    /// A disk operation has completed. The host passes exactly one for each [`Output::Disk`], in
    /// any order, and discards the completions of an earlier boot.
    Disk {
        /// The id from the [`Output::Disk`].
        op: OpId,
        /// The operation's result.
        result: Result<DiskOk, DiskError>,
    },
}

/// An action that the host must perform for a node.
///
/// The host starts the outputs of a step in order. A crash may lose any suffix of them without
/// harming safety.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Output {
    /// Send a frame to a peer. Delivery is best effort, since the node retransmits.
    Send {
        /// The peer.
        to: NodeId,
        /// The frame.
        bytes: Bytes,
    },
    /// Send a frame to a client. Delivery is best effort, since clients retry.
    Reply {
        /// The address from the client's [`Input::Request`].
        to: ClientAddr,
        /// The frame.
        bytes: Bytes,
    },
    /// Start a disk operation, and pass its result back as [`Input::Disk`].
    Disk {
        /// The id to pass back with the result.
        op: OpId,
        /// The operation.
        what: DiskOp,
    },
    /// Recovery has finished, and the node now handles frames. Emitted once per boot.
    Ready,
    /// The node has stopped, and ignores all further inputs. The host should report the reason and
    /// drop the node.
    Halt(Halt),
}

/// The reason why a node stopped itself.
///
/// In a cluster of three or more nodes, `LogDamaged` and `SnapshotLost` start a repair instead of a
/// halt. See [`Node::repairs`](crate::node::Node::repairs).
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Halt {
    /// Both copies of the promise are corrupt or missing. The node cannot know which ballots it has
    /// promised, so it can rejoin only as a [new member](crate::membership). This is also the halt
    /// of a founder whose disk was formatted again, and of an old copy of any member's disk, once a
    /// peer recognises that. [`Node::halt_cause`](crate::node::Node::halt_cause) tells the cases apart.
    #[error("both copies of the promise are corrupt or missing")]
    PromiseLost,
    /// A synced part of the log is corrupt or missing, so the node may have lost accepts.
    #[error("the log is corrupt at segment {segment}, sector {sector}")]
    LogDamaged {
        /// The segment's number.
        segment: u64,
        /// The index of the first invalid sector in the segment. 0 means the header or the whole
        /// file.
        sector: u32,
    },
    /// The log depends on a snapshot that is corrupt or missing.
    #[error("the snapshot that the log continues from is corrupt or missing")]
    SnapshotLost,
    /// An intact snapshot, from this node or a peer, does not decode. Most likely
    /// [`StateMachine::load`](crate::state_machine::StateMachine::load) rejected the format of
    /// another version.
    #[error("the state machine cannot load a snapshot; another version may have written it")]
    SnapshotForeign,
    /// The files belong to another cluster or node, or this version cannot decode a file, a log
    /// record or a committed command. [`Node::unsupported`](crate::node::Node::unsupported) locates
    /// such a record or command.
    #[error(
        "the data belongs to another cluster or node, or has a format, record or command that is unknown to \
         this version"
    )]
    Foreign,
    /// The log marks this slot as committed, but holds no value for it.
    #[error("the log marks slot {0} as committed, but holds no value for it")]
    SlotMissing(Slot),
    /// The files were written with another [`nodes`](crate::config::Config::nodes) or
    /// [`sessions`](crate::config::Config::sessions) setting. Continuing would change the quorums,
    /// or which committed commands execute. Restore the settings in the fields.
    #[error(
        "the files were written with nodes = {nodes} and sessions = {sessions}, but the \
         configuration differs"
    )]
    Reconfigured {
        /// The number of nodes that the files record.
        nodes: u8,
        /// The session limit that the files record.
        sessions: u32,
    },
    /// Reads kept failing during recovery. No data was discarded, so the node can boot again once
    /// the disk works.
    ///
    /// A node with a [`stuck_timeout`](crate::options::Options::stuck_timeout) also halts this way
    /// when it is stuck, and so does one whose state machine reports an I/O error.
    /// [`Node::halt_cause`](crate::node::Node::halt_cause) tells the cases apart.
    #[error("disk reads kept failing during recovery")]
    Unreadable,
    /// A peer reported another value for a slot that this node has committed. Agreement is
    /// violated, and neither node can tell which value is right. The node writes a `halt-` file,
    /// and halts at every boot until an operator removes that file.
    ///
    /// A node that [compares digests](crate::options::Options::compares_digests) also halts this way
    /// if its state after this slot has diverged.
    /// [`Node::halt_cause`](crate::node::Node::halt_cause) tells the cases apart.
    #[error("two values are chosen in slot {0}")]
    TwoValuesChosen(Slot),
}

/// Intact data that this version cannot decode, most likely because a newer version wrote it.
///
/// Skipping such data would make replicas diverge, and repairing it would destroy it. The node
/// halts with [`Halt::Foreign`] and leaves the data in place for a version that knows it.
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
    /// A raise to, or a state of, a machine version that is newer than this build.
    #[error(
        "the data has machine version {found}, but this build supports only up to {newest}; start \
         this node with a build that supports version {found}"
    )]
    NewerMachine {
        /// The version of the data.
        found: MachineVersion,
        /// The highest version of the build.
        newest: MachineVersion,
    },
    /// Commands or a state of a machine version that this build has dropped.
    #[error(
        "the data has machine version {found}, but this build supports only {oldest} and later; with \
         a build that supports both, raise the version and then take two snapshots on every node"
    )]
    OlderMachine {
        /// The version of the data.
        found: MachineVersion,
        /// The lowest version of the build.
        oldest: MachineVersion,
    },
}

impl Unsupported {
    /// Returns why a build with the `supported` machine versions cannot use data of version `found`.
    #[inline]
    #[must_use]
    pub fn of_machine_version(
        found: MachineVersion,
        supported: RangeInclusive<MachineVersion>,
    ) -> Option<Self> {
        let (oldest, newest) = supported.into_inner();
        let newer = (found > newest).then_some(Self::NewerMachine { found, newest });
        newer.or((found < oldest).then_some(Self::OlderMachine { found, oldest }))
    }
}

/// Receives the outputs of a step. A host can use [`Outputs`], or implement this trait to route the
/// outputs directly into its own queues.
pub trait Sink {
    /// Receives one output. [`Node::step`](crate::node::Node::step) calls this for each output, in
    /// order.
    fn push(&mut self, output: Output);

    /// Whether the node should call [`notify`](Self::notify). A host that wants notifications passes
    /// such a sink to every call. By default it does not, and they cost nothing.
    #[inline]
    fn wants_notifications(&self) -> bool {
        false
    }

    /// Receives a change of the node's state, after the outputs of the step that caused it.
    fn notify(&mut self, notification: Notification) {
        drop(notification);
    }

    /// Returns the bytes that the node's disk has free, if the host can tell. The node asks a few times per
    /// second, and while it takes [disk space](crate::log#disk-space). Otherwise it learns of a small disk
    /// only when that disk refuses space.
    fn free_disk_bytes(&self) -> Option<u64> {
        None
    }

    /// Whether a write that is running when the process dies may land after the next boot has started, as with
    /// asynchronous I/O. The default is `true`, and the node then reuses no file of an earlier boot, but takes all its
    /// [disk space](crate::log#disk-space) anew. A host with blocking writes and a lock on the directory returns `false`.
    fn has_late_writes(&self) -> bool {
        true
    }

    /// Whether the host implements [`memory`](Self::memory). If it does not, which is the default, a
    /// node whose log is on [persistent memory](crate::log::ring) halts with [`Halt::Foreign`].
    #[inline]
    fn supports_memory(&self) -> bool {
        false
    }

    /// Receives a store or a flush. The host performs it before any later fence; see
    /// [`synod_port::memory`].
    fn memory(&mut self, op: MemoryOp) {
        drop(op);
    }
}

/// A [`Sink`] that collects the outputs. The host drains it after each step and can reuse it.
pub type Outputs = Vec<Output>;

impl Sink for Outputs {
    #[inline]
    fn push(&mut self, output: Output) {
        Self::push(self, output);
    }
}
