//! How many times as long as usual a run is, and what it may take for that before it counts as lost.
//!
//! Its memory grows as it does, and its time with the square of that. What a usual run may take is a
//! hundred times the memory that it needs, and thousands of times the time: so of memory a tenth of
//! the length is enough, and of time the length.

use std::time::Duration;

use super::End;
use crate::check::EVENTS;

/// The length of a run with this end, at least 1: its events grow with it.
#[must_use]
pub fn length(end: &End) -> u32 {
    let length = end.events / EVENTS.unsigned_abs();
    u32::try_from(length).unwrap_or(u32::MAX).max(1)
}

/// The bytes that a run of this length may take, where a usual one may take so many.
#[must_use]
pub const fn memory(usual: u64, length: u32) -> u64 {
    usual.saturating_mul(1 + length as u64 / 10)
}

/// The time that it may take, where a usual one may take so long.
#[must_use]
pub fn time(usual: Duration, length: u32) -> Duration {
    usual.saturating_mul(length.max(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Instant;

    #[test]
    fn a_longer_run_has_more_memory_and_time() {
        let has = |times: u64| {
            let length = length(&End {
                time: Instant(0),
                events: times * 5_000_000,
            });
            let minutes = time(Duration::from_secs(120), length).as_secs() / 60;
            (memory(256, length), minutes)
        };
        assert_eq!([0, 1, 9].map(has), [(256, 2), (256, 2), (256, 18)]);
        assert_eq!([10, 100].map(has), [(512, 20), (11 * 256, 200)]);
    }
}
