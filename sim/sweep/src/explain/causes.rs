//! Finds the entries of a plan that a failure needs.
//!
//! Each fault, step and override is removed in turn. The plan is run without the entry, first with
//! the original random decisions and then, if that passes, with new ones.

use serde::Serialize;
use synod_reports::interval::{SIGNIFICANCE, fisher};
use synod_reports::record::RunRecord;
use synod_scenario::plan::Plan;

use crate::explain::checkpoints::{RERUNS, branched, first_branch_point};
use crate::shrink::edits::fully_healed;
use crate::shrink::repro_file::ReproFile;
use crate::shrink::trial_runner::TrialRunner;

/// The outcome of several re-runs of a plan with new random decisions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct RerunCounts {
    /// The number of re-runs that failed.
    pub failed: u64,
    /// The number of re-runs.
    pub futures: u64,
}

impl RerunCounts {
    /// Returns whether these re-runs fail significantly more often than the `other` ones.
    fn exceeds(self, other: Self) -> bool {
        fisher((self.failed, self.futures), (other.failed, other.futures)) <= SIGNIFICANCE
    }
}

/// An entry of the plan (a fault, step or override), and the effect of removing it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct EntryEffect {
    /// The entry's TOML, on one line.
    pub what: String,
    /// Whether the run fails any check without the entry. `None` if the budget ran out, or the plan is
    /// invalid without the entry.
    pub fails_without: Option<bool>,
    /// The check that fails without the entry, if that is a different failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fails_instead: Option<String>,
    /// Whether only the step's delay is needed: the run fails if the step merely waits, but not if the
    /// step is removed.
    pub needs_its_time: bool,
    /// The re-runs without the entry. `None` if the run fails without it or the budget ran out.
    pub futures: Option<RerunCounts>,
    /// Whether significantly fewer re-runs fail without the entry than with it. One passing run may be chance.
    pub is_needed: bool,
    /// The plan without the entry, if that plan is valid.
    #[serde(skip)]
    pub without: Option<Plan>,
}

impl EntryEffect {
    /// Creates an entry that has not been tested yet.
    const fn new(what: String, without: Option<Plan>) -> Self {
        Self {
            what,
            fails_without: None,
            fails_instead: None,
            needs_its_time: false,
            futures: None,
            is_needed: false,
            without,
        }
    }
}

/// Tests every entry of `plan`, and returns the results with the needed entries first. `baseline` has the
/// re-runs of the whole plan.
pub fn test_entries(
    case: &mut TrialRunner<'_>,
    plan: &Plan,
    record: &RunRecord,
    baseline: Option<RerunCounts>,
) -> Vec<EntryEffect> {
    let brief = case.repro_writer.minimal_file(plan);
    let mut causes: Vec<EntryEffect> = brief
        .blocks()
        .into_iter()
        .map(|block| {
            let less = brief.with_block_disabled(&block);
            EntryEffect::new(
                on_one_line(&brief.lists[block]),
                case.repro_writer.read(&less.text()),
            )
        })
        .collect();
    if let Some(left_out) = case.unhealed_replicas(plan, record) {
        let whole = fully_healed(plan);
        causes.push(EntryEffect::new(format!("heal: {left_out}"), Some(whole)));
    }
    let plans: Vec<Plan> = causes
        .iter()
        .filter_map(|one| one.without.clone())
        .collect();
    let mut trials = case.trials(&plans).into_iter();
    for cause in causes.iter_mut().filter(|cause| cause.without.is_some()) {
        let Some(trial) = trials.next().flatten() else {
            continue;
        };
        let fails = trial.failure.is_some();
        let is_other = fails && !trial.meets(&case.goal);
        cause.fails_without = Some(fails);
        cause.fails_instead = trial.record.check.filter(|_| is_other);
    }
    find_needed_delays(case, &brief, &mut causes);
    for cause in &mut causes {
        if let (Some(false), Some(without)) = (cause.fails_without, &cause.without) {
            cause.futures = failure_rate(case, without);
            cause.is_needed = baseline
                .zip(cause.futures)
                .is_some_and(|(with, without)| with.exceeds(without));
        }
    }
    causes.sort_by_key(|cause| match cause.fails_without {
        _ if cause.is_needed => 0,
        Some(false) => 1,
        Some(true) if cause.needs_its_time || cause.fails_instead.is_some() => 2,
        None => 3,
        Some(true) => 4,
    });
    causes
}

/// Sets `needs_its_time` for the steps whose action is not needed. The first elements of `causes`
/// correspond to the blocks of `brief`.
fn find_needed_delays(case: &mut TrialRunner<'_>, brief: &ReproFile, causes: &mut [EntryEffect]) {
    let blocks = brief.blocks();
    let idle = blocks
        .iter()
        .zip(causes)
        .filter(|(_, cause)| cause.fails_without == Some(true) && cause.fails_instead.is_none());
    let steps = idle.filter_map(|(block, cause)| {
        let gone = case.repro_writer.read(&brief.without_block(block).text())?;
        (cause.without.as_ref() != Some(&gone)).then_some((cause, gone))
    });
    let (steps, plans): (Vec<&mut EntryEffect>, Vec<Plan>) = steps.unzip();
    for (step, trial) in steps.into_iter().zip(case.trials(&plans)) {
        step.needs_its_time = trial.is_some_and(|trial| !trial.meets(&case.goal));
    }
}

/// Re-runs `plan` from its start with new random decisions. Returns `None` if the budget runs out.
pub fn failure_rate(case: &mut TrialRunner<'_>, plan: &Plan) -> Option<RerunCounts> {
    let first = first_branch_point(plan);
    let plans: Vec<Plan> = (1..=RERUNS)
        .map(|salt| branched(plan, first, salt))
        .collect();
    let mut failed = 0;
    for trial in case.trials(&plans) {
        failed += u64::from(trial?.failure.is_some());
    }
    Some(RerunCounts {
        failed,
        futures: RERUNS,
    })
}

/// Joins the lines of a block, as in `step: at = "1s", kill = { ... }`.
fn on_one_line(lines: &[String]) -> String {
    let (heads, entries): (Vec<&String>, Vec<&String>) = lines
        .iter()
        .filter(|line| !line.is_empty())
        .partition(|line| line.starts_with("[["));
    let head = heads
        .first()
        .map_or("", |head| head.trim_matches(['[', ']']));
    let entries: Vec<&str> = entries.into_iter().map(String::as_str).collect();
    format!("{head}: {}", entries.join(", "))
}

#[cfg(test)]
mod tests {
    use synod_builtin::paxos::Synod;

    use super::*;
    use synod_core::known_names::names;
    use synod_core::run::{RunSpec, run};
    use synod_scenario::form::Repro;
    use synod_scenario::load::parse;
    use synod_scenario::plan::draw::draw;

    /// Both expectations fail: there is a leader after two seconds, and no replica halts.
    const LATE: &str = r#"
format = 1
title = "Expectations that cannot be met"
why = "A step may matter only for its delay."
[workload]
operations = 10
[[step]]
after = "2s"
hold = "100ms"
slow-disk = { replicas = "r1", by = "1ms" }
[[step]]
expect = { no-leader = "any", for = "10ms" }
[[step]]
expect = { halted = "r1", within = "10ms" }
[heal]
at = "4s"
"#;

    #[test]
    fn needed_delay_and_masked_failure_are_reported() {
        let scenario = parse("late", LATE, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
        let plan = draw(&scenario, 1).without_lines();
        let spec = RunSpec::new(&Synod, plan.clone());
        let record = run(&spec).record;
        let repro = Repro {
            scenario: "late".to_owned(),
            seed: 1,
            ..Repro::default()
        };
        let mut case = TrialRunner::of(spec, repro, u64::MAX);
        let found = test_entries(&mut case, &plan, &record, None);
        let of = |what: &str| {
            let cause = found.iter().find(|cause| cause.what.contains(what));
            let cause = cause.expect(what);
            let instead = cause.fails_instead.as_deref();
            (cause.fails_without, instead, cause.needs_its_time)
        };
        assert_eq!(of("slow-disk"), (Some(true), None, true));
        assert_eq!(of("no-leader"), (Some(true), Some("expectation"), false));
        assert_eq!(of("halted"), (Some(true), None, false));
    }

    #[test]
    fn only_a_significant_difference_makes_an_entry_needed() {
        let of = |failed| RerunCounts {
            failed,
            futures: RERUNS,
        };
        for (with, without, is_needed) in [
            (7, 7, false),
            (7, 5, false),
            (3, 0, false),
            (5, 0, true),
            (20, 12, true),
        ] {
            assert_eq!(of(with).exceeds(of(without)), is_needed, "{with} {without}");
        }
    }

    #[test]
    fn block_is_formatted_on_one_line() {
        let lines = ["[[step]]", "at = \"1s\"", "kill = \"leader\"", ""].map(str::to_owned);
        assert_eq!(on_one_line(&lines), "step: at = \"1s\", kill = \"leader\"");
    }
}
