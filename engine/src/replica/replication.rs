//! Phase 2: proposing, accepting, heartbeats, learning chosen values and applying them in order.
//!
//! Heartbeats show that the leader is alive, carry its commit index, and confirm that a quorum
//! still follows it. A lagging replica fetches chosen values from its peers by catch-up.

pub(super) mod commits;
pub(super) mod followers;
pub(super) mod freshness;
pub(super) mod page_window;

use super::membership::apply_change;
use super::prelude::*;
use super::validate::SLOT_DISTANCE;
use super::{HUNG_DISK_TIMEOUTS, Replica};
use crate::codec::command::commands;
use crate::outbox::{Ack, AfterPromise};
use crate::roles::acceptor::AcceptDecision;
use crate::roles::executor::EngineCommand;
use crate::roles::proposer::QueuedCommand;

/// A round number that no heartbeat uses, so a reply with this round confirms no read.
/// Fixed: it is not a limit.
const NO_ROUND: u64 = 0;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Fills the window, first with the values recovered in phase 1 and then with new batches, as
    /// far as one step allows.
    pub(super) fn fill_window(&mut self, now: Mono, fx: &mut Effects) {
        let mut bytes = 0;
        while bytes < self.core.config.step_bytes().get() {
            // A follower's commit index is one round of accepts behind.
            let last = Slot(self.core.chosen_below().0 + SLOT_DISTANCE.get() / 2);
            self.core.proposer.propose_up_to(last);
            if self.holds_recovered(now) {
                break;
            }
            let batch = match self.core.proposer.next_recovered() {
                // Catch-up may have learned the slot without phase 1 reporting it as chosen.
                Some((slot, _)) if self.core.learner.is_chosen(slot) => continue,
                Some((slot, value)) => {
                    self.count_recovered(slot, &value);
                    Some((slot, value))
                }
                None if self.core.proposer.queued() == 0 => break,
                None if self.core.proposer.has_unprepared => self.prepared_batch(now, fx),
                None if !self.core.proposer.batch_is_due(now) && !self.core.proposer.is_held => {
                    break;
                }
                None => {
                    let (mut gate, machine) = (self.gate(), self.executor.machine());
                    let fits = |command: &QueuedCommand| gate.admits(command.bytes(), machine);
                    let batch = self
                        .core
                        .proposer
                        .batch_while(now, fits, &mut self.core.probe);
                    self.close_gate(now, gate, batch.as_ref().map(|(slot, _)| *slot));
                    batch
                }
            };
            let Some((slot, value)) = batch else {
                if self.core.proposer.is_held {
                    self.has_deferred_work |= self.await_room(now, fx);
                }
                break;
            };
            bytes += value.0.len();
            self.propose(now, slot, value, fx);
        }
        self.has_deferred_work |= self.core.config.step_bytes().is_reached_by(bytes);
    }

    /// Proposes `value` in `slot` to all acceptors, including the leader's own.
    pub(super) fn propose(&mut self, now: Mono, slot: Slot, value: Value, fx: &mut Effects) {
        let Some(ballot) = self.core.leads() else {
            return;
        };
        contract!(
            self.core.probe,
            ProposalsAboveChosen,
            !self.core.learner.is_chosen(slot),
            "the leader proposed at ballot {ballot} in slot {slot}, which it knows to be chosen"
        );
        self.core.assert_leader_holds_promise(ballot);
        self.changes.assert_not_behind_stop(slot, &self.core);
        let proposer = &mut self.core.proposer;
        proposer.start(slot, value.clone(), now, &mut self.core.probe);
        let chosen_below = self.core.chosen_below();
        let accept = Message::Accept {
            ballot,
            slot,
            value: value.clone(),
            chosen_below,
        };
        self.followers
            .send_accept(slot, self.reads.round(), accept, &mut self.core, fx);
        let me = self.core.config.node;
        self.process_accept(now, me, ballot, slot, value, fx);
        let cast = self.core.acceptor.accepted(slot).map(|cast| cast.ballot);
        contract!(
            self.core.probe,
            LeaderAcceptsItsProposal,
            cast == Some(ballot),
            "the leader proposed in slot {slot} at ballot {ballot}, but its own acceptor has \
             accepted {} there",
            OrNothing(cast)
        );
        self.core.bug_self_ack_before_fsync(now, ballot, slot);
    }

    #[expect(
        clippy::too_many_arguments,
        reason = "the arguments are the fields of the message"
    )]
    pub(super) fn on_accept(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
        value: Value,
        chosen_below: Slot,
        fx: &mut Effects,
    ) {
        self.ballots.raise(ballot);
        if ballot >= self.core.promised() && self.freshness.on_accept(ballot, chosen_below) {
            self.follow(now, from, ballot, fx);
        }
        let mut fits = ballot < self.core.promised() || self.has_room_for(slot, &value);
        if !fits {
            // The leader's window starts at its commit index.
            self.on_leader_commit_index(now, from, ballot, chosen_below, fx);
            self.apply_chosen_up_to(now, value.0.len() + 1, fx);
            if ballot.era() < self.core.members.era() {
                return;
            }
            self.make_room_for(now, slot, &value);
            fits = self.has_room_for(slot, &value);
        }
        if fits {
            self.process_accept(now, from, ballot, slot, value, fx);
        }
        if ballot >= self.core.promised() {
            self.on_leader_commit_index(now, from, ballot, chosen_below, fx);
            self.reply_if_silent(now, ballot, fx);
        }
    }

    /// Passes an accept to the acceptor. Logs a new accept and acknowledges it once it is durable.
    pub(super) fn process_accept(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
        value: Value,
        fx: &mut Effects,
    ) {
        if self.core.learner.is_chosen(slot) {
            return_if!(self.core.bug_chosen_slot_acked(from, ballot, slot, fx));
            self.core.bug_accept_into_truncated_slot(slot);
            return self.core.send_chosen(from, slot, fx);
        }
        // The leader retransmits an accept that is ignored.
        let is_far = SLOT_DISTANCE.is_exceeded_by(slot.since(self.core.chosen_below()));
        if self.repair.is_running()
            || (from != self.core.config.node && (is_far || self.core.is_backlog_full()))
        {
            return;
        }
        let covered = self.core.outbox.is_promise_durable(ballot);
        let ack = Ack {
            to: from,
            ballot,
            slot,
        };
        let acceptor = &mut self.core.acceptor;
        match acceptor.on_accept(ballot, slot, &value, covered, &mut self.core.probe) {
            AcceptDecision::Refused if from == self.core.config.node => self.step_down(now, fx),
            AcceptDecision::Refused => {
                let promised = self.core.promised();
                fx.send(from, Message::Reject { ballot, promised });
            }
            AcceptDecision::Contradiction => {}
            AcceptDecision::PromiseFirst => {
                self.core
                    .persist_promise(ballot, AfterPromise::Accept { from, slot, value }, fx)
            }
            AcceptDecision::Again(lsn) => {
                let durable = self.core.outbox.is_record_durable(lsn);
                if self.flip(Bug::ResentAcceptAckedAtOnce, durable, true) {
                    self.core.acknowledge(now, &[ack], fx);
                    self.apply_chosen(now, fx);
                } else {
                    self.core.outbox.after_record_again(lsn, ack);
                }
            }
            AcceptDecision::New => {
                self.log.store(ack, value, &mut self.core, fx);
                self.commits.on_accept(ballot, slot);
                if from != self.core.config.node {
                    self.core.assert_backlog_bounded(1);
                }
            }
        }
    }

    pub(super) fn on_accepted(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        slots: &[Slot],
        fx: &mut Effects,
    ) {
        if self.core.leads() == Some(ballot) {
            let last = (ballot, slots.last().copied().unwrap_or_default());
            if self
                .freshness
                .on_accepted(from, last, self.core.chosen_below())
            {
                self.core.elector.on_peer_reply(from, now);
            }
            self.followers.on_accepted(from, slots);
        }
        self.core.bug_ack_fills_gaps(now, from, ballot, slots);
        for slot in slots {
            self.core.count_ack(now, from, ballot, *slot);
        }
        self.followers
            .send_withheld(from, self.reads.round(), &self.core, fx);
        self.apply_chosen(now, fx);
    }

    /// Sends a heartbeat to all peers, if this replica is the leader.
    pub(super) fn heartbeat(&mut self, now: Mono, fx: &mut Effects) {
        let Some(ballot) = self.core.leads() else {
            return;
        };
        self.core.assert_leader_holds_promise(ballot);
        self.commands.assert_no_request_lost(ballot, &self.core);
        self.request_space(now);
        let round = self.reads.start_round(now, &mut self.core);
        self.core.proposer.on_heartbeat(round);
        self.followers.on_heartbeat(now, round, &self.core);
        let chosen_below = self.core.chosen_below();
        let chosen_below = self.core.bug_commit_point_over_hole(chosen_below);
        fx.broadcast(Message::Heartbeat {
            ballot,
            round,
            chosen_below,
            reported_below: self.core.recovered_end().unwrap_or_default(),
        });
        self.count_heartbeat_ack(self.core.config.node, round, fx);
        if !self.changes.is_stopping(&self.core) {
            self.lease
                .renew(now, ballot, self.applied(), &mut self.core);
        }
    }

    pub(super) fn on_heartbeat(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        round: u64,
        (chosen_below, reported_below): (Slot, Slot),
        fx: &mut Effects,
    ) {
        self.ballots.raise(ballot);
        let promised = self.core.promised();
        let deposed = ballot < promised;
        let deposed = self.core.bug_heartbeat_compares_round_only(ballot, deposed);
        self.core.bug_deposed_resets_timer(now, ballot, deposed);
        if deposed {
            return fx.send(from, Message::Reject { ballot, promised });
        }
        if self.freshness.on_heartbeat(ballot, round, chosen_below) {
            self.follow(now, from, ballot, fx);
        }
        // A follower that cannot accept must not keep the leader in office. It stays silent if its
        // disk hangs, or if it is repairing while slots recovered in phase 1 are still uncommitted.
        let hangs = self.disk_hangs(now, HUNG_DISK_TIMEOUTS);
        let hangs = self.flip(Bug::HungWitnessCounts, hangs, false);
        if !hangs && (!self.repair.is_running() || chosen_below >= reported_below) {
            self.core.reply_to_leader(now, ballot, round, fx);
        }
        self.maintain_budget(now, fx);
        self.on_leader_commit_index(now, from, ballot, chosen_below, fx);
        let (repair, core) = (&mut self.repair, &mut self.core);
        if repair.advance(ballot, reported_below, &mut self.ballots, core, fx) {
            self.start_repair_snapshot(fx);
        }
    }

    /// Sends an unsolicited heartbeat reply after an accept, if this follower has been silent for
    /// long. Heartbeats can queue behind accepts on a saturated link, and acknowledgements can wait
    /// for a slow disk. Without this reply, the leader would conclude that it has lost its quorum.
    fn reply_if_silent(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        if self.core.elector.is_silent(now)
            && !self.repair.is_running()
            && !self.disk_hangs(now, HUNG_DISK_TIMEOUTS)
            && self.flip(Bug::SilentUntilSynced, true, false)
        {
            self.core.reply_to_leader(now, ballot, NO_ROUND, fx);
        }
    }

    pub(super) fn on_heartbeat_reply(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        round: u64,
        chosen_below: Slot,
        fx: &mut Effects,
    ) {
        let leads = self.core.leads();
        let is_current = leads == Some(ballot);
        let is_fresh = is_current && self.freshness.on_heartbeat_reply(from, ballot, round);
        if is_fresh {
            self.followers
                .on_heartbeat_reply(now, from, round, chosen_below, &self.core);
            self.followers
                .send_withheld(from, self.reads.round(), &self.core, fx);
            self.advance_handover(now);
        }
        if self.flip(Bug::AnswerOfAnyLeadership, is_current, leads.is_some()) {
            if is_fresh {
                self.core.elector.on_peer_reply(from, now);
            }
            let led = self.ballots.last_led();
            contract!(
                self.core.probe,
                HeartbeatReplyMatchesBallot,
                led == Some(ballot),
                "a heartbeat reply from {from} for ballot {ballot} was counted by the leader of \
                 {}",
                OrNothing(led)
            );
            self.core.proposer.on_heartbeat_reply(from, round);
            self.count_heartbeat_ack(from, round, fx);
        }
    }

    /// Handles the commit index `below` of the leader of `ballot`. Each earlier slot that this
    /// replica accepted at that ballot is chosen with the accepted value.
    pub(super) fn on_leader_commit_index(
        &mut self,
        now: Mono,
        leader: NodeId,
        ballot: Ballot,
        below: Slot,
        fx: &mut Effects,
    ) {
        self.core.on_peer_commit_index(below, leader);
        let from = self.core.chosen_below();
        if below <= from {
            self.core.bug_commit_index_regresses(below);
            return self.bug_commit_reapplies(now, below, fx);
        }
        self.core.bug_commit_assert_on_regressed_peer(below);
        self.commits
            .choose_accepts(ballot, below, &mut self.core, fx);
        self.apply_chosen(now, fx);
        self.request_catch_up(now, fx);
    }

    /// Learns from a peer that `value` is chosen in `slot`. Logs the value, unless the slot's
    /// latest record already holds it or the disk lacks the space. A snapshot then makes it durable.
    pub(super) fn learn(&mut self, now: Mono, slot: Slot, value: Value, fx: &mut Effects) {
        if !self.core.is_newly_chosen(slot, &value, fx) {
            return;
        }
        // A repair ends with a snapshot in any case, and cannot compact its log before.
        let is_postponed = self.postpones_values()
            || self.exceeds_disk(&value)
            || (self.budget.is_some() && self.repair.is_running() && !self.snapshots.is_writing());
        self.log
            .log_learned((slot, &value), is_postponed, &mut self.core, fx);
        if let Some(below) = self.log.unlogged_below() {
            self.snapshots.require_replacement(below);
        }
        // If a higher ballot chose another value, this leader must step down. Its followers treat
        // their accepts at its ballot as chosen once its commit index passes them.
        let proposal = self.core.proposer.proposal(slot);
        let overruled = proposal.is_some_and(|proposal| *proposal != value);
        self.core.learner.choose(slot, value, &mut self.core.probe);
        if !self.core.bug_learned_slot_keeps_its_place(slot) {
            self.core.proposer.on_chosen(slot, now);
        }
        if self.flip(Bug::OverruledLeaderGoesOn, overruled, false) {
            self.step_down(now, fx);
        }
        contract!(
            self.core.probe,
            OverruledLeaderStepsDown,
            !overruled || self.core.leads().is_none(),
            "slot {slot} was chosen with a value that this leader did not propose, but it is \
             still leading"
        );
    }

    /// Applies the chosen slots that are next in order, as far as one step allows. Then resumes the
    /// proposals, snapshots, repair and reads that waited for them.
    pub(super) fn apply_chosen(&mut self, now: Mono, fx: &mut Effects) {
        self.apply_chosen_up_to(now, self.core.config.step_bytes().get(), fx);
    }

    /// Like [`apply_chosen`](Self::apply_chosen), and stops after `max_bytes` of values. The slots
    /// that are left wait like those that were chosen out of order.
    pub(super) fn apply_chosen_up_to(&mut self, now: Mono, max_bytes: usize, fx: &mut Effects) {
        let (before, mut bytes) = (self.core.chosen_below(), 0);
        self.follow_applied_era(now, fx);
        while bytes < max_bytes
            && let Some((slot, value)) = self.core.learner.release(&mut self.core.probe)
        {
            bytes += value.0.len();
            self.core.bug_pad_skipped_slots(slot);
            self.apply(now, slot, &value, fx);
            let is_due = self.count_for_snapshot(&value);
            self.core.chosen_log.push(slot, value, &mut self.core.probe);
            self.digests
                .on_applied(now, is_due, &self.executor, &mut self.core, fx);
            let is_due = is_due && self.core.options.policy.takes_snapshots;
            self.follow_applied_era(now, fx);
            if is_due && !self.core.bug_leader_takes_no_snapshots() {
                self.take_snapshot(fx);
            }
            contract!(
                self.core.probe,
                DueSnapshotIsTaken,
                !is_due || self.snapshots.is_writing() || self.repair.is_running(),
                "a snapshot was due after slot {slot}, but none was started"
            );
        }
        let below = self.core.chosen_below();
        self.has_deferred_work |= bytes >= max_bytes;
        let ends = [self.applied(), self.core.chosen_log.end()];
        contract!(
            self.core.probe,
            AppliedIndexMatchesCommitIndex,
            ends == [below; 2],
            "the commit index {below}, the applied index {} and the end of the chosen log {} are \
             not all equal",
            ends[0],
            ends[1]
        );
        self.commits.on_commit(below);
        if below > before {
            let core = &mut self.core;
            core.acceptor.truncate_below(below, &mut core.probe);
            if !self.repair.is_running() {
                self.log.log_startup_commit(core, fx);
            }
            self.take_replacement_snapshot(fx);
            self.fill_window(now, fx);
            self.advance_handover(now);
        }
        self.activate_era(now, fx);
        self.start_repair_snapshot(fx);
        self.serve_reads(fx);
        self.replica_reads
            .serve(&mut self.executor, &mut self.core, fx);
    }

    /// Executes the commands of the value that is chosen in `slot`.
    pub(super) fn apply(&mut self, now: Mono, slot: Slot, value: &Value, fx: &mut Effects) {
        self.executor.begin_slot(slot, now, &mut self.core.probe);
        self.core.statistics.0.slots_applied += 1;
        self.core.statistics.0.bytes_applied += value.0.len() as u64;
        // After a halt, the later slots of the step are not executed, and its effects are discarded.
        if self.core.machine_error.is_some() {
            return;
        }
        let admitted = self
            .executor
            .admit(slot, value, self.core.options.max_version);
        let change = match self.unsupported.map_or(admitted, Err) {
            Ok(change) => change,
            Err(unsupported) => {
                (fx.halt, self.unsupported) = (Some(Halt::Foreign), Some(unsupported));
                return;
            }
        };
        let (pending, executor, core) = (&mut self.commands, &mut self.executor, &mut self.core);
        match change {
            Some(EngineCommand::Change(next)) => {
                apply_change(slot, next, executor, &core.probe);
                if let Some(error) = executor.machine().io_error() {
                    return core.halt_for_machine(error, fx);
                }
            }
            Some(EngineCommand::Reserve(next)) => executor.set_reservation(next),
            None => {}
        }
        pending.bug_noop_consumes_reply(slot, value, &mut core.probe, fx);
        if !pending.bug_hash_order_leaks(slot, value, executor, core, fx) {
            for (index, command) in (0..=u16::MAX).zip(commands(value)) {
                pending.execute(CommandPosition { slot, index }, command, executor, core, fx);
                if let Some(counter) = &core.statistics.1 {
                    counter.increment();
                }
                if let Some(error) = executor.machine().io_error() {
                    return core.halt_for_machine(error, fx);
                }
            }
        }
        executor.end_slot();
        core.probe.fact(|| Fact::Applied {
            slot,
            value: value.clone(),
            state: executor.digest(),
        });
    }

    /// Requests the missing chosen values or the next snapshot chunk, unless a request is in
    /// flight.
    pub(super) fn request_catch_up(&mut self, now: Mono, fx: &mut Effects) {
        let from = self.core.chosen_below();
        if from >= self.core.chosen_log.target() {
            return self.pages.clear();
        } else if self.core.learner.is_chosen(from) {
            return;
        }
        let is_retry = self.core.chosen_log.source().is_some();
        let peers = self.eras.catch_up_sources(&self.core).ascending();
        let stays = self.core.bug_leader_below_truncation_stays();
        let (log, probe) = (&mut self.core.chosen_log, &mut self.core.probe);
        if !stays && let Some(source) = log.start_request(now, peers.clone(), probe) {
            let request = self.downloads.next_request(from, peers.count());
            if !matches!(request, Message::CatchUp { .. })
                || self.pages.needs_request(now, source, from, is_retry)
            {
                fx.send(source, request);
            }
        }
        let target = self.core.chosen_log.target();
        contract!(
            self.core.probe,
            LaggingReplicaCatchesUp,
            self.core.chosen_log.source().is_some(),
            "the commit index is {from} and a peer reported {target}, but no catch-up request is \
             in flight"
        );
    }

    /// Replies with the chosen values from `slot` on, or offers a snapshot if `slot` is compacted.
    pub(super) fn on_catch_up(&mut self, from: NodeId, slot: Slot, fx: &mut Effects) {
        if slot < self.core.chosen_log.first() {
            if self.flip(Bug::GapBelowTruncationIgnored, true, false) {
                self.snapshots.send(from, None, &mut self.core, fx);
            }
            return;
        }
        self.snapshots.on_catch_up(from, slot);
        self.core.send_chosen_page(from, slot, fx);
    }

    /// Learns the values of a catch-up reply, which start at slot `first`, and requests more.
    pub(super) fn on_catch_up_reply(
        &mut self,
        now: Mono,
        from: NodeId,
        first: Slot,
        mut values: Vec<Value>,
        chosen_below: Slot,
        fx: &mut Effects,
    ) {
        self.core.on_peer_commit_index(chosen_below, from);
        let page_slots = values.len() as u64;
        let has_more = chosen_below.since(first) > page_slots;
        let round_trip = self
            .pages
            .on_page(now, (from, first), &values, has_more, &mut self.core);
        if round_trip.is_some() {
            if first > self.core.chosen_below() && !self.core.learner.is_chosen(Slot(first.0 - 1)) {
                return self.pages.keep_early(now, first, values, fx);
            }
            self.pages.extend(first, &mut values);
        }
        let is_logging = !self.postpones_values();
        if is_logging && self.core.is_backlog_full() {
            return;
        }
        let below = self.core.chosen_below();
        let count = values.len();
        let mut slot = self.core.bug_late_catch_up_reply_shifted(first, count);
        for value in values {
            self.learn(now, slot, value, fx);
            slot = slot.next();
        }
        if is_logging {
            self.core.assert_backlog_bounded(count);
        }
        // An empty reply answers a prepare, so it says nothing about the request in flight.
        let was_requested =
            slot > first && (round_trip.is_some() || self.core.chosen_log.awaits(from, first));
        match round_trip {
            Some(took) => self.core.chosen_log.on_round_trip(took),
            // A request that timed out has gone on to another peer.
            None if was_requested || (slot > below && self.core.chosen_log.is_retrying()) => {
                self.core.chosen_log.measure_round_trip(now)
            }
            None if slot > first && slot <= below => self.core.chosen_log.on_duplicate_reply(),
            None => {}
        }
        self.apply_chosen(now, fx);
        if round_trip.is_some() {
            let slots = (slot.max(self.core.chosen_below()), chosen_below);
            self.pages.fill(now, slots, page_slots, fx);
        }
        // A duplicate reply must not trigger a request, because the next request is already in
        // flight.
        let is_new = was_requested || self.core.chosen_below() > below;
        if self.flip(Bug::QuestionsPileUp, is_new, true) {
            self.core.chosen_log.on_reply(from, chosen_below > slot);
        }
        self.request_catch_up(now, fx);
        if self.core.chosen_below() > below {
            self.core.on_caught_up(now, fx);
        }
    }

    /// Halts if the disk, or this leader's commit index, has not moved for `stuck_timeout`. Both
    /// are sampled once per maximum election timeout. A supervisor then restarts the replica or
    /// raises an alarm.
    pub(super) fn halt_if_stuck(&mut self, now: Mono, fx: &mut Effects) {
        let Some(timeout) = self.core.options.stuck_timeout else {
            return;
        };
        self.core
            .schedule_upkeep(now + self.core.config.election_max);
        let cause = match self.commits.sample_stall(now, &self.core) {
            _ if self.disk_stall(now) >= timeout => HaltCause::DiskStuck,
            Some((slot, since)) if now - since >= timeout => HaltCause::CommitStuck(slot),
            _ => return,
        };
        if fx.halt.is_none() {
            self.core.halt(Halt::Unreadable, cause, fx);
        }
    }
}
