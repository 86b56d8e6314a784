//! The disk space for a [`Capacity`]: the files that a node holds for it, and the formula that bounds their sum.
//!
//! A node holds two snapshot files, and the log files from which it can always boot and compact:
//!
//! - The first unapplied slot is taken in addition to the others, so the log has at most two windows of open
//!   records. A group has at most one window.
//! - A boot copies the last group. A compaction copies the open records, and a boot may copy that copy. A crash loop
//!   leaves two empty segments. These five files are free whenever the log writes a group, except in a repair.
//! - After a compaction, one file has the copy, and another takes the next value.
//!
//! The *room* of a capacity is `snapshot + 4 × window`, and its files take about twice that.

use crate::config::SECTOR;
use crate::log::sector::PAYLOAD_BYTES;

/// The room that one byte of the window takes.
/// Fixed: the module's argument depends on it.
pub(crate) const VALUE_FACTOR: u64 = 4;
/// The room of a disk whose size is unknown.
/// Fixed: it only keeps sums from overflowing.
pub(crate) const MAX_ROOM: u64 = 1 << 56;
/// The unit in which a disk is assumed to allocate space.
/// Fixed: it is the largest block.
pub(crate) const BLOCK_BYTES: u64 = 4 << 10;
/// The part of a budget that does not depend on the room: headers, names, promises, padding and empty segments.
/// Fixed: the manual's formula has it.
pub(crate) const OVERHEAD_BYTES: u64 = 96 << 10;

/// The largest snapshot and window for which a node has files.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Capacity {
    pub(crate) snapshot_bytes: u64,
    pub(crate) window_bytes: u64,
}

impl Capacity {
    pub(crate) const fn new(snapshot_bytes: u64, window_bytes: u64) -> Self {
        Self {
            snapshot_bytes,
            window_bytes,
        }
    }

    pub(crate) const fn room(self) -> u64 {
        self.snapshot_bytes + VALUE_FACTOR * self.window_bytes
    }

    pub(crate) const fn covers(self, other: Self) -> bool {
        self.snapshot_bytes >= other.snapshot_bytes && self.window_bytes >= other.window_bytes
    }

    /// Returns the smallest capacity that covers both.
    pub(crate) fn join(self, other: Self) -> Self {
        Self::new(
            self.snapshot_bytes.max(other.snapshot_bytes),
            self.window_bytes.max(other.window_bytes),
        )
    }

    /// Returns the largest capacity that both cover.
    pub(crate) fn meet(self, other: Self) -> Self {
        Self::new(
            self.snapshot_bytes.min(other.snapshot_bytes),
            self.window_bytes.min(other.window_bytes),
        )
    }
}

/// The disk space that one node holds, and the rooms that it could get.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct SpaceOffer {
    pub(crate) held: Capacity,
    /// The room that it offers for the next rise.
    pub(crate) next: u64,
    /// The room of its whole budget, or of all free space on its disk.
    pub(crate) most: u64,
}

/// The offer of a node that has not measured its disk.
impl Default for SpaceOffer {
    fn default() -> Self {
        Self {
            held: Capacity::default(),
            next: MAX_ROOM,
            most: MAX_ROOM,
        }
    }
}

/// Returns the space of a file with this length. A name takes a sector.
pub(crate) const fn file_bytes(length: u64) -> u64 {
    length.next_multiple_of(BLOCK_BYTES) + SECTOR as u64
}

/// Returns the length of a file with a header of `header_bytes`, and `payload_bytes` in sectors.
const fn file_length(header_bytes: u64, payload_bytes: u64) -> u64 {
    let sectors = payload_bytes.div_ceil(PAYLOAD_BYTES as u64);
    (header_bytes + sectors * SECTOR as u64).next_multiple_of(BLOCK_BYTES)
}

/// Returns the length of a file that holds a snapshot of `state_bytes`.
pub(crate) const fn snapshot_length(state_bytes: u64) -> u64 {
    file_length(SECTOR as u64, state_bytes)
}

/// Returns the length of a segment that holds a group of `payload_bytes`, with any block size.
pub(crate) fn segment_length(payload_bytes: u64) -> u64 {
    file_length(BLOCK_BYTES, payload_bytes.max(1))
}

/// Returns the lengths of the segments for a window: those that stay free, and those that the log uses.
pub(crate) fn segment_lengths(window_bytes: u64) -> ([u64; 5], [u64; 2]) {
    let [copy, group, empty] = [2 * window_bytes, window_bytes, 0].map(segment_length);
    ([copy, copy, group, empty, empty], [copy, group])
}

/// Returns the most space that the files for `room` take.
pub(crate) const fn budget_for(room: u64) -> u64 {
    2 * room + room / 8 + OVERHEAD_BYTES
}

/// Returns the largest room for a budget of `bytes`, rounded down to ten significant bits, because the free space of a
/// disk in use never stays the same.
pub(crate) fn room_of_budget(bytes: u64) -> u64 {
    let room = (bytes.saturating_sub(OVERHEAD_BYTES) / 17 * 8).min(MAX_ROOM);
    room - room % (1 << room.max(1 << 10).ilog2() >> 10)
}

#[cfg(test)]
proptest::proptest! {
    #[test]
    fn files_fit_the_formula(snapshot in 0u64..1 << 40, window in 0u64..1 << 26, shift in 0u32..40) {
        let capacity = Capacity::new(snapshot >> shift, window >> shift);
        let (free, used) = segment_lengths(capacity.window_bytes);
        // Two pairs of promise copies, and a `halt-` file.
        let lengths = [&free[..], &used, &[snapshot_length(capacity.snapshot_bytes); 2], &[1; 5]].concat();
        let budget = budget_for(capacity.room());
        assert!(lengths.into_iter().map(file_bytes).sum::<u64>() <= budget);
        assert!(room_of_budget(budget) <= capacity.room());
    }
}
