//! The hooks of the bugs that are injected into the learner. [`crate::bugs`] has the conventions.

use super::{Learner, Tally};
use crate::bugs::Bug;
use crate::probe::Probe;
use crate::quorum::Quorum;

/// The state of a [`Tally`] that only injected bugs need.
#[derive(Clone, Copy, Hash, Debug, Default)]
pub(super) struct TallyBugState {
    /// The number of duplicate acknowledgements that [`Bug::AcceptAckCountedTwice`] has counted.
    duplicates: usize,
}

impl Tally {
    #[inline]
    pub(super) fn bug_accept_ack_counted_twice(
        &mut self,
        is_new: bool,
        is_chosen: bool,
        quorum: &Quorum,
        probe: &mut impl Probe,
    ) -> bool {
        let duplicates = &mut self.injected.duplicates;
        if probe.flip(Bug::AcceptAckCountedTwice, false, !is_new) {
            *duplicates += 1;
        }
        is_chosen || (*duplicates > 0 && self.acked_by.len() + *duplicates >= quorum.size())
    }

    #[inline]
    pub(super) fn bug_reply_before_quorum(
        &self,
        is_chosen: bool,
        quorum: &Quorum,
        probe: &mut impl Probe,
    ) -> bool {
        let has_two = self.acked_by.len() >= 2.min(quorum.size());
        probe.flip(Bug::ReplyBeforeQuorum, is_chosen, has_two)
    }
}

impl Learner {
    #[inline]
    pub(super) fn bug_tallies_survive_election(&self, probe: &mut impl Probe) -> bool {
        probe.flip(Bug::TalliesSurviveElection, false, !self.tallies.is_empty())
    }
}
