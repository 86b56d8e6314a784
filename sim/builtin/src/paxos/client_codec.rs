//! The client codec for the engine's key-value store.
//!
//! Most gets are sent as reads that the leader confirms without a log entry. Outside scripts, a get
//! with every fourth sequence number goes through the log like a write, so that both paths are
//! tested. A confirmed read is identified only by a nonce, which therefore encodes its session and
//! sequence number.

use synod_adapter::ids::Node;
use synod_adapter::process::{CLUSTER_ID, ClientCodec, ClientReply, Refusal, Session};
use synod_adapter::reads::ReadMode;
use synod_adapter::workload::OpaqueCall;
use synod_engine::codec::read::{decode_read, encode_read};
use synod_engine::codec::request::{decode_reply, decode_request, encode_request};
use synod_engine::ids::{ClusterId, Sequence, SessionId, Slot};
use synod_engine::key_value::{Operation, OperationResult};
use synod_engine::message::{Outcome, Request, RequestId};
use synod_engine::read::{Freshness, ReadRequest};
use synod_engine::time::Span;
use synod_linearizability::history::operation::{Action, Call, Return, Text};
use synod_port::files::Bytes;

/// The bit that marks the nonce of a read. The other bits hold the session, followed by
/// `SEQUENCE_BITS` bits of sequence number.
const READ_FLAG: u64 = 1 << 63;
const SEQUENCE_BITS: u32 = 20;

/// A get goes through the log if its sequence number is a multiple of this.
const LOGGED_READ_EVERY: u64 = 4;

/// The initial buffer capacity in bytes, which is enough for most requests.
const FRAME_CAPACITY: usize = 256;

/// Encodes requests and decodes replies in the engine's client protocol.
pub struct KeyValueCodec;

impl ClientCodec for KeyValueCodec {
    fn register(&self, nonce: u64) -> Option<Bytes> {
        Some(request_frame(&Request::Register {
            nonce: nonce & !READ_FLAG,
        }))
    }

    fn request(&self, session: Session, sequence: u64, answered_below: u64, call: &Call) -> Bytes {
        // A real node never answers a workload's read from the log, and two releases may answer it differently.
        let is_logged =
            sequence.is_multiple_of(LOGGED_READ_EVERY) && OpaqueCall::of(call).is_none();
        if call.action == Action::Get && !is_logged {
            return confirmed_read(session, sequence, &call.key);
        }
        let mut operation = Vec::with_capacity(64);
        encode(call).encode(&mut operation);
        let request = Request::Apply {
            session: SessionId(session.0),
            sequence: Sequence(sequence),
            answered_below: Sequence(answered_below),
            operation: operation.into(),
        };
        request_frame(&request)
    }

    fn leader_read(&self, session: Session, sequence: u64, key: &[u8]) -> Option<Bytes> {
        Some(confirmed_read(session, sequence, key))
    }

    fn replica_read(
        &self,
        session: Session,
        sequence: u64,
        key: &[u8],
        mode: ReadMode,
    ) -> Option<Bytes> {
        let (freshness, position) = match mode {
            ReadMode::Linearizable => (Freshness::Linearizable, 0),
            ReadMode::AtOrAfter(position) => (Freshness::Any, position),
            ReadMode::Within(bound) => (Freshness::Within(Span(bound.0)), 0),
            _ => return None,
        };
        let mut operation = Vec::with_capacity(64);
        Operation::Get { key }.encode(&mut operation);
        let read = ReadRequest::new(read_nonce(session, sequence), freshness, operation.into());
        Some(encode_read(
            &mut Vec::with_capacity(FRAME_CAPACITY),
            ClusterId(CLUSTER_ID),
            &read.at_or_after(Slot(position)),
        ))
    }

    fn reply(&self, bytes: &[u8]) -> Option<ClientReply> {
        let (_, reply) = decode_reply(bytes).ok()?;
        let (session, sequence) = match reply.to {
            RequestId::Nonce(nonce) => decode_read_nonce(nonce).unwrap_or((Session(0), nonce)),
            RequestId::Numbered(session, sequence) => (Session(session.0), sequence.0),
        };
        let refused = |refusal| ClientReply::refused(session, sequence, refusal);
        Some(match reply.outcome {
            Outcome::Registered(opened) => ClientReply::Registered {
                nonce: sequence,
                session: Session(opened.0),
            },
            Outcome::Done { place, result } => ClientReply::Done {
                session,
                sequence,
                place: Some((place.slot.0, place.index)),
                result: decode(&result)?,
            },
            Outcome::Read { below, result } => {
                let place = below.0.checked_sub(1).map(|slot| (slot, u16::MAX));
                ClientReply::Done {
                    session,
                    sequence,
                    place,
                    result: decode(&result)?,
                }
            }
            Outcome::NotLeader { hint } => refused(Refusal::Retry(hint.map(|node| Node(node.0)))),
            Outcome::Busy => refused(Refusal::Retry(None)),
            Outcome::TooLarge => refused(Refusal::Never),
            Outcome::SessionGone => refused(Refusal::SessionGone),
        })
    }

    fn asked(&self, bytes: &[u8]) -> Option<(Session, u64)> {
        let Ok((_, request)) = decode_request(bytes) else {
            return decode_read_nonce(decode_read(bytes).ok()?.1.nonce);
        };
        match request {
            Request::Register { .. } => None,
            Request::Apply {
                session, sequence, ..
            } => Some((Session(session.0), sequence.0)),
            Request::Read { nonce, .. } => decode_read_nonce(nonce),
        }
    }
}

fn confirmed_read(session: Session, sequence: u64, key: &[u8]) -> Bytes {
    let mut operation = Vec::with_capacity(64);
    Operation::Get { key }.encode(&mut operation);
    let request = Request::Read {
        nonce: read_nonce(session, sequence),
        operation: operation.into(),
    };
    request_frame(&request)
}

const fn read_nonce(session: Session, sequence: u64) -> u64 {
    READ_FLAG | session.0 << SEQUENCE_BITS | sequence
}

/// Decodes the session and sequence number from a read's nonce. Returns `None` for other nonces.
fn decode_read_nonce(nonce: u64) -> Option<(Session, u64)> {
    (nonce & READ_FLAG != 0).then_some((
        Session((nonce & !READ_FLAG) >> SEQUENCE_BITS),
        nonce & ((1 << SEQUENCE_BITS) - 1),
    ))
}

pub(crate) fn encode(call: &Call) -> Operation<'_> {
    let key = &*call.key;
    match &call.action {
        Action::Get => Operation::Get { key },
        Action::Put(value) => Operation::Put { key, value },
        Action::Append(suffix) => Operation::Append { key, suffix },
        Action::Cas { expected, new } => Operation::CompareAndSet {
            key,
            expected: expected.as_deref(),
            new,
        },
        Action::Delete => Operation::Delete { key },
    }
}

pub(crate) fn decode(result: &[u8]) -> Option<Return> {
    Some(match OperationResult::decode(result)? {
        OperationResult::Done => Return::Done,
        OperationResult::Value(value) => Return::Value(value.map(Text::from)),
        OperationResult::Mismatch(value) => Return::Mismatch(value.map(Text::from)),
        OperationResult::Malformed => return None,
    })
}

fn request_frame(request: &Request) -> Bytes {
    let mut buffer = Vec::with_capacity(FRAME_CAPACITY);
    encode_request(&mut buffer, ClusterId(CLUSTER_ID), request)
}
