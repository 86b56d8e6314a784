//! A node compacts its log before its disk is full, refuses writes that cannot fit, and still deletes.

use synod_engine::config::Config;
use synod_engine::ids::{NodeId, SessionId};
use synod_engine::io::Input;
use synod_engine::key_value::Operation;
use synod_engine::membership::{ChangeError, ClusterVersion, MemberId, MembershipChange};
use synod_engine::message::{Outcome, Request};
use synod_engine::notification::Notification;
use synod_engine::options::Options;

use crate::directory::Directory;
use crate::harness::{Cluster, config, config_of, write};

const KIB: usize = 1024;
/// The budget for a state of 40 KiB.
const SMALLEST: usize = 208 * KIB;
/// The budget for a state of 85 KiB.
const SMALL: usize = 304 * KIB;

fn with_capacity(config: impl Fn(u8) -> Config, bytes: usize) -> (Cluster, SessionId) {
    with_capacities(ClusterVersion::LATEST, config, &[bytes; 3])
}

/// Starts a cluster at `version`, on disks of these sizes.
fn with_capacities(
    version: ClusterVersion,
    config: impl Fn(u8) -> Config,
    capacities: &[usize],
) -> (Cluster, SessionId) {
    let directory = |node: u8| {
        let mut directory = Directory::formatted(&config(node));
        directory.capacity = Some(capacities[usize::from(node)]);
        directory
    };
    let mut cluster = Cluster::open(&config, directory);
    cluster.run(0);
    cluster.step(0, Input::Campaign);
    assert_eq!(cluster.raise_version_to(version), Ok(()));
    cluster
        .machines
        .iter_mut()
        .for_each(|it| it.notifications.clear());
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
        let (mut cluster, session) = with_capacity(config_of(nodes), SMALLEST);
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
        let (mut cluster, session) =
            with_capacities(ClusterVersion::LATEST, config, &[PLENTY, PLENTY, SMALLEST]);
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
    let (mut cluster, session) = with_capacity(config, SMALL);
    let refused = (0..1000).find(|sequence| !put(&mut cluster, session, *sequence, 1000));
    let writes = refused.expect("the state cannot grow beyond the disk");
    assert!(writes > 85, "only {writes} KiB fit");
    assert_values(&mut cluster, writes, 1000);
    (0..3).for_each(|node| cluster.start(node));
    assert_values(&mut cluster, writes, 1000);
    for machine in &mut cluster.machines {
        machine.directory.capacity = None;
    }
    assert!(put(&mut cluster, session, writes, 1000));
}

/// Lets another program take the free files of `node`, and all other space.
fn lose_space(cluster: &mut Cluster, node: usize) {
    let directory = &mut cluster.machines[node].directory;
    for file in directory.names("reserve-") {
        directory.files.remove(&file);
    }
    directory.capacity = Some(directory.used() + 16 * KIB);
    cluster.start(node);
}

#[test]
fn voter_that_has_lost_its_space_counts_as_failed_until_space_returns() {
    let (mut cluster, session) = with_capacity(config, PLENTY);
    assert!((0..100).all(|sequence| put(&mut cluster, session, sequence, 100)));
    lose_space(&mut cluster, 0);
    assert!((100..400).all(|sequence| put(&mut cluster, session, sequence, 100)));
    assert!(cluster.node(0).is_low_on_space() && !cluster.node(1).is_low_on_space());
    cluster.machines[0].directory.capacity = None;
    cluster.run(2000);
    cluster.kill(1);
    assert!(put(&mut cluster, session, 400, 100));
    assert!(!cluster.node(0).is_low_on_space());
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
fn filled(version: ClusterVersion, capacities: &[usize]) -> (Cluster, u64) {
    let (mut cluster, session) =
        with_capacities(version, config_of(capacities.len() as u8), capacities);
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

/// Checks that an idle cluster writes less than 25 KiB in a minute.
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
    let layouts: [&[usize]; 4] = [&[SMALL], &[SMALL; 2], &[SMALL; 3], &[PLENTY, PLENTY, SMALL]];
    let raised = layouts.map(|it| (ClusterVersion::LATEST, it));
    // Before the raise, only the leader's disk counts.
    let older = layouts[..3].iter().map(|it| (ClusterVersion::THIRD, *it));
    for (version, capacities) in older.chain(raised) {
        let (mut cluster, keys) = filled(version, capacities);
        assert!(named_refusals(&cluster) > 0, "{capacities:?}");
        assert_eq!(elections(&cluster), 0, "{capacities:?}");
        assert_rests(&mut cluster);
        assert_deletions_make_room(&mut cluster, keys / 2);
    }
}

#[test]
fn shortage_that_compaction_ends_is_not_named() {
    let (mut cluster, session) = with_capacity(config, SMALLEST);
    assert!((0..300).all(|sequence| put(&mut cluster, session, sequence, 40)));
    assert_eq!(count(&cluster, |it| *it == Notification::SpaceLow), 0);
    assert_eq!(named_refusals(&cluster), 0);
}

#[test]
fn cluster_writes_compacts_and_boots_beside_a_program_that_takes_all_free_space() {
    for nodes in [1, 3] {
        let (mut cluster, session) = with_capacity(config_of(nodes), PLENTY);
        assert!((0..100).all(|sequence| put(&mut cluster, session, sequence, 40)));
        for machine in &mut cluster.machines {
            (
                machine.directory.capacity,
                machine.directory.has_greedy_neighbour,
            ) = (Some(0), true);
        }
        for sequence in 100..900 {
            assert!(put(&mut cluster, session, sequence, 40), "{sequence}");
            if sequence % 100 < 4 {
                (0..nodes).for_each(|node| cluster.start(node.into()));
            }
        }
        assert_values(&mut cluster, 900, 40);
        assert!((0..nodes).all(|node| !cluster.node(node.into()).is_low_on_space()));
    }
}

#[test]
fn cluster_whose_voters_have_all_lost_their_space_rests_and_continues_when_space_returns() {
    let (mut cluster, session) = with_capacity(config, PLENTY);
    assert!((0..400).all(|sequence| put(&mut cluster, session, sequence, 1000)));
    (0..3).for_each(|node| lose_space(&mut cluster, node));
    assert!(!put(&mut cluster, session, 400, 1000));
    assert!((0..3).all(|node| cluster.node(node).is_low_on_space()));
    assert_rests(&mut cluster);
    for machine in &mut cluster.machines {
        machine.directory.capacity = None;
    }
    cluster.run(1000);
    assert!(put(&mut cluster, session, 400, 1000));
    assert_values(&mut cluster, 401, 1000);
}

#[test]
fn follower_whose_disk_has_shrunk_fetches_a_smaller_snapshot() {
    let (mut cluster, session) = with_capacity(config, PLENTY);
    cluster.kill(2);
    assert!((0..300).all(|sequence| put(&mut cluster, session, sequence, 1000)));
    (0..2).for_each(|node| cluster.step(node, Input::Snapshot));
    assert!(put(&mut cluster, session, 300, 1000));
    (0..2).for_each(|node| cluster.step(node, Input::Snapshot));
    cluster.machines[2].directory.capacity = Some(SMALLEST);
    cluster.start(2);
    cluster.run(2000);
    assert!(cluster.node(2).is_low_on_space());
    assert_deletions_make_room(&mut cluster, 295);
    cluster.run(10_000);
    assert!(!cluster.node(2).is_low_on_space());
    cluster.kill(0);
    assert!(put(&mut cluster, session, 301, 1));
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
fn state_stays_within_the_disk_of_a_voter_that_is_down() {
    for restarts in [false, true] {
        let (mut cluster, session) =
            with_capacities(ClusterVersion::LATEST, config, &[PLENTY, PLENTY, SMALL]);
        assert!(put(&mut cluster, session, 0, 1000));
        cluster.kill(2);
        (0..2)
            .filter(|_| restarts)
            .for_each(|node| cluster.start(node));
        let keys = (1..1000)
            .find(|sequence| !put(&mut cluster, session, *sequence, 1000))
            .unwrap();
        let status = cluster.node(0).status(Default::default()).unwrap();
        assert_eq!(status.reservation.limited_by, Some(NodeId(2)));
        assert!((80..110).contains(&keys), "{keys}");
        cluster.start(2);
        cluster.kill(0);
        assert_deletions_make_room(&mut cluster, keys - 20);
    }
}

#[test]
fn space_returns_when_the_state_has_shrunk() {
    let config = |node| Config {
        snapshot_slots: 100,
        ..config(node)
    };
    let (mut cluster, session) = with_capacity(config, PLENTY);
    assert!((0..900).all(|sequence| put(&mut cluster, session, sequence, 1000)));
    let used = |cluster: &Cluster| cluster.machines[1].directory.used();
    assert!(used(&cluster) > 2000 * KIB);
    delete_keys(&mut cluster, 900);
    cluster.run(5000);
    assert!(used(&cluster) < 400 * KIB, "{}", used(&cluster));
}

#[test]
fn cached_replies_give_way_to_data_and_their_retries_do_not_run() {
    let (mut cluster, session) = with_capacity(config, SMALL);
    assert!(put(&mut cluster, session, 0, 1000));
    let read = |cluster: &mut Cluster, nonce| match cluster
        .send_with_retries(&Request::Register { nonce })
    {
        Some(Outcome::Registered(reader)) => {
            let request = write(reader, 0, Operation::Get { key: b"0" });
            assert!(matches!(
                cluster.send_with_retries(&request),
                Some(Outcome::Done { .. })
            ));
            request
        }
        other => panic!("the registration ended with {other:?}"),
    };
    let reads: Vec<_> = (100..160).map(|nonce| read(&mut cluster, nonce)).collect();
    assert!((1..70).all(|sequence| put(&mut cluster, session, sequence, 1000)));
    (0..3).for_each(|node| cluster.start(node));
    assert_eq!(
        cluster.send_with_retries(&reads[0]),
        Some(Outcome::SessionGone)
    );
}

#[test]
fn small_learner_blocks_no_write_and_is_not_promoted() {
    let (mut cluster, session) = with_capacity(config, PLENTY);
    let learner = cluster.format_new_member(3);
    cluster.machines[3].directory.capacity = Some(SMALLEST);
    let change = |cluster: &Cluster| MembershipChange::of(cluster.node(0).membership().unwrap());
    assert_eq!(
        cluster.reconfigure(&change(&cluster).with_learner(learner)),
        Ok(())
    );
    assert!((0..200).all(|sequence| put(&mut cluster, session, sequence, 1000)));
    let refusal = ChangeError::NoSpace([NodeId(3)].into_iter().collect());
    assert_eq!(
        cluster.reconfigure(&change(&cluster).with_voter(learner)),
        Err(refusal)
    );
}

fn large_batches(node: u8) -> Config {
    Config {
        segment_bytes: 512 << 10,
        batch_bytes: 256 << 10,
        ..config(node)
    }
}

fn put_large(cluster: &mut Cluster, session: SessionId, sequence: u64) -> bool {
    let (key, value) = (b"large", &vec![7; 200 * KIB]);
    let outcome =
        cluster.send_with_retries(&write(session, sequence, Operation::Put { key, value }));
    matches!(outcome, Some(Outcome::Done { .. }))
}

#[test]
fn value_that_no_quorum_can_log_is_refused_and_smaller_ones_continue() {
    for of_leader in [SMALLEST, PLENTY] {
        let (mut cluster, session) = with_capacity(large_batches, SMALLEST);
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
    let (mut cluster, session) =
        with_capacities(ClusterVersion::FIRST, large_batches, &[PLENTY; 3]);
    for node in [1, 2] {
        cluster.machines[node].options = Options::first_version();
        cluster.start(node);
    }
    assert!(put_large(&mut cluster, session, 0));
}

#[test]
fn full_cluster_transfers_its_leadership_and_replaces_a_member() {
    let (mut cluster, _) = filled(ClusterVersion::LATEST, &[SMALL; 3]);
    cluster.run(2000);
    assert!((0..3).all(|node| cluster.node(node).is_low_on_space()));
    let target = Some(NodeId(1));
    let transfer = cluster.operate(0, |node, now, out| {
        node.transfer_leadership(now, target, out)
    });
    assert_eq!(transfer.ok(), target);
    cluster.run(100);
    assert_eq!(elections(&cluster), 1);

    let new = cluster.format_new_member(2);
    let [first, second] = [0, 1].map(|node| MemberId::founder(NodeId(node)));
    let change = MembershipChange::new(0, [first, second, new]);
    assert_eq!(cluster.reconfigure(&change), Ok(()));
}

#[test]
fn node_whose_budget_is_lowered_below_its_state_deletes_and_returns_to_the_budget() {
    for (nodes, keys) in [(1, 120), (1, 200), (3, 400)] {
        let (mut cluster, session) = with_capacity(config_of(nodes), PLENTY);
        assert!((0..keys).all(|sequence| put(&mut cluster, session, sequence, 1000)));
        for node in 0..nodes.into() {
            cluster.machines[node].options.disk_budget_bytes = Some(SMALL as u64);
            cluster.start(node);
        }
        // The reservation stays, but does not rise.
        let refused =
            (keys..2 * keys).find(|sequence| !put(&mut cluster, session, *sequence, 1000));
        let keys = refused.expect("the budget limits the state");
        let session = delete_keys(&mut cluster, keys - 20);
        assert!((keys..keys + 300).all(|sequence| put(&mut cluster, session, sequence, 10)));
        for machine in &cluster.machines {
            assert!(machine.directory.used() <= SMALL, "{keys}");
        }
    }
}
