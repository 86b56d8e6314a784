//! Disk space: keeps enough in reserve to compact the log, and compacts when the disk is full.
//!
//! The node does not know the size of its disk. It holds a [`Reserve`] as large as its next
//! snapshot can be, plus the room for uncommitted values that the replica asks for. It
//! learns from a `NoSpace` error that space is low. Until the reserve is full again:
//!
//! 1. The replica takes only commands that free space ([`StoreEvent::Space`]).
//! 2. The reserve, a partly fetched snapshot, the older snapshot and the log before the newest one
//!    are removed.
//! 3. A snapshot is taken whenever it would free a segment. The log waits while a snapshot is
//!    written.
//! 4. If that is not enough, the open accepts are copied to an empty segment, so that a snapshot
//!    frees all others.
//! 5. New segments are small. Afterwards they double in size up to the configured one.
//! 6. If the reserve or a snapshot still does not fit, the reserve keeps its space until another
//!    file needs it, and tests the disk with small writes.

use std::ops::ControlFlow;

use synod_assert::{Limit, limit};

use super::FileLog;
use super::space_state::FullCompaction;
use crate::ids::Slot;
use crate::log::disk::Disk;
use crate::log::snapshot_files::{LogPosition, SnapshotFiles};
use crate::log::store::{Compaction, SpaceLevel, StoreEvent};
use crate::probe::Probe;

/// A node keeps no reserve while its newest snapshot and the log after it are smaller than this.
const SMALL_BYTES: Limit<u64> = limit!("unreserved-bytes", 32 << 10, 1024..=16384);

/// Room for a few boots and elections, in blocks. Each fsync of the log takes at least one block.
const SLACK_BLOCKS: Limit<u64> = limit!("reserve-slack-blocks", 16, 4..=16);

/// Room for new promise copies, a small segment and the sessions of a snapshot.
/// Fixed: less would not hold them.
const SLACK_BYTES: u64 = 16 << 10;

/// The reserve exceeds the snapshot by this fraction of it. The commands that were admitted before
/// the disk was found full then still fit in the next snapshot, and so do later deletions.
const MARGIN_DIVISOR: Limit<u64> = limit!("reserve-margin-divisor", 16, 2..=64);

/// While deletions arrive, their log may grow to this fraction of the snapshot between snapshots.
fn deletions_divisor() -> u64 {
    4 * MARGIN_DIVISOR.get()
}

/// An uncommitted value takes its size in the log, and again in the next snapshot.
/// Fixed: less would not hold them.
const COPIES_OF_A_VALUE: u64 = 2;

impl FileLog {
    /// Handles a `NoSpace` error: marks space as low, and removes the files that nothing depends
    /// on. `is_reserve` tells whether the operation was the reserve's.
    pub(super) fn on_no_space(&mut self, is_reserve: bool, disk: &mut Disk<'_>) {
        let is_test = is_reserve && self.space.is_low();
        self.space.full_compaction = match self.space.full_compaction {
            FullCompaction::NotNeeded if self.space.is_low() => FullCompaction::Due,
            FullCompaction::Reserving { .. } => FullCompaction::Due,
            state => state,
        };
        self.space.level = SpaceLevel::Low;
        self.space.has_failed_since_compaction = true;
        (self.space.room_bytes, self.space.room_held_at) = (0, None);
        if is_test {
            return;
        }
        if self.opening.is_none() {
            // The next `poll` decides whether the log or a snapshot gets the released space.
            self.writer.pause();
        }
        // Cancel a due rewrite. While space is low, only a full compaction copies the open slots.
        self.writer.has_too_many_segments = false;
        self.space.reserve.release(disk);
        self.writer.shrink_segments(disk);
    }

    /// Takes the next step of space management, and returns a request to the replica if there is
    /// one.
    #[inline]
    pub(super) fn manage_space<P: Probe>(
        &mut self,
        snapshots: &mut SnapshotFiles,
        compaction: Compaction,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<StoreEvent> {
        if self.space.is_low() {
            return self.recover_space(snapshots, compaction, disk, probe);
        }
        if compaction.room_bytes > self.space.room_bytes {
            self.space.room_bytes = compaction.room_bytes;
            let needed = self.needed_bytes(snapshots, compaction.applied_below);
            let bytes = needed + COPIES_OF_A_VALUE * compaction.room_bytes;
            self.space.reserve.grow(bytes, disk);
            self.space.room_held_at = Some(bytes);
        }
        let held = self.space.reserve.held_bytes();
        if self.space.room_held_at.take_if(|it| *it <= held).is_some() {
            return Some(StoreEvent::Room(self.space.room_bytes));
        }
        if self.writer.logged_bytes() >= self.space.check_at || self.writer.has_too_many_segments {
            self.top_up_reserve(snapshots, compaction.applied_below, disk);
        }
        // A rewrite makes the log larger at first, so it waits for a reserve that also has room
        // for the copy. A lagging replica would otherwise spend the room for a snapshot on it.
        let reserve = &self.space.reserve;
        let is_due =
            self.writer.has_too_many_segments && reserve.held_bytes() >= reserve.target_bytes();
        self.writer.has_too_many_segments &= !is_due;
        is_due.then_some(StoreEvent::RewriteDue)
    }

    /// Returns the bytes that the reserve must hold.
    ///
    /// The next snapshot is at most the size of the newest one plus the commands since. Segments
    /// with unapplied accepts count in full: a lagging replica can free them only with a peer's
    /// snapshot of unknown size, so it keeps half of its disk for that snapshot.
    fn needed_bytes(&self, snapshots: &SnapshotFiles, applied_below: Slot) -> u64 {
        let (snapshot, base) = snapshots.newest();
        let log = self.writer.usage(base, applied_below).to_reserve;
        snapshot + snapshot / MARGIN_DIVISOR.apply() + log + self.slack_bytes()
    }

    fn slack_bytes(&self) -> u64 {
        SLACK_BYTES + SLACK_BLOCKS.apply() * self.writer.block_bytes()
    }

    fn top_up_reserve(
        &mut self,
        snapshots: &SnapshotFiles,
        applied_below: Slot,
        disk: &mut Disk<'_>,
    ) {
        let (snapshot, base) = snapshots.newest();
        let usage = self.writer.usage(base, applied_below);
        let used = snapshot + usage.on_disk.max(self.writer.closed_segment_bytes());
        let headroom = if !SMALL_BYTES.is_reached_by(used) {
            SMALL_BYTES.get() - used
        } else {
            let is_rewrite_due = self.writer.has_too_many_segments;
            let copy = if is_rewrite_due { usage.pinned } else { 0 };
            let needed = self.needed_bytes(snapshots, applied_below) + copy;
            let room = COPIES_OF_A_VALUE * self.space.room_bytes;
            let reserve = &mut self.space.reserve;
            if needed + room > reserve.target_bytes() {
                reserve.grow(needed + room + (needed - snapshot) / 2, disk);
            }
            (reserve.target_bytes() - needed - room) / 2
        };
        self.space.check_at = self.writer.logged_bytes() + headroom.max(1);
    }

    #[cold]
    fn recover_space<P: Probe>(
        &mut self,
        snapshots: &mut SnapshotFiles,
        compaction: Compaction,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<StoreEvent> {
        if self.space.reported != SpaceLevel::Low {
            self.space.reported = SpaceLevel::Low;
            return Some(StoreEvent::Space(SpaceLevel::Low));
        }
        if let Some(base) = snapshots.keep_newest_only(disk) {
            self.writer.remove_segments_below(base.segment, disk);
        }
        let applied_below = compaction.applied_below;
        let can_free = compaction.is_possible && self.writer.frees_a_segment(applied_below);
        // A peer's snapshot that does not fit is cancelled, so that a local one can make room for
        // it. On an exhausted disk, a local one that is no smaller would not fit either.
        let is_larger = snapshots.lacked_bytes() >= Some(snapshots.newest().0);
        let may_help = can_free && (is_larger || !compaction.needs_deletions);
        if may_help && snapshots.cancel_failed_above(applied_below) {
            return Some(StoreEvent::Compact);
        }
        if compaction.is_running {
            self.make_room_for_snapshot(snapshots, compaction, disk, probe);
            return None;
        }
        if can_free && self.is_snapshot_worthwhile(snapshots) {
            return Some(StoreEvent::Compact);
        }
        self.writer.resume(disk, probe);
        if !self.writer.is_idle() || !self.promises.is_idle() {
            return None;
        }
        if compaction.is_possible
            && let ControlFlow::Break(request) = self.compact_fully(applied_below, disk, probe)
        {
            return request;
        }
        let needed = self.needed_bytes(snapshots, applied_below);
        if self.space.reserve.held_bytes() < needed {
            self.space.reserve.grow(needed, disk);
            return None;
        }
        self.writer.let_segments_grow();
        self.space.full_compaction = FullCompaction::NotNeeded;
        (self.space.level, self.space.reported) = (SpaceLevel::Enough, SpaceLevel::Enough);
        self.space.check_at = 0;
        Some(StoreEvent::Space(SpaceLevel::Enough))
    }

    /// Leaves the disk to the snapshot in progress, unless that cannot fit. The log then continues,
    /// since only deletions can help, and the reserve finds out when the disk has grown.
    fn make_room_for_snapshot<P: Probe>(
        &mut self,
        snapshots: &mut SnapshotFiles,
        compaction: Compaction,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        if let Some(bytes) = snapshots
            .lacked_bytes()
            .filter(|_| compaction.needs_deletions)
        {
            let has_room = self.space.reserve.held_bytes() >= bytes;
            snapshots.set_room(has_room);
            if !has_room {
                self.writer.resume(disk, probe);
                if compaction.is_exhausted && self.writer.is_idle() && self.promises.is_idle() {
                    self.space.reserve.grow(bytes, disk);
                }
                return;
            }
        }
        self.writer.pause();
        self.space.reserve.release(disk);
    }

    /// Whether to write the whole state again for the segments that this would free.
    fn is_snapshot_worthwhile(&self, snapshots: &SnapshotFiles) -> bool {
        let (snapshot, base) = snapshots.newest();
        !matches!(self.space.full_compaction, FullCompaction::Done { .. })
            || self.space.has_failed_since_compaction
            || self.writer.usage(base, Slot(0)).on_disk >= snapshot / deletions_divisor()
    }

    /// Advances a full compaction while the log is idle. Returns `Break` until the compaction is
    /// over.
    fn compact_fully<P: Probe>(
        &mut self,
        applied_below: Slot,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> ControlFlow<Option<StoreEvent>> {
        let done = FullCompaction::Done {
            logged_bytes: self.writer.logged_bytes(),
            applied_below,
        };
        let space = &mut self.space;
        if let FullCompaction::Reserving { bytes } = space.full_compaction
            && space.reserve.held_bytes() >= bytes
        {
            space.reserve.release(disk);
            self.writer.rotate(disk, probe);
            let has_open_slots = bytes > 0;
            space.full_compaction = FullCompaction::Rotating { has_open_slots };
        }
        match space.full_compaction {
            FullCompaction::NotNeeded => ControlFlow::Continue(()),
            state if state == done => ControlFlow::Continue(()),
            // Under load there is always more to compact, so first see whether the reserve fits now.
            FullCompaction::Done { .. } if !space.has_failed_since_compaction => {
                ControlFlow::Continue(())
            }
            FullCompaction::Due | FullCompaction::Done { .. } => {
                space.compacted_below = applied_below;
                ControlFlow::Break(Some(StoreEvent::MeasureOpenSlots))
            }
            FullCompaction::Reserving { bytes } => {
                space.reserve.grow(bytes, disk);
                ControlFlow::Break(None)
            }
            FullCompaction::Rotating { .. } if self.writer.is_rotating() => {
                ControlFlow::Break(None)
            }
            FullCompaction::Rotating {
                has_open_slots: true,
            } => {
                space.full_compaction = FullCompaction::Ending;
                ControlFlow::Break(Some(StoreEvent::RewriteDue))
            }
            FullCompaction::Rotating { .. } | FullCompaction::Ending => {
                // Slots that were applied meanwhile are not in the snapshot, and may be deletions.
                space.full_compaction = FullCompaction::Done {
                    logged_bytes: self.writer.logged_bytes(),
                    applied_below: space.compacted_below,
                };
                space.has_failed_since_compaction = false;
                ControlFlow::Continue(())
            }
        }
    }

    /// Decides whether to copy open slots of `open_bytes` to a new segment. A large copy frees
    /// little, and after a crash it takes the room that a lagging replica needs for a peer's
    /// snapshot.
    pub(super) fn plan_rewrite(&mut self, open_bytes: u64, snapshots: &SnapshotFiles) {
        let log_bytes = self.writer.usage(LogPosition::default(), Slot(0)).on_disk;
        // Headers and padding take up to two thirds of a small segment.
        let copy_bytes = 3 * open_bytes;
        self.space.full_compaction = if open_bytes == 0 {
            FullCompaction::Reserving { bytes: 0 }
        } else if copy_bytes <= self.slack_bytes().max(log_bytes / 2) {
            let bytes = copy_bytes + snapshots.newest().0 + self.slack_bytes() / 4;
            FullCompaction::Reserving { bytes }
        } else {
            FullCompaction::Ending
        };
    }
}
