//! The hooks of the bugs that are injected into the proposer. [`crate::bugs`] has the conventions.

use std::collections::BTreeMap;

use super::{Phase, Phase1State, Phase2State, Proposer, QueuedCommand};
use crate::bugs::Bug;
use crate::ids::{Ballot, Slot};
use crate::message::Vote;
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::sorted::SortedDeque;

/// The state of a [`Proposer`] that only injected bugs need.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct ProposerBugState {
    /// The number of window slots that [`Bug::WindowSlotLeak`] has leaked.
    leaked: usize,
}

/// The state of phase 1 that only injected bugs need.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct RecoveryBugState {
    /// The number of final promise pages received, including duplicates.
    final_pages: usize,
    /// The slots in the candidate's own promise, in order.
    own_slots: Vec<Slot>,
    /// For each slot, the number of promises that reported the value of the highest accept.
    copies: BTreeMap<Slot, usize>,
}

impl Proposer {
    /// Starts phase 2 at `ballot` without phase 1, with `next` as the first free slot. This is
    /// unsafe for the protocol: only injected bugs and tests use it.
    pub fn lead_without_phase1(&mut self, ballot: Ballot, next: Slot) {
        let in_flight = match std::mem::take(&mut self.phase) {
            Phase::Leading(lead) => lead.in_flight,
            _ => SortedDeque::new(),
        };
        self.phase = Phase::Leading(Phase2State {
            in_flight,
            ..Phase2State::new(ballot, next, self.resend)
        });
    }

    #[inline]
    pub(super) fn bug_window_slot_leak(&mut self, probe: &mut impl Probe) {
        if let Phase::Leading(lead) = &self.phase
            && probe.flip(Bug::WindowSlotLeak, false, !lead.in_flight.is_empty())
        {
            self.injected.leaked += lead.in_flight.len();
        }
    }

    /// The second half of [`Bug::WindowSlotLeak`].
    #[inline]
    pub(super) const fn bug_window_is_smaller(&self, window: usize) -> usize {
        window.saturating_sub(self.injected.leaked)
    }

    #[inline]
    pub(super) fn bug_refused_command_stays_queued(
        &mut self,
        refused: &[QueuedCommand],
        probe: &mut impl Probe,
    ) {
        if probe.flip(Bug::RefusedCommandStaysQueued, false, !refused.is_empty()) {
            self.queue.extend(refused.iter().cloned());
            self.queued_bytes = refused.iter().map(QueuedCommand::size).sum();
        }
    }

    /// Drops the next command if the batch, which has `count` commands, is full by bytes.
    #[inline]
    pub(super) fn bug_batch_drops_overflow(&mut self, count: usize, probe: &mut impl Probe) {
        if probe.flip(Bug::BatchDropsOverflow, false, count < self.batch.0) {
            self.dequeue();
        }
    }
}

impl Phase1State {
    #[inline]
    pub(super) fn bug_earlier_promise_counts(
        &self,
        ballot: Ballot,
        probe: &mut impl Probe,
    ) -> bool {
        let is_earlier = ballot < self.ballot;
        probe.flip(Bug::PromiseOfEarlierCampaignCounts, false, is_earlier)
    }

    #[inline]
    pub(super) fn bug_promise_counted_twice(
        &mut self,
        is_complete: bool,
        quorum: &Quorum,
        probe: &mut impl Probe,
    ) -> bool {
        self.injected.final_pages += 1;
        let has_enough_pages = self.injected.final_pages >= quorum.size();
        probe.flip(Bug::PromiseCountedTwice, is_complete, has_enough_pages)
    }
}

impl RecoveryBugState {
    /// Records the candidate's own accepts for the bugs that trust only the candidate's log.
    #[inline]
    pub(super) fn bug_note_own_accepts(&mut self, is_own: bool, votes: &[Vote]) {
        if is_own {
            self.own_slots.extend(votes.iter().map(|vote| vote.slot));
        }
    }

    #[inline]
    pub(super) fn bug_recovered_value_keeps_old_ballot(
        &mut self,
        best: &mut Vote,
        vote: &Vote,
        quorum: &Quorum,
        probe: &mut impl Probe,
    ) {
        let is_undecided = !vote.chosen && !best.chosen;
        if !probe.flip(Bug::RecoveredValueKeepsOldBallot, false, is_undecided) {
            return;
        }
        let copies = self.copies.entry(vote.slot).or_insert(1);
        if vote.value == best.value {
            *copies += 1;
            best.chosen = *copies >= quorum.size();
        } else if vote.ballot > best.ballot {
            *copies = 1;
        }
    }

    #[inline]
    pub(super) fn bug_next_slot_from_own_log(
        &self,
        from: Slot,
        end: Slot,
        probe: &mut impl Probe,
    ) -> Slot {
        let own_end = self.own_slots.last().map_or(from, |slot| slot.next());
        if probe.flip(Bug::NextSlotFromOwnLog, false, own_end < end) {
            own_end
        } else {
            end
        }
    }

    #[inline]
    pub(super) fn bug_phase1_fills_holes_from_own_log(
        &self,
        slot: Slot,
        vote: Option<Vote>,
        probe: &mut impl Probe,
    ) -> Option<Vote> {
        let is_hole_in_own_log = || {
            let position = self.own_slots.binary_search(&slot);
            position.is_err_and(|position| position < self.own_slots.len())
        };
        let is_dropped = || vote.is_some() && is_hole_in_own_log();
        if probe.flip_with(Bug::Phase1FillsHolesFromOwnLog, false, is_dropped) {
            None
        } else {
            vote
        }
    }
}

/// The proposer's half of [`Bug::Phase1ReplyLostNoRetry`].
#[inline]
pub(super) fn bug_prepare_is_not_resent(probe: &mut impl Probe) -> bool {
    probe.flip(Bug::Phase1ReplyLostNoRetry, false, true)
}

#[inline]
pub(super) fn bug_phase1_ranks_by_ballot_alone(
    best: &Vote,
    vote: &Vote,
    is_higher: bool,
    probe: &mut impl Probe,
) -> bool {
    let has_higher_ballot = vote.ballot > best.ballot;
    probe.flip(Bug::Phase1RanksByBallotAlone, is_higher, has_higher_ballot)
}

#[inline]
pub(super) fn bug_overtaken_candidate_proposes_anew(
    end: Slot,
    reported_end: Slot,
    probe: &mut impl Probe,
) -> Slot {
    let is_overtaken = reported_end < end;
    if probe.flip(Bug::OvertakenCandidateProposesAnew, false, is_overtaken) {
        reported_end
    } else {
        end
    }
}

#[inline]
pub(super) fn bug_recovered_end_off_by_one(from: Slot, end: Slot, probe: &mut impl Probe) -> Slot {
    let omits_last = probe.flip(Bug::RecoveredEndOffByOne, false, end > from);
    Slot(end.0 - u64::from(omits_last))
}
