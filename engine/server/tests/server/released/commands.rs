//! The commands of `synod-kv` exit as in each release, and their JSON has the released fields.
//!
//! To record `commands.jsonl` for a release, run `exit_codes_and_json_are_the_released_ones` with the
//! path of its binary in `SYNOD_KV_RELEASE`. The file appears beside that binary.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use synod_engine::key_value::KeyValue;
use synod_host::Host;

use crate::harness::{
    RECORDED_RELEASE, Server, assert_fails, command, eventually, format_cluster, free_port, run,
    status_with_leader, try_run,
};

/// `start` keeps its node running, and `stop` ends all nodes. `PORT1` to `PORT3` are free ports.
const SCRIPT: &str = "\
init --cluster cluster.toml 127.0.0.1:PORT1
init --cluster cluster.toml 127.0.0.1:PORT1
format --cluster cluster.toml --node r1 --dir r1
format --cluster cluster.toml --node r1 --dir r1
format --cluster cluster.toml --node r2 --dir r2 --join-at 127.0.0.1:PORT2
start r1
start r2
raise-version --cluster cluster.toml
status --cluster cluster.toml
status --cluster missing.toml
member add 127.0.0.1:PORT2 --cluster cluster.toml
raise-version --cluster cluster.toml
transfer-leader r7 --cluster cluster.toml
transfer-leader r2 --cluster cluster.toml
bench --cluster cluster.toml --duration 200ms --keys 5
snapshot --cluster cluster.toml
backup state.backup --cluster cluster.toml
backup state.backup --cluster cluster.toml
member remove r7 --cluster cluster.toml
member remove r1 --cluster cluster.toml
inspect r2
stop
inspect r2 --get bench:0
inspect state.backup
inspect missing
rotate-secret switch --cluster cluster.toml
rotate-secret add --cluster cluster.toml
configure --dir r2 --address 127.0.0.1:PORT3
restore state.backup --dir new --cluster cluster.toml
init --cluster new.toml 127.0.0.1:PORT3
restore state.backup --dir new --cluster new.toml
no-such-command";

/// Replaces each value by its type, and each list by its first element.
fn shape(value: &Value) -> Value {
    match value {
        Value::Null => Value::Null,
        Value::Bool(_) => json!("boolean"),
        Value::Number(_) => json!("number"),
        Value::String(_) => json!("string"),
        Value::Array(list) => list.iter().take(1).map(shape).collect(),
        Value::Object(fields) => fields
            .iter()
            .map(|(name, it)| (name.clone(), shape(it)))
            .collect(),
    }
}

/// Whether `now` has all of `released`. A null or an empty list shows no type.
fn has_all_of(now: &Value, released: &Value) -> bool {
    match (now, released) {
        (Value::Object(now), Value::Object(released)) => released
            .iter()
            .all(|(name, old)| now.get(name).is_some_and(|new| has_all_of(new, old))),
        (Value::Array(now), Value::Array(released)) => now
            .iter()
            .zip(released)
            .all(|(new, old)| has_all_of(new, old)),
        _ => now == released || now.is_null() || released.is_null(),
    }
}

fn transcript() -> Vec<Value> {
    let (root, port, mut nodes) = (tempfile::tempdir().unwrap(), free_port(), Vec::new());
    let dir = root.path();
    let perform = |line: &str| {
        let words = (0..3).fold(line.to_owned(), |it, n| {
            it.replace(&format!("PORT{}", n + 1), &(port + n).to_string())
        });
        let (exit, output) = if let Some(node) = line.strip_prefix("start ") {
            let server = Server::start(dir, node, "");
            status_with_leader(dir, "--cluster cluster.toml");
            let report = server.report.clone();
            nodes.push(server);
            (None, report)
        } else if line == "stop" {
            nodes.clear();
            (None, Value::Null)
        } else {
            let output = command(dir, &words).output().unwrap();
            (
                output.status.code(),
                serde_json::from_slice(&output.stdout).unwrap_or(json!("")),
            )
        };
        json!({ "command": line, "exit": exit, "output": shape(&output) })
    };
    SCRIPT.lines().map(perform).collect()
}

#[test]
fn exit_codes_and_json_are_the_released_ones() {
    let now = transcript();
    let file = |release: &str| {
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join(format!("tests/released/{release}/commands.jsonl"))
    };
    if let Some(program) = std::env::var_os(RECORDED_RELEASE) {
        let text = String::from_iter(now.iter().map(|it| format!("{it}\n")));
        return fs::write(Path::new(&program).with_file_name("commands.jsonl"), text).unwrap();
    }
    for release in ["0.1.2", "0.1.3", "0.1.4", "0.1.5"] {
        let released = fs::read_to_string(file(release)).unwrap();
        assert_eq!(released.lines().count(), now.len());
        for (old, new) in released.lines().zip(&now) {
            let old: Value = serde_json::from_str(old).unwrap();
            assert!(
                new["exit"] == old["exit"] && has_all_of(new, &old),
                "{release}:\n{old}\n{new}"
            );
        }
    }
}

/// Like a node of release 0.1.2, a host of the plain store has only the first machine version.
#[test]
fn raise_version_succeeds_once_it_has_raised_all_that_the_members_support() {
    simulate!();
    let root = format_cluster(2);
    let (dir, raise) = (root.path(), "raise-version --cluster cluster.toml");
    let start_old = |node| Host::start(dir.join(node), KeyValue::default()).unwrap();
    let (_first, second) = (start_old("r1"), start_old("r2"));
    eventually("the raise", || try_run(dir, raise).0);
    assert_eq!(
        run(dir, raise),
        json!({ "version": 4, "machine_version": 1 })
    );
    drop(second);
    let _upgraded = Server::start(dir, "r2", "");
    status_with_leader(dir, "--cluster cluster.toml");
    assert_fails(dir, raise, "without machine version 2");
}
