//! Builds a replicated key-value store around an engine that only orders commands, as most
//! consensus crates do.
//!
//! The adapter implements [`ReplicatedLog`]. [`LogReplica`] handles client requests, retries, reads
//! and the disk, and holds outputs back until they are safe to send.
//! [`LogSubject`](crate::kit::log_subject::LogSubject) is the resulting [`Subject`](crate::Subject).

use std::ops::RangeInclusive;

use synod_linearizability::history::operation::{Action, Call};
use synod_port::files::FileName;
use xxhash_rust::xxh3::xxh3_64;

use crate::assumptions::{Clocks, Links, majorities};
use crate::fact::Fact;
use crate::ids::{Client, Node, REPLICAS_MAX};
use crate::kit::batching::Batching;
use crate::kit::bugs::{MESSAGES_BEFORE_SYNC, READS_ASK_NOBODY};
use crate::kit::client_codec::{Request, reply, request};
use crate::kit::durable_blob::{BlobEvent, DurableBlob};
use crate::kit::frame::strip_checksum;
use crate::kit::host::{Host, PendingRead, SendPolicy, decode_label};
use crate::kit::replicated_state::Proposal;
use crate::kit::voters;
use crate::log_event::{LogEvent, LogEventKind, ProtocolFamily};
use crate::membership::OperatorCommand;
use crate::process::{BugInfo, ClientReply, Input, Now, Output, Process, Refusal, Setup};
use crate::settings::SubjectOption;

/// A consensus engine that orders opaque commands. A [`LogReplica`] drives one instance per boot.
///
/// The service calls [`start`](Self::start) once it has read the disk. When the replica is ready,
/// each step has three parts:
///
/// 1. The service passes the input to the engine: [`tick`](Self::tick),
///    [`on_message`](Self::on_message), [`propose`](Self::propose) or another `on_` method.
/// 2. It calls [`settle`](Self::settle), where the engine sends messages and applies entries.
/// 3. If no write is in progress, it calls [`store`](Self::store) and writes the result. A later
///    step calls [`on_stored`](Self::on_stored) when the write is durable.
///
/// With [`batching`](crate::kit::batching), parts 2 and 3 follow only the last of several inputs.
///
/// The [crate documentation](crate) has an example.
pub trait ReplicatedLog: Sized + 'static {
    /// The engine's name for `--subject`.
    const NAME: &'static str;

    /// The names of the engine's kinds of message, for [`MessageLabel`](crate::MessageLabel).
    ///
    /// The built-in scenarios target the following names, so use them where the meaning matches:
    /// `accept`, `accepted`, `prepare`, `promise`, `pre-vote` (or `canvass`), `heartbeat`,
    /// `heartbeat-reply`, `catch-up`, `catch-up-reply` and `resign`.
    const KINDS: &'static [&'static str];

    /// The engine's assumptions about the links between replicas.
    const LINKS: Links = Links::Datagrams;

    /// The engine's assumptions about the clocks that drive its ticks.
    ///
    /// With bounded drift, no tick is lost: after a pause, all overdue ticks come before any other
    /// input. Otherwise, a single tick replaces the overdue ones.
    const CLOCKS: Clocks = Clocks::ANY;

    /// The supported cluster sizes.
    const REPLICAS: RangeInclusive<u8> = 1..=REPLICAS_MAX;

    /// The engine-specific options.
    const SETTINGS: &'static [SubjectOption] = &[];

    /// The engine's injectable bugs, in addition to the kit's [`BUGS`](crate::kit::bugs::BUGS).
    const BUGS: &'static [BugInfo] = &[];

    /// Whether the engine implements [`on_campaign`](Self::on_campaign).
    const CAMPAIGNS_WHEN_ASKED: bool = false;

    /// Whether the engine implements [`on_snapshot`](Self::on_snapshot).
    const SNAPSHOTS_WHEN_ASKED: bool = false;

    /// Whether the engine implements [`on_stop`](Self::on_stop).
    const STOPS_WHEN_ASKED: bool = false;

    /// Whether the engine implements [`on_transfer`](Self::on_transfer).
    const TRANSFERS_LEADERSHIP: bool = false;

    /// The kinds of event that the engine passes to [`Host::report`]. [`Host::apply`] has checks of its
    /// own, so [`LogEventKind::Apply`] adds none.
    const EVENTS: &'static [LogEventKind] = &[];

    /// The protocol whose invariants the [`EVENTS`](Self::EVENTS) must satisfy.
    const FAMILY: ProtocolFamily = ProtocolFamily::Raft;

    /// The multiplier for the liveness timeouts. See
    /// [`Subject::patience`](crate::Subject::patience).
    const PATIENCE: u32 = 1;

    /// Whether the protocol has a leader. See [`Subject::has_leader`](crate::Subject::has_leader).
    const HAS_LEADER: bool = true;

    /// Whether a replica can catch up from peers other than the leader. See
    /// [`Subject::catches_up_from_peers`](crate::Subject::catches_up_from_peers).
    const CATCHES_UP_FROM_PEERS: bool = false;

    /// See [`Capabilities::count_thresholds`](crate::Capabilities::count_thresholds).
    const COUNT_THRESHOLDS: &'static [u32] = &[];

    /// See [`Capabilities::byte_thresholds`](crate::Capabilities::byte_thresholds).
    const BYTE_THRESHOLDS: &'static [u32] = &[];

    /// See [`Capabilities::max_stall_heartbeats`](crate::Capabilities::max_stall_heartbeats).
    const MAX_STALL_HEARTBEATS: Option<u32> = None;

    /// Returns the minimal quorums for a run without membership changes. See
    /// [`Subject::quorums`](crate::Subject::quorums).
    fn quorums(setup: &Setup) -> Vec<Vec<Node>> {
        majorities(setup.replicas)
    }

    /// Creates the process for one boot. Override this only if an option selects a different engine
    /// type.
    fn make(setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(LogReplica::<Self>::new(setup, node))
    }

    /// The number of ticks per heartbeat interval. Finer ticks make it less likely that two
    /// replicas draw the same election timeout.
    const TICKS: u64 = 6;

    /// Returns the stored bytes of a new replica. Called before its first boot.
    fn format(_: &Setup) -> Vec<u8> {
        Vec::new()
    }

    /// Recovers the engine from its stored bytes. Called once per boot.
    ///
    /// `stored` is the last complete state, from [`format`](Self::format) or
    /// [`store`](Self::store), followed by all increments since. The applied index of `host` starts
    /// at 0, so the engine must restore its snapshot and apply its committed entries again.
    fn start(start: &BootInfo, stored: &[u8], host: &mut Host) -> Self;

    /// Advances the engine's timers by one tick. Replicas tick with different phases.
    fn tick(&mut self, _: &mut Host) {}

    /// Handles a message from a peer. The service has already dropped corrupt messages.
    fn on_message(&mut self, from: Node, bytes: &[u8]);

    /// Called when a session with a peer opens, with [`Links::Sessions`] only. Messages from the
    /// previous session that still wait for the disk are sent in the new session.
    fn on_connected(&mut self, _peer: Node) {}

    /// Called when the session with a peer has ended, possibly some time ago.
    fn on_disconnected(&mut self, _peer: Node) {}

    /// Called when an operator asks this replica to start an election.
    ///
    /// The fault counts as having taken effect if the step has any output. An engine that defers
    /// the election should therefore emit a [note](Host::note).
    fn on_campaign(&mut self, _: &mut Host) {}

    /// Called when an operator asks this replica to take a snapshot. The fault counts as for
    /// [`on_campaign`](Self::on_campaign).
    fn on_snapshot(&mut self, _: &mut Host) {}

    /// Called when this replica is asked to shut down, and again after each later input. Returns whether the
    /// shutdown is complete. The process then exits as soon as its last write is durable.
    fn on_stop(&mut self, _: &mut Host) -> bool {
        true
    }

    /// Called when an operator asks the leader to hand over to the replica `to`.
    fn on_transfer(&mut self, _to: Node) {}

    /// Called when an operator asks for these replicas to be the voters and for the rest to be
    /// learners. The engine may ignore a request that it cannot serve now. See [`voters`].
    fn on_voters(&mut self, _voters: &[Node]) {}

    /// Proposes a client command. Pass it to [`Host::apply`] unchanged once it is committed.
    ///
    /// # Errors
    /// Returns a refusal, optionally with a leader hint, if this attempt will not enter the log.
    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal>;

    /// Starts a linearizable read that bypasses the log, such as Raft's ReadIndex.
    ///
    /// The engine completes it by calling [`Host::confirm_read`] with the same id, which is unique
    /// across boots and replicas. If this returns `None`, the service proposes the read as a
    /// command.
    ///
    /// # Errors
    /// Returns a refusal, optionally with a leader hint, if the replica cannot serve the read.
    fn on_read(&mut self, _read: u64, _: &mut Host) -> Option<Result<(), Refusal>> {
        None
    }

    /// Passes all pending messages, committed entries and confirmed reads to `host`. Called in
    /// every step, after the input.
    fn settle(&mut self, host: &mut Host);

    /// Returns the bytes to make durable, or `None` if nothing has changed.
    ///
    /// If `whole` is true, return the complete state, which replaces the stored bytes. Otherwise
    /// return the changes since the last call, which are appended.
    fn store(&mut self, whole: bool) -> Option<Vec<u8>>;

    /// Called when the last result of [`store`](Self::store) is durable.
    fn on_stored(&mut self) {}

    /// Returns an independent copy, or `None` if the engine cannot be copied. See
    /// [`Process::fork`].
    fn fork(&self) -> Option<Self> {
        None
    }
}

/// The parameters of one boot, for [`ReplicatedLog::start`].
#[derive(Clone, Debug)]
pub struct BootInfo {
    /// The cluster configuration and the engine settings.
    pub setup: Setup,
    /// The replica that is booting.
    pub node: Node,
    /// A boot counter. It exceeds that of every earlier boot that became ready, unless the disk was
    /// lost.
    pub boot: u64,
    /// The random seed for this boot, and the only randomness that the engine may use.
    pub entropy: [u8; 32],
    /// The election timeout range in ticks, as (minimum, exclusive maximum). The minimum is at
    /// least 1.
    pub timeouts: (u64, u64),
}

impl BootInfo {
    /// Returns a random election timeout in ticks. Within one boot, it depends only on `number`,
    /// so pass a value that differs between elections, such as the term.
    #[must_use]
    pub fn timeout(&self, number: u64) -> u64 {
        let (shortest, end) = self.timeouts;
        shortest + self.random(number) % (end - shortest)
    }

    /// Hashes the entropy with `number`. Two replicas that tie once are unlikely to tie again.
    fn random(&self, number: u64) -> u64 {
        let mut drawn = [0; 40];
        drawn[..32].copy_from_slice(&self.entropy);
        drawn[32..].copy_from_slice(&number.to_le_bytes());
        xxh3_64(&drawn)
    }

    /// Returns the voters that the operator requests at the tick at time `now`, if any.
    fn requested_voters(&self, now: u64) -> Option<Vec<Node>> {
        let random = voters::is_enabled(&self.setup).then(|| self.random(now))?;
        voters::requested_voters(random, self.timeouts.1, self.setup.replicas)
    }
}

/// The maximum number of pending reads. Beyond it, the oldest is dropped and its client retries.
const READS_MAX: usize = 256;

/// A replica that combines a [`ReplicatedLog`] with a state machine, client handling and storage.
pub struct LogReplica<L> {
    boot_info: BootInfo,
    blob: DurableBlob,
    /// The engine, or `None` until the disk has been read.
    log: Option<L>,
    is_ready: bool,
    /// Once the replica is asked to stop, whether the engine's shutdown is complete.
    has_shut_down: Option<bool>,
    /// The tick interval in nanoseconds.
    tick: u64,
    next_tick: u64,
    batching: Batching,
    /// The id of the last proposal. The low byte is the replica, and the rest starts at a random
    /// value in each boot, so that ids do not repeat.
    last_proposal: u64,
    host: Host,
}

impl<L: ReplicatedLog> LogReplica<L> {
    /// Returns the initial file of a replica's disk.
    #[must_use]
    pub fn format(setup: &Setup) -> (FileName, Vec<u8>) {
        DurableBlob::format(&L::format(setup))
    }

    /// Creates a replica that has not booted yet.
    #[must_use]
    pub fn new(setup: &Setup, node: Node) -> Self {
        let tick = (setup.knobs.heartbeat.0 / L::TICKS).max(1);
        let (shortest, longest) = setup.knobs.election_timeout;
        let shortest = (shortest.0 / tick).max(1);
        Self {
            boot_info: BootInfo {
                setup: setup.clone(),
                node,
                boot: 0,
                entropy: [0; 32],
                timeouts: (shortest, (longest.0 / tick).max(shortest) + 1),
            },
            blob: DurableBlob::default(),
            log: None,
            is_ready: false,
            has_shut_down: None,
            tick,
            next_tick: 0,
            batching: Batching::default(),
            last_proposal: 0,
            host: Host {
                kinds: L::KINDS,
                bug: setup.bug.clone(),
                emits_facts: setup.probe.emits_facts(),
                in_order: L::LINKS != Links::Datagrams,
                ..Host::default()
            },
        }
    }

    fn on_boot(&mut self, entropy: [u8; 32]) {
        self.boot_info.entropy = entropy;
        self.batching = Batching::draw(&self.boot_info.setup, &entropy, self.tick);
        let [a, b, c, d, e, f, ..] = entropy;
        self.last_proposal = u64::from_le_bytes([self.boot_info.node.0, a, b, c, d, e, f, 0]);
        self.host.last_read = self.last_proposal;
        self.blob.boot();
    }

    /// Starts the engine from the recovered bytes, and schedules the first tick at a random phase.
    fn start_engine(&mut self, now: u64, stored: &[u8]) {
        let [.., a, b] = self.boot_info.entropy;
        let phase = u64::from(u16::from_le_bytes([a, b]));
        self.next_tick = now + ((self.tick * phase) >> 16) + 1;
        self.boot_info.boot = self.blob.boot_number();
        self.log = Some(L::start(&self.boot_info, stored, &mut self.host));
        // These events describe what is on the disk already.
        self.host.log_events.on_write_started();
        self.host.log_events.on_write_durable();
    }

    fn on_tick(&mut self, now: u64) {
        let log = self
            .log
            .as_mut()
            .expect("a ready replica has started its engine");
        log.tick(&mut self.host);
        if let Some(voters) = self.boot_info.requested_voters(now) {
            log.on_voters(&voters);
        }
        self.next_tick = now + self.tick;
    }

    fn on_request(&mut self, client: Client, bytes: &[u8]) {
        // Drop corrupt requests.
        let Some(Request::Call(session, sequence, answered_below, call)) = request(bytes) else {
            return;
        };
        if let Err(refusal) = self.submit(client, sequence, answered_below, call) {
            let answer = ClientReply::refused(session, sequence, refusal);
            self.host.ready.push(reply(client, &answer));
        }
    }

    fn submit(
        &mut self,
        client: Client,
        sequence: u64,
        answered_below: u64,
        call: Call,
    ) -> Result<(), Refusal> {
        let log = self.log.as_mut().filter(|_| self.is_ready);
        let log = log.ok_or(Refusal::Retry(None))?;
        let host = &mut self.host;
        if call.action == Action::Get {
            host.last_read += 1 << 8;
            let number = host.last_read;
            let read = PendingRead {
                client,
                sequence,
                key: call.key.clone(),
                read_index: None,
            };
            // Register the read first, because `on_read` may confirm it at once.
            host.reads.insert(number, read);
            let accepted = if host.trigger_bug(&READS_ASK_NOBODY) {
                host.confirm_read(number, 0, SendPolicy::AtOnce);
                Some(Ok(()))
            } else {
                log.on_read(number, host)
            };
            if accepted == Some(Ok(())) {
                if host.reads.len() > READS_MAX {
                    host.reads.pop_first();
                }
                return Ok(());
            }
            host.reads.remove(&number);
            accepted.transpose()?;
        }
        self.last_proposal += 1 << 8;
        let proposal = Proposal {
            number: self.last_proposal,
            client,
            sequence,
            answered_below,
            call,
        };
        log.propose(proposal.bytes())?;
        // Forget the proposals whose client has got its reply from another replica.
        host.pending_proposals
            .retain(|_, (owner, pending)| *owner != client || *pending >= answered_below);
        host.pending_proposals
            .insert(self.last_proposal, (client, sequence));
        Ok(())
    }

    /// Ends a step: collects the engine's outputs, starts a write if needed, and emits the outputs
    /// that need not wait for the disk.
    fn finish_step(&mut self, out: &mut Vec<Output>) {
        let host = &mut self.host;
        if let Some(log) = self.log.as_mut().filter(|_| self.is_ready)
            && self.batching.ends_batch(host.clock)
        {
            log.settle(host);
            host.answer_reads();
            if self.blob.is_idle() {
                let whole = self.blob.needs_rewrite();
                match log.store(whole) {
                    Some(bytes) if whole => self.blob.save(&bytes),
                    Some(bytes) => self.blob.append(&bytes),
                    None => {}
                }
                host.on_write_started();
            }
            // If the disk is still idle, nothing has changed and no output has to wait.
            if self.blob.is_idle() {
                host.on_write_durable();
            } else if host.is_injected(&MESSAGES_BEFORE_SYNC) {
                host.awaiting_current_write
                    .append(&mut host.awaiting_next_write);
                host.triggered += u64::from(!host.awaiting_current_write.is_empty());
                host.ready.append(&mut host.awaiting_current_write);
            }
        }
        out.append(&mut host.ready);
        self.blob.pump(out);
    }
}

impl<L: ReplicatedLog> Process for LogReplica<L> {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        self.host.clock = now.mono;
        while L::CLOCKS.drift.is_some() && self.is_ready && now.mono >= self.next_tick {
            self.on_tick(self.next_tick);
        }
        match (input, self.log.as_mut().filter(|_| self.is_ready)) {
            (Input::Boot { entropy }, _) => self.on_boot(entropy),
            (Input::Request { from, bytes }, _) => self.on_request(from, bytes),
            (Input::Disk { result, .. }, log) => match self.blob.on_disk(result) {
                BlobEvent::Nothing => {}
                BlobEvent::Read(bytes) => self.start_engine(now.mono, &bytes),
                BlobEvent::Saved => {
                    if let Some(log) = log {
                        log.on_stored();
                        self.host.on_write_durable();
                    } else {
                        self.is_ready = true;
                        out.push(Output::Ready);
                    }
                }
                // The blob is idle now, but nothing that waits for the write may be released.
                BlobEvent::Halt(halt) => return out.push(halt),
            },
            (Input::Message { from, bytes }, Some(log)) => {
                // Drop corrupt messages.
                if let Some((_, bytes)) = strip_checksum(bytes).and_then(decode_label) {
                    log.on_message(from, bytes);
                }
            }
            (Input::Connected { peer, .. }, Some(log)) => log.on_connected(peer),
            (Input::Disconnected { peer, .. }, Some(log)) => log.on_disconnected(peer),
            (Input::Stop, _) => self.has_shut_down = Some(false),
            (Input::Campaign, Some(log)) => log.on_campaign(&mut self.host),
            (Input::Snapshot, Some(log)) => log.on_snapshot(&mut self.host),
            (Input::Operator(OperatorCommand::TransferLeadership(to)), Some(log)) => {
                log.on_transfer(*to);
            }
            (Input::Operator(OperatorCommand::Reconfigure(change)), Some(log)) => {
                let voters: Vec<Node> = change.voters.iter().map(|it| it.node).collect();
                log.on_voters(&voters);
            }
            (Input::Deadline, Some(_)) if now.mono >= self.next_tick => self.on_tick(now.mono),
            _ => {}
        }
        if self.has_shut_down == Some(false) {
            let log = self.log.as_mut().filter(|_| self.is_ready);
            self.has_shut_down = Some(log.is_none_or(|log| log.on_stop(&mut self.host)));
        }
        self.finish_step(out);
    }

    fn has_exited(&self) -> bool {
        self.has_shut_down == Some(true) && self.blob.is_idle() && self.batching.ends_at.is_none()
    }

    fn deadline(&self) -> Option<u64> {
        let batch_end = self.batching.ends_at.unwrap_or(u64::MAX);
        self.is_ready.then_some(self.next_tick.min(batch_end))
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        let log = match &self.log {
            Some(log) => Some(log.fork()?),
            None => None,
        };
        Some(Box::new(Self {
            boot_info: self.boot_info.clone(),
            blob: self.blob.clone(),
            log,
            host: self.host.clone(),
            ..*self
        }))
    }

    fn facts(&mut self, into: &mut Vec<Fact>) {
        into.append(&mut self.host.facts.ready);
    }

    fn log_events(&mut self, into: &mut Vec<LogEvent>) {
        into.append(&mut self.host.log_events.ready);
    }

    fn bug(&self) -> (u64, u64) {
        (self.host.triggered, self.host.triggered)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kit::client_codec::PlainCodec;
    use crate::kit::host::SendPolicy;
    use crate::process::{ClientCodec, Session};
    use synod_linearizability::history::operation::Return;
    use synod_port::files::{DiskOk, OpId};

    /// A log with one replica, which commits each command as soon as it is proposed.
    #[derive(Clone, Default)]
    struct Alone {
        decided: Vec<Vec<u8>>,
        new: Vec<u8>,
        has_read: bool,
    }

    impl ReplicatedLog for Alone {
        const NAME: &'static str = "alone";
        const KINDS: &'static [&'static str] = &[];
        const CLOCKS: Clocks = Clocks {
            drift: Some(500),
            wall: None,
        };

        fn start(_: &BootInfo, _: &[u8], _: &mut Host) -> Self {
            Self::default()
        }

        fn tick(&mut self, host: &mut Host) {
            host.note("tick".to_owned());
        }

        fn on_message(&mut self, _: Node, _: &[u8]) {}

        fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
            self.new.extend(&command);
            self.decided.push(command);
            Ok(())
        }

        fn on_read(&mut self, read: u64, _: &mut Host) -> Option<Result<(), Refusal>> {
            assert_eq!(
                read >> 16,
                0x07_0707_0707,
                "read ids derive from the boot's entropy"
            );
            std::mem::replace(&mut self.has_read, true).then_some(Err(Refusal::Never))
        }

        fn settle(&mut self, host: &mut Host) {
            for command in self.decided.drain(..) {
                host.decided(host.applied() + 1);
                host.apply(&command, SendPolicy::WhenStored);
            }
        }

        fn store(&mut self, _: bool) -> Option<Vec<u8>> {
            (!self.new.is_empty()).then(|| std::mem::take(&mut self.new))
        }

        fn fork(&self) -> Option<Self> {
            Some(self.clone())
        }
    }

    /// A process and its disk operations in flight.
    struct World(Box<dyn Process>, Vec<OpId>);

    fn setup(bug: Option<&str>) -> Setup {
        Setup {
            cluster: 1,
            replicas: 1,
            knobs: crate::settings::EngineSettings::default(),
            bug: bug.map(str::to_owned),
            probe: crate::process::ProbeLevel::Full,
        }
    }

    impl World {
        fn new(bug: Option<&str>) -> Self {
            Self::booted(&setup(bug), [7; 32])
        }

        fn booted(setup: &Setup, entropy: [u8; 32]) -> Self {
            let mut world = Self(
                Box::new(LogReplica::<Alone>::new(setup, Node(0))),
                Vec::new(),
            );
            assert_eq!(world.step(Input::Boot { entropy }), []);
            let (name, file) = LogReplica::<Alone>::format(setup);
            assert_eq!(world.disk(Ok(DiskOk::Names(vec![name]))), []);
            assert_eq!(world.disk(Ok(DiskOk::Data(file.into()))), []);
            assert_eq!(world.until_stored(), [Output::Ready]);
            world
        }

        /// Steps the process, and returns its outputs other than disk operations.
        fn step(&mut self, input: Input<'_>) -> Vec<Output> {
            let mut out = Vec::new();
            self.0.step(Now::default(), input, &mut out);
            out.retain(|output| match output {
                Output::Disk { op, .. } => {
                    self.1.push(*op);
                    false
                }
                _ => true,
            });
            out
        }

        fn disk(&mut self, result: Result<DiskOk, synod_port::files::DiskError>) -> Vec<Output> {
            let op = self.1.pop().expect("a disk operation is in flight");
            self.step(Input::Disk { op, result })
        }

        fn until_stored(&mut self) -> Vec<Output> {
            let mut out = Vec::new();
            while !self.1.is_empty() {
                out.extend(self.disk(Ok(DiskOk::Done)));
            }
            out
        }

        fn ask(&mut self, sequence: u64, action: Action) -> Vec<ClientReply> {
            let key = b"k"[..].into();
            let dialect = PlainCodec::WITHOUT_SESSIONS;
            let bytes = dialect.request(Session(0), sequence, 0, &Call { key, action });
            let from = Client(3);
            answers(self.step(Input::Request {
                from,
                bytes: &bytes,
            }))
        }
    }

    fn answers(out: Vec<Output>) -> Vec<ClientReply> {
        let answer = |output| match output {
            Output::Reply { bytes, .. } => PlainCodec::WITHOUT_SESSIONS.reply(&bytes),
            _ => None,
        };
        out.into_iter().filter_map(answer).collect()
    }

    fn done(sequence: u64, slot: u64) -> ClientReply {
        ClientReply::Done {
            session: Session(0),
            sequence,
            place: Some((slot, 0)),
            result: Return::Done,
        }
    }

    fn append() -> Action {
        Action::Append(b"x"[..].into())
    }

    #[test]
    fn batching_collects_the_outputs_of_several_inputs_at_a_deadline() {
        let mut setup = setup(None);
        let option = crate::kit::batching::BATCHING.name.to_owned();
        setup.knobs.own = [(option, "seeded".to_owned())].into();
        let worlds = (0..16).map(|byte| World::booted(&setup, [byte; 32]));
        let mut batched = 0;
        for mut world in worlds {
            assert_eq!(world.ask(0, append()), []);
            if !world.1.is_empty() {
                continue;
            }
            assert_eq!(world.ask(1, append()), []);
            let mut out = Vec::new();
            while !out.iter().any(|it| matches!(it, Output::Disk { .. })) {
                let mono = world.0.deadline().expect("the replica is ready");
                assert!(mono < 100_000_000, "a batch ends within four ticks");
                let now = Now {
                    mono,
                    ..Now::default()
                };
                world.0.step(now, Input::Deadline, &mut out);
            }
            batched += 1;
        }
        assert!((8..16).contains(&batched), "{batched}");
    }

    #[test]
    fn a_reply_waits_for_the_disk_and_a_retry_is_answered_from_the_cache() {
        let mut world = World::new(None);
        assert_eq!(world.ask(0, append()), []);
        // This request arrives during a write, so its reply waits for the next write.
        assert_eq!(world.ask(1, append()), []);
        assert_eq!(answers(world.until_stored()), [done(0, 0), done(1, 1)]);
        assert_eq!(world.ask(1, append()), []);
        assert_eq!(answers(world.until_stored()), [done(1, 1)]);
        let mut fork = World(
            world.0.fork().expect("the engine supports forking"),
            Vec::new(),
        );
        for world in [&mut world, &mut fork] {
            assert_eq!(
                world.ask(2, Action::Get),
                [],
                "this engine reads through its log"
            );
            let read = answers(world.until_stored());
            let [
                ClientReply::Done {
                    result: Return::Value(Some(value)),
                    ..
                },
            ] = &read[..]
            else {
                panic!("{read:?}");
            };
            assert_eq!(&value[..], b"xx");
        }
        assert_eq!(world.0.bug(), (0, 0));
    }

    #[test]
    fn commit_and_apply_events_are_reported_only_once_durable() {
        let mut world = World::new(None);
        let events = |world: &mut World| {
            let mut facts = Vec::new();
            world.0.facts(&mut facts);
            let slot = |fact| match fact {
                Fact::Decided { below } => (below, false),
                Fact::Applied { slot, state, .. } => (slot, state != 0),
                other => panic!("{other:?}"),
            };
            facts.into_iter().map(slot).collect::<Vec<_>>()
        };
        world.ask(0, append());
        world.ask(1, append());
        assert_eq!(events(&mut world), []);
        world.until_stored();
        assert_eq!(
            events(&mut world),
            [(1, false), (0, true), (2, false), (1, true)]
        );
        assert_eq!(events(&mut world), []);
    }

    #[test]
    fn a_failed_write_releases_nothing_that_waits_for_it() {
        for successes in 0.. {
            let mut world = World::new(None);
            world.ask(0, append());
            (0..successes).for_each(|_| drop(world.disk(Ok(DiskOk::Done))));
            if world.1.is_empty() {
                return assert!(successes > 0);
            }
            let out = world.disk(Err(synod_port::files::DiskError::Io));
            assert!(matches!(out[..], [Output::Halt { .. }]), "{out:?}");
            let mut facts = Vec::new();
            world.0.facts(&mut facts);
            assert_eq!(facts, []);
        }
    }

    #[test]
    fn with_bounded_drift_a_pause_loses_no_tick() {
        let mut world = World::new(None);
        let mono = 10 * crate::settings::EngineSettings::default().heartbeat.0;
        let mut out = Vec::new();
        world
            .0
            .step(Now { mono, wall: 0 }, Input::Campaign, &mut out);
        assert_eq!(out.len() as u64, 10 * Alone::TICKS);
    }

    #[test]
    fn each_injected_bug_behaves_as_described() {
        let mut early_reply = World::new(Some("messages-before-sync"));
        assert_eq!(early_reply.ask(0, append()), [done(0, 0)]);
        assert_eq!(early_reply.ask(1, append()), [done(1, 1)]);
        assert_eq!(early_reply.0.bug(), (2, 2));
        let mut no_dedup = World::new(Some("applies-twice"));
        for place in [0, 1] {
            no_dedup.ask(0, append());
            assert_eq!(answers(no_dedup.until_stored()), [done(0, place)]);
        }
        assert_eq!(no_dedup.0.bug(), (1, 1));
        let mut local_reads = World::new(Some("reads-ask-nobody"));
        local_reads.ask(0, append());
        // The read is answered at once, although the append is not acknowledged yet.
        assert_eq!(local_reads.ask(1, Action::Get).len(), 1);
        assert_eq!(local_reads.0.bug(), (1, 1));
    }
}
