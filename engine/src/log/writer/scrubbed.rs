//! The writer's part in scrubbing: it lists the segments to verify, and stops using corrupt ones.

use synod_port::files::FileName;

use super::Writer;
use crate::ids::Slot;
use crate::log::cold::{Cold, Holds};
use crate::log::disk::Disk;
use crate::log::replay::Extent;
use crate::log::segment::log_name;
use crate::probe::Probe;

impl Writer {
    /// Returns the segments to scrub: those whose groups are known, and the spare.
    pub(crate) fn cold(&self) -> impl Iterator<Item = Cold> {
        let next = self.extents.iter().skip(1).map(|next| next.base.group);
        let ends = next.chain([self.synced + 1]);
        let known = self.extents.iter().zip(ends);
        let known = known.filter(|(extent, _)| extent.base.group > 0);
        let known = known.map(|(extent, end)| (extent.base.segment, extent.base.group..end));
        let spare = self.spare.map(|spare| (spare.segment, 0..0));
        known.chain(spare).map(|(segment, groups)| Cold {
            file: log_name(segment),
            holds: Holds::Segment(segment, groups),
        })
    }

    /// Replaces the spare segment if it is the file `damaged`. Returns whether it was.
    pub(crate) fn drop_spare<P: Probe>(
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
    pub(crate) fn leave<P: Probe>(
        &mut self,
        damaged: FileName,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> bool {
        if self.ends_in(damaged) && self.rescue.is_none() {
            self.active = None;
            self.prepare_spare(disk, probe);
            self.pump(disk, probe);
        }
        let is_file = |extent: &Extent| log_name(extent.base.segment) == damaged;
        self.extents.iter().any(is_file)
    }

    /// Returns the slot that a snapshot must reach to make the segment `file` unnecessary.
    pub(crate) fn end_of(&self, file: FileName) -> Slot {
        let is_file = |extent: &Extent| log_name(extent.base.segment) == file;
        let last = self.extents.iter().position(is_file);
        // Replay starts at the first segment that is still needed, so earlier segments count too.
        let until = last.map_or(&[][..], |last| &self.extents[..=last]);
        let ends = until.iter().map(|extent| extent.end);
        ends.max().unwrap_or(Slot(0))
    }

    /// Whether `file` is the last segment that has been used.
    pub(crate) fn ends_in(&self, file: FileName) -> bool {
        let last = self.extents.last();
        last.is_some_and(|extent| log_name(extent.base.segment) == file)
    }
}
