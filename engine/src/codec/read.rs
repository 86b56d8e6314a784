//! The encoding of a [`ReadRequest`]. It is a request frame of kind [`KIND`], and its reply decodes
//! with [`decode_reply`](super::request::decode_reply).
//!
//! The body holds the nonce, the lowest applied index, the freshness (0 linearizable, 1 within a
//! bound, 2 any), the bound in nanoseconds if there is one, and the operation.

use synod_port::files::Bytes;

use crate::codec::Malformed;
use crate::codec::frame::{self, Class, Frame, Header};
use crate::codec::wire::{Reader, put_bytes, put_slot, put_u8, put_u64};
use crate::ids::{ClusterId, Incarnation, NodeId};
use crate::read::{Freshness, ReadRequest};
use crate::time::Span;

/// The kind of a read's frame. The lower kinds are those of [`request`](super::request).
pub const KIND: u8 = 4;

/// Encodes a read as a frame. `buffer` is scratch space.
pub fn encode_read(buffer: &mut Vec<u8>, cluster: ClusterId, read: &ReadRequest) -> Bytes {
    let header = Header {
        class: Class::Request,
        cluster,
        sender: NodeId(0),
        incarnation: Incarnation(0),
    };
    frame::seal(buffer, header, KIND, |out| {
        put_u64(out, read.nonce);
        put_slot(out, read.min_applied);
        match read.freshness {
            Freshness::Linearizable => put_u8(out, 0),
            Freshness::Within(bound) => {
                put_u8(out, 1);
                put_u64(out, bound.0);
            }
            Freshness::Any => put_u8(out, 2),
        }
        put_bytes(out, &read.operation);
    })
}

/// Decodes a frame that holds a read.
///
/// # Errors
/// If the frame is corrupt, has another class or kind, or does not hold exactly one valid read.
pub fn decode_read(bytes: &[u8]) -> Result<(Header, ReadRequest), Malformed> {
    let frame = frame::parse(bytes).and_then(Frame::intact)?;
    if frame.header.class != Class::Request {
        return Err(Malformed::Unknown("class"));
    }
    if frame.kind != KIND {
        return Err(Malformed::Unknown("kind of request"));
    }
    let mut from = Reader::new(frame.body);
    let read = ReadRequest {
        nonce: from.u64()?,
        min_applied: from.slot()?,
        freshness: match from.u8()? {
            0 => Freshness::Linearizable,
            1 => Freshness::Within(Span(from.u64()?)),
            2 => Freshness::Any,
            _ => return Err(Malformed::Unknown("freshness")),
        },
        operation: from.owned_bytes()?,
    };
    from.end()?;
    Ok((frame.header, read))
}

/// Whether a request frame says that it holds a read. Verifies nothing.
#[inline]
pub(crate) fn is_read(bytes: &[u8]) -> bool {
    bytes.get(frame::HEAD - 1) == Some(&KIND)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::request::{decode_request, encode_request};
    use crate::ids::Slot;
    use crate::message::Request;

    fn frame_of(freshness: Freshness) -> (ReadRequest, Bytes) {
        let read = ReadRequest::new(9, freshness, [1, 2].into()).at_or_after(Slot(5));
        let frame = encode_read(&mut Vec::new(), ClusterId(3), &read);
        (read, frame)
    }

    #[test]
    fn reads_round_trip_and_every_truncation_is_malformed() {
        let unbounded = Freshness::Within(Span(u64::MAX));
        for freshness in [Freshness::Linearizable, unbounded, Freshness::Any] {
            let (read, frame) = frame_of(freshness);
            assert!(is_read(&frame));
            assert_eq!(decode_read(&frame).map(|(_, read)| read), Ok(read));
            let Frame { header, body, .. } = frame::parse(&frame).unwrap();
            for end in 0..body.len() {
                let cut = |out: &mut Vec<u8>| out.extend_from_slice(&body[..end]);
                let short = frame::seal(&mut Vec::new(), header, KIND, cut);
                assert_eq!(decode_read(&short), Err(Malformed::Short), "{end} bytes");
            }
        }
    }

    #[test]
    fn reads_and_other_requests_do_not_decode_as_each_other() {
        let unknown = Some(Malformed::Unknown("kind of request"));
        assert_eq!(decode_request(&frame_of(Freshness::Any).1).err(), unknown);
        let other = encode_request(
            &mut Vec::new(),
            ClusterId(3),
            &Request::Register { nonce: 1 },
        );
        assert!(!is_read(&other));
        assert_eq!(decode_read(&other).err(), unknown);
    }
}
