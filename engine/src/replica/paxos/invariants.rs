//! Assertions that involve only the roles.

use crate::replica::prelude::*;
use crate::roles::proposer::{MAX_WINDOW_SPAN, Phase2State};

impl<P: Probe> Core<P> {
    /// Asserts that the leader of `ballot` has promised exactly that ballot.
    pub fn assert_leader_holds_promise(&self, ballot: Ballot) {
        let promised = self.promised();
        safety_contract!(
            self.probe,
            LeaderHoldsItsPromise,
            promised == ballot,
            "the replica leads at ballot {ballot}, but has promised ballot {promised}"
        );
    }

    /// Asserts that the leader's promise is durable and that its window is bounded and holds no
    /// committed slot.
    pub fn assert_leader_invariants(&self, lead: &Phase2State) {
        self.assert_leader_holds_promise(lead.ballot);
        let durable = self.outbox.promise();
        contract!(
            self.probe,
            LeadsUnderADurablePromise,
            durable >= lead.ballot,
            "the replica leads at ballot {}, but its durable promise is only {durable}",
            lead.ballot
        );
        let (next, end) = (self.proposer.next(), self.learner.chosen_end());
        contract!(
            self.probe,
            NextSlotIsNotChosen,
            next >= Some(end),
            "the leader's next free slot is {}, but it knows of chosen slots up to {end}",
            OrNothing(next)
        );
        let (places, tallied) = (lead.proposal_count(), self.learner.tallied());
        contract!(
            self.probe,
            WindowIsBounded,
            places as u64 <= self.config.window,
            "{places} proposals are in flight, above the window size of {}",
            self.config.window
        );
        let reach = lead.span();
        contract!(
            self.probe,
            WindowSpanIsBounded,
            reach <= MAX_WINDOW_SPAN,
            "the proposals in flight span {reach} slots, above the limit of {MAX_WINDOW_SPAN}"
        );
        let (first, below) = (lead.proposals().next(), self.chosen_below());
        contract!(
            self.probe,
            CommittedSlotsLeaveWindow,
            first.is_none_or(|(slot, _)| slot >= below),
            "a slot below the commit index {below} is still in the leader's window"
        );
        contract!(
            self.probe,
            AcksAreForProposals,
            tallied <= places,
            "acknowledgements are being counted for {tallied} slots, but only {places} proposals \
             are in flight"
        );
    }

    /// Asserts that the disk backlog had room for a peer's message with `brought` values. This
    /// bounds the number of unsynced records and hence their bytes, since no value exceeds a batch.
    pub fn assert_backlog_bounded(&self, brought: usize) {
        if !self.probe.contracts() {
            return;
        }
        let (owed, most) = (self.outbox.unsynced_records(), self.backlog_max());
        contract!(
            self.probe,
            DiskBacklogIsBounded,
            owed <= most.saturating_add(brought) as u64,
            "{owed} records of up to {} bytes are not durable yet, above the limit of {most} plus \
             {brought} from the last message",
            self.config.batch_bytes
        );
    }
}
