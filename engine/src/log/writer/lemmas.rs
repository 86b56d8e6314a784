//! The writer's invariants, and the queries that check it from outside.

use synod_port::files::FileName;

use super::Writer;
use crate::contract;
use crate::contract::OrNothing;
use crate::log::segment::{log_name, tmp_name};
use crate::probe::Probe;

impl Writer {
    /// Asserts the invariants that hold between steps.
    pub(crate) fn holds_together<P: Probe>(&self, probe: &P) {
        let has_work = self.rescue.is_some() || self.active.is_none() || !self.queue.is_empty();
        let is_busy = self.flight.is_some() || self.making.is_some();
        contract!(
            probe,
            WhatIsToBeWrittenIsSeenTo,
            !has_work || is_busy || self.is_paused || self.backoff.until().is_some(),
            "the log has work and {} queued records, but no write, new segment or retry is pending",
            self.queue.len()
        );
        let last = self.extents.last().map(|extent| extent.base.segment);
        contract!(
            probe,
            TheSpareComesNext,
            self.spare.is_none_or(|spare| Some(spare.segment) > last),
            "the spare segment is not newer than the active segment {}",
            OrNothing(last)
        );
    }

    /// Returns the segment files that exist or may exist. A segment that is being prepared is
    /// listed under both of its names.
    pub(crate) fn files(&self) -> impl Iterator<Item = FileName> {
        let used = self.extents.iter().map(|extent| extent.base.segment);
        let preparing = self.making.iter().map(|making| making.number);
        let next = self.spare.iter().map(|spare| spare.file);
        let temporary = preparing.clone().map(tmp_name);
        let kept = self
            .rescue
            .iter()
            .flat_map(|it| it.attempts.iter().copied());
        let next = next.chain(temporary).chain(kept);
        used.chain(preparing).map(log_name).chain(next)
    }

    /// Returns the first group of the last segment that has a synced group. The promise must record
    /// at least this group, so that recovery detects the loss of the segment.
    pub(crate) fn last_begun(&self) -> Option<u64> {
        let mut first = self.extents.iter().map(|extent| extent.base.group);
        first.rfind(|group| *group <= self.synced)
    }
}

#[cfg(test)]
mod tests {
    use super::super::Place;
    use super::super::making::tests::start;
    use super::*;
    use crate::log::disk::{Disk, Ops};
    use crate::probe::Full;

    /// Checks the invariants of a new writer before and after `act` modifies it.
    fn check_after(act: impl FnOnce(&mut Writer)) {
        let (mut ops, mut out, mut probe) = (Ops::default(), Vec::new(), Full::default());
        let mut disk = Disk::new(&mut ops, &mut out);
        let mut writer = Writer::open(start(), &mut disk, &mut probe);
        writer.holds_together(&probe);
        act(&mut writer);
        writer.holds_together(&probe);
    }

    #[test]
    #[should_panic(expected = "contract WhatIsToBeWrittenIsSeenTo")]
    fn stalled_writer_fails_an_assertion() {
        check_after(|writer| writer.making = None);
    }

    #[test]
    #[should_panic(expected = "contract TheSpareComesNext")]
    fn spare_older_than_the_active_segment_fails_an_assertion() {
        check_after(|writer| {
            writer.enter(5);
            writer.spare = Some(Place {
                segment: 4,
                file: log_name(4),
                sector: 1,
                end: 8,
            });
        });
    }
}
