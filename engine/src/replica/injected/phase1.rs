//! Injected bugs in elections, phase 1 and heartbeats.

use crate::bugs::Bug;
use crate::effects::Effects;
use crate::ids::{Ballot, NodeId, Slot};
use crate::message::Vote;
use crate::probe::Probe;
use crate::replica::Replica;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    #[inline]
    pub(in crate::replica) fn bug_ballot_reuse_after_restart(&mut self, next: Ballot) -> Ballot {
        let promised = self.acceptor.promised();
        let is_own = promised.node == self.config.node && promised > Ballot::ZERO;
        let is_reusable = is_own && self.elector.is_fresh() && self.highest_ballot == promised;
        if self.flip(Bug::BallotReuseAfterRestart, false, is_reusable) {
            promised
        } else {
            next
        }
    }

    /// The second half of [`Bug::BallotReuseAfterRestart`]: the campaign may use the promised
    /// ballot.
    #[inline]
    pub(in crate::replica) fn bug_ballot_reuse_is_allowed(
        &mut self,
        ballot: Ballot,
        is_used: bool,
    ) -> bool {
        let is_lower = ballot < self.acceptor.promised();
        self.flip(Bug::BallotReuseAfterRestart, is_used, is_lower)
    }

    #[inline]
    pub(in crate::replica) fn bug_phase1_skips_heard_prefix(&mut self, from: Slot) -> Slot {
        self.flip_to_peer_commit_index(Bug::Phase1SkipsHeardPrefix, from)
    }

    #[inline]
    pub(in crate::replica) fn bug_pages_skip_what_is_fetched(&mut self, known: Slot) -> Slot {
        self.flip_to_peer_commit_index(Bug::PagesSkipWhatIsFetched, known)
    }

    #[inline]
    pub(in crate::replica) fn bug_skip_phase1_if_was_leader(
        &mut self,
        now: Mono,
        ballot: Ballot,
        from: Slot,
        fx: &mut Effects,
    ) -> bool {
        if !self.flip(Bug::SkipPhase1IfWasLeader, false, self.last_led.is_some()) {
            return false;
        }
        self.proposer
            .lead_without_phase1(ballot, self.acceptor.end().max(from));
        self.become_leader(now, ballot, fx);
        true
    }

    #[inline]
    pub(in crate::replica) fn bug_candidate_skips_own_votes(&mut self, votes: &mut Vec<Vote>) {
        if self.flip(Bug::CandidateSkipsOwnVotes, false, !votes.is_empty()) {
            votes.clear();
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_constrained_election_refused(&mut self, from: Slot) -> bool {
        let candidate_lags = from < self.learner.chosen_below();
        self.flip(Bug::ConstrainedElectionRefused, false, candidate_lags)
    }

    #[inline]
    pub(in crate::replica) fn bug_truncated_prefix_read_as_empty(&mut self, from: Slot) -> Slot {
        let first_open = from.max(self.learner.chosen_below());
        self.flip_slot(Bug::TruncatedPrefixReadAsEmpty, from, first_open)
    }

    #[inline]
    pub(in crate::replica) fn bug_promise_page_skips_boundary(
        &mut self,
        next: Option<Slot>,
    ) -> Option<Slot> {
        let next = next?;
        let skips = self.flip(Bug::PromisePageSkipsBoundary, false, true);
        Some(Slot(next.0 + u64::from(skips)))
    }

    #[inline]
    pub(in crate::replica) fn bug_promise_omits_votes_in_flight(&mut self, page: &mut Vec<Vote>) {
        let is_unsynced = |vote: &Vote| {
            let cast = self.acceptor.accepted(vote.slot);
            !vote.chosen && cast.is_some_and(|cast| !self.outbox.is_record_durable(cast.lsn))
        };
        let any = || page.iter().any(is_unsynced);
        if self
            .probe
            .flip_with(Bug::PromiseOmitsVotesInFlight, false, any)
        {
            page.retain(|vote| !is_unsynced(vote));
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_promise_reports_promised_as_accepted(
        &mut self,
        page: &mut [Vote],
    ) {
        let promised = self.acceptor.promised();
        for vote in page {
            let differs = !vote.chosen && vote.ballot != promised;
            if self.flip(Bug::PromiseReportsPromisedAsAccepted, false, differs) {
                vote.ballot = promised;
            }
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_retry_timer_bumps_ballot(
        &mut self,
        now: Mono,
        promised: Ballot,
    ) -> bool {
        if self.elector.leads().is_none() || !self.flip(Bug::RetryTimerBumpsBallot, false, true) {
            return false;
        }
        let bumped = promised.next_for(self.config.node);
        let next = self.proposer.next().unwrap_or_default();
        self.proposer.lead_without_phase1(bumped, next);
        self.elector.lead(bumped, now, &mut self.probe);
        self.learner.lead(bumped, &mut self.probe);
        true
    }

    /// The leader's half of [`Bug::TimerResetByDeposedLeader`]: a reject counts as a heartbeat
    /// reply.
    #[inline]
    pub(in crate::replica) fn bug_deposed_leader_ignores_reject(
        &mut self,
        now: Mono,
        from: NodeId,
    ) -> bool {
        if self.elector.leads().is_none() || !self.flip(Bug::TimerResetByDeposedLeader, false, true)
        {
            return false;
        }
        self.elector.on_peer_reply(from, now);
        true
    }

    /// The follower's half of [`Bug::TimerResetByDeposedLeader`].
    #[inline]
    pub(in crate::replica) fn bug_timer_reset_by_deposed_leader(
        &mut self,
        now: Mono,
        ballot: Ballot,
        is_deposed: bool,
    ) {
        let resets = is_deposed && !self.is_leader_or_candidate();
        if self.flip(Bug::TimerResetByDeposedLeader, false, resets) {
            self.elector.on_leader(ballot, now, &mut self.probe);
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_heartbeat_compares_round_only(
        &mut self,
        ballot: Ballot,
        is_deposed: bool,
    ) -> bool {
        let has_lower_round = ballot.round < self.acceptor.promised().round;
        self.flip(Bug::HeartbeatComparesRoundOnly, is_deposed, has_lower_round)
    }
}
