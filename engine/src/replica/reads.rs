//! Reads: at the leader, under a lease, and at any replica.

pub(super) mod leader_reads;
pub(super) mod lease_grantor;
pub(super) mod lease_holder;
pub(super) mod replica_reads;

use super::Replica;
use super::prelude::*;
use crate::control::ReadIndexId;
use crate::read::ReadRequest;
use leader_reads::Reader;
use replica_reads::execute_read;
use synod_assert::{Limit, limit};

/// The limit on the bytes of read results in a step. Once it is reached, further reads get `Busy`.
pub(crate) const MAX_READ_BYTES_PER_STEP: Limit<usize> =
    limit!("read-bytes-per-step", 16 << 20, 16..=4096);

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// The time on this replica's clock at which its lease ends or has ended, or `None` if it has no
    /// lease.
    #[must_use]
    pub fn lease_end(&self) -> Option<Mono> {
        self.lease.end()
    }

    /// Serves a client's linearizable read, if this replica is the leader.
    pub(super) fn serve_read(
        &mut self,
        now: Mono,
        from: ClientAddr,
        id: RequestId,
        operation: Bytes,
        fx: &mut Effects,
    ) {
        if self.core.leads().is_none() {
            return self.core.reply_not_leader(from, id, fx);
        }
        if operation.len() > self.core.config.batch_bytes as usize {
            return fx.reply(from, id, Outcome::TooLarge);
        }
        let reader = Reader::Client {
            from,
            id,
            operation,
        };
        self.confirm_read(now, reader, fx);
    }

    /// Queues a read at the leader (ReadIndex, Raft thesis 6.4). The read index covers the commit
    /// index and all slots recovered in phase 1. The read is answered once those slots are applied
    /// and a quorum has acknowledged a heartbeat round that started after the read arrived. A lease
    /// takes the place of that round.
    fn confirm_read(&mut self, now: Mono, reader: Reader, fx: &mut Effects) {
        let Some(recovered_end) = self.core.recovered_end() else {
            return;
        };
        let has_lease = self.lease.is_held(now, &mut self.core.probe);
        if self.bug_read_index_unconfirmed(&reader, has_lease) {
            self.core.probe.fact(|| Fact::LeaseRead);
            self.answer_read(reader, self.applied(), fx);
            return;
        }
        if self.reads.len() >= self.core.config.queue {
            // A replica repeats its request.
            if let Reader::Client { from, id, .. } = reader {
                fx.reply(from, id, Outcome::Busy);
            }
            return;
        }
        let core = &mut self.core;
        if self.reads.enqueue(now, reader, recovered_end, core) {
            self.heartbeat(now, fx);
        }
        self.serve_reads(fx);
    }

    /// Counts `node`'s acknowledgement of a heartbeat round, and serves reads once a quorum has
    /// replied.
    pub(super) fn count_heartbeat_ack(&mut self, node: NodeId, round: u64, fx: &mut Effects) {
        if self.reads.on_ack(node, round, &mut self.core) {
            self.serve_reads(fx);
        }
    }

    /// Answers, in arrival order, the reads whose round is confirmed and whose read index is
    /// applied.
    pub(super) fn serve_reads(&mut self, fx: &mut Effects) {
        let mut bytes = 0;
        while let Some((reader, below)) = self.reads.pop(self.applied(), &mut self.core) {
            match reader {
                Reader::Client { from, id, .. } if MAX_READ_BYTES_PER_STEP.is_reached_by(bytes) => {
                    fx.reply(from, id, Outcome::Busy);
                }
                reader => bytes += self.answer_read(reader, below, fx),
            }
        }
    }

    /// Answers a confirmed read at the applied index `below`. Returns the length of its result.
    fn answer_read(&mut self, reader: Reader, below: Slot, fx: &mut Effects) -> usize {
        let (executor, core) = (&mut self.executor, &mut self.core);
        match reader {
            Reader::Client {
                from,
                id,
                operation,
            } => execute_read(from, id, &operation, below, executor, fx),
            Reader::Replica { node, request } => {
                self.replica_reads
                    .send_index(node, request, executor, core, fx);
                0
            }
        }
    }

    /// Handles a client's request to read this replica's own state.
    pub fn on_read(&mut self, now: Now, from: ClientAddr, read: ReadRequest, fx: &mut Effects) {
        self.lease.bug_wall_clock(now, &mut self.core);
        let (now, id) = (now.mono, RequestId::Nonce(read.nonce));
        if read.operation.len() > self.core.config.batch_bytes as usize {
            return fx.reply(from, id, Outcome::TooLarge);
        }
        if self.refuses_clients() {
            return fx.reply(from, id, Outcome::Busy);
        }
        let (standing, reads) = (self.standing(), &mut self.replica_reads);
        let Some(read) = reads.prepare(now, from, read, standing, &mut self.core) else {
            return self.core.reply_not_leader(from, id, fx);
        };
        if reads.submit(read, &mut self.executor, &mut self.core, fx) {
            self.request_read_index(now, fx);
        }
    }

    /// Asks the leader for an index for all waiting reads. A retransmission is a new request, so that
    /// it also serves the reads that have arrived since.
    fn request_read_index(&mut self, now: Mono, fx: &mut Effects) {
        let request = self.replica_reads.next_request(now, &self.core);
        match self.core.elector.leader() {
            Some(node) if node == self.core.config.node => {
                self.confirm_read(now, Reader::Replica { node, request }, fx);
            }
            Some(leader) => {
                let request = Control::ReadIndex(request);
                self.core.send_control(Destination::One(leader), request);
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
        if self.core.leads().is_some() && self.core.members.peer_set().contains(node) {
            self.confirm_read(now, Reader::Replica { node, request }, fx);
        }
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
        if !self.replica_reads.was_requested(request, &mut self.core) || ballot.node != from {
            return;
        }
        // The index is a commit index, so the reads need not wait for the next heartbeat.
        if self.core.follows(ballot) {
            self.on_leader_commit_index(now, from, ballot, below, fx);
        }
        let (reads, core) = (&mut self.replica_reads, &mut self.core);
        reads.apply_index(request.number, below, &mut self.executor, core, fx);
        reads.bug_fresh_from_receipt(now, below, &mut core.probe);
        self.run_replica_read_timers(now, fx);
    }

    /// Refuses the reads that have waited for `election_max`, and sends a request that is due.
    pub(super) fn run_replica_read_timers(&mut self, now: Mono, fx: &mut Effects) {
        if self.replica_reads.expire(now, &self.core, fx) {
            self.request_read_index(now, fx);
        }
    }
}
