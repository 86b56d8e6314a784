//! The [`Reservation`]: the disk space that every voter holds, and the rules by which a leader sizes it.

use synod_assert::{Limit, limit};

use crate::budget::{Capacity, VALUE_FACTOR};
use crate::ids::NodeId;

/// The limit on all cached replies while the disks have space.
const MAX_REPLY_BYTES: Limit<u64> = limit!("cached-reply-bytes", 32 << 20, 256..=16_384);
/// A pipeline gets no larger window than this, unless a single command needs one.
const MAX_WINDOW_BYTES: Limit<u64> = limit!("window-bytes", 16 << 20, 4096..=65_536);
/// Fixed: it holds any registration and a short deletion.
pub(crate) const MIN_WINDOW_BYTES: u64 = 512;
/// On full disks, the window gets this fraction of the room, and the cached replies this fraction of a snapshot.
/// Fixed: the manual's formula depends on it.
const FULL_DIVISOR: u64 = 16;
/// A room that can grow by no more than this fraction has reached its limit.
/// Fixed: it only bounds the number of steps.
const STEP_DIVISOR: u64 = 128;

/// The limits for which every voter holds [disk space](crate::log#disk-space). From cluster version 4 on, they
/// are replicated state. Before that, each node sets its own.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[non_exhaustive]
pub struct Reservation {
    /// The longest snapshot, with its sessions and their cached replies.
    pub snapshot_bytes: u64,
    /// The most bytes of values that are proposed and not applied.
    pub window_bytes: u64,
    /// The most bytes of cached replies. Beyond that, the oldest are evicted.
    pub reply_bytes: u64,
    /// The voter whose disk or budget keeps the state from growing, if the state has reached that limit.
    pub limited_by: Option<NodeId>,
    /// The largest room that every voter had reported it could get. It stands in for the report of a voter that
    /// a later leader has never heard from.
    pub(crate) ceiling: u64,
}

/// The length of a snapshot, and the part of it that cached replies take.
#[derive(Clone, Copy, Hash, Debug, Default)]
pub(crate) struct SnapshotSize {
    pub total: u64,
    pub replies: u64,
}

/// What commands add to the log and to a snapshot.
#[derive(Clone, Copy, Hash, Debug, Default)]
pub(crate) struct Cost {
    pub bytes: u64,
    /// It includes the results, which sessions cache.
    pub growth: u64,
}

impl Cost {
    pub const fn plus(self, other: Self) -> Self {
        Self {
            bytes: self.bytes + other.bytes,
            growth: self.growth.saturating_add(other.growth),
        }
    }
}

/// A command that has not fitted, although nothing was in flight.
#[derive(Clone, Copy, Hash, Debug, Default)]
pub(crate) struct BlockedCommand {
    pub cost: Cost,
    pub frees_space: bool,
}

/// What the next reservation should cover.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Demand {
    pub state: SnapshotSize,
    /// The bytes that the pipeline has recently tried to hold.
    pub pipeline_bytes: u64,
    pub blocked: BlockedCommand,
    /// The size of a full batch.
    pub batch_bytes: u64,
}

/// What the voters can hold.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Supply {
    /// The largest room for the next step.
    pub room: u64,
    pub smallest_voter: NodeId,
    /// See [`Reservation::ceiling`].
    pub ceiling: u64,
}

impl Reservation {
    /// Returns the capacity that a voter holds for this reservation.
    pub(crate) const fn capacity(&self) -> Capacity {
        Capacity::new(self.snapshot_bytes, self.window_bytes)
    }

    pub(crate) const fn room(&self) -> u64 {
        self.capacity().room()
    }

    /// Whether unapplied commands of this `cost` fit beside `state`.
    ///
    /// Full disks hold the space of `reply_bytes` in advance, so a command that `frees_space` needs only the window.
    #[inline]
    pub(crate) fn admits(
        &self,
        state: SnapshotSize,
        cost: Cost,
        frees_space: impl FnOnce() -> bool,
    ) -> bool {
        let is_full = self.limited_by.is_some();
        let for_replies = if is_full {
            self.reply_bytes.saturating_sub(state.replies)
        } else {
            0
        };
        cost.bytes <= self.window_bytes
            && ((state.total + for_replies).saturating_add(cost.growth) <= self.snapshot_bytes
                || (is_full && frees_space()))
    }

    pub(crate) fn admits_blocked(&self, demand: &Demand) -> bool {
        self.admits(demand.state, demand.blocked.cost, || {
            demand.blocked.frees_space
        })
    }

    /// Whether `supply` allows no further rise.
    pub(crate) const fn has_reached(&self, supply: &Supply) -> bool {
        supply.room <= self.room() + self.room() / STEP_DIVISOR
    }

    /// Returns the reservation for `demand`, unless this one is close enough to it.
    pub(crate) fn next(&self, demand: &Demand, supply: &Supply) -> Option<Self> {
        // A budget that was lowered below the reservation takes effect once the state takes at most half of its room.
        let (mut supply, needed) = (*supply, demand.state.total);
        if needed.saturating_add(demand.blocked.cost.growth) <= supply.ceiling / 2 {
            supply.room = supply.room.min(supply.ceiling);
        }
        let supply = &supply;
        // A command that would be refused anyway must not take the space of the state for its window.
        let mut next = Some(self.sized(demand, supply, demand.blocked.cost.bytes))
            .filter(|it| it.admits_blocked(demand))
            .unwrap_or_else(|| self.sized(demand, supply, 0));
        let has_halved = |old: u64, new: u64| new <= old / 2 && new < old;
        let is_due = next.limited_by != self.limited_by
            || self.room() > supply.room.max(next.room())
            || (next.room()..self.room()).contains(&supply.ceiling)
            || has_halved(supply.ceiling, self.ceiling)
            || next.room() > self.room() + self.room() / STEP_DIVISOR
            || has_halved(self.snapshot_bytes, next.snapshot_bytes)
            || has_halved(self.window_bytes, next.window_bytes)
            || has_halved(next.window_bytes, self.window_bytes)
            || (next.admits_blocked(demand) && !self.admits_blocked(demand));
        // A voter holds both reservations during a change. If that is too much, the part that falls goes first.
        let (both, common) = (
            self.capacity().join(next.capacity()),
            self.capacity().meet(next.capacity()),
        );
        if both.room() > supply.room.max(self.room()) && common != self.capacity() {
            (next.snapshot_bytes, next.window_bytes) = (common.snapshot_bytes, common.window_bytes);
            // After less than a step, the room would still count as reached, and the window could never rise.
            if common.snapshot_bytes < self.snapshot_bytes {
                let replies = next.limited_by.map_or(0, |_| next.reply_bytes);
                let least = (needed + replies).saturating_add(demand.blocked.cost.growth);
                let lower = self
                    .snapshot_bytes
                    .saturating_sub(2 * self.room() / STEP_DIVISOR);
                next.snapshot_bytes = common.snapshot_bytes.min(lower.max(least));
            }
        }
        is_due.then_some(next)
    }

    /// Shares `supply` between the state and a window that holds at least `command_bytes`.
    fn sized(&self, demand: &Demand, supply: &Supply, command_bytes: u64) -> Self {
        let room = match self.has_reached(supply) {
            true => supply.room.min(self.room()),
            false => supply.room,
        };
        // A full cluster stays full while its space moves between the state and the window.
        let is_last = self.has_reached(supply)
            || (self.limited_by.is_some() && supply.ceiling <= self.ceiling);
        let Cost { bytes, growth } = demand.blocked.cost;
        let needed = demand.state.total.saturating_add(growth);
        let least_window = (room / FULL_DIVISOR)
            .min(demand.batch_bytes)
            .min(room.saturating_sub(demand.state.total) / VALUE_FACTOR)
            .max(MIN_WINDOW_BYTES);

        let pipeline = MAX_WINDOW_BYTES
            .cap(demand.pipeline_bytes)
            .max(bytes)
            .max(demand.batch_bytes);
        // Each size stays while it is in range, unless a voter's disk or budget is too small for the two.
        let may_stay = self.room() <= supply.ceiling;
        let wanted_window = match self.window_bytes {
            old if may_stay && (pipeline..4 * pipeline).contains(&old) => old,
            _ => pipeline.next_power_of_two(),
        };
        // The pipeline takes at most half of the room that the state leaves.
        let spare_window = room.saturating_sub(needed) / (2 * VALUE_FACTOR);
        let machine_bytes = demand.state.total - demand.state.replies;
        let for_command = command_bytes.min(room.saturating_sub(machine_bytes) / VALUE_FACTOR);
        let window_bytes = wanted_window.min(spare_window.max(least_window).max(for_command));

        let expected = needed.saturating_add(wanted_window);
        let wanted_snapshot = match self.snapshot_bytes {
            old if may_stay && (old / 3..=old - old / 8).contains(&expected) => old,
            _ => expected.saturating_add(expected / 2),
        };
        let largest_snapshot = room.saturating_sub(VALUE_FACTOR * window_bytes);
        let snapshot_bytes = wanted_snapshot.min(largest_snapshot);

        // A full cluster stays full until its state is clearly smaller.
        let most = room.saturating_sub(VALUE_FACTOR * least_window.max(bytes));
        let margin = most / FULL_DIVISOR * if self.limited_by.is_some() { 2 } else { 1 };
        let is_full = is_last && needed > most - margin;
        let reply_share =
            (snapshot_bytes / FULL_DIVISOR).min(snapshot_bytes.saturating_sub(machine_bytes) / 2);
        let mut next = Self {
            snapshot_bytes,
            window_bytes,
            reply_bytes: MAX_REPLY_BYTES
                .get()
                .min(if is_full { reply_share } else { u64::MAX }),
            limited_by: is_full.then_some(supply.smallest_voter),
            ceiling: supply.ceiling,
        };
        // A full reservation that left room for a rise would rise and fall forever.
        if is_full && !next.has_reached(supply) {
            next.snapshot_bytes = largest_snapshot;
        }
        next
    }
}

#[cfg(test)]
mod tests;
