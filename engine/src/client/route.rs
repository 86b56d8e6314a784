//! The choice of the node that gets a client's calls, and the timers of their attempts.
//!
//! After a change of the target, a route has one call in flight until that call succeeds. A node
//! that hangs therefore makes the outcome of only one more write uncertain.

use std::collections::VecDeque;

use super::{CallId, ClientOptions};
use crate::ids::{NodeId, NodeSet};
use crate::time::{Mono, Span, earlier};

/// The next thing that a route needs.
pub(super) enum RouteStep {
    Connect(NodeId),
    Send(NodeId, CallId),
    /// The target answers other calls, but has lost this one.
    Resend(CallId),
    /// The target does not answer.
    GiveUp,
}

/// The calls that go to one node.
#[derive(Clone, Debug)]
pub(super) struct Route {
    options: ClientOptions,
    target: NodeId,
    /// The last member that was tried without a hint. Hints cannot keep a member from its turn.
    rotation: NodeId,
    /// The calls to send. Like `sent`, it may have stale entries, which are skipped.
    unsent: VecDeque<CallId>,
    /// The attempts at the target and their times, oldest first.
    sent: VecDeque<(CallId, Mono)>,
    /// When the route asked for a connection to the target.
    connecting_since: Option<Mono>,
    paused_until: Option<Mono>,
    /// When the target last answered a call, or else when the route started to wait for it.
    progress_at: Mono,
    /// Whether the target has answered a call.
    is_proven: bool,
    /// The changes of the target since the last answer.
    changes: u32,
    /// The timeouts since the last answer.
    timeouts: u32,
}

impl Route {
    pub(super) const fn new(target: NodeId, options: ClientOptions) -> Self {
        Self {
            options,
            target,
            rotation: target,
            unsent: VecDeque::new(),
            sent: VecDeque::new(),
            connecting_since: None,
            paused_until: None,
            progress_at: Mono(0),
            is_proven: false,
            changes: 0,
            timeouts: 0,
        }
    }

    pub(super) const fn target(&self) -> NodeId {
        self.target
    }

    pub(super) fn enqueue(&mut self, now: Mono, id: CallId) {
        if self.unsent.is_empty() && self.sent.is_empty() {
            self.progress_at = now;
        }
        self.unsent.push_back(id);
    }

    /// Queues a call ahead of all others.
    pub(super) fn requeue(&mut self, id: CallId) {
        self.unsent.push_front(id);
    }

    pub(super) const fn on_progress(&mut self, now: Mono) {
        (self.progress_at, self.is_proven) = (now, true);
        (self.changes, self.timeouts) = (0, 0);
    }

    /// Pauses the route. Returns whether the target has served nothing for too long.
    pub(super) fn on_busy(&mut self, now: Mono) -> bool {
        self.paused_until
            .get_or_insert(now + self.options.retry_delay);
        now - self.progress_at >= self.attempt_timeout()
    }

    /// Whether the route has waited for its target for the whole timeout of a call. An attempt's timeout can be
    /// longer than that, and then never expires if the calls come one at a time.
    pub(super) fn has_outlasted_a_call(&self, now: Mono) -> bool {
        let is_waiting = !self.unsent.is_empty() || !self.sent.is_empty();
        is_waiting && now - self.progress_at >= self.options.timeout
    }

    /// Moves to `hint`, or else to the next member. Returns the attempts at the old target, newest
    /// first.
    pub(super) fn change_target(
        &mut self,
        now: Mono,
        members: NodeSet,
        hint: Option<NodeId>,
    ) -> impl Iterator<Item = (CallId, Mono)> + use<> {
        let others = members.without(self.target);
        self.target = hint.unwrap_or_else(|| {
            let later = others.iter().find(|node| *node > self.rotation);
            self.rotation = later
                .or_else(|| others.iter().next())
                .unwrap_or(self.target);
            self.rotation
        });
        // Two changes normally reach the leader. Hints may also form a cycle.
        self.changes = self.changes.saturating_add(1);
        self.paused_until = (self.changes > 2).then(|| now + self.options.retry_delay);
        (self.progress_at, self.is_proven, self.connecting_since) = (now, false, None);
        std::mem::take(&mut self.sent).into_iter().rev()
    }

    /// Returns the next step. `is_due(id, sent_at)` tells whether the call is pending, and was last
    /// sent at that time or, for `None`, is ready to be sent.
    pub(super) fn step(
        &mut self,
        now: Mono,
        connected: NodeSet,
        is_due: impl Fn(CallId, Option<Mono>) -> bool,
    ) -> Option<RouteStep> {
        while let Some(&(id, sent_at)) = self.sent.front() {
            if !is_due(id, Some(sent_at)) {
                self.sent.pop_front();
            } else if now < sent_at + self.attempt_timeout() {
                break;
            } else if self.progress_at > sent_at {
                return Some(RouteStep::Resend(id));
            } else {
                return Some(self.time_out());
            }
        }
        while self.unsent.front().is_some_and(|id| !is_due(*id, None)) {
            self.unsent.pop_front();
        }
        self.paused_until.take_if(|until| *until <= now);
        let is_connected = connected.contains(self.target);
        if is_connected || self.unsent.is_empty() {
            self.connecting_since = None;
        }
        if self.unsent.is_empty() || self.paused_until.is_some() {
            return None;
        }
        if !is_connected {
            let Some(since) = self.connecting_since else {
                self.connecting_since = Some(now);
                return Some(RouteStep::Connect(self.target));
            };
            return (now >= since + self.attempt_timeout()).then(|| self.time_out());
        }
        if !self.is_proven && !self.sent.is_empty() {
            return None;
        }
        let id = self.unsent.pop_front()?;
        self.sent.push_back((id, now));
        Some(RouteStep::Send(self.target, id))
    }

    pub(super) fn deadline(&self) -> Option<Mono> {
        let waits_since = earlier(self.sent.front().map(|(_, at)| *at), self.connecting_since);
        earlier(
            waits_since.map(|since| since + self.attempt_timeout()),
            self.paused_until,
        )
    }

    const fn time_out(&mut self) -> RouteStep {
        self.timeouts = self.timeouts.saturating_add(1);
        RouteStep::GiveUp
    }

    fn attempt_timeout(&self) -> Span {
        self.options
            .attempt_timeout
            .backed_off(self.timeouts)
            .max(Span(1))
    }
}
