//! A read error causes no irreversible step, and a repair survives crashes.

use synod_engine::config::Config;
use synod_engine::io::{Halt, Input};

use crate::harness::{Cluster, config, config_of};

const WRITES: u8 = 40;

/// Returns a stopped cluster that has acknowledged `WRITES` appends to `k`. With `snapshots`, each
/// node has two snapshots.
fn stopped(config: impl Fn(u8) -> Config, snapshots: bool) -> Cluster {
    let mut cluster = Cluster::format(config);
    let (session, nodes) = (cluster.register(), cluster.machines.len());
    for byte in 0..WRITES {
        cluster.append(session, byte.into(), "k", &[byte]);
        if snapshots && (byte == 15 || byte == 30) {
            (0..nodes).for_each(|node| cluster.step(node, Input::Snapshot));
        }
    }
    (0..nodes).for_each(|node| cluster.kill(node));
    cluster
}

fn assert_no_write_lost(cluster: &mut Cluster) {
    assert_eq!(cluster.get("k"), Some((0..WRITES).collect()));
}

/// Boots nodes 0 and 1 while reads of `files` fail. Both start repairs, which no leader can
/// complete because there is no quorum. The files are readable again on return.
fn majority_repairs(files: &'static str, snapshots: bool) -> Cluster {
    let mut cluster = stopped(config, snapshots);
    for node in 0..2 {
        cluster.machines[node].directory.unreadable = Some(files);
        cluster.start(node);
    }
    cluster.run(10_000);
    for node in 0..2 {
        assert!(cluster.pending_repair(node).is_some(), "{files}");
        cluster.machines[node].directory.unreadable = None;
    }
    cluster
}

const UNREADABLE: [(&str, bool); 4] = [
    ("log-00000002", false),
    ("log-", false),
    ("log-", true),
    ("snap-", true),
];

#[test]
fn majority_recovers_when_its_files_become_readable() {
    for (files, snapshots) in UNREADABLE {
        let mut cluster = majority_repairs(files, snapshots);
        assert_no_write_lost(&mut cluster);
        (0..2).for_each(|node| cluster.start(node));
        assert_no_write_lost(&mut cluster);
    }
}

#[test]
fn restart_rereads_a_log_that_was_unreadable() {
    for (files, snapshots) in UNREADABLE {
        let mut cluster = majority_repairs(files, snapshots);
        (0..2).for_each(|node| cluster.start(node));
        cluster.run(0);
        assert_eq!(
            [cluster.pending_repair(0), cluster.pending_repair(1)],
            [None; 2]
        );
        assert_no_write_lost(&mut cluster);
    }
}

#[test]
fn corrupt_majority_completes_its_repair_despite_crashes() {
    let mut cluster = stopped(config, false);
    for (node, segment) in [(0, 0), (1, 3)] {
        let directory = &mut cluster.machines[node].directory;
        directory.file(directory.names("log-")[segment])[1100] ^= 1;
    }
    for _ in 0..3 {
        for node in 0..2 {
            cluster.start(node);
            cluster.run(100);
            assert!(cluster.pending_repair(node).is_some());
            cluster.kill(node);
        }
    }
    (0..2).for_each(|node| cluster.start(node));
    assert_no_write_lost(&mut cluster);
}

/// The removal of the old segments is undone, and the snapshot that replaced them is lost.
#[test]
fn old_log_is_not_trusted_after_a_completed_repair() {
    let mut cluster = majority_repairs("log-00000002", false);
    let old = cluster.machines[0].directory.clone();
    assert_no_write_lost(&mut cluster);
    (0..3).for_each(|node| cluster.kill(node));
    let directory = &mut cluster.machines[0].directory;
    for snapshot in directory.names("snap-") {
        directory.files.remove(&snapshot);
    }
    for segment in old.names("log-") {
        let content = || old.files[&segment].clone();
        directory.files.entry(segment).or_insert_with(content);
    }
    cluster.start(0);
    cluster.run(100);
    assert!(cluster.pending_repair(0).is_some());
}

#[test]
fn single_node_halts_on_read_errors_and_restarts_once_they_clear() {
    for files in ["log-", "snap-"] {
        let mut cluster = stopped(config_of(1), true);
        cluster.machines[0].directory.unreadable = Some(files);
        cluster.start(0);
        cluster.run(10_000);
        assert_eq!(cluster.machines[0].halt, Some(Halt::Unreadable), "{files}");
        cluster.machines[0].directory.unreadable = None;
        cluster.start(0);
        assert_no_write_lost(&mut cluster);
    }
}
