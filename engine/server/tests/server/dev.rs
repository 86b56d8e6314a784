//! `synod-kv dev`.

use rustix::process::Signal;

use crate::harness::{Server, assert_fails, eventually, free_port, http, resp, run, signal};

#[test]
fn dev_serves_on_three_ports_survives_its_leader_and_reopens() {
    simulate!();
    let (root, port) = (tempfile::tempdir().unwrap(), free_port());
    let (dir, arguments) = (root.path(), format!("dev --dir data --port {port}"));
    let dev = Server::spawn(dir, &arguments);
    let nodes = dev.report["nodes"].as_array().unwrap().clone();
    for (index, node) in (0..).zip(&nodes) {
        assert_eq!(node["resp"], format!("127.0.0.1:{}", port + index));
        assert_eq!(
            resp(node, "INCR n;PING;GET n"),
            format!(":{0} +PONG $1 {0}", index + 1)
        );
        eventually("readiness", || {
            http(node, "/ready").starts_with("HTTP/1.1 200")
        });
        assert!(http(node, "/metrics").contains("\nsynod_resp_commands_total 4\n"));
    }
    let counts: Vec<_> = (1..=3000).map(|count| format!(":{count}")).collect();
    assert_eq!(
        resp(&nodes[1], &["INCR many"; 3000].join(";")),
        counts.join(" ")
    );
    assert_fails(
        dir,
        &format!("dev --dir data --port {}", free_port()),
        "in use by another process",
    );

    let leader = run(dir, "transfer-leader r2 --cluster data")["leader"].clone();
    assert_eq!(leader, "r2");
    signal(&nodes[1]["pid"], Signal::KILL);
    assert_eq!(resp(&nodes[0], "INCR n"), ":4");
    signal(&nodes[2]["pid"], Signal::KILL);
    eventually("no readiness", || {
        http(&nodes[0], "/ready").starts_with("HTTP/1.1 503")
    });
    assert_fails(dir, "status --cluster data", "\"leader\":null");

    drop(dev);
    let dev = Server::spawn(dir, &arguments);
    assert_eq!(
        resp(&dev.report["nodes"][2], "GET n;GET many"),
        "$1 4 $4 3000"
    );
    assert_fails(dir, "dev --dir data/r1", "choose an empty folder");
}
