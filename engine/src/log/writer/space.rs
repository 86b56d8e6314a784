//! The writer's part in space management: how much the log takes, and how it gives way on a full disk.

use super::Writer;
use crate::config::SECTOR;
use crate::ids::Slot;
use crate::log::archive::Base;
use crate::log::disk::Disk;
use crate::log::sector::PAYLOAD;
use crate::probe::Probe;

/// The size of a segment that is made while disk space is low, 8 KiB, unless a record needs more.
pub(super) const SMALL_SECTORS: u32 = 16;

/// The size of the log from some segment on, in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// An upper bound of the space that its groups take.
    pub on_disk: u64,
    /// The same for segments that a snapshot cannot free yet, and only the records of the others.
    pub to_reserve: u64,
}

impl Writer {
    /// The space that the groups of this boot have taken.
    pub(crate) const fn logged_bytes(&self) -> u64 {
        self.logged_bytes
    }

    /// The size of the log from `base` on, for a replica that has applied the slots below `applied_below`.
    pub(crate) fn usage(&self, base: Base, applied_below: Slot) -> Usage {
        let block_bytes = u64::from(self.grid.first()) * SECTOR as u64;
        let ends = self.extents.iter().skip(1).map(|next| next.base.group);
        let extents = self.extents.iter().zip(ends.chain([self.group]));
        let (mut usage, mut is_pinned) = (Usage::default(), false);
        for (extent, end) in extents.filter(|(extent, _)| extent.base.segment >= base.segment) {
            let records = extent.record_bytes * SECTOR as u64 / PAYLOAD as u64;
            let padded = records + end.saturating_sub(extent.base.group) * block_bytes;
            is_pinned |= extent.end > applied_below;
            usage.on_disk += padded;
            usage.to_reserve += if is_pinned { padded } else { records };
        }
        usage
    }

    /// Whether a snapshot of the slots below `applied_below` would make the first segment unnecessary.
    pub(crate) fn frees_a_segment(&self, applied_below: Slot) -> bool {
        matches!(self.extents[..], [first, _, ..] if first.end <= applied_below)
    }

    /// Continues in a new segment if the present one has groups and all their slots are applied.
    pub(crate) fn leave_if_applied<P: Probe>(
        &mut self,
        applied_below: Slot,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        let last = self.extents.last();
        let is_done = last.is_some_and(|it| it.base.group < self.group && it.end <= applied_below);
        if let Some(active) = self.active.filter(|_| is_done) {
            self.leave(active.file, disk, probe);
        }
    }

    /// Sets whether new segments have [`SMALL_SECTORS`]. On some hosts a segment takes all its space at once.
    pub(crate) const fn use_small_segments(&mut self, is_small: bool) {
        self.makes_small_segments = is_small;
    }

    /// Starts no group and no segment until [`resume`](Self::resume).
    pub(crate) const fn pause(&mut self) {
        self.is_paused = true;
    }

    /// Ends a pause, if there is one.
    pub(crate) fn resume<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        if std::mem::take(&mut self.is_paused) {
            if self.active.is_none() {
                self.prepare_spare(disk, probe);
            }
            self.pump(disk, probe);
        }
    }
}
