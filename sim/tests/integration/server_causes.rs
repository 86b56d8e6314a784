//! The way of a server's crash from a sweep to an issue: its fingerprint, known failures, baselines and merges.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::run_binary::{folder, run_with, write_scenario};

/// Starts a durable store the first time, and then crashes as its argument says.
const PROGRAM: &str = r#"#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
int *volatile nothing;
__attribute__((noinline)) int load_key(void) { return *nothing + 1; }
__attribute__((noinline)) int load_log(void) { return *nothing + 2; }
__attribute__((noinline)) void check(void) { fputs("bad checksum\n", stderr); abort(); }
int main(int count, char **words) {
    if (open("started", O_CREAT | O_EXCL, 0600) >= 0 || !strcmp(words[1], "none")) {
        fsync(open(".", O_RDONLY));
        execlp("perl", "perl", words[2], NULL);
    }
    if (!strcmp(words[1], "key-fault")) return load_key() + 1;
    if (!strcmp(words[1], "log-fault")) return load_log() + 1;
    if (!strcmp(words[1], "abort")) check();
    fprintf(stderr, "Error: no %s\nUsage:\n  demo [flags]\n", words[1]);
    return 1;
}"#;

const STORE: &str = r#"use IO::Socket::INET;
$listener = IO::Socket::INET->new(LocalPort => 80, Listen => 9);
while ($client = $listener->accept) {
    sysread($client, $_, 99999);
    (undef, undef, $command, undef, $key, undef, $value) = split /\r\n/;
    if ($command eq "SET") {
        open F, ">new"; syswrite F, $value; F->sync; rename "new", $key; open D, "."; D->sync;
        print $client "+OK\r\n";
    } else {
        $value = open(F, $key) ? <F> : undef;
        print $client defined $value ? "\$" . length($value) . "\r\n$value\r\n" : "\$-1\r\n";
    }
    close $client;
}"#;

const FILE: &str = r#"format = 1
name = "demo"
command = "./demo {defect} {folder}/store.pl"
programs = ["perl"]
options.defect = ["none", "key-fault", "log-fault", "abort", "key", "log"]
replicas = [1, 1]
tolerates = ["kill", "power-loss"]
[client]
protocol = "resp"
port = 80
get.request = "GET {key}"
put.request = "SET {key} {value}"
"#;

struct Project(TempDir);

impl Project {
    /// Has a scenario `DEFECT.toml` with a restart for each defect, and `audit.toml` without one.
    fn new() -> Self {
        let project = Self(folder());
        for (name, text) in [
            ("demo.c", PROGRAM),
            ("store.pl", STORE),
            ("server.toml", FILE),
        ] {
            project.write(name, text);
        }
        let mut compiler = Command::new("cc");
        compiler
            .args(["-O1", "-o", "demo", "demo.c"])
            .current_dir(&project.0);
        assert!(compiler.status().is_ok_and(|it| it.success()));
        let put = "cluster.replicas = 1\nworkload.keys = 1\nworkload.mix = { get = 1, put = 1 }\n[[step]]\n\
                   invoke = { client = 'c1', op = 'put', key = 'x', value = '1' }";
        let kill = "[[step]]\nhold = '100ms'\nkill = 'r1'\n[[step]]\nsleep = '1s'";
        for defect in ["key-fault", "log-fault", "abort", "key", "log"] {
            write_scenario(
                project.0.path(),
                defect,
                &format!("subject.defect = '{defect}'\n{put}\n{kill}"),
            );
        }
        write_scenario(
            project.0.path(),
            "audit",
            &format!("subject.defect = 'key'\n{put}"),
        );
        project
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).expect("the folder is writable");
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).expect("the file exists")
    }

    #[track_caller]
    fn run(&self, command: &str, status: i32) -> String {
        let variables = [
            ("PATH", "/usr/bin:/bin"),
            ("BUILD_URL", "https://ci.example/7"),
        ];
        let result = run_with(
            self.0.path(),
            &Vec::from_iter(command.split(' ')),
            &variables,
        );
        let output = result.stdout + &result.stderr;
        assert_eq!(result.status, Some(status), "{output}");
        output
    }

    #[track_caller]
    fn sweep(&self, arguments: &str, status: i32) -> String {
        let fixed =
            "--no-trial --server server.toml sweep --jobs 1 --shrink 0 --verify-determinism 0%";
        self.run(&format!("{fixed} {arguments}"), status)
    }

    /// Returns `field` of each run in the result folder `name`.
    fn column(&self, name: &str, field: &str) -> Vec<String> {
        let of = |line: &str| {
            Some(
                serde_json::from_str::<Value>(line).ok()?[field]
                    .as_str()?
                    .to_owned(),
            )
        };
        self.read(&format!("{name}/results.jsonl"))
            .lines()
            .filter_map(of)
            .collect()
    }
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

#[test]
fn each_cause_has_one_fingerprint_whichever_check_notices_it() {
    let project = Project::new();
    project.sweep("key-fault.toml log-fault.toml abort.toml log.toml key.toml audit.toml --seeds 0..1 --out all", 1);
    let causes = BTreeSet::from_iter(project.column("all", "cause"));
    let expected = [
        "Error: no key",
        "Error: no log",
        "SIGSEGV (at load_key, from main)",
        "SIGSEGV (at load_log, from main)",
        "bad checksum (at check, from main)",
    ];
    assert_eq!(Vec::from_iter(causes), expected);
    let distinct = |field| BTreeSet::from_iter(project.column("all", field)).len();
    assert_eq!(
        (distinct("check"), distinct("fingerprint")),
        (2, expected.len())
    );
}

#[test]
fn a_former_fingerprint_matches_unless_it_covers_two_causes() {
    let project = Project::new();
    let entry = |fingerprints: &str| {
        project.write(
            "known.toml",
            &format!("[[known]]\nfingerprint = {fingerprints}\nreason = 'x'\nuntil = '2999-01-01'"),
        );
    };
    // This is the fingerprint that 0.1.5 gives both usage texts.
    entry("'unexplained-halt-d0cd7538'");
    let output = project.sweep("key.toml --seeds 0..1 --known known.toml --out one", 0);
    let key = project.column("one", "fingerprint").remove(0);
    assert_has(
        &output,
        &[&format!("Replace it with \"{key}\" for Error: no key")],
    );
    let both = "key.toml log.toml --seeds 0..1 --known known.toml --out two";
    assert_has(
        &project.sweep(both, 1),
        &["covers 2 different causes", "for Error: no log"],
    );
    entry(&format!("'{key}'"));
    assert_has(&project.sweep(both, 1), &["1 run failed"]);
    entry(&format!("{:?}", project.column("two", "fingerprint")));
    assert!(!project.sweep(both, 0).contains("Replace it"));
}

#[test]
fn an_issue_has_the_cause_the_events_and_the_status() {
    let project = Project::new();
    project.sweep("key.toml log.toml abort.toml --seeds 0..3 --out old", 1);
    project.write(
        "log.toml",
        &project.read("log.toml").replace("'log'", "'none'"),
    );
    let later = "key.toml log.toml key-fault.toml --seeds 0..3 --baseline old --tested-commit v1.2 --out new";
    let output = project.sweep(later, 1);
    let statuses = ["gone: Error: no log", "not seen: bad checksum"];
    assert_has(
        &output,
        &["ongoing: safety", "new: safety", statuses[0], statuses[1]],
    );
    assert_has(
        &project.read("new/index.html"),
        &["safety, new", statuses[0]],
    );
    let issues = project.run("triage new", 0);
    assert_has(&issues, &statuses);
    assert_has(
        &issues,
        &[
            "# Error: no key (unexplained-halt)\n",
            "baseline: ongoing",
            "commit: v1.2",
            "https://ci.example/7",
            "r1 is killed",
            "r1 logs: Error: no key",
        ],
    );
    let marker = format!(
        "synod-fingerprint: {}",
        project.column("new", "fingerprint")[0]
    );
    project.write(
        "filed.json",
        &format!(r#"[{{"number": 7, "state": "CLOSED", "body": "{marker}"}}]"#),
    );
    let actions = project.run("triage new --filed filed.json --format jsonl", 0);
    assert_has(
        &actions,
        &[r#""action":"reopen","number":7"#, r#""action":"create""#],
    );
    project.write("filed.json", r#"[{"number": 7, "state": "OPEN"}]"#);
    assert_has(
        &project.run("triage new --filed filed.json", 2),
        &["missing field `body`"],
    );
}

#[test]
fn a_merge_without_the_server_file_lists_the_same_checks() {
    let project = Project::new();
    project.sweep("key.toml --seeds 0..1 --out shard", 1);
    project.run("merge shard -o whole", 1);
    let unavailable = |name: &str| {
        let page = project.read(&format!("{name}/index.html"));
        (
            page.matches(">unavailable<").count(),
            page.matches(">never exercised<").count(),
        )
    };
    assert!(unavailable("shard").0 > 10);
    assert_eq!(unavailable("whole"), unavailable("shard"));
}

#[test]
fn triage_and_merge_name_what_they_cannot_cover() {
    let project = Project::new();
    project.sweep(
        "key.toml --seeds 0..2 --shard 1/2 --tested-commit a --out one",
        1,
    );
    project.sweep(
        "key.toml --seeds 0..2 --shard 2/2 --tested-commit b --out two",
        1,
    );
    assert_has(
        &project.run("merge one two -o all", 2),
        &["has tested the commit b"],
    );
    project.run("merge one -o half", 1);
    project.write("filed.json", "\u{feff}[]");
    assert_has(
        &project.run("triage half --filed filed.json", 0),
        &["lacks shards"],
    );

    let fingerprint = project.column("one", "fingerprint").remove(0);
    let entry =
        format!("[[known]]\nfingerprint = '{fingerprint}'\nreason = 'x'\nuntil = '2999-01-01'");
    let quarantined = "key.toml --seeds 0..1 --known known.toml --out known";
    project.write("known.toml", &format!("{entry}\nscenarios = []"));
    assert_has(&project.sweep(quarantined, 2), &["`scenarios` is empty"]);
    project.write("known.toml", &entry);
    project.sweep(quarantined, 0);
    let output = project.run("triage known", 0);
    assert!(
        output.contains("gets no issue") && !output.contains("nothing failed"),
        "{output}"
    );

    project.write("one/results.jsonl", "");
    for command in ["triage one", "triage two --baseline one"] {
        assert_has(&project.run(command, 2), &["has only 0 of the 1 runs"]);
    }
}
