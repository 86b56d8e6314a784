//! The task that owns the engine's node, and passes it every input.

use std::any::Any;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use synod_engine::ids::ClientAddr;
use synod_engine::io::{Halt, Input, Output, Sink};
use synod_engine::membership::Standing;
use synod_engine::node::Node;
use synod_engine::notification::Notification;
use synod_engine::probe::Probe;
use synod_engine::streaming::StreamingStateMachine;
use synod_engine::time::{Now, Span};
use synod_port::files::{DiskError, DiskOk, DiskOp, OpId};
use synod_port::memory::MemoryOp;
use tokio::sync::{mpsc, oneshot};

use super::address_book::is_replaced;
use super::clients::Clients;
use super::inbound::ClientInput;
use super::operator::{Operator, StateStream};
use super::peers::Peers;
use super::session_guard::SessionGuard;
use super::watchdog::{Watchdog, WatchdogTimes};
use crate::admin::protocol::{AdminReply, AdminRequest};
use crate::clock::{self, Alarm};
use crate::data_dir::Manifest;
use crate::disk::{Completion, DiskThreads, is_segment};
use crate::error::HostError;
use crate::host::Exit;
use crate::names::{Address, MemberName, NodeName};
use crate::net::envelope::Notice;
use crate::net::frames::Chunk;
use crate::net::handshake::{Caller, Role, Welcome};
use crate::net::{Outbox, Refusal, Transport};
use crate::random::random;
use crate::status::Counters;

/// The interval of the loop's own periodic work.
const TICK: Duration = Duration::from_millis(100);
/// The [work](EventLoop::work) after which a turn leaves the frames of peers, and those of clients,
/// to the next turn. The connections, which share the thread, also run after this much work.
const TURN_BYTES: u64 = 1 << 20;
/// The most refusals that are logged per second.
const LOGGED_REFUSALS: u32 = 10;

/// A request to the event loop from another task or thread.
pub(crate) enum Command {
    /// Admits a caller that has passed the gate. A client gets an address.
    Admit {
        caller: Caller,
        name: String,
        outbox: Arc<Outbox>,
        answer: oneshot::Sender<Result<(Option<ClientAddr>, Welcome), Refusal>>,
    },
    /// A connection from this peer, which announced this address, has ended.
    PeerLeft(MemberName, Address),
    /// Counts and logs a refused connection.
    Refused(String),
    Admin(AdminRequest, oneshot::Sender<AdminReply>),
    /// Asks for a checkpoint of the state.
    Checkpoint(oneshot::Sender<Option<StateStream>>),
    /// Calls a function with the state machine, or drops it if the node has no state.
    ReadState(StateReader),
    /// Gives up the leadership for good. The answer tells whether a transfer has started.
    Resign(oneshot::Sender<bool>),
    /// Asks for an answer once the node has been removed.
    AwaitRemoval(oneshot::Sender<()>),
    Stop,
}

pub(crate) type StateReader = Box<dyn FnOnce(&dyn Any) + Send>;

/// The receiving ends of the loop's channels.
pub(crate) struct Inboxes {
    pub disk: mpsc::UnboundedReceiver<Completion>,
    pub commands: mpsc::UnboundedReceiver<Command>,
    pub peers: mpsc::Receiver<(MemberName, Chunk)>,
    pub clients: mpsc::Receiver<(ClientAddr, ClientInput)>,
}

/// The application's callback for the engine's notifications.
pub(crate) type NotificationHook = Box<dyn FnMut(&Notification) + Send>;

/// Routes the node's outputs.
pub(super) struct Router {
    pub peers: Peers,
    pub clients: Clients,
    pub counters: Counters,
    /// The bytes of the frames and the disk writes that the node has taken and produced.
    bytes_moved: u64,
    disk: DiskThreads,
    /// The fsyncs of segments, which their writes have included.
    done_syncs: Vec<OpId>,
    notifications: Vec<Notification>,
    halt: Option<Halt>,
}

impl Sink for Router {
    #[inline]
    fn push(&mut self, output: Output) {
        if let Output::Send { bytes, .. }
        | Output::Reply { bytes, .. }
        | Output::Disk {
            what: DiskOp::Write { data: bytes, .. },
            ..
        } = &output
        {
            self.bytes_moved += bytes.len() as u64;
        }
        match output {
            Output::Send { to, bytes } if self.peers.send(NodeName(to), &bytes) => {
                self.counters.peer_bytes_sent += bytes.len() as u64;
            }
            Output::Send { .. } => self.counters.peer_frames_dropped += 1,
            Output::Reply { to, bytes } => self.clients.reply(to, &bytes),
            Output::Disk {
                op,
                what: DiskOp::Sync(file),
            } if is_segment(file) => self.done_syncs.push(op),
            Output::Disk { op, what } => self.disk.submit(op, what),
            Output::Ready => {}
            Output::Halt(halt) => self.halt = Some(halt),
        }
    }

    fn free_disk_bytes(&self) -> Option<u64> {
        self.disk.free_bytes()
    }

    /// The writes block, so none outlives the lock on the directory.
    fn has_late_writes(&self) -> bool {
        false
    }

    fn supports_memory(&self) -> bool {
        true
    }

    fn memory(&mut self, op: MemoryOp) {
        if let MemoryOp::Store { data, .. } = &op {
            self.counters.bytes_written += data.len() as u64;
        }
        self.disk.submit_memory_op(op);
    }

    fn wants_notifications(&self) -> bool {
        true
    }

    fn notify(&mut self, notification: Notification) {
        self.notifications.push(notification);
    }
}

pub(crate) struct EventLoop<M: StreamingStateMachine, P: Probe> {
    node: Node<M, P>,
    router: Router,
    operator: Operator,
    inboxes: Inboxes,
    manifest: Manifest,
    max_request_bytes: usize,
    hook: NotificationHook,
    /// The start of the current second, and the refusals in it.
    refusal_rate: (Instant, u32),
    removal_waiters: Vec<oneshot::Sender<()>>,
}

impl<M: StreamingStateMachine<Checkpoint: Send + 'static> + 'static, P: Probe> EventLoop<M, P> {
    pub(crate) fn new(
        node: Node<M, P>,
        (manifest, own_version): (Manifest, synod_engine::membership::MachineVersion),
        (transport, disk, inboxes): (Arc<dyn Transport>, DiskThreads, Inboxes),
        (max_clients, max_request_bytes): (usize, usize),
        hook: NotificationHook,
    ) -> Self {
        let router = Router {
            peers: Peers::new(transport, manifest.clone()),
            clients: Clients::new(
                max_clients,
                SessionGuard::new(&manifest.cluster, manifest.node),
            ),
            counters: Counters::default(),
            bytes_moved: 0,
            disk,
            done_syncs: Vec::new(),
            notifications: Vec::new(),
            halt: None,
        };
        let operator = Operator::new(&manifest, own_version);
        let refusal_rate = (Instant::now(), 0);
        Self {
            node,
            router,
            operator,
            inboxes,
            manifest,
            max_request_bytes,
            hook,
            refusal_rate,
            removal_waiters: Vec::new(),
        }
    }

    /// Boots the node, and returns its identity once it has recovered.
    pub(crate) async fn recover(&mut self) -> Result<MemberName, HostError> {
        self.step(clock::now(), Input::Boot { entropy: random() });
        let mut alarm = Alarm::new();
        loop {
            self.check_halt()?;
            if let Some(member) = self.node.member_id().map(MemberName) {
                for loss in self.node.redundancy_losses() {
                    tracing::warn!("the node starts with less redundancy: {loss}");
                }
                let address = self.manifest.address.clone();
                self.router.peers.me = Some(member);
                self.router
                    .peers
                    .edit_book(|book| book.announce(member, address));
                self.adopt_membership();
                self.operator.on_recovered(&self.node);
                return Ok(member);
            }
            self.on_notifications();
            tokio::select! {
                Some(completion) = self.inboxes.disk.recv() => self.on_disk(clock::now(), completion)?,
                () = alarm.ring(self.node.deadline()) => self.step(clock::now(), Input::Deadline),
            }
        }
    }

    /// Returns the node's address in its membership, if that is not the one in its manifest.
    pub(crate) fn former_address(&self) -> Option<&Address> {
        let configured = self.router.peers.book().configured(self.manifest.node);
        configured.filter(|it| **it != self.manifest.address)
    }

    /// Serves until the node stops.
    ///
    /// Each turn takes all inputs that have arrived, and only then reads the clock, as leases
    /// require. The requests of one turn share that reading, so they also share a batch. Frames
    /// beyond [`TURN_BYTES`] wait for later turns, so that timers run on time.
    pub(crate) async fn run(
        &mut self,
        stops_when_removed: bool,
        times: WatchdogTimes,
    ) -> Result<Exit, HostError> {
        let counter = self.node.count_commands().unwrap_or_default();
        let mut watchdog = Watchdog::start(times, self.router.peers.duplicate(), counter)?;
        let (mut disk, mut commands, mut yield_at) = (vec![], vec![], TURN_BYTES);
        let (mut peers, mut clients) = (VecDeque::new(), VecDeque::new());
        let (mut alarm, mut ticks) = (Alarm::new(), tokio::time::interval(TICK));
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let inboxes = &mut self.inboxes;
            let mut is_tick = false;
            // Taking no more than the waiting frames keeps the channels' backpressure.
            let has_frames = !peers.is_empty() || !clients.is_empty();
            let takes_peers = peers.is_empty();
            let takes_clients = clients.is_empty() && !self.operator.delays_clients();
            tokio::select! {
                biased;
                Some(input) = inboxes.disk.recv() => disk.push(input),
                Some(input) = inboxes.peers.recv(), if takes_peers => peers.push_back(input),
                Some(input) = inboxes.clients.recv(), if takes_clients => clients.push_back(input),
                Some(input) = inboxes.commands.recv() => commands.push(input),
                _ = ticks.tick() => is_tick = true,
                () = std::future::ready(()), if has_frames => {}
                () = alarm.ring(self.node.deadline()) => {}
            }
            disk.extend(std::iter::from_fn(|| inboxes.disk.try_recv().ok()));
            if takes_peers {
                peers.extend(std::iter::from_fn(|| inboxes.peers.try_recv().ok()));
            }
            if takes_clients {
                clients.extend(std::iter::from_fn(|| inboxes.clients.try_recv().ok()));
            }
            commands.extend(std::iter::from_fn(|| inboxes.commands.try_recv().ok()));

            let now = clock::now();
            let started = now.mono;
            watchdog.begin_turn(started, self.node.keepalive(), &self.router.peers);
            for completion in disk.drain(..) {
                self.on_disk(now, completion)?;
            }
            self.take_turn(&mut peers, |this, (sender, chunk), limit| {
                this.router.peers.on_frames(*sender);
                let from = sender.0.node;
                chunk.consume(|bytes| {
                    this.step(now, Input::Message { from, bytes });
                    this.work() < limit
                })
            });
            self.take_turn(&mut clients, |this, (from, input), limit| {
                this.on_client(now, *from, input, limit)
            });
            for command in commands.drain(..) {
                if let Some(exit) = self.on_command(now, command) {
                    return Ok(exit);
                }
            }
            let mut now = self.read_clock_after(now, times.interval);
            if self
                .node
                .deadline()
                .is_some_and(|deadline| deadline <= now.mono)
            {
                self.step(now, Input::Deadline);
                now = self.read_clock_after(now, times.interval);
            }
            if is_tick {
                watchdog.update_addresses(&self.router.peers);
                self.operator.tick(&mut self.node, now, &mut self.router);
                if let Some(status) = self.node.status(now) {
                    self.operator.assess(now, &status, &self.router);
                }
            }
            self.on_notifications();
            self.check_halt()?;
            watchdog.end_turn();
            if self.work() >= yield_at || now.mono - started >= times.interval {
                yield_at = self.work() + TURN_BYTES;
                tokio::task::yield_now().await;
            }
            // Waiting for a tick lets the last replies and greetings leave.
            if is_tick
                && self
                    .operator
                    .has_left(self.node.standing() == Some(Standing::Removed))
            {
                if stops_when_removed {
                    return Ok(Exit::Removed);
                }
                for waiter in self.removal_waiters.drain(..) {
                    let _ = waiter.send(());
                }
            }
        }
    }

    /// Reads the clock after steps that began at `before`, and tells the node if they took `long` or more.
    fn read_clock_after(&mut self, before: Now, long: Span) -> Now {
        let now = clock::now();
        if now.mono - before.mono >= long {
            self.node.resume_after(now.mono - before.mono, now);
        }
        now
    }

    /// Returns a measure of the loop's work so far: the bytes that the node has moved and applied.
    fn work(&self) -> u64 {
        self.router.bytes_moved + self.node.bytes_applied()
    }

    /// Handles one turn's share of `queue`. `handle` gets the work at which it must stop, and returns
    /// whether a part of the input is left.
    fn take_turn<T>(
        &mut self,
        queue: &mut VecDeque<T>,
        mut handle: impl FnMut(&mut Self, &mut T, u64) -> bool,
    ) {
        let limit = self.work() + TURN_BYTES;
        while let Some(input) = queue.front_mut().filter(|_| self.work() < limit) {
            if !handle(self, input, limit) {
                queue.pop_front();
            }
        }
    }

    #[inline(never)]
    fn step(&mut self, now: Now, input: Input<'_>) {
        if let Input::Message { bytes, .. } | Input::Request { bytes, .. } = input {
            self.router.bytes_moved += bytes.len() as u64;
        }
        self.node.step(now, input, &mut self.router);
        while let Some(op) = self.router.done_syncs.pop() {
            let result = Ok(DiskOk::Done);
            self.node
                .step(now, Input::Disk { op, result }, &mut self.router);
        }
    }

    fn on_disk(&mut self, now: Now, completion: Completion) -> Result<(), HostError> {
        let (result, counters) = (completion.result?, &mut self.router.counters);
        match (&completion.op, &result) {
            // A full disk has its own metric, and the engine tests it several times per second.
            (_, Err(DiskError::Io)) => counters.disk_errors += 1,
            (DiskOp::Write { file, data, .. }, Ok(_)) if file.as_str().starts_with("reserve-") => {
                counters.bytes_preallocated += data.len() as u64
            }
            (DiskOp::Write { data, .. }, Ok(_)) => counters.bytes_written += data.len() as u64,
            _ => {}
        }
        let is_sync = match completion.op {
            DiskOp::Write { file, .. } => is_segment(file),
            ref op => matches!(op, DiskOp::Sync(_) | DiskOp::SyncDir),
        };
        if is_sync && result.is_ok() {
            counters.syncs += 1;
            counters.sync_nanos += clock::nanos(completion.took);
        }
        self.step(
            now,
            Input::Disk {
                op: completion.id,
                result,
            },
        );
        Ok(())
    }

    /// Handles a client's input until the work reaches `limit`. Returns whether frames are left.
    fn on_client(
        &mut self,
        now: Now,
        from: ClientAddr,
        input: &mut ClientInput,
        limit: u64,
    ) -> bool {
        let chunk = match input {
            ClientInput::Frames(chunk) => chunk,
            ClientInput::Closed(refusal) => {
                self.close_client(from, refusal.take());
                return false;
            }
        };
        let drops = self.node.drops();
        let has_more = chunk.consume(|frame| {
            match self.router.clients.request(from, frame) {
                Some(Ok(bytes)) => {
                    self.step(now, Input::Request { from, bytes });
                    self.router.counters.requests += 1;
                }
                Some(Err(refusal)) => self.close_client(from, Some(refusal)),
                None => {}
            }
            self.work() < limit
        });
        if self.node.drops() != drops {
            let reason = "a request is malformed, or belongs to another cluster".to_owned();
            self.close_client(from, Some(Refusal::Protocol(reason)));
        }
        has_more
    }

    fn close_client(&mut self, client: ClientAddr, refusal: Option<Refusal>) {
        if let (Some(name), Some(refusal)) =
            (self.router.clients.close(client, refusal.clone()), refusal)
        {
            self.on_refused(&format!("{name}: {refusal}"));
        }
    }

    fn on_refused(&mut self, text: &str) {
        self.router.counters.refusals += 1;
        if self.refusal_rate.0.elapsed() >= Duration::from_secs(1) {
            self.refusal_rate = (Instant::now(), 0);
        }
        self.refusal_rate.1 += 1;
        if self.refusal_rate.1 <= LOGGED_REFUSALS {
            tracing::warn!("refused {text}");
        }
    }

    fn on_command(&mut self, now: Now, command: Command) -> Option<Exit> {
        let (node, router) = (&mut self.node, &mut self.router);
        match command {
            Command::Admit {
                caller,
                name,
                outbox,
                answer,
            } => {
                if let Some(admitted) = self.admit(caller, name, outbox) {
                    drop(answer.send(admitted));
                }
            }
            Command::PeerLeft(member, address) => {
                router
                    .peers
                    .edit_book(|book| book.disconnect(member, &address));
            }
            Command::Refused(text) => self.on_refused(&text),
            Command::Admin(request, answer) => {
                drop(answer.send(self.operator.execute(node, now, request, router)));
            }
            Command::Checkpoint(answer) => drop(answer.send(StateStream::of(node))),
            Command::ReadState(read) => read(node.applied_state()?.1),
            Command::Resign(answer) => drop(answer.send(self.operator.resign(node, now, router))),
            Command::AwaitRemoval(answer) => {
                self.removal_waiters.retain(|waiter| !waiter.is_closed());
                self.removal_waiters.push(answer);
            }
            Command::Stop if node.standing() == Some(Standing::Removed) => {
                return Some(Exit::Removed);
            }
            Command::Stop => return Some(Exit::Stopped),
        }
        None
    }

    fn admit(
        &mut self,
        caller: Caller,
        name: String,
        outbox: Arc<Outbox>,
    ) -> Option<Result<(Option<ClientAddr>, Welcome), Refusal>> {
        let (membership, Router { peers, clients, .. }) =
            (self.node.membership()?, &mut self.router);
        let client = match caller.hello.role {
            Role::Peer { member, .. }
                if is_replaced(membership, member) || member.node() == self.manifest.node =>
            {
                Err(Refusal::Replaced(member))
            }
            Role::Peer {
                member, address, ..
            } => {
                peers.edit_book(|book| book.connect(member, address));
                Ok(None)
            }
            Role::Client => clients.admit(name, outbox, !caller.knows_secret).map(Some),
            Role::Admin => Ok(None),
        };
        let welcome = Welcome {
            version: caller.version,
            member: peers.me?,
            members: peers.book().members(membership),
            max_request_bytes: self.max_request_bytes,
        };
        Some(client.map(|client| (client, welcome)))
    }

    fn on_notifications(&mut self) {
        for notification in std::mem::take(&mut self.router.notifications) {
            log(&notification, || self.node.status(Now::default()));
            if matches!(notification, Notification::MembershipChanged { .. }) {
                self.adopt_membership();
            }
            if let Notification::RefusedForSpace { client, request } = notification {
                self.router.clients.explain_refusal(client, request);
            }
            (self.hook)(&notification);
        }
    }

    fn adopt_membership(&mut self) {
        if let Some(membership) = self.node.membership() {
            self.router
                .peers
                .edit_book(|book| book.adopt(membership, self.manifest.node));
            self.router.clients.announce(Notice::Members(
                self.router.peers.book().members(membership),
            ));
        }
    }

    fn check_halt(&self) -> Result<(), HostError> {
        let Some(halt) = self.router.halt else {
            return Ok(());
        };
        let cause = self.node.halt_cause().map(|cause| cause.to_string());
        let cause = cause.or_else(|| self.node.unsupported().map(|it| it.to_string()));
        let mut detail = cause.unwrap_or_else(|| halt.to_string());
        if let Some(error) = self.node.machine_error() {
            detail += &format!(": {error}; start the node again once the cause is gone");
        } else if matches!(halt, Halt::TwoValuesChosen(_) | Halt::SnapshotForeign) {
            detail += "; if the state machine has a bug, see \"Recovering from a bug\" in Synod's engine/docs/embedding.md";
        }
        Err(HostError::Halted { halt, detail })
    }
}

fn log(notification: &Notification, status: impl FnOnce() -> Option<synod_engine::status::Status>) {
    use tracing::{debug, info, warn};
    match notification {
        Notification::Leading(ballot) => info!("leading at ballot {ballot}"),
        Notification::SteppedDown(ballot) => info!("stepped down from ballot {ballot}"),
        Notification::LeaderChanged(Some(leader)) => info!("the leader is {leader}"),
        Notification::LeaderChanged(None) => info!("no leader is known"),
        Notification::MembershipChanged { epoch } => {
            info!("applied the membership of epoch {epoch}")
        }
        Notification::StandingChanged(standing) => {
            info!("the membership state is now {standing:?}")
        }
        Notification::SnapshotSaved { below } => {
            info!("saved a snapshot at applied index {below}")
        }
        Notification::SpaceLow => {
            match status().map(|it| it.reservation.limited_by.filter(|_| !it.lacks_space)) {
                None => warn!("the disk is full, so the boot waits for space"),
                Some(Some(voter)) => warn!(
                    "the disk is full or the disk budget is used up on {voter}, so the cluster takes no commands that grow the state"
                ),
                Some(None) => warn!(
                    "the disk is full, so the node lacks the space that every voter must hold"
                ),
            }
        }
        Notification::SpaceRestored => info!("the node has room for new commands again"),
        Notification::RepairStarted => {
            warn!("the log is corrupt, so the node repairs it from its peers")
        }
        Notification::RepairEnded => info!("the log is repaired"),
        Notification::DigestMismatch { peer, below } => {
            warn!("the state at applied index {below} differs from that of {peer}");
        }
        other => debug!("{other:?}"),
    }
}
