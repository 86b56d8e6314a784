//! The replica audit, maintenance, triggers and assertions of a server. The replicas ignore each other, so
//! each test selects its checks.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;

use crate::run_binary::{folder, run};

/// Answers `+OK`. A file in `/tmp` makes it misbehave, and with the file `broken` it does not start.
const SERVER: &str = r#"use IO::Socket::INET;
die "FATAL: half of 2 steps\n" if -e "broken";
$listener = IO::Socket::INET->new(LocalPort => 80, Listen => 99);
print STDERR "ERROR: peer $ARGV[0] is slow\nWARN: retrying after an error\n";
while ($client = $listener->accept) {
    sysread($client, $_, 9999);
    if (/GET/ && (-e "/tmp/hang" || $ARGV[0] eq $ARGV[1])) { push @ignored, $client; next }
    print $client /LOCAL/ && -e "/tmp/drift" ? "+old\r\n" : -e "/tmp/refuse" ? "-MOVED\r\n" : "+OK\r\n";
    close $client;
}"#;

/// Writes as Antithesis' Go SDK does, which gives up if it cannot truncate the file.
const SDK: &str = r#"open(SDK, ">", $ENV{ANTITHESIS_SDK_LOCAL_OUTPUT}) && truncate(SDK, 0) or die;
sub line { syswrite SDK, sprintf(qq({"antithesis_assert":{"id":"%s","assert_type":"%s","hit":%s,"must_hit":%s,"condition":%s,"details":{"n":7}}}\n), @_) }
syswrite SDK, qq({"antithesis_sdk":{}}\n);
"#;

const FILE: &str = r#"
format = 1
name = "demo"
command = "perl {folder}/server.pl {name} {deaf}"
replicas = [3, 3]
options.deaf = ["none"]
tolerates = ["kill", "power-loss"]
digest = "sh -c 'echo {name} >&2; test -e /tmp/spoil && date +%s%N; echo same; test -e /tmp/rot && echo rotten || echo fine'"
milestones = { "saw a slow peer" = 'is slow', "installed a snapshot" = 'install' }
[maintenance]
hang = "touch /tmp/hang"
hang-briefly = "sh -c 'sleep 0.5; touch /tmp/hang; sleep 1.5; rm /tmp/hang'"
refuse = "touch /tmp/refuse"
drift = "touch /tmp/drift"
spoil = "touch /tmp/spoil"
rot = "touch /tmp/rot"
unsafe = "sh -c 'cd {data}; echo >broken; sync broken; echo halfway; rm broken; sync .'"
[client]
protocol = "resp"
port = 80
retry = 'MOVED'
get = { request = "GET {key}", absent = "OK" }
local-get.request = "LOCAL {key}"
put.request = "SET {key} {value}"
"#;

#[derive(Default)]
struct Case<'a> {
    /// Further keys of `[client]`.
    client: &'a str,
    /// Code that runs before the server.
    prelude: &'a str,
    steps: &'a str,
    layers: &'a str,
}

impl Case<'_> {
    /// Checks the exit status and the output of `command`. Returns the overview page, if there is one.
    #[track_caller]
    fn check(&self, command: &str, status: i32, text: &str) -> String {
        let folder = folder();
        for (name, parts) in [
            ("server.toml", [FILE, self.client]),
            ("server.pl", [self.prelude, SERVER]),
        ] {
            fs::write(folder.path().join(name), parts.concat()).expect("the folder is writable");
        }
        let settings = "format = 1\ntitle = 't'\nwhy = 'w'
            cluster.warm-up = true
            workload = { clients = 3, sticky = 3, operations = 60, keys = 1, mix.get = 1 }
            heal = { at = '3s', core = 'all', progress-within = '5s' }";
        fs::write(
            folder.path().join("s.toml"),
            format!(
                "{settings}\nstep = [{}]\nlayer = [{}]",
                self.steps, self.layers
            ),
        )
        .expect("the folder is writable");
        let result = run(
            folder.path(),
            &format!("--server server.toml {command} s.toml"),
        );
        let output = result.stdout + &result.stderr;
        assert_eq!(result.status, Some(status), "{output}");
        assert!(output.contains(text), "no `{text}` in {output}");
        fs::read_to_string(folder.path().join("out/index.html")).unwrap_or_default()
    }
}

const AUDIT: &str = "replay --only replica-audit --seed 0";

fn maintenance(command: &str) -> String {
    format!("{{ at = '500ms', maintenance = {{ replicas = 'r2', command = '{command}' }} }}")
}

#[test]
fn each_replica_must_do_its_duty_and_converge() {
    let [serves, unchecked] = ["every-replica = 'serves'", "every-replica = 'unchecked'"];
    for (client, command, status, text) in [
        ("", "hang", 1, "r2 did not answer a read within 5s"),
        (unchecked, "hang", 0, "pass"),
        ("", "refuse", 0, "replica-audit 3"),
        (serves, "refuse", 1, "r2 did not answer a read"),
        ("", "hang-briefly", 0, "pass"),
        (
            serves,
            "hang-briefly",
            1,
            "r2 did not serve a read within 600ms",
        ),
        (
            "",
            "rot",
            1,
            "the digest has `fine` at r1, but `rotten` at r2",
        ),
        ("", "drift", 1, "key k0 has `OK` at r1, but `old` at r2"),
        ("", "misspelt", 2, "a `[maintenance]` command of that name"),
        ("", "spoil", 0, "convergence was not checked"),
    ] {
        Case {
            client,
            steps: &maintenance(command),
            ..Case::default()
        }
        .check(AUDIT, status, text);
    }
}

#[test]
fn a_replica_that_is_silent_without_faults_fails_only_if_the_file_says_so() {
    let command = format!("{AUDIT} --set subject.deaf=r3");
    Case::default().check(&command, 0, "pass");
    Case {
        client: "every-replica = 'replies'",
        ..Case::default()
    }
    .check(&command, 1, "r3 did not answer");
}

#[test]
fn crashes_are_aimed_at_log_lines_and_rare_operations() {
    for (fault, status, text) in [
        (
            "kill = { replicas = 'r2', when.logs = 'half.ay' }",
            1,
            "half of 2 steps",
        ),
        ("kill = { replicas = 'r2', when.logs = 'never' }", 0, "pass"),
        (
            "kill = { replicas = 'r2', when = { rare = 'log-line', nth = 2 } }",
            1,
            "half of 2 steps",
        ),
        (
            "audit = { replicas = 'r2', syncs = 1, when.rare = 'disk-operation' }",
            0,
            "audit 1",
        ),
    ] {
        let steps = &format!(
            "{{ at = '400ms', hold = '1s', {fault} }}, {}",
            maintenance("unsafe")
        );
        Case {
            steps,
            ..Case::default()
        }
        .check("replay --only unexplained-halt --seed 0 -v", status, text);
    }
}

#[test]
fn an_audit_sees_a_state_that_lasts_only_between_two_fsyncs() {
    for (when, status, text) in [
        ("rare = 'disk-operation'", 1, "half of 2 steps"),
        ("logs = 'halfway'", 0, "pass"),
    ] {
        let steps = &format!(
            "{{ at = '400ms', audit = {{ replicas = 'r2', syncs = 1, when.{when} }} }}, {}",
            maintenance("unsafe")
        );
        // Only r2 answers, so a quorum needs it.
        let prelude = "`touch /tmp/refuse` if $ARGV[0] ne 'r2';";
        Case {
            steps,
            prelude,
            ..Case::default()
        }
        .check("replay --only last-quorum-audit --seed 0", status, text);
    }
}

#[test]
fn a_sweep_lists_unreached_milestones_and_error_lines() {
    let prelude = &format!("{SDK}line(qw(declared sometimes false true false)); line(qw(reached reachability true true true));
        line(qw(avoided reachability false false false)); line(qw(skipped always false true false));");
    let page = Case { prelude, ..Case::default() }.check("sweep --only progress --seeds 0..2 --out out", 0,
        "never held: `declared`, `installed a snapshot`\n  `always` assertions that no run reached: `skipped`\n");
    assert!(
        page.contains("<td>2</td><td>ERROR: peer N is slow</td>") && !page.contains("retrying"),
        "{page}"
    );
}

#[test]
fn a_violated_assertion_of_the_sdk_fails_the_run() {
    for (line, status, text) in [
        ("sorted always true true true", 0, "always:sorted 3"),
        (
            "sorted always true true false",
            1,
            r#"violated the assertion "sorted": {"n":7}"#,
        ),
        (
            "lost reachability true false false",
            1,
            r#"reached the unreachable "lost""#,
        ),
    ] {
        Case {
            prelude: &format!("{SDK}line(qw({line}));"),
            ..Case::default()
        }
        .check("replay --only always --seed 0 -v", status, text);
    }
}

#[test]
fn a_step_of_a_layer_that_the_server_does_not_take_gets_a_warning() {
    for (step, text) in [
        (
            "maintenance = { replicas = 1, command = 'misspelt' }",
            "`demo` lacks a `[maintenance]` command",
        ),
        ("pause = 1", "that it tolerates `pause`"),
    ] {
        Case {
            layers: &format!("{{ chance = '50%', step = [{{ {step} }}] }}"),
            ..Case::default()
        }
        .check(AUDIT, 0, text);
    }
}
