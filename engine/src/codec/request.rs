//! The encoding of client requests and their replies. A client needs only the cluster's id.

use synod_port::files::Bytes;

use crate::codec::Malformed;
use crate::codec::frame::{self, Class, Frame, Header};
use crate::codec::wire::{Reader, put_bytes, put_slot, put_u8, put_u64, put_u64s};
use crate::ids::{ClusterId, CommandPosition, Incarnation, NodeId, Sequence, SessionId};
use crate::message::{Outcome, Reply, Request, RequestId};

/// Encodes a request as a frame. `buffer` is scratch space.
pub fn encode_request(buffer: &mut Vec<u8>, cluster: ClusterId, request: &Request) -> Bytes {
    let kind = match request {
        Request::Register { .. } => 1,
        Request::Apply { .. } => 2,
        Request::Read { .. } => 3,
    };
    let header = Header {
        class: Class::Request,
        cluster,
        sender: NodeId(0),
        incarnation: Incarnation(0),
    };
    frame::seal(buffer, header, kind, |out| match request {
        Request::Register { nonce } => put_u64(out, *nonce),
        Request::Apply {
            session,
            sequence,
            answered_below,
            operation,
        } => {
            put_u64s(out, [session.0, sequence.0, answered_below.0]);
            put_bytes(out, operation);
        }
        Request::Read { nonce, operation } => {
            put_u64(out, *nonce);
            put_bytes(out, operation);
        }
    })
}

/// Decodes a frame that holds a request.
///
/// # Errors
/// If the frame is corrupt, has another class, or does not hold exactly one valid request.
pub fn decode_request(bytes: &[u8]) -> Result<(Header, Request), Malformed> {
    let frame = frame::parse(bytes).and_then(Frame::intact)?;
    if frame.header.class != Class::Request {
        return Err(Malformed::Unknown("class"));
    }
    let mut from = Reader::new(frame.body);
    let request = match frame.kind {
        1 => Request::Register { nonce: from.u64()? },
        2 => Request::Apply {
            session: SessionId(from.u64()?),
            sequence: sequence(&mut from)?,
            answered_below: sequence(&mut from)?,
            operation: from.owned_bytes()?,
        },
        3 => Request::Read {
            nonce: from.u64()?,
            operation: from.owned_bytes()?,
        },
        _ => return Err(Malformed::Unknown("kind of request")),
    };
    from.end()?;
    Ok((frame.header, request))
}

/// Encodes a reply as a frame. `buffer` is scratch space.
pub fn encode_reply(
    buffer: &mut Vec<u8>,
    cluster: ClusterId,
    sender: NodeId,
    incarnation: Incarnation,
    reply: &Reply,
) -> Bytes {
    let kind = match reply.outcome {
        Outcome::Registered(_) => 1,
        Outcome::Done { .. } => 2,
        Outcome::Read { .. } => 3,
        Outcome::NotLeader { .. } => 4,
        Outcome::Busy => 5,
        Outcome::TooLarge => 6,
        Outcome::SessionGone => 7,
    };
    let header = Header {
        class: Class::Reply,
        cluster,
        sender,
        incarnation,
    };
    frame::seal(buffer, header, kind, |out| {
        let (kind, numbers) = match reply.to {
            RequestId::Nonce(nonce) => (1, [nonce, 0]),
            RequestId::Numbered(session, sequence) => (2, [session.0, sequence.0]),
        };
        put_u8(out, kind);
        put_u64s(out, numbers);
        match &reply.outcome {
            Outcome::Registered(session) => put_u64(out, session.0),
            Outcome::Done { place, result } => {
                put_slot(out, place.slot);
                out.extend_from_slice(&place.index.to_le_bytes());
                put_bytes(out, result);
            }
            Outcome::Read { below, result } => {
                put_slot(out, *below);
                put_bytes(out, result);
            }
            Outcome::NotLeader { hint } => {
                put_u8(out, u8::from(hint.is_some()));
                put_u8(out, hint.unwrap_or_default().0);
            }
            Outcome::Busy | Outcome::TooLarge | Outcome::SessionGone => (),
        }
    })
}

/// Decodes a frame that holds a reply.
///
/// # Errors
/// If the frame is corrupt, has another class, or does not hold exactly one valid reply.
pub fn decode_reply(bytes: &[u8]) -> Result<(Header, Reply), Malformed> {
    let frame = frame::parse(bytes).and_then(Frame::intact)?;
    if frame.header.class != Class::Reply {
        return Err(Malformed::Unknown("class"));
    }
    let mut from = Reader::new(frame.body);
    let to = match (from.u8()?, from.u64()?, from.u64()?) {
        (1, nonce, 0) => RequestId::Nonce(nonce),
        (2, session, sequence) => RequestId::Numbered(SessionId(session), Sequence(sequence)),
        _ => return Err(Malformed::Unknown("request id")),
    };
    let outcome = match frame.kind {
        1 => Outcome::Registered(SessionId(from.u64()?)),
        2 => {
            let slot = from.slot()?;
            let index = u16::from_le_bytes([from.u8()?, from.u8()?]);
            Outcome::Done {
                place: CommandPosition { slot, index },
                result: from.owned_bytes()?,
            }
        }
        3 => Outcome::Read {
            below: from.slot()?,
            result: from.owned_bytes()?,
        },
        4 => match (from.flag()?, from.node()?) {
            (true, node) => Outcome::NotLeader { hint: Some(node) },
            (false, NodeId(0)) => Outcome::NotLeader { hint: None },
            (false, _) => return Err(Malformed::Unknown("hint")),
        },
        5 => Outcome::Busy,
        6 => Outcome::TooLarge,
        7 => Outcome::SessionGone,
        _ => return Err(Malformed::Unknown("kind of reply")),
    };
    from.end()?;
    Ok((frame.header, Reply { to, outcome }))
}

/// Returns the session that a request frame names, if it is a [`Request::Apply`]. Verifies nothing.
///
/// A host can check with this that a client uses only its own sessions.
#[must_use]
pub fn requested_session(request: &[u8]) -> Option<SessionId> {
    let (2, body) = request.get(frame::HEAD - 1..)?.split_first()? else {
        return None;
    };
    Some(SessionId(u64::from_le_bytes(*body.first_chunk()?)))
}

/// Returns the session that a reply frame opens, if it is an [`Outcome::Registered`]. Verifies
/// nothing.
#[must_use]
pub fn registered_session(reply: &[u8]) -> Option<SessionId> {
    let (1, body) = reply.get(frame::HEAD - 1..)?.split_first()? else {
        return None;
    };
    Some(SessionId(u64::from_le_bytes(*body.last_chunk()?)))
}

fn sequence(from: &mut Reader<'_>) -> Result<Sequence, Malformed> {
    from.counter("sequence").map(Sequence)
}
