//! Tests that a run respects the quorums and the timeout multiplier that an engine declares.

use super::*;

/// The Paxos engine, with election timeouts multiplied by `slower` and with these declarations.
struct Declared {
    slower: u64,
    patience: u32,
    quorums: fn(u8) -> Vec<Vec<Node>>,
}

impl Subject for Declared {
    test_methods!(Synod => format, dialect);
    test_methods! { name = "declared" }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        let mut setup = setup.clone();
        let (least, most) = setup.knobs.election_timeout;
        setup.knobs.election_timeout = (Span(least.0 * self.slower), Span(most.0 * self.slower));
        Synod.make(&setup, node)
    }

    fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
        (self.quorums)(setup.replicas)
    }

    fn patience(&self) -> u32 {
        self.patience
    }
}

fn all_replicas(replicas: u8) -> Vec<Vec<Node>> {
    vec![(0..replicas).map(Node).collect()]
}

fn record(subject: &'static Declared) -> RunRecord {
    unchecked(testing::plan(3), subject)
}

#[test]
fn audit_tests_the_declared_quorums() {
    static USUAL: Declared = Declared {
        slower: 1,
        patience: 1,
        quorums: synod_adapter::assumptions::majorities,
    };
    static ALL: Declared = Declared {
        quorums: all_replicas,
        ..USUAL
    };
    static NONE: Declared = Declared {
        quorums: |_| Vec::new(),
        ..USUAL
    };
    let audits = [&USUAL, &ALL, &NONE].map(|subject| {
        let record = record(subject);
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        let is_listed = record.checks.contains_key(LAST_QUORUM_AUDIT);
        assert_eq!(
            is_listed,
            record.audits > 0,
            "without quorums, the audit must not be listed as vacuous"
        );
        record.audits
    });
    assert!(audits[0] > 0);
    assert_eq!(audits, [audits[0], audits[0] / 3, 0]);
}

#[test]
fn core_is_enlarged_to_contain_a_declared_quorum() {
    static ALL: Declared = Declared {
        slower: 1,
        patience: 1,
        quorums: all_replicas,
    };
    static THE_LAST_TWO: Declared = Declared {
        quorums: |_| vec![vec![Node(1), Node(2)]],
        ..ALL
    };
    let digest = |subject: &'static Declared, core: &[u8]| {
        let mut plan = testing::plan(3);
        plan.heal.core = core.iter().copied().map(Node).collect();
        let record = unchecked(plan, subject);
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        record.digest
    };
    let all = digest(&ALL, &[0, 1, 2]);
    assert_eq!(digest(&ALL, &[1, 2]), all);
    assert_eq!(digest(&THE_LAST_TWO, &[0, 1]), all);
    assert_ne!(digest(&THE_LAST_TWO, &[1, 2]), all, "r1 stays down");
    let mut spec = RunSpec::new(&Synod, testing::plan(3));
    spec.plan.heal.core = vec![Node(1), Node(2)];
    let is_left_out = |subject: &'static Declared| {
        spec.with_subject(subject)
            .effective_plan()
            .describe_outside_core()
            .is_some()
    };
    assert_eq!([&ALL, &THE_LAST_TWO].map(is_left_out), [false, true]);
}

#[test]
fn disk_loss_excuses_a_stall_only_on_a_required_replica() {
    static NEEDS_R3: Declared = Declared {
        slower: 1000,
        patience: 1,
        quorums: |_| vec![vec![Node(0), Node(2)]],
    };
    static NEEDS_R2: Declared = Declared {
        quorums: |_| vec![vec![Node(0), Node(1)]],
        ..NEEDS_R3
    };
    // Both engines are too slow to make progress, and both need a larger core.
    let verdict = |subject: &'static Declared| {
        let mut plan = testing::with(&[(
            250,
            100,
            Fault::on("disk-loss", ReplicaTarget::Nodes(vec![Node(2)])),
        )]);
        plan.heal.core = vec![Node(0)];
        unchecked(plan, subject).verdict
    };
    assert_eq!(verdict(&NEEDS_R3), Verdict::Excused);
    assert_eq!(verdict(&NEEDS_R2), Verdict::Liveness);
}

#[test]
fn timeout_multiplier_lets_a_slow_engine_pass() {
    static SLOW: Declared = Declared {
        slower: 100,
        patience: 1,
        quorums: synod_adapter::assumptions::majorities,
    };
    static PATIENT: Declared = Declared {
        patience: 10,
        ..SLOW
    };
    let [slow, patient] = [&SLOW, &PATIENT].map(record);
    assert_eq!(slow.verdict, Verdict::Liveness, "{:?}", slow.message);
    assert_eq!(patient.verdict, Verdict::Pass, "{:?}", patient.message);
    // `explain` sets the run's multiplier in this way. The late heal lets the engine acknowledge a
    // write, so that there is an audit.
    let mut plan = testing::plan(3);
    (plan.heal.at, plan.end.time) = (Instant(40_000_000_000), Instant(60_000_000_000));
    let audited = |patience| {
        let spec = RunSpec {
            timeout_multiplier: patience,
            check_filter: CheckFilter::only([LAST_QUORUM_AUDIT]),
            ..RunSpec::new(&SLOW, plan.clone())
        };
        run_with_checker(&spec, ()).record.verdict
    };
    assert_eq!([1, 10].map(audited), [Verdict::Liveness, Verdict::Pass]);
}

#[test]
fn quorum_that_is_empty_or_has_unknown_replicas_is_rejected() {
    let is_impossible = |quorums| {
        let subject = Declared {
            slower: 1,
            patience: 1,
            quorums,
        };
        invalid_declaration(&subject, &RunSpec::new(&Synod, testing::plan(3)).setup()).is_some()
    };
    assert!(is_impossible(|_| vec![Vec::new()]));
    assert!(is_impossible(|_| vec![vec![Node(0)], vec![Node(3)]]));
    assert!(!is_impossible(all_replicas) && !is_impossible(|_| Vec::new()));
}
