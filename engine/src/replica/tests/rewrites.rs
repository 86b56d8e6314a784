//! Tests of a boot from a log whose open records a compaction has copied.

use super::*;

/// Returns the copy of a replica that accepted slots 1 and 2, then learned another value for 2.
fn rewrite_with_superseded_accept() -> (Ballot, Vec<Record>) {
    let ballot = Ballot::ZERO.next_for(NodeId(1));
    let vote = |slot| vote_record(Slot(slot), ballot, Value::noop());
    let (slot, value) = (Slot(2), Value([1].into()));
    (
        ballot,
        vec![vote(1), vote(2), Record::Learned { slot, value }],
    )
}

#[test]
fn rewritten_records_suffice_for_a_promise() {
    let (ballot, records) = rewrite_with_superseded_accept();
    let (mut replica, mut fx) = booted_from(ballot, records);
    replica.on_prepare(NOW, ballot.node, ballot, Slot(0), &mut fx);
    replica.on_prepare(NOW, ballot.node, ballot, Slot(2), &mut fx);
    let reported = fx.sends.iter().filter_map(|(_, message)| match message {
        Message::Promise { votes, .. } => votes.first().map(|vote| (vote.slot, vote.chosen)),
        _ => None,
    });
    assert!(reported.eq([(Slot(1), false), (Slot(2), true)]));
}

#[test]
fn chosen_value_is_logged_again_after_an_interrupted_rewrite() {
    let (ballot, mut records) = rewrite_with_superseded_accept();
    // The log holds the earlier `Learned` record, followed by only the accepts of the rewrite.
    records.rotate_right(1);
    let learned = records[0].clone();
    let (mut replica, mut fx) = booted_from(ballot, records);
    replica.learn(NOW, Slot(2), Value([1].into()), &mut fx);
    assert_eq!(fx.records, [learned]);
}
