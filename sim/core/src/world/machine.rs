//! The machine of a replica: its process, disk and clocks, and the faults that act on them.

mod cluster;
mod crash;
mod disk_faults;
mod input;
mod scheduling;

use std::collections::VecDeque;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::internal::OperatingSystem;
use synod_adapter::membership::Deployment;
use synod_adapter::process::{Now, Process, Subject};
use synod_adapter::server::{AdminCommand, Joining};
use synod_adapter::time::{Instant, Span};

pub(super) use self::cluster::Machines;
pub(crate) use self::crash::{CrashMode, CrashTrigger, PendingCrash, RecoveryCrashes};
pub(super) use self::disk_faults::{
    DiskFaultState, DiskFaults, FailureRate, FileClass, LateWrites,
};
pub(crate) use self::input::{
    Command, INBOX_MAX, QueuedInput, SessionChange, SessionNotice, SlowStep,
};
use super::clock::Clock;
use super::config::RunConfig;
use super::context::Context;
use super::counters::Effect;
use super::disk::Disk;
use super::lifecycle::stops::Stopping;

/// The state of a replica's process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    /// No process exists.
    Down,
    /// The process exists and is scheduled.
    Up,
    /// The process exists, but is not scheduled.
    Paused,
    /// The process stopped itself. If it reported corruption (`damaged`), only a `restart` step of
    /// the script starts it again.
    Halted { damaged: bool },
}

/// The timer that is scheduled for a process's deadline.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wakeup {
    /// The deadline, in nanoseconds on the replica's monotonic clock.
    pub deadline: u64,
    /// The true time at which the timer fires.
    pub fires_at: Instant,
}

/// Earlier clock readings that a step may use in place of the current time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ClockSamples {
    /// The reading at the start of the slow step that is now finishing.
    pub step_start: Option<Now>,
    /// The reading that a paused process may have taken for the first input in its inbox.
    pub before_pause: Option<Now>,
    /// `before_pause`, once it is decided that the first step after the pause uses that reading.
    pub stale: Option<Now>,
}

/// The machine of a replica.
pub(crate) struct Machine {
    pub process: Option<Box<dyn Process>>,
    pub state: State,
    /// The number of times that a process was started.
    pub boot: u32,
    /// The version of the installed software.
    pub version: u32,
    /// Set once the operator has formatted the disk for a new member of an unmodified server.
    pub joining: Option<Joining>,
    /// Whether the process has finished its recovery.
    pub ready: bool,
    pub disk: Disk,
    pub io: DiskFaultState,
    pub clock: Clock,
    pub samples: ClockSamples,
    /// Whether the wall clock has jumped since the last step.
    pub jumped: bool,
    /// Whether the clock rate has changed since the last step.
    pub drifted: bool,
    /// The earliest pending timer. A later deadline gets its timer when this one fires.
    pub wakeup: Option<Wakeup>,
    /// Crashes that wait for their trigger. At most one has [`CrashTrigger::InRecovery`].
    pub pending_crashes: Vec<PendingCrash>,
    /// Inputs that wait because the process is paused or busy.
    pub inbox: VecDeque<QueuedInput>,
    /// Operator commands that wait until the process is ready and not paused.
    pub commands: VecDeque<Command>,
    /// The `transfer` and `snapshot` programs that run on a server's machine, oldest first.
    pub admin_programs: Vec<(AdminCommand, FaultNumber)>,
    /// See [`OperatingSystem::is_in_maintenance`].
    pub is_in_maintenance: bool,
    /// Whether the process has had a disk error since it last acknowledged a write.
    pub has_error_since_ack: bool,
    /// How often the pause before a restart has doubled, because the new member exits until it has joined.
    pub restart_doublings: u8,
    /// The duration of each step: zero, except under a `slow-cpu` fault.
    pub step_time: Span,
    /// The step in progress, whose input is the first in the inbox.
    pub busy: Option<SlowStep>,
    /// The faults that keep the replica down. It restarts when the last of them ends.
    pub downed_by: Vec<FaultNumber>,
    /// The faults that pause the process. It resumes when the last of them ends.
    pub paused_by: Vec<FaultNumber>,
    /// Set from the request to stop until the process ends.
    pub stopping: Option<Stopping>,
    /// Whether the replica has halted and has not been ready since.
    pub gave_up: bool,
    /// Whether the process was running when the fault phase ended. If it then halts because of an
    /// earlier fault, it is restarted, like the replicas that had already halted.
    pub comes_back: bool,
    /// Whether the replica is down for the rest of the run.
    pub banished: bool,
}

impl Drop for Machine {
    /// Leaks the process during a panic. An engine that panics on drop does so on every replica,
    /// and a second panic during unwinding would abort the simulator.
    fn drop(&mut self) {
        if std::thread::panicking() {
            std::mem::forget(self.process.take());
        }
    }
}

impl Machine {
    /// Returns the kernel of a running process that has one.
    pub fn operating_system(&mut self) -> Option<&mut dyn OperatingSystem> {
        self.process.as_mut()?.operating_system()
    }

    /// Creates a machine that has never started a process.
    pub fn with_disk(disk: Disk, clock: Clock, version: u32) -> Self {
        Self {
            process: None,
            state: State::Down,
            boot: 0,
            version,
            joining: None,
            ready: false,
            disk,
            io: DiskFaultState::default(),
            clock,
            samples: ClockSamples::default(),
            jumped: false,
            drifted: false,
            wakeup: None,
            pending_crashes: Vec::new(),
            inbox: VecDeque::new(),
            commands: VecDeque::new(),
            admin_programs: Vec::new(),
            is_in_maintenance: false,
            has_error_since_ack: false,
            restart_doublings: 0,
            step_time: Span(0),
            busy: None,
            downed_by: Vec::new(),
            paused_by: Vec::new(),
            stopping: None,
            gave_up: false,
            comes_back: false,
            banished: false,
        }
    }

    /// Returns an independent copy, or `None` if the process cannot be copied.
    pub fn fork(&self) -> Option<Self> {
        let process = match &self.process {
            Some(process) => Some(process.fork()?),
            None => None,
        };
        Some(Self {
            process,
            joining: self.joining.clone(),
            disk: self.disk.clone(),
            io: self.io.clone(),
            pending_crashes: self.pending_crashes.clone(),
            inbox: self.inbox.clone(),
            commands: self.commands.clone(),
            admin_programs: self.admin_programs.clone(),
            downed_by: self.downed_by.clone(),
            paused_by: self.paused_by.clone(),
            ..*self
        })
    }

    pub fn deployment(&self, config: &RunConfig) -> Deployment {
        let mut deployment = config.deployment(self.version);
        deployment.joining.clone_from(&self.joining);
        deployment
    }

    /// Returns whether a process exists, paused or not.
    pub const fn runs(&self) -> bool {
        matches!(self.state, State::Up | State::Paused)
    }

    /// Returns whether the process has finished its recovery, and is neither paused nor stopping.
    pub fn is_serving(&self) -> bool {
        self.state == State::Up && self.ready && self.stopping.is_none()
    }

    /// Returns whether the process has finished the stop for which it was asked.
    pub fn has_exited(&self) -> bool {
        self.stopping.is_some() && self.process.as_ref().is_some_and(|it| it.has_exited())
    }

    /// Returns whether a new input must go through the inbox, because steps take time or other
    /// inputs are ahead of it.
    #[inline]
    pub fn queues(&self) -> bool {
        self.step_time > Span(0) || self.busy.is_some() || !self.inbox.is_empty()
    }

    /// Queues an input for a paused process.
    ///
    /// The process may have received the first input and read its clocks just before it was
    /// stopped. That reading cannot be older than the input's arrival.
    pub fn keep(&mut self, input: QueuedInput, now: Instant) {
        if self.inbox.is_empty() {
            self.samples.before_pause = Some(self.clock.now(now));
        }
        self.inbox.push_back(input);
    }

    /// Returns the clock reading for the step that begins now, and counts the clock faults that
    /// the step can observe.
    #[inline]
    pub fn read_clocks(&mut self, ctx: &mut Context<'_>, subject: &dyn Subject, node: Node) -> Now {
        let reading = if let Some(stale) = self.samples.stale.take() {
            ctx.count_effect(Effect::StaleSample, node);
            stale
        } else {
            let step_start = self.samples.step_start.take();
            step_start.unwrap_or_else(|| self.clock.now(ctx.now))
        };
        if std::mem::take(&mut self.jumped) && subject.reads_wall_clock() {
            ctx.count_effect(Effect::ClockJump, node);
        }
        if std::mem::take(&mut self.drifted) {
            ctx.count_effect(Effect::ClockDrift, node);
        }
        reading
    }

    /// Returns whether the process has a deadline at or before the clock reading `now`.
    #[inline]
    pub fn is_deadline_due(&self, now: Now) -> bool {
        let deadline = self.process.as_ref().and_then(|process| process.deadline());
        deadline.is_some_and(|deadline| deadline <= now.mono)
    }

    /// Returns the pending crashes during recovery, if there are any.
    #[inline]
    pub fn in_recovery(&mut self) -> Option<(FaultNumber, &mut RecoveryCrashes)> {
        let mut crashes = self.pending_crashes.iter_mut();
        crashes.find_map(|crash| match &mut crash.trigger {
            CrashTrigger::InRecovery(recovery) => Some((crash.fault, recovery)),
            CrashTrigger::InStep | CrashTrigger::Before(..) => None,
        })
    }

    /// Drops the process and all state that ends with it.
    pub fn clear(&mut self) {
        self.process = None;
        self.ready = false;
        self.io.forget_pending_operations();
        self.samples = ClockSamples::default();
        self.wakeup = None;
        self.inbox.clear();
        self.commands.clear();
        self.admin_programs.clear();
        self.is_in_maintenance = false;
        self.has_error_since_ack = false;
        self.busy = None;
        self.paused_by.clear();
        self.comes_back = false;
        self.stopping = None;
    }
}
