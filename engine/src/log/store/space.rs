//! Disk space: keeps enough in reserve to compact the log, and compacts when the disk is full.
//!
//! The node does not know the size of its disk. It holds a [`Reserve`] as large as its next snapshot can be, and
//! learns from a `NoSpace` error that space is low. Until the reserve is full again:
//!
//! 1. The replica takes no new commands ([`Told::Space`]).
//! 2. The reserve, a partly fetched snapshot, the older snapshot and the log before the newest one are removed.
//! 3. A snapshot is taken whenever it would free a segment. The log waits while a snapshot is written.
//! 4. New segments are small.

use super::Told;
use super::open::Open;
use crate::ids::Slot;
use crate::log::disk::Disk;
use crate::log::reserve::Reserve;
use crate::probe::Probe;

/// A node whose newest snapshot and the log behind it take less keeps no reserve.
const SMALL_BYTES: u64 = 32 << 10;

/// Room for a boot (a small segment and a new pair of promise copies) and for the sessions of a snapshot.
const SLACK_BYTES: u64 = 16 << 10;

/// Whether the disk has room for new commands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SpaceLevel {
    Enough,
    Low,
}

/// The replica's state, as far as it decides which files can go.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Compaction {
    /// The first slot that is not applied.
    pub applied_below: Slot,
    /// A snapshot is being serialised or written.
    pub is_running: bool,
    /// The replica can take a snapshot on request, which it cannot during a repair.
    pub is_possible: bool,
}

/// The state of a node's disk space.
#[derive(Clone, Debug)]
pub(super) struct Space {
    pub(super) reserve: Reserve,
    level: SpaceLevel,
    /// The level that the replica knows of.
    reported: SpaceLevel,
    /// The reserve is large enough until the log has grown to this many bytes in this boot.
    pub(super) check_at: u64,
    /// An operation has failed for lack of space since the last attempt to fill the reserve began.
    is_refused: bool,
}

impl Space {
    pub(super) const fn new(reserve: Reserve) -> Self {
        Self {
            reserve,
            level: SpaceLevel::Enough,
            reported: SpaceLevel::Enough,
            check_at: 0,
            is_refused: false,
        }
    }

    pub(super) fn is_low(&self) -> bool {
        self.level == SpaceLevel::Low
    }
}

impl Open {
    /// An operation has failed for lack of space. Frees the files that nothing depends on.
    pub(super) fn on_no_space(&mut self, disk: &mut Disk<'_>) {
        self.space.is_refused = self.space.is_low();
        self.space.level = SpaceLevel::Low;
        self.space.reserve.release(disk);
        self.fetched.remove(disk);
        self.writer.use_small_segments(true);
    }

    /// Removes the older snapshot and the log that only it needs. The newest one's name must be durable.
    pub(super) fn keep_newest_snapshot_only(&mut self, disk: &mut Disk<'_>) {
        if let Some(base) = self.archive.keep_newest_only(disk) {
            self.writer.forget(base.segment, disk);
        }
    }

    /// Takes the next step of space management, and returns a request to the replica if there is one.
    #[inline]
    pub(super) fn manage_space<P: Probe>(
        &mut self,
        compaction: Compaction,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Told> {
        if self.space.is_low() {
            return self.recover_space(compaction, disk, probe);
        }
        if self.writer.logged_bytes() >= self.space.check_at {
            self.top_up_reserve(compaction.applied_below, disk);
        }
        None
    }

    /// The bytes that the reserve must hold.
    ///
    /// The next snapshot is at most the newest one plus the commands since. Segments with accepts that are not
    /// applied count in full: a lagging replica can free them only with a peer's snapshot of unknown size, so it
    /// keeps half of its disk for that.
    fn needed_bytes(&self, applied_below: Slot) -> u64 {
        let (snapshot, base) = self.archive.newest();
        snapshot + self.writer.usage(base, applied_below).to_reserve + SLACK_BYTES
    }

    fn top_up_reserve(&mut self, applied_below: Slot, disk: &mut Disk<'_>) {
        let (snapshot, base) = self.archive.newest();
        let used = snapshot + self.writer.usage(base, applied_below).on_disk;
        let headroom = if used < SMALL_BYTES {
            SMALL_BYTES - used
        } else {
            let (needed, reserve) = (self.needed_bytes(applied_below), &mut self.space.reserve);
            if needed > reserve.target_bytes() {
                reserve.grow(needed + (needed - snapshot) / 2, disk);
            }
            (self.space.reserve.target_bytes() - needed) / 2
        };
        self.space.check_at = self.writer.logged_bytes() + headroom.max(1);
    }

    #[cold]
    fn recover_space<P: Probe>(
        &mut self,
        compaction: Compaction,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Told> {
        if self.space.reported != SpaceLevel::Low {
            self.space.reported = SpaceLevel::Low;
            return Some(Told::Space(SpaceLevel::Low));
        }
        self.keep_newest_snapshot_only(disk);
        if compaction.is_running {
            self.writer.pause();
            self.space.reserve.release(disk);
            return None;
        }
        let applied_below = compaction.applied_below;
        if compaction.is_possible && self.writer.frees_a_segment(applied_below) {
            return Some(Told::Compact);
        }
        self.writer.resume(disk, probe);
        if !self.writer.is_idle() || !self.keeper.is_idle() {
            return None;
        }
        // A snapshot never frees the last segment, so the log has to move on first.
        if std::mem::take(&mut self.space.is_refused) && compaction.is_possible {
            self.writer.leave_if_applied(applied_below, disk, probe);
        }
        let needed = self.needed_bytes(applied_below);
        if self.space.reserve.held_bytes() < needed {
            self.space.reserve.grow(needed, disk);
            return None;
        }
        self.writer.use_small_segments(false);
        (self.space.level, self.space.reported) = (SpaceLevel::Enough, SpaceLevel::Enough);
        self.space.check_at = 0;
        Some(Told::Space(SpaceLevel::Enough))
    }
}
