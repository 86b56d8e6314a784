//! The rolling upgrade from cluster version 2 to 3.

use synod_engine::ids::{NodeId, NodeSet, SessionId};
use synod_engine::io::{Halt, Input};
use synod_engine::membership::{ChangeError, ClusterVersion, MembershipChange};

use crate::harness::{Cluster, config};

fn restart(cluster: &mut Cluster, index: usize, max_version: ClusterVersion) {
    cluster.machines[index].options.max_version = max_version;
    cluster.start(index);
    cluster.run(1000);
}

/// Returns a cluster at version 2 in which r1 leads, and only r3 has a build without version 3.
fn mixed_cluster() -> (Cluster, SessionId) {
    let mut cluster = Cluster::format(config);
    restart(&mut cluster, 2, ClusterVersion::SECOND);
    cluster.step(0, Input::Campaign);
    let session = cluster.register();
    cluster.append(session, 0, "k", b"a");
    assert_eq!(
        cluster.raise_version_to(ClusterVersion::THIRD),
        Err(not_upgraded(2))
    );
    assert_eq!(version(&cluster), ClusterVersion::SECOND);
    (cluster, session)
}

fn not_upgraded(node: u8) -> ChangeError {
    ChangeError::NotUpgraded(NodeSet::from_iter([NodeId(node)]))
}

fn version(cluster: &Cluster) -> ClusterVersion {
    cluster.node(0).membership().expect("r1 is ready").version
}

fn current_members(cluster: &Cluster) -> MembershipChange {
    MembershipChange::of(cluster.node(0).membership().expect("r1 is ready"))
}

#[test]
fn mixed_cluster_replaces_a_member_and_rolls_back() {
    let (mut cluster, session) = mixed_cluster();
    cluster.machines[2].options.max_version = ClusterVersion::THIRD;
    let member = cluster.format_new_member(2);
    let change = current_members(&cluster).with_voter(member);
    assert_eq!(cluster.reconfigure(&change), Ok(()));
    cluster.run(2000);
    assert_eq!(version(&cluster), ClusterVersion::SECOND);
    for index in 0..3 {
        cluster.step(index, Input::Snapshot);
        cluster.run(10);
        restart(&mut cluster, index, ClusterVersion::SECOND);
    }
    cluster.append(session, 1, "k", b"b");
    assert_eq!(cluster.get("k"), Some(b"ab".to_vec()));
}

#[test]
fn refused_raise_does_not_refuse_a_request_for_the_current_members() {
    let (mut cluster, _) = mixed_cluster();
    let _ = cluster.operate(0, |node, now, out| node.raise_version(now, out));
    cluster.run(5000);
    assert_eq!(cluster.reconfigure(&current_members(&cluster)), Ok(()));
}

#[test]
fn old_build_halts_after_the_raise_and_keeps_its_files() {
    for (takes_snapshot, halt) in [(false, Halt::Foreign), (true, Halt::SnapshotForeign)] {
        let (mut cluster, session) = mixed_cluster();
        restart(&mut cluster, 2, ClusterVersion::THIRD);
        assert_eq!(cluster.raise_version(), Ok(()));
        cluster.append(session, 1, "k", b"b");
        assert_eq!(version(&cluster), ClusterVersion::THIRD);
        if takes_snapshot {
            cluster.step(2, Input::Snapshot);
        }
        cluster.run(1000);
        restart(&mut cluster, 2, ClusterVersion::SECOND);
        assert_eq!(cluster.machines[2].halt, Some(halt));
        restart(&mut cluster, 2, ClusterVersion::THIRD);
        assert_eq!(cluster.pending_repair(2), None);
        cluster.kill(0);
        assert_eq!(cluster.get("k"), Some(b"ab".to_vec()));
    }
}

#[test]
fn new_voter_with_an_old_build_is_refused_until_it_is_upgraded() {
    let mut cluster = Cluster::format(config);
    assert_eq!(cluster.raise_version(), Ok(()));
    let member = cluster.format_new_member(3);
    restart(&mut cluster, 3, ClusterVersion::SECOND);
    let change = current_members(&cluster).with_voter(member);
    assert_eq!(cluster.reconfigure(&change), Err(not_upgraded(3)));
    restart(&mut cluster, 3, ClusterVersion::LATEST);
    assert_eq!(cluster.reconfigure(&change), Ok(()));
}
