//! Invariants that relate the roles to each other. They hold between any two steps, for any
//! input, so an inconsistency is detected before it affects a client.

use super::Replica;
use super::pending_requests::PendingRead;
use crate::codec::command::commands;
use crate::contract;
use crate::contract::OrNothing;
use crate::ids::{Ballot, Slot};
use crate::probe::Probe;
use crate::roles::elector::ElectionState;
use crate::roles::proposer::{MAX_WINDOW_SPAN, Phase, Phase1State, Phase2State};
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Span};

/// The most that a deadline may lie ahead, as a multiple of the longest configured timeout.
/// Election and retransmission timeouts back off up to this factor.
pub(crate) const MAX_DEADLINE_FACTOR: u64 = 8;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Asserts the invariants, if the probe enables assertions. The caller should do this after
    /// every step that does not halt.
    pub fn assert_invariants(&self) {
        if !self.probe.contracts() {
            return;
        }
        contract!(
            self.probe,
            ScratchBuffersAreEmpty,
            self.acks.is_empty() && self.newly_chosen.is_empty(),
            "{} acknowledgements and {} chosen values were left unprocessed after a step",
            self.acks.len(),
            self.newly_chosen.len()
        );
        self.assert_roles_agree();
        self.assert_era_invariants();
        self.assert_queues_bounded();
        self.assert_transfer_invariants();
        self.assert_digest_invariants();
        self.assert_committed_slots_handled();
        self.assert_no_read_ready();
        self.assert_replica_read_invariants();
        self.assert_lease_invariants();
    }

    /// Asserts that no timer is set too far ahead. Such a fault could otherwise go unnoticed,
    /// because other replicas take over the work of a replica that never wakes up.
    pub fn assert_deadlines_bounded(&self, now: Mono) {
        if !self.probe.contracts() {
            return;
        }
        let last = now
            + Span(
                self.config
                    .longest_timeout()
                    .0
                    .saturating_mul(MAX_DEADLINE_FACTOR),
            );
        let deadlines = [
            Some(self.elector.deadline()),
            self.elector.leads().map(|_| self.heartbeat_at),
            self.proposer.deadline(),
            self.chosen_log.deadline(),
        ];
        contract!(
            self.probe,
            DeadlinesAreBounded,
            deadlines.iter().flatten().all(|deadline| *deadline <= last),
            "a timer is too far ahead of {now:?}: the election, heartbeat, proposer and catch-up \
             deadlines are {deadlines:?}"
        );
    }

    /// Asserts that the election state, the proposer's phase and the promise agree on the ballot.
    fn assert_roles_agree(&self) {
        let stand = self.elector.state();
        let is_consistent = match (stand, self.proposer.phase()) {
            (ElectionState::Leading(ballot), Phase::Leading(lead)) => lead.ballot == ballot,
            (ElectionState::Campaigning(ballot), Phase::Recovering(recovery)) => {
                recovery.ballot == ballot
            }
            // Phase 1 starts only once the candidate's own promise is durable and its grant has ended.
            (ElectionState::Campaigning(ballot), Phase::Idle) => {
                !self.outbox.is_promise_durable(ballot) || self.is_campaign_delayed()
            }
            (ElectionState::Following | ElectionState::Canvassing { .. }, Phase::Idle) => true,
            _ => false,
        };
        contract!(
            self.probe,
            ProposerMatchesElectionState,
            is_consistent,
            "the replica {stand}, but its proposer is in a different phase or ballot"
        );
        contract!(
            self.probe,
            RepairingReplicaDoesNotLead,
            self.repair.is_none() || !self.is_leader_or_candidate(),
            "the replica {stand} although its corrupt log is not repaired yet"
        );
        let (promised, durable) = (self.acceptor.promised(), self.outbox.promise());
        contract!(
            self.probe,
            PromiseIsKept,
            promised >= durable,
            "the acceptor's promise {promised} is below the durable promise {durable}"
        );
        // A repairing replica may promise a higher ballot to depose the leader that it follows.
        let followed = self.elector.followed().filter(|_| self.repair.is_none());
        contract!(
            self.probe,
            FollowedBallotIsNotBelowPromise,
            followed.is_none_or(|followed| followed >= promised),
            "the replica still follows ballot {} after it promised the higher ballot {promised}",
            OrNothing(followed)
        );
        let queued = self.proposer.queued();
        contract!(
            self.probe,
            OnlyLeaderQueuesCommands,
            queued == 0 || self.elector.leads().is_some(),
            "{queued} commands are queued on a replica that is not the leader"
        );
        match self.proposer.phase() {
            Phase::Idle => {}
            Phase::Recovering(Phase1State { from, .. }) => {
                let below = self.learner.chosen_below();
                contract!(
                    self.probe,
                    PrepareCoversUncommittedSlots,
                    *from <= below,
                    "phase 1 starts at slot {from}, which skips uncommitted slots from the commit \
                     index {below}"
                );
            }
            Phase::Leading(lead) => self.assert_leader_invariants(lead),
        }
    }

    /// Asserts that the command and read queues are bounded, even while no quorum responds.
    fn assert_queues_bounded(&self) {
        let (queued, reads) = (self.proposer.queued(), self.reads.queue.len());
        let most = self.config.queue;
        contract!(
            self.probe,
            CommandQueueIsBounded,
            queued <= most,
            "the command queue has {queued} entries, above the limit of {most}"
        );
        contract!(
            self.probe,
            WaitingReadsAreBounded,
            reads <= most,
            "the read queue has {reads} entries, above the limit of {most}"
        );
    }

    /// Asserts that the disk backlog had room for a peer's message with `brought` values. This
    /// bounds the number of unsynced records and hence their bytes, since no value exceeds a batch.
    pub(super) fn assert_backlog_bounded(&self, brought: usize) {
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

    /// Asserts that the leader's promise is durable and that its window is bounded and holds no
    /// committed slot.
    fn assert_leader_invariants(&self, lead: &Phase2State) {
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
        let (first, below) = (lead.proposals().next(), self.learner.chosen_below());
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

    /// Asserts that every request admitted at `ballot` is queued or in flight. Retries of a request
    /// that was lost would be ignored for as long as this replica leads.
    pub(super) fn assert_no_request_lost(&self, ballot: Ballot) {
        let below = self.learner.chosen_below();
        // A value that is chosen out of order is neither queued nor in flight, so the count would
        // be off.
        if !self.probe.contracts() || self.learner.chosen_end() > below {
            return;
        }
        let Phase::Leading(lead) = self.proposer.phase() else {
            return;
        };
        let batches = lead.proposals().map(|(_, value)| commands(value).count());
        let (waiting, known) = (
            self.pending_commands.count_admitted_at(ballot),
            self.proposer.queued() + batches.sum::<usize>(),
        );
        contract!(
            self.probe,
            NoRequestIsForgotten,
            waiting <= known,
            "{waiting} requests await a reply, but only {known} commands are queued or in flight"
        );
        let leaderships = self.pending_commands.ballot_count();
        contract!(
            self.probe,
            OldPendingRequestsAreDropped,
            leaderships <= 2,
            "pending requests from {leaderships} ballots are kept, but the limit is 2"
        );
    }

    /// Asserts that committed slots are applied and their accepts dropped, and that a snapshot
    /// covers every compacted slot.
    fn assert_committed_slots_handled(&self) {
        let below = self.learner.chosen_below();
        contract!(
            self.probe,
            ChosenPrefixIsApplied,
            self.learner.unreleased(below).is_none(),
            "slot {below} is chosen and next in order, but was not applied"
        );
        let first = self.acceptor.first_accepted_slot();
        contract!(
            self.probe,
            CommittedAcceptsAreDropped,
            first.is_none_or(|slot| slot >= below),
            "the acceptor still holds an accept below the commit index {below}"
        );
        let (first, snapshot) = (self.chosen_log.first(), self.snapshots.durable.back());
        contract!(
            self.probe,
            CompactedSlotsAreInSnapshot,
            first == Slot(0) || snapshot.is_some_and(|newest| newest.name.below >= first),
            "the slots below {first} were compacted, but no durable snapshot covers them"
        );
    }

    /// Asserts that a pending read waits only at a leader, and only for a quorum or its read index.
    fn assert_no_read_ready(&self) {
        let Some(first) = self.reads.queue.front() else {
            return;
        };
        contract!(
            self.probe,
            OnlyLeaderQueuesReads,
            self.elector.leads().is_some(),
            "a read is queued on a replica that is not the leader"
        );
        let PendingRead {
            read_index: below,
            round,
            ..
        } = first;
        let (applied, confirmed) = (self.executor.applied_below(), self.reads.confirmed);
        contract!(
            self.probe,
            ReadyReadsAreAnswered,
            *below > applied || *round > confirmed,
            "a read with read index {below} and round {round} is unanswered, although the applied \
             index is {applied} and round {confirmed} is confirmed"
        );
    }
}
