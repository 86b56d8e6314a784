//! Runs threads, one at a time, from one system call to the next.

use nix::errno::Errno::EAGAIN;
use syscalls::Sysno;

use super::arguments::Address;
use super::call::{Call, Outcome, Stop, Wait};
use super::calls;
use super::calls::table::{self, POLLS, QUIET};
use super::memory::{MICROSECOND, MILLISECOND};
use super::net::sessions;
use super::platform::Trap;
use super::signals::{self, SignalInfo};
use super::tasks::{Blocked, Thread, ThreadId};
use super::{Kernel, debugger, lifecycle};
use crate::error::RunnerError;
use crate::transcript;

/// A thread that could continue loses the CPU at one in this many calls.
const SWITCH_ONE_IN: usize = 8;
/// The simulated time of a system call.
const CALL_TIME: u64 = 200;
/// The most by which computation advances the clock beyond the simulator's time.
const LEAD_MAX: u64 = MILLISECOND / 2;
/// The time of a call once the machine has made [`BUSY_CALLS`] without becoming idle.
const BUSY_CALL_TIME: u64 = 2 * MICROSECOND;
const BUSY_CALLS: u64 = 400_000;
/// A machine is spinning after this many such calls, or after [`SPINNING_POLLS`] that only look for news. Each
/// further call takes [`SPINNING_CALL_TIME`], so that simulated time passes at a bounded cost.
const SPINNING_CALLS: u64 = 5_000_000;
const SPINNING_POLLS: u64 = 20_000;
const SPINNING_CALL_TIME: u64 = 100 * MICROSECOND;
/// The time of a loop that reads the clock until the vDSO makes a system call.
const CLOCK_LOOP_TIME: u64 = 500 * MICROSECOND;
/// A preempted thread pauses for 1 ms, and each further time for twice as long, up to this.
const PARKED_MAX: u64 = 64 * MILLISECOND;
/// A thread that is preempted this often in a row is taken to spin forever.
const PREEMPTIONS_MAX: u32 = 200;
/// A deadline from this time on, 146 years after the boot, stands for none.
const NEVER: u64 = 1 << 62;

#[derive(Clone, Default)]
pub(crate) struct SchedulerState {
    /// Whether something has happened that may let a blocked call finish.
    pub has_news: bool,
    current: ThreadId,
    calls_since_idle: u64,
    /// The polls since the machine was idle or used a file.
    polls: u64,
}

impl SchedulerState {
    /// Notes that a program uses a file, and so does more than poll.
    pub const fn note_work(&mut self) {
        self.polls = 0;
    }

    const fn call_time(&self) -> u64 {
        match (self.calls_since_idle, self.polls) {
            (SPINNING_CALLS.., _) | (_, SPINNING_POLLS..) => SPINNING_CALL_TIME,
            (BUSY_CALLS.., _) => BUSY_CALL_TIME,
            _ => CALL_TIME,
        }
    }

    /// Returns whether the machine is neither idle nor spinning.
    pub const fn is_working(&self) -> bool {
        self.calls_since_idle > 0 && self.call_time() < SPINNING_CALL_TIME
    }
}

/// Runs threads until all are blocked, or have computed for a while beyond `now`. Returns the
/// monotonic time at which the machine must run again, which is after `now`.
pub(crate) fn run(kernel: &mut Kernel, now: u64) -> Result<Option<u64>, RunnerError> {
    kernel.scheduler.has_news = true;
    loop {
        wake(kernel)?;
        let Some(thread) = pick(kernel) else {
            kernel.scheduler.calls_since_idle = 0;
            kernel.scheduler.polls = 0;
            return Ok(deadline(kernel));
        };
        if kernel.now() > now + LEAD_MAX {
            return Ok(Some(kernel.now()));
        }
        run_thread(kernel, thread)?;
    }
}

fn deadline(kernel: &Kernel) -> Option<u64> {
    let calls = kernel.tasks.threads.values().filter_map(|it| {
        it.blocked
            .as_ref()
            .filter(|it| it.wait != Wait::Uninterruptible)?
            .call
            .deadline
    });
    let alarms = kernel
        .tasks
        .processes
        .values()
        .flat_map(|process| process.timers.values())
        .filter(|entry| !entry.counts_cpu_time())
        .filter_map(|entry| entry.timer.next);
    let timers = kernel
        .files
        .next_expiry()
        .into_iter()
        .chain(kernel.fs.disk.retry_at())
        .chain(sessions::next_timeout(&kernel.net));
    let now = kernel.now();
    let parked = kernel
        .tasks
        .threads
        .values()
        .map(|thread| thread.parked_until)
        .filter(|time| *time > now);
    calls
        .chain(parked)
        .chain(alarms)
        .chain(timers)
        .min()
        .filter(|it| *it < NEVER)
}

/// Fires timers, delivers signals, and finishes the calls that no longer need to wait.
pub(super) fn wake(kernel: &mut Kernel) -> Result<(), RunnerError> {
    let now = kernel.now();
    kernel.fs.disk.set_time(now);
    kernel.scheduler.has_news |= kernel.files.expire_timers(now);
    kernel.scheduler.has_news |= sessions::expire_timeouts(&mut kernel.net, now);
    signals::expire_timers(kernel);
    loop {
        let has_news = std::mem::take(&mut kernel.scheduler.has_news);
        for thread in kernel.tasks.blocked(|it| {
            let is_due = match it.wait {
                Wait::Uninterruptible => return has_news,
                Wait::Event => has_news && !kernel.tasks[it.call.process].is_stopped,
                Wait::Time | Wait::Futex { .. } => false,
            };
            is_due || it.call.deadline.is_some_and(|deadline| deadline <= now)
        }) {
            if let Some((call, since)) = unblock(kernel, thread) {
                execute(kernel, call, since)?;
            }
        }
        if has_news {
            signals::deliver_pending(kernel)?;
            debugger::check_exit(kernel);
            lifecycle::remove_exited(kernel)?;
        }
        kernel.collect_effects();
        if !kernel.scheduler.has_news {
            return Ok(());
        }
    }
}

/// Takes the blocked call of `thread`, with the time at which it was made.
pub(super) fn unblock(kernel: &mut Kernel, thread: ThreadId) -> Option<(Call, u64)> {
    let Blocked {
        call: state, since, ..
    } = kernel.tasks.threads.get_mut(&thread)?.blocked.take()?;
    let memory = kernel.memory_of(state.process);
    Some((Call { state, memory }, since))
}

fn pick(kernel: &mut Kernel) -> Option<ThreadId> {
    let (tasks, now) = (&kernel.tasks, kernel.now());
    let can_run = |thread: &Thread| {
        thread.blocked.is_none()
            && thread.parked_until <= now
            && tasks[thread.process].exit.is_none()
            && !tasks[thread.process].is_stopped
    };
    let runnable = tasks.threads.iter().filter(|(_, thread)| can_run(thread));
    let runnable: Vec<ThreadId> = runnable.map(|(id, _)| *id).collect();
    let current = kernel.scheduler.current;
    kernel.scheduler.current = match runnable[..] {
        [] => return None,
        [only] => only,
        _ if runnable.contains(&current) && kernel.draw(SWITCH_ONE_IN) != 0 => current,
        _ => runnable[kernel.draw(runnable.len())],
    };
    Some(kernel.scheduler.current)
}

fn run_thread(kernel: &mut Kernel, thread: ThreadId) -> Result<(), RunnerError> {
    kernel.scheduler.calls_since_idle += 1;
    let (start, process) = (kernel.now(), kernel.tasks[thread].process);
    kernel.clock().advance(kernel.scheduler.call_time());
    let memory = kernel.memory_of(process);
    let trap = debugger::run(kernel, &memory, thread)?;
    if kernel.clock().was_polled() {
        kernel.clock().advance(CLOCK_LOOP_TIME);
    }
    let now = kernel.now();
    kernel.tasks[thread].cpu_time += now.saturating_sub(start);
    kernel.tasks[process].cpu_time += now.saturating_sub(start);
    if trap == Trap::Preempted {
        return park(&mut kernel.tasks[thread], now)
            .inspect_err(|_| debugger::stop_before_end(kernel, thread, libc::SIGXCPU));
    }
    kernel.tasks[thread].preemptions = 0;
    let it = &mut kernel.tasks[thread].registers;
    let Trap::Fault {
        signal,
        code,
        address,
    } = trap
    else {
        let Some(number) =
            Sysno::new(it.orig_rax as usize).filter(|number| *number <= table::NEWEST)
        else {
            it.rax = -i64::from(libc::ENOSYS) as u64;
            return Ok(());
        };
        let arguments = it.arguments();
        return execute(
            kernel,
            Call::new(number, arguments, thread, process, memory),
            now,
        );
    };
    match (signal, memory.array(Address(it.rip))) {
        // `rdtsc` and `rdtscp` count simulated nanoseconds.
        (libc::SIGSEGV, Ok([0x0f, 0x31, _])) => it.rip += 2,
        (libc::SIGSEGV, Ok([0x0f, 0x01, 0xf9])) => (it.rip, it.rcx) = (it.rip + 3, 0),
        _ => {
            return signals::deliver_fault(
                kernel,
                thread,
                SignalInfo {
                    signal,
                    code,
                    fields: [address, 0],
                },
            );
        }
    }
    kernel.scheduler.polls += 1;
    (it.rax, it.rdx) = (now & 0xffff_ffff, now >> 32);
    Ok(())
}

/// Lets the other threads run, because `thread` waits for one of them.
fn park(thread: &mut Thread, now: u64) -> Result<(), RunnerError> {
    thread.parked_until = now
        + MILLISECOND
            .saturating_mul(2_u64.saturating_pow(thread.preemptions))
            .min(PARKED_MAX);
    thread.preemptions += 1;
    if thread.preemptions > PREEMPTIONS_MAX {
        Err(RunnerError::EndlessLoop(thread.registers.rip))
    } else {
        Ok(())
    }
}

/// Runs the handler of `call`, which its thread made at `since`.
pub(super) fn execute(kernel: &mut Kernel, mut call: Call, since: u64) -> Result<(), RunnerError> {
    if !call.is_retry {
        let (last, count) = &mut kernel.tasks[call.thread].streak;
        *count = if last.replace(call.number) == Some(call.number) {
            *count + 1
        } else {
            1
        };
    }
    kernel.fs.disk.begin(call.thread);
    let (transferred, had_turn) = (call.transferred, kernel.fs.disk.turn() == Some(call.thread));
    let outcome = calls::handle(kernel, &mut call);
    kernel.fs.disk.end_turn_if_idle();
    match outcome {
        Err(Stop::Runner(error)) => return Err(error),
        Err(Stop::Wait(wait)) => {
            // A call can have an effect before it waits.
            let has_freed_disk = had_turn && kernel.fs.disk.turn().is_none();
            let has_transferred = call.transferred != transferred;
            let has_new_mask = kernel.tasks[call.thread].saved_mask.is_some();
            let has_begun = !call.is_retry
                && wait == Wait::Event
                && (has_new_mask || !table::has(call.number, QUIET));
            kernel.scheduler.has_news |= has_freed_disk || has_transferred || has_begun;
            call.is_retry = true;
            let thread = call.thread;
            kernel.tasks[thread].blocked = Some(Blocked {
                call: call.state,
                wait,
                since,
            });
        }
        outcome => {
            kernel.scheduler.has_news |= had_turn;
            if let Some(thread) = kernel.tasks.threads.get_mut(&call.thread)
                && let Some(mask) = thread.saved_mask.take()
            {
                thread.signal_mask = mask;
                kernel.scheduler.has_news = true;
            }
            finish(kernel, call, &outcome);
        }
    }
    kernel.collect_effects();
    Ok(())
}

/// Ends `call`, which is not blocked, and passes its result to its thread.
pub(super) fn finish(kernel: &mut Kernel, call: Call, outcome: &Outcome) {
    transcript::record(|| {
        format!(
            "thread {} of {}: {}",
            call.thread.0,
            kernel.net.node,
            calls::describe(&call, outcome)
        )
    });
    kernel.scheduler.has_news |= !table::has(call.number, QUIET);
    let is_poll = table::has(call.number, POLLS) || matches!(outcome, Err(Stop::Error(EAGAIN)));
    kernel.scheduler.polls += u64::from(is_poll);
    if let Some(file) = call.file {
        kernel.release(file);
    }
    kernel.tasks[call.thread].registers.rax = match outcome {
        Ok(value) => *value,
        Err(Stop::Error(error)) => -(*error as i64) as u64,
        Err(_) => return,
    };
}
