//! The store's part of the [disk budget](crate::budget): it secures a room, keeps the space for that room
//! free, and compacts the log when the rest of the budget runs out.

use super::open::OpenStore;
use super::{Compaction, SpaceReport, StoreEvent};
use crate::budget::{Formula, MAX_ROOM, Rooms};
use crate::bugs::Bug;
use crate::contract;
use crate::log::backoff::MAX_DELAY;
use crate::log::disk::Disk;
use crate::log::interface::{Log, LogNeeds};
use crate::log::ledger::{Goals, Ledger};
use crate::log::snapshot_files::SnapshotFiles;
use crate::probe::Probe;
use crate::time::Mono;

/// The room that a store has secured, and what its disk offers.
#[derive(Clone, Debug, Default)]
pub(super) struct Space {
    rooms: Rooms,
    /// The space for `rooms.next`. A log that takes more could cost another node on the disk its room.
    share_bytes: u64,
    /// When the disk is measured again.
    pub(super) measure_at: Mono,
    was_refused: bool,
    /// The room at which a compaction has left nothing to free, although more is wanted.
    final_room: Option<u64>,
    is_snapshot_due: bool,
    reported: SpaceReport,
    /// The replica's state at the last poll that had nothing to report, unless the store has changed since.
    pub(super) polled: Option<Compaction>,
}

/// What a compaction does next.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Wait,
    Snapshot,
    /// No compaction can free space now.
    None,
}

/// Returns the part of a limit that the ballast cannot take.
const fn slack(formula: Formula) -> u64 {
    3 * formula.file_bytes(1)
}

impl Space {
    /// Adapts the room to the space that the node holds. It falls below `wanted` only if another program takes space.
    fn secure(&mut self, wanted: u64, ledger: &Ledger) {
        let (formula, (least, most), held) =
            (ledger.formula, ledger.held_bytes(), &mut self.rooms.held);
        let secured = formula
            .room_of_budget(least)
            .min(formula.room_of_free(ledger.ballast_bytes()));
        *held = secured.max(*held).min(wanted);
        if ledger.is_exhausted() {
            *held = formula.room_of_budget(most).min(*held);
        }
        self.final_room
            .take_if(|room| *held >= wanted || held.abs_diff(*room) > *room / 16);
    }

    /// Computes the rooms that the node can get, from the free space of its disk and beside `fixed_bytes` for a ring.
    ///
    /// All `members` may share the disk, as in a local cluster, so each offers only its share of the free space.
    /// A configured budget that the disk covers needs no such caution.
    fn measure(
        &mut self,
        (wanted, members): (u64, u64),
        fixed_bytes: u64,
        ledger: &Ledger,
        free: Option<u64>,
    ) {
        let (formula, owned) = (ledger.formula, ledger.owned_bytes());
        let disk = free.map_or(u64::MAX, |it| it.saturating_add(owned));
        let base = owned.min(formula.budget_for(wanted) + slack(formula) + fixed_bytes);
        let budget = ledger.budget_bytes.filter(|it| *it <= disk);
        self.share_bytes = budget.unwrap_or(base + (disk - base) / (members + 1));
        // A configured budget must cover the room after a boot with larger blocks too.
        let strictest = budget.map_or(formula, |_| Formula { block_bytes: 4096 });
        let room_of = |bytes: u64| {
            let room = strictest
                .room_of_budget(bytes.saturating_sub(slack(strictest) + fixed_bytes))
                .min(MAX_ROOM);
            // The free space of a disk in use never stays the same.
            room - room % (1 << room.max(1 << 10).ilog2() >> 10)
        };
        (self.rooms.next, self.rooms.most) = match ledger.is_refused() {
            true => (self.rooms.held, room_of(owned.min(budget.unwrap_or(disk)))),
            false => (room_of(self.share_bytes), room_of(budget.unwrap_or(disk))),
        };
    }
}

impl OpenStore {
    /// Updates the goals of the ledger, and returns a request or a report for the replica if one is due.
    pub(super) fn manage_space(
        &mut self,
        now: Mono,
        compaction: Compaction,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) -> Option<StoreEvent> {
        let (ledger, needs) = (disk.ledger()?, self.log.needs(disk));
        contract!(
            probe,
            FilesStayWithinBudget,
            !ledger.has_overdraft(),
            "an allocation has exceeded the disk budget"
        );
        let (formula, before) = (ledger.formula, self.space.rooms.held);
        let mut asked = compaction.wanted_room.max(compaction.required_room);
        if !compaction.is_possible {
            // A repair does not know the size of the state yet, so it gives no space away.
            asked = asked.max(formula.room_of_budget(ledger.ballast_bytes()));
        }
        let wanted = |rooms: Rooms| asked.min(rooms.reachable()).max(compaction.required_room);
        let is_due = now >= self.space.measure_at;
        if !is_due {
            self.space.secure(wanted(self.space.rooms), ledger);
        }
        if is_due
            || self.space.rooms.held != before
            || ledger.is_refused() != self.space.was_refused
        {
            self.space.measure(
                (asked, compaction.members),
                needs.fixed_bytes,
                ledger,
                disk.free_disk_bytes(),
            );
            (self.space.measure_at, self.space.was_refused) =
                (now + MAX_DELAY, ledger.is_refused());
            self.space.secure(wanted(self.space.rooms), ledger);
        }
        let (wanted, room) = (wanted(self.space.rooms), self.space.rooms.held);
        let was_exhausted = ledger.is_exhausted();
        self.snapshots.max_length = match (room < wanted, was_exhausted) {
            (false, _) => u64::MAX,
            (true, false) => room,
            (true, true) => formula.room_of_budget(ledger.held_bytes().1),
        };
        let mut goals = self.goals(wanted, compaction.state_bytes, needs, ledger);
        if probe.flip(Bug::LogTakesSnapshotSpace, false, true) {
            (goals.reserved_bytes, goals.reserved_of_limit) = (0, 0);
        }
        disk.set_goals(goals);

        let blocked = needs.blocked_bytes.unwrap_or(0);
        let lacks_allowance =
            needs.blocked_bytes.is_some() && disk.potential_allowance() < Some(blocked);
        let is_waiting = needs.bytes_left.map_or(lacks_allowance, |left| left == 0);
        let is_short = disk.ledger()?.is_exhausted() && room < wanted;
        // The snapshots of a state that has shrunk would keep its space.
        let is_oversized = self.snapshots.retained_bytes()
            > formula.budget_for(wanted.max(compaction.state_bytes))
            || self
                .snapshots
                .newest_id()
                .is_some_and(|it| it.length > wanted.max(compaction.state_bytes));
        let is_pressed =
            is_waiting || is_oversized || (is_short && self.space.final_room.is_none());
        let is_snapshot_stuck = self.snapshots.lacks_space(disk);
        let is_overdrawn = is_snapshot_stuck || disk.potential_allowance().is_none();
        if (is_pressed || is_short || is_overdrawn)
            && self.remove_optional_files(is_overdrawn, disk)
        {
            return self.manage_space(now, compaction, disk, probe);
        }
        let step = self.compact(compaction, needs, is_pressed, disk, probe);
        if step == Step::Snapshot {
            return Some(StoreEvent::Compact);
        }
        if step == Step::None
            && (lacks_allowance || is_short)
            && self.remove_optional_files(true, disk)
        {
            return self.manage_space(now, compaction, disk, probe);
        }
        let ledger = disk.ledger()?;
        if step == Step::None && lacks_allowance {
            // Only deletions can help now, and they need the log.
            goals.reserved_bytes = goals
                .reserved_bytes
                .min(ledger.potential_free_bytes().saturating_sub(blocked));
            goals.reserved_of_limit = goals
                .reserved_of_limit
                .min(ledger.unused_of_limit().saturating_sub(blocked));
            disk.set_goals(goals);
        }
        if step == Step::None && is_short && !disk.ledger()?.is_removing() {
            self.space.final_room.get_or_insert(room);
        }
        let is_log_stuck =
            step == Step::None && lacks_allowance && disk.potential_allowance() < Some(blocked);
        contract!(
            probe,
            FullBallastSecuresRoom,
            was_exhausted || disk.ledger()?.ballast_bytes() < goals.ballast_bytes || room >= wanted,
            "the ballast has reached its goal, but the room is {room} of {wanted} bytes"
        );
        let is_final = self.space.final_room.is_some();
        let report = SpaceReport {
            rooms: self.space.rooms,
            is_growing: room < wanted && !is_short,
            is_final,
            is_waiting: is_waiting && step == Step::Wait,
            is_stuck: is_log_stuck || is_snapshot_stuck,
        };
        (std::mem::replace(&mut self.space.reported, report) != report)
            .then_some(StoreEvent::Space(report))
    }

    fn goals(&self, wanted: u64, state_bytes: u64, needs: LogNeeds, ledger: &Ledger) -> Goals {
        let (formula, written) = (ledger.formula, self.snapshots.pending_bytes());
        let reserved = |room| formula.free_for(room) - written.min(Formula::in_sectors(room));
        // A state beyond the room must still be saved, so that deletions can shrink it.
        let free = formula.free_for(wanted.max(state_bytes + wanted / 4));
        // `secure` counts only the space that is certain, so the room would otherwise stay just short.
        let certain = ledger.held_bytes().0 - ledger.ballast_bytes();
        let snapshots =
            (self.snapshots.retained_bytes()).min(certain.saturating_sub(needs.fixed_bytes));
        // The older snapshot holds space as well, but the log must have its allowance without a removal.
        let least =
            free + needs.wanted_bytes.next_power_of_two() + needs.blocked_bytes.unwrap_or(0);
        let limit = self
            .space
            .share_bytes
            .max(formula.budget_for(wanted) + slack(formula));
        Goals {
            ballast_bytes: formula
                .budget_for(wanted)
                .saturating_sub(snapshots)
                .max(least),
            reserved_bytes: reserved(self.space.rooms.held),
            // A replica that returns after a long time may need the largest snapshot that its disk allows.
            reserved_of_limit: reserved(self.space.rooms.next.max(wanted)),
            // The limit falls only as the files shrink.
            limit_bytes: Some(limit.max(ledger.limit_bytes().min(ledger.taken_bytes() + free))),
        }
    }

    /// Removes the files that the node can do without. Returns whether there were any.
    ///
    /// A peer must start its download again if its snapshot goes, so that happens only as a last resort.
    fn remove_optional_files(&mut self, is_last_resort: bool, disk: &mut Disk<'_>) -> bool {
        let count = |it: &Self| {
            let files = it
                .snapshots
                .files()
                .chain(it.partial_snapshot.file())
                .count();
            (files + it.corrupt_files.len(), it.log.start())
        };
        let before = count(self);
        self.partial_snapshot.remove(disk);
        // A newer snapshot may have been unreadable only briefly, and may be the only copy of the state.
        for file in self
            .corrupt_files
            .extract_if(.., |file| self.snapshots.supersedes(*file))
        {
            disk.remove(file);
        }
        if let Some(base) = self.snapshots.keep_newest_only(disk) {
            self.log.trim(base, disk);
        }
        if is_last_resort && count(self) == before {
            self.snapshots.release_fetched(|_| true, disk);
        }
        count(self) != before
    }

    /// Takes the next step of a compaction, if one is due. A store that `is_pressed` frees all that it can.
    fn compact(
        &mut self,
        compaction: Compaction,
        needs: LogNeeds,
        is_pressed: bool,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) -> Step {
        let Some(ledger) = disk.ledger() else {
            return Step::None;
        };
        let snapshot_bytes = SnapshotFiles::space_for(compaction.state_bytes, disk);
        let is_possible =
            compaction.is_possible && self.snapshots.has_space_for(compaction.state_bytes, disk);
        if needs.is_copying || (compaction.is_running && !self.snapshots.lacks_space(disk)) {
            return Step::Wait;
        } else if compaction.is_running {
            // Deletions may have made the state smaller than the snapshot that does not fit.
            let is_other = self.snapshots.pending_below() != Some(compaction.applied_below);
            return if is_possible && is_other {
                Step::Snapshot
            } else {
                Step::None
            };
        } else if !is_possible {
            return Step::None;
        } else if std::mem::take(&mut self.space.is_snapshot_due) {
            return Step::Snapshot;
        }
        // A compaction is due at the latest when the log is larger than its allowance.
        let is_limited = ledger.potential_allowance() < Some(ledger.taken_bytes());
        if !(is_pressed || needs.has_garbage || is_limited || needs.bytes_left.is_some()) {
            return Step::None;
        }
        let usage = self
            .log
            .usage(self.snapshots.newest().1, compaction.applied_below);
        let copy_bytes = usage.copy_bytes.filter(|_| is_pressed || needs.has_garbage);
        let copy_bytes =
            copy_bytes.filter(|bytes| bytes + snapshot_bytes <= ledger.potential_free_bytes());
        if let Some(bytes) =
            copy_bytes.filter(|_| probe.flip(Bug::OverruledVotesPileUp, true, false))
        {
            if bytes + snapshot_bytes <= ledger.free_bytes() {
                self.space.is_snapshot_due = true;
                self.log.forget_garbage();
                self.log.copy_open_records(disk, probe);
            }
            return Step::Wait;
        }
        let is_due = if is_pressed {
            let has_shrunk = snapshot_bytes < self.snapshots.newest().0;
            usage.freed_by_snapshot > 0
                || (has_shrunk
                    && self.snapshots.newest_id().map(|it| it.below)
                        < Some(compaction.applied_below))
        } else {
            // The log continues into the rest of its space while the snapshot is written.
            let left = needs.bytes_left.or(ledger.potential_allowance());
            usage.freed_by_snapshot > left.unwrap_or(0)
        };
        if !is_due && !needs.has_garbage {
            return Step::None;
        }
        self.log.forget_garbage();
        Step::Snapshot
    }
}
