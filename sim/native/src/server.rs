//! The [`Subject`] that a server file describes.

use std::any::Any;
use std::fs::File;
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use synod_adapter::ids::REPLICAS_MAX;
use synod_adapter::internal::{
    CpuCosts, HostManifest, OperatorFeedback, Platform, RunStatus, Runner,
};
use synod_adapter::log_event::LogEventKind;
use synod_adapter::membership::Deployment;
use synod_adapter::server::TrialReport;
use synod_adapter::workload::DynWorkload;
use synod_adapter::workload::transactions::TransactionWorkload;
use synod_adapter::{
    Capabilities, ClientCodec, Disks, FileName, Links, Node, Process, Reader, Setup, Subject,
    SubjectOption, catalog,
};
use synod_external::Engine;
use synod_scenario::problem::{LoadError, Source};
use synod_scenario::text_file::{self, TextFileError};
use synod_scenario::{FaultClass, is_within};
use xxhash_rust::xxh3::xxh3_64;

use crate::blame::HarmlessGaps;
use crate::error::RunnerError;
use crate::frames::{FrameReader, role_of_sender};
use crate::host::{Bundle, RealHost, RecordedHost};
use crate::kernel::fs::host::Host;
use crate::kernel::fs::mount;
use crate::recorder::{self, Recorder};
use crate::replica::Replica;
use crate::server_file::placeholders::{NEW_VERSION, OLD_VERSION, Placeholders};
use crate::server_file::{self, KeyPaths, ServerFile, TransactionRules, WireProtocol};
use crate::server_inputs::ServerInputs;
use crate::server_log::{self, Role};
use crate::status::{self, Watch};
use crate::trace::{TracingScope, cpu, has_unwatched_code};
use crate::{antithesis, cpu_costs, setup, transcript};

/// The reason why a server cannot be tested.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// The server file or its program cannot be read.
    #[error("cannot read {}: {}", .0.display(), .1)]
    Unreadable(PathBuf, #[source] TextFileError),
    /// The server file has errors.
    #[error("{}", .0.render(false).trim_start_matches("error: "))]
    Invalid(LoadError),
    /// The server does not start, or needs something that the runner lacks.
    #[error("cannot simulate `{name}`: {reason}")]
    Unrunnable {
        /// The server's name.
        name: String,
        /// The cause.
        reason: String,
    },
}

/// A server whose replicas are unmodified programs.
pub struct Server(&'static Definition);

/// A loaded server file. It is never freed, because a [`Subject`] hands out static data.
pub(crate) struct Definition {
    pub file: &'static ServerFile,
    keys: KeyPaths,
    pub host: Arc<RecordedHost>,
    inputs: ServerInputs,
    pub spin_limit: Duration,
    pub initial_files: setup::Cache,
    /// The value of `--server`, if that option has selected this server. For a built-in server, it is
    /// a name such as `etcd`, while `path` is the unpacked file.
    argument: OnceLock<String>,
    /// The server file, as reproducers name it.
    path: String,
    /// The folder of the manifest whose bundle stands in for the host.
    bundle: Option<PathBuf>,
    options: Vec<SubjectOption>,
    /// The keys of `[maintenance]`, and the names of the milestones.
    maintenance: &'static [&'static str],
    milestones: Vec<String>,
    /// As in the file, with the names that the runs report.
    disk_fault_assertions: &'static [String],
    warnings: Vec<String>,
    /// The program in `client.model`.
    model: Option<Engine>,
    transactions: Option<TransactionWorkload>,
    /// A program of the old version that is not installed.
    missing_old_program: Option<String>,
    harmless_gaps: OnceLock<HarmlessGaps>,
    pub recorder: Recorder,
}

fn unrunnable(file: &ServerFile, reason: impl ToString) -> ServerError {
    ServerError::Unrunnable {
        name: file.name.to_string(),
        reason: reason.to_string(),
    }
}

fn founded_by_all(setup: &Setup) -> Deployment {
    Deployment::new((0..setup.replicas).map(Node).collect(), NEW_VERSION)
}

fn unreadable<E: Into<TextFileError>>(path: &Path) -> impl Fn(E) -> ServerError {
    |error| ServerError::Unreadable(path.to_owned(), error.into())
}

fn start_model(
    replica: &Placeholders<'_>,
    command: &str,
    timeout: Duration,
) -> Result<Engine, ServerError> {
    let file = replica.file;
    let program = replica
        .program(command)
        .map_err(|error| unrunnable(file, error))?;
    let command = shlex::try_join(program.arguments.iter().map(String::as_str))
        .map_err(|error| unrunnable(file, error))?;
    let engine = Engine::start(&command, timeout)
        .map_err(|error| unrunnable(file, format!("in `client.model`, {error}")))?;
    if !engine.runs_workloads() {
        engine.stop_idle_children();
        return Err(unrunnable(
            file,
            format!("in `client.model`, the handshake of `{command}` has no `workload`"),
        ));
    }
    Ok(engine)
}

impl Definition {
    pub fn placeholders<'a>(
        &'a self,
        installed: &'a (Setup, Deployment),
        node: Node,
    ) -> Placeholders<'a> {
        Placeholders::new(self.file, &*self.host, installed, node)
    }

    fn versions(&self) -> RangeInclusive<u32> {
        let has_old = !self.file.upgrade.is_empty()
            && self.file.survives_restarts()
            && self.missing_old_program.is_none();
        (if has_old { OLD_VERSION } else { NEW_VERSION })..=NEW_VERSION
    }

    fn try_starts(&self) -> Result<HarmlessGaps, RunnerError> {
        let mut gaps = HarmlessGaps::default();
        self.versions()
            .try_for_each(|version| setup::check_start(self, version, &mut gaps))?;
        Ok(gaps)
    }

    /// Returns the gaps that the server outlives in a trial start, which does not depend on the seed.
    pub fn harmless_gaps(&self) -> &HarmlessGaps {
        self.harmless_gaps
            .get_or_init(|| self.try_starts().unwrap_or_default())
    }

    pub fn describe(&self, error: &RunnerError) -> String {
        let status = status::of_this_thread().map(|it| format!("\nThe run was {it}"));
        unrunnable(self.file, error).to_string() + &self.host.notes() + &status.unwrap_or_default()
    }
}

impl Server {
    /// Reads the server file at `path`. `spin_limit` is the most CPU time that a thread of the server may
    /// use between two system calls.
    ///
    /// # Errors
    /// Fails if the file is invalid, or if one of its programs does not exist.
    pub fn load(path: &Path, spin_limit: Duration) -> Result<Self, ServerError> {
        Self::load_with(path, spin_limit, None)
    }

    /// As [`Self::load`], but the programs come from `bundle`, if there is one.
    ///
    /// # Errors
    /// Fails as [`Self::load`] does.
    pub fn load_with(
        path: &Path,
        spin_limit: Duration,
        bundle: Option<Bundle>,
    ) -> Result<Self, ServerError> {
        let text: &str = &text_file::read(path).map_err(unreadable(path))?;
        let shown = path.display().to_string();
        let mut folder = path.canonicalize().map_err(unreadable(path))?;
        folder.pop();
        let (bundle_folder, bundled_identity) = bundle
            .as_ref()
            .map(|it| (it.folder.clone(), it.manifest.identity.clone()))
            .unzip();
        let host = Arc::new(RecordedHost::new(&folder, text, bundle));
        let file = server_file::parse(text, &*host).map_err(|problems| {
            ServerError::Invalid(LoadError::new(Source::new(&shown, text), problems))
        })?;
        let file: &'static ServerFile = Box::leak(Box::new(file));

        let trial = setup::trial_setup(file);
        let replica = Placeholders::new(file, &*host, &trial, Node(0));
        let deployment = &Deployment::new(trial.1.founders.clone(), OLD_VERSION);
        let old = Placeholders {
            deployment,
            ..replica
        };
        let missing = file.commands().find(|it| old.program(it).is_err());
        let missing_old_program =
            missing.map(|it| old.fill(it).split_whitespace().take(1).collect());
        let filled = server_file::filled_texts(file);
        filled.texts.iter().for_each(|it| host.show_paths_in(it));
        filled
            .programs
            .iter()
            .for_each(|it| _ = host.find_program(it));
        filled
            .server_commands
            .iter()
            .for_each(|it| host.add_server_command(it));
        let has_old = missing.is_none() && !file.upgrade.is_empty();
        let named = server_file::named_files(&filled, &folder);
        let versions = (&replica, has_old.then_some(&old));
        let mut inputs = ServerInputs::read(text, versions, &folder, named)
            .map_err(|it| unrunnable(file, it))?;
        inputs.files.insert(path.to_owned());
        // This host need not have the programs that the server file names.
        inputs.identity = bundled_identity.unwrap_or(inputs.identity);
        // The model is a process of the host.
        let real = RealHost::new(&folder);
        let model = file.client.model.as_ref().map(|it| {
            start_model(
                &Placeholders {
                    host: &real,
                    ..replica
                },
                it,
                spin_limit,
            )
        });
        let options = file.options.iter().map(|(name, values)| SubjectOption {
            name,
            values: Vec::leak(values.iter().map(|it| it.0.as_str()).collect()),
            doc: "An option of the server file.",
        });
        Ok(Self(Box::leak(Box::new(Definition {
            file,
            keys: KeyPaths::of(text),
            host,
            inputs,
            spin_limit,
            initial_files: Mutex::default(),
            warnings: server_file::warnings(file, text)
                .into_iter()
                .map(|it| {
                    synod_scenario::problem::Warning::new(Source::new(&shown, text).into(), it)
                        .to_string()
                })
                .collect(),
            argument: OnceLock::new(),
            path: shown,
            bundle: bundle_folder,
            options: options.collect(),
            maintenance: Vec::leak(file.maintenance.keys().map(String::as_str).collect()),
            milestones: server_log::milestones(file)
                .map(|it| it.0.to_owned())
                .collect(),
            disk_fault_assertions: Vec::leak(
                (file
                    .disk_fault_assertions
                    .iter()
                    .map(|id| antithesis::name_of(id)))
                .collect(),
            ),
            model: model.transpose()?,
            transactions: file.client.txn.as_ref().map(TransactionRules::workload),
            missing_old_program,
            harmless_gaps: OnceLock::new(),
            recorder: Recorder::default(),
        }))))
    }

    /// Returns a line for each part of the server file that is ignored.
    pub fn warnings(&self) -> &[String] {
        &self.0.warnings
    }

    /// Starts one replica without faults, so that a mistake in the server file is not taken for a bug.
    ///
    /// # Errors
    /// Fails if a setup command fails, or if the server ends or does not listen for clients.
    pub fn check_start(&self) -> Result<(), ServerError> {
        let _watch = Watch::begin("the start of one replica".to_owned());
        self.0.try_starts().map(drop).map_err(|error| {
            let keys = self.0.keys.list_of_start();
            unrunnable(
                self.0.file,
                format!(
                    "{error}\n  note: the start depends on {keys}{}",
                    self.0.host.notes()
                ),
            )
        })
    }

    /// Makes this the default engine of the process.
    ///
    /// # Errors
    /// Fails if its name is taken.
    pub fn install(self) -> Result<(), ServerError> {
        let file = self.0.file;
        catalog::register_as_default(Box::leak(Box::new(self)))
            .map_err(|reason| unrunnable(file, reason))
    }
}

/// Installs the `server` that `--server argument` selects, so that workers get the same argument.
///
/// # Errors
/// Fails as [`Server::install`] does.
pub fn install_selected(server: Server, argument: &str) -> Result<(), ServerError> {
    let stored = server.0.argument.set(argument.to_owned());
    stored.expect("installing consumes the only handle of a server");
    server.install()
}

impl Runner for &Definition {
    fn option(&self) -> &'static str {
        "--server"
    }

    fn selection(&self) -> Option<(&str, Duration)> {
        Some((self.argument.get()?, self.spin_limit))
    }

    fn provenance(&self) -> Vec<(&'static str, &str)> {
        vec![
            ("server", &self.path),
            ("binary", &self.inputs.binary_hash),
            ("cpu", cpu::model()),
        ]
    }

    fn identity(&self) -> u64 {
        xxh3_64(self.inputs.identity.as_bytes())
    }

    fn input_files(&self) -> Vec<PathBuf> {
        self.inputs.files.iter().cloned().collect()
    }

    fn bundle(&self) -> Option<&Path> {
        self.bundle.as_deref()
    }

    fn has_host_files(&self) -> bool {
        true
    }

    fn take_host_files(&self) -> HostManifest {
        self.inputs
            .manifest(self.host.take_files(), has_unwatched_code())
    }

    fn probe_host_files(&self, earlier: &HostManifest) -> Option<HostManifest> {
        let files = earlier.files.iter();
        let files = files.map(|(path, it)| (path.clone(), self.host.probe(path, &it.state)));
        Some(
            self.inputs
                .manifest(files.collect(), earlier.cpu_of_generated_code.is_some()),
        )
    }

    fn open_host_file(&self, path: &str, hash: &str) -> io::Result<File> {
        self.host.open_unchanged(path, hash)
    }

    fn first_difference(&self, run: &mut dyn FnMut()) -> Option<String> {
        transcript::first_difference(run)
    }

    fn watch_run(&self, name: String) -> Option<Box<dyn Any>> {
        // The program of a model may be started between two steps.
        let scope = self.model.is_none().then(TracingScope::open);
        Some(Box::new((Watch::begin(name), scope)))
    }

    fn running(&self) -> Vec<RunStatus> {
        status::running()
    }

    fn take_cpu_costs(&self) -> CpuCosts {
        cpu_costs::take()
    }

    fn real_name(&self, name: FileName) -> Option<String> {
        mount::real_name(name)
    }

    fn take_error(&self) -> Option<String> {
        self.recorder.take_error()
    }

    fn paths_of(&self, names: &[FileName]) -> Option<Vec<(String, Option<FileName>)>> {
        Some(mount::paths_of(names))
    }

    fn link_target(&self, name: FileName) -> Option<String> {
        mount::link_target(name)
    }

    fn is_server(&self) -> bool {
        true
    }

    fn request_forms(&self) -> usize {
        let client = &self.file.client;
        let operations = [
            &client.get,
            &client.put,
            &client.append,
            &client.cas,
            &client.create,
            &client.delete,
        ];
        let forms = operations
            .into_iter()
            .flatten()
            .map(|it| 1 + it.alternatives.len());
        forms.max().unwrap_or(0)
    }

    fn observe_trial(&self, run: &mut dyn FnMut()) -> TrialReport {
        let mut report = recorder::observe(run).report(self.file, &self.keys);
        let missing = self.missing_old_program.iter();
        report.warnings.extend(missing.map(|it| {
            format!("cannot find the old version's program `{it}`, so no run has an `upgrade`")
        }));
        report
    }
}

impl Subject for Server {
    fn name(&self) -> &'static str {
        &self.0.file.name
    }

    fn command(&self) -> Option<&'static str> {
        Some(&self.0.file.command)
    }

    fn runner(&self) -> Option<Box<dyn Runner + '_>> {
        Some(Box::new(self.0))
    }

    fn declared_platform(&self) -> Platform {
        let (definition, file) = (self.0, self.0.file);
        Platform {
            has_page_cache: true,
            feeds: file.client.feeds(),
            stream_rules: file.feeds.rules(),
            lacks_store: file.client.lacks_store(),
            replica_duty: file.client.replica_duty(),
            has_digest: file.digest.is_some(),
            has_local_reads: file.client.local_get.is_some(),
            maintenance: definition.maintenance,
            has_recovery_command: file.operator.recover.is_some(),
            disk_fault_assertions: definition.disk_fault_assertions,
            hides_ballots: (file.leader.iter())
                .flat_map(|leader| leader.campaigns.iter().chain([&leader.leads]))
                .any(|pattern| pattern.0.captures_len() == 1),
            has_startup: file.bootstrap.is_some() || file.ready.is_some(),
            needs_warm_up: file.warm_up && file.ready.is_none(),
            is_boot_costly: true,
            lists_tolerated_faults: true,
            uses_server_suite: true,
            has_open_options: true,
            is_unmodifiable: true,
            limits_own_steps: true,
            has_locks: file.client.lock.is_some(),
            refuses_old_copies: file.refuses_old_copies,
            operator: OperatorFeedback::ExitStatus {
                replaces: file.operator.replace.is_some(),
            },
            ..Platform::default()
        }
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        self.format_founder(setup, node, &founded_by_all(setup))
    }

    fn format_founder(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Vec<(FileName, Vec<u8>)> {
        // The first boot repeats a failed setup, and reports its error.
        setup::prepare(
            self.0,
            &self
                .0
                .placeholders(&(setup.clone(), deployment.clone()), node),
        )
        .map_or_else(|_| Vec::new(), |it| it.on_disk.clone())
    }

    fn format_new_member(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Vec<(FileName, Vec<u8>)> {
        // A spare is set up only when the operator adds it.
        deployment
            .joining
            .as_ref()
            .map_or_else(Vec::new, |_| self.format_founder(setup, node, deployment))
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        self.make_deployed(setup, node, &founded_by_all(setup))
    }

    fn make_deployed(
        &self,
        setup: &Setup,
        node: Node,
        deployment: &Deployment,
    ) -> Box<dyn Process> {
        Box::new(Replica::new(
            self.0,
            (setup.clone(), deployment.clone()),
            node,
        ))
    }

    fn capabilities(&self) -> Capabilities {
        let mut it = Capabilities::default();
        it.reconfigures = self.0.file.operator.add.is_some();
        it.transfers_leadership = self.0.file.operator.transfer.is_some();
        it.snapshots_when_asked = self.0.file.operator.snapshot.is_some();
        it.runs_workloads = self.workload().is_some();
        it.stops_when_asked = true;
        it.deduplicates = false;
        it.is_slow = true;
        it.has_storage = (self.0.file.tolerates.iter())
            .any(|it| !matches!(it, FaultClass::Network | FaultClass::Clock));
        it.count_thresholds = &self.0.file.count_thresholds;
        it.byte_thresholds = &self.0.file.byte_thresholds;
        it.max_stall_heartbeats = self.0.file.max_stall_heartbeats;
        it
    }

    fn versions(&self) -> RangeInclusive<u32> {
        self.0.versions()
    }

    fn settings(&self) -> &'static [SubjectOption] {
        &self.0.options
    }

    fn sometimes(&self) -> &'static [String] {
        &self.0.milestones
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        &self.0.file.client
    }

    fn workload(&self) -> Option<&dyn DynWorkload> {
        match &self.0.transactions {
            Some(transactions) => Some(transactions),
            None => self.0.model.as_ref()?.workload(),
        }
    }

    fn links(&self) -> Links {
        match *self.0.file.client.protocol {
            WireProtocol::Maelstrom => Links::Datagrams,
            _ => Links::Sessions,
        }
    }

    fn disks(&self) -> Disks {
        Disks {
            journaled: self.0.file.journaled.unwrap_or(true),
            ..Disks::ANY
        }
    }

    fn replicas(&self) -> RangeInclusive<u8> {
        self.0
            .file
            .replicas
            .as_ref()
            .map_or(1..=REPLICAS_MAX, |range| range[0]..=range[1])
    }

    fn quorums(&self, setup: &Setup) -> Vec<Vec<Node>> {
        self.0.file.quorums(setup.replicas)
    }

    fn patience(&self) -> u32 {
        self.0.file.timeout_multiplier()
    }

    fn tolerates(&self, fault: &str) -> bool {
        is_within(fault, &self.0.file.tolerates)
    }

    fn log_events(&self) -> &'static [LogEventKind] {
        if self.0.file.has_one_leader_per_term() {
            &[LogEventKind::Leader]
        } else {
            &[]
        }
    }

    fn reader(&self) -> Option<&'static dyn Reader> {
        Some(&FrameReader)
    }

    fn leads(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        match role_of_sender(bytes) {
            Role::Leader(term) => Some((term, from.0)),
            _ => None,
        }
    }

    fn campaigns(&self, from: Node, bytes: &[u8]) -> Option<(u64, u8)> {
        match role_of_sender(bytes) {
            Role::Candidate(term) => Some((term, from.0)),
            _ => None,
        }
    }
}
