//! The facts about a sweep's runs that its summary lacks. Their size hardly grows with the number of runs.

use std::collections::BTreeMap;

use crate::counts::entry;
use crate::coverage::CoverageTally;
use crate::known::KnownFailure;
use crate::latency::LatencyHistogram;
use crate::record::{RunRecord, Verdict};
use crate::summary::Failure;
use crate::tally::{count_failure, failure_of};

/// The most excused runs that are kept.
const EXCUSED_MAX: usize = 200;
/// Coverage is sampled whenever the number of runs has grown by one part in this many.
const SAMPLE_ONE_IN: u64 = 16;

/// Accumulates the runs of a sweep, in seed order, for its [`Overview`](super::Overview).
#[derive(Default)]
pub struct RunSeries {
    runs: u64,
    coverage: CoverageTally,
    samples: Vec<CoverageSample>,
    /// The median and the 99th percentile of each run's latencies, and its longest outage.
    pub(super) median_latency: LatencyHistogram,
    pub(super) tail_latency: LatencyHistogram,
    pub(super) longest_outage: LatencyHistogram,
    /// The times from the heal to each client's first reply.
    pub(super) recovery: LatencyHistogram,
    pub(super) excused: Vec<ExcusedRun>,
    /// The failures that their scenarios expect. The summary counts these runs as passed.
    pub(super) expected: Vec<Failure>,
    known: Vec<KnownFailure>,
    /// The first run of each failure in each scenario, by fingerprint and scenario. A known run yields to another.
    first_runs: BTreeMap<(String, String), Failure>,
    /// The number of runs of each fingerprint that each check has reported.
    pub(super) runs_by_check: BTreeMap<String, BTreeMap<String, u64>>,
}

/// The coverage of the first `runs` runs.
#[derive(Clone, Copy, Default)]
pub(super) struct CoverageSample {
    pub runs: u64,
    pub states: u64,
    pub pairs: u64,
}

pub(super) struct ExcusedRun {
    pub scenario: String,
    pub seed: u64,
    pub reason: String,
}

impl RunSeries {
    /// Creates an empty series for a sweep that tolerates the `known` failures.
    pub fn tolerating(known: &[KnownFailure]) -> Self {
        Self {
            known: known.to_vec(),
            ..Self::default()
        }
    }

    /// Adds the next run.
    pub fn add(&mut self, record: &RunRecord) {
        self.runs += 1;
        self.coverage.add(record);
        let last = self.samples.last().map_or(0, |sample| sample.runs);
        if self.runs > last + last / SAMPLE_ONE_IN {
            self.samples.push(self.sample());
        }
        if let Some(service) = record.service.as_ref().filter(|it| it.costs.answered > 0) {
            self.median_latency.add(&[service.wait_p50]);
            self.tail_latency.add(&[service.wait_p99]);
            self.longest_outage.add(&[service.longest_silence]);
        }
        self.recovery.add(&record.first_answers);
        match record.verdict {
            Verdict::Pass if record.check.is_some() => {
                _ = count_failure(&mut self.expected, record)
            }
            Verdict::Pass | Verdict::Excused => {}
            _ => {
                let failure = failure_of(record);
                let key = (failure.fingerprint.clone(), failure.scenario.clone());
                *entry(
                    entry(&mut self.runs_by_check, &failure.fingerprint),
                    &failure.check,
                ) += 1;
                let first = self
                    .first_runs
                    .entry(key)
                    .or_insert_with(|| failure.clone());
                if first.is_known(&self.known) && !failure.is_known(&self.known) {
                    *first = failure;
                }
            }
        }
        if record.verdict == Verdict::Excused && self.excused.len() < EXCUSED_MAX {
            self.excused.push(ExcusedRun {
                scenario: record.scenario.clone(),
                seed: record.seed,
                reason: record.message().to_owned(),
            });
        }
    }

    /// Returns the first run of `scenario` with `failure`, or else `failure` itself.
    pub(crate) fn first_run_in<'a>(&'a self, scenario: &str, failure: &'a Failure) -> &'a Failure {
        let key = (failure.fingerprint.clone(), scenario.to_owned());
        // Only the summary's entry has a reproducer.
        let own = self
            .first_runs
            .get(&key)
            .filter(|_| failure.scenario != scenario);
        own.unwrap_or(failure)
    }

    /// Returns the samples from no run to all runs.
    pub(super) fn growth(&self) -> Vec<CoverageSample> {
        let earlier = self
            .samples
            .iter()
            .filter(|it| it.runs < self.runs)
            .copied();
        [CoverageSample::default()]
            .into_iter()
            .chain(earlier)
            .chain([self.sample()])
            .collect()
    }

    fn sample(&self) -> CoverageSample {
        let coverage = self.coverage.coverage();
        CoverageSample {
            runs: self.runs,
            states: coverage.states.distinct,
            pairs: (coverage.pairs() - coverage.uncovered_fault_pairs().count()) as u64,
        }
    }
}
