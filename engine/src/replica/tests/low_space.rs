//! Tests of the accepts that a follower takes under a reservation.

use super::*;
use crate::budget::{Capacity, SpaceOffer};
use crate::codec::command::BatchBuilder;
use crate::ids::{Sequence, SessionId};
use crate::log::store::SpaceReport;
use crate::reservation::Reservation;

const LEADER: NodeId = NodeId(1);
/// The capacity of the reservation, whose window holds three of the test's values.
const RESERVED: Capacity = Capacity::new(18_000, 8000);

/// Returns those of `slots` in which a follower that has `held` takes an accept.
fn taken_with(held: Capacity, slots: &[u64]) -> Vec<u64> {
    let ((mut replica, mut fx), ballot) = (replica(None), Ballot::ZERO.next_for(LEADER));
    promise_durably(&mut replica.core, ballot);
    replica.use_budget();
    replica.executor.set_reservation(Reservation {
        snapshot_bytes: RESERVED.snapshot_bytes,
        window_bytes: RESERVED.window_bytes,
        ..Reservation::default()
    });
    let report = SpaceReport {
        offer: SpaceOffer {
            held,
            next: held.room(),
            most: held.room(),
        },
        is_final: held != RESERVED,
        ..SpaceReport::default()
    };
    replica.on_space(NOW, report, &mut fx);
    assert_eq!(replica.lacks_space(), held != RESERVED);
    let put = encoded(Operation::Put {
        key: b"k",
        value: &[0; 2500],
    });
    let takes = |slot: &u64| {
        let mut batch = BatchBuilder::default();
        batch.push_apply(SessionId(1), Sequence(*slot), Sequence(0), &put);
        replica.on_accept(
            NOW,
            LEADER,
            ballot,
            Slot(*slot),
            batch.finish(),
            Slot(0),
            &mut fx,
        );
        replica.core.acceptor.accepted(Slot(*slot)).is_some()
    };
    slots.iter().copied().filter(takes).collect()
}

#[test]
fn lagging_follower_takes_one_window_and_the_first_unapplied_slot() {
    assert_eq!(taken_with(RESERVED, &[1, 2, 3, 4, 5, 0]), [1, 2, 3, 0]);
}

#[test]
fn follower_that_has_lost_space_takes_nothing() {
    for held in [Capacity::new(17_000, 8000), Capacity::new(18_000, 7000)] {
        assert_eq!(taken_with(held, &[0, 1]), [0; 0]);
    }
}
