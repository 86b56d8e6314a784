//! The encoding of [`Control`] messages. They use the frames of [`message`](super::message), with
//! kinds from [`FIRST_KIND`] on.

use synod_port::files::Bytes;

use crate::boots::{Boot, BootHistory, BootId, MAX_BOOTS, Progress};
use crate::codec::Malformed;
use crate::codec::frame::{self, Class, Frame, Header};
use crate::codec::reservation::{get_capacity, get_size};
use crate::codec::wire::{
    Reader, put_ballot, put_bytes, put_count, put_slot, put_u8, put_u32, put_u64, put_u64s,
};
use crate::control::{Control, Hello, LeaseId, Profile, ReadIndexId, SpaceOffer};
use crate::ids::{ClusterId, Era, Incarnation, NodeId, NodeSet};
use crate::leadership::MAX_POLICY_DATA_BYTES;
use crate::membership::{ClusterVersion, Generation, MachineVersion};
use crate::time::{Mono, Span};

/// The lowest wire kind of a control message.
pub const FIRST_KIND: u8 = 15;

// The kinds 29, 30, 35 and 36 are retired, and must not be reused.
const HELLO: u8 = FIRST_KIND;
const UNKNOWN_DISK: u8 = 16;
const READ_INDEX: u8 = 17;
const READ_INDEX_REPLY: u8 = 18;
const LEASE_REQUEST: u8 = 19;
const LEASE_GRANT: u8 = 20;
const LEASE_RELEASE: u8 = 21;
const TAKE_OVER: u8 = 22;
const PROFILE: u8 = 23;
const PROFILE_REPLY: u8 = 24;
const DIGEST: u8 = 25;
const BOOTS: u8 = 26;
const BOOT_VERDICT: u8 = 27;
const LATER_BOOT: u8 = 28;
const BOOT_INQUIRY: u8 = 31;
const BOOT_INQUIRY_REPLY: u8 = 32;
const MAX_MACHINE_VERSION: u8 = 33;
const KEEPALIVE: u8 = 34;
const FIRST_MACHINE_VERSION: u8 = 37;
const BUDGET: u8 = 38;
const SPACE_OFFER: u8 = 39;
const SPACE_REQUEST: u8 = 40;

/// Fixed: it is the length of a released message.
const BUDGET_BYTES: usize = 17;

/// Returns the number that identifies the message's kind on the wire.
#[must_use]
pub const fn kind(control: &Control) -> u8 {
    match control {
        Control::Hello(_) => HELLO,
        Control::TakeOver { .. } => TAKE_OVER,
        Control::Profile(_) => PROFILE,
        Control::ProfileReply { .. } => PROFILE_REPLY,
        Control::Digest { .. } => DIGEST,
        Control::UnknownDisk { .. } => UNKNOWN_DISK,
        Control::ReadIndex(_) => READ_INDEX,
        Control::ReadIndexReply { .. } => READ_INDEX_REPLY,
        Control::LeaseRequest(_) => LEASE_REQUEST,
        Control::LeaseGrant { .. } => LEASE_GRANT,
        Control::LeaseRelease(_) => LEASE_RELEASE,
        Control::Boots { .. } => BOOTS,
        Control::BootVerdict { .. } => BOOT_VERDICT,
        Control::LaterBoot { .. } => LATER_BOOT,
        Control::BootInquiry(_) => BOOT_INQUIRY,
        Control::BootInquiryReply { .. } => BOOT_INQUIRY_REPLY,
        Control::MaxMachineVersion(_) => MAX_MACHINE_VERSION,
        Control::Keepalive(_) => KEEPALIVE,
        Control::FirstMachineVersion(_) => FIRST_MACHINE_VERSION,
        Control::Budget => BUDGET,
        Control::SpaceOffer(_) => SPACE_OFFER,
        Control::SpaceRequest(_) => SPACE_REQUEST,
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
        Control::MaxMachineVersion(version) | Control::FirstMachineVersion(version) => {
            out.extend_from_slice(&version.0.to_le_bytes());
        }
        Control::Keepalive(ballot) => put_ballot(out, *ballot),
        Control::Budget => out.extend([0; BUDGET_BYTES]),
        Control::SpaceOffer(SpaceOffer { held, next, most }) => {
            put_u64s(out, [held.snapshot_bytes, held.window_bytes, *next, *most])
        }
        Control::SpaceRequest(it) => put_u64s(out, [it.snapshot_bytes, it.window_bytes]),
        Control::TakeOver {
            ballot,
            chosen_below,
        } => {
            put_ballot(out, *ballot);
            put_slot(out, *chosen_below);
        }
        Control::Profile(profile) => put_profile(out, profile),
        Control::ProfileReply { sequence } => put_u64(out, *sequence),
        Control::Digest {
            below,
            digest,
            wants_reply,
        } => {
            put_slot(out, *below);
            put_u8(out, u8::from(*wants_reply));
            put_u8(out, u8::from(digest.is_some()));
            digest.iter().for_each(|digest| put_u64(out, *digest));
        }
        Control::UnknownDisk { incarnation } | Control::LaterBoot { incarnation } => {
            put_u64(out, incarnation.0);
        }
        Control::Boots {
            history,
            wants_verdict,
        } => {
            put_history(out, history);
            put_u8(out, u8::from(*wants_verdict));
        }
        Control::BootInquiry(history) => put_history(out, history),
        Control::BootVerdict { boot, is_copy } | Control::BootInquiryReply { boot, is_copy } => {
            put_boot_id(out, *boot);
            put_u8(out, u8::from(*is_copy));
        }
        Control::ReadIndex(request) => put_read_index_id(out, *request),
        Control::ReadIndexReply {
            request,
            ballot,
            below,
        } => {
            put_read_index_id(out, *request);
            put_ballot(out, *ballot);
            put_slot(out, *below);
        }
        Control::LeaseRequest(id) | Control::LeaseRelease(id) => put_lease_id(out, *id),
        Control::LeaseGrant { id, length } => {
            put_lease_id(out, *id);
            put_u64(out, length.0);
        }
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
        MAX_MACHINE_VERSION => Control::MaxMachineVersion(MachineVersion(from.u16()?)),
        FIRST_MACHINE_VERSION => Control::FirstMachineVersion(MachineVersion(from.u16()?)),
        KEEPALIVE => Control::Keepalive(from.ballot()?),
        BUDGET => from.take(BUDGET_BYTES).map(|_| Control::Budget)?,
        SPACE_OFFER => Control::SpaceOffer(SpaceOffer {
            held: get_capacity(&mut from)?,
            next: get_size(&mut from)?,
            most: get_size(&mut from)?,
        }),
        SPACE_REQUEST => Control::SpaceRequest(get_capacity(&mut from)?),
        TAKE_OVER => Control::TakeOver {
            ballot: from.ballot()?,
            chosen_below: from.slot()?,
        },
        PROFILE => Control::Profile(get_profile(&mut from)?),
        PROFILE_REPLY => Control::ProfileReply {
            sequence: from.counter("sequence")?,
        },
        DIGEST => Control::Digest {
            below: from.slot()?,
            wants_reply: from.flag()?,
            digest: from.flag()?.then(|| from.u64()).transpose()?,
        },
        UNKNOWN_DISK => Control::UnknownDisk {
            incarnation: Incarnation(from.counter("incarnation")?),
        },
        READ_INDEX => Control::ReadIndex(get_read_index_id(&mut from)?),
        READ_INDEX_REPLY => Control::ReadIndexReply {
            request: get_read_index_id(&mut from)?,
            ballot: from.ballot()?,
            below: from.slot()?,
        },
        LEASE_REQUEST => Control::LeaseRequest(get_lease_id(&mut from)?),
        LEASE_GRANT => Control::LeaseGrant {
            id: get_lease_id(&mut from)?,
            length: Span(from.u64()?),
        },
        LEASE_RELEASE => Control::LeaseRelease(get_lease_id(&mut from)?),
        BOOTS => Control::Boots {
            history: get_history(&mut from)?,
            wants_verdict: from.flag()?,
        },
        BOOT_VERDICT => Control::BootVerdict {
            boot: get_boot_id(&mut from)?,
            is_copy: from.flag()?,
        },
        BOOT_INQUIRY => Control::BootInquiry(get_history(&mut from)?),
        BOOT_INQUIRY_REPLY => Control::BootInquiryReply {
            boot: get_boot_id(&mut from)?,
            is_copy: from.flag()?,
        },
        LATER_BOOT => Control::LaterBoot {
            incarnation: Incarnation(from.counter("incarnation")?),
        },
        _ => return Err(Malformed::Unknown("kind of message")),
    };
    from.end()?;
    Ok(control)
}

fn put_boot_id(out: &mut Vec<u8>, id: BootId) {
    put_u64(out, id.incarnation.0);
    put_u32(out, id.nonce);
}

fn get_boot_id(from: &mut Reader<'_>) -> Result<BootId, Malformed> {
    Ok(BootId {
        incarnation: Incarnation(from.counter("incarnation")?),
        nonce: from.u32()?,
    })
}

fn put_history(out: &mut Vec<u8>, history: &BootHistory) {
    put_count(out, history.past.len());
    for boot in history.past.iter().chain([&history.current]) {
        put_boot_id(out, boot.id);
        put_ballot(out, boot.progress.promised);
        put_slot(out, boot.progress.end);
    }
}

fn get_history(from: &mut Reader<'_>) -> Result<BootHistory, Malformed> {
    let count = from.u32()? as usize;
    if count >= MAX_BOOTS {
        return Err(Malformed::Range("boots"));
    }
    let mut get_boot = || {
        let (id, promised, end) = (get_boot_id(from)?, from.ballot()?, from.slot()?);
        let progress = Progress { promised, end };
        Ok(Boot { id, progress })
    };
    Ok(BootHistory {
        past: (0..count).map(|_| get_boot()).collect::<Result<_, _>>()?,
        current: get_boot()?,
    })
}

fn put_read_index_id(out: &mut Vec<u8>, id: ReadIndexId) {
    put_u64(out, id.incarnation.0);
    put_u64(out, id.number);
}

fn get_read_index_id(from: &mut Reader<'_>) -> Result<ReadIndexId, Malformed> {
    Ok(ReadIndexId {
        incarnation: Incarnation(from.counter("incarnation")?),
        number: from.counter("request number")?,
    })
}

fn put_lease_id(out: &mut Vec<u8>, id: LeaseId) {
    put_ballot(out, id.ballot);
    put_u64(out, id.sent_at.0);
}

fn get_lease_id(from: &mut Reader<'_>) -> Result<LeaseId, Malformed> {
    Ok(LeaseId {
        ballot: from.ballot()?,
        sent_at: Mono(from.u64()?),
    })
}

fn put_profile(out: &mut Vec<u8>, profile: &Profile) {
    put_u64(out, profile.sequence);
    put_u8(out, profile.priority);
    put_u8(out, u8::from(profile.may_lead));
    put_u8(out, u8::from(profile.is_healthy));
    put_u64(out, profile.reaches.0);
    put_u64(out, profile.payload);
    put_bytes(out, &profile.data);
}

fn get_profile(from: &mut Reader<'_>) -> Result<Profile, Malformed> {
    let profile = Profile {
        sequence: from.counter("sequence")?,
        priority: from.u8()?,
        may_lead: from.flag()?,
        is_healthy: from.flag()?,
        reaches: NodeSet(from.u64()?),
        payload: from.u64()?,
        data: from.owned_bytes()?,
    };
    if profile.data.len() > MAX_POLICY_DATA_BYTES {
        return Err(Malformed::Range("data"));
    }
    Ok(profile)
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Ballot, Slot};

    #[test]
    fn messages_round_trip_and_every_truncation_is_malformed() {
        let ballot = Ballot::ZERO.next_for(NodeId(2));
        let request = ReadIndexId {
            incarnation: Incarnation(3),
            number: 4,
        };
        let (sent_at, length, below) = (Mono(u64::MAX), Span(6), Slot(7));
        let id = LeaseId { ballot, sent_at };
        let (incarnation, nonce, promised) = (Incarnation(8), 9, ballot);
        let (boot, end) = (BootId { incarnation, nonce }, Progress::UNKNOWN_END);
        for control in [
            Control::Boots {
                history: BootHistory::starting_with(boot)
                    .followed_by(boot, Progress { promised, end }),
                wants_verdict: true,
            },
            Control::BootVerdict {
                boot,
                is_copy: true,
            },
            Control::LaterBoot { incarnation },
            Control::BootInquiry(BootHistory::starting_with(boot)),
            Control::BootInquiryReply {
                boot,
                is_copy: true,
            },
            Control::ReadIndex(request),
            Control::ReadIndexReply {
                request,
                ballot,
                below,
            },
            Control::LeaseRequest(id),
            Control::LeaseGrant { id, length },
            Control::LeaseRelease(id),
            Control::MaxMachineVersion(MachineVersion(300)),
            Control::FirstMachineVersion(MachineVersion(299)),
            Control::Keepalive(ballot),
            Control::Budget,
            Control::SpaceOffer(SpaceOffer {
                held: crate::budget::Capacity::new(1, 4),
                next: 2,
                most: 1 << 40,
            }),
            Control::SpaceRequest(crate::budget::Capacity::new(3, 5)),
        ] {
            let bytes = encode(
                &mut Vec::new(),
                ClusterId(1),
                NodeId(2),
                Incarnation(5),
                &control,
            );
            let frame = frame::parse(&bytes).unwrap();
            assert_eq!(get(&frame), Ok(control));
            for end in 0..frame.body.len() {
                let body = &frame.body[..end];
                assert_eq!(get(&Frame { body, ..frame }), Err(Malformed::Short));
            }
        }
    }
}
