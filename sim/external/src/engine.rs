//! The [`Subject`] that a command's handshake describes.

use std::ops::RangeInclusive;
use std::sync::OnceLock;
use std::time::Duration;

use synod_adapter::assumptions::majorities;
use synod_adapter::internal::{Platform, Runner};
use synod_adapter::kit::durable_blob::{DurableBlob, FILE_PREFIXES};
use synod_adapter::workload::DynWorkload;
use synod_adapter::workload::transactions::TransactionWorkload;
use synod_adapter::{
    BugInfo, Capabilities, ClientCodec, Clocks, Disks, FileName, Links, LogEventKind, Node,
    Process, ProtocolFamily, Reader, Setup, Span, Subject, SubjectOption, catalog,
};

use crate::client_lines::IsolationLevel;
use crate::clients::Codec;
use crate::handshake::{self, CommandName, Handshake, Storage, Suite};
use crate::peer_messages::{PeerFrames, Role, ballot_as};
use crate::pool::Pool;
use crate::replica::Replica;
use crate::runner::ChildRunner;
use crate::shell_command::without_values;
use crate::workload::ChildWorkload;

/// The reason why an engine cannot be tested.
#[derive(Debug, thiserror::Error)]
#[error("the command `{command}` {problem}")]
pub struct StartError {
    command: String,
    problem: String,
}

/// An engine whose replicas are child processes.
pub struct Engine(&'static Declared);

/// What an engine has declared. It is never freed, because a [`Subject`] hands out static data.
pub(crate) struct Declared {
    pub handshake: &'static Handshake,
    pub pool: &'static Pool,
    /// The command without the values of its variables, for messages, reports and reproducers.
    shown_command: String,
    workload: Option<Box<dyn DynWorkload>>,
    pub frames: PeerFrames,
    pub events: Vec<LogEventKind>,
    pub leads_is_event: bool,
    codec: Codec,
    options: Vec<SubjectOption>,
    /// The engine's entry in the catalog, once it is installed. At most one engine of a process is.
    installed: OnceLock<&'static Engine>,
}

impl Engine {
    /// Runs `command` in a shell and performs the handshake. A step of a child that takes longer than
    /// `step_timeout` fails the run as a hang.
    ///
    /// # Errors
    /// Fails if the command ends, hangs or sends an invalid handshake.
    pub fn start(command: &str, step_timeout: Duration) -> Result<Self, StartError> {
        let pool = Pool::new(command, step_timeout);
        let (child, handshake) = pool.spawn().map_err(|error| StartError {
            command: without_values(command),
            problem: format!("failed the handshake: it {error}"),
        })?;
        pool.idle().push(child);
        let pool: &'static Pool = Box::leak(Box::new(pool));
        let handshake: &'static Handshake = Box::leak(Box::new(handshake));
        let names =
            |names: &'static [String]| &*Vec::leak(names.iter().map(String::as_str).collect());
        let options = handshake
            .options
            .iter()
            .map(|(name, values)| SubjectOption {
                name,
                values: names(values),
                doc: "An option that the engine's handshake declares.",
            });
        Ok(Self(Box::leak(Box::new(Declared {
            handshake,
            pool,
            shown_command: without_values(command),
            workload: match (&handshake.workload, handshake.isolation) {
                (Some(declaration), _) => Some(Box::new(ChildWorkload { declaration, pool })),
                (None, Some(IsolationLevel(level))) => {
                    Some(Box::new(TransactionWorkload { level, sql: None }))
                }
                (None, None) => None,
            },
            frames: PeerFrames(names(&handshake.kinds)),
            events: handshake.event_kinds(),
            leads_is_event: handshake.leads_is_event(),
            codec: Codec(handshake),
            options: options.collect(),
            installed: OnceLock::new(),
        }))))
    }

    /// Returns the command as it runs, with the values of its variables.
    pub(crate) fn real_command(&self) -> &'static str {
        &self.0.pool.command
    }

    fn takes(&self, command: CommandName) -> bool {
        self.0.handshake.commands.contains(&command)
    }

    /// Makes this the default engine of the process.
    ///
    /// # Errors
    /// Fails if its name is invalid or taken, or if another command is installed.
    pub fn install(self) -> Result<(), StartError> {
        let engine: &'static Self = Box::leak(Box::new(self));
        let registered = match Self::installed() {
            None => catalog::register_as_default(engine),
            Some(_) => Err("another command is already under test".to_owned()),
        };
        registered.map_err(|reason| {
            engine.stop_idle_children();
            StartError {
                command: engine.0.shown_command.clone(),
                problem: format!("cannot be tested: {reason}"),
            }
        })?;
        engine.0.installed.get_or_init(|| engine);
        Ok(())
    }

    /// Returns the engine that was [installed](Self::install), if any.
    pub fn installed() -> Option<&'static Self> {
        let mut runners = catalog::all().filter_map(Subject::runner);
        runners.find_map(|runner| runner.installed_engine()?.downcast_ref())
    }

    pub(crate) fn as_installed(&self) -> Option<&'static Self> {
        self.0.installed.get().copied()
    }

    /// Returns the time limit of a step.
    pub const fn step_timeout(&self) -> Duration {
        self.0.pool.step_timeout
    }

    /// Returns the process ids of the children that wait for their next boot.
    pub fn idle_children(&self) -> Vec<u32> {
        self.0.pool.idle().iter().map(|child| child.id()).collect()
    }

    /// Kills the idle children and waits for them, which adds their CPU time to that of this process.
    pub fn stop_idle_children(&self) {
        self.0.pool.idle().clear();
    }
}

impl Subject for Engine {
    fn runner(&self) -> Option<Box<dyn Runner + '_>> {
        Some(Box::new(ChildRunner(self)))
    }

    fn name(&self) -> &'static str {
        &self.0.handshake.name
    }

    fn command(&self) -> Option<&'static str> {
        Some(&self.0.shown_command)
    }

    fn format(&self, _: &Setup, _: Node) -> Vec<(FileName, Vec<u8>)> {
        let files = self.0.handshake.format.iter();
        match self.0.handshake.storage {
            Storage::Records => vec![DurableBlob::format(&[])],
            Storage::Files => files.map(|(name, data)| (name.0, data.0.clone())).collect(),
            Storage::None => Vec::new(),
        }
    }

    fn files(&self) -> &'static [&'static str] {
        match self.0.handshake.storage {
            Storage::Records => &FILE_PREFIXES,
            Storage::Files | Storage::None => &[],
        }
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Replica::new(self.0, setup, node))
    }

    fn bugs(&self) -> Vec<BugInfo> {
        let bugs = self.0.handshake.bugs.iter();
        let bugs = bugs.map(|(name, behaviour)| BugInfo {
            name,
            component: "engine",
            class: "unknown",
            difficulty: "medium",
            behaviour,
            source: "the engine's handshake",
        });
        bugs.collect()
    }

    fn settings(&self) -> &'static [SubjectOption] {
        &self.0.options
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        &self.0.codec
    }

    fn workload(&self) -> Option<&dyn DynWorkload> {
        self.0.workload.as_deref()
    }

    fn declared_platform(&self) -> Platform {
        Platform {
            feeds: self.0.handshake.feeds(),
            lacks_store: self.0.handshake.has_only_messages(),
            ..Platform::default()
        }
    }

    fn capabilities(&self) -> Capabilities {
        let mut it = Capabilities::default();
        it.runs_workloads = self.0.workload.is_some();
        it.deduplicates = self.0.handshake.deduplicates;
        it.has_storage = self.0.handshake.storage != Storage::None;
        it.is_slow = self.0.handshake.suite == Suite::Short;
        it.has_leader = self.0.handshake.leader;
        it.campaigns_when_asked = self.takes(CommandName::Campaign);
        it.stops_when_asked = self.takes(CommandName::Stop);
        it.snapshots_when_asked = self.takes(CommandName::Snapshot);
        it.transfers_leadership = self.takes(CommandName::Transfer);
        it.changes_voters = self.takes(CommandName::Reconfigure);
        it.count_thresholds = &self.0.handshake.count_thresholds;
        it.byte_thresholds = &self.0.handshake.byte_thresholds;
        it.max_stall_heartbeats = self.0.handshake.max_stall_heartbeats;
        it
    }

    fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
        if self.has_storage() {
            majorities(setup.replicas)
        } else {
            Vec::new()
        }
    }

    fn links(&self) -> Links {
        match self.0.handshake.links {
            handshake::Links::Datagrams => Links::Datagrams,
            handshake::Links::Fifo => Links::Fifo,
            handshake::Links::Sessions => Links::Sessions,
        }
    }

    fn disks(&self) -> Disks {
        Disks {
            atomic: self
                .0
                .handshake
                .atomic_write_bytes
                .unwrap_or(Disks::ANY.atomic),
            journaled: self.0.handshake.journaled,
        }
    }

    fn clocks(&self) -> Clocks {
        Clocks {
            drift: self.0.handshake.max_clock_drift_ppm,
            wall: self.0.handshake.max_clock_offset_ns.map(Span),
        }
    }

    fn replicas(&self) -> RangeInclusive<u8> {
        let (fewest, most) = self.0.handshake.replica_range();
        fewest..=most
    }

    fn patience(&self) -> u32 {
        let handshake = &self.0.handshake;
        handshake
            .timeout_multiplier
            .or(handshake.patience)
            .unwrap_or(1)
    }

    fn log_events(&self) -> &'static [LogEventKind] {
        &self.0.events
    }

    fn family(&self) -> ProtocolFamily {
        self.0.handshake.family()
    }

    fn always(&self) -> &[String] {
        &self.0.handshake.always
    }

    fn sometimes(&self) -> &[String] {
        &self.0.handshake.sometimes
    }

    fn reader(&self) -> Option<&'static dyn Reader> {
        Some(&self.0.frames)
    }

    fn leads(&self, _: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        ballot_as(Role::Leader, bytes)
    }

    fn campaigns(&self, _: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        ballot_as(Role::Candidate, bytes)
    }
}
