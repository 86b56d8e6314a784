//! The store's part of the [disk budget](crate::budget): it secures a room, keeps the space for that room
//! free, and compacts the log when the rest of the budget runs out.

use super::open::OpenStore;
use super::{Compaction, SpaceReport, StoreEvent};
use crate::budget::{Formula, round_up};
use crate::bugs::Bug;
use crate::contract;
use crate::log::disk::Disk;
use crate::log::interface::{Log, LogNeeds};
use crate::log::ledger::{Goals, Ledger};
use crate::log::snapshot_files::SnapshotFiles;
use crate::probe::Probe;

/// The room that a store has secured.
#[derive(Clone, Debug, Default)]
pub(super) struct Space {
    /// It falls only if another program takes space, or if the files were written under a larger budget.
    room: u64,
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

impl Space {
    /// Adapts the room to the space that the node holds, of which `fixed_bytes` are a ring's and
    /// `snapshot_bytes` the newest snapshot's. The room leaves the log an `allowance`.
    fn secure(
        &mut self,
        wanted: u64,
        (fixed_bytes, snapshot_bytes): (u64, u64),
        allowance: u64,
        ledger: &Ledger,
    ) {
        let (formula, ballast, (least, most)) =
            (ledger.formula, ledger.ballast_bytes(), ledger.held_bytes());
        let room_in = |bytes: u64| formula.room_of_budget(bytes.saturating_sub(fixed_bytes));
        // The ballast takes over the space of the log only as far as the room is wanted.
        let held = room_in(least)
            .min(wanted)
            .max(room_in(ballast + fixed_bytes + snapshot_bytes));
        self.room = self
            .room
            .max(held.min(formula.room_of_free(ballast.saturating_sub(allowance))));
        if ledger.is_exhausted() {
            self.room = self.room.min(room_in(most));
        }
        self.final_room
            .take_if(|room| self.room >= wanted || self.room.abs_diff(*room) > *room / 16);
    }
}

/// Returns the room of a configured budget.
fn configured_room(needs: LogNeeds, ledger: &Ledger) -> Option<u64> {
    let bytes = ledger.limit_bytes()? - ledger.loan_bytes();
    Some(
        ledger
            .formula
            .room_of_budget(bytes.saturating_sub(needs.fixed_bytes)),
    )
}

/// Returns how far the files may exceed a configured budget that has been lowered. Without that loan, a `state`
/// whose snapshot does not fit could not shrink once the log `is_stuck`.
fn wanted_loan(state: u64, needs: LogNeeds, is_stuck: bool, ledger: &Ledger) -> u64 {
    let (formula, loan) = (ledger.formula, ledger.loan_bytes());
    let has_space = ledger.unused_of_limit() >= loan + formula.free_for(state);
    if loan > 0 {
        let is_needed = !has_space || Some(state) > configured_room(needs, ledger);
        if is_needed { loan } else { 0 }
    } else if is_stuck && !has_space && ledger.is_bound_by_limit() && !ledger.has_unknown_bytes() {
        ledger.held_bytes().0 + formula.budget_for(state + needs.blocked_bytes.unwrap_or(0))
    } else {
        0
    }
}

impl OpenStore {
    /// Updates the goals of the ledger, and returns a request or a report for the replica if one is due.
    pub(super) fn manage_space(
        &mut self,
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
        let (formula, (snapshot_bytes, _)) = (ledger.formula, self.snapshots.newest());
        let blocked = needs.blocked_bytes.unwrap_or(0);
        let state = compaction
            .state_bytes
            .max(self.snapshots.newest_id().map_or(0, |it| it.length));
        let wanted = round_up(
            compaction
                .wanted_room
                .max(state + needs.wanted_room.max(blocked)),
        );
        let was_exhausted = ledger.is_exhausted();
        // The ballast's goal follows from `wanted`, so it covers no larger allowance.
        let allowance = blocked.max(if was_exhausted { 0 } else { needs.wanted_room });
        self.space.secure(
            wanted,
            (needs.fixed_bytes, snapshot_bytes),
            allowance,
            ledger,
        );
        let mut goals = self.goals(wanted, needs, ledger);
        if probe.flip(Bug::LogTakesSnapshotSpace, false, true) {
            (goals.reserved_bytes, goals.reserved_of_limit) = (0, 0);
        }
        disk.set_goals(goals);

        let is_exhausted = disk.ledger()?.is_exhausted();
        let lacks_allowance =
            needs.blocked_bytes.is_some() && disk.potential_allowance() < Some(blocked);
        let is_waiting = needs.bytes_left.map_or(lacks_allowance, |left| left == 0);
        // The log can do with less than it wants.
        let is_short =
            is_exhausted && compaction.wanted_room.max(state + blocked) > self.space.room;
        let is_pressed = is_waiting || (is_short && self.space.final_room.is_none());
        let is_snapshot_stuck = self.snapshots.lacks_space(disk);
        let is_overdrawn = is_snapshot_stuck || disk.potential_allowance().is_none();
        if (is_waiting || is_short || is_overdrawn)
            && self.remove_optional_files(is_overdrawn, disk)
        {
            return self.manage_space(compaction, disk, probe);
        }
        let step = self.compact(compaction, needs, is_pressed, disk, probe);
        if step == Step::Snapshot {
            return Some(StoreEvent::Compact);
        }
        if step == Step::None
            && (lacks_allowance || is_short)
            && self.remove_optional_files(true, disk)
        {
            return self.manage_space(compaction, disk, probe);
        }
        let ledger = disk.ledger()?;
        if step == Step::None && lacks_allowance {
            // Only deletions can help now, and they need the log.
            if is_exhausted {
                self.space.room = self
                    .space
                    .room
                    .min(formula.room_of_free(ledger.free_bytes().saturating_sub(blocked)));
                goals = self.goals(wanted, needs, ledger);
            }
            goals.reserved_of_limit = goals
                .reserved_of_limit
                .min(ledger.unused_of_limit().saturating_sub(blocked));
            disk.set_goals(goals);
        }
        if step == Step::None && is_short && !disk.ledger()?.is_removing() {
            self.space.final_room.get_or_insert(self.space.room);
        }
        let is_log_stuck =
            step == Step::None && lacks_allowance && disk.potential_allowance() < Some(blocked);
        let ledger = disk.ledger()?;
        contract!(
            probe,
            FullBallastSecuresRoom,
            was_exhausted
                || ledger.ballast_bytes() < goals.ballast_bytes
                || self.space.room >= wanted,
            "the ballast has reached its goal, but the room is {} of {wanted} bytes",
            self.space.room
        );
        let is_stuck = is_log_stuck || is_snapshot_stuck;
        let loan = wanted_loan(state, needs, is_stuck, ledger);
        if loan != ledger.loan_bytes() {
            disk.set_loan(loan);
            return self.manage_space(compaction, disk, probe);
        }
        let most = configured_room(needs, ledger).filter(|_| loan > 0);
        let report = SpaceReport {
            room: self.space.room.min(most.unwrap_or(u64::MAX)),
            ring_room: formula.room_of_budget(formula.overhead() + needs.fixed_bytes),
            is_final: self.space.final_room.is_some() || loan > 0,
            is_waiting: is_waiting && step == Step::Wait,
            is_stuck,
        };
        (std::mem::replace(&mut self.space.reported, report) != report)
            .then_some(StoreEvent::Space(report))
    }

    fn goals(&self, wanted: u64, needs: LogNeeds, ledger: &Ledger) -> Goals {
        let (formula, room) = (ledger.formula, self.space.room);
        let reserved = |room| {
            formula.free_for(room)
                - self
                    .snapshots
                    .pending_bytes()
                    .min(Formula::in_sectors(room))
        };
        let beside = |bytes| formula.budget_for(wanted.max(room)).saturating_sub(bytes);
        // The older snapshot holds space as well, but the log must have its allowance without a removal.
        let least = formula.free_for(wanted.max(room))
            + 2 * needs.wanted_room
            + needs.blocked_bytes.unwrap_or(0);
        // `secure` counts only the space that is certain, so the room would otherwise stay just short.
        let certain = ledger.held_bytes().0 - ledger.ballast_bytes();
        let snapshots = self
            .snapshots
            .retained_bytes()
            .min(certain.saturating_sub(needs.fixed_bytes));
        let reserved_of_limit = match (ledger.limit_bytes(), ledger.loan_bytes()) {
            (None, _) => 0,
            // A replica that returns after a long time may need the largest snapshot that its budget allows.
            (Some(_), 0) => configured_room(needs, ledger).map_or(0, reserved),
            // A loan is for the snapshots, so the log stays as short as the budget would keep it.
            (Some(limit), loan) => {
                let allowance = (limit - loan) / 4 + needs.blocked_bytes.unwrap_or(0);
                reserved(room).max(ledger.unused_of_limit().saturating_sub(allowance))
            }
        };
        Goals {
            ballast_bytes: beside(snapshots)
                .max(least)
                .min(beside(self.snapshots.newest().0)),
            reserved_bytes: reserved(room),
            reserved_of_limit,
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
        let is_possible = compaction.is_possible && snapshot_bytes <= ledger.potential_free_bytes();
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
        let is_limited = ledger.is_exhausted() || ledger.limit_bytes().is_some();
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
