//! The writer's part in a compaction: it measures the log, and copies the open records.
//!
//! The copy is the first group of a new segment, so it is durable whole or not at all. A boot that
//! finds it needs no other, and a crash loop therefore cannot fill the disk with copies.

use synod_assert::limit;

use super::LogWriter;
use super::prepare::Replacement;
use crate::budget::{BLOCK_BYTES, segment_length};
use crate::codec::record;
use crate::config::SECTOR;
use crate::log::disk::Disk;
use crate::log::interface::LogNeeds;
use crate::log::sector::PAYLOAD_BYTES;
use crate::log::segment::VALUE_MAX;
use crate::probe::Probe;
use crate::record::Record;

/// The number of segments of superseded accepts that are tolerated, in addition to the open records.
/// Fixed: the limit that it is the default of varies.
const MAX_SUPERSEDED_SEGMENTS: u64 = 8;

/// The bytes of records that the free files can take in a crash loop. See [`budget`](crate::budget).
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CopyLimits {
    open_bytes: u64,
    group_bytes: u64,
}

/// Returns the smallest window whose files can copy `open_bytes` of records, and a group of `group_bytes`.
fn window_for(open_bytes: u64, group_bytes: u64) -> u64 {
    let least = |bytes| payload_bytes(segment_length(bytes) - BLOCK_BYTES) + 1;
    least(open_bytes).div_ceil(2).max(least(group_bytes))
}

/// The inverse of [`segment_length`].
const fn payload_bytes(length: u64) -> u64 {
    (length / BLOCK_BYTES).saturating_sub(1) * (BLOCK_BYTES / SECTOR as u64) * PAYLOAD_BYTES as u64
}

impl LogWriter {
    #[inline]
    pub(super) fn copy_limits(&self, disk: &Disk<'_>) -> CopyLimits {
        let unlimited = CopyLimits {
            open_bytes: u64::MAX,
            group_bytes: u64::MAX,
        };
        (disk.pool()).map_or(unlimited, |it| {
            self.limits_with(it.log_lengths(), it.window_bytes())
        })
    }

    /// Returns the limits with free files of these `lengths`, longest first. A file counts only as far as a
    /// window of `window_bytes` requires it, because the pool may give up the rest.
    #[inline]
    fn limits_with(&self, lengths: &[u64], window_bytes: u64) -> CopyLimits {
        let (copy, group) = match *lengths {
            // A repair compacts nothing. The old log holds the space for a copy, and goes when the repair ends.
            [group, _, empty, ..] if self.provisional_since > 0 && empty >= BLOCK_BYTES => {
                (u64::MAX, group)
            }
            [_, copy, group, _, empty, ..] if empty >= BLOCK_BYTES => (copy, group),
            _ => return CopyLimits::default(),
        };
        CopyLimits {
            open_bytes: payload_bytes(copy.min(segment_length(2 * window_bytes))),
            group_bytes: payload_bytes(group.min(segment_length(window_bytes))),
        }
    }

    /// Whether the free files could copy the log with `record`, in a group that has `group_bytes` so far.
    #[inline]
    pub(super) fn may_add(&self, record: &Record, group_bytes: usize, limits: CopyLimits) -> bool {
        let bytes = record::encoded_len(record) as u64;
        let is_open = matches!(record, Record::Vote { .. } | Record::Learned { .. });
        group_bytes as u64 + bytes <= limits.group_bytes
            && self.open.bytes() + u64::from(is_open) * bytes <= limits.open_bytes
    }

    /// Returns the length of the free file that suits the next segment best, if the others can copy its first record.
    pub(super) fn spare_length(&self, disk: &Disk<'_>) -> Option<u64> {
        let (least, configured) = (self.least_length(), u64::from(self.sectors) * SECTOR as u64);
        let Some(pool) = disk.pool() else {
            return Some(least.max(configured));
        };
        let (lengths, present) = (pool.log_lengths(), self.copy_limits(disk));
        let can_go = |at: &usize| {
            let left = self.limits_with(
                &[&lengths[..*at], &lengths[*at + 1..]].concat(),
                pool.window_bytes(),
            );
            // A file that the window needs goes only if the next record could not be written otherwise.
            let (open, group) = (left.open_bytes, left.group_bytes);
            let is_needless =
                group > 0 && (open, group) == (present.open_bytes, present.group_bytes);
            is_needless || (self.queue.front()).is_some_and(|next| self.may_add(next, 0, left))
        };
        let usable = (0..lengths.len()).filter(|at| lengths[*at] >= least);
        let usable = usable.filter(can_go).map(|at| lengths[at]);
        usable.min_by_key(|it| (*it > configured, it.abs_diff(configured)))
    }

    pub(crate) fn window_in_use(&self) -> u64 {
        match self.queue.is_empty() {
            true => window_for(self.open.bytes(), self.last_group_bytes),
            false => u64::MAX,
        }
    }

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
        let blocked_window = self.is_blocked.then(|| {
            let next = self.queue.front().map_or(0, record::encoded_len) as u64;
            window_for(self.open.bytes() + next, next)
        });
        // Segments double as the log grows.
        let length =
            segment_bytes.min((2 * self.logged_bytes).max(BLOCK_BYTES).next_power_of_two());
        let least = match self.overflow_bytes {
            0 => self.block_bytes() + SECTOR as u64,
            bytes => segment_length(bytes),
        };
        LogNeeds {
            next_length: length.max(least).next_multiple_of(BLOCK_BYTES),
            blocked_window,
            is_short: self.lacks_file,
            fixed_bytes: 0,
            has_garbage: self.has_too_many_segments || tolerated.is_exceeded_by(superseded),
            is_copying: self.copies_from.is_some(),
        }
    }

    /// Starts a copy, unless nothing has changed since the last one, or a boot could not copy it in turn.
    pub(crate) fn copy_open_records<P: Probe>(
        &mut self,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> bool {
        let lengths = disk
            .pool()
            .map_or(&[u64::MAX; 4][..], |it| it.log_lengths());
        // Boots may have taken a file for a copy and one for an empty segment, which only this compaction releases.
        let spare_files = if self.is_blocked { 1 } else { 2 };
        let ([longest, second, ..], true) = (lengths, lengths.len() >= 2 + spare_files) else {
            return false;
        };
        let (longest, second) = (*longest, *second);
        let state = Some((self.logged_bytes, longest));
        if self.last_copy == state || segment_length(self.open.bytes()) > second {
            return false;
        }
        (self.last_copy, self.copies_from) = (state, Some(self.number));
        self.start_next_group(disk, probe);
        true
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

    /// Continues if the log has waited for free files.
    #[inline]
    pub(crate) fn resume<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        if self.is_blocked {
            self.start_next_group(disk, probe);
        } else if self.lacks_file && self.replacement.is_none() {
            self.prepare_spare(disk, probe);
        }
    }
}
