//! Expiry, with timekeepers whose ticks are delayed and lost. `sim/tests/server_expiry` has a whole cluster.

use std::time::Duration;

use super::*;

/// Polls at `millis`, and applies the tick at once. Returns its response.
fn tick(store: &mut Store, keeper: &mut Timekeeper, millis: u64) -> Option<String> {
    let tick = keeper.poll(store.clock().unwrap(), Duration::from_millis(millis))?;
    keeper.on_applied(tick);
    Some(run_command(store, &Command::Tick(tick)))
}

#[test]
fn a_key_expires_just_after_its_time_and_an_idle_store_needs_few_ticks() {
    let (mut store, mut keeper) = (raised(), Timekeeper::new(1000));
    run(&mut store, "SET permanent 1");
    assert_eq!(tick(&mut store, &mut keeper, 0), None);
    assert_eq!(tick(&mut store, &mut keeper, 9_000), None);
    run(&mut store, "SET lock 1 EX 1000");
    let (mut now, mut ticks) = (10_000, 0);
    while run(&mut store, "EXISTS lock") == "1" {
        let left = run(&mut store, "PTTL lock").parse::<u64>().unwrap();
        assert!(
            left.abs_diff(1_011_000_u64.saturating_sub(now)) <= 1_020,
            "{left} at {now}"
        );
        ticks += tick(&mut store, &mut keeper, now).iter().count();
        now += 10;
    }
    assert!((1_011_000..1_011_030).contains(&now), "expired at {now}");
    assert!(ticks < 1_200, "{ticks} ticks");
    assert_eq!(
        (run(&mut store, "KEYS *"), store.count_expiring_keys()),
        ("[permanent]".into(), 0)
    );
}

#[test]
fn many_keys_expire_over_several_ticks() {
    let (mut store, mut keeper) = (raised(), Timekeeper::new(0));
    (0..10_000).for_each(|key| drop(run(&mut store, &format!("SET {key} 1 PX 5"))));
    let responses = [0, 0, 9, 9].map(|millis| tick(&mut store, &mut keeper, millis).unwrap());
    assert_eq!(responses, ["1", "0", "1", "0"]);
    assert_eq!(
        (run(&mut store, "DBSIZE"), store.size_bytes()),
        ("0".into(), 0)
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn no_key_expires_early(
        steps in prop::collection::vec((0u8..6, 0usize..3, 0u64..30_000, any::<prop::sample::Index>()), 0..200),
    ) {
        // The clocks run fast by 10%, at the true rate, and slow by 10%.
        let (mut keepers, mut states) = ([(); 3].map(|()| Timekeeper::new(100_000)), vec![raised()]);
        let (mut store, mut in_flight, mut earliest, mut now) = (raised(), Vec::new(), [0; 3], 0);
        for (action, node, micros, choice) in steps {
            now += micros;
            match action {
                0 if run(&mut store, &format!("SET {node} 1 NX PX 40")) == "Ok" => earliest[node] = now + 40_000,
                1 | 2 => {
                    let seen = if action == 1 { &store } else { choice.get(&states) };
                    let local = Duration::from_nanos(now * [1100, 1000, 900][node] + 7_777_777 * node as u64);
                    let tick = keepers[node].poll(seen.clock().unwrap(), local);
                    in_flight.extend(tick.map(|tick| (node, tick)));
                }
                3.. if !in_flight.is_empty() => {
                    let (node, tick) = in_flight.remove(choice.index(in_flight.len()));
                    if run_command(&mut store, &Command::Tick(tick)) != "Nil" && action != 3 {
                        keepers[node].on_applied(tick);
                    }
                }
                _ => {}
            }
            states.push(store.clone());
            for key in (0..3).filter(|key| now < earliest[*key]) {
                prop_assert_eq!(run(&mut store, &format!("EXISTS {key}")), "1");
            }
        }
    }
}
