//! Client commands: answering them from the reply cache, refusing them, or admitting them.

pub(super) mod commands;

use super::Replica;
use super::prelude::*;
use super::preparation::needs_preparation;
use crate::ids::SessionId;
use crate::leadership::Placement;
use crate::message::Request;
use crate::roles::proposer::QueuedCommand;
use commands::RequestKey;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Whether the state is disputed, or the cluster has yet to reach a machine version of this build.
    #[inline]
    pub(super) fn refuses_clients(&self) -> bool {
        self.digests.is_disputed() || self.executor.unsupported_version().is_some()
    }

    /// Handles a request from a client: answers it from the reply cache, refuses it, or queues it.
    pub fn on_request(&mut self, now: Now, from: ClientAddr, request: Request, fx: &mut Effects) {
        self.lease.bug_wall_clock(now, &mut self.core);
        let now = now.mono;
        if self.refuses_clients() {
            return fx.reply(from, request.id(), Outcome::Busy);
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
                let recovered_end = self.core.recovered_end().unwrap_or_default();
                let (executor, probe) = (&mut self.executor, &mut self.core.probe);
                if let Some(outcome) =
                    executor.cached_outcome(session, sequence, recovered_end, probe)
                {
                    let slot = self.applied();
                    contract!(
                        self.core.probe,
                        GoneSessionWasRegistered,
                        outcome != Outcome::SessionGone
                            || session < SessionId::at(CommandPosition { slot, index: 0 }),
                        "session {} is reported gone, but its registration is not below the \
                         applied index {slot}",
                        session.0
                    );
                    return fx.reply(from, id, outcome);
                }
                (id, Some((answered_below, operation)))
            }
        };
        let Some(ballot) = self.core.leads() else {
            return self.core.reply_not_leader(from, id, fx);
        };
        let command = QueuedCommand {
            from,
            id,
            operation,
            since: now,
        };
        if self.core.proposer.too_large(&command) {
            return fx.reply(from, id, Outcome::TooLarge);
        }
        if self.core.is_backlog_full() || self.handover.is_draining() {
            return fx.reply(from, id, Outcome::Busy);
        }
        let (executor, core) = (&mut self.executor, &mut self.core);
        let is_unprepared = needs_preparation(&command, executor.machine());
        if self.commands.admit(command, ballot, executor, core, fx) {
            self.core.proposer.has_unprepared |= is_unprepared;
            self.fill_window(now, fx);
        }
    }

    /// Handles a request whose command needs a slot of its own. See
    /// [`Node::submit`](crate::node::Node::submit).
    pub fn submit(
        &mut self,
        now: Now,
        from: ClientAddr,
        request: Request,
        placement: Placement,
        fx: &mut Effects,
    ) {
        if matches!(request, Request::Read { .. }) {
            return self.on_request(now, from, request, fx);
        }
        let id = request.id();
        self.core.proposer.keep_alone(from, id);
        self.on_request(now, from, request, fx);
        let admitted_at = self.commands.ballot_of(RequestKey::of(id, from));
        let is_taken = admitted_at.is_some() && admitted_at == self.core.leads();
        if is_taken && placement == Placement::AloneAndLast {
            self.start_final_transfer(now.mono);
        }
    }
}
