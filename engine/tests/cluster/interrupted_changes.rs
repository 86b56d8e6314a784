//! Membership changes and version raises that meet a failed leader or a corrupt log.

use synod_engine::io::Input;
use synod_engine::membership::{ChangeProgress, ClusterVersion, MembershipChange};
use synod_engine::message::Message;

use crate::harness::{Cluster, config};

/// Returns three founders at the latest version that r1 leads, with one acknowledged write.
fn raised() -> Cluster {
    let mut cluster = Cluster::format(config);
    let session = cluster.register();
    cluster.append(session, 0, "k", b"a");
    cluster.raise_version().expect("all members run");
    cluster.run(100);
    cluster.step(0, Input::Campaign);
    cluster.run(100);
    cluster
}

fn standings(cluster: &Cluster) -> String {
    let nodes = cluster.machines.iter().map(|it| it.node.as_ref());
    format!("{:?}", nodes.map(|it| it?.standing()).collect::<Vec<_>>())
}

/// A move to new machines fails with its leader. The operator asks for the old voters again, gets
/// `Complete`, and gives the new machines away. The abandoned stop must not be chosen after that.
#[test]
fn completed_request_for_the_current_members_is_final() {
    let mut cluster = raised();
    let stay = MembershipChange::of(cluster.node(0).membership().unwrap());
    let spares = [3, 4, 5].map(|index| cluster.format_new_member(index));
    let leave = MembershipChange::new(0, spares);
    cluster.drops = |_, _, message| matches!(message, Message::Accept { .. });
    while cluster
        .operate(0, |node, now, out| node.reconfigure(now, &leave, out))
        .unwrap()
        != ChangeProgress::Proposed
    {
        cluster.run(10);
    }
    cluster.run(1);
    cluster.kill(0);
    cluster.drops = |_, _, _| false;
    cluster.run(2_000);

    assert_eq!(
        cluster.reconfigure(&stay),
        Ok(()),
        "the call returns `Complete`"
    );
    (3..6).for_each(|index| cluster.kill(index));
    cluster.start(0);
    cluster.run(60_000);
    assert_eq!(cluster.get("k"), Some(b"a".to_vec()));

    // Any later election that hears from r1 finds the stop.
    cluster.step(0, Input::Campaign);
    cluster.run(1_000);
    (0..3).for_each(|index| cluster.start(index));
    cluster.run(60_000);
    assert_eq!(
        cluster.get("k"),
        Some(b"a".to_vec()),
        "{}",
        standings(&cluster)
    );
}

/// A paused leader must not report its own, outdated members as complete.
#[test]
fn deposed_leader_does_not_confirm_its_members() {
    let mut cluster = raised();
    let stay = MembershipChange::of(cluster.node(0).membership().unwrap());
    let spares = [3, 4, 5].map(|index| cluster.format_new_member(index));
    let paused = cluster.machines[0].node.take();
    cluster
        .reconfigure(&MembershipChange::new(0, spares))
        .unwrap();
    let session = cluster.register();
    cluster.append(session, 0, "k", b"b");
    cluster.machines[0].node = paused;
    let answer = cluster.operate(0, |node, now, out| node.reconfigure(now, &stay, out));
    assert_ne!(
        answer,
        Ok(ChangeProgress::Complete),
        "{}",
        standings(&cluster)
    );
}

/// r4 has never promised or accepted anything, so its corrupt log cannot have lost a vote.
#[test]
fn joining_member_finishes_its_repair() {
    let mut cluster = raised();
    let member = cluster.format_new_member(3);
    cluster.kill(3);
    let directory = &mut cluster.machines[3].directory;
    directory.file(directory.names("log-")[0])[20] ^= 1;
    cluster.start(3);
    cluster.run(100);
    assert!(cluster.pending_repair(3).is_some());
    cluster.kill(2);
    let change = MembershipChange::of(cluster.node(0).membership().unwrap());
    assert_eq!(cluster.reconfigure(&change.with_voter(member)), Ok(()));
}

/// `Complete` must not leave a version raise undecided, or the operator might roll a member back.
#[test]
fn request_for_the_current_members_settles_an_abandoned_version_raise() {
    let mut cluster = Cluster::format(config);
    cluster.register();
    cluster.step(0, Input::Campaign);
    cluster.run(100);
    let stay = MembershipChange::of(cluster.node(0).membership().unwrap());
    cluster.drops = |_, _, message| matches!(message, Message::Accept { .. });
    while cluster
        .operate(0, |node, now, out| node.raise_version(now, out))
        .unwrap()
        != ChangeProgress::Proposed
    {
        cluster.run(10);
    }
    let answer = cluster.operate(0, |node, now, out| node.reconfigure(now, &stay, out));
    assert_eq!(answer, Ok(ChangeProgress::Proposed));
    cluster.drops = |_, _, _| false;
    assert_eq!(cluster.reconfigure(&stay), Ok(()));
    cluster.run(100);
    let membership = cluster.node(0).membership().unwrap();
    assert_eq!(
        (membership.epoch, membership.version),
        (1, ClusterVersion::SECOND)
    );
}
