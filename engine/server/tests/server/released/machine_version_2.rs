//! The files that release 0.1.3 wrote at machine version 2 (`tests/released/0.1.3`) still open.
//!
//! | fixture | origin |
//! |---|---|
//! | `r1`, `r2`, `r3` | Three founders that took a snapshot, then logged the effects of scripts and of a transaction, and were killed. |
//! | `state.backup` | A backup at the time of that snapshot. |
//! | `*.inspect.json` | The release's output of `inspect`. |

use super::{NODES, assert_inspected_alike, cluster_on_free_ports, restored};
use crate::harness::{Server, resp};

/// The cached script increments its key.
const INCREMENT: &str = "EVALSHA 2bab3b661081db58bd2341920e0ba7cf5dc77b25 1 a";

#[test]
fn logs_replay_to_the_released_state() {
    simulate!();
    assert_inspected_alike("0.1.3", &["r1", "r2", "r3", "state.backup"]);
}

#[test]
fn cluster_serves_across_restarts() {
    simulate!();
    let root = cluster_on_free_ports("0.1.3");
    for reply in [":4", ":5"] {
        let nodes = NODES.map(|node| Server::start(root.path(), node, ""));
        for node in &nodes {
            assert_eq!(
                resp(&node.report, "MGET c d json random;DBSIZE"),
                r#"*4 $1 2 $2 40 $7 {"n":7} $6 992215 :8"#
            );
        }
        assert_eq!(resp(&nodes[0].report, INCREMENT), reply);
    }
}

#[test]
fn backup_is_restored_at_its_machine_version() {
    simulate!();
    let (_root, node) = restored("0.1.3");
    assert_eq!(
        resp(&node.report, &format!("{INCREMENT};GETDEL gone;DBSIZE")),
        ":2 $1 x :4"
    );
}
