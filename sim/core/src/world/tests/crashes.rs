//! Kills, power losses and restarts.

use super::*;

#[test]
fn crashed_process_restarts_when_its_fault_ends() {
    let now = Fault::on("kill", r1());
    assert_eq!(
        lifecycle_events(&[(600, 400, now.clone())]),
        [(600, "r1 killed".to_owned()), (1000, "r1 boots".to_owned())]
    );
    for deaths in [1, 3] {
        let recovery =
            Fault::on("power-loss", r1()).with("boundary", CrashTiming::InRecovery { deaths });
        let events: Vec<String> = lifecycle_events(&[(600, 400, recovery)])
            .into_iter()
            .map(|(_, text)| text)
            .collect();
        let each = ["r1 loses power", "r1 boots"];
        assert_eq!(events, each.repeat(1 + usize::from(deaths)));
    }
    let in_step = Fault::on("kill", r1()).with("boundary", CrashTiming::InStep);
    let deaths = lifecycle_events(&[(600, 400, in_step)]);
    assert!(
        deaths[0].1 == "r1 killed"
            && (600..700).contains(&deaths[0].0)
            && deaths[1] == (1000, "r1 boots".to_owned()),
        "{deaths:?}"
    );
    // A second fault on a crashed replica causes neither an early restart nor a second one.
    let twice = lifecycle_events(&[(600, 800, now.clone()), (700, 100, now)]);
    assert_eq!(
        twice,
        [(600, "r1 killed".to_owned()), (1400, "r1 boots".to_owned())]
    );
}

#[test]
fn crash_in_a_step_discards_the_remaining_outputs() {
    let parities = |boundary: CrashTiming| {
        let mut found = std::collections::BTreeSet::new();
        for seed in 0..40 {
            let mut plan = testing::with(&[(
                600,
                2400,
                Fault::on("kill", r1()).with("boundary", boundary.clone()),
            )]);
            plan.seed = seed;
            plan.workload.operations = 0;
            let mut world = world(plan, HeartbeatCounter::default());
            world.run_until(Instant(2_000_000_000));
            found.insert(world.observer().0 % 2);
        }
        found.len()
    };
    // r1 sends two heartbeats in each step. Only a crash between them makes the total odd.
    assert_eq!(
        (parities(CrashTiming::Now), parities(CrashTiming::InStep)),
        (1, 2)
    );
}

/// Counts the heartbeats that r1 sends.
#[derive(Clone, Default)]
struct HeartbeatCounter(usize);

impl Observer for HeartbeatCounter {
    fn on(&mut self, _: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        self.0 += usize::from(matches!(
            event,
            Event::Sent { from: Endpoint::Node(Node(0)), bytes, .. } if bytes[0] == b'H',
        ));
        ControlFlow::Continue(())
    }
}

#[test]
fn messages_outlive_the_boot_that_sent_them() {
    let mut plan = testing::with(&[(600, 1, Fault::on("kill", r1()))]);
    plan.network.latency = Distribution::Uniform(Span::from_millis(5), Span::from_millis(80));
    assert!(run_plan(plan).milestones(Milestone::StaleMessageDelivered) > 0);
}

/// Counts the sectors of r1 that are reported as durable while its power is off.
#[derive(Clone, Default)]
struct SurvivingSectors {
    power_off: bool,
    sectors: usize,
}

impl Observer for SurvivingSectors {
    fn on(&mut self, _: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        match event {
            Event::PowerLost(Node(0)) => self.power_off = true,
            Event::Boot { node: Node(0), .. } => self.power_off = false,
            Event::Synced {
                node: Node(0),
                sectors,
                ..
            } if self.power_off => self.sectors += sectors.len(),
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

#[test]
fn unsynced_data_that_survives_a_power_loss_is_reported_as_durable() {
    let survives = |keep| {
        let losses = (0..20).map(|seed| {
            let loss = Fault::on("power-loss", r1()).with("keep", keep);
            let mut plan = testing::with(&[(500 + 7 * seed, 100, loss)]);
            plan.disk.sync = Distribution::Constant(Span::from_millis(20));
            let mut world = world(plan, SurvivingSectors::default());
            world.run_until(Instant(1_000_000_000));
            world.observer().sectors
        });
        losses.sum::<usize>()
    };
    assert!(survives(UnsyncedSurvival::Everything) > 0);
    assert_eq!(survives(UnsyncedSurvival::Nothing), 0);
}
