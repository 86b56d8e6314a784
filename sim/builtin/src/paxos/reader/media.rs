//! Reads the engine's files as they become durable, sync by sync. The format is the one that the
//! engine's `log` documents.
//!
//! A vote counts when its whole group was synced in a segment whose name, `log-N`, is durable; so
//! what is written into `tmp-N` counts from the sync of the directory that follows its renaming. A
//! promise counts when every copy of a promise with a durable name is at least as high: then any
//! copy that is left intact tells it. Sectors whose checksum does not fit count for nothing.
//!
//! A vote that has counted is never taken back, whatever recovery makes of it later. A group that is
//! already void when it reaches the disk never counts, and the provisional log of a repair counts only
//! with its snapshot (`headers`).

use std::rc::Rc;

use crc_fast::crc32_iscsi;
use synod_adapter::fact::value_hash;
use synod_adapter::process::{Durable, MediaReader};
use synod_port::files::FileName;

use super::headers::Headers;
use super::sectors::{SECTOR, at, is_sound, number, short, word};
use super::snapshots::Snapshots;

const PROMISE_MAGIC: &[u8] = b"SPR2";

/// Kind, slot, ballot round, ballot node: what a vote's record has before its value.
const VOTE: u8 = 1;
const VOTE_HEAD: usize = 18;
/// Kind, slot: what a value's record has before it that was learned.
const LEARNED: u8 = 2;
const LEARNED_HEAD: usize = 9;

/// What a file is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Role {
    /// `log-N`.
    Segment(u64),
    /// `tmp-N`.
    Prepared(u64),
    /// `promise-a-N` or `promise-b-N`.
    Promise,
}

impl Role {
    fn of(file: FileName) -> Option<Self> {
        let name = file.as_bytes();
        if let Some(digits) = name.strip_prefix(b"log-") {
            return number(digits).map(Self::Segment);
        }
        if let Some(digits) = name.strip_prefix(b"tmp-") {
            return number(digits).map(Self::Prepared);
        }
        (name.starts_with(b"promise-a-") || name.starts_with(b"promise-b-"))
            .then_some(Self::Promise)
    }
}

/// A group whose sectors did not all come yet.
#[derive(Clone, Default, Debug)]
struct Partial {
    segment: u64,
    group: u64,
    count: u16,
    next: u16,
    payload: Vec<u8>,
}

/// A copy of the promise that was synced.
#[derive(Clone, Copy, Debug)]
struct Promise {
    file: FileName,
    named: bool,
    /// None: its sector is damaged.
    ballot: Option<(u64, u8)>,
}

/// The reading of one node's files.
#[derive(Clone, Default, Debug)]
pub struct Media {
    /// Names are told; until then every name counts as durable.
    told: bool,
    /// Segments with a durable name.
    segments: Rc<Vec<u64>>,
    /// Copies of the promise with a durable name.
    copies: Rc<Vec<FileName>>,
    /// Votes that wait for their segment's name.
    waiting: Rc<Vec<(u64, Durable)>>,
    partial: Partial,
    promises: Vec<Promise>,
    /// The promise that was last reported.
    promised: Option<(u64, u8)>,
    snapshots: Snapshots,
    headers: Headers,
}

impl MediaReader for Media {
    fn synced(&mut self, file: FileName, sectors: &[(u32, &[u8])], found: &mut Vec<Durable>) {
        let role = Role::of(file);
        match role {
            Some(Role::Segment(segment) | Role::Prepared(segment)) => {
                let named = !self.told
                    || (matches!(role, Some(Role::Segment(_)))
                        && self.segments.binary_search(&segment).is_ok());
                if !named && let Some((0, header)) = sectors.first() {
                    self.headers.synced(segment, header);
                    // The header is written anew: an earlier file that was being prepared under
                    // this number is gone.
                    Rc::make_mut(&mut self.waiting).retain(|(other, _)| *other != segment);
                }
                let first = found.len();
                for (index, sector) in sectors.iter().filter(|(index, _)| *index > 0) {
                    self.sector(segment, *index, sector, found);
                }
                if !named && found.len() > first {
                    Rc::make_mut(&mut self.waiting)
                        .extend(found.drain(first..).map(|vote| (segment, vote)));
                }
                self.headers.hold(segment, found, first);
            }
            Some(Role::Promise) => {
                for (_, sector) in sectors.iter().filter(|(index, _)| *index == 0) {
                    let promise = Promise {
                        file,
                        named: self.copies.contains(&file),
                        ballot: promise(sector),
                    };
                    match self
                        .promises
                        .iter_mut()
                        .find(|promise| promise.file == file)
                    {
                        Some(known) => known.ballot = promise.ballot,
                        None => self.promises.push(promise),
                    }
                }
                self.weigh(found);
            }
            None => self.snapshots.synced(file, sectors, self.told, found),
        }
    }

    fn named(&mut self, names: &[FileName], found: &mut Vec<Durable>) {
        self.told = true;
        let first = found.len();
        self.snapshots.named(names, found);
        if found.len() > first {
            found.splice(first..first, self.headers.confirm());
        }
        let mut segments = Vec::with_capacity(names.len());
        let mut copies = Vec::new();
        for name in names {
            match Role::of(*name) {
                Some(Role::Segment(segment)) => segments.push(segment),
                Some(Role::Promise) => copies.push(*name),
                Some(Role::Prepared(_)) | None => {}
            }
        }
        segments.sort_unstable();
        if !self.waiting.is_empty() {
            // Segments are prepared one after another: what waits below the newest that has its
            // name was given up.
            let newest = segments.last().copied().unwrap_or(0);
            Rc::make_mut(&mut self.waiting).retain(|(segment, vote)| {
                if segments.binary_search(segment).is_ok() {
                    found.push(vote.clone());
                    self.headers.hold(*segment, found, found.len() - 1);
                }
                *segment > newest
            });
        }
        self.headers.named(&segments);
        if *self.segments != segments {
            self.segments = Rc::new(segments);
        }
        if *self.copies != copies {
            self.copies = Rc::new(copies);
        }
        let copies = &self.copies;
        self.promises.retain_mut(|promise| {
            let named = copies.contains(&promise.file);
            let removed = promise.named && !named;
            promise.named = named;
            !removed
        });
        self.weigh(found);
    }

    fn power_lost(&mut self) {
        // The name may still be that of a removed segment. If it is the new one's, recovery writes the records again.
        let is_unambiguous = |(segment, _): &(u64, Durable)| !self.segments.contains(segment);
        Rc::make_mut(&mut self.waiting).retain(is_unambiguous);
    }

    fn booted(&mut self) {
        if self.told {
            self.promises.retain(|promise| promise.named);
        }
    }

    fn fork(&self) -> Box<dyn MediaReader> {
        Box::new(self.clone())
    }
}

impl Media {
    /// One sector of a segment; a group that it completes gives its votes.
    fn sector(&mut self, segment: u64, index: u32, sector: &[u8], found: &mut Vec<Durable>) {
        let Ok(sector): Result<&[u8; SECTOR], _> = sector.try_into() else {
            return;
        };
        let (part, count, used) = (
            short(sector, at::INDEX),
            short(sector, at::COUNT),
            usize::from(short(sector, at::USED)),
        );
        if part >= count || used > SECTOR - at::PAYLOAD || !is_sound(segment, index, sector) {
            return;
        }
        let (group, payload) = (
            word(sector, at::GROUP),
            &sector[at::PAYLOAD..at::PAYLOAD + used],
        );
        if self.headers.is_void(segment, group) {
            return;
        }
        if count == 1 {
            return records(payload, found);
        }
        let partial = &mut self.partial;
        if part == 0 {
            partial.payload.clear();
            (partial.segment, partial.group, partial.count, partial.next) =
                (segment, group, count, 0);
        }
        if (partial.segment, partial.group, partial.count, partial.next)
            == (segment, group, count, part)
        {
            partial.payload.extend_from_slice(payload);
            partial.next += 1;
            if partial.next == count {
                records(&partial.payload, found);
                *partial = Partial::default();
            }
        }
    }

    /// Reports the promise that every copy with a durable name tells, when it has changed.
    fn weigh(&mut self, found: &mut Vec<Durable>) {
        let told = self.told;
        let counts = |promise: &&Promise| promise.named || !told;
        let pairs = |letter: &str| {
            self.promises
                .iter()
                .filter(counts)
                .any(|promise| promise.file.as_bytes().starts_with(letter.as_bytes()))
        };
        if !pairs("promise-a-") || !pairs("promise-b-") {
            return;
        }
        let lowest = self
            .promises
            .iter()
            .filter(counts)
            .filter_map(|promise| promise.ballot)
            .min();
        // Before names are told nobody says what was removed: the older pairs may be gone.
        let lowest = if told { lowest } else { self.best_pair() };
        if lowest != self.promised {
            self.promised = lowest;
            found.extend(lowest.map(Durable::Promise));
        }
    }

    /// The highest promise that both copies of a pair tell, whatever became of the others.
    fn best_pair(&self) -> Option<(u64, u8)> {
        let generation = |promise: &Promise| {
            promise
                .file
                .as_str()
                .get("promise-a-".len()..)
                .and_then(|number| number.parse::<u64>().ok())
        };
        let other = |one: &Promise| {
            self.promises
                .iter()
                .find(|other| other.file != one.file && generation(other) == generation(one))
        };
        self.promises
            .iter()
            .filter_map(|one| other(one)?.ballot.min(one.ballot))
            .max()
    }
}

/// The votes, and what was learned, among the records: length (u32), then so many bytes.
fn records(mut payload: &[u8], found: &mut Vec<Durable>) {
    while let Some((length, rest)) = payload.split_first_chunk::<4>() {
        let length = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
        let Some((record, rest)) = rest.split_at_checked(length) else {
            return;
        };
        payload = rest;
        if let Some((head, value)) = record.split_first_chunk::<VOTE_HEAD>()
            && head[0] == VOTE
        {
            found.push(Durable::Vote {
                slot: word(head, 1),
                ballot: (word(head, 9), head[17]),
                value: value_hash(value),
            });
        } else if let Some((head, value)) = record.split_first_chunk::<LEARNED_HEAD>()
            && head[0] == LEARNED
        {
            found.push(Durable::Learned {
                slot: word(head, 1),
                value: value_hash(value),
            });
        }
    }
}

/// The ballot of a promise's sector.
fn promise(sector: &[u8]) -> Option<(u64, u8)> {
    let sector: &[u8; SECTOR] = sector.try_into().ok()?;
    let sound = crc32_iscsi(&sector[4..]).to_le_bytes() == sector[..4];
    (sound && &sector[4..8] == PROMISE_MAGIC).then(|| (word(sector, 32), sector[48]))
}

#[doc(hidden)]
pub mod by_hand;

#[cfg(test)]
mod tests;
