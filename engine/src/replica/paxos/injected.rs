//! The hooks of the injected bugs that involve only the roles.

use std::iter::Take;

use crate::membership::Generation;
use crate::replica::prelude::*;
use crate::roles::acceptor::Acceptor;

impl<P: Probe> Core<P> {
    /// Short for [`Probe::flip`], so that a guard fits on one line.
    #[inline(always)]
    pub fn flip(&mut self, bug: Bug, correct: bool, buggy: bool) -> bool {
        self.probe.flip(bug, correct, buggy)
    }

    /// Returns `correct`, or `buggy` if `bug` is enabled. The bug is triggered if the two differ.
    #[inline(always)]
    pub fn flip_to<T: PartialEq>(&mut self, bug: Bug, correct: T, buggy: T) -> T {
        if self.flip(bug, false, buggy != correct) {
            buggy
        } else {
            correct
        }
    }

    /// Returns `commit_index`, or the highest commit index that a peer reported if `bug` is
    /// enabled.
    #[inline]
    pub fn flip_to_target(&mut self, bug: Bug, commit_index: Slot) -> Slot {
        let target = self.chosen_log.target();
        self.flip_to(bug, commit_index, commit_index.max(target))
    }

    /// Whether the node reports a promise as durable without writing it.
    #[inline]
    pub fn bug_uninitialized_member_forgets_promise(&mut self) -> bool {
        let is_new = self.members.me().generation != Generation::FOUNDER;
        let has_no_snapshot = self.chosen_log.first().0 == 0;
        let forgets = is_new && has_no_snapshot;
        self.flip(Bug::UninitializedMemberForgetsPromise, false, forgets)
    }

    pub fn bug_veto_only_at_timeout(&mut self, is_vetoed: bool) -> bool {
        let timed_out = matches!(self.elector.state(), ElectionState::Canvassing { .. });
        self.flip(Bug::VetoOnlyAtTimeout, is_vetoed, is_vetoed && timed_out)
    }

    /// The second half of [`Bug::BallotReuseAfterRestart`]: the campaign may use the promised
    /// ballot.
    #[inline]
    pub fn bug_ballot_reuse_is_allowed(&mut self, ballot: Ballot, is_used: bool) -> bool {
        let is_lower = ballot < self.promised();
        self.flip(Bug::BallotReuseAfterRestart, is_used, is_lower)
    }

    #[inline]
    pub fn bug_constrained_election_refused(&mut self, from: Slot) -> bool {
        let candidate_lags = from < self.chosen_below();
        self.flip(Bug::ConstrainedElectionRefused, false, candidate_lags)
    }

    #[inline]
    pub fn bug_truncated_prefix_read_as_empty(&mut self, from: Slot) -> Slot {
        let first_open = from.max(self.chosen_below());
        self.flip_to(Bug::TruncatedPrefixReadAsEmpty, from, first_open)
    }

    #[inline]
    pub fn bug_promise_omits_votes_in_flight(&mut self, page: &mut Vec<Vote>) {
        let is_unsynced = |vote: &Vote| {
            let cast = self.acceptor.accepted(vote.slot);
            !vote.chosen && cast.is_some_and(|cast| !self.outbox.is_record_durable(cast.lsn))
        };
        let any = || page.iter().any(is_unsynced);
        let probe = &mut self.probe;
        if probe.flip_with(Bug::PromiseOmitsVotesInFlight, false, any) {
            page.retain(|vote| !is_unsynced(vote));
        }
    }

    #[inline]
    pub fn bug_promise_reports_promised_as_accepted(&mut self, page: &mut [Vote]) {
        let promised = self.promised();
        for vote in page {
            let differs = !vote.chosen && vote.ballot != promised;
            if self.flip(Bug::PromiseReportsPromisedAsAccepted, false, differs) {
                vote.ballot = promised;
            }
        }
    }

    #[inline]
    pub fn bug_retry_timer_bumps_ballot(&mut self, now: Mono, promised: Ballot) -> bool {
        if self.leads().is_none() || !self.flip(Bug::RetryTimerBumpsBallot, false, true) {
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
    pub fn bug_deposed_leader_ignores_reject(&mut self, now: Mono, from: NodeId) -> bool {
        if self.leads().is_none() || !self.flip(Bug::TimerResetByDeposedLeader, false, true) {
            return false;
        }
        self.elector.on_peer_reply(from, now);
        true
    }

    /// The follower's half of [`Bug::TimerResetByDeposedLeader`].
    #[inline]
    pub fn bug_deposed_resets_timer(&mut self, now: Mono, ballot: Ballot, is_deposed: bool) {
        let resets = is_deposed && !self.is_leader_or_candidate();
        if self.flip(Bug::TimerResetByDeposedLeader, false, resets) {
            self.elector.on_leader(ballot, now, &mut self.probe);
        }
    }

    #[inline]
    pub fn bug_heartbeat_compares_round_only(&mut self, ballot: Ballot, is_deposed: bool) -> bool {
        let has_lower_round = ballot.round < self.promised().round;
        self.flip(Bug::HeartbeatComparesRoundOnly, is_deposed, has_lower_round)
    }

    #[inline]
    pub fn bug_self_ack_before_fsync(&mut self, now: Mono, ballot: Ballot, slot: Slot) {
        if self.flip(Bug::LeaderSelfAckBeforeFsync, false, true) {
            self.count_ack(now, self.config.node, ballot, slot);
        }
    }

    #[inline]
    pub fn bug_ack_fills_gaps(&mut self, now: Mono, from: NodeId, ballot: Ballot, slots: &[Slot]) {
        let range = || match slots {
            [first, .., last] => first.0..last.0 + 1,
            _ => 0..0,
        };
        let has_gap = || range().end - range().start > slots.len() as u64;
        if self.probe.flip_with(Bug::AckRunFillsGaps, false, has_gap) {
            for slot in range().map(Slot) {
                self.count_ack(now, from, ballot, slot);
            }
        }
    }

    #[inline]
    pub fn bug_chosen_slot_acked(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
        fx: &mut Effects,
    ) -> bool {
        let is_peer = from != self.config.node;
        if !self.flip(Bug::AcceptInChosenSlotAcked, false, is_peer) {
            return false;
        }
        let slots = vec![slot];
        fx.send(from, Message::Accepted { ballot, slots });
        true
    }

    #[inline]
    pub fn bug_accept_into_truncated_slot(&mut self, slot: Slot) {
        let first = self.chosen_log.first();
        if self.flip(Bug::AcceptIntoTruncatedSlot, false, slot < first) {
            panic!("slot {slot} is out of bounds: the compacted log starts at slot {first}");
        }
    }

    #[inline]
    pub fn bug_gapped_accept_cumulative_ack(&mut self, ballot: Ballot, slots: &mut Vec<Slot>) {
        let first = slots.first().copied().unwrap_or_default();
        let earlier = (self.chosen_below().0..first.0).map(Slot);
        let has_gap = || {
            let mut accepts = earlier.clone().map(|slot| self.acceptor.accepted(slot));
            accepts.any(|cast| cast.is_none_or(|cast| cast.ballot != ballot))
        };
        let probe = &mut self.probe;
        if probe.flip_with(Bug::GappedAcceptCumulativeAck, false, has_gap) {
            slots.splice(0..0, earlier);
        }
    }

    #[inline]
    pub fn bug_commit_point_over_hole(&mut self, chosen_below: Slot) -> Slot {
        let end = self.learner.chosen_end().max(chosen_below);
        self.flip_to(Bug::CommitPointOverHole, chosen_below, end)
    }

    #[inline]
    pub fn bug_commit_index_regresses(&mut self, below: Slot) {
        let is_lower = below < self.chosen_below();
        if self.flip(Bug::CommitIndexRegresses, false, is_lower) {
            self.learner.resume(below, &mut self.probe);
        }
    }

    #[inline]
    pub fn bug_commit_assert_on_regressed_peer(&mut self, below: Slot) {
        let end = self.chosen_below();
        let lags_after_restart =
            || self.outbox.has_appended_nothing() && self.acceptor.accepted(end).is_none();
        let probe = &mut self.probe;
        if probe.flip_with(Bug::CommitAssertOnRegressedPeer, false, lags_after_restart) {
            panic!("the leader's commit index {below} is beyond the end of the local log at {end}");
        }
    }

    #[inline]
    pub fn bug_learned_slot_keeps_its_place(&mut self, slot: Slot) -> bool {
        let is_in_flight = || self.proposer.proposal(slot).is_some();
        self.probe
            .flip_with(Bug::LearnedSlotKeepsItsPlace, false, is_in_flight)
    }

    /// Fills the slots that [`Bug::CommitOverHole`] skipped with no-ops, so that the run can
    /// continue.
    #[inline]
    pub fn bug_pad_skipped_slots(&mut self, slot: Slot) {
        while self.chosen_log.end() < slot {
            let end = self.chosen_log.end();
            self.chosen_log.push(end, Value::noop(), &mut self.probe);
        }
    }

    #[inline]
    pub fn bug_leader_below_truncation_stays(&mut self) -> bool {
        let lags = self.chosen_below() < self.chosen_log.target();
        let is_lagging_leader = lags && self.leads().is_some();
        self.flip(Bug::LeaderBelowTruncationStays, false, is_lagging_leader)
    }

    #[inline]
    pub fn bug_repair_from_undecided_copy(&mut self, first: Slot, values: &mut Vec<Value>) {
        let end = || Slot(first.0 + values.len() as u64);
        let has_undecided =
            || end() == self.chosen_log.end() && self.acceptor.accepted(end()).is_some();
        let probe = &mut self.probe;
        if probe.flip_with(Bug::RepairFromUndecidedCopy, false, has_undecided) {
            let accepts = (end().0..).map_while(|slot| self.acceptor.accepted(Slot(slot)));
            values.extend(accepts.map(|cast| cast.value.clone()));
        }
    }

    #[inline]
    pub fn bug_late_catch_up_reply_shifted(&mut self, first: Slot, count: usize) -> Slot {
        let below = self.chosen_below();
        let overlaps = first < below && below.since(first) < count as u64;
        let shifts = self.flip(Bug::LateCatchUpReplyShifted, false, overlaps);
        if shifts { below } else { first }
    }

    #[inline]
    pub fn bug_leader_takes_no_snapshots(&mut self) -> bool {
        let is_leader = self.leads().is_some();
        self.flip(Bug::LeaderTakesNoSnapshots, false, is_leader)
    }

    #[inline]
    pub fn bug_install_resets_promise(&mut self) {
        if self.flip(Bug::InstallResetsPromise, false, true) {
            self.acceptor = Acceptor::default();
        }
    }

    #[inline]
    pub fn bug_crash_mid_install(&mut self, below: Slot, fx: &mut Effects) {
        if self.flip(Bug::CrashMidInstall, false, true) {
            self.outbox.append();
            let (slot, end) = (below, below);
            fx.records.push(Record::ChosenBelow { slot, end });
        }
    }

    #[inline]
    pub fn bug_candidate_skips_own_votes(&mut self, votes: &mut Vec<Vote>) {
        if self.flip(Bug::CandidateSkipsOwnVotes, false, !votes.is_empty()) {
            votes.clear();
        }
    }

    #[inline]
    pub fn bug_promise_page_skips_boundary(&mut self, next: Option<Slot>) -> Option<Slot> {
        let next = next?;
        let skips = self.flip(Bug::PromisePageSkipsBoundary, false, true);
        Some(Slot(next.0 + u64::from(skips)))
    }

    #[inline]
    pub fn bug_retransmit_to_first_laggard<I: Iterator + Clone>(&mut self, laggards: I) -> Take<I> {
        let stops_at = |(nth, _)| self.flip(Bug::RetransmitToFirstLaggard, false, nth > 0);
        let limit = laggards.clone().enumerate().position(stops_at);
        laggards.take(limit.unwrap_or(usize::MAX))
    }
}
