//! The logic of a client, without I/O: finding the leader, sessions, retries, timeouts, and
//! [merging](Merger) concurrent calls.
//!
//! A *driver* owns the connections and the clock. It passes events to a [`ClientCore`], and then
//! performs each [`ClientAction`]. `synod-host` has a driver for TCP, and the simulator has one for
//! its network.
//!
//! A connection may lose frames, but must deliver each at most once. Otherwise a refusal would not
//! prove that an attempt had no effect.
//!
//! ```
//! use synod_engine::client::{Call, ClientAction, ClientCore, ClientOptions};
//! use synod_engine::ids::{NodeId, NodeSet, Slot};
//! use synod_engine::message::{Outcome, Reply, RequestId};
//! use synod_engine::time::Mono;
//!
//! let (now, r1) = (Mono(0), NodeId(0));
//! let mut client = ClientCore::new(ClientOptions::default(), NodeSet::from_iter([r1]), r1);
//! client.submit(now, Call::Read(b"query".as_slice().into()), "my read");
//! assert!(matches!(client.poll(now), Some(ClientAction::Connect(to)) if to == r1));
//! client.on_connected(r1);
//! assert!(matches!(client.poll(now), Some(ClientAction::Send { .. })));
//!
//! let outcome = Outcome::Read { below: Slot(3), result: b"answer".as_slice().into() };
//! client.on_reply(now, r1, Reply { to: RequestId::Nonce(0), outcome });
//! assert!(matches!(client.poll(now), Some(ClientAction::Complete("my read", Ok(_)))));
//! ```

mod call;
mod expiries;
mod merger;
mod merging;
mod route;
mod sessions;
#[cfg(test)]
mod tests;
mod window;

use std::collections::VecDeque;
use std::sync::Arc;

pub use call::{Answer, Call, CallError, Cause, ClientFrame};
use expiries::EarlyExpiries;
pub use merger::Merger;
use merging::{Callers, Merging};
use route::{Route, RouteStep};
use sessions::{SessionState, Sessions};
use window::Window;

use crate::ids::{NodeId, NodeSet, Sequence, SessionId};
use crate::message::{Outcome, Reply, Request, RequestId};
use crate::read::ReadRequest;
use crate::time::{Mono, Span, earlier};

/// The timeouts and limits of a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ClientOptions {
    /// The time after which a call ends with [`Cause::TimedOut`]. Default 10 s.
    pub timeout: Span,
    /// How long the client waits for a connection or a reply before it tries another node. It
    /// grows to 8 times this while no node answers. Default 300 ms.
    pub attempt_timeout: Span,
    /// The pause after `Busy`, and between two nodes that cannot serve. Default 10 ms.
    pub retry_delay: Span,
    /// The most sessions that the client uses at once. Each carries 256 writes in flight, and
    /// further writes wait. Default 16.
    pub max_sessions: usize,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            timeout: Span::from_millis(10_000),
            attempt_timeout: Span::from_millis(300),
            retry_delay: Span::from_millis(10),
            max_sessions: 16,
        }
    }
}

/// An action that the driver must perform. `T` is the tag that identifies a call to the driver.
#[derive(Clone, Debug)]
pub enum ClientAction<T> {
    /// Open a connection to this node, unless one is being opened. Report the result with
    /// [`on_connected`](ClientCore::on_connected) or [`on_disconnected`](ClientCore::on_disconnected).
    Connect(NodeId),
    /// Send a frame on an open connection.
    Send {
        /// The node.
        to: NodeId,
        /// The request.
        frame: ClientFrame,
    },
    /// The call with this tag has ended.
    Complete(T, Result<Answer, CallError>),
}

/// The number of a call or a registration. It is also the nonce of a read or a registration.
type CallId = u64;

/// A call that has not ended, or the registration of a session.
#[derive(Clone, Debug)]
struct Pending<T> {
    /// `None` for a registration.
    call: Option<(Call, Callers<T>)>,
    expires: Mono,
    /// The place of a write in its session, once it has one.
    numbered: Option<(SessionId, Sequence)>,
    /// The attempts that no node has refused. Each may take effect at any time.
    unrefused: u32,
    /// Whether the latest attempt acknowledged all earlier replies of its session.
    acknowledges_all: bool,
    /// When the latest attempt was sent, or `None` while the call waits to be sent.
    sent_at: Option<Mono>,
}

impl<T> Pending<T> {
    const fn route(&self) -> usize {
        match self.call {
            Some((Call::ReplicaRead { .. }, _)) => REPLICA,
            _ => LEADER,
        }
    }
}

/// The route of writes, registrations and leader reads.
/// Fixed: it is not a limit.
const LEADER: usize = 0;
/// The route of the reads that any replica serves.
/// Fixed: it is not a limit.
const REPLICA: usize = 1;

/// A client of one cluster. It executes each write at most once, however often it retries.
///
/// Calls that are in flight together may take effect in any order.
#[derive(Clone, Debug)]
pub struct ClientCore<T> {
    options: ClientOptions,
    members: NodeSet,
    connected: NodeSet,
    merging: Merging<T>,
    /// The first call expires first, except for those in `early`.
    pending: Window<Pending<T>>,
    early: EarlyExpiries,
    routes: [Route; 2],
    sessions: Sessions,
    /// The writes that wait for room in a session.
    unnumbered: VecDeque<CallId>,
    registration: Option<CallId>,
}

impl<T> ClientCore<T> {
    /// Creates a client that tries `first` before the other `members`.
    #[must_use]
    pub fn new(options: ClientOptions, members: NodeSet, first: NodeId) -> Self {
        Self::with_merger(options, members, first, None)
    }

    /// Like [`new`](Self::new). With a `merger`, the client merges calls that are submitted with
    /// the same `now` and with no [`poll`](Self::poll) in between.
    #[must_use]
    pub fn with_merger(
        options: ClientOptions,
        members: NodeSet,
        first: NodeId,
        merger: Option<Arc<dyn Merger>>,
    ) -> Self {
        Self {
            options,
            members,
            connected: NodeSet::default(),
            merging: Merging::new(merger),
            pending: Window::default(),
            early: EarlyExpiries::default(),
            routes: [Route::new(first, options), Route::new(first, options)],
            sessions: Sessions::default(),
            unnumbered: VecDeque::new(),
            registration: None,
        }
    }

    /// Replaces the nodes that the client tries. It also follows hints to other nodes.
    pub const fn set_members(&mut self, members: NodeSet) {
        self.members = members;
    }

    /// Starts a call. It ends with exactly one [`ClientAction::Complete`] that carries `tag`.
    pub fn submit(&mut self, now: Mono, call: Call, tag: T) {
        self.merging.add(call, tag, now + self.options.timeout);
        self.start_outgoing(now);
    }

    /// Reports that a connection to `node` is open.
    pub const fn on_connected(&mut self, node: NodeId) {
        self.connected.insert(node);
    }

    /// Reports that the connection to `node` has closed, or could not be opened.
    pub fn on_disconnected(&mut self, now: Mono, node: NodeId) {
        self.connected = self.connected.without(node);
        for route in [LEADER, REPLICA] {
            if self.routes[route].target() == node {
                self.change_target(now, route, None);
            }
        }
    }

    /// Handles a reply from `from`.
    pub fn on_reply(&mut self, now: Mono, from: NodeId, reply: Reply) {
        let id = match reply.to {
            RequestId::Nonce(id) => Some(id),
            RequestId::Numbered(session, sequence) => self.sessions.call(session, sequence),
        };
        let Some((id, pending)) = id.and_then(|id| Some((id, self.pending.get_mut(id)?))) else {
            return;
        };
        let route = pending.route();
        let is_current = from == self.routes[route].target();
        let answer = match reply.outcome {
            Outcome::Done { place, result } => Some(Answer::new(result, place.slot.next())),
            Outcome::Read { below, result } => Some(Answer::new(result, below)),
            Outcome::Registered(session) if pending.call.is_none() => {
                self.sessions.open(session);
                None
            }
            Outcome::Registered(_) => return,
            refusal => {
                pending.unrefused = pending.unrefused.saturating_sub(1);
                return self.on_refusal(now, id, is_current, &refusal);
            }
        };
        if let Some((session, _)) = pending.numbered {
            self.sessions.set_state(session, SessionState::Open);
        }
        if is_current {
            self.routes[route].on_progress(now);
        }
        let expires = pending.expires;
        let call = self.remove(id).and_then(|it| it.call);
        if let (Some((_, callers)), Some(answer)) = (call, answer) {
            self.merging.complete(callers, expires, Ok(answer));
        }
    }

    /// Handles the news that a node's `Busy` for `request` was
    /// [for lack of disk space](crate::notification::Notification::RefusedForSpace). The write ends
    /// with [`Cause::NoSpace`], unless another of its attempts may still take effect.
    pub fn on_no_space(&mut self, now: Mono, from: NodeId, request: RequestId) {
        let RequestId::Numbered(session, sequence) = request else {
            return;
        };
        let is_refused = |id: &CallId| self.pending.get(*id).is_some_and(|it| it.unrefused == 0);
        if let Some(id) = self.sessions.call(session, sequence).filter(is_refused) {
            if from == self.routes[LEADER].target() {
                self.routes[LEADER].on_progress(now);
            }
            self.fail(id, Cause::NoSpace);
        }
    }

    /// Ends all calls with [`Cause::Stopped`].
    pub fn stop(&mut self) {
        while let Some((id, _)) = self.pending.first() {
            self.fail(id, Cause::Stopped);
        }
        self.merging.flush();
        while let Some(unsent) = self.merging.next_outgoing() {
            let error = CallError::Failed(Cause::Stopped);
            self.merging
                .complete(unsent.callers, unsent.expires, Err(error));
        }
    }

    /// Returns the next action. Call this after any other method and at the
    /// [`deadline`](Self::deadline), until it returns `None`.
    pub fn poll(&mut self, now: Mono) -> Option<ClientAction<T>> {
        self.merging.flush();
        self.start_outgoing(now);
        while let Some((_, id)) = self.next_expiry().filter(|(expires, _)| *expires <= now) {
            let route = self.pending.get(id).map(Pending::route);
            self.fail(id, Cause::TimedOut);
            if let Some(route) = route.filter(|it| self.routes[*it].has_outlasted_a_call(now)) {
                self.change_target(now, route, None);
            }
        }
        if let Some((tag, result)) = self.merging.next_completed() {
            return Some(ClientAction::Complete(tag, result));
        }
        self.number_writes(now);
        (self.poll_route(now, LEADER)).or_else(|| self.poll_route(now, REPLICA))
    }

    /// Returns when [`poll`](Self::poll) must be called again, or `None` if no call is pending.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        let (expires, _) = self.next_expiry()?;
        let [leader, replica] = &self.routes;
        earlier(
            Some(expires),
            earlier(leader.deadline(), replica.deadline()),
        )
    }

    /// Whether the client may still send a request in `session`.
    #[must_use]
    pub fn uses_session(&self, session: SessionId) -> bool {
        self.sessions.contains(session)
    }

    fn next_expiry(&self) -> Option<(Mono, CallId)> {
        let first = self.pending.first().map(|(id, it)| (it.expires, id))?;
        Some(self.early.first().map_or(first, |early| early.min(first)))
    }

    fn start_outgoing(&mut self, now: Mono) {
        while let Some(outgoing) = self.merging.next_outgoing() {
            let is_write = matches!(outgoing.call, Call::Write(_));
            let id = self.insert(outgoing.expires, Some((outgoing.call, outgoing.callers)));
            if is_write {
                self.unnumbered.push_back(id);
            } else {
                self.enqueue(now, id);
            }
        }
    }

    fn insert(&mut self, expires: Mono, call: Option<(Call, Callers<T>)>) -> CallId {
        let id = self.pending.push(Pending {
            call,
            expires,
            numbered: None,
            unrefused: 0,
            acknowledges_all: false,
            sent_at: None,
        });
        self.early.insert(expires, id);
        id
    }

    fn remove(&mut self, id: CallId) -> Option<Pending<T>> {
        let pending = self.pending.remove(id)?;
        self.early.remove(pending.expires, id);
        if let Some((session, sequence)) = pending.numbered {
            self.sessions.release(session, sequence);
        }
        self.registration
            .take_if(|registration| *registration == id);
        Some(pending)
    }

    fn fail(&mut self, id: CallId, cause: Cause) {
        let Some(Pending {
            call: Some((call, callers)),
            expires,
            unrefused,
            ..
        }) = self.remove(id)
        else {
            return;
        };
        let error = match call {
            Call::Write(_) if unrefused > 0 => CallError::Unknown(cause),
            _ => CallError::Failed(cause),
        };
        self.merging.complete(callers, expires, Err(error));
    }

    /// Queues the next attempt of a call.
    fn enqueue(&mut self, now: Mono, id: CallId) {
        if let Some(pending) = self.pending.get_mut(id) {
            pending.sent_at = None;
            self.routes[pending.route()].enqueue(now, id);
        }
    }

    /// Gives waiting writes their sequence numbers, and registers a session if none has room.
    fn number_writes(&mut self, now: Mono) {
        while let Some(&id) = self.unnumbered.front() {
            if let Some(pending) = self.pending.get_mut(id) {
                pending.numbered = self.sessions.assign(id);
                if pending.numbered.is_none() {
                    break;
                }
                self.enqueue(now, id);
            }
            self.unnumbered.pop_front();
        }
        let has_room = || self.sessions.len() < self.options.max_sessions.max(1);
        if !self.unnumbered.is_empty() && self.registration.is_none() && has_room() {
            let id = self.insert(now + self.options.timeout, None);
            self.registration = Some(id);
            self.enqueue(now, id);
        }
    }

    fn on_refusal(&mut self, now: Mono, id: CallId, is_current: bool, refusal: &Outcome) {
        let Some(pending) = self.pending.get_mut(id) else {
            return;
        };
        let (route, is_current) = (pending.route(), is_current && pending.sent_at.is_some());
        match *refusal {
            Outcome::TooLarge => self.fail(id, Cause::TooLarge),
            Outcome::SessionGone => self.on_session_gone(id),
            Outcome::NotLeader { hint } if is_current => self.change_target(now, route, hint),
            Outcome::Busy if is_current => {
                self.enqueue(now, id);
                if self.routes[route].on_busy(now) {
                    self.change_target(now, route, None);
                }
            }
            _ => {}
        }
    }

    /// Numbers a write again, if no attempt can have executed under its old number.
    ///
    /// The session may only have been full of cached replies. It stays in use unless that is ruled
    /// out, because the cluster would keep the replies of an abandoned session until its eviction.
    fn on_session_gone(&mut self, id: CallId) {
        let Some(pending) = self.pending.get_mut(id) else {
            return;
        };
        let Some((session, sequence)) = pending.numbered else {
            return;
        };
        let state = if pending.acknowledges_all {
            SessionState::Evicted
        } else {
            SessionState::InDoubt
        };
        self.sessions.set_state(session, state);
        if pending.unrefused > 0 {
            return self.fail(id, Cause::SessionExpired);
        }
        (pending.numbered, pending.sent_at) = (None, None);
        self.sessions.release(session, sequence);
        self.unnumbered.push_back(id);
    }

    /// Moves a route to `hint` or to the next member, and queues its calls again.
    fn change_target(&mut self, now: Mono, route: usize, hint: Option<NodeId>) {
        let route = &mut self.routes[route];
        for (id, sent_at) in route.change_target(now, self.members, hint) {
            let pending = self.pending.get_mut(id);
            if let Some(pending) = pending.filter(|it| it.sent_at == Some(sent_at)) {
                pending.sent_at = None;
                route.requeue(id);
            }
        }
    }

    fn poll_route(&mut self, now: Mono, route: usize) -> Option<ClientAction<T>> {
        loop {
            let pending = &self.pending;
            let is_due = |id, sent_at| {
                pending.get(id).is_some_and(|it| {
                    let is_write = matches!(it.call, Some((Call::Write(_), _)));
                    it.sent_at == sent_at && (it.numbered.is_some() || !is_write)
                })
            };
            match self.routes[route].step(now, self.connected, is_due)? {
                RouteStep::Connect(node) => return Some(ClientAction::Connect(node)),
                RouteStep::Send(to, id) => {
                    let frame = self.attempt(now, id)?;
                    return Some(ClientAction::Send { to, frame });
                }
                RouteStep::Resend(id) => self.enqueue(now, id),
                RouteStep::GiveUp => self.change_target(now, route, None),
            }
        }
    }

    /// Counts an attempt of a call, and returns its request.
    fn attempt(&mut self, now: Mono, id: CallId) -> Option<ClientFrame> {
        let pending = self.pending.get_mut(id)?;
        pending.sent_at = Some(now);
        pending.unrefused += 1;
        Some(match pending.call.as_ref().map(|(call, _)| call.clone()) {
            None => ClientFrame::Request(Request::Register { nonce: id }),
            Some(Call::Read(operation)) => ClientFrame::Request(Request::Read {
                nonce: id,
                operation,
            }),
            Some(Call::ReplicaRead {
                operation,
                freshness,
                min_applied,
            }) => ClientFrame::Read(
                ReadRequest::new(id, freshness, operation).at_or_after(min_applied),
            ),
            Some(Call::Write(operation)) => {
                let (session, sequence) = pending.numbered?;
                let answered_below = self.sessions.answered_below(session)?;
                pending.acknowledges_all = answered_below == sequence;
                ClientFrame::Request(Request::Apply {
                    session,
                    sequence,
                    answered_below,
                    operation,
                })
            }
        })
    }
}
