//! Raises and delivers signals. A thread gets a signal only at a system call or a fault.

use nix::errno::Errno::EINTR;

use super::call::{Call, Stop, Wait};
use super::calls::table::{self, NEVER_RESTARTS};
use super::memory::Record;
use super::tasks::{ChildEvent, Exit, ProcessId, ThreadId};
use super::{Kernel, scheduler, signal_frame};
use crate::error::RunnerError;

pub(super) const DEFAULT: u64 = 0;
pub(super) const IGNORE: u64 = 1;
pub(super) const UNBLOCKABLE: u64 = bit(libc::SIGKILL) | bit(libc::SIGSTOP);

/// Real-time signals start here. Any other signal is not queued again while it is pending.
const FIRST_REAL_TIME: i32 = 32;
const QUEUED_MAX: usize = 4096;

/// A `sigaction`.
#[derive(Clone, Copy, Default)]
pub(crate) struct Action {
    pub handler: u64,
    pub flags: u64,
    pub restorer: u64,
    pub mask: u64,
}

impl Action {
    pub const fn ignores(&self, signal: i32) -> bool {
        matches!(
            (self.handler, signal),
            (IGNORE, _)
                | (
                    DEFAULT,
                    libc::SIGCHLD | libc::SIGURG | libc::SIGWINCH | libc::SIGCONT
                )
        )
    }

    pub const fn has(&self, flag: i32) -> bool {
        self.flags as i32 & flag != 0
    }
}

/// A thread's stack for signal handlers. It is disabled if its size is 0.
#[derive(Clone, Copy, Default)]
pub(crate) struct AlternateStack {
    pub base: u64,
    pub size: u64,
}

impl AlternateStack {
    /// Returns the `stack_t` of a thread with this stack pointer.
    pub const fn describe(self, pointer: u64) -> [u64; 3] {
        let flags = match self.size {
            0 => libc::SS_DISABLE,
            size if pointer.wrapping_sub(self.base) <= size => libc::SS_ONSTACK,
            _ => 0,
        };
        [self.base, flags as u64, self.size]
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct SignalInfo {
    pub signal: i32,
    pub code: i32,
    /// The start of the union in `siginfo_t`.
    pub fields: [u64; 2],
}

impl SignalInfo {
    pub fn sent_by(sender: ProcessId, signal: i32, code: i32) -> Self {
        let fields = [
            u64::from(sender.0) | u64::from(super::platform::USER) << 32,
            0,
        ];
        Self {
            signal,
            code,
            fields,
        }
    }

    pub fn of_child(child: ProcessId, event: ChildEvent) -> Self {
        let (code, status) = match event {
            ChildEvent::Ended(Exit::Status(status)) => (libc::CLD_EXITED, status.into()),
            ChildEvent::Ended(Exit::Signal(signal)) => (libc::CLD_KILLED, signal as u64),
            ChildEvent::Stopped(signal) => (libc::CLD_STOPPED, signal as u64),
            ChildEvent::Continued => (libc::CLD_CONTINUED, libc::SIGCONT as u64),
        };
        let mut info = Self::sent_by(child, libc::SIGCHLD, code);
        info.fields[1] = status;
        info
    }

    pub fn encode(&self) -> Record {
        Record::new()
            .ints(&[self.signal as u32, 0, self.code as u32, 0])
            .words(&self.fields)
            .pad_to(128)
    }
}

/// Returns the bit of `signal` in a mask.
pub(super) const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// Sends a signal to `process`, or to one `thread` of it. Returns whether it was queued.
pub(super) fn send(
    kernel: &mut Kernel,
    process: ProcessId,
    thread: Option<ThreadId>,
    info: SignalInfo,
) -> bool {
    let receiver = &mut kernel.tasks[process];
    match info.signal {
        0 => return false,
        libc::SIGKILL => receiver.exit = receiver.exit.or(Some(Exit::Signal(libc::SIGKILL))),
        libc::SIGCONT => {
            receiver
                .pending
                .retain(|other| !(libc::SIGSTOP..=libc::SIGTTOU).contains(&other.signal));
            if receiver.is_stopped {
                change_job_state(kernel, process, ChildEvent::Continued);
            }
        }
        _ => {}
    }
    kernel.scheduler.has_news = true;
    kernel.tasks[process].signals_received += 1;
    let pending = match thread.map(|id| kernel.tasks.threads.get_mut(&id)) {
        Some(Some(thread)) => &mut thread.pending,
        Some(None) => return false,
        None => &mut kernel.tasks[process].pending,
    };
    let absorbs = |other: &SignalInfo| {
        other.signal == info.signal && info.signal < FIRST_REAL_TIME
            || *other == info && info.code == libc::SI_TIMER
    };
    let is_queued = !pending.iter().any(absorbs)
        && (pending.len() < QUEUED_MAX || info.signal < FIRST_REAL_TIME);
    pending.extend(is_queued.then_some(info));
    is_queued
}

/// Sends `signal` to the thread whose call has caused it.
pub(super) fn send_to_caller(kernel: &mut Kernel, call: &Call, signal: i32) {
    send(
        kernel,
        call.process,
        Some(call.thread),
        SignalInfo::sent_by(call.process, signal, libc::SI_USER),
    );
}

fn change_job_state(kernel: &mut Kernel, id: ProcessId, event: ChildEvent) {
    let process = &mut kernel.tasks[id];
    (process.is_stopped, process.unreported) =
        (matches!(event, ChildEvent::Stopped(_)), Some(event));
    kernel.scheduler.has_news = true;
    if let Some(parent) = process.parent
        && !kernel.tasks[parent]
            .action(libc::SIGCHLD)
            .has(libc::SA_NOCLDSTOP)
    {
        send(kernel, parent, None, SignalInfo::of_child(id, event));
    }
}

pub(super) fn expire_timers(kernel: &mut Kernel) {
    let (now, mut expired) = (kernel.now(), Vec::new());
    for (id, process) in &mut kernel.tasks.processes {
        for (key, entry) in &mut process.timers {
            let time = if entry.counts_cpu_time() {
                process.cpu_time
            } else {
                now
            };
            if let count @ 1.. = entry.timer.expire(time) {
                expired.push((*id, *key, *entry, count));
            }
        }
    }
    for (id, key, mut entry, count) in expired {
        entry.overruns = if send(kernel, id, entry.thread, entry.info) {
            count - 1
        } else {
            entry.overruns + count
        };
        kernel.tasks[id].timers.insert(key, entry);
    }
}

/// Returns the signals that are pending for `thread` or its process.
pub(super) fn pending_mask(kernel: &Kernel, thread: ThreadId) -> u64 {
    let thread = &kernel.tasks[thread];
    let pending = thread
        .pending
        .iter()
        .chain(&kernel.tasks[thread.process].pending);
    pending.fold(0, |mask, info| mask | bit(info.signal))
}

/// Removes the lowest signal in `mask` that is pending for `thread` or its process.
pub(super) fn take_pending(kernel: &mut Kernel, thread: ThreadId, mask: u64) -> Option<SignalInfo> {
    let take = |pending: &mut Vec<SignalInfo>| {
        let wanted = (0..pending.len()).filter(|index| mask & bit(pending[*index].signal) != 0);
        wanted
            .min_by_key(|index| pending[*index].signal)
            .map(|index| pending.remove(index))
    };
    let process = kernel.tasks[thread].process;
    take(&mut kernel.tasks[thread].pending).or_else(|| take(&mut kernel.tasks[process].pending))
}

pub(super) fn deliver_pending(kernel: &mut Kernel) -> Result<(), RunnerError> {
    let tasks = &kernel.tasks;
    let receivers = tasks.threads.iter().filter(|(_, it)| {
        !(it.pending.is_empty() && tasks[it.process].pending.is_empty())
            && it
                .blocked
                .as_ref()
                .is_none_or(|it| it.wait != Wait::Uninterruptible)
    });
    for thread in Vec::from_iter(receivers.map(|(id, _)| *id)) {
        while !kernel.tasks[kernel.tasks[thread].process].is_stopped
            && let Some(info) = take_pending(kernel, thread, !kernel.tasks[thread].signal_mask)
        {
            deliver(kernel, thread, info)?;
        }
    }
    Ok(())
}

/// Delivers the signal of a faulting instruction. It is fatal if it is blocked or ignored.
pub(super) fn deliver_fault(
    kernel: &mut Kernel,
    thread: ThreadId,
    info: SignalInfo,
) -> Result<(), RunnerError> {
    let is_blocked = kernel.tasks[thread].signal_mask & bit(info.signal) != 0;
    let process = kernel.tasks[thread].process;
    let actions = &mut kernel.tasks[process].actions;
    actions
        .retain(|signal, action| *signal != info.signal || !is_blocked && action.handler != IGNORE);
    deliver(kernel, thread, info)
}

fn deliver(kernel: &mut Kernel, thread: ThreadId, info: SignalInfo) -> Result<(), RunnerError> {
    let process = kernel.tasks[thread].process;
    let action = kernel.tasks[process].action(info.signal);
    if !action.ignores(info.signal) {
        super::crashes::on_signal(kernel, thread, &info);
    }
    let fatal = match (action.handler, info.signal) {
        _ if action.ignores(info.signal) => return Ok(()),
        (DEFAULT, libc::SIGSTOP..=libc::SIGTTOU) => {
            change_job_state(kernel, process, ChildEvent::Stopped(info.signal));
            return Ok(());
        }
        (DEFAULT, signal) => signal,
        _ => {
            if let Some((call, _)) = scheduler::unblock(kernel, thread) {
                interrupt(kernel, call, &action);
            }
            if action.has(libc::SA_RESETHAND) {
                kernel.tasks[process].actions.remove(&info.signal);
            }
            let memory = kernel.memory_of(process);
            match signal_frame::push(&memory, thread, &mut kernel.tasks[thread], &action, &info) {
                Ok(()) => return Ok(()),
                Err(Stop::Runner(error)) => return Err(error),
                Err(_) => libc::SIGSEGV,
            }
        }
    };
    super::debugger::stop_before_end(kernel, thread, fatal);
    kernel.tasks[process]
        .exit
        .get_or_insert(Exit::Signal(fatal));
    kernel.scheduler.has_news = true;
    Ok(())
}

/// Ends a blocked call for a handler, or makes it start again afterwards, as signal(7) specifies.
fn interrupt(kernel: &mut Kernel, call: Call, action: &Action) {
    let never_restarts = call.deadline.is_some() || table::has(call.number, NEVER_RESTARTS);
    let outcome = if call.transferred > 0 || call.number == syscalls::Sysno::sched_yield {
        Ok(call.transferred as u64)
    } else if action.has(libc::SA_RESTART) && !never_restarts {
        let registers = &mut kernel.tasks[call.thread].registers;
        (registers.rip, registers.rax) = (registers.rip - 2, call.number as u64);
        Err(Stop::NoReturn)
    } else {
        let remaining = call.deadline.unwrap_or(0).saturating_sub(kernel.now());
        let (address, unit) = call.remaining_at;
        call.optional_output(address, &Record::new().time(remaining, unit))
            .and(Err(EINTR.into()))
    };
    scheduler::finish(kernel, call, &outcome);
}
