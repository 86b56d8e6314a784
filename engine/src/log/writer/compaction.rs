//! The writer's part in a compaction: it measures the log, and copies the open records.
//!
//! The copy is the first group of a new segment, so it is durable whole or not at all. A boot that
//! finds it needs no other, and a crash loop therefore cannot fill the disk with copies.

use synod_assert::limit;

use super::LogWriter;
use super::prepare::Replacement;
use crate::budget::Formula;
use crate::codec::record;
use crate::config::SECTOR;
use crate::ids::Slot;
use crate::log::disk::Disk;
use crate::log::interface::{LogNeeds, LogUsage};
use crate::log::segment::VALUE_MAX;
use crate::log::snapshot_files::LogPosition;
use crate::probe::Probe;
use crate::record::Record;

/// The number of segments of superseded accepts that are tolerated, in addition to the open records.
/// Fixed: the limit that it is the default of varies.
const MAX_SUPERSEDED_SEGMENTS: u64 = 8;

impl LogWriter {
    pub(super) fn block_bytes(&self) -> u64 {
        u64::from(self.alignment.first_group_sector()) * SECTOR as u64
    }

    /// Finds the open records among the `records` of the existing segments.
    pub(super) fn find_open_records(&mut self, records: &[Record]) {
        let segments = self.segments.iter();
        let places = segments.flat_map(|it| std::iter::repeat_n(it.start.segment, it.records));
        for (record, place) in records.iter().zip(places) {
            // The records do not show which accepts shared a block, so each counts as a block.
            if let superseded @ 1.. = self.open.add(record, place) {
                self.superseded_bytes += superseded + self.block_bytes();
            }
        }
    }

    /// Notes that the segments before the first open record hold none. Every group must be durable.
    pub(super) fn release_superseded(&mut self) {
        let (first, chosen_below) = (self.open.first_place(), self.open.chosen_below());
        for extent in &mut self.segments {
            if first.is_none_or(|first| extent.start.segment < first) {
                extent.end = extent.end.min(chosen_below);
            }
        }
        self.copies_from
            .take_if(|from| first.is_none_or(|first| first >= *from));
    }

    #[inline]
    pub(crate) fn needs(&self) -> LogNeeds {
        let segment_bytes = u64::from(self.sectors) * SECTOR as u64;
        let tolerated = limit!(
            "superseded-bytes",
            MAX_SUPERSEDED_SEGMENTS * segment_bytes,
            64..=4096
        );
        let superseded = self.superseded_bytes.saturating_sub(self.open.bytes());
        LogNeeds {
            // A segment takes half of the allowance, and segments double as the log grows.
            wanted_bytes: 4 * segment_bytes.min(2 * self.logged_bytes),
            blocked_bytes: self.blocked_bytes,
            fixed_bytes: 0,
            bytes_left: None,
            has_garbage: self.has_too_many_segments || tolerated.is_exceeded_by(superseded),
            is_copying: self.copies_from.is_some(),
        }
    }

    pub(crate) fn usage(&self, base: LogPosition, below: Slot) -> LogUsage {
        let start = self.replay_start(below, &mut ()).segment;
        let (mut freed, mut kept) = (
            0,
            self.spare.map_or(0, |it| u64::from(it.end) * SECTOR as u64),
        );
        for extent in self
            .segments
            .iter()
            .filter(|it| it.start.segment >= base.segment)
        {
            *(if extent.start.segment < start {
                &mut freed
            } else {
                &mut kept
            }) += extent.bytes;
        }
        let formula = Formula {
            block_bytes: self.block_bytes(),
        };
        let overhead = formula.segment_overhead() * (1 + self.open.bytes() / VALUE_MAX as u64);
        let copy = Formula::in_sectors(self.open.bytes()) + overhead;
        // A boot adds a segment to a log that has just been copied.
        let is_worthwhile = kept > copy + formula.segment_overhead();
        LogUsage {
            freed_by_snapshot: freed,
            copy_bytes: is_worthwhile.then_some(copy),
        }
    }

    pub(crate) fn copy_open_records<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        self.copies_from = Some(self.number);
        self.start_next_group(disk, probe);
    }

    /// Starts to prepare a segment with as many of the remaining open records as a group holds.
    pub(super) fn start_copy<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        let mut payload = Vec::new();
        for record in self
            .open
            .copy(self.copies_from.unwrap_or(0), VALUE_MAX as u64)
        {
            record::put(&mut payload, &record);
        }
        let copy = Replacement::new(self.synced, payload.into(), Some(self.last_dequeued));
        self.start_replacement(
            Replacement {
                is_copy: true,
                ..copy
            },
            disk,
            probe,
        );
    }

    pub(crate) const fn forget_garbage(&mut self) {
        (self.has_too_many_segments, self.superseded_bytes) = (false, 0);
    }

    /// Continues if the log has waited for an allowance that it now has.
    #[inline]
    pub(crate) fn resume<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        if self.blocked_bytes.is_some() && disk.allowance() >= self.blocked_bytes {
            self.start_next_group(disk, probe);
        }
    }
}
