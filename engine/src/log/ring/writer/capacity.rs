//! The space in a ring: measuring it, copying the open records, and choosing the capacity of a new ring.

use std::sync::Arc;

use super::RingWriter;
use crate::codec::record::encoded_len;
use crate::ids::Slot;
use crate::log::disk::Disk;
use crate::log::interface::LogNeeds;
use crate::log::ring::layout::{MAX_CAPACITY, OVERHEAD_BYTES, RingHeader, batch_bytes};
use crate::probe::Probe;
use crate::record::Record;

/// Every capacity is a multiple of this.
/// Fixed: it is part of a stored format.
const CAPACITY_UNIT: u64 = 4 << 10;
/// A full ring grows unless it is this many times as large as the open records and the next record.
/// Fixed: at less than 4, a compaction might not make room for that record.
const CAPACITY_PER_OPEN_BYTE: u64 = 8;

/// Returns the capacity of the largest ring for which the pool has a free file.
fn free_capacity(disk: &Disk<'_>) -> u64 {
    let longest = disk
        .pool()
        .map(|it| it.log_lengths().first().map_or(0, |it| *it));
    let bytes = longest.unwrap_or(u64::MAX).saturating_sub(OVERHEAD_BYTES);
    bytes.min(MAX_CAPACITY) / CAPACITY_UNIT * CAPACITY_UNIT
}

impl RingWriter {
    /// Returns the length of a ring that holds two windows of open records, and their copy.
    pub(in crate::log::ring) const fn length_for(window_bytes: u64) -> u64 {
        (4 * window_bytes + window_bytes / 4 + CAPACITY_UNIT).next_multiple_of(CAPACITY_UNIT)
            + OVERHEAD_BYTES
    }

    pub(in crate::log::ring) fn window_in_use(&self) -> u64 {
        match self.queue.is_empty() {
            true => self.open.bytes().div_ceil(2),
            false => u64::MAX,
        }
    }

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
    fn grown_capacity(&self) -> Option<u64> {
        let (bytes, header) = (self.blocked_record()?, &self.state.header);
        let (used, open) = (self.state.end - header.tail, self.open.bytes());
        let is_crowded = CAPACITY_PER_OPEN_BYTE * (open + bytes) > header.capacity
            || (open > 0 && used + batch_bytes(open) > header.capacity);
        let needed = (used + self.space_for(bytes)).next_multiple_of(CAPACITY_UNIT);
        (is_crowded || header.replaces != 0)
            .then_some(needed.max(2 * header.capacity).min(MAX_CAPACITY))
    }

    /// Returns the capacity that the ring should have.
    fn wanted_capacity(&self, disk: &Disk<'_>) -> u64 {
        let may_return = self.state.header.replaces == 0 && self.is_open;
        // A ring that is too small for the window takes its space in addition to the required files.
        let pool = disk.pool().filter(|it| it.is_over_limit());
        let required = pool.map_or(0, |it| Self::length_for(it.window_bytes()) - OVERHEAD_BYTES);
        let full = if may_return {
            self.full_capacity.max(required)
        } else {
            0
        };
        self.grown_capacity().unwrap_or(full)
    }

    /// Raises the capacity if the ring is too small and the pool has a larger file. Returns whether it did.
    #[inline]
    pub(super) fn grow(&mut self, disk: &Disk<'_>) -> bool {
        let (wanted, capacity) = (self.wanted_capacity(disk), self.state.header.capacity);
        let grows = wanted > capacity
            && free_capacity(disk)
                > capacity.max(self.blocked_record().map_or(0, |it| self.space_for(it)))
            && (free_capacity(disk) >= wanted || disk.pool().is_none_or(|it| it.is_settled()));
        if grows {
            self.state.header.capacity = wanted.min(free_capacity(disk));
            self.full_capacity = self.full_capacity.max(self.state.header.capacity);
        }
        grows
    }

    /// Returns the smallest capacity that holds the log.
    const fn least_capacity(&self) -> u64 {
        (self.state.end - self.state.header.tail + 1).next_multiple_of(CAPACITY_UNIT)
    }

    /// Lowers the capacity of the next file to that of the pool's longest.
    pub(super) fn fit_to_pool(&mut self, disk: &Disk<'_>) {
        let fitting = free_capacity(disk).max(self.least_capacity());
        self.state.header.capacity = self.state.header.capacity.min(fitting);
    }

    /// Returns the bytes that the log can still take. A replacement of the ring must hold them too.
    fn bytes_left(&self, disk: &Disk<'_>) -> u64 {
        let RingHeader { capacity, tail, .. } = self.state.header;
        let limit = capacity
            .saturating_sub(self.open.bytes())
            .min(free_capacity(disk));
        match self.blocked_record() {
            Some(_) => 0,
            None => limit.saturating_sub(self.state.end - tail),
        }
    }

    pub(in crate::log::ring) fn needs(&self, disk: &Disk<'_>) -> LogNeeds {
        let RingHeader { capacity, tail, .. } = self.state.header;
        let (used, left) = (self.state.end - tail, self.bytes_left(disk));
        let next = match self.wanted_capacity(disk) {
            wanted if wanted > capacity => wanted,
            _ => capacity.min(
                (4 * used.max(self.logged_bytes))
                    .max(CAPACITY_UNIT)
                    .next_power_of_two(),
            ),
        };
        let window_bytes = disk.pool().map_or(0, |it| it.window_bytes());
        let open = self.open.bytes() + self.blocked_record().unwrap_or(0);
        LogNeeds {
            next_length: next + OVERHEAD_BYTES,
            blocked_window: (left == 0).then_some(open.div_ceil(2)),
            is_short: used > left,
            fixed_bytes: (capacity + OVERHEAD_BYTES).saturating_sub(Self::length_for(window_bytes)),
            has_garbage: false,
            is_copying: self.copies_from.is_some(),
        }
    }

    /// The log continues into the rest of the ring while the snapshot is written.
    pub(in crate::log::ring) fn gains_from_snapshot(
        &self,
        base: u64,
        below: Slot,
        disk: &Disk<'_>,
    ) -> bool {
        let first = base.max(self.state.header.tail);
        self.replay_start(below).saturating_sub(first) > self.bytes_left(disk)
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
        below: Slot,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) -> bool {
        let (start, copy) = (self.replay_start(below), batch_bytes(self.open.bytes()));
        let RingHeader { capacity, tail, .. } = self.state.header;
        let is_worthwhile = self.open.bytes() > 0 && self.state.end - start > copy + copy / 4;
        if !is_worthwhile || self.state.end - tail + copy > capacity {
            return false;
        }
        self.copies_from = Some(self.state.end);
        self.advance(disk, probe);
        true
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
