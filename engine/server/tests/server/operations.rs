//! The operator's commands, in the order of the guide.

use std::fs;
use std::path::Path;

use rustix::process::Signal;

use crate::harness::{
    Server, assert_fails, edit_manifest, files, format_cluster, init_one_founder, resp, run,
    signal, start_three, status_with_leader,
};

fn format_new_member(dir: &Path, node: &str, address: &str) {
    let flags = format!("--node {node} --dir {node} --join-at {address}");
    run(dir, &format!("format --cluster cluster.toml {flags}"));
}

#[test]
fn a_cluster_is_repaired_changed_backed_up_and_restored() {
    let root = format_cluster(3);
    let dir = root.path();
    let mut servers: Vec<_> = start_three(dir).into();
    assert_eq!(resp(&servers[0].report, "SET colour green"), "+OK");
    let bench = run(
        dir,
        "bench --cluster cluster.toml --duration 300ms --keys 50 --in-flight 256",
    );
    assert!(
        bench["syncs_per_operation"].as_f64().unwrap() < 0.5,
        "{bench}"
    );

    let address = servers.pop().unwrap().report["address"].take();
    let address = address.as_str().unwrap();
    fs::remove_dir_all(dir.join("r3")).unwrap();
    assert_fails(dir, "start --dir r3", "not a formatted data directory");
    format_new_member(dir, "r3", address);
    servers.push(Server::start(dir, "r3", ""));
    let members = run(dir, "member replace r3 --cluster cluster.toml")["members"].clone();
    assert_eq!(members[2]["member"], servers[2].report["member"]);
    assert_eq!(status_with_leader(dir, "--cluster r1")["epoch"], 1);
    run(dir, "member remove r1 --cluster cluster.toml");
    assert!(servers[0].process.wait().unwrap().success());
    for repeated in ["remove r1", "replace r3", &format!("add {address}")] {
        let now = run(dir, &format!("member {repeated} --cluster cluster.toml"));
        assert_eq!(now["members"].as_array().unwrap().len(), 2, "{repeated}");
    }
    assert_fails(
        dir,
        "member remove r9 --cluster cluster.toml",
        "r9 is not a member",
    );

    run(dir, "snapshot --cluster cluster.toml");
    let backup = run(dir, "backup first.backup --cluster cluster.toml");
    assert_eq!(resp(&servers[2].report, "SET colour red"), "+OK");
    assert_eq!(resp(&servers[2].report, "INCR later"), ":1");
    assert_fails(dir, "inspect r2", "in use by another process");
    signal(&servers[1].report["pid"], Signal::HUP);
    assert_eq!(resp(&servers[1].report, "GET later"), "$1 1");
    signal(&servers[1].report["pid"], Signal::TERM);
    assert!(servers[1].process.wait().unwrap().success());
    servers.clear();

    let at =
        |slot: &serde_json::Value| run(dir, &format!("inspect r2 --get colour --up-to {slot}"));
    assert_eq!(
        run(dir, "inspect r2 --get colour")["values"]["colour"],
        "red"
    );
    assert_eq!(at(&backup["applied_index"])["digest"], backup["digest"]);
    assert_eq!(run(dir, "inspect first.backup")["keys"], 51);

    init_one_founder(dir, "new.toml");
    run(dir, "restore first.backup --dir new --cluster new.toml");
    assert_eq!(
        resp(&Server::start(dir, "new", "").report, "GET colour"),
        "$5 green"
    );
}

#[test]
fn a_replacement_under_another_name_can_be_repeated() {
    simulate!();
    let root = format_cluster(3);
    let dir = root.path();
    let mut servers: Vec<_> = start_three(dir).into();
    let address = servers.pop().unwrap().report["address"].take();
    let address = address.as_str().unwrap();
    format_new_member(dir, "r4", address);
    let r4 = Server::start(dir, "r4", "");
    for arguments in ["r3", "r3", &format!("r3 {address}")] {
        let now = run(dir, &format!("member replace {arguments} --cluster r1"));
        assert_eq!(now["members"][2]["member"], r4.report["member"]);
    }
}

#[test]
fn inspect_reports_each_kind_of_corrupt_file_and_changes_nothing() {
    simulate!();
    let root = format_cluster(1);
    let dir = root.path();
    let server = Server::start(dir, "r1", "");
    for _ in 0..3 {
        resp(&server.report, "INCR n");
    }
    run(dir, "snapshot --cluster r1");
    resp(&server.report, "INCR n");
    drop(server);
    run(dir, "inspect r1");
    for (prefix, offset) in [("promise-a", 40), ("snap-", 600), ("log-", 4096 + 40)] {
        let path = files(dir, prefix).pop().unwrap();
        let intact = fs::read(&path).unwrap();
        let mut corrupt = intact.clone();
        corrupt[offset] ^= 1;
        fs::write(&path, &corrupt).unwrap();
        assert_fails(dir, "inspect r1", "corrupt");
        assert!(fs::read(&path).unwrap() == corrupt);
        fs::write(&path, intact).unwrap();
    }
    edit_manifest(dir, "\"r1\"", "\"r2\"");
    for command in ["inspect r1", "start --dir r1"] {
        assert_fails(dir, command, "the files belong to r1");
    }
}
