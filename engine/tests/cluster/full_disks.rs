//! A node compacts its log before its disk is full, refuses writes that cannot fit, and still deletes.

use synod_engine::config::Config;
use synod_engine::ids::{NodeId, SessionId};
use synod_engine::io::Input;
use synod_engine::key_value::Operation;
use synod_engine::membership::{MemberId, MembershipChange};
use synod_engine::message::{Outcome, Request};
use synod_engine::notification::Notification;
use synod_engine::options::Options;

use crate::harness::{Cluster, config, config_of, write};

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
        // The budget for a state of 40 KiB.
        let (mut cluster, session) = with_capacity(config_of(nodes), 144 * KIB);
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
    assert!(writes > 90, "only {writes} KiB fit");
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

const PLENTY: usize = 100_000 * KIB;

fn count(cluster: &Cluster, is_counted: fn(&Notification) -> bool) -> usize {
    let all = cluster.machines.iter().flat_map(|it| &it.notifications);
    all.filter(|it| is_counted(it)).count()
}

fn elections(cluster: &Cluster) -> usize {
    count(cluster, |it| matches!(it, Notification::Leading(_)))
}

fn named_refusals(cluster: &Cluster) -> usize {
    count(cluster, |it| {
        matches!(it, Notification::RefusedForSpace { .. })
    })
}

/// Fills disks of these sizes with new keys. Returns the number of keys that were acknowledged.
fn filled(capacities: &[usize]) -> (Cluster, u64) {
    let nodes = capacities.len() as u8;
    let (mut cluster, session) = with_capacity(config_of(nodes), PLENTY);
    for (machine, capacity) in cluster.machines.iter_mut().zip(capacities) {
        machine.directory.capacity = Some(*capacity);
    }
    let refused = (0..1000).find(|sequence| !put(&mut cluster, session, *sequence, 1000));
    (
        cluster,
        refused.expect("the state cannot grow beyond the disks"),
    )
}

/// Deletes the first `keys` keys in a new session.
fn delete_keys(cluster: &mut Cluster, keys: u64) -> SessionId {
    let session = match cluster.send_with_retries(&Request::Register { nonce: 9 }) {
        Some(Outcome::Registered(session)) => session,
        other => panic!("the registration ended with {other:?}"),
    };
    for sequence in 0..keys {
        let key = sequence.to_string();
        let key = key.as_bytes();
        let outcome =
            cluster.send_with_retries(&write(session, sequence, Operation::Delete { key }));
        assert!(matches!(outcome, Some(Outcome::Done { .. })), "{sequence}");
    }
    session
}

/// Checks that a new client can delete `keys` keys, and that it can then write at once.
fn assert_deletions_make_room(cluster: &mut Cluster, keys: u64) {
    let session = delete_keys(cluster, keys);
    let refusals = named_refusals(cluster);
    assert!(put(cluster, session, keys, 1000));
    assert_eq!(named_refusals(cluster), refusals);
    assert_eq!(cluster.get("0"), Some(Vec::new()));
}

/// Checks that an idle cluster writes less than a tenth of a disk of 256 KiB in a minute.
fn assert_rests(cluster: &mut Cluster) {
    let written = |it: &Cluster| it.machines.iter().map(|it| it.bytes_written).sum::<usize>();
    let before = (written(cluster), elections(cluster));
    cluster.run(60_000);
    assert_eq!(elections(cluster), before.1);
    let more = written(cluster) - before.0;
    assert!(more < 25 * KIB, "{more} bytes");
}

#[test]
fn full_cluster_names_the_cause_rests_and_takes_deletions() {
    const SMALL: usize = 256 * KIB;
    let layouts: [&[usize]; 4] = [&[SMALL], &[SMALL; 2], &[SMALL; 3], &[PLENTY, SMALL, SMALL]];
    for capacities in layouts {
        let (mut cluster, keys) = filled(capacities);
        assert!(named_refusals(&cluster) > 0, "{capacities:?}");
        assert_eq!(elections(&cluster), 1, "{capacities:?}");
        assert_rests(&mut cluster);
        assert_deletions_make_room(&mut cluster, keys / 2);
    }
}

#[test]
fn shortage_that_compaction_or_an_election_ends_is_not_named() {
    for (capacities, keys) in [([144 * KIB; 3], 40), ([100 * KIB, PLENTY, PLENTY], 1000)] {
        let (mut cluster, session) = with_capacity(config, PLENTY);
        for (machine, capacity) in cluster.machines.iter_mut().zip(capacities) {
            machine.directory.capacity = Some(capacity);
        }
        assert!((0..300).all(|sequence| put(&mut cluster, session, sequence, keys)));
        let is_low = count(&cluster, |it| *it == Notification::SpaceLow) > 0;
        assert_eq!(
            is_low,
            keys == 1000,
            "only one of the states outgrows a disk"
        );
        assert_eq!(named_refusals(&cluster), 0, "{capacities:?}");
    }
}

#[test]
fn snapshot_that_cannot_fit_waits_for_deletions_or_a_larger_disk() {
    let (mut cluster, session) = with_capacity(config, PLENTY);
    assert!((0..400).all(|sequence| put(&mut cluster, session, sequence, 1000)));
    for node in 0..3 {
        cluster.step(node, Input::Snapshot);
        cluster.run(100);
        // Without its reserve, the disk has room for three quarters of the state.
        let directory = &mut cluster.machines[node].directory;
        let reserve = directory.names("reserve-")[0];
        directory.file(reserve).truncate(300 * KIB);
        directory.capacity = Some(directory.used());
    }
    (400..1000)
        .find(|sequence| !put(&mut cluster, session, *sequence, 1000))
        .unwrap();
    assert!(named_refusals(&cluster) > 0);
    assert_rests(&mut cluster);

    let mut enlarged = cluster.clone();
    for machine in &mut enlarged.machines {
        machine.directory.capacity = None;
    }
    enlarged.run(1000);
    assert!((0..3).all(|node| !enlarged.node(node).is_low_on_space()));

    assert_deletions_make_room(&mut cluster, 350);
}

#[test]
fn follower_whose_snapshot_cannot_fit_fetches_a_smaller_one() {
    let (mut cluster, session) = with_capacity(config, PLENTY);
    cluster.machines[2].directory.capacity = Some(128 * KIB);
    assert!((0..300).all(|sequence| put(&mut cluster, session, sequence, 1000)));
    cluster.run(2000);
    assert!(cluster.node(2).is_low_on_space());
    cluster.drops = |_, to, _| to.0 == 2;
    assert_deletions_make_room(&mut cluster, 290);
    for sequence in 300..302 {
        (0..2).for_each(|node| cluster.step(node, Input::Snapshot));
        assert!(put(&mut cluster, session, sequence, 1000));
    }
    cluster.drops = |_, _, _| false;
    cluster.run(5000);
    assert!(!cluster.node(2).is_low_on_space());
}

#[test]
fn deletion_gets_past_a_full_window_that_the_followers_ignore() {
    let small_window = |node| Config {
        window: 2,
        batch_count: 1,
        ..config(node)
    };
    let (mut cluster, session) = with_capacity(small_window, PLENTY);
    assert!((0..100).all(|sequence| put(&mut cluster, session, sequence, 1000)));
    for machine in &mut cluster.machines[1..] {
        machine.directory.capacity = Some(machine.directory.used());
    }
    // These arrive together, before the leader hears of the shortage.
    let requests = (100..300).map(|sequence| {
        let key = sequence.to_string();
        write(
            session,
            sequence,
            Operation::Put {
                key: key.as_bytes(),
                value: &[0; KIB],
            },
        )
    });
    // The client retries those that the leader withdraws from its queue.
    for _ in 0..50 {
        requests
            .clone()
            .for_each(|request| cluster.submit(0, &request));
        cluster.run(100);
    }
    assert!(named_refusals(&cluster) > 0, "the queue is refused");
    assert_deletions_make_room(&mut cluster, 90);
}

#[test]
fn quorum_with_a_lagging_member_on_a_full_disk_takes_deletions() {
    for others in [PLENTY, 400 * KIB] {
        let (mut cluster, session) = with_capacity(config, others);
        cluster.machines[2].directory.capacity = Some(256 * KIB);
        assert!((0..90).all(|sequence| put(&mut cluster, session, sequence, 1000)));
        cluster.kill(2);
        let mut keys = 90;
        while keys < 200 && put(&mut cluster, session, keys, 1000) {
            (0..2).for_each(|node| cluster.step(node, Input::Snapshot));
            keys += 1;
        }
        cluster.start(2);
        cluster.kill(0);
        cluster.run(5000);
        assert!(cluster.node(2).is_low_on_space(), "{others}");

        assert_deletions_make_room(&mut cluster, keys - 20);
        assert!(!cluster.node(2).is_low_on_space(), "{others}");
    }
}

fn with_large_batches(capacity: usize) -> (Cluster, SessionId) {
    let config = |node| Config {
        segment_bytes: 512 << 10,
        batch_bytes: 256 << 10,
        ..config(node)
    };
    with_capacity(config, capacity)
}

fn put_large(cluster: &mut Cluster, session: SessionId, sequence: u64) -> bool {
    let (key, value) = (b"large", &vec![7; 200 * KIB]);
    let outcome =
        cluster.send_with_retries(&write(session, sequence, Operation::Put { key, value }));
    matches!(outcome, Some(Outcome::Done { .. }))
}

#[test]
fn value_that_no_quorum_can_log_is_refused_and_smaller_ones_continue() {
    for of_leader in [160 * KIB, PLENTY] {
        let (mut cluster, session) = with_large_batches(160 * KIB);
        cluster.machines[0].directory.capacity = Some(of_leader);
        assert!(
            !put_large(&mut cluster, session, 0) && named_refusals(&cluster) > 0,
            "{of_leader}"
        );
        assert!(put(&mut cluster, session, 1, 9));
        assert_eq!(cluster.get("large"), Some(Vec::new()));
        cluster
            .machines
            .iter_mut()
            .for_each(|it| it.directory.capacity = None);
        assert!(put_large(&mut cluster, session, 2), "{of_leader}");
    }
}

#[test]
fn large_value_is_committed_with_followers_that_know_no_room() {
    let (mut cluster, session) = with_large_batches(PLENTY);
    for node in [1, 2] {
        cluster.machines[node].options = Options::first_version();
        cluster.start(node);
    }
    assert!(put_large(&mut cluster, session, 0));
}

#[test]
fn full_cluster_transfers_its_leadership_and_replaces_a_member() {
    let (mut cluster, _) = filled(&[256 * KIB; 3]);
    cluster.run(2000);
    assert!((0..3).all(|node| cluster.node(node).is_low_on_space()));
    let target = Some(NodeId(1));
    let transfer = cluster.operate(0, |node, now, out| {
        node.transfer_leadership(now, target, out)
    });
    assert_eq!(transfer.ok(), target);
    cluster.run(100);
    assert_eq!(elections(&cluster), 2);

    let new = cluster.format_new_member(2);
    let [first, second] = [0, 1].map(|node| MemberId::founder(NodeId(node)));
    let change = MembershipChange::new(0, [first, second, new]);
    assert_eq!(cluster.reconfigure(&change), Ok(()));
}

#[test]
fn node_whose_budget_is_lowered_below_its_state_deletes_and_returns_to_the_budget() {
    const BUDGET: usize = 256 * KIB;
    for (nodes, keys) in [(1, 120), (1, 200), (3, 400)] {
        let (mut cluster, session) = with_capacity(config_of(nodes), PLENTY);
        assert!((0..keys).all(|sequence| put(&mut cluster, session, sequence, 1000)));
        for node in 0..nodes.into() {
            cluster.machines[node].options.disk_budget_bytes = Some(BUDGET as u64);
            cluster.start(node);
        }
        assert!(!put(&mut cluster, session, keys, 1000), "{keys}");
        let session = delete_keys(&mut cluster, keys - 20);
        assert!((keys..keys + 300).all(|sequence| put(&mut cluster, session, sequence, 10)));
        for machine in &cluster.machines {
            assert!(machine.directory.used() <= BUDGET, "{keys}");
        }
    }
}
