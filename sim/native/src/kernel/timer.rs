//! Interval timers.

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
