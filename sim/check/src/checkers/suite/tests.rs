//! End-to-end tests of the suite, from encoded messages and sectors to violations.

use synod_adapter::fact::{Fact, value_hash};
use synod_adapter::ids::Client;
use synod_builtin::paxos::reader::SynodReader;
use synod_builtin::paxos::reader::media::test_files;
use synod_linearizability::history::operation::{Action, Call, Return};

use super::*;
use crate::testing::{applied, call_on, fact_event, leak, success, text};
use crate::trace::event::Outcome;

fn suite(checks: CheckScope, only: Option<&str>) -> Suite {
    Suite::new(3, Some(&SynodReader), checks, &CheckFilter::only(only))
}

fn on(suite: &mut Suite, event: &Event<'_>) -> ControlFlow<()> {
    suite.on(Stamp::default(), event)
}

#[track_caller]
fn passes(suite: &mut Suite, event: &Event<'_>) {
    assert!(on(suite, event).is_continue(), "{:?}", suite.failure());
}

/// Returns the event in which `node` commits `value` in slot 0.
fn commit(node: Node, value: u64) -> Event<'static> {
    fact_event(node, leak(Fact::Chosen { slot: 0, value }))
}

fn invoked(process: u32, call: &Call) -> Event<'_> {
    Event::Invoked {
        process,
        client: Client(0),
        request: (1, 0),
        call,
    }
}

fn returned(process: u32, outcome: &Outcome) -> Event<'_> {
    Event::Returned {
        process,
        client: Client(0),
        outcome,
    }
}

/// Encodes a message of type `kind` for ballot 1.r1.
fn message(kind: u8, body: &[&[u8]]) -> Vec<u8> {
    let mut bytes = [0; 24];
    (bytes[4], bytes[5], bytes[23]) = (1, 1, kind);
    [&bytes[..], &1u64.to_le_bytes(), &[0], &body.concat()].concat()
}

/// Encodes an `accepted` message for slot 0 at ballot 1.r1.
fn accepted() -> Vec<u8> {
    message(6, &[&1u32.to_le_bytes(), &0u64.to_le_bytes()])
}

/// Encodes a promise of ballot 1.r1 that covers all slots and reports no accepts.
fn promise() -> Vec<u8> {
    message(4, &[&[0; 8 + 1 + 8 + 8 + 4]])
}

/// Encodes an `accept` message for slot 0 at ballot 1.r1.
fn accept(value: &[u8]) -> Vec<u8> {
    let length = u32::try_from(value.len()).unwrap().to_le_bytes();
    message(5, &[&[0; 8 + 8], &length, value])
}

/// Encodes a successful reply to an operation in slot 0.
fn done() -> Vec<u8> {
    let mut bytes = vec![0; 24 + 17 + 14];
    (bytes[4], bytes[5], bytes[23], bytes[24]) = (1, 3, 2, 2);
    bytes
}

fn sync(suite: &mut Suite, node: u8, file: &str, sectors: &[(u32, Vec<u8>)]) -> ControlFlow<()> {
    on(
        suite,
        &Event::Synced {
            node: Node(node),
            file: test_files::name(file),
            sectors: &test_files::borrowed(sectors),
        },
    )
}

const FILES: [&str; 3] = ["log-00000001", "promise-a-00000001", "promise-b-00000001"];

/// Returns a suite in which every replica has durably promised 1.r1, and r1 is the leader.
fn led(only: Option<&str>) -> Suite {
    let mut suite = suite(CheckScope::All, only);
    let names = &FILES.map(test_files::name);
    for node in (0..3).map(Node) {
        passes(&mut suite, &Event::Boot { node, boot: 1 });
        passes(&mut suite, &Event::NamesSynced { node, names });
        for file in &FILES[1..] {
            assert!(sync(&mut suite, node.0, file, &test_files::promise(1, (1, 0))).is_continue());
        }
        passes(&mut suite, &Event::Ready(node));
    }
    passes(&mut suite, &fact_event(Node(0), &Fact::Led((1, 0))));
    suite
}

fn send(suite: &mut Suite, node: u8, to: Endpoint, bytes: &[u8]) -> ControlFlow<()> {
    on(
        suite,
        &Event::Sent {
            from: Endpoint::Node(Node(node)),
            to,
            bytes,
        },
    )
}

#[test]
fn correct_commit_of_one_slot_passes() {
    let mut suite = led(None);
    let peer = |node| Endpoint::Node(Node(node));
    assert!(send(&mut suite, 1, peer(0), &promise()).is_continue());
    let proposes = |suite: &Suite| send(&mut suite.clone(), 0, peer(1), &accept(b"value"));
    assert!(
        proposes(&suite).is_break(),
        "the promise has not arrived yet"
    );
    let arrives = Event::Delivered {
        sent: 0,
        from: peer(1),
        to: peer(0),
        bytes: &promise(),
    };
    passes(&mut suite, &arrives);
    for node in 1..3 {
        assert!(send(&mut suite, 0, peer(node), &accept(b"value")).is_continue());
    }
    let group = test_files::group(1, 1, 1, &[test_files::accept_record(0, (1, 0), b"value")]);
    for node in 0..2 {
        assert!(sync(&mut suite, node, FILES[0], &group).is_continue());
        assert!(send(&mut suite, node, Endpoint::Node(Node(2)), &accepted()).is_continue());
    }
    assert_eq!(suite.model.chosen(0), Some(value_hash(b"value")));
    for node in 0..3 {
        let fact = applied(0, value_hash(b"value"), 5);
        passes(&mut suite, &fact_event(Node(node), &fact));
    }
    assert!(send(&mut suite, 0, Endpoint::Client(Client(0)), &done()).is_continue());
    suite.close(&[Node(0), Node(1), Node(2)]);
    assert!(suite.failure().is_none());
    let counts: Vec<_> = suite.counts().collect();
    let mut unused = vec![
        "always",
        "lease",
        "log-replay",
        "queue",
        "stream",
        "state-machine",
        "read-position",
        "read-prefix",
        "read-staleness",
    ];
    let of_logs = Checkers::LOG_EVENTS.iter().filter(|it| !it.1.is_empty());
    unused.extend(of_logs.map(|(name, _)| *name));
    assert!(counts.iter().all(|(name, _)| !unused.contains(name)));
    assert_eq!(counts.len() + unused.len(), Suite::NAMES.len());
    for (name, count) in counts {
        let silent = [
            "answers",
            "exactly-once",
            "log-order",
            "progress",
            "session-order",
            "stability",
        ];
        assert_eq!(
            count > 0,
            !silent.contains(&name),
            "{name} made {count} comparisons"
        );
    }
}

#[test]
fn message_sent_before_fsync_ends_the_run() {
    let mut suite = led(None);
    assert!(send(&mut suite, 1, Endpoint::Node(Node(0)), &accepted()).is_break());
    assert_eq!(suite.failure().unwrap().check, "before-durable");
    assert!(
        on(&mut suite, &Event::Ready(Node(0))).is_break(),
        "the suite keeps the first violation"
    );
    let mut suite = led(None);
    assert!(send(&mut suite, 1, Endpoint::Client(Client(0)), &done()).is_break());
    assert_eq!(suite.failure().unwrap().check, "durability");
}

#[test]
fn false_summary_in_a_log_fails_unless_the_disk_was_corrupted() {
    let commit_below_slot_0 = [&17_u32.to_le_bytes()[..], &[3], &[0; 16]].concat();
    let records = [
        test_files::accept_record(0, (1, 0), b"v"),
        commit_below_slot_0,
    ];
    let group = test_files::group(1, 1, 1, &records);
    let mut suite = led(Some("ghost"));
    let mut corrupted = suite.clone();
    assert!(sync(&mut suite, 1, FILES[0], &group).is_break());
    let message = suite.failure().unwrap().message();
    assert!(message.starts_with("r2 wrote a commit record"), "{message}");

    let rot = Event::Effect {
        node: Node(1),
        kind: "bit-rot",
        harm: None,
    };
    passes(&mut corrupted, &rot);
    assert!(sync(&mut corrupted, 1, FILES[0], &group).is_continue());
}

#[test]
fn filter_enables_a_single_check() {
    let illegal = Fact::Chosen { slot: 0, value: 7 };
    let chosen = |suite: &mut Suite, fact: &Fact| on(suite, &fact_event(Node(0), fact));
    let mut agreement = led(Some("agreement"));
    assert!(agreement.is_enabled("agreement") && !agreement.is_enabled("ghost"));
    assert!(chosen(&mut agreement, &illegal).is_continue());
    assert!(chosen(&mut agreement, &Fact::Chosen { slot: 0, value: 8 }).is_break());
    let mut durability = led(Some("durability"));
    assert!(
        chosen(&mut durability, &illegal).is_continue(),
        "the reference model is updated but must not report"
    );
    assert!(send(&mut durability, 0, Endpoint::Client(Client(0)), &done()).is_break());
    assert!(chosen(&mut led(Some("ghost")), &illegal).is_break());
    assert_eq!(durability.counts().collect::<Vec<_>>(), [("durability", 1)]);
    assert_eq!(suite(CheckScope::All, Some("nonsense")).counts().count(), 0);
}

#[test]
fn black_box_mode_ignores_instrumentation_events() {
    let mut suite = suite(CheckScope::Client, None);
    assert!(
        suite.is_enabled("exactly-once")
            && !suite.is_enabled("agreement")
            && suite.disk_readers.is_empty()
    );
    passes(&mut suite, &commit(Node(0), 7));
    passes(&mut suite, &commit(Node(1), 8));
    let mut operation = |action, result| {
        let call = call_on("k", action);
        passes(&mut suite, &invoked(1, &call));
        on(&mut suite, &returned(1, &success(result, None)))
    };
    assert!(operation(Action::Append(text("a;")), Return::Done).is_continue());
    assert!(operation(Action::Get, Return::Value(Some(text("a;a;")))).is_break());
    assert_eq!(suite.failure().unwrap().check, "exactly-once");
}

#[test]
fn auditor_checks_only_client_operations() {
    let mut suite = led(None);
    let call = |action| call_on("k", action);
    let append = call(Action::Append(text("a;")));
    passes(&mut suite, &invoked(1, &append));
    let done = success(Return::Done, Some((0, 0)));
    passes(&mut suite, &returned(1, &done));
    let mut auditor = suite.auditor();
    assert!(send(&mut auditor, 1, Endpoint::Node(Node(0)), &accepted()).is_continue());
    passes(&mut auditor, &commit(Node(0), 7));
    passes(&mut auditor, &invoked(2, &call(Action::Get)));
    let lost = success(Return::Value(None), None);
    assert!(on(&mut auditor, &returned(2, &lost)).is_break());
    assert_eq!(auditor.failure().unwrap().check, "exactly-once");
    assert!(suite.failure().is_none());
}

#[test]
fn cloned_suite_is_independent() {
    let mut suite = led(None);
    let mut fork = suite.clone();
    assert!(send(&mut fork, 1, Endpoint::Node(Node(0)), &accepted()).is_break());
    let group = test_files::group(1, 1, 1, &[test_files::accept_record(0, (1, 0), b"value")]);
    assert!(sync(&mut suite, 1, FILES[0], &group).is_continue());
    assert!(send(&mut suite, 1, Endpoint::Node(Node(0)), &accepted()).is_continue());
    assert!(suite.accounted_bytes() > fork.accounted_bytes());
}
