//! The server files of the releases, and the results of a sweep of a server by 0.1.3, still open.
//!
//! | fixture | origin |
//! |---|---|
//! | `server-files` | Those of `sim/subjects`, and the one that `new-harness --server-file` wrote. |
//! | `server-files.txt` | The arguments with which the release started the first program of each. |
//! | `server` | A server that keeps nothing across a restart, and a sweep of it without the HTML files. |

#![cfg(target_arch = "x86_64")]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use super::{assert_contains, fixtures_of, json, output, read};
use crate::run_binary::{assert_rejected, folder, run, run_with};

const PROGRAMS: &str = "consul epmd erl etcd etcdctl initdb java mongod my-server nats-server \
     ovs-appctl ovsdb-client ovsdb-server ovsdb-tool postgres python3 rabbitmq-server synod-kv \
     synod-kv-released valkey-server vault";

/// Merges the folder `results` in `parent`, which has failing runs, and asserts that its totals stay the same.
pub fn assert_merged_alike(parent: &Path) {
    let temp = folder();
    let merged = temp.path().join("merged");
    let command = ["merge", "results", "--out", merged.to_str().expect("UTF-8")];
    output(run_with(parent, &command, &[]), 1);
    let now = json(&read(merged.join("summary.json")));
    // Reading a stored summary removes the fingerprint tags from its messages.
    let stored = read(parent.join("results/summary.json"));
    let mut parts = stored.split(" [synod-fingerprint: ");
    let first = parts.next().unwrap_or_default().to_owned();
    let released = json(&parts.fold(first, |all, part| all + &part["1a2b3c4d]".len()..]));
    for key in ["runs", "verdicts", "failures", "events", "faults", "digest"] {
        assert!(!released[key].is_null(), "the fixture lacks {key}");
        assert_contains(&now[key], &released[key], key);
    }
}

#[test]
fn server_files_start_their_programs_as_the_release_did() {
    let stubs = folder();
    for program in PROGRAMS.split(' ').map(|it| stubs.path().join(it)) {
        fs::write(&program, "#!/bin/sh\necho \"started with $*\" >&2; exit 3").unwrap();
        fs::set_permissions(program, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:/usr/bin:/bin", stubs.path().display());
    for files in ["0.1.3", "0.1.4", "0.1.5"].map(|release| fixtures_of(release, "server-files")) {
        let expected = read(files.with_extension("txt"));
        let paths = fs::read_dir(&files).unwrap().map(|it| it.unwrap().path());
        let server_files = paths.filter(|path| path.extension() == Some("toml".as_ref()));
        assert_eq!(expected.lines().count(), server_files.count());
        for (file, started) in expected.lines().map(|it| it.split_once(": ").unwrap()) {
            let result = run_with(&files, &["--server", file, "sweep"], &[("PATH", &path)]);
            let started = started.replace("{folder}", "/synod/folder/_/_/_/_") + "\n";
            assert_rejected(&result, 2, &[&started]);
            assert!(!result.stderr.contains("warning"), "{}", result.stderr);
        }
    }
}

#[test]
fn reproducers_of_a_server_fail_their_check() {
    for name in ["repro", "shrunk"] {
        let file = format!("results/failures/linearizability-8b71507e/{name}.toml");
        let command = format!("--server server.toml replay {file} --format json");
        let replay = output(run(&fixtures_of("0.1.3", "server"), &command), 1);
        assert_eq!(json(&replay)["check"], "linearizability", "{name}");
    }
}

#[test]
fn result_folder_of_a_server_is_merged_and_triaged() {
    let server = fixtures_of("0.1.3", "server");
    assert_merged_alike(&server);
    let issue = output(run(&server, "triage results"), 0);
    assert!(
        issue.contains("synod-fingerprint: linearizability-8b71507e"),
        "{issue}"
    );
}
