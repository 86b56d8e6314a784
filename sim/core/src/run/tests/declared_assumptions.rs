//! What a subject declares of its quorums and its patience is what it is judged by.

use synod_adapter::ids::Node;
use synod_adapter::process::{Dialect, Process};
use synod_adapter::time::Span;
use synod_builtin::paxos::Synod;
use synod_port::files::FileName;
use synod_scenario::fault::{Fault, Who};

use crate::run::*;
use crate::world::testing;

/// The engine, so many times as slow to elect as the scenario says.
struct Declared {
    slower: u64,
    patience: u32,
    quorums: fn(u8) -> Vec<Vec<Node>>,
}

impl Subject for Declared {
    fn name(&self) -> &'static str {
        "declared"
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        Synod.format(setup, node)
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        let mut setup = setup.clone();
        let (least, most) = setup.knobs.election_timeout;
        setup.knobs.election_timeout = (Span(least.0 * self.slower), Span(most.0 * self.slower));
        Synod.make(&setup, node)
    }

    fn dialect(&self) -> &'static dyn Dialect {
        Synod.dialect()
    }

    fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
        (self.quorums)(setup.replicas)
    }

    fn patience(&self) -> u32 {
        self.patience
    }
}

fn everybody(replicas: u8) -> Vec<Vec<Node>> {
    vec![(0..replicas).map(Node).collect()]
}

fn record(subject: &'static Declared) -> RunRecord {
    run_judged(&RunSpec::new(testing::plan(3)), subject, ()).record
}

#[test]
fn the_quorums_that_are_declared_are_left_alone() {
    static USUAL: Declared = Declared {
        slower: 1,
        patience: 1,
        quorums: synod_adapter::contract::majorities,
    };
    static ALL: Declared = Declared {
        quorums: everybody,
        ..USUAL
    };
    static NONE: Declared = Declared {
        quorums: |_| Vec::new(),
        ..USUAL
    };
    let audits = [&USUAL, &ALL, &NONE].map(|subject| {
        let record = record(subject);
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        let owed = record.checks.contains_key(LAST_QUORUM_AUDIT);
        assert_eq!(owed, record.audits > 0, "where there is none, none lacks");
        record.audits
    });
    assert!(audits[0] > 0);
    assert_eq!(audits, [audits[0], audits[0] / 3, 0]);
}

#[test]
fn a_quorum_that_is_declared_is_healed_whatever_the_core() {
    static ALL: Declared = Declared {
        slower: 1,
        patience: 1,
        quorums: everybody,
    };
    static THE_LAST_TWO: Declared = Declared {
        quorums: |_| vec![vec![Node(1), Node(2)]],
        ..ALL
    };
    let digest = |subject: &'static Declared, core: &[u8]| {
        let mut plan = testing::plan(3);
        plan.heal.core = core.iter().copied().map(Node).collect();
        let record = run_judged(&RunSpec::new(plan), subject, ()).record;
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        record.digest
    };
    let all = digest(&ALL, &[0, 1, 2]);
    assert_eq!(digest(&ALL, &[1, 2]), all);
    assert_eq!(digest(&THE_LAST_TWO, &[0, 1]), all);
    assert_ne!(digest(&THE_LAST_TWO, &[1, 2]), all, "r1 stays down");
    let mut spec = RunSpec::new(testing::plan(3));
    spec.plan.heal.core = vec![Node(1), Node(2)];
    let is_left_out = |subject: &Declared| spec.plan_for(subject).left_out().is_some();
    assert_eq!([&ALL, &THE_LAST_TWO].map(is_left_out), [false, true]);
}

#[test]
fn damage_excuses_a_stall_only_where_it_struck_a_replica_that_is_needed() {
    static NEEDS_R3: Declared = Declared {
        slower: 1000,
        patience: 1,
        quorums: |_| vec![vec![Node(0), Node(2)]],
    };
    static NEEDS_R2: Declared = Declared {
        quorums: |_| vec![vec![Node(0), Node(1)]],
        ..NEEDS_R3
    };
    // It is too slow for anybody, and the core is made larger for both.
    let verdict = |subject: &'static Declared| {
        let mut plan = testing::with(&[(250, 100, Fault::DiskLoss(Who::Nodes(vec![Node(2)])))]);
        plan.heal.core = vec![Node(0)];
        run_judged(&RunSpec::new(plan), subject, ()).record.verdict
    };
    assert_eq!(verdict(&NEEDS_R3), Verdict::Excused);
    assert_eq!(verdict(&NEEDS_R2), Verdict::Liveness);
}

#[test]
fn whoever_asks_for_patience_is_slow_and_does_not_stall() {
    static SLOW: Declared = Declared {
        slower: 100,
        patience: 1,
        quorums: synod_adapter::contract::majorities,
    };
    static PATIENT: Declared = Declared {
        patience: 10,
        ..SLOW
    };
    let [slow, patient] = [&SLOW, &PATIENT].map(record);
    assert_eq!(slow.verdict, Verdict::Liveness, "{:?}", slow.message);
    assert_eq!(patient.verdict, Verdict::Pass, "{:?}", patient.message);
    // As `explain` asks whether it is merely slow. By this heal it has acknowledged something.
    let mut plan = testing::plan(3);
    (plan.heal.at, plan.end.time) = (Instant(40_000_000_000), Instant(60_000_000_000));
    let audited = |patience| {
        let spec = RunSpec {
            patience,
            jury: Jury::only([LAST_QUORUM_AUDIT]),
            ..RunSpec::new(plan.clone())
        };
        run_judged(&spec, &SLOW, ()).record.verdict
    };
    assert_eq!([1, 10].map(audited), [Verdict::Liveness, Verdict::Pass]);
}

#[test]
fn a_quorum_of_nobody_or_of_strangers_cannot_be() {
    let is_impossible = |quorums| {
        let subject = Declared {
            slower: 1,
            patience: 1,
            quorums,
        };
        impossible(&subject, &RunSpec::new(testing::plan(3)).setup()).is_some()
    };
    assert!(is_impossible(|_| vec![Vec::new()]));
    assert!(is_impossible(|_| vec![vec![Node(0)], vec![Node(3)]]));
    assert!(!is_impossible(everybody) && !is_impossible(|_| Vec::new()));
}
