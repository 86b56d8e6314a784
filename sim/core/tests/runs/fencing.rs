//! Tests that the fencing audit finds injected bugs, and passes correct code.

use super::*;
use synod_check::checkers::scope::CheckScope;
use synod_scenario::plan::Distribution;

/// Returns a plan that isolates the leader five times.
fn without_leader(replicas: u8, seed: u64) -> Plan {
    let leader = Partition::Cut {
        cut: PartitionShape::IsolateLeader,
        order: (0..replicas).map(Node).collect(),
        clients: Vec::new(),
    };
    let cut = |number: u64| {
        (
            number * 500,
            400,
            Fault::new("partition").with("partition", leader.clone()),
        )
    };
    let faults: Vec<_> = (1..6).map(cut).collect();
    Plan {
        seed,
        nemesis: testing::with(&faults).nemesis,
        ..testing::plan(replicas)
    }
}

/// Runs up to `seeds` seeds. Returns the number of audits, and the first audit failure.
fn audits(seeds: u64, plan: impl Fn(u64) -> Plan, bug: Option<&str>) -> (u64, Option<String>) {
    let mut fences = 0;
    for seed in 0..seeds {
        let spec = RunSpec {
            bug: bug.map(str::to_owned),
            checks: CheckScope::Client,
            probe: ProbeLevel::BugsOnly,
            check_filter: CheckFilter::only([FENCING_AUDIT]),
            ..RunSpec::new(&Synod, plan(seed))
        };
        let record = run(&spec).record;
        fences += record.checks.get(FENCING_AUDIT).copied().unwrap_or(0);
        assert!(bug.is_some() || record.verdict == Verdict::Pass);
        if record.check.as_deref() == Some(FENCING_AUDIT) {
            let (_, triggered) = record.bug.expect("a bug is injected");
            assert!(triggered > 0, "triggers in a fork must be counted");
            return (fences, record.message);
        }
    }
    (fences, None)
}

/// Asserts that the audits pass without a bug and detect each of `bugs`. Returns the messages.
#[track_caller]
fn finds(seeds: u64, plan: impl Fn(u64) -> Plan, bugs: &[&str]) -> Vec<String> {
    let (fences, failed) = audits(seeds, &plan, None);
    assert!(fences > 30 && failed.is_none(), "{fences}: {failed:?}");
    let find = |bug: &&str| {
        let (fences, failed) = audits(seeds, &plan, Some(bug));
        failed.unwrap_or_else(|| panic!("{bug} passed all {fences} audits"))
    };
    bugs.iter().map(find).collect()
}

#[test]
fn promises_are_audited_while_a_script_is_running() {
    let scripted = |seed| {
        let mut plan = without_leader(3, seed);
        plan.script = vec![synod_scenario::plan::Step {
            when: When::At(plan.heal.at),
            verb: Verb::Heal(HealScope::All),
            line: 0,
        }];
        plan
    };
    finds(60, scripted, &["promise-before-fsync"]);
}

#[test]
fn bug_triggers_in_a_fencing_fork_are_counted() {
    let mut forks = 0;
    for seed in 0..200 {
        let spec = RunSpec {
            bug: Some("reads-survive-step-down".to_owned()),
            ..RunSpec::new(&Synod, without_leader(3, seed))
        };
        let record = run(&spec).record;
        let (_, triggered) = record.bug.expect("a bug is injected");
        assert!(triggered > 0 || record.verdict == Verdict::Pass, "{seed}");
        let message = record.message.unwrap_or_default();
        forks += u32::from(message.starts_with("in a fork"));
    }
    assert!(forks > 0, "no fork detected the bug");
}

#[test]
fn detects_a_promise_lost_in_a_power_loss() {
    let found = finds(
        60,
        |seed| without_leader(3, seed),
        &["promise-before-fsync", "hardstate-file-unsynced"],
    );
    let is_broken = |message: &String| {
        message.contains(", and then wrongly accepted a proposal with a lower ballot (")
    };
    assert!(found.iter().all(is_broken), "{found:?}");
}

/// Returns plans that contain `fault`. The fault has no effect on the run itself, but allows
/// audits to inject a fault of its kind.
fn possible(fault: Fault) -> impl Fn(u64) -> Plan {
    move |seed| {
        let mut plan = without_leader(3, seed);
        let mut more = plan.nemesis[0].clone();
        more.fault = fault.clone();
        plan.nemesis.push(more);
        plan
    }
}

/// Asserts that the audits detect each of `bugs` if and only if the plan contains `fault`.
#[track_caller]
fn needs(fault: Fault, bugs: &[&str]) {
    for bug in bugs {
        let (_, failed) = audits(60, |seed| without_leader(3, seed), Some(bug));
        assert_eq!(
            failed, None,
            "{bug}: an audit injected a fault that the plan lacks"
        );
    }
    finds(100, possible(fault), bugs);
}

#[test]
fn detects_a_promise_that_is_forgotten_or_stale_after_corruption() {
    let rot = Fault::on("bit-rot", ReplicaTarget::All).with("files", "no such file".to_owned());
    needs(
        rot,
        &["corrupt-promise-is-fresh-start", "promise-raises-one-copy"],
    );
}

#[test]
fn detects_a_promise_lost_with_the_disk() {
    let no_replica = ReplicaTarget::Nodes(Vec::new());
    needs(
        Fault::on("disk-loss", no_replica),
        &["amnesiac-rejoins-as-voter"],
    );
}

#[test]
#[ignore = "long"]
fn detects_an_accept_that_does_not_raise_the_promise() {
    let plan = |seed| {
        let mut plan = without_leader(5, seed);
        plan.network.loss = 200_000;
        plan
    };
    finds(300, plan, &[]);
    // Few runs have such an accept at the right time, so allow many seeds.
    let (fences, failed) = audits(3000, plan, Some("accept-does-not-raise-promise"));
    assert!(failed.is_some(), "the bug passed all {fences} audits");
}

#[test]
fn write_acknowledged_without_a_durable_quorum_is_audited_at_once() {
    for seed in 0..10 {
        let mut plan = Plan {
            seed,
            ..testing::plan(5)
        };
        plan.disk.sync = Distribution::Uniform(Span::from_micros(100), Span::from_millis(30));
        let spec = RunSpec {
            bug: Some("reply-before-quorum".to_owned()),
            checks: CheckScope::Client,
            probe: ProbeLevel::BugsOnly,
            check_filter: CheckFilter::only([LAST_QUORUM_AUDIT]),
            ..RunSpec::new(&Synod, plan)
        };
        let record = run(&spec).record;
        assert_eq!(
            record.check.as_deref(),
            Some(LAST_QUORUM_AUDIT),
            "{record:?}"
        );
        assert!(record.client_operations < 10, "{record:?}");
    }
}

#[test]
#[ignore = "long"]
fn detects_a_duplicated_promise_that_is_counted_twice() {
    let bug = "promise-counted-twice";
    // At a rate of 1 ppm, duplication is allowed but in practice happens only in audits.
    let copied = |duplicate| {
        move |seed| {
            let mut plan = without_leader(5, seed);
            plan.network.duplicate = duplicate;
            plan
        }
    };
    let (_, failed) = audits(60, copied(0), Some(bug));
    assert_eq!(
        failed, None,
        "audits must not duplicate if the plan does not"
    );
    let found = finds(100, copied(1), &[bug]);
    let (fork, _) = found[0]
        .split_once(" (")
        .expect("the message names a check");
    assert!(
        fork.starts_with("in a fork where r") && fork.ends_with(" and had that message duplicated")
    );
}
