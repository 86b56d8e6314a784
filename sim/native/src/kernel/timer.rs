//! Interval timers, and the effect of a jump of the wall clock.

use super::Kernel;
use super::signals::SignalInfo;
use super::tasks::ThreadId;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimerKey {
    /// An `ITIMER_` constant.
    Interval(i32),
    /// A result of `timer_create`.
    Posix(i32),
}

/// A timer that sends a signal to its process.
#[derive(Clone, Copy)]
pub(crate) struct SignalTimer {
    pub timer: Timer,
    pub clock: i32,
    pub info: SignalInfo,
    pub thread: Option<ThreadId>,
    /// The expiries since the last one that queued a signal.
    pub overruns: u64,
}

impl SignalTimer {
    /// Returns whether `timer` is on the CPU time of the process, and not on the monotonic clock.
    pub const fn counts_cpu_time(&self) -> bool {
        self.clock == libc::CLOCK_PROCESS_CPUTIME_ID
    }
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Timer {
    /// The time of the next expiry, if the timer is armed.
    pub next: Option<u64>,
    /// With 0, the timer expires once.
    pub interval: u64,
    /// Whether `next` stands for a time on the wall clock, and so moves when that jumps.
    pub follows_wall_clock: bool,
}

impl Timer {
    /// Returns the number of expiries since the last call.
    pub fn expire(&mut self, now: u64) -> u64 {
        let Some(next) = self.next.take_if(|next| *next <= now) else {
            return 0;
        };
        let Some(missed) = (now - next).checked_div(self.interval) else {
            return 1;
        };
        self.next = Some((next + missed * self.interval).saturating_add(self.interval));
        missed + 1
    }

    pub fn remaining(&self, now: u64) -> u64 {
        self.next.map_or(0, |next| next.saturating_sub(now).max(1))
    }
}

/// Moves the timers and timeouts that end at a time on the wall clock, which has jumped forward by `jump`.
pub(super) fn follow_wall_clock(kernel: &mut Kernel, jump: i64) {
    let timers = (kernel.tasks.processes.values_mut())
        .flat_map(|process| process.timers.values_mut().map(|entry| &mut entry.timer))
        .chain(kernel.files.timers.values_mut())
        .filter(|timer| timer.follows_wall_clock)
        .map(|timer| &mut timer.next);
    let calls = (kernel.tasks.threads.values_mut())
        .filter_map(|thread| Some(&mut thread.blocked.as_mut()?.call))
        .filter(|call| call.follows_wall_clock)
        .map(|call| &mut call.deadline);
    for time in timers.chain(calls).flatten() {
        *time = time.saturating_add_signed(jump.saturating_neg());
    }
}
