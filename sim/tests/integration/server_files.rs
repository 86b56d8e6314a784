//! The errors, warnings and advice that the author of a server file gets.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;

use crate::run_binary::{folder, run, write_scenario};

/// Logs its arguments, and keeps its values in memory. With the argument `stale`, it ignores every
/// write but the first.
const SERVER: &str = r#"use IO::Socket::INET;
print STDERR "arguments: ", join("|", @ARGV), ".\n";
$listener = IO::Socket::INET->new(LocalPort => 80, Listen => 9);
while ($client = $listener->accept) {
    sysread($client, $_, 99999);
    (undef, undef, $command, undef, $key, undef, $value) = split /\r\n/;
    $values{$key} = $value if $command eq "SET" && !($ARGV[0] eq "stale" && $values{$key});
    $value = $values{$key};
    print $client $command eq "SET" ? "+OK\r\n" : defined $value ? "\$" . length($value) . "\r\n$value\r\n" : "\$-1\r\n";
    close $client;
}"#;

const FILE: &str = r#"
format = 1
name = "demo"
command = '''perl {folder}/server.pl \
    {mode} {batch}'''
options = { mode = [true, "other"], batch = [1, 10] }
replicas = [1, 1]
tolerates = ["network"]
[client]
protocol = "resp"
port = 80
get.request = "GET {key}"
put.request = "SET {key} {value}"
"#;

const REPLAY: &str = "replay servers/no-faults --seed 0 -v";
const REPLAY_S: &str = "replay s.toml --seed 0";
const SWEEP: &str = "sweep s.toml --seeds 0..1 --shrink 0";

/// Runs `command` after an `edit` of the server file. `scenario` has the keys of `s.toml`.
#[track_caller]
fn check(edit: (&str, &str), scenario: &str, command: &str, status: i32, parts: &[&str]) -> String {
    let temp = folder();
    for (name, text) in [
        ("server.toml", &*FILE.replacen(edit.0, edit.1, 1)),
        ("server.pl", SERVER),
    ] {
        fs::write(temp.path().join(name), text).expect("the folder is writable");
    }
    write_scenario(
        temp.path(),
        "s",
        &format!("cluster.replicas = 1\nworkload.mix = {{ get = 1, put = 1 }}\n{scenario}"),
    );
    let result = run(temp.path(), &format!("--server server.toml {command}"));
    let output = result.stdout + &result.stderr;
    assert_eq!(result.status, Some(status), "{output}");
    for part in parts {
        assert!(output.contains(part), "no `{part}` in:\n{output}");
    }
    output
}

const AS_IT_IS: (&str, &str) = ("", "");

#[test]
fn options_take_numbers_booleans_and_unlisted_values() {
    let listed = format!("{REPLAY} --set subject.mode=true --set subject.batch=10");
    let output = check(AS_IT_IS, "", &listed, 0, &["arguments: true|10."]);
    assert!(!output.contains("warning"), "{output}");
    let unlisted = format!("{REPLAY} --set subject.mode=false --set subject.batch=0.5");
    check(
        AS_IT_IS,
        "",
        &unlisted,
        0,
        &["arguments: false|0.5.", "does not list `false` for `mode`"],
    );
    let control = "sweep servers/no-faults --seeds 0..1 --set subject.mode=stale --shrink 1";
    check(AS_IT_IS, "", control, 1, &["Shrunk to"]);
}

#[test]
fn surplus_values_are_reported() {
    check(
        ("[1, 1]", "[1, 1, 5]"),
        "",
        REPLAY,
        0,
        &["server.toml:7: `replicas` has more than two values"],
    );
    let join = (
        "tolerates",
        "join.state = ['a', 'b', 'c']\nenv.STATE = '{state}'\ntolerates",
    );
    check(join, "", REPLAY, 0, &["`state` has more than two values"]);
}

#[test]
fn errors_name_no_rust_type() {
    for (edit, help) in [
        (
            ("port = 80", "port = 'x'"),
            "write a whole number from 0 to 65535",
        ),
        (("get.request", "get"), "write a table such as { request ="),
        (("tolerates", "operator = 'x'\ntolerates"), "write a table"),
        (("[\"network\"]", "'network'"), "write a list in brackets"),
        (
            ("tolerates", "warm-up = 'yes'\ntolerates"),
            "write true or false",
        ),
    ] {
        check(edit, "", REPLAY, 2, &[help]);
    }
}

#[test]
fn the_remedy_for_an_undeclared_fault_names_its_side_effect() {
    let pause = "step = [{ hold = '1ms', pause = 'r1' }]";
    check(
        AS_IT_IS,
        pause,
        SWEEP,
        2,
        &["in the server file by \"pause\"", "turns off `journaled`"],
    );
    let beyond = format!("{REPLAY_S} --set network.beyond-fault-model=true");
    check(
        AS_IT_IS,
        pause,
        &beyond,
        0,
        &["`beyond-fault-model` also turns off `journaled`"],
    );
}

#[test]
fn a_wrong_result_in_the_trial_is_shown_with_both_causes() {
    let parts = [
        "returns a wrong result",
        "Events that led to the failure",
        "the server has a bug, or its server file",
    ];
    check(("{mode}", "stale"), "", "sweep --seeds 0..1", 2, &parts);
}

#[test]
fn a_command_has_an_effect_only_if_it_succeeds() {
    for (key, target) in [("snapshot", "r1"), ("transfer", "follower")] {
        let has_effect = |program| {
            let edit = format!("replicas = [1, 3]\noperator.{key} = '{program}'");
            let step = format!("step = [{{ at = '300ms', {key} = '{target}' }}]");
            let command =
                format!("{REPLAY_S} --set cluster.replicas=3 --only expectation --format json -q");
            check(("replicas = [1, 1]", &edit), &step, &command, 0, &[])
                .contains(&format!("\"{key}\":"))
        };
        assert_eq!(["true", "false"].map(has_effect), [true, false], "{key}");
    }
}

#[test]
fn the_trial_shows_the_output_of_a_failing_command() {
    let edit = "operator.snapshot = 'sh -c \"echo no way; exit 1\"'\ntolerates";
    let parts = ["`operator.snapshot` fails without faults", "no way"];
    check(("tolerates", edit), "", "sweep --seeds 0..1", 0, &parts);
}
