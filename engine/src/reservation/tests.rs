//! Tests of the rules by which a leader sizes the reservation.

use proptest::prelude::*;

use super::*;

const MIB: u64 = 1 << 20;

fn demand(total: u64, replies: u64, bytes: u64, frees_space: bool) -> Demand {
    let cost = Cost {
        bytes,
        growth: bytes,
    };
    Demand {
        state: SnapshotSize { total, replies },
        pipeline_bytes: bytes,
        blocked: BlockedCommand { cost, frees_space },
        batch_bytes: 2 * MIB,
    }
}

/// Takes every step from `start` that disks of `room` allow.
fn settled(start: Reservation, demand: &Demand, room: u64) -> Reservation {
    let supply = Supply {
        room,
        smallest_voter: NodeId(2),
        ceiling: room,
    };
    let steps = std::iter::successors(Some(start), |it| it.next(demand, &supply));
    let steps: Vec<_> = steps.take(10).collect();
    assert!(
        steps.len() < 6,
        "the reservation does not settle: {steps:#?}"
    );
    steps[steps.len() - 1]
}

#[test]
fn reservation_follows_the_state_in_large_steps() {
    let (mut current, mut steps) = (Reservation::default(), 0);
    for state in (0..1000).chain((0..1000).rev()).map(|it| it * MIB) {
        let next = settled(current, &demand(state, 0, 100, false), 1 << 40);
        steps += u32::from(std::mem::replace(&mut current, next) != next);
        assert!(
            (state + MIB..=3 * state + 12 * MIB).contains(&next.snapshot_bytes),
            "{state}: {next:?}"
        );
    }
    assert!(steps < 35, "{steps}");
}

#[test]
fn reservation_returns_to_a_lowered_budget_once_the_state_is_small() {
    let large = demand(10 * MIB, 0, 100, false);
    let mut current = settled(Reservation::default(), &large, 64 * MIB);
    let ceiling = 4 * MIB;
    for _ in 0..6 {
        // The voter keeps what it holds, and gets nothing beyond its budget.
        let supply = Supply {
            room: current.room().max(ceiling),
            smallest_voter: NodeId(2),
            ceiling,
        };
        let next = current.next(&demand(1000, 0, 100, false), &supply);
        current = next.unwrap_or(current);
    }
    assert!(current.room() <= ceiling, "{current:?}");
}

#[test]
fn a_window_that_lacks_one_byte_rises_in_a_few_steps() {
    let full = Reservation {
        snapshot_bytes: 36_004,
        window_bytes: 36_068,
        ceiling: 180_276,
        ..Reservation::default()
    };
    let mut demand = demand(16_979, 161, 36_069, false);
    demand.blocked.cost.growth = 1564;
    assert!(settled(full, &demand, full.room()).admits_blocked(&demand));
}

#[test]
fn a_later_leader_learns_that_the_disks_have_space_again() {
    let demand = demand(MIB, 0, 100, false);
    let tight = settled(Reservation::default(), &demand, 64 * MIB);
    assert_eq!(settled(tight, &demand, 100 * MIB), tight);
    assert_eq!(settled(tight, &demand, 128 * MIB).ceiling, 128 * MIB);
}

#[test]
fn full_disks_name_the_smallest_voter_and_limit_the_replies() {
    let full = settled(
        Reservation::default(),
        &demand(12 * MIB, 4 * MIB, 100, false),
        16 * MIB,
    );
    assert_eq!((full.limited_by, full.room()), (Some(NodeId(2)), 16 * MIB));
    assert_eq!(full.reply_bytes, full.snapshot_bytes / 16);
    let write = demand(8 * MIB, 0, MIB, false);
    let relieved = settled(full, &write, 16 * MIB);
    assert!(relieved.limited_by.is_none() && relieved.admits_blocked(&write));
}

#[test]
fn full_reservation_settles_just_below_the_last_step() {
    let start = Reservation {
        snapshot_bytes: 92_508,
        window_bytes: 19_657,
        ..Reservation::default()
    };
    let mut demand = demand(12_791, 4_983, 49_245, false);
    (demand.blocked.cost.growth, demand.batch_bytes) = (2_113, 8_192);
    assert_eq!(settled(start, &demand, 172_160).room(), start.room());
}

proptest! {
    #[test]
    fn reservation_settles_within_the_disks_and_admits_a_deletion(
        room in 16u64 << 10..64 * MIB,
        demands in prop::collection::vec((0u64..120, 0u64..100, 0u32..22, any::<bool>()), 1..6),
    ) {
        let mut current = Reservation::default();
        for (percent, of_replies, shift, frees_space) in demands {
            let state = room * percent / 100;
            current = settled(current, &demand(state, state * of_replies / 100, 1 << shift, frees_space), room);
            prop_assert!(current.room() <= room);
            let deletion = demand(state, state * of_replies / 100, 400, true);
            prop_assert!(settled(current, &deletion, room).admits_blocked(&deletion));
        }
    }
}
