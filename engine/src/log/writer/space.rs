//! The writer's part in space management: it measures the log, and shrinks or pauses it when the
//! disk is full.

use super::{LogWriter, WritePosition};
use crate::config::SECTOR;
use crate::ids::Slot;
use crate::log::disk::Disk;
use crate::log::sector::PAYLOAD_BYTES;
use crate::log::snapshot_files::LogPosition;
use crate::probe::Probe;

/// The size policy for new segments. On some hosts a segment takes all its space at once.
#[derive(Clone, Copy, Debug)]
pub(super) enum SegmentSize {
    /// Disk space is low: 8 KiB or four blocks, unless a record needs more.
    Small,
    /// At most this many sectors. The limit doubles with each segment.
    UpTo(u32),
}

/// The size of the log from some segment on, in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// An upper bound on the space that the headers and groups take.
    pub on_disk: u64,
    /// The log's share of the reserve. Segments that a snapshot cannot free yet count as in
    /// `on_disk`; of the others, only the records count.
    pub to_reserve: u64,
    /// The part of `on_disk` that a snapshot cannot free yet. It bounds a copy of the open slots.
    pub pinned: u64,
}

impl LogWriter {
    /// Returns the disk space that the groups of this boot have taken, in bytes.
    pub(crate) const fn logged_bytes(&self) -> u64 {
        self.logged_bytes
    }

    pub(crate) fn block_bytes(&self) -> u64 {
        u64::from(self.alignment.first_group_sector()) * SECTOR as u64
    }

    /// Returns the bytes that all segments but the last take on a host that preallocates them.
    pub(crate) fn closed_segment_bytes(&self) -> u64 {
        (self.segments.len().saturating_sub(1) * SECTOR) as u64 * u64::from(self.sectors)
    }

    /// Returns the size of the log from `base` on, for a replica that has applied the slots below
    /// `applied_below`.
    pub(crate) fn usage(&self, base: LogPosition, applied_below: Slot) -> Usage {
        let block_bytes = self.block_bytes();
        let ends = self.segments.iter().skip(1).map(|next| next.start.group);
        let extents = self.segments.iter().zip(ends.chain([self.group]));
        let (mut usage, mut is_pinned) = (Usage::default(), false);
        for (extent, end) in extents.filter(|(extent, _)| extent.start.segment >= base.segment) {
            let records = extent.record_bytes * SECTOR as u64 / PAYLOAD_BYTES as u64;
            // The header takes a block, and each group is padded to one.
            let blocks = 1 + end.saturating_sub(extent.start.group);
            let padded = records + blocks * block_bytes;
            is_pinned |= extent.end > applied_below;
            usage.on_disk += padded;
            usage.to_reserve += if is_pinned { padded } else { records };
            usage.pinned += if is_pinned { padded } else { 0 };
        }
        usage
    }

    /// Whether a snapshot of the slots below `applied_below` would make the first segment
    /// unnecessary.
    pub(crate) fn frees_a_segment(&self, applied_below: Slot) -> bool {
        matches!(self.segments[..], [first, _, ..] if first.end <= applied_below)
    }

    /// Switches to a new segment, unless the active one is small and empty.
    pub(crate) fn rotate<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        if let Some(active) = self.active
            && (active.sector > self.alignment.first_group_sector()
                || active.end > self.small_sectors())
        {
            self.leave_segment(active.file, disk, probe);
        }
    }

    /// Whether the log waits for a new segment.
    pub(crate) const fn is_rotating(&self) -> bool {
        self.active.is_none()
    }

    /// Makes new segments small, and removes a large one that was prepared ahead.
    pub(crate) fn shrink_segments(&mut self, disk: &mut Disk<'_>) {
        self.segment_size = SegmentSize::Small;
        let small = self.small_sectors();
        if let Some(spare) = self.spare.take_if(|spare| spare.end > small) {
            disk.remove(spare.file);
        }
    }

    /// Lets new segments grow back to the configured size, which may be more than the disk holds.
    pub(crate) fn let_segments_grow(&mut self) {
        self.segment_size = SegmentSize::UpTo(self.small_sectors());
    }

    /// Returns the size of the next segment in sectors, and doubles a growing limit.
    pub(super) fn next_sectors(&mut self) -> u32 {
        self.sectors.min(match &mut self.segment_size {
            SegmentSize::Small => self.small_sectors(),
            SegmentSize::UpTo(limit) => std::mem::replace(limit, limit.saturating_mul(2)),
        })
    }

    /// Whether to prepare a spare segment: the active one is half full, and space is not low.
    pub(super) fn wants_spare(&self, active: WritePosition) -> bool {
        let has_room = matches!(self.segment_size, SegmentSize::UpTo(_));
        has_room && active.sector > active.end.min(self.sectors) / 2
    }

    fn small_sectors(&self) -> u32 {
        (4 * self.alignment.first_group_sector()).max(16)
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
            self.start_next_group(disk, probe);
        }
    }
}
