//! Commands that are proposed alone, and requests that are aborted instead of answered late.

use super::Replica;
use super::pending_requests::RequestKey;
use crate::effects::Effects;
use crate::ids::ClientAddr;
use crate::leadership::Placement;
use crate::message::{Request, RequestId};
use crate::notification::Notification;
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::Now;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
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
        self.proposer.keep_alone(from, id);
        self.on_request(now, from, request, fx);
        let pending = self.pending_commands.waiting.get(&RequestKey::of(id, from));
        let is_taken = pending.is_some_and(|(_, ballot)| self.elector.leads() == Some(*ballot));
        if is_taken && placement == Placement::AloneAndLast {
            self.start_final_transfer(now.mono);
        }
    }

    /// Aborts the commands in flight of a leader that steps down, if the options ask for that.
    pub(super) fn abort_pending_commands(&mut self) {
        if !self.options.aborts_requests {
            return;
        }
        let pending = std::mem::take(&mut self.pending_commands);
        for (key, (client, _)) in pending.waiting.in_order() {
            let (client, request) = (*client, key.id);
            self.notify(Notification::Aborted { client, request });
        }
    }

    /// Aborts the pending attempt of `request` if its retry has come on another connection, which
    /// gets the reply instead.
    #[inline]
    pub(super) fn abort_earlier_attempt(&mut self, from: ClientAddr, request: RequestId) {
        if !self.options.aborts_requests {
            return;
        }
        let key = RequestKey::of(request, from);
        let earlier = self.pending_commands.waiting.get(&key);
        if let Some(client) = earlier.map(|it| it.0).filter(|client| *client != from) {
            self.notify(Notification::Aborted { client, request });
        }
    }
}
