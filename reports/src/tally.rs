//! Adds runs up, in seed order, one line at a time. It keeps totals and the first run of each
//! failure, so a sweep of any length fits.
//!
//! The same lines in the same order give the same summary, whoever ran them: shards are merged by
//! tallying their lines again.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::Xxh3;

use crate::counts::entry;
use crate::coverage::Reached;
use crate::fault_entry::FaultEntry;
use crate::fingerprint::fingerprint;
use crate::interval::upper95;
use crate::known::Known;
use crate::line::ResultLine;
use crate::pace::Pace;
use crate::record::{Costs, Deliveries, Operations, RunRecord, Verdict};
use crate::summary::{
    CHECKS_IN, Checked, Clean, Cost, Demand, Determinism, FLOOR_RUNS, FORMAT, Failure,
    ScenarioTotals, Summary, Vacuity, Verdicts, WithoutFailure,
};
use crate::waits::Collected;

/// The check of a scenario whose expected failure did not come often enough.
pub const EXPECTED_FAILURE: &str = "expected-failure";

/// How a run ends with which nothing is wrong.
const WELL: [Verdict; 2] = [Verdict::Pass, Verdict::Excused];

/// How a run ends of which nobody knows whether it would have passed: it lowers no risk.
const UNJUDGED: [Verdict; 3] = [Verdict::Inconclusive, Verdict::Vacuous, Verdict::Excused];

/// So many failures must be expected, in fewer than [`FLOOR_RUNS`] runs, before their absence says
/// something.
const EXPECTED_ENOUGH: u128 = 20;

/// Totals of the runs so far.
#[derive(Default)]
pub struct Tally {
    runs: u64,
    verdicts: Verdicts,
    failures: Vec<Failure>,
    known: Vec<Known>,
    undecided: Vec<Failure>,
    first_runs: BTreeMap<String, ResultLine>,
    virtual_seconds: f64,
    messages_delivered: u64,
    events: u64,
    client_operations: u64,
    costs: Costs,
    pace: Pace,
    audits: u64,
    accounted_bytes_max: u64,
    determinism: Determinism,
    digest: Xxh3,
    scenarios: BTreeMap<String, ScenarioTotals>,
    /// By scenario.
    missed: BTreeMap<String, Missed>,
    /// By scenario, first answers and later ones.
    waits: BTreeMap<String, [Collected; 2]>,
    reached: Reached,
    /// By scenario.
    judged: BTreeMap<String, Judged>,
    by_strategy: BTreeMap<String, Judged>,
    /// Failed runs of which nobody knows the strategy.
    astray: u64,
}

/// Runs of one sort that came to a verdict.
#[derive(Clone, Copy, Default)]
struct Judged {
    runs: u64,
    failed: u64,
}

impl Judged {
    /// What they say together, if none failed and they are enough.
    fn clean(self) -> Option<Clean> {
        (self.failed == 0 && self.runs >= FLOOR_RUNS).then(|| Clean {
            runs: self.runs,
            residual_risk: upper95(0, self.runs),
        })
    }
}

/// Runs that were well, without the failure that their scenario expects.
struct Missed {
    /// The first one's.
    seed: u64,
    /// How they ended.
    verdicts: Verdicts,
}

impl Tally {
    /// Nothing yet.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Nothing yet, and these failures will not count. That a run came out in two ways counts always.
    #[must_use]
    pub fn knowing(known: &[Known]) -> Self {
        let fresh = known
            .iter()
            .cloned()
            .map(|known| Known { runs: 0, ..known });
        Self {
            known: fresh.collect(),
            ..Self::default()
        }
    }

    /// Adds a run. True when it stands for a failure from now on: the first of its kind, or the first of these that is
    /// not known.
    pub fn add(&mut self, line: &ResultLine) -> bool {
        let record = &line.record;
        self.runs += 1;
        *self.verdicts.of_mut(record.verdict) += 1;
        self.virtual_seconds += record.virtual_seconds;
        self.messages_delivered += record.messages_delivered;
        self.events += record.events;
        self.client_operations += record.client_operations;
        if let Some(service) = &record.service {
            self.costs.add(&service.costs);
            self.pace.add(service);
        }
        self.audits += record.audits;
        self.accounted_bytes_max = self.accounted_bytes_max.max(record.accounted_bytes);
        let mismatched = line.otherwise || record.verdict == Verdict::Nondeterministic;
        self.determinism.checked += u64::from(line.twice || line.otherwise);
        self.determinism.mismatched += u64::from(mismatched);
        self.digest.update(record.digest.as_bytes());
        self.digest.update(b"\n");
        self.reached.add(record);
        self.add_to_scenario(line);
        self.add_to_judged(line);
        if record.verdict == Verdict::Inconclusive {
            count_failure(&mut self.undecided, record);
        }
        (record.verdict.is_failure() || record.verdict == Verdict::Nondeterministic)
            && self.add_failure(line)
    }

    /// Failing runs so far that count, unequal digests included.
    #[must_use]
    pub fn failed(&self) -> u64 {
        let known: u64 = self.known.iter().map(|known| known.runs).sum();
        self.verdicts.failed() + self.verdicts.nondeterministic - known
    }

    /// Runs so far.
    #[must_use]
    pub const fn runs(&self) -> u64 {
        self.runs
    }

    /// The distinct failures so far, in the order of their first runs.
    #[must_use]
    pub fn failures(&self) -> &[Failure] {
        &self.failures
    }

    /// The first run of each failure, by fingerprint.
    #[must_use]
    pub const fn first_runs(&self) -> &BTreeMap<String, ResultLine> {
        &self.first_runs
    }

    /// Counts that the first run of this failure came out otherwise when it was made again. Its line
    /// as it was until now; none when that was known.
    pub fn came_otherwise(&mut self, fingerprint: &str) -> Option<ResultLine> {
        let first = self.first_runs.get_mut(fingerprint)?;
        let was = (!first.otherwise).then(|| first.clone())?;
        first.otherwise = true;
        self.determinism.checked += u64::from(!was.twice);
        self.determinism.mismatched += 1;
        Some(was)
    }

    fn add_to_scenario(&mut self, line: &ResultLine) {
        let record = &line.record;
        if !self.scenarios.contains_key(&record.scenario) {
            self.scenarios
                .insert(record.scenario.clone(), ScenarioTotals::default());
        }
        let totals = self
            .scenarios
            .get_mut(&record.scenario)
            .expect("just inserted");
        totals.runs += 1;
        totals.failed += u64::from(record.verdict.is_failure());
        if !WELL.contains(&record.verdict) {
            let (check, message) = said(record);
            *totals
                .failures
                .entry(fingerprint(check, message))
                .or_default() += 1;
        }
        if let Some(came) = line.expected {
            *totals.expected.get_or_insert(0) += u64::from(came);
            if !came && WELL.contains(&record.verdict) {
                let first = || Missed {
                    seed: record.seed,
                    verdicts: Verdicts::default(),
                };
                let missed = self.missed.entry(record.scenario.clone());
                *missed.or_insert_with(first).verdicts.of_mut(record.verdict) += 1;
            }
        }
        for kind in &line.planned {
            *entry(&mut totals.planned, kind) += 1;
        }
        for (kind, times) in &record.faults {
            *entry(&mut totals.faults, kind) += times;
        }
        for (name, times) in &record.milestones {
            *entry(&mut totals.milestones, name) += u64::from(*times > 0);
        }
        let [first, later] = entry(&mut self.waits, &record.scenario);
        first.add(&record.first_answers);
        later.add(&record.later_answers);
        // A run that failed was cut short.
        let judged_whole = record.verdict == Verdict::Pass && line.expected != Some(true);
        for (name, times) in &record.checks {
            entry(&mut totals.checks, name).add(&Checked {
                judged: u64::from(judged_whole),
                compared: u64::from(judged_whole && *times > 0),
                times: *times,
            });
        }
        for (kind, by_role) in &record.deliveries {
            entry(&mut totals.deliveries, kind).add(by_role);
        }
        for (kind, operations) in &record.operations {
            entry(&mut totals.operations, kind).add(operations);
            *entry(&mut totals.operated, kind) += u64::from(operations.sent > 0);
        }
    }

    /// Where a failure is expected, a run that is well says nothing of how rare others are.
    fn add_to_judged(&mut self, line: &ResultLine) {
        let verdict = line.record.verdict;
        let is_well = WELL.contains(&verdict);
        if UNJUDGED.contains(&verdict) || is_well && line.expected.is_some() {
            return;
        }
        let add = |judged: &mut Judged| {
            judged.runs += 1;
            judged.failed += u64::from(!is_well);
        };
        add(entry(&mut self.judged, &line.record.scenario));
        match &line.strategy {
            Some(strategy) => add(entry(&mut self.by_strategy, strategy)),
            None => self.astray += u64::from(!is_well),
        }
    }

    fn add_failure(&mut self, line: &ResultLine) -> bool {
        let record = &line.record;
        let new = failure_of(record);
        if let Some(known) = self.known.iter_mut().find(|known| {
            known.is(&new.fingerprint, &new.class, &record.scenario)
                && record.verdict != Verdict::Nondeterministic
        }) {
            known.runs += 1;
        }
        let failure = count_failure(&mut self.failures, record);
        let is_known = |scenario| new.is_among(&self.known, scenario);
        let is_first =
            failure.count == 1 || is_known(&failure.scenario) && !is_known(&record.scenario);
        if is_first {
            self.first_runs
                .insert(new.fingerprint.clone(), line.clone());
            *failure = Failure {
                count: failure.count,
                ..new
            };
        }
        is_first
    }

    /// The summary. `demands` says what each scenario asks of its runs together; scenarios that are
    /// not in it ask for nothing.
    #[must_use]
    pub fn finish(
        &self,
        demands: &BTreeMap<String, Demand>,
        cost: Cost,
        interrupted: bool,
    ) -> Summary {
        let mut verdicts = self.verdicts;
        let mut failures = self.failures.clone();
        let mut known = self.known.clone();
        let mut scenarios = self.scenarios.clone();
        let mut astray = self.astray;
        for (missed, failure) in self.expected_too_seldom(demands) {
            astray += failure.count;
            for well in WELL {
                *verdicts.of_mut(well) -= missed.verdicts.of(well);
            }
            verdicts.expectation += failure.count;
            let totals = entry(&mut scenarios, &failure.scenario);
            totals.failed += failure.count;
            *entry(&mut totals.failures, &failure.fingerprint) += failure.count;
            let is_it = |known: &&mut Known| {
                known.is(&failure.fingerprint, &failure.class, &failure.scenario)
            };
            if let Some(known) = known.iter_mut().find(is_it) {
                known.runs += failure.count;
            }
            let alike = |other: &&mut Failure| other.fingerprint == failure.fingerprint;
            match failures.iter_mut().find(alike) {
                Some(other) => other.count += failure.count,
                None => failures.push(failure),
            }
        }
        let mut faults = BTreeMap::new();
        let mut milestones = BTreeMap::new();
        let mut checks: BTreeMap<String, Checked> = BTreeMap::new();
        let mut deliveries: BTreeMap<String, Deliveries> = BTreeMap::new();
        let mut operations: BTreeMap<String, Operations> = BTreeMap::new();
        for totals in self.scenarios.values() {
            for (name, checked) in &totals.checks {
                entry(&mut checks, name).add(checked);
            }
            for (kind, by_role) in &totals.deliveries {
                entry(&mut deliveries, kind).add(by_role);
            }
            for (kind, some) in &totals.operations {
                entry(&mut operations, kind).add(some);
            }
            for (kind, times) in totals
                .faults
                .iter()
                .filter(|(key, _)| !FaultEntry::is_key(key))
            {
                *entry(&mut faults, kind) += times;
            }
            for (name, runs) in &totals.milestones {
                *entry(&mut milestones, name) += runs;
            }
        }
        for (name, totals) in &mut scenarios {
            for milestone in demands.get(name).iter().flat_map(|it| &it.milestones) {
                totals.milestones.entry(milestone.clone()).or_insert(0);
            }
        }
        let [mut first, mut later] = <[Collected; 2]>::default();
        for (name, waits) in &self.waits {
            first.join(&waits[0]);
            later.join(&waits[1]);
            let totals = entry(&mut scenarios, name);
            (totals.first_answers, totals.later_answers) = (waits[0].waits(), waits[1].waits());
        }
        let passed: u64 = self.judged.values().map(|of| of.runs - of.failed).sum();
        let failed = verdicts.failed() + verdicts.nondeterministic;
        Summary {
            format: FORMAT,
            runs: self.runs,
            verdicts,
            failures,
            known,
            undecided: self.undecided.clone(),
            vacuous: self.vacuities(demands),
            unjudged: BTreeMap::new(),
            cpu_seconds: cost.cpu_seconds,
            wall_seconds: cost.wall_seconds,
            cpu_seconds_by_scenario: cost.by_scenario,
            virtual_seconds: self.virtual_seconds,
            messages_delivered: self.messages_delivered,
            events: self.events,
            client_operations: self.client_operations,
            operations,
            costs: self.costs,
            pace: self.pace,
            audits: self.audits,
            peak_rss_bytes: cost.peak_rss_bytes,
            accounted_bytes_max: self.accounted_bytes_max,
            residual_risk: upper95(failed, failed + passed),
            without_failure: WithoutFailure {
                scenarios: clean(&self.judged),
                strategies: if astray == 0 {
                    clean(&self.by_strategy)
                } else {
                    BTreeMap::new()
                },
            },
            faults,
            milestones,
            checks,
            deliveries,
            coverage: self.reached.coverage(),
            determinism: self.determinism,
            digest: format!("{:016x}", self.digest.digest()),
            first_answers: first.waits(),
            later_answers: later.waits(),
            scenarios,
            interrupted,
        }
    }

    /// Where an expected failure may stay away from a run, and stayed away from too many: the runs
    /// without it, and how that is told. (Where every run must show it, the run itself fails.)
    fn expected_too_seldom<'a>(
        &'a self,
        demands: &'a BTreeMap<String, Demand>,
    ) -> impl Iterator<Item = (&'a Missed, Failure)> {
        demands.iter().filter_map(|(scenario, demand)| {
            let check = demand.expect_failure.as_deref()?;
            let totals = self.scenarios.get(scenario)?;
            let missed = self.missed.get(scenario)?;
            let came = totals.expected.unwrap_or(0);
            let enough = u128::from(came) * 1_000_000
                >= u128::from(totals.runs) * u128::from(demand.at_least_ppm)
                && came > 0;
            let judged = totals.runs >= FLOOR_RUNS
                || u128::from(totals.runs) * u128::from(demand.at_least_ppm)
                    >= EXPECTED_ENOUGH * 1_000_000;
            if enough || demand.at_least_ppm >= 1_000_000 || !judged {
                return None;
            }
            let message = format!(
                "`{check}` was to fail in at least {} of a million runs of {scenario}, and did in \
                 {came} of {}",
                demand.at_least_ppm, totals.runs
            );
            let failure = Failure {
                fingerprint: fingerprint(EXPECTED_FAILURE, scenario),
                class: Verdict::Expectation.name().to_owned(),
                check: EXPECTED_FAILURE.to_owned(),
                message,
                scenario: scenario.clone(),
                seed: missed.seed,
                count: WELL.map(|well| missed.verdicts.of(well)).iter().sum(),
                repro: None,
            };
            Some((missed, failure))
        })
    }

    /// What never happened in enough runs that asked for it: scenario by scenario, and over all of
    /// them.
    fn vacuities(&self, demands: &BTreeMap<String, Demand>) -> Vec<Vacuity> {
        let mut found = Vec::new();
        let mut all: BTreeMap<(&str, &str), (u64, u64)> = BTreeMap::new();
        for (scenario, totals) in &self.scenarios {
            let faults = totals
                .planned
                .iter()
                .map(|(kind, runs)| ("fault", kind, *runs, totals.faults.get(kind)));
            let asked = demands
                .get(scenario)
                .map(|demand| demand.milestones.as_slice())
                .unwrap_or_default();
            let milestones = asked
                .iter()
                .map(|name| ("milestone", name, totals.runs, totals.milestones.get(name)));
            let checks = totals
                .checks
                .iter()
                .map(|(name, checked)| ("check", name, checked.judged, Some(&checked.compared)));
            let operations = totals.operated.iter().map(|(kind, runs)| {
                let answered = totals.operations.get(kind).map(|some| &some.answered);
                ("operation", kind, *runs, answered)
            });
            let demanded = faults.chain(milestones).chain(checks).chain(operations);
            for (what, name, runs, came) in demanded {
                let came = came.copied().unwrap_or(0);
                // The key of a step or nemesis fault has a meaning only within its scenario.
                if !FaultEntry::is_key(name) {
                    let sum = all.entry((what, name)).or_default();
                    sum.0 += runs;
                    sum.1 += came;
                }
                if is_below_floor(what, runs, came) {
                    found.push(Vacuity {
                        what: what.to_owned(),
                        name: name.clone(),
                        scenario: Some(scenario.clone()),
                        runs,
                    });
                }
            }
        }
        let everywhere = all
            .into_iter()
            .filter(|((what, _), (runs, came))| is_below_floor(what, *runs, *came));
        for ((what, name), (runs, _)) in everywhere {
            if !found
                .iter()
                .any(|known| known.what == what && known.name == name)
            {
                found.push(Vacuity {
                    what: what.to_owned(),
                    name: name.to_owned(),
                    scenario: None,
                    runs,
                });
            }
        }
        found
    }
}

/// Those of them that say something.
fn clean(sorts: &BTreeMap<String, Judged>) -> BTreeMap<String, Clean> {
    let clean = |(name, judged): (&String, &Judged)| Some((name.clone(), judged.clean()?));
    sorts.iter().filter_map(clean).collect()
}

/// Counts a run to those that failed like it.
fn count_failure<'f>(failures: &'f mut Vec<Failure>, record: &RunRecord) -> &'f mut Failure {
    let new = failure_of(record);
    let alike = |failure: &Failure| failure.fingerprint == new.fingerprint;
    let at = failures.iter().position(alike).unwrap_or_else(|| {
        failures.push(new);
        failures.len() - 1
    });
    failures[at].count += 1;
    &mut failures[at]
}

/// The failure that this run stands for, before any run is counted.
#[must_use]
pub fn failure_of(record: &RunRecord) -> Failure {
    let (check, message) = said(record);
    Failure {
        fingerprint: fingerprint(check, message),
        class: record.verdict.name().to_owned(),
        check: check.to_owned(),
        message: message.to_owned(),
        scenario: record.scenario.clone(),
        seed: record.seed,
        count: 0,
        repro: None,
    }
}

/// The check that ended this run, and what it said.
#[must_use]
pub fn said(record: &RunRecord) -> (&str, &str) {
    (
        record.check.as_deref().unwrap_or(record.verdict.name()),
        record.message.as_deref().unwrap_or_default(),
    )
}

/// Whether a thing came too seldom in enough runs. A fault, a milestone or an answer has to come
/// at all, a check has to compare something in one run of [`CHECKS_IN`].
fn is_below_floor(what: &str, runs: u64, came: u64) -> bool {
    let floor = if what == "check" { runs / CHECKS_IN } else { 0 };
    runs >= FLOOR_RUNS && came <= floor
}

#[cfg(test)]
mod tests;
