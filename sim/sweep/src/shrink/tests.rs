//! End-to-end tests of the shrinker on short runs.

mod added_kinds;

use std::collections::BTreeSet;

use synod_adapter::time::{Instant, Span};
use synod_builtin::paxos::Synod;
use synod_core::known_names::names;
use synod_core::run::{RunSpec, decisions, run};
use synod_reports::record::{RunRecord, Verdict};
use synod_scenario::embedded;
use synod_scenario::form::Repro;
use synod_scenario::load::parse;
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::reproducer::to_toml;
use synod_scenario::plan::{Plan, Verb};

use crate::shrink::decisions::deviations;
use crate::shrink::edits;
use crate::shrink::labels::NEEDED;
use crate::shrink::repro_file::{ReproFile, ReproWriter};
use crate::shrink::search::{Shrunk, shrink};
use crate::shrink::trial::TargetFailure;
use crate::shrink::trial_runner::{Candidate, TrialRunner, WorkDone};

/// With [`BUG`], a request that is retried at a new leader is executed twice. That needs a leader
/// change, and almost nothing else in this scenario.
const CUT_OFF: &str = r#"
format = 1
title = "A partitioned leader and several other faults"
why = "Most of the faults are irrelevant to the failure."
[network]
latency = { shape = "exponential", mean = "2ms", max = "40ms" }
loss = "1%"
[clock]
drift = "-100ppm..100ppm"
[workload]
clients = 4
operations = 120
keys = 2
[[step]]
at = "500ms"
hold = "100ms"
pause = { replicas = "r3" }
[[step]]
at = "900ms"
hold = "1s"
kill = { replicas = "leader" }
[[step]]
at = "2200ms"
hold = "700ms"
partition = { groups = [["leader", "c1"], ["others", "c2", "c3"]] }
[[step]]
at = "3100ms"
hold = "300ms"
slow-disk = { replicas = "r1", by = "10ms" }
[heal]
at = "4s"
"#;

const BUG: &str = "dedup-in-leader-memory";

fn repro(bug: Option<&str>) -> Repro {
    Repro {
        scenario: "cut-off".to_owned(),
        seed: SEED,
        bug: bug.map(str::to_owned),
        ..Repro::default()
    }
}

const SEED: u64 = 20;

fn plan() -> Plan {
    let scenario =
        parse("cut-off", CUT_OFF, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
    draw(&scenario, SEED).without_lines()
}

fn spec(plan: Plan, bug: Option<&str>) -> RunSpec {
    RunSpec {
        bug: bug.map(str::to_owned),
        ..RunSpec::new(&Synod, plan)
    }
}

fn case(jobs: usize, budget: u64) -> TrialRunner<'static> {
    let case = TrialRunner::of(spec(plan(), Some(BUG)), repro(Some(BUG)), budget);
    TrialRunner { jobs, ..case }
}

fn goal() -> TargetFailure {
    let record = run(&spec(plan(), Some(BUG))).record;
    TargetFailure::of(&record).expect("the bug is found in this run")
}

fn shrunk(jobs: usize, budget: u64) -> (Shrunk, Vec<Plan>) {
    let mut better = Vec::new();
    let shrunk = shrink(case(jobs, budget), &plan(), &mut |plan, _| {
        better.push(plan.clone());
    });
    (shrunk.expect("the plan can be written"), better)
}

#[test]
#[ignore = "long"]
fn injected_bug_shrinks_to_a_few_lines_that_fail_the_same_check() {
    let (one, better) = shrunk(1, 20_000_000);
    let goal = goal();
    assert!(goal.is_met(&one.record) && one.is_done, "{}", one.file);
    assert!(
        one.decisions <= 8 && edits::entry_count(&one.plan) < 4,
        "{}",
        one.file
    );
    for plan in &better {
        let record = run(&spec(plan.clone(), Some(BUG))).record;
        assert!(goal.is_met(&record), "{:?}", record.check);
    }

    // The result does not depend on the number of threads.
    let (two, _) = shrunk(2, 20_000_000);
    assert_eq!((&one.file, one.spent), (&two.file, two.spent));

    // The file replays to its recorded digest.
    let repro_writer = ReproWriter::new(repro(Some(BUG)));
    let read = repro_writer.read(&one.file).expect("the file is valid");
    let replayed = run(&spec(read, Some(BUG))).record;
    assert_eq!(
        (&replayed.digest, &replayed.message),
        (&one.record.digest, &one.record.message)
    );
    assert!(one.file.contains(&replayed.digest), "{}", one.file);

    // Removing any entry that is labelled as needed removes the failure.
    let lines: Vec<&str> = one.file.lines().collect();
    let mut needed = 0;
    for (place, line) in lines.iter().enumerate() {
        if line.starts_with("[[") && line.ends_with(NEEDED) {
            let end = lines[place + 1..]
                .iter()
                .position(|line| line.starts_with("[["));
            let end = end.map_or(lines.len(), |end| place + 1 + end);
            let left = [&lines[..place], &lines[end..]].concat().join("\n");
            let read = repro_writer.read(&left).unwrap_or_else(|| panic!("{left}"));
            let record = run(&spec(read, Some(BUG))).record;
            assert!(!goal.is_met(&record), "{}", one.file);
            needed += 1;
        }
    }
    assert_eq!(needed, edits::entry_count(&one.plan), "{}", one.file);
}

#[test]
fn candidate_that_fails_another_check_is_rejected() {
    let TargetFailure { class, check, .. } = goal();
    let fails: [Candidate; 1] = [plan().into()];
    let hit = |class, check: &str| {
        let mut case = case(1, u64::MAX);
        (case.goal.class, case.goal.check) = (class, check.to_owned());
        case.first_failing(&fails).map(|hit| hit.place)
    };
    assert_eq!(hit(class, &check), Some(0));
    assert_eq!(hit(class, "agreement"), None);
    assert_eq!(hit(Verdict::Liveness, &check), None);
}

#[test]
fn audit_failures_are_distinguished_by_their_inner_check() {
    let goal = |message: &str| {
        let mut record = RunRecord::blank("a", 1, Verdict::Pass);
        record.fail(Verdict::Safety, "fencing-audit", message);
        TargetFailure::of(&record).expect("the run fails")
    };
    let order =
        goal("in a fork where r1 promised r2 and lost its power (linearizability): no order");
    let later =
        goal("r3 promised r2, lost its disk, and that kept nobody out (linearizability): none");
    let answers =
        goal("in a fork where r1 promised r2 and lost its power (answers): request 7 (of 8)");
    assert_eq!(order, later);
    assert_ne!(order, answers);
}

/// No write can complete within the limit, so a different limit would be a different failure.
#[test]
fn violated_time_limit_is_not_shrunk() {
    let mut plan = plan();
    plan.heal.progress_within = Span::from_micros(1300);
    plan.heal.first_answer_within = plan.heal.progress_within;
    let record = run(&spec(plan.clone(), None)).record;
    assert_eq!(record.check.as_deref(), Some("progress"), "{record:?}");
    let case = TrialRunner::of(spec(plan.clone(), None), repro(None), 1_000_000);
    let shrunk = shrink(case, &plan, &mut |_, _| ()).expect("the plan can be written");
    let within = |plan: &Plan| plan.heal.progress_within;
    assert_eq!(within(&shrunk.plan), within(&plan), "{}", shrunk.file);
}

#[test]
fn first_failing_candidate_wins_for_any_number_of_threads() {
    let fine = edits::without(&plan(), &(0..4));
    let quick = edits::healed_at(&plan(), Instant(3_500_000_000));
    let all: Vec<Candidate> = [fine, plan(), quick].map(Candidate::from).into();
    for jobs in 1..4 {
        let mut case = case(jobs, u64::MAX);
        let hit = case.first_failing(&all).expect("the second fails");
        assert_eq!((hit.place, case.spent.runs), (1, 2), "{jobs} jobs");
        // Candidates that were already tried are skipped.
        assert_eq!(case.first_failing(&all[..2]).map(|hit| hit.place), None);
        assert_eq!(case.spent.runs, 2);
    }
}

#[test]
fn exhausted_budget_still_gives_a_failing_plan() {
    let (shrunk, better) = shrunk(1, 40_000);
    assert!(!shrunk.is_done && goal().is_met(&shrunk.record));
    assert_eq!(
        shrunk.file.matches("budget ran out").count(),
        1,
        "{}",
        shrunk.file
    );
    assert!(
        !better.is_empty() && shrunk.spent.events < 160_000,
        "{:?}",
        shrunk.spent
    );
}

#[test]
fn overrides_reproduce_the_background_faults() {
    let plan = plan();
    let of = |plan: &Plan| run(&spec(plan.clone(), Some(BUG))).record;
    let all = decisions(&spec(plan.clone(), Some(BUG)));
    let usual = ReproWriter::new(repro(Some(BUG)));
    let quiet = usual
        .minimal_file(&plan)
        .without(|(section, _)| section == "network");
    let quiet = usual.read(&quiet.text()).expect("the file is valid");
    let overridden = Plan {
        overrides: deviations(all, &quiet),
        ..quiet.clone()
    };
    let (original, overridden) = (of(&plan), of(&overridden));
    assert!(
        overridden.faults["override"] > 500,
        "{:?}",
        overridden.faults
    );
    assert_eq!(
        (&original.digest, &original.check),
        (&overridden.digest, &overridden.check)
    );
    assert_ne!(original.digest, of(&quiet).digest);
}

/// The expectation is wrong, so the fault is not needed, but the client operations are.
const WRONG: &str = r#"
format = 1
title = "The wrong value is expected"
why = "An expectation depends on the operations before it."
[[step]]
invoke = { client = "c1", op = "put", key = "x", value = "1", expect = "ok" }
[[step]]
hold = "100ms"
pause = { replicas = "r3" }
[[step]]
invoke = { client = "c2", op = "append", key = "a", value = "2", expect = "ok" }
[[step]]
expect = { value = { key = "x", is = "2" }, within = "2s" }
[[step]]
sleep = "1s"
[heal]
at = "8s"
"#;

#[test]
fn operations_before_an_expectation_are_kept() {
    let scenario = parse("wrong", WRONG, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
    let plan = draw(&scenario, SEED).without_lines();
    let record = run(&spec(plan.clone(), None)).record;
    let message = record.message.clone().unwrap_or_default();
    assert!(message.starts_with("step 4: expected"), "{message}");
    let case = TrialRunner::of(spec(plan.clone(), None), repro(None), 5_000_000);
    let shrunk = shrink(case, &plan, &mut |_, _| ()).expect("the plan can be written");
    let left: Vec<&Verb> = shrunk.plan.script.iter().map(|step| &step.verb).collect();
    let rests_on = [&plan.script[0], &plan.script[2], &plan.script[3]];
    assert_eq!(left, rests_on.map(|step| &step.verb), "{}", shrunk.file);
    assert!(shrunk.file.contains("within = \"2s\" }"), "{}", shrunk.file);
}

#[test]
fn shrunk_plan_still_passes_without_its_bug() {
    const NAME: &str = "liveness/chosen-by-the-dead";
    const OTHER_BUG: &str = "deaf-candidate-deposes-forever";
    let (_, text) = embedded::files()
        .iter()
        .find(|(name, _)| *name == NAME)
        .expect(NAME);
    let scenario = parse(NAME, text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
    let plan = draw(&scenario, 2).without_lines();
    assert!(!run(&spec(plan.clone(), None)).record.verdict.is_failure());
    let repro = Repro {
        seed: 1,
        ..repro(Some(OTHER_BUG))
    };
    let case = TrialRunner::of(spec(plan.clone(), Some(OTHER_BUG)), repro, 2_000_000);
    let shrunk = shrink(case, &plan, &mut |_, _| ()).expect("the plan can be written");
    let fixed = run(&spec(shrunk.plan.clone(), None)).record;
    assert!(!fixed.verdict.is_failure(), "{}", shrunk.file);
    assert!(edits::entry_count(&shrunk.plan) < edits::entry_count(&plan));
}

#[test]
#[ignore = "long"]
fn every_library_plan_round_trips_through_its_minimal_file() {
    for (name, text) in embedded::files() {
        let scenario = parse(name, text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
        let seed = scenario.repro.as_ref().map_or(5, |repro| repro.seed);
        let plan = draw(&scenario, seed).without_lines();
        let repro = Repro {
            scenario: plan.scenario.clone(),
            seed,
            ..Repro::default()
        };
        let whole = to_toml(&plan, &repro);
        let repro_writer = ReproWriter::new(repro);
        let brief: ReproFile = repro_writer.minimal_file(&plan);
        assert_eq!(
            repro_writer.read(&brief.text()).as_ref(),
            Some(&plan),
            "{}",
            brief.text()
        );
        let lines = |text: &str| text.lines().filter(|line| !line.is_empty()).count();
        assert!(lines(&brief.text()) < lines(&whole), "{name}");
    }
}

#[test]
fn failure_of_a_copy_shrinks_to_a_file_with_its_faults() {
    let bug = Some("recovered-tail-not-rewritten");
    let text = "format = 1\ntitle = 't'\nwhy = 'w'\nworkload = { clients = 3, operations = 150 }\n\
                heal.at = '3s'\nengine = { snapshot = 20, segment = '4KiB' }";
    let scenario = parse("cut-off", text, &[], &names()).unwrap();
    let mut specs = (0..400).map(|seed| spec(draw(&scenario, seed), bug));
    let failing = |spec: RunSpec| Some((TargetFailure::of(&run(&spec).record)?, spec));
    let (goal, original) = specs.find_map(failing).unwrap();
    let case = TrialRunner::of(original.clone(), repro(bug), 400_000);
    let shrunk = shrink(case, &original.plan, &mut |_, _| ()).unwrap();
    assert!(shrunk.file.contains("power-loss = "), "{}", shrunk.file);
    assert!(shrunk.plan.workload.operations < 150, "{}", shrunk.file);
    let record = run(&spec(shrunk.plan, bug)).record;
    assert!(goal.is_met(&record), "{record:?}");
    assert!(!record.message.unwrap().contains("in a copy"));
}

impl TrialRunner<'static> {
    /// Creates a runner with one thread, whose goal is the failure of `spec`.
    pub(crate) fn of(spec: RunSpec, repro: Repro, budget: u64) -> Self {
        Self {
            goal: TargetFailure::of(&run(&spec).record).expect("the run fails"),
            spec,
            repro_writer: ReproWriter::new(repro),
            jobs: 1,
            budget,
            halt: &|| false,
            ground: None,
            is_by_the_bug: false,
            spent: WorkDone::default(),
            tried: BTreeSet::new(),
        }
    }
}

/// These tests keep only the record of a run, so they read its failure from the message.
impl TargetFailure {
    pub(crate) fn of(record: &RunRecord) -> Option<Self> {
        crate::target_failure(record, &Default::default())
    }

    fn is_met(&self, record: &RunRecord) -> bool {
        Self::of(record).as_ref() == Some(self)
    }
}
