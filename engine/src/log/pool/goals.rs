//! The files that a [`FilePool`] should have, and the assignment of its free files to them.

use std::cmp::Reverse;

use smallvec::SmallVec;
use synod_port::files::FileName;

use super::file_table::Entry;
use super::{FilePool, FileState, OldContent, PoolFile};
use crate::budget::{BLOCK_BYTES, file_bytes};
use crate::log::snapshot_files;

/// The use of a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FileClass {
    Promise,
    /// A segment or a ring.
    Log,
    Snapshot,
}

impl FileClass {
    pub(super) const ALL: [Self; 3] = [Self::Promise, Self::Log, Self::Snapshot];

    /// Returns the class of a file in use.
    pub(super) fn of(file: FileName) -> Option<Self> {
        let has = |prefix: &str| file.as_bytes().starts_with(prefix.as_bytes());
        if has("log-") || has("tmp-") {
            Some(Self::Log)
        } else if has(snapshot_files::PREFIX) || has(snapshot_files::TEMPORARY_PREFIX) {
            Some(Self::Snapshot)
        } else {
            has("promise-").then_some(Self::Promise)
        }
    }

    pub(crate) const fn goal(self, length: u64) -> Goal {
        Goal {
            class: self,
            length,
        }
    }
}

/// A file that the pool should have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Goal {
    pub class: FileClass,
    pub length: u64,
}

/// The pool plans again after most disk operations, so its lists do not allocate.
pub(crate) type GoalList = SmallVec<Goal, 16>;
/// Goals, each with the index of the free file that it gets.
pub(super) type Pairs = SmallVec<(Goal, Option<usize>), 24>;
/// The length of each free file that has no goal yet, and its index in the table.
type Unassigned = SmallVec<(u64, usize), 32>;

/// What the store asks of the pool.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Goals {
    /// The window for which the log has its files.
    pub window_bytes: u64,
    /// The files that must exist, free or in use.
    pub required: GoalList,
    /// The files that should be free, the most urgent first. A required file that is free counts.
    pub wanted: GoalList,
    /// The number of leading `wanted` files that are the log's. They are required as far as they exist.
    pub kept: usize,
    /// The most space that the node takes with files that are not required.
    pub share_bytes: u64,
    /// The space beyond which the node compacts its files.
    pub limit_bytes: u64,
}

impl FilePool {
    /// Returns the `goals` that no file in use meets, longest first.
    fn unmet_by_used(&self, goals: &[Goal]) -> GoalList {
        let mut unmet = GoalList::from(goals);
        unmet.sort_by_key(|it| Reverse(it.length));
        let mut taken = FileClass::ALL.map(|_| 0);
        unmet.retain(|goal| {
            let fits =
                |it: &&Entry| (it.class == Some(goal.class)) & (it.file.extent >= goal.length);
            // Each file that a longer goal has taken fits this goal too.
            let is_met = self.files.used().iter().filter(fits).count() > taken[goal.class as usize];
            taken[goal.class as usize] += usize::from(is_met);
            !is_met
        });
        unmet
    }

    /// Returns the required files that must be free.
    ///
    /// The log keeps its free files even if files in use meet its goals, because only a compaction into them releases
    /// the files in use. A rise of the capacity must therefore not take them.
    fn required_free(&self, goals: &Goals) -> GoalList {
        let is_log = |it: &Goal| it.class == FileClass::Log;
        let usable = self.free_files().map(|it| it.1);
        let usable = usable.filter(|it| !it.is_discarded && it.goal.as_ref().is_none_or(is_log));
        let mut lengths = SmallVec::<u64, 32>::new();
        lengths.extend(usable.map(|it| it.length).filter(|it| *it >= BLOCK_BYTES));
        lengths.sort_unstable_by_key(|it| Reverse(*it));
        let kept = goals.wanted[..goals.kept].iter().copied().filter(is_log);
        let mut kept = kept.zip(&lengths).map(|(goal, it)| goal.length.min(*it));
        let mut required = self.unmet_by_used(&goals.required);
        for goal in required.iter_mut().filter(|it| is_log(it)) {
            goal.length = goal.length.max(kept.next().unwrap_or(0));
        }
        required.extend(kept.map(|length| FileClass::Log.goal(length)));
        required
    }

    /// See [`Goals::window_bytes`].
    pub(crate) fn window_bytes(&self) -> u64 {
        self.goals.as_ref().map_or(0, |it| it.window_bytes)
    }

    /// Whether the node has a file for each of `goals`.
    pub(crate) fn holds(&self, goals: &[Goal]) -> bool {
        let unmet = self.unmet_by_used(goals);
        unmet.iter().enumerate().all(|(taken, goal)| {
            let fits = |it: &&Entry| !it.file.is_discarded & (it.file.length >= goal.length);
            self.files.free().iter().filter(fits).count() > taken
        })
    }

    /// Whether a free file of at least `length` is kept for a snapshot, and has reached the length that it can get.
    pub(crate) fn offers_snapshot(&self, length: u64) -> bool {
        self.free_files().any(|(_, it)| {
            let goal = it.goal.filter(|goal| goal.class == FileClass::Snapshot);
            it.length >= length
                && it.is_ready()
                && goal.is_some_and(|goal| it.length >= goal.length || self.is_settled())
        })
    }

    /// Whether the required files fit the limit only after a removal of files in use.
    pub(crate) fn is_over_limit(&self) -> bool {
        (self.goals.as_ref()).is_some_and(|it| self.required_bytes > it.limit_bytes)
    }

    /// Returns the space that a file outside the goals may take.
    pub(crate) fn spare_bytes(&self) -> u64 {
        let share = self.goals.as_ref().map_or(0, |it| it.share_bytes);
        share.saturating_sub(self.taken_bytes().max(self.required_bytes))
    }

    /// Returns the free file that suits `file` best, among those with at least `length`.
    pub(super) fn best_fit(&self, file: FileName, length: u64) -> Option<(FileName, &PoolFile)> {
        let class = FileClass::of(file);
        let is_own = |it: &PoolFile| it.goal.map(|goal| goal.class) == class;
        // A promise copy cuts any file, such as the one in which release 0.1.5 held all its space.
        let may_take =
            |it: &PoolFile| is_own(it) || it.goal.is_none() || class == Some(FileClass::Promise);
        self.free_files()
            .filter(|(_, it)| it.length >= length && !it.is_discarded && may_take(it))
            .min_by_key(|(_, it)| match class {
                Some(FileClass::Snapshot) => {
                    (!is_own(it), u64::from(!it.is_ready()), u64::MAX - it.length)
                }
                _ => (!is_own(it), it.length, u64::from(!it.is_ready())),
            })
    }

    /// Gives each free file a goal, or discards it. Appends the goals to `assigned`, in the order of growth.
    pub(super) fn assign_goals(&mut self, assigned: &mut Pairs) {
        let Some(goals) = &self.goals else {
            return self.list_log_lengths();
        };
        let usable = (self.free_files().enumerate()).filter(|(_, it)| !it.1.is_discarded);
        let mut free: Unassigned = usable.map(|(at, it)| (it.1.length, at)).collect();
        free.sort_unstable();
        let mut required = self.required_free(goals);
        let used = self.files.used().iter().map(|it| it.file.extent);
        let required_bytes: u64 = (used.chain(required.iter().map(|it| it.length)).chain([1]))
            .map(file_bytes)
            .sum();
        // Without space for all, one snapshot file grows first. The compaction into it frees space for the other.
        let is_snapshot = |it: &Goal| it.class == FileClass::Snapshot;
        if required_bytes > goals.limit_bytes {
            let is_complete = |it: &&PoolFile| {
                it.goal
                    .is_some_and(|goal| is_snapshot(&goal) && it.length >= goal.length)
            };
            let complete = self.free_files().map(|it| it.1).filter(is_complete);
            let mut kept = 0..complete.count().max(1);
            required.retain(|it| !is_snapshot(it) || kept.next().is_some());
            // So does a ring, the only log with one free file.
            let mut rings = 0..1;
            required.retain(|it| is_snapshot(it) || goals.kept > 1 || rings.next().is_some());
        }
        let (mut spare_bytes, mut counted) = (
            goals.share_bytes.saturating_sub(required_bytes),
            required.clone(),
        );
        let mut fits = |length| {
            let left = spare_bytes.checked_sub(file_bytes(length));
            left.inspect(|left| spare_bytes = *left).is_some()
        };
        let mut wanted = goals.wanted.clone();
        wanted.retain(|goal| match counted.iter().position(|it| it == goal) {
            Some(at) => counted.swap_remove(at) != *goal,
            None => fits(goal.length),
        });
        pair_up(&mut required, &mut free, assigned);
        assigned.sort_by_key(|it| !is_snapshot(&it.0));
        pair_up(&mut wanted, &mut free, assigned);

        // The segments that a compaction releases stay for reuse, up to the size of the log.
        let log = self.files.used().iter();
        let log = log.filter(|it| it.class == Some(FileClass::Log));
        let mut kept_bytes: u64 = log.map(|it| it.file.length).sum();
        self.files.values_mut().for_each(|it| it.goal = None);
        for &(length, at) in free.iter().rev() {
            let file = self.files.free_mut(at);
            let is_segment = matches!(file.content, OldContent::Segment { sectors: 1.., .. });
            match kept_bytes
                .checked_sub(length)
                .filter(|_| is_segment && fits(length))
            {
                Some(left) => kept_bytes = left,
                // A rename that fails puts the file back into use.
                None => file.is_discarded = file.state != FileState::Busy,
            }
        }
        for &(goal, at) in assigned.iter() {
            if let Some(at) = at {
                self.files.free_mut(at).goal = Some(goal);
            }
        }
        self.required_bytes = required_bytes;
        self.list_log_lengths();
    }

    fn list_log_lengths(&mut self) {
        let usable = (self.files.free().iter()).filter(|it| !it.file.is_discarded);
        let goals = usable.filter_map(|it| Some((it.file.goal?, it.file.length)));
        let of_log = goals.filter(|it| it.0.class == FileClass::Log);
        self.log_lengths.clear();
        (self.log_lengths).extend(of_log.map(|(goal, length)| length.min(goal.length)));
        self.log_lengths.sort_unstable_by_key(|it| Reverse(*it));
    }
}

/// Takes a file for each of `goals` from `free`, which is sorted. Appends to `pairs`, shortest goal first.
///
/// A goal gets a file of its length, or else the shortest longer one, or else the longest. Longer goals choose first, so
/// no file is cut that a lower capacity needs.
fn pair_up(goals: &mut [Goal], free: &mut Unassigned, pairs: &mut Pairs) {
    goals.sort_by_key(|it| it.length);
    let exact = |goal: Goal| {
        let at = free.iter().position(|it| it.0 == goal.length);
        (goal, at.map(|at| free.remove(at).1))
    };
    let first = pairs.len();
    pairs.extend(goals.iter().copied().map(exact));
    for (goal, file) in pairs[first..].iter_mut().rev() {
        if file.is_none() && !free.is_empty() {
            let at = free.partition_point(|it| it.0 < goal.length);
            *file = Some(free.remove(at.min(free.len() - 1)).1);
        }
    }
}
