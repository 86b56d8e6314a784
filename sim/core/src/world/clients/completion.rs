//! The end of a request: its entry in the history, and the state that the client keeps of it.

use synod_adapter::ids::Client;
use synod_adapter::workload::transactions::Transaction;
use synod_adapter::workload::{OpaqueCall, Payloads};
use synod_check::trace::event::{Event, Outcome};
use synod_linearizability::history::operation::Action;

use super::Clients;
use super::client::{Finished, PassedTimeout, Purpose, Request, SessionState};
use super::generator::draw_think_time;
use crate::world::context::Context;
use crate::world::counters::Milestone;
use crate::world::digest::DigestTag;

impl Clients {
    /// Ends the requests of `client` that have timed out. Their outcome is unknown.
    pub(super) fn give_up(&mut self, ctx: &mut Context<'_>, client: u16) {
        let now = ctx.now;
        while let Some(index) =
            (self.each[usize::from(client)].requests).position(0, |bounds| bounds.give_up_at <= now)
        {
            self.end_at(ctx, client, index, Outcome::Unknown);
        }
    }

    /// Handles the loss of a session. Requests that were sent in it end with an unknown outcome,
    /// and the others wait for the next session.
    pub(super) fn lose_session(&mut self, ctx: &mut Context<'_>, client: u16) {
        let state = &mut self.each[usize::from(client)];
        state.session = SessionState::None;
        state.lost = true;
        for request in state.requests.extract(|it| it.attempts > 0) {
            self.end(ctx, client, request, Outcome::Unknown);
        }
    }

    /// Stops the workload, and ends all open requests with an unknown outcome.
    pub fn close(&mut self, ctx: &mut Context<'_>) {
        self.stop();
        for index in 0..self.each.len() {
            let client = self.each[index].number.0;
            for request in self.each[index].requests.extract(|_| true) {
                self.end(ctx, client, request, Outcome::Unknown);
            }
        }
    }

    /// Removes the open request at `index` of `client`, and ends it.
    pub(super) fn end_at(
        &mut self,
        ctx: &mut Context<'_>,
        client: u16,
        index: usize,
        outcome: Outcome,
    ) {
        let request = self.each[usize::from(client)].requests.remove(index);
        self.end(ctx, client, request, outcome);
    }

    /// Ends a request that is no longer in the list of open requests.
    fn end(&mut self, ctx: &mut Context<'_>, client: u16, request: Request, mut outcome: Outcome) {
        let is_weak_read = request.weak_mode().is_some();
        let is_in_history = request.attempts > 0 && !is_weak_read;
        if is_in_history {
            self.record_return(ctx, client, &request, &outcome);
        }
        if outcome == Outcome::Fail {
            self.producers.on_refused(ctx, &request.call);
        }
        let state = &mut self.each[usize::from(client)];
        if is_in_history && outcome == Outcome::Unknown {
            // The operation may still take effect, so its history process is never reused.
            ctx.count_milestone(Milestone::UnknownOutcome);
            state.remember_ended(&request, None);
            if let Some(share) = request.burst.filter(|_| self.own.is_some()) {
                state.bursts[share].on_unknown_outcome();
            }
        } else {
            state.processes.push(request.process);
        }
        if let Outcome::Ok { result, .. } = &outcome {
            if let Some(own) = &mut self.own {
                own.on_result(state.number, &request.call, result);
            } else if let Some(key) = self.keys.index(&request.call.key) {
                state.remember_value(key, &request.call.action, result);
            }
            if is_in_history && !request.was_sent_once() && request.call.action == Action::Get {
                state.remember_ended(&request, Some(result));
            }
            self.acknowledged += u64::from(is_in_history);
            if request.purpose == Purpose::Workload {
                self.by_kind[request.call.action.kind()].answered += 1;
            }
        }
        if let (Some(own), Purpose::Script(_)) = (&self.own, request.purpose) {
            own.describe(&request.call, &mut outcome);
        }
        if request.purpose != Purpose::Workload {
            self.finished.push(Finished {
                client: state.number,
                purpose: request.purpose,
                call: request.call,
                outcome,
                is_sent: request.attempts > 0,
                timeout: match ctx.now {
                    now if now >= request.give_up_at => Some(PassedTimeout::Request),
                    now => (now >= request.next_try).then_some(PassedTimeout::Attempt),
                },
            });
        } else if !self.workload.open && request.burst.is_none() {
            let think = draw_think_time(ctx, &self.workload, client);
            state.lanes.push(ctx.now + think);
        }
    }

    /// Records the end of an operation in the statistics, the digest and the trace.
    fn record_return(
        &mut self,
        ctx: &mut Context<'_>,
        client: u16,
        request: &Request,
        outcome: &Outcome,
    ) {
        if let Some(log) = self.transactions_mut()
            && let Some(operation) = OpaqueCall::of(&request.call).map(OpaqueCall::operation)
            && let Some(transaction) = Transaction::decode(&Payloads::expand(operation.bytes))
        {
            let sender = ((Client(client), request.sequence), request.asked);
            log.on_end(
                (operation.kind, transaction),
                sender,
                (request.since, ctx.now),
            );
        }
        let invoked_at = request.since.time;
        self.service
            .on_complete(ctx.now, client, invoked_at, &request.call, outcome);
        let parties = u64::from(client) << 8 | u64::from(*outcome == Outcome::Unknown);
        ctx.mix_digest(DigestTag::Returned, parties, request.process.into());
        ctx.emit(&Event::Returned {
            process: request.process,
            client: self.each[usize::from(client)].number,
            outcome,
        });
    }
}
