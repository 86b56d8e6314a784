//! Client latency in a typical run, as a geometric mean over runs.
//!
//! Any change to an engine moves the few long outages to other seeds. A geometric mean is
//! insensitive to that.

use serde::{Deserialize, Serialize};

use crate::record::ServiceMetrics;

/// Sums over runs of `ln(t) * 1,000,000`, where `t` is in microseconds of simulated time. The terms
/// are rounded to integers, so the sums are independent of the order of runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(rename = "Pace"))]
pub struct TypicalLatency {
    /// The number of runs.
    pub runs: u64,
    /// The sum for each run's median latency.
    pub half: u64,
    /// The sum for each run's 99th percentile latency.
    pub most: u64,
    /// The sum for each run's longest outage.
    pub silence: u64,
}

impl TypicalLatency {
    /// Adds a run.
    pub fn add(&mut self, service: &ServiceMetrics) {
        self.runs += 1;
        self.half += logarithm(service.wait_p50);
        self.most += logarithm(service.wait_p99);
        self.silence += logarithm(service.longest_silence);
    }

    /// Returns the geometric means, in milliseconds, of the median latency, the 99th percentile
    /// latency and the longest outage. Returns `None` if there are no runs.
    pub(crate) fn geometric_means_ms(&self) -> Option<[f64; 3]> {
        let runs = self.runs as f64 * 1e6;
        let mean = |sum: u64| (sum as f64 / runs).exp() / 1e3;
        (self.runs > 0).then(|| [self.half, self.most, self.silence].map(mean))
    }
}

fn logarithm(micros: u64) -> u64 {
    ((micros.max(1) as f64).ln() * 1e6).round() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_slow_run_does_not_dominate_the_mean() {
        let mut pace = TypicalLatency::default();
        assert_eq!(pace.geometric_means_ms(), None);
        for half in [10_000, 10_000, 10_000, 160_000] {
            pace.add(&ServiceMetrics {
                wait_p50: half,
                ..ServiceMetrics::default()
            });
        }
        let [half, most, silence] = pace.geometric_means_ms().expect("there are runs");
        assert!((half - 20.0).abs() < 1e-3, "{half}");
        assert!((most - 1e-3).abs() < 1e-9 && (silence - most).abs() < 1e-9);
    }
}
