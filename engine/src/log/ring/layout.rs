//! The offsets and encodings in a ring's file.

use std::ops::Range;

use crc_fast::crc32_iscsi;
use synod_port::files::FileName;
use synod_port::memory::LINE_BYTES;

use crate::codec::record;
use crate::config::SECTOR;
use crate::log::promise::{CopyId, PromiseCopy, SyncedEnd};
use crate::log::sector::{self, RING_MAGIC, u64_at};
use crate::log::segment::{UnknownFormat, numbered_name};
use crate::record::Record;

pub(crate) const PREFIX: &str = "log-pmem-";
pub(crate) const TEMPORARY_PREFIX: &str = "tmp-pmem-";

pub(crate) const SWITCH_OFFSET: u64 = 0;
pub(crate) const HEADER_BYTES: u64 = SECTOR as u64;
/// The offset of the batches.
pub(crate) const DATA_OFFSET: u64 = 3 * HEADER_BYTES;
/// The bytes of a file that are not part of its capacity.
pub(crate) const OVERHEAD_BYTES: u64 = 5 * HEADER_BYTES;
/// The largest capacity, which the switch can still count in lines.
pub(crate) const MAX_CAPACITY: u64 = 1 << 36;
/// The bytes of a batch before its records.
pub(crate) const BATCH_HEAD_BYTES: u64 = 16;

/// Returns the name of ring `number`.
pub(crate) fn file_name(number: u64) -> FileName {
    numbered_name(PREFIX, number)
}

/// Returns the offsets of the two copies of a header slot, in a ring of `capacity` bytes.
pub(crate) const fn header_offsets(capacity: u64, slot: u64) -> [u64; 2] {
    let within = slot * HEADER_BYTES;
    [HEADER_BYTES + within, DATA_OFFSET + capacity + within]
}

/// Returns the one or two ranges of the file that hold `positions`, which span at most one lap.
pub(crate) fn file_ranges(
    capacity: u64,
    positions: Range<u64>,
) -> impl Iterator<Item = Range<u64>> {
    let (start, length) = (positions.start % capacity, positions.end - positions.start);
    let first = length.min(capacity - start);
    let ranges = [start..start + first, 0..length - first].into_iter();
    let ranges = ranges.filter(|range| !range.is_empty());
    ranges.map(|range| DATA_OFFSET + range.start..DATA_OFFSET + range.end)
}

/// Converts offsets within a buffer to its indices.
pub(crate) fn indices(offsets: Range<u64>) -> Range<usize> {
    let index = |offset| usize::try_from(offset).unwrap_or(usize::MAX);
    index(offsets.start)..index(offsets.end)
}

/// The word that commits: it selects a header and ends the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Switch {
    pub slot: u64,
    /// The distance from the tail in that slot's header to the end of the log.
    pub used_bytes: u64,
}

impl Switch {
    pub(crate) fn encode(self, ring: u64) -> [u8; 8] {
        let fields = (self.used_bytes / LINE_BYTES) << 1 | self.slot;
        let mut summed = [0; 12];
        summed[..8].copy_from_slice(&ring.to_le_bytes());
        summed[8..].copy_from_slice(&fields.to_le_bytes()[..4]);
        (u64::from(crc32_iscsi(&summed)) << 32 | fields).to_le_bytes()
    }

    /// Decodes the word at the start of `bytes`. Returns `None` if it is corrupt.
    pub(crate) fn decode(ring: u64, bytes: &[u8]) -> Option<Self> {
        let word = *bytes.first_chunk()?;
        let fields = u64::from_le_bytes(word) & u64::from(u32::MAX);
        let switch = Self {
            slot: fields & 1,
            used_bytes: (fields >> 1) * LINE_BYTES,
        };
        (switch.encode(ring) == word).then_some(switch)
    }
}

/// The content of a header slot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RingHeader {
    /// The promise. Its `generation`, `writes` and `synced` have no meaning in a ring.
    pub promise: PromiseCopy,
    /// The number in the file's name.
    pub number: u64,
    /// The number of headers that the file has had.
    pub sequence: u64,
    pub capacity: u64,
    /// The position of the first batch.
    pub tail: u64,
    /// While the ring is provisional, the ring that a repair is replacing. Otherwise 0.
    pub replaces: u64,
    /// Masks the position in each batch, so that clients cannot predict it.
    pub salt: u64,
}

impl RingHeader {
    pub(crate) const fn slot(&self) -> u64 {
        self.sequence % 2
    }

    pub(crate) fn encode(&self) -> [u8; SECTOR] {
        let mut bytes = self.promise.sector(CopyId::A);
        bytes[4..8].copy_from_slice(RING_MAGIC);
        for (at, field) in [
            (8, self.tail),
            (16, self.number),
            (40, self.sequence),
            (72, self.capacity),
            (80, self.replaces),
            (88, self.salt),
        ] {
            bytes[at..at + 8].copy_from_slice(&field.to_le_bytes());
        }
        sector::write_checksum(&mut bytes);
        bytes
    }

    /// Decodes one copy. Returns `None` if it is corrupt.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Result<Self, UnknownFormat>> {
        if !sector::has_valid_checksum(bytes) {
            return None;
        }
        if &bytes[4..8] != RING_MAGIC {
            return sector::has_unknown_magic(bytes).then_some(Err(UnknownFormat));
        }
        let header = Self {
            promise: PromiseCopy {
                generation: 0,
                writes: 0,
                synced: SyncedEnd::default(),
                ..PromiseCopy::fields_of(bytes)
            },
            tail: u64_at(bytes, 8),
            number: u64_at(bytes, 16),
            sequence: u64_at(bytes, 40),
            capacity: u64_at(bytes, 72),
            replaces: u64_at(bytes, 80),
            salt: u64_at(bytes, 88),
        };
        let is_aligned = (header.tail | header.capacity).is_multiple_of(LINE_BYTES);
        let is_in_range = (1..=MAX_CAPACITY).contains(&header.capacity)
            && header.tail.max(header.sequence) < 1 << 63;
        Some(
            (is_aligned && is_in_range)
                .then_some(header)
                .ok_or(UnknownFormat),
        )
    }
}

/// Returns the space that a batch takes if its records have `record_bytes` bytes.
pub(crate) const fn batch_bytes(record_bytes: u64) -> u64 {
    (BATCH_HEAD_BYTES + record_bytes).next_multiple_of(LINE_BYTES)
}

/// Appends the padded batch with `records` to `out`.
pub(crate) fn put_batch(out: &mut Vec<u8>, salted_position: u64, records: &[Record]) {
    let start = out.len();
    out.extend_from_slice(&[0; 8]);
    out.extend_from_slice(&salted_position.to_le_bytes());
    records.iter().for_each(|it| record::put(out, it));
    let batch = &mut out[start..];
    let length = batch.len() as u64 - BATCH_HEAD_BYTES;
    batch[4..8].copy_from_slice(&length.to_le_bytes()[..4]);
    sector::write_checksum(batch);
    out.resize(start + indices(0..batch_bytes(length)).end, 0);
}
