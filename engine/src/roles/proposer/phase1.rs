//! Phase 1: collects from a quorum, in pages, every value that might have been chosen.
//!
//! A lagging candidate fetches committed values by catch-up at the same time, and does not need
//! them from every acceptor as well. So the next page of a promise waits while catch-up is at least
//! half as fast, and then starts after the slots that catch-up delivered. If catch-up is slower or
//! gets no reply, the promises deliver all slots.

use std::collections::BTreeMap;

use super::Proposer;
use super::injected::{
    RecoveryBugState, bug_overtaken_candidate_proposes_anew, bug_phase1_ranks_by_ballot_alone,
    bug_prepare_is_not_resent, bug_recovered_end_off_by_one,
};
use super::state::{Phase, Phase1State, Phase2State, PromiseCursor, PromisePage, PromiseProgress};
use crate::bugs::{Bug, return_if};
use crate::command::Value;
use crate::ids::{Ballot, NodeId, NodeSet, Slot};
use crate::message::Vote;
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::time::{Mono, Span};
use crate::{contract, safety_contract};

/// Describes an entry of a promise for an assertion message.
fn describe_entry((chosen, ballot): (bool, Ballot)) -> String {
    if chosen {
        "a value known to be chosen".to_owned()
    } else {
        format!("a value accepted at ballot {ballot}")
    }
}

impl Proposer {
    /// Starts phase 1 of `ballot` for the slots from `from` on.
    pub fn start_phase1(&mut self, ballot: Ballot, from: Slot, now: Mono) {
        self.phase = Phase::Recovering(Phase1State {
            ballot,
            from,
            cursors: BTreeMap::new(),
            caught_up_at: None,
            complete: NodeSet::default(),
            reported: BTreeMap::new(),
            began: now,
            retransmit_timeout: self.resend,
            resend_at: now + self.resend,
            failures: 0,
            injected: RecoveryBugState::default(),
        });
    }

    /// If the retransmission timeout has expired, returns the peers to send a prepare to again,
    /// each with the first slot of the missing page.
    pub fn overdue_prepares<P: Probe>(
        &mut self,
        now: Mono,
        peers: impl Iterator<Item = NodeId>,
        probe: &mut P,
    ) -> Vec<(NodeId, Slot)> {
        let longest = self.resend_max;
        let Phase::Recovering(recovery) = &mut self.phase else {
            return Vec::new();
        };
        if now < recovery.resend_at {
            return Vec::new();
        }
        recovery.failures += 1;
        recovery.resend_at = now
            + recovery
                .retransmit_timeout
                .backed_off(recovery.failures)
                .min(longest);
        return_if!(bug_prepare_is_not_resent(probe), Vec::new());
        let waiting = peers.filter(|peer| !recovery.complete.contains(*peer));
        // Always retry a peer that has sent no page. Its reply may be lost, however slow the others
        // are.
        let is_late = |peer: &NodeId| {
            let next = recovery.cursors.get(peer);
            next.is_none_or(|next| {
                next.is_requested && now - next.since >= recovery.retransmit_timeout
            })
        };
        let late = waiting.filter(is_late);
        late.map(|peer| (peer, recovery.expected_page(peer).0))
            .collect()
    }

    /// Notes that catch-up has advanced. Returns whether that is progress for phase 1, which it is
    /// while a promise is partly received.
    pub fn on_caught_up(&mut self, now: Mono) -> bool {
        let Phase::Recovering(recovery) = &mut self.phase else {
            return false;
        };
        recovery.caught_up_at = Some(now);
        !recovery.cursors.is_empty()
    }

    /// Returns the peers to ask for their next page now, each with the page's first slot. `known`
    /// is this replica's commit index, and `heard` is the commit index that catch-up is heading
    /// for.
    pub fn next_pages(&mut self, now: Mono, known: Slot, heard: Slot) -> Vec<(NodeId, Slot)> {
        let Phase::Recovering(recovery) = &mut self.phase else {
            return Vec::new();
        };
        let due = |(node, cursor): (&NodeId, &PromiseCursor)| {
            let from = cursor.from.max(known);
            let waits = from < heard && now < recovery.waits_until(cursor);
            (!cursor.is_requested && !waits).then_some((*node, from))
        };
        let pages: Vec<_> = recovery.cursors.iter().filter_map(due).collect();
        for (node, from) in &pages {
            recovery.cursors.entry(*node).and_modify(|cursor| {
                (cursor.from, cursor.is_requested, cursor.since) = (*from, true, now);
            });
            recovery.failures = 0;
            recovery.resend_at = recovery.resend_at.min(now + recovery.retransmit_timeout);
        }
        pages
    }

    /// Merges a page of the promise of `ballot` from `node`, which may be this replica. The page's
    /// round-trip time sets the retransmission timeout of later prepares and of the first accepts,
    /// because early retransmissions make a slow link worse.
    pub fn on_promise<P: Probe>(
        &mut self,
        now: Mono,
        node: NodeId,
        ballot: Ballot,
        page: PromisePage,
        quorum: &Quorum,
        probe: &mut P,
    ) -> PromiseProgress {
        let PromisePage { from, votes, next } = page;
        let (own, shortest, longest) = (node == self.me.0, self.resend, self.resend_max);
        let Phase::Recovering(recovery) = &mut self.phase else {
            return PromiseProgress::Nothing;
        };
        if ballot != recovery.ballot && !recovery.bug_earlier_promise_counts(ballot, probe) {
            return PromiseProgress::Nothing;
        }
        let (wanted, since) = recovery.expected_page(node);
        // A repeated prepare gets a shorter page, so the longer reply is still useful if it arrives
        // later.
        let is_old = from > wanted || next.is_some_and(|next| next <= wanted);
        let repeated = is_old || recovery.complete.contains(node);
        if repeated && !probe.flip(Bug::PromiseCountedTwice, false, next.is_none()) {
            return PromiseProgress::Nothing;
        }
        if !own {
            recovery.retransmit_timeout = (now - since).twice().clamp(shortest, longest);
        }
        let injected = &mut recovery.injected;
        injected.bug_note_own_accepts(own, &votes);
        for vote in votes {
            match recovery.reported.get_mut(&vote.slot) {
                None => {
                    recovery.reported.insert(vote.slot, vote);
                }
                Some(best) => {
                    injected.bug_recovered_value_keeps_old_ballot(best, &vote, quorum, probe);
                    let rank = (vote.chosen, vote.ballot);
                    let highest = best.ballot.max(vote.ballot);
                    let higher = rank > (best.chosen, best.ballot);
                    let higher = bug_phase1_ranks_by_ballot_alone(best, &vote, higher, probe);
                    if probe.flip(Bug::Phase1PicksArbitraryValue, higher, false) {
                        *best = vote;
                    }
                    // An accept in a chosen slot can still make an earlier stop void.
                    if best.chosen {
                        best.ballot = highest;
                    }
                    let kept = (best.chosen, best.ballot);
                    contract!(
                        probe,
                        ValIsHighestNumberedProposal,
                        kept >= rank,
                        "phase 1 kept {} for slot {}, although a promise reported {}, which takes \
                         precedence",
                        describe_entry(kept),
                        best.slot,
                        describe_entry(rank)
                    );
                }
            }
        }
        if let Some(next) = next
            && probe.flip(Bug::PromisePageTruncatedSilently, true, false)
        {
            let before = recovery.cursors.get(&node);
            let most = before.map_or(self.max_catch_up_wait, |before| before.catch_up_wait);
            let cursor = PromiseCursor {
                from: next,
                is_requested: false,
                since: now,
                catch_up_wait: (now - since).twice().min(most),
            };
            recovery.cursors.insert(node, cursor);
            return PromiseProgress::More;
        }
        recovery.cursors.remove(&node);
        recovery.complete.insert(node);
        let is_complete = quorum.is_reached(recovery.complete);
        let is_complete = recovery.bug_promise_counted_twice(is_complete, quorum, probe);
        if is_complete {
            PromiseProgress::Complete
        } else {
            PromiseProgress::Nothing
        }
    }

    /// Ends phase 1. Returns a value for every slot from the start of phase 1 to the highest slot
    /// that was reported or is below `chosen_end`, with no-ops in the gaps. Entries marked `chosen`
    /// need no proposal.
    ///
    /// A candidate that a higher ballot has overtaken may know more chosen slots than its promises
    /// report. New commands must go after those slots. Otherwise a follower could accept another
    /// value in such a slot, and treat it as chosen when the leader's commit index passes it.
    pub fn finish_phase1<P: Probe>(
        &mut self,
        chosen_end: Slot,
        quorum: &Quorum,
        probe: &mut P,
    ) -> Vec<Vote> {
        if !matches!(self.phase, Phase::Recovering(_)) {
            return Vec::new();
        }
        let Phase::Recovering(recovery) = std::mem::take(&mut self.phase) else {
            unreachable!("the phase was checked above")
        };
        safety_contract!(
            probe,
            LeadsWithQuorumOfPromises,
            quorum.is_reached(recovery.complete),
            "phase 1 of ballot {} ended with promises from {} replicas, but a quorum is {}",
            recovery.ballot,
            recovery.complete.len(),
            quorum.size()
        );
        let Phase1State {
            ballot,
            from,
            mut reported,
            retransmit_timeout: pace,
            injected,
            ..
        } = recovery;
        let reported_end = reported
            .last_key_value()
            .map_or(from, |(slot, _)| slot.next());
        let end = reported_end.max(chosen_end);
        let end = bug_overtaken_candidate_proposes_anew(end, reported_end, probe);
        let end = injected.bug_next_slot_from_own_log(from, end, probe);
        contract!(
            probe,
            ReportedSlotsAreProposed,
            end >= reported_end,
            "the leader of ballot {ballot} starts new proposals at slot {end}, but promises \
             reported accepts up to {reported_end}"
        );
        // The wait for a promise may include an outage, so only overdue accepts justify the longest timeout.
        let pace = pace.min(Span(self.resend_max.0 / 2));
        self.phase = Phase::Leading(Phase2State {
            recovered_end: bug_recovered_end_off_by_one(from, end, probe),
            ..Phase2State::new(ballot, end, pace)
        });
        let mut recovered = Vec::new();
        for slot in (from.0..end.0).map(Slot) {
            let vote = reported.remove(&slot);
            let vote = injected.bug_phase1_fills_holes_from_own_log(slot, vote, probe);
            match vote {
                Some(vote) => recovered.push(vote),
                None if probe.flip(Bug::TakeoverLeavesHoles, false, true) => {}
                None => recovered.push(Vote {
                    slot,
                    ballot: Ballot::ZERO,
                    value: Value::noop(),
                    chosen: false,
                }),
            }
        }
        contract!(
            probe,
            EverySlotIsProposed,
            recovered.len() as u64 == end.since(from),
            "the leader of ballot {ballot} recovers only {} of the slots in {from}..{end}",
            recovered.len()
        );
        recovered
    }
}
