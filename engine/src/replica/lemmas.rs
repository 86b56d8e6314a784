//! The lemmas that join the roles: what one of them knows, the others go by. They hold between any two
//! steps, whatever came, so a role that goes its own way is seen at once, and not when somebody is hurt.

use super::Replica;
use super::desk::Read;
use crate::codec::command::commands;
use crate::contract;
use crate::contract::OrNothing;
use crate::ids::{Ballot, Slot};
use crate::probe::Probe;
use crate::roles::elector::Stand;
use crate::roles::proposer::{Lead, Phase, REACH_MAX, Recovery};
use crate::state_machine::StateMachine;
use crate::time::{Mono, Span};

/// No alarm is further ahead than so many of the longest patience that is configured: who campaigns in
/// vain, and who has no answer, waits that much longer each time.
pub(crate) const PATIENCE_MAX: u64 = 8;

impl<M: StateMachine, P: Probe> Replica<M, P> {
    /// Holds them. Whoever steps a replica asks for this behind each step, unless it halts.
    pub fn holds_together(&self) {
        if !self.probe.contracts() {
            return;
        }
        contract!(
            self.probe,
            ScratchBuffersAreEmpty,
            self.acks.is_empty() && self.known.is_empty(),
            "{} acknowledgements and {} chosen values were left unprocessed after a step",
            self.acks.len(),
            self.known.len()
        );
        self.strives_as_one();
        self.waits_in_bounds();
        self.forgets_what_is_settled();
        self.owes_no_read();
    }

    /// Holds the lemma that everybody wakes up in time. Others may do the work of who sleeps for ever, so
    /// that nobody would notice.
    pub fn wakes_in_time(&self, now: Mono) {
        if !self.probe.contracts() {
            return;
        }
        let last = now + Span(self.config.patience().0.saturating_mul(PATIENCE_MAX));
        let alarms = [
            Some(self.elector.deadline()),
            self.elector.leads().map(|_| self.heartbeat_at),
            self.proposer.deadline(),
            self.librarian.deadline(),
        ];
        contract!(
            self.probe,
            DeadlinesAreBounded,
            alarms.iter().flatten().all(|alarm| *alarm <= last),
            "a timer is too far ahead of {now:?}: the election, heartbeat, proposer and catch-up \
             deadlines are {alarms:?}"
        );
    }

    /// The elector's stand, the proposer's phase and the acceptor's promise are of one ballot.
    fn strives_as_one(&self) {
        let stand = self.elector.stand();
        let is_at_it = match (stand, self.proposer.phase()) {
            (Stand::Leading(ballot), Phase::Leading(lead)) => lead.ballot == ballot,
            (Stand::Campaigning(ballot), Phase::Recovering(recovery)) => recovery.ballot == ballot,
            // Its own promise comes first.
            (Stand::Campaigning(ballot), Phase::Idle) => !self.outbox.has_promise(ballot),
            (Stand::Following | Stand::Canvassing { .. }, Phase::Idle) => true,
            _ => false,
        };
        contract!(
            self.probe,
            ProposerMatchesElectionState,
            is_at_it,
            "the replica {stand}, but its proposer is in a different phase or ballot"
        );
        contract!(
            self.probe,
            RepairingReplicaDoesNotLead,
            self.lost.is_none() || !self.strives(),
            "the replica {stand} although its corrupt log is not repaired yet"
        );
        let (promised, durable) = (self.acceptor.promised(), self.outbox.promise());
        contract!(
            self.probe,
            PromiseIsKept,
            promised >= durable,
            "the acceptor's promise {promised} is below the durable promise {durable}"
        );
        // Whoever repairs itself may depose the leader that it follows.
        let followed = self.elector.followed().filter(|_| self.lost.is_none());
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
            Phase::Recovering(Recovery { from, .. }) => {
                let below = self.learner.chosen_below();
                contract!(
                    self.probe,
                    PrepareCoversUncommittedSlots,
                    *from <= below,
                    "phase 1 starts at slot {from}, which skips uncommitted slots from the commit \
                     index {below}"
                );
            }
            Phase::Leading(lead) => self.leads_in_order(lead),
        }
    }

    /// Clients who find no room are told so: nothing grows behind a quorum that does not answer.
    fn waits_in_bounds(&self) {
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

    /// Holds the lemma that a peer's message, which brought so many values, found room for them: what waits for a
    /// slow disk is bounded in number, and so in bytes, since no value is longer than a batch.
    pub(super) fn had_room_for(&self, brought: usize) {
        if !self.probe.contracts() {
            return;
        }
        let (owed, most) = (self.outbox.owed(), self.backlog_max());
        contract!(
            self.probe,
            DiskBacklogIsBounded,
            owed <= most.saturating_add(brought) as u64,
            "{owed} records of up to {} bytes are not durable yet, above the limit of {most} plus \
             {brought} from the last message",
            self.config.batch_bytes
        );
    }

    /// A leader's values are on their way in a window of open slots, under a promise that is durable.
    fn leads_in_order(&self, lead: &Lead) {
        self.leads_at_its_promise(lead.ballot);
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
        let (places, tallied) = (lead.places(), self.learner.tallied());
        contract!(
            self.probe,
            WindowIsBounded,
            places as u64 <= self.config.window,
            "{places} proposals are in flight, above the window size of {}",
            self.config.window
        );
        let reach = lead.reach();
        contract!(
            self.probe,
            WindowSpanIsBounded,
            reach <= REACH_MAX,
            "the proposals in flight span {reach} slots, above the limit of {REACH_MAX}"
        );
        let (first, below) = (lead.on_their_way().next(), self.learner.chosen_below());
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

    /// Holds the lemma that whoever asked this leader, and waits, waits for something: its request is
    /// queued, or on its way. Who is forgotten asks in vain for as long as this node leads.
    pub(super) fn forgets_nobody(&self, ballot: Ballot) {
        let below = self.learner.chosen_below();
        // What is chosen and cannot be released yet is on no way any more.
        if !self.probe.contracts() || self.learner.chosen_end() > below {
            return;
        }
        let Phase::Leading(lead) = self.proposer.phase() else {
            return;
        };
        let batches = lead
            .on_their_way()
            .map(|(_, value)| commands(value).count());
        let (waiting, known) = (
            self.desk.taken_at(ballot),
            self.proposer.queued() + batches.sum::<usize>(),
        );
        contract!(
            self.probe,
            NoRequestIsForgotten,
            waiting <= known,
            "{waiting} requests await a reply, but only {known} commands are queued or in flight"
        );
        let leaderships = self.desk.leaderships();
        contract!(
            self.probe,
            OldPendingRequestsAreDropped,
            leaderships <= 2,
            "pending requests from {leaderships} ballots are kept, but the limit is 2"
        );
    }

    /// What is chosen goes on at once: it is applied, and nobody keeps a vote for it.
    fn forgets_what_is_settled(&self) {
        let below = self.learner.chosen_below();
        contract!(
            self.probe,
            ChosenPrefixIsApplied,
            self.learner.ahead(below).is_none(),
            "slot {below} is chosen and next in order, but was not applied"
        );
        let first = self.acceptor.first_vote();
        contract!(
            self.probe,
            CommittedAcceptsAreDropped,
            first.is_none_or(|slot| slot >= below),
            "the acceptor still holds an accept below the commit index {below}"
        );
        let (first, snapshot) = (self.librarian.first(), self.snapshots.durable.back());
        contract!(
            self.probe,
            CompactedSlotsAreInSnapshot,
            first == Slot(0) || snapshot.is_some_and(|newest| newest.name.below >= first),
            "the slots below {first} were compacted, but no durable snapshot covers them"
        );
    }

    /// A read waits for a leader's quorum, or for a slot: for nothing else.
    fn owes_no_read(&self) {
        let Some(first) = self.reads.queue.front() else {
            return;
        };
        contract!(
            self.probe,
            OnlyLeaderQueuesReads,
            self.elector.leads().is_some(),
            "a read is queued on a replica that is not the leader"
        );
        let Read { below, round, .. } = first;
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
