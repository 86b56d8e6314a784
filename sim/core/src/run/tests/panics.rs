//! Tests of how a run reports panics and other misbehaviour of an engine.

use super::broken_engine::{Broken, What};
use super::*;

#[test]
fn a_panic_and_a_broken_contract_are_told_apart() {
    static PANICS: Broken = Broken {
        after: Span::from_millis(700),
        what: What::Panic("index out of bounds"),
    };
    static BREAKS: Broken = Broken {
        after: Span::from_millis(700),
        what: What::Panic("contract VotePrecedesMaxBal: voted too high"),
    };
    let found = verdict(testing::plan(3), &PANICS);
    assert!(
        found.0 == "panic"
            && found.1 == "panic"
            && found.2.starts_with("index out of bounds (")
            && found.2.contains("broken_engine.rs:"),
        "{found:?}"
    );
    let found = verdict(testing::plan(3), &BREAKS);
    assert!(
        found.0 == "safety"
            && found.1 == "contract"
            && found.2.starts_with("contract VotePrecedesMaxBal"),
        "{found:?}"
    );
    let [one, two] = [0, 1].map(|_| run_judged(&spec(testing::plan(3)), &PANICS, ()).record);
    assert!(one == two && one.events > 0 && one.digest.len() == 16);
}

#[test]
fn a_process_that_a_panic_has_torn_does_not_hide_that_panic() {
    const fn tears(after: u64, in_late_boot: bool) -> Broken {
        let (after, what) = (Span::from_millis(after), What::Tear { in_late_boot });
        Broken { after, what }
    }
    static IN_THE_RUN: Broken = tears(700, false);
    static IN_AN_AUDIT: Broken = tears(1, true);
    let spec = RunSpec {
        bug: Some("any".to_owned()),
        ..spec(testing::plan(3))
    };
    let fork = "in a fork where all lost their power: ";
    for (subject, place) in [(&IN_THE_RUN, ""), (&IN_AN_AUDIT, fork)] {
        let court = Court::new(3, None, Checks::Client, Jury::only([LAST_QUORUM_AUDIT]));
        let record = run_judged(&spec, subject, court).record;
        let message = record.message.unwrap_or_default();
        let first = format!("{place}in the middle of a step (");
        assert!(message.starts_with(&first), "{message}");
        assert!(record.events > 0, "the run is told of as it was");
        assert_eq!(record.bug, None, "what the bug did is not known");
    }
}

#[test]
fn a_panic_in_an_audit_has_the_story_of_its_fork() {
    static IN_A_BOOT: Broken = Broken {
        after: Span::from_millis(1),
        what: What::Tear { in_late_boot: true },
    };
    static IN_A_QUORUM: Broken = Broken {
        after: Span(0),
        what: What::Fork { is_copy: false },
    };
    let spec = RunSpec {
        record: Recording::Story,
        ..spec(testing::plan(3))
    };
    for (subject, fork) in [
        (&IN_A_BOOT, "all lost their power"),
        (&IN_A_QUORUM, "nobody but r1, r2 is left"),
    ] {
        let RunOutcome { record, tale, .. } = run_judged(&spec, subject, ());
        let message = record.message.unwrap_or_default();
        assert!(
            message.starts_with(&format!("in a fork where {fork}: ")),
            "{message}"
        );
        assert!(
            tale.iter().any(|line| line.text.contains(fork)),
            "{tale:#?}"
        );
    }
}

#[test]
fn a_panic_at_the_very_end_is_one_of_the_run() {
    static DROPS: Broken = Broken {
        after: Span(0),
        what: What::Drop,
    };
    let record = run_judged(&spec(testing::plan(3)), &DROPS, ()).record;
    assert_eq!(record.check.as_deref(), Some("panic"));
    let message = record.message.unwrap_or_default();
    assert!(message.starts_with("left in a mess ("), "{message}");
    assert!(record.events > 0, "the run is told of as it was");
}

#[test]
fn what_fails_in_a_branch_alone_is_no_pass() {
    static COPIED: Broken = Broken {
        after: Span::from_millis(700),
        what: What::Fork { is_copy: false },
    };
    let spec = RunSpec {
        jury: Jury::nobody(),
        ..spec(testing::plan(3))
    };
    let court = || Court::new(3, None, Checks::Client, Jury::nobody());
    let record = run_branching(&spec, &COPIED, &court, &mut BTreeMap::new()).record;
    assert_eq!(record.verdict, Verdict::Nondeterministic, "{record:?}");
}

#[test]
fn a_message_to_nobody_is_the_subjects_fault() {
    static STRAYS: Broken = Broken {
        after: Span::from_millis(700),
        what: What::Stray,
    };
    let found = verdict(testing::plan(3), &STRAYS);
    assert_eq!((found.0, &*found.1), ("panic", "port"));
    assert_eq!(found.2, "r1 sends to r8, and there are 3 replicas");
    static REPLIES: Broken = Broken {
        after: Span::from_millis(700),
        what: What::StrayReply,
    };
    let found = verdict(testing::plan(3), &REPLIES);
    assert_eq!(found.2, "r1 replies to c200, and there is no such client");
}
