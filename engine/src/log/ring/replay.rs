//! Decodes a ring's file, and tells a torn tail from corruption. These are pure functions of the
//! file's bytes.

use std::borrow::Cow;
use std::ops::Range;

use crc_fast::crc32_iscsi;
use synod_port::memory::LINE_BYTES;

use super::injected;
use super::layout::{
    BATCH_HEAD_BYTES, HEADER_BYTES, OVERHEAD_BYTES, RingHeader, SWITCH_OFFSET, Switch, batch_bytes,
    file_ranges, header_offsets, indices,
};
use super::state::RingState;
use crate::bugs::Bug;
use crate::codec::record;
use crate::config::SECTOR;
use crate::io::{Halt, Unsupported};
use crate::log::salvaged_records::SalvagedRecords;
use crate::log::sector::u64_at;
use crate::probe::Probe;
use crate::record::Record;

/// The bytes of a ring's file. Those that could not be read are zero.
#[derive(Clone, Copy)]
pub(crate) struct RingImage<'a> {
    pub number: u64,
    pub bytes: &'a [u8],
}

/// The active header and the end of the log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RingHead {
    pub header: RingHeader,
    /// `None` if the switch is corrupt, or the file has the wrong length.
    pub end: Option<u64>,
    /// Whether both copies of the header are intact.
    pub is_redundant: bool,
}

/// A batch at some place in the ring, as its first line describes it.
pub(super) struct StoredBatch<'a> {
    pub position: u64,
    pub bytes: u64,
    pub is_intact: bool,
    /// The head and the records, without the padding.
    content: Cow<'a, [u8]>,
}

impl StoredBatch<'_> {
    pub(super) fn records(&self) -> Result<Vec<Record>, crate::codec::Malformed> {
        record::records(&self.content[indices(0..BATCH_HEAD_BYTES).end..]).collect()
    }
}

impl<'a> RingImage<'a> {
    /// Decodes the switch and the header.
    pub(crate) fn head(self, probe: &mut impl Probe) -> Result<RingHead, Halt> {
        let capacity = (self.bytes.len() as u64).saturating_sub(OVERHEAD_BYTES);
        let switch = Switch::decode(self.number, self.slice(SWITCH_OFFSET..LINE_BYTES));
        let switch = injected::read_unaligned_switch(self, switch, probe);
        let slots = [self.slot(capacity, 0)?, self.slot(capacity, 1)?];
        let active = match (switch, slots) {
            (Some(switch), [first, second]) => {
                if switch.slot == 0 {
                    first
                } else {
                    second
                }
            }
            // Either slot may be the active one, and the later one has the higher promise.
            (None, [Some(first), Some(second)]) => {
                let is_first_later = first.0.sequence > second.0.sequence;
                match probe.flip(Bug::PmemCorruptSwitchTakesFirstHeader, is_first_later, true) {
                    true => Some(first),
                    false => Some(second),
                }
            }
            (None, _) => None,
        };
        let (header, is_redundant) = active.ok_or(Halt::PromiseLost)?;
        let switch = switch.filter(|it| header.capacity == capacity && it.used_bytes <= capacity);
        Ok(RingHead {
            header,
            end: switch.map(|switch| header.tail + switch.used_bytes),
            is_redundant,
        })
    }

    /// Returns the later intact copy in a header slot, and whether the other copy equals it.
    fn slot(self, capacity: u64, slot: u64) -> Result<Option<(RingHeader, bool)>, Halt> {
        let copies = header_offsets(capacity, slot).map(|offset| {
            let copy = RingHeader::decode(self.slice(offset..offset + HEADER_BYTES));
            let copy = copy.transpose().map_err(|_| Halt::Foreign)?;
            Ok(copy.filter(|copy| copy.number == self.number && copy.slot() == slot))
        });
        let copies = [copies[0]?, copies[1]?];
        let later = copies
            .into_iter()
            .flatten()
            .max_by_key(|copy| copy.sequence);
        Ok(later.map(|later| (later, copies[0] == copies[1])))
    }

    /// Returns the bytes at `offsets`, or none if the file is too short.
    pub(super) fn slice(self, offsets: Range<u64>) -> &'a [u8] {
        self.bytes.get(indices(offsets)).unwrap_or_default()
    }

    /// Decodes the batch in the place of `position`, unless it would reach beyond `limit`.
    pub(super) fn batch_at(
        self,
        header: &RingHeader,
        position: u64,
        limit: u64,
    ) -> Option<StoredBatch<'a>> {
        let read = |length: u64| {
            let mut parts = file_ranges(header.capacity, position..position + length);
            let first = self.slice(parts.next().unwrap_or_default());
            parts.next().map_or(Cow::Borrowed(first), |second| {
                Cow::Owned([first, self.slice(second)].concat())
            })
        };
        let head = read(BATCH_HEAD_BYTES);
        let length = u64_at(&head, 0) >> 32;
        let bytes = batch_bytes(length);
        let content = (position + bytes <= limit).then(|| read(BATCH_HEAD_BYTES + length))?;
        Some(StoredBatch {
            position: u64_at(&head, 8) ^ header.salt,
            bytes,
            is_intact: length > 0 && crc32_iscsi(&content[4..]).to_le_bytes() == content[..4],
            content,
        })
    }

    /// Whether the first line at `position` has that position. It is cheaper than a checksum.
    fn claims_position(self, header: &RingHeader, position: u64) -> bool {
        let line = file_ranges(header.capacity, position..position + LINE_BYTES).next();
        let line = self.slice(line.unwrap_or_default());
        !line.is_empty() && u64_at(line, 8) ^ header.salt == position && u64_at(line, 0) != 0
    }

    /// Returns the batches at `positions` in order, with `Err` for each line of a corrupt one.
    fn batches<'p>(
        self,
        header: RingHeader,
        positions: Range<u64>,
        probe: &'p mut impl Probe,
    ) -> impl Iterator<Item = Result<StoredBatch<'a>, u64>> {
        let mut next = positions.start;
        std::iter::from_fn(move || {
            let position = Some(next).filter(|next| *next < positions.end)?;
            let batch = self.claims_position(&header, position).then_some(position);
            let batch = batch.and_then(|_| self.batch_at(&header, position, positions.end));
            let batch =
                batch.filter(|it| probe.flip(Bug::PmemNoPayloadChecksum, it.is_intact, true));
            next += batch.as_ref().map_or(LINE_BYTES, |batch| batch.bytes);
            Some(batch.ok_or(position))
        })
    }

    /// Returns the log from `start` on, and whether a torn batch follows it.
    pub(crate) fn replay(
        self,
        head: &RingHead,
        start: u64,
        probe: &mut impl Probe,
    ) -> Result<(RingState, bool), Halt> {
        let header = RingHeader {
            tail: start,
            ..head.header
        };
        let end = head
            .end
            .filter(|end| (head.header.tail..=*end).contains(&start));
        let end = end.ok_or(Halt::LogDamaged {
            segment: self.number,
            sector: 0,
        })?;
        let mut state = RingState::empty(header);
        for batch in self.batches(header, start..end, probe) {
            let Some((Ok(records), bytes)) = batch.ok().map(|it| (it.records(), it.bytes)) else {
                break;
            };
            state.push(records.into(), bytes);
        }
        if probe.flip(Bug::PmemCorruptionTakenForTornTail, state.end < end, false) {
            let (segment, sector) = (self.number, sector_of(&header, state.end));
            return Err(Halt::LogDamaged { segment, sector });
        }
        injected::accept_stale_lap(self, head, &mut state, probe);
        Ok((state, self.claims_position(&header, end)))
    }

    /// Returns the trusted records of a corrupt log from `start` on, if every lost record was for a
    /// chosen slot.
    pub(crate) fn salvage(
        self,
        head: &RingHead,
        start: u64,
        probe: &mut impl Probe,
    ) -> Option<Vec<Record>> {
        let end = head
            .end
            .filter(|end| (head.header.tail..=*end).contains(&start))?;
        let batches: Vec<_> = self.batches(head.header, start..end, probe).collect();
        let mut salvaged = SalvagedRecords::default();
        for batches in batches.chunk_by(|one, next| one.is_err() && next.is_err()) {
            match batches[0].as_ref().map(StoredBatch::records) {
                Ok(Ok(records)) => records.into_iter().for_each(|it| salvaged.take(it)),
                _ => salvaged.on_lost_groups(probe),
            }
        }
        salvaged.finish()
    }
}

/// Returns the index of the file's sector that holds `position`.
fn sector_of(header: &RingHeader, position: u64) -> u32 {
    let line = file_ranges(header.capacity, position..position + 1).next();
    u32::try_from(line.unwrap_or_default().start / SECTOR as u64).unwrap_or(u32::MAX)
}

/// Returns the first record in an intact batch of ring `number` that this version cannot decode.
pub(crate) fn undecodable_record(number: u64, bytes: &[u8]) -> Option<Unsupported> {
    let image = RingImage { number, bytes };
    let RingHead { header, end, .. } = image.head(&mut ()).ok()?;
    let probe = &mut ();
    let batches = image.batches(header, header.tail..end?, probe);
    batches.flatten().find_map(|batch| {
        Some(Unsupported::Record {
            cause: batch.records().err()?,
            segment: number,
            sector: sector_of(&header, batch.position),
        })
    })
}
