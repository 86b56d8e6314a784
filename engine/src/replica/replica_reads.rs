//! Reads that this replica serves from its own state, whether or not it leads.
//!
//! A read that must be fresh waits for a *read index* (Raft thesis 6.4): a commit index that the
//! leader has confirmed after the read arrived. One request to the leader serves all reads that
//! arrived before it was sent. A read then waits until its index is applied here.

use std::collections::VecDeque;

use synod_port::files::Bytes;

use super::Replica;
use super::pending_requests::Reader;
use super::serve::{MAX_READ_BYTES_PER_STEP, reply_busy};
use crate::bugs::Bug;
use crate::contract;
use crate::control::{Control, ReadIndexId};
use crate::effects::{Destination, Effects};
use crate::ids::{Ballot, ClientAddr, NodeId, Slot};
use crate::membership::Standing;
use crate::message::{Outcome, Reply, RequestId};
use crate::probe::Probe;
use crate::read::{Freshness, ReadRequest};
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Now, Span, earlier};

/// A read that waits for a read index, or for slots to be applied.
#[derive(Clone, Hash, Debug)]
struct WaitingRead {
    from: ClientAddr,
    id: RequestId,
    operation: Bytes,
    arrived: Mono,
    /// The read must see every slot below this one.
    min_applied: Slot,
    /// While the read lacks its index: the number of the first request sent after it arrived.
    first_request: Option<u64>,
}

/// The waiting reads of a replica, and its requests for a read index.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct ReplicaReads {
    /// In arrival order, which is also the order of their timeouts.
    queue: VecDeque<WaitingRead>,
    /// A lower bound on `min_applied` of the reads that need no index any more, if there are any.
    next_ready: Option<Slot>,
    /// The number of the latest request in this boot, from 1.
    pub(super) last_request: u64,
    /// When to send the next request. Set exactly while a read lacks its index.
    pub(super) request_at: Option<Mono>,
    /// The newest read index: every write that was acknowledged before the time is below the slot.
    pub(super) newest_index: Option<(Mono, Slot)>,
}

impl ReplicaReads {
    /// When the next request is due or the oldest read times out.
    #[inline]
    pub(super) fn deadline(&self, timeout: Span) -> Option<Mono> {
        let oldest = self.queue.front()?;
        earlier(self.request_at, Some(oldest.arrived + timeout))
    }

    /// The number of waiting reads.
    pub(super) fn len(&self) -> usize {
        self.queue.len()
    }

    fn lacks_index(&self) -> bool {
        let mut newest_first = self.queue.iter().rev();
        newest_first.any(|read| read.first_request.is_some())
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Handles a client's request to read this replica's own state.
    pub fn on_read(&mut self, now: Now, from: ClientAddr, read: ReadRequest, fx: &mut Effects) {
        self.bug_lease_on_wall_clock(now);
        let (now, id) = (now.mono, RequestId::Nonce(read.nonce));
        if read.operation.len() > self.config.batch_bytes as usize {
            let outcome = Outcome::TooLarge;
            return fx.replies.push((from, Reply { to: id, outcome }));
        }
        if self.digests.is_disputed() {
            return reply_busy(from, id, fx);
        }
        let is_member = matches!(self.standing(), Standing::Voter | Standing::Learner);
        let index = match read.freshness {
            Freshness::Any => Some(Slot(0)),
            _ if !is_member => return self.reply_not_leader(from, id, fx),
            Freshness::Within(bound) => self.index_within(now, bound),
            Freshness::Linearizable => None,
        };
        if index.is_none() && self.elector.leader().is_none() {
            return self.reply_not_leader(from, id, fx);
        }
        let first_request = self.replica_reads.last_request + 1;
        let first_request = self.bug_follower_read_joins_sent_request(first_request);
        let read = WaitingRead {
            from,
            id,
            operation: read.operation,
            arrived: now,
            min_applied: read.min_applied.max(index.unwrap_or_default()),
            first_request: index.is_none().then_some(first_request),
        };
        if self.is_ready(&read) {
            self.answer_replica_read(&read, fx);
        } else if self.replica_reads.queue.len() >= self.config.queue {
            reply_busy(from, id, fx);
        } else {
            self.queue_replica_read(now, read, fx);
        }
    }

    /// Returns the newest read index, if at most `bound` of true time has passed since it was valid.
    fn index_within(&self, now: Mono, bound: Span) -> Option<Slot> {
        let (valid_at, index) = self.replica_reads.newest_index?;
        let max_age = self.options.max_drift?.least_local_time(bound);
        (now - valid_at < max_age).then_some(index)
    }

    fn queue_replica_read(&mut self, now: Mono, read: WaitingRead, fx: &mut Effects) {
        let reads = &mut self.replica_reads;
        let (needs_index, min_applied) = (read.first_request.is_some(), read.min_applied);
        reads.queue.push_back(read);
        if !needs_index {
            reads.next_ready = Some(reads.next_ready.unwrap_or(Slot::MAX).min(min_applied));
        } else if reads.request_at.is_none() || self.elector.leads().is_some() {
            // A leader's heartbeat rounds already batch its reads.
            self.request_read_index(now, fx);
        }
    }

    /// Asks the leader for an index for all waiting reads. A retransmission is a new request, so that
    /// it also serves the reads that have arrived since.
    fn request_read_index(&mut self, now: Mono, fx: &mut Effects) {
        self.replica_reads.last_request += 1;
        self.replica_reads.request_at = Some(now + self.config.retransmit);
        let request = ReadIndexId {
            incarnation: self.incarnation,
            number: self.replica_reads.last_request,
        };
        match self.elector.leader() {
            Some(node) if node == self.config.node => {
                self.confirm_read(now, Reader::Replica { node, request }, fx);
            }
            Some(leader) => {
                self.send_control(Destination::One(leader), Control::ReadIndex(request));
            }
            None => {}
        }
    }

    /// Handles a member's request for a read index. A replica that does not lead ignores it, and the
    /// member asks again once it follows another leader.
    pub(super) fn on_read_index_request(
        &mut self,
        now: Mono,
        node: NodeId,
        request: ReadIndexId,
        fx: &mut Effects,
    ) {
        if self.elector.leads().is_some() && self.members.peer_set().contains(node) {
            self.confirm_read(now, Reader::Replica { node, request }, fx);
        }
    }

    /// Gives this leader's commit index to `node` as the answer to a confirmed request.
    pub(super) fn send_read_index(&mut self, node: NodeId, request: ReadIndexId, fx: &mut Effects) {
        let (Some(ballot), Some(recovered_end)) = (self.elector.leads(), self.recovered_end())
        else {
            return;
        };
        let below = self.executor.applied_below();
        contract!(
            self.probe,
            ReadIndexFollowsRecovery,
            below >= recovered_end,
            "the leader hands out read index {below} before it has applied the slots below \
             {recovered_end}, which it recovered in phase 1"
        );
        if node == self.config.node {
            return self.apply_read_index(request.number, below, fx);
        }
        let reply = Control::ReadIndexReply {
            request,
            ballot,
            below,
        };
        self.send_control(Destination::One(node), reply);
    }

    /// Handles the answer of the leader of `ballot` to a request for a read index.
    pub(super) fn on_read_index_reply(
        &mut self,
        now: Mono,
        from: NodeId,
        request: ReadIndexId,
        (ballot, below): (Ballot, Slot),
        fx: &mut Effects,
    ) {
        let is_own_boot = request.incarnation == self.incarnation;
        let is_own_boot = self.flip(Bug::ReadIndexOfEarlierBoot, is_own_boot, true);
        if !is_own_boot || request.number > self.replica_reads.last_request || ballot.node != from {
            return;
        }
        // The index is a commit index, so the reads need not wait for the next heartbeat.
        if self.follows(ballot) {
            self.on_leader_commit_index(now, from, ballot, below, fx);
        }
        self.apply_read_index(request.number, below, fx);
        self.bug_staleness_from_reply_receipt(now, below);
        self.run_replica_read_timers(now, fx);
    }

    /// Gives `index` to the reads that arrived before request `number` was sent.
    fn apply_read_index(&mut self, number: u64, index: Slot, fx: &mut Effects) {
        let required = self.bug_follower_read_ignores_apply_lag(index);
        let reads = &mut self.replica_reads;
        for read in &mut reads.queue {
            if read
                .first_request
                .take_if(|first| *first <= number)
                .is_some()
            {
                read.min_applied = read.min_applied.max(required);
                reads.newest_index = reads.newest_index.max(Some((read.arrived, index)));
                reads.next_ready = Some(Slot(0));
            }
        }
        if !reads.lacks_index() {
            reads.request_at = None;
        } else if number == reads.last_request {
            reads.request_at = Some(Mono(0));
        }
        self.serve_replica_reads(fx);
    }

    /// Answers the reads that have their index and whose slots are applied.
    #[inline]
    pub(super) fn serve_replica_reads(&mut self, fx: &mut Effects) {
        let next_ready = self.replica_reads.next_ready;
        if next_ready.is_some_and(|slot| slot <= self.executor.applied_below()) {
            self.answer_ready_reads(fx);
        }
    }

    fn answer_ready_reads(&mut self, fx: &mut Effects) {
        let mut queue = std::mem::take(&mut self.replica_reads.queue);
        let mut bytes = 0;
        queue.retain(|read| {
            if !self.is_ready(read) {
                return true;
            }
            if bytes < MAX_READ_BYTES_PER_STEP {
                bytes += self.answer_replica_read(read, fx);
            } else {
                reply_busy(read.from, read.id, fx);
            }
            false
        });
        let indexed = queue.iter().filter(|read| read.first_request.is_none());
        self.replica_reads.next_ready = indexed.map(|read| read.min_applied).min();
        self.replica_reads.queue = queue;
    }

    fn is_ready(&mut self, read: &WaitingRead) -> bool {
        let applied = self.executor.applied_below();
        let (reached, nearly) = (
            applied >= read.min_applied,
            applied.next() >= read.min_applied,
        );
        read.first_request.is_none() && self.flip(Bug::ReadPositionOneShort, reached, nearly)
    }

    /// Executes a read and replies. Returns the length of the result.
    fn answer_replica_read(&mut self, read: &WaitingRead, fx: &mut Effects) -> usize {
        let below = self.executor.applied_below();
        contract!(
            self.probe,
            ReplicaReadSeesItsPosition,
            below >= read.min_applied,
            "stale read: required position {}, applied index {below}",
            read.min_applied
        );
        let below = self.flip_slot(Bug::ReadNamesItsIndex, below, read.min_applied);
        self.execute_read(read.from, read.id, &read.operation, below, fx)
    }

    /// Refuses the reads that have waited for `election_max`, and sends a request that is due.
    pub(super) fn run_replica_read_timers(&mut self, now: Mono, fx: &mut Effects) {
        let timeout = self.config.election_max;
        let is_overdue = |read: &WaitingRead| read.arrived + timeout <= now;
        while self.replica_reads.queue.front().is_some_and(is_overdue)
            && let Some(read) = self.replica_reads.queue.pop_front()
        {
            match read.first_request {
                Some(_) => self.reply_not_leader(read.from, read.id, fx),
                None => reply_busy(read.from, read.id, fx),
            }
        }
        match self.replica_reads.request_at {
            Some(_) if !self.replica_reads.lacks_index() => self.replica_reads.request_at = None,
            Some(at) if at <= now => self.request_read_index(now, fx),
            Some(_) | None => {}
        }
    }

    /// Asserts that the queue is bounded, and that each read waits for something that is under way.
    pub(super) fn assert_replica_read_invariants(&self) {
        let reads = &self.replica_reads;
        contract!(
            self.probe,
            ReplicaReadsAreBounded,
            reads.queue.len() <= self.config.queue,
            "{} reads wait at the replica, above the limit of {}",
            reads.queue.len(),
            self.config.queue
        );
        contract!(
            self.probe,
            WaitingReadHasARequest,
            reads.lacks_index() == reads.request_at.is_some(),
            "the next request for a read index is due at {:?}, which does not match the waiting \
             reads",
            reads.request_at
        );
        let applied = self.executor.applied_below();
        let waits = |read: &WaitingRead| read.first_request.is_some() || read.min_applied > applied;
        contract!(
            self.probe,
            ReadyReplicaReadsAreAnswered,
            reads.queue.iter().all(waits),
            "a read is unanswered, although the applied index {applied} has reached its position"
        );
    }
}
