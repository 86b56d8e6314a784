//! A fingerprint follows the kind of a reason, and not its sentence.

use synod_adapter::ids::Node;
use synod_reports::fingerprint::fingerprint;
use synod_reports::record::{RunRecord, Verdict};

use super::*;
use crate::checkers::signal::PackedBallot;
use crate::verdict::RunFailure;

crate::reasons! {
    conflicting_commit(slot: Slot, node: Replica, by: Replica) = "{by}, {node} differ in {slot}";
    lost_key(key: Key, ballot: Ballot, cause: Cause) = "{key} was lost at {ballot}: {cause}";
}

fn fingerprint_of(reason: &FailureReason) -> String {
    reason.fingerprint("agreement")
}

#[test]
fn rewording_a_released_kind_keeps_its_fingerprint() {
    let reworded = conflicting_commit(4, Node(1), Node(0));
    assert_eq!(reworded.to_string(), "r1, r2 differ in 4");
    for released in [
        "r2 has another value in slot 4 than r1",
        "r2 committed a different value in slot 4 than r1 did earlier",
    ] {
        let expected = fingerprint("agreement", released);
        assert_eq!(fingerprint_of(&reworded), expected);
    }
}

#[test]
fn a_new_kind_is_identified_by_its_name_and_its_causes() {
    let cause = || FailureReason::text("boom");
    let lost = fingerprint_of(&lost_key(b"a".to_vec(), PackedBallot::MAX, cause()));
    let other = |kind, cause| {
        let values = vec![("why", Value::Cause(cause))];
        fingerprint_of(&FailureReason::new(kind, "{why}, so it is gone", values))
    };
    assert_eq!(lost, other("lost_key", cause()));
    assert_ne!(lost, other("lost_value", cause()));
    assert_ne!(lost, other("lost_key", FailureReason::text("bang")));
}

#[test]
fn involved_includes_the_causes() {
    let cause = conflicting_commit(4, Node(1), Node(1));
    let reason = lost_key(b"a b".to_vec(), PackedBallot::of((2, 1)), cause);
    let involved = reason.involved();
    assert_eq!(reason.kind(), Some("lost_key"));
    assert_eq!(Vec::from_iter(involved.replicas()), [Node(1)]);
    assert_eq!((involved.slots, involved.ballots), (vec![4], vec![(2, 1)]));
    assert_eq!(involved.key.as_deref(), Some("a b"));
}

#[test]
fn a_renamed_check_is_shown_by_its_new_name_and_hashed_by_its_old_one() {
    let values = vec![
        ("check", Value::Check("ghost".into())),
        ("cause", Value::Cause(FailureReason::text("boom"))),
    ];
    let reason = FailureReason::new("wrong_before_audit", "({check}): {cause}", values);
    assert_eq!(reason.to_string(), "(reference-model): boom");
    let released = "the history was wrong before the audit began (ghost): boom";
    assert_eq!(fingerprint_of(&reason), fingerprint("agreement", released));
}

#[test]
fn an_assertion_with_a_note_keeps_its_stored_fingerprint() {
    let text = "contract EverySlotIsProposed: the leader of ballot 2.24.r2 recovers only 2 of the slots in 64..67 \
                (engine/src/roles/proposer/phase1.rs:282)";
    for (note, stored) in [
        (None, "contract-96ba977c"),
        (Some("in a copy".to_owned()), "contract-9a4a8dfb"),
    ] {
        let mut record = RunRecord::blank("a", 0, Verdict::Pass);
        RunFailure::safety("contract", FailureReason::text(text))
            .with_note(note)
            .write_to(&mut record);
        assert_eq!(record.fingerprint(), "contract-96ba977c");
        let former = record.identity.former_fingerprint.as_deref();
        assert_eq!(former.unwrap_or(record.fingerprint()), stored);
    }
}
