//! Small plans for the tests of this crate and of the crates that depend on it.

use crate::internal::fault::{
    CrashTiming, Fault, FaultBudget, LinkFault, NonCoreFault, Partition, PartitionShape,
    ReplicaTarget, UnsyncedSurvival,
};
use crate::internal::plan::{
    Checks, Clock, Cluster, Disk, Distribution, Heal, Network, OperationMix, Plan, RunLimits,
    TimedFault, Workload,
};
use synod_adapter::ids::{Client, FaultNumber, Node};
use synod_adapter::settings::EngineSettings;
use synod_adapter::time::{Instant, Span};

/// Returns a plan without faults, in which two clients issue 120 operations.
pub fn plan(replicas: u8) -> Plan {
    let ms = Span::from_millis;
    Plan {
        scenario: "test".to_owned(),
        seed: 1,
        cluster: Cluster {
            replicas,
            knobs: EngineSettings::default(),
            voters: None,
            version: None,
        },
        network: Network {
            latency: Distribution::Uniform(ms(1), ms(3)),
            bandwidth: 0,
            loss: 0,
            duplicate: 0,
            duplicate_later: ms(500),
            corrupt: 0,
            beyond_contract: false,
        },
        disk: Disk {
            access: Distribution::Constant(Span::from_micros(20)),
            sync: Distribution::Uniform(Span::from_micros(100), ms(1)),
            capacity: 1 << 26,
            reserve: false,
        },
        clocks: vec![Clock::default(); usize::from(replicas)],
        workload: Workload {
            clients: 2,
            idle: Vec::new(),
            operations: 120,
            sticky: 0,
            keys: 4,
            hot: 0,
            mix: OperationMix {
                get: 4,
                put: 3,
                append: 2,
                cas: 1,
                delete: 0,
            },
            pipeline: 2,
            think: Distribution::Uniform(ms(5), ms(60)),
            open: false,
            attempt_timeout: ms(200),
            patience: Span::from_secs(2),
            duplicate: 0,
            abandon: 0,
            reads: Default::default(),
            value_size: 0,
            boundaries: 0,
            repeats: 0,
        },
        script: Vec::new(),
        nemesis: Vec::new(),
        budget: FaultBudget::Survivable,
        heal: Heal {
            at: Instant(3_000_000_000),
            core: (0..replicas).map(Node).collect(),
            others: NonCoreFault::Gone,
            progress_within: Span::from_secs(5),
            first_answer_within: Span::from_secs(5),
        },
        checks: Checks::default(),
        end: RunLimits {
            time: Instant(30_000_000_000),
            events: 1_000_000,
        },
        strategy: crate::choices::Strategy::default(),
        overrides: Vec::new(),
        branches: Vec::new(),
        strikes: Vec::new(),
    }
}

/// Returns a plan with three replicas and these faults, as (start in ms, duration in ms, fault).
pub fn with(faults: &[(u64, u64, Fault)]) -> Plan {
    let ms = Span::from_millis;
    let mut plan = plan(3);
    plan.nemesis = faults
        .iter()
        .zip(1..)
        .map(|((at, hold, fault), number)| TimedFault {
            number: FaultNumber(number),
            at: Instant(0) + ms(*at),
            hold: ms(*hold),
            fault: fault.clone(),
        })
        .collect();
    plan
}

/// Returns a partition of r1, r2 and r3 in this shape, with client c2 on the leader's side.
pub fn cut(cut: PartitionShape) -> Fault {
    Fault::Partition(Partition::Cut {
        cut,
        order: (0..3).map(Node).collect(),
        clients: vec![Client(1)],
    })
}

/// Returns a plan with background network faults and a mix of network, process and disk faults.
pub fn storm(seed: u64) -> Plan {
    let mut plan = with(&[
        (100, 300, cut(PartitionShape::OneWay)),
        (
            300,
            200,
            Fault::PowerLoss {
                who: ReplicaTarget::Nodes(vec![Node(2)]),
                keep: UnsyncedSurvival::Any,
                boundary: CrashTiming::InStep,
            },
        ),
        (700, 300, Fault::Pause(ReplicaTarget::Nodes(vec![Node(1)]))),
        (
            900,
            300,
            Fault::Kill {
                who: ReplicaTarget::Leader,
                boundary: CrashTiming::IN_RECOVERY,
            },
        ),
        (
            1500,
            400,
            Fault::Links {
                from: ReplicaTarget::All,
                to: ReplicaTarget::Nodes(vec![Node(0)]),
                fault: LinkFault::Clog,
            },
        ),
        (
            1600,
            400,
            Fault::SlowDisk {
                who: ReplicaTarget::All,
                by: Span::from_millis(2),
            },
        ),
    ]);
    plan.seed = seed;
    (
        plan.network.loss,
        plan.network.duplicate,
        plan.network.corrupt,
    ) = (20_000, 20_000, 5_000);
    plan
}
