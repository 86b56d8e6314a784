//! The files that release 0.1.2 wrote at cluster version 3 (`tests/released/0.1.2`) still open.
//!
//! | fixture | origin |
//! |---|---|
//! | `r1`, `r2`, `r3` | Three founders that took a snapshot and restarted twice each. They logged each command and option of expiry, also in scripts and a transaction, and were killed while `lock` had about 1 s left. |
//! | `r3-old-copy` | r3 before its first restart. Only the boot records of its peers show that it is old. |
//! | `state.backup` | A backup from just before `lock` was set. |
//! | `*.inspect.json` | The release's output of `inspect`. |

use super::{NODES, assert_inspected_alike, cluster_on_free_ports, restored};
use crate::harness::{Server, eventually, resp};

fn assert_has_released_state(node: &Server) {
    eventually("the lock expires", || {
        resp(&node.report, "EXISTS lock") == ":0"
    });
    // Scripts stored the results of `PTTL`, `TTL`, `GT` and `LT` in these keys.
    assert_eq!(
        resp(&node.report, "MGET seen ttl renewed cut;DBSIZE;TTL e"),
        "*4 $9 899998892 $6 800000 $1 0 $1 1 :13 :-1"
    );
    for (key, seconds) in [
        ("saved", 900_000),
        ("a", 950_000),
        ("b", 800_000),
        ("d", 700_000),
    ] {
        // The cached script returns the key's `TTL`.
        let command = format!("EVALSHA d8d9b992b9ed01c2fca63a323650adc7f778c5a8 1 {key}");
        let reply = resp(&node.report, &command);
        let left: u64 = reply[1..].parse().expect(&reply);
        assert!((seconds - 600..=seconds).contains(&left), "{key}: {left}");
    }
}

#[test]
fn logs_replay_to_the_released_state() {
    simulate!();
    assert_inspected_alike("0.1.2", &["r1", "r2", "r3", "state.backup"]);
}

#[test]
fn cluster_serves_across_restarts() {
    simulate!();
    let root = cluster_on_free_ports("0.1.2");
    for reply in [":8", ":9"] {
        let nodes = NODES.map(|node| Server::start(root.path(), node, ""));
        nodes.iter().for_each(assert_has_released_state);
        assert_eq!(resp(&nodes[0].report, "INCR n"), reply);
    }
}

#[test]
fn stored_boot_records_refuse_an_old_copy() {
    simulate!();
    let root = cluster_on_free_ports("0.1.2");
    let mut copy = Server::start(root.path(), "r3-old-copy", "");
    let _peer = Server::start(root.path(), "r1", "");
    let error = copy.wait_for_error();
    assert!(error.contains("old copy"), "{error}");
}

#[test]
fn backup_is_restored_with_its_scripts_and_times_to_live() {
    simulate!();
    let (_root, node) = restored("0.1.2");
    assert_has_released_state(&node);
}
