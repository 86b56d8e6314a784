//! Handling the replies of replicas: acknowledgements, refusals, and late or repeated replies.

use synod_adapter::ids::Node;
use synod_adapter::process::{ClientReply, Refusal, Session};
use synod_adapter::time::Span;
use synod_check::trace::event::{Event, InFlightReply, Outcome, Stamp};
use synod_linearizability::history::operation::{Action, Return};
use synod_port::files::Bytes;
use synod_scenario::choices::{DecisionTarget, StreamKey, Topic};

use super::Clients;
use super::client::{BACKOFF, OnRefusal, Purpose, Request, SessionState};
use crate::world::context::Context;
use crate::world::counters::Milestone;
use crate::world::network::Network;

/// History processes above this number stand for repeated replies to reads. No run allocates this
/// many ordinary processes.
const REREAD: u32 = 1 << 31;

/// An engine may close a session that has more requests than this, to bound its cached replies.
const REPLIES_KEPT: u64 = 256;

/// The limit of `ClientState::timeout_doublings`.
const MAX_DOUBLINGS: u8 = 2;

/// About one in this many acknowledgements is sampled for the last-quorum audit.
const AUDIT_ONE_IN: u64 = 600;
/// The rate for the first acknowledgement after a leader change, a crash, a boot or a disk error.
const AUDIT_ONE_IN_EVENTFUL: u64 = 8;

/// The relevance of a reply for the last-quorum audit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Acknowledgement {
    /// Not the first acknowledgement of an open request, or the reply to an audit's own read.
    Ineligible,
    /// Eligible, but not in the random sample.
    Eligible,
    /// Eligible, and in the random sample.
    Sampled,
}

/// The kind of open request that a reply has completed successfully.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Completion {
    None,
    /// A registration or an operation, which a protocol with a leader serves there.
    AtLeader,
    /// A linearizable read that any replica may serve.
    ReplicaRead,
    /// A read that is not linearizable.
    WeakRead,
}

impl Clients {
    /// Returns the bytes to send for a replica's reply to `client`, or why it fits no request.
    #[inline]
    pub fn resolve_reply(&self, client: u16, bytes: Bytes) -> Result<Option<Bytes>, String> {
        if !self.dialect.resolves_replies() {
            return Ok(Some(bytes));
        }
        self.dialect
            .resolve_reply(bytes, &self.each[usize::from(client)].invoked)
    }

    /// Records a reply at the time that a replica sends it. For audits, the first acknowledgement
    /// of a request counts from this time, even if it never arrives. Also returns that request.
    pub fn on_sent(
        &mut self,
        ctx: &mut Context<'_>,
        client: u16,
        bytes: &[u8],
    ) -> (Acknowledgement, Option<&Request>) {
        let Some(ClientReply::Done {
            session,
            sequence,
            place,
            result,
        }) = self.dialect.reply(bytes)
        else {
            return (Acknowledgement::Ineligible, None);
        };
        let state = &mut self.each[usize::from(client)];
        let index = state.find(session, sequence);
        let request = index.map(|index| &mut state.requests[index]);
        let Some(request) = request.filter(|it| it.sent.is_none() && it.weak_mode().is_none())
        else {
            return (Acknowledgement::Ineligible, None);
        };
        self.has_written |= request.call.action != Action::Get && result == Return::Done;
        request.sent = Some(Outcome::Ok { result, place });
        self.producers.on_acknowledged(&request.call);
        if request.purpose == Purpose::Audit {
            return (Acknowledgement::Ineligible, None);
        }
        let one_in = if std::mem::take(&mut ctx.recently_disrupted) {
            AUDIT_ONE_IN_EVENTFUL
        } else {
            AUDIT_ONE_IN
        };
        if (request.audit * one_in) >> 32 == 0 {
            (Acknowledgement::Sampled, Some(request))
        } else {
            (Acknowledgement::Eligible, Some(request))
        }
    }

    /// Returns the acknowledgements of open requests that were sent and have not arrived.
    pub fn sent(&self, stamp: Stamp) -> Vec<InFlightReply> {
        let mut in_flight = Vec::new();
        for state in &self.each {
            in_flight.extend(state.requests.iter().filter_map(|request| {
                Some(InFlightReply {
                    stamp,
                    process: request.process,
                    client: state.number,
                    outcome: request.sent.clone()?,
                })
            }));
        }
        in_flight
    }

    /// Handles a reply that arrives at `client`. Returns what it successfully completes.
    pub fn on_reply(
        &mut self,
        ctx: &mut Context<'_>,
        network: &mut Network,
        client: u16,
        from: Node,
        bytes: &[u8],
    ) -> Completion {
        let completed = match self.dialect.reply(bytes) {
            None => Completion::None,
            Some(ClientReply::Registered { nonce, session }) => {
                if self.on_registered(ctx, client, from, nonce, session) {
                    Completion::AtLeader
                } else {
                    Completion::None
                }
            }
            Some(ClientReply::Done {
                session,
                sequence,
                place,
                result,
            }) => {
                let outcome = Outcome::Ok { result, place };
                self.on_done(ctx, client, from, RequestId { session, sequence }, outcome)
            }
            Some(ClientReply::Refused {
                session,
                sequence,
                refusal,
            }) => {
                self.on_refused(ctx, client, from, RequestId { session, sequence }, refusal);
                self.work(ctx, network, client);
                Completion::None
            }
        };
        if completed != Completion::None {
            self.work(ctx, network, client);
        }
        completed
    }

    /// Opens the session and returns true if `nonce` belongs to the pending registration.
    fn on_registered(
        &mut self,
        ctx: &mut Context<'_>,
        client: u16,
        from: Node,
        nonce: u64,
        session: Session,
    ) -> bool {
        let state = &mut self.each[usize::from(client)];
        if !matches!(state.session, SessionState::Opening { nonce: pending, .. } if pending == nonce)
        {
            return false;
        }
        state.session = SessionState::Open(session);
        state.sequence = 0;
        state.favourite = Some(from);
        if std::mem::take(&mut state.lost) {
            ctx.count_milestone(Milestone::SessionReopened);
        }
        true
    }

    /// Handles an acknowledgement, which completes its request if that is still open.
    fn on_done(
        &mut self,
        ctx: &mut Context<'_>,
        client: u16,
        from: Node,
        id: RequestId,
        outcome: Outcome,
    ) -> Completion {
        let state = &mut self.each[usize::from(client)];
        let request = (state.number, id.session, id.sequence);
        let is_weak_read = self.weak_reads.on_reply(ctx, request, from, &outcome);
        if !is_weak_read {
            ctx.emit(&Event::Answered {
                client: state.number,
                session: id.session.0,
                sequence: id.sequence,
                outcome: &outcome,
            });
        }
        let Some(index) = state.find(id.session, id.sequence) else {
            self.learn(ctx, client, id, &outcome);
            return Completion::None;
        };
        let completion = match state.requests[index].read_mode {
            Some(_) if is_weak_read => Completion::WeakRead,
            Some(_) => Completion::ReplicaRead,
            None => {
                if state.requests[index].is_of_check() {
                    state.served_check = Some(from);
                }
                state.favourite = Some(from);
                Completion::AtLeader
            }
        };
        if let Some(log) = self.transactions_mut() {
            *log.answered.entry(from).or_default() += 1;
        }
        self.end_at(ctx, client, index, outcome);
        completion
    }

    /// Traces an acknowledgement of a request that has ended, if it tells the checkers something
    /// new: the outcome of a request that timed out, or a different value for a read.
    fn learn(&mut self, ctx: &mut Context<'_>, client: u16, id: RequestId, outcome: &Outcome) {
        let Outcome::Ok { result, .. } = outcome else {
            return;
        };
        let state = &mut self.each[usize::from(client)];
        let Some(past) = state.past.get_mut(&(id.session.0, id.sequence)) else {
            return;
        };
        match (&past.heard, result) {
            (None, _) => {
                past.heard = Some(result.clone());
                self.producers.on_acknowledged(&past.call);
                // Without a back-off, the writes that replace it would overload a slow, correct engine.
                if matches!(past.purpose, Purpose::Progress | Purpose::Marker(_)) {
                    state.timeout_doublings = (state.timeout_doublings + 1).min(MAX_DOUBLINGS);
                }
                ctx.emit(&Event::Learned {
                    process: past.process,
                    client: state.number,
                    outcome,
                });
                // The history now has this round's read of the key, so a retry would only add load.
                if past.purpose == Purpose::Audit
                    && past.since.time >= state.reads_since
                    && let call = past.call.clone()
                    && let Some(retry) = state.find_unsent_read(&call)
                {
                    self.end_at(ctx, client, retry, outcome.clone());
                }
            }
            (Some(Return::Value(first)), Return::Value(second)) if first != second => {
                self.reread += 1;
                ctx.emit(&Event::Reread {
                    process: REREAD + self.reread,
                    client: state.number,
                    call: &past.call,
                    since: past.since,
                    outcome,
                });
            }
            _ => {}
        }
    }

    fn on_refused(
        &mut self,
        ctx: &mut Context<'_>,
        client: u16,
        from: Node,
        id: RequestId,
        refusal: Refusal,
    ) {
        let mut redirect = match refusal {
            Refusal::Retry(hint) => hint.filter(|to| *to != from && u16::from(to.0) < ctx.replicas),
            Refusal::Never | Refusal::SessionGone => None,
        };
        let state = &mut self.each[usize::from(client)];
        // A replica that has served this check is probably only busy. Trying the others would spend the
        // check's deadline on the timeouts of those that stay down.
        if let Some(index) = state.find(id.session, id.sequence)
            && let request = &mut state.requests[index]
            && request.is_of_check()
            && redirect.is_none()
            && state.served_check == Some(from)
            && request.asked == from
            && !u64::from(request.attempts).is_multiple_of(ATTEMPTS_AT_BUSY_REPLICA)
        {
            (redirect, request.followed) = (Some(from), true);
        }
        if state.favourite.is_none_or(|preferred| preferred == from) {
            state.favourite = redirect;
        }
        if matches!(state.session, SessionState::Opening { .. }) {
            // A refusal of a registration carries the nonce in place of a sequence number.
            return self.on_registration_refused(ctx, client, from, id.sequence, redirect);
        }
        let Some(index) = state.find(id.session, id.sequence) else {
            return;
        };
        if refusal == Refusal::SessionGone {
            return self.on_session_gone(ctx, client, id.session);
        }
        let request = &state.requests[index];
        // Only the first refusal of the latest attempt counts.
        if request.asked == from && !request.refused {
            self.on_attempt_refused(ctx, client, index, refusal, redirect);
        }
    }

    /// Schedules the next registration if the refusal responds to the latest one.
    fn on_registration_refused(
        &mut self,
        ctx: &mut Context<'_>,
        client: u16,
        from: Node,
        refused_nonce: u64,
        redirect: Option<Node>,
    ) {
        let state = &mut self.each[usize::from(client)];
        let number = state.registration();
        if let SessionState::Opening {
            nonce,
            asked,
            next: next @ None,
            next_try,
        } = &mut state.session
            && *nonce == refused_nonce
            && *asked == from
        {
            let delay = match redirect {
                Some(_) => Span(1),
                None => backoff(ctx, client, number),
            };
            *next = redirect;
            *next_try = ctx.now + delay;
        }
    }

    /// Drops the session, and tells the checkers if the engine had no right to close it.
    fn on_session_gone(&mut self, ctx: &mut Context<'_>, client: u16, session: Session) {
        let state = &self.each[usize::from(client)];
        let fits_session_table = self.kept.is_some_and(|limit| self.asked_for <= limit);
        if fits_session_table && state.sequence <= REPLIES_KEPT {
            ctx.emit(&Event::SessionGone {
                client: state.number,
                session: session.0,
            });
        }
        self.lose_session(ctx, client);
    }

    /// Ends the request at `index`, or schedules its next attempt.
    fn on_attempt_refused(
        &mut self,
        ctx: &mut Context<'_>,
        client: u16,
        index: usize,
        refusal: Refusal,
        redirect: Option<Node>,
    ) {
        let state = &mut self.each[usize::from(client)];
        let request = &mut state.requests[index];
        let mut is_permanent = refusal == Refusal::Never;
        match &mut self.own {
            // The refusal is an abort, after which an audit tries again.
            Some(own) if own.transactions.is_some() => {
                is_permanent &= request.purpose != Purpose::Audit
            }
            Some(own) => own.permanent_refusals += u64::from(is_permanent),
            None => {}
        }
        if request.was_sent_once() && (is_permanent || request.on_refusal == OnRefusal::Fail) {
            ctx.count_milestone(Milestone::DefiniteRefusal);
            if request.weak_mode().is_none() {
                ctx.emit(&Event::Answered {
                    client: state.number,
                    session: request.session.0,
                    sequence: request.sequence,
                    outcome: &Outcome::Fail,
                });
            }
            return self.end_at(ctx, client, index, Outcome::Fail);
        }
        if is_permanent {
            // Another copy of the request may still take effect.
            return self.end_at(ctx, client, index, Outcome::Unknown);
        }
        // Back off on a second redirect in a row, because redirects may form a cycle.
        let delay = if redirect.is_some() && !request.followed {
            Span(1)
        } else {
            backoff(ctx, client, request.number)
        };
        request.refused = true;
        request.followed = redirect.is_some();
        request.next = redirect;
        request.next_try = ctx.now + delay;
    }
}

/// The most consecutive attempts of a check's request at one replica.
const ATTEMPTS_AT_BUSY_REPLICA: u64 = 8;

/// The identity of a request in the client protocol.
#[derive(Clone, Copy)]
struct RequestId {
    session: Session,
    sequence: u64,
}

/// Draws the delay before a refused request is retried: one to four times [`BACKOFF`].
fn backoff(ctx: &mut Context<'_>, client: u16, request: u16) -> Span {
    ctx.choices.about(DecisionTarget::Request(client, request));
    let label = StreamKey::link(Topic::Backoff, client, request);
    BACKOFF + Span(ctx.choices.draw(label, 3 * BACKOFF.0))
}
