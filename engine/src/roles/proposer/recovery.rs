//! Phase 1: what could be chosen already comes back, in pages, from a quorum.
//!
//! A candidate that lags fetches what is chosen meanwhile, and need not hear it from each promiser as well. So the
//! next page of a promise waits while catch-up is at least half as fast, and begins behind what that has brought. Where
//! catch-up is slower, or is not answered, the promises tell all.

use std::collections::BTreeMap;

use super::Proposer;
use super::injected::{
    RecoveryBugState, bug_overtaken_candidate_proposes_anew, bug_phase1_ranks_by_ballot_alone,
    bug_prepare_is_not_resent, bug_recovered_end_off_by_one,
};
use super::phase::{Cursor, Lead, Page, Phase, Progress, Recovery};
use crate::bugs::{Bug, return_if};
use crate::command::Value;
use crate::contract;
use crate::ids::{Ballot, NodeId, NodeSet, Slot};
use crate::message::Vote;
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::time::Mono;

/// What a promise says of a slot, for people.
fn reported((chosen, ballot): (bool, Ballot)) -> String {
    if chosen {
        "a value known to be chosen".to_owned()
    } else {
        format!("a value accepted at ballot {ballot}")
    }
}

impl Proposer {
    /// Begins phase 1.
    pub fn recover(&mut self, ballot: Ballot, from: Slot, now: Mono) {
        self.phase = Phase::Recovering(Recovery {
            ballot,
            from,
            cursors: BTreeMap::new(),
            caught_up_at: None,
            complete: NodeSet::default(),
            reported: BTreeMap::new(),
            began: now,
            pace: self.resend,
            resend_at: now + self.resend,
            failures: 0,
            injected: RecoveryBugState::default(),
        });
    }

    /// The nodes that phase 1 still waits for, with the page that is wanted, if it is time to ask
    /// again.
    pub fn ask_again<P: Probe>(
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
        recovery.resend_at = now + recovery.pace.backed_off(recovery.failures).min(longest);
        return_if!(bug_prepare_is_not_resent(probe), Vec::new());
        let waiting = peers.filter(|peer| !recovery.complete.contains(*peer));
        // How long others take says nothing of who has told nothing yet: its answer may be lost.
        let is_late = |peer: &NodeId| {
            let next = recovery.cursors.get(peer);
            next.is_none_or(|next| next.is_asked && now - next.since >= recovery.pace)
        };
        let late = waiting.filter(is_late);
        late.map(|peer| (peer, recovery.wanted(peer).0)).collect()
    }

    /// Catch-up has brought something. Says whether that is progress of phase 1: a promise is told in part.
    pub fn on_caught_up(&mut self, now: Mono) -> bool {
        let Phase::Recovering(recovery) = &mut self.phase else {
            return false;
        };
        recovery.caught_up_at = Some(now);
        !recovery.cursors.is_empty()
    }

    /// Whom to ask for its next page now, and from which slot on. This node has all that is chosen below `known`,
    /// and fetches the rest below `heard`.
    pub fn next_pages(&mut self, now: Mono, known: Slot, heard: Slot) -> Vec<(NodeId, Slot)> {
        let Phase::Recovering(recovery) = &mut self.phase else {
            return Vec::new();
        };
        let due = |(node, cursor): (&NodeId, &Cursor)| {
            let from = cursor.from.max(known);
            let waits = from < heard && now < recovery.waits_until(cursor);
            (!cursor.is_asked && !waits).then_some((*node, from))
        };
        let pages: Vec<_> = recovery.cursors.iter().filter_map(due).collect();
        for (node, from) in &pages {
            recovery.cursors.entry(*node).and_modify(|cursor| {
                (cursor.from, cursor.is_asked, cursor.since) = (*from, true, now);
            });
            recovery.failures = 0;
            recovery.resend_at = recovery.resend_at.min(now + recovery.pace);
        }
        pages
    }

    /// A page of a promise at `ballot` from `node`, which may be this one. How long it took says when to ask
    /// again for the next one, and to send again what is proposed: where messages are slow, more of them make it
    /// worse.
    pub fn on_promise<P: Probe>(
        &mut self,
        now: Mono,
        node: NodeId,
        ballot: Ballot,
        page: Page,
        quorum: &Quorum,
        probe: &mut P,
    ) -> Progress {
        let Page { from, votes, next } = page;
        let (own, shortest, longest) = (node == self.me.0, self.resend, self.resend_max);
        let Phase::Recovering(recovery) = &mut self.phase else {
            return Progress::Nothing;
        };
        if ballot != recovery.ballot && !recovery.bug_earlier_promise_counts(ballot, probe) {
            return Progress::Nothing;
        }
        let (wanted, since) = recovery.wanted(node);
        // Of two answers to one question the longer one may come last.
        let is_old = from > wanted || next.is_some_and(|next| next <= wanted);
        let repeated = is_old || recovery.complete.contains(node);
        if repeated && !probe.flip(Bug::PromiseCountedTwice, false, next.is_none()) {
            return Progress::Nothing;
        }
        if !own {
            recovery.pace = (now - since).twice().clamp(shortest, longest);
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
                    let higher = rank > (best.chosen, best.ballot);
                    let higher = bug_phase1_ranks_by_ballot_alone(best, &vote, higher, probe);
                    if probe.flip(Bug::Phase1PicksArbitraryValue, higher, false) {
                        *best = vote;
                    }
                    let kept = (best.chosen, best.ballot);
                    contract!(
                        probe,
                        ValIsHighestNumberedProposal,
                        kept >= rank,
                        "phase 1 kept {} for slot {}, although a promise reported {}, which takes \
                         precedence",
                        reported(kept),
                        best.slot,
                        reported(rank)
                    );
                }
            }
        }
        if let Some(next) = next
            && probe.flip(Bug::PromisePageTruncatedSilently, true, false)
        {
            let before = recovery.cursors.get(&node);
            let most = before.map_or(self.wait_max, |before| before.patience);
            let cursor = Cursor {
                from: next,
                is_asked: false,
                since: now,
                patience: (now - since).twice().min(most),
            };
            recovery.cursors.insert(node, cursor);
            return Progress::More;
        }
        recovery.cursors.remove(&node);
        recovery.complete.insert(node);
        let is_complete = quorum.is_reached(recovery.complete);
        let is_complete = recovery.bug_promise_counted_twice(is_complete, quorum, probe);
        if is_complete {
            Progress::Complete
        } else {
            Progress::Nothing
        }
    }

    /// Ends phase 1: what to propose for each slot up to the last one that was reported or that is
    /// known to be chosen, holes included. `chosen` are those that need no proposal.
    ///
    /// A candidate that was overtaken may know more chosen slots than its promises report. What it
    /// proposes anew comes behind them: a vote at its ballot for another value, below its commit
    /// point, would be taken for chosen.
    pub fn lead<P: Probe>(
        &mut self,
        chosen_end: Slot,
        quorum: &Quorum,
        probe: &mut P,
    ) -> Vec<Vote> {
        if !matches!(self.phase, Phase::Recovering(_)) {
            return Vec::new();
        }
        let Phase::Recovering(recovery) = std::mem::take(&mut self.phase) else {
            unreachable!("it was just looked at")
        };
        contract!(
            probe,
            LeadsWithQuorumOfPromises,
            quorum.is_reached(recovery.complete),
            "phase 1 of ballot {} ended with promises from {} replicas, but a quorum is {}",
            recovery.ballot,
            recovery.complete.len(),
            quorum.size()
        );
        let Recovery {
            ballot,
            from,
            mut reported,
            pace,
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
        self.phase = Phase::Leading(Lead {
            recovered_end: bug_recovered_end_off_by_one(from, end, probe),
            ..Lead::new(ballot, end, pace)
        });
        let mut plan = Vec::new();
        for slot in (from.0..end.0).map(Slot) {
            let vote = reported.remove(&slot);
            let vote = injected.bug_phase1_fills_holes_from_own_log(slot, vote, probe);
            match vote {
                Some(vote) => plan.push(vote),
                None if probe.flip(Bug::TakeoverLeavesHoles, false, true) => {}
                None => plan.push(Vote {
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
            plan.len() as u64 == end.since(from),
            "the leader of ballot {ballot} recovers only {} of the slots in {from}..{end}",
            plan.len()
        );
        plan
    }
}
