//! A node compacts its log before its disk is full, and refuses writes that cannot fit.

use synod_engine::config::Config;
use synod_engine::ids::SessionId;
use synod_engine::io::Input;
use synod_engine::key_value::Operation;
use synod_engine::message::Outcome;

use crate::harness::{Cluster, config, write};

const KIB: usize = 1024;

fn with_capacity(config: impl Fn(u8) -> Config, bytes: usize) -> (Cluster, SessionId) {
    let mut cluster = Cluster::format(config);
    for machine in &mut cluster.machines {
        machine.directory.capacity = Some(bytes);
    }
    cluster.run(0);
    cluster.step(0, Input::Campaign);
    let session = cluster.register();
    (cluster, session)
}

/// Writes 1 KiB of the byte `sequence` to one of `keys` keys. Returns whether the write succeeded.
fn put(cluster: &mut Cluster, session: SessionId, sequence: u64, keys: u64) -> bool {
    let key = (sequence % keys).to_string();
    let (key, value) = (key.as_bytes(), &[sequence as u8; KIB][..]);
    let outcome =
        cluster.send_with_retries(&write(session, sequence, Operation::Put { key, value }));
    matches!(outcome, Some(Outcome::Done { .. }))
}

/// Checks that each key holds its latest value after `writes` calls of [`put`].
fn assert_values(cluster: &mut Cluster, writes: u64, keys: u64) {
    for sequence in writes.saturating_sub(keys)..writes {
        let value = cluster.get(&(sequence % keys).to_string());
        assert_eq!(value, Some(vec![sequence as u8; KIB]), "write {sequence}");
    }
}

#[test]
fn disk_pressure_compacts_the_log_without_scheduled_snapshots() {
    for nodes in [1, 2, 3] {
        let config = |node| Config {
            nodes,
            ..config(node)
        };
        // The capacity is twice the 40 KiB state, plus a margin.
        let (mut cluster, session) = with_capacity(config, 128 * KIB);
        for sequence in 0..600 {
            assert!(put(&mut cluster, session, sequence, 40), "{sequence}");
        }
        (0..nodes).for_each(|node| cluster.start(node.into()));
        assert_values(&mut cluster, 600, 40);
    }
}

#[test]
fn follower_whose_messages_are_lost_keeps_space_to_catch_up() {
    // The follower catches up from a snapshot, or from the log if snapshots are disabled.
    for snapshot_slots in [16, 0] {
        let config = |node| Config {
            snapshot_slots,
            ..config(node)
        };
        let (mut cluster, session) = with_capacity(config, 100_000 * KIB);
        cluster.machines[2].directory.capacity = Some(160 * KIB);
        for sequence in 0..600 {
            match sequence {
                1 => cluster.kill(2),
                300 => {
                    cluster.drops = |from, _, _| from.0 == 2;
                    cluster.start(2);
                }
                _ => {}
            }
            assert!(put(&mut cluster, session, sequence, 40), "{sequence}");
        }
        cluster.drops = |_, _, _| false;
        cluster.kill(0);
        assert!(put(&mut cluster, session, 600, 40), "{snapshot_slots}");
        (1..3).for_each(|node| cluster.start(node));
        assert_values(&mut cluster, 601, 40);
    }
}

#[test]
fn writes_that_outgrow_the_disk_are_refused_and_reads_continue() {
    let (mut cluster, session) = with_capacity(config, 256 * KIB);
    let refused = (0..1000).find(|sequence| !put(&mut cluster, session, *sequence, 1000));
    let writes = refused.expect("the state cannot grow beyond the disk");
    assert!(writes > 100, "only {writes} KiB fit");
    assert_values(&mut cluster, writes, 1000);
    (0..3).for_each(|node| cluster.start(node));
    assert_values(&mut cluster, writes, 1000);
    for machine in &mut cluster.machines {
        machine.directory.capacity = None;
    }
    assert!(put(&mut cluster, session, writes, 1000));
}

#[test]
fn leader_with_a_full_disk_is_replaced() {
    let (mut cluster, session) = with_capacity(config, 100_000 * KIB);
    cluster.machines[0].directory.capacity = Some(100 * KIB);
    for sequence in 0..200 {
        assert!(put(&mut cluster, session, sequence, 1000), "{sequence}");
    }
}

#[test]
fn node_boots_on_a_full_disk() {
    let (mut cluster, session) = with_capacity(config, 100_000 * KIB);
    for sequence in 0..60 {
        assert!(put(&mut cluster, session, sequence, 4));
    }
    for node in 0..3 {
        let directory = &mut cluster.machines[node].directory;
        directory.capacity = Some(directory.used());
        cluster.start(node);
    }
    assert!(put(&mut cluster, session, 60, 4));
    assert_values(&mut cluster, 61, 4);
}
