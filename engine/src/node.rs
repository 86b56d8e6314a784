//! [`Node`], the type that a host runs: a [`Replica`] together with its wire format and its files.

use synod_assert::limit;
use synod_port::files::{Bytes, FileName};

use crate::budget::OVERHEAD_BYTES;
use crate::bugs::Bug;
use crate::codec::frame::{self, Class, Header};
use crate::codec::{control, message, read, request};
use crate::command::Value;
use crate::config::Config;
use crate::contract;
use crate::control::Control;
use crate::effects::{Destination, Effects};
use crate::ids::{ClientAddr, DiskTag, Incarnation, NodeId};
use crate::io::{Halt, Input, Output, Sink, Unsupported};
use crate::log::disk::{Disk, DiskState};
use crate::log::pool::FilePool;
use crate::log::segment::VALUE_MAX;
use crate::log::store::{self, Store, StoreEvent};
use crate::membership::{MAX_NODES, MachineVersion};
use crate::message::Message;
use crate::options::Options;
use crate::probe::Probe;
use crate::recovered::Recovered;
use crate::replica::{Persistence, Replica};
use crate::rng::TimeoutRng;
use crate::roles::executor::snapshot_loader::SnapshotLoader;
use crate::snapshot::SnapshotId;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Now, earlier};
use boot_exchange::BootExchange;
use halting::PendingHalt;
pub use keepalive::{CommandCounter, Keepalive};

/// The most store events in one step. The next step continues with the rest.
/// Fixed: no step comes near it.
const MAX_FLUSH_ROUNDS: u32 = 200;

/// The number of frames that a node has dropped in this boot, by reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DropCounts {
    /// Frames that arrived before recovery had finished.
    pub early: u64,
    /// Frames that failed their checksum, did not decode, or held a value too large for the log.
    pub malformed: u64,
    /// Frames of another cluster or class, or whose sender is not the peer that the host named.
    pub misdirected: u64,
    /// Frames from an earlier incarnation of a peer that has since restarted, or from a founder's
    /// disk that was formatted again. Also those that arrive after a restart, before the two nodes
    /// have checked that the disk is not an old copy.
    pub stale: u64,
    /// Well-formed messages that no correct peer can send, such as a prepare with another node's
    /// ballot.
    pub incredible: u64,
}

/// The decoded body of a peer's frame.
enum Body {
    Message(Message),
    Control(Control),
}

/// One replica for the duration of one boot, that is, from a process start to its exit.
///
/// A host uses a node as follows:
///
/// 1. Before the replica's first boot only, it writes the files from [`format`](Self::format) and
///    makes them durable.
/// 2. At each boot it calls [`new`](Self::new), and then [`step`](Self::step) with [`Input::Boot`].
/// 3. It calls `step` for each frame and disk completion, and with [`Input::Deadline`] once the
///    time from [`deadline`](Self::deadline) is reached. It performs the outputs of each step.
/// 4. It drops the node after [`Output::Halt`] or at any other time. Only a leader
///    gains from [`prepare_to_stop`](Self::prepare_to_stop).
///
/// A node never blocks. It sends nothing until it has recovered its files and made its new
/// incarnation durable. It drops invalid frames and counts them in [`DropCounts`].
///
/// `M` is the replicated state machine. `P` is the [`Probe`] for tests; production code uses `()`.
/// A clone is an independent node in the same state, and shares the immutable buffers.
#[derive(Clone, Debug)]
pub struct Node<M: StreamingStateMachine, P: Probe> {
    config: Config,
    pub(crate) options: Options,
    /// The state machine and the probe, until recovery has finished and the replica takes them.
    before_recovery: Option<(M, P)>,
    replica: Option<Replica<M, P, M::Checkpoint>>,
    /// Set for a persistent state machine, until the replica takes it.
    persistence: Option<Box<Persistence<M, M::Checkpoint>>>,
    /// Receives the snapshot that recovery is reading.
    loader: SnapshotLoader<M>,
    /// `None` until [`Input::Boot`].
    store: Option<Store>,
    halted: Option<Halt>,
    /// Set while the node writes the `halt-` file, after which it halts.
    halting: Option<PendingHalt>,
    /// The corruption that recovery found, if accepts may have been lost with it.
    corruption: Option<Halt>,
    entropy: [u8; 32],
    incarnation: Incarnation,
    /// The latest incarnation received from each node in this boot.
    peer_incarnations: Vec<Option<Incarnation>>,
    /// `None` until recovery has finished, and in a node that acts as software version 1.
    boots: Option<Box<BootExchange>>,
    ops: DiskState,
    /// Whether the host has been told that the boot lacks disk space.
    has_reported_low_space: bool,
    /// Whether the running step cannot have given the store any work.
    skips_poll: bool,
    /// Set once the host [prepares to stop](Self::prepare_to_stop).
    stops_at: Option<Mono>,
    drops: DropCounts,
    /// Empty between steps, as is `buffer`.
    effects: Effects,
    buffer: Vec<u8>,
}

impl<M: StreamingStateMachine, P: Probe> Node<M, P> {
    /// Creates a node that has not booted yet. `machine` must be the empty state; recovery restores
    /// the rest.
    ///
    /// The node has the default [`Options`], except that it does not
    /// [greet its peers](Options::greets_at_boot), [tag its disk](Options::tags_founder_disk) or
    /// [compare digests](Options::compares_digests). Prefer [`with_options`](Self::with_options).
    ///
    /// # Panics
    /// If [`Config::validate`] rejects `config`.
    #[must_use]
    pub fn new(config: Config, machine: M, probe: P) -> Self {
        assert_eq!(config.validate(), Ok(()), "the configuration is invalid");
        Self::unvalidated(config, Options::minimal(), machine, probe)
    }

    /// Like [`new`](Self::new), with options. `config.node` may also be an id
    /// that only a [new member](Self::format_new_member) can have.
    ///
    /// # Errors
    /// A description of the first limit that `config` or `options` violates.
    pub fn with_options(
        config: Config,
        options: Options,
        machine: M,
        probe: P,
    ) -> Result<Self, &'static str> {
        config.validate_for_any_member()?;
        options.validate()?;
        let (oldest, newest) = machine.machine_versions().into_inner();
        if oldest < MachineVersion::FIRST || newest < oldest {
            return Err("`machine_versions` must not be empty, and versions count from 1");
        }
        Ok(Self::unvalidated(config, options, machine, probe))
    }

    fn unvalidated(config: Config, options: Options, machine: M, mut probe: P) -> Self {
        let limit_bytes = options.disk_budget_bytes.map(|bytes| {
            let is_omitted = probe.flip(Bug::BudgetOmitsHeaders, false, true);
            bytes.saturating_add(if is_omitted { OVERHEAD_BYTES } else { 0 })
        });
        Self {
            ops: DiskState::with_pool(FilePool::new(limit_bytes)),
            options,
            before_recovery: Some((machine, probe)),
            replica: None,
            persistence: None,
            loader: SnapshotLoader::default(),
            store: None,
            halted: None,
            halting: None,
            corruption: None,
            entropy: [0; 32],
            incarnation: Incarnation(0),
            peer_incarnations: Vec::new(),
            boots: None,
            has_reported_low_space: false,
            skips_poll: false,
            stops_at: None,
            drops: DropCounts::default(),
            effects: Effects::default(),
            buffer: Vec::new(),
            config,
        }
    }

    /// Returns the name and content of each initial file of a founder of the cluster.
    ///
    /// The host writes these files once, and syncs them and the directory before the first boot.
    /// Formatting a founder again erases its promises and accepts. Every peer that has heard from
    /// the old disk refuses the new one. Use [`format_new_member`](Self::format_new_member) instead.
    #[must_use]
    pub fn format(config: &Config) -> Vec<(FileName, Vec<u8>)> {
        store::format(config)
    }

    /// Handles one input, and appends the resulting outputs to `out`.
    ///
    /// The host reads `now` just before the call. After [`Output::Halt`], all inputs are ignored.
    pub fn step(&mut self, now: Now, input: Input<'_>, out: &mut impl Sink) {
        if self.halted.is_some() {
            return;
        }
        if let Some(halting) = &mut self.halting {
            let halt = halting.step(now.mono, input, &mut Disk::new(&mut self.ops, out));
            return halt.into_iter().for_each(|halt| self.halt(halt, out));
        }
        match input {
            Input::Boot { entropy } if self.store.is_none() => {
                self.entropy = entropy;
                let mut store = Store::boot(&self.config, &mut Disk::new(&mut self.ops, out));
                if let Some(below) = self.read_last_commit() {
                    store.resume_from(below);
                }
                let store = store.with_lease(self.options.lease.unwrap_or_default());
                let store = store.with_salt(u64::from_le_bytes(entropy.as_chunks().0[0]));
                let mut rng = TimeoutRng::new(entropy);
                let tag = DiskTag::draw(rng.word());
                let nonce = (rng.word() >> 32) as u32;
                let store = store.with_nonce(self.options.has_boot_histories().then_some(nonce));
                let tag = self.options.has_controls().then_some(tag);
                self.store = Some(store.with_tag(tag, self.options.tags_founder_disk));
            }
            Input::Boot { .. } => (),
            Input::Message { from, bytes } => self.on_message(now, from, bytes, out),
            Input::Request { from, bytes } => {
                self.on_request(now, from, bytes);
                // Most requests only join a batch, which leaves the store nothing new to do.
                let is_held = (self.replica.as_ref()).is_some_and(|it| it.core.proposer.is_held);
                self.skips_poll = self.effects.records.is_empty() && !is_held;
            }
            Input::Campaign => {
                if let Some(replica) = &mut self.replica {
                    replica.on_campaign(now, &mut self.effects);
                }
            }
            Input::Snapshot => {
                if let Some(replica) = &mut self.replica {
                    replica.on_snapshot(&mut self.effects);
                    replica.compare_digests(now, &mut self.effects);
                }
            }
            Input::Deadline => self.on_deadline(now, out),
            Input::Disk { op, result } => {
                let event = self.with_store(out, |store, disk, probe| {
                    store.on_disk(now, op, result, disk, probe)
                });
                self.load_snapshot_bytes();
                self.on_store_event(now, event, out);
            }
        }
        self.flush(now, out);
    }

    /// Returns the time on the node's monotonic clock at which the host must pass
    /// [`Input::Deadline`], or `None` if no timer is running. Any step can change the deadline.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        if self.halted.is_some() {
            return None;
        }
        if let Some(halting) = &self.halting {
            return Some(halting.until);
        }
        let boots = self.boots.as_deref().and_then(BootExchange::deadline);
        earlier(
            earlier(self.store_deadline(), boots),
            self.replica.as_ref().and_then(Replica::deadline),
        )
    }

    fn store_deadline(&self) -> Option<Mono> {
        let store = self.store.as_ref().and_then(Store::deadline);
        earlier(store, self.ops.deadline())
    }

    /// Returns the probe.
    #[must_use]
    pub fn probe(&self) -> &P {
        match (&self.replica, &self.before_recovery) {
            (Some(replica), _) => replica.probe(),
            (None, Some((_, probe))) => probe,
            (None, None) => {
                unreachable!("either the node or its replica holds the probe")
            }
        }
    }

    /// Returns the probe mutably.
    pub fn probe_mut(&mut self) -> &mut P {
        probe_mut(&mut self.replica, &mut self.before_recovery)
    }

    /// Returns the replica, or `None` until recovery has finished.
    #[must_use]
    pub const fn replica(&self) -> Option<&Replica<M, P, M::Checkpoint>> {
        self.replica.as_ref()
    }

    /// Returns the number of frames dropped in this boot.
    #[must_use]
    pub const fn drops(&self) -> DropCounts {
        self.drops
    }

    /// Returns the corruption that the node is repairing, or `None` if no repair is in progress.
    ///
    /// The node has not halted; the [`Halt`] only describes the corruption. During a repair the
    /// node accepts nothing, and the other nodes must form quorums without it.
    #[must_use]
    pub fn repairs(&self) -> Option<Halt> {
        let replica = self.replica.as_ref()?;
        self.corruption.filter(|_| replica.is_repairing())
    }

    /// Whether a voter's [disk](crate::log#disk-space) has no room for further growth of the state, or this
    /// node lacks space that another program has taken. Reads and commands that
    /// [free space](crate::state_machine::StateMachine::frees_space) continue in the first case. A boot
    /// reports the second case too.
    #[must_use]
    pub fn is_low_on_space(&self) -> bool {
        let is_boot_stuck = || self.ops.pool().is_some_and(FilePool::has_lacked_space);
        self.replica
            .as_ref()
            .map_or_else(is_boot_stuck, Replica::is_low_on_space)
    }

    /// Returns the log record, command or machine version that this build lacks, if one caused
    /// [`Halt::Foreign`].
    #[must_use]
    pub fn unsupported(&self) -> Option<Unsupported> {
        let command = self.replica.as_ref().and_then(Replica::unsupported);
        command.or_else(|| self.store.as_ref()?.unsupported())
    }

    /// Returns the files that the node uses, or `None` until recovery has finished.
    ///
    /// Other files may exist while disk operations are running, and while a failed removal is being
    /// retried, which happens at least every 250 ms.
    #[must_use]
    pub fn known_files(&self) -> Option<Vec<FileName>> {
        let mut files = self.store.as_ref()?.known_files()?;
        files.extend(self.ops.pool()?.free_files().map(|it| it.0));
        Some(files)
    }

    /// Returns the approximate memory in bytes that the node holds between steps, including all bytes
    /// of snapshots but none of the replica's other allocations. A clone reports the same number.
    #[must_use]
    pub fn accounted_bytes(&self) -> u64 {
        let replica = self.replica.as_ref();
        size_of::<Self>() as u64
            + self.store.as_ref().map_or(0, Store::accounted_bytes)
            + replica.map_or(0, Replica::buffered_snapshot_bytes)
            + self.loader.pending_bytes()
    }

    fn on_message(&mut self, now: Now, from: NodeId, bytes: &[u8], out: &mut impl Sink) {
        let Some(replica) = &mut self.replica else {
            self.drops.early += 1;
            return;
        };
        let Ok(frame) = frame::parse(bytes) else {
            self.drops.malformed += 1;
            return;
        };
        if !injected::frame_checksum_unverified(frame.sound, frame.kind, replica.probe_mut()) {
            self.drops.malformed += 1;
            return;
        }
        let Header {
            class,
            cluster,
            sender,
            incarnation,
        } = frame.header;
        if class != Class::Peer
            || cluster != self.config.peer_cluster()
            || sender != from
            || from == self.config.node
            || from.0 >= MAX_NODES
        {
            self.drops.misdirected += 1;
            return;
        }
        if !self.admits_peer(now.mono, from, incarnation) {
            return;
        }
        // Software version 1 drops the control messages of a newer peer, and its later ballots.
        let is_strict = self.options.has_controls();
        let body = if frame.kind < control::FIRST_KIND {
            let is_long =
                limit!("unscanned-frame-bytes", VALUE_MAX, 1..=1024).is_exceeded_by(bytes.len());
            let fits = |message: &Message| !is_long || values_fit_log(message);
            message::get(&frame).ok().filter(fits).map(Body::Message)
        } else {
            control::get(&frame)
                .ok()
                .filter(|_| is_strict)
                .map(Body::Control)
        };
        let Some(body) = body else {
            contract!(
                self.probe(),
                PeerFrameIsWellFormed,
                !frame.sound || (!is_strict && frame.kind >= control::FIRST_KIND),
                "a frame from {from} has a valid checksum, but is malformed or has an oversized value"
            );
            self.drops.malformed += 1;
            return;
        };
        if !self.admits_boot(now.mono, (from, incarnation), &body) {
            return;
        }
        self.on_peer_frame(from, incarnation, out);
        let Some(replica) = &mut self.replica else {
            return;
        };
        let message = match body {
            Body::Message(message) => message,
            Body::Control(control) => {
                return replica.on_control(now, from, control, &mut self.effects);
            }
        };
        let credible = replica.is_valid_message(from, &message);
        contract!(
            replica.probe(),
            PeerMessageIsValid,
            credible || !is_strict,
            "{from} sent a frame with an impossible message: {message:?}"
        );
        if credible {
            replica.on_message(now, from, message, &mut self.effects);
        } else {
            self.drops.incredible += 1;
        }
    }

    fn on_request(&mut self, now: Now, from: ClientAddr, bytes: &[u8]) {
        let Some(replica) = &mut self.replica else {
            self.drops.early += 1;
            return;
        };
        if read::is_read(bytes) && self.options.has_controls() {
            return match read::decode_read(bytes) {
                Ok((header, read)) if header.cluster == self.config.cluster => {
                    replica.on_read(now, from, read, &mut self.effects)
                }
                Ok(_) => self.drops.misdirected += 1,
                Err(_) => self.drops.malformed += 1,
            };
        }
        match request::decode_request(bytes) {
            Ok((header, request)) if header.cluster == self.config.cluster => {
                replica.on_request(now, from, request, &mut self.effects)
            }
            Ok(_) => self.drops.misdirected += 1,
            Err(_) => self.drops.malformed += 1,
        }
    }

    fn on_deadline(&mut self, now: Now, out: &mut impl Sink) {
        let due = |deadline: Option<Mono>| deadline.is_some_and(|deadline| deadline <= now.mono);
        if due(self.store_deadline()) {
            self.with_store(out, |store, disk, probe| {
                store.on_deadline(now, disk, probe);
                None
            });
        }
        self.report_boots(now.mono, out);
        if let Some(replica) = self
            .replica
            .as_mut()
            .filter(|replica| due(replica.deadline()))
        {
            replica.on_deadline(now, &mut self.effects);
        }
    }

    /// Passes an event from the store to the replica.
    fn on_store_event(&mut self, now: Now, event: Option<StoreEvent>, out: &mut impl Sink) {
        let fx = &mut self.effects;
        match (event, &mut self.replica) {
            (None, _) => (),
            (Some(StoreEvent::Halt(halt)), _) => {
                self.halt(halt, out);
            }
            (Some(StoreEvent::Ready(recovered, snapshot)), _) => {
                self.on_ready(now, recovered, snapshot, out)
            }
            (Some(StoreEvent::Durable(lsn)), Some(replica)) => replica.on_durable(now, lsn, fx),
            (Some(StoreEvent::PromiseDurable(ballot)), Some(replica)) => {
                replica.on_promise_durable(now, ballot, fx)
            }
            (Some(StoreEvent::Saved(below)), Some(replica)) => {
                replica.on_saved(now.mono, below, fx);
                self.release_snapshots(out);
            }
            (Some(StoreEvent::Corruption(below)), Some(replica)) => {
                replica.on_corruption(below, fx)
            }
            (Some(StoreEvent::PartialSnapshot(saved)), Some(replica)) => {
                replica.resume_download(&saved)
            }
            (Some(StoreEvent::Chunks(chunks)), Some(_)) => {
                let send = |(to, chunk)| (Destination::One(to), Message::from(chunk));
                fx.sends.extend(chunks.into_iter().map(send));
            }
            (Some(StoreEvent::Reread { snapshot, records }), Some(replica)) => {
                let snapshot = snapshot_io::take_loaded(&mut self.loader, snapshot);
                replica.on_reread(now.mono, snapshot, records, fx);
            }
            (Some(StoreEvent::Space(report)), Some(replica)) => {
                replica.on_space(now.mono, report, fx)
            }
            (Some(StoreEvent::Compact), Some(replica)) => replica.on_compact(fx),
            (Some(_), None) => {
                unreachable!("the store reports nothing but a halt before it is ready")
            }
        }
    }

    fn on_ready(
        &mut self,
        now: Now,
        recovered: Recovered,
        snapshot: Option<SnapshotId>,
        out: &mut impl Sink,
    ) {
        let (machine, probe) = self
            .before_recovery
            .take()
            .expect("the store becomes ready only once");
        self.incarnation = recovered.incarnation;
        self.corruption = recovered.lost;
        let boots = self.store.as_mut().and_then(Store::take_boots);
        self.boots = boots.map(|it| Box::new(BootExchange::new(it, &self.config, now.mono)));
        out.push(Output::Ready);
        let settings = (self.config.clone(), self.options.clone());
        let replica = Replica::unrecovered(settings, self.entropy, &recovered, machine, probe, now);
        // Store the replica first, so that the probe stays reachable if replaying the log panics.
        let replica = self.replica.insert(replica);
        let lease = self.store.as_ref().map(Store::earlier_lease);
        let lease = injected::restart_waits_out_new_lease(lease, replica.probe_mut());
        let (grantor, lease) = (&mut replica.grantor, lease.unwrap_or_default());
        grantor.wait_out_lease(now.mono, lease, &mut replica.core.probe);
        replica.snapshots.use_files();
        let mut snapshot = snapshot_io::take_loaded(&mut self.loader, snapshot);
        if let Some(persistence) = self.persistence.take() {
            let resumes = self.store.as_ref().is_some_and(Store::resumes);
            replica.open_persistent(persistence, resumes, snapshot.is_some());
            if let Some(snapshot) = snapshot.as_mut().filter(|_| resumes) {
                snapshot.loader = None;
            }
        }
        replica.use_budget();
        replica
            .core
            .notifications
            .assume_low_space(self.has_reported_low_space);
        replica.recover(snapshot, recovered, now.mono, &mut self.effects);
        replica.maintain_budget(now.mono, &mut self.effects);
    }

    fn halt(&mut self, halt: Halt, out: &mut impl Sink) {
        self.halted = Some(halt);
        out.push(Output::Halt(halt));
    }

    /// Performs the replica's effects until it produces no more.
    fn flush(&mut self, now: Now, out: &mut impl Sink) {
        // A promise that is already durable is reported at once. That can produce more effects, but
        // no further promise, so the loop ends.
        for _ in 0..MAX_FLUSH_ROUNDS {
            if let Some(replica) = &mut self.replica {
                replica.check_machine(&mut self.effects);
            }
            if let Some(halt) = self.effects.halt.take() {
                self.effects = Effects::default();
                let cause = self.halt_cause();
                let mut disk = Disk::new(&mut self.ops, out);
                self.halting = PendingHalt::begin(halt, cause, now.mono, &mut disk);
                if self.halting.is_none() {
                    self.halt(halt, out);
                }
                return;
            }
            if let Some(replica) = &mut self.replica {
                replica.advance_commit(&mut self.effects);
            }
            if !self.effects.sends.is_empty()
                || !self.effects.replies.is_empty()
                || self
                    .replica
                    .as_ref()
                    .is_some_and(|replica| !replica.core.controls.is_empty())
            {
                self.send_frames(out);
            }
            if !self.effects.records.is_empty() {
                let mut records = std::mem::take(&mut self.effects.records);
                self.note_progress(&records);
                self.with_store(out, |store, disk, probe| {
                    store.append(records.drain(..), disk, probe);
                    None
                });
                self.effects.records = records;
            }
            if let Some(part) = self.effects.part.take() {
                self.with_store(out, |store, disk, _| {
                    store.save_chunk(&part, disk);
                    None
                });
            }
            if self.replica.as_ref().is_some_and(Replica::is_streaming) {
                self.stream_snapshots(now.mono, out);
                if !self.effects.sends.is_empty() {
                    self.send_frames(out);
                }
            }
            let event = match self.effects.promise.take() {
                Some(ballot) if injected::promise_is_not_written(self.replica.as_mut()) => {
                    Some(StoreEvent::PromiseDurable(ballot))
                }
                Some(ballot) => {
                    self.forget_ended_grants(now.mono);
                    self.with_store(out, |store, disk, probe| store.promise(ballot, disk, probe))
                }
                None => match self.poll_store(now.mono, out) {
                    None => {
                        self.note_progress(&[]);
                        self.notify(out);
                        return self.check_invariants(now.mono);
                    }
                    event => event,
                },
            };
            self.on_store_event(now, event, out);
        }
        contract!(
            self.probe(),
            StepEnds,
            false,
            "the replica and its store still had work after {MAX_FLUSH_ROUNDS} rounds"
        );
    }

    /// Shortens the wait of the next boot, once the leases of earlier boots have ended.
    fn forget_ended_grants(&mut self, now: Mono) {
        if let (Some(store), Some(replica)) = (&mut self.store, &self.replica)
            && replica.grantor.has_waited_out_lease(now)
        {
            store.forget_earlier_lease();
        }
    }

    /// Lets the store act on the replica's current state.
    #[inline]
    fn poll_store(&mut self, now: Mono, out: &mut impl Sink) -> Option<StoreEvent> {
        if std::mem::take(&mut self.skips_poll) {
            return None;
        }
        let (store, replica) = (self.store.as_mut()?, self.replica.as_mut()?);
        let disk = &mut Disk::new(&mut self.ops, out);
        store.poll(now, replica.compaction(), disk, replica.probe_mut())
    }

    /// Asserts the invariants that hold between steps: those of the replica, and that the store is
    /// working on everything that the replica waits for.
    fn check_invariants(&self, now: Mono) {
        let Some(store) = &self.store else {
            return;
        };
        store.check_deadlines(now, self.probe());
        let Some(replica) = &self.replica else {
            return;
        };
        replica.assert_invariants();
        replica.assert_deadlines_bounded(now);
        contract!(
            replica.probe(),
            CorruptSnapshotIsReplaced,
            replica.snapshots.is_writing() || replica.is_repairing() || !store.needs_snapshot(),
            "a snapshot is corrupt, but no replacement snapshot is pending"
        );
        contract!(
            replica.probe(),
            WaitingReplyHasPendingWrite,
            replica.core.outbox.is_empty() || !store.is_idle(),
            "a reply waits for a record or promise to become durable, but the store is idle"
        );
        contract!(
            replica.probe(),
            AwaitedSnapshotIsWritten,
            !replica.snapshots.is_writing() || store.is_saving_snapshot(),
            "the replica waits for a snapshot to become durable, but the store is not writing one"
        );
    }

    fn send_frames(&mut self, out: &mut impl Sink) {
        let Some(replica) = &mut self.replica else {
            return;
        };
        let Config { cluster, node, .. } = self.config;
        let (peer_cluster, peers) = (self.config.peer_cluster(), replica.peers());
        let (buffer, incarnation) = (&mut self.buffer, self.incarnation);
        let mut send = |to, bytes: Bytes| match to {
            Destination::One(to) => out.push(Output::Send { to, bytes }),
            Destination::Peers => {
                for to in peers.iter() {
                    let bytes = bytes.clone();
                    out.push(Output::Send { to, bytes });
                }
            }
        };
        for (to, message) in self.effects.sends.drain(..) {
            send(
                to,
                message::encode(buffer, peer_cluster, node, incarnation, &message),
            );
        }
        for (to, control) in replica.drain_controls() {
            send(
                to,
                control::encode(buffer, peer_cluster, node, incarnation, &control),
            );
        }
        for (to, reply) in self.effects.replies.drain(..) {
            out.push(Output::Reply {
                to,
                bytes: request::encode_reply(buffer, cluster, node, incarnation, &reply),
            });
        }
    }

    /// Calls `act` with the store, a disk and the probe, and then checks the store's invariants.
    fn with_store(
        &mut self,
        out: &mut impl Sink,
        act: impl FnOnce(&mut Store, &mut Disk<'_>, &mut P) -> Option<StoreEvent>,
    ) -> Option<StoreEvent> {
        let probe = probe_mut(&mut self.replica, &mut self.before_recovery);
        let store = self.store.as_mut()?;
        let event = act(store, &mut Disk::new(&mut self.ops, out), probe);
        if probe.contracts() {
            store.check_invariants(probe);
        }
        event
    }
}

fn probe_mut<'a, M: StreamingStateMachine, P: Probe>(
    replica: &'a mut Option<Replica<M, P, M::Checkpoint>>,
    parts: &'a mut Option<(M, P)>,
) -> &'a mut P {
    match (replica, parts) {
        (Some(replica), _) => replica.probe_mut(),
        (None, Some((_, probe))) => probe,
        (None, None) => unreachable!("either the node or its replica holds the probe"),
    }
}

/// Whether every value in `message` fits in a log record.
fn values_fit_log(message: &Message) -> bool {
    let fits = |value: &Value| value.0.len() <= VALUE_MAX;
    match message {
        Message::Accept { value, .. } => fits(value),
        Message::Promise { votes, .. } => votes.iter().all(|vote| fits(&vote.value)),
        Message::CatchUpReply { values, .. } => values.iter().all(fits),
        _ => true,
    }
}

mod application;
mod boot_exchange;
mod halting;

mod injected;
mod keepalive;
mod operator;
mod peer_identity;
mod persistent;
mod shutdown;
mod snapshot_io;
#[cfg(test)]
mod tests;
