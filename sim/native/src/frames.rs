//! Carries segments over the simulated network, and labels them for faults and for the event log.

use std::net::{IpAddr, SocketAddr};

use synod_adapter::kit::frame::{Packed, pack, strip_checksum, unpack, with_checksum};
use synod_adapter::process::MessageInfo;
use synod_adapter::{Bytes, Reader};

use crate::kernel::net::address::IPV6_PREFIX;
use crate::kernel::net::{Datagram, Payload, Segment};
use crate::server_log::{Role, printable};

const KINDS: &[&str] = &[
    "syn",
    "syn-ack",
    "data",
    "window",
    "fin",
    "reset",
    "datagram",
    "unreachable",
    "line",
];
/// The index of `line`, which is a message between Maelstrom nodes.
const LINE: u64 = 8;
/// The bytes of a payload that the event log shows.
const SHOWN_BYTES: usize = 48;

/// Returns the frame of a segment whose sender has `role`.
pub(crate) fn encode(segment: &Segment, role: Role) -> Bytes {
    let (kind, data): (u64, &[u8]) = match &segment.payload {
        Payload::Syn => (0, &[]),
        Payload::SynAck => (1, &[]),
        Payload::Data(bytes) => (2, bytes),
        Payload::Window(bytes) => (3, &bytes.to_le_bytes()),
        Payload::Fin => (4, &[]),
        Payload::Reset => (5, &[]),
        Payload::Datagram(it) => (
            6,
            &[&[it.hop_limit, it.traffic_class], &it.bytes[..]].concat(),
        ),
        Payload::Unreachable => (7, &[]),
    };
    frame(
        kind,
        role,
        [segment.from, segment.to].map(pack_address),
        data,
    )
}

/// Marks a packed address as one in the replicas' IPv6 network.
const IS_IPV6: u64 = 1 << 48;

fn pack_address(address: SocketAddr) -> u64 {
    u64::from(address.port())
        | match address.ip() {
            IpAddr::V4(ip) => u64::from(ip.to_bits()) << 16,
            IpAddr::V6(ip) => u64::from(ip.to_bits() as u32) << 16 | IS_IPV6,
        }
}

fn unpack_address(word: u64) -> SocketAddr {
    let host = (word >> 16) as u32;
    let ip = if word & IS_IPV6 == 0 {
        IpAddr::V4(host.into())
    } else {
        IpAddr::V6((IPV6_PREFIX | u128::from(host)).into())
    };
    SocketAddr::new(ip, word as u16)
}

pub(crate) fn encode_line(line: &[u8], role: Role) -> Bytes {
    frame(LINE, role, [0; 2], line)
}

pub(crate) fn decode_line(frame: &[u8]) -> Option<&[u8]> {
    let unpacked = unpack::<5, 0>(strip_checksum(frame)?)?;
    (unpacked.words[0] == LINE).then_some(unpacked.rest)
}

fn frame(kind: u64, role: Role, [from, to]: [u64; 2], data: &[u8]) -> Bytes {
    let (role, term) = match role {
        Role::Follower => (0, 0),
        Role::Candidate(term) => (1, term),
        Role::Leader(term) => (2, term),
    };
    let mut frame = Vec::with_capacity(data.len() + 64);
    pack(&[kind, role, term, from, to], &[], &mut frame);
    frame.extend_from_slice(data);
    with_checksum(frame).into()
}

/// Returns the segment in `frame`, unless that is corrupt.
pub(crate) fn decode(frame: &[u8]) -> Option<Segment> {
    let Packed {
        words: [kind, _, _, from, to],
        texts: [],
        rest,
        ..
    } = unpack(strip_checksum(frame)?)?;
    let payload = match kind {
        0 => Payload::Syn,
        1 => Payload::SynAck,
        2 => Payload::Data(rest.to_vec()),
        3 => Payload::Window(u32::from_le_bytes(rest.try_into().ok()?)),
        4 => Payload::Fin,
        5 => Payload::Reset,
        6 => {
            let (&[hop_limit, traffic_class], bytes) = rest.split_first_chunk()?;
            Payload::Datagram(Datagram {
                bytes: bytes.to_vec(),
                hop_limit,
                traffic_class,
            })
        }
        7 => Payload::Unreachable,
        _ => return None,
    };
    let [from, to] = [from, to].map(unpack_address);
    Some(Segment { from, to, payload })
}

pub(crate) fn role_of_sender(frame: &[u8]) -> Role {
    match unpack::<3, 0>(frame).map(|it| it.words) {
        Some([_, 1, term]) => Role::Candidate(term),
        Some([_, 2, term]) => Role::Leader(term),
        _ => Role::Follower,
    }
}

pub(crate) struct FrameReader;

impl Reader for FrameReader {
    fn describe(&self, frame: &[u8]) -> Option<MessageInfo> {
        Some(MessageInfo {
            kind: KINDS[self.kind(frame)?],
            ..MessageInfo::default()
        })
    }

    fn content(&self, frame: &[u8]) -> Option<String> {
        if let Some(line) = decode_line(frame) {
            return Some(format!("{:.200}", printable(line)));
        }
        let Segment { from, to, payload } = decode(frame)?;
        let ports = format!("port {} to {}", from.port(), to.port());
        let (Payload::Data(bytes) | Payload::Datagram(Datagram { bytes, .. })) = payload else {
            return Some(ports);
        };
        let shown = bytes.iter().take(SHOWN_BYTES).map(|it| {
            if (b' '..=b'~').contains(it) {
                char::from(*it)
            } else {
                '.'
            }
        });
        Some(format!(
            "{ports}, {} bytes: {}",
            bytes.len(),
            String::from_iter(shown)
        ))
    }

    /// Maelstrom's network never duplicates a message.
    fn forwards_request(&self, frame: &[u8]) -> bool {
        self.kind(frame) == Some(LINE as usize)
    }

    fn kinds(&self) -> &'static [&'static str] {
        KINDS
    }

    fn kind(&self, frame: &[u8]) -> Option<usize> {
        Some(unpack::<1, 0>(frame)?.words[0] as usize).filter(|kind| *kind < KINDS.len())
    }
}
