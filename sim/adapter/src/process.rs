//! The interface between the simulator and the system under test.
//!
//! A [`Subject`] describes an engine and creates its replicas. Each replica is a [`Process`]: a
//! deterministic state machine that takes an [`Input`] and produces [`Output`]s.
//!
//! The interface carries only bytes and file operations. The engine's production codec, checksums,
//! log layout and recovery therefore all run in the simulation.

mod reader;

use std::ops::RangeInclusive;

use synod_linearizability::history::operation::{Action, Call, Return};
use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, FileName, OpId};
use synod_port::memory::MemoryOp;

use crate::assumptions::{Clocks, Disks, Links, majorities};
use crate::capabilities::{Capabilities, flag_methods};
use crate::event::Event;
use crate::fact::Fact;
use crate::ids::{Client, Node, REPLICAS_MAX};
use crate::internal::{OperatingSystem, Platform, Runner};
use crate::log_event::{LogEvent, LogEventKind, ProtocolFamily};
use crate::membership::{
    CommandResult, Deployment, MemberStatus, OperatorCommand, VersionedFeature,
};
use crate::reads::ReadMode;
use crate::server::{Task, TaskOutcome};
use crate::settings::{EngineSettings, SubjectOption};
use crate::workload::DynWorkload;

pub use reader::{
    Acknowledgement, Claim, DurableRecord, MessageInfo, Promise, PromiseEntry, Reader, Stop,
    StorageReader,
};

/// The prefix of a panic message that reports misuse of this interface, such as a message to a
/// replica that does not exist. The run ends at once and fails the `port` check.
pub const MISUSE_PREFIX: &str = "port: ";

/// The prefix of a panic message that reports a replica which does not finish its step. The run ends
/// at once and fails the `hang` check. It names Synod, so that an engine's own panic does not match.
pub const HANG_PREFIX: &str = "synod hang: ";

/// The cluster id of every simulated cluster.
pub const CLUSTER_ID: u64 = 0x53_796e_6f64;

/// A reading of the replica's clocks, in nanoseconds.
///
/// The clocks are read before the step. A pause may fall in between, so the reading can be stale.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Now {
    /// The monotonic clock. It restarts from 0 at every boot.
    pub mono: u64,
    /// The wall clock, since the Unix epoch. It may jump forwards or backwards.
    pub wall: u64,
}

/// An event that the simulator passes to [`Process::step`].
///
/// Variants may be added. A process should ignore those that it does not handle.
#[derive(Debug)]
#[non_exhaustive]
pub enum Input<'a> {
    /// The process has started. Always the first input of a boot.
    Boot {
        /// The random seed for this boot, and the only randomness that the process may use.
        entropy: [u8; 32],
    },
    /// A message from a peer. It may have been corrupted in transit.
    Message {
        /// The sender.
        from: Node,
        /// The encoded message.
        bytes: &'a Bytes,
    },
    /// A request from a client. It may have been corrupted in transit.
    Request {
        /// The sender.
        from: Client,
        /// The request, as encoded by the engine's [`ClientCodec`].
        bytes: &'a Bytes,
    },
    /// A session with a peer has opened. Delivered only with [`Links::Sessions`], and only when
    /// both ends are [ready](Output::Ready).
    Connected {
        /// The peer.
        peer: Node,
        /// The session number. It starts at 1 for each pair of replicas, and increases.
        session: u64,
    },
    /// The session with a peer has ended. The last messages sent in it may have been lost.
    Disconnected {
        /// The peer.
        peer: Node,
        /// The number of the session that ended.
        session: u64,
    },
    /// An operator asks this replica to start an election. Delivered only if
    /// [`Subject::campaigns_when_asked`] is true.
    Campaign,
    /// An operator asks this replica to take a snapshot. Delivered only if
    /// [`Subject::snapshots_when_asked`] is true.
    Snapshot,
    /// The replica is asked to shut down, as by `SIGTERM`, possibly before it is ready. It gets its other
    /// inputs until it [has exited](Process::has_exited). Delivered only if [`Subject::stops_when_asked`] is true.
    Stop,
    /// An operator asks this replica to change the cluster's members, version or leader. Delivered
    /// only while the replica is ready, and only if the [`Subject`] declares that it takes the command.
    Operator(&'a OperatorCommand),
    /// Work for the machine of an unmodified server.
    #[doc(hidden)]
    Task(&'a Task),
    /// The monotonic clock has reached [`Process::deadline`].
    Deadline,
    /// A disk operation that was submitted in this boot has completed.
    Disk {
        /// The id that the process gave in [`Output::Disk`].
        op: OpId,
        /// The result of the operation.
        result: Result<DiskOk, DiskError>,
    },
}

/// An action that a process asks the simulator to perform.
///
/// The outputs of a step are performed in order. A crash may be injected between any two.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Output {
    /// Sends a message to a peer.
    Send {
        /// The receiver.
        to: Node,
        /// The encoded message.
        bytes: Bytes,
    },
    /// Sends a reply to a client.
    Reply {
        /// The receiver.
        to: Client,
        /// The encoded reply, which [`ClientCodec::reply`] decodes.
        bytes: Bytes,
    },
    /// Submits a disk operation. Several may be in flight, and they complete in any order.
    Disk {
        /// An id that the simulator returns in [`Input::Disk`].
        op: OpId,
        /// The operation.
        what: DiskOp,
    },
    /// Reports that recovery has finished and the replica is ready to serve.
    Ready,
    /// Adds a line to the run's event log. This has no effect on the run.
    Note(String),
    /// Stops the process voluntarily. It gets no more inputs in this boot.
    ///
    /// A halt that no injected fault explains fails the `unexplained-halt` check.
    Halt {
        /// A human-readable reason.
        reason: String,
        /// Whether the disk has lost data that the replica promised to keep. If so, the replica is
        /// never restarted. Otherwise the simulator restarts it.
        damaged: bool,
    },
}

/// One replica of the system under test, from a boot until it crashes or halts.
///
/// The simulator creates a new process with [`Subject::make`] for every boot, so only the disk
/// survives a crash. Every method must be deterministic.
pub trait Process {
    /// Handles one input and appends the resulting actions to `out`.
    ///
    /// The simulator calls this for every event of the replica, starting with [`Input::Boot`]. It
    /// must not block, and must depend only on `self` and its arguments.
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>);

    /// Returns the monotonic time in nanoseconds at which the process next needs
    /// [`Input::Deadline`], or `None` if it has no timer.
    ///
    /// The simulator calls this after every step. Handling [`Input::Deadline`] must advance or
    /// clear the deadline. Otherwise simulated time stops, and the run fails.
    fn deadline(&self) -> Option<u64>;

    /// Returns an independent copy of the process, or `None` if the engine cannot be copied.
    ///
    /// The simulator calls this between steps to fork a run. With `None`, it re-runs the prefix or
    /// reboots replicas from their disks instead, and skips `fencing-audit` and branching.
    fn fork(&self) -> Option<Box<dyn Process>>;

    /// Returns whether the process has finished its shutdown. It then ends as in a kill, so only its completed
    /// writes are certain to survive.
    ///
    /// The simulator calls this after every step from [`Input::Stop`] on, once the step's outputs are performed.
    fn has_exited(&self) -> bool {
        false
    }

    /// Returns the voter whose disk keeps the state from growing, if there is one.
    #[doc(hidden)]
    fn space_limited_by(&self) -> Option<Node> {
        None
    }

    /// Returns where the simulator should put the facts about the disk, if the step with `input` needs them.
    #[doc(hidden)]
    fn disk_facts(
        &mut self,
        _now: Now,
        _input: &Input<'_>,
    ) -> Option<&mut Option<crate::internal::DiskFacts>> {
        None
    }

    /// Moves the stores and flushes of the last step to the given vector, oldest first.
    ///
    /// The simulator calls this after every step, and performs them before the step's outputs. A
    /// [fence](synod_port::memory::fence) is an [`Output::Disk`]. See [`synod_port::memory`].
    fn memory_ops(&mut self, _into: &mut Vec<MemoryOp>) {}

    /// Moves the instrumentation events since the last call to the given vector, oldest first.
    ///
    /// The simulator calls this after every step of a run that observes them. See
    /// [`Subject::tells_facts`].
    fn facts(&mut self, _into: &mut Vec<Fact>) {}

    /// Moves the [`Event`]s since the last call to the given vector, oldest first.
    ///
    /// The simulator calls this right after each call of [`facts`](Self::facts).
    fn events(&mut self, _into: &mut Vec<Event>) {}

    /// Moves the [`LogEvent`]s since the last call to the given vector, oldest first.
    ///
    /// The simulator calls this after every step, if [`Subject::log_events`] lists any kind. The
    /// checkers receive the events before the step's outputs.
    fn log_events(&mut self, _into: &mut Vec<LogEvent>) {}

    /// Returns how often, in this boot, the injected bug's code was reached and how often the bug
    /// changed the behaviour, in that order.
    ///
    /// The simulator calls this when the process stops, around audits and at the end of the run.
    fn bug(&self) -> (u64, u64) {
        (0, 0)
    }

    /// Returns the files that the process still needs, or `None` to skip the `file-leak` check. The
    /// list may include files that do not exist.
    ///
    /// The simulator calls this only while the replica is ready, its disk is idle, and no disk
    /// operation has failed in the last second. Any file missing from the list counts as leaked.
    fn known_files(&self) -> Option<Vec<FileName>> {
        None
    }

    /// Changes the state machine's data without a command, as a memory error or a nondeterministic
    /// operation would. Returns `false` if the replica has no state yet.
    ///
    /// The simulator calls this between steps for the `diverge` fault, if
    /// [`Subject::detects_divergence`] is true. The change must alter the state's digest and no
    /// client's result, for example by writing a key that no client uses.
    fn diverge(&mut self) -> bool {
        false
    }

    /// Returns whether the state contains a change from [`diverge`](Self::diverge), also one that
    /// came with a snapshot. The simulator calls this after every step, once any replica has diverged.
    fn has_diverged(&self) -> bool {
        false
    }

    /// Returns whether the replica considers itself the leader, or `None` to leave that to its
    /// messages, which show only after an election timeout that a leader has silently stepped down.
    ///
    /// The simulator calls this between steps, while a script expects `leader` or `no-leader`. The
    /// result steers the run, so it must not depend on the [`ProbeLevel`].
    fn is_leader(&self) -> Option<bool> {
        None
    }

    /// Returns the replica's identity and configuration, or `None` during its recovery.
    ///
    /// An engine that [reconfigures](Subject::reconfigures) or has several
    /// [versions](Subject::versions) must implement this. The simulator calls it after every step
    /// of a run that uses either. The result steers the run, so it must not depend on the
    /// [`ProbeLevel`].
    fn membership(&self) -> Option<MemberStatus> {
        None
    }

    /// Returns true only if [`membership`](Self::membership) would return `known`. The simulator then
    /// skips that call, so an engine can implement this to avoid its allocations.
    fn has_membership(&self, _known: &MemberStatus) -> bool {
        false
    }

    /// After a halt, returns whether its cause is data of a later version, or `None` if that is unknown.
    /// Only such a halt is excused in a removed replica that was not upgraded.
    fn has_halted_for_version(&self) -> Option<bool> {
        None
    }

    /// Returns the answer to the membership change or version raise of the last step, or `None` to
    /// skip the `operator` check. If a transfer is reported as refused, a script repeats it.
    ///
    /// The simulator calls this after each [`Input::Operator`]. If an engine answers, the operator
    /// also cancels a change by requesting the current members. The result must therefore not depend
    /// on the [`ProbeLevel`].
    fn command_result(&self) -> Option<CommandResult> {
        None
    }

    /// Returns why the last command was [refused](CommandResult::Refused), for the event log.
    fn refusal_reason(&self) -> Option<String> {
        None
    }

    /// Moves the tasks of an unmodified server that the last step has finished to `into`.
    #[doc(hidden)]
    fn finished_tasks(&mut self, _into: &mut Vec<(Task, TaskOutcome)>) {}

    /// Returns the kernel, if the process is a whole machine.
    #[doc(hidden)]
    fn operating_system(&mut self) -> Option<&mut dyn OperatingSystem> {
        None
    }

    /// Returns an estimate of the process's memory use in bytes.
    ///
    /// The simulator calls this periodically to enforce the run's memory limit.
    fn accounted_bytes(&self) -> u64 {
        0
    }
}

/// How much instrumentation a run enables inside the engine.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ProbeLevel {
    /// No instrumentation, as in a production build.
    Nothing,
    /// The injected bug only, without assertions or instrumentation events.
    BugsOnly,
    /// The injected bug and instrumentation events, without assertions.
    Facts,
    /// The injected bug, instrumentation events and assertions.
    #[default]
    Full,
}

impl ProbeLevel {
    /// Returns whether the engine should report [`Fact`]s at this level.
    #[must_use]
    pub const fn emits_facts(self) -> bool {
        matches!(self, Self::Facts | Self::Full)
    }
}

/// Which instrumentation events an engine reports.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum FactLevel {
    /// No events.
    #[default]
    Nothing,
    /// [`Fact::Applied`], [`Fact::Installed`] (also for the replica's own snapshots), and
    /// optionally [`Fact::Decided`].
    Applied,
    /// Every kind of [`Fact`].
    All,
}

/// The description of an injectable bug, for `synod bugs`, `--bug` and `synod hunt`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BugInfo {
    /// The bug's name on the command line.
    pub name: &'static str,
    /// The part of the engine that contains the bug, such as `storage`.
    pub component: &'static str,
    /// The kind of failure that the bug causes, such as `durability-loss`.
    pub class: &'static str,
    /// How hard the bug is to find: `easy`, `medium` or `hard`.
    pub difficulty: &'static str,
    /// A sentence that describes the faulty behaviour.
    pub behaviour: &'static str,
    /// The real system or publication in which such a bug occurred.
    pub source: &'static str,
}

/// The configuration from which an engine creates its replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Setup {
    /// The cluster id. An engine should reject messages and files of other clusters.
    pub cluster: u64,
    /// The number of replicas, including spare machines.
    pub replicas: u8,
    /// The engine settings of this run.
    pub knobs: EngineSettings,
    /// The name of the bug to inject, from [`Subject::bugs`].
    pub bug: Option<String>,
    /// The instrumentation to enable.
    pub probe: ProbeLevel,
}

impl Setup {
    /// Returns the configuration for a replica's second and later boots, if it differs from `self`.
    pub fn after_restart(&self) -> Option<Self> {
        let mut other = self.clone();
        if self.knobs.segment_after_restart > 0 {
            other.knobs.segment = self.knobs.segment_after_restart;
        }
        other.knobs.reads = self.knobs.reads.after_restart();
        (other != *self).then_some(other)
    }

    /// Returns the value of an [engine-specific option](Subject::settings), or `None` if the
    /// scenario leaves it at its default.
    #[must_use]
    pub fn option(&self, setting: &str) -> Option<&str> {
        self.knobs.own.get(setting).map(String::as_str)
    }
}

/// The system under test: a description of an engine, and a factory for its replicas.
///
/// Four methods are required. At the start of a run, the simulator calls [`format`](Self::format)
/// for each replica and gets the client codec from [`dialect`](Self::dialect). It calls
/// [`make`](Self::make) at every boot. [`name`](Self::name) selects the engine.
///
/// The other methods declare the engine's assumptions and capabilities, or enable more checks. The
/// simulator may call them at any time, also outside a run, so each must always return the same
/// result for the same arguments. One value serves all runs and must keep no state.
pub trait Subject: Sync {
    /// Returns the engine's name for `--subject`. It may contain `a-z`, `0-9`, `-` and `_`.
    fn name(&self) -> &'static str;

    /// Returns the initial files of a replica, by name and content. The simulator makes them
    /// durable before the first boot.
    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)>;

    /// Returns the prefixes of the engine's file names, or an empty list to leave them undeclared.
    ///
    /// They are used to detect scenario faults that target files which the engine never has.
    fn files(&self) -> &'static [&'static str] {
        &[]
    }

    /// Creates the process for one boot of a replica. Its first input will be [`Input::Boot`].
    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process>;

    /// Returns the bugs that can be injected into the engine.
    ///
    /// [`Setup::bug`] names the bug of a run. `synod hunt` also needs the counts from
    /// [`Process::bug`].
    fn bugs(&self) -> Vec<BugInfo> {
        Vec::new()
    }

    /// Returns the engine-specific options. Scenarios set them in `[subject]`, and the engine reads
    /// them with [`Setup::option`].
    fn settings(&self) -> &'static [SubjectOption] {
        &[]
    }

    /// Returns the codec with which simulated clients encode requests and decode replies.
    fn dialect(&self) -> &'static dyn ClientCodec;

    /// Returns the engine's optional features and its thresholds.
    ///
    /// A subject that wraps another returns [`Capabilities::of`] that one.
    fn capabilities(&self) -> Capabilities {
        Capabilities::default()
    }

    /// Returns the workload whose operations clients send in place of those of the key-value store.
    fn workload(&self) -> Option<&dyn DynWorkload> {
        None
    }

    /// Returns the shell command that starts a replica, if replicas are child processes. Reproducers
    /// record it.
    fn command(&self) -> Option<&'static str> {
        None
    }

    /// Returns what the engine declares about its machines.
    #[doc(hidden)]
    fn declared_platform(&self) -> Platform {
        Platform::default()
    }

    /// Returns the runner, if replicas are other processes.
    #[doc(hidden)]
    fn runner(&self) -> Option<Box<dyn Runner + '_>> {
        None
    }

    /// Returns the engine's assumptions about the links between replicas.
    fn links(&self) -> Links {
        Links::Datagrams
    }

    /// Returns the engine's assumptions about disks.
    fn disks(&self) -> Disks {
        Disks::ANY
    }

    /// Returns the engine's assumptions about clocks.
    fn clocks(&self) -> Clocks {
        Clocks::ANY
    }

    /// Returns the engine's assumptions about clocks in a run with these settings. An engine that
    /// relies on [`ReadSettings::max_drift`](crate::reads::ReadSettings::max_drift) declares it here.
    fn clocks_for(&self, _settings: &EngineSettings) -> Clocks {
        self.clocks()
    }

    /// Returns the supported cluster sizes, within 1 to [`REPLICAS_MAX`]. Scenarios with other
    /// sizes do not apply to the engine.
    fn replicas(&self) -> RangeInclusive<u8> {
        1..=REPLICAS_MAX
    }

    /// Returns the minimal quorums: the sets of replicas that can serve all acknowledged data when
    /// every other replica is down.
    ///
    /// `last-quorum-audit` runs each quorum on its own. If the core (the replicas that are healed
    /// after the fault phase) contains no quorum, the simulator adds replicas until it does.
    /// Corruption on an added replica excuses a stall. An empty list skips the audit and leaves the
    /// core unchanged.
    fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
        majorities(setup.replicas)
    }

    /// Returns the multiplier, at least 1, for the liveness timeouts.
    ///
    /// It scales the limits for the first reply and for progress after the fault phase, and the
    /// limit of `last-quorum-audit` (20 times the maximum election timeout). It does not scale the
    /// times in a scenario's script.
    fn patience(&self) -> u32 {
        1
    }

    /// Returns how many I/O errors a replica must tolerate in one boot. A halt after this many or
    /// fewer fails `unexplained-halt`, unless the replica's disk is corrupt or lost.
    fn disk_failures_borne(&self) -> u32 {
        0
    }

    /// Returns whether the engine stays correct under a fault that most fault models exclude, given
    /// its key in a scenario file. If not, that fault needs `network.beyond-fault-model`.
    fn tolerates(&self, _fault: &str) -> bool {
        false
    }

    /// Returns the software versions that [`make_deployed`](Self::make_deployed) can create.
    ///
    /// With more than one, the engine takes [`OperatorCommand::RaiseVersion`]. A replica's software
    /// must work in a cluster of the same or any lower version.
    fn versions(&self) -> RangeInclusive<u32> {
        1..=1
    }

    /// Returns the oldest software version that has `feature`. A scenario that needs the feature
    /// from older software gets a warning.
    fn first_version_with(&self, _feature: VersionedFeature) -> u32 {
        *self.versions().start()
    }

    /// Checks that a cluster can start with these voters, which are in ascending order.
    ///
    /// # Errors
    /// Returns the engine's rule for initial voters, as a clause for an error message.
    fn check_founders(&self, _founders: &[Node]) -> Result<(), String> {
        Ok(())
    }

    /// Returns the initial files of one of the [founders](Deployment::founders). The simulator
    /// calls this in place of [`format`](Self::format), which is the default.
    fn format_founder(
        &self,
        setup: &Setup,
        node: Node,
        _deployment: &Deployment,
    ) -> Vec<(FileName, Vec<u8>)> {
        self.format(setup, node)
    }

    /// Returns the initial files of a replica that waits to be added to the cluster: a spare, or
    /// the replacement of a member. At its first boot, the replica must take a new identity from
    /// the entropy of that boot.
    fn format_new_member(
        &self,
        setup: &Setup,
        node: Node,
        _deployment: &Deployment,
    ) -> Vec<(FileName, Vec<u8>)> {
        self.format(setup, node)
    }

    /// Creates the process for one boot, with the founders and the software version of
    /// `deployment`. The simulator calls this in place of [`make`](Self::make), which is the
    /// default.
    fn make_deployed(
        &self,
        setup: &Setup,
        node: Node,
        _deployment: &Deployment,
    ) -> Box<dyn Process> {
        self.make(setup, node)
    }

    /// Returns which instrumentation events [`Process::facts`] reports.
    ///
    /// Checks that need other events are skipped. Milestones that are derived from events are
    /// required only with [`FactLevel::All`].
    fn tells_facts(&self) -> FactLevel {
        FactLevel::Nothing
    }

    /// Returns the kinds of event that [`Process::log_events`] reports. Reporting any other kind is
    /// misuse.
    fn log_events(&self) -> &'static [LogEventKind] {
        &[]
    }

    /// Returns the protocol whose invariants the log events must satisfy.
    fn family(&self) -> ProtocolFamily {
        ProtocolFamily::Raft
    }

    /// Returns the names of the `sometimes` assertions that are not compiled into this program, so
    /// that a sweep can list those that no run reaches.
    fn sometimes(&self) -> &[String] {
        &[]
    }

    /// Like [`sometimes`](Self::sometimes), for `always` assertions.
    fn always(&self) -> &[String] {
        &[]
    }

    /// Returns the decoder through which checkers inspect the engine's messages and files, if the
    /// adapter has one.
    fn reader(&self) -> Option<&'static dyn Reader> {
        None
    }

    /// Returns whether the engine's [`Reader`] can decode its files.
    fn shows_media(&self) -> bool {
        self.reader().is_some_and(|reader| reader.media().is_some())
    }

    /// Returns the sender's ballot or term as (round, node), if this peer message shows that the
    /// sender is leader. The leader with the highest ballot counts as the current one.
    ///
    /// The simulator calls this for every message that is sent, so it should read few bytes. Roles
    /// in scenarios, such as `leader`, are resolved from messages and not from [`Fact`]s, because a
    /// run must not depend on its [`ProbeLevel`].
    ///
    /// By default, a `heartbeat` with the sender's own ballot shows leadership.
    fn leads(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        let description = self.reader()?.describe(bytes)?;
        description
            .ballot
            .filter(|ballot| description.kind == "heartbeat" && ballot.1 == from.0)
    }

    /// Returns the sender's ballot or term as (round, node), if this peer message starts an
    /// election for the sender.
    ///
    /// The simulator calls this for every message that is sent. By default, a `prepare` with the
    /// sender's own ballot starts an election.
    fn campaigns(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        let description = self.reader()?.describe(bytes)?;
        description
            .ballot
            .filter(|ballot| description.kind == "prepare" && ballot.1 == from.0)
    }

    flag_methods!();
}

/// A client session id, opaque to the simulator. 0 means no session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Session(pub u64);

/// The client side of an engine's protocol: a stateless codec for requests and replies.
///
/// Simulated clients call it, and handle timeouts, retries and redirects themselves. An engine
/// without a client protocol can use [`PlainCodec`](crate::kit::client_codec::PlainCodec).
pub trait ClientCodec: Sync {
    /// Encodes a request to open a session, or returns `None` if the engine has no sessions.
    ///
    /// A client calls this before its first operation and after its session has expired. Different
    /// clients may use the same nonce at the same time, and must still get different sessions.
    fn register(&self, nonce: u64) -> Option<Bytes>;

    /// Returns whether the engine supports this kind of operation. Get and put are required.
    ///
    /// A client calls this before each operation. An unsupported operation fails without being
    /// sent.
    fn offers(&self, _action: &Action) -> bool {
        true
    }

    /// Encodes an operation. A client calls this for the first attempt and for retries.
    ///
    /// `sequence` numbers the session's requests from 0, and stays the same in a retry. The client
    /// needs no more replies to requests below `answered_below`.
    fn request(&self, session: Session, sequence: u64, answered_below: u64, call: &Call) -> Bytes;

    /// Encodes a get that must take the leader's read path, such as a lease or a read index.
    ///
    /// A client calls this for the gets of a script. Implement it if [`request`](Self::request)
    /// sends some gets through the log. With `None`, the client calls that method.
    fn leader_read(&self, _session: Session, _sequence: u64, _key: &[u8]) -> Option<Bytes> {
        None
    }

    /// Encodes a get that the receiving replica serves itself, or returns `None` if the engine has no
    /// reads of this mode. Scenarios that use such reads then do not apply.
    ///
    /// The arguments are those of [`request`](Self::request). The reply must report the read's log
    /// position.
    fn replica_read(
        &self,
        _session: Session,
        _sequence: u64,
        _key: &[u8],
        _mode: ReadMode,
    ) -> Option<Bytes> {
        None
    }

    /// Decodes the bytes of an [`Output::Reply`], or returns `None` if they are corrupt.
    fn reply(&self, bytes: &[u8]) -> Option<ClientReply>;

    /// Returns whether every reply passes through [`resolve_reply`](Self::resolve_reply). Only a
    /// protocol without sessions may ask for this.
    fn resolves_replies(&self) -> bool {
        false
    }

    /// Checks the bytes of an [`Output::Reply`] against the operations that its client has invoked,
    /// which are indexed by sequence number. Returns the bytes to send, if any.
    ///
    /// # Errors
    /// Returns a clause that says why the reply fits no request. The run then fails `port`.
    fn resolve_reply(&self, bytes: Bytes, _invoked: &[Action]) -> Result<Option<Bytes>, String> {
        Ok(Some(bytes))
    }

    /// Decodes the session and sequence number of a request, to label it in the event log.
    ///
    /// Returns `None` for a request to open a session, or if the adapter does not support this.
    fn asked(&self, _bytes: &[u8]) -> Option<(Session, u64)> {
        None
    }
}

impl ClientReply {
    /// Returns a reply that reports a completed request, without its log position.
    #[must_use]
    pub const fn done(session: Session, sequence: u64, result: Return) -> Self {
        Self::Done {
            session,
            sequence,
            place: None,
            result,
        }
    }

    /// Returns a reply that refuses this attempt of a request.
    #[must_use]
    pub const fn refused(session: Session, sequence: u64, refusal: Refusal) -> Self {
        Self::Refused {
            session,
            sequence,
            refusal,
        }
    }
}

/// A decoded reply to a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClientReply {
    /// A session was opened.
    Registered {
        /// The nonce of the request that opened the session.
        nonce: u64,
        /// The new session.
        session: Session,
    },
    /// The request completed.
    Done {
        /// The session of the request.
        session: Session,
        /// The request's sequence number.
        sequence: u64,
        /// The request's log position as (slot, index in the batch), for the `log-order` check, or
        /// `None` if the engine does not report positions.
        ///
        /// A read that bypasses the log reports the last slot that it observed with index
        /// `u16::MAX`, or `None` if it observed no slot.
        place: Option<(u64, u16)>,
        /// The result.
        result: Return,
    },
    /// The replica refused this attempt of the request.
    Refused {
        /// The session of the request. 0 if it is unknown, or the request was to open a session.
        session: Session,
        /// The request's sequence number, or the nonce of a request to open a session.
        sequence: u64,
        /// The reason for the refusal.
        refusal: Refusal,
    },
}

/// The reason why a replica refused a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// The client may retry, here or at another replica. Holds the leader, if the replica knows it.
    Retry(Option<Node>),
    /// No replica will ever execute the request, for example because it is too large.
    Never,
    /// The session has expired. The outcome of its outstanding requests is unknown.
    SessionGone,
}
