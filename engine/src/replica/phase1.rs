//! Elections and phase 1: pre-vote, prepare, promise, and becoming or ceasing to be the leader.

use super::pending_requests::{Reader, RequestKey};
use super::validate::end_page_within_span;
use super::{HUNG_DISK_TIMEOUTS, Replica};
use crate::bugs::{Bug, return_if};
use crate::contract;
use crate::effects::{Destination, Effects};
use crate::fact::Fact;
use crate::ids::{Ballot, NodeId, NodeSet, Slot};
use crate::message::{Message, Vote};
use crate::outbox::AfterPromise;
use crate::probe::Probe;
use crate::roles::elector::ElectionState;
use crate::roles::proposer::{Phase, PromisePage, PromiseProgress};
use crate::safety_contract;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Span};

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Starts a pre-vote for `ballot`, after the election timeout has expired.
    pub(super) fn start_pre_vote(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        self.stop_proposing(fx);
        if !self.may_start_pre_vote() {
            return self.bug_removed_node_keeps_campaigning(now, ballot, fx);
        }
        fx.sends
            .push((Destination::Peers, Message::Canvass { ballot }));
        let alone = self
            .members
            .quorum()
            .is_reached(NodeSet::from_iter([self.config.node]));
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
        let campaign = self.elector.time_since_progress(now);
        let limit = Span(
            self.config
                .election_max
                .0
                .saturating_mul(HUNG_DISK_TIMEOUTS),
        );
        let has_time = campaign.is_some_and(|time| time < limit);
        let is_prepare_current = match self.proposer.phase() {
            Phase::Recovering(recovery) => recovery.from == self.learner.chosen_below(),
            Phase::Idle | Phase::Leading(_) => false,
        };
        self.outbox.awaits_promise()
            || self.is_campaign_delayed()
            || (is_prepare_current && has_time)
    }

    /// Answers a peer's pre-vote request.
    pub(super) fn on_pre_vote(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        fx: &mut Effects,
    ) {
        self.observe_ballot(ballot);
        let promised = self.acceptor.promised();
        let is_eligible = self
            .elector
            .grants_pre_vote(ballot, promised, now, &mut self.probe);
        // A new promise would have to wait for the promise that is being written.
        let is_free = !self.outbox.awaits_promise() && !self.disk_hangs(now, HUNG_DISK_TIMEOUTS);
        let granted = is_eligible && self.repair.is_none() && is_free;
        fx.sends.push((
            Destination::One(from),
            Message::CanvassReply {
                ballot,
                granted,
                promised,
                chosen_below: self.learner.chosen_below(),
            },
        ));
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
        self.observe_ballot(promised);
        self.chosen_log.on_peer_commit_index(chosen_below, from);
        self.request_catch_up(now, fx);
        if granted
            && self
                .elector
                .on_pre_vote_granted(from, ballot, self.members.quorum())
        {
            self.campaign(now, ballot, fx);
        }
    }

    /// Notes a ballot that a peer has promised or asked for, so that the next campaign exceeds it.
    fn observe_ballot(&mut self, ballot: Ballot) {
        // A ballot of a later era must not keep this replica from deciding how its own era ends.
        if self.flip(
            Bug::RefusalTeachesNoBallot,
            ballot > self.highest_ballot && ballot.era() <= self.members.era(),
            false,
        ) {
            self.highest_ballot = ballot;
        }
    }

    /// Starts a campaign, if this replica may lead.
    pub(super) fn campaign(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        // A pre-vote grant can arrive late, from before the corruption was found.
        if self.repair.is_none() && self.may_campaign(ballot) {
            self.start_campaign(now, ballot, fx);
        }
    }

    /// Becomes a candidate. The prepare is sent only once this replica's own promise is durable, so
    /// that no ballot is used twice, even across a crash.
    pub(super) fn start_campaign(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        return_if!(self.is_vetoed());
        let is_used = ballot <= self.acceptor.promised();
        let is_used = self.bug_ballot_reuse_is_allowed(ballot, is_used);
        if is_used || !self.acceptor.on_prepare(ballot, &mut self.probe) {
            return;
        }
        self.highest_ballot = self.highest_ballot.max(ballot);
        contract!(
            self.probe,
            VetoedReplicaDoesNotCampaign,
            self.options.policy.may_lead,
            "the replica campaigns at ballot {ballot}, although its application does not allow it to lead"
        );
        self.statistics.0.campaigns += 1;
        self.probe.fact(|| Fact::Campaigned(ballot));
        self.elector.campaign(ballot, now, &mut self.probe);
        self.persist_promise(ballot, AfterPromise::Campaign, fx);
    }

    /// Asks the disk to make the promise of `ballot` durable, and queues `then` until it is.
    pub(super) fn persist_promise(&mut self, ballot: Ballot, then: AfterPromise, fx: &mut Effects) {
        self.outbox.after_promise(ballot, then, &mut self.probe);
        fx.promise = Some(ballot);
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
            self.probe,
            PromiseIsDurableFirst,
            self.outbox.is_promise_durable(ballot),
            "an action that needs the promise of ballot {ballot} ran before that promise was \
             durable"
        );
        match action {
            AfterPromise::Promise(to, message) => {
                // The candidate could not proceed until now, so restart the election timer.
                if self.elector.followed().is_none() {
                    self.elector.on_promise(ballot, now, &mut self.probe);
                }
                fx.sends.push((Destination::One(to), message));
            }
            AfterPromise::Accept { from, slot, value } => {
                self.process_accept(now, from, ballot, slot, value, fx)
            }
            AfterPromise::Campaign
                if self.elector.state() == ElectionState::Campaigning(ballot) =>
            {
                self.elector.on_progress(now, false, &mut self.probe);
                if !self.delays_campaign(now, ballot) {
                    self.start_phase1(now, ballot, fx);
                }
            }
            AfterPromise::Campaign => {}
        }
    }

    /// Sends the prepare for `ballot` to all peers, and counts this replica's own promise.
    fn start_phase1(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        self.assert_no_grant_binds(now, ballot);
        let from = self.learner.chosen_below();
        let from = self.bug_phase1_skips_heard_prefix(from);
        return_if!(self.bug_skip_phase1_if_was_leader(now, ballot, from, fx));
        self.proposer.start_phase1(ballot, from, now);
        fx.sends
            .push((Destination::Peers, Message::Prepare { ballot, from }));
        let (mut votes, _) = self.promise_page(from, u64::MAX);
        self.bug_candidate_skips_own_votes(&mut votes);
        let next = None;
        let page = PromisePage { from, votes, next };
        self.on_promise(now, self.config.node, ballot, page, fx);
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
        self.highest_ballot = self.highest_ballot.max(ballot);
        if self.repair.is_some() {
            return;
        }
        let forgotten = slot < self.chosen_log.first();
        if self.flip(Bug::ForgottenSlotsAreEmpty, forgotten, false) {
            // The accepts in compacted slots cannot be reported, so the candidate must catch up
            // first.
            return self.send_chosen(from, slot, fx);
        }
        if self.withholds_promise(now, ballot) {
            return;
        }
        let before = self.acceptor.promised();
        return_if!(self.bug_constrained_election_refused(slot));
        if !self.acceptor.on_prepare(ballot, &mut self.probe) {
            fx.sends.push((
                Destination::One(from),
                Message::Reject {
                    ballot,
                    promised: before,
                },
            ));
            return;
        }
        self.assert_no_grant_binds(now, ballot);
        if ballot > before {
            self.step_down(now, fx);
        }
        let is_progress = ballot > before || slot > self.prepare_from;
        if is_progress {
            self.prepare_from = slot;
        }
        // A request for a further page of uncommitted slots is progress, and restarts the election
        // timer. A candidate that is only catching up gets no extra time.
        let open = slot >= self.learner.chosen_below() && self.elector.followed().is_none();
        if ballot > before || (is_progress && open) {
            self.elector.on_promise(ballot, now, &mut self.probe);
        }
        // A repeated prepare gets a single accept. The first reply may still be on a slow link,
        // where full copies would delay every later message. If it was lost, the candidate
        // continues from there.
        let was_answered = !is_progress && self.outbox.is_promise_durable(ballot);
        let bytes = if was_answered {
            0
        } else {
            self.config.message_bytes
        };
        let (mut votes, next) = self.promise_page(slot, bytes.into());
        let base = slot.max(self.learner.chosen_below());
        let next = end_page_within_span(&mut votes, base).or(next);
        let promise = Message::Promise {
            ballot,
            from: slot,
            votes,
            next,
            chosen_below: self.learner.chosen_below(),
        };
        if self.outbox.is_promise_durable(ballot) {
            fx.sends.push((Destination::One(from), promise));
        } else {
            self.persist_promise(ballot, AfterPromise::Promise(from, promise), fx);
        }
    }

    /// Builds a promise page of about `bytes` bytes with the chosen values and accepts from slot
    /// `from` on. Also returns the first slot of the next page, if there is more.
    fn promise_page(&mut self, from: Slot, bytes: u64) -> (Vec<Vote>, Option<Slot>) {
        let promised = self.acceptor.promised();
        let below = self.learner.chosen_below();
        let mut left = bytes;
        let mut page: Vec<Vote> = Vec::new();
        let first = self.bug_truncated_prefix_read_as_empty(from);
        let chosen = (first.0..below.0).map(Slot).filter_map(|slot| {
            let value = self.chosen_log.get(slot)?.clone();
            Some(Vote {
                slot,
                ballot: Ballot::ZERO,
                value,
                chosen: true,
            })
        });
        let open = self
            .acceptor
            .accepts_from(from.max(below))
            .map(|(slot, cast)| match self.learner.unreleased(slot) {
                Some(value) => Vote {
                    slot,
                    ballot: cast.ballot,
                    value: value.clone(),
                    chosen: true,
                },
                None => Vote {
                    slot,
                    ballot: cast.ballot,
                    value: cast.value.clone(),
                    chosen: false,
                },
            });
        let mut next = None;
        for vote in chosen.chain(open) {
            let size = vote.value.0.len() as u64 + 32;
            if !page.is_empty() && size > left {
                next = Some(vote.slot);
                break;
            }
            left = left.saturating_sub(size);
            page.push(vote);
        }
        let next = self.bug_promise_page_skips_boundary(next);
        let within = |vote: &Vote| vote.chosen || vote.ballot <= promised;
        contract!(
            self.probe,
            OneBVotesWithinPromise,
            page.iter().all(within),
            "a promise for ballot {promised} reports an accept at a higher ballot"
        );
        self.bug_promise_omits_votes_in_flight(&mut page);
        self.bug_promise_reports_promised_as_accepted(&mut page);
        (page, next)
    }

    pub(super) fn on_promise(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        page: PromisePage,
        fx: &mut Effects,
    ) {
        match self.proposer.on_promise(
            now,
            from,
            ballot,
            page,
            self.members.quorum(),
            &mut self.probe,
        ) {
            PromiseProgress::Nothing => {}
            PromiseProgress::More => self.request_promise_pages(now, fx),
            PromiseProgress::Complete => self.become_leader(now, ballot, fx),
        }
    }

    /// Tells phase 1 that catch-up has advanced the commit index, so promises can skip those slots.
    pub(super) fn on_caught_up(&mut self, now: Mono, fx: &mut Effects) {
        if self.proposer.on_caught_up(now) {
            self.elector.on_progress(now, true, &mut self.probe);
            self.request_promise_pages(now, fx);
        }
    }

    /// Requests the next page of each promise that is not waiting for catch-up.
    pub(super) fn request_promise_pages(&mut self, now: Mono, fx: &mut Effects) {
        let ElectionState::Campaigning(ballot) = self.elector.state() else {
            return;
        };
        let (known, heard) = (self.learner.chosen_below(), self.chosen_log.target());
        let known = self.bug_pages_skip_what_is_fetched(known);
        for (peer, from) in self.proposer.next_pages(now, known, heard) {
            self.elector.on_progress(now, from < heard, &mut self.probe);
            fx.sends
                .push((Destination::One(peer), Message::Prepare { ballot, from }));
        }
    }

    /// Becomes the leader after phase 1, and proposes again every value that might have been
    /// chosen.
    pub(super) fn become_leader(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        let chosen_end = self.learner.chosen_end();
        let mut recovered =
            self.proposer
                .finish_phase1(chosen_end, self.members.quorum(), &mut self.probe);
        self.probe.fact(|| Fact::Led(ballot));
        self.bug_config_applied_late();
        self.recover_stop(&mut recovered);
        self.on_established(now, ballot.era(), fx);
        if let Some(last) = self.last_led.replace(ballot) {
            self.pending_commands.drop_admitted_before(last);
        }
        self.elector.lead(ballot, now, &mut self.probe);
        self.learner.lead(ballot, &mut self.probe);
        self.statistics.0.elections_won += 1;
        self.reset_peer_replies(now);
        self.unanswered.clear();
        contract!(
            self.probe,
            NewLeaderHasNoQueuedReads,
            self.reads.queue.is_empty(),
            "{} reads from an earlier ballot are still queued when the replica becomes leader at \
             ballot {ballot}",
            self.reads.queue.len()
        );
        self.reads.restart();
        for vote in recovered {
            if vote.chosen {
                self.learn(now, vote.slot, vote.value, fx);
            } else {
                self.proposer.propose_again(vote.slot, vote.value);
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
        self.observe_ballot(promised);
        let current = match self.proposer.phase() {
            Phase::Idle => None,
            Phase::Recovering(recovery) => Some(recovery.ballot),
            Phase::Leading(lead) => Some(lead.ballot),
        };
        if current != Some(ballot) || promised <= ballot {
            return;
        }
        self.bug_commit_on_nack(now, from, ballot, fx);
        return_if!(self.bug_deposed_leader_ignores_reject(now, from));
        return_if!(self.bug_retry_timer_bumps_ballot(now, promised));
        self.resign(now, fx);
    }

    /// Steps down. A leader first tells its followers, so that they need not wait for a timeout.
    pub(super) fn resign(&mut self, now: Mono, fx: &mut Effects) {
        if let Some(ballot) = self.elector.leads() {
            fx.sends
                .push((Destination::Peers, Message::Resign { ballot }));
        }
        self.step_down(now, fx);
    }

    pub(super) fn on_resign(&mut self, now: Mono, from: NodeId, ballot: Ballot) {
        if ballot.node == from {
            self.elector.on_resign(ballot, now);
        }
    }

    /// Becomes a follower, if this replica is a leader or candidate.
    pub(super) fn step_down(&mut self, now: Mono, fx: &mut Effects) {
        if !self.is_leader_or_candidate() {
            return;
        }
        self.stop_proposing(fx);
        self.elector.step_down(now, &mut self.probe);
    }

    /// Drops the proposer's state. Pending reads and commands that were never proposed are refused.
    /// Commands in flight stay pending, because they may still be chosen.
    fn stop_proposing(&mut self, fx: &mut Effects) {
        if let Some(ballot) = self.elector.leads() {
            self.probe.fact(|| Fact::SteppedDown(ballot));
        }
        self.end_lease();
        self.proposed_change = None;
        let unproposed = self.proposer.resign(&mut self.probe);
        for command in unproposed {
            // The client may have retried on another connection, or may already have its reply.
            if let Some(from) = self
                .pending_commands
                .remove(RequestKey::of(command.id, command.from))
            {
                self.reply_not_leader(from, command.id, fx);
            }
        }
        if !self.bug_reads_survive_step_down() {
            for read in self.reads.drain() {
                if let Reader::Client { from, id, .. } = read.reader {
                    self.reply_not_leader(from, id, fx);
                }
            }
        }
        self.bug_definite_fail_on_stepdown(fx);
        self.abort_pending_commands();
        self.end_transfer_on_step_down();
    }
}
