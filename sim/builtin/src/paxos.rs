//! The adapter for Synod's multi-Paxos engine. No other part of the simulator depends on the
//! engine.

pub(crate) mod application;
pub(crate) mod bug_info;
pub(crate) mod client_codec;
mod disk_budget;
mod divergence;
mod events;
mod machine;
pub(crate) mod merged;
mod operator;
pub(crate) mod policies;
pub(crate) mod prepared;
mod probe;
pub mod reader;
mod recovery_time;
mod replica_settings;
mod state_file;
mod trials;
pub(crate) mod versions;

use std::ops::RangeInclusive;

use synod_adapter::Capabilities;
use synod_adapter::assert::knob;
use synod_adapter::assumptions::Clocks;
use synod_adapter::event::Event;
use synod_adapter::fact::Fact;
use synod_adapter::ids::{Client, Node};
use synod_adapter::internal::{DiskFacts, Platform};
use synod_adapter::membership::{CommandResult, Deployment, MemberStatus, VersionedFeature};
use synod_adapter::process::{
    BugInfo, ClientCodec, FactLevel, Input, Now, Output, ProbeLevel, Process, Reader, Setup,
    Subject,
};
use synod_adapter::settings::{EngineSettings, SubjectOption};
use synod_engine::bugs::Bug;
use synod_engine::config::Config;
use synod_engine::drift::DriftBound;
use synod_engine::ids::{Ballot, ClientAddr, ClusterId, NodeId};
use synod_engine::internal::set_first_machine_version;
use synod_engine::io;
use synod_engine::key_value::KeyValue;
use synod_engine::log::{LogMedium, RingSize};
use synod_engine::membership::ClusterVersion;
use synod_engine::node::Node as EngineNode;
use synod_engine::notification::Notification;
use synod_engine::options::Options;
use synod_engine::probe::Probe;
use synod_engine::streaming::StreamingStateMachine;
use synod_engine::time::{Mono, Now as EngineNow, Span, Wall};
use synod_port::files::FileName;
use synod_port::memory::MemoryOp;

use application::{APPLICATION, Application, NotifiedState};
use machine::SimMachine;
use probe::SimProbe;
use state_file::StateFile;

/// Selects how a replica keeps its state.
const STATE: SubjectOption = SubjectOption {
    name: "state",
    values: &["memory", "persistent"],
    doc: "whether the state machine is rebuilt from a snapshot and the log at each boot, or commits \
          itself to the files `state-*` and has checkpoints that differ between replicas",
};

/// How often a node without disk operations learns the free space of its disk.
const FREE_SPACE_INTERVAL: Span = Span::from_millis(100);

/// Synod's multi-Paxos engine as a system under test.
pub struct Synod;

impl Subject for Synod {
    fn name(&self) -> &'static str {
        "synod"
    }

    fn files(&self) -> &'static [&'static str] {
        &[
            "log-", "promise-", "tmp-", "snap-", "new-", "part-", "reserve-", "state-",
        ]
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        self.format_founder(setup, node, &default_deployment(setup))
    }

    fn format_founder(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Vec<(FileName, Vec<u8>)> {
        let config = &config(setup, node, deployment);
        match medium(setup) {
            LogMedium::Files => EngineNode::<KeyValue, ()>::format(config),
            medium => EngineNode::<KeyValue, ()>::format_on(config, medium),
        }
    }

    fn format_new_member(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Vec<(FileName, Vec<u8>)> {
        let config = &config(setup, node, deployment);
        match medium(setup) {
            LogMedium::Files => EngineNode::<KeyValue, ()>::format_new_member(config),
            medium => EngineNode::<KeyValue, ()>::format_new_member_on(config, medium),
        }
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        self.make_deployed(setup, node, &default_deployment(setup))
    }

    fn make_deployed(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Box<dyn Process> {
        make(setup, node, deployment, HostKind::Bare)
    }

    /// Options are drawn in alphabetical order. A new one must sort last, or released seeds get other plans.
    fn settings(&self) -> &'static [SubjectOption] {
        &[
            STATE,
            APPLICATION,
            prepared::WRITES,
            policies::PRIORITIES,
            policies::VETO,
            policies::PEER_WINDOW,
        ]
    }

    fn capabilities(&self) -> Capabilities {
        let mut it = Capabilities::default();
        it.runs_workloads = true;
        it.keeps_sessions = true;
        it.catches_up_from_peers = true;
        it.campaigns_when_asked = true;
        it.transfers_leadership = true;
        it.snapshots_when_asked = true;
        it.stops_when_asked = true;
        it.has_leases = true;
        it.has_persistent_memory_log = true;
        it.reconfigures = true;
        it.has_learners = true;
        it.detects_divergence = true;
        it.refuses_reformatted_disks = true;
        it.is_probe_independent = true;
        it.reads_wall_clock = false;
        // The keys in a piece of a snapshot, and the replies that a session caches.
        it.count_thresholds = &[64, 256];
        // The longest entry that a page holds inline, and the payload of a sector.
        it.byte_thresholds = &[96, 484];
        it.max_stall_heartbeats = Some(4);
        it
    }

    fn declared_platform(&self) -> Platform {
        Platform {
            has_built_in_knobs: true,
            disk_budget: Some(disk_budget::for_data),
            recovery_allowance: Some(recovery_time::allowance),
            chunk_knobs: &recovery_time::CHUNK_KNOBS,
            session_knobs: &[
                "session-replies",
                "session-reply-bytes",
                "cached-reply-bytes",
            ],
            ..Platform::default()
        }
    }

    fn bugs(&self) -> Vec<BugInfo> {
        bug_info::all()
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        &client_codec::KeyValueCodec
    }

    /// Recovery tries a failing read 12 times before it gives up.
    fn disk_failures_borne(&self) -> u32 {
        11
    }

    fn tells_facts(&self) -> FactLevel {
        FactLevel::All
    }

    fn clocks_for(&self, settings: &EngineSettings) -> Clocks {
        Clocks {
            drift: settings.reads.max_drift,
            wall: None,
        }
    }

    fn versions(&self) -> RangeInclusive<u32> {
        ClusterVersion::FIRST.0.into()..=ClusterVersion::LATEST.0.into()
    }

    fn first_version_with(&self, _: VersionedFeature) -> u32 {
        ClusterVersion::SECOND.0.into()
    }

    /// The engine numbers its founders from 0, and a ballot names its owner by that number.
    fn check_founders(&self, founders: &[Node]) -> Result<(), String> {
        if (0..).zip(founders).all(|(number, node)| node.0 == number) {
            return Ok(());
        }
        Err("its initial voters must be r1 to rN, without gaps".to_owned())
    }

    fn reader(&self) -> Option<&'static dyn Reader> {
        Some(&reader::SynodReader)
    }

    fn leads(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        reader::SynodReader::leads(from.0, bytes)
    }

    fn campaigns(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        reader::SynodReader::campaigns(from.0, bytes)
    }
}

/// The program around an engine node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum HostKind {
    /// The simulator's clients and operator talk to the node.
    Bare,
    /// [`Forwarding`](crate::forwarding::Forwarding), which has the client library.
    Server,
}

pub(crate) fn make(
    setup: &Setup,
    node: Node,
    deployment: &Deployment,
    host: HostKind,
) -> Box<dyn Process> {
    let (mut config, mut options) = (config(setup, node, deployment), options(setup, deployment));
    options.disk_budget_bytes = deployment.disk_budget_bytes;
    policies::apply(setup, node, &mut options);
    replica_settings::vary(&mut config, &mut options);
    // Each probe type instantiates the engine again, so only two types are used.
    match (setup.probe, setup.bug.as_deref().and_then(Bug::named)) {
        (ProbeLevel::Nothing, _) | (ProbeLevel::BugsOnly, None) => {
            new_process(setup, deployment, config, options, host, ())
        }
        (level, bug) => new_process(
            setup,
            deployment,
            config,
            options,
            host,
            SimProbe::new(level, bug),
        ),
    }
}

/// Returns the deployment in which every replica is a founder and runs the newest software.
pub(crate) fn default_deployment(setup: &Setup) -> Deployment {
    Deployment::new(
        (0..setup.replicas).map(Node).collect(),
        ClusterVersion::LATEST.0.into(),
    )
}

fn medium(setup: &Setup) -> LogMedium {
    setup.knobs.ring.map_or(LogMedium::Files, |bytes| {
        let size = RingSize::from_bytes(bytes.into());
        LogMedium::PersistentMemory(size.expect("the scenario's engine settings are valid"))
    })
}

fn options(setup: &Setup, deployment: &Deployment) -> Options {
    if deployment.version == u32::from(ClusterVersion::FIRST.0) {
        return Options::first_version();
    }
    let mut options = Options::default();
    options.max_version = versions::max_cluster_version(deployment.version);
    let reads = setup.knobs.reads;
    options.max_drift = reads.max_drift.and_then(DriftBound::from_ppm);
    options.lease = reads.lease.map(|lease| Span(lease.0));
    options
}

fn config(setup: &Setup, node: Node, deployment: &Deployment) -> Config {
    let knobs = &setup.knobs;
    Config {
        cluster: ClusterId(setup.cluster),
        node: NodeId(node.0),
        nodes: u8::try_from(deployment.founders.len()).expect("at most 9 replicas"),
        window: u64::from(knobs.window),
        batch_count: knobs.batch,
        batch_bytes: (knobs.segment / 2).min(1 << 14),
        batch_delay: Span(knobs.batch_delay.0),
        queue: knobs.queue as usize,
        backlog: knobs.backlog as usize,
        election_min: Span(knobs.election_timeout.0.0),
        election_max: Span(knobs.election_timeout.1.0),
        heartbeat: Span(knobs.heartbeat.0),
        retransmit: Span(knobs.retransmit.0),
        message_bytes: knobs.message,
        sessions: knobs.sessions,
        snapshot_slots: knobs.snapshot.into(),
        snapshot_bytes: knobs.snapshot_bytes.into(),
        scrub_interval: Span(knobs.scrub.0),
        // Half a segment, so that scrubbing a full segment takes more than one read.
        scrub_bytes: knobs.segment / 2,
        segment_bytes: knobs.segment,
        block_bytes: knobs.block,
    }
}

/// An engine probe from which the simulator can collect instrumentation events.
trait FactSource: Probe + Clone + 'static {
    fn facts(&mut self, _: &mut Vec<Fact>) {}

    fn events(&mut self, _: &mut Vec<Event>) {}
}

impl FactSource for () {}

impl FactSource for SimProbe {
    fn facts(&mut self, into: &mut Vec<Fact>) {
        into.append(&mut self.facts);
    }

    fn events(&mut self, into: &mut Vec<Event>) {
        into.append(&mut self.events);
    }
}

/// An engine node as a simulated process.
#[derive(Clone)]
struct EngineProcess<P: FactSource> {
    node: EngineNode<SimMachine, P>,
    /// Set if the state machine is persistent.
    state_file: Option<StateFile>,
    application: Option<Box<Application>>,
    trials: Option<Box<trials::Trials>>,
    /// Set if the application is active, or the host is a [`HostKind::Server`].
    notified: Option<NotifiedState>,
    host: HostKind,
    /// The client of each connection number. Numbering restarts at every boot.
    connections: Vec<Client>,
    /// The stores and flushes that the simulator has not collected yet.
    memory: Vec<MemoryOp>,
    /// The answer to the operator's last command.
    command_result: Option<operator::Answer>,
    halt: Option<io::Halt>,
    has_exited: bool,
    /// The facts about the disk, and when a fault may have changed them unnoticed.
    disk: (Option<DiskFacts>, u64),
}

fn new_process<P: FactSource>(
    setup: &Setup,
    deployment: &Deployment,
    config: Config,
    mut options: Options,
    host: HostKind,
    probe: P,
) -> Box<dyn Process> {
    let is_persistent = setup.option(STATE.name) == Some("persistent");
    let mut machine = SimMachine::new(
        versions::release_of(deployment.version),
        is_persistent.then_some(config.node.0),
    );
    machine.prepares = setup.option(prepared::WRITES.name) == Some("prepared");
    machine.hides_size = knob!("hides-state-size", 0, 1..=1, per_replica) == 1;
    let is_server = host == HostKind::Server;
    let is_active = setup.option(APPLICATION.name) == Some("active");
    let application = is_active.then(|| Box::new(Application::new(&mut options, is_server)));
    // An injected bug that took effect only in a copy would not count as triggered.
    let trials = trials::Trials::new(&config, is_active)
        .filter(|_| probe.contracts() && setup.bug.is_none());
    let first_machine_version = *machine.machine_versions().end();
    let node = if is_persistent {
        EngineNode::persistent(config, options, machine, probe)
    } else {
        EngineNode::with_options(config, options, machine, probe)
    };
    let mut node = node.expect("the scenario's engine settings are valid");
    if is_server {
        set_first_machine_version(&mut node, first_machine_version);
    }
    Box::new(EngineProcess {
        trials: trials.map(Box::new),
        state_file: is_persistent.then(StateFile::new),
        node,
        application,
        notified: (is_active || is_server).then(NotifiedState::default),
        host,
        connections: Vec::new(),
        memory: Vec::new(),
        command_result: None,
        halt: None,
        has_exited: false,
        disk: Default::default(),
    })
}

impl<P: FactSource> EngineProcess<P> {
    fn connection(&mut self, client: Client) -> ClientAddr {
        let known = self.connections.iter().position(|known| *known == client);
        let number = known.unwrap_or_else(|| {
            self.connections.push(client);
            self.connections.len() - 1
        });
        ClientAddr(number as u64)
    }

    fn parts<'a>(
        &'a mut self,
        out: &'a mut Vec<Output>,
    ) -> (
        &'a mut EngineNode<SimMachine, P>,
        Option<&'a mut Application>,
        OutputSink<'a>,
    ) {
        let sink = OutputSink {
            out,
            connections: &self.connections,
            memory: &mut self.memory,
            notified: &mut self.notified,
            halt: &mut self.halt,
            prepares: self.node.machine().prepares,
            host: self.host,
            disk: self.disk.0,
        };
        (&mut self.node, self.application.as_deref_mut(), sink)
    }

    #[inline]
    fn step_node(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let now = EngineNow {
            mono: Mono(now.mono),
            wall: Wall(now.wall),
        };
        let input = match input {
            Input::Boot { entropy } => io::Input::Boot { entropy },
            Input::Message { from, bytes } => io::Input::Message {
                from: NodeId(from.0),
                bytes,
            },
            Input::Request { from, bytes } => io::Input::Request {
                from: self.connection(from),
                bytes,
            },
            Input::Campaign => io::Input::Campaign,
            Input::Snapshot => io::Input::Snapshot,
            Input::Operator(command) => {
                let (node, _, mut sink) = self.parts(out);
                self.command_result = operator::execute(node, now, command, &mut sink);
                return;
            }
            Input::Stop => {
                let (node, _, mut sink) = self.parts(out);
                return node.prepare_to_stop(now, &mut sink);
            }
            Input::Deadline => io::Input::Deadline,
            Input::Disk { op, result } => io::Input::Disk { op, result },
            // The engine uses datagrams, so it gets no connection events.
            _ => return,
        };
        if let (Some(notified), io::Input::Request { .. }) = (&self.notified, &input)
            && self.node.probe().contracts()
        {
            notified.check(&self.node, now);
        }
        if let Some(trials) = &mut self.trials {
            trials.before_step(&self.node, now, &input);
        }
        match self.parts(out) {
            (node, Some(application), mut sink) => application.step(node, now, input, &mut sink),
            (node, None, mut sink) => node.step(now, input, &mut sink),
        }
        if let Some(application) = self.application.as_mut().filter(|it| !it.notes.is_empty()) {
            out.splice(0..0, application.notes.drain(..).map(Output::Note));
        }
        divergence::explain_halt(&self.node, out);
    }
}

impl<P: FactSource> Process for EngineProcess<P> {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let input = match (&mut self.state_file, input) {
            (Some(file), Input::Boot { entropy }) => return file.open(entropy, out),
            (Some(file), Input::Disk { op, result }) if StateFile::owns(op) => {
                match file.on_disk(&result, self.node.machine_mut(), out) {
                    Some(entropy) => Input::Boot { entropy },
                    // The node may have another commit waiting for this one to end.
                    None if self.node.machine().is_writing => return,
                    None => Input::Deadline,
                }
            }
            (_, input) => input,
        };
        self.step_node(now, input, out);
        self.has_exited = self.node.may_stop(Mono(now.mono));
        if let Some(file) = &mut self.state_file {
            file.poll(self.node.machine_mut(), out);
        }
    }

    fn deadline(&self) -> Option<u64> {
        let deadlines = self.node.deadline().into_iter().chain(self.node.stops_at());
        deadlines.min().map(|mono| mono.0)
    }

    fn has_exited(&self) -> bool {
        self.has_exited
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(self.clone()))
    }

    fn space_limited_by(&self) -> Option<Node> {
        let status = self.node.status(Default::default())?;
        status.reservation.limited_by.map(|voter| Node(voter.0))
    }

    fn disk_facts(&mut self, now: Now, input: &Input<'_>) -> Option<&mut Option<DiskFacts>> {
        let (facts, stale_at) = &mut self.disk;
        (matches!(input, Input::Disk { .. }) || now.mono >= *stale_at).then(|| {
            *stale_at = now.mono + FREE_SPACE_INTERVAL.0;
            facts
        })
    }

    fn memory_ops(&mut self, into: &mut Vec<MemoryOp>) {
        // Most steps have none.
        if !self.memory.is_empty() {
            into.append(&mut self.memory);
        }
    }

    fn facts(&mut self, into: &mut Vec<Fact>) {
        self.node.probe_mut().facts(into);
    }

    fn events(&mut self, into: &mut Vec<Event>) {
        self.node.probe_mut().events(into);
    }

    fn bug(&self) -> (u64, u64) {
        let count = self.node.probe().count();
        (count.reached, count.triggered)
    }

    fn known_files(&self) -> Option<Vec<FileName>> {
        let mut files = self.node.known_files()?;
        files.extend(self.state_file.iter().flat_map(|_| StateFile::names()));
        Some(files)
    }

    fn diverge(&mut self) -> bool {
        divergence::diverge(&mut self.node)
    }

    fn has_diverged(&self) -> bool {
        divergence::has_diverged(&self.node)
    }

    fn is_leader(&self) -> Option<bool> {
        Some(self.node.is_leader())
    }

    fn membership(&self) -> Option<MemberStatus> {
        operator::status(&self.node)
    }

    fn has_membership(&self, known: &MemberStatus) -> bool {
        operator::has_status(&self.node, known)
    }

    fn has_halted_for_version(&self) -> Option<bool> {
        Some(self.node.unsupported().is_some() || self.halt == Some(io::Halt::SnapshotForeign))
    }

    fn command_result(&self) -> Option<CommandResult> {
        self.command_result.map(operator::result)
    }

    fn refusal_reason(&self) -> Option<String> {
        Some(self.command_result?.err()?.reason())
    }

    fn accounted_bytes(&self) -> u64 {
        self.node.accounted_bytes()
    }
}

/// Converts the engine's outputs to the simulator's.
struct OutputSink<'a> {
    out: &'a mut Vec<Output>,
    connections: &'a [Client],
    memory: &'a mut Vec<MemoryOp>,
    notified: &'a mut Option<NotifiedState>,
    halt: &'a mut Option<io::Halt>,
    /// Whether the leader prepares values, which may be too large for the disks.
    prepares: bool,
    host: HostKind,
    disk: Option<DiskFacts>,
}

impl io::Sink for OutputSink<'_> {
    #[inline]
    fn wants_notifications(&self) -> bool {
        self.notified.is_some() || self.prepares
    }

    fn notify(&mut self, notification: Notification) {
        if let Some(state) = self.notified {
            state.update(&notification);
        }
        let Notification::RefusedForSpace { client, request } = notification else {
            return;
        };
        if self.host == HostKind::Server {
            self.push(io::Output::Reply {
                to: client,
                bytes: crate::no_space::no_space_frame(request),
            });
        } else if self.prepares {
            let to = self.connections[client.0 as usize];
            prepared::make_refusal_final(to, request, self.out);
        }
    }

    fn free_disk_bytes(&self) -> Option<u64> {
        self.disk.map(|it| it.free_bytes)
    }

    fn has_late_writes(&self) -> bool {
        self.disk.is_none_or(|it| it.has_late_writes)
    }

    fn supports_memory(&self) -> bool {
        true
    }

    fn memory(&mut self, op: MemoryOp) {
        self.memory.push(op);
    }

    #[inline]
    fn push(&mut self, output: io::Output) {
        match output {
            io::Output::Send { to, bytes } => {
                let to = Node(to.0);
                self.out.push(Output::Send { to, bytes });
            }
            io::Output::Reply { to, bytes } => {
                let to = self.connections
                    [usize::try_from(to.0).expect("a connection number fits in a usize")];
                self.out.push(Output::Reply { to, bytes });
            }
            io::Output::Disk { op, what } => self.out.push(Output::Disk { op, what }),
            io::Output::Ready => self.out.push(Output::Ready),
            io::Output::Halt(halt) => {
                *self.halt = Some(halt);
                self.out.push(halt_output(halt));
            }
        }
    }
}

#[cold]
fn halt_output(halt: io::Halt) -> Output {
    let damaged = matches!(
        halt,
        io::Halt::PromiseLost | io::Halt::LogDamaged { .. } | io::Halt::SnapshotLost
    );
    let reason = halt.to_string();
    Output::Halt { reason, damaged }
}

const fn ballot_pair(ballot: Ballot) -> (u64, u8) {
    (ballot.round, ballot.node.0)
}
