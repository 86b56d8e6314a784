//! Tests of script steps and faults that depend on the slots that each replica holds durably.

use synod_builtin::abd::Abd;
use synod_check::trace::event_log::{LogDepth, text_of};

use super::*;

const HEAD: &str = r#"
[workload]
clients = 2
operations = 300
keys = 2
mix = { get = 1, put = 1 }
think = "1ms..5ms"
[heal]
at = "8s"
[end]
time = "30s"
[[step]]
expect = { leader = "any", within = "2s" }
"#;

const CUT: &str =
    "[[step]]\npartition = { groups = [[\"r3\"], [\"r1\", \"r2\", \"c1\", \"c2\"]] }\n";
const HEALED: &str = "[[step]]\nheal = \"all\"\n";

fn expect_lag(slots: &str) -> String {
    format!(
        "[[step]]\nexpect = {{ lag = {{ replica = \"r3\", slots = \"{slots}\" }}, within = \"2s\" }}\n"
    )
}

fn outcome(steps: &[&str], seed: u64, probe: ProbeLevel) -> RunOutcome {
    let plan = seeded_plan(&(HEAD.to_owned() + &steps.concat()), seed);
    run(&RunSpec {
        probe,
        ..spec(plan)
    })
}

/// Returns the message of a run that must fail an expectation.
fn unmet(steps: &[&str]) -> String {
    let record = outcome(steps, 1, ProbeLevel::Nothing).record;
    assert_eq!(record.verdict, Verdict::Expectation, "{record:?}");
    record.message.expect("a failure has a message")
}

#[test]
fn step_waits_for_a_replica_to_fall_behind_and_to_catch_up() {
    let (far, near) = (expect_lag("20..all"), expect_lag("0..2"));
    for seed in 0..4 {
        let steps = [CUT, &far, HEALED, &near];
        let outcomes = [ProbeLevel::Nothing, ProbeLevel::Full].map(|probe| {
            let outcome = outcome(&steps, seed, probe);
            assert_passes(&outcome.record);
            outcome.record.digest
        });
        assert_eq!(
            outcomes[0], outcomes[1],
            "the wait must not depend on instrumentation"
        );
    }
}

#[test]
fn lag_expectation_fails_if_the_lag_is_too_small_or_too_large() {
    let message = unmet(&[&expect_lag("20..all")]);
    assert!(
        message.contains("expected r3 to lack 20..all chosen slots within 2s"),
        "{message}"
    );
    assert!(message.contains("; it lacks "), "{message}");
    let message = unmet(&[CUT, "[[step]]\nsleep = \"500ms\"\n", &expect_lag("0..2")]);
    assert!(message.contains("; it lacks "), "{message}");
}

#[test]
fn lag_expectation_passes_if_the_files_cannot_be_decoded() {
    let plan = plan_from(&(HEAD.to_owned() + &expect_lag("20..all")));
    assert_passes(&unchecked(plan, &Abd));
}

/// Returns the event log of a passing run, with `head` inserted before `steps`.
fn event_log(head: &str, steps: &[&str], seed: u64) -> String {
    let text = HEAD.to_owned() + head + &steps.concat();
    let outcome = recorded(seeded_plan(&text, seed));
    assert_passes(&outcome.record);
    text_of(&outcome.event_log, LogDepth::Story)
}

#[test]
fn last_holder_matches_only_after_the_other_copy_is_lost() {
    const SPARED: &str = "[[step]]\nhold = \"1s\"\nkill = \"last-holder\"\n";
    const HIT: &str = "[[step]]\nhold = \"1s\"\npower-loss = \"last-holder\"\n";
    let far = expect_lag("20..all");
    for (lost, left) in [("r1", "r2"), ("r2", "r1")] {
        let loss = format!("[[step]]\ndisk-loss = \"{lost}\"\n");
        for seed in 0..3 {
            let log = event_log("", &[CUT, &far, SPARED, &loss, HIT, HEALED], seed);
            let down: Vec<&str> = ["r1", "r2", "r3"]
                .into_iter()
                .filter(|node| log.contains(&format!("{node} loses power")))
                .collect();
            assert!(!log.contains(" is killed"), "{log}");
            // A disk loss includes a power loss of its replica.
            let mut both = [lost, left];
            both.sort_unstable();
            assert_eq!(down, both, "{log}");
        }
    }
}

#[test]
fn last_copy_can_be_corrupted_without_a_budget() {
    const ROT: &str = "[[step]]\nbit-rot = { replicas = \"last-holder\", sectors = 3 }\n";
    let far = expect_lag("20..all");
    let loss = "[[step]]\ndisk-loss = \"r1\"\n";
    let head = "[nemesis]\nbudget = \"none\"\n";
    let steps = [CUT, &far, ROT, loss, ROT];
    let (before, after) = (event_log(head, &steps[..3], 1), event_log(head, &steps, 1));
    let corruptions = |log: &str| log.matches("bit-rot at r2").count();
    assert_eq!(
        (corruptions(&before), corruptions(&after) > 0),
        (0, true),
        "{after}"
    );
}
