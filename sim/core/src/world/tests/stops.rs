//! Clean stops.

use synod_builtin::paxos::Synod;

use super::*;

/// Runs the Paxos engine, whose r1 leads from 500 ms on, and returns the events after the first three boots.
fn events(faults: &[(u64, u64, Fault)]) -> (Vec<(u64, String)>, u64) {
    let campaign = [(400, 0, Fault::on("campaign", r1()))];
    let plan = testing::with(&[&campaign, faults].concat());
    let mut world = testing::world_of(&Synod, plan, LifecycleLog::default());
    world.run_until(Instant(3_000_000_000));
    let missed = world.cluster().trackers.missed_graces;
    (world.observer().0[3..].to_vec(), missed)
}

#[test]
fn an_engine_without_a_shutdown_exits_at_once() {
    assert_eq!(
        lifecycle_events(&[(600, 400, Fault::on("stop", r1()))]),
        [(600, "r1 exits".to_owned()), (1000, "r1 boots".to_owned())]
    );
}

#[test]
fn a_replica_restarts_once_it_has_exited_and_its_fault_has_ended() {
    for hold in [0, 400] {
        let (events, _) = events(&[(1000, hold, Fault::on("stop", r1()))]);
        let [(exit, exits), (boot, boots)] = &events[..] else {
            panic!("{events:?}");
        };
        assert_eq!([exits, boots], ["r1 exits", "r1 boots"]);
        assert!((1001..1150).contains(exit), "{events:?}");
        assert_eq!(*boot, (1000 + hold).max(*exit));
    }
}

#[test]
fn a_missed_grace_period_counts_unless_another_fault_explains_it() {
    let stop = Fault::on("stop", r1()).with("grace", Span::from_millis(2));
    let (alone, missed) = events(&[(1000, 0, stop.clone())]);
    let expected = [
        (1002, "r1 killed".to_owned()),
        (1002, "r1 boots".to_owned()),
    ];
    assert_eq!((&alone[..], missed), (&expected[..], 1));
    let (paused, missed) = events(&[(1000, 0, stop), (1001, 500, Fault::on("pause", r1()))]);
    assert_eq!((&paused[1..], missed), (&expected[..], 0));
}

#[test]
fn a_kill_during_a_stop_keeps_the_replica_down_for_its_own_time() {
    let [stop, kill] = ["stop", "kill"].map(|kind| Fault::on(kind, r1()));
    let (events, missed) = events(&[(1000, 0, stop), (1001, 500, kill)]);
    let expected = [
        (1001, "r1 killed".to_owned()),
        (1501, "r1 boots".to_owned()),
    ];
    assert_eq!((&events[..], missed), (&expected[..], 0));
}
