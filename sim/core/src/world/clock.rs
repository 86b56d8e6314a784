//! The clocks of a replica.
//!
//! One oscillator, which may run fast or slow, drives a monotonic clock that starts at 0 on each
//! boot and a wall clock that can also jump. Both stop while the machine is suspended. The bounds
//! that the engine assumes ([`Clocks`]) limit all these faults, regardless of the plan.
//!
//! All arithmetic is on integers, and `Clock::true_time` is the exact inverse of [`Clock::now`].

use synod_adapter::assumptions::Clocks;
use synod_adapter::process::Now;
use synod_adapter::time::{Instant, Span};
use synod_scenario::plan;

const MILLION: u64 = 1_000_000;

/// The largest error of an oscillator's rate, in parts per million.
const MAX_DRIFT_PPM: u32 = 500_000;

/// The wall clock's reading at true time 0 with no offset: 2024-01-01T00:00:00Z, in nanoseconds
/// since the Unix epoch.
pub const EPOCH: u64 = 1_704_067_200_000_000_000;

/// The monotonic clock and the wall clock of one replica.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// The oscillator's ticks per million nanoseconds of true time.
    rate: u64,
    /// The true time since which `rate` has applied.
    anchor: Instant,
    /// The oscillator's count at `anchor`.
    ticks: u64,
    /// The oscillator's count at the last boot.
    booted: u64,
    /// The wall clock's reading minus the sum of [`EPOCH`] and the oscillator's count.
    offset: i64,
    /// Whether the oscillator is stopped because the machine is suspended.
    stopped: bool,
    /// The bounds on drift and on the wall clock's error.
    keeps: Clocks,
}

impl Clock {
    /// Creates the clocks that `plan` describes, at true time 0 and limited by `bounds`.
    pub fn new(plan: plan::Clock, bounds: Clocks) -> Self {
        Self {
            rate: rate(plan.drift, bounds),
            anchor: Instant(0),
            ticks: 0,
            booted: 0,
            offset: plan.offset,
            stopped: false,
            keeps: bounds,
        }
    }

    fn ticks(&self, at: Instant) -> u64 {
        if self.stopped {
            return self.ticks;
        }
        let elapsed = (at - self.anchor).0;
        if self.rate == MILLION {
            return self.ticks.saturating_add(elapsed);
        }
        let (whole, rest) = (elapsed / MILLION, elapsed % MILLION);
        self.ticks
            .saturating_add(whole.saturating_mul(self.rate))
            .saturating_add(rest * self.rate / MILLION)
    }

    /// Returns the readings of both clocks at the true time `at`.
    pub fn now(&self, at: Instant) -> Now {
        let ticks = self.ticks(at);
        let wall = EPOCH
            .saturating_add(ticks)
            .saturating_add_signed(self.offset);
        let exact = EPOCH.saturating_add(at.0);
        let bounded = |Span(max)| wall.clamp(exact.saturating_sub(max), exact.saturating_add(max));
        Now {
            mono: ticks.saturating_sub(self.booted),
            wall: self.keeps.wall.map_or(wall, bounded),
        }
    }

    /// Returns the first true time at which the monotonic clock reads at least `mono`. The result is
    /// never before the last change of the rate.
    pub(crate) fn true_time(&self, mono: u64) -> Instant {
        let missing = mono.saturating_add(self.booted).saturating_sub(self.ticks);
        let elapsed = if self.rate == MILLION {
            missing
        } else {
            let (whole, rest) = (missing / self.rate, missing % self.rate);
            whole
                .saturating_mul(MILLION)
                .saturating_add((rest * MILLION).div_ceil(self.rate))
        };
        Instant(self.anchor.0.saturating_add(elapsed))
    }

    /// Returns the true time, from `now` on, at which the monotonic clock reads at least `mono` if
    /// nothing changes its rate. A stopped clock never gets there.
    pub fn reaches(&self, now: Instant, mono: u64) -> Instant {
        if self.now(now).mono >= mono {
            now
        } else if self.stopped {
            Instant(u64::MAX)
        } else {
            self.true_time(mono)
        }
    }

    /// Stops both clocks at `at`, unless the engine assumes bounded drift.
    pub fn stop(&mut self, at: Instant) {
        if self.keeps.drift.is_some() {
            return;
        }
        self.ticks = self.ticks(at);
        self.stopped = true;
    }

    /// Restarts the clocks from the readings at which they stopped, if they are stopped.
    pub const fn resume(&mut self, at: Instant) {
        if self.stopped {
            self.anchor = at;
            self.stopped = false;
        }
    }

    /// Restarts the monotonic clock from 0.
    pub fn boot(&mut self, at: Instant) {
        self.resume(at);
        self.booted = self.ticks(at);
    }

    /// Sets the rate error to `ppm` parts per million, without a jump. Returns false if the drift
    /// bound leaves the rate unchanged.
    pub fn drift(&mut self, at: Instant, ppm: i32) -> bool {
        self.ticks = self.ticks(at);
        self.anchor = at;
        let before = std::mem::replace(&mut self.rate, rate(ppm, self.keeps));
        self.keeps.drift.is_none() || self.rate != before
    }

    /// Moves the wall clock by `by` nanoseconds. Returns false if the bound on its error leaves the
    /// reading unchanged.
    pub fn jump(&mut self, at: Instant, by: i64) -> bool {
        let before = self.now(at);
        self.offset = self.offset.saturating_add(by);
        self.keeps.wall.is_none() || self.now(at) != before
    }
}

/// Returns the ticks per million nanoseconds for a rate error of `ppm`, within `bounds`.
fn rate(ppm: i32, bounds: Clocks) -> u64 {
    MILLION.saturating_add_signed(bounded_drift(ppm, bounds).into())
}

/// Returns the rate error that a clock within `bounds` has if a plan asks for `ppm`.
fn bounded_drift(ppm: i32, bounds: Clocks) -> i32 {
    let max = bounds
        .drift
        .unwrap_or(MAX_DRIFT_PPM)
        .min(MAX_DRIFT_PPM)
        .cast_signed();
    ppm.clamp(-max, max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_of_a_lease_follows_the_rate_within_the_bound_and_waits_for_a_stopped_clock() {
        let bounded = Clocks {
            drift: Some(200_000),
            wall: None,
        };
        let mut clock = Clock::new(plan::Clock::default(), bounded);
        assert_eq!(clock.reaches(Instant(200), 1_000), Instant(1_000));
        clock.drift(Instant(200), -500_000);
        clock.stop(Instant(200));
        assert_eq!(clock.reaches(Instant(200), 1_000), Instant(1_200));
        assert_eq!(clock.reaches(Instant(1_300), 1_000), Instant(1_300));
        let mut unbounded = Clock::new(plan::Clock::default(), Clocks::ANY);
        unbounded.stop(Instant(200));
        assert_eq!(unbounded.reaches(Instant(900), 1_000), Instant(u64::MAX));
    }
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn true_time_is_the_first_instant_with_that_reading(
            drift in -500_000i32..=500_000, later in -500_000i32..=500_000,
            turn in 0u64..1 << 40, boot in 0u64..1 << 41, mono in 0u64..1 << 42,
        ) {
            let mut clock = Clock::new(plan::Clock { drift, offset: 5 }, Clocks::ANY);
            prop_assert!(clock.drift(Instant(turn), later));
            let boot = Instant(turn + boot);
            clock.boot(boot);
            prop_assert_eq!(clock.now(boot).mono, 0);
            let at = clock.true_time(mono);
            prop_assert!(clock.now(at).mono >= mono);
            prop_assert!(at.0 <= turn || clock.now(Instant(at.0 - 1)).mono < mono || at <= boot);
        }
    }

    #[test]
    fn jump_moves_only_the_wall_clock() {
        let plan = plan::Clock {
            drift: 100,
            offset: -7,
        };
        let mut clock = Clock::new(plan, Clocks::ANY);
        let before = clock.now(Instant(MILLION));
        assert_eq!(
            before,
            Now {
                mono: MILLION + 100,
                wall: EPOCH + MILLION + 93
            }
        );
        assert!(clock.jump(Instant(MILLION), -1000));
        assert_eq!(
            clock.now(Instant(MILLION)),
            Now {
                wall: before.wall - 1000,
                ..before
            }
        );
    }

    #[test]
    fn assumed_bounds_limit_drift_jumps_and_suspension() {
        let bounds = Clocks {
            drift: Some(1000),
            wall: Some(Span(50)),
        };
        let plan = plan::Clock {
            drift: 90_000,
            offset: 1 << 40,
        };
        let mut clock = Clock::new(plan, bounds);
        let shows = |clock: &Clock, at| {
            let now = clock.now(Instant(at));
            (
                now.mono,
                now.wall.cast_signed() - (EPOCH + at).cast_signed(),
            )
        };
        let (one, two) = (MILLION, 2 * MILLION);
        assert_eq!(shows(&clock, one), (one + 1000, 50));
        assert!(
            !clock.jump(Instant(one), 7),
            "the wall clock is at its bound"
        );
        assert!(clock.jump(Instant(one), -1 << 41));
        assert_eq!(shows(&clock, one), (one + 1000, -50));
        assert!(!clock.drift(Instant(one), 2000));
        assert!(clock.drift(Instant(one), -2000));
        clock.stop(Instant(one));
        assert_eq!(
            shows(&clock, two),
            (two, -50),
            "a clock with bounded drift runs during a suspension"
        );
    }
}
