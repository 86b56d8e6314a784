//! Tests that a copy of a run continues like the original, and that a branch replays from the
//! start.

use std::collections::BTreeSet;
use synod_reports::record::RunRecord;

use synod_builtin::paxos::Synod;
use synod_scenario::choices::Branch;

use crate::run::state::Phase;
use crate::run::*;
use crate::world::testing;

/// The number of events between copies. It is prime to avoid aligning with any periodic activity.
const EVERY: u64 = 997;

fn spec(seed: u64, bug: Option<&str>) -> RunSpec {
    RunSpec {
        bug: bug.map(str::to_owned),
        record: Recording::EventLog,
        ..RunSpec::new(&Synod, testing::storm(seed))
    }
}

fn start(spec: &RunSpec) -> Run<RunChecker> {
    Run::start(spec, spec.checker())
}

/// The record, the client history and the event log of a run.
type Outcome = (RunRecord, String, String);

fn finish(mut run: Run<RunChecker>, spec: &RunSpec) -> Outcome {
    run.run_to_completion();
    let outcome = run.into_outcome(spec);
    assert!(outcome.event_log.len() > 10);
    let event_log = outcome.event_log.iter().map(|line| format!("{line:?}\n"));
    let history = outcome.history.expect("the run was recorded");
    (outcome.record, history, event_log.collect())
}

fn assert_same(one: &Outcome, other: &Outcome, context: &str) {
    assert_eq!(one.0, other.0, "{context}");
    for (one, other) in [(&one.1, &other.1), (&one.2, &other.2)] {
        let differ = one
            .lines()
            .zip(other.lines())
            .find(|(one, other)| one != other);
        assert_eq!(differ, None, "{context}");
        assert_eq!(one.len(), other.len(), "{context}");
    }
}

fn at_event(spec: &RunSpec, event: u64) -> Run<RunChecker> {
    let mut run = start(spec);
    while run.world.events() < event {
        run.step().expect("the run passes");
    }
    run
}

#[test]
fn copy_continues_like_the_original() {
    let mut verdicts = BTreeSet::new();
    let bug = Some("batch-acked-after-first-record");
    let fails = |spec: RunSpec| finish(start(&spec), &spec).0.verdict.is_failure();
    let failing = (2..40).find(|seed| fails(spec(*seed, bug))).unwrap();
    for (seed, bug) in [(1, None), (failing, bug)] {
        let spec = spec(seed, bug);
        let original = finish(start(&spec), &spec);
        let mut run = start(&spec);
        let mut phases = BTreeSet::new();
        while run.phase != Phase::Finished {
            let phase = match run.phase {
                Phase::Chaos => "faults",
                Phase::Recovery(_) => "recovery",
                Phase::Idle(_) => "idle",
                Phase::FinalReads { .. } => "final reads",
                Phase::CatchUp { .. } => "catch-up",
                Phase::IdleCatchUp(_) | Phase::AwaitStableLeader { .. } | Phase::Finished => {
                    "other"
                }
            };
            if phases.insert(phase) || run.world.events().is_multiple_of(EVERY) {
                let copy = run.fork().expect("the engine can be copied");
                let context = format!("a copy at {}", run.world.events());
                assert_same(&finish(copy, &spec), &original, &context);
            }
            if run.step().is_err() {
                break;
            }
        }
        if original.0.verdict == Verdict::Pass {
            let all = ["catch-up", "faults", "final reads", "idle", "recovery"];
            assert_eq!(phases, BTreeSet::from(all));
        }
        verdicts.insert(original.0.verdict.name());
    }
    assert_eq!(
        verdicts.len(),
        2,
        "one run must pass and one must fail: {verdicts:?}"
    );
}

#[test]
fn branch_matches_its_replay_from_the_start() {
    let spec = spec(2, None);
    let original = finish(start(&spec), &spec);
    let mut branched = BTreeSet::from([original.0.digest.clone()]);
    for (event, salt) in [(0, 7), (1500, 7), (1500, 8), (original.0.events - 500, 7)] {
        let mut copy = at_event(&spec, event)
            .fork()
            .expect("the engine can be copied");
        copy.branch(salt);
        let mut replay = spec.clone();
        replay.plan.branches = vec![Branch { event, salt }];
        let outcome = finish(start(&replay), &replay);
        assert_same(&finish(copy, &spec), &outcome, &format!("{event} {salt}"));
        assert!(branched.insert(outcome.0.digest), "{event} {salt}");
        // Branch again from the branch.
        let again = Branch {
            event: event + 100,
            salt,
        };
        let mut copy = at_event(&replay, again.event);
        copy.branch(salt);
        replay.plan.branches.push(again);
        let outcome = finish(start(&replay), &replay);
        assert_same(
            &finish(copy, &spec),
            &outcome,
            &format!("{event} {salt} twice"),
        );
        assert!(branched.insert(outcome.0.digest), "{event} {salt} twice");
    }
}

#[test]
fn unreached_branch_is_reported() {
    let mut spec = spec(2, None);
    let event = finish(start(&spec), &spec).0.events + 1_000_000;
    spec.plan.branches = vec![Branch { event, salt: 1 }];
    let record = run(&spec).record;
    assert_eq!(
        (record.verdict, record.check.as_deref()),
        (Verdict::Inconclusive, Some("unmatched"))
    );
    let message = record.message.expect("a failure has a message");
    assert!(
        message.contains(&format!("the branch after event {event}")),
        "{message}"
    );
}
