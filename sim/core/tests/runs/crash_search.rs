//! Tests that the crash-point search finds injected bugs reproducibly, and passes correct code.

use synod_adapter::process::ProbeLevel;
use synod_adapter::time::{Instant, Span};
use synod_builtin::paxos::Synod;
use synod_check::checkers::filter::{CheckFilter, FENCING_AUDIT, LAST_QUORUM_AUDIT};
use synod_reports::record::Verdict;
use synod_scenario::fault::PartitionShape;
use synod_scenario::plan::{Distribution, Plan};

use super::*;
use crate::run::run;
use crate::world::testing;

/// Returns a plan with a few writes, small log segments and one isolation of the leader.
fn plan() -> Plan {
    let ms = Span::from_millis;
    let mut plan = testing::with(&[(130, 150, testing::cut(PartitionShape::IsolateLeader))]);
    let knobs = &mut plan.cluster.knobs;
    (knobs.election_timeout, knobs.heartbeat) = ((ms(60), ms(120)), ms(20));
    knobs.segment = 4096;
    // An fsync is slower than the network, so an accept can arrive before it is durable.
    plan.disk.sync = Distribution::Constant(ms(4));
    plan.workload.operations = 12;
    plan.workload.attempt_timeout = ms(100);
    plan.heal.at = Instant(0) + ms(350);
    plan
}

/// Returns a run checked only by sparsely sampled audits, which passes unless a crash is injected.
fn by_audits(bug: Option<&str>) -> RunSpec {
    RunSpec {
        bug: bug.map(str::to_owned),
        jury: CheckFilter::only([FENCING_AUDIT, LAST_QUORUM_AUDIT]),
        probe: ProbeLevel::BugsOnly,
        ..RunSpec::new(plan())
    }
}

fn survey(spec: &RunSpec, forks: u64) -> CrashSearchReport {
    let bounds = CrashSearchLimits { forks, failures: 1 };
    crash_points(spec, bounds, &mut |_| ()).expect("the engine is in the catalog")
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
    replay.plan.strikes.clone_from(&found.strikes);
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
    spec.jury = CheckFilter::only(["unexplained-halt"]);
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
    let survey = survey(&RunSpec::new(plan()), 1_500);
    assert!(survey.found.is_empty(), "{:?}", survey.found);
    assert_eq!((survey.forks, survey.undecided), (1_500, 0));
    assert_eq!(survey.nondeterministic, []);
    assert!(
        survey.left_out > 0,
        "the report must show that the fork budget ran out"
    );
    for (kind, times) in CrashKind::ALL.iter().zip(survey.blows) {
        assert!(times > 20, "{kind:?} was injected only {times} times");
    }
    let is_covered = |window: &&WindowCoverage| window.blows.iter().any(|times| *times > 0);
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
    let spec = RunSpec::new(plan);
    let first_pass = 1 + survey(&spec, 1).left_out;
    let survey = survey(&spec, first_pass);
    assert_eq!(survey.forks, first_pass);
    assert!(survey.left_out > 0);
}

#[test]
fn every_fork_matches_its_replay_from_the_start() {
    let spec = by_audits(Some("accepted-before-fsync"));
    let mut walk = CrashSearch {
        subject: &Synod,
        spec: spec.clone(),
        bounds: CrashSearchLimits {
            forks: 0,
            failures: 0,
        },
        report: CrashSearchReport::default(),
        target_intervals: None,
        on_progress: &mut |_| (),
    };
    let mut run = walk.start_run();
    let mut digests = BTreeSet::new();
    for _ in 0..600 {
        let copy = walk.copy(&run);
        run.step().expect("the base run passes");
        let stepped = run.world.watch().and_then(|watch| watch.stepped.take());
        let Some(stepped) = stepped.filter(|_| copy.world.events().is_multiple_of(11)) else {
            continue;
        };
        let at = CrashPoint {
            event: copy.world.events(),
            replica: stepped.node.0 + 1,
            after: 1,
            by: CrashKind::Kill,
            keep: Vec::new(),
        };
        let Some(cut) = walk.run_partial_step(&copy, &at) else {
            continue;
        };
        for strike in walk.crash_variants(&cut, stepped.node, &at) {
            let mut fork = walk.copy(&cut);
            fork.crash_and_finish(&strike);
            assert_eq!(
                fork.plan.strikes,
                std::slice::from_ref(&strike),
                "the fork's plan must contain its crash"
            );
            let mut replay = spec.clone();
            replay.plan.strikes = vec![strike.clone()];
            let (fork, replay) = (
                fork.into_outcome(&spec, &mut Default::default()).record,
                super::super::run(&replay).record,
            );
            assert_eq!(fork, replay, "{strike}");
            digests.insert(replay.digest);
        }
    }
    assert!(digests.len() > 20, "only {} distinct runs", digests.len());
}

#[test]
fn unreached_crash_point_is_reported() {
    let mut spec = RunSpec::new(plan());
    spec.plan.strikes = vec![CrashPoint {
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
