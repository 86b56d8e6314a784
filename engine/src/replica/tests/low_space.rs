//! Tests of a follower whose room is nearly used up.

use super::*;
use crate::codec::command::BatchBuilder;
use crate::ids::{Sequence, SessionId};
use crate::log::store::SpaceReport;

const LEADER: NodeId = NodeId(1);

fn follower_with(room: u64) -> (TestReplica, Effects) {
    let (mut replica, mut fx) = replica(None);
    promise_durably(&mut replica.core, Ballot::ZERO.next_for(LEADER));
    replica.use_budget();
    let report = SpaceReport {
        room,
        is_final: true,
        ..SpaceReport::default()
    };
    replica.on_space(NOW, report, &mut fx);
    (replica, fx)
}

/// Sends an accept of `operation` at `now`, and returns whether the follower holds it.
fn takes(
    (replica, fx): &mut (TestReplica, Effects),
    now: Mono,
    slot: u64,
    operation: Operation<'_>,
) -> bool {
    let (ballot, mut batch) = (Ballot::ZERO.next_for(LEADER), BatchBuilder::default());
    batch.push_apply(
        SessionId(1),
        Sequence(slot),
        Sequence(0),
        &encoded(operation),
    );
    replica.on_accept(now, LEADER, ballot, Slot(slot), batch.finish(), Slot(0), fx);
    replica.core.acceptor.accepted(Slot(slot)).is_some()
}

const PUT: Operation<'_> = Operation::Put {
    key: b"k",
    value: &[0; 2500],
};

#[test]
fn follower_declines_writes_beyond_its_room_but_takes_deletions() {
    let follower = &mut follower_with(50_000);
    let taken = (1..10).filter(|slot| takes(follower, NOW, *slot, PUT));
    assert_eq!(Vec::from_iter(taken), [1, 2, 3]);
    assert!(takes(follower, NOW, 10, Operation::Delete { key: b"k" }));
}

#[test]
fn declined_write_is_taken_once_the_leader_has_waited_for_it() {
    let follower = &mut follower_with(12_000);
    assert!(!takes(follower, NOW, 2, PUT));
    assert!(
        !takes(follower, NOW, 1, PUT),
        "the accept was only overtaken"
    );
    let later = NOW + follower.0.core.config.retransmit;
    assert!(takes(follower, later, 2, PUT));
    assert!(!takes(follower, later, 1, PUT), "both exceed the room");
    assert!(
        takes(follower, later, 0, PUT),
        "no later slot keeps the first one out"
    );
}

#[test]
fn ring_stands_in_for_the_log_space_of_a_repeated_accept() {
    let is_taken = |room, ring_room| {
        let follower = &mut follower_with(room);
        let report = SpaceReport {
            room,
            ring_room,
            is_final: true,
            ..SpaceReport::default()
        };
        follower.0.on_space(NOW, report, &mut follower.1);
        assert!(!takes(follower, NOW, 0, PUT));
        let later = NOW + follower.0.core.config.retransmit;
        takes(follower, later, 0, PUT)
    };
    assert!(!is_taken(4_000, 0));
    assert!(is_taken(4_000, 100_000));
    assert!(!is_taken(2_000, 100_000), "the state would exceed the room");
}
