//! Scales the memory and time limits of a run with its length.
//!
//! A run's memory use grows linearly with its length, and its CPU time at worst quadratically. The base
//! limits are about 100 times the memory and thousands of times the CPU time that a standard run
//! needs. So it is enough to scale the memory limit by a tenth of the length, and the time limit by
//! the length.

use std::time::Duration;

use super::RunLimits;
use crate::constants::EVENTS;

/// Returns the length of a run as a multiple of the default event limit, at least 1.
pub fn length(end: &RunLimits) -> u32 {
    let length = end.events / EVENTS.unsigned_abs();
    u32::try_from(length).unwrap_or(u32::MAX).max(1)
}

/// Returns the memory limit in bytes for a run of this length, given the limit of a standard run.
pub const fn memory_limit(base: u64, length: u32) -> u64 {
    base.saturating_mul(1 + length as u64 / 10)
}

/// Returns the time limit for a run of this length, given the limit of a standard run.
pub fn time_limit(base: Duration, length: u32) -> Duration {
    base.saturating_mul(length.max(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::time::Instant;

    #[test]
    fn a_longer_run_gets_higher_memory_and_time_limits() {
        let limits = |times: u64| {
            let length = length(&RunLimits {
                time: Instant(0),
                events: times * 5_000_000,
            });
            let minutes = time_limit(Duration::from_secs(120), length).as_secs() / 60;
            (memory_limit(256, length), minutes)
        };
        assert_eq!([0, 1, 9].map(limits), [(256, 2), (256, 2), (256, 18)]);
        assert_eq!([10, 100].map(limits), [(512, 20), (11 * 256, 200)]);
    }
}
