//! Elections and phase 1: pre-vote, prepare, promise, and becoming or ceasing to be the leader.

pub(super) mod ballots;

use super::prelude::*;
use super::{HUNG_DISK_TIMEOUTS, Replica};
use crate::outbox::AfterPromise;
use crate::roles::proposer::{PromisePage, PromiseProgress};

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Starts a pre-vote for `ballot`, after the election timeout has expired.
    pub(super) fn start_pre_vote(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        self.stop_proposing(fx);
        if self.has_lost_space() {
            return;
        }
        if !self.eras.may_start_pre_vote(&self.core) {
            return self.bug_removed_campaigns(now, ballot, fx);
        }
        fx.broadcast(Message::Canvass { ballot });
        let me = NodeSet::from_iter([self.core.config.node]);
        let alone = self.core.members.quorum().is_reached(me);
        if self.flip(Bug::DeafCandidateDeposesForever, alone, true) {
            self.campaign(now, ballot, fx);
        }
    }

    /// Whether to postpone the next election because promises may still be waiting for slow disks.
    /// That is so if this replica's own promise is not durable yet, or if its campaign is recent
    /// and its prepare still starts at the commit index. A new ballot would make every disk start
    /// over.
    pub(super) fn awaits_promises(&mut self, now: Mono) -> bool {
        if self.disk_hangs(now, HUNG_DISK_TIMEOUTS) {
            return false;
        }
        let campaign = self.core.elector.time_since_progress(now);
        let limit = self
            .core
            .config
            .election_max
            .times(HUNG_DISK_TIMEOUTS.get());
        let has_time = campaign.is_some_and(|time| time < limit);
        let is_prepare_current = match self.core.proposer.phase() {
            Phase::Recovering(recovery) => recovery.from == self.core.chosen_below(),
            Phase::Idle | Phase::Leading(_) => false,
        };
        self.core.outbox.awaits_promise()
            || self.grantor.is_campaign_delayed(&self.core)
            || (is_prepare_current && has_time)
    }

    /// Replies to the pre-vote request of peer `to`.
    pub(super) fn on_pre_vote(&mut self, now: Mono, to: NodeId, ballot: Ballot, fx: &mut Effects) {
        self.ballots.observe(ballot, &mut self.core);
        let promised = self.core.promised();
        let (elector, probe) = (&mut self.core.elector, &mut self.core.probe);
        let is_eligible = elector.grants_pre_vote(ballot, promised, now, probe);
        // A new promise would have to wait for the promise that is being written.
        let is_free =
            !self.core.outbox.awaits_promise() && !self.disk_hangs(now, HUNG_DISK_TIMEOUTS);
        let granted = is_eligible && !self.repair.is_running() && is_free;
        let reply = Message::CanvassReply {
            ballot,
            granted,
            promised,
            chosen_below: self.core.chosen_below(),
        };
        fx.send(to, reply);
    }

    /// Counts a pre-vote reply. The reply also lets a replica that hears no leader catch up.
    pub(super) fn on_pre_vote_reply(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        granted: bool,
        (promised, chosen_below): (Ballot, Slot),
        fx: &mut Effects,
    ) {
        self.ballots.observe(promised, &mut self.core);
        self.core.on_peer_commit_index(chosen_below, from);
        self.request_catch_up(now, fx);
        let quorum = self.core.members.quorum();
        if granted && self.core.elector.on_pre_vote_granted(from, ballot, quorum) {
            self.campaign(now, ballot, fx);
        }
    }

    /// Starts a campaign, if this replica may lead.
    pub(super) fn campaign(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        // A pre-vote grant can arrive late, from before the corruption was found.
        if !self.repair.is_running() && self.eras.may_campaign(ballot, &self.core) {
            self.ballots.campaign(now, ballot, &mut self.core, fx);
        }
    }

    /// Starts phase 1 of a delayed campaign, if the grant has ended and the campaign has not.
    pub(super) fn continue_delayed_campaign(&mut self, now: Mono, fx: &mut Effects) {
        if let Some(ballot) = self.grantor.take_due_campaign(now) {
            self.run_after_promise(now, ballot, AfterPromise::Campaign, fx);
        }
    }

    /// Continues the campaigns that waited for the grant which has just been released.
    pub(super) fn on_grant_released(&mut self, now: Mono, fx: &mut Effects) {
        self.continue_delayed_campaign(now, fx);
        if let Some((ballot, from)) = self.grantor.take_prepare(now, &self.core)
            && self.eras.admits(ballot, true, &mut self.core)
        {
            self.on_prepare(now, ballot.node, ballot, from, fx);
        }
    }

    /// Runs an action that waited for the promise of `ballot` to become durable.
    pub(super) fn run_after_promise(
        &mut self,
        now: Mono,
        ballot: Ballot,
        action: AfterPromise,
        fx: &mut Effects,
    ) {
        safety_contract!(
            self.core.probe,
            PromiseIsDurableFirst,
            self.core.outbox.is_promise_durable(ballot),
            "an action that needs the promise of ballot {ballot} ran before that promise was \
             durable"
        );
        let (elector, probe) = (&mut self.core.elector, &mut self.core.probe);
        match action {
            AfterPromise::Promise(to, message) => {
                // The candidate could not proceed until now, so restart the election timer.
                if elector.followed().is_none() {
                    elector.on_promise(ballot, now, probe);
                }
                fx.send(to, message);
            }
            AfterPromise::Accept { from, slot, value } => {
                self.process_accept(now, from, ballot, slot, value, fx)
            }
            AfterPromise::Campaign if elector.state() == ElectionState::Campaigning(ballot) => {
                elector.on_progress(now, false, probe);
                if !self.grantor.delays(now, ballot, probe) {
                    self.start_phase1(now, ballot, fx);
                }
            }
            AfterPromise::Campaign => {}
        }
    }

    /// Sends the prepare for `ballot` to all peers, and counts this replica's own promise.
    pub(super) fn start_phase1(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        self.grantor.assert_unbound(now, ballot, &self.core.probe);
        let from = self.core.chosen_below();
        let from = self.core.flip_to_target(Bug::Phase1SkipsHeardPrefix, from);
        return_if!(self.bug_skip_phase1_if_was_leader(now, ballot, from, fx));
        self.core.proposer.start_phase1(ballot, from, now);
        fx.broadcast(Message::Prepare { ballot, from });
        let (mut votes, _) = self.core.promise_page(from, u64::MAX);
        self.core.bug_candidate_skips_own_votes(&mut votes);
        let next = None;
        let page = PromisePage { from, votes, next };
        self.on_promise(now, self.core.config.node, ballot, page, fx);
    }

    /// Answers a prepare with a page of the promise that starts at `slot`, or rejects it.
    pub(super) fn on_prepare(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
        fx: &mut Effects,
    ) {
        self.ballots.raise(ballot);
        if self.repair.is_running() {
            return;
        }
        let forgotten = slot < self.core.chosen_log.first();
        if self.flip(Bug::ForgottenSlotsAreEmpty, forgotten, false) {
            // The accepts in compacted slots cannot be reported, so the candidate must catch up
            // first.
            return self.core.send_chosen(from, slot, fx);
        }
        if self.grantor.withholds(now, ballot, &mut self.core) {
            return self.grantor.defer_prepare(now, ballot, slot);
        }
        let before = self.core.promised();
        return_if!(self.core.bug_constrained_election_refused(slot));
        if !self.core.acceptor.on_prepare(ballot, &mut self.core.probe) {
            let promised = before;
            return fx.send(from, Message::Reject { ballot, promised });
        }
        self.grantor.assert_unbound(now, ballot, &self.core.probe);
        if ballot > before {
            self.step_down(now, fx);
        }
        let core = &mut self.core;
        let promise = self.ballots.promise(now, ballot, before, slot, core);
        if core.outbox.is_promise_durable(ballot) {
            fx.send(from, promise);
        } else {
            core.persist_promise(ballot, AfterPromise::Promise(from, promise), fx);
        }
    }

    pub(super) fn on_promise(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        page: PromisePage,
        fx: &mut Effects,
    ) {
        let (quorum, proposer) = (self.core.members.quorum(), &mut self.core.proposer);
        match proposer.on_promise(now, from, ballot, page, quorum, &mut self.core.probe) {
            PromiseProgress::Nothing => {}
            PromiseProgress::More => self.core.request_promise_pages(now, fx),
            PromiseProgress::Complete => self.become_leader(now, ballot, fx),
        }
    }

    /// Becomes the leader after phase 1, and proposes again every value that might have been
    /// chosen.
    pub(super) fn become_leader(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        let core = &mut self.core;
        let (end, quorum) = (core.learner.chosen_end(), core.members.quorum());
        let mut recovered = core.proposer.finish_phase1(end, quorum, &mut core.probe);
        core.probe.fact(|| Fact::Led(ballot));
        core.members.bug_config_applied_late(&mut core.probe);
        self.changes.recover_stop(&mut recovered, core);
        self.on_established(now, ballot.era(), fx);
        if let Some(last) = self.ballots.on_lead(ballot) {
            self.commands.drop_admitted_before(last);
        }
        self.core.elector.lead(ballot, now, &mut self.core.probe);
        self.core.learner.lead(ballot, &mut self.core.probe);
        self.core.statistics.0.elections_won += 1;
        self.followers.reset(now, &self.core);
        self.reads.restart(ballot, &self.core.probe);
        self.start_admission();
        for vote in recovered {
            if vote.chosen {
                self.learn(now, vote.slot, vote.value, fx);
            } else {
                self.core.proposer.propose_again(vote.slot, vote.value);
            }
        }
        self.fill_window(now, fx);
        self.heartbeat(now, fx);
        self.apply_chosen(now, fx);
    }

    /// Resigns if a peer has rejected the current ballot in favour of a higher ballot.
    pub(super) fn on_reject(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        promised: Ballot,
        fx: &mut Effects,
    ) {
        self.ballots.observe(promised, &mut self.core);
        let current = match self.core.proposer.phase() {
            Phase::Idle => None,
            Phase::Recovering(recovery) => Some(recovery.ballot),
            Phase::Leading(lead) => Some(lead.ballot),
        };
        if current != Some(ballot) || promised <= ballot {
            return;
        }
        self.bug_commit_on_nack(now, from, ballot, fx);
        return_if!(self.core.bug_deposed_leader_ignores_reject(now, from));
        return_if!(self.core.bug_retry_timer_bumps_ballot(now, promised));
        self.resign(now, fx);
    }

    /// Follows the leader of `ballot`, which must not be below this replica's promise.
    pub(super) fn follow(&mut self, now: Mono, from: NodeId, ballot: Ballot, fx: &mut Effects) {
        if from != self.core.config.node && ballot.node == from {
            let promised = self.core.promised();
            contract!(
                self.core.probe,
                DeposedLeaderIsNotFollowed,
                ballot >= promised,
                "the replica starts to follow ballot {ballot} after it promised the higher ballot \
                 {promised}"
            );
            self.step_down(now, fx);
            self.core
                .elector
                .on_leader(ballot, now, &mut self.core.probe);
        }
    }

    /// Restarts the timer that waits for `from`, which is in a long step at `ballot`.
    pub(super) fn on_keepalive(&mut self, now: Mono, from: NodeId, ballot: Ballot) {
        let core = &mut self.core;
        if core.leads() == Some(ballot) {
            core.elector.on_peer_reply(from, now);
        } else if ballot.node == from && core.elector.followed() == Some(ballot) {
            core.elector.on_leader(ballot, now, &mut core.probe);
        } else if ballot.node == from
            && ballot == core.promised()
            && core.elector.followed().is_none()
            && !core.options.policy.refuses.contains(from)
        {
            core.elector.on_promise(ballot, now, &mut core.probe);
        }
    }

    /// Steps down. A leader first tells its followers, so that they need not wait for a timeout.
    pub(super) fn resign(&mut self, now: Mono, fx: &mut Effects) {
        if let Some(ballot) = self.core.leads() {
            fx.broadcast(Message::Resign { ballot });
        }
        self.step_down(now, fx);
    }

    /// Becomes a follower, if this replica is a leader or candidate.
    pub(super) fn step_down(&mut self, now: Mono, fx: &mut Effects) {
        if !self.core.is_leader_or_candidate() {
            return;
        }
        self.stop_proposing(fx);
        self.core.elector.step_down(now, &mut self.core.probe);
    }

    /// Drops the proposer's state. Pending reads and commands that were never proposed are refused.
    /// Commands in flight stay pending, because they may still be chosen.
    fn stop_proposing(&mut self, fx: &mut Effects) {
        let core = &mut self.core;
        if let Some(ballot) = core.leads() {
            core.probe.fact(|| Fact::SteppedDown(ballot));
        }
        self.lease.give_up(core);
        self.changes.on_step_down();
        let unproposed = core.proposer.resign(&mut core.probe);
        self.commands.refuse(unproposed, core, fx);
        self.reads.refuse_all(core, fx);
        self.commands.bug_fail_on_step_down(core, fx);
        self.commands.abort_all(core);
        self.handover.on_step_down(self.ballots.highest(), core);
    }
}
