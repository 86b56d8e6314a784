//! An independent decoder of the engine's messages and files, for the checkers.
//!
//! It follows the documented formats and shares no code with the engine, so a bug in the engine's
//! codec or log is not repeated here.
//!
//! A frame has this layout, with little-endian integers:
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | CRC-32C of the rest of the frame |
//! | 4 | version, 1 |
//! | 5 | class: 1 peer, 2 request, 3 reply |
//! | 6..14 | cluster |
//! | 14 | sender |
//! | 15..23 | incarnation of the sender |
//! | 23 | kind of the body, within its class |
//! | 24.. | body |
//!
//! A ballot is a round (u64) and a node (u8). [`media`] decodes the files.

mod data_loss;
mod headers;
pub mod media;
mod membership;
mod rings;
mod sectors;
mod snapshots;
mod summaries;

use crc_fast::crc32_iscsi;
use synod_adapter::data_loss::{DataLoss, StoredFile};
use synod_adapter::fact::value_hash;
use synod_adapter::membership::{Configuration, Deployment};
use synod_adapter::process::{
    Acknowledgement, Claim, MessageInfo, Promise, PromiseEntry, Reader, Stop, StorageReader,
};

use crate::paxos::reader::media::SynodStorageReader;

/// The offsets of a frame's fields.
mod at {
    pub const VERSION: usize = 4;
    pub const CLASS: usize = 5;
    pub const KIND: usize = 23;
    pub const BODY: usize = 24;
}

const VERSION: u8 = 1;
const CLASS_PEER: u8 = 1;
const CLASS_REPLY: u8 = 3;

/// The tags of the peer messages that need their own decoding.
mod kind {
    pub const PREPARE: u8 = 3;
    pub const PROMISE: u8 = 4;
    pub const ACCEPT: u8 = 5;
    pub const ACCEPTED: u8 = 6;
    pub const HEARTBEAT: u8 = 8;
    pub const CATCH_UP: u8 = 10;
    pub const CATCH_UP_REPLY: u8 = 11;
    pub const FETCH_SNAPSHOT: u8 = 13;
    pub const SNAPSHOT_PART: u8 = 14;
    /// The first of the messages that software version 1 does not know.
    pub const FIRST_CONTROL: u8 = 15;
}

/// The tags of the replies that acknowledge a request.
mod reply {
    pub const REGISTERED: u8 = 1;
    pub const DONE: u8 = 2;
    pub const READ: u8 = 3;
}

/// The names of the peer messages, indexed by tag minus 1.
const NAMES: [&str; 40] = [
    "canvass",
    "canvass-reply",
    "prepare",
    "promise",
    "accept",
    "accepted",
    "reject",
    "heartbeat",
    "heartbeat-reply",
    "catch-up",
    "catch-up-reply",
    "resign",
    "fetch-snapshot",
    "snapshot-part",
    "hello",
    "unknown-disk",
    "read-index",
    "read-index-reply",
    "lease-request",
    "lease-grant",
    "lease-release",
    "take-over",
    "profile",
    "profile-reply",
    "digest",
    "boots",
    "boot-verdict",
    "later-boot",
    "low-space",
    "accept-backlog",
    "boot-inquiry",
    "boot-inquiry-reply",
    "max-machine-version",
    "keepalive",
    "room-request",
    "room",
    "first-machine-version",
    "budget",
    "space-offer",
    "space-request",
];

/// The size of an encoded ballot in bytes.
const BALLOT: usize = 9;
/// The offset of the value in an `accept`.
const ACCEPT_VALUE: usize = at::BODY + BALLOT + 8 + 8 + 4;
/// The size of the request id at the start of a reply's body: a tag (u8) and two u64.
const REQUEST_ID: usize = 17;

/// The [`Reader`] for the engine's messages and files.
#[derive(Clone, Copy, Debug)]
pub struct SynodReader;

impl SynodReader {
    /// Returns the ballot of a heartbeat, if the ballot belongs to the sender.
    ///
    /// For speed, the checksum is not verified. A leader repeats its heartbeat, so missing one is
    /// harmless.
    #[must_use]
    pub fn leads(from: u8, bytes: &[u8]) -> Option<(u64, u8)> {
        Self::own_ballot(kind::HEARTBEAT, from, bytes)
    }

    /// Returns the ballot of a prepare, if the ballot belongs to the sender. The checksum is not
    /// verified.
    #[must_use]
    pub fn campaigns(from: u8, bytes: &[u8]) -> Option<(u64, u8)> {
        Self::own_ballot(kind::PREPARE, from, bytes)
    }

    fn own_ballot(tag: u8, from: u8, bytes: &[u8]) -> Option<(u64, u8)> {
        if bytes.get(at::KIND) != Some(&tag) {
            return None;
        }
        ballot_at(bytes, at::BODY).filter(|ballot| ballot.1 == from)
    }
}

impl Reader for SynodReader {
    fn boot_announcement(&self) -> Option<&'static str> {
        Some("boots")
    }

    fn free_file_prefix(&self) -> Option<&'static str> {
        Some("reserve")
    }

    fn kinds(&self) -> &'static [&'static str] {
        &NAMES
    }

    fn kind(&self, bytes: &[u8]) -> Option<usize> {
        let number = usize::from(*bytes.get(at::KIND)?).checked_sub(1)?;
        (number < NAMES.len()).then_some(number)
    }

    fn describe(&self, bytes: &[u8]) -> Option<MessageInfo> {
        let (sum, rest) = bytes.split_at_checked(4)?;
        if sum != crc32_iscsi(rest).to_le_bytes()
            || bytes.get(at::VERSION) != Some(&VERSION)
            || bytes.get(at::CLASS) != Some(&CLASS_PEER)
        {
            return None;
        }
        let kind = *bytes.get(at::KIND)?;
        let name = NAMES[self.kind(bytes)?];
        let without_ballot = [
            kind::CATCH_UP,
            kind::CATCH_UP_REPLY,
            kind::FETCH_SNAPSHOT,
            kind::SNAPSHOT_PART,
        ];
        let ballot = if without_ballot.contains(&kind) || kind >= kind::FIRST_CONTROL {
            None
        } else {
            Some(ballot_at(bytes, at::BODY)?)
        };
        let slot = match kind {
            kind::CATCH_UP | kind::CATCH_UP_REPLY => Some(u64_at(bytes, at::BODY)?),
            kind::PREPARE | kind::PROMISE | kind::ACCEPT => Some(u64_at(bytes, at::BODY + BALLOT)?),
            kind::ACCEPTED => u64_at(bytes, at::BODY + BALLOT + 4),
            _ => None,
        };
        Some(MessageInfo {
            kind: name,
            ballot,
            slot,
            claim: self.claim(bytes),
        })
    }

    fn claim(&self, bytes: &[u8]) -> Claim {
        match bytes.get(at::KIND) {
            Some(&kind::PROMISE) if bytes[at::CLASS] == CLASS_PEER => {
                decode_promise(bytes, |_| {}).map_or(Claim::Nothing, Claim::Promise)
            }
            Some(&kind::ACCEPTED) if bytes[at::CLASS] == CLASS_PEER => {
                decode_accepted(bytes).unwrap_or_default()
            }
            Some(&kind::ACCEPT) if bytes[at::CLASS] == CLASS_PEER => {
                decode_accept(bytes).unwrap_or_default()
            }
            _ => Claim::Nothing,
        }
    }

    fn epoch(&self, (round, _): (u64, u8)) -> u64 {
        membership::epoch_of_round(round)
    }

    fn ballot_epoch(&self, configuration: &Configuration) -> u64 {
        membership::ballot_epoch(configuration)
    }

    fn proposed_stop(&self, bytes: &[u8]) -> Option<Stop> {
        let is_accept =
            bytes.get(at::KIND) == Some(&kind::ACCEPT) && bytes[at::CLASS] == CLASS_PEER;
        membership::decode_stop(bytes.get(ACCEPT_VALUE..).filter(|_| is_accept)?)
    }

    fn reported_stops(&self, bytes: &[u8]) -> Vec<Stop> {
        let mut stops = Vec::new();
        decode_promise(bytes, |value| stops.extend(membership::decode_stop(value)));
        stops
    }

    fn is_promise(&self, bytes: &[u8]) -> bool {
        bytes.get(at::KIND) == Some(&kind::PROMISE) && bytes[at::CLASS] == CLASS_PEER
    }

    fn acknowledged(&self, bytes: &[u8]) -> Option<Acknowledgement> {
        const OUTCOME: usize = at::BODY + REQUEST_ID;
        if *bytes.get(at::CLASS)? != CLASS_REPLY {
            return None;
        }
        match *bytes.get(at::KIND)? {
            // A session id is the log position that opened it: `(slot + 1) << 16 | index`.
            reply::REGISTERED => Some(Acknowledgement::Registered {
                slot: (u64_at(bytes, OUTCOME)? >> 16).checked_sub(1)?,
            }),
            reply::DONE => Some(Acknowledgement::Done {
                session: u64_at(bytes, at::BODY + 1)?,
                sequence: u64_at(bytes, at::BODY + 9)?,
                slot: u64_at(bytes, OUTCOME)?,
                index: u16::from_le_bytes(*bytes.get(OUTCOME + 8..)?.first_chunk()?),
                result: value_hash(bytes.get(OUTCOME + 14..)?),
            }),
            reply::READ => Some(Acknowledgement::Read {
                below: u64_at(bytes, OUTCOME)?,
            }),
            _ => None,
        }
    }

    fn data_loss(&self, files: &[StoredFile], deployment: &Deployment) -> Option<DataLoss> {
        data_loss::assess(files, deployment.founders.len())
    }

    fn media(&self) -> Option<Box<dyn StorageReader>> {
        Some(Box::new(SynodStorageReader::default()))
    }
}

/// Decodes the body of an `accepted`: ballot, count (u32), slots.
fn decode_accepted(bytes: &[u8]) -> Option<Claim> {
    let ballot = ballot_at(bytes, at::BODY)?;
    let slots = bytes.get(at::BODY + BALLOT + 4..)?;
    Some(Claim::Votes(
        ballot,
        slots
            .as_chunks()
            .0
            .iter()
            .map(|slot| u64::from_le_bytes(*slot))
            .collect(),
    ))
}

/// Decodes the body of an `accept`: ballot, slot, first slot not known to be chosen, length (u32),
/// value.
fn decode_accept(bytes: &[u8]) -> Option<Claim> {
    const SLOT: usize = at::BODY + BALLOT;
    const LENGTH: usize = SLOT + 8 + 8;
    let value = bytes.get(ACCEPT_VALUE..)?;
    (usize::try_from(u32_at(bytes, LENGTH)?) == Ok(value.len())).then_some(Claim::Proposal {
        ballot: ballot_at(bytes, at::BODY)?,
        slot: u64_at(bytes, SLOT)?,
        value: value_hash(value),
    })
}

/// Decodes the body of a `promise`: ballot, first slot, whether another chunk follows (u8), first
/// slot of that chunk, first slot not known to be chosen, count (u32), entries.
///
/// Each entry has: slot, ballot, whether the value is chosen (u8), length (u32), value.
/// `on_value` is called with the value of each entry.
fn decode_promise(bytes: &[u8], mut on_value: impl FnMut(&[u8])) -> Option<Promise> {
    const FROM: usize = at::BODY + BALLOT;
    const MORE: usize = FROM + 8;
    const NEXT: usize = MORE + 1;
    const COUNT: usize = NEXT + 8 + 8;
    const REPORT: usize = 8 + BALLOT + 1 + 4;
    let count = usize::try_from(u32_at(bytes, COUNT)?).ok()?;
    let mut rest = bytes.get(COUNT + 4..)?;
    let mut reports = Vec::with_capacity(count.min(rest.len() / REPORT));
    for _ in 0..count {
        let (head, tail) = rest.split_at_checked(REPORT)?;
        let value = usize::try_from(u32_at(head, REPORT - 4)?).ok()?;
        let (value, tail) = tail.split_at_checked(value)?;
        on_value(value);
        reports.push(PromiseEntry {
            slot: u64_at(head, 0)?,
            ballot: ballot_at(head, 8)?,
            value: value_hash(value),
            chosen: head[8 + BALLOT] == 1,
        });
        rest = tail;
    }
    Some(Promise {
        ballot: ballot_at(bytes, at::BODY)?,
        from: u64_at(bytes, FROM)?,
        next: if bytes[MORE] == 1 {
            Some(u64_at(bytes, NEXT)?)
        } else {
            None
        },
        reports,
    })
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn ballot_at(bytes: &[u8], at: usize) -> Option<(u64, u8)> {
    Some((u64_at(bytes, at)?, *bytes.get(at + 8)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(class: u8, kind: u8, body: &[&[u8]]) -> Vec<u8> {
        let mut rest = vec![VERSION, class];
        rest.extend_from_slice(&77u64.to_le_bytes());
        rest.push(2);
        rest.extend_from_slice(&9u64.to_le_bytes());
        rest.push(kind);
        rest.extend(body.concat());
        [&crc32_iscsi(&rest).to_le_bytes()[..], &rest].concat()
    }

    const ROUND: [u8; 8] = 6u64.to_le_bytes();

    /// Encodes a peer message whose `fields` follow the ballot 6.r2.
    fn peer_frame(kind: u8, fields: &[&[u8]]) -> Vec<u8> {
        frame(CLASS_PEER, kind, &[&ROUND, &[1], &fields.concat()])
    }

    fn n(word: u64) -> [u8; 8] {
        word.to_le_bytes()
    }

    /// A promise chunk for ballot 6.r2 that covers the slots 40..50 and reports two accepts.
    fn promise_chunk() -> Vec<u8> {
        promise_of(b"abc")
    }

    /// Like [`promise_chunk`], with `last` as the value of the second accept.
    fn promise_of(last: &[u8]) -> Vec<u8> {
        let report = |slot: u64, node: u8, chosen: u8, value: &[u8]| {
            let length = u32::try_from(value.len()).unwrap().to_le_bytes();
            [&n(slot)[..], &n(5), &[node, chosen], &length, value].concat()
        };
        peer_frame(
            kind::PROMISE,
            &[
                &n(40),
                &[1],
                &n(50),
                &n(41),
                &2u32.to_le_bytes(),
                &report(41, 0, 1, b""),
                &report(43, 2, 0, last),
            ],
        )
    }

    #[test]
    fn stop_in_a_promise_is_decoded() {
        let change = membership::tests::change(5);
        let stop = membership::decode_stop(&change).unwrap();
        assert_eq!(SynodReader.reported_stops(&promise_of(&change)), [stop]);
        assert_eq!(SynodReader.reported_stops(&promise_chunk()), []);
    }

    #[test]
    fn only_promise_accept_and_accepted_messages_make_claims() {
        let promise = Claim::Promise(Promise {
            ballot: (6, 1),
            from: 40,
            next: Some(50),
            reports: vec![
                PromiseEntry {
                    slot: 41,
                    ballot: (5, 0),
                    value: value_hash(b""),
                    chosen: true,
                },
                PromiseEntry {
                    slot: 43,
                    ballot: (5, 2),
                    value: value_hash(b"abc"),
                    chosen: false,
                },
            ],
        });
        let expected = MessageInfo {
            kind: "promise",
            ballot: Some((6, 1)),
            slot: Some(40),
            claim: promise.clone(),
        };
        assert_eq!(SynodReader.claim(&promise_chunk()), promise);
        assert_eq!(SynodReader.describe(&promise_chunk()), Some(expected));
        let last = peer_frame(kind::PROMISE, &[&n(40), &[0; 21]]);
        let empty = Promise {
            ballot: (6, 1),
            from: 40,
            ..Promise::default()
        };
        assert_eq!(SynodReader.claim(&last), Claim::Promise(empty));
        let accepted = peer_frame(kind::ACCEPTED, &[&2u32.to_le_bytes(), &n(3), &n(5)]);
        assert_eq!(
            SynodReader.claim(&accepted),
            Claim::Votes((6, 1), vec![3, 5])
        );
        assert_eq!(SynodReader.describe(&accepted).unwrap().slot, Some(3));
        let accept = peer_frame(kind::ACCEPT, &[&n(7), &n(5), &3u32.to_le_bytes(), b"abc"]);
        let proposal = Claim::Proposal {
            ballot: (6, 1),
            slot: 7,
            value: value_hash(b"abc"),
        };
        assert_eq!(SynodReader.claim(&accept), proposal);
        assert_eq!(
            SynodReader.claim(&accept[..accept.len() - 1]),
            Claim::Nothing
        );
        let claims = [kind::PROMISE, kind::ACCEPT, kind::ACCEPTED];
        for kind in (1..=12).filter(|kind| !claims.contains(kind)) {
            let message = peer_frame(kind, &[&[0; 40]]);
            assert_eq!(SynodReader.claim(&message), Claim::Nothing);
            assert_eq!(
                SynodReader.describe(&message).unwrap().kind,
                NAMES[usize::from(kind) - 1]
            );
        }
        assert_eq!(
            SynodReader.claim(&frame(CLASS_REPLY, kind::PROMISE, &[&ROUND, &[1]])),
            Claim::Nothing
        );
    }

    #[test]
    fn a_corrupt_frame_is_not_described_and_a_truncated_frame_makes_no_claim() {
        let promise = promise_chunk();
        for at in 0..promise.len() {
            let mut bytes = promise.clone();
            bytes[at] ^= 1;
            assert_eq!(SynodReader.describe(&bytes), None);
            assert_eq!(SynodReader.describe(&promise[..at]), None);
            assert_eq!(SynodReader.claim(&promise[..at]), Claim::Nothing);
        }
        assert_eq!(SynodReader.describe(&peer_frame(u8::MAX, &[])), None);
        assert_eq!(SynodReader.describe(&peer_frame(0, &[])), None);
    }

    #[test]
    fn successful_replies_decode_to_their_log_position() {
        let id = |tag: u8, a: u64, b: u64| [&[tag][..], &n(a), &n(b)].concat();
        let (nonce, numbered) = (id(1, 5, 0), id(2, 70, 8));
        let registered = frame(CLASS_REPLY, reply::REGISTERED, &[&nonce, &n(4 << 16 | 2)]);
        assert_eq!(
            SynodReader.acknowledged(&registered),
            Some(Acknowledgement::Registered { slot: 3 })
        );
        let done = frame(
            CLASS_REPLY,
            reply::DONE,
            &[
                &numbered,
                &n(12),
                &1u16.to_le_bytes(),
                &2u32.to_le_bytes(),
                b"ok",
            ],
        );
        let expected = Acknowledgement::Done {
            session: 70,
            sequence: 8,
            slot: 12,
            index: 1,
            result: value_hash(b"ok"),
        };
        assert_eq!(SynodReader.acknowledged(&done), Some(expected));
        let read = frame(
            CLASS_REPLY,
            reply::READ,
            &[&nonce, &n(9), &0u32.to_le_bytes()],
        );
        assert_eq!(
            SynodReader.acknowledged(&read),
            Some(Acknowledgement::Read { below: 9 })
        );
        for refusal in 4..=7 {
            assert_eq!(
                SynodReader.acknowledged(&frame(CLASS_REPLY, refusal, &[&numbered, &[0; 2]])),
                None
            );
        }
        for at in 0..registered.len() {
            assert_eq!(SynodReader.acknowledged(&registered[..at]), None);
        }
        assert_eq!(
            SynodReader.acknowledged(&frame(CLASS_PEER, reply::DONE, &[&[0; 60]])),
            None
        );
    }
}
