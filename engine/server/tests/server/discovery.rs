//! The commands with which a client of Redis Sentinel finds a node.

use std::io::{Read, Write};

use crate::harness::{Server, connect, eventually, format_cluster, lead, resp};

#[test]
fn a_node_names_itself_while_it_has_a_leader() {
    simulate!();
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

#[test]
fn the_leader_publishes_its_address_when_a_node_dies() {
    simulate!();
    for victim in [1, 0] {
        let root = format_cluster(3);
        let start = |node| Server::start(root.path(), node, "--advertise-resp host:7");
        let mut nodes = Vec::from(["r1", "r2", "r3"].map(start));
        lead(root.path(), "r1");
        let confirmation = b"*3\r\n$9\r\nsubscribe\r\n$14\r\n+switch-master\r\n:1\r\n";
        let mut subscribers = Vec::from_iter(nodes.iter().map(|it| connect(&it.report["resp"])));
        for subscriber in &mut subscribers {
            subscriber
                .write_all(b"SUBSCRIBE +switch-master\r\n")
                .unwrap();
            subscriber
                .read_exact(&mut vec![0; confirmation.len()])
                .unwrap();
            subscriber.set_nonblocking(true).unwrap();
        }
        drop((nodes.remove(victim), subscribers.remove(victim)));
        let mut events = Vec::new();
        eventually("an event", || {
            subscribers
                .iter_mut()
                .for_each(|it| _ = it.read_to_end(&mut events));
            events
                .ends_with(b"message\r\n$14\r\n+switch-master\r\n$22\r\nmymaster host 7 host 7\r\n")
        });
    }
}

#[test]
fn a_busy_leader_does_not_report_itself_down() {
    simulate!();
    let root = format_cluster(1);
    let node = Server::start(root.path(), "r1", "");
    assert_eq!(resp(&node.report, "SET lock me PX 60000"), "+OK");
    let is_up = || !resp(&node.report, "SENTINEL masters").contains("s_down");
    eventually("the node is up", is_up);
    std::thread::scope(|scope| {
        let busy = scope.spawn(|| resp(&node.report, "EVAL repeat--[[]]until(false) 0"));
        while !busy.is_finished() {
            assert!(is_up());
        }
        // The limit counts CPU time. On a busy machine the request times out first, which closes the connection.
        let reply = busy.join().unwrap();
        assert!(reply.contains("time limit") || reply.is_empty(), "{reply}");
        assert!(is_up());
    });
}
