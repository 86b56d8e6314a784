//! Tests that the failure summaries of real runs contain the events that explain them.

use synod_adapter::time::Instant;
use synod_check::trace::event_log::LogDepth;
use synod_check::trace::tags::LineTags;
use synod_reports::line::ResultLine;
use synod_sweep::job::execute;
use synod_sweep::scenario_source;
use synod_sweep::settings::{Artifacts, Job, Settings, Target};

use super::*;

/// Returns the first failing run of a scenario among 40 seeds, with its event log.
pub(super) fn first_failure(scenario: &str, bug: Option<&str>) -> JobReport {
    first_failure_from(0, scenario, bug)
}

/// As [`first_failure`], but skips the seeds below `first_seed`.
fn first_failure_from(first_seed: u64, scenario: &str, bug: Option<&str>) -> JobReport {
    let settings = Settings {
        scenarios: vec![scenario.to_owned()],
        bug: bug.map(str::to_owned),
        ..Settings::default()
    };
    let selection = scenario_source::select(&settings).expect("the scenario loads");
    let mut source = scenario_source::open(&settings).expect("the scenario loads");
    let mut run = |seed, keep| {
        let item = Job {
            number: 0,
            target: Target::Scenario(selection.names[0].clone(), seed),
            keep,
        };
        execute(source.as_mut(), &settings, &item, &mut |_| ()).expect("the seed has a plan")
    };
    let seed = (first_seed..first_seed + 40)
        .find(|seed| run(*seed, Artifacts::Line).line.record.verdict.is_failure());
    let seed = seed.unwrap_or_else(|| panic!("{scenario} does not fail with {bug:?}"));
    run(seed, Artifacts::Story)
}

/// Returns the rows of the section whose heading starts with `heading`.
pub(super) fn rows_of<'a>(summary: &'a str, heading: &str) -> Vec<&'a str> {
    let section = summary.split("\n\n").find(|text| text.starts_with(heading));
    section.into_iter().flat_map(str::lines).skip(1).collect()
}

/// Asserts that the summary of `bug` is short and lists events that contain `expected`, in order.
#[track_caller]
fn assert_explains(scenario: &str, bug: &str, expected: &[&str]) -> String {
    assert_explains_from(0, scenario, bug, expected)
}

fn assert_explains_from(first_seed: u64, scenario: &str, bug: &str, expected: &[&str]) -> String {
    let summary = failure_summary_of(
        &first_failure_from(first_seed, scenario, Some(bug)),
        "synod replay x",
    );
    let events = rows_of(&summary, "Events that led to the failure");
    let mut remaining = events.iter();
    for part in expected {
        let is_found = remaining.any(|row| row.contains(part));
        assert!(is_found, "`{part}` is missing or out of order:\n{summary}");
    }
    assert!(events.len() <= 60, "{summary}");
    assert!(!summary.contains(bug), "{summary}");
    summary
}

#[test]
fn stale_accept_shows_both_elections() {
    let expected = [
        "becomes leader",
        "promises ballot",
        ": accept(ballot",
        "accepts slot",
    ];
    assert_explains("safety/small-pages", "accept-below-promise", &expected);
}

#[test]
fn wrong_commit_shows_the_partition_and_both_values() {
    let expected = [
        "partition",
        "accepts slot",
        "is lost: partition",
        "becomes leader",
        "accepts slot",
        "commits slot",
        " ends",
        "commits slot",
    ];
    let bug = "commit-applies-stale-ballot-entry";
    assert_explains("safety/small-pages", bug, &expected);
}

#[test]
fn missing_directory_fsync_shows_the_last_one_and_the_new_file() {
    let expected = [
        "persists its directory: log-00000001 promise",
        "accepts slot",
        "of log-00000002",
        ": accepted(",
    ];
    assert_explains("storage/past-the-budget", "no-directory-fsync", &expected);
}

#[test]
fn forgotten_promise_shows_the_promise_and_the_crash() {
    let expected = ["promises ballot", "loses power", "restarts", "of promise-"];
    let bug = "promise-forgotten-at-restart";
    assert_explains("storage/past-the-budget", bug, &expected);
}

#[test]
fn assertion_without_a_slot_follows_the_value_being_handled() {
    let expected = ["invokes", "loses power", "executes", "accepts slot"];
    let bug = "dedup-in-leader-memory";
    assert_explains("storage/past-the-budget", bug, &expected);
}

#[test]
fn stale_read_shows_the_write_and_the_isolated_replica_that_replied() {
    let expected = [
        "partition",
        "becomes leader",
        "put(k0",
        "returns ok",
        "sends to c",
    ];
    assert_explains_from(
        60,
        "safety/weather-5",
        "read-acks-of-earlier-round",
        &expected,
    );
}

#[test]
fn stall_shows_the_stuck_slot_and_that_nothing_is_retransmitted() {
    let expected = ["is killed", "accepts slot", "is lost"];
    let summary = assert_explains("safety/crowded-sessions", "no-accept-retransmit", &expected);
    let activity = rows_of(&summary, "Everything that the replicas did").concat();
    assert!(activity.contains(": heartbeat("), "{summary}");
    assert!(!activity.contains(": accept("), "{summary}");
}

#[test]
fn suspect_fsync_has_its_own_row_and_a_note() {
    let expected = ["r2 accepts slot", "r2 persists", "r2 sends"];
    let bug = "sync-covers-what-came-later";
    let summary = assert_explains("storage/past-the-budget", bug, &expected);
    assert!(summary.contains("before it was submitted"), "{summary}");
}

#[test]
fn session_failure_shows_the_requests_and_the_slot_being_applied() {
    let expected = [
        "(request 0 of session",
        "(request 1 of session",
        "accepts slot 390",
    ];
    assert_explains(
        "storage/past-the-budget",
        "seq-skip-counts-as-dup",
        &expected,
    );
}

#[test]
fn duplicate_delivery_is_marked() {
    // Earlier seeds fail in an audit, whose first line names the duplicate.
    let bug = Some("promise-counted-twice");
    let report = first_failure_from(40, "safety/promises-held-back", bug);
    let summary = failure_summary_of(&report, "synod replay x");
    let events = rows_of(&summary, "Events that led to the failure").concat();
    assert!(events.contains(") is duplicated"), "{summary}");
}

#[test]
fn observed_value_of_a_failed_operation_has_a_note() {
    let bug = "definite-fail-on-stepdown";
    let summary = assert_explains("safety/small-pages", bug, &["fails without effect"]);
    assert!(summary.contains("was reported as failed at #"), "{summary}");
    let replicas = rows_of(&summary, "Replicas at the failure").concat();
    assert!(replicas.contains("last applied slot"), "{summary}");
}

#[test]
fn only_triggers_that_did_not_fire_are_listed() {
    let log = log_of(&[
        (&[], Some("waits"), "kill r1 (trigger: x) is armed"),
        (&[], Some("waits"), "kill r2 (trigger: x) is armed"),
        (&[], Some("waits"), "clog (trigger: x) is armed"),
        (&["r2"], Some("died-at-moment"), "died-at-moment at r2"),
        (&[], Some("begins"), "clog from r1 to r2 begins"),
    ]);
    assert_eq!(notes::unfired_triggers(&log), [log[0].to_string()]);
}

#[test]
fn sections_are_in_reading_order() {
    let report = first_failure("safety/small-pages", Some("accept-below-promise"));
    let scenario = scenario_of("safety/small-pages", "safety/small-pages");
    let title = scenario.expect("the scenario is in the library").title;
    let summary = failure_summary_of(&report, "synod replay x");
    let parts = [
        "  at       event #",
        &format!("  scenario {}", title.split(' ').next().unwrap_or_default()),
        "  why      ",
        "\nEvents that led to the failure (r",
        "\nReplicas at the failure:\n  r1 ",
        "\nNext:\n  synod replay x --slot ",
    ];
    let offsets = parts.map(|part| summary.find(part));
    assert!(offsets[0].is_some() && offsets.is_sorted(), "{summary}");
}

#[test]
fn report_without_an_event_log_has_no_summary() {
    let record = RunRecord::blank("a/b", 1, Verdict::Safety);
    assert_eq!(
        failure_summary_of(&JobReport::new(0, ResultLine::new(record)), "x"),
        ""
    );
}

/// Builds an event log from (nodes, kind, text), with event numbers from 1.
fn log_of(events: &[(&[&str], Option<&str>, &str)]) -> Vec<Line> {
    let line = |(number, (nodes, kind, text)): (u64, &(&[&str], Option<&str>, &str))| Line {
        depth: LogDepth::Story,
        time: Instant(number * 1_000_000),
        number,
        about: LineTags {
            nodes: nodes.iter().map(|node| (*node).to_owned()).collect(),
            kind: kind.map(str::to_owned),
            ..LineTags::default()
        },
        state: None,
        text: (*text).to_owned(),
    };
    (1..).zip(events).map(line).collect()
}

#[test]
fn linearizability_violation_ends_at_the_operation_that_shows_it() {
    let tale = log_of(&[
        (
            &["c1"],
            Some("asks"),
            "c1 invokes put(k, p0.1) as process 0",
        ),
        (&["c1"], None, "c1 (process 0): put(k, p0.1) returns ok"),
        (
            &["c2"],
            Some("asks"),
            "c2 invokes put(k, p1.2) as process 1",
        ),
        (&["c2"], None, "c2 (process 1): put(k, p1.2) returns ok"),
        (&["c3"], Some("asks"), "c3 invokes get(k) as process 12"),
        (&["c3"], None, "c3 (process 12): get(k) returns p0.1"),
        (&["r1"], None, "r1 is paused"),
    ]);
    let history = [
        (0, "write", "invoke", r#""p0.1""#),
        (0, "write", "ok", r#""p0.1""#),
        (1, "write", "invoke", r#""p1.2""#),
        (1, "write", "ok", r#""p1.2""#),
        (12, "read", "invoke", "null"),
        (12, "read", "ok", r#""p0.1""#),
    ];
    let history = (1..).zip(history).map(|(time, (process, f, kind, value))| {
        let line = format!(r#""process":{process},"type":"{kind}","f":"{f}","value":{value}"#);
        format!("{{{line},\"key\":\"k\",\"time\":{time}}}\n")
    });
    let mut record = RunRecord::blank("a/b", 1, Verdict::Safety);
    record.check = Some("linearizability".to_owned());
    record.message = Some("the history of key k is not linearizable".to_owned());
    let report = JobReport {
        tale,
        history: Some(history.collect()),
        replicas: vec!["r1 paused".to_owned()],
        ..JobReport::new(0, ResultLine::new(record))
    };
    let summary = failure_summary_of(&report, "synod replay x.toml");
    for part in [
        "event #6, 0.006000 s: c3 saw p0.1, after p1.2 was acknowledged at #4\n",
        "get(k) returns p0.1\n\nReplicas at the end of the run:\n",
        " --from '#0' --until '#6' ",
    ] {
        assert!(summary.contains(part), "{part}: {summary}");
    }
    assert_eq!(rows_of(&summary, "Events").len(), 6, "{summary}");
}

#[test]
fn broadcasts_share_a_row_and_retransmissions_are_counted() {
    let to_r2 = (&["r1", "r2"][..], Some("ping"), "r1 sends to r2: ping");
    let to_r3 = (&["r1", "r3"][..], Some("ping"), "r1 sends to r3: ping");
    let log = log_of(&[to_r2, to_r3, to_r2, to_r2, to_r2]);
    let kept = rows::trim(&log, (0..5).collect(), 10);
    assert_eq!(
        rows::render(&log, &kept.into_iter().collect(), None),
        [
            "0.001000 #1 r1 sends to r2: ping (also to r3)",
            "0.005000 #5 r1 sends to r2: ping (4 times since #1)",
        ]
    );
}

#[test]
fn long_thread_keeps_its_start_and_its_end() {
    let texts: Vec<String> = (0..100).map(|n| format!("event {n}")).collect();
    let events = texts.iter().map(|text| (&[][..], None, &text[..]));
    let log = log_of(&events.collect::<Vec<_>>());
    let kept = rows::trim(&log, (0..100).collect(), 6);
    assert_eq!(kept, [0, 1, 96, 97, 98, 99]);
}

#[test]
fn message_yields_its_slots_ballots_and_values() {
    let mentions = Mentions::parse(
        "in a fork where r5 promised r3: r1 executed \"p6.56;\" at log position 42.0, not in slot \
         7 at ballot 2.r3, after #19",
    );
    assert_eq!(mentions.replicas, ["r1"]);
    assert_eq!(mentions.slots, [42, 7]);
    assert_eq!(mentions.ballots, [(2, 2)]);
    assert_eq!(mentions.values, ["p6.56"]);
    assert_eq!(mentions.events, [19]);
}

#[test]
fn focus_prefers_a_slot_to_a_key_to_a_replica() {
    for (message, options) in [
        ("r4 committed a different value in slot 92", " --slot 92"),
        ("slot 62, accepted again (a.rs:135)", " --slot 62"),
        ("the history of key k3 is not linearizable", " --key k3"),
        ("r2 halted because of its disk", " --node r2"),
        ("r1, r3 did not answer: r3 has halted", " --node r3"),
        ("the replay of the slot was read", ""),
        ("", ""),
    ] {
        assert_eq!(filter_for_message(message).options(), options, "{message}");
    }
}
