//! The entries of the event queue: messages in flight, disk operations, timers and faults.

use synod_adapter::ids::{Client, Endpoint, FaultNumber, Node};
use synod_port::files::{Bytes, FileName, OpId};
use synod_scenario::choices::overrides::DiskOpKind;

use super::disk::Ticket;

/// A network address. Replicas are numbered from 0, and clients follow the last replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Port(pub u16);

impl Port {
    /// Returns the replica or client at this address in a cluster of `replicas` replicas.
    #[inline]
    pub fn endpoint(self, replicas: u16) -> Endpoint {
        if self.0 < replicas {
            Endpoint::Node(Node(u8::try_from(self.0).expect("at most 9 replicas")))
        } else {
            Endpoint::Client(Client(self.0 - replicas))
        }
    }

    pub fn of_replicas(nodes: &[Node]) -> Vec<Self> {
        nodes.iter().copied().map(Self::from).collect()
    }
}

impl From<Node> for Port {
    #[inline]
    fn from(node: Node) -> Self {
        Self(node.0.into())
    }
}

/// The reason that a message was duplicated or corrupted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Cause {
    /// The background fault rates of the network, or an override.
    Background,
    /// A fault that targets messages.
    Fault,
}

/// A message in flight.
#[derive(Clone, Debug)]
pub(crate) struct Packet {
    pub from: Port,
    pub to: Port,
    /// The sender's boot number at the time of sending. 0 for a client.
    pub boot: u32,
    /// The message's sequence number on its link.
    pub number: u32,
    /// The number of its `Sent` event, which identifies the message within the run.
    pub sent: u64,
    /// The index of the link in the network's link table.
    pub link: usize,
    /// Set if this is a duplicate and not the original.
    pub copy: Option<Cause>,
    /// Set if `bytes` differs from the bytes that were sent.
    pub damaged: Option<Cause>,
    /// Whether a targeted fault delayed or held back the message. It then counts as having crossed
    /// the link already, so a later partition does not drop it.
    pub waits: bool,
    pub bytes: Bytes,
}

impl Packet {
    /// Returns the sender and the receiver, packed into one word for the digest.
    #[inline]
    pub fn digest_parties(&self) -> u64 {
        u64::from(self.from.0) << 16 | u64::from(self.to.0)
    }
}

/// The kinds of disk operation that faults distinguish. The discriminants enter the digest.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OpKind {
    /// An fsync of a file.
    Sync,
    /// An fsync of the directory.
    SyncNames,
    /// A write or a truncation.
    Write,
    /// A read of data or of a file's length.
    Read,
    /// Creating, renaming or removing a file.
    Name,
    /// Listing the directory.
    List,
}

impl OpKind {
    /// Returns this kind as overrides name it, or `None` if it cannot be overridden.
    pub const fn operation(self) -> Option<DiskOpKind> {
        match self {
            Self::Sync => Some(DiskOpKind::Sync),
            Self::SyncNames => Some(DiskOpKind::SyncNames),
            Self::Write => Some(DiskOpKind::Write),
            Self::Read => Some(DiskOpKind::Read),
            Self::Name | Self::List => None,
        }
    }

    /// Returns the name that the event log uses.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sync => "sync",
            Self::SyncNames => "directory sync",
            Self::Write => "write",
            Self::Read => "read",
            Self::Name => "directory update",
            Self::List => "directory listing",
        }
    }
}

/// A disk operation that was submitted and has not completed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingDiskOp {
    pub node: Node,
    /// The boot number of the process that submitted the operation.
    pub boot: u32,
    /// The disk's handle for the operation.
    pub ticket: Ticket,
    /// The process's handle for the operation.
    pub id: OpId,
    pub kind: OpKind,
    /// The file, or the old name of a rename. `None` for an operation on the directory.
    pub file: Option<FileName>,
}

/// A scheduled change of a session between two replicas.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SessionTimer {
    /// The handshake ends. The session opens if both replicas are still ready and connected.
    Connect(Node, Node),
    /// `node` detects that its session with `peer` has ended.
    DetectClose {
        node: Node,
        peer: Node,
        session: u64,
    },
    /// The session ends if a partition still separates the two replicas.
    PartitionTimeout { pair: (Node, Node), session: u64 },
}

/// A scheduled event.
#[derive(Clone, Debug)]
pub(crate) enum ScheduledEvent {
    /// A message reaches the end of its link.
    Deliver(Packet),
    /// A disk operation completes.
    Disk(PendingDiskOp),
    /// A write of a killed process reaches the disk.
    LateWrite(Node, Ticket),
    /// A replica's timer fires. Its deadline may have moved since the timer was set.
    Wake { node: Node, boot: u32 },
    /// A step under a `slow-cpu` fault finishes.
    Step { node: Node, boot: u32 },
    /// A replica starts, unless it is running. `fault` is the fault whose end allows the start.
    Boot { node: Node, fault: FaultNumber },
    /// The grace period of a process that was asked to stop ends.
    GraceEnds { node: Node, boot: u32 },
    /// A session between two replicas changes.
    Session(SessionTimer),
    /// A replica may be able to take its queued operator commands.
    Commands(Node),
    /// The operator's poll timer fires.
    Operator,
    /// The operator looks whether the healed cluster serves requests.
    OutageWatch(super::operator::outage::OutageWatch),
    /// The operator repeats the request of this `transfer` step.
    TransferRetry(FaultNumber),
    /// The next request for the lock of this fault is due.
    Lock(FaultNumber),
    /// The timer of this consumer expires.
    Consumer(u16),
    /// The next look at the progress of the drain is due.
    Drain,
    /// A client's timer fires.
    Client(u16),
    /// The fault at this index of `Plan::nemesis` starts.
    Nemesis(u32),
    /// The faults whose trigger has fired in an earlier step start.
    TriggeredFaults,
    /// A fault's hold time expires.
    FaultEnds(FaultNumber),
    /// The script re-evaluates its current step.
    Script,
}
