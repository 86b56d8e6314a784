//! Inputs that wait for a paused or busy process.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::Now;
use synod_adapter::server::Task;
use synod_adapter::time::Span;
use synod_port::files::{DiskError, DiskOk, OpId};

use crate::world::scheduled_event::Packet;

/// The inbox length at which further messages are dropped, as by a full socket buffer.
pub(crate) const INBOX_MAX: usize = 4096;

/// An input in a process's inbox.
#[derive(Clone, Debug)]
pub(crate) enum QueuedInput {
    Message(Packet),
    Session(SessionNotice),
    Disk(OpId, Result<DiskOk, DiskError>),
    Command(Command),
    Deadline,
}

/// A notification that a session with a peer has opened or closed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SessionNotice {
    pub peer: Node,
    pub session: u64,
    pub change: SessionChange,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SessionChange {
    Opened,
    Closed,
}

/// An operator command, with the fault that sent it.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Command {
    Campaign(FaultNumber),
    Snapshot(FaultNumber),
    Stop,
    /// The command at this index of `Operator::commands`.
    Operator(usize, FaultNumber),
    Task(Task),
    Maintenance(&'static str, FaultNumber),
}

/// A step that has begun and has not finished.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SlowStep {
    /// The clock reading at the start of the step.
    pub since: Now,
    /// The duration of the step.
    pub takes: Span,
}
