//! Reading the files of a stopped replica, and forming a new cluster from them.

use synod_engine::config::Config;
use synod_engine::ids::{ClusterId, NodeId, SessionId, Slot};
use synod_engine::io::{Halt, Input};
use synod_engine::key_value::{KeyValue, Operation, OperationResult};
use synod_engine::membership::{MemberId, MembershipChange};
use synod_engine::message::Message;
use synod_engine::offline::{Gaps, OfflineError, StoredReplica, form_new_cluster};
use synod_engine::state_machine::StateMachine;
use synod_port::files::{DiskError, DiskOp, FileName};

use crate::directory::Directory;
use crate::harness::{Cluster, config, write};

const NEW: ClusterId = ClusterId(8);

/// Returns a cluster that node 0 leads, in which "x" was "ab" at the snapshots and is now "abcd".
fn running() -> (Cluster, SessionId) {
    let mut cluster = Cluster::format(config);
    cluster.run(1);
    cluster.step(0, Input::Campaign);
    let session = cluster.register();
    for (sequence, suffix) in (0..).zip([b"a", b"b", b"c", b"d"]) {
        cluster.append(session, sequence, "x", suffix);
        cluster.run(60);
        if sequence == 1 {
            (0..3).for_each(|index| cluster.step(index, Input::Snapshot));
        }
    }
    (cluster, session)
}

/// Sends an append to the leader, without waiting for its acknowledgement.
fn submit(cluster: &mut Cluster, session: SessionId, sequence: u64, suffix: &[u8]) {
    let append = Operation::Append { key: b"x", suffix };
    assert_eq!(cluster.send(0, &write(session, sequence, append)), None);
}

fn open(source: &Directory) -> Result<StoredReplica<KeyValue>, OfflineError> {
    let mut source = source.clone();
    StoredReplica::open(|op| source.perform(&op), KeyValue::new())
}

/// Forms a new cluster in `target`, and checks that `source` is only read.
fn form(source: &Directory, id: ClusterId, target: &mut Directory) -> Result<Config, OfflineError> {
    let mut source = source.clone();
    let read = |op| {
        assert!(matches!(op, DiskOp::List | DiskOp::Read { .. }), "{op:?}");
        source.perform(&op)
    };
    form_new_cluster(read, KeyValue::new(), id, |op| target.perform(&op))
}

fn start_new_cluster(source: &Directory) -> Cluster {
    let mut target = Directory::default();
    let config = form(source, NEW, &mut target).expect("the survivor is intact");
    Cluster::open(|_| config.clone(), |_| target.clone())
}

fn value_of_x(replica: &StoredReplica<KeyValue>) -> Vec<u8> {
    let (mut get, mut result) = (Vec::new(), Vec::new());
    Operation::Get { key: b"x" }.encode(&mut get);
    replica.machine().read(&get, &mut result);
    match OperationResult::decode(&result) {
        Some(OperationResult::Value(value)) => value.unwrap_or_default().to_vec(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn survivor_becomes_a_cluster_that_keeps_its_tail_and_sessions_and_grows() {
    let (mut old, session) = running();
    old.drops = |_, _, message| matches!(message, Message::Accepted { .. });
    submit(&mut old, session, 4, b"e");
    let mut survivor = old.machines[1].directory.clone();
    let litter = FileName::new("new-00000099").expect("the name is valid");
    survivor.files.insert(litter, vec![1]);

    let mut new = start_new_cluster(&survivor);
    assert_eq!(new.get("x").as_deref(), Some(&b"abcde"[..]));
    new.append(session, 4, "x", b"e");
    new.append(session, 5, "x", b"f");
    let members = [1, 2].map(|index| new.format_new_member(index));
    let voters = members.into_iter().chain([MemberId::founder(NodeId(0))]);
    assert_eq!(new.reconfigure(&MembershipChange::new(0, voters)), Ok(()));
    new.kill(0);
    assert_eq!(new.get("x").as_deref(), Some(&b"abcdef"[..]));
}

#[test]
fn survivor_of_a_changed_membership_founds_a_cluster_of_its_own() {
    let (mut old, session) = running();
    let added = old.format_new_member(3);
    let change = MembershipChange::new(0, [MemberId::founder(NodeId(0)), added]);
    assert_eq!(old.reconfigure(&change), Ok(()));
    let large = |key: u64| (key.to_string(), [key as u8; 1000]);
    for (sequence, (key, value)) in (4..).zip((0..300).map(large)) {
        old.append(session, sequence, &key, &value);
    }
    let survivor = &old.machines[3].directory;
    let mut stored = open(survivor).expect("the survivor is intact");
    assert_eq!(stored.replay_to(stored.log_end(), Gaps::Refuse), Ok(()));
    assert_eq!(stored.membership().voters, change.voters);
    assert_eq!(stored.config().node, NodeId(3));

    let mut new = start_new_cluster(survivor);
    assert_eq!(new.get("299"), Some(large(299).1.to_vec()));
    assert_eq!(new.node(0).membership().map(|it| it.epoch), Some(0));
    new.start(0);
    assert_eq!(new.get("x").as_deref(), Some(&b"abcd"[..]));
}

#[test]
fn replay_stops_at_any_position_between_the_snapshot_and_the_end() {
    let mut stored = open(&running().0.machines[1].directory).expect("the replica is intact");
    let (first, last) = (stored.applied_below(), stored.log_end());
    let values = (first.0..=last.0).map(|below| {
        assert_eq!(stored.replay_to(Slot(below), Gaps::Refuse), Ok(()));
        value_of_x(&stored)
    });
    assert_eq!(values.collect::<Vec<_>>(), [&b"ab"[..], b"abc", b"abcd"]);
    for wanted in [first, last.next()] {
        let first = last;
        let refused = Err(OfflineError::OutOfRange {
            wanted,
            first,
            last,
        });
        assert_eq!(stored.replay_to(wanted, Gaps::Skip), refused);
    }
}

#[test]
fn gap_in_the_log_is_refused_unless_it_is_skipped() {
    let (mut old, session) = running();
    let gap = open(&old.machines[1].directory).map(|stored| stored.log_end());
    old.drops = |_, _, _| true;
    submit(&mut old, session, 4, b"e");
    old.drops = |_, _, message| !matches!(message, Message::Accept { .. });
    submit(&mut old, session, 5, b"f");
    let (survivor, mut target) = (&old.machines[1].directory, Directory::default());
    let refused = form(survivor, NEW, &mut target).err();
    assert_eq!(refused, gap.ok().map(OfflineError::Gap));
    assert_eq!(target, Directory::default());

    let mut stored = open(survivor).expect("the survivor is intact");
    assert_eq!(stored.replay_to(stored.log_end(), Gaps::Skip), Ok(()));
    assert_eq!(value_of_x(&stored), b"abcdf");
}

#[test]
fn unusable_source_or_target_is_refused() {
    let survivor = running().0.machines[1].directory.clone();
    let error = |source: &Directory, id| form(source, id, &mut Directory::default()).err();
    let same = config(0).cluster;
    assert_eq!(error(&survivor, same), Some(OfflineError::SameCluster));
    let blank = Directory::default();
    assert_eq!(error(&blank, NEW), Some(OfflineError::NotADataDirectory));

    let mut corrupt = survivor.clone();
    for file in corrupt.names("log-") {
        corrupt.file(file)[20] ^= 1;
    }
    let found = error(&corrupt, NEW);
    let is_reported = matches!(found, Some(OfflineError::Source(Halt::LogDamaged { .. })));
    assert!(is_reported, "{found:?}");
    let unreadable = Directory {
        unreadable: Some("log-"),
        ..survivor.clone()
    };
    let found = error(&unreadable, NEW);
    assert_eq!(found, Some(OfflineError::Source(Halt::Unreadable)));

    let mut used = survivor.clone();
    let found = form(&survivor, NEW, &mut used);
    assert!(matches!(found, Err(OfflineError::TargetNotEmpty(_))));
    assert_eq!(used, survivor);
}

#[test]
fn node_never_starts_empty_on_an_incomplete_or_damaged_result() {
    let survivor = running().0.machines[1].directory.clone();
    let mut complete = Directory::default();
    let config = form(&survivor, NEW, &mut complete).expect("the survivor is intact");
    let halt = |directory: &Directory| {
        let mut cluster = Cluster::open(|_| config.clone(), |_| directory.clone());
        cluster.run(1);
        cluster.machines[0].halt
    };
    let mut full = Directory {
        capacity: Some(2048),
        ..Directory::default()
    };
    let found = form(&survivor, NEW, &mut full).err();
    assert_eq!(found, Some(OfflineError::Target(DiskError::NoSpace)));
    assert_eq!(halt(&full), Some(Halt::PromiseLost));

    assert_eq!(halt(&complete), None);
    let snapshot = complete.names("snap-")[0];
    complete.file(snapshot)[600] ^= 1;
    assert_eq!(halt(&complete), Some(Halt::SnapshotLost));
    complete.files.remove(&snapshot);
    assert!(matches!(halt(&complete), Some(Halt::LogDamaged { .. })));
}
