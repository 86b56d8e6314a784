//! Client requests: admitting commands, serving reads and sending replies.

use synod_port::files::Bytes;

use super::Replica;
use super::pending_requests::{PendingRead, Reader, RequestKey};
use crate::bugs::Bug;
use crate::contract;
use crate::effects::Effects;
use crate::event::Event;
use crate::ids::{Ballot, ClientAddr, CommandPosition, NodeId, Origin, SessionId, Slot};
use crate::message::{Outcome, Reply, Request, RequestId};
use crate::probe::Probe;
use crate::roles::executor::CommandOutcome;
use crate::roles::proposer::QueuedCommand;
use crate::safety_contract;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

/// The limit on the bytes of read results in a step. Once it is reached, further reads get `Busy`.
pub(super) const MAX_READ_BYTES_PER_STEP: usize = 16 << 20;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Answers a request from the reply cache, refuses it, or queues it.
    pub(super) fn serve(
        &mut self,
        now: Mono,
        from: ClientAddr,
        request: Request,
        fx: &mut Effects,
    ) {
        if self.digests.is_disputed() {
            return reply_busy(from, request.id(), fx);
        }
        let (id, operation) = match request {
            Request::Register { nonce } => (RequestId::Nonce(nonce), None),
            Request::Read { nonce, operation } => {
                return self.serve_read(now, from, RequestId::Nonce(nonce), operation, fx);
            }
            Request::Apply {
                session,
                sequence,
                answered_below,
                operation,
            } => {
                let id = RequestId::Numbered(session, sequence);
                if let Some(outcome) = self.executor.cached_outcome(
                    session,
                    sequence,
                    self.recovered_end().unwrap_or_default(),
                    &mut self.probe,
                ) {
                    let slot = self.executor.applied_below();
                    contract!(
                        self.probe,
                        GoneSessionWasRegistered,
                        outcome != Outcome::SessionGone
                            || session < SessionId::at(CommandPosition { slot, index: 0 }),
                        "session {} is reported gone, but its registration is not below the \
                         applied index {slot}",
                        session.0
                    );
                    fx.replies.push((from, Reply { to: id, outcome }));
                    return;
                }
                (id, Some((answered_below, operation)))
            }
        };
        let Some(ballot) = self.elector.leads() else {
            return self.reply_not_leader(from, id, fx);
        };
        let command = QueuedCommand {
            from,
            id,
            operation,
            since: now,
        };
        if self.proposer.too_large(&command) {
            fx.replies.push((
                from,
                Reply {
                    to: id,
                    outcome: Outcome::TooLarge,
                },
            ));
            return;
        }
        if self.is_backlog_full() || self.is_low_on_space() || self.transfer.is_some() {
            return reply_busy(from, id, fx);
        }
        self.abort_earlier_attempt(from, id);
        let admitted_at = self
            .pending_commands
            .insert(RequestKey::of(id, from), from, ballot);
        let is_pending = admitted_at == Some(ballot);
        if self.flip(Bug::RetryThoughtUnderWay, is_pending, admitted_at.is_some()) {
            return;
        }
        if self.would_evict_protected_session(now, ballot, from, id) {
            self.pending_commands.remove(RequestKey::of(id, from));
            return reply_busy(from, id, fx);
        }
        if let Err(command) = self.proposer.enqueue(command) {
            if self.flip(Bug::BusyRequestStaysOnDesk, true, false) {
                self.pending_commands
                    .remove(RequestKey::of(command.id, command.from));
            }
            return reply_busy(from, command.id, fx);
        }
        self.fill_window(now, fx);
    }

    /// Whether this pending request is a registration that would evict an unused session during
    /// that session's grace period.
    fn would_evict_protected_session(
        &mut self,
        now: Mono,
        ballot: Ballot,
        client: ClientAddr,
        id: RequestId,
    ) -> bool {
        let RequestId::Nonce(nonce) = id else {
            return false;
        };
        let origin = Origin {
            node: self.config.node,
            incarnation: self.incarnation,
            client,
        };
        let ahead = self.pending_commands.registrations(ballot) - 1;
        let busy = || self.pending_commands.sessions(ballot);
        let opened = self
            .executor
            .would_evict_unused((origin, nonce), ahead, busy);
        let Some(opened) = opened else {
            return false;
        };
        let applied = self.executor.applied_below();
        let grace = self.config.election_max;
        let is_protected = self.admission.is_protected(opened, applied, now, grace);
        self.flip(Bug::UnusedSessionEvicted, is_protected, false)
    }

    /// Serves a client's linearizable read, if this replica is the leader.
    fn serve_read(
        &mut self,
        now: Mono,
        from: ClientAddr,
        id: RequestId,
        operation: Bytes,
        fx: &mut Effects,
    ) {
        if self.elector.leads().is_none() {
            return self.reply_not_leader(from, id, fx);
        }
        if operation.len() > self.config.batch_bytes as usize {
            let outcome = Outcome::TooLarge;
            return fx.replies.push((from, Reply { to: id, outcome }));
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
    pub(super) fn confirm_read(&mut self, now: Mono, reader: Reader, fx: &mut Effects) {
        let Some(recovered_end) = self.recovered_end() else {
            return;
        };
        let has_lease = self.holds_lease(now);
        if self.bug_read_index_unconfirmed(&reader, has_lease) {
            self.probe.event(|| Event::LeaseRead);
            self.answer_read(reader, self.executor.applied_below(), fx);
            return;
        }
        if self.reads.queue.len() >= self.config.queue {
            // A replica repeats its request.
            if let Reader::Client { from, id, .. } = reader {
                reply_busy(from, id, fx);
            }
            return;
        }
        let below = self.learner.chosen_below().max(recovered_end);
        let below = self.bug_read_before_recovery_commits(below);
        safety_contract!(
            self.probe,
            ReadIndexCoversRecovery,
            below >= recovered_end,
            "read index {below} is below {recovered_end}, the end of the slots recovered in phase \
             1"
        );
        let idle = self.reads.confirmed == self.reads.round;
        let begun = self.reads.round;
        let round = begun + 1;
        let round = self.bug_read_index_after_confirm(round);
        let round = self.bug_read_lease_from_ack_receipt(now, round);
        safety_contract!(
            self.probe,
            ReadsWaitForALaterRound,
            round > begun,
            "a read relies on heartbeat round {round}, but round {begun} had started before the \
             read arrived"
        );
        self.reads.queue.push_back(PendingRead {
            reader,
            read_index: below,
            round,
        });
        if idle && round > self.reads.confirmed {
            self.heartbeat(now, fx);
        }
        self.serve_reads(fx);
    }

    /// Counts `node`'s acknowledgement of a heartbeat round, and serves reads once a quorum has
    /// replied.
    pub(super) fn count_heartbeat_ack(&mut self, node: NodeId, round: u64, fx: &mut Effects) {
        let current = self.reads.round;
        let is_stale = round != current;
        let is_stale = self.bug_read_confirmed_by_late_answer(round, is_stale);
        if is_stale || current == self.reads.confirmed {
            return;
        }
        let is_new = self.reads.acks.insert(node);
        let (round, answers) = (current, self.reads.acks);
        let is_quorum = self.members.quorum().is_reached(answers);
        let is_quorum = self.bug_read_confirmed_by_one_peer_twice(node, is_new, is_quorum);
        if !is_quorum {
            return;
        }
        safety_contract!(
            self.probe,
            ReadsAreConfirmedByAQuorum,
            self.members.quorum().is_reached(answers),
            "heartbeat round {round} was confirmed by {} replicas, which is not a quorum",
            answers.len()
        );
        self.reads.confirmed = round;
        self.serve_reads(fx);
        if self.reads.queue.iter().any(|read| read.round > round) {
            // Reads that arrived during this round need a new round at once. Confirmed reads that
            // only wait for their read index do not.
            self.heartbeat_at = Mono(0);
        }
    }

    /// Answers, in arrival order, the reads whose round is confirmed and whose read index is
    /// applied.
    pub(super) fn serve_reads(&mut self, fx: &mut Effects) {
        let below = self.executor.applied_below();
        let mut bytes = 0;
        while let Some(read) = self.reads.queue.front() {
            let applied = below >= read.read_index;
            let applied = self.probe.flip(Bug::ReadIgnoresApplyLag, applied, true);
            if read.round > self.reads.confirmed || !applied {
                return;
            }
            let Some(read) = self.reads.queue.pop_front() else {
                return;
            };
            safety_contract!(
                self.probe,
                ReadSeesItsIndex,
                below >= read.read_index,
                "stale read: read index {}, applied index {below}",
                read.read_index
            );
            let below = self.bug_read_names_its_index(&read, below);
            match read.reader {
                Reader::Client { from, id, .. } if bytes >= MAX_READ_BYTES_PER_STEP => {
                    reply_busy(from, id, fx);
                }
                reader => bytes += self.answer_read(reader, below, fx),
            }
        }
    }

    /// Answers a confirmed read at the applied index `below`. Returns the length of its result.
    fn answer_read(&mut self, reader: Reader, below: Slot, fx: &mut Effects) -> usize {
        match reader {
            Reader::Client {
                from,
                id,
                operation,
            } => self.execute_read(from, id, &operation, below, fx),
            Reader::Replica { node, request } => {
                self.send_read_index(node, request, fx);
                0
            }
        }
    }

    /// Runs a read on the state at the applied index `below`, and replies. Returns the length of the
    /// result.
    pub(super) fn execute_read(
        &mut self,
        from: ClientAddr,
        to: RequestId,
        operation: &[u8],
        below: Slot,
        fx: &mut Effects,
    ) -> usize {
        let result = self.executor.read(operation);
        let length = result.len();
        let outcome = Outcome::Read { below, result };
        fx.replies.push((from, Reply { to, outcome }));
        length
    }

    /// Sends the outcome of the command that was just applied, if its client waits at this replica.
    pub(super) fn reply_to_command(
        &mut self,
        key: RequestKey,
        ended: CommandOutcome,
        fx: &mut Effects,
    ) {
        if let CommandOutcome::Done(place) = ended {
            let below = self.executor.applied_below();
            contract!(
                self.probe,
                ReplySentIsAllowed,
                place.slot < below,
                "a reply is sent for slot {}, which is not below the applied index {below}",
                place.slot
            );
        }
        if let Some(from) = self.pending_commands.remove(key) {
            let (to, outcome) = (key.id, self.executor.outcome(ended));
            fx.replies.push((from, Reply { to, outcome }));
        }
    }

    /// Replies `NotLeader`, with the current leader as a hint if it is known.
    pub(super) fn reply_not_leader(&mut self, from: ClientAddr, id: RequestId, fx: &mut Effects) {
        let hint = self
            .elector
            .leader()
            .filter(|leader| *leader != self.config.node);
        fx.replies.push((
            from,
            Reply {
                to: id,
                outcome: Outcome::NotLeader { hint },
            },
        ));
    }
}

/// Tells a client to retry later.
pub(super) fn reply_busy(from: ClientAddr, to: RequestId, fx: &mut Effects) {
    let outcome = Outcome::Busy;
    fx.replies.push((from, Reply { to, outcome }));
}
