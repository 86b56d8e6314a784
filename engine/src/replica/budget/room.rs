//! The rules by which a replica takes commands and values into its [room](crate::budget).

use crate::budget::VALUE_FACTOR;

/// The part of a room that stays for deletions is at most a value of this fraction of it.
/// Fixed: the manual's formula depends on it.
const DELETION_DIVISOR: u64 = 16;
/// Deletions of this size in total pass even if the state exceeds the room, while nothing else is unapplied.
/// Fixed: it is a block.
const SMALL_BYTES: u64 = 4 << 10;

/// The bytes that a replica would hold.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Load {
    /// The length of a snapshot of the applied state.
    pub state: u64,
    /// The most that the unapplied values add to that length.
    pub growth: u64,
    /// The size of the unapplied values in the log.
    pub unapplied: u64,
}

impl Load {
    /// Returns the load of `unapplied` bytes that all add to the `state`.
    pub const fn of_writes(state: u64, unapplied: u64) -> Self {
        Self {
            state,
            growth: unapplied,
            unapplied,
        }
    }

    /// Returns the load with a further value.
    pub const fn plus(self, bytes: u64, growth: u64) -> Self {
        Self {
            state: self.state,
            growth: self.growth.saturating_add(growth),
            unapplied: self.unapplied + bytes,
        }
    }

    /// Returns the room for this load, and for unapplied values of at least `min_bytes`.
    pub fn room(self, min_bytes: u64) -> u64 {
        let values = VALUE_FACTOR * self.unapplied.max(min_bytes);
        (self.state + values).saturating_add(self.growth)
    }

    /// Whether a deletion whose result adds `growth` to this load leaves most of the room for further ones.
    pub fn spares_deletions(self, growth: u64, room: u64, batch_bytes: u32) -> bool {
        growth <= 2 * SMALL_BYTES || self.room(deletion_bytes(room, batch_bytes) / 4 * 3) <= room
    }

    /// Whether deletions with this load fit in `room`. A state beyond the room can shrink in no other way.
    pub fn fits_deletions(self, room: u64) -> bool {
        self.room(0) <= room
            || self.unapplied.saturating_add(self.growth) <= SMALL_BYTES.min(room / 2)
    }
}

/// Returns the size of the deletions for which other commands must leave space in `room`.
pub(crate) fn deletion_bytes(room: u64, batch_bytes: u32) -> u64 {
    (room / DELETION_DIVISOR).min(batch_bytes.into())
}

/// Returns the smallest room in which a command fits that is no deletion, and that leads to `load`.
pub(crate) fn room_for_growth(load: Load, batch_bytes: u32) -> u64 {
    let state = load.state.saturating_add(load.growth);
    let with_fraction = state.saturating_add(state.div_ceil(DELETION_DIVISOR / VALUE_FACTOR - 1));
    load.room(0)
        .max(with_fraction.min(load.room(batch_bytes.into())))
}
