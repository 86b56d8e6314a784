//! A typed view of an event log line, for programs that select lines.
//!
//! [`Line`] and its tags are a released format and cannot gain fields. This module derives a
//! [`LineKind`] from the tags, and decodes from the text only the details that the tags lack. It is
//! the one place that may depend on the wording of [`EventLogRecorder`](crate::trace::event_log::EventLogRecorder).

use crate::trace::event::MessageFate;
use crate::trace::event_log::Line;
use crate::trace::pretty::Pretty;
use crate::trace::tags::NOTE;

/// The type of event that a [`Line`] describes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum LineKind<'a> {
    /// A client invoked an operation.
    Invocation {
        /// The process in the history.
        process: u32,
    },
    /// An operation completed, timed out, or received a late or second reply.
    Completion {
        /// The process in the history.
        process: u32,
    },
    /// A fault of the plan changed its stage.
    Fault {
        /// The fault's name, such as `pause`.
        name: &'a str,
        /// The stage; see [`Event::Fault`](crate::trace::event::Event::Fault).
        stage: &'a str,
    },
    /// A message was sent or delivered.
    Message,
    /// A fault affected a message.
    MessageFault {
        /// The effect on the message.
        fate: MessageFate,
        /// The cause, as named in the fault counters.
        cause: &'a str,
        /// The first word of the message's description: its type, or a client's operation. `None`
        /// if the message could not be decoded.
        message: Option<&'a str>,
    },
    /// A replica accepted a value.
    Accept,
    /// A replica committed a slot, or all slots up to it.
    Commit,
    /// A replica became leader or stepped down.
    LeaderChange,
    /// A disk operation failed.
    DiskError,
    /// Sectors of a file became durable.
    FileSync,
    /// The directory became durable.
    DirectorySync,
    /// A replica's own log output.
    Note,
    /// Any other event.
    Other,
}

const FATES: [MessageFate; 7] = [
    MessageFate::Lost,
    MessageFate::Waits,
    MessageFate::Late,
    MessageFate::Again,
    MessageFate::Damaged,
    MessageFate::Overtaken,
    MessageFate::Told,
];

impl Line {
    /// Returns the type of event that the line describes.
    #[must_use]
    pub fn kind(&self) -> LineKind<'_> {
        // The number of nodes comes first, because an engine may give its messages any type name.
        let kind = match (&self.about.nodes[..], self.about.kind.as_deref()) {
            ([_, _], cause) => cause
                .and_then(|cause| self.message_fault(cause))
                .or(Some(LineKind::Message)),
            ([], Some(stage)) => {
                let name = self.text.split(' ').next();
                name.map(|name| LineKind::Fault { name, stage })
            }
            ([client], None) => self.completion(client),
            (_, Some("asks")) => self.invocation(),
            (_, Some("votes")) => Some(LineKind::Accept),
            (_, Some("learns")) => Some(LineKind::Commit),
            (_, Some("leads" | "steps-down")) => Some(LineKind::LeaderChange),
            (_, Some("disk-error")) => Some(LineKind::DiskError),
            (_, Some("sync")) => Some(LineKind::FileSync),
            (_, Some("sync-directory")) => Some(LineKind::DirectorySync),
            (_, Some(NOTE)) => Some(LineKind::Note),
            _ => None,
        };
        kind.unwrap_or(LineKind::Other)
    }

    /// Returns whether the text contains `word` as a whole word, such as the written value `p2.117`
    /// or the log position `32.0`.
    #[must_use]
    pub fn mentions(&self, word: &str) -> bool {
        let mut words = self.text.split([' ', ';', ',', ':', '(', ')']);
        words.any(|candidate| candidate == word)
    }

    fn invocation(&self) -> Option<LineKind<'_>> {
        let (_, rest) = self.text.rsplit_once(" as process ")?;
        let process = rest.split(' ').next()?.parse().ok()?;
        Some(LineKind::Invocation { process })
    }

    fn completion(&self, client: &str) -> Option<LineKind<'_>> {
        let rest = self.text.strip_prefix(client)?.strip_prefix(" (process ")?;
        let process = rest.split_once(')')?.0.parse().ok()?;
        Some(LineKind::Completion { process })
    }

    fn message_fault<'a>(&'a self, cause: &'a str) -> Option<LineKind<'a>> {
        let (_route, rest) = self.text.split_once(": ")?;
        let rest = rest.strip_suffix(cause)?.strip_suffix(": ")?;
        let has_fate = |fate: &MessageFate| rest.ends_with(&format!(" {}", Pretty(*fate)));
        let fate = FATES.into_iter().find(has_fate)?;
        // An undecodable message is described as `N bytes`.
        let first_word = rest.split([' ', '(']).next();
        Some(LineKind::MessageFault {
            fate,
            cause,
            message: first_word.filter(|word| word.parse::<usize>().is_err()),
        })
    }
}

#[cfg(test)]
mod tests {
    use synod_adapter::fact::Fact;
    use synod_adapter::ids::{Client, Endpoint, Node};
    use synod_adapter::process::{Session, Subject};
    use synod_builtin::paxos::Synod;
    use synod_linearizability::history::operation::{Action, Call, Return};
    use synod_port::files::DiskError;

    use super::*;
    use crate::trace::event::{Event, Outcome, Stamp};
    use crate::trace::event_log::EventLogRecorder;
    use crate::trace::observer::Observer;

    const CLIENT: Client = Client(0);
    const NODE: Node = Node(0);

    fn put() -> Call {
        Call {
            key: b"x"[..].into(),
            action: Action::Put(b"p0.1"[..].into()),
        }
    }

    /// Returns the line of `event` in a log in which process 7 has invoked [`put`].
    fn line_of(event: &Event<'_>) -> Line {
        let mut log = EventLogRecorder::new(Some(&Synod));
        let _ = log.on(Stamp::default(), &invoked(&put()));
        let _ = log.on(Stamp::default(), event);
        log.into_lines().0.pop().expect("every event has a line")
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
        let line = line_of(&invoked(&call));
        assert_eq!(
            line.text,
            "c1 invokes put(x, p0.1) as process 7 (request 0 of session 1)"
        );
        assert_eq!(line.kind(), LineKind::Invocation { process });
        assert!(line.mentions("p0.1") && !line.mentions("0.1"));

        let returned = |outcome| Event::Returned {
            process,
            client,
            outcome,
        };
        let outcome = &Outcome::Ok {
            result: Return::Done,
            place: None,
        };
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
            outcome: &Outcome::Ok {
                result: Return::Value(None),
                place: None,
            },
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
            let line = line_of(&event);
            assert_eq!(line.text, format!("c1 (process 7): {text}"));
            assert_eq!(line.kind(), LineKind::Completion { process });
        }
    }

    #[test]
    fn message_faults_carry_their_fate_cause_and_message_type() {
        let (from, to) = (Endpoint::Client(CLIENT), Endpoint::Node(NODE));
        let request = Synod.dialect().request(Session(1), 0, 0, &put());
        for (bytes, message) in [(&request[..], Some("put")), (b"xyz", None)] {
            assert_eq!(
                line_of(&Event::Sent { from, to, bytes }).kind(),
                LineKind::Message
            );
            for fate in FATES {
                let cause = "network.loss";
                let event = Event::Befell {
                    fate,
                    why: cause,
                    from,
                    to,
                    bytes,
                };
                let expected = LineKind::MessageFault {
                    fate,
                    cause,
                    message,
                };
                assert_eq!(line_of(&event).kind(), expected);
            }
        }
    }

    #[test]
    fn fault_lines_carry_their_name_and_stage() {
        for stage in ["begins", "ends", "happens", "waits", "never came"] {
            let line = line_of(&Event::Fault {
                kind: stage,
                detail: format_args!("pause {NODE}"),
            });
            let name = "pause";
            assert_eq!(line.kind(), LineKind::Fault { name, stage });
        }
    }

    #[test]
    fn replica_lines_are_classified() {
        let (node, slot, ballot, value) = (NODE, 4, (1, 0), 7);
        let accepted = Fact::Voted {
            slot,
            ballot,
            value,
        };
        let (committed, led) = (Fact::Chosen { slot, value }, Fact::Led(ballot));
        let fact = |fact| Event::Fact { node, fact };
        let disk_error = Event::DiskFailed {
            node,
            what: "write",
            error: DiskError::Io,
        };
        let synced = Event::Synced {
            node,
            file: synod_builtin::paxos::reader::media::test_files::name("log-00000001"),
            sectors: &[],
        };
        for (event, kind) in [
            (fact(&accepted), LineKind::Accept),
            (fact(&committed), LineKind::Commit),
            (fact(&led), LineKind::LeaderChange),
            (disk_error, LineKind::DiskError),
            (synced, LineKind::FileSync),
            (
                Event::NamesSynced { node, names: &[] },
                LineKind::DirectorySync,
            ),
            (
                Event::Noted {
                    node,
                    text: "hello",
                },
                LineKind::Note,
            ),
            (Event::Ready(node), LineKind::Other),
        ] {
            assert_eq!(line_of(&event).kind(), kind);
        }
    }
}
