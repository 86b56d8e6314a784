//! A script tests what it says, and a failure is blamed on what caused it.

use super::no_effect::with_scenario;

const TRY: &str = "scenario try x.toml --seeds 0..2 --bugs none --jobs 1";
const REPLAY: &str = "replay x.toml --seed 1";
const SPARES: &str = "cluster.replicas = 5;cluster.voters = ['r1', 'r2', 'r3'];heal.core = 'all'";

/// Returns `settings` and a script that makes r1 leader, followed by `steps`, which `|` separates.
fn script(settings: &str, steps: &str) -> String {
    let steps = format!("|campaign = 'r1'|expect.leader = 'r1'|sleep = '200ms'|{steps}");
    format!("{settings}{}", steps.replace('|', ";[[step]];"))
}

#[track_caller]
fn assert_output(body: &str, command: &str, status: i32, part: &str) {
    let result = with_scenario(body, command);
    let output = result.stdout + &result.stderr;
    assert_eq!(result.status, Some(status), "{body}: {output}");
    assert!(output.contains(part), "{body}: no `{part}` in {output}");
}

#[test]
fn scripted_read_uses_the_lease_at_any_sequence_number() {
    let settings = "engine.reads = 'lease';workload.mix.put = 1;workload.keys = 1;checks.milestones = ['lease-read']";
    let put = "invoke = { client = 'c9', op = 'put', key = 'k0', value = '1' }|";
    let get = "invoke = { client = 'c9', op = 'get', key = 'k0' }";
    for steps in [get, &(put.repeat(4) + get), "expect.value.key = 'y'"] {
        assert_output(&script(settings, steps), TRY, 0, "lease-read 2");
        let log = with_scenario(&script(settings, steps), "replay x.toml --seed 1 -v").stdout;
        assert!(!log.contains("executes c9's get"), "{steps}");
    }
}

#[test]
fn expectation_on_an_empty_role_is_not_met() {
    for condition in [
        "ready = 'learners', within",
        "ready = 'spares', for",
        "halted = 'spares', within",
        "caught-up = 'learners', within",
        "no-leader = 'learners', for",
        "learners = 'spares', within",
        "ready = 'last-holder', within",
    ] {
        let body = script("", &format!("expect = {{ {condition} = '100ms' }}"));
        assert_output(&body, REPLAY, 1, "selects no replica");
    }
    let steps = "expect.learners = []|reconfigure.learners = 'r5'|expect.ready = 'learners'|\
                 expect.ready = 'acknowledgers'";
    assert_output(&script(SPARES, steps), REPLAY, 0, "");
}

#[test]
fn refused_or_idle_step_has_no_effect() {
    for (steps, idle) in [
        ("kill = 'r4'|reconfigure.add = 'r4'", "reconfigure (step 5"),
        (
            "reconfigure.add = 'r4'|reconfigure.add = 'r4'",
            "reconfigure (step 5",
        ),
        (
            "reconfigure.add = 'r4'|reconfigure.add = 'r2'",
            "reconfigure (step 5",
        ),
        (
            "raise-version = 2|raise-version = 2",
            "raise-version (step 5",
        ),
        ("transfer = 'r4'", "transfer (step 4"),
        ("campaign = 'r4'", "campaign (step 4"),
        ("kill = 'r2'|restart = 'r3'", "restart (step 5"),
        ("pause = 'r2'|resume = 'r3'", "resume (step 5"),
        ("kill = 'r2'|heal = 'network'", "heal (step 5"),
    ] {
        // The machine that is down stays down, so that no change completes after the heal.
        let settings = SPARES.replace("'all'", "['r1', 'r2', 'r3']");
        let tried = with_scenario(&script(&settings, steps), TRY);
        assert_eq!(tried.status, Some(4), "{steps}: {}", tried.stdout);
        assert!(tried.stderr.contains(idle), "{steps}: {}", tried.stderr);
    }
    let old = script("cluster.version = 1", "raise-version = 2");
    assert!(
        with_scenario(&old, TRY)
            .stderr
            .contains("raise-version (step 4")
    );
}

#[test]
fn followed_steps_and_tested_refusals_are_not_vacuous() {
    for steps in [
        "reconfigure.add = 'r4'|reconfigure.add = 'r5'",
        "campaign = 'r4'|expect = { leader = 'r1', for = '300ms' }",
        "raise-version = 2|after = '500ms';transfer = 'r2'",
        "kill = 'r2'|restart = 'r2'|pause = 'r3'|after = '400ms';resume = 'all'",
        "partition = 'isolate-leader'|after = '500ms';heal = 'network'",
    ] {
        assert_output(&script(SPARES, steps), TRY, 0, "");
    }
}

#[test]
fn heal_and_final_reads_reach_no_milestone() {
    for (settings, milestone) in [
        ("heal.core = ['r2', 'r3']", "leader-changed"),
        (
            "heal.core = ['r2', 'r3'];heal.others = 'mute'",
            "leader-changed",
        ),
        (
            "heal.core = 'all';engine.reads = 'lease';workload.mix.put = 1",
            "lease-read",
        ),
    ] {
        let body = script(
            &format!("{settings};checks.milestones = ['{milestone}']"),
            "sleep = '0s'",
        );
        assert_output(&body, TRY, 4, &format!("never reached: {milestone}"));
    }
    let settings = "heal.core = ['r2', 'r3'];checks.milestones = ['rejoined']";
    assert_output(&script(settings, "kill = 'r2'"), TRY, 0, "rejoined 2");
}

#[test]
fn write_and_sync_triggers_fire_on_the_ring() {
    for trigger in [
        "between = ['write', 'sync']",
        "disk = 'write'",
        "disk = 'sync'",
    ] {
        for fault in ["kill", "sync-failure"] {
            let step = format!(
                "hold = '1s';{fault} = {{ replicas = 'r2', when = {{ {trigger}, file = 'log' }} }}"
            );
            assert_output(&script("engine.log = 'pmem'", &step), TRY, 0, "");
        }
    }
}

#[test]
fn event_log_shows_clock_faults_as_applied() {
    let steps = "clock-drift = { replicas = 'r2', rate = '20%' }|pause = { replicas = 'r3', suspended = true }";
    let bounded = script("engine.max-drift = '3%'", steps);
    let unbounded = script("", steps);
    for (body, part) in [
        (&bounded, "r2 at 30000ppm (reduced from 200000ppm "),
        (&bounded, "keeps its clocks running"),
        (&unbounded, "pause r3 with its clocks"),
    ] {
        assert_output(body, "replay x.toml --seed 1 -v", 0, part);
    }
}

#[test]
fn stale_read_of_the_ordinary_run_is_not_blamed_on_an_audit() {
    let body = "subject = 'primary_copy';workload.clients = 0\
        |at = '1s';invoke = { client = 'c1', op = 'put', key = 'x', value = '1' }\
        |after = '300ms';partition.groups = [['r1', 'c1'], ['r2', 'r3', 'c2']]\
        |after = '1s';invoke = { client = 'c2', op = 'put', key = 'x', value = '2' }\
        |after = '300ms';invoke = { client = 'c1', op = 'get', key = 'x' }"
        .replace('|', ";[[step]];");
    for (only, headline) in [
        ("last-quorum-audit,linearizability", "linearizability"),
        ("last-quorum-audit", "wrong before the audit began"),
    ] {
        let result = with_scenario(&body, &format!("{REPLAY} -v --only {only}"));
        assert_eq!(result.status, Some(1), "{}", result.stderr);
        assert!(result.stdout.contains(headline), "{}", result.stdout);
        assert!(!result.stdout.contains("power"), "{}", result.stdout);
    }
}

#[test]
fn sweep_names_the_lost_data_of_an_excused_run() {
    let body = "cluster.voters = ['r1'];[[step]];at = '1s';kill = 'r2';\
                [[step]];bit-rot = { replicas = 'r2', files = 'promise', sectors = 9 };\
                [[step]];reconfigure = { voters = 'r2', force = true }";
    let stdout = with_scenario(body, "sweep x.toml --seeds 0..1 --jobs 1").stdout;
    assert!(
        stdout.contains("because r2 has lost every copy of its promise"),
        "{stdout}"
    );
}

#[test]
fn others_excludes_the_leader_that_the_script_has_expected() {
    assert_output(
        &script("", "expect.leader = 'others'"),
        REPLAY,
        1,
        "expected a leader among",
    );
    assert_output(
        &script("", "expect.no-leader = 'others'"),
        REPLAY,
        0,
        "pass",
    );
    assert_output(
        &script("", "kill = 'r1'|sleep = '1s'|expect.leader = 'others'"),
        REPLAY,
        0,
        "pass",
    );
}

#[test]
fn stall_fails_a_latency_limit_that_is_shorter() {
    for kind in ["writes", "reads"] {
        // The second period ends while its first operation still waits.
        for period in ["2s", "1ms"] {
            let stall = |limit| {
                let expect = format!("expect = {{ {kind}-within = '{limit}', for = '{period}' }}");
                script("", &format!("pause = 'all';hold = '400ms'|{expect}"))
            };
            let message = format!("expected {kind} to complete within 200ms throughout {period}");
            assert_output(&stall("200ms"), REPLAY, 1, &message);
            assert_output(&stall("2s"), REPLAY, 0, "pass");
        }
    }
    let twice = "expect = { writes-within = '200ms', for = '1s' }|kill = 'r3'|\
                 expect = { reads-within = '200ms', for = '1s' }";
    assert_output(&script("", twice), TRY, 0, "");
    let leaderless = "[[step]];kill = 'r1';[[step]];after = '1s';expect = { writes-within = '300ms', for = '100ms' }";
    assert_output(
        leaderless,
        "sweep x.toml --subject abd --seeds 0..12 --jobs 1 --shrink 0",
        0,
        "12 pass",
    );
    let no_period = script("", "expect.writes-within = '1s'");
    assert_output(&no_period, REPLAY, 2, "`writes-within` needs `for`");
}

#[test]
fn change_that_the_cluster_version_blocks_names_the_setting() {
    let steps = "kill = 'r5'|after = '500ms';reconfigure.remove = 'r4'|expect.voters = ['r1', 'r2', 'r3', 'r5']";
    let oldest = script("cluster.replicas = 5", steps);
    assert_output(&oldest, REPLAY, 1, "`raise-version = true`");
    let raised = format!("cluster.raise-version = true;{oldest}");
    assert_output(&raised, REPLAY, 0, "pass");
}

#[test]
fn leader_that_stays_is_expected_to_step_down() {
    let body = script("", "expect = { no-leader = 'leader', within = '50ms' }");
    assert_output(&body, REPLAY, 1, "expected the leader to step down within");
}
