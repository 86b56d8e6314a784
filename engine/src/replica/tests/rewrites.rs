//! Tests of log cleaning, which rewrites the uncommitted slots when many accepts are superseded.

use super::*;
use crate::effects::LogRewrite;

/// Durably accepts slots 1 and 2 at a peer's next ballot, and clears the records of those accepts
/// from `fx`.
fn accept_at_next_ballot(replica: &mut TestReplica, fx: &mut Effects) -> Ballot {
    let ballot = replica.core.acceptor.promised().next_for(NodeId(1));
    let core = &mut replica.core;
    promise(core, ballot);
    core.outbox.on_promise_durable(ballot, &mut core.probe);
    for slot in [Slot(1), Slot(2)] {
        replica.on_accept(NOW, ballot.node, ballot, slot, Value::noop(), Slot(0), fx);
    }
    fx.records.clear();
    durable(replica, fx);
    ballot
}

fn durable(replica: &mut TestReplica, fx: &mut Effects) {
    let last = replica.core.outbox.append();
    replica.on_durable(CLOCKS, last, fx);
}

#[test]
fn eight_segments_of_superseded_accepts_trigger_a_rewrite_and_a_snapshot() {
    let (mut replica, mut fx) = replica(None);
    replica.core.config.segment_bytes = replica.core.config.block_bytes;
    for _ in 0..9 {
        accept_at_next_ballot(&mut replica, &mut fx);
        assert_eq!(fx.rewritten, None);
    }
    let ballot = accept_at_next_ballot(&mut replica, &mut fx);
    let vote = |slot| vote_record(Slot(slot), ballot, Value::noop());
    assert_eq!(fx.records, [vote(1), vote(2)]);
    let Some(LogRewrite { from, last }) = fx.rewritten.take() else {
        panic!("the rewrite is not reported");
    };
    assert_eq!(from, Slot(0));
    replica.on_durable(CLOCKS, Lsn(last.0 - 1), &mut fx);
    assert_eq!(fx.snapshot, None, "the rewrite is not durable yet");
    replica.on_durable(CLOCKS, last, &mut fx);
    assert!(fx.snapshot.is_some() && fx.rewritten.is_none());
}

/// Returns the rewrite of a replica that accepted slots 1 and 2, then learned another value for 2.
fn rewrite_with_superseded_accept() -> (Ballot, Vec<Record>) {
    let (mut replica, mut fx) = replica(None);
    let ballot = accept_at_next_ballot(&mut replica, &mut fx);
    replica.learn(NOW, Slot(2), Value([1].into()), &mut fx);
    fx.records.clear();
    replica.clean_log(&mut fx);
    (ballot, fx.records)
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
