//! Tests that a copy is the run of its extended plan.

use synod_adapter::time::Span;
use synod_builtin::paxos::Synod;
use synod_scenario::form::Repro;
use synod_scenario::load::parse;
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::reproducer::to_toml;

use super::*;
use crate::known_names::names;

const SCENARIO: &str = r#"
format = 1
title = "t"
why = "w"
cluster = { replicas = 3, warm-up = true }
engine = { snapshot = 8, segment = "4KiB" }
disk.at-budget = true
workload = { clients = 3, operations = 60 }
heal.at = "3s"
[nemesis]
every = "50ms..400ms"
[[nemesis.fault]]
hold = "100ms..1s"
kill = { replicas = 1, boundary = { pick = ["now", "in-recovery"] } }
[[nemesis.fault]]
hold = "100ms..1s"
partition = { shape = "halves" }
[[nemesis.fault]]
burst = { operations = "8..30", concurrency = "4..16" }
"#;

#[test]
fn a_copy_has_the_digest_of_the_file_of_its_extended_plan() {
    let scenario = parse("test", SCENARIO, &[], &names()).unwrap();
    let kinds = [
        TrialKind::Outage,
        TrialKind::Overtaking,
        TrialKind::SecondCrash,
        TrialKind::CutOffLeader,
    ];
    let mut injected = std::collections::BTreeSet::new();
    for seed in 0..24 {
        let spec = RunSpec::new(&Synod, draw(&scenario, seed));
        let mut trunk = Run::start(&spec, spec.checker());
        trunk.world.cluster_mut().trackers.steps = Some(Default::default());
        let node = loop {
            trunk.step().unwrap();
            let is_due = trunk.world.acknowledged() > seed;
            match trunk.world.cluster_mut().take_step() {
                Some((node, step)) if is_due && step.changes_disk => break node,
                _ => {}
            }
        };
        let mut copy = ExtendedRun::of(&mut trunk).unwrap();
        let mut trial = Trial {
            copy: &mut copy,
            node,
            rng: TrialRng(seed),
        };
        assert!(trial.run(kinds[seed as usize % 4]).is_ok(), "seed {seed}");
        copy.heal_and_finish(&spec);
        let plan = copy.extension.apply_to_spec(&spec).plan;
        let repro = Repro {
            scenario: plan.scenario.clone(),
            seed,
            ..Repro::default()
        };
        let file = parse("test", &to_toml(&plan, &repro), &[], &names()).unwrap();
        let replay = RunSpec::new(&Synod, draw(&file, seed));
        for (read, written) in replay.plan.nemesis.iter().zip(&plan.nemesis) {
            assert_eq!(read, written, "seed {seed}");
        }
        assert_eq!(replay.plan, plan, "seed {seed}");
        let replay = Run::completed(&replay, spec.checker());
        assert!(replay.failure.is_none(), "seed {seed}");
        assert_eq!(copy.run.digest(), replay.digest(), "seed {seed}");
        injected.extend(copy.extension.faults.iter().map(|it| it.fault.kind()));
    }
    assert_eq!(
        Vec::from_iter(injected),
        [
            "campaign",
            "disk-stall",
            "end-faults",
            "kill",
            "partition",
            "power-loss"
        ]
    );
}

#[test]
fn a_copy_that_reaches_the_planned_heal_gets_longer_deadlines() {
    let script_beyond_heal = "[[step]]\nat = '4s'\nsnapshot = 'r1'\n";
    let limited_bandwidth = "[network]\nbandwidth = '1MiB'\n";
    let cases = [("", 0), (script_beyond_heal, 0), (limited_bandwidth, 3000)];
    for (seed, (more, resend_ms)) in (0..9).zip(cases.into_iter().cycle()) {
        let scenario = parse("test", &[SCENARIO, more].concat(), &[], &names()).unwrap();
        let spec = RunSpec::new(&Synod, draw(&scenario, seed));
        let mut trunk = Run::start(&spec, spec.checker());
        while trunk.world.acknowledged() == 0 {
            trunk.step().unwrap();
        }
        let mut copy = ExtendedRun::of(&mut trunk).unwrap();
        let planned = &trunk.plan.heal;
        let end = copy.run_until(planned.progress_within, &mut |_| false);
        assert!(matches!(end, Err(Stop::HealIsDue)), "seed {seed}");
        copy.heal_and_finish(&spec);
        let heal = &copy.run.plan.heal;
        let extra = spec.plan.heal.progress_within + (planned.at - heal.at);
        let extra = extra + Span::from_millis(resend_ms);
        assert_eq!(heal.progress_within, planned.progress_within + extra);
        assert_eq!(
            heal.first_answer_within,
            planned.first_answer_within + extra
        );
        let replay = copy.extension.apply_to_spec(&spec);
        let replay = Run::completed(&replay, spec.checker());
        assert!(replay.failure.is_none(), "seed {seed}");
        assert_eq!(copy.run.digest(), replay.digest(), "seed {seed}");
    }
}
