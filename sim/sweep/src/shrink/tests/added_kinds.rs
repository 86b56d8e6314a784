//! Runs, replays and shrinks the kinds of fault that are declared as data.

use synod_adapter::ids::Node;
use synod_adapter::internal::test_methods;
use synod_adapter::process::Subject;
use synod_builtin::abd::Abd;
use synod_builtin::paxos::Synod;
use synod_core::run::run_with_checker;
use synod_scenario::fault::Fault;
use synod_scenario::model::Scenario;

use super::*;
use crate::applicability::why_inapplicable;
use crate::fault_reach::remove_fault_kind;

const SEED: u64 = 11;

const STALE_DISK: &str = "negative/stale-disk";
const AT_A_FOLLOWER: &str = "reads/at-an-isolated-follower";
const AT_A_LEARNER: &str = "membership/read-at-a-learner";

fn scenario(name: &str, sets: &[&str]) -> Scenario {
    let file = embedded::files().iter().find(|(other, _)| *other == name);
    let text = file.expect("the scenario is in the library").1;
    let sets = Vec::from_iter(sets.iter().map(|set| (*set).to_owned()));
    parse(name, text, &sets, &names()).unwrap_or_else(|error| panic!("{error}"))
}

fn plan_of(name: &str, sets: &[&str]) -> Plan {
    draw(&scenario(name, sets), SEED).without_lines()
}

fn writer(plan: &Plan) -> ReproWriter {
    ReproWriter::new(Repro {
        scenario: plan.scenario.clone(),
        ..repro(None)
    })
}

#[test]
fn each_kind_decides_the_outcome_of_its_scenario_and_is_replayed() {
    for (name, kind, with, without) in [
        (STALE_DISK, "stale-disk", Verdict::Safety, Verdict::Pass),
        (
            AT_A_FOLLOWER,
            "invoke-at",
            Verdict::Pass,
            Verdict::Expectation,
        ),
        (
            AT_A_LEARNER,
            "initial-learners",
            Verdict::Pass,
            Verdict::Expectation,
        ),
    ] {
        let mut plan = plan_of(name, &[]);
        let record = run(&spec(plan.clone(), None)).record;
        assert_eq!(record.verdict, with, "{name}: {:?}", record.message);
        assert!(record.faults[kind] > 0, "{name}");
        let replayed = writer(&plan)
            .round_trip(&plan)
            .expect("a reproducer has the plan");
        assert_eq!(run(&spec(replayed, None)).record.digest, record.digest);
        remove_fault_kind(&mut plan, kind);
        assert_eq!(run(&spec(plan, None)).record.verdict, without, "{name}");
    }
}

/// Shrinks the failing `plan`, and checks that the reproducer fails in the same way.
fn shrunk_file(plan: &Plan) -> String {
    let repro = Repro {
        scenario: plan.scenario.clone(),
        ..repro(None)
    };
    let case = TrialRunner::of(spec(plan.clone(), None), repro, 1_000_000);
    let (goal, reader) = (case.goal.clone(), writer(plan));
    let shrunk = shrink(case, plan, &mut |_, _| ()).expect("the plan can be written");
    let replayed = reader.read(&shrunk.file).expect("the reproducer loads");
    assert!(goal.is_met(&run(&RunSpec::new(&Synod, replayed)).record));
    shrunk.file
}

#[test]
fn shrinking_keeps_a_stale_disk_that_the_failure_needs() {
    let mut plan = plan_of(STALE_DISK, &[]);
    let pause = Fault::on(
        "pause",
        synod_scenario::fault::ReplicaTarget::Nodes(vec![Node(1)]),
    );
    plan.nemesis = synod_scenario::plan::samples::with(&[(50, 10, pause)]).nemesis;
    plan.nemesis[0].number.0 = 1001;
    let file = shrunk_file(&plan);
    assert!(
        file.contains("stale-disk = ") && !file.contains("pause = "),
        "{file}"
    );
}

#[test]
fn shrinking_keeps_and_renumbers_a_learner_and_the_read_at_it() {
    // The last expectation is false, because the learner serves its old state.
    let steps = "step=[\
        { invoke = { client = 'c9', op = 'get', key = 'x', replica = 'r4', read = 'follower' } }, \
        { partition = { groups = [['r1'], ['r4']] } }, \
        { invoke = { client = 'c9', op = 'put', key = 'x', value = '1' } }, \
        { invoke = { client = 'c9', op = 'get', key = 'x', replica = 'r4', read = 'stale', \
          staleness = '1min', expect = ['timeout', { value = '1' }] } }]";
    let cluster = ["cluster.replicas=4", "cluster.learners=['r4']"];
    let more = ["engine.max-drift=1%", "workload.operations=0", steps];
    let plan = plan_of(AT_A_LEARNER, &[&cluster[..], &more].concat());
    let message = run(&spec(plan.clone(), None)).record.message;
    assert!(message.is_some_and(|it| it.starts_with("step 4: ")));
    let file = shrunk_file(&plan);
    for kept in ["learners = [\"r2\"]", "replica = \"r2\", read = \"stale\""] {
        assert!(file.contains(kept), "{file}");
    }
}

/// Runs a plan that must pass and replay, and returns how often `effect` occurred.
fn effects_in(plan: Plan, effect: &str) -> u64 {
    let replayed = writer(&plan)
        .round_trip(&plan)
        .expect("it has a reproducer");
    let record = run(&spec(plan, None)).record;
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    assert_eq!(run(&spec(replayed, None)).record.digest, record.digest);
    record.faults.get(effect).copied().unwrap_or(0)
}

#[test]
fn a_cluster_starts_at_the_version_of_its_software_on_request() {
    for (raise, version, raises) in [(false, 3, 1), (true, 2, 1), (true, 3, 2)] {
        let sets = [
            format!("cluster.raise-version={raise}"),
            format!("cluster.version={version}"),
        ];
        // Adding the learner takes version 2.
        let plan = plan_of(AT_A_LEARNER, &[&sets[0], &sets[1]]);
        assert_eq!(effects_in(plan, "raise-version"), raises, "{sets:?}");
    }
    let mut fitted = scenario(STALE_DISK, &["cluster.raise-version=true"]);
    crate::applicability::fit(&mut fitted, &Abd);
    assert!(!draw(&fitted, SEED).uses_operator());
}

#[test]
fn a_detectable_copy_returns_only_if_every_voter_knows_a_later_boot() {
    let restart = "{ hold = '10ms', kill = 'r3' }";
    for (raise, more, restored) in [
        (true, restart, 1),
        (false, restart, 0),
        (true, "{ sleep = '10ms' }", 0),
        (true, &format!("{{ kill = 'r2' }}, {restart}"), 0),
    ] {
        let text = format!(
            "format = 1\ntitle = 't'\nwhy = 'w'\ncluster.raise-version = {raise}\n\
             workload.operations = 20\nheal.at = '4s'\nstep = [{{ at = '1s', hold = '2s', \
             stale-disk = {{ replicas = 'r3', detectable = true }} }}, {more}]"
        );
        let scenario = parse("x", &text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(why_inapplicable(&Synod, None, &scenario), None);
        assert!(why_inapplicable(&Abd, None, &scenario).is_some());
        let plan = draw(&scenario, SEED).without_lines();
        assert_eq!(effects_in(plan, "stale-disk"), restored, "{text}");
    }
}

#[test]
fn a_small_disk_fills_up_where_a_whole_one_does_not() {
    let sets = [
        "disk.capacity=8MiB",
        "step=[{ small-disk = { replicas = 'r3', by = '7900KiB' } }]",
    ];
    let mut plan = plan_of("storage/full-quorum-with-a-laggard", &sets);
    assert!(effects_in(plan.clone(), "disk-full") > 0);
    remove_fault_kind(&mut plan, "small-disk");
    assert_eq!(effects_in(plan, "disk-full"), 0);
}

#[test]
fn nemesis_waits_for_the_initial_learners() {
    let nemesis = "nemesis={ every = '1ms', fault = [{ hold = '1ms', slow-cpu = 'learners' }] }";
    let mut plan = plan_of(AT_A_LEARNER, &[nemesis]);
    plan.nemesis.truncate(1);
    plan.nemesis[0].hold = Span::from_millis(200);
    assert!(
        run(&spec(plan, None))
            .record
            .faults
            .contains_key("slow-cpu")
    );
}

/// The Paxos engine, with the false claim that it tolerates a stale disk.
struct Tolerant;

impl Subject for Tolerant {
    test_methods!(Synod => format, make, dialect);
    test_methods! { name = "tolerant" }

    fn tolerates(&self, fault: &str) -> bool {
        fault == "stale-disk"
    }
}

#[test]
fn stale_disk_needs_a_declaration_or_permission() {
    let within = ["network.beyond-fault-model=false"];
    let why = |subject| why_inapplicable(subject, None, &scenario(STALE_DISK, &within));
    assert!(why(&Synod).is_some_and(|why| why.contains("does not declare")));
    assert_eq!(why(&Tolerant), None);
    let spec = spec(plan_of(STALE_DISK, &within), None);
    let injects = |subject| {
        run_with_checker(&spec.with_subject(subject), ())
            .record
            .faults
            .contains_key("stale-disk")
    };
    assert!(injects(&Tolerant) && !injects(&Synod));
    let beyond = run(&RunSpec::new(&Synod, plan_of(STALE_DISK, &[])))
        .record
        .message;
    assert!(beyond.is_some_and(|it| it.starts_with(synod_reports::fingerprint::BEYOND_CONTRACT)));
}

#[test]
fn engine_without_the_capability_is_refused() {
    let why = why_inapplicable(
        &Abd,
        None,
        &Scenario {
            name: "own".to_owned(),
            ..scenario(AT_A_FOLLOWER, &[])
        },
    );
    assert!(why.is_some_and(|why| why.contains("needs `follower` reads")));
}
