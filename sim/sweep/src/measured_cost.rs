//! The cost of a sweep so far, and the number of runs that it covers.
//!
//! A running sweep saves this to `cost.json`, so a sweep that is killed before it writes its
//! summary keeps its CPU time. A finished sweep has no such file.

use std::io;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_reports::summary::ResourceUsage;

use crate::bounded_read;
use crate::outputs::OutputFolder;

/// The file's name in a result folder.
pub(super) const FILE: &str = "cost.json";

/// The interval at which a running sweep saves the file.
pub(super) const SAVE_INTERVAL: Duration = Duration::from_secs(1);

/// A cost, and the number of runs that it was measured over.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct MeasuredCost {
    pub runs: u64,
    pub cost: ResourceUsage,
}

impl MeasuredCost {
    /// Reads the file. If it is missing or damaged, nothing was measured.
    pub fn load(folder: &Path) -> Self {
        let text = bounded_read::document(&folder.join(FILE)).unwrap_or_default();
        serde_json::from_str(&text).unwrap_or_default()
    }

    pub fn save(&self, folder: &OutputFolder) -> io::Result<()> {
        folder.write(FILE, serde_json::to_string(self)?)
    }

    /// Adds a shard that ran at the same time.
    pub fn add_shard(&mut self, shard: &Self) {
        let cost = &mut self.cost;
        self.runs += shard.runs;
        cost.cpu_seconds += shard.cost.cpu_seconds;
        cost.wall_seconds = cost.wall_seconds.max(shard.cost.wall_seconds);
        cost.peak_rss_bytes = cost.peak_rss_bytes.max(shard.cost.peak_rss_bytes);
        cost.add_by_scenario(&shard.cost.by_scenario);
    }

    /// Extrapolates the cost to `runs` runs, at the average cost of the measured runs. If no run
    /// was measured, the CPU time is 0, for which reports show no rate.
    pub fn extrapolated_to(self, runs: u64) -> ResourceUsage {
        let mut cost = self.cost;
        if runs <= self.runs {
            return cost;
        }
        if self.runs == 0 {
            cost.cpu_seconds = 0.0;
            cost.by_scenario.clear();
            return cost;
        }
        let unmeasured = (runs - self.runs) as f64 / self.runs as f64;
        for seconds in cost.by_scenario.values_mut() {
            cost.cpu_seconds += *seconds * unmeasured;
            *seconds += *seconds * unmeasured;
        }
        cost
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unmeasured_runs_cost_the_average_without_the_start_up() {
        let spent = |runs| MeasuredCost {
            runs,
            cost: ResourceUsage {
                cpu_seconds: 5.0,
                by_scenario: [("a".to_owned(), 4.0)].into(),
                ..ResourceUsage::default()
            },
        };
        assert_eq!(spent(10).extrapolated_to(8), spent(10).cost);
        let extended = spent(10).extrapolated_to(30);
        assert_eq!(
            (extended.cpu_seconds, extended.by_scenario["a"]),
            (13.0, 12.0)
        );
        assert_eq!(spent(0).extrapolated_to(30), ResourceUsage::default());
    }
}
