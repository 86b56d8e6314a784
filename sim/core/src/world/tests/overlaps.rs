//! Overlapping faults of one kind on one replica.

use super::*;
use crate::world::machine::State;

#[test]
fn overlapping_faults_each_end_at_their_own_time() {
    let now = Fault::on("kill", r1());
    let down = lifecycle_events(&[(600, 400, now.clone()), (700, 800, now)]);
    assert_eq!(
        down,
        [(600, "r1 killed".to_owned()), (1500, "r1 boots".to_owned())]
    );
    let at = |time: u64| Instant(time * 1_000_000);
    let pauses = [(600, 400), (700, 800)].map(|(at, hold)| (at, hold, Fault::on("pause", r1())));
    let mut paused = world(testing::with(&pauses), ());
    for (time, state) in [(1400, State::Paused), (1600, State::Up)] {
        paused.run_until(at(time));
        assert_eq!(paused.cluster().machines[Node(0)].state, state, "at {time}");
    }
    let drift = |ppm| Fault::on("clock-drift", r1()).with("rate", ppm);
    let drifts = [(600, 400, drift(100_000)), (700, 800, drift(200_000))];
    let mut drifting = world(testing::with(&drifts), ());
    let mut last = 0;
    for (time, ticks) in [(600, 600), (700, 110), (1500, 960), (2000, 500)] {
        drifting.run_until(at(time));
        let mono = drifting.cluster().machines[Node(0)]
            .clock
            .now(at(time))
            .mono
            / 1_000_000;
        assert_eq!(mono - last, ticks, "until {time}");
        last = mono;
    }
}

#[test]
fn two_pending_crashes_both_fire() {
    let before = |moment| Fault::on("kill", r1()).with("boundary", CrashTiming::Before(moment));
    let send = before(TriggerEvent::Send(Vec::new()).into());
    let sync = before(TriggerEvent::Sync(String::new()).into());
    let deaths = lifecycle_events(&[(600, 200, send), (610, 1500, sync)]);
    let deaths: Vec<&str> = deaths.iter().map(|(_, text)| text.as_str()).collect();
    assert_eq!(deaths, ["r1 killed", "r1 boots"].repeat(2));
}
