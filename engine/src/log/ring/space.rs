//! Keeps room in the ring. The parent module lists the conditions and their actions.

use super::writer::RingWriter;
use crate::ids::Slot;
use crate::log::disk::Disk;
use crate::log::snapshot_files::SnapshotFiles;
use crate::log::store::{Compaction, SpaceLevel, StoreEvent};

/// The capacity that a ring needs for each byte of room. An election and a rewrite each log an uncommitted
/// value again, and the last quarter stays free.
/// Fixed: less would not hold those copies.
const CAPACITY_PER_ROOM: u64 = 4;

/// The state of a ring's space management.
#[derive(Clone, Debug, Default)]
pub(super) struct RingSpace {
    /// Whether a file operation has failed for lack of disk space since the last call of `manage`.
    pub has_hit_full_disk: bool,
    /// Whether the replica was told to take no new commands.
    is_low: bool,
    /// The end of the ring and the applied index when the open slots were last measured.
    measured_at: (u64, Slot),
    is_rewrite_due: bool,
    /// Whether open slots that cannot be rewritten keep the ring crowded.
    is_too_small: bool,
    /// The room that was last reported as held.
    room_bytes: u64,
}

/// Returns the bytes that were written since the position of the newest snapshot.
fn bytes_since_snapshot(writer: &RingWriter, snapshots: &SnapshotFiles) -> u64 {
    let state = writer.state();
    state.end - snapshots.newest().1.group.max(state.header.tail)
}

impl RingSpace {
    /// Takes the next step of space management, and returns a request to the replica if there is
    /// one. The caller must then let the writer advance.
    #[inline]
    pub(super) fn manage(
        &mut self,
        writer: &mut RingWriter,
        snapshots: &mut SnapshotFiles,
        compaction: Compaction,
        disk: &mut Disk<'_>,
    ) -> Option<StoreEvent> {
        let capacity = writer.state().header.capacity;
        let is_crowded = |writer: &RingWriter| writer.used_bytes() > capacity / 4 * 3;
        let has_hit_full_disk = std::mem::take(&mut self.has_hit_full_disk);
        if has_hit_full_disk {
            // A growth may have been cancelled, and may still be needed.
            self.measured_at = Default::default();
        }
        if (has_hit_full_disk || is_crowded(writer))
            && let Some(base) = snapshots.keep_newest_only(disk)
        {
            writer.trim(base.group);
        }
        let needed = CAPACITY_PER_ROOM * compaction.room_bytes;
        let lacks_room = needed > writer.durable_capacity();
        // A brief shortage tells the replica that its room does not fit.
        if self.is_low != (is_crowded(writer) || lacks_room && has_hit_full_disk) {
            self.is_low = !self.is_low;
            self.room_bytes = 0;
            let level = if self.is_low {
                SpaceLevel::Low
            } else {
                SpaceLevel::Enough
            };
            return Some(StoreEvent::Space(level));
        }
        if lacks_room {
            if writer.can_grow() {
                writer.grow(needed);
            }
        } else if std::mem::replace(&mut self.room_bytes, compaction.room_bytes)
            < compaction.room_bytes
        {
            return Some(StoreEvent::Room(compaction.room_bytes));
        }
        if compaction.is_running {
            return None;
        }
        let request = compaction.is_possible.then_some(compaction.applied_below);
        let request =
            request.and_then(|applied| self.compaction_request(writer, snapshots, applied));
        self.is_too_small &= self.is_low && request.is_none();
        if (request.is_none() && writer.is_blocked() || self.is_too_small) && writer.can_grow() {
            self.is_too_small = false;
            writer.grow(0);
        }
        request
    }

    /// Returns a request for a snapshot or for its preparation, if one is due.
    fn compaction_request(
        &mut self,
        writer: &RingWriter,
        snapshots: &SnapshotFiles,
        applied_below: Slot,
    ) -> Option<StoreEvent> {
        let (end, capacity) = (writer.state().end, writer.state().header.capacity);
        let written = bytes_since_snapshot(writer, snapshots);
        if written <= capacity / 3 && !self.is_low {
            return None;
        }
        // While there is room, a snapshot that frees little is not worth its cost.
        let freed = writer
            .replay_start(applied_below)
            .saturating_sub(end - written);
        if freed > if self.is_low { 0 } else { capacity / 8 } {
            return Some(StoreEvent::Compact);
        }
        if std::mem::take(&mut self.is_rewrite_due) {
            return Some(StoreEvent::RewriteDue);
        }
        // Measuring takes time linear in the open slots, so it waits for a change.
        let is_due = if self.is_low {
            self.measured_at != (end, applied_below)
        } else {
            written > capacity / 2 && end >= self.measured_at.0 + capacity / 16
        };
        if !is_due || writer.is_rewriting() {
            return None;
        }
        self.measured_at = (end, applied_below);
        Some(StoreEvent::MeasureOpenSlots)
    }

    /// Decides to copy open slots of `open_bytes` to the end of the ring, if they fit and if that
    /// frees at least twice their size.
    ///
    /// Otherwise a crowded ring must grow. A replica that takes no accepts until those slots are
    /// committed may be the one that the quorum needs.
    pub(super) fn plan_rewrite(
        &mut self,
        open_bytes: u64,
        writer: &RingWriter,
        snapshots: &SnapshotFiles,
    ) {
        let capacity = writer.state().header.capacity;
        let free = capacity.saturating_sub(writer.used_bytes());
        let limit = free.min(bytes_since_snapshot(writer, snapshots) / 2);
        self.is_rewrite_due = (1..=limit).contains(&open_bytes);
        self.is_too_small = !self.is_rewrite_due && open_bytes > capacity / 8;
    }
}
