//! A read error causes no irreversible step, and a repair survives crashes.

use synod_engine::config::Config;
use synod_engine::io::{Halt, Input};

use crate::harness::{Cluster, config};

const WRITES: u8 = 40;

/// A stopped cluster that has acknowledged `WRITES` appends to `k`. With `snapshots`, each node has two.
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

fn assert_whole(cluster: &mut Cluster) {
    assert_eq!(cluster.get("k"), Some((0..WRITES).collect()));
}

/// Nodes 0 and 1 boot while reads of `files` fail, and begin repairs that no leader can end.
fn majority_repairs(files: &'static str, snapshots: bool) -> Cluster {
    let mut cluster = stopped(config, snapshots);
    for node in 0..2 {
        cluster.machines[node].directory.unreadable = Some(files);
        cluster.start(node);
    }
    cluster.run(10_000);
    for node in 0..2 {
        assert!(cluster.repairs(node).is_some(), "{files}");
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
fn a_majority_recovers_when_its_files_become_readable() {
    for (files, snapshots) in UNREADABLE {
        let mut cluster = majority_repairs(files, snapshots);
        assert_whole(&mut cluster);
        (0..2).for_each(|node| cluster.start(node));
        assert_whole(&mut cluster);
    }
}

#[test]
fn the_next_boot_reads_the_old_log_again() {
    for (files, snapshots) in UNREADABLE {
        let mut cluster = majority_repairs(files, snapshots);
        (0..2).for_each(|node| cluster.start(node));
        cluster.run(0);
        assert_eq!([cluster.repairs(0), cluster.repairs(1)], [None; 2]);
        assert_whole(&mut cluster);
    }
}

#[test]
fn a_corrupt_majority_repairs_itself_after_further_crashes() {
    let mut cluster = stopped(config, false);
    for (node, segment) in [(0, 0), (1, 3)] {
        let directory = &mut cluster.machines[node].directory;
        directory.file(directory.names("log-")[segment])[1100] ^= 1;
    }
    for _ in 0..3 {
        for node in 0..2 {
            cluster.start(node);
            cluster.run(100);
            assert!(cluster.repairs(node).is_some());
            cluster.kill(node);
        }
    }
    (0..2).for_each(|node| cluster.start(node));
    assert_whole(&mut cluster);
}

/// The removal of the old files is lost, and so is the snapshot that replaced them.
#[test]
fn the_old_log_is_not_trusted_after_a_completed_repair() {
    let mut cluster = majority_repairs("log-00000002", false);
    let old = cluster.machines[0].directory.clone();
    assert_whole(&mut cluster);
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
    assert!(cluster.repairs(0).is_some());
}

#[test]
fn a_lone_node_reports_unreadable_files_as_such_and_starts_later() {
    for files in ["log-", "snap-"] {
        let lone = |node| Config {
            nodes: 1,
            ..config(node)
        };
        let mut cluster = stopped(lone, true);
        cluster.machines[0].directory.unreadable = Some(files);
        cluster.start(0);
        cluster.run(10_000);
        assert_eq!(cluster.machines[0].halt, Some(Halt::Unreadable), "{files}");
        cluster.machines[0].directory.unreadable = None;
        cluster.start(0);
        assert_whole(&mut cluster);
    }
}
