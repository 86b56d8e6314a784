//! Compares the same runs on two systems under test or two builds: how many runs differ for
//! clients, and the latency and cost on each side.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

use serde::Serialize;

use crate::aliases::{CHECKS, run_name};
use crate::latency::LatencyHistogram;
use crate::record::{Costs, RunRecord, ServiceMetrics, Verdict};
use crate::table::{count, grouped, rounded};

/// A run whose verdict or client-visible results differ between the two sides.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct DivergentRun {
    /// The scenario.
    pub scenario: String,
    /// The seed.
    pub seed: u64,
    /// The outcome on each side: the verdict and any failed check.
    pub ended: [String; 2],
    /// The size of the difference. It is infinite if the verdicts differ.
    #[serde(skip)]
    distance: f64,
}

/// The totals of one side. Times are microseconds of simulated time.
#[derive(Clone, PartialEq, Debug, Default, Serialize)]
pub struct ComparisonSide {
    /// The name of the system under test or build.
    pub name: String,
    /// The number of runs that passed.
    pub passed: u64,
    /// The number of answered operations.
    pub answered: u64,
    /// The median, over runs, of a run's median latency.
    pub wait_p50: u64,
    /// The median, over runs, of a run's 99th percentile latency.
    pub wait_p99: u64,
    /// The median, over runs, of a run's longest outage (clients wait and none gets a reply).
    pub silence_p50: u64,
    /// The 99th percentile, over runs, of a run's longest outage.
    pub silence_p99: u64,
    /// The median latency of each client's first write after the heal.
    pub recovery_p50: u64,
    /// The 99th percentile latency of each client's first write after the heal.
    pub recovery_p99: u64,
    /// The messages between replicas per answered operation.
    pub messages: f64,
    /// The bytes sent between replicas per answered operation.
    pub bytes: f64,
    /// The fsyncs per answered operation.
    pub syncs: f64,
}

/// A comparison of two sides, whose runs are paired by scenario and seed.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Comparison {
    /// The number of runs that exist on both sides.
    pub runs: u64,
    /// The number of runs that exist on one side only.
    pub unpaired: u64,
    /// The number of paired runs whose outcome or client-visible results differ.
    pub parted: u64,
    /// The number of paired runs whose outcome (verdict and failed check) differs.
    pub ended_otherwise: u64,
    /// The number of runs for each change of outcome, such as `pass -> safety (agreement)`.
    pub ends: BTreeMap<String, u64>,
    /// The totals of each side.
    pub sides: [ComparisonSide; 2],
    /// The runs that differ most, at most five.
    pub worst: Vec<DivergentRun>,
}

/// The maximum length of [`Comparison::worst`].
const WORST_MAX: usize = 5;

/// Pairs the runs of two sides as they arrive. It keeps only the runs that still lack their partner.
#[derive(Default)]
pub struct ComparisonTally {
    waiting: [BTreeMap<(u64, String), RunRecord>; 2],
    sums: [SideTotals; 2],
    pairs: u64,
    parted: u64,
    ends: BTreeMap<String, u64>,
    worst: Vec<DivergentRun>,
}

impl ComparisonTally {
    /// Adds a run of side 0 or 1. The runs may come in any order.
    pub fn add(&mut self, side: usize, record: RunRecord) {
        let key = (record.seed, record.scenario.clone());
        match self.waiting[1 - side].remove(&key) {
            Some(partner) if side == 0 => self.add_pair(&record, &partner),
            Some(partner) => self.add_pair(&partner, &record),
            None => {
                let compared = RunRecord {
                    check: record.check,
                    service: record.service,
                    first_answers: record.first_answers,
                    ..RunRecord::blank(&record.scenario, record.seed, record.verdict)
                };
                self.waiting[side].insert(key, compared);
            }
        }
    }

    fn add_pair(&mut self, one: &RunRecord, other: &RunRecord) {
        self.pairs += 1;
        self.sums[0].add(one);
        self.sums[1].add(other);
        let ended = [ended(one), ended(other)];
        let [answers, other_answers] =
            [one, other].map(|it| it.service.as_ref().map(|it| &it.answers));
        if ended[0] != ended[1] {
            *self.ends.entry(ended.join(" -> ")).or_default() += 1;
        } else if answers == other_answers {
            return;
        }
        self.parted += 1;
        self.worst.push(DivergentRun {
            scenario: one.scenario.clone(),
            seed: one.seed,
            distance: distance(one, other),
            ended,
        });
        // The sort is stable, so ties keep the order in which they were paired.
        self.worst
            .sort_by(|one, other| other.distance.total_cmp(&one.distance));
        self.worst.truncate(WORST_MAX);
    }

    /// Returns the comparison of the sides with these names.
    pub fn finish(self, names: [&str; 2]) -> Comparison {
        Comparison {
            runs: self.pairs,
            unpaired: self.waiting.iter().map(|runs| runs.len() as u64).sum(),
            parted: self.parted,
            ended_otherwise: self.ends.values().sum(),
            ends: self.ends,
            sides: [0, 1].map(|side| self.sums[side].side(names[side])),
            worst: self.worst,
        }
    }
}

/// Returns text from [`ended`] with the standard name of each check.
fn shown(text: &str) -> String {
    let pieces = text.split_inclusive(['(', ')']);
    let shown = |piece: &str| match piece.strip_suffix(')') {
        Some(check) => format!("{})", CHECKS.shown(check)),
        None => piece.to_owned(),
    };
    pieces.map(shown).collect()
}

/// Formats a run's verdict and any failed check.
fn ended(record: &RunRecord) -> String {
    let verdict = record.verdict.name();
    match &record.check {
        Some(check) => format!("{verdict} ({})", CHECKS.shown(check)),
        None => verdict.to_owned(),
    }
}

/// Measures how much two runs differ for clients: the larger of the ratio of their answered
/// operations and the ratio of their longest outages.
fn distance(one: &RunRecord, other: &RunRecord) -> f64 {
    if one.verdict != other.verdict {
        return f64::INFINITY;
    }
    let none = ServiceMetrics::default();
    let of = |record: &RunRecord| {
        let service = record.service.as_ref().unwrap_or(&none);
        [service.costs.answered, service.longest_silence].map(|it| (it + 1) as f64)
    };
    let ratios = of(one)
        .into_iter()
        .zip(of(other))
        .map(|(a, b)| (a / b).max(b / a));
    ratios.fold(1.0, f64::max)
}

#[derive(Default)]
struct SideTotals {
    passed: u64,
    costs: Costs,
    medians: LatencyHistogram,
    tails: LatencyHistogram,
    silences: LatencyHistogram,
    recoveries: LatencyHistogram,
}

impl SideTotals {
    fn add(&mut self, record: &RunRecord) {
        self.passed += u64::from(record.verdict == Verdict::Pass);
        self.recoveries.add(&record.first_answers);
        let Some(service) = &record.service else {
            return;
        };
        self.costs.add(&service.costs);
        self.medians.add(&[service.wait_p50]);
        self.tails.add(&[service.wait_p99]);
        self.silences.add(&[service.longest_silence]);
    }

    fn side(&self, name: &str) -> ComparisonSide {
        let [messages, bytes, syncs] = self.costs.per_operation();
        let [medians, tails, silences, recoveries] =
            [&self.medians, &self.tails, &self.silences, &self.recoveries]
                .map(LatencyHistogram::percentiles);
        ComparisonSide {
            name: name.to_owned(),
            passed: self.passed,
            answered: self.costs.answered,
            wait_p50: medians.p50,
            wait_p99: tails.p50,
            silence_p50: silences.p50,
            silence_p99: silences.p99,
            recovery_p50: recoveries.p50,
            recovery_p99: recoveries.p99,
            messages,
            bytes,
            syncs,
        }
    }
}

impl Display for Comparison {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let [one, other] = &self.sides;
        writeln!(f, "A is {}, B is {}", one.name, other.name)?;
        let share = self.parted as f64 / self.runs.max(1) as f64 * 1e6;
        writeln!(
            f,
            "client-visible results differ in {} of {} ({} per million); the outcome differs in {}",
            grouped(self.parted),
            count(self.runs, "run"),
            rounded(share),
            grouped(self.ended_otherwise)
        )?;
        if self.unpaired > 0 {
            writeln!(
                f,
                "{} on one side only, not compared",
                count(self.unpaired, "run")
            )?;
        }
        for (ends, times) in &self.ends {
            writeln!(f, "  {} {}", grouped(*times), shown(ends))?;
        }
        let width = 44;
        writeln!(f, "\n{:width$} {:>12} {:>12} {:>8}", "", "A", "B", "B / A")?;
        let millis = |micros: u64| micros as f64 / 1000.0;
        for (name, a, b) in [
            ("runs that pass", one.passed as f64, other.passed as f64),
            (
                "operations answered",
                one.answered as f64,
                other.answered as f64,
            ),
            (
                "p50 latency of the median run (ms)",
                millis(one.wait_p50),
                millis(other.wait_p50),
            ),
            (
                "p99 latency of the median run (ms)",
                millis(one.wait_p99),
                millis(other.wait_p99),
            ),
            (
                "longest outage of a run, p50 (ms)",
                millis(one.silence_p50),
                millis(other.silence_p50),
            ),
            (
                "longest outage of a run, p99 (ms)",
                millis(one.silence_p99),
                millis(other.silence_p99),
            ),
            (
                "first write after the heal, p50 (ms)",
                millis(one.recovery_p50),
                millis(other.recovery_p50),
            ),
            (
                "first write after the heal, p99 (ms)",
                millis(one.recovery_p99),
                millis(other.recovery_p99),
            ),
            (
                "messages between replicas per operation",
                one.messages,
                other.messages,
            ),
            (
                "bytes between replicas per operation",
                one.bytes,
                other.bytes,
            ),
            ("fsyncs per operation", one.syncs, other.syncs),
        ] {
            let ratio = if a == b { 1.0 } else { b / a };
            writeln!(
                f,
                "{name:width$} {:>12} {:>12} {:>8}",
                rounded(a),
                rounded(b),
                rounded(ratio)
            )?;
        }
        if !self.worst.is_empty() {
            writeln!(f, "\nLargest differences:")?;
        }
        for DivergentRun {
            scenario,
            seed,
            ended,
            ..
        } in &self.worst
        {
            let [a, b] = ended.each_ref().map(|it| shown(it));
            let how = if a == b {
                format!("{a}, with different results")
            } else {
                format!("{a} -> {b}")
            };
            writeln!(f, "  {}: {how}", run_name(scenario, *seed))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::assert_contains;

    fn run(seed: u64, verdict: Verdict, answers: &str, answered: u64) -> RunRecord {
        let mut record = RunRecord::blank("a/b", seed, verdict);
        record.first_answers = vec![1000 * answered];
        record.service = Some(ServiceMetrics {
            answers: answers.to_owned(),
            wait_p50: 10 * answered,
            costs: Costs {
                answered,
                messages: 6 * answered,
                ..Costs::default()
            },
            ..ServiceMetrics::default()
        });
        record
    }

    fn compare(sides: [&[RunRecord]; 2]) -> Comparison {
        let mut tally = ComparisonTally::default();
        for side in [1, 0] {
            sides[side]
                .iter()
                .for_each(|run| tally.add(side, run.clone()));
        }
        tally.finish(["a", "b"])
    }

    #[test]
    fn equal_sides_have_no_differences() {
        let runs = [1, 2].map(|seed| run(seed, Verdict::Pass, "x", 10));
        let difference = compare([&runs, &runs]);
        assert_eq!(
            (difference.runs, difference.parted, difference.unpaired),
            (2, 0, 0)
        );
        assert_eq!(difference.worst, []);
        assert!((difference.sides[0].messages - 6.0).abs() < 1e-9);
        let text = difference.to_string();
        assert_contains(&text, "differ in 0 of 2 runs (0 per million);");
    }

    #[test]
    fn different_verdict_ranks_first_in_any_order_of_runs() {
        let one = [1, 2, 3, 4].map(|seed| run(seed, Verdict::Pass, "x", 10));
        let mut other = [
            run(3, Verdict::Pass, "y", 1000),
            run(9, Verdict::Pass, "x", 10),
            run(2, Verdict::Safety, "x", 10),
            run(1, Verdict::Pass, "x", 10),
        ];
        other[2].check = Some("agreement".to_owned());
        let difference = compare([&one, &other]);
        assert_eq!(
            (difference.runs, difference.parted, difference.unpaired),
            (3, 2, 2)
        );
        assert_eq!(difference.ended_otherwise, 1);
        let worst: Vec<u64> = difference.worst.iter().map(|parted| parted.seed).collect();
        assert_eq!(worst, [2, 3]);
        let text = difference.to_string();
        assert_contains(&text, " in 2 of 3 runs (666,667 per million);");
        assert_contains(&text, "  1 pass -> safety (agreement)\n");
        assert_contains(&text, "a/b seed 3: pass, with different results");
        assert_contains(&text, "2 runs on one side only");
    }
}
