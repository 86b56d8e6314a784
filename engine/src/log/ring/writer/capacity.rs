//! The space in a ring: measuring it, copying the open records, and choosing the capacity of a new ring.

use std::sync::Arc;

use super::RingWriter;
use crate::codec::record::encoded_len;
use crate::config::SECTOR;
use crate::ids::Slot;
use crate::log::disk::Disk;
use crate::log::interface::{LogNeeds, LogUsage};
use crate::log::ring::layout::{
    MAX_CAPACITY, OVERHEAD_BYTES, RingHeader, TEMPORARY_PREFIX, batch_bytes,
};
use crate::log::segment::numbered_name;
use crate::probe::Probe;
use crate::record::Record;

/// Every capacity is a multiple of this.
/// Fixed: it is part of a stored format.
const CAPACITY_UNIT: u64 = 4 << 10;
/// A full ring grows unless it is this many times as large as the open records and the next record.
/// Fixed: at less than 4, a compaction might not make room for that record, and a small disk halves it.
const CAPACITY_PER_OPEN_BYTE: u64 = 8;

/// Returns the most disk space that a ring of `capacity` takes, with its name.
const fn file_bytes(capacity: u64) -> u64 {
    capacity + OVERHEAD_BYTES.next_multiple_of(CAPACITY_UNIT) + SECTOR as u64
}

impl RingWriter {
    /// Returns the bytes before the durable tail.
    pub(super) const fn free_bytes(&self) -> u64 {
        self.durable.header.tail + self.state.header.capacity - self.state.end
    }

    /// Returns the space for a batch with `record_bytes`, and for a later copy of all open records.
    pub(super) const fn space_for(&self, record_bytes: u64) -> u64 {
        batch_bytes(record_bytes) + batch_bytes(self.open.bytes() + record_bytes)
    }

    /// Returns the size of the first queued record, if only a compaction or a larger ring can make room for it.
    fn blocked_record(&self) -> Option<u64> {
        let bytes = encoded_len(self.queue.front()?) as u64;
        let is_waiting = self.is_between_commits() && !self.has_new_header;
        (is_waiting && self.space_for(bytes) > self.free_bytes()).then_some(bytes)
    }

    /// Returns the capacity of a larger ring, if the next record is blocked and a compaction would not help.
    fn grown_capacity(&self, disk: &Disk<'_>) -> Option<u64> {
        let (
            bytes,
            RingHeader {
                capacity,
                tail,
                replaces,
                ..
            },
        ) = (self.blocked_record()?, self.state.header);
        let (used, open) = (self.state.end - tail, self.open.bytes());
        // A larger ring takes its space from the state, so a small disk makes do with a fuller one.
        let is_small = disk.potential_allowance() < Some(CAPACITY_PER_OPEN_BYTE * capacity);
        let is_crowded = (CAPACITY_PER_OPEN_BYTE >> u32::from(is_small)) * (open + bytes)
            > capacity
            || (open > 0 && used + batch_bytes(open) > capacity);
        let needed = (used + self.space_for(bytes)).next_multiple_of(CAPACITY_UNIT);
        (is_crowded || replaces != 0).then_some(needed.max(2 * capacity).min(MAX_CAPACITY))
    }

    /// Raises the capacity if the ring is too small and the allowance covers a larger one. Returns whether it did.
    #[inline]
    pub(super) fn grow(&mut self, disk: &Disk<'_>) -> bool {
        let RingHeader {
            capacity, replaces, ..
        } = self.state.header;
        let allowance = || disk.allowance().unwrap_or(0);
        let wanted = match self.grown_capacity(disk) {
            Some(grown) => grown,
            None if capacity < self.full_capacity && replaces == 0 && self.is_open => {
                let fitting =
                    allowance().saturating_sub(file_bytes(0)) / CAPACITY_UNIT * CAPACITY_UNIT;
                self.full_capacity.min(fitting.max(2 * capacity))
            }
            None => return false,
        };
        let grows = wanted > capacity && file_bytes(wanted) <= allowance();
        if grows {
            self.state.header.capacity = wanted;
            self.full_capacity = self.full_capacity.max(wanted);
        }
        grows
    }

    /// Returns the smallest capacity that holds the log.
    const fn least_capacity(&self) -> u64 {
        (self.state.end - self.state.header.tail + 1).next_multiple_of(CAPACITY_UNIT)
    }

    /// Lowers the capacity of the next file to what the disk can hold. In a repair the old ring stays, so the
    /// new one must leave the reserved space to the snapshot.
    pub(super) fn fit_to_budget(&mut self, disk: &mut Disk<'_>) {
        let (least, header) = (self.least_capacity(), &mut self.state.header);
        let space = match header.replaces {
            0 => disk.potential_free_bytes(),
            _ => disk.potential_allowance().unwrap_or(0),
        };
        let fitting = space.saturating_sub(file_bytes(0)) / CAPACITY_UNIT * CAPACITY_UNIT;
        header.capacity = header.capacity.min(fitting.max(least));
        if header.replaces != 0 && header.capacity > least {
            disk.set_optional(numbered_name(TEMPORARY_PREFIX, header.number));
        }
    }

    /// Halves the capacity for the next attempt, after the disk has refused a file.
    pub(super) fn try_smaller(&mut self) {
        let half = (self.state.header.capacity / 2).next_multiple_of(CAPACITY_UNIT);
        self.state.header.capacity = half.max(self.least_capacity());
    }

    pub(in crate::log::ring) fn needs(&self, disk: &Disk<'_>) -> LogNeeds {
        let RingHeader { capacity, tail, .. } = self.state.header;
        let used = self.state.end - tail;
        // A replacement of the ring must hold the log.
        let replaceable = disk.potential_free_bytes().saturating_sub(file_bytes(used));
        let blocked = self.blocked_record();
        let left = capacity
            .saturating_sub(used + self.open.bytes())
            .min(replaceable);
        LogNeeds {
            wanted_bytes: 2 * self.full_capacity.min(used.max(2 * self.logged_bytes)),
            blocked_bytes: self.grown_capacity(disk).map(file_bytes),
            fixed_bytes: file_bytes(self.durable.header.capacity),
            bytes_left: Some(if blocked.is_some() { 0 } else { left }),
            has_garbage: false,
            is_copying: self.copies_from.is_some(),
        }
    }

    pub(in crate::log::ring) fn usage(&self, base: u64, below: Slot) -> LogUsage {
        let (start, copy) = (self.replay_start(below), batch_bytes(self.open.bytes()));
        let RingHeader { capacity, tail, .. } = self.state.header;
        let is_worthwhile = self.open.bytes() > 0 && self.state.end - start > copy + copy / 4;
        let fits = self.state.end - tail + copy <= capacity;
        LogUsage {
            freed_by_snapshot: start.saturating_sub(base.max(tail)),
            copy_bytes: (is_worthwhile && fits).then_some(0),
        }
    }

    pub(super) fn find_open_records(&mut self) {
        for batch in self.state.batches_from(0) {
            for record in &*batch.records {
                self.open.add(record, batch.positions.start);
            }
        }
        self.release_superseded();
    }

    /// Notes that the batches before the first open record hold none. Every batch must be durable.
    pub(super) fn release_superseded(&mut self) {
        let first = self.open.first_place().unwrap_or(self.state.end);
        self.state.release_before(first, self.open.chosen_below());
        self.copies_from.take_if(|from| first >= *from);
    }

    pub(in crate::log::ring) fn copy_open_records(
        &mut self,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) {
        self.copies_from = Some(self.state.end);
        self.advance(disk, probe);
    }

    /// Returns the batch of a copy that is due. It is empty while the space for it is being released.
    pub(super) fn take_copy(&mut self) -> Option<Arc<[Record]>> {
        let records = self.open.copy(self.copies_from?, u32::MAX.into());
        let bytes = records
            .iter()
            .map(|record| encoded_len(record) as u64)
            .sum();
        if batch_bytes(bytes) <= self.free_bytes() && !records.is_empty() {
            return Some(records.into());
        }
        if self.has_new_header {
            return Some(Arc::default());
        }
        self.copies_from = None;
        None
    }
}
