//! What a server file declares about its recovery, and what a stuck run says about itself. The replicas
//! ignore each other, so each test selects its checks.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;

use tempfile::TempDir;

use crate::run_binary::{assert_rejected, folder, interrupt_at, run};

/// Answers `+OK` if the Perl expression `SERVES` holds, and otherwise refuses.
const SERVER: &str = r#"echo "started as $1" >&2; echo $$ >>boots; sync boots
exec perl -MIO::Socket::INET -MIO::Handle -e '
    $listener = IO::Socket::INET->new(LocalPort => 80, Listen => 9);
    while ($client = $listener->accept) {
        sysread($client, $_, 9999); print $client (SERVES) ? "+OK\r\n" : "-DOWN\r\n"; close $client }' $1"#;
const ONLY_R1: &str = r#"$ARGV[0] eq "r1""#;

fn server(serves: &str, keys: &str, scenario: &str) -> TempDir {
    let folder = folder();
    let (keys, missing) = keys.split_once("client.").unwrap_or((keys, ""));
    let file = format!(
        "format = 1\nname = 'demo'\ncommand = 'sh {{folder}}/run.sh {{name}}'\nreplicas = [3, 3]\n{keys}\n\
         [client]\nprotocol = 'resp'\nport = 80\nretry = 'DOWN'\n{missing}\nget = {{ request = 'GET {{key}}', absent = 'OK' }}\n\
         put.request = 'SET {{key}} {{value}}'"
    );
    let script = SERVER.replace("(SERVES) ?", &format!("scalar({serves}) ?"));
    for (name, text) in [("server.toml", file), ("run.sh", script)] {
        fs::write(folder.path().join(name), text).expect("the folder is writable");
    }
    let common = "cluster.replicas = 3\nheal.progress-within = '5s'";
    let head = "format = 1\ntitle = 't'\nwhy = 'w'\nheal.at = '1s'";
    let workload = if scenario.contains("workload") {
        ""
    } else {
        "workload.operations = 8"
    };
    let text = [head, common, workload, scenario].join("\n");
    fs::write(folder.path().join("s.toml"), text).expect("the folder is writable");
    folder
}

/// Replays the scenario, checks the exit status, and returns all output.
#[track_caller]
fn replay(folder: &TempDir, options: &str, status: i32) -> String {
    let command = format!("--server server.toml replay s.toml --seed 0 -v {options}");
    let result = run(folder.path(), &command);
    let output = result.stdout + &result.stderr;
    assert_eq!(result.status, Some(status), "{output}");
    output
}

#[track_caller]
fn assert_has(output: &str, parts: &[&str]) {
    for part in parts {
        assert!(output.contains(part), "no `{part}` in {output}");
    }
}

#[test]
fn the_heal_includes_the_replicas_that_the_server_needs() {
    let core = "heal.core = ['r2', 'r3']";
    let stall = replay(
        &server(ONLY_R1, "tolerates = ['kill']", core),
        "--only progress",
        1,
    );
    assert_has(
        &stall,
        &["left only r2, r3", "`needs` or `operator.recover`"],
    );
    let keys = "tolerates = ['kill']\nneeds = ['majority', 'r1']";
    let log = replay(&server(ONLY_R1, keys, core), "--only progress", 0);
    assert_has(&log, &["core is r1, r2, r3"]);
}

#[test]
fn the_heal_injects_only_a_fault_that_the_server_tolerates() {
    for (tolerates, is_killed, status) in
        [("'kill'", true, 1), ("'network'", false, 1), ("", false, 0)]
    {
        let keys = format!("tolerates = [{tolerates}]");
        let folder = server(ONLY_R1, &keys, "heal.core = ['r2', 'r3']");
        let log = replay(&folder, "--only progress", status);
        assert_eq!(log.contains("r1 is killed"), is_killed, "{log}");
    }
}

#[test]
fn the_fault_budget_spares_a_needed_disk() {
    let scenario =
        "heal.core = ['r2', 'r3']\nstep = [{ at = '500ms', hold = '10ms', disk-loss = 'r1' }]";
    for (needs, is_spared) in [("'majority'", false), ("'all'", true)] {
        let keys = format!("tolerates = ['kill', 'disk-loss']\nneeds = [{needs}]");
        let log = replay(&server("1", &keys, scenario), "--only progress", 0);
        assert_eq!(log.contains("leaves its disk alone"), is_spared, "{log}");
    }
}

#[test]
fn the_operator_ends_an_outage_after_the_heal_and_in_an_audit() {
    let keys = "tolerates = ['kill', 'power-loss']\nneeds = ['all']\nready = 'touch /tmp/formed'";
    let with_operator = format!("{keys}\noperator.recover = 'touch /tmp/formed'");
    let serves = r#"-e "/tmp/formed""#;
    let outage = "step = [{ at = '500ms', hold = '10ms', kill = 'all' }]";
    let log = replay(
        &server(serves, &with_operator, outage),
        "--only progress",
        0,
    );
    assert_eq!(log.matches("runs `recover`").count(), 1, "{log}");
    for (command, note) in [
        ("", "set `operator.recover`"),
        (
            "operator.recover = 'ls /typo'",
            "`operator.recover` exited with status 2: ",
        ),
        (
            "operator.recover = 'sleep 999'",
            "`operator.recover` is still running",
        ),
    ] {
        let folder = server(serves, &format!("{keys}\n{command}"), outage);
        assert_has(&replay(&folder, "--only progress", 1), &[note]);
    }

    let reads = "workload = { clients = 1, operations = 2, mix = { get = 1 } }";
    let stall = replay(&server(serves, keys, reads), "--only last-quorum-audit", 1);
    assert_has(&stall, &["set `operator.recover`"]);
    let log = replay(
        &server(serves, &with_operator, reads),
        "--only last-quorum-audit",
        0,
    );
    assert!(!log.contains("runs `recover`"), "{log}");
}

#[test]
fn only_a_named_assertion_is_excused_and_only_by_a_disk_fault() {
    let violate = r#"open(A, ">/dev/assertions"), print(A q({"antithesis_assert":{"id":"bad disk","hit":true,
        "must_hit":false,"assert_type":"reachability"}}) =~ s/\n//r, "\n"), close(A)"#;
    let after_error =
        format!(r#"(open(F, ">>boots"), syswrite(F, "x")) && F->sync || ({violate}), 1"#);
    let always = format!("({violate}), 1");
    let scenario = "workload = { clients = 2, operations = 40, think = '20ms' }\n\
                    step = [{ at = '200ms', hold = '300ms', sync-failure = 'all' }]";
    for (serves, named, status, part) in [
        (&after_error, "bad disk", 0, "may violate \"bad disk\""),
        (
            &after_error,
            "other",
            1,
            "list it in `disk-fault-assertions`",
        ),
        (&always, "bad disk", 1, "bad disk"),
    ] {
        let keys =
            format!("tolerates = ['kill', 'disk-error']\ndisk-fault-assertions = ['{named}']");
        assert_has(
            &replay(&server(serves, &keys, scenario), "--only always", status),
            &[part],
        );
    }
}

#[test]
fn a_store_that_stays_missing_after_a_write_is_lost_data() {
    let keys = "tolerates = ['kill', 'power-loss']\nready = 'touch /tmp/formed'";
    let declared = format!("{keys}\nclient.missing = 'DOWN'");
    let outage = "step = [{ at = '500ms', hold = '10ms', kill = 'all' }]";
    let (writes, reads) = ("put", "get");
    for (keys, mix, outage, check, is_lost) in [
        (&*declared, writes, outage, "progress", true),
        (&*declared, writes, "", "last-quorum-audit", true),
        (&*declared, reads, outage, "progress", false),
        (keys, writes, outage, "progress", false),
    ] {
        let scenario = format!("workload = {{ operations = 4, mix = {{ {mix} = 1 }} }}\n{outage}");
        let folder = server(r#"-e "/tmp/formed""#, keys, &scenario);
        let log = replay(&folder, &format!("--only {check}"), 1);
        assert_eq!(log.contains("all data is lost"), is_lost, "{log}");
        assert_eq!(log.contains("liveness"), !is_lost, "{log}");
    }
}

#[test]
fn an_audit_keeps_few_reads_open_at_a_server() {
    let scenario = "workload = { clients = 1, operations = 2, keys = 60, mix = { get = 1 } }";
    let log = replay(
        &server("1", "tolerates = []", scenario),
        "--only final-reads",
        0,
    );
    let (mut open, mut most, mut total) = (0, 0, 0);
    for line in log.lines().filter(|line| line.contains(" get(")) {
        open += i32::from(line.contains(" invokes ")) - i32::from(line.contains(" returns "));
        total += i32::from(line.contains(" returns "));
        most = most.max(open);
    }
    assert!(total > 60 && most == 5, "{most} of {total}: {log}");
}

#[test]
fn a_disk_fault_that_cannot_happen_gets_a_warning() {
    for (keys, has_warning) in [
        ("tolerates = ['kill', 'bit-rot']", false),
        ("tolerates = ['kill', 'bit-rot']\nneeds = ['all']", true),
        ("tolerates = ['kill']\ndisk-fault-assertions = ['a']", true),
    ] {
        let output = replay(&server("1", keys, ""), "--only progress", 0);
        assert_eq!(output.contains("has no effect"), has_warning, "{output}");
    }
}

#[test]
fn a_need_that_no_cluster_can_meet_is_rejected() {
    for (needs, part) in [
        ("", "`needs` is empty"),
        ("'r4'", "has no r4"),
        ("'primary'", "`primary` is not"),
    ] {
        let folder = server("1", &format!("tolerates = []\nneeds = [{needs}]"), "");
        assert_rejected(
            &run(folder.path(), "--server server.toml sweep"),
            2,
            &["server.toml:6", part],
        );
    }
}

#[test]
fn an_error_of_the_runner_keeps_the_logs_and_the_export() {
    let keys = "tolerates = []\nready = \"sh -c 'echo not yet; exit 1'\"";
    let folder = server("1", keys, "");
    let output = replay(&folder, "--export x", 70);
    let status = [
        "in the startup of its cluster",
        "the last lines of r3:\n    started as r3",
    ];
    assert_has(&output, &status);
    assert_has(
        &output,
        &["r2 logs: started as r2", "`ready` did not succeed"],
    );
    assert_eq!(output.matches("error:").count(), 1, "{output}");
    assert_has(
        &fs::read_to_string(folder.path().join("x/r1/log.txt")).unwrap(),
        &["not yet"],
    );
}

#[test]
fn a_setup_that_the_runner_stops_shows_its_output() {
    let keys = "tolerates = []\ninit = [\"sh -c 'echo creating; while :; do i=$((i+1)); done'\"]";
    let result = run(
        server("1", keys, "").path(),
        "--server server.toml sweep --step-timeout 200ms",
    );
    assert_rejected(
        &result,
        2,
        &["of `init`", "without a system call", "creating"],
    );
}

#[test]
fn an_interrupt_shows_what_the_run_is_doing() {
    // The interrupt follows the first report, which a slow run prints by itself.
    let folder = server(
        "1",
        "tolerates = []\ntimeout-multiplier = 1000\nready = \"sh -c 'while sleep 0.01; do :; done'\"",
        "",
    );
    let words = ["--server", "server.toml", "replay", "s.toml", "--seed", "0"];
    let result = interrupt_at(folder.path(), &words, "stderr", "is in the startup");
    assert_eq!(result.status, Some(130), "{}", result.stderr);
    assert_eq!(
        result.stderr.matches("is in the startup").count(),
        2,
        "{}",
        result.stderr
    );
    assert_has(
        &result.stderr,
        &["started as r2", "started most often: sleep"],
    );
}

#[test]
fn the_trial_honours_only_and_set_and_the_sweep_lists_its_costs() {
    let folder = server(
        r#"$ENV{MODE} eq "good""#,
        "tolerates = []\noptions.mode = ['bad']\nenv.MODE = '{mode}'",
        "",
    );
    let sweep = |options: &str| {
        let command =
            format!("--server server.toml sweep --seeds 0..1 --shrink 0 --out o {options}");
        let _ = fs::remove_dir_all(folder.path().join("o"));
        run(folder.path(), command.trim_end())
    };
    assert_rejected(&sweep(""), 2, &["no operation succeeds", "`env.MODE`"]);
    for options in [
        "--only unexplained-halt",
        "--only progress --set subject.mode=good",
    ] {
        let result = sweep(options);
        assert_ne!(result.status, Some(2), "{}", result.stderr);
        let is_idle = result.stderr.contains("no operation of the trial");
        assert_eq!(is_idle, !options.contains("good"), "{}", result.stderr);
        assert_has(&result.stdout, &["CPU time: boots ", "perl ", "Synod "]);
    }
}

#[test]
fn a_stop_tells_a_clean_exit_from_a_crash_and_from_a_hang() {
    let stop =
        "step = [{ at = '300ms', hold = '0s', stop = { replicas = 'r1', grace = '400ms' } }]";
    let on = |signal, action| format!("do {{ $SIG{{{signal}}} = sub {{ {action} }}; 1 }}");
    for (serves, keys, status, expected) in [
        ("1".to_owned(), "", 0, "r1 exits"),
        (on("TERM", "exit 0"), "", 0, "r1 exits"),
        (on("TERM", "exit 1"), "", 0, "exited with status 1"),
        (
            on("TERM", "exit 1"),
            "stop.statuses = []",
            1,
            "exited with status 1",
        ),
        (
            on("TERM", "exit 3"),
            "",
            1,
            "did not exit cleanly: the server exited with status 3",
        ),
        (on("TERM", "exit 3"), "stop.statuses = [3]", 0, "r1 exits"),
        (on("TERM", "kill ABRT => $$"), "", 1, "died of SIGABRT"),
        (
            on("TERM", "select undef, undef, undef, 9"),
            "",
            0,
            "missed its grace period",
        ),
        (
            on("TERM", "exit 3"),
            "stop.signal = 'SIGHUP'",
            0,
            "r1 exits",
        ),
        (
            on("TERM", "exit 3"),
            "stop.command = 'echo bye'",
            0,
            "(operator) bye",
        ),
    ] {
        let folder = server(&serves, &format!("tolerates = ['kill']\n{keys}"), stop);
        let log = replay(&folder, "--only unexplained-halt", status);
        assert_has(&log, &["asked to stop", expected]);
    }
}

#[test]
fn a_stop_reaches_the_server_behind_a_wrapper_script() {
    let stop = "step = [{ at = '300ms', stop = 'r1' }]";
    for (action, status, expected) in [
        ("exit", 0, "r1 exits"),
        ("kill SEGV => $$", 1, "died of SIGSEGV"),
    ] {
        let serves = format!("do {{ $SIG{{TERM}} = sub {{ warn qq(bye\\n); {action} }}; 1 }}");
        let folder = server(&serves, "tolerates = ['kill']", stop);
        let path = folder.path().join("run.sh");
        let script = fs::read_to_string(&path).unwrap().replace("exec ", "");
        fs::write(path, script + "\necho ended >&2").unwrap();
        let log = replay(&folder, "--only unexplained-halt", status);
        assert_has(&log, &["logs: bye", "logs: ended", expected]);
    }
}

#[test]
fn the_trial_warns_of_a_server_that_does_not_stop() {
    for (keys, warns) in [
        ("", false),
        ("stop.command = \"sh -c 'echo denied; exit 2'\"", true),
    ] {
        let folder = server("1", &format!("tolerates = ['kill']\n{keys}"), "");
        let command = "--server server.toml sweep --seeds 0..1 --shrink 0 --only unexplained-halt";
        let output = run(folder.path(), command).stderr;
        for part in ["no run tests a clean stop", "denied"] {
            assert_eq!(output.contains(part), warns, "{output}");
        }
    }
}
