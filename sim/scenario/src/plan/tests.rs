//! Invariants of the plans that the built-in scenarios expand to.

use std::collections::BTreeSet;

use crate::kinds::Trait;
use crate::plan::samples;
use crate::test_names::names;
use proptest::prelude::*;
use synod_adapter::ids::{Client, Endpoint, FaultNumber, Node};
use synod_adapter::time::{Instant, Span};
use synod_port::files::FileName;
use toml::Spanned;

use crate::choices::Branch;
use crate::choices::crash_point::{CrashKind, CrashPoint};
use crate::choices::overrides::{
    DiskOpKind, DiskOpSelector, DiskOverride, MessageOverride, MessageSelector, Override,
};
use crate::choices::unsynced::{UnsyncedItem, UnsyncedPart};
use crate::default_suite::DefaultSuite;
use crate::embedded;
use crate::fault::{Fault, FaultBudget, ReplicaTarget};
use crate::form::Repro;
use crate::library::Library;
use crate::load::parse;
use crate::model::Scenario;
use crate::plan::draw::draw;
use crate::plan::reproducer::{fingerprint, to_toml};
use crate::plan::{Distribution, Heal, Plan};

fn library() -> Vec<Scenario> {
    embedded::files()
        .iter()
        .map(|(name, text)| {
            parse(name, text, &[], &names()).unwrap_or_else(|error| panic!("{error}"))
        })
        .collect()
}

fn assert_valid(plan: &Plan) {
    let knobs = &plan.cluster.knobs;
    assert!(
        knobs.heartbeat.0 * 2 <= knobs.election_timeout.0.0
            && knobs.election_timeout.0 <= knobs.election_timeout.1
    );
    assert!(knobs.segment.is_multiple_of(4096) && knobs.segment >= 4096 && knobs.retransmit.0 > 0);
    assert_eq!(plan.clocks.len(), usize::from(plan.cluster.replicas));
    assert!(plan.heal.core.len() > usize::from(plan.cluster.replicas) / 2);
    assert!(Instant(plan.heal.at.0) + plan.heal.progress_within <= plan.end.time);
    // A client may time out at every replica in turn, and an election may need several rounds.
    let answers = u64::from(plan.cluster.replicas) * plan.workload.attempt_timeout.0;
    let needed = Span(answers + 3 * knobs.election_timeout.1.0);
    assert!(
        plan.heal.progress_within >= needed,
        "{} is less than {needed}",
        plan.heal.progress_within
    );
    let mut victims: Vec<Node> = Vec::new();
    for timed in &plan.nemesis {
        assert!(
            timed.at < plan.heal.at && timed.at + timed.hold <= plan.heal.at,
            "{timed:?}"
        );
        if timed.fault.has(Trait::DestroysData)
            && let Some(ReplicaTarget::Nodes(nodes)) = timed.fault.target()
        {
            victims.extend(nodes);
        }
    }
    assert!(plan.nemesis.windows(2).all(|pair| pair[0].at <= pair[1].at));
    // With a changing membership, the run enforces the budget and not the plan.
    if plan.budget == FaultBudget::None || plan.follows_membership() {
        return;
    }
    victims.sort_unstable();
    victims.dedup();
    assert!(
        victims.len() <= usize::from(plan.cluster.replicas - 1) / 2,
        "{victims:?}"
    );
    assert!(victims.iter().all(|node| !plan.heal.core.contains(node)));
}

/// Returns message and disk overrides, each with all fields set and with only one field set.
fn overrides() -> Vec<Override> {
    let message = |kind: Option<&str>, slot, nth| MessageSelector {
        from: Endpoint::Node(Node(0)),
        to: Endpoint::Client(Client(1)),
        kind: kind.map(str::to_owned),
        slot,
        nth,
    };
    let everything = MessageOverride {
        intact: true,
        lost: Some(false),
        delay: Some(Span(7)),
        copy_after: Some(Span::from_millis(3)),
        damage: Some(u32::MAX),
    };
    let lost = MessageOverride {
        lost: Some(true),
        ..MessageOverride::default()
    };
    let sync = |operation, nth| DiskOpSelector {
        node: Node(0),
        operation,
        nth,
    };
    let slow = DiskOverride {
        takes: Some(Span::from_secs(2)),
        fails: Some(true),
    };
    let works = DiskOverride {
        takes: None,
        fails: Some(false),
    };
    vec![
        Override::Message(message(Some("accept"), Some(1 << 40), 2), everything),
        Override::Message(message(None, None, 1), lost),
        Override::Disk(sync(DiskOpKind::SyncNames, 9), slow),
        Override::Disk(sync(DiskOpKind::Read, 1), works),
    ]
}

fn assert_round_trip(plan: &Plan) {
    let branch = |event, salt| Branch { event, salt };
    let crash_point = |event, by| CrashPoint {
        event,
        replica: plan.cluster.replicas,
        after: 3,
        by,
        keep: vec![UnsyncedItem {
            file: FileName::new("log-00000002").expect("the name is valid"),
            part: UnsyncedPart::Landing(7),
        }],
    };
    let plan = &Plan {
        strategy: crate::choices::Strategy::Priorities,
        overrides: overrides(),
        branches: vec![
            branch(0, plan.seed),
            branch(5000, 1),
            branch(5000, u64::MAX),
        ],
        crash_points: vec![
            crash_point(17, CrashKind::Kill),
            crash_point(18, CrashKind::OutageKeptElsewhere),
        ],
        ..plan.clone()
    };
    let repro = Repro {
        scenario: plan.scenario.clone(),
        seed: plan.seed,
        subject: Some("synod".into()),
        bug: Some("accept-below-promise".into()),
        only: Some(vec!["agreement".into(), "contract".into()]),
        checks: Some("client".into()),
        check: Some("agreement".into()),
        plan: None,
        digest: Some("00000000000000ff".into()),
        build: Some("a\"b".into()),
        branches: Some(Spanned::new(0..0, plan.branches.clone())),
        crash_points: Some(Spanned::new(0..0, plan.crash_points.clone())),
    };
    let repro = Repro {
        plan: Some(fingerprint(plan, &repro)),
        ..repro
    };
    let text = to_toml(plan, &repro);
    let scenario = parse("regressions/x", &text, &[], &names())
        .unwrap_or_else(|error| panic!("{error}\n{text}"));
    assert_eq!(scenario.repro.as_ref(), Some(&repro));
    assert_eq!(&draw(&scenario, plan.seed), plan, "{text}");
}

/// Drops the options of the adapter kit, as a sweep does for the built-in engine.
fn without_kit_options(mut scenario: Scenario) -> Scenario {
    scenario
        .own
        .retain(|name, _| !["batching", "voters"].contains(&name.as_str()));
    scenario
}

fn assert_plans_of_seed(seed: u64) {
    for scenario in library() {
        let plan = draw(&without_kit_options(scenario), seed);
        assert_valid(&plan);
        assert_round_trip(&plan);
    }
}

#[test]
fn plans_of_one_seed_are_valid_and_round_trip() {
    assert_plans_of_seed(1);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    #[ignore = "long"]
    fn every_plan_is_valid_and_round_trips_through_its_reproducer(seed: u64) {
        assert_plans_of_seed(seed);
    }
}

#[test]
fn released_reproducers_keep_their_fingerprint() {
    let folder = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../tests/released/0.1.0/reproducers"
    );
    for name in ["crash-point", "full-plan", "override", "shrunk"] {
        let text = std::fs::read_to_string(format!("{folder}/{name}.toml")).unwrap();
        let scenario = parse(name, &text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
        let repro = scenario.repro.as_ref().expect("the file is a reproducer");
        let plan = draw(&scenario, repro.seed);
        assert_eq!(Some(fingerprint(&plan, repro)), repro.plan, "{name}");
    }
}

#[test]
fn the_largest_seed_round_trips() {
    assert_round_trip(&draw(&library()[0], u64::MAX));
}

#[test]
fn a_suspension_round_trips() {
    let text = "format = 1\ntitle = \"t\"\nwhy = \"w\"\n[workload]\n[[step]]\n\
                hold = \"1s\"\npause = { replicas = \"leader\", suspended = true }\n";
    let scenario = parse("t", text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
    let plan = draw(&scenario, 1);
    assert!(
        plan.faults()
            .eq([&Fault::on("pause", ReplicaTarget::Leader).with("suspended", true)])
    );
    assert_round_trip(&plan);
}

#[test]
fn a_network_fault_with_a_trigger_round_trips() {
    let whens = [
        "{ sends = \"accepted\" }",
        "{ between = [\"write\", \"sync\"], file = \"log\" }",
        "{ disk = \"rename\", file = \"snap\" }",
        "{ disk = \"sync-dir\" }",
        "{ moment = { pick = [\"completes-quorum\", \"first-ack\"] } }",
    ];
    for when in whens {
        for verb in [
            "partition = { shape = \"isolate-leader\"",
            "partition = { groups = [[\"r1\", \"c1\"], [\"others\"]]",
            "clog = { from = \"r1\"",
            "slow-link = { by = \"1ms\"",
        ] {
            let text = format!(
                "format = 1\ntitle = \"t\"\nwhy = \"w\"\n[workload]\n[[step]]\nhold = \"1s\"\n{verb}, \
                 when = {when} }}\n"
            );
            let scenario =
                parse("t", &text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
            let plan = draw(&scenario, 1);
            assert!(plan.faults().all(|fault| fault.trigger().is_some()));
            assert_round_trip(&plan);
        }
    }
}

#[test]
fn editing_one_key_changes_no_other_part_of_the_plan() {
    let (name, text) = embedded::files()
        .iter()
        .find(|(name, _)| *name == "safety/weather-3")
        .unwrap();
    let plan = draw(&parse(name, text, &[], &names()).unwrap(), 42);
    let with = |set: &str| draw(&parse(name, text, &[set.to_owned()], &names()).unwrap(), 42);
    let other = with("network.loss=30%");
    assert_eq!(
        Plan {
            network: plan.network.clone(),
            ..other
        },
        plan
    );
    let other = with("nemesis.every=100ms..5s");
    assert_ne!(other.nemesis, plan.nemesis);
    assert_eq!(
        Plan {
            nemesis: plan.nemesis.clone(),
            ..other
        },
        plan
    );
    let kinds = |plan: &Plan| {
        plan.nemesis
            .iter()
            .map(|timed| timed.fault.clone())
            .take(5)
            .collect::<Vec<_>>()
    };
    assert_eq!(kinds(&with("nemesis.every=100ms..5s")), kinds(&plan));
    let other = with("workload.keys=99");
    assert_eq!(other.workload.keys, 99);
    assert_eq!(
        (&other.nemesis, other.workload.clients, other.workload.think),
        (&plan.nemesis, plan.workload.clients, plan.workload.think)
    );
}

#[test]
fn the_default_suite_has_enough_operations_and_faults() {
    let mix = DefaultSuite::of(&Library::open(None, &names()).unwrap(), &[]).unwrap();
    let (mut replicas, mut faults, mut random, runs) = (0, 0, 0, 2_000);
    for seed in 0..runs {
        let scenario = mix.scenario(seed).unwrap();
        let plan = draw(scenario, seed);
        assert_valid(&plan);
        replicas += u64::from(plan.cluster.replicas);
        faults += plan.nemesis.len();
        random += u64::from(scenario.nemesis.is_some());
        // These have short, dense runs whose workload lasts until the heal.
        if scenario.adaptive {
            continue;
        }
        let workload = &plan.workload;
        // Most of its writes wait for their timeout, and all must end before the script deletes.
        let is_short = scenario.name == "storage/state-outgrows-the-disk";
        assert!(workload.operations >= 320 || is_short, "{}", scenario.name);
        assert!(
            (Instant(15_000_000_000)..=Instant(40_000_000_000)).contains(&plan.heal.at),
            "{}",
            scenario.name
        );
        // Without a stall, the operations run out before the heal, but not long before.
        let Distribution::Exponential { mean, .. } = workload.think else {
            panic!("{}: the think time is not exponential", scenario.name)
        };
        let processes = if workload.open {
            1
        } else {
            u64::from(workload.pipeline)
        } * u64::from(workload.clients);
        let needed = Span(u64::from(workload.operations) * mean.0 / processes);
        assert!(
            Instant(0) + needed < plan.heal.at,
            "{}: {needed}",
            scenario.name
        );
        assert!(needed.0 > plan.heal.at.0 / 8, "{}: {needed}", scenario.name);
    }
    assert!(replicas * 10 > runs * 37, "many large clusters: {replicas}");
    assert!(faults as u64 > 15 * runs, "{faults} faults");
    assert!(random * 100 > runs * 85, "{random} of {runs} are random");
}

#[test]
fn every_built_in_scenario_can_run_100_times_longer() {
    let sets = ["longer=100".to_owned()];
    for (name, text) in embedded::files() {
        let usual = parse(name, text, &[], &names()).expect("the scenario is valid");
        if usual.repro.is_some() {
            continue;
        }
        let long = parse(name, text, &sets, &names()).unwrap_or_else(|error| panic!("{error}"));
        if *name == "storage/restarts-in-elections" {
            let plan = draw(&long, 7);
            let last = plan.nemesis.last().expect("the plan has faults");
            assert!(last.at.0 > plan.heal.at.0 / 100 * 99, "{last:?}");
            assert!(last.number <= FaultNumber::MAX);
        }
    }
}

#[test]
#[ignore = "long"]
fn a_longer_run_has_more_operations_and_faults_at_the_same_rate() {
    // Layers run once, and postpone the heal by a time that does not scale.
    let sets = ["layer=[]", "longer=10"].map(str::to_owned);
    let mut faults = [0; 2];
    for (name, text) in embedded::files() {
        let read = |sets: &[String]| parse(name, text, sets, &names()).map(without_kit_options);
        let Ok(longer) = read(&sets) else {
            assert!(
                read(&[]).expect("the scenario is valid").repro.is_some(),
                "{name}"
            );
            continue;
        };
        assert_valid(&draw(&read(&sets[1..]).expect("the scenario is valid"), 7));
        let plan = draw(&read(&sets[..1]).expect("the scenario is valid"), 7);
        let long = draw(&longer, 7);
        assert_valid(&long);
        assert_round_trip(&long);
        let size = |plan: &Plan| {
            let operations = u64::from(plan.workload.operations);
            [operations, plan.heal.at.0, plan.end.time.0, plan.end.events]
        };
        assert_eq!(size(&long), size(&plan).map(|size| 10 * size), "{name}");
        assert_eq!(
            (&long.workload.think, &long.script, &long.network),
            (&plan.workload.think, &plan.script, &plan.network),
            "{name}"
        );
        assert_eq!(long.heal.progress_within, plan.heal.progress_within);
        if longer.nemesis.is_some() {
            faults[0] += plan.nemesis.len();
            faults[1] += long.nemesis.len();
        }
    }
    let times = faults[1] * 10 / faults[0];
    assert!((90..110).contains(&times), "{faults:?}");
}

/// Counts, among 400 seeds, the plans with each kind of fault, with a window at an end of its
/// range, and with each kind of operation.
fn count_features(swarm: bool) -> ([usize; 3], usize, [usize; 5]) {
    let text = format!(
        "format = 1\ntitle = \"t\"\nwhy = \"w\"\nswarm = {swarm}\n[engine]\nwindow = \
         \"11..30\"\n[workload]\nmix = {{ get = 1, put = 1, append = 1, cas = 1, delete = 1 \
         }}\n[heal]\nat = \"30s\"\n[nemesis]\nevery = \"1s\"\n[[nemesis.fault]]\nkill = \
         1\n[[nemesis.fault]]\npause = 1\n[[nemesis.fault]]\ndisk-stall = 1\n"
    );
    let scenario = parse("t", &text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
    let (mut faults, mut ends, mut operations) = ([0; 3], 0, [0; 5]);
    for seed in 0..400 {
        let plan = draw(&scenario, seed);
        let has = |test: fn(&Fault) -> bool| usize::from(plan.faults().any(test));
        faults[0] += has(|fault| fault.kind() == "kill");
        faults[1] += has(|fault| fault.kind() == "pause");
        faults[2] += has(|fault| fault.kind() == "disk-stall");
        assert!(!plan.nemesis.is_empty());
        ends += usize::from([11, 30].contains(&plan.cluster.knobs.window));
        let mix = plan.workload.mix;
        let weights = [mix.get, mix.put, mix.append, mix.cas, mix.delete];
        for (count, weight) in operations.iter_mut().zip(weights) {
            *count += usize::from(weight > 0);
        }
        assert!(mix.get > 0 && weights[1..].iter().any(|weight| *weight > 0));
    }
    (faults, ends, operations)
}

#[test]
fn swarm_testing_omits_faults_and_operations_and_favours_the_ends_of_ranges() {
    let (faults, ends, operations) = count_features(false);
    assert!(faults.iter().all(|runs| *runs > 390), "{faults:?}");
    assert!(ends < 70, "expected about 10% at the ends: {ends}");
    assert_eq!(operations, [400; 5]);

    let (faults, ends, operations) = count_features(true);
    // Each fault is kept with probability 1/2. One time in eight none is kept, and all are used.
    let expected = 400 * 9 / 16;
    assert!(
        faults.iter().all(|runs| runs.abs_diff(expected) < 45),
        "{faults:?}"
    );
    assert!(
        ends.abs_diff(220) < 45,
        "expected half plus 10% of the rest: {ends}"
    );
    assert!(
        operations[1..].iter().all(|runs| (280..360).contains(runs)),
        "{operations:?}"
    );
}

#[test]
fn swarm_testing_omits_half_of_the_message_kinds_of_a_fault() {
    let kinds = |swarm: bool, pick: &str, seed| {
        let text = format!(
            "format = 1\ntitle = \"t\"\nwhy = \"w\"\nswarm = {swarm}\n[workload]\n[heal]\nat = \
             \"30s\"\n[nemesis]\nevery = \"500ms\"\n[[nemesis.fault]]\nlose = {{ kind = {{ pick = \
             [{pick}] }} }}\n"
        );
        let scenario = parse("t", &text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
        let plan = draw(&scenario, seed);
        let kinds: BTreeSet<_> = plan
            .faults()
            .map(|fault| fault.message_kinds().to_vec())
            .collect();
        kinds
    };
    let four = "\"accept\", \"accepted\", \"promise\", [\"prepare\", \"reject\"]";
    let mut seen = BTreeSet::new();
    for seed in 0..20 {
        assert_eq!(kinds(false, four, seed).len(), 4);
        let half = kinds(true, four, seed);
        assert_eq!(half.len(), 2);
        seen.extend(half);
        assert_eq!(kinds(true, "\"accept\"", seed).len(), 1);
    }
    assert_eq!(seen.len(), 4);
}

#[test]
fn slow_disks_and_low_bandwidth_raise_the_limit_for_the_first_answer() {
    let usual = |change: fn(&mut Plan)| {
        let mut plan = samples::plan(3);
        change(&mut plan);
        let knobs = &plan.cluster.knobs;
        Heal::default_first_answer_limit(knobs, &plan.network, &plan.disk, &plan.workload).0
    };
    let quick = usual(|_| {});
    let slow = usual(|plan| plan.disk.access = Distribution::Constant(Span::from_secs(1)));
    // A full message takes a second.
    let narrow = usual(|plan| plan.network.bandwidth = plan.cluster.knobs.message.into());
    let seconds = |longer: u64| (longer - quick) / Span::from_secs(1).0;
    assert_eq!([slow, narrow].map(seconds), [31, 16]);
}

#[test]
fn a_count_up_to_all_draws_every_size_about_equally_often() {
    let text = "format = 1\ntitle = 't'\nwhy = 'w'\n[workload]\n[cluster]\nreplicas = 5\n\
                [[step]]\nat = '1s'\nhold = '1s'\nkill = '1..all'\n";
    let scenario = parse("x", text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
    let mut sizes = [0; 5];
    for seed in 0..500 {
        let step = format!("{:?}", draw(&scenario, seed).script[0]);
        sizes[step.matches("Node(").count() - 1] += 1;
    }
    assert!(sizes.iter().all(|n| (30..200).contains(n)), "{sizes:?}");
}
