//! Translates between the simulator's clients and the bodies of Maelstrom's `lin-kv` workload, or those
//! of the engine's own workload.
//!
//! A `msg_id` encodes the request's sequence number and its operation. The meaning of an error
//! depends on the operation, and the replica that answers may never have seen the request. So a
//! replica's output is the encoded reply followed by its `in_reply_to`, which
//! [`Codec::resolve_reply`] checks against the client's requests and removes.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use synod_adapter::internal::feed::{Feed, Feeds};
use synod_adapter::kit::client_codec::{PlainCodec, encode_reply};
use synod_adapter::workload::OpaqueCall;
use synod_adapter::workload::transactions::{Transaction, result_of_steps};
use synod_adapter::{
    Action, Bytes, Call, ClientCodec, ClientReply, Node, Refusal, Return, Session,
};

use crate::child_error::ProtocolError;
use crate::handshake::{Handshake, Operation};
use crate::workload;

/// The distance between the `msg_id`s of consecutive requests.
const ID_STRIDE: u64 = 8;

const OPERATIONS: [Operation; 5] = [
    Operation::Read,
    Operation::Write,
    Operation::Append,
    Operation::Cas,
    Operation::Delete,
];

// Maelstrom's error codes.
const TIMEOUT: u32 = 0;
const TEMPORARILY_UNAVAILABLE: u32 = 11;
const KEY_DOES_NOT_EXIST: u32 = 20;
const PRECONDITION_FAILED: u32 = 22;
/// The other codes which promise that the request has no effect.
const DEFINITE_FAILURES: [u32; 6] = [1, 10, 12, 14, 21, 30];

/// The kit's client protocol, with the operations that the handshake declares.
pub(crate) struct Codec(pub &'static Handshake);

impl ClientCodec for Codec {
    fn register(&self, _: u64) -> Option<Bytes> {
        None
    }

    fn offers(&self, action: &Action) -> bool {
        self.0.offers(operation_of(action))
    }

    fn request(&self, session: Session, sequence: u64, answered_below: u64, call: &Call) -> Bytes {
        PlainCodec::WITHOUT_SESSIONS.request(session, sequence, answered_below, call)
    }

    fn reply(&self, bytes: &[u8]) -> Option<ClientReply> {
        let decode = |frame| PlainCodec::WITHOUT_SESSIONS.reply(frame);
        // The triggers of faults see a reply before it is resolved.
        decode(bytes).or_else(|| decode(split_id(bytes)?.0))
    }

    fn resolves_replies(&self) -> bool {
        true
    }

    fn resolve_reply(&self, bytes: Bytes, invoked: &[Action]) -> Result<Option<Bytes>, String> {
        let (frame, id) = split_id(&bytes).ok_or("the reply has no `in_reply_to`")?;
        let sequence = id / ID_STRIDE;
        let action = usize::try_from(sequence)
            .ok()
            .and_then(|index| invoked.get(index))
            .filter(|action| msg_id(sequence, action) == id)
            .ok_or_else(|| format!("that client has sent no request with `msg_id` {id}"))?;
        // Error 20 then says that the engine does not create keys, and not that the values differ.
        let may_refuse =
            !self.0.cas_creates && matches!(action, Action::Cas { expected: None, .. });
        let reply = self.reply(frame).map(|reply| match reply {
            ClientReply::Done {
                result: Return::Mismatch(None),
                ..
            } if may_refuse => ClientReply::refused(Session(0), sequence, Refusal::Never),
            reply => reply,
        });
        Ok(reply.as_ref().map(encode_reply))
    }

    fn asked(&self, bytes: &[u8]) -> Option<(Session, u64)> {
        PlainCodec::WITHOUT_SESSIONS.asked(bytes)
    }
}

/// Splits the result of [`Reply::encode`] into the frame and `in_reply_to`.
fn split_id(bytes: &[u8]) -> Option<(&[u8], u64)> {
    let (frame, id) = bytes.split_last_chunk()?;
    Some((frame, u64::from_le_bytes(*id)))
}

const fn msg_id(sequence: u64, action: &Action) -> u64 {
    // Maelstrom's libraries take an id of 0 for none.
    sequence * ID_STRIDE + 1 + operation_of(action) as u64
}

const fn operation_of(action: &Action) -> Operation {
    match action {
        Action::Get => Operation::Read,
        Action::Put(_) => Operation::Write,
        Action::Append(_) => Operation::Append,
        Action::Cas { .. } => Operation::Cas,
        Action::Delete => Operation::Delete,
    }
}

/// A request from a client.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Request<'a> {
    #[serde(flatten)]
    operation: RequestOperation<'a>,
    /// Absent from `produce`, `enqueue`, `apply`, `query` and `txn`.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Cow<'a, str>>,
    /// Increases with each request of the client, and stays the same in a retry.
    msg_id: u64,
    /// The client will not retry a request with a lower `msg_id`.
    answered_below: u64,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
enum RequestOperation<'a> {
    Read,
    Write {
        value: Cow<'a, str>,
    },
    /// Appends to the value, or to an empty one if the key does not exist.
    Append {
        value: Cow<'a, str>,
    },
    Cas {
        /// Null if the key must not exist.
        from: Option<Cow<'a, str>>,
        to: Cow<'a, str>,
        /// True exactly if `from` is null.
        create_if_not_exists: bool,
    },
    Delete,
    /// Adds an entry to the log.
    Produce {
        value: Cow<'a, str>,
    },
    /// Adds a message to the queue.
    Enqueue {
        value: Cow<'a, str>,
    },
    /// A write of the engine's own workload.
    Apply {
        /// Identifies the write in the run, for `applied`.
        id: u32,
        operation: Value,
    },
    /// A read of the engine's own workload.
    Query {
        operation: Value,
    },
    /// A transaction.
    Txn {
        /// Its steps, each of the form `["r", key, null]` or `["append", key, value]`.
        txn: Value,
        /// The microseconds that a client should wait before each step, and before the commit.
        pauses: Vec<u64>,
    },
}

impl<'a> Request<'a> {
    pub fn new(sequence: u64, answered_below: u64, call: &'a Call, feeds: Feeds) -> Self {
        let text = |bytes: &'a [u8]| String::from_utf8_lossy(bytes);
        let own = OpaqueCall::of(call).map(|own| {
            if let Some(transaction) = Transaction::decode(own.operation().bytes) {
                return RequestOperation::Txn {
                    txn: transaction.to_json(None),
                    pauses: (transaction.statements.iter().map(|it| it.0.0 / 1000)).collect(),
                };
            }
            let operation = workload::decode(own.operation().bytes);
            match own {
                OpaqueCall::Write(id, _) => RequestOperation::Apply { id, operation },
                _ => RequestOperation::Query { operation },
            }
        });
        let own = own.or_else(|| match (feeds.of_message(&call.key)?, &call.action) {
            (Feed::Log, Action::Put(value)) => {
                Some(RequestOperation::Produce { value: text(value) })
            }
            (Feed::Queue, Action::Put(value)) => {
                Some(RequestOperation::Enqueue { value: text(value) })
            }
            _ => None,
        });
        let key = own.is_none().then(|| text(&call.key));
        let operation = own.unwrap_or_else(|| match &call.action {
            Action::Get => RequestOperation::Read,
            Action::Put(value) => RequestOperation::Write { value: text(value) },
            Action::Append(value) => RequestOperation::Append { value: text(value) },
            Action::Cas { expected, new } => RequestOperation::Cas {
                from: expected.as_ref().map(|old| text(old)),
                to: text(new),
                create_if_not_exists: expected.is_none(),
            },
            Action::Delete => RequestOperation::Delete,
        });
        Self {
            operation,
            key,
            msg_id: msg_id(sequence, &call.action),
            answered_below: answered_below * ID_STRIDE,
        }
    }
}

/// A reply to a client.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Reply {
    #[serde(rename = "type")]
    kind: ReplyKind,
    in_reply_to: u64,
    /// In `read_ok`, the value, or null if there is none. In error 22, optionally the value found.
    value: Option<String>,
    /// In `apply_ok` and `query_ok`, the result.
    #[serde(default)]
    result: Value,
    /// In `txn_ok`, the steps, with the list of each read.
    #[serde(default)]
    txn: Value,
    /// In `error`, one of Maelstrom's codes. By default 0, which its Go library omits.
    code: Option<u32>,
    /// In error 11, optionally the replica to try next. Any other value is ignored.
    #[serde(default)]
    leader: Value,
}

#[derive(Deserialize, Clone, Copy)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
enum ReplyKind {
    ReadOk,
    WriteOk,
    AppendOk,
    CasOk,
    DeleteOk,
    ProduceOk,
    EnqueueOk,
    ApplyOk,
    QueryOk,
    TxnOk,
    Error,
}

impl Reply {
    /// Returns the bytes of the replica's output. `replica` resolves a replica's name.
    pub fn encode(self, replica: impl Fn(&str) -> Option<Node>) -> Result<Bytes, ProtocolError> {
        let id = self.in_reply_to.to_le_bytes();
        let frame = self.decode(replica)?.as_ref().map(encode_reply);
        Ok([frame.as_deref().unwrap_or_default(), &id].concat().into())
    }

    /// Returns what the client learns, or `None` if the outcome stays unknown.
    pub fn decode(
        self,
        replica: impl Fn(&str) -> Option<Node>,
    ) -> Result<Option<ClientReply>, ProtocolError> {
        let (sequence, tag) = (self.in_reply_to / ID_STRIDE, self.in_reply_to % ID_STRIDE);
        let operation = OPERATIONS.into_iter().find(|it| *it as u64 + 1 == tag);
        let operation = operation.ok_or(ProtocolError::UnknownRequest)?;
        let done = |result| Some(ClientReply::done(Session(0), sequence, result));
        let refused = |refusal| Some(ClientReply::refused(Session(0), sequence, refusal));
        let value = self.value.map(|value| value.as_bytes().into());
        Ok(match (self.kind, operation) {
            (ReplyKind::ReadOk, Operation::Read) => done(Return::Value(value)),
            (
                ReplyKind::WriteOk | ReplyKind::ProduceOk | ReplyKind::EnqueueOk,
                Operation::Write,
            )
            | (ReplyKind::AppendOk, Operation::Append)
            | (ReplyKind::CasOk, Operation::Cas)
            | (ReplyKind::DeleteOk, Operation::Delete) => done(Return::Done),
            (ReplyKind::ApplyOk, Operation::Write) | (ReplyKind::QueryOk, Operation::Read) => {
                done(Return::Value(Some(workload::encode(self.result).into())))
            }
            (ReplyKind::TxnOk, Operation::Write | Operation::Read) => {
                let result = result_of_steps(&self.txn).ok_or(ProtocolError::InvalidTransaction)?;
                done(Return::Value(Some(result.into())))
            }
            (ReplyKind::Error, _) => match (self.code.unwrap_or(TIMEOUT), operation) {
                (TEMPORARILY_UNAVAILABLE, _) => {
                    refused(Refusal::Retry(self.leader.as_str().and_then(replica)))
                }
                (KEY_DOES_NOT_EXIST, Operation::Read) => done(Return::Value(None)),
                (KEY_DOES_NOT_EXIST, Operation::Cas) => done(Return::Mismatch(None)),
                (PRECONDITION_FAILED, Operation::Cas) if value.is_some() => {
                    done(Return::Mismatch(value))
                }
                (KEY_DOES_NOT_EXIST | PRECONDITION_FAILED, _) => refused(Refusal::Never),
                (code, _) if DEFINITE_FAILURES.contains(&code) => refused(Refusal::Never),
                _ => None,
            },
            _ => return Err(ProtocolError::WrongReplyType),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns `None` if the reply breaks the protocol.
    fn answer(action: Action, mut reply: Value) -> Option<Option<ClientReply>> {
        let call = Call {
            key: b"k"[..].into(),
            action,
        };
        reply["in_reply_to"] = Request::new(5, 0, &call, Feeds::default()).msg_id.into();
        let reply: Reply = serde_json::from_value(reply).unwrap();
        reply.decode(|name| (name == "r2").then_some(Node(1))).ok()
    }

    #[test]
    fn an_error_means_what_its_code_and_the_operation_say() {
        let done = |result| Some(Some(ClientReply::done(Session(0), 5, result)));
        let refused = |refusal| Some(Some(ClientReply::refused(Session(0), 5, refusal)));
        let cas = || Action::Cas {
            expected: None,
            new: b"v"[..].into(),
        };
        let error = |code: u32| json!({"type": "error", "code": code, "leader": "r2"});
        assert_eq!(answer(Action::Get, error(20)), done(Return::Value(None)));
        assert_eq!(answer(cas(), error(20)), done(Return::Mismatch(None)));
        assert_eq!(answer(cas(), error(22)), refused(Refusal::Never));
        assert_eq!(
            answer(cas(), json!({"type": "error", "code": 22, "value": "w"})),
            done(Return::Mismatch(Some(b"w"[..].into())))
        );
        assert_eq!(
            answer(cas(), error(11)),
            refused(Refusal::Retry(Some(Node(1))))
        );
        assert_eq!(
            answer(cas(), json!({"type": "error", "leader": 2})),
            Some(None)
        );
        assert_eq!(answer(cas(), error(13)), Some(None));
        assert_eq!(answer(cas(), json!({"type": "cas_ok"})), done(Return::Done));
        assert!(answer(cas(), json!({"type": "write_ok"})).is_none());
    }
}
