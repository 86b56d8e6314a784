//! The task that connects a [`ClientCore`] to the clock and to its connections.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use synod_engine::client::{Answer, Call, CallError, ClientAction, ClientCore, ClientFrame};
use synod_engine::codec::request::decode_reply;
use synod_engine::ids::{NodeSet, Sequence, SessionId};
use synod_engine::message::{Outcome, Reply, RequestId};
use synod_engine::time::Mono;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use super::ClientSettings;
use super::connection::{self, Event};
use crate::clock::{self, Alarm};
use crate::names::{Address, NodeName};
use crate::net::Outbox;
use crate::net::envelope::{Envelope, Notice, Token};
use crate::net::frames::Chunk;
use crate::net::handshake::Members;

/// The shortest time between two searches among the seeds.
const DISCOVERY_PAUSE: Duration = Duration::from_millis(500);
/// The most calls that one turn takes, so that replies are handled in between.
const CALLS_PER_TURN: usize = 4096;

type Responder = oneshot::Sender<Result<Answer, CallError>>;
pub(super) type Submission = (Call, Responder);

/// A connection that is open or being opened.
struct Connection {
    outbox: Arc<Outbox>,
    /// The node's limit on a request, once the connection is open.
    max_request_bytes: usize,
}

pub(super) struct Driver {
    core: ClientCore<Responder>,
    settings: ClientSettings,
    members: Members,
    /// The first node and the address at which the client reached it.
    home: (NodeName, Address),
    connections: BTreeMap<NodeName, Connection>,
    tokens: BTreeMap<SessionId, Token>,
    submitted: mpsc::UnboundedReceiver<Submission>,
    room: Arc<AtomicUsize>,
    events: (mpsc::Sender<Event>, mpsc::Receiver<Event>),
    tasks: JoinSet<()>,
    is_discovering: bool,
    /// The number of calls that have ended and that no new call has followed yet.
    expected_calls: usize,
    scratch: Vec<u8>,
}

impl Driver {
    pub(super) fn new(
        settings: ClientSettings,
        home: (NodeName, Address),
        submitted: mpsc::UnboundedReceiver<Submission>,
        room: Arc<AtomicUsize>,
    ) -> Self {
        Self {
            core: ClientCore::with_merger(
                settings.options,
                NodeSet::default(),
                home.0.0,
                settings.merger.clone(),
            ),
            settings,
            members: Members::default(),
            home,
            connections: BTreeMap::new(),
            tokens: BTreeMap::new(),
            submitted,
            room,
            events: mpsc::channel(64),
            tasks: JoinSet::new(),
            is_discovering: false,
            expected_calls: 0,
            scratch: Vec::new(),
        }
    }

    /// Runs until all handles are dropped and their calls have ended.
    pub(super) async fn run(mut self) {
        let (mut alarm, mut calls, mut has_handles) = (Alarm::new(), Vec::new(), true);
        while has_handles || self.core.deadline().is_some() {
            let mut event = None;
            tokio::select! {
                biased;
                received = self.events.1.recv() => event = received,
                count = self.submitted.recv_many(&mut calls, CALLS_PER_TURN), if has_handles => has_handles = count > 0,
                () = alarm.ring(self.core.deadline()) => {}
            }
            if !calls.is_empty() && self.settings.merger.is_some() {
                self.gather(&mut calls).await;
            }
            let now = clock::mono();
            while let Some(next) = event {
                self.on_event(now, next);
                event = self.events.1.try_recv().ok();
            }
            for (call, responder) in calls.drain(..) {
                self.core.submit(now, call, responder);
            }
            while let Some(action) = self.core.poll(now) {
                self.perform(now, action);
            }
        }
    }

    /// Lets the callers that were just woken make their next calls, so that those can be merged. A
    /// multi-threaded runtime would otherwise run the driver after each single caller.
    async fn gather(&mut self, calls: &mut Vec<Submission>) {
        let received = calls.len();
        if received < self.expected_calls {
            tokio::task::yield_now().await;
            let more = std::iter::from_fn(|| self.submitted.try_recv().ok());
            calls.extend(more.take(CALLS_PER_TURN - received));
        }
        self.expected_calls = if calls.len() == received {
            0
        } else {
            self.expected_calls.saturating_sub(calls.len())
        };
    }

    /// Takes a node's list of the members, unless it is older than the known one.
    pub(super) fn learn(&mut self, members: Members) {
        if members.epoch >= self.members.epoch {
            self.core
                .set_members(members.addresses.keys().map(|node| node.0).collect());
            self.members = members;
        }
    }

    fn on_event(&mut self, now: Mono, event: Event) {
        match event {
            Event::Opened(node, welcome) => {
                if let Some(connection) = self.connections.get_mut(&node) {
                    connection.max_request_bytes = welcome.max_request_bytes;
                }
                self.learn(welcome.members);
                self.core.on_connected(node.0);
            }
            Event::Frames(node, chunk) => self.on_frames(now, node, &chunk),
            Event::Closed(node) => {
                self.connections.remove(&node);
                self.on_unreachable(now, node);
            }
            Event::Discovered(welcome) => {
                self.is_discovering = false;
                welcome
                    .into_iter()
                    .for_each(|welcome| self.learn(welcome.members));
            }
        }
    }

    fn on_frames(&mut self, now: Mono, node: NodeName, chunk: &Chunk) {
        for envelope in chunk.frames().filter_map(Envelope::parse) {
            match envelope {
                Envelope::Engine(token, frame) => {
                    if let Ok((_, reply)) = decode_reply(frame) {
                        self.on_reply(now, node, token, reply);
                    }
                }
                Envelope::Notice(Notice::Members(members)) => self.learn(members),
                Envelope::Notice(Notice::Token { session, token }) => {
                    self.tokens
                        .entry(SessionId(session))
                        .and_modify(|known| *known = token);
                }
                Envelope::Notice(Notice::NoSpace { session, sequence }) => {
                    let request = RequestId::Numbered(SessionId(session), Sequence(sequence));
                    self.core.on_no_space(now, node.0, request);
                }
                Envelope::Notice(Notice::Refused(refusal)) => {
                    tracing::warn!("{node} closed the connection: {refusal}");
                }
            }
        }
    }

    fn on_reply(&mut self, now: Mono, node: NodeName, token: Option<Token>, reply: Reply) {
        if let (Outcome::Registered(session), Some(token)) = (&reply.outcome, token) {
            self.tokens
                .retain(|known, _| self.core.uses_session(*known));
            self.tokens.insert(*session, token);
        }
        self.core.on_reply(now, node.0, reply);
    }

    fn perform(&mut self, now: Mono, action: ClientAction<Responder>) {
        match action {
            ClientAction::Connect(node) => self.connect(now, NodeName(node)),
            ClientAction::Send { to, frame } => self.send(now, NodeName(to), &frame),
            ClientAction::Complete(responder, result) => {
                self.room.fetch_add(1, Relaxed);
                self.expected_calls = self.expected_calls.saturating_add(1);
                let _ = responder.send(result);
            }
        }
    }

    fn send(&mut self, now: Mono, to: NodeName, frame: &ClientFrame) {
        let Some(connection) = self.connections.get(&to) else {
            return;
        };
        let bytes = frame.encode(&mut self.scratch, self.settings.cluster.0);
        // These are the node's own answers. It would close the connection for an oversized frame.
        let outcome = if bytes.len() + size_of::<Token>() >= connection.max_request_bytes {
            Outcome::TooLarge
        } else if connection.outbox.is_full() {
            Outcome::Busy
        } else {
            let token = frame
                .session()
                .and_then(|session| self.tokens.get(&session).copied());
            return connection
                .outbox
                .push(|out| Envelope::Engine(token, &bytes).put(out));
        };
        self.core.on_reply(
            now,
            to.0,
            Reply {
                to: frame.id(),
                outcome,
            },
        );
    }

    fn connect(&mut self, now: Mono, node: NodeName) {
        if self.connections.contains_key(&node) {
            return;
        }
        let home = (node == self.home.0).then_some(&self.home.1);
        let Some(address) = self.members.addresses.get(&node).or(home).cloned() else {
            return self.on_unreachable(now, node);
        };
        let outbox = Arc::<Outbox>::default();
        self.connections.insert(
            node,
            Connection {
                outbox: outbox.clone(),
                max_request_bytes: 0,
            },
        );
        self.spawn(connection::run(
            self.settings.clone(),
            node,
            address,
            outbox,
            self.events.0.clone(),
        ));
    }

    /// Moves on to another node, and asks the seeds whether the members have changed.
    fn on_unreachable(&mut self, now: Mono, node: NodeName) {
        self.core.on_disconnected(now, node.0);
        if !std::mem::replace(&mut self.is_discovering, true) {
            let (settings, events) = (self.settings.clone(), self.events.0.clone());
            self.spawn(async move {
                tokio::time::sleep(DISCOVERY_PAUSE).await;
                let found = connection::discover(&settings).await;
                let _ = events
                    .send(Event::Discovered(found.ok().map(|(_, welcome)| welcome)))
                    .await;
            });
        }
    }

    fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        while self.tasks.try_join_next().is_some() {}
        self.tasks.spawn(task);
    }
}
