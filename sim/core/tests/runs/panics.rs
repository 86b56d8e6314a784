//! Tests of how a run reports panics and other misbehaviour of an engine.

use super::broken_engine::{Defect, broken};
use super::*;

#[test]
fn panic_and_failed_assertion_get_different_verdicts() {
    let panics = broken(Span::from_millis(700), Defect::Panic("index out of bounds"));
    let breaks = broken(
        Span::from_millis(700),
        Defect::Panic("contract VotePrecedesMaxBal: voted too high"),
    );
    let found = verdict(testing::plan(3), panics);
    assert!(
        found.0 == "panic"
            && found.1 == "panic"
            && found.2.starts_with("index out of bounds (")
            && found.2.contains("broken_engine.rs:"),
        "{found:?}"
    );
    let found = verdict(testing::plan(3), breaks);
    assert!(
        found.0 == "safety"
            && found.1 == "contract"
            && found.2.starts_with("contract VotePrecedesMaxBal"),
        "{found:?}"
    );
    let [one, two] = [0, 1].map(|_| unchecked(testing::plan(3), panics));
    assert!(one == two && one.events > 0 && one.digest.len() == 16);
}

#[test]
fn second_panic_of_a_process_does_not_hide_the_first() {
    let panics_twice = |after, in_late_boot| {
        broken(
            Span::from_millis(after),
            Defect::PanicTwice { in_late_boot },
        )
    };
    let (in_the_run, in_an_audit) = (panics_twice(700, false), panics_twice(1, true));
    let spec = RunSpec {
        bug: Some("any".to_owned()),
        ..spec(testing::plan(3))
    };
    let fork = "in a fork where all replicas lost power: ";
    for (subject, place) in [(in_the_run, ""), (in_an_audit, fork)] {
        let checker = RunChecker::new(
            3,
            None,
            CheckScope::Client,
            CheckFilter::only([LAST_QUORUM_AUDIT]),
        );
        let record = run_with_checker(&spec.with_subject(subject), checker).record;
        let message = record.message.unwrap_or_default();
        let first = format!("{place}in the middle of a step (");
        assert!(message.starts_with(&first), "{message}");
        assert!(record.events > 0, "the record must keep its counters");
        assert_eq!(record.bug, None, "the bug's counters were lost");
    }
}

#[test]
fn panic_in_an_audit_has_the_event_log_of_its_fork() {
    let in_a_boot = broken(
        Span::from_millis(1),
        Defect::PanicTwice { in_late_boot: true },
    );
    let in_a_quorum = broken(Span(0), Defect::Fork { is_copy: false });
    let spec = RunSpec {
        record: Recording::EventLog,
        ..spec(testing::plan(3))
    };
    let quorum_only = "the only running replicas are r1, r2";
    for (subject, fork, logged) in [
        (in_a_boot, "all replicas lost power", "power"),
        (in_a_quorum, quorum_only, quorum_only),
    ] {
        let RunOutcome {
            record, event_log, ..
        } = run_with_checker(&spec.with_subject(subject), ());
        let message = record.message.unwrap_or_default();
        assert!(
            message.starts_with(&format!("in a fork where {fork}: ")),
            "{message}"
        );
        assert!(
            event_log
                .iter()
                .any(|line| line.text.contains("fork") && line.text.contains(logged)),
            "{event_log:#?}"
        );
    }
}

#[test]
fn panic_on_drop_fails_the_run() {
    let drops = broken(Span(0), Defect::Drop);
    let record = unchecked(testing::plan(3), drops);
    assert_eq!(record.check.as_deref(), Some("panic"));
    let message = record.message.unwrap_or_default();
    assert!(message.starts_with("panic on drop ("), "{message}");
    assert!(record.events > 0, "the record must keep its counters");
}

#[test]
fn message_to_an_unknown_endpoint_fails_the_port_check() {
    let strays = broken(Span::from_millis(700), Defect::StraySend);
    let found = verdict(testing::plan(3), strays);
    assert_eq!((found.0, &*found.1), ("panic", "port"));
    assert_eq!(found.2, "r1 sends to r8, but the cluster has 3 replicas");
    let replies = broken(Span::from_millis(700), Defect::StrayReply);
    let found = verdict(testing::plan(3), replies);
    assert_eq!(found.2, "r1 replies to c200, but no such client exists");
}
