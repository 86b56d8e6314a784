//! The store's part of the [disk space](crate::budget): it sets the goals of the pool, reports the capacity that the
//! node holds, and compacts the log when the pool can supply no further file.

use super::open::OpenStore;
use super::{Compaction, SpaceReport, StoreEvent};
use crate::budget::{
    BLOCK_BYTES, Capacity, SpaceOffer, budget_for, room_of_budget, snapshot_length,
};
use crate::bugs::Bug;
use crate::log::backoff::MAX_DELAY;
use crate::log::disk::Disk;
use crate::log::interface::{Log, LogNeeds};
use crate::log::pool::{FileClass, FilePool, GoalList, Goals};
use crate::log::segment::number_in;
use crate::log::snapshot_files;
use crate::probe::Probe;
use crate::time::{Mono, Span};

/// How long a node offers a room again that it has given up.
/// Fixed: it only has to outlast one commit.
const RECENT: Span = Span::from_millis(2000);
/// How often the disk is measured again at one instant. A measurement can change the capacity that the node holds,
/// which calls for another.
/// Fixed: it only has to end a step.
const MAX_REPETITIONS: u32 = 32;

/// The capacity that a store aims at, and what its disk offers.
#[derive(Clone, Debug, Default)]
pub(super) struct Space {
    goal: Capacity,
    /// The space for the next rise. A log that takes more could cost another node on the disk its space.
    share_bytes: u64,
    /// The largest room that the node has recently held, and until when it offers that room again.
    recent_room: (u64, Mono),
    /// When the disk is measured again.
    measure_at: Mono,
    /// The further measurements at the time of the last one.
    repetitions: u32,
    /// The capacity that the node held at the last measurement, and whether the disk had refused space.
    measured: (Capacity, bool),
    is_snapshot_due: bool,
    report: SpaceReport,
    reported: SpaceReport,
    /// The inputs of the last update of the goals.
    inputs: Option<GoalInputs>,
    /// Whether nothing is due until those inputs change.
    is_calm: bool,
}

/// Everything that the goals of the pool depend on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct GoalInputs {
    required: Capacity,
    wanted: Capacity,
    needs: LogNeeds,
    snapshot_bytes: Option<u64>,
    pool_version: u64,
    share_bytes: u64,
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
    /// Starts with a log that needs a window of `window_bytes`.
    pub(super) fn new(window_bytes: u64) -> Self {
        Self {
            goal: Capacity::new(0, window_bytes),
            ..Self::default()
        }
    }

    /// Computes the rooms that the node can get from the `free` space of its disk, beside `fixed_bytes` for a ring.
    ///
    /// All `members` may share the disk, as in a local cluster, so each offers only its share of the free space.
    /// A configured budget that the disk covers needs no such caution.
    fn measure(
        &mut self,
        (now, members): (Mono, u64),
        fixed_bytes: u64,
        pool: &FilePool,
        free: Option<u64>,
    ) {
        let (free, held) = (
            if pool.is_refused() { Some(0) } else { free },
            self.report.offer.held,
        );
        let disk = free.map_or(u64::MAX, |it| it.saturating_add(pool.owned_bytes()));
        // Space moves between the state and the window in two steps, a fall and a rise.
        if held.room() >= self.recent_room.0 || now >= self.recent_room.1 {
            self.recent_room = (held.room(), now + RECENT);
        }
        let base = disk.min(budget_for(self.recent_room.0) + fixed_bytes);
        // A running write may have left the free space already.
        let most = free.map_or(u64::MAX, |it| it.saturating_add(pool.taken_bytes()));
        let budget = pool.budget_bytes.filter(|it| *it <= most);
        self.share_bytes = budget.unwrap_or(base + (disk - base) / (members + 1));
        let room_of = |bytes: u64| room_of_budget(bytes.saturating_sub(fixed_bytes));
        self.report.offer.next = room_of(self.share_bytes);
        // The formula is an upper bound, so the files may hold more than it allows for a full disk.
        self.report.offer.most = budget.map_or(room_of(disk).max(held.room()), room_of);
    }
}

impl OpenStore {
    /// Updates the goals of the pool, and returns a request or a report for the replica if one is due.
    #[inline]
    pub(super) fn manage_space(
        &mut self,
        now: Mono,
        compaction: Compaction,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) -> Option<StoreEvent> {
        let (pool, needs) = (disk.pool()?, self.log.needs(disk));
        let measured = (self.space.report.offer.held, pool.is_refused());
        let is_repeated = self.space.measure_at == now + MAX_DELAY;
        let may_repeat = !is_repeated || self.space.repetitions < MAX_REPETITIONS;
        if now >= self.space.measure_at || (self.space.measured != measured && may_repeat) {
            self.space.repetitions = (self.space.repetitions + 1) * u32::from(is_repeated);
            (self.space).measure(
                (now, compaction.members),
                needs.fixed_bytes,
                pool,
                disk.free_disk_bytes(),
            );
            (self.space.measure_at, self.space.measured) = (now + MAX_DELAY, measured);
        }
        let inputs = GoalInputs {
            required: compaction.required,
            wanted: compaction.wanted,
            needs,
            snapshot_bytes: self.snapshots.waiting_length(),
            pool_version: pool.version(),
            share_bytes: self.space.share_bytes,
        };
        disk.set_format(compaction.format);
        let is_current = self.space.inputs.replace(inputs) == Some(inputs);
        if is_current && self.space.is_calm && self.space.report == self.space.reported {
            return None;
        }
        if !is_current || self.may_lower_window(inputs) {
            self.set_goals(inputs, disk, probe)?;
        }
        if self.relieve_pressure(compaction, inputs, disk, probe)? == Step::Snapshot {
            return Some(StoreEvent::Compact);
        }
        let reported = std::mem::replace(&mut self.space.reported, self.space.report);
        // The log may continue after a change of the pool, so the node must poll again.
        let has_changed = disk.pool()?.version() != inputs.pool_version;
        (self.space.report != reported || has_changed)
            .then_some(StoreEvent::Space(self.space.report))
    }

    /// Whether the log has come to need less than the window that it has kept from falling.
    fn may_lower_window(&self, inputs: GoalInputs) -> bool {
        let asked = inputs.required.join(inputs.wanted).window_bytes;
        asked < self.space.goal.window_bytes && self.log.window_in_use() <= asked
    }

    /// Returns the files for `capacity`, and those of them that should be free.
    fn files_for(&self, capacity: Capacity) -> (GoalList, GoalList) {
        let (free, used) = self.log.files_for(capacity.window_bytes);
        let snapshot = FileClass::Snapshot.goal(snapshot_length(capacity.snapshot_bytes));
        let mut all = free.clone();
        all.extend(&used);
        all.extend([snapshot; 2]);
        (all, free)
    }

    fn holds(&self, capacity: Capacity, pool: &FilePool) -> bool {
        pool.holds(&self.files_for(capacity).0)
    }

    /// Chooses the capacity, passes its files to the pool, and notes which capacity the node holds.
    fn set_goals(
        &mut self,
        inputs: GoalInputs,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) -> Option<()> {
        let (pool, needs) = (disk.pool()?, inputs.needs);
        let (old, SpaceOffer { held, most, .. }) = (self.space.goal, self.space.report.offer);
        // Even held space may have to go: a rise of the window can take the space of the snapshots, and the reverse.
        let wishes = [
            inputs.wanted.meet(held),
            inputs.wanted,
            Capacity::new(inputs.snapshot_bytes.unwrap_or(0), 0),
            Capacity::new(0, needs.blocked_window.unwrap_or(0)),
        ];
        let mut goal = inputs.required;
        for wish in wishes {
            let both = goal.join(wish);
            if both.room() <= most || held.covers(both) || self.holds(both, pool) {
                goal = both;
            }
        }
        // A window that only waits for a compaction must not lift the budget.
        let budget = pool
            .budget_bytes
            .filter(|it| *it >= budget_for(goal.room()));
        if self.log.window_in_use() > goal.window_bytes {
            goal.window_bytes = goal.window_bytes.max(old.window_bytes);
        }
        if goal != old {
            (self.space.goal, self.space.report.is_final) = (goal, false);
        }

        let (mut required, mut wanted) = self.files_for(goal);
        let kept = wanted.len();
        let (share_bytes, needed) = (
            self.space.share_bytes,
            budget_for(goal.room()) + needs.fixed_bytes,
        );
        wanted.extend(inputs.snapshot_bytes.and(required.last().copied()));
        // A compaction frees whole segments, so none takes more than a part of the space beyond the formula.
        let part = (share_bytes.saturating_sub(needed) / 2).checked_ilog2();
        let next_length = needs.next_length.min(part.map_or(0, |it| 1 << it));
        wanted.extend((next_length >= BLOCK_BYTES).then_some(FileClass::Log.goal(next_length)));
        if probe.flip(Bug::LogTakesSnapshotSpace, false, true) {
            required.pop();
        }
        disk.set_goals(Goals {
            window_bytes: goal.window_bytes,
            required,
            wanted,
            kept,
            share_bytes,
            limit_bytes: share_bytes.max(needed).min(budget.unwrap_or(u64::MAX)),
        });

        let pool = disk.pool()?;
        let holds = |it: &Capacity| {
            probe.flip(
                Bug::LogTakesSnapshotSpace,
                self.holds(*it, pool),
                pool.is_settled(),
            )
        };
        // The replacement of a discarded file takes a moment, in which the node still counts as holding its space.
        let unchanged = held.meet(goal);
        let otherwise = if pool.is_settled() {
            Capacity::default()
        } else {
            unchanged
        };
        let lower = [unchanged, inputs.required].into_iter();
        let mut candidates = [goal].into_iter().chain(lower.filter(|it| *it != goal));
        let found = candidates.find(holds);
        self.space.report.offer.held = found.unwrap_or(otherwise);
        Some(())
    }

    /// Removes optional files and compacts the log, if the pool cannot supply what the node needs.
    fn relieve_pressure(
        &mut self,
        compaction: Compaction,
        GoalInputs {
            needs, required, ..
        }: GoalInputs,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) -> Option<Step> {
        let (pool, goal) = (disk.pool()?, self.space.goal);
        let is_settled = pool.is_settled();
        let is_blocked = is_settled && needs.blocked_window.is_some();
        let is_starved = is_settled && self.snapshots.lacks_space(disk);
        // The snapshots of a state that has shrunk would keep its space.
        let longest = snapshot_length(goal.room().max(compaction.state_bytes));
        let is_oversized = |file| pool.file(file).is_some_and(|it| it.extent > longest);
        let is_over_limit = pool.is_over_limit();
        let is_pressed = is_blocked || (is_settled && is_over_limit);
        let has_oversized = self.snapshots.retained().any(is_oversized);
        let is_due =
            is_pressed || has_oversized || needs.has_garbage || (is_settled && needs.is_short);
        let is_held = self.space.report.offer.held.covers(required);
        self.space.is_calm = !(is_due || is_starved || self.space.is_snapshot_due)
            && goal.window_bytes <= required.join(compaction.wanted).window_bytes;

        let step = if (is_blocked || is_over_limit || is_starved || has_oversized)
            && self.remove_optional_files(disk)
        {
            Step::Wait
        } else if is_starved {
            self.make_space_for_snapshot(compaction, disk)
        } else if compaction.is_running || needs.is_copying {
            Step::Wait
        } else if !compaction.is_possible || !(is_due || self.space.is_snapshot_due) {
            Step::None
        } else {
            self.compact(compaction, (needs, is_pressed, has_oversized), disk, probe)
        };
        let report = &mut self.space.report;
        report.is_final = !is_held && (report.is_final || (is_settled && step == Step::None));
        report.is_waiting = is_blocked && step != Step::None;
        report.is_stuck = (is_blocked || is_starved) && step == Step::None;
        Some(step)
    }

    /// Removes the files that the node can do without. Returns whether there were any.
    fn remove_optional_files(&mut self, disk: &mut Disk<'_>) -> bool {
        let count = |it: &Self| {
            let files = it.snapshots.files().chain(it.partial_snapshot.file());
            (files.count() + it.corrupt_files.len(), it.log.start())
        };
        let before = count(self);
        self.partial_snapshot.remove(disk);
        // A newer snapshot may have been unreadable only briefly, and may be the only copy of the state.
        for file in (self.corrupt_files).extract_if(.., |file| self.snapshots.supersedes(*file)) {
            disk.remove(file);
        }
        if let Some(base) = self.snapshots.keep_newest_only(disk) {
            self.log.trim(base, disk);
        }
        count(self) != before
    }

    /// Removes the snapshots that peers fetch, who must then start again. Returns whether there were any.
    fn remove_fetched_snapshots(&mut self, disk: &mut Disk<'_>) -> bool {
        let before = self.snapshots.files().count();
        self.snapshots.release_fetched(|_| true, disk);
        self.snapshots.files().count() < before
    }

    /// Handles a snapshot that finds no file, although all optional files are gone.
    fn make_space_for_snapshot(&mut self, compaction: Compaction, disk: &mut Disk<'_>) -> Step {
        if self.remove_fetched_snapshots(disk) {
            return Step::Wait;
        }
        // One snapshot stays. A corrupt one may have been unreadable only briefly, and may be the only copy of a
        // peer's state, so the oldest goes. One or two members have every value in their logs, and cannot repair.
        let is_snapshot = |file: &_| number_in(*file, snapshot_files::PREFIX).is_some();
        let mut files: Vec<_> = self
            .corrupt_files
            .iter()
            .copied()
            .filter(is_snapshot)
            .collect();
        files.extend(self.snapshots.retained());
        if compaction.members > 2 || self.repair.is_some() {
            files.sort_unstable();
        }
        if let [first, _, ..] = files[..] {
            self.corrupt_files.retain(|it| *it != first);
            self.snapshots.discard_corrupt(first);
            disk.remove(first);
            return Step::Wait;
        }
        // Deletions or a measurement may have made the state smaller than the snapshot that does not fit.
        let length = snapshot_length(compaction.state_bytes);
        let fits = disk.pool().is_some_and(|it| it.offers_snapshot(length));
        let has_changed = self.snapshots.pending_below() != Some(compaction.applied_below)
            || self.snapshots.overestimates(compaction.state_bytes);
        match fits && compaction.is_possible && has_changed {
            true => Step::Snapshot,
            false => Step::None,
        }
    }

    /// Takes the next step of a compaction. A store that `is_pressed` frees all that it can.
    fn compact(
        &mut self,
        compaction: Compaction,
        (needs, is_pressed, has_oversized): (LogNeeds, bool, bool),
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) -> Step {
        let below = compaction.applied_below;
        let was_copied = std::mem::take(&mut self.space.is_snapshot_due);
        let may_copy = !was_copied && (is_pressed || needs.has_garbage);
        if probe.flip(Bug::OverruledVotesPileUp, may_copy, false)
            && self.log.copy_open_records(below, disk, probe)
        {
            self.space.is_snapshot_due = true;
            return Step::Wait;
        }
        // A snapshot moves the state into a file of the right length.
        let length = snapshot_length(self.space.goal.snapshot_bytes.max(compaction.state_bytes));
        let is_misfit = disk.pool().is_some_and(|pool| {
            let newest = self
                .snapshots
                .retained()
                .next_back()
                .and_then(|it| pool.file(it));
            newest.is_some_and(|it| has_oversized || (is_pressed && it.extent != length))
                && (has_oversized || pool.offers_snapshot(length))
        });
        let gains = self
            .log
            .gains_from_snapshot(self.snapshots.newest(), below, disk);
        if was_copied || needs.has_garbage || is_misfit || gains {
            self.log.forget_garbage();
            Step::Snapshot
        } else if is_pressed && self.remove_fetched_snapshots(disk) {
            Step::Wait
        } else {
            Step::None
        }
    }
}
