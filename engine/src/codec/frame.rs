//! The frame: the envelope of every message, request and reply.
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | CRC-32C of the rest of the frame |
//! | 4 | version, 1 |
//! | 5 | class: 1 peer, 2 request, 3 reply |
//! | 6..14 | cluster |
//! | 14 | sender, 0 in a request |
//! | 15..23 | incarnation of the sender, 0 in a request |
//! | 23 | kind of the body |
//! | 24.. | body |
//!
//! [`parse`] only reports whether the checksum matches. [`Frame::intact`] turns a mismatch into an
//! error.

use std::sync::Arc;

use crc_fast::crc32_iscsi;
use synod_port::files::Bytes;

use crate::codec::Malformed;
use crate::codec::wire::Reader;
use crate::ids::{ClusterId, Incarnation, NodeId};

/// The version of frames and bodies that this build writes and reads.
pub const VERSION: u8 = 1;
/// The length of the header in bytes.
pub const HEAD: usize = 24;

/// The direction of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Class {
    /// From a replica to a replica.
    Peer,
    /// From a client to a replica.
    Request,
    /// From a replica to a client.
    Reply,
}

impl Class {
    const fn code(self) -> u8 {
        match self {
            Self::Peer => 1,
            Self::Request => 2,
            Self::Reply => 3,
        }
    }

    const fn of(code: u8) -> Result<Self, Malformed> {
        match code {
            1 => Ok(Self::Peer),
            2 => Ok(Self::Request),
            3 => Ok(Self::Reply),
            _ => Err(Malformed::Unknown("class")),
        }
    }
}

/// The addressing fields of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Header {
    /// The frame's direction.
    pub class: Class,
    /// The cluster of the sender and the receiver.
    pub cluster: ClusterId,
    /// The sending replica. Unused and 0 in a request.
    pub sender: NodeId,
    /// The sender's incarnation. Unused and 0 in a request.
    pub incarnation: Incarnation,
}

/// A parsed frame whose body is still encoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Frame<'a> {
    /// The addressing fields.
    pub header: Header,
    /// The kind of the body, within its class.
    pub kind: u8,
    /// The encoded body.
    pub body: &'a [u8],
    /// Whether the checksum matches.
    pub sound: bool,
}

impl<'a> Frame<'a> {
    /// Returns the frame if its checksum matches.
    ///
    /// # Errors
    /// [`Malformed::Checksum`].
    pub const fn intact(self) -> Result<Self, Malformed> {
        if self.sound {
            Ok(self)
        } else {
            Err(Malformed::Checksum)
        }
    }
}

/// Parses a frame's header. The caller must check [`Frame::sound`] before it trusts any field.
///
/// # Errors
/// If the header is truncated or invalid, or has another version.
pub fn parse(bytes: &[u8]) -> Result<Frame<'_>, Malformed> {
    let (head, body) = bytes.split_first_chunk::<HEAD>().ok_or(Malformed::Short)?;
    let sound = head[..4] == crc32_iscsi(&bytes[4..]).to_le_bytes();
    let mut from = Reader::new(&head[4..]);
    let version = from.u8()?;
    if version != VERSION {
        return Err(if sound {
            Malformed::Version(version)
        } else {
            Malformed::Checksum
        });
    }
    let class = Class::of(from.u8()?)?;
    let header = Header {
        class,
        cluster: ClusterId(from.u64()?),
        sender: from.node()?,
        incarnation: Incarnation(from.counter("incarnation")?),
    };
    let kind = from.u8()?;
    Ok(Frame {
        header,
        kind,
        body,
        sound,
    })
}

/// Encodes a frame whose body the closure `body` appends. `buffer` is scratch space, and is left
/// empty.
pub fn seal(
    buffer: &mut Vec<u8>,
    header: Header,
    kind: u8,
    body: impl FnOnce(&mut Vec<u8>),
) -> Bytes {
    let mut head = [0; HEAD];
    head[4..6].copy_from_slice(&[VERSION, header.class.code()]);
    head[6..14].copy_from_slice(&header.cluster.0.to_le_bytes());
    head[14] = header.sender.0;
    head[15..23].copy_from_slice(&header.incarnation.0.to_le_bytes());
    head[23] = kind;
    buffer.clear();
    buffer.extend_from_slice(&head);
    body(buffer);
    let sum = crc32_iscsi(&buffer[4..]);
    buffer[..4].copy_from_slice(&sum.to_le_bytes());
    let frame = Arc::from(buffer.as_slice());
    buffer.clear();
    frame
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: Header = Header {
        class: Class::Peer,
        cluster: ClusterId(7),
        sender: NodeId(2),
        incarnation: Incarnation(9),
    };

    #[test]
    fn frame_round_trips() {
        let mut buffer = Vec::new();
        let bytes = seal(&mut buffer, HEADER, 5, |out| out.extend_from_slice(b"body"));
        let frame = parse(&bytes)
            .and_then(Frame::intact)
            .expect("the frame is intact");
        assert_eq!(
            frame,
            Frame {
                header: HEADER,
                kind: 5,
                body: b"body",
                sound: true
            }
        );
        assert_eq!(bytes.len(), HEAD + 4);
    }

    #[test]
    fn unknown_version_is_distinguished_from_corruption() {
        let mut bytes = seal(&mut Vec::new(), HEADER, 5, |_| ()).to_vec();
        bytes[4] = 2;
        assert_eq!(
            parse(&bytes).and_then(Frame::intact),
            Err(Malformed::Checksum)
        );
        let sum = crc32_iscsi(&bytes[4..]);
        bytes[..4].copy_from_slice(&sum.to_le_bytes());
        assert_eq!(parse(&bytes), Err(Malformed::Version(2)));
    }
}
