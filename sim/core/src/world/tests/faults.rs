//! Each kind of fault takes effect and is counted.

use super::*;

#[test]
fn every_fault_kind_takes_effect() {
    let to_r1 = |kind| Fault::new(kind).with("to", r1());
    let ms = Span::from_millis;
    let cases = [
        (
            testing::cut(PartitionShape::IsolateLeader),
            Effect::Partition,
        ),
        (to_r1("clog"), Effect::Clog),
        (to_r1("slow-link").with("by", ms(7)), Effect::SlowLink),
        (to_r1("lose").with("rate", 300_000), Effect::Lose),
        (
            to_r1("duplicate")
                .with("rate", 300_000)
                .with("later", ms(30)),
            Effect::Duplicate,
        ),
        (to_r1("corrupt").with("rate", 300_000), Effect::Corrupt),
        (to_r1("delay").with("by", ms(30)), Effect::Delay),
        (to_r1("hold-back"), Effect::HoldBack),
        (Fault::on("kill", r1()), Effect::Kill),
        (
            Fault::on("kill", r1()).with("boundary", CrashTiming::InStep),
            Effect::DiedInStep,
        ),
        (
            Fault::on("kill", r1()).with("boundary", CrashTiming::IN_RECOVERY),
            Effect::DiedInRecovery,
        ),
        (Fault::on("power-loss", r1()), Effect::PowerLoss),
        (
            Fault::on("power-loss", r1())
                .with("keep", UnsyncedSurvival::Nothing)
                .with("boundary", CrashTiming::InStep),
            Effect::DiedInStep,
        ),
        (
            Fault::on("kill", r1()).with(
                "boundary",
                CrashTiming::Before(TriggerEvent::Send(Vec::new()).into()),
            ),
            Effect::DiedAtMoment,
        ),
        (Fault::on("pause", r1()), Effect::Pause),
        (
            Fault::on("slow-cpu", r1()).with("by", ms(3)),
            Effect::SlowCpu,
        ),
        (
            Fault::on("sync-failure", ReplicaTarget::All).with("rate", 900_000),
            Effect::SyncFailure,
        ),
        (
            Fault::on("write-failure", ReplicaTarget::All).with("rate", 900_000),
            Effect::WriteFailure,
        ),
        (Fault::on("disk-full", ReplicaTarget::All), Effect::DiskFull),
        (
            Fault::on("slow-disk", ReplicaTarget::All).with("by", ms(4)),
            Effect::SlowDisk,
        ),
        (
            Fault::on("disk-stall", ReplicaTarget::All),
            Effect::DiskStall,
        ),
        (Fault::on("bit-rot", ReplicaTarget::All), Effect::BitRot),
        (
            Fault::on("clock-drift", r1()).with("rate", 400),
            Effect::ClockDrift,
        ),
    ];
    let quiet = run_plan(testing::with(&[]));
    for (fault, effect) in cases {
        assert_eq!(
            quiet.effects(effect),
            0,
            "{} without a fault",
            effect.name()
        );
        let world = run_plan(testing::with(&[(600, 400, fault.clone())]));
        assert!(world.effects(effect) > 0, "{} had no effect", fault.kind());
        assert!(
            world.are_ready(&[Node(0), Node(1), Node(2)]),
            "{}: {:?}",
            fault.kind(),
            world.describe_lagging(&[Node(0), Node(1), Node(2)])
        );
        assert_ne!(world.digest(), quiet.digest());
    }
    let read_failure = [
        (600, 50, Fault::on("kill", r1())),
        (
            550,
            400,
            Fault::on("read-failure", r1()).with("rate", 900_000),
        ),
    ];
    let world = run_plan(testing::with(&read_failure));
    assert!(world.effects(Effect::ReadFailure) > 0 && world.milestones(Milestone::Halted) > 0);
}

#[test]
fn background_network_faults_take_effect() {
    let mut plan = testing::plan(3);
    (
        plan.network.loss,
        plan.network.duplicate,
        plan.network.corrupt,
    ) = (10_000, 10_000, 10_000);
    let world = run_plan(plan);
    for effect in [
        Effect::NetworkLoss,
        Effect::NetworkDuplicate,
        Effect::NetworkCorrupt,
        Effect::Reorder,
    ] {
        assert!(world.effects(effect) > 0, "{}", effect.name());
    }
}

#[test]
fn partition_reports_the_number_of_reachable_peers() {
    let [chain, one_way] = [PartitionShape::Chain, PartitionShape::OneWay].map(testing::cut);
    let events = lifecycle_events(&[(600, 400, chain), (700, 100, one_way)]);
    let events: Vec<(u64, &str)> = events.iter().map(|(ms, text)| (*ms, &text[..])).collect();
    assert_eq!(
        events,
        [
            (600, "contacts [1, 2, 1]"),
            (700, "contacts [0, 1, 1]"),
            (800, "contacts [1, 2, 1]"),
            (1000, "contacts [2, 2, 2]"),
        ]
    );
}

#[test]
fn isolating_the_primary_causes_one_leader_change_and_two_live_leaders() {
    let world = run_plan(testing::with(&[(
        600,
        800,
        testing::cut(PartitionShape::IsolateLeader),
    )]));
    assert_eq!(
        (
            world.milestones(Milestone::LeaderChanged),
            world.milestones(Milestone::TwoLeadersAlive)
        ),
        (1, 1),
        "{:?}",
        world.cluster().trackers.leaders
    );
    assert!(world.milestones(Milestone::ClientRetried) > 0);
}

#[test]
fn failure_rate_of_zero_fails_no_operation() {
    let never = Fault::on("sync-failure", ReplicaTarget::All).with("rate", 0);
    let mut world = world(testing::with(&[(0, 2000, never)]), ());
    world.run_until(Instant(2_000_000_000));
    assert_eq!(world.effects(Effect::SyncFailure), 0);
}
