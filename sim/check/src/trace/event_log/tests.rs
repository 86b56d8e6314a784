//! Tests the text and the record of each type of event.

use synod_adapter::ids::{Client, FaultNumber};
use synod_adapter::process::Session;
use synod_builtin::paxos::Synod;
use synod_builtin::primary_copy::PrimaryCopy;
use synod_linearizability::history::operation::{Action, Return};
use synod_port::files::DiskError;

use super::*;
use crate::testing::{call_on, success, text, voted};
use crate::trace::event::MessageFate;
use crate::trace::event_record::MessageContent;
use crate::trace::fault::{FaultIdentity, FaultStage};

const CLIENT: Client = Client(0);
const NODE: Node = Node(0);

fn put() -> Call {
    call_on("x", Action::Put(text("p0.1")))
}

/// Returns the line and the record of `event` in a log in which process 7 has invoked [`put`].
fn logged(event: &Event<'_>) -> (Line, EventRecord) {
    logged_after(&Event::Reported(NODE), event)
}

fn logged_after(earlier: &Event<'_>, event: &Event<'_>) -> (Line, EventRecord) {
    let mut log = EventLogRecorder::new(Some(&Synod));
    let _ = log.on(Stamp::default(), &invoked(&put()));
    let _ = log.on(Stamp::default(), earlier);
    let _ = log.on(Stamp::default(), event);
    let last = log.finish().0.entries().next_back();
    last.expect("every event has a line")
}

fn invoked(call: &Call) -> Event<'_> {
    Event::Invoked {
        process: 7,
        client: CLIENT,
        request: (1, 0),
        call,
    }
}

#[test]
fn client_lines_carry_their_process() {
    let (call, process, client) = (put(), 7, CLIENT);
    let (line, record) = logged(&invoked(&call));
    assert_eq!(record.kind, EventKind::Invocation(process));
    assert_eq!(
        (record.request, record.values),
        (Some((1, 0)), vec!["p0.1".to_owned()])
    );
    assert_eq!(
        line.text,
        "c1 invokes put(x, p0.1) as process 7 (request 0 of session 1)"
    );
    assert!(line.mentions("p0.1") && !line.mentions("0.1"));

    let returned = |outcome| Event::Returned {
        process,
        client,
        outcome,
    };
    let outcome = &success(Return::Done, None);
    let late = Event::Learned {
        process,
        client,
        outcome,
    };
    let second = Event::Reread {
        process,
        client,
        call: &Call {
            action: Action::Get,
            ..put()
        },
        since: Stamp::default(),
        outcome: &success(Return::Value(None), None),
    };
    for (event, text) in [
        (returned(outcome), "put(x, p0.1) returns ok"),
        (
            returned(&Outcome::Fail),
            "put(x, p0.1) fails without effect",
        ),
        (returned(&Outcome::Unknown), "timed out, outcome unknown"),
        (late, "late reply, put(x, p0.1) returns ok"),
        (
            second,
            "second reply to the read at #0, get(x) returns absent",
        ),
    ] {
        let (line, record) = logged(&event);
        let has_failed = text.ends_with("without effect");
        assert_eq!(
            record.kind,
            EventKind::Completion {
                process,
                has_failed
            }
        );
        assert_eq!(line.text, format!("c1 (process 7): {text}"));
    }
}

#[test]
fn message_faults_carry_their_fate_cause_and_message_type() {
    let (from, to) = (Endpoint::Client(CLIENT), Endpoint::Node(NODE));
    let request = Synod.dialect().request(Session(1), 0, 0, &put());
    for (bytes, message) in [(&request[..], Some("put")), (b"xyz", None)] {
        let (_, record) = logged(&Event::Sent { from, to, bytes });
        assert_eq!(record.kind, EventKind::Send);
        let content = message.map(|name| MessageContent::Client(Some(name.to_owned())));
        assert_eq!(record.message, content);
        for fate in [
            MessageFate::Lost,
            MessageFate::Waits,
            MessageFate::Late,
            MessageFate::Again,
            MessageFate::Damaged,
            MessageFate::Overtaken,
            MessageFate::Told,
        ] {
            let cause = "network.loss";
            let event = Event::Befell {
                sent: 0,
                fate,
                why: cause,
                from,
                to,
                bytes,
            };
            let (line, record) = logged(&event);
            assert_eq!(record.kind, EventKind::MessageFault(fate));
            assert!(line.text.ends_with(" by random packet loss (network.loss)"));
        }
    }
}

#[test]
fn fault_lines_carry_their_name_and_stage() {
    use FaultStage::{Armed, Begins, Ends, Expired, Injected};
    let fault = FaultIdentity::new("pause", FaultNumber(1), [NODE]);
    for stage in [Begins, Ends, Injected, Armed, Expired] {
        let detail = format_args!("pause r1");
        let (_, record) = logged(&Event::Fault {
            stage,
            fault: &fault,
            detail,
        });
        assert_eq!(record.kind, EventKind::Fault(stage, fault.clone().into()));
    }
}

#[test]
fn replica_lines_are_classified() {
    let (node, slot, ballot, value) = (NODE, 4, (1, 0), 7);
    let accepted = voted(slot, ballot, value);
    let (committed, led) = (Fact::Chosen { slot, value }, Fact::Led(ballot));
    let fact = |fact| Event::Fact { node, fact };
    let disk_error = Event::DiskFailed {
        node,
        what: "write",
        error: DiskError::Io,
    };
    let file = synod_builtin::paxos::reader::media::test_files::name("log-00000001");
    let (sectors, names, text) = (&[][..], &[][..], "hello");
    let (synced, names_synced) = (
        Event::Synced {
            node,
            file,
            sectors,
        },
        Event::NamesSynced { node, names },
    );
    let effect = |kind| Event::Effect {
        node,
        kind,
        harm: Some(format_args!("harm")),
    };
    for (event, kind) in [
        (fact(&accepted), EventKind::Accept),
        (fact(&committed), EventKind::Commit(Some(7))),
        (fact(&led), EventKind::Election),
        (disk_error, EventKind::DiskError),
        (synced, EventKind::FileSync),
        (names_synced, EventKind::DirectorySync),
        (Event::Noted { node, text }, EventKind::Other),
        (Event::Ready(node), EventKind::Ready),
        (effect("any-fault"), EventKind::Damage),
        (effect("operator"), EventKind::Other),
    ] {
        assert_eq!(logged(&event).1.kind, kind);
    }
    let (_, record) = logged_after(&Event::FileAffected(file), &effect("bit-rot"));
    assert_eq!(record.files, ["log-00000001"]);
}

#[test]
fn messages_need_a_higher_verbosity_than_instrumentation_events() {
    let mut log = EventLogRecorder::new(None);
    let stamp = Stamp {
        time: Instant(1_500_000),
        number: 7,
    };
    let fact = voted(3, (2, 0), 0xabcd_ef01_0000_0000);
    let (from, to) = (Endpoint::Node(Node(0)), Endpoint::Client(Client(1)));
    for event in [
        Event::Fact {
            node: Node(1),
            fact: &fact,
        },
        Event::Sent {
            from,
            to,
            bytes: b"xyz",
        },
    ] {
        assert_eq!(log.on(stamp, &event), ControlFlow::Continue(()));
    }
    let actual: Vec<(LogDepth, String)> = log
        .finish()
        .0
        .iter()
        .map(|line| (line.depth, line.to_string()))
        .collect();
    let lines = [
        (
            LogDepth::Story,
            "0.001500 #7 r2 accepts slot 3 at ballot 2.r1: value abcdef01",
        ),
        (LogDepth::Wire, "0.001500 #7 r1 sends to c2: 3 bytes"),
    ];
    assert_eq!(actual, lines.map(|(depth, text)| (depth, text.to_owned())));
}

#[test]
fn leadership_is_inferred_from_messages_without_instrumentation() {
    let mut log = EventLogRecorder::new(Some(&PrimaryCopy));
    let heartbeat = [&b"H"[..], &3_u64.to_le_bytes()].concat();
    let [from, to] = [1, 0].map(|node| Endpoint::Node(Node(node)));
    for number in 7..9 {
        let stamp = Stamp {
            time: Instant(0),
            number,
        };
        let bytes = &heartbeat;
        let _ = log.on(stamp, &Event::Sent { from, to, bytes });
    }
    let (lines, replicas) = log.finish();
    let leads = lines.iter().filter(|line| line.depth == LogDepth::Story);
    let leads: Vec<String> = leads.map(|line| line.to_string()).collect();
    assert_eq!(leads, ["0.000000 #7 r2 becomes leader at ballot 3.r2"]);
    assert!(
        replicas[1].contains("last seen as leader at ballot 3.r2"),
        "{replicas:?}"
    );
}

/// Returns a log that starts with an accept, whose value is applied after `others` further lines.
fn log_with_late_apply(others: usize) -> EventLog {
    let mut log = EventLogRecorder::new(Some(&Synod));
    let (stamp, node) = (Stamp::default(), NODE);
    let _ = log.on(stamp, &invoked(&put()));
    let (accept, execution) = (
        voted(3, (2, 0), 11),
        crate::testing::executed((3, 0), (1, 0)),
    );
    let apply = crate::testing::applied(3, 11, 0);
    let filler = std::iter::repeat_n(&Fact::FellBack, others);
    for fact in [&accept]
        .into_iter()
        .chain(filler)
        .chain([&execution, &apply])
    {
        let _ = log.on(stamp, &Event::Fact { node, fact });
    }
    log.finish().0
}

#[test]
fn value_is_named_however_late_it_is_applied() {
    for others in [0, 2 * BLOCK_LINES - 4, 2 * BLOCK_LINES - 3, 5 * BLOCK_LINES] {
        let log = log_with_late_apply(others);
        assert_eq!(log.len(), others + 4);
        let (line, record) = log.entries().nth(1).expect("the accept has a line");
        assert!(line.text.ends_with(": c1's put(x, p0.1)"), "{line}");
        assert_eq!(record.values, ["p0.1"]);
    }
}

#[test]
fn file_of_a_long_log_has_its_end_and_says_what_it_lacks() {
    let log = log_with_late_apply(2_996);
    let (whole, omission) = end_of(&log, 1 << 30, &json_line);
    assert_eq!((whole.lines().count(), omission), (3_000, None));
    let (text, omission) = end_of(&log, 3_000, &json_line);
    let (first, rest) = text.split_once('\n').expect("there are lines");
    assert!(text.len() <= 3_000 && rest.len() > 2_000 && whole.ends_with(rest));
    let first: Line = serde_json::from_str(first).expect("it has the form of any line");
    let count = format!(
        "the {} lines ",
        grouped(3_000 - rest.lines().count() as u64)
    );
    assert!(first.text.starts_with(&count), "{first}");
    assert_eq!(omission, Some(first.text));
}

#[test]
fn text_of_a_line_has_no_control_character() {
    let (node, text) = (NODE, "\x1b[2J\r");
    let line = text_line(&logged(&Event::Noted { node, text }).0, LogDepth::Wire);
    assert!(
        line.contains(r"\u001b[2J") && !line.contains(['\x1b', '\r']),
        "{line:?}"
    );
}
