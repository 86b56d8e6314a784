//! Tracks a sweep's failures and cost per operation across commits, one JSON line per commit.
//!
//! Messages, bytes, fsyncs and simulated time are deterministic, so regressions show without noise.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::record::Costs;
use crate::summary::Summary;
use crate::table::rounded;
use crate::typical_latency::TypicalLatency;

/// The results of one sweep at one commit.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TrackEntry {
    /// The commit.
    pub commit: String,
    /// A description of the sweep. Only entries with equal descriptions are compared.
    pub what: String,
    /// The number of runs.
    pub runs: u64,
    /// The number of failing runs, by fingerprint.
    pub failures: BTreeMap<String, u64>,
    /// The work that replicas did for the answered operations.
    pub costs: Costs,
    /// The client latency of a typical run. It has zero runs if the line lacks this field.
    #[serde(default)]
    pub pace: TypicalLatency,
}

/// The labels of the compared metrics.
const METRICS: [&str; 6] = [
    "messages per operation",
    "bytes per operation",
    "fsyncs per operation",
    "p50 latency (ms)",
    "p99 latency (ms)",
    "longest outage (ms)",
];

impl TrackEntry {
    /// Creates the entry for a sweep at `commit`. `what` describes the sweep.
    pub fn of(summary: &Summary, commit: &str, what: &str) -> Self {
        let failures = summary.failures.iter();
        Self {
            commit: commit.to_owned(),
            what: what.to_owned(),
            runs: summary.runs,
            failures: failures
                .map(|failure| (failure.fingerprint.clone(), failure.count))
                .collect(),
            costs: summary.costs,
            pace: summary.pace,
        }
    }

    /// Describes each metric that differs from `before` by more than `bound_ppm` parts per million.
    pub fn drift(&self, before: &Self, bound_ppm: u32) -> Vec<String> {
        let costs = [before, self].map(|mark| mark.costs.per_operation());
        let times = [before, self].map(|mark| mark.pace.geometric_means_ms());
        let pairs = |[was, is]: [[f64; 3]; 2]| was.into_iter().zip(is);
        let times = times[0].zip(times[1]);
        let times = times.into_iter().flat_map(|(was, is)| pairs([was, is]));
        let pairs = METRICS.into_iter().zip(pairs(costs).chain(times));
        let changed = pairs.filter_map(|(name, (was, is))| {
            let change = if was == is { 0.0 } else { (is - was) / was };
            (change.abs() * 1e6 > f64::from(bound_ppm)).then(|| {
                format!(
                    "{name}: {}, {} % {} than the {} of {}",
                    rounded(is),
                    rounded(change.abs() * 100.0),
                    if is > was { "more" } else { "less" },
                    rounded(was),
                    before.commit
                )
            })
        });
        changed.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::ServiceMetrics;

    fn mark(commit: &str, messages: u64) -> TrackEntry {
        TrackEntry {
            commit: commit.to_owned(),
            what: "the default suite, seeds 0..10".to_owned(),
            runs: 10,
            failures: BTreeMap::new(),
            costs: Costs {
                answered: 100,
                messages,
                bytes: 5000,
                syncs: 0,
            },
            pace: TypicalLatency::default(),
        }
    }

    #[test]
    fn higher_latency_is_reported() {
        let at = |commit, wait_p50| {
            let mut mark = mark(commit, 1000);
            mark.pace.add(&ServiceMetrics {
                wait_p50,
                ..ServiceMetrics::default()
            });
            mark
        };
        let (before, after) = (at("a", 20_000), at("b", 22_000));
        assert_eq!(
            after.drift(&before, 50_000),
            ["p50 latency (ms): 22.0, 10.0 % more than the 20.0 of a"]
        );
        assert!(after.drift(&mark("old", 1000), 50_000).is_empty());
    }

    #[test]
    fn change_beyond_the_bound_is_reported() {
        let (before, after) = (mark("a", 1000), mark("b", 1060));
        assert_eq!(after.drift(&before, 60_000), Vec::<String>::new());
        assert_eq!(
            after.drift(&before, 50_000),
            ["messages per operation: 10.6, 6.00 % more than the 10.0 of a"]
        );
        assert_eq!(
            before.drift(&after, 50_000),
            ["messages per operation: 10.0, 5.66 % less than the 10.6 of b"]
        );
        let mut syncs = mark("c", 1000);
        syncs.costs.syncs = 7;
        assert_eq!(syncs.drift(&before, 50_000).len(), 1, "a rise from zero");
    }
}
