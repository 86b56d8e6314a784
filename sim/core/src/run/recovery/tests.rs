//! Tests of the recovery phase and the `recovery-time` check.

use synod_adapter::ids::Node;
use synod_adapter::internal::test_methods;
use synod_adapter::process::{FactLevel, Input, Now, Output, Process, Setup, Subject};
use synod_adapter::time::Span;
use synod_builtin::abd::Abd;
use synod_builtin::paxos::Synod;
use synod_reports::record::RunRecord;
use synod_scenario::choices::Strategy;
use synod_scenario::fault::{Fault, ReplicaTarget};
use synod_scenario::plan::{OperationMix, Plan};

use crate::run::state::{Phase, Run};
use crate::run::{RunSpec, run_with_checker};
use crate::world::counters::Milestone;
use crate::world::testing;

/// The ABD register, modified to ignore clients for 1.2 s after the heal. Unless `always` is set,
/// a replica does so only if its first request after the heal arrives in an even microsecond.
#[derive(Clone, Copy, Debug)]
struct Deaf {
    always: bool,
    name: &'static str,
}

static ALWAYS: Deaf = Deaf {
    always: true,
    name: "deaf",
};
static AT_TIMES: Deaf = Deaf {
    always: false,
    name: "deaf at times",
};

const HEAL: u64 = 3_000_000_000;
const DEAF_FOR: u64 = 1_200_000_000;

struct DeafProcess {
    abd: Box<dyn Process>,
    always: bool,
    deaf: Option<bool>,
}

impl Process for DeafProcess {
    test_methods!(self.abd => deadline, facts, fork);

    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        if matches!(input, Input::Request { .. }) && now.mono >= HEAL {
            let deaf = *self
                .deaf
                .get_or_insert(self.always || (now.mono / 1000).is_multiple_of(2));
            if deaf && now.mono < HEAL + DEAF_FOR {
                return;
            }
        }
        self.abd.step(now, input, out);
    }
}

impl Subject for Deaf {
    test_methods!(Abd => format, dialect);
    test_methods! { has_leader = false, tells_facts = FactLevel::Nothing }

    fn name(&self) -> &'static str {
        self.name
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(DeafProcess {
            abd: Abd.make(setup, node),
            always: self.always,
            deaf: None,
        })
    }
}

fn record(subject: &'static Deaf, seed: u64, within: Span) -> RunRecord {
    let mut plan = Plan {
        seed,
        ..testing::plan(3)
    };
    plan.heal.first_answer_within = within;
    run_with_checker(&RunSpec::new(subject, plan), ()).record
}

#[test]
fn recovery_fails_only_beyond_its_bound() {
    let second = Span::from_secs(1);
    let late = record(&ALWAYS, 1, second);
    assert_eq!(
        (late.verdict.name(), late.check.as_deref()),
        ("liveness", Some("recovery-time"))
    );
    let message = late.message.expect("a failure has a message");
    assert!(message.ends_with("within` is 1s"), "{message}");
    assert_eq!(message.matches(", ").count(), 4, "{message}");

    let patient = record(&ALWAYS, 1, Span::from_secs(2));
    assert_eq!(patient.verdict.name(), "pass", "{:?}", patient.message);
    assert!(patient.first_answers.iter().all(|wait| *wait > 1_000_000));
    assert!(patient.later_answers.iter().all(|wait| *wait < 100_000));
    assert_eq!(patient.later_answers.len(), 2 * 4);
}

#[test]
fn occasionally_slow_recovery_passes() {
    let second = Span::from_secs(1);
    let mut unlucky = 0;
    for seed in 0..24 {
        let record = record(&AT_TIMES, seed, second);
        assert_eq!(
            record.verdict.name(),
            "pass",
            "{seed}: {:?}",
            record.message
        );
        unlucky += u32::from(record.first_answers.iter().any(|wait| *wait > 1_000_000));
    }
    assert!((1..24).contains(&unlucky), "{unlucky}");
}

/// Asserts that a re-run has the same digest as `run` up to the heal.
#[track_caller]
fn assert_rerun_matches(mut run: Run<()>) {
    let mut healed = run.digest();
    while run.phase == Phase::Chaos {
        healed = run.digest();
        run.step().expect("the run has no checker");
    }
    let mut again = run.rerun_with_branch_at_heal(1);
    while again.world.events() < run.recovery.fault_phase_events {
        again.step().expect("the run has no checker");
    }
    assert_eq!(again.digest(), healed);
}

#[test]
fn confirmation_rerun_is_identical_up_to_the_heal() {
    let begun = |strategy| {
        let mut plan = testing::storm(1);
        plan.strategy = strategy;
        Run::start(&RunSpec::new(&Synod, plan), ())
    };
    assert_rerun_matches(begun(Strategy::Random));
    assert_rerun_matches(begun(Strategy::Priorities));
    let mut run = begun(Strategy::Branching);
    while run.world.events() < 1500 {
        run.step().expect("the run has no checker");
    }
    run.branch(7);
    assert_rerun_matches(run);
}

#[test]
fn replica_restarts_if_a_disk_error_reaches_it_after_the_heal() {
    let who = ReplicaTarget::Nodes(vec![Node(0)]);
    let by = Span::from_millis(200);
    let slow = Fault::on("slow-cpu", who.clone()).with("by", by);
    let ppm = 1_000_000;
    let fails = Fault::on("write-failure", who).with("rate", ppm);
    let mut late = 0;
    for seed in 0..8 {
        let mut plan = testing::with(&[(2000, 9000, slow.clone()), (2000, 9000, fails.clone())]);
        plan.seed = seed;
        plan.workload.operations = 800;
        let mut run = Run::start(&RunSpec::new(&Abd, plan), ());
        while run.phase == Phase::Chaos {
            run.step().expect("the fault phase passes");
        }
        let before = run.world.milestones(Milestone::Halted);
        run.run_to_completion();
        assert!(run.failure.is_none(), "{seed}: {:?}", run.failure);
        late += run.world.milestones(Milestone::Halted) - before;
    }
    assert!(late > 0, "no replica halted after the heal");
}

#[test]
fn oversized_value_is_refused_without_retries() {
    let mut plan = testing::plan(3);
    plan.cluster.knobs.segment = 4096;
    plan.workload.value_size = 3000;
    plan.workload.mix = OperationMix {
        put: 1,
        ..OperationMix::default()
    };
    let record = run_with_checker(&RunSpec::new(&Synod, plan), ()).record;
    assert_eq!(record.verdict.name(), "pass", "{:?}", record.message);
    assert_eq!(record.operations["put"].answered, 0);
    assert!(record.operations["put"].sent > 50);
    let retried = record.milestones.get("client-retried").copied();
    assert!(
        retried.unwrap_or(0) < record.operations["put"].sent,
        "{retried:?}"
    );
}
