//! Reads that this replica serves from its own state, whether or not it leads.
//!
//! A read that must be fresh waits for a *read index* (Raft thesis 6.4): a commit index that the
//! leader has confirmed after the read arrived. One request to the leader serves all reads that
//! arrived before it was sent. A read then waits until its index is applied here.

mod injected;

use std::collections::VecDeque;

use super::MAX_READ_BYTES_PER_STEP;
use crate::control::ReadIndexId;
use crate::read::{Freshness, ReadRequest};
use crate::replica::prelude::*;
use crate::time::earlier;

/// A read that waits for a read index, or for slots to be applied.
#[derive(Clone, Hash, Debug)]
pub(crate) struct WaitingRead {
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
pub(crate) struct ReplicaReads {
    /// In arrival order, which is also the order of their timeouts.
    queue: VecDeque<WaitingRead>,
    /// A lower bound on `min_applied` of the reads that need no index any more, if there are any.
    next_ready: Option<Slot>,
    /// The number of the latest request in this boot, from 1.
    last_request: u64,
    /// When to send the next request. Set exactly while a read lacks its index.
    request_at: Option<Mono>,
    /// The newest read index: every write that was acknowledged before the time is below the slot.
    newest_index: Option<(Mono, Slot)>,
}

impl ReplicaReads {
    /// When the next request is due or the oldest read times out.
    #[inline]
    pub fn deadline(&self, timeout: Span) -> Option<Mono> {
        let oldest = self.queue.front()?;
        earlier(self.request_at, Some(oldest.arrived + timeout))
    }

    /// The number of waiting reads.
    pub fn len(&self) -> usize {
        self.queue.len()
    }

    fn lacks_index(&self) -> bool {
        let mut newest_first = self.queue.iter().rev();
        newest_first.any(|read| read.first_request.is_some())
    }

    /// Decides what a read must wait for. Returns `None` if it needs a leader and there is none.
    pub fn prepare(
        &self,
        now: Mono,
        from: ClientAddr,
        read: ReadRequest,
        standing: Standing,
        core: &mut Core<impl Probe>,
    ) -> Option<WaitingRead> {
        let is_member = matches!(standing, Standing::Voter | Standing::Learner);
        let index = match read.freshness {
            Freshness::Any => Some(Slot(0)),
            _ if !is_member => return None,
            Freshness::Within(bound) => self.index_within(now, bound, core),
            Freshness::Linearizable => None,
        };
        if index.is_none() && core.elector.leader().is_none() {
            return None;
        }
        let first_request = self.last_request + 1;
        let first_request = self.bug_joins_sent_request(first_request, core);
        Some(WaitingRead {
            from,
            id: RequestId::Nonce(read.nonce),
            operation: read.operation,
            arrived: now,
            min_applied: read.min_applied.max(index.unwrap_or_default()),
            first_request: index.is_none().then_some(first_request),
        })
    }

    /// Returns the newest read index, if at most `bound` of true time has passed since it was valid.
    fn index_within(&self, now: Mono, bound: Span, core: &mut Core<impl Probe>) -> Option<Slot> {
        let (valid_at, index) = self.newest_index?;
        let max_age = core.options.max_drift?.least_local_time(bound);
        let age = now - valid_at;
        core.flip(Bug::StalenessNoDriftMargin, age < max_age, age < bound)
            .then_some(index)
    }

    /// Answers, refuses or queues a read. Returns whether a read index must be requested for it.
    pub fn submit(
        &mut self,
        read: WaitingRead,
        executor: &mut Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) -> bool {
        if is_ready(&read, executor.applied_below(), &mut core.probe) {
            answer(&read, executor, core, fx);
        } else if self.queue.len() >= core.config.queue {
            fx.reply(read.from, read.id, Outcome::Busy);
        } else {
            let needs_index = read.first_request.is_some();
            if !needs_index {
                self.next_ready = Some(self.next_ready.unwrap_or(Slot::MAX).min(read.min_applied));
            }
            self.queue.push_back(read);
            // A leader's heartbeat rounds already batch its reads.
            return needs_index && (self.request_at.is_none() || core.leads().is_some());
        }
        false
    }

    /// Starts a request for a read index.
    pub fn next_request(&mut self, now: Mono, core: &Core<impl Probe>) -> ReadIndexId {
        self.last_request += 1;
        self.request_at = Some(now + core.config.retransmit);
        ReadIndexId {
            incarnation: core.incarnation,
            number: self.last_request,
        }
    }

    /// Whether this boot has sent `request`.
    pub fn was_requested(&self, request: ReadIndexId, core: &mut Core<impl Probe>) -> bool {
        let is_own_boot = request.incarnation == core.incarnation;
        let is_own_boot = core.flip(Bug::ReadIndexOfEarlierBoot, is_own_boot, true);
        is_own_boot && request.number <= self.last_request
    }

    /// Gives this leader's commit index to `node` as the answer to a confirmed request.
    pub fn send_index(
        &mut self,
        node: NodeId,
        request: ReadIndexId,
        executor: &mut Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let (Some(ballot), Some(recovered_end)) = (core.leads(), core.recovered_end()) else {
            return;
        };
        let below = executor.applied_below();
        contract!(
            core.probe,
            ReadIndexFollowsRecovery,
            below >= recovered_end,
            "the leader hands out read index {below} before it has applied the slots below \
             {recovered_end}, which it recovered in phase 1"
        );
        if node == core.config.node {
            return self.apply_index(request.number, below, executor, core, fx);
        }
        let reply = Control::ReadIndexReply {
            request,
            ballot,
            below,
        };
        core.send_control(Destination::One(node), reply);
    }

    /// Gives `index` to the reads that arrived before request `number` was sent.
    pub fn apply_index(
        &mut self,
        number: u64,
        index: Slot,
        executor: &mut Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let applied = executor.applied_below();
        let required = core.flip_to(Bug::FollowerReadIgnoresApplyLag, index, index.min(applied));
        for read in &mut self.queue {
            let answered = read.first_request.take_if(|first| *first <= number);
            if answered.is_some() {
                read.min_applied = read.min_applied.max(required);
                self.newest_index = self.newest_index.max(Some((read.arrived, index)));
                self.next_ready = Some(Slot(0));
            }
        }
        if !self.lacks_index() {
            self.request_at = None;
        } else if number == self.last_request {
            self.request_at = Some(Mono(0));
        }
        self.serve(executor, core, fx);
    }

    /// Answers the reads that have their index and whose slots are applied.
    pub fn serve(
        &mut self,
        executor: &mut Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let applied = executor.applied_below();
        if self.next_ready.is_none_or(|slot| slot > applied) {
            return;
        }
        let mut queue = std::mem::take(&mut self.queue);
        let mut bytes = 0;
        queue.retain(|read| {
            if !is_ready(read, applied, &mut core.probe) {
                return true;
            }
            if !MAX_READ_BYTES_PER_STEP.is_reached_by(bytes) {
                bytes += answer(read, executor, core, fx);
            } else {
                fx.reply(read.from, read.id, Outcome::Busy);
            }
            false
        });
        let indexed = queue.iter().filter(|read| read.first_request.is_none());
        self.next_ready = indexed.map(|read| read.min_applied).min();
        self.queue = queue;
    }

    /// Refuses the reads that have waited for `election_max`. Returns whether a request is due.
    pub fn expire(&mut self, now: Mono, core: &Core<impl Probe>, fx: &mut Effects) -> bool {
        let timeout = core.config.election_max;
        let is_overdue = |read: &WaitingRead| read.arrived + timeout <= now;
        while self.queue.front().is_some_and(is_overdue)
            && let Some(read) = self.queue.pop_front()
        {
            match read.first_request {
                Some(_) => core.reply_not_leader(read.from, read.id, fx),
                None => fx.reply(read.from, read.id, Outcome::Busy),
            }
        }
        if self.request_at.is_some() && !self.lacks_index() {
            self.request_at = None;
        }
        self.request_at.is_some_and(|at| at <= now)
    }

    /// Asserts that the queue is bounded, and that each read waits for something that is under way.
    pub fn assert_invariants(&self, applied: Slot, core: &Core<impl Probe>) {
        contract!(
            core.probe,
            ReplicaReadsAreBounded,
            self.queue.len() <= core.config.queue,
            "{} reads wait at the replica, above the limit of {}",
            self.queue.len(),
            core.config.queue
        );
        contract!(
            core.probe,
            WaitingReadHasARequest,
            self.lacks_index() == self.request_at.is_some(),
            "the next request for a read index is due at {:?}, which does not match the waiting \
             reads",
            self.request_at
        );
        let waits = |read: &WaitingRead| read.first_request.is_some() || read.min_applied > applied;
        contract!(
            core.probe,
            ReadyReplicaReadsAreAnswered,
            self.queue.iter().all(waits),
            "a read is unanswered, although the applied index {applied} has reached its position"
        );
    }
}

fn is_ready(read: &WaitingRead, applied: Slot, probe: &mut impl Probe) -> bool {
    let reached = applied >= read.min_applied;
    let nearly = applied.next() >= read.min_applied;
    read.first_request.is_none() && probe.flip(Bug::ReadPositionOneShort, reached, nearly)
}

/// Executes a read and replies. Returns the length of the result.
fn answer(
    read: &WaitingRead,
    executor: &mut Executor<impl StreamingStateMachine>,
    core: &mut Core<impl Probe>,
    fx: &mut Effects,
) -> usize {
    let below = executor.applied_below();
    contract!(
        core.probe,
        ReplicaReadSeesItsPosition,
        below >= read.min_applied,
        "stale read: required position {}, applied index {below}",
        read.min_applied
    );
    let below = core.flip_to(Bug::ReadNamesItsIndex, below, read.min_applied);
    execute_read(read.from, read.id, &read.operation, below, executor, fx)
}

/// Runs a read on the state at the applied index `below`, and replies. Returns the length of the
/// result.
pub(crate) fn execute_read(
    from: ClientAddr,
    to: RequestId,
    operation: &[u8],
    below: Slot,
    executor: &mut Executor<impl StreamingStateMachine>,
    fx: &mut Effects,
) -> usize {
    let result = executor.read(operation);
    let length = result.len();
    fx.reply(from, to, Outcome::Read { below, result });
    length
}
