//! Presets for the options of a sweep: for local use, pull requests and nightly jobs.

use std::time::Duration;

use clap::ValueEnum;
use synod_sweep::seeds::Seeds;

/// The size of each day's seed range. The ranges overlap neither each other nor the seeds of the
/// other profiles. A nightly sweep usually runs out of time before it runs out of seeds.
const SEEDS_PER_NIGHT: u64 = 100_000_000;

/// A preset for the options of a sweep.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Profile {
    /// Seeds 0..2000; verifies determinism on 1% of runs
    #[default]
    Default,
    /// For pull requests: seeds 0..10000 for at most 3.5 seconds; stops at 10 failing runs; no
    /// shrinking; verifies 2% of runs
    Pr,
    /// For nightly jobs: one hour of new seeds each day, starting at 100,000,000 times the days
    /// since 1970 (UTC); verifies 5% of runs
    Nightly,
}

impl Profile {
    /// Returns the seed range. `days` is the number of days since 1970-01-01.
    pub const fn seeds(self, days: u64) -> Seeds {
        match self {
            Self::Default => Seeds {
                start: 0,
                end: 2_000,
            },
            Self::Pr => Seeds {
                start: 0,
                end: 10_000,
            },
            Self::Nightly => Seeds {
                start: days * SEEDS_PER_NIGHT,
                end: (days + 1) * SEEDS_PER_NIGHT,
            },
        }
    }

    /// Returns the time after which no new runs start.
    pub const fn time(self) -> Option<Duration> {
        match self {
            Self::Default => None,
            Self::Pr => Some(Duration::from_millis(3_500)),
            Self::Nightly => Some(Duration::from_secs(3_600)),
        }
    }

    /// Returns the number of failing runs that stops the sweep.
    pub const fn max_fail(self) -> Option<u64> {
        match self {
            Self::Pr => Some(10),
            Self::Default | Self::Nightly => None,
        }
    }

    /// Returns the share of runs that are repeated to check determinism, in parts per million.
    pub const fn verify_ppm(self) -> u32 {
        match self {
            Self::Default => 10_000,
            Self::Pr => 20_000,
            Self::Nightly => 50_000,
        }
    }

    /// Returns the budget for shrinking each failure, in millions of events.
    pub const fn shrink(self) -> u64 {
        match self {
            Self::Pr => 0,
            Self::Default | Self::Nightly => 20,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_nights_share_a_seed() {
        let night = |days| Profile::Nightly.seeds(days);
        assert_eq!(night(20_000).start, 2_000_000_000_000);
        for days in [1, 20_000, 40_000] {
            assert_eq!(night(days).end, night(days + 1).start);
            assert!(night(days).start >= Profile::Pr.seeds(days).end);
        }
    }
}
