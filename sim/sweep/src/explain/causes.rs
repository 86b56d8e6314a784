//! What a failing run needs of its plan: each fault, step and single decision in turn is taken out,
//! first of the run as it was, then of many of its futures.

use serde::Serialize;
use synod_adapter::ids::Node;
use synod_reports::record::RunRecord;
use synod_scenario::plan::Plan;

use crate::explain::bake_in::{FUTURES, branched, first_moment};
use crate::shrink::brief::Brief;
use crate::shrink::case::Case;

/// How many of so many futures fail.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct Share {
    /// Those that fail.
    pub failed: u64,
    /// All.
    pub futures: u64,
}

/// A fault, a step or a single decision of the plan.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Cause {
    /// As the plan has it, in a line.
    pub what: String,
    /// Without it, the run as it was fails, in whatever way; none: not tried, the budget was spent, or
    /// it cannot be left out.
    pub fails_without: Option<bool>,
    /// The check that fails without it, where the failure is another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fails_instead: Option<String>,
    /// It fails though this step does nothing, and does not once the step is gone, with the time that it takes.
    pub needs_its_time: bool,
    /// Of other futures without it; none for what is not needed, and when the budget was spent.
    pub futures: Option<Share>,
    /// The plan without it.
    #[serde(skip)]
    pub without: Option<Plan>,
}

impl Cause {
    /// One of which nothing is known yet.
    const fn new(what: String, without: Option<Plan>) -> Self {
        Self {
            what,
            fails_without: None,
            fails_instead: None,
            needs_its_time: false,
            futures: None,
            without,
        }
    }
}

/// Everything that the plan does to the run, what is needed first.
pub fn causes(case: &mut Case<'_>, plan: &Plan, record: &RunRecord) -> Vec<Cause> {
    let brief = case.scribe.brief(plan);
    let mut causes: Vec<Cause> = brief
        .blocks()
        .into_iter()
        .map(|block| {
            let less = brief.with_idle(&block);
            Cause::new(
                in_a_line(&brief.lists[block]),
                case.scribe.read(&less.text()),
            )
        })
        .collect();
    if let Some(left_out) = case.left_out(plan, record) {
        let mut whole = plan.clone();
        whole.heal.core = (0..plan.cluster.replicas).map(Node).collect();
        causes.push(Cause::new(format!("heal: {left_out}"), Some(whole)));
    }
    let plans: Vec<Plan> = causes
        .iter()
        .filter_map(|one| one.without.clone())
        .collect();
    let mut records = case.all(&plans).into_iter();
    for cause in causes.iter_mut().filter(|cause| cause.without.is_some()) {
        let Some(record) = records.next().flatten() else {
            continue;
        };
        let fails = record.verdict.is_failure();
        let is_other = fails && !case.goal.is_met(&record);
        cause.fails_without = Some(fails);
        cause.fails_instead = record.check.filter(|_| is_other);
    }
    times(case, &brief, &mut causes);
    for cause in &mut causes {
        if let (Some(false), Some(without)) = (cause.fails_without, &cause.without) {
            cause.futures = share(case, without);
        }
    }
    causes.sort_by_key(|cause| match cause.fails_without {
        Some(false) => 0,
        Some(true) if cause.needs_its_time || cause.fails_instead.is_some() => 1,
        None => 2,
        Some(true) => 3,
    });
    causes
}

/// Looks which of the steps that need not do anything are needed for the time that they take. The first causes
/// are the blocks of this.
fn times(case: &mut Case<'_>, brief: &Brief, causes: &mut [Cause]) {
    let blocks = brief.blocks();
    let idle = blocks
        .iter()
        .zip(causes)
        .filter(|(_, cause)| cause.fails_without == Some(true) && cause.fails_instead.is_none());
    let steps = idle.filter_map(|(block, cause)| {
        let gone = case.scribe.read(&brief.without_block(block).text())?;
        (cause.without.as_ref() != Some(&gone)).then_some((cause, gone))
    });
    let (steps, plans): (Vec<&mut Cause>, Vec<Plan>) = steps.unzip();
    for (step, record) in steps.into_iter().zip(case.all(&plans)) {
        step.needs_its_time = record.is_some_and(|record| !case.goal.is_met(&record));
    }
}

/// How many of the futures of a plan fail, from its beginning on; none when the budget is spent.
pub fn share(case: &mut Case<'_>, plan: &Plan) -> Option<Share> {
    let first = first_moment(plan);
    let plans: Vec<Plan> = (1..=FUTURES)
        .map(|salt| branched(plan, first, salt))
        .collect();
    let mut failed = 0;
    for record in case.all(&plans) {
        failed += u64::from(record?.verdict.is_failure());
    }
    Some(Share {
        failed,
        futures: FUTURES,
    })
}

/// The lines of a block: `step: at = "1s", kill = { ... }`.
fn in_a_line(lines: &[String]) -> String {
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
    use std::collections::BTreeSet;

    use super::*;
    use crate::shrink::brief::Scribe;
    use crate::shrink::case::{Goal, Spent};
    use synod_core::glossary::names;
    use synod_core::run::{RunSpec, run};
    use synod_scenario::form::Repro;
    use synod_scenario::load::parse;
    use synod_scenario::plan::draw::draw;

    /// Somebody leads after two seconds, whatever is slow then; and nobody halts.
    const LATE: &str = r#"
format = 1
title = "Expectations that nobody meets"
why = "A step may matter for its time alone."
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
    fn what_is_needed_for_its_time_and_what_hides_another_failure_is_not_free() {
        let scenario = parse("late", LATE, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
        let plan = draw(&scenario, 1).without_lines();
        let spec = RunSpec::new(plan.clone());
        let record = run(&spec).record;
        let repro = Repro {
            scenario: "late".to_owned(),
            seed: 1,
            ..Repro::default()
        };
        let mut case = Case {
            spec,
            goal: Goal::of(&record).expect("somebody leads by then"),
            scribe: Scribe::new(repro),
            jobs: 1,
            budget: u64::MAX,
            halt: &|| false,
            ground: None,
            is_by_the_bug: false,
            spent: Spent::default(),
            tried: BTreeSet::new(),
        };
        let found = causes(&mut case, &plan, &record);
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
    fn a_block_is_told_in_a_line() {
        let lines = ["[[step]]", "at = \"1s\"", "kill = \"leader\"", ""].map(str::to_owned);
        assert_eq!(in_a_line(&lines), "step: at = \"1s\", kill = \"leader\"");
    }
}
