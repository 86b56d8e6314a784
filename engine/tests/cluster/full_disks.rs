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

/// Writes 1 KiB of the byte `sequence` to one of `keys` keys. Returns whether that was acknowledged.
fn put(cluster: &mut Cluster, session: SessionId, sequence: u64, keys: u64) -> bool {
    let key = (sequence % keys).to_string();
    let (key, value) = (key.as_bytes(), &[sequence as u8; KIB][..]);
    let outcome = cluster.ask(&write(session, sequence, Operation::Put { key, value }));
    matches!(outcome, Some(Outcome::Done { .. }))
}

/// Checks that every key has the value of the last of `writes` puts.
fn assert_values(cluster: &mut Cluster, writes: u64, keys: u64) {
    for sequence in writes.saturating_sub(keys)..writes {
        let value = cluster.get(&(sequence % keys).to_string());
        assert_eq!(value, Some(vec![sequence as u8; KIB]), "write {sequence}");
    }
}

#[test]
fn a_log_of_many_times_the_disk_size_is_compacted_without_being_due() {
    for nodes in [1, 2, 3] {
        let config = |node| Config {
            nodes,
            ..config(node)
        };
        // Twice the state of 40 KiB, and a margin.
        let (mut cluster, session) = with_capacity(config, 128 * KIB);
        for sequence in 0..600 {
            assert!(put(&mut cluster, session, sequence, 40), "{sequence}");
        }
        (0..nodes).for_each(|node| cluster.start(node.into()));
        assert_values(&mut cluster, 600, 40);
    }
}

#[test]
fn a_follower_that_is_not_heard_keeps_room_to_catch_up() {
    // Its peers send it a snapshot, or have none and send it their log.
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
                    cluster.loses = |from, _, _| from.0 == 2;
                    cluster.start(2);
                }
                _ => {}
            }
            assert!(put(&mut cluster, session, sequence, 40), "{sequence}");
        }
        cluster.loses = |_, _, _| false;
        cluster.kill(0);
        assert!(put(&mut cluster, session, 600, 40), "{snapshot_slots}");
        (1..3).for_each(|node| cluster.start(node));
        assert_values(&mut cluster, 601, 40);
    }
}

#[test]
fn a_state_that_outgrows_the_disk_is_refused_and_stays_readable() {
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
fn a_leader_whose_disk_is_too_small_hands_over() {
    let (mut cluster, session) = with_capacity(config, 100_000 * KIB);
    cluster.machines[0].directory.capacity = Some(100 * KIB);
    for sequence in 0..200 {
        assert!(put(&mut cluster, session, sequence, 1000), "{sequence}");
    }
}

#[test]
fn a_node_boots_on_a_disk_that_others_have_filled() {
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
