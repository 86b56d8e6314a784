//! Describes requests, log values and messages by the client operations that they contain.

use std::collections::BTreeMap;

use synod_adapter::fact::{Fact, value_hash};
use synod_adapter::ids::{Client, Endpoint, Node};
use synod_adapter::membership::Configuration;
use synod_adapter::process::{
    Claim, ClientReply, FactLevel, MessageInfo, Refusal, Session, Subject,
};
use synod_adapter::workload::{DynWorkload, OpaqueCall, Operation};
use synod_linearizability::history::operation::{Action, Call, FILLER, Return, Text};
use synod_reports::aliases::MESSAGES;

use crate::cow_vec::CowMap;
use crate::trace::event::{Event, Outcome};
use crate::trace::event_record::{EventRecord, MessageContent, value_label};
use crate::trace::history_recorder::bytes_of;
use crate::trace::pretty::{Pretty, unnamed_value};

/// The number of bytes after which a key or value is truncated.
const SHOWN_MAX: usize = 24;
/// The number of list entries after which the rest is only counted.
const LISTED_MAX: usize = 4;

/// Identifies a request: its session, or its client if there are no sessions, and its sequence
/// number.
type Request = (Result<u64, Client>, u64);

/// An index of the operations in requests and log values, built from a run's events.
#[derive(Clone)]
pub struct OperationNames {
    subject: Option<&'static dyn Subject>,
    /// Whether the system under test reports executed requests, without which values cannot be
    /// named.
    reports_executions: bool,
    /// The client and the operation of each request.
    operations: CowMap<Request, (Client, Call)>,
    /// The requests that each replica has executed since it last applied a slot.
    executed: BTreeMap<Node, Vec<(u64, u64)>>,
    /// The description and the workload values of each applied log value, by its hash.
    values: CowMap<u64, (String, Vec<String>)>,
    /// The hash of the value that was applied in each slot.
    applied: CowMap<u64, u64>,
}

impl OperationNames {
    /// Creates an empty index. Without a `subject`, messages are described only by their length.
    pub fn new(subject: Option<&'static dyn Subject>) -> Self {
        Self {
            subject,
            reports_executions: subject
                .is_none_or(|subject| subject.tells_facts() == FactLevel::All),
            operations: CowMap::new(),
            executed: BTreeMap::new(),
            applied: CowMap::new(),
            values: CowMap::from_iter([(value_hash(b""), ("no-op".to_owned(), Vec::new()))]),
        }
    }

    /// Updates the index with an event.
    pub fn on(&mut self, event: &Event<'_>) {
        match event {
            Event::Invoked {
                client,
                request,
                call,
                ..
            } => {
                let operation = (*client, (*call).clone());
                self.operations
                    .insert_cow(request_key(*client, *request), operation);
            }
            Event::Fact { node, fact } => match fact {
                Fact::Executed {
                    session, sequence, ..
                } => {
                    let executed = self.executed.entry(*node).or_default();
                    executed.push((*session, *sequence));
                }
                Fact::Applied { slot, value, .. } if self.reports_executions => {
                    self.applied.insert_cow(*slot, *value);
                    let executed = self.executed.remove(node).unwrap_or_default();
                    if self.values.get(value).is_none() {
                        let batch = self.describe_batch(*value, &executed);
                        self.values.insert_cow(*value, batch);
                    }
                }
                _ => {}
            },
            Event::Boot { node, .. } => {
                self.executed.remove(node);
            }
            _ => {}
        }
    }

    /// Describes the log value `hash`, whose slot executed `requests`, and lists the workload values
    /// in that description.
    fn describe_batch(&self, hash: u64, requests: &[(u64, u64)]) -> (String, Vec<String>) {
        // A slot that only opens sessions or repeats requests executes nothing.
        if requests.is_empty() {
            return (
                format!("no new operation (hash {})", Pretty(hash)),
                Vec::new(),
            );
        }
        let name = |&(session, sequence): &_| self.client_request(session, sequence);
        let names: Vec<String> = requests.iter().map(name).collect();
        let listed = requests.iter().take(LISTED_MAX);
        let listed = listed.filter_map(|&(session, at)| self.operations.get(&(Ok(session), at)));
        let values = listed.flat_map(|(_, call)| value_labels(call)).collect();
        (join_truncated(&names, " and "), values)
    }

    /// Names the value in `slot` as the command that installs `configuration`.
    pub fn on_configuration(&mut self, slot: u64, configuration: &Configuration) {
        if let Some(value) = self.applied.get(&slot) {
            let Configuration { epoch, version, .. } = configuration;
            let name = format!("the change to epoch {epoch} at version {version}");
            self.values.insert_cow(*value, (name, Vec::new()));
        }
    }

    /// Returns the operations in the value with this hash, once a replica has applied it.
    pub fn value(&self, hash: u64) -> Option<&str> {
        self.values.get(&hash).map(|(name, _)| &name[..])
    }

    /// Returns the labels of the workload values in [`Self::value`].
    pub(super) fn value_labels(&self, hash: u64) -> &[String] {
        self.values.get(&hash).map_or(&[], |(_, labels)| labels)
    }

    /// Returns the operation in a client's request.
    pub(super) fn call(&self, client: Client, request: (u64, u64)) -> Option<&Call> {
        let known = self.operations.get(&request_key(client, request));
        known.map(|(_, call)| call)
    }

    /// Describes the operation in a client's request, such as `put(k1, v)`.
    pub fn request(&self, client: Client, request: (u64, u64)) -> String {
        let call = self.call(client, request);
        call.map_or_else(|| describe_by_number(request), |it| self.describe(it))
    }

    /// Describes the operation in a session's request with its client, such as `c1's put(k1, v)`.
    pub fn client_request(&self, session: u64, sequence: u64) -> String {
        match self.operations.get(&(Ok(session), sequence)) {
            Some((client, call)) => format!("{client}'s {}", self.describe(call)),
            None => describe_by_number((session, sequence)),
        }
    }

    /// Returns the run's workload and the operation in `call`, if that is a user's own.
    fn own<'c>(&self, call: &'c Call) -> Option<(&'static dyn DynWorkload, Operation<'c>)> {
        Some((self.subject?.workload()?, OpaqueCall::of(call)?.operation()))
    }

    /// Describes an operation, such as `put(k1, v)`.
    pub(super) fn describe(&self, call: &Call) -> String {
        match self.own(call) {
            Some((workload, operation)) => format!("`{}`", workload.show(operation)),
            None => describe_call(call),
        }
    }

    fn describe_result(&self, call: Option<&Call>, result: &Return) -> String {
        match call.and_then(|call| self.own(call)) {
            Some((workload, it)) => format!("`{}`", workload.show_result(it, &bytes_of(result))),
            None => describe_result(result),
        }
    }

    /// Describes the outcome of `call`, which `operation` names.
    pub(super) fn completion(
        &self,
        operation: &str,
        call: Option<&Call>,
        outcome: &Outcome,
    ) -> String {
        match outcome {
            Outcome::Ok { result, .. } => {
                format!("{operation} returns {}", self.describe_result(call, result))
            }
            Outcome::Fail => format!("{operation} fails without effect"),
            Outcome::Unknown => "timed out, outcome unknown".to_owned(),
        }
    }

    /// Describes an encoded message. A message that cannot be decoded is described by its length.
    /// Stores its content and request in `record`.
    pub(super) fn decode(
        &self,
        from: Endpoint,
        to: Endpoint,
        bytes: &[u8],
        record: &mut EventRecord,
    ) -> String {
        let decoded = self.subject.and_then(|subject| match (from, to) {
            (Endpoint::Client(client), _) => {
                let (Session(session), sequence) = subject.dialect().asked(bytes)?;
                Some(self.decode_request(client, (session, sequence), record))
            }
            (_, Endpoint::Client(client)) => {
                Some(self.decode_reply(client, &subject.dialect().reply(bytes)?, record))
            }
            _ => {
                let reader = subject.reader()?;
                let message = reader.describe(bytes)?;
                let content = reader.content(bytes).map(|text| format!(" {text}"));
                let text = describe_message(&message) + &content.unwrap_or_default();
                record.message = Some(match message.claim {
                    Claim::Promise(_) => MessageContent::Promise,
                    Claim::Votes(_, slots) => MessageContent::Accepted(slots),
                    _ => MessageContent::Peer(message.kind.to_owned()),
                });
                Some(text)
            }
        });
        decoded.unwrap_or_else(|| format!("{} bytes", bytes.len()))
    }

    fn decode_request(
        &self,
        client: Client,
        request: (u64, u64),
        record: &mut EventRecord,
    ) -> String {
        record.request = Some(request);
        record.message = Some(MessageContent::Client(
            self.call(client, request).map(action_name),
        ));
        self.request(client, request)
    }

    fn decode_reply(
        &self,
        client: Client,
        reply: &ClientReply,
        record: &mut EventRecord,
    ) -> String {
        match *reply {
            ClientReply::Registered { session, .. } => {
                record.message = Some(MessageContent::Client(None));
                format!("session {} is open", session.0)
            }
            ClientReply::Done {
                session,
                sequence,
                ref result,
                ..
            } => {
                let request = self.decode_request(client, (session.0, sequence), record);
                let call = self.call(client, (session.0, sequence));
                format!("{request} returns {}", self.describe_result(call, result))
            }
            ClientReply::Refused {
                session,
                sequence,
                refusal,
            } => {
                let reason = match refusal {
                    Refusal::Retry(Some(node)) => format!("redirect to {node}"),
                    Refusal::Retry(None) => "retry later".to_owned(),
                    Refusal::Never => "permanent failure".to_owned(),
                    Refusal::SessionGone => "session expired".to_owned(),
                };
                let call = self.call(client, (session.0, sequence));
                record.request = Some((session.0, sequence));
                record.message = Some(MessageContent::Rejection(call.map(action_name)));
                let request = call.map_or_else(|| "request".to_owned(), |it| self.describe(it));
                format!("{request} is rejected ({reason})")
            }
        }
    }

    /// Returns the label of a client's request or of a reply, with its operation if that is a built-in one.
    pub(super) fn arrow_label(&self, from: Endpoint, to: Endpoint, bytes: &[u8]) -> &'static str {
        let mut record = EventRecord::default();
        self.decode(from, to, bytes, &mut record);
        let operation = match record.message {
            Some(MessageContent::Client(Some(name))) => {
                Action::KINDS.into_iter().find(|kind| *kind == name)
            }
            _ => None,
        };
        match (operation, from) {
            // Engines use `append` for a message between replicas.
            (Some("append"), _) => "append-to-key",
            (Some(name), _) => name,
            (None, Endpoint::Client(_)) => "request",
            (None, Endpoint::Node(_)) => "reply",
        }
    }
}

fn action_name(call: &Call) -> String {
    let own = OpaqueCall::of(call).map(|it| it.operation().kind.name());
    own.unwrap_or(Action::KINDS[call.action.kind()]).to_owned()
}

/// Returns the labels of the workload values in `call`. The value that it writes comes last.
pub(super) fn value_labels(call: &Call) -> Vec<String> {
    let values = match &call.action {
        _ if OpaqueCall::of(call).is_some() => [None, None],
        Action::Get | Action::Delete => [None, None],
        Action::Put(new) | Action::Append(new) => [None, Some(new)],
        Action::Cas { expected, new } => [expected.as_ref(), Some(new)],
    };
    let label = |value: &Text| Some(value_label(str::from_utf8(value).ok()?)?.to_owned());
    values.into_iter().flatten().filter_map(label).collect()
}

fn describe_by_number((session, sequence): (u64, u64)) -> String {
    format!("request {sequence} of session {session}")
}

fn request_key(client: Client, (session, sequence): (u64, u64)) -> Request {
    let owner = if session == 0 {
        Err(client)
    } else {
        Ok(session)
    };
    (owner, sequence)
}

/// Formats a message between replicas as `kind(details)`.
fn describe_message(message: &MessageInfo) -> String {
    let ballot = message
        .ballot
        .map(|ballot| format!("ballot {}", Pretty(ballot)));
    let body = match (&message.claim, message.slot) {
        (Claim::Votes(_, slots), _) => Some(format!("slots {slots:?}")),
        (Claim::Promise(promise), slot) => {
            let from = slot.unwrap_or(promise.from);
            let reports = promise.reports.iter().map(|report| {
                let slot = report.slot;
                if report.chosen {
                    format!("slot {slot} chosen")
                } else {
                    format!("slot {slot} accepted at {}", Pretty(report.ballot))
                }
            });
            let reports = match &reports.collect::<Vec<_>>()[..] {
                [] => "no accepts".to_owned(),
                reports => join_truncated(reports, ", "),
            };
            Some(format!("from slot {from}, reporting {reports}"))
        }
        (Claim::Proposal { slot, value, .. }, _) => {
            Some(format!("slot {slot}, {}", unnamed_value(*value)))
        }
        (_, slot) => slot.map(|slot| format!("slot {slot}")),
    };
    let details: Vec<String> = ballot.into_iter().chain(body).collect();
    let kind = MESSAGES.shown(message.kind);
    if details.is_empty() {
        return kind.to_owned();
    }
    format!("{kind}({})", details.join(", "))
}

fn join_truncated(all: &[String], separator: &str) -> String {
    let shown = all[..all.len().min(LISTED_MAX)].join(separator);
    match all.len().saturating_sub(LISTED_MAX) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

fn display_bytes(bytes: &Text) -> String {
    if bytes.len() <= SHOWN_MAX {
        return String::from_utf8_lossy(bytes).into_owned();
    }
    let shown = String::from_utf8_lossy(&bytes[..SHOWN_MAX]);
    // Drop the padding that the workload adds to reach a value size.
    let shown = shown.trim_end_matches(char::from(FILLER));
    format!("{shown}.. ({} bytes)", bytes.len())
}

fn display_value(value: Option<&Text>) -> String {
    value.map_or_else(|| "absent".to_owned(), display_bytes)
}

/// Formats an operation as a call, such as `put(k1, v)`.
fn describe_call(call: &Call) -> String {
    let key = display_bytes(&call.key);
    match &call.action {
        Action::Get => format!("get({key})"),
        Action::Put(new) => format!("put({key}, {})", display_bytes(new)),
        Action::Append(tag) => format!("append({key}, {})", display_bytes(tag)),
        Action::Cas { expected, new } => {
            let (expected, new) = (display_value(expected.as_ref()), display_bytes(new));
            format!("cas({key}, {expected}, {new})")
        }
        Action::Delete => format!("delete({key})"),
    }
}

fn describe_result(result: &Return) -> String {
    match result {
        Return::Done => "ok".to_owned(),
        Return::Value(found) => display_value(found.as_ref()),
        Return::Mismatch(found) => format!("mismatch (found {})", display_value(found.as_ref())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{applied, call_on, executed, text};
    use synod_builtin::paxos::Synod;

    #[test]
    fn requests_and_values_are_named_by_their_operations() {
        let mut names = OperationNames::new(Some(&Synod));
        let call = call_on("k1", Action::Put(text("p0.1")));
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
        let describe = |bytes: &[u8]| {
            let replica = Endpoint::Node(Node(0));
            names.decode(
                Endpoint::Client(client),
                replica,
                bytes,
                &mut EventRecord::default(),
            )
        };
        assert_eq!(describe(&request), "put(k1, p0.1)");
        assert_eq!(describe(b"corrupt"), "7 bytes");

        let executed = executed((3, 0), (session, sequence));
        for fact in [&executed, &applied(3, 11, 0), &applied(3, 12, 0)] {
            let node = Node(2);
            names.on(&Event::Fact { node, fact });
        }
        assert_eq!(names.value(11), Some("c2's put(k1, p0.1)"));
        assert_eq!(names.value_labels(11), ["p0.1"]);
        let empty = format!("no new operation (hash {})", Pretty(12_u64));
        assert_eq!(names.value(12), Some(empty.as_str()));
    }
}
