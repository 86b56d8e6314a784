//! Recovery never mistakes a voided group commit for the later group that reuses its number.

use synod_engine::command::Value;
use synod_engine::ids::Slot;
use synod_engine::message::Message;

use crate::harness::{Cluster, ballot, lone_follower, proposal};

/// Delivers node 0's proposal of a no-op in `slot` to node 1, with the commit index `chosen`.
fn accept(cluster: &mut Cluster, slot: u64, chosen: u64) -> Vec<Message> {
    let accept = proposal(Slot(slot), Value::noop(), Slot(chosen));
    cluster.inject(0, 1, &accept)
}

/// Builds a log in which segment 1 ends with a voided group for slot 1. Segment 2 has a group of
/// the same number, with an acknowledged accept for slot 2.
fn with_voided_group() -> Cluster {
    let mut cluster = lone_follower();
    accept(&mut cluster, 0, 0);
    // The killed process has a write in flight, which lands only after the next boot.
    let mut killed = cluster.clone();
    accept(&mut killed, 1, 0);
    cluster.start(1);
    cluster.run(0);
    let replies = accept(&mut cluster, 2, 0);
    assert!(
        matches!(replies[0], Message::Accepted { .. }),
        "{replies:?}"
    );
    let late = &mut killed.machines[1].directory;
    let first = late.names("log-")[0];
    let content = late.file(first).clone();
    *cluster.machines[1].directory.file(first) = content;
    cluster
}

/// Restarts node 1. It must either report the accept for slot 2 or give no promise.
fn assert_accept_is_not_omitted(mut cluster: Cluster) {
    cluster.start(1);
    cluster.run(10);
    let prepare = Message::Prepare {
        ballot: ballot(2, 2),
        from: Slot(0),
    };
    for answer in cluster.inject(2, 1, &prepare) {
        if let Message::Promise { votes, .. } = answer {
            let reported = votes.iter().any(|vote| vote.slot == Slot(2));
            assert!(reported, "the promise omits the accept: {votes:?}");
        }
    }
}

#[test]
fn corrupt_header_does_not_revive_the_group_that_it_voided() {
    let mut cluster = with_voided_group();
    // A later segment follows, so the corrupt one is not the end of the log.
    cluster.start(1);
    cluster.run(0);
    accept(&mut cluster, 3, 0);
    let directory = &mut cluster.machines[1].directory;
    directory.file(directory.names("log-")[1])[100] ^= 1;
    assert_accept_is_not_omitted(cluster);
}

#[test]
fn missing_segment_does_not_revive_the_group_that_it_voided() {
    for is_last in [true, false] {
        let mut cluster = with_voided_group();
        if !is_last {
            cluster.start(1);
            cluster.run(0);
            accept(&mut cluster, 3, 0);
        }
        let directory = &mut cluster.machines[1].directory;
        directory.files.remove(&directory.names("log-")[1]);
        assert_accept_is_not_omitted(cluster);
    }
}
