//! `inspect` and the boot log report a redundant copy that is missing or corrupt.

use std::fs;

use crate::harness::{Server, files, format_cluster, resp, run, try_run, warnings_at_start};

/// Returns a stopped cluster of one node, which has two snapshots.
fn stopped_node() -> tempfile::TempDir {
    let root = format_cluster(1);
    let server = Server::start(root.path(), "r1", "");
    for _ in 0..2 {
        resp(&server.report, "INCR n");
        run(root.path(), "snapshot --cluster r1");
    }
    drop(server);
    // The kill can precede the removal of an older snapshot.
    for file in files(root.path(), "snap-").iter().rev().skip(2) {
        fs::remove_file(file).unwrap();
    }
    root
}

#[test]
fn a_lost_copy_is_reported_and_a_boot_replaces_a_promise() {
    simulate!();
    for (prefix, content, finding) in [
        ("promise-a", None, "is missing"),
        ("promise-b", Some(&[][..]), "is corrupt"),
        ("promise-b", Some(&[0; 512]), "is corrupt"),
        ("promise-a", Some(&[7; 512]), "is corrupt"),
        ("snap-", Some(&[7; 512]), "is corrupt"),
        ("snap-", None, "is the only usable snapshot"),
    ] {
        let root = stopped_node();
        let (dir, file) = (root.path(), files(root.path(), prefix).remove(0));
        content
            .map_or_else(|| fs::remove_file(&file), |it| fs::write(&file, it))
            .unwrap();
        let (is_intact, report) = try_run(dir, "inspect r1");
        assert_eq!(is_intact, finding.contains("only"), "{report}");
        for text in [report.to_string(), warnings_at_start(dir, "r1", "")] {
            assert!(text.contains(prefix) && text.contains(finding), "{text}");
        }
        if prefix != "snap-" {
            run(dir, "inspect r1");
        }
    }
}

#[test]
fn what_a_crash_during_a_boot_leaves_is_not_reported() {
    simulate!();
    let root = stopped_node();
    let dir = root.path();
    fs::write(dir.join("r1/promise-a-00000002"), "").unwrap();
    assert!(run(dir, "inspect r1")["warnings"].is_null());
    assert_eq!(warnings_at_start(dir, "r1", ""), "");
}
