//! The formula of the disk budget, which the store and the replica share.
//!
//! The *room* of a [`Reservation`](crate::reservation::Reservation) is
//!
//! ```text
//! room = snapshot + 4 × window
//! ```
//!
//! The store keeps enough of the budget free to write `room` bytes. From every durable state, a
//! node can then boot, copy its unapplied accepts, and write a snapshot:
//!
//! - The first unapplied slot is taken in addition to the others, so the log holds at most two
//!   windows of unapplied values.
//! - A boot copies the last group, and a compaction copies the unapplied accepts. Both copies and the
//!   snapshot fit in the free space.
//! - After the compaction, one snapshot and one copy remain. As much is free as before, and the rest
//!   of the budget takes the next value.

use crate::config::SECTOR;

/// The room that one byte of an unapplied value takes.
/// Fixed: the module's argument depends on it.
pub(crate) const VALUE_FACTOR: u64 = 4;

/// The room of a disk whose size is unknown.
/// Fixed: it only keeps sums from overflowing.
pub(crate) const MAX_ROOM: u64 = 1 << 56;

/// The rooms of one node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Rooms {
    /// The room for which the node holds the space.
    pub(crate) held: u64,
    /// The room that it offers for the next rise.
    pub(crate) next: u64,
    /// The room of its whole budget, or of all free space on its disk.
    pub(crate) most: u64,
}

/// The rooms of a node that has not measured its disk.
impl Default for Rooms {
    fn default() -> Self {
        Self {
            held: 0,
            next: MAX_ROOM,
            most: MAX_ROOM,
        }
    }
}

impl Rooms {
    pub(crate) fn reachable(self) -> u64 {
        self.held.max(self.next)
    }
}

/// Converts between a room and bytes on a disk with some block size.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Formula {
    pub block_bytes: u64,
}

impl Formula {
    /// Returns the space that `bytes` take in the sectors of a file.
    pub(crate) const fn in_sectors(bytes: u64) -> u64 {
        bytes.saturating_add(bytes / 16)
    }

    /// Returns the space of a file with this length. A name takes a sector.
    pub(crate) const fn file_bytes(self, length: u64) -> u64 {
        // A block is a power of two, and each step of a node calls this several times.
        let mask = self.block_bytes.wrapping_sub(1);
        (length.wrapping_add(mask) & !mask).wrapping_add(SECTOR as u64)
    }

    /// Returns the space that a segment takes for its header and its padding.
    pub(crate) fn segment_overhead(self) -> u64 {
        self.file_bytes((2 * self.block_bytes).max(4096))
    }

    /// Returns the free space for the headers and promise pairs of two boots and a compaction.
    pub(crate) fn boot_bytes(self) -> u64 {
        3 * self.segment_overhead() + 5 * self.file_bytes(1)
    }

    /// Returns the part of a budget that does not depend on the room.
    pub(crate) fn overhead(self) -> u64 {
        self.boot_bytes() + 2 * self.segment_overhead() + 3 * self.file_bytes(1)
    }

    /// Returns the space that must stay free for `room`.
    pub(crate) fn free_for(self, room: u64) -> u64 {
        Self::in_sectors(room).saturating_add(self.boot_bytes())
    }

    /// Returns the budget for `room`.
    pub(crate) fn budget_for(self, room: u64) -> u64 {
        Self::in_sectors(room)
            .saturating_mul(2)
            .saturating_add(self.overhead())
    }

    /// The inverse of [`free_for`](Self::free_for).
    pub(crate) fn room_of_free(self, bytes: u64) -> u64 {
        without_sectors(bytes.saturating_sub(self.boot_bytes()))
    }

    /// The inverse of [`budget_for`](Self::budget_for).
    pub(crate) fn room_of_budget(self, bytes: u64) -> u64 {
        without_sectors(bytes.saturating_sub(self.overhead()) / 2)
    }
}

/// The inverse of [`Formula::in_sectors`].
const fn without_sectors(bytes: u64) -> u64 {
    bytes - bytes.saturating_add(1) / 17
}

#[cfg(test)]
proptest::proptest! {
    #[test]
    fn conversions_are_inverse(room in 0u64..1 << 50, shift in 9u32..=12) {
        let formula = Formula { block_bytes: 1 << shift };
        assert_eq!(formula.room_of_budget(formula.budget_for(room)), room);
        assert_eq!(formula.room_of_free(formula.free_for(room)), room);
        assert!(formula.budget_for(room) <= room * 17 / 8 + (80 << 10));
    }
}
