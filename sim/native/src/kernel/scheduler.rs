//! Runs threads, one at a time, from one system call to the next.

use nix::errno::Errno::EAGAIN;
use syscalls::Sysno;

use super::arguments::Address;
use super::call::{Call, Outcome, Stop, Wait};
use super::calls::table::{self, POLLS, QUIET};
use super::fs::disk::DiskUser;
use super::memory::{MICROSECOND, MILLISECOND};
use super::net::sessions;
use super::platform::Trap;
use super::signals::{self, SignalInfo};
use super::tasks::{Blocked, Thread, ThreadId};
use super::{Kernel, aio, calls, debugger, lifecycle};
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
/// This divides no tick of a clock. Otherwise a loop of calls would meet every tick at the same call.
const SPINNING_CALL_TIME: u64 = 97 * MICROSECOND;
/// The time of a loop that reads the clock until the vDSO makes a system call.
const CLOCK_LOOP_TIME: u64 = 500 * MICROSECOND;
/// A preempted thread pauses for 1 ms, and each further time for twice as long, up to this.
const PARKED_MAX: u64 = 64 * MILLISECOND;
/// A thread that is preempted this often in a row is taken to spin forever.
const PREEMPTIONS_MAX: u32 = 200;
/// A deadline from this time on, 146 years after the boot, stands for none.
const NEVER: u64 = 1 << 62;

/// The scheduler has no wait queues. After any news, it runs the handler of every call that waits for
/// an event again.
///
/// Invariants:
/// - Whatever may unblock a call sets `has_news`. A needless `true` costs a retry, but a missing one
///   leaves a thread asleep.
/// - A retry without an effect leaves `has_news` alone. Otherwise [`wake`] would never return.
/// - Both counters are 0 while the machine is idle.
#[derive(Clone, Default)]
pub(crate) struct SchedulerState {
    /// Whether something has happened that may let a blocked call finish.
    pub has_news: bool,
    /// The thread that ran last. It may have ended.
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
            #[cfg(test)]
            super::invariants::check(kernel);
            return Ok(deadline(kernel));
        };
        // At 200 ns per call, a busy machine lets the simulator deliver inputs every 2,500 calls.
        if kernel.now() > now + LEAD_MAX {
            return Ok(Some(kernel.now()));
        }
        run_thread(kernel, thread)?;
    }
}

/// Returns the first time at which an idle machine has work without any input.
fn deadline(kernel: &Kernel) -> Option<u64> {
    let (threads, now) = (kernel.tasks.threads.values(), kernel.now());
    let calls = (threads.clone())
        .filter_map(|thread| thread.blocked.as_ref())
        .filter(|blocked| blocked.wait != Wait::Uninterruptible)
        .filter_map(|blocked| blocked.call.deadline);
    let parked = threads
        .map(|thread| thread.parked_until)
        .filter(|time| *time > now);
    // An idle process uses no CPU time, so a timer on that clock cannot expire.
    let alarms = (kernel.tasks.processes.values())
        .flat_map(|process| process.timers.values())
        .filter(|entry| !entry.counts_cpu_time())
        .filter_map(|entry| entry.timer.next);
    calls
        .chain(parked)
        .chain(alarms)
        .chain(kernel.files.next_expiry())
        .chain(kernel.fs.disk.retry_at())
        .chain(kernel.aio.next_start(now))
        .chain(sessions::next_timeout(&kernel.net))
        .min()
        .filter(|time| *time < NEVER)
}

/// Fires timers, delivers signals, and finishes the calls that no longer need to wait.
///
/// It repeats until there is no news, because one call can unblock an older one: a `read` that empties
/// a pipe lets the blocked `write` go on.
pub(super) fn wake(kernel: &mut Kernel) -> Result<(), RunnerError> {
    let now = kernel.now();
    kernel.fs.disk.set_time(now);
    kernel.scheduler.has_news |= kernel.files.expire_timers(now);
    kernel.scheduler.has_news |= sessions::expire_timeouts(&mut kernel.net, now);
    signals::expire_timers(kernel);
    loop {
        let has_news = std::mem::take(&mut kernel.scheduler.has_news);
        for thread in kernel.tasks.blocked(|Blocked { call, wait, .. }| {
            let is_due = match wait {
                Wait::Uninterruptible => return has_news,
                Wait::Event => has_news && !kernel.tasks[call.process].is_stopped,
                Wait::Time | Wait::Futex { .. } => false,
            };
            is_due || call.deadline.is_some_and(|deadline| deadline <= now)
        }) {
            // An earlier handler of this round, such as that of `execve`, may have ended the thread.
            if let Some((call, since)) = unblock(kernel, thread) {
                aio::advance(kernel, since)?;
                execute(kernel, call, since)?;
            }
        }
        aio::advance(kernel, now)?;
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
        // Only a real choice draws from the RNG.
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
    let registers = &mut kernel.tasks[thread].registers;
    let Trap::Fault {
        signal,
        code,
        address,
    } = trap
    else {
        let Some(number) =
            Sysno::new(registers.orig_rax as usize).filter(|number| *number <= table::NEWEST)
        else {
            registers.rax = -i64::from(libc::ENOSYS) as u64;
            return Ok(());
        };
        let arguments = registers.arguments();
        return execute(
            kernel,
            Call::new(number, arguments, thread, process, memory),
            now,
        );
    };
    match (signal, memory.array(Address(registers.rip))) {
        // `rdtsc` and `rdtscp` count simulated nanoseconds.
        (libc::SIGSEGV, Ok([0x0f, 0x31, _])) => registers.rip += 2,
        (libc::SIGSEGV, Ok([0x0f, 0x01, 0xf9])) => {
            (registers.rip, registers.rcx) = (registers.rip + 3, 0)
        }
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
    (registers.rax, registers.rdx) = (now & 0xffff_ffff, now >> 32);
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
    let (id, number) = (call.thread, call.number);
    let caller = &mut kernel.tasks[id];
    assert!(
        caller.blocked.is_none(),
        "{id:?} is blocked, but calls {number}"
    );
    assert_eq!(caller.process, call.process, "{number} of {id:?}");
    if !call.is_retry {
        let (last, count) = &mut caller.streak;
        *count = if last.replace(number) == Some(number) {
            *count + 1
        } else {
            1
        };
    }
    let user = DiskUser::Thread(id);
    kernel.fs.disk.begin(user);
    let (transferred, had_turn) = (call.transferred, kernel.fs.disk.turn() == Some(user));
    let outcome = calls::handle(kernel, &mut call);
    kernel.fs.disk.end_turn_if_idle();
    match outcome {
        Err(Stop::Runner(error)) => return Err(error),
        Err(Stop::Wait(wait)) => {
            // A call can have an effect before it waits: a write of 100 KiB to an empty pipe blocks
            // after 64 KiB, and must wake the reader.
            let has_freed_disk = had_turn && kernel.fs.disk.turn().is_none();
            let has_transferred = call.transferred != transferred;
            let has_new_mask = kernel.tasks[id].saved_mask.is_some();
            let has_begun = !call.is_retry
                && wait == Wait::Event
                && (has_new_mask || !table::has(number, QUIET));
            kernel.scheduler.has_news |= has_freed_disk || has_transferred || has_begun;
            call.is_retry = true;
            kernel.tasks[id].blocked = Some(Blocked {
                call: call.state,
                wait,
                since,
            });
        }
        outcome => {
            kernel.scheduler.has_news |= had_turn;
            // The mask from before a `ppoll` may allow a signal that has arrived meanwhile.
            if let Some(thread) = kernel.tasks.threads.get_mut(&id)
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
        // After `exit`, the thread is gone.
        Err(Stop::NoReturn) => return,
        Err(stop) => unreachable!("{} cannot end with {stop:?}", call.number),
    };
}
