//! The reads that wait at the leader, and the heartbeat rounds that confirm them.

mod injected;

use std::collections::VecDeque;

use crate::control::ReadIndexId;
use crate::replica::prelude::*;

/// The party that waits for the leader to confirm a read.
#[derive(Clone, Hash, Debug)]
pub(crate) enum Reader {
    /// A client, which gets the result of its operation.
    Client {
        from: ClientAddr,
        id: RequestId,
        operation: Bytes,
    },
    /// A peer or the leader itself, which gets a read index.
    Replica { node: NodeId, request: ReadIndexId },
}

/// A pending read.
#[derive(Clone, Hash, Debug)]
struct PendingRead {
    reader: Reader,
    /// The read index: all earlier slots must be applied before the read is answered.
    read_index: Slot,
    /// The heartbeat round that a quorum must acknowledge before the read is answered.
    round: u64,
}

/// The pending reads, and the heartbeat rounds that confirm this replica's leadership for them.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct LeaderReads {
    queue: VecDeque<PendingRead>,
    /// The latest round that was sent.
    round: u64,
    /// The replicas that have acknowledged `round`.
    acks: NodeSet,
    /// The latest round that a quorum has acknowledged.
    confirmed: u64,
    /// When the leader sends its next heartbeat.
    heartbeat_at: Mono,
}

impl LeaderReads {
    pub fn new(heartbeat_at: Mono) -> Self {
        Self {
            heartbeat_at,
            ..Self::default()
        }
    }

    pub fn len(&self) -> usize {
        self.queue.len()
    }

    pub const fn round(&self) -> u64 {
        self.round
    }

    pub const fn heartbeat_at(&self) -> Mono {
        self.heartbeat_at
    }

    /// Starts an unconfirmed round for a new ballot. Round numbers continue across ballots.
    pub fn restart(&mut self, ballot: Ballot, probe: &impl Probe) {
        contract!(
            probe,
            NewLeaderHasNoQueuedReads,
            self.queue.is_empty(),
            "{} reads from an earlier ballot are still queued when the replica becomes leader at \
             ballot {ballot}",
            self.queue.len()
        );
        self.acks = NodeSet::default();
        self.confirmed = self.round;
        self.round += 1;
    }

    /// Returns the round for a heartbeat that is sent now. This is a new round, unless a read still
    /// waits for the current round to be confirmed.
    pub fn start_round(&mut self, now: Mono, core: &mut Core<impl Probe>) -> u64 {
        self.heartbeat_at = now + core.config.heartbeat;
        let mut awaited = self.queue.iter().map(|read| read.round);
        if self.confirmed >= self.round || awaited.clone().all(|round| round > self.round) {
            self.round += 1;
            if !core.flip(Bug::ReadAcksOfEarlierRound, false, !self.acks.is_empty()) {
                self.acks = NodeSet::default();
            }
        }
        let round = self.round;
        contract!(
            core.probe,
            NoReadMissesItsRound,
            awaited.all(|awaited| awaited <= self.confirmed || awaited >= round),
            "heartbeat round {round} starts while a read waits for an earlier, unconfirmed round"
        );
        round
    }

    /// Queues a read, and returns whether a heartbeat round must start for it.
    pub fn enqueue(
        &mut self,
        now: Mono,
        reader: Reader,
        recovered_end: Slot,
        core: &mut Core<impl Probe>,
    ) -> bool {
        let committed = core.chosen_below();
        let below = committed.max(recovered_end);
        let below = core.flip_to(Bug::ReadBeforeRecoveryCommits, below, committed);
        safety_contract!(
            core.probe,
            ReadIndexCoversRecovery,
            below >= recovered_end,
            "read index {below} is below {recovered_end}, the end of the slots recovered in phase \
             1"
        );
        let (idle, begun) = (self.confirmed == self.round, self.round);
        let round = begun + 1;
        let round = self.bug_read_index_after_confirm(round, &mut core.probe);
        let round = self.bug_lease_from_acks(now, round, core);
        safety_contract!(
            core.probe,
            ReadsWaitForALaterRound,
            round > begun,
            "a read relies on heartbeat round {round}, but round {begun} had started before the \
             read arrived"
        );
        self.queue.push_back(PendingRead {
            reader,
            read_index: below,
            round,
        });
        idle && round > self.confirmed
    }

    /// Counts `node`'s acknowledgement of a heartbeat round. Returns whether that confirms the
    /// round.
    pub fn on_ack(&mut self, node: NodeId, round: u64, core: &mut Core<impl Probe>) -> bool {
        let current = self.round;
        let is_stale = round != current;
        let is_stale = core.flip(Bug::ReadConfirmedByLateAnswer, is_stale, round > current);
        if is_stale || current == self.confirmed {
            return false;
        }
        let is_new = self.acks.insert(node);
        let (round, answers) = (current, self.acks);
        let is_quorum = core.members.quorum().is_reached(answers);
        let is_quorum = self.bug_peer_counts_twice(node, is_new, is_quorum, core);
        if !is_quorum {
            return false;
        }
        safety_contract!(
            core.probe,
            ReadsAreConfirmedByAQuorum,
            core.members.quorum().is_reached(answers),
            "heartbeat round {round} was confirmed by {} replicas, which is not a quorum",
            answers.len()
        );
        self.confirmed = round;
        if self.queue.iter().any(|read| read.round > round) {
            // Reads that arrived during this round need a new round at once. Confirmed reads that
            // only wait for their read index do not.
            self.heartbeat_at = Mono(0);
        }
        true
    }

    /// Removes the oldest read if its round is confirmed and its read index is applied. Returns its
    /// reader, and the applied index to report.
    pub fn pop(&mut self, applied: Slot, core: &mut Core<impl Probe>) -> Option<(Reader, Slot)> {
        let (read, below) = (self.queue.front()?, applied);
        let is_applied = core.flip(Bug::ReadIgnoresApplyLag, below >= read.read_index, true);
        if read.round > self.confirmed || !is_applied {
            return None;
        }
        let read = self.queue.pop_front()?;
        safety_contract!(
            core.probe,
            ReadSeesItsIndex,
            below >= read.read_index,
            "stale read: read index {}, applied index {below}",
            read.read_index
        );
        let below = core.flip_to(Bug::ReadNamesItsIndex, below, read.read_index.min(below));
        Some((read.reader, below))
    }

    /// Refuses the waiting reads, because the leader steps down.
    pub fn refuse_all(&mut self, core: &mut Core<impl Probe>, fx: &mut Effects) {
        return_if!(core.flip(Bug::ReadsSurviveStepDown, false, !self.queue.is_empty()));
        for read in std::mem::take(&mut self.queue) {
            if let Reader::Client { from, id, .. } = read.reader {
                core.reply_not_leader(from, id, fx);
            }
        }
    }

    /// Asserts that a pending read waits only at a leader, and only for a quorum or its read index.
    pub fn assert_no_read_ready(&self, applied: Slot, core: &Core<impl Probe>) {
        let Some(first) = self.queue.front() else {
            return;
        };
        contract!(
            core.probe,
            OnlyLeaderQueuesReads,
            core.leads().is_some(),
            "a read is queued on a replica that is not the leader"
        );
        let (below, round, confirmed) = (first.read_index, first.round, self.confirmed);
        contract!(
            core.probe,
            ReadyReadsAreAnswered,
            below > applied || round > confirmed,
            "a read with read index {below} and round {round} is unanswered, although the applied \
             index is {applied} and round {confirmed} is confirmed"
        );
    }
}

#[cfg(test)]
impl LeaderReads {
    /// Queues a read of client 1 in any state, and sets the latest and the confirmed round.
    pub fn force(&mut self, operation: &[u8], index: Slot, [round, latest, confirmed]: [u64; 3]) {
        let (from, id, operation) = (ClientAddr(1), RequestId::Nonce(1), operation.into());
        let reader = Reader::Client {
            from,
            id,
            operation,
        };
        self.queue.push_back(PendingRead {
            reader,
            read_index: index,
            round,
        });
        (self.round, self.confirmed) = (latest, confirmed);
    }
}
