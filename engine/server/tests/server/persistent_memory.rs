//! A node whose log is a ring. No test machine has a DAX file system, so the ring uses `msync`.

use crate::harness::{Server, assert_fails, edit_manifest, free_port, resp, run};

#[test]
fn ring_needs_dax_or_the_fallback_and_keeps_writes_across_kills() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path();
    run(
        dir,
        &format!("init --cluster c.toml localhost:{}", free_port()),
    );
    let format = "format --cluster c.toml --node r1 --dir r1";
    assert_fails(dir, &format!("{format} --msync"), "need --log pmem");
    assert_fails(
        dir,
        &format!("{format} --log pmem --ring-bytes 16384"),
        "choose the msync fallback",
    );
    run(
        dir,
        &format!("{format} --log pmem --ring-bytes 16384 --msync"),
    );

    // Each round wraps the ring, and ends with a SIGKILL.
    for round in 1..=3 {
        let server = Server::start(dir, "r1", "");
        for count in 1..=150 {
            assert_eq!(
                resp(&server.report, "INCR n"),
                format!(":{}", 150 * (round - 1) + count)
            );
        }
    }
    run(dir, "inspect r1");

    edit_manifest(dir, "\"msync\"", "\"cache-lines\"");
    assert_fails(
        dir,
        "start --dir r1 --resp 127.0.0.1:0",
        "choose the msync fallback",
    );
}
