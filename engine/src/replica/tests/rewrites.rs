//! Tests of log cleaning, which rewrites the uncommitted slots when many accepts are superseded.

use super::*;
use crate::effects::Rewritten;

/// Durably accepts slots 1 and 2 at a peer's next ballot, and clears the records of those accepts
/// from `fx`.
fn votes_anew(replica: &mut Replica<KeyValue, Full>, fx: &mut Effects) -> Ballot {
    let ballot = replica.acceptor.promised().next_for(NodeId(1));
    replica.acceptor.on_prepare(ballot, &mut replica.probe);
    replica
        .outbox
        .on_promise_durable(ballot, &mut replica.probe);
    for slot in [Slot(1), Slot(2)] {
        replica.on_accept(NOW, ballot.node, ballot, slot, Value::noop(), Slot(0), fx);
    }
    fx.records.clear();
    durable(replica, fx);
    ballot
}

fn durable(replica: &mut Replica<KeyValue, Full>, fx: &mut Effects) {
    let last = replica.outbox.append();
    replica.on_durable(CLOCKS, last, fx);
}

#[test]
fn eight_segments_of_overruled_votes_make_way_for_a_snapshot() {
    let (mut replica, mut fx) = replica(None);
    replica.config.segment_bytes = replica.config.block_bytes;
    for _ in 0..9 {
        votes_anew(&mut replica, &mut fx);
        assert_eq!(fx.rewritten, None);
    }
    let ballot = votes_anew(&mut replica, &mut fx);
    let vote = |slot| Record::Vote {
        slot: Slot(slot),
        ballot,
        value: Value::noop(),
    };
    assert_eq!(fx.records, [vote(1), vote(2)]);
    let Some(Rewritten { from, last }) = fx.rewritten.take() else {
        panic!("the log is not told");
    };
    assert_eq!(from, Slot(0));
    replica.on_durable(CLOCKS, Lsn(last.0 - 1), &mut fx);
    assert_eq!(fx.snapshot, None, "it would need the old votes");
    replica.on_durable(CLOCKS, last, &mut fx);
    assert!(fx.snapshot.is_some() && fx.rewritten.is_none());
}

/// Returns the rewrite of a replica that accepted slots 1 and 2, then learned another value for 2.
fn rewritten_with_an_overruled_vote() -> (Ballot, Vec<Record>) {
    let (mut replica, mut fx) = replica(None);
    let ballot = votes_anew(&mut replica, &mut fx);
    replica.learn(NOW, Slot(2), Value([1].into()), &mut fx);
    fx.records.clear();
    replica.clean(&mut fx);
    (ballot, fx.records)
}

fn booted_from(promised: Ballot, records: Vec<Record>) -> (Replica<KeyValue, Full>, Effects) {
    let recovered = Recovered {
        promised,
        records,
        ..Recovered::default()
    };
    booted(None, recovered)
}

#[test]
fn what_was_rewritten_is_all_that_a_promise_needs() {
    let (ballot, records) = rewritten_with_an_overruled_vote();
    let (mut replica, mut fx) = booted_from(ballot, records);
    replica.on_prepare(NOW, ballot.node, ballot, Slot(0), &mut fx);
    replica.on_prepare(NOW, ballot.node, ballot, Slot(2), &mut fx);
    let told = fx.sends.iter().filter_map(|(_, message)| match message {
        Message::Promise { votes, .. } => votes.first().map(|vote| (vote.slot, vote.chosen)),
        _ => None,
    });
    assert!(told.eq([(Slot(1), false), (Slot(2), true)]));
}

#[test]
fn behind_a_rewrite_that_was_cut_short_the_chosen_value_is_recorded_again() {
    let (ballot, mut records) = rewritten_with_an_overruled_vote();
    // The log holds the earlier `Learned` record, followed by only the accepts of the rewrite.
    records.rotate_right(1);
    let learned = records[0].clone();
    let (mut replica, mut fx) = booted_from(ballot, records);
    replica.learn(NOW, Slot(2), Value([1].into()), &mut fx);
    assert_eq!(fx.records, [learned]);
}
