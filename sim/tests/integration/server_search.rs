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
    print STDERR "halfway\n" if /HALF/;
    if (/GET|PUSH/ && (-e "/tmp/hang" || abs(time - (stat "/tmp/nap")[9] - 2.5) < 1 || $ARGV[0] eq $ARGV[1])) { push @ignored, $client; next }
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
nap = "touch /tmp/nap"
hang-briefly = "sh -c 'sleep 0.5; touch /tmp/hang; sleep 1.5; rm /tmp/hang'"
refuse = "touch /tmp/refuse"
drift = "touch /tmp/drift"
spoil = "touch /tmp/spoil"
rot = "touch /tmp/rot"
unsafe = "sh -c 'cd {data}; echo >broken; sync broken; perl -MIO::Socket::INET -e \"\\$s = IO::Socket::INET->new(q(127.0.0.1:80)); print \\$s q(HALF); <\\$s>\"; echo done; rm broken; sync .'"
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
    /// Pairs of a text in the files and its replacement.
    edits: &'a [(&'a str, &'a str)],
}

impl Case<'_> {
    /// Checks the exit status and the output of `command`. Returns the overview page, if there is one.
    #[track_caller]
    fn check(&self, command: &str, status: i32, text: &str) -> String {
        let folder = folder();
        let edited = |text: String| {
            self.edits
                .iter()
                .fold(text, |text, (old, new)| text.replace(old, new))
        };
        for (name, parts) in [
            ("server.toml", [FILE, self.client]),
            ("server.pl", [self.prelude, SERVER]),
        ] {
            fs::write(folder.path().join(name), edited(parts.concat()))
                .expect("the folder is writable");
        }
        let settings = "format = 1\ntitle = 't'\nwhy = 'w'
            cluster.warm-up = true
            workload = { clients = 3, sticky = 3, operations = 60, keys = 1, mix.get = 1 }
            heal = { at = '3s', core = 'all', progress-within = '5s' }";
        fs::write(
            folder.path().join("s.toml"),
            edited(format!(
                "{settings}\nstep = [{}]\nlayer = [{}]",
                self.steps, self.layers
            )),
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
        ("", "nap", 0, "pass"),
        (serves, "hang-briefly", 0, "pass"),
        (serves, "nap", 1, "r2 did not serve a read within 600ms"),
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
            "kill = { replicas = 'r2', when.rare = 'log-line' }",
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

#[test]
fn only_a_line_of_the_server_fires_a_trigger() {
    for when in ["logs = '.'", "rare = 'log-line'"] {
        let steps = &format!(
            "{{ at = '400ms', hold = '1s', kill = {{ replicas = 'r2', when.{when} }} }}, {}",
            maintenance("rot")
        );
        // The file keeps the server from starting again.
        let edits = &[
            ("touch /tmp/rot", "echo rotten"),
            ("$listener = ", "`touch broken`; $listener = "),
        ];
        Case {
            steps,
            edits,
            ..Case::default()
        }
        .check("replay --only unexplained-halt --seed 0", 0, "pass");
    }
}

#[test]
fn an_assertion_counts_in_a_fork_in_a_buffer_and_in_any_command() {
    let line = r#"{"antithesis_assert":{"id":"sorted","assert_type":"always","hit":true,"must_hit":true,"condition":false}}"#;
    let report = format!("sub report {{ open(SDK, '>', $ENV{{ANTITHESIS_SDK_LOCAL_OUTPUT}}) && chmod(0644, *SDK) or return; print SDK qq({line}\\n) }}
        report(), exit if $ARGV[0] eq 'report';");
    for (code, edit) in [
        ("report();", ("", "")),
        (
            "report() if -e 'booted'; `touch booted; sync booted .`;",
            ("", ""),
        ),
        ("", ("touch /tmp/rot", "perl {folder}/server.pl report")),
        (
            "",
            (
                "options.deaf",
                "setup = ['perl {folder}/server.pl report']\noptions.deaf",
            ),
        ),
    ] {
        Case {
            prelude: &format!("{report}{code}"),
            steps: &maintenance("rot"),
            edits: &[edit],
            ..Case::default()
        }
        .check(
            "replay --only always,last-quorum-audit --seed 0",
            1,
            "violated the assertion \"sorted\"",
        );
    }
}

#[test]
fn long_lines_are_matched_and_dropped_input_gets_a_warning() {
    for (code, text) in [
        (
            r#"warn "x" x 5000, " install\n";"#,
            "sometimes:installed a snapshot 3",
        ),
        (
            r#"warn "x" x 70000, "\n";"#,
            "log line that is longer than 64 KiB",
        ),
        (
            r#"syswrite SDK, "oops\n" if -e 'booted'; `touch booted; sync booted .`;"#,
            "its line does not parse: oops",
        ),
    ] {
        Case {
            prelude: &format!("{SDK}{code}"),
            ..Case::default()
        }
        .check("replay --only last-quorum-audit --seed 0", 0, text);
    }
}

#[test]
fn a_digest_must_change_and_is_compared_byte_for_byte() {
    Case::default().check(AUDIT, 0, "the same before and after writes");
    for (outputs, text) in [
        (
            r#"printf \"\\376\" || printf \"\\377\""#,
            r"`\xff` at r1, but `\xfe` at r2",
        ),
        ("printf x || echo x", r"`x\n` at r1, but `x` at r2"),
        ("printf %0900d 2 || printf %0900d 1", "01` at r1, but `...0"),
    ] {
        Case {
            steps: &maintenance("rot"),
            edits: &[("echo rotten || echo fine", outputs)],
            ..Case::default()
        }
        .check(AUDIT, 1, text);
    }
}

#[test]
fn each_replica_of_a_queue_must_do_its_duty() {
    let queue = "protocol = 'http'\nport = 80\nretry = '^503'
        enqueue = { request = 'POST /PUSH', body = '{value}' }
        dequeue = { request = 'POST /pop', events = '/jobs', value = '/body', receipt = '/id' }
        ack.request = 'DELETE /{receipt}'\n";
    let edits = &[
        (&FILE[FILE.find("protocol").unwrap()..], queue),
        ("+OK", r"HTTP/1.0 200 OK\r\n\r\n{}"),
        ("-MOVED", r"HTTP/1.0 500 Error\r\n"),
        ("digest =", "#"),
    ];
    for (duty, command, status, text) in [
        ("serves", "rot", 0, "pass"),
        (
            "serves",
            "refuse",
            1,
            "r2 did not acknowledge a write to the queue",
        ),
        ("replies", "refuse", 0, "pass"),
        (
            "replies",
            "hang",
            1,
            "r2 did not answer a write to the queue",
        ),
    ] {
        Case {
            client: &format!("every-replica = '{duty}'"),
            steps: &maintenance(command),
            edits,
            ..Case::default()
        }
        .check(AUDIT, status, text);
    }
}

#[test]
fn reads_of_many_keys_get_more_time_while_they_make_progress() {
    // A replica serves two reads in each simulated second, or four in all.
    for (limit, status, text) in [
        ("$reads{time()}++ >= 2", 0, "pass"),
        ("$reads++ >= 4", 1, "final reads within 4s"),
    ] {
        let edits = &[
            (r#"-e "/tmp/refuse""#, &*format!("/GET/ && {limit}")),
            ("operations = 60, keys = 1", "operations = 1, keys = 24"),
            ("'5s' }", "'2s' }\nnetwork.latency = '40ms'"),
        ];
        Case {
            edits,
            ..Case::default()
        }
        .check("replay --only final-reads --seed 0", status, text);
    }
}
