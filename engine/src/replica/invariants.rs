//! Invariants that relate the roles to each other. They hold between any two steps, for any
//! input, so an inconsistency is detected before it affects a client.

use super::Replica;
use super::prelude::*;
use crate::roles::proposer::Phase1State;

/// The most that a deadline may lie ahead, as a multiple of the longest configured timeout.
/// Election and retransmission timeouts back off up to this factor.
/// Fixed: it is the bound that an invariant checks.
pub(crate) const MAX_DEADLINE_FACTOR: u64 = 8;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Asserts the invariants, if the probe enables assertions. The caller should do this after
    /// every step that does not halt.
    pub fn assert_invariants(&self) {
        if !self.core.probe.contracts() {
            return;
        }
        self.commits.assert_buffers_empty(&self.core.probe);
        self.assert_roles_agree();
        self.assert_era_invariants();
        self.assert_queues_bounded();
        self.handover.assert_invariants(&self.core);
        self.digests.assert_invariants(&self.core);
        self.assert_committed_slots_handled();
        let (applied, core) = (self.applied(), &self.core);
        self.reads.assert_no_read_ready(applied, core);
        self.replica_reads.assert_invariants(applied, core);
        let is_stopping = self.changes.is_stopping(core);
        self.lease.assert_invariants(is_stopping, applied, core);
    }

    /// Asserts that no timer is set too far ahead. Such a fault could otherwise go unnoticed,
    /// because other replicas take over the work of a replica that never wakes up.
    pub fn assert_deadlines_bounded(&self, now: Mono) {
        if !self.core.probe.contracts() {
            return;
        }
        let longest = self.core.config.longest_timeout();
        let last = now + longest.times(MAX_DEADLINE_FACTOR);
        let deadlines = [
            Some(self.core.elector.deadline()),
            self.core.leads().map(|_| self.reads.heartbeat_at()),
            self.core.proposer.deadline(),
            self.core.chosen_log.deadline(),
        ];
        contract!(
            self.core.probe,
            DeadlinesAreBounded,
            deadlines.iter().flatten().all(|deadline| *deadline <= last),
            "a timer is too far ahead of {now:?}: the election, heartbeat, proposer and catch-up \
             deadlines are {deadlines:?}"
        );
    }

    /// Asserts that the election state, the proposer's phase and the promise agree on the ballot.
    fn assert_roles_agree(&self) {
        let stand = self.core.elector.state();
        let is_consistent = match (stand, self.core.proposer.phase()) {
            (ElectionState::Leading(ballot), Phase::Leading(lead)) => lead.ballot == ballot,
            (ElectionState::Campaigning(ballot), Phase::Recovering(recovery)) => {
                recovery.ballot == ballot
            }
            // Phase 1 starts only once the candidate's own promise is durable and its grant has ended.
            (ElectionState::Campaigning(ballot), Phase::Idle) => {
                !self.core.outbox.is_promise_durable(ballot)
                    || self.grantor.is_campaign_delayed(&self.core)
            }
            (ElectionState::Following | ElectionState::Canvassing { .. }, Phase::Idle) => true,
            _ => false,
        };
        contract!(
            self.core.probe,
            ProposerMatchesElectionState,
            is_consistent,
            "the replica {stand}, but its proposer is in a different phase or ballot"
        );
        contract!(
            self.core.probe,
            RepairingReplicaDoesNotLead,
            !self.repair.is_running() || !self.core.is_leader_or_candidate(),
            "the replica {stand} although its corrupt log is not repaired yet"
        );
        let (promised, durable) = (self.core.promised(), self.core.outbox.promise());
        contract!(
            self.core.probe,
            PromiseIsKept,
            promised >= durable,
            "the acceptor's promise {promised} is below the durable promise {durable}"
        );
        // A repairing replica may promise a higher ballot to depose the leader that it follows.
        let followed = self.core.elector.followed();
        let followed = followed.filter(|_| !self.repair.is_running());
        contract!(
            self.core.probe,
            FollowedBallotIsNotBelowPromise,
            followed.is_none_or(|followed| followed >= promised),
            "the replica still follows ballot {} after it promised the higher ballot {promised}",
            OrNothing(followed)
        );
        let queued = self.core.proposer.queued();
        contract!(
            self.core.probe,
            OnlyLeaderQueuesCommands,
            queued == 0 || self.core.leads().is_some(),
            "{queued} commands are queued on a replica that is not the leader"
        );
        match self.core.proposer.phase() {
            Phase::Idle => {}
            Phase::Recovering(Phase1State { from, .. }) => {
                let below = self.core.chosen_below();
                contract!(
                    self.core.probe,
                    PrepareCoversUncommittedSlots,
                    *from <= below,
                    "phase 1 starts at slot {from}, which skips uncommitted slots from the commit \
                     index {below}"
                );
            }
            Phase::Leading(lead) => self.core.assert_leader_invariants(lead),
        }
    }

    /// Asserts that the replica is in the era of its state, and leads only as a voter of that era.
    fn assert_era_invariants(&self) {
        let era = self.core.members.era();
        contract!(
            self.core.probe,
            MembershipFollowsState,
            era == self.executor.era(),
            "the replica is in era {era}, but its applied state is in era {}",
            self.executor.era()
        );
        let state = self.core.elector.state();
        contract!(
            self.core.probe,
            OnlyVotersLead,
            !self.core.is_leader_or_candidate()
                || (self.core.members.is_voter() && self.core.promised().era() == era),
            "the replica {state}, but it is not a voter of that ballot's era"
        );
    }

    /// Asserts that the command and read queues are bounded, even while no quorum responds.
    fn assert_queues_bounded(&self) {
        let (queued, reads) = (self.core.proposer.queued(), self.reads.len());
        let most = self.core.config.queue;
        contract!(
            self.core.probe,
            CommandQueueIsBounded,
            queued <= most,
            "the command queue has {queued} entries, above the limit of {most}"
        );
        contract!(
            self.core.probe,
            WaitingReadsAreBounded,
            reads <= most,
            "the read queue has {reads} entries, above the limit of {most}"
        );
    }

    /// Asserts that committed slots are applied and their accepts dropped, and that a snapshot
    /// covers every compacted slot.
    fn assert_committed_slots_handled(&self) {
        let below = self.core.chosen_below();
        contract!(
            self.core.probe,
            ChosenPrefixIsApplied,
            self.core.learner.unreleased(below).is_none() || self.has_deferred_work,
            "slot {below} is chosen and next in order, but was not applied"
        );
        let first = self.core.acceptor.first_accepted_slot();
        contract!(
            self.core.probe,
            CommittedAcceptsAreDropped,
            first.is_none_or(|slot| slot >= below),
            "the acceptor still holds an accept below the commit index {below}"
        );
        let (first, snapshot) = (self.core.chosen_log.first(), self.snapshots.newest());
        contract!(
            self.core.probe,
            CompactedSlotsAreInSnapshot,
            first == Slot(0) || snapshot >= Some(first),
            "the slots below {first} were compacted, but no durable snapshot covers them"
        );
    }
}
