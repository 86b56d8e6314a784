//! Tests of a replica whose disk is nearly full.

use super::*;
use crate::log::store::SpaceLevel;

/// Returns whether a follower that holds `held`, and is low on space, accepts slot 5 from a leader
/// whose commit index is `committed`.
fn accepts_when_low(held: &[u64], committed: u64) -> bool {
    let (mut replica, mut fx) = replica(None);
    let (leader, ballot) = (NodeId(1), Ballot::ZERO.next_for(NodeId(1)));
    promise_durably(&mut replica.core, ballot);
    for slot in held.iter().copied().map(Slot) {
        replica.on_accept(NOW, leader, ballot, slot, Value::noop(), Slot(0), &mut fx);
    }
    replica.on_space(NOW, SpaceLevel::Low, &mut fx);
    let (value, committed) = (Value::noop(), Slot(committed));
    replica.on_accept(NOW, leader, ballot, Slot(5), value, committed, &mut fx);
    replica.core.acceptor.accepted(Slot(5)).is_some()
}

#[test]
fn follower_fills_holes_only_while_it_does_not_lag() {
    assert!(accepts_when_low(&[9], 0));
    assert!(accepts_when_low(&[0, 9], 1), "it has the committed value");
    assert!(!accepts_when_low(&[9], 1), "it must catch up");
    assert!(!accepts_when_low(&[4], 0), "the slot is new");
}
