//! Tests of the heal, the fault budget and the audits while the membership changes.

use super::*;

/// Steps that move the cluster from r1, r2 and r3 to r4, r5 and r6.
const MOVE: &str = r#"
[[step]]
reconfigure = { voters = ["r4", "r5", "r6"] }
[[step]]
expect = { voters = ["r4", "r5", "r6"], within = "5s" }
"#;

/// Returns a plan with six machines, of which r1, r2 and r3 are the first voters. `steps` start
/// once there is a leader.
fn plan_with(steps: &str, heal: &str) -> Plan {
    let text = format!(
        r#"
format = 1
title = "t"
why = "w"
[cluster]
replicas = 6
voters = ["r1", "r2", "r3"]
[workload]
operations = 40
rate = "20/s"
[[step]]
expect = {{ leader = "any" }}
{steps}
[heal]
at = "3s"
{heal}
"#
    );
    let scenario = parse("t", &text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
    draw(&scenario, 1)
}

#[track_caller]
fn passing(plan: Plan) -> RunOutcome {
    let outcome = recorded(plan);
    assert_passes(&outcome.record);
    outcome
}

/// Returns the replicas that the event log names as the core.
fn core_of(outcome: &RunOutcome) -> String {
    let core = outcome.event_log.iter().find_map(|line| {
        let core = line.text.strip_prefix("healed phase, whose core is ")?;
        Some(core.strip_suffix(", begins")?.to_owned())
    });
    core.expect("the run reaches the heal")
}

#[test]
fn core_is_a_bare_quorum_of_a_complete_configuration() {
    let outcome = passing(plan_with(MOVE, r#"core = ["r1", "r2", "r4", "r6"]"#));
    assert_eq!(core_of(&outcome), "r4, r6");
    let has_line = |text: &str| {
        outcome
            .event_log
            .iter()
            .any(|line| line.text.contains(text))
    };
    assert!(has_line("r4 adopts, from slot "));
    assert!(has_line("becomes leader at ballot 2.1.r"));
    assert!(has_line(": the change to epoch 1 at version 2"));
    let summary = &outcome.replicas[3];
    assert!(
        summary.contains(", in epoch 1 with voters r4/"),
        "{summary}"
    );
}

#[test]
fn core_also_has_a_quorum_of_a_requested_configuration() {
    let steps = r#"
[[step]]
after = "200ms"
kill = ["r4", "r5", "r6"]
[[step]]
reconfigure = { voters = ["r3", "r4", "r5"] }
"#;
    let outcome = passing(plan_with(steps, r#"core = ["r2", "r5"]"#));
    assert_eq!(core_of(&outcome), "r2, r3, r5");
}

#[test]
fn healed_spares_and_removed_members_need_not_converge() {
    for steps in ["", MOVE] {
        let outcome = passing(plan_with(steps, r#"core = "all""#));
        assert_eq!(core_of(&outcome), "r1, r2, r3, r4, r5, r6");
        assert_eq!(outcome.record.checks["convergence"], 2, "three members");
    }
}

/// Returns a step that erases the disk of `replica`.
fn disk_loss(replica: &str) -> String {
    format!("[[step]]\nafter = \"100ms\"\nhold = \"10ms\"\ndisk-loss = \"{replica}\"\n")
}

#[test]
fn budget_leaves_every_configuration_an_intact_quorum() {
    let losses = ["r1", "r2", "r4"].map(disk_loss).concat();
    let outcome = passing(plan_with(&losses, r#"core = ["r1", "r2"]"#));
    assert_eq!(outcome.record.faults["disk-loss"], 2, "r1 and the spare");
    assert_eq!(core_of(&outcome), "r2, r3");
}

#[test]
fn replacing_a_victim_restores_the_budget() {
    let replace = r#"
[[step]]
replace = "r1"
[[step]]
expect = { voters = ["r1", "r2", "r3"], within = "5s" }
"#;
    let steps = [&disk_loss("r1"), replace, &disk_loss("r2")].concat();
    let outcome = passing(plan_with(&steps, ""));
    assert_eq!(outcome.record.faults["disk-loss"], 2);
    assert_eq!(core_of(&outcome), "r1, r3");
}

#[test]
fn stall_is_excused_if_a_forced_change_needs_a_lost_disk() {
    let force = r#"
[[step]]
kill = "r4"
[[step]]
reconfigure = { voters = ["r4"], force = true }
"#;
    let corrupt = "[[step]]\nafter = \"200ms\"\nbit-rot = { replicas = \"r4\", files = \"promise\", \
                   sectors = 200 }\n";
    let record = recorded(plan_with(&[corrupt, force].concat(), "")).record;
    assert_eq!(record.verdict.name(), "excused", "{:?}", record.message);
    let message = record.message.unwrap_or_default();
    assert!(
        message.contains(
            "r4 has lost every copy of its promise (corruption in sector 0 of promise-a-"
        ),
        "{message}"
    );
}

#[test]
fn repaired_replica_is_no_longer_a_victim() {
    let repair = "[[step]]\nafter = '500ms'\nbit-rot = { replicas = 'r1', files = 'promise-a' }\n\
               [[step]]\nhold = '10ms'\nkill = 'r1'\n[[step]]\nsleep = '1s'\n";
    let outcome = passing(plan_with(&[repair, &disk_loss("r2")].concat(), ""));
    assert_eq!(outcome.record.faults.get("disk-loss"), Some(&1));
    assert_eq!(core_of(&outcome), "r1, r3");
}

#[test]
fn configuration_without_an_intact_quorum_keeps_its_other_disks() {
    let request = "[[step]]\nafter = '200ms'\nkill = 'r4'\n[[step]]\nbit-rot = { replicas = 'r4', files = 'promise-a' }\n\
                [[step]]\nreconfigure = { voters = ['r4', 'r5'] }\n";
    let outcome = passing(plan_with(&[request, &disk_loss("r5")].concat(), ""));
    assert_eq!(outcome.record.faults.get("disk-loss"), None);
    assert_eq!(core_of(&outcome), "r1, r2, r3, r4, r5, r6");
}

#[test]
fn full_disk_refuses_fsyncs_and_names() {
    let steps = "[[step]]\nafter = '100ms'\nhold = '60ms'\ndisk-full = 'all'\n[[step]]\nsnapshot = 'all'\n\
                 [[step]]\nhold = '1ms'\nkill = 'follower'\n[[step]]\ncampaign = 'follower'\n";
    let log = passing(plan_with(&steps.repeat(40), "")).event_log;
    for operation in [": sync", ": directory sync", ": directory update"] {
        let text = format!("{operation} fails: the disk is full");
        assert!(log.iter().any(|line| line.text.contains(&text)), "{text}");
    }
}

#[test]
fn audit_runs_the_quorums_of_the_current_voters() {
    let plan = Arc::new(plan_with(MOVE, ""));
    let (setup, choices) = (
        spec(Plan::clone(&plan)).setup(),
        Box::new(SeededSource::new(plan.seed)),
    );
    let mut world = World::start(plan, &Synod, setup, choices, ());
    let pairs = |[a, b, c]: [u8; 3]| [[a, b], [a, c], [b, c]].map(|pair| pair.map(Node));
    assert_eq!(world.quorums(), pairs([0, 1, 2]));
    while world.membership().requests().is_empty() {
        assert!(world.advance());
    }
    assert_eq!(world.quorums().len(), 9, "a pair of each configuration");
    world.run_until(Instant(3_000_000_000));
    assert_eq!(world.quorums(), pairs([3, 4, 5]));
}

#[test]
fn digest_depends_neither_on_the_probe_level_nor_on_the_checks() {
    let plan = plan_with(&[&disk_loss("r2"), MOVE].concat(), "");
    let digest = |probe, checks, check_filter| {
        let spec = RunSpec {
            probe,
            checks,
            check_filter,
            ..spec(plan.clone())
        };
        let record = run(&spec).record;
        assert_passes(&record);
        record.digest
    };
    let full = digest(ProbeLevel::Full, CheckScope::All, CheckFilter::default());
    let black_box = digest(
        ProbeLevel::Nothing,
        CheckScope::Client,
        CheckFilter::default(),
    );
    let unchecked = digest(ProbeLevel::Facts, CheckScope::All, CheckFilter::none());
    assert_eq!([&black_box, &unchecked], [&full; 2]);
}

/// The built-in engine without its reader, so that nothing shows its leaders, ballots or disks.
struct Opaque;

impl Subject for Opaque {
    test_methods! {
        Synod => format, format_founder, format_new_member, make, make_deployed, dialect, versions
    }
    test_methods! { name = "opaque", reconfigures = true }
}

#[test]
fn engine_without_facts_or_a_reader_is_healed_and_audited_by_its_configuration() {
    let spec = RunSpec {
        probe: ProbeLevel::Nothing,
        record: Recording::EventLog,
        ..RunSpec::new(&Opaque, plan_with(MOVE, r#"core = ["r5", "r6"]"#))
    };
    let outcome = run_with_checker(&spec, spec.checker());
    let record = &outcome.record;
    assert_passes(record);
    assert_eq!(core_of(&outcome), "r5, r6");
    assert!(record.checks[LAST_QUORUM_AUDIT] >= 3, "{:?}", record.checks);
}
