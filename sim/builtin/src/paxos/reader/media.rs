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
//! repair is reported only together with its snapshot, and voids the old log then (see `headers`).

use std::rc::Rc;

use crc_fast::crc32_iscsi;
use synod_adapter::fact::value_hash;
use synod_adapter::process::{DurableRecord, Stop, StorageReader};
use synod_port::files::FileName;

use super::headers::Headers;
use super::membership::{decode_stop, generation_of};
use super::rings::{Rings, ring_number};
use super::sectors::{
    SECTOR, at, has_valid_checksum, is_own_promise, parse_decimal, u16_at, u64_at,
};
use super::snapshots::{Snapshots, snapshot_numbers};
use super::summaries::Summaries;

const PROMISE_MAGIC: &[u8] = b"SPR2";
/// The offset of the highest synced group in a promise file.
const PROMISE_SYNCED: usize = 8;
/// The offset of the incarnation in a promise file.
const PROMISE_INCARNATION: usize = 24;

/// The tag of an accept record.
const ACCEPT_RECORD: u8 = 1;
/// The bytes before the value in an accept record: tag, slot, ballot round, ballot node.
const ACCEPT_HEADER_BYTES: usize = 18;
/// The tag of a record with a learned value.
const LEARNED_RECORD: u8 = 2;
/// The bytes before the value in a learned record: tag, slot.
const LEARNED_HEADER_BYTES: usize = 9;

/// The kind of a file, from its name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum FileKind {
    /// `log-N`.
    Segment(u64),
    /// `tmp-N`.
    Prepared(u64),
    /// `promise-a-N` or `promise-b-N`.
    Promise,
}

impl FileKind {
    fn of(file: FileName) -> Option<Self> {
        let name = file.as_bytes();
        if let Some(digits) = name.strip_prefix(b"log-") {
            return parse_decimal(digits).map(Self::Segment);
        }
        if let Some(digits) = name.strip_prefix(b"tmp-") {
            return parse_decimal(digits).map(Self::Prepared);
        }
        (name.starts_with(b"promise-a-") || name.starts_with(b"promise-b-"))
            .then_some(Self::Promise)
    }
}

/// A group of which only some sectors are durable.
#[derive(Clone, Default, Debug)]
struct PartialGroup {
    segment: u64,
    group: u64,
    count: u16,
    next: u16,
    payload: Vec<u8>,
}

/// A synced copy of the promise.
#[derive(Clone, Copy, Debug)]
struct PromiseCopy {
    file: FileName,
    /// Whether the file's name is durable.
    has_durable_name: bool,
    /// The promised ballot, or `None` if the sector is corrupt.
    ballot: Option<(u64, u8)>,
}

/// The [`StorageReader`] for one replica of the engine.
#[derive(Clone, Default, Debug)]
pub struct SynodStorageReader {
    /// Whether `StorageReader::named` has been called. Until then, every name counts as durable.
    tracks_names: bool,
    /// The segments with a durable name, in ascending order.
    segments: Rc<Vec<u64>>,
    /// The promise files with a durable name.
    promise_files: Rc<Vec<FileName>>,
    /// The synced records whose segment has no durable name yet, with the segment number.
    waiting: Rc<Vec<(u64, DurableRecord)>>,
    partial: PartialGroup,
    promises: Vec<PromiseCopy>,
    /// The promise that was last reported.
    promised: Option<(u64, u8)>,
    snapshots: Snapshots,
    headers: Headers,
    rings: Rings,
    summaries: Summaries,
    /// The distinct stops that were decoded and not collected yet.
    stops: Vec<Stop>,
    /// The member's generation, from the intact promise copy that was synced last.
    generation: Option<u64>,
}

impl StorageReader for SynodStorageReader {
    fn synced(&mut self, file: FileName, sectors: &[(u32, &[u8])], found: &mut Vec<DurableRecord>) {
        if let Some(number) = ring_number(file) {
            self.rings.synced(file, number, sectors);
            return self.rings.report(found, &mut self.stops);
        }
        let role = FileKind::of(file);
        match role {
            Some(FileKind::Segment(segment) | FileKind::Prepared(segment)) => {
                let named = !self.tracks_names
                    || (matches!(role, Some(FileKind::Segment(_)))
                        && self.segments.binary_search(&segment).is_ok());
                if !named && let Some((0, header)) = sectors.first() {
                    self.headers.synced(segment, header, &mut self.summaries);
                    // A new header replaces any earlier file that was prepared under this number.
                    Rc::make_mut(&mut self.waiting).retain(|(other, _)| *other != segment);
                }
                let first = found.len();
                for (index, sector) in sectors.iter().filter(|(index, _)| *index > 0) {
                    self.decode_sector(segment, *index, sector, found);
                }
                if !named && found.len() > first {
                    Rc::make_mut(&mut self.waiting)
                        .extend(found.drain(first..).map(|record| (segment, record)));
                }
                self.headers.withhold(segment, found, first);
            }
            Some(FileKind::Promise) => {
                for (_, sector) in sectors.iter().filter(|(index, _)| *index == 0) {
                    let promise = PromiseCopy {
                        file,
                        has_durable_name: self.promise_files.contains(&file),
                        ballot: decode_promise(sector).filter(|_| is_own_promise(file, sector)),
                    };
                    if promise.ballot.is_some() {
                        self.generation = Some(generation_of(u64_at(sector, PROMISE_INCARNATION)));
                        self.summaries
                            .check_watermark(u64_at(sector, PROMISE_SYNCED), "a promise");
                    }
                    match self
                        .promises
                        .iter_mut()
                        .find(|promise| promise.file == file)
                    {
                        Some(known) => known.ballot = promise.ballot,
                        None => self.promises.push(promise),
                    }
                }
                self.report_promise(found);
            }
            None => {
                // The snapshot may get a name that a boot sees before the name is durable.
                if file.as_bytes().starts_with(b"new-") {
                    self.summaries.on_snapshot();
                }
                self.snapshots
                    .synced(file, sectors, self.tracks_names, found);
            }
        }
    }

    fn named(&mut self, names: &[FileName], found: &mut Vec<DurableRecord>) {
        self.tracks_names = true;
        let mut segments = Vec::with_capacity(names.len());
        let mut copies = Vec::new();
        for name in names {
            match FileKind::of(*name) {
                Some(FileKind::Segment(segment)) => segments.push(segment),
                Some(FileKind::Promise) => copies.push(*name),
                Some(FileKind::Prepared(_)) | None => {}
            }
        }
        segments.sort_unstable();
        let first = found.len();
        self.snapshots.on_names_durable(names, found);
        self.rings.on_names_durable(names);
        if found.len() > first {
            self.rings.on_snapshot_durable();
        }
        let newest_snapshot = snapshot_numbers(names).max().unwrap_or(0);
        let mut confirmed = self.headers.on_names_durable(&segments, newest_snapshot);
        self.rings.report(&mut confirmed, &mut self.stops);
        found.splice(first..first, confirmed);
        if !self.waiting.is_empty() {
            // Segments are prepared in order, so an unnamed one below the newest named segment was
            // abandoned.
            let newest = segments.last().copied().unwrap_or(0);
            Rc::make_mut(&mut self.waiting).retain(|(segment, record)| {
                if segments.binary_search(segment).is_ok() {
                    found.push(record.clone());
                    self.headers.withhold(*segment, found, found.len() - 1);
                }
                *segment > newest
            });
        }
        if *self.segments != segments {
            self.segments = Rc::new(segments);
        }
        if *self.promise_files != copies {
            self.promise_files = Rc::new(copies);
        }
        let copies = &self.promise_files;
        self.promises.retain_mut(|promise| {
            let named = copies.contains(&promise.file);
            let removed = promise.has_durable_name && !named;
            promise.has_durable_name = named;
            !removed
        });
        self.report_promise(found);
    }

    fn power_lost(&mut self) {
        // The surviving name may refer to a removed segment with the same number. If it refers to
        // the new segment, recovery writes the records again.
        let is_unambiguous = |(segment, _): &(u64, DurableRecord)| !self.segments.contains(segment);
        Rc::make_mut(&mut self.waiting).retain(is_unambiguous);
    }

    fn booted(&mut self) {
        if self.tracks_names {
            self.promises.retain(|promise| promise.has_durable_name);
        }
    }

    fn stops(&mut self, into: &mut Vec<Stop>) {
        into.append(&mut self.stops);
    }

    fn take_contradiction(&mut self) -> Option<String> {
        self.summaries.contradiction.take()
    }

    fn generation(&self) -> Option<u64> {
        self.generation.or(self.rings.generation)
    }

    fn fork(&self) -> Box<dyn StorageReader> {
        Box::new(self.clone())
    }
}

impl SynodStorageReader {
    /// Decodes one sector of a segment, and reports the records of the group if it is complete.
    fn decode_sector(
        &mut self,
        segment: u64,
        index: u32,
        sector: &[u8],
        found: &mut Vec<DurableRecord>,
    ) {
        let Ok(sector): Result<&[u8; SECTOR], _> = sector.try_into() else {
            return;
        };
        let (part, count, used) = (
            u16_at(sector, at::INDEX),
            u16_at(sector, at::COUNT),
            usize::from(u16_at(sector, at::USED)),
        );
        if part >= count
            || used > SECTOR - at::PAYLOAD
            || !has_valid_checksum(segment, index, sector)
        {
            return;
        }
        let (group, payload) = (
            u64_at(sector, at::GROUP),
            &sector[at::PAYLOAD..at::PAYLOAD + used],
        );
        if self.headers.is_void(segment, group) {
            return;
        }
        self.summaries
            .check_watermark(u64_at(sector, at::SYNCED), "a log sector");
        if count == 1 {
            self.summaries.on_group(group, records(payload));
            return decode_records(payload, found, &mut self.stops);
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
                self.summaries.on_group(group, records(&partial.payload));
                decode_records(&partial.payload, found, &mut self.stops);
                *partial = PartialGroup::default();
            }
        }
    }

    /// Reports the lowest ballot among the promise copies with a durable name, if it has changed.
    fn report_promise(&mut self, found: &mut Vec<DurableRecord>) {
        let tracks_names = self.tracks_names;
        let counts = |promise: &&PromiseCopy| promise.has_durable_name || !tracks_names;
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
            found.extend(lowest.map(DurableRecord::Promise));
        }
    }

    /// Returns the highest ballot that both copies of some pair hold, ignoring the other pairs.
    fn best_pair(&self) -> Option<(u64, u8)> {
        let generation = |promise: &PromiseCopy| {
            promise
                .file
                .as_str()
                .get("promise-a-".len()..)
                .and_then(|number| number.parse::<u64>().ok())
        };
        let other = |one: &PromiseCopy| {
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

/// Splits a group's payload into its records, each of which has a u32 length prefix.
fn records(mut payload: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = payload.split_first_chunk::<4>()?;
        let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
        let (record, rest) = rest.split_at_checked(length)?;
        payload = rest;
        Some(record)
    })
}

/// Decodes the accepts and learned values in a group's payload. Accepted values that are stops are
/// also added to `stops`.
pub(super) fn decode_records(
    payload: &[u8],
    found: &mut Vec<DurableRecord>,
    stops: &mut Vec<Stop>,
) {
    for record in records(payload) {
        if let Some((head, value)) = record.split_first_chunk::<ACCEPT_HEADER_BYTES>()
            && head[0] == ACCEPT_RECORD
        {
            stops.extend(decode_stop(value).filter(|stop| !stops.contains(stop)));
            found.push(DurableRecord::Vote {
                slot: u64_at(head, 1),
                ballot: (u64_at(head, 9), head[17]),
                value: value_hash(value),
            });
        } else if let Some((head, value)) = record.split_first_chunk::<LEARNED_HEADER_BYTES>()
            && head[0] == LEARNED_RECORD
        {
            found.push(DurableRecord::Learned {
                slot: u64_at(head, 1),
                value: value_hash(value),
            });
        }
    }
}

/// Decodes the ballot in a promise file's sector, or returns `None` if the sector is corrupt.
fn decode_promise(sector: &[u8]) -> Option<(u64, u8)> {
    let sector: &[u8; SECTOR] = sector.try_into().ok()?;
    let is_intact = crc32_iscsi(&sector[4..]).to_le_bytes() == sector[..4];
    (is_intact && &sector[4..8] == PROMISE_MAGIC).then(|| (u64_at(sector, 32), sector[48]))
}

#[doc(hidden)]
pub mod test_files;

#[cfg(test)]
mod tests;
