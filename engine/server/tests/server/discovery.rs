//! The commands with which a client of Redis Sentinel finds a node.

use crate::harness::{Server, eventually, format_cluster, resp};

#[test]
fn a_node_names_itself_while_it_has_a_leader() {
    let root = format_cluster(2);
    let first = Server::start(
        root.path(),
        "r1",
        "--advertise-resp [::1]:7 --sentinel-name locks",
    );
    let ask = |node: &Server, name: &str| {
        resp(
            &node.report,
            &format!("SENTINEL get-master-addr-by-name {name}"),
        )
    };
    assert_eq!(ask(&first, "locks"), "*-1");
    assert!(!resp(&first.report, "INFO").contains("role:master"));

    let second = Server::start(root.path(), "r2", "");
    let port = second.report["resp"]
        .as_str()
        .unwrap()
        .rsplit(':')
        .next()
        .unwrap();
    eventually("both nodes name themselves", || {
        ask(&first, "locks") == "*2 $3 ::1 $1 7"
            && ask(&second, "mymaster") == format!("*2 $9 127.0.0.1 $5 {port}")
    });
    assert_eq!(ask(&first, "mymaster"), "*-1");
    assert!(resp(&first.report, "INFO").contains("role:master"));
    assert!(!resp(&first.report, "INFO replication").contains("role:master"));
    assert_eq!(
        resp(
            &first.report,
            "SENTINEL sentinels locks;ROLE;SUBSCRIBE +switch-master"
        ),
        "*0 *3 $6 master :0 *0 *3 $9 subscribe $14 +switch-master :1"
    );
    assert!(resp(&first.report, "SUBSCRIBE news").starts_with("-ERR"));

    drop(second);
    eventually("the node sends clients away", || {
        resp(&first.report, "SENTINEL masters").contains("s_down")
    });
    assert_eq!(ask(&first, "locks"), "*-1");
}
