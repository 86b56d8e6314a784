//! Snapshots that span several groups, reads and chunks.

use synod_engine::ids::SessionId;
use synod_engine::io::Input;
use synod_engine::message::Message;

use crate::harness::{Cluster, config};

const KEYS: u64 = 300;

/// Returns a cluster whose nodes 0 and 1 have two snapshots of 300 KB, and whose node 2 is down and
/// needs one of them.
fn with_lagging_node() -> (Cluster, SessionId) {
    let mut cluster = Cluster::format(config);
    let session = cluster.register();
    cluster.kill(2);
    for key in 0..KEYS {
        cluster.append(session, key, &key.to_string(), &[key as u8; 1000]);
        if key + 2 >= KEYS {
            cluster.run(100);
            (0..2).for_each(|index| cluster.step(index, Input::Snapshot));
            cluster.run(1);
        }
    }
    (cluster, session)
}

/// Corrupts the last sector of the node's newest snapshot.
fn corrupt_newest_snapshot(cluster: &mut Cluster, index: usize) {
    let directory = &mut cluster.machines[index].directory;
    let newest = *directory.names("snap-").last().expect("it has a snapshot");
    let file = directory.file(newest);
    assert!(file.len() > 2 << 17, "the file takes several reads");
    let at = file.len() - 400;
    file[at] ^= 1;
}

fn assert_same_state(cluster: &Cluster, one: usize, other: usize) {
    assert!(cluster.node(one).machine() == cluster.node(other).machine());
}

#[test]
fn boot_falls_back_after_loading_most_of_a_corrupt_snapshot() {
    let (mut cluster, _) = with_lagging_node();
    corrupt_newest_snapshot(&mut cluster, 0);
    cluster.drops = |_, _, _| true;
    cluster.start(0);
    cluster.run(1);
    assert_eq!(cluster.pending_repair(0), None);
    assert_same_state(&cluster, 0, 1);
}

#[test]
fn snapshot_that_is_found_corrupt_while_serving_a_peer_is_replaced() {
    let (mut cluster, session) = with_lagging_node();
    cluster.append(session, KEYS, "later", b"1");
    (0..2).for_each(|index| corrupt_newest_snapshot(&mut cluster, index));
    cluster.start(2);
    cluster.run(20_000);
    assert_same_state(&cluster, 0, 2);
}

#[test]
fn file_is_kept_for_a_slow_peer_and_removed_afterwards() {
    let (mut cluster, session) = with_lagging_node();
    let fetched = cluster.machines[0].directory.names("snap-")[1];
    cluster.drops = |from, _, message| match message {
        Message::SnapshotPart { at, .. } => *at > 0 || from.0 == 1,
        _ => false,
    };
    cluster.start(2);
    cluster.run(200);
    let mut sequence = KEYS;
    let mut is_kept_after = |cluster: &mut Cluster, snapshots| {
        for _ in 0..snapshots {
            cluster.append(session, sequence, "later", b"1");
            sequence += 1;
            cluster.run(60);
            cluster.step(0, Input::Snapshot);
            cluster.run(1);
        }
        cluster.machines[0].directory.files.contains_key(&fetched)
    };
    assert!(is_kept_after(&mut cluster, 3));
    cluster.drops = |_, _, _| false;
    cluster.run(2_000);
    assert_same_state(&cluster, 0, 2);
    assert!(!is_kept_after(&mut cluster, 10));
}
