//! Tests of the simulated operator's rules, with the built-in engine.

use super::*;

/// Returns a short plan with these keys of `[cluster]`, and one step for each line of `steps`. `;`
/// separates the keys of a step.
fn plan(cluster: &str, steps: &str) -> Plan {
    let step = |line: &str| format!("[[step]]\n{}\n", line.replace(';', "\n"));
    let steps: String = steps.lines().map(step).collect();
    plan_from(&format!(
        "workload.operations = 30\nheal.at = '2s'\n[cluster]\n{cluster}\n{steps}"
    ))
}

/// Runs a plan that must pass. Returns how often each of `effects` occurred.
fn effects<const N: usize>(cluster: &str, steps: &str, effects: [&str; N]) -> [u64; N] {
    let record = run(&spec(plan(cluster, steps))).record;
    assert_passes(&record);
    effects.map(|effect| record.faults.get(effect).copied().unwrap_or(0))
}

#[test]
fn unmet_configuration_names_the_actual_one() {
    for (steps, message) in [
        (
            "expect = { voters = ['r1', 'r2'], within = '1s' }",
            "expected the voters to be r1, r2 within 1s; the cluster is at version 1 in epoch 0 with voters r1 r2 r3",
        ),
        (
            "expect = { version = 2, within = '1s' }",
            "expected cluster version 2",
        ),
        (
            "disk-loss = 'r3'\nexpect = { voters = 'all', within = '1s' }",
            "r3 has lost its disk",
        ),
    ] {
        let (verdict, _, found) = verdict(plan("", steps), &Synod);
        assert_eq!(verdict, "expectation", "{steps}");
        assert!(found.contains(message), "{found}");
    }
}

#[test]
fn voter_is_removed_before_the_wipe_only_if_its_disk_is_needed() {
    let steps = "at = '1s'; replace = 'r2'\nexpect.voters = 'all'";
    let counted = ["replace", "reconfigure"];
    assert_eq!(effects("replicas = 3", steps, counted), [1, 1]);
    assert_eq!(effects("replicas = 2", steps, counted), [1, 2]);
    assert_eq!(effects("replicas = 1", "replace = 'r1'", counted), [0, 0]);
}

#[test]
fn spare_that_a_refused_change_names_is_still_replaced() {
    let steps = "at = '300ms'; partition.groups = [['r1', 'r2', 'r3'], ['r4']]
        raise-version = 2
        after = '500ms'; reconfigure.voters = 'r4'
        after = '100ms'; replace = 'r4'
        after = '2s'; reconfigure.voters = 'all'
        heal = 'network'
        expect.voters = 'all'";
    let cluster = "replicas = 4\nvoters = ['r1', 'r2', 'r3']";
    assert_eq!(effects(cluster, steps, ["replace"]), [1]);
}

#[test]
fn replacing_all_voters_at_once_keeps_the_data() {
    let steps = "invoke = { client = 'c9', op = 'put', key = 'x', value = '1', expect = 'ok' }
        replace = 'all'
        expect.voters = 'all'
        expect.value = { key = 'x', is = '1' }";
    assert_eq!(effects("", steps, ["replace", "reconfigure"]), [3, 3]);
}

#[test]
fn machine_that_was_shut_down_returns_as_a_new_member() {
    let steps = "reconfigure = { remove = 'r1', shut-down = true }
        expect.voters = ['r2', 'r3']
        after = '100ms'; reconfigure.add = 'r1'
        expect.voters = 'all'";
    assert_eq!(effects("", steps, ["replace", "reconfigure"]), [1, 2]);
}

#[test]
fn raise_undoes_rollbacks_and_ends_them() {
    let steps = "at = '500ms'; rollback = 'r1'
        raise-version = 2
        rollback = 'r2'
        expect.version = 2";
    assert_eq!(
        effects("", steps, ["rollback", "upgrade", "raise-version"]),
        [1, 1, 1]
    );
}

#[test]
fn disk_is_reformatted_only_if_every_peer_knows_it() {
    let refused = "at = '1s'; hold = '10ms'; reformat = 'r3'\nexpect.halted = 'r3'";
    assert_eq!(effects("", refused, ["reformat"]), [1]);
    let unknown = "partition.groups = [['r1'], ['r3']]\nat = '1s'; hold = '10ms'; reformat = 'r3'";
    assert_eq!(effects("", unknown, ["reformat"]), [0]);
}

#[test]
fn digest_with_changes_does_not_depend_on_instrumentation_or_recording() {
    let library = Library::standard(&names()).unwrap_or_else(|error| panic!("{error}"));
    let scenario = library
        .get("membership/competing-changes")
        .expect("it exists");
    let spec = spec(draw(&scenario, 1));
    let plain = run(&spec).record;
    assert!(plain.faults["reconfigure"] > 1, "{:?}", plain.faults);
    let other = run(&RunSpec {
        probe: ProbeLevel::Nothing,
        record: Recording::Everything,
        ..spec
    });
    assert_eq!(other.record.digest, plain.digest);
    assert!(format!("{:?}", other.event_log).contains("asks it to change epoch 0 to voters"));
}

#[test]
fn cancelled_change_ends_its_epoch_and_every_result_is_checked() {
    let steps = "at = '1s';kill = 'r4'\nreconfigure.add = 'r4'\nafter = '200ms';reconfigure.voters = 'voters'";
    let record = run(&spec(plan(
        "replicas = 4\nvoters = ['r1', 'r2', 'r3']",
        steps,
    )))
    .record;
    assert_passes(&record);
    assert_eq!(record.faults.get("reconfigure"), Some(&1));
    assert!(record.checks[OPERATOR] >= 2, "{:?}", record.checks);
}

#[test]
fn membership_change_does_not_end_a_later_upgrade() {
    let steps = "at = '300ms'; upgrade = 'all'
        reconfigure.remove = 'r3'
        expect = { voters = ['r1', 'r2'], version = 2 }
        rollback = 'r1'
        expect.leader = 'any'";
    assert_eq!(effects("version = 2", steps, ["rollback"]), [1]);
}
