//! Membership changes and rolling upgrades of whole nodes.

use synod_engine::ids::{ClusterId, NodeId, NodeSet, SessionId};
use synod_engine::io::{Halt, Input};
use synod_engine::key_value::KeyValue;
use synod_engine::membership::{ChangeError, ClusterVersion, MemberId, MembershipChange, Standing};
use synod_engine::offline::{OfflineError, form_new_cluster};
use synod_engine::options::Options;

use crate::directory::Directory;
use crate::harness::{Cluster, config, config_of};

/// Returns a cluster of three in which the key `k` holds `a`.
fn cluster_with_a_write() -> (Cluster, SessionId) {
    let mut cluster = Cluster::format(config);
    let session = cluster.register();
    cluster.append(session, 0, "k", b"a");
    (cluster, session)
}

fn nodes(indexes: &[u8]) -> NodeSet {
    indexes.iter().copied().map(NodeId).collect()
}

fn founder(index: u8) -> MemberId {
    MemberId::founder(NodeId(index))
}

#[test]
fn cluster_moves_to_a_disjoint_set_shrinks_to_one_and_grows_again() {
    let (mut cluster, session) = cluster_with_a_write();
    let new = [3, 4, 5].map(|index| cluster.format_new_member(index));
    assert_eq!(cluster.node(3).standing(), Some(Standing::Joining));
    assert_eq!(cluster.reconfigure(&MembershipChange::new(0, new)), Ok(()));
    cluster.run(3000);
    for index in 0..3 {
        assert_eq!(cluster.node(index).standing(), Some(Standing::Removed));
        cluster.kill(index);
    }
    cluster.append(session, 1, "k", b"b");

    assert_eq!(
        cluster.reconfigure(&MembershipChange::new(1, [new[2]])),
        Ok(())
    );
    cluster.kill(3);
    cluster.kill(4);
    cluster.start(5);
    cluster.append(session, 2, "k", b"c");

    // The new members take over the addresses of removed ones.
    let again = [0, 3].map(|index| cluster.format_new_member(index));
    let grown = MembershipChange::new(2, [again[0], again[1], new[2]]);
    assert_eq!(cluster.reconfigure(&grown), Ok(()));
    cluster.run(1000);
    cluster.kill(5);
    assert_eq!(cluster.get("k"), Some(b"abc".to_vec()));
}

#[test]
fn replacement_gets_the_membership_from_a_snapshot() {
    let (mut cluster, session) = cluster_with_a_write();
    let without = MembershipChange::new(0, [founder(0), founder(1)]);
    cluster.kill(2);
    assert_eq!(cluster.reconfigure(&without), Ok(()));
    for sequence in 1..3 {
        cluster.append(session, sequence, "k", b"b");
        cluster.run(100);
        (0..2).for_each(|index| cluster.step(index, Input::Snapshot));
        cluster.run(100);
    }
    (0..2).for_each(|index| cluster.start(index));
    cluster.run(1);
    assert_eq!(cluster.node(0).membership().map(|it| it.epoch), Some(1));

    let replacement = cluster.format_new_member(2);
    let current = cluster.node(0).membership().expect("the node is running");
    let mut change = MembershipChange::of(current).with_voter(replacement);
    change.data = Some(b"addresses"[..].into());
    assert_eq!(cluster.reconfigure(&change), Ok(()));
    cluster.kill(0);
    assert_eq!(cluster.get("k"), Some(b"abb".to_vec()));
    let adopted = cluster.node(2).membership().expect("the node is running");
    assert_eq!((adopted.epoch, &*adopted.data), (2, &b"addresses"[..]));
    assert_eq!(adopted.retired, [founder(2)]);
}

#[test]
fn founder_that_was_formatted_again_is_refused_by_any_peer() {
    for (formatted, absent) in [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)] {
        let (mut cluster, _) = cluster_with_a_write();
        // The remaining peer has only its files to go by.
        (0..3).for_each(|index| cluster.kill(index));
        cluster.machines[formatted].directory = Directory::formatted(&config(formatted as u8));
        cluster.start(formatted);
        cluster.start(3 - formatted - absent);
        assert_eq!(cluster.get("k"), None);
        assert_eq!(cluster.machines[formatted].halt, Some(Halt::PromiseLost));
    }
}

#[test]
fn founder_with_an_id_beyond_the_founders_halts() {
    let mut cluster = Cluster::format(config);
    cluster.format_new_member(3);
    cluster.machines[3].directory = Directory::formatted(&config(3));
    cluster.start(3);
    cluster.run(1);
    assert_eq!(cluster.machines[3].halt, Some(Halt::Foreign));
}

#[test]
fn replica_that_is_not_a_member_forms_no_new_cluster() {
    let (mut cluster, _) = cluster_with_a_write();
    let spare = cluster.format_new_member(3);
    let two = MembershipChange::new(0, [founder(0), founder(1)]);
    assert_eq!(cluster.reconfigure(&two), Ok(()));
    cluster.run(1000);
    for (index, member) in [(2, founder(2)), (3, spare)] {
        let (source, mut target) = (&mut cluster.machines[index].directory, Directory::default());
        let result = form_new_cluster(
            |op| source.perform(&op),
            KeyValue::new(),
            ClusterId(8),
            |op| target.perform(&op),
        );
        assert!(
            matches!(result, Err(OfflineError::NotAMember(it)) if it == member),
            "{result:?}"
        );
    }
}

#[test]
fn unsafe_changes_are_refused_unless_forced() {
    let (mut cluster, session) = cluster_with_a_write();
    assert_eq!(cluster.raise_version(), Ok(()));
    let spare = cluster.format_new_member(3);
    cluster.kill(2);
    cluster.kill(3);
    let with_a_dead_voter = MembershipChange::new(0, [founder(0), founder(2)]);
    assert_eq!(
        cluster.reconfigure(&with_a_dead_voter),
        Err(ChangeError::WouldLoseQuorum(nodes(&[2])))
    );
    let with_a_silent_spare = MembershipChange::new(0, [founder(0), founder(1), spare]);
    assert_eq!(
        cluster.reconfigure(&with_a_silent_spare),
        Err(ChangeError::Unreachable(nodes(&[3])))
    );
    cluster.append(session, 1, "k", b"b");

    let mut forced = MembershipChange::new(0, [spare]);
    forced.force = true;
    assert_eq!(cluster.reconfigure(&forced), Err(ChangeError::InProgress));
    assert_eq!(cluster.node(0).standing(), Some(Standing::Leaving));
    cluster.start(3);
    assert_eq!(cluster.reconfigure(&forced), Ok(()));
    assert_eq!(cluster.get("k"), Some(b"ab".to_vec()));
}

#[test]
fn invalid_changes_are_refused() {
    let (mut cluster, _) = cluster_with_a_write();
    let mut large = MembershipChange::new(0, [founder(0)]);
    large.data = Some(vec![0; 70_000].into());
    let (expected, current) = (4, 0);
    for (change, error) in [
        (MembershipChange::new(0, []), ChangeError::NoVoters),
        (
            MembershipChange::new(0, [founder(0), founder(0)]),
            ChangeError::DuplicateNode(NodeId(0)),
        ),
        (
            MembershipChange::new(0, [founder(200)]),
            ChangeError::NodeOutOfRange(200),
        ),
        (
            MembershipChange::new(0, [founder(3)]),
            ChangeError::Retired(founder(3)),
        ),
        (
            MembershipChange::new(expected, [founder(0)]),
            ChangeError::StaleEpoch { expected, current },
        ),
        (large, ChangeError::DataTooLarge(70_000)),
    ] {
        assert_eq!(cluster.reconfigure(&change), Err(error));
    }
    assert_eq!(cluster.node(0).membership().map(|it| it.era().0), Some(0));
}

#[test]
fn member_that_missed_its_removal_is_told_when_it_returns() {
    let (mut cluster, _) = cluster_with_a_write();
    cluster.kill(2);
    let two = MembershipChange::new(0, [founder(0), founder(1)]);
    assert_eq!(cluster.reconfigure(&two), Ok(()));
    assert_eq!(
        cluster.reconfigure(&MembershipChange::new(1, [founder(0)])),
        Ok(())
    );
    cluster.start(2);
    cluster.run(1000);
    assert_eq!(cluster.node(2).standing(), Some(Standing::Removed));
    cluster.frames.clear();
    cluster.run(10_000);
    assert_eq!(cluster.frames.len(), 0);
}

#[test]
fn two_founders_that_have_grown_repair_a_corrupt_log() {
    let mut cluster = Cluster::format(config_of(2));
    let session = cluster.register();
    let third = cluster.format_new_member(2);
    let grown = MembershipChange::new(0, [founder(0), founder(1), third]);
    assert_eq!(cluster.reconfigure(&grown), Ok(()));
    cluster.append(session, 0, "k", b"a");
    cluster.kill(0);
    let directory = &mut cluster.machines[0].directory;
    let first = directory.names("log-")[0];
    directory.file(first).fill(1);
    cluster.start(0);
    cluster.run(0);
    assert!(cluster.pending_repair(0).is_some());
    cluster.run(5000);
    assert_eq!(cluster.pending_repair(0), None);
    cluster.kill(1);
    assert_eq!(cluster.get("k"), Some(b"a".to_vec()));
}

#[test]
fn rollback_is_possible_until_the_version_is_raised() {
    let (mut cluster, session) = cluster_with_a_write();
    let restart = |cluster: &mut Cluster, options| {
        cluster.machines[2].options = options;
        cluster.start(2);
        cluster.run(1000);
    };
    restart(&mut cluster, Options::first_version());
    assert_eq!(
        cluster.raise_version(),
        Err(ChangeError::NotUpgraded(nodes(&[2])))
    );
    cluster.machines[1].options = Options::first_version();
    cluster.start(1);
    cluster.step(0, Input::Campaign);
    let alone = MembershipChange::new(0, [founder(0)]);
    assert_eq!(
        cluster.reconfigure(&alone),
        Err(ChangeError::NotUpgraded(nodes(&[1, 2])))
    );
    cluster.machines[1].options = Options::default();
    cluster.start(1);
    cluster.kill(0);
    cluster.append(session, 1, "k", b"b");

    cluster.start(0);
    restart(&mut cluster, Options::default());
    assert_eq!(cluster.raise_version(), Ok(()));
    cluster.run(1000);
    let version = cluster.node(2).membership().map(|it| it.version);
    assert_eq!(version, Some(ClusterVersion::LATEST));

    restart(&mut cluster, Options::first_version());
    assert_eq!(cluster.machines[2].halt, Some(Halt::Foreign));
    restart(&mut cluster, Options::default());
    cluster.kill(0);
    assert_eq!(cluster.get("k"), Some(b"ab".to_vec()));
}
