//! The encoding of [`Control`] messages. They use the frames of [`message`](super::message), with
//! kinds from [`FIRST_KIND`] on.

use synod_port::files::Bytes;

use crate::codec::Malformed;
use crate::codec::frame::{self, Class, Frame, Header};
use crate::codec::wire::{Reader, put_slot, put_u8, put_u32, put_u64};
use crate::control::{Control, Hello};
use crate::ids::{ClusterId, Era, Incarnation, NodeId};
use crate::membership::{ClusterVersion, Generation};

/// The lowest wire kind of a control message.
pub const FIRST_KIND: u8 = 15;

const HELLO: u8 = FIRST_KIND;
const UNKNOWN_DISK: u8 = 16;

/// Returns the number that identifies the message's kind on the wire.
#[must_use]
pub const fn kind(control: &Control) -> u8 {
    match control {
        Control::Hello(_) => HELLO,
        Control::UnknownDisk { .. } => UNKNOWN_DISK,
    }
}

/// Encodes a control message as a frame. `buffer` is scratch space.
pub fn encode(
    buffer: &mut Vec<u8>,
    cluster: ClusterId,
    sender: NodeId,
    incarnation: Incarnation,
    control: &Control,
) -> Bytes {
    let header = Header {
        class: Class::Peer,
        cluster,
        sender,
        incarnation,
    };
    frame::seal(buffer, header, kind(control), |out| put(out, control))
}

/// Decodes a frame that holds a control message.
///
/// # Errors
/// If the frame is corrupt, has another class, or does not hold exactly one valid control message.
pub fn decode(bytes: &[u8]) -> Result<(Header, Control), Malformed> {
    let frame = frame::parse(bytes).and_then(Frame::intact)?;
    Ok((frame.header, get(&frame)?))
}

fn put(out: &mut Vec<u8>, control: &Control) {
    match control {
        Control::Hello(hello) => put_hello(out, hello),
        Control::UnknownDisk { incarnation } => put_u64(out, incarnation.0),
    }
}

/// Decodes the body of a frame. The caller must have verified the checksum.
pub(crate) fn get(frame: &Frame<'_>) -> Result<Control, Malformed> {
    if frame.header.class != Class::Peer {
        return Err(Malformed::Unknown("class"));
    }
    let mut from = Reader::new(frame.body);
    let control = match frame.kind {
        HELLO => Control::Hello(get_hello(&mut from)?),
        UNKNOWN_DISK => Control::UnknownDisk {
            incarnation: Incarnation(from.counter("incarnation")?),
        },
        _ => return Err(Malformed::Unknown("kind of message")),
    };
    from.end()?;
    Ok(control)
}

fn put_hello(out: &mut Vec<u8>, hello: &Hello) {
    put_u32(out, hello.generation.0);
    for version in [hello.versions.start(), hello.versions.end()] {
        out.extend_from_slice(&version.0.to_le_bytes());
    }
    put_u64(out, hello.era.0);
    put_u64(out, hello.established.0);
    put_slot(out, hello.chosen_below);
    put_u8(out, u8::from(hello.is_healthy));
    put_u8(out, u8::from(hello.is_removed));
    put_u8(out, u8::from(hello.wants_reply));
    put_u8(out, u8::from(hello.dismisses.is_some()));
    if let Some(generation) = hello.dismisses {
        put_u32(out, generation.0);
    }
}

fn get_hello(from: &mut Reader<'_>) -> Result<Hello, Malformed> {
    Ok(Hello {
        generation: Generation(from.u32()?),
        versions: ClusterVersion(from.u16()?)..=ClusterVersion(from.u16()?),
        era: Era(from.counter("era")?),
        established: Era(from.counter("era")?),
        chosen_below: from.slot()?,
        is_healthy: from.flag()?,
        is_removed: from.flag()?,
        wants_reply: from.flag()?,
        dismisses: if from.flag()? {
            Some(Generation(from.u32()?))
        } else {
            None
        },
    })
}
