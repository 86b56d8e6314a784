//! The application's interface of a node: notifications, status, policies, placement and the
//! detection of divergence.

use synod_engine::codec::control;
use synod_engine::codec::request::encode_request;
use synod_engine::config::Config;
use synod_engine::control::Control;
use synod_engine::ids::{ClientAddr, CommandPosition, NodeId, SessionId, Slot};
use synod_engine::io::{Halt, Input, Outputs};
use synod_engine::key_value::{KeyValue, Operation, OperationResult};
use synod_engine::leadership::{Placement, Policy, PolicyError, TransferError};
use synod_engine::message::{Message, RequestId};
use synod_engine::node::Node;
use synod_engine::notification::Notification;
use synod_engine::options::Options;
use synod_engine::state_machine::StateMachine;
use synod_engine::status::{HaltCause, Role, Status};
use synod_engine::time::{Now, Span};
use synod_port::files::Bytes;

use crate::harness::{Cluster, config, write};

/// Returns a cluster that r1 leads, with a snapshot every four slots, and a session.
fn led_cluster(change: impl Fn(&mut Options)) -> (Cluster, SessionId) {
    let mut cluster = Cluster::format(|node| Config {
        snapshot_slots: 4,
        ..config(node)
    });
    for index in 0..3 {
        change(&mut cluster.machines[index].options);
        cluster.start(index);
    }
    cluster.run(0);
    cluster.step(0, Input::Campaign);
    let session = cluster.register();
    (cluster, session)
}

fn status(cluster: &mut Cluster, index: usize) -> Status {
    let status = cluster.operate(index, |node, now, _| node.status(now));
    status.expect("the node has recovered")
}

fn diverge(cluster: &mut Cluster, index: usize) {
    let (mut operation, key, value) = (Vec::new(), b"stray", b"1");
    Operation::Put { key, value }.encode(&mut operation);
    let corrupt =
        |state: &mut KeyValue| state.apply(CommandPosition::default(), &operation, &mut Vec::new());
    cluster.operate(index, |node, _, _| node.corrupt_state(corrupt));
}

fn append_frame(session: SessionId, sequence: u64) -> Bytes {
    let (key, suffix) = (b"k", b"x");
    let request = write(session, sequence, Operation::Append { key, suffix });
    encode_request(&mut Vec::new(), config(0).cluster, &request)
}

fn append_many(cluster: &mut Cluster, session: SessionId, count: u64) {
    (0..count).for_each(|sequence| cluster.append(session, sequence, "k", b"x"));
    cluster.run(100);
}

#[test]
fn diverged_node_halts_at_every_boot_and_the_others_continue() {
    let (mut cluster, session) = led_cluster(|_| ());
    diverge(&mut cluster, 0);
    append_many(&mut cluster, session, 10);
    let halt = Some(Halt::TwoValuesChosen(Slot(3)));
    let machine = &cluster.machines[0];
    assert_eq!(machine.halt, halt);
    let Some(cause @ HaltCause::Diverged { quorum, .. }) = machine.halt_cause else {
        panic!("the cause is {:?}", machine.halt_cause);
    };
    assert_eq!(quorum, [1, 2].map(NodeId).into_iter().collect());
    let mut files = machine.directory.files.iter();
    let file = files.find(|(name, _)| name.as_str() == "halt-00000003");
    assert_eq!(file.unwrap().1, format!("{cause}\n").as_bytes());

    cluster.start(0);
    cluster.run(0);
    let machine = &cluster.machines[0];
    let cause = Some(HaltCause::HaltedEarlier(Slot(3)));
    assert_eq!((machine.halt, machine.halt_cause), (halt, cause));
    assert_eq!(cluster.get("k"), Some(vec![b'x'; 10]));
    assert_eq!(status(&mut cluster, 1).verified_index, Some(Slot(8)));
}

#[test]
fn nodes_that_do_not_compare_digests_send_none() {
    let (mut cluster, session) = led_cluster(|options| options.compares_digests = false);
    diverge(&mut cluster, 2);
    append_many(&mut cluster, session, 10);
    assert_eq!(cluster.machines[2].halt, None);
    let is_digest =
        |bytes: &Bytes| matches!(control::decode(bytes), Ok((_, Control::Digest { .. })));
    assert!(!cluster.frames.iter().any(is_digest));
}

#[test]
fn notifications_report_low_space_and_its_end() {
    let (mut cluster, session) = led_cluster(|_| ());
    let used = cluster.machines[2].directory.files.values().map(Vec::len);
    cluster.machines[2].directory.capacity = Some(used.sum());
    for sequence in 0..40 {
        cluster.append(session, sequence, "k", &[7; 1000]);
    }
    assert!(status(&mut cluster, 2).is_low_on_space);
    cluster.machines[2].directory.capacity = None;
    cluster.run(2000);
    let all = cluster.machines[2].notifications.iter();
    let alerts: Vec<_> = all
        .filter(|it| matches!(it, Notification::SpaceLow | Notification::SpaceRestored))
        .collect();
    assert_eq!(alerts.first(), Some(&&Notification::SpaceLow));
    assert_eq!(alerts.last(), Some(&&Notification::SpaceRestored));
}

#[test]
fn policy_data_reaches_the_peers_until_its_node_restarts() {
    let (mut cluster, _) = led_cluster(|_| ());
    let mut policy = Policy::default();
    policy.data = [7; 1025].into();
    let result = cluster.operate(1, |node, now, out| {
        node.set_policy(now, policy.clone(), out)
    });
    assert_eq!(result, Err(PolicyError::DataTooLong(1025)));
    policy.data = [7; 1024].into();
    let result = cluster.operate(1, |node, now, out| {
        node.set_policy(now, policy.clone(), out)
    });
    assert_eq!(result, Ok(()));
    cluster.run(0);
    assert_eq!(status(&mut cluster, 0).peers[0].data, policy.data);
    cluster.start(1);
    cluster.run(100);
    let peer = NodeId(1);
    let expected =
        [policy.data, Bytes::default()].map(|data| Notification::PeerData { peer, data });
    assert!(cluster.machines[0].notifications.ends_with(&expected));
}

#[test]
fn last_command_is_applied_and_then_another_node_leads() {
    let (mut cluster, session) = led_cluster(|_| ());
    cluster.operate(0, |node, now, out| {
        node.submit(now, ClientAddr(1), b"garbage", Placement::AloneAndLast, out);
        assert_eq!(node.drops().malformed, 1);
        assert_eq!(node.status(now).unwrap().transfer_target, None);
        let frame = append_frame(session, 0);
        node.submit(now, ClientAddr(1), &frame, Placement::AloneAndLast, out);
    });
    cluster.run(1);
    assert_eq!(status(&mut cluster, 0).role, Role::Follower);
    assert_eq!(cluster.get("k"), Some(b"x".to_vec()));
}

#[test]
fn retry_on_another_connection_aborts_the_first_attempt() {
    let (mut cluster, session) = led_cluster(|options| options.aborts_requests = true);
    cluster.drops = |_, _, message| matches!(message, Message::Accept { .. });
    let bytes = &append_frame(session, 0);
    for client in [5, 5, 6] {
        let from = ClientAddr(client);
        cluster.step(0, Input::Request { from, bytes });
    }
    let all = cluster.machines[0].notifications.iter();
    let aborted: Vec<_> = all
        .filter_map(|it| match it {
            Notification::Aborted { client, request } => Some((client.0, *request)),
            _ => None,
        })
        .collect();
    assert!(matches!(aborted[..], [(5, RequestId::Numbered(id, _))] if id == session));
}

#[test]
fn clones_of_the_applied_state_serve_reads_on_other_threads() {
    let (mut cluster, session) = led_cluster(|_| ());
    cluster.append(session, 0, "k", b"old");
    let (below, state) = cluster.node(0).applied_state().unwrap();
    assert_eq!(below, Slot(2));
    let view = state.clone();
    let read = || {
        let (mut operation, mut result) = (Vec::new(), Vec::new());
        Operation::Get { key: b"k" }.encode(&mut operation);
        view.read(&operation, &mut result);
        result
    };
    #[expect(clippy::disallowed_methods, reason = "the test is about threads")]
    std::thread::scope(|threads| {
        let readers = [threads.spawn(read), threads.spawn(read)];
        cluster.append(session, 1, "k", b"new");
        for result in readers.map(|reader| reader.join().unwrap()) {
            let expected = OperationResult::Value(Some(b"old"));
            assert_eq!(OperationResult::decode(&result), Some(expected));
        }
    });
}

#[test]
fn commands_and_options_are_checked() {
    let (now, out) = (Now::default(), &mut Outputs::new());
    let mut node = Node::new(config(0), KeyValue::new(), ());
    assert_eq!(node.status(now), None);
    let result = node.transfer_leadership(now, None, out);
    assert_eq!(result, Err(TransferError::NotReady));
    let (mut cluster, _) = led_cluster(|options| *options = Options::first_version());
    let result = cluster.operate(0, |node, now, out| node.transfer_leadership(now, None, out));
    assert_eq!(result, Err(TransferError::Unsupported));
    let changes: [fn(&mut Options); 4] = [
        |options| options.peer_window = Some(0),
        |options| options.stuck_timeout = Some(Span(0)),
        |options| options.transfer_timeout = Some(Span(0)),
        |options| options.policy.data = [0; 1025].into(),
    ];
    for change in changes {
        let mut options = Options::default();
        change(&mut options);
        assert!(options.validate().is_err(), "{options:?}");
    }
}
