//! The writer's part in scrubbing: it lists the segments to verify, and stops using corrupt ones.

use synod_port::files::FileName;

use super::LogWriter;
use crate::ids::Slot;
use crate::log::disk::Disk;
use crate::log::replay::SegmentSummary;
use crate::log::scrub_target::{ExpectedContent, ScrubTarget};
use crate::log::segment::log_name;
use crate::probe::Probe;

impl LogWriter {
    /// Returns the segments to scrub: those whose groups are known, and the spare.
    pub(crate) fn scrub_targets(&self) -> impl Iterator<Item = ScrubTarget> {
        let next = self.segments.iter().skip(1).map(|next| next.start.group);
        let ends = next.chain([self.synced + 1]);
        let known = self.segments.iter().zip(ends);
        let known = known.filter(|(extent, _)| extent.start.group > 0);
        let known = known.map(|(extent, end)| (extent.start.segment, extent.start.group..end));
        let spare = self.spare.map(|spare| (spare.segment, 0..0));
        known.chain(spare).map(|(segment, groups)| ScrubTarget {
            file: log_name(segment),
            content: ExpectedContent::Segment(segment, groups),
        })
    }

    /// Replaces the spare segment if it is the file `damaged`. Returns whether it was.
    pub(crate) fn replace_spare<P: Probe>(
        &mut self,
        damaged: FileName,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> bool {
        let spare = self.spare.take_if(|spare| spare.file == damaged);
        if let Some(spare) = spare {
            disk.remove(spare.file);
            self.prepare_spare(disk, probe);
        }
        spare.is_some()
    }

    /// Switches to a new segment, as soon as one is ready, if `damaged` is the active one. Returns
    /// whether `damaged` is part of the log.
    pub(crate) fn leave_segment<P: Probe>(
        &mut self,
        damaged: FileName,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> bool {
        // The segment may hold the last copy, or be the only place for the next group.
        self.last_copy = None;
        if self.is_last_segment(damaged) && self.replacement.is_none() {
            self.active = None;
            self.await_segment(disk, probe);
            self.start_next_group(disk, probe);
        }
        let is_file = |extent: &SegmentSummary| log_name(extent.start.segment) == damaged;
        let found = self.segments.iter_mut().find(|it| is_file(it));
        // The next user of the file must overwrite all of it.
        found.map(|extent| extent.written_sectors = 0).is_some()
    }

    /// Returns the slot that a snapshot must reach to make the segment `file` unnecessary.
    pub(crate) fn covering_slot(&self, file: FileName) -> Slot {
        let is_file = |extent: &SegmentSummary| log_name(extent.start.segment) == file;
        let last = self.segments.iter().position(is_file);
        // Replay starts at the first segment that is still needed, so earlier segments count too.
        let until = last.map_or(&[][..], |last| &self.segments[..=last]);
        let ends = until.iter().map(|extent| extent.end);
        ends.max().unwrap_or(Slot(0))
    }

    /// Whether `file` is the last segment that has been used.
    pub(crate) fn is_last_segment(&self, file: FileName) -> bool {
        let last = self.segments.last();
        last.is_some_and(|extent| log_name(extent.start.segment) == file)
    }
}
