//! Old copies and clones of a data directory, and a repeated restore.

use std::fs;
use std::path::Path;

use rustix::process::Signal;
use serde_json::json;

use crate::harness::{
    Server, assert_fails, eventually, format_cluster, free_port, init_one_founder, lead, resp, run,
    signal, start_three, status_with_leader,
};

const START: &str = "start --resp 127.0.0.1:0 --dir";

/// Copies a data directory. Its node must be stopped or frozen.
fn copy(dir: &Path, from: &str, to: &str) {
    fs::create_dir(dir.join(to)).unwrap();
    for entry in fs::read_dir(dir.join(from)).unwrap().map(Result::unwrap) {
        fs::copy(entry.path(), dir.join(to).join(entry.file_name())).unwrap();
    }
}

fn change_address(dir: &Path, node: &str) {
    let path = dir.join(node).join("host.toml");
    let mut manifest = String::new();
    for line in fs::read_to_string(&path).unwrap().lines() {
        if line.starts_with("address") {
            manifest += &format!("address = '127.0.0.1:{}'\n", free_port());
        } else {
            manifest += &format!("{line}\n");
        }
    }
    fs::write(path, manifest).unwrap();
}

/// Repeats a write until the cluster acknowledges it.
fn write_through(node: &Server, value: &str) {
    eventually("the node serves a write", || {
        resp(&node.report, &format!("SET k {value}")) == "+OK"
    });
}

fn start_cluster(dir: &Path) -> [Server; 3] {
    let nodes = start_three(dir);
    status_with_leader(dir, "--cluster cluster.toml");
    run(dir, "raise-version --cluster cluster.toml");
    nodes
}

/// Makes `node` the leader, which takes votes in both directions.
#[test]
fn old_copy_halts_with_the_remedy_and_a_moved_directory_does_not() {
    simulate!();
    let root = format_cluster(3);
    let dir = root.path();
    let [r1, r2, _r3] = start_cluster(dir);
    drop(r2);
    copy(dir, "r2", "old");
    let r2 = Server::start(dir, "r2", "");
    lead(dir, "r2");
    write_through(&r2, "new");
    drop(r2);

    let mut old = Server::start(dir, "old", "");
    assert!(!old.wait_for_exit().success());
    for reason in ["an old copy", "member replace"] {
        assert_fails(dir, &format!("{START} old"), reason);
    }
    assert_fails(dir, "inspect old", "as an old copy");
    change_address(dir, "r2");
    let _r2 = Server::start(dir, "r2", "");
    lead(dir, "r2");
    assert_eq!(resp(&r1.report, "GET k"), "$3 new");
}

#[test]
fn clone_is_refused_and_the_original_keeps_its_place() {
    simulate!();
    let root = format_cluster(3);
    let dir = root.path();
    let [r1, r2, r3] = start_cluster(dir);
    drop(r2);
    copy(dir, "r2", "clone");
    let r2 = Server::start(dir, "r2", "");
    lead(dir, "r2");
    write_through(&r2, "a");
    lead(dir, "r1");

    let listen = format!("--listen 127.0.0.1:{}", free_port());
    copy(dir, "clone", "same-address");
    assert_fails(
        dir,
        &format!("{START} same-address {listen}"),
        "already running",
    );
    change_address(dir, "clone");
    assert_fails(dir, &format!("{START} clone"), "already running");

    // The original cannot answer now, but keeps its connections.
    r2.pause();
    let mut clone = Server::start(dir, "clone", "");
    clone.wait_for_exit();
    signal(&json!(r2.process.id()), Signal::CONT);
    drop(r3);
    write_through(&r1, "b");
}

#[test]
fn cluster_file_serves_one_restore() {
    simulate!();
    let root = format_cluster(1);
    let dir = root.path();
    let _r1 = Server::start(dir, "r1", "");
    run(dir, "backup --cluster r1 state.backup");
    init_one_founder(dir, "new.toml");
    let unused = fs::read(dir.join("new.toml")).unwrap();
    assert_fails(dir, "restore missing --dir a --cluster new.toml", "missing");
    assert_eq!(fs::read(dir.join("new.toml")).unwrap(), unused);

    run(dir, "restore state.backup --dir a --cluster new.toml");
    fs::copy(dir.join("new.toml"), dir.join("copied.toml")).unwrap();
    for cluster in ["new.toml", "copied.toml", "a"] {
        let restore = format!("restore state.backup --dir b --cluster {cluster}");
        assert_fails(dir, &restore, "already created");
        assert!(!dir.join("b").exists());
    }
    run(
        dir,
        "format --dir b --node r2 --join-at 127.0.0.1:1 --cluster new.toml",
    );
}
