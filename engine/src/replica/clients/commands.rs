//! The commands that await a reply: their admission, their execution and their abortion.

mod admission;
mod injected;

use std::collections::BTreeSet;

use crate::codec::command::commands;
use crate::command::Command;
use crate::hash::Table;
use crate::ids::{Origin, SessionId};
use crate::replica::prelude::*;
use crate::roles::executor::CommandOutcome;
use crate::roles::proposer::QueuedCommand;
use admission::SessionAdmission;

/// Identifies a pending request. A nonce is unique per client, and a sequence number per session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct RequestKey {
    id: RequestId,
    client: ClientAddr,
}

impl RequestKey {
    /// Returns the key of a request. `client` is part of the key only if `id` is a nonce.
    pub const fn of(id: RequestId, client: ClientAddr) -> Self {
        let client = match id {
            RequestId::Nonce(_) => client,
            RequestId::Numbered(..) => ClientAddr(0),
        };
        Self { id, client }
    }
}

/// The commands that await a reply, each with its client, the ballot that admitted it, and the number
/// of retries that the client has sent since.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct PendingCommands {
    waiting: Table<RequestKey, (ClientAddr, Ballot, u8)>,
    admission: SessionAdmission,
}

impl PendingCommands {
    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    /// The ballot that admitted a pending request.
    pub fn ballot_of(&self, key: RequestKey) -> Option<Ballot> {
        self.waiting.get(&key).map(|(_, ballot, _)| *ballot)
    }

    /// Removes a request that is being answered or refused. Returns its client if it was pending.
    #[inline(always)]
    fn remove(&mut self, key: RequestKey) -> Option<ClientAddr> {
        // Fast path for followers, which apply every command but have no waiting clients.
        if self.waiting.is_empty() {
            return None;
        }
        self.waiting.remove(&key).map(|(from, ..)| from)
    }

    /// The number of pending registrations that were admitted at `ballot`.
    fn registrations(&self, ballot: Ballot) -> usize {
        let is_registration = |id: &RequestId| matches!(id, RequestId::Nonce(_));
        self.admitted_at(ballot).filter(is_registration).count()
    }

    /// The sessions of the pending commands that were admitted at `ballot`.
    fn sessions(&self, ballot: Ballot) -> BTreeSet<SessionId> {
        let session = |id| match id {
            RequestId::Numbered(session, _) => Some(session),
            RequestId::Nonce(_) => None,
        };
        self.admitted_at(ballot).filter_map(session).collect()
    }

    fn admitted_at(&self, ballot: Ballot) -> impl Iterator<Item = RequestId> {
        let waiting = self.waiting.iter();
        let taken_in = waiting.filter(move |(_, (_, admitted_at, _))| *admitted_at == ballot);
        taken_in.map(|(key, _)| key.id)
    }

    /// Drops the requests admitted before `ballot`. Their clients have long since retried
    /// elsewhere.
    pub fn drop_admitted_before(&mut self, ballot: Ballot) {
        self.waiting
            .retain(|_, (_, admitted_at, _)| *admitted_at >= ballot);
    }

    /// Adds a request. If it was already pending, returns the ballot that admitted it before.
    pub fn insert(&mut self, key: RequestKey, from: ClientAddr, ballot: Ballot) -> Option<Ballot> {
        let (client, admitted_at, retries) = self.waiting.insert(key, (from, ballot, 0))?;
        if (client, admitted_at) == (from, ballot) {
            self.waiting
                .insert(key, (from, ballot, retries.saturating_add(1)));
        }
        Some(admitted_at)
    }

    /// Queues a command at the leader of `ballot`, unless it is a retry or has to be refused.
    /// Returns whether it was queued.
    pub fn admit(
        &mut self,
        command: QueuedCommand,
        ballot: Ballot,
        executor: &mut Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) -> bool {
        let (from, id) = (command.from, command.id);
        let key = RequestKey::of(id, from);
        self.abort_earlier(from, id, core);
        let admitted_at = self.insert(key, from, ballot);
        let is_pending = admitted_at == Some(ballot);
        if core.flip(Bug::RetryThoughtUnderWay, is_pending, admitted_at.is_some()) {
            return false;
        }
        if self.would_evict_protected_session(&command, ballot, executor, core) {
            self.remove(key);
        } else if core.proposer.enqueue(command).is_ok() {
            return true;
        } else if core.flip(Bug::BusyRequestStaysOnDesk, true, false) {
            self.remove(key);
        }
        fx.reply(from, id, Outcome::Busy);
        false
    }

    /// Whether this pending request is a registration that would evict an unused session during
    /// that session's grace period.
    fn would_evict_protected_session(
        &mut self,
        command: &QueuedCommand,
        ballot: Ballot,
        executor: &mut Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
    ) -> bool {
        let RequestId::Nonce(nonce) = command.id else {
            return false;
        };
        let origin = Origin {
            node: core.config.node,
            incarnation: core.incarnation,
            client: command.from,
        };
        let ahead = self.registrations(ballot) - 1;
        let busy = || self.sessions(ballot);
        let Some(opened) = executor.would_evict_unused((origin, nonce), ahead, busy) else {
            return false;
        };
        let applied = executor.applied_below();
        let (now, grace) = (command.since, core.config.election_max);
        let is_protected = self.admission.is_protected(opened, applied, now, grace);
        core.flip(Bug::UnusedSessionEvicted, is_protected, false)
    }

    /// Executes a command, and replies if its client waits at this replica.
    pub fn execute(
        &mut self,
        place: CommandPosition,
        command: Command<'_>,
        executor: &mut Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let ended = executor.apply(place, command, &mut core.probe);
        let (nonce, origin) = match command {
            Command::Register { nonce, origin } => (nonce, origin),
            Command::Apply {
                session, sequence, ..
            } => {
                let key = RequestKey::of(RequestId::Numbered(session, sequence), ClientAddr(0));
                return self.reply_to_command(key, ended, executor, &core.probe, fx);
            }
        };
        let key = RequestKey::of(RequestId::Nonce(nonce), origin.client);
        if (origin.node, origin.incarnation) == (core.config.node, core.incarnation) {
            return self.reply_to_command(key, ended, executor, &core.probe, fx);
        }
        // Another replica or an earlier incarnation took this registration, so no client waits
        // here.
        self.bug_one_nonce_one_session(key, ended, executor, &mut core.probe, fx);
    }

    /// Sends the outcome of the command that was just applied, if its client waits at this replica.
    #[inline(always)]
    pub fn reply_to_command(
        &mut self,
        key: RequestKey,
        ended: CommandOutcome,
        executor: &mut Executor<impl StreamingStateMachine>,
        probe: &impl Probe,
        fx: &mut Effects,
    ) {
        if let CommandOutcome::Done(place) = ended {
            let below = executor.applied_below();
            contract!(
                probe,
                ReplySentIsAllowed,
                place.slot < below,
                "a reply is sent for slot {}, which is not below the applied index {below}",
                place.slot
            );
        }
        if let Some(from) = self.remove(key) {
            fx.reply(from, key.id, executor.outcome(ended));
        }
    }

    /// Refuses the commands that a deposed leader never proposed.
    pub fn refuse(
        &mut self,
        unproposed: impl IntoIterator<Item = QueuedCommand>,
        core: &Core<impl Probe>,
        fx: &mut Effects,
    ) {
        for command in unproposed {
            // The client may have retried on another connection, or may already have its reply.
            if let Some(from) = self.remove(RequestKey::of(command.id, command.from)) {
                core.reply_not_leader(from, command.id, fx);
            }
        }
    }

    /// Refuses the commands that were withdrawn from the queue for lack of disk space. A client
    /// retries them unless the refusal `is_final`.
    pub fn refuse_for_space(
        &mut self,
        withdrawn: Vec<QueuedCommand>,
        is_final: bool,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        for QueuedCommand {
            id: request, from, ..
        } in withdrawn
        {
            if let Some((client, _, retries)) = self.waiting.remove(&RequestKey::of(request, from))
            {
                // A client knows that a write has no effect only once each attempt is refused.
                (0..=retries).for_each(|_| fx.reply(client, request, Outcome::Busy));
                if is_final {
                    core.notify(Notification::RefusedForSpace { client, request });
                }
            }
        }
    }

    /// Aborts the commands in flight of a leader that steps down, if the options ask for that.
    pub fn abort_all(&mut self, core: &mut Core<impl Probe>) {
        if core.options.aborts_requests {
            for (key, &(client, ..)) in std::mem::take(&mut self.waiting).in_order() {
                let request = key.id;
                core.notify(Notification::Aborted { client, request });
            }
        }
    }

    /// Aborts the pending attempt of `request` if its retry has come on another connection, which
    /// gets the reply instead.
    #[inline]
    fn abort_earlier(&self, from: ClientAddr, request: RequestId, core: &mut Core<impl Probe>) {
        if !core.options.aborts_requests {
            return;
        }
        let key = RequestKey::of(request, from);
        let earlier = self.waiting.get(&key);
        if let Some(client) = earlier.map(|it| it.0).filter(|client| *client != from) {
            core.notify(Notification::Aborted { client, request });
        }
    }

    /// Asserts that every request admitted at `ballot` is queued or in flight. Retries of a request
    /// that was lost would be ignored for as long as this replica leads.
    pub fn assert_no_request_lost(&self, ballot: Ballot, core: &Core<impl Probe>) {
        let below = core.chosen_below();
        // A value that is chosen out of order is neither queued nor in flight, so the count would
        // be off.
        if !core.probe.contracts() || core.learner.chosen_end() > below {
            return;
        }
        let Phase::Leading(lead) = core.proposer.phase() else {
            return;
        };
        let batches = lead.proposals().map(|(_, value)| commands(value).count());
        let waiting = self.admitted_at(ballot).count();
        let known = core.proposer.queued() + batches.sum::<usize>();
        contract!(
            core.probe,
            NoRequestIsForgotten,
            waiting <= known,
            "{waiting} requests await a reply, but only {known} commands are queued or in flight"
        );
        let ballots = self
            .waiting
            .values()
            .map(|(_, admitted_at, _)| *admitted_at);
        let leaderships = ballots.collect::<BTreeSet<_>>().len();
        contract!(
            core.probe,
            OldPendingRequestsAreDropped,
            leaderships <= 2,
            "pending requests from {leaderships} ballots are kept, but the limit is 2"
        );
    }
}
