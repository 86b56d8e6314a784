//! Finds the accepts that have become durable or chosen, and notices a stalled commit index.

use crate::outbox::Ack;
use crate::replica::prelude::*;

/// A replica's progress from accepts to commits.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct CommitTracker {
    /// While an earlier slot is missing: the accepts at this ballot and below this slot have
    /// already been marked as chosen.
    scanned: (Ballot, Slot),
    /// The commit index at which a leader with proposals in flight was first seen, and when.
    stall: Option<(Slot, Mono)>,
    /// Scratch buffer for acknowledgements that became durable. Empty between steps.
    acks: Vec<Ack>,
    /// Scratch buffer for the values that a leader's commit index covers. Empty between steps.
    newly_chosen: Vec<(Slot, Value)>,
}

impl CommitTracker {
    /// Makes the next scan include a new accept.
    #[inline]
    pub fn on_accept(&mut self, ballot: Ballot, slot: Slot) {
        if ballot == self.scanned.0 {
            self.scanned.1 = self.scanned.1.min(slot);
        }
    }

    /// Forgets a scan that the commit index `below` has passed.
    #[inline]
    pub fn on_commit(&mut self, below: Slot) {
        if below >= self.scanned.1 {
            self.scanned = (Ballot::ZERO, Slot(0));
        }
    }

    /// Acknowledges the accepts in the records up to and including `lsn`.
    pub fn acknowledge_durable(
        &mut self,
        now: Mono,
        lsn: Lsn,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        core.outbox.on_durable(lsn, &mut self.acks, &mut core.probe);
        core.acknowledge(now, &self.acks, fx);
        self.acks.clear();
    }

    /// Marks the accepts at `ballot` below the commit index `below` of its leader as chosen.
    pub fn choose_accepts(
        &mut self,
        ballot: Ballot,
        below: Slot,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let from = core.chosen_below();
        // Accepts pile up after a missing slot. Skip those that an earlier call has examined, or
        // every message from the leader would scan them all again.
        let start = match self.scanned {
            (at, end) if at == ballot => from.max(end),
            _ => from,
        };
        let (known, probe) = (&mut self.newly_chosen, &mut core.probe);
        for (slot, cast) in core.acceptor.accepts_from(start) {
            if probe.flip(Bug::CommitBoundInclusive, slot >= below, slot > below) {
                break;
            }
            let is_current = cast.ballot == ballot;
            if probe.flip(Bug::CommitAppliesStaleBallotEntry, is_current, true) {
                known.push((slot, cast.value.clone()));
            }
        }
        for (slot, value) in known.drain(..) {
            if core.is_newly_chosen(slot, &value, fx) {
                core.learner.choose(slot, value, &mut core.probe);
            }
        }
        self.scanned = (ballot, below.max(start));
    }

    /// Returns the commit index and since when it has not moved, if proposals are in flight.
    pub fn sample_stall(&mut self, now: Mono, core: &Core<impl Probe>) -> Option<(Slot, Mono)> {
        let below = core.chosen_below();
        let has_proposals = core.proposer.next().is_some_and(|next| next > below);
        let stall = self.stall.filter(|(slot, _)| *slot == below);
        self.stall = has_proposals.then(|| stall.unwrap_or((below, now)));
        self.stall
    }

    pub fn assert_buffers_empty(&self, probe: &impl Probe) {
        contract!(
            probe,
            ScratchBuffersAreEmpty,
            self.acks.is_empty() && self.newly_chosen.is_empty(),
            "{} acknowledgements and {} chosen values were left unprocessed after a step",
            self.acks.len(),
            self.newly_chosen.len()
        );
    }
}

#[cfg(test)]
#[test]
#[should_panic(expected = "contract ScratchBuffersAreEmpty")]
fn acknowledgement_left_after_a_step_fails_an_assertion() {
    let (to, ballot, slot) = (NodeId(1), Ballot::ZERO, Slot(0));
    let mut commits = CommitTracker::default();
    commits.acks.push(Ack { to, ballot, slot });
    commits.assert_buffers_empty(&<crate::probe::FullProbe>::default());
}
