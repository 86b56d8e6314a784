//! The writer's invariants, and the queries that check it from outside.

use synod_port::files::FileName;

use super::LogWriter;
use crate::contract;
use crate::contract::OrNothing;
use crate::log::segment::{log_name, tmp_name};
use crate::probe::Probe;

impl LogWriter {
    /// Asserts the invariants that hold between steps.
    pub(crate) fn check_invariants<P: Probe>(&self, probe: &P) {
        let has_work =
            self.replacement.is_some() || self.active.is_none() || !self.queue.is_empty();
        let is_busy = self.in_flight.is_some() || self.preparing.is_some();
        contract!(
            probe,
            QueuedRecordsMakeProgress,
            !has_work || is_busy || self.is_blocked || self.backoff.until().is_some(),
            "the log has work and {} queued records, but no write, new segment or retry is pending",
            self.queue.len()
        );
        let last = self.segments.last().map(|extent| extent.start.segment);
        contract!(
            probe,
            SpareSegmentIsNewer,
            self.spare.is_none_or(|spare| Some(spare.segment) > last),
            "the spare segment is not newer than the active segment {}",
            OrNothing(last)
        );
    }

    /// Returns the segment files that exist or may exist. A segment that is being prepared is
    /// listed under both of its names.
    pub(crate) fn files(&self) -> impl Iterator<Item = FileName> {
        let used = self.segments.iter().map(|extent| extent.start.segment);
        let preparing = self.preparing.iter().map(|making| making.header.number);
        let next = self.spare.iter().map(|spare| spare.file);
        let temporary = preparing.clone().map(tmp_name);
        let next = next.chain(temporary);
        used.chain(preparing).map(log_name).chain(next)
    }

    /// Returns the first group of the last segment that has a synced group. The promise must record
    /// at least this group, so that recovery detects the loss of the segment.
    pub(crate) fn last_synced_segment_start(&self) -> Option<u64> {
        let mut first = self.segments.iter().map(|extent| extent.start.group);
        first.rfind(|group| *group <= self.synced)
    }
}

#[cfg(test)]
mod tests {
    use super::super::WritePosition;
    use super::super::prepare::tests::start;
    use super::*;
    use crate::log::disk::{Disk, DiskState};
    use crate::probe::FullProbe;

    /// Checks the invariants of a new writer before and after `act` modifies it.
    fn check_after(act: impl FnOnce(&mut LogWriter)) {
        let (mut ops, mut out, mut probe) =
            (DiskState::default(), Vec::new(), FullProbe::default());
        let mut disk = Disk::new(&mut ops, &mut out);
        let mut writer = LogWriter::open(start(), &[], &mut disk, &mut probe);
        writer.check_invariants(&probe);
        act(&mut writer);
        writer.check_invariants(&probe);
    }

    #[test]
    #[should_panic(expected = "contract QueuedRecordsMakeProgress")]
    fn stalled_writer_fails_an_assertion() {
        check_after(|writer| writer.preparing = None);
    }

    #[test]
    #[should_panic(expected = "contract SpareSegmentIsNewer")]
    fn spare_older_than_the_active_segment_fails_an_assertion() {
        check_after(|writer| {
            writer.push_segment(5);
            writer.spare = Some(WritePosition {
                segment: 4,
                file: log_name(4),
                sector: 1,
                end: 8,
            });
        });
    }
}
