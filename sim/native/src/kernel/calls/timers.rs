//! Timers that send a signal or make a descriptor readable.

use nix::errno::Errno::{EAGAIN, EINVAL, EOPNOTSUPP};

use super::descriptors::OPEN_FLAGS;
use super::time;
use crate::kernel::Kernel;
use crate::kernel::arguments::{Address, Fd, TimeAt, Timespec, Timeval};
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::descriptors::{Counter, CounterKind, Object};
use crate::kernel::memory::{Record, SECOND};
use crate::kernel::readiness::Wakeups;
use crate::kernel::signals::SignalInfo;
use crate::kernel::tasks::ThreadId;
use crate::kernel::timer::{SignalTimer, Timer, TimerKey};

const TIMERS_MAX: i32 = 4096;

/// Writes `timer` to `old` as an `itimerspec` or an `itimerval`, and returns the `new` one if there is one.
fn exchange<const UNIT: u64>(
    kernel: &Kernel,
    call: &Call,
    (timer, clock): (Timer, i32),
    flags: i32,
    new: Option<TimeAt<UNIT>>,
    old: TimeAt<UNIT>,
) -> Outcome<Timer> {
    let now = if time::is_cpu_clock(clock) {
        kernel.tasks[call.process].cpu_time
    } else {
        kernel.now()
    };
    let mut result = timer;
    if let Some(TimeAt(address)) = new {
        let (interval, first) = (
            call.memory.time(address, UNIT)?,
            call.memory.time(address + 16, UNIT)?,
        );
        let next = now.saturating_add(time::duration(kernel, call, clock, flags, first)?);
        result = Timer {
            next: (first > 0).then_some(next),
            interval,
            follows_wall_clock: time::is_wall_time(clock, flags),
        };
    }
    let remaining = timer.remaining(now).saturating_add(UNIT - 1);
    call.optional_output(
        old.0,
        &Record::new()
            .time(timer.interval, UNIT)
            .time(remaining, UNIT),
    )?;
    Ok(result)
}

fn interval_timer<'a>(
    kernel: &'a mut Kernel,
    call: &Call,
    which: i32,
) -> nix::Result<&'a mut SignalTimer> {
    let (clock, signal) = match which {
        libc::ITIMER_REAL => (libc::CLOCK_MONOTONIC, libc::SIGALRM),
        libc::ITIMER_VIRTUAL => (libc::CLOCK_PROCESS_CPUTIME_ID, libc::SIGVTALRM),
        libc::ITIMER_PROF => (libc::CLOCK_PROCESS_CPUTIME_ID, libc::SIGPROF),
        _ => return Err(EINVAL),
    };
    let info = SignalInfo {
        signal,
        code: libc::SI_KERNEL,
        fields: [0; 2],
    };
    Ok(kernel.tasks[call.process]
        .timers
        .entry(TimerKey::Interval(which))
        .or_insert(SignalTimer {
            timer: Timer::default(),
            clock,
            info,
            thread: None,
            overruns: 0,
        }))
}

pub(super) fn alarm(kernel: &mut Kernel, call: &Call, seconds: u32) -> Outcome {
    let now = kernel.now();
    let new = Timer {
        next: (seconds > 0).then_some(now + u64::from(seconds) * SECOND),
        ..Timer::default()
    };
    Ok(std::mem::replace(
        &mut interval_timer(kernel, call, libc::ITIMER_REAL)?.timer,
        new,
    )
    .remaining(now)
    .div_ceil(SECOND))
}

pub(super) fn setitimer(
    kernel: &mut Kernel,
    call: &Call,
    which: i32,
    new: Option<Timeval>,
    old: Timeval,
) -> Outcome {
    let SignalTimer { timer, clock, .. } = *interval_timer(kernel, call, which)?;
    let timer = exchange(
        kernel,
        call,
        (timer, clock),
        0,
        new.filter(|new| !new.0.is_null()),
        old,
    )?;
    let is_armed = timer.next.is_some() && new.is_none_or(|new| !new.0.is_null());
    interval_timer(kernel, call, which)?.timer = if is_armed { timer } else { Timer::default() };
    Ok(0)
}

pub(super) fn timer_create(
    kernel: &mut Kernel,
    call: &Call,
    clock: i32,
    event: Address,
    id_at: Address,
) -> Outcome {
    /// What glibc passes for `CLOCK_PROCESS_CPUTIME_ID`.
    const OWN_CPU_TIME: i32 = -6;
    let clock = match clock {
        OWN_CPU_TIME | libc::CLOCK_PROCESS_CPUTIME_ID => libc::CLOCK_PROCESS_CPUTIME_ID,
        _ if time::is_cpu_clock(clock) => {
            return kernel.refuse(call, "a timer on the CPU time of a thread", EOPNOTSUPP);
        }
        _ => time::reading(kernel, call, clock).map(|_| clock)?,
    };
    let id = (0..TIMERS_MAX)
        .find(|id| posix_timer(kernel, call, *id).is_err())
        .ok_or(EAGAIN)?;
    let [value, delivery, thread] = if event.is_null() {
        [id as u64, libc::SIGALRM as u64, 0]
    } else {
        call.memory.words(event)?
    };
    let thread = ThreadId(thread as u32);
    let (signal, thread) = match ((delivery >> 32) as i32, delivery as i32) {
        (libc::SIGEV_NONE, _) => (0, None),
        (libc::SIGEV_SIGNAL, signal @ 1..=64) => (signal, None),
        (libc::SIGEV_THREAD_ID, signal @ 1..=64)
            if kernel.tasks.threads_of(call.process).contains(&thread) =>
        {
            (signal, Some(thread))
        }
        _ => return Err(EINVAL.into()),
    };
    call.output(id_at, &id.to_le_bytes())?;
    let info = SignalInfo {
        signal,
        code: libc::SI_TIMER,
        fields: [id as u64, value],
    };
    kernel.tasks[call.process].timers.insert(
        TimerKey::Posix(id),
        SignalTimer {
            timer: Timer::default(),
            clock,
            info,
            thread,
            overruns: 0,
        },
    );
    Ok(0)
}

fn posix_timer<'a>(
    kernel: &'a mut Kernel,
    call: &Call,
    id: i32,
) -> nix::Result<&'a mut SignalTimer> {
    kernel.tasks[call.process]
        .timers
        .get_mut(&TimerKey::Posix(id))
        .ok_or(EINVAL)
}

pub(super) fn timer_settime(
    kernel: &mut Kernel,
    call: &Call,
    id: i32,
    flags: i32,
    new: Option<Timespec>,
    old: Timespec,
) -> Outcome {
    let SignalTimer { timer, clock, .. } = *posix_timer(kernel, call, id)?;
    posix_timer(kernel, call, id)?.timer = exchange(kernel, call, (timer, clock), flags, new, old)?;
    Ok(0)
}

pub(super) fn timer_getoverrun(kernel: &mut Kernel, call: &Call, id: i32) -> Outcome {
    Ok(posix_timer(kernel, call, id)?.overruns.min(i32::MAX as u64))
}

pub(super) fn timer_delete(kernel: &mut Kernel, call: &Call, id: i32) -> Outcome {
    kernel.tasks[call.process]
        .timers
        .remove(&TimerKey::Posix(id))
        .ok_or(EINVAL)?;
    Ok(0)
}

pub(super) fn timerfd_create(kernel: &mut Kernel, call: &Call, clock: i32, flags: i32) -> Outcome {
    require(
        matches!(
            clock,
            libc::CLOCK_REALTIME | libc::CLOCK_MONOTONIC | libc::CLOCK_BOOTTIME
        ) && flags & !OPEN_FLAGS == 0,
        EINVAL,
    )?;
    let counter = Counter {
        kind: CounterKind::Timer { clock },
        value: 0,
        wakeups: Wakeups::default(),
    };
    kernel.open(call, Object::Counter(counter), flags | libc::O_RDWR)
}

pub(super) fn timerfd_settime(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    flags: i32,
    new: Option<Timespec>,
    old: Timespec,
) -> Outcome {
    let id = kernel.pin(call, fd)?;
    let Object::Counter(Counter {
        kind: CounterKind::Timer { clock },
        ref mut value,
        ..
    }) = kernel.files[id].object
    else {
        return Err(EINVAL.into());
    };
    if new.is_some() {
        *value = 0;
    }
    let timer = kernel.files.timers.get(&id).copied().unwrap_or_default();
    let timer = exchange(kernel, call, (timer, clock), flags, new, old)?;
    kernel.files.timers.insert(id, timer);
    Ok(0)
}
