//! Decodes the engine's files as they become durable. The engine's `log` module documents the
//! format.
//!
//! - An accept is durable once its whole group is synced in a segment with a durable name `log-N`.
//!   Records in `tmp-N` therefore count from the directory fsync that follows the rename.
//! - A promise is durable once every copy with a durable name holds at least its ballot. Any one
//!   intact copy is then enough to recover it.
//! - A sector with a bad checksum is ignored.
//!
//! An accept that was reported as durable is never retracted, even if recovery later drops it. A
//! group that is already void when it reaches the disk is never reported. The provisional log of a
//! repair is reported only together with its snapshot (see `headers`).

use std::rc::Rc;

use crc_fast::crc32_iscsi;
use synod_adapter::fact::value_hash;
use synod_adapter::process::{Durable, MediaReader};
use synod_port::files::FileName;

use super::headers::Headers;
use super::sectors::{SECTOR, at, is_sound, number, short, word};
use super::snapshots::Snapshots;

const PROMISE_MAGIC: &[u8] = b"SPR2";

/// The tag of an accept record.
const VOTE: u8 = 1;
/// The bytes before the value in an accept record: tag, slot, ballot round, ballot node.
const VOTE_HEAD: usize = 18;
/// The tag of a record with a learned value.
const LEARNED: u8 = 2;
/// The bytes before the value in a learned record: tag, slot.
const LEARNED_HEAD: usize = 9;

/// The kind of a file, from its name.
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

/// A group of which only some sectors are durable.
#[derive(Clone, Default, Debug)]
struct Partial {
    segment: u64,
    group: u64,
    count: u16,
    next: u16,
    payload: Vec<u8>,
}

/// A synced copy of the promise.
#[derive(Clone, Copy, Debug)]
struct Promise {
    file: FileName,
    /// Whether the file's name is durable.
    named: bool,
    /// The promised ballot, or `None` if the sector is corrupt.
    ballot: Option<(u64, u8)>,
}

/// The [`MediaReader`] for one replica of the engine.
#[derive(Clone, Default, Debug)]
pub struct Media {
    /// Whether `MediaReader::named` has been called. Until then, every name counts as durable.
    told: bool,
    /// The segments with a durable name, in ascending order.
    segments: Rc<Vec<u64>>,
    /// The promise files with a durable name.
    copies: Rc<Vec<FileName>>,
    /// The synced records whose segment has no durable name yet, with the segment number.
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
                    // A new header replaces any earlier file that was prepared under this number.
                    Rc::make_mut(&mut self.waiting).retain(|(other, _)| *other != segment);
                }
                let first = found.len();
                for (index, sector) in sectors.iter().filter(|(index, _)| *index > 0) {
                    self.sector(segment, *index, sector, found);
                }
                if !named && found.len() > first {
                    Rc::make_mut(&mut self.waiting)
                        .extend(found.drain(first..).map(|record| (segment, record)));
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
            // Segments are prepared in order, so an unnamed one below the newest named segment was
            // abandoned.
            let newest = segments.last().copied().unwrap_or(0);
            Rc::make_mut(&mut self.waiting).retain(|(segment, record)| {
                if segments.binary_search(segment).is_ok() {
                    found.push(record.clone());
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
        // The surviving name may refer to a removed segment with the same number. If it refers to
        // the new segment, recovery writes the records again.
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
    /// Decodes one sector of a segment, and reports the records of the group if it is complete.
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

    /// Reports the lowest ballot among the promise copies with a durable name, if it has changed.
    fn weigh(&mut self, found: &mut Vec<Durable>) {
        let tracks_names = self.told;
        let counts = |promise: &&Promise| promise.named || !tracks_names;
        let has_copy = |prefix: &str| {
            self.promises
                .iter()
                .filter(counts)
                .any(|promise| promise.file.as_bytes().starts_with(prefix.as_bytes()))
        };
        if !has_copy("promise-a-") || !has_copy("promise-b-") {
            return;
        }
        let lowest = self
            .promises
            .iter()
            .filter(counts)
            .filter_map(|promise| promise.ballot)
            .min();
        // Without a list of names, removals are invisible, and older pairs may be gone.
        let lowest = if tracks_names {
            lowest
        } else {
            self.best_pair()
        };
        if lowest != self.promised {
            self.promised = lowest;
            found.extend(lowest.map(Durable::Promise));
        }
    }

    /// Returns the highest ballot that both copies of some pair hold, ignoring the other pairs.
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

/// Decodes the accepts and learned values in a group's payload. Each record has a u32 length
/// prefix.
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

/// Decodes the ballot in a promise file's sector, or returns `None` if the sector is corrupt.
fn promise(sector: &[u8]) -> Option<(u64, u8)> {
    let sector: &[u8; SECTOR] = sector.try_into().ok()?;
    let is_intact = crc32_iscsi(&sector[4..]).to_le_bytes() == sector[..4];
    (is_intact && &sector[4..8] == PROMISE_MAGIC).then(|| (word(sector, 32), sector[48]))
}

#[doc(hidden)]
pub mod by_hand;

#[cfg(test)]
mod tests;
