//! One replica's machine: its process, disk and clocks, and what faults do to them.

use std::collections::VecDeque;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::{Now, Process};
use synod_adapter::time::{Instant, Span};
use synod_port::files::{DiskError, DiskOk, OpId};
use synod_scenario::fault::{Keep, Moment};

use super::clock::Clock;
use super::disk::{Disk, Ticket};
use super::due::{Flight, OpKind};

/// Inputs that a paused or busy process can have waiting; messages beyond it are lost, as in a full
/// socket buffer.
pub(super) const INBOX_MAX: usize = 4096;

/// What the process does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum State {
    /// There is none.
    Down,
    /// It is scheduled.
    Up,
    /// It exists and is not scheduled.
    Paused,
    /// It stopped by its own will.
    Halted { damaged: bool },
}

/// How a process dies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Death {
    Kill,
    Power(Keep),
}

/// A death that is to come.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Doom {
    /// In the next step with outputs; by this fault.
    InStep(Death, FaultNumber),
    /// Just before it next does this, in this boot or in a later one.
    Before(Death, FaultNumber, Moment),
    /// In the next so many recoveries, each time after so many more disk operations once it is
    /// drawn; the process comes back after the span.
    InRecovery {
        death: Death,
        by: FaultNumber,
        deaths: u8,
        left: Option<u64>,
        back_after: Option<Span>,
    },
}

impl Doom {
    /// The fault that brings it.
    pub const fn by(&self) -> FaultNumber {
        match self {
            Self::InStep(_, by) | Self::Before(_, by, _) | Self::InRecovery { by, .. } => *by,
        }
    }

    pub const fn is_in_recovery(&self) -> bool {
        matches!(self, Self::InRecovery { .. })
    }
}

/// An input that waits for a paused or busy process.
#[derive(Clone, Debug)]
pub(super) enum Waiting {
    Message(Flight),
    /// A session with this peer, of this number, has begun or ended.
    Session(Node, u64, bool),
    Disk(OpId, Result<DiskOk, DiskError>),
    /// An operator command, and the fault that sent it.
    Command(Command, FaultNumber),
    Deadline,
}

/// An operator command.
#[derive(Clone, Copy, Debug)]
pub(super) enum Command {
    Campaign,
    Snapshot,
}

/// A step that takes time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Busy {
    /// The clocks as the step began.
    pub since: Now,
    /// How long it takes.
    pub takes: Span,
}

/// What injected faults do to a disk. Rates are in parts per million, each with the fault whose
/// it is.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct DiskFaults {
    pub sync: Vec<(FaultNumber, u32)>,
    pub write: Vec<(FaultNumber, u32)>,
    pub read: Vec<(FaultNumber, u32)>,
    pub full: bool,
    pub slow: Span,
    pub stalled: bool,
    /// The `late-writes` fault that holds, and its longest delay.
    pub late_writes: Option<(FaultNumber, Span)>,
}

/// An operation that a stalled disk holds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stalled {
    pub boot: u32,
    pub ticket: Ticket,
    pub op: OpId,
    pub kind: OpKind,
}

/// One machine.
pub(super) struct Machine {
    pub process: Option<Box<dyn Process>>,
    pub state: State,
    /// How many times a process was started.
    pub boot: u32,
    pub ready: bool,
    pub disk: Disk,
    pub clock: Clock,
    /// The pending wake-up: the deadline on the monotonic clock that it is for, and its true time.
    /// Later deadlines are looked at when it comes.
    pub wake: Option<(u64, Instant)>,
    /// The deaths that are to come; one in a recovery at most.
    pub dooms: Vec<Doom>,
    /// Operations under way of which it was told whether they fail.
    pub told: Vec<(Ticket, bool)>,
    pub inbox: VecDeque<Waiting>,
    /// Operator commands that wait until the process is ready and not paused.
    pub commands: VecDeque<(Command, FaultNumber)>,
    /// How long each step takes.
    pub step_time: Span,
    /// The step that is being taken, with the first input of the inbox.
    pub busy: Option<Busy>,
    /// The clocks that a step which took time began with.
    pub sampled: Option<Now>,
    /// The time that a paused process may have sampled for the first input of its inbox.
    pub paused_with: Option<Now>,
    /// The sample that its next step uses instead of the present.
    pub stale: Option<Now>,
    pub faults: DiskFaults,
    pub stalled: Vec<Stalled>,
    /// When the process last heard of an operation that its disk failed.
    pub refused: Option<Instant>,
    /// When the process last got a `NoSpace` error.
    pub out_of_space_at: Option<Instant>,
    /// The wall clock has jumped since the last step.
    pub jumped: bool,
    /// The rate has changed since the last step.
    pub drifted: bool,
    /// The faults that keep the process down, and those that pause it: it comes back, and goes on, when the
    /// last of them ends.
    pub downed_by: Vec<FaultNumber>,
    pub paused_by: Vec<FaultNumber>,
    /// The process says that its log is damaged and that it is no witness of what was there.
    pub repairs: bool,
    /// It halted by its own will, and was never ready since.
    pub gave_up: bool,
    /// The last heal found it running. Should it halt for what was wrong before, it comes back like those that
    /// had halted.
    pub comes_back: bool,
    /// It never comes back.
    pub banished: bool,
}

impl Drop for Machine {
    /// An engine that panics when it is dropped does so on each replica, and a second panic while the first
    /// one unwinds would end everything: the others are leaked.
    fn drop(&mut self) {
        if std::thread::panicking() {
            std::mem::forget(self.process.take());
        }
    }
}

impl Machine {
    /// A machine whose process has never run, with this disk.
    pub fn with_disk(disk: Disk, clock: Clock) -> Self {
        Self {
            process: None,
            state: State::Down,
            boot: 0,
            ready: false,
            disk,
            clock,
            wake: None,
            dooms: Vec::new(),
            told: Vec::new(),
            inbox: VecDeque::new(),
            commands: VecDeque::new(),
            step_time: Span(0),
            busy: None,
            sampled: None,
            paused_with: None,
            stale: None,
            faults: DiskFaults::default(),
            stalled: Vec::new(),
            refused: None,
            out_of_space_at: None,
            jumped: false,
            drifted: false,
            downed_by: Vec::new(),
            paused_by: Vec::new(),
            repairs: false,
            gave_up: false,
            comes_back: false,
            banished: false,
        }
    }

    /// A copy that goes on independently, unless the process cannot.
    pub fn fork(&self) -> Option<Self> {
        let process = match &self.process {
            Some(process) => Some(process.fork()?),
            None => None,
        };
        Some(Self {
            process,
            disk: self.disk.clone(),
            told: self.told.clone(),
            inbox: self.inbox.clone(),
            commands: self.commands.clone(),
            faults: self.faults.clone(),
            stalled: self.stalled.clone(),
            dooms: self.dooms.clone(),
            downed_by: self.downed_by.clone(),
            paused_by: self.paused_by.clone(),
            ..*self
        })
    }

    /// The death that is to come in a recovery.
    pub fn in_recovery(&mut self) -> Option<&mut Doom> {
        self.dooms.iter_mut().find(|doom| doom.is_in_recovery())
    }

    /// Whether there is a process, scheduled or not.
    pub const fn runs(&self) -> bool {
        matches!(self.state, State::Up | State::Paused)
    }

    /// Whether an input has to wait for others, or takes time itself.
    pub fn queues(&self) -> bool {
        self.step_time > Span(0) || self.busy.is_some() || !self.inbox.is_empty()
    }

    /// An input comes to a paused process. It may have got the first just before it was stopped, and have
    /// looked at its clocks; no earlier, as whoever receives and then looks sees no time before that.
    pub fn keep(&mut self, input: Waiting, now: Instant) {
        if self.inbox.is_empty() {
            self.paused_with = Some(self.clock.now(now));
        }
        self.inbox.push_back(input);
    }

    /// Forgets everything that dies with the process.
    pub fn clear(&mut self) {
        self.process = None;
        self.ready = false;
        self.wake = None;
        self.told.clear();
        self.inbox.clear();
        self.commands.clear();
        self.busy = None;
        self.sampled = None;
        self.paused_by.clear();
        self.paused_with = None;
        self.stale = None;
        self.stalled.clear();
        self.repairs = false;
        self.comes_back = false;
    }
}
