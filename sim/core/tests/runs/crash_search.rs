//! Tests that the crash-point search finds injected bugs reproducibly, and passes correct code.

use super::crash_plan::{by_audits, plan};
use super::*;
use synod_core::run::crash_points::*;
use synod_scenario::choices::crash_point::{CrashKind, CrashPoint};

fn survey(spec: &RunSpec, forks: u64) -> CrashSearchReport {
    let bounds = CrashSearchLimits { forks, failures: 1 };
    crash_points(spec, bounds, &mut |_| ())
}

/// Asserts that `bug` passes without a crash, and that the search makes it fail `check`.
#[track_caller]
fn finds(bug: &str, check: &str) {
    finds_in(by_audits(Some(bug)), check);
}

#[track_caller]
fn finds_in(spec: RunSpec, check: &str) {
    let bug = spec.bug.clone().expect("a bug is injected");
    assert_eq!(
        run(&spec).record.verdict,
        Verdict::Pass,
        "{bug} without a crash"
    );
    let survey = survey(&spec, 20_000);
    assert_eq!(survey.nondeterministic, []);
    let [found] = survey.found.as_slice() else {
        panic!("{bug} was not found in {} forks", survey.forks);
    };
    assert_eq!(found.record.check.as_deref(), Some(check), "{bug}");
    let mut replay = spec;
    replay.plan.crash_points.clone_from(&found.crash_points);
    assert_eq!(run(&replay).record, found.record, "{bug}");
    // The correct engine survives the same crash.
    replay.bug = None;
    assert_eq!(run(&replay).record.verdict, Verdict::Pass, "{bug}");
}

#[test]
fn finds_an_accept_sent_before_its_fsync() {
    finds("accepted-before-fsync", LAST_QUORUM_AUDIT);
}

#[test]
fn finds_torn_words_of_persistent_memory() {
    let mut spec = by_audits(Some("pmem-unaligned-switch"));
    spec.plan.cluster.knobs.ring = Some(4096);
    spec.check_filter = CheckFilter::only(["unexplained-halt"]);
    spec.probe = ProbeLevel::Facts;
    finds_in(spec, "unexplained-halt");
}

#[test]
fn finds_a_promise_sent_before_its_fsync() {
    finds("promise-before-fsync", FENCING_AUDIT);
}

#[test]
fn finds_a_trusted_retry_of_a_failed_fsync() {
    finds("fsync-retry-trusted", LAST_QUORUM_AUDIT);
}

#[test]
fn correct_engine_survives_every_crash() {
    let survey = survey(&RunSpec::new(&Synod, plan()), 1_500);
    assert!(survey.found.is_empty(), "{:?}", survey.found);
    assert_eq!((survey.forks, survey.undecided), (1_500, 0));
    assert_eq!(survey.nondeterministic, []);
    assert!(
        survey.left_out > 0,
        "the report must show that the fork budget ran out"
    );
    for (kind, times) in CrashKind::ALL.iter().zip(survey.crashes) {
        assert!(times > 20, "{kind:?} was injected only {times} times");
    }
    let is_covered = |window: &&WindowCoverage| window.crashes.iter().any(|times| *times > 0);
    assert!(survey.windows.values().filter(is_covered).count() > 20);
    let all = survey.windows.values();
    let after_crash = all.filter(|window| !window.after.is_empty()).count();
    assert!(
        after_crash > 5,
        "only {after_crash} windows that follow a crash are reported"
    );
}

#[test]
fn budget_that_ends_with_a_pass_reports_the_next_pass_as_skipped() {
    let mut plan = testing::plan(1);
    plan.cluster.knobs.segment = 4096;
    plan.workload.operations = 2;
    let spec = RunSpec::new(&Synod, plan);
    let first_pass = 1 + survey(&spec, 1).left_out;
    let survey = survey(&spec, first_pass);
    assert_eq!(survey.forks, first_pass);
    assert!(survey.left_out > 0);
}

#[test]
fn unreached_crash_point_is_reported() {
    let mut spec = RunSpec::new(&Synod, plan());
    spec.plan.crash_points = vec![CrashPoint {
        event: 1_000_000,
        replica: 1,
        after: 0,
        by: CrashKind::Kill,
        keep: Vec::new(),
    }];
    let record = run(&spec).record;
    assert_eq!(record.check.as_deref(), Some("unmatched"));
    let message = record.message.expect("a failure has a message");
    assert!(
        message.contains("the crash point at event 1000000, r1"),
        "{message}"
    );
}
