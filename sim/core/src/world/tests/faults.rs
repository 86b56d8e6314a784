//! Each kind of fault takes effect and is counted.

use synod_scenario::fault::{
    LinkFault, MessageFault, MessageFilter, ReleaseEvent, SectorSelection,
};

use super::*;

#[test]
fn every_fault_kind_takes_effect() {
    let link = |fault| Fault::Links {
        from: ReplicaTarget::All,
        to: r1(),
        fault,
    };
    let messages = |fault| Fault::Messages {
        aim: MessageFilter {
            from: ReplicaTarget::All,
            to: r1(),
            kinds: Vec::new(),
            nth: None,
        },
        fault,
    };
    let ms = Span::from_millis;
    let cases = [
        (
            testing::cut(PartitionShape::IsolateLeader),
            Effect::Partition,
        ),
        (link(LinkFault::Clog), Effect::Clog),
        (link(LinkFault::Slow(ms(7))), Effect::SlowLink),
        (messages(MessageFault::Lose(300_000)), Effect::Lose),
        (
            messages(MessageFault::Duplicate {
                ppm: 300_000,
                later: ms(30),
            }),
            Effect::Duplicate,
        ),
        (messages(MessageFault::Corrupt(300_000)), Effect::Corrupt),
        (messages(MessageFault::Delay(ms(30))), Effect::Delay),
        (
            messages(MessageFault::HoldBack(ReleaseEvent::End)),
            Effect::HoldBack,
        ),
        (
            Fault::Kill {
                who: r1(),
                boundary: CrashTiming::Now,
            },
            Effect::Kill,
        ),
        (
            Fault::Kill {
                who: r1(),
                boundary: CrashTiming::InStep,
            },
            Effect::DiedInStep,
        ),
        (
            Fault::Kill {
                who: r1(),
                boundary: CrashTiming::IN_RECOVERY,
            },
            Effect::DiedInRecovery,
        ),
        (
            Fault::PowerLoss {
                who: r1(),
                keep: UnsyncedSurvival::Any,
                boundary: CrashTiming::Now,
            },
            Effect::PowerLoss,
        ),
        (
            Fault::PowerLoss {
                who: r1(),
                keep: UnsyncedSurvival::Nothing,
                boundary: CrashTiming::InStep,
            },
            Effect::DiedInStep,
        ),
        (
            Fault::Kill {
                who: r1(),
                boundary: CrashTiming::Before(Trigger::Send(Vec::new())),
            },
            Effect::DiedAtMoment,
        ),
        (Fault::Pause(r1()), Effect::Pause),
        (
            Fault::SlowCpu {
                who: r1(),
                by: ms(3),
            },
            Effect::SlowCpu,
        ),
        (
            Fault::SyncFailure {
                who: ReplicaTarget::All,
                ppm: 900_000,
            },
            Effect::SyncFailure,
        ),
        (
            Fault::WriteFailure {
                who: ReplicaTarget::All,
                ppm: 900_000,
            },
            Effect::WriteFailure,
        ),
        (Fault::DiskFull(ReplicaTarget::All), Effect::DiskFull),
        (
            Fault::SlowDisk {
                who: ReplicaTarget::All,
                by: ms(4),
            },
            Effect::SlowDisk,
        ),
        (Fault::DiskStall(ReplicaTarget::All), Effect::DiskStall),
        (
            Fault::BitRot {
                who: ReplicaTarget::All,
                spots: SectorSelection::anywhere(1),
            },
            Effect::BitRot,
        ),
        (
            Fault::ClockDrift {
                who: r1(),
                ppm: 400,
            },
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
        (
            600,
            50,
            Fault::Kill {
                who: r1(),
                boundary: CrashTiming::Now,
            },
        ),
        (
            550,
            400,
            Fault::ReadFailure {
                who: r1(),
                ppm: 900_000,
            },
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
    let never = Fault::SyncFailure {
        who: ReplicaTarget::All,
        ppm: 0,
    };
    let mut world = world(testing::with(&[(0, 2000, never)]), ());
    world.run_until(Instant(2_000_000_000));
    let failed = world
        .counters()
        .0
        .filter(|(effect, _)| *effect == Effect::SyncFailure);
    assert_eq!(failed.count(), 0);
}
