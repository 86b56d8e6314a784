//! What people call requests, values and messages: by the operations that are in them.

use std::collections::BTreeMap;

use synod_adapter::fact::{Fact, value_hash};
use synod_adapter::ids::{Client, Endpoint, Node};
use synod_adapter::process::{Answer, Claim, Description, Facts, Refusal, Session, Subject};
use synod_linearizability::history::operation::{Action, Call, FILLER, Return, Text};

use crate::trace::event::{Event, Outcome};
use crate::trace::shown::Shown;

/// A value longer than this is shown by its beginning.
const SHOWN_MAX: usize = 24;
/// Of more votes or operations than this the rest is counted.
const LISTED_MAX: usize = 4;

/// A request: by its session, or where there are none by its client; and its number there.
type Request = (Result<u64, Client>, u64);

/// Knows who asked for what.
#[derive(Clone)]
pub struct Names {
    subject: Option<&'static dyn Subject>,
    /// It tells what it executes, too.
    hears_all: bool,
    /// The operation behind each request, and whose it is.
    operations: BTreeMap<Request, (Client, String)>,
    /// What each replica has executed since it last applied a slot.
    executed: BTreeMap<Node, Vec<String>>,
    /// The operations in each value that somebody applied, by the value's hash.
    values: BTreeMap<u64, String>,
}

impl Names {
    /// Nothing is known yet. Without a subject messages are so many bytes.
    #[must_use]
    pub fn new(subject: Option<&'static dyn Subject>) -> Self {
        Self {
            subject,
            hears_all: subject.is_none_or(|subject| subject.tells_facts() == Facts::All),
            operations: BTreeMap::new(),
            executed: BTreeMap::new(),
            values: BTreeMap::from([(value_hash(b""), "no operation".to_owned())]),
        }
    }

    /// Something happened.
    pub fn on(&mut self, event: &Event<'_>) {
        match event {
            Event::Invoked {
                client,
                request,
                call,
                ..
            } => {
                let of = (*client, asked(call));
                self.operations.insert(key(*client, *request), of);
            }
            Event::Fact { node, fact } => match fact {
                Fact::Executed {
                    session, sequence, ..
                } => {
                    let name = self.whose(*session, *sequence);
                    self.executed.entry(*node).or_default().push(name);
                }
                Fact::Applied { value, .. } if self.hears_all => {
                    // Sessions are opened, and repeats passed over, without executing anything.
                    let executed = self.executed.remove(node);
                    self.values.entry(*value).or_insert_with(|| {
                        executed.map_or_else(
                            || "no new operation".to_owned(),
                            |executed| listed(&executed, " and "),
                        )
                    });
                }
                _ => {}
            },
            Event::Boot { node, .. } => {
                self.executed.remove(node);
            }
            _ => {}
        }
    }

    /// The operations in a value, once somebody has applied it.
    #[must_use]
    pub fn value(&self, hash: u64) -> Option<&str> {
        self.values.get(&hash).map(String::as_str)
    }

    /// The operation behind a client's request.
    #[must_use]
    pub fn request(&self, client: Client, request: (u64, u64)) -> String {
        let known = self.operations.get(&key(client, request));
        known.map_or_else(|| numbered(request), |(_, operation)| operation.clone())
    }

    /// The operation behind a session's request, and whose it is.
    #[must_use]
    pub fn whose(&self, session: u64, sequence: u64) -> String {
        match self.operations.get(&(Ok(session), sequence)) {
            Some((client, operation)) => format!("{client}'s {operation}"),
            None => numbered((session, sequence)),
        }
    }

    /// What a message says.
    #[must_use]
    pub fn message(&self, from: Endpoint, to: Endpoint, bytes: &[u8]) -> String {
        let said = self.subject.and_then(|subject| match (from, to) {
            (Endpoint::Client(client), _) => {
                let (Session(session), sequence) = subject.dialect().asked(bytes)?;
                Some(self.request(client, (session, sequence)))
            }
            (_, Endpoint::Client(client)) => {
                Some(self.answer(client, &subject.dialect().reply(bytes)?))
            }
            _ => Some(described(&subject.reader()?.describe(bytes)?)),
        });
        said.unwrap_or_else(|| format!("{} bytes", bytes.len()))
    }

    fn answer(&self, client: Client, answer: &Answer) -> String {
        match answer {
            Answer::Registered { session, .. } => format!("session {}", session.0),
            Answer::Done {
                session,
                sequence,
                result,
                ..
            } => format!(
                "{}: {}",
                self.request(client, (session.0, *sequence)),
                returned(result)
            ),
            Answer::Refused {
                session,
                sequence,
                refusal,
            } => {
                let why = match refusal {
                    Refusal::Retry(Some(node)) => format!("ask {node}"),
                    Refusal::Retry(None) => "try again".to_owned(),
                    Refusal::Never => "never".to_owned(),
                    Refusal::SessionGone => "the session is gone".to_owned(),
                };
                match self.operations.get(&key(client, (session.0, *sequence))) {
                    Some((_, operation)) => format!("{operation}: {why}"),
                    None => why,
                }
            }
        }
    }
}

fn numbered((session, sequence): (u64, u64)) -> String {
    format!("request {sequence} of session {session}")
}

fn key(client: Client, (session, sequence): (u64, u64)) -> Request {
    let whose = if session == 0 {
        Err(client)
    } else {
        Ok(session)
    };
    (whose, sequence)
}

fn described(it: &Description) -> String {
    let mut text = it.kind.to_owned();
    if let Some(ballot) = it.ballot {
        text.push_str(&format!(" {}", Shown(ballot)));
    }
    match (&it.claim, it.slot) {
        (Claim::Votes(_, slots), _) => text.push_str(&format!(" slots {slots:?}")),
        (Claim::Promise(promise), slot) => {
            let from = slot.unwrap_or(promise.from);
            let reports = promise.reports.iter().map(|report| {
                let slot = report.slot;
                if report.chosen {
                    format!("{slot} chosen")
                } else {
                    format!("{slot} at {}", Shown(report.ballot))
                }
            });
            let votes = match &reports.collect::<Vec<_>>()[..] {
                [] => "no votes".to_owned(),
                reports => format!("votes {}", listed(reports, ", ")),
            };
            text.push_str(&format!(" from slot {from}, {votes}"));
        }
        (Claim::Proposal { slot, value, .. }, _) => {
            text.push_str(&format!(" slot {slot} with {}", Shown(*value)));
        }
        (_, Some(slot)) => text.push_str(&format!(" slot {slot}")),
        (_, None) => {}
    }
    text
}

fn listed(all: &[String], between: &str) -> String {
    let shown = all[..all.len().min(LISTED_MAX)].join(between);
    match all.len().saturating_sub(LISTED_MAX) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

fn lossy(bytes: &Text) -> String {
    if bytes.len() <= SHOWN_MAX {
        return String::from_utf8_lossy(bytes).into_owned();
    }
    let shown = String::from_utf8_lossy(&bytes[..SHOWN_MAX]);
    // What a value is filled up with says nothing.
    let shown = shown.trim_end_matches(char::from(FILLER));
    format!("{shown}.. ({} bytes)", bytes.len())
}

/// An operation in words.
pub(super) fn asked(call: &Call) -> String {
    let key = lossy(&call.key);
    match &call.action {
        Action::Get => format!("get {key}"),
        Action::Put(new) => format!("put {key} {}", lossy(new)),
        Action::Append(tag) => format!("append {key} {}", lossy(tag)),
        Action::Cas { expected, new } => format!(
            "cas {key} {} {}",
            expected.as_ref().map_or_else(|| "absent".to_owned(), lossy),
            lossy(new)
        ),
        Action::Delete => format!("delete {key}"),
    }
}

/// How an operation ended, in words.
pub(super) fn heard(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Ok { result, .. } => returned(result),
        Outcome::Fail => "refused".to_owned(),
        Outcome::Unknown => "nothing, for ever".to_owned(),
    }
}

fn returned(result: &Return) -> String {
    let value =
        |value: &Option<Text>, none: &str| value.as_ref().map_or_else(|| none.to_owned(), lossy);
    match result {
        Return::Done => "done".to_owned(),
        Return::Value(found) => value(found, "absent"),
        Return::Mismatch(found) => format!("found {}", value(found, "nothing")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_builtin::paxos::Synod;

    #[test]
    fn requests_and_values_are_called_by_their_operations() {
        let mut names = Names::new(Some(&Synod));
        let call = Call {
            key: b"k1"[..].into(),
            action: Action::Put(b"p0.1"[..].into()),
        };
        let (client, session, sequence) = (Client(1), 65_536, 7);
        names.on(&Event::Invoked {
            process: 1,
            client,
            request: (session, sequence),
            call: &call,
        });
        let request = Synod
            .dialect()
            .request(Session(session), sequence, 0, &call);
        let said = |bytes: &[u8]| {
            let replica = Endpoint::Node(Node(0));
            names.message(Endpoint::Client(client), replica, bytes)
        };
        assert_eq!(said(&request), "put k1 p0.1");
        assert_eq!(said(b"damaged"), "7 bytes");

        let executed = Fact::Executed {
            slot: 3,
            index: 0,
            session,
            sequence,
        };
        let applied = |value| Fact::Applied {
            slot: 3,
            value,
            state: 0,
        };
        for fact in [&executed, &applied(11), &applied(12)] {
            let node = Node(2);
            names.on(&Event::Fact { node, fact });
        }
        assert_eq!(names.value(11), Some("c2's put k1 p0.1"));
        assert_eq!(names.value(12), Some("no new operation"));
    }
}
