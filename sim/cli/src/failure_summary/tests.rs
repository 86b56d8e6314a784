//! Tests that the failure summaries of real runs contain the events that explain them.

mod rewording;

use synod_adapter::ids::{Client, Endpoint, FaultNumber, Node};
use synod_adapter::log_event::LogEvent;
use synod_adapter::time::Instant;
use synod_check::trace::event::{Event, LogOrigin, Outcome, Stamp};
use synod_check::trace::event_log::EventLogRecorder;
use synod_check::trace::fault::{FaultIdentity, FaultStage};
use synod_check::trace::history_recorder::HistoryRecorder;
use synod_check::trace::observer::Observer;
use synod_linearizability::history::operation::{Action, Call, Return};
use synod_reports::line::ResultLine;
use synod_reports::record::RunRecord;
use synod_sweep::job::{JobReport, execute_one};
use synod_sweep::scenario_source;
use synod_sweep::settings::{Artifacts, Settings, Target};

use super::*;

/// Returns the first failing run of a scenario among 400 seeds, with its event log.
pub(super) fn first_failure(scenario: &str, bug: Option<&str>) -> JobReport {
    first_failure_where(scenario, bug, |_| true)
}

/// As [`first_failure`], but skips the failures that do not meet `is_wanted`.
fn first_failure_where(
    scenario: &str,
    bug: Option<&str>,
    is_wanted: impl Fn(&RunRecord) -> bool,
) -> JobReport {
    let is_built_in = !scenario.ends_with(".toml");
    let settings = Settings {
        scenarios: vec![scenario.to_owned()],
        bug: bug.map(str::to_owned),
        // The expected events are those of particular runs at the first version, without knobs.
        set: ["cluster.raise-version=false", "knobs.chance=0%"]
            .into_iter()
            .filter(|_| is_built_in)
            .map(str::to_owned)
            .collect(),
        ..Settings::default()
    };
    let selection = scenario_source::select(&settings).expect("the scenario loads");
    let mut source = scenario_source::open(&settings).expect("the scenario loads");
    let mut run = |seed, keep| {
        let target = Target::Scenario(selection.names[0].clone(), seed);
        execute_one(source.as_mut(), &settings, target, keep).expect("the seed has a plan")
    };
    let seed = (0..400).find(|seed| {
        let record = run(*seed, Artifacts::Line).line.record;
        record.verdict.is_failure() && is_wanted(&record)
    });
    let seed = seed.unwrap_or_else(|| panic!("{scenario} does not fail with {bug:?}"));
    run(seed, Artifacts::EventLog)
}

/// Returns the first summary of `bug` that lists an `event`, which only some of its failures involve.
fn summary_listing(scenario: &str, bug: &str, event: &str) -> String {
    let mut from = 0;
    loop {
        let report = first_failure_where(scenario, Some(bug), |record| record.seed >= from);
        let summary = summarize(&report);
        if rows_of(&summary, "Events that led to the failure")
            .concat()
            .contains(event)
        {
            return summary;
        }
        from = report.line.record.seed + 1;
    }
}

pub(super) fn summarize(run: &JobReport) -> String {
    failure_summary(run, None, "synod replay x")
}

/// Returns the rows of the section whose heading starts with `heading`.
pub(super) fn rows_of<'a>(summary: &'a str, heading: &str) -> Vec<&'a str> {
    let section = summary.split("\n\n").find(|text| text.starts_with(heading));
    section.into_iter().flat_map(str::lines).skip(1).collect()
}

/// Asserts that the summary of `bug` is short and lists events that contain `expected`, in order.
#[track_caller]
fn assert_explains(scenario: &str, bug: &str, expected: &[&str]) -> String {
    let summary = summarize(&first_failure(scenario, Some(bug)));
    assert_lists(&summary, expected);
    assert!(!summary.contains(bug), "{summary}");
    summary
}

/// Asserts that `summary` is short and lists events that contain `expected`, in order.
#[track_caller]
pub(super) fn assert_lists(summary: &str, expected: &[&str]) {
    let events = rows_of(summary, "Events that led to the failure");
    let mut remaining = events.iter();
    for part in expected {
        let is_found = remaining.any(|row| row.contains(part));
        assert!(is_found, "`{part}` is missing or out of order:\n{summary}");
    }
    assert!(events.len() <= 60, "{summary}");
}

/// Returns the summary of a scenario with these lines, which `;` separates.
pub(super) fn summary_of_script(lines: &str, bug: Option<&str>) -> String {
    let folder = tempfile::tempdir().expect("a temporary folder can be created");
    let file = folder.path().join("x.toml");
    let text = format!("format = 1;title = 't';why = 'w';{lines}");
    std::fs::write(&file, text.replace(';', "\n")).expect("the folder is writable");
    summarize(&first_failure(&file.to_string_lossy(), bug))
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
        "is dropped by a partition",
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
    let expected = ["invokes", "is killed", "executes", "accepts slot"];
    let bug = "dedup-in-leader-memory";
    assert_lists(
        &summary_listing("storage/past-the-budget", bug, "is killed"),
        &expected,
    );
}

#[test]
fn stale_read_shows_the_write_and_the_isolated_replica_that_replied() {
    let expected = [
        "partition",
        "becomes leader",
        "put(k",
        "returns ok",
        "sends to c",
    ];
    assert_explains("safety/weather-5", "read-acks-of-earlier-round", &expected);
}

#[test]
fn stall_shows_the_stuck_slot_and_that_nothing_is_retransmitted() {
    let expected = ["is killed", "accepts slot", "is dropped"];
    let summary = assert_explains("safety/crowded-sessions", "no-accept-retransmit", &expected);
    let activity = rows_of(&summary, "Everything that the replicas did").concat();
    assert!(activity.contains(": heartbeat("), "{summary}");
    assert!(!activity.contains(": accept("), "{summary}");
}

#[test]
fn suspect_fsync_has_its_own_row_and_a_note() {
    let expected = [" accepts slot", " persists", ": accepted("];
    let bug = "sync-covers-what-came-later";
    let summary = assert_explains("storage/past-the-budget", bug, &expected);
    assert!(summary.contains("before it was submitted"), "{summary}");
}

#[test]
fn session_failure_shows_the_requests_and_the_slot_being_applied() {
    let expected = [
        "(request 0 of session",
        "(request 1 of session",
        "accepts slot 388",
    ];
    assert_explains(
        "storage/past-the-budget",
        "seq-skip-counts-as-dup",
        &expected,
    );
}

#[test]
fn duplicate_delivery_is_marked() {
    let summary = summary_listing(
        "safety/promises-held-back",
        "promise-counted-twice",
        ") is duplicated",
    );
    assert_lists(&summary, &[") is duplicated", "receives from"]);
}

#[test]
fn observed_value_of_a_failed_operation_has_a_note() {
    let bug = "definite-fail-on-stepdown";
    let summary = summary_listing("safety/small-pages", bug, "fails without effect");
    assert!(summary.contains("was reported as failed at #"), "{summary}");
    let replicas = rows_of(&summary, "Replicas at the failure").concat();
    assert!(replicas.contains("last applied slot"), "{summary}");
}

#[test]
fn replica_outside_the_quorum_of_an_audit_is_down() {
    let bug = Some("applied-index-not-atomic");
    let summary = summarize(&first_failure_where(
        "storage/persistent-state",
        bug,
        |record| record.check.as_deref() == Some("last-quorum-audit"),
    ));
    let replicas = rows_of(&summary, "Replicas at the failure");
    let down = replicas.iter().filter(|row| row.contains(" down, "));
    assert_eq!(down.count(), (replicas.len() - 1) / 2, "{summary}");
}

#[test]
fn fault_without_a_sender_says_so() {
    let summary = summary_of_script(
        "heal.at = '1s';workload.operations = 2;\
         [[step]];at = '1ms';lose = { from = 'leader', to = 'r2' };\
         [[step]];expect = { leader = 'r2', within = '1ms' }",
        None,
    );
    assert_lists(&summary, &["lose from no replica to r2"]);
}

#[test]
fn only_triggers_that_did_not_fire_are_listed() {
    let mut log = TestLog::new();
    log.fault(FaultStage::Armed, "kill", Node(0));
    log.fault(FaultStage::Armed, "kill", Node(1));
    log.fault(FaultStage::Armed, "clog", Node(0));
    let (node, kind, harm) = (Node(1), "died-at-moment", None);
    log.add(&Event::Effect { node, kind, harm });
    log.fault(FaultStage::Begins, "clog", Node(0));
    let log = log.entries();
    assert_eq!(notes::unfired_triggers(&log), [log[0].to_string()]);
}

#[test]
fn sections_are_in_reading_order() {
    let report = first_failure("safety/small-pages", Some("accept-below-promise"));
    let scenario = scenario_of("safety/small-pages", "safety/small-pages");
    let title = scenario.expect("the scenario is in the library").title;
    let summary = summarize(&report);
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
fn summary_does_not_depend_on_the_wording_of_the_failure() {
    let mut run = first_failure(
        "storage/past-the-budget",
        Some("sync-covers-what-came-later"),
    );
    let summary = summarize(&run);
    run.line.record.message = Some("reworded".to_owned());
    assert_eq!(summarize(&run), summary);
}

#[test]
fn report_without_an_event_log_has_no_summary() {
    let record = RunRecord::blank("a/b", 1, Verdict::Safety);
    assert_eq!(
        failure_summary(&JobReport::new(0, ResultLine::new(record)), None, "x"),
        ""
    );
}

/// Records events that are 1 ms apart, with numbers from 1.
pub(super) struct TestLog((EventLogRecorder, HistoryRecorder), Stamp);

impl TestLog {
    pub(super) fn new() -> Self {
        let recorders = (EventLogRecorder::new(None), HistoryRecorder::default());
        Self(recorders, Stamp::default())
    }

    pub(super) fn add(&mut self, event: &Event<'_>) {
        self.1.number += 1;
        self.1.time = Instant(self.1.number * 1_000_000);
        let _ = self.0.on(self.1, event);
    }

    fn fault(&mut self, stage: FaultStage, name: &str, node: Node) {
        let fault = FaultIdentity::new(name, FaultNumber::NONE, [node]);
        let detail = format_args!("any text");
        self.add(&Event::Fault {
            stage,
            fault: &fault,
            detail,
        });
    }

    /// Adds a log event of `node` to the current step.
    pub(super) fn report(&mut self, node: Node, event: LogEvent) {
        self.1.number += 1;
        let origin = LogOrigin::Step;
        let _ = self.0.on(
            self.1,
            &Event::LogLine {
                node,
                origin,
                event,
            },
        );
    }

    /// Adds the send and the delivery of a message of `length` bytes.
    pub(super) fn message(&mut self, from: Node, to: Node, length: usize) {
        let (from, to, bytes) = (Endpoint::Node(from), Endpoint::Node(to), &vec![0; length]);
        self.add(&Event::Sent { from, to, bytes });
        let sent = self.1.number;
        self.add(&Event::Delivered {
            from,
            to,
            bytes,
            sent,
        });
    }

    pub(super) fn entries(self) -> Vec<Entry> {
        let log = self.0.0.finish().0;
        let entries = log.entries();
        entries.map(|(line, event)| Entry { line, event }).collect()
    }
}

#[test]
fn linearizability_violation_ends_at_the_operation_that_shows_it() {
    let mut log = TestLog::new();
    let (old, new) = (b"p0.1"[..].into(), b"p1.2"[..].into());
    for (client, process, action, result) in [
        (Client(0), 0, Action::Put(Clone::clone(&old)), Return::Done),
        (Client(1), 1, Action::Put(new), Return::Done),
        (Client(2), 12, Action::Get, Return::Value(Some(old))),
    ] {
        let (key, request, place) = (b"k"[..].into(), (0, 0), None);
        let (call, outcome) = (&Call { key, action }, &Outcome::Ok { result, place });
        log.add(&Event::Invoked {
            process,
            client,
            request,
            call,
        });
        log.add(&Event::Returned {
            process,
            client,
            outcome,
        });
    }
    log.add(&Event::Paused(Node(0)));
    let (log, history) = log.0;
    let mut record = RunRecord::blank("a/b", 1, Verdict::Safety);
    record.check = Some("linearizability".to_owned());
    record.message = Some("the history of key k is not linearizable".to_owned());
    let report = JobReport {
        event_log: log.finish().0,
        history: Some(history.into_history()),
        replicas: vec!["r1 paused".to_owned()],
        ..JobReport::new(0, ResultLine::new(record))
    };
    let summary = failure_summary(&report, None, "synod replay x.toml");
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
    let (mut log, from, bytes) = (TestLog::new(), Endpoint::Node(Node(0)), b"ping");
    for to in [1, 2, 1, 1, 1].map(|to| Endpoint::Node(Node(to))) {
        log.add(&Event::Sent { from, to, bytes });
    }
    let log = log.entries();
    let kept = rows::trim(&log, (0..5).collect(), 10);
    assert_eq!(
        rows::render(&log, &kept.into_iter().collect(), None),
        [
            "0.001000 #1 r1 sends to r2: 4 bytes (also to r3)",
            "0.005000 #5 r1 sends to r2: 4 bytes (4 times since #1)",
        ]
    );
}

#[test]
fn long_thread_keeps_its_start_and_its_end() {
    let (mut log, node) = (TestLog::new(), Node(0));
    (0..100).for_each(|boot| log.add(&Event::Boot { node, boot }));
    let kept = rows::trim(&log.entries(), (0..100).collect(), 6);
    assert_eq!(kept, [0, 1, 96, 97, 98, 99]);
}

#[test]
fn message_yields_its_slots_ballots_and_values() {
    let mentions = Mentions::of(&Involved::of_message(
        "",
        "in a fork where r5 promised r3: r1 executed \"p6.56;\" at log position 42.0, not in slot \
         7 at ballot 2.r3, after #19",
    ));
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
        let filter = filter_for(&Involved::of_message("", message));
        assert_eq!(filter.options(), options, "{message}");
    }
}

#[test]
fn summary_of_a_long_log_keeps_the_early_causes_and_says_what_it_leaves_out() {
    for (scenario, bug) in [
        ("safety/mixed-faults-3", "accept-below-promise"),
        ("safety/mixed-faults-3", "candidate-skips-own-votes"),
    ] {
        let run = first_failure(scenario, Some(bug));
        let recent = run.event_log.len() * 2 / 3;
        let whole = summarize(&run);
        let partial = summary_parts(&run, None, "synod replay x", recent).concat();
        assert!(
            partial.contains("leave out") && !whole.contains("leave out"),
            "{partial}"
        );
        assert_eq!(partial.lines().next(), whole.lines().next());
        assert_eq!(rows_of(&partial, "Replicas"), rows_of(&whole, "Replicas"));
        let accepts = |summary| {
            let mut rows = rows_of(summary, "Events");
            rows.retain(|row| row.contains(" accepts slot "));
            rows
        };
        assert!(!accepts(&whole).is_empty(), "{whole}");
        assert_eq!(accepts(&partial), accepts(&whole));
    }
}
