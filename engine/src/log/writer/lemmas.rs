//! What is true of the writer between any two steps, and which files it knows of.

use synod_port::files::FileName;

use super::Writer;
use crate::contract;
use crate::contract::OrNothing;
use crate::log::segment::{log_name, tmp_name};
use crate::probe::Probe;

impl Writer {
    /// Holds the lemmas.
    pub(crate) fn holds_together<P: Probe>(&self, probe: &P) {
        let waits = self.rescue.is_some() || self.active.is_none() || !self.queue.is_empty();
        let acts = self.flight.is_some() || self.making.is_some();
        contract!(
            probe,
            WhatIsToBeWrittenIsSeenTo,
            !waits || acts || self.is_paused || self.backoff.until().is_some(),
            "{} records wait, and nothing is written, prepared or waited for",
            self.queue.len()
        );
        let last = self.extents.last().map(|extent| extent.base.segment);
        contract!(
            probe,
            TheSpareComesNext,
            self.spare.is_none_or(|spare| Some(spare.segment) > last),
            "the log is in segment {}, and an older one is to come next",
            OrNothing(last)
        );
    }

    /// The files that it has, or may have: what is being prepared has one of two names.
    pub(crate) fn files(&self) -> impl Iterator<Item = FileName> {
        let used = self.extents.iter().map(|extent| extent.base.segment);
        let made = self.making.iter().map(|making| making.number);
        let next = self.spare.iter().map(|spare| spare.file);
        let half_made = made.clone().map(tmp_name);
        let kept = self
            .rescue
            .iter()
            .flat_map(|it| it.attempts.iter().copied());
        let next = next.chain(half_made).chain(kept);
        used.chain(made).map(log_name).chain(next)
    }

    /// The first group of the last segment that has a synced one: from then on the segment is missed when it
    /// is gone.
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

    /// Breaks something of a writer in good order, and looks.
    fn broken(act: impl FnOnce(&mut Writer)) {
        let (mut ops, mut out, mut probe) = (Ops::default(), Vec::new(), Full::default());
        let mut disk = Disk::new(&mut ops, &mut out);
        let mut writer = Writer::open(start(), &mut disk, &mut probe);
        writer.holds_together(&probe);
        act(&mut writer);
        writer.holds_together(&probe);
    }

    #[test]
    #[should_panic(expected = "contract WhatIsToBeWrittenIsSeenTo")]
    fn a_log_that_nobody_goes_on_with_breaks_a_contract() {
        broken(|writer| writer.making = None);
    }

    #[test]
    #[should_panic(expected = "contract TheSpareComesNext")]
    fn a_spare_that_a_later_segment_cuts_breaks_a_contract() {
        broken(|writer| {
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
