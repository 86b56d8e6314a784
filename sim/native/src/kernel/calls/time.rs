//! Clocks and sleeps.

use nix::errno::Errno::{EFAULT, EINVAL, EOPNOTSUPP};

use super::identity;
use crate::kernel::Kernel;
use crate::kernel::arguments::{Address, Timespec};
use crate::kernel::call::{Call, Outcome, Wait};
use crate::kernel::memory::{MICROSECOND, MILLISECOND, Record, SECOND};

/// A sleep from this length on takes at least a millisecond, as on a kernel with a coarse timer. Go's
/// monitor thread would otherwise make most of a server's calls.
const COARSE_SLEEP: u64 = 20 * MICROSECOND;

pub(super) const fn is_cpu_clock(clock: i32) -> bool {
    matches!(
        clock,
        ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID
    )
}

pub(super) fn reading(kernel: &Kernel, call: &Call, clock: i32) -> nix::Result<u64> {
    // A negative clock has the id of its owner, and a bit that marks a thread.
    let (owner, is_thread) = if clock < 0 {
        (!(clock >> 3), clock & 4 != 0)
    } else {
        (0, clock == libc::CLOCK_THREAD_CPUTIME_ID)
    };
    match clock {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => {
            Ok(kernel.clock().wall())
        }
        libc::CLOCK_MONOTONIC
        | libc::CLOCK_MONOTONIC_RAW
        | libc::CLOCK_MONOTONIC_COARSE
        | libc::CLOCK_BOOTTIME => Ok(kernel.now()),
        _ if !is_cpu_clock(clock) => Err(EINVAL),
        _ if is_thread => {
            Ok(kernel.tasks[identity::thread(kernel, call, owner).map_err(|_| EINVAL)?].cpu_time)
        }
        _ => Ok(kernel.tasks[identity::process(kernel, call, owner).map_err(|_| EINVAL)?].cpu_time),
    }
}

/// Returns the duration until `time`, which is a time on `clock` if `flags` have `TIMER_ABSTIME`.
pub(super) fn duration(
    kernel: &Kernel,
    call: &Call,
    clock: i32,
    flags: i32,
    time: u64,
) -> nix::Result<u64> {
    let now = reading(kernel, call, clock)?;
    Ok(if flags & libc::TIMER_ABSTIME == 0 {
        time
    } else {
        time.saturating_sub(now)
    })
}

/// Returns whether a time with these `flags` is one on the wall clock.
pub(super) const fn is_wall_time(clock: i32, flags: i32) -> bool {
    flags & libc::TIMER_ABSTIME != 0 && matches!(clock, libc::CLOCK_REALTIME | libc::CLOCK_TAI)
}

/// Makes `call` time out after that [`duration`].
pub(super) fn set_deadline(
    kernel: &Kernel,
    call: &mut Call,
    clock: i32,
    flags: i32,
    time: u64,
) -> nix::Result<()> {
    call.deadline = Some(
        kernel
            .now()
            .saturating_add(duration(kernel, call, clock, flags, time)?),
    );
    call.follows_wall_clock = is_wall_time(clock, flags);
    Ok(())
}

pub(super) fn clock_gettime(kernel: &Kernel, call: &Call, clock: i32, time: Address) -> Outcome {
    call.output(time, &Record::new().time(reading(kernel, call, clock)?, 1))
}

pub(super) fn clock_getres(
    kernel: &Kernel,
    call: &Call,
    clock: i32,
    resolution: Address,
) -> Outcome {
    reading(kernel, call, clock)?;
    call.optional_output(resolution, &Record::new().time(1, 1))
}

pub(super) fn gettimeofday(kernel: &Kernel, call: &Call, time: Address, zone: Address) -> Outcome {
    call.optional_output(
        time,
        &Record::new().time(kernel.clock().wall(), MICROSECOND),
    )?;
    call.optional_output(zone, &[0; 8])
}

pub(super) fn time(kernel: &Kernel, call: &Call, address: Address) -> Outcome {
    let seconds = kernel.clock().wall() / SECOND;
    call.optional_output(address, &seconds.to_le_bytes())
        .map(|_| seconds)
}

pub(super) fn clock_nanosleep(
    kernel: &mut Kernel,
    call: &mut Call,
    clock: i32,
    flags: i32,
    time: Timespec,
    remaining: Address,
) -> Outcome {
    if call.is_retry {
        return Ok(0);
    }
    if is_cpu_clock(clock) {
        return kernel.refuse(call, "a sleep on a clock of CPU time", EOPNOTSUPP);
    }
    let time = match time.nanoseconds(&call.memory)?.ok_or(EFAULT)? {
        COARSE_SLEEP..MILLISECOND => MILLISECOND,
        time => time,
    };
    if flags & libc::TIMER_ABSTIME == 0 {
        call.remaining_at = (remaining, 1);
    }
    set_deadline(kernel, call, clock, flags, time)?;
    Err(Wait::Time.into())
}

/// Sleeps briefly, so that the thread for which the caller waits gets to run.
pub(super) fn sched_yield(kernel: &Kernel, call: &mut Call) -> Outcome {
    match call.deadline.replace(kernel.now() + COARSE_SLEEP) {
        Some(_) => Ok(0),
        None => Err(Wait::Time.into()),
    }
}
