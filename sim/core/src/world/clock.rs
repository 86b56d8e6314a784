//! A node's clocks: one oscillator that runs a little fast or slow, a monotonic clock that counts
//! it from boot, and a wall clock that may also jump. Both stand still while the machine is suspended.
//! What a subject relies on ([`Clocks`]) caps all of that here, whatever was planned.
//!
//! Integers only, exact both ways: `true_time(mono)` is the first true instant at which the
//! monotonic clock shows at least `mono`.

use synod_adapter::contract::Clocks;
use synod_adapter::process::Now;
use synod_adapter::time::{Instant, Span};
use synod_scenario::plan;

const MILLION: u64 = 1_000_000;

/// The worst that an oscillator is wrong by, in parts per million.
const MOST: u32 = 500_000;

/// The wall clock's reading at true time 0 without an offset: 2024-01-01T00:00:00Z.
pub const EPOCH: u64 = 1_704_067_200_000_000_000;

/// The clocks of one node.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// Ticks in a million nanoseconds of true time.
    rate: u64,
    /// The rate holds from here on.
    anchor: Instant,
    /// The oscillator's count at the anchor.
    ticks: u64,
    /// The oscillator's count at boot.
    booted: u64,
    /// The wall clock, beyond epoch plus oscillator.
    offset: i64,
    /// Nothing is counted.
    stopped: bool,
    /// What it keeps.
    keeps: Clocks,
}

impl Clock {
    /// The clocks that the plan gives a node, at true time 0, as far as they may go.
    #[must_use]
    pub fn new(plan: plan::Clock, keeps: Clocks) -> Self {
        Self {
            rate: rate(plan.drift, keeps),
            anchor: Instant(0),
            ticks: 0,
            booted: 0,
            offset: plan.offset,
            stopped: false,
            keeps,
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

    /// What the node reads at this instant.
    #[must_use]
    pub fn now(&self, at: Instant) -> Now {
        let ticks = self.ticks(at);
        let wall = EPOCH
            .saturating_add(ticks)
            .saturating_add_signed(self.offset);
        let right = EPOCH.saturating_add(at.0);
        let kept = |Span(most)| wall.clamp(right.saturating_sub(most), right.saturating_add(most));
        Now {
            mono: ticks.saturating_sub(self.booted),
            wall: self.keeps.wall.map_or(wall, kept),
        }
    }

    /// The first instant from the anchor on at which the monotonic clock shows at least `mono`.
    #[must_use]
    pub fn true_time(&self, mono: u64) -> Instant {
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

    /// Both clocks stand still from now on, unless their rate has a bound.
    pub fn stop(&mut self, at: Instant) {
        if self.keeps.drift.is_some() {
            return;
        }
        self.ticks = self.ticks(at);
        self.stopped = true;
    }

    /// They go on from where they stopped, if they did.
    pub const fn go_on(&mut self, at: Instant) {
        if self.stopped {
            self.anchor = at;
            self.stopped = false;
        }
    }

    /// The monotonic clock starts again from 0.
    pub fn boot(&mut self, at: Instant) {
        self.go_on(at);
        self.booted = self.ticks(at);
    }

    /// The rate changes; nothing jumps. Says whether a bound leaves anything of that.
    pub fn drift(&mut self, at: Instant, ppm: i32) -> bool {
        self.ticks = self.ticks(at);
        self.anchor = at;
        let before = std::mem::replace(&mut self.rate, rate(ppm, self.keeps));
        self.keeps.drift.is_none() || self.rate != before
    }

    /// The wall clock jumps. Says whether a bound leaves anything of that.
    pub fn jump(&mut self, at: Instant, by: i64) -> bool {
        let before = self.now(at);
        self.offset = self.offset.saturating_add(by);
        self.keeps.wall.is_none() || self.now(at) != before
    }
}

/// No oscillator is wrong by more than half.
fn rate(ppm: i32, keeps: Clocks) -> u64 {
    let most = keeps.drift.unwrap_or(MOST).min(MOST).cast_signed();
    MILLION.saturating_add_signed(i64::from(ppm.clamp(-most, most)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn true_time_is_the_first_instant_that_shows_it(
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
    fn the_wall_clock_jumps_and_the_monotonic_one_does_not() {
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
    fn what_clocks_keep_caps_whatever_is_done_to_them() {
        let keeps = Clocks {
            drift: Some(1000),
            wall: Some(Span(50)),
        };
        let plan = plan::Clock {
            drift: 90_000,
            offset: 1 << 40,
        };
        let mut clock = Clock::new(plan, keeps);
        let shows = |clock: &Clock, at| {
            let now = clock.now(Instant(at));
            (
                now.mono,
                now.wall.cast_signed() - (EPOCH + at).cast_signed(),
            )
        };
        let (one, two) = (MILLION, 2 * MILLION);
        assert_eq!(shows(&clock, one), (one + 1000, 50));
        assert!(!clock.jump(Instant(one), 7), "it is as fast as it may be");
        assert!(clock.jump(Instant(one), -1 << 41));
        assert_eq!(shows(&clock, one), (one + 1000, -50));
        assert!(!clock.drift(Instant(one), 2000));
        assert!(clock.drift(Instant(one), -2000));
        clock.stop(Instant(one));
        assert_eq!(
            shows(&clock, two),
            (two, -50),
            "it is suspended, and goes on"
        );
    }
}
