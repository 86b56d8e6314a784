//! Correlates each failure with faults and milestones, by comparing its runs with the passing runs
//! of the same scenarios. A correlation does not prove a cause.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::Family;
use crate::aliases::COUNTERS;
use crate::counts::entry;
use crate::fault_entry::FaultEntry;
use crate::record::{RunRecord, Verdict};

/// A feature of all failing runs is reported if at most this percentage of passing runs have it.
const COMMON_PERCENT_MAX: u64 = 90;
/// A feature of no failing run is reported if at least this percentage of passing runs have it.
const ABSENT_PERCENT_MIN: u64 = 20;
/// The minimum number of failing runs for reporting absent features.
const FAILING_RUNS_MIN: u64 = 5;
/// The minimum number of passing runs for any comparison.
const PASSING_RUNS_MIN: u64 = 10;

/// A fault or milestone, and its frequency in passing runs.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct FeatureFrequency {
    /// The fault's kind or the milestone's name.
    pub name: String,
    /// The number of passing runs in which it occurred.
    pub passing: u64,
    /// The total number of passing runs in the scenarios of the failure.
    pub of: u64,
}

impl FeatureFrequency {
    const fn percent(&self) -> u64 {
        self.passing * 100 / self.of
    }
}

/// The faults and milestones that correlate with one failure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct FailureCorrelations {
    /// The failure's fingerprint.
    pub fingerprint: String,
    /// The number of failing runs.
    pub runs: u64,
    /// The number of distinct seeds. Only runs with different seeds are independent samples.
    pub seeds: u64,
    /// The number of distinct scenarios.
    pub scenarios: u64,
    /// The number of failing runs in which no fault took effect.
    pub without_fault: u64,
    /// The features of every failing run, rarest in passing runs first.
    pub in_all: Vec<FeatureFrequency>,
    /// The features of no failing run, most frequent in passing runs first.
    pub in_none: Vec<FeatureFrequency>,
}

/// The frequencies of faults and milestones in a group of runs.
#[derive(Default)]
struct RunGroup {
    runs: u64,
    /// For each fault and milestone, the number of runs in which it occurred.
    occurrences: BTreeMap<String, u64>,
}

impl RunGroup {
    fn add(&mut self, record: &RunRecord) {
        self.runs += 1;
        let occurrences = record.faults.iter().chain(&record.milestones);
        for (name, _) in occurrences.filter(|(name, times)| {
            **times > 0 && !FaultEntry::is_key(name) && Family::of(name) != Family::Overlap
        }) {
            *entry(&mut self.occurrences, name) += 1;
        }
    }
}

/// The runs that share a fingerprint.
#[derive(Default)]
struct FailingRuns {
    all: RunGroup,
    seeds: BTreeSet<u64>,
    scenarios: BTreeSet<String>,
    without_fault: u64,
}

/// Accumulates the counters for the correlations, without storing the runs.
#[derive(Default)]
pub struct CorrelationTally {
    /// The passing runs, by scenario.
    passing: BTreeMap<String, RunGroup>,
    /// The failing runs, by fingerprint, in order of first occurrence.
    failing: Vec<(String, FailingRuns)>,
}

impl CorrelationTally {
    /// Adds a run.
    pub fn add(&mut self, record: &RunRecord) {
        if record.verdict == Verdict::Pass {
            entry(&mut self.passing, &record.scenario).add(record);
        }
        if !record.verdict.is_failure() && record.verdict != Verdict::Nondeterministic {
            return;
        }
        let name = record.fingerprint().to_owned();
        let known = self.failing.iter().position(|(known, _)| *known == name);
        let place = known.unwrap_or_else(|| {
            self.failing.push((name, FailingRuns::default()));
            self.failing.len() - 1
        });
        let (_, failing) = &mut self.failing[place];
        failing.all.add(record);
        failing.seeds.insert(record.seed);
        failing.scenarios.insert(record.scenario.clone());
        failing.without_fault += u64::from(record.faults.values().all(|times| *times == 0));
    }

    /// Returns the correlations of each failure, in order of first occurrence.
    pub fn correlations(&self) -> Vec<FailureCorrelations> {
        let all = self.failing.iter();
        all.map(|(name, failing)| self.of(name, failing)).collect()
    }

    fn of(&self, name: &str, failing: &FailingRuns) -> FailureCorrelations {
        let scenarios = failing.scenarios.iter();
        let passing: Vec<&RunGroup> = scenarios.filter_map(|one| self.passing.get(one)).collect();
        let (here, runs) = (&failing.all.occurrences, failing.all.runs);
        let of = passing.iter().map(|one| one.runs).sum();
        let thing = |name: &String| FeatureFrequency {
            name: name.clone(),
            passing: passing
                .iter()
                .filter_map(|one| one.occurrences.get(name))
                .sum(),
            of,
        };
        let compares = of >= PASSING_RUNS_MIN;
        let mut in_all: Vec<FeatureFrequency> = here
            .iter()
            .filter(|(_, times)| compares && **times == runs)
            .map(|(name, _)| thing(name))
            .filter(|thing| thing.percent() <= COMMON_PERCENT_MAX)
            .collect();
        in_all.sort_by_key(|thing| thing.passing);
        let there: BTreeSet<&String> = passing
            .iter()
            .flat_map(|one| one.occurrences.keys())
            .collect();
        let mut in_none: Vec<FeatureFrequency> = there
            .into_iter()
            .filter(|name| compares && runs >= FAILING_RUNS_MIN && !here.contains_key(*name))
            .map(thing)
            .filter(|thing| thing.percent() >= ABSENT_PERCENT_MIN)
            .collect();
        in_none.sort_by_key(|thing| std::cmp::Reverse(thing.passing));
        FailureCorrelations {
            fingerprint: name.to_owned(),
            runs,
            seeds: failing.seeds.len() as u64,
            scenarios: failing.scenarios.len() as u64,
            without_fault: failing.without_fault,
            in_all,
            in_none,
        }
    }
}

impl FailureCorrelations {
    /// Describes the correlations, one sentence per line.
    pub(crate) fn sentences(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.without_fault > 0 {
            lines.push(format!(
                "No fault took effect in {} of {} failing runs.",
                self.without_fault, self.runs
            ));
        }
        let named = |things: &[FeatureFrequency]| {
            let one = |thing: &FeatureFrequency| {
                let FeatureFrequency { name, passing, of } = thing;
                let percent = thing.percent();
                let name = COUNTERS.shown(name);
                format!("{name} ({passing} of {of} passing runs, {percent} %)")
            };
            things.iter().map(one).collect::<Vec<_>>().join(", ")
        };
        if !self.in_all.is_empty() && self.runs > 1 {
            lines.push(format!(
                "Present in every failing run: {}.",
                named(&self.in_all)
            ));
        }
        if !self.in_none.is_empty() {
            lines.push(format!(
                "Absent from every failing run: {}.",
                named(&self.in_none)
            ));
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::line::ResultLine;
    use crate::line::tests::line;

    fn preceded(lines: &[ResultLine]) -> Vec<FailureCorrelations> {
        let mut precedes = CorrelationTally::default();
        for line in lines {
            precedes.add(&line.record);
        }
        precedes.correlations()
    }

    #[test]
    fn correlated_faults_are_listed_with_their_frequency_in_passing_runs() {
        let run = |seed: u64, fails: bool, faults: &[&str]| {
            let mut line = line("safety/x", seed);
            if fails {
                line.record
                    .fail(Verdict::Safety, "agreement", &format!("slot {seed}"));
            }
            line.record.milestones = BTreeMap::new();
            let faults = faults.iter().map(|kind| ((*kind).to_owned(), 1));
            line.record.faults = faults.collect();
            line
        };
        let mut lines: Vec<ResultLine> = (0..5)
            .map(|seed| run(seed, true, &["kill", "lose"]))
            .collect();
        lines.extend((5..13).map(|seed| run(seed, false, &["lose", "pause"])));
        lines.push(run(13, false, &["kill", "lose"]));
        let [few] = &preceded(&lines)[..] else {
            panic!("one failure");
        };
        assert_eq!(few.sentences(), [""; 0], "nine passing runs are too few");
        lines.push(run(14, false, &["kill", "lose"]));
        lines.push({
            let mut other = run(15, false, &[]);
            other.record.scenario = "safety/y".to_owned();
            other
        });
        let [one] = &preceded(&lines)[..] else {
            panic!("one failure");
        };
        assert_eq!(
            (one.runs, one.seeds, one.scenarios, one.without_fault),
            (5, 5, 1, 0)
        );
        assert_eq!(
            one.sentences(),
            [
                "Present in every failing run: kill (2 of 10 passing runs, 20 %).",
                "Absent from every failing run: pause (8 of 10 passing runs, 80 %)."
            ],
            "`lose` occurs in every run, so it is not listed"
        );
        lines.push(run(16, true, &[]));
        let [one] = &preceded(&lines)[..] else {
            panic!("one failure");
        };
        assert_eq!(
            one.sentences()[0],
            "No fault took effect in 1 of 6 failing runs."
        );
        assert!(one.in_all.is_empty());
    }
}
