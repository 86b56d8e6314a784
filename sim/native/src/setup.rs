//! Runs programs outside a simulation, on a machine without peers whose files are all in memory.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use synod_adapter::internal::{AssertionKind, Observation};
use synod_adapter::membership::Deployment;
use synod_adapter::process::{CLUSTER_ID, ProbeLevel};
use synod_adapter::{EngineSettings, FileName, Node, Output, Setup, Span};

use crate::antithesis::AssertionReader;
use crate::blame::{self, HarmlessGaps};
use crate::clients::frontend::Frontend;
use crate::error::RunnerError;
use crate::kernel::fs::inode::Inode;
use crate::kernel::fs::tree::Tree;
use crate::kernel::fs::{DATA, layout, mount};
use crate::kernel::hardware::Hardware;
use crate::kernel::memory::SECOND;
use crate::kernel::net::Network;
use crate::kernel::output::Stream;
use crate::kernel::platform::Program;
use crate::kernel::tasks::{Exit, ProcessId};
use crate::kernel::{Effect, Kernel, scheduler};
use crate::machine::UPTIME;
use crate::server::Definition;
use crate::server_file::placeholders::{NEW_VERSION, Placeholders};
use crate::server_file::{ServerFile, Template};
use crate::server_log::{Role, ServerLog};
use crate::trace::{TracedPlatform, TracingScope};

/// The simulated seconds for which a program may wait here, before `timeout-multiplier`. Its work does not count.
const WAITING_SECONDS_MAX: u64 = 300;
/// The same for a server, from its first socket to the one for clients.
const LISTENING_SECONDS_MAX: u64 = 30;
/// The outputs of a trial start that are kept for its error.
const OUTPUTS_MAX: usize = 8;
const CACHED_MAX: usize = 64;

/// The files of a replica before its first boot.
pub(crate) struct InitialFiles {
    pub on_disk: Vec<(FileName, Vec<u8>)>,
    /// The other folders, with which every boot starts.
    pub in_memory: Tree,
    /// The assertions of the setup that are false or unreadable. Every boot reports them.
    pub findings: Vec<Observation>,
}

/// Everything on which the [`InitialFiles`] depend.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Recipe {
    node: Node,
    replicas: u8,
    /// 0 for a founder. Each new member gets other random bytes.
    joining: u32,
    init: Vec<Program>,
    files: Vec<[String; 2]>,
    setup: Vec<Program>,
}

pub(crate) type Cache = Mutex<BTreeMap<Recipe, Arc<InitialFiles>>>;

/// Returns the settings of the smallest cluster, with the timeouts of the default suite.
pub(crate) fn trial_setup(file: &ServerFile) -> (Setup, Deployment) {
    let knobs = EngineSettings {
        election_timeout: (Span::from_millis(300), Span::from_millis(600)),
        heartbeat: Span::from_millis(60),
        ..EngineSettings::default()
    };
    let replicas = file.replicas.as_ref().map_or(1, |range| range[0]);
    let setup = Setup {
        cluster: CLUSTER_ID,
        replicas,
        knobs,
        bug: None,
        probe: ProbeLevel::Nothing,
    };
    (
        setup,
        Deployment::new((0..replicas).map(Node).collect(), NEW_VERSION),
    )
}

pub(crate) fn new_kernel(
    server: &Definition,
    replica: &Placeholders<'_>,
    tree: Tree,
    entropy: [u8; 32],
) -> Result<Kernel, RunnerError> {
    let hardware = Hardware::new(TracedPlatform::new(server.spin_limit)?);
    let mut kernel = Kernel::new(
        hardware,
        tree,
        Network::new(replica.node, replica.setup.replicas),
        entropy,
    );
    // This is before the start of a run, so that the files of the setup are older.
    kernel.set_time(UPTIME, server.file.midnight() - UPTIME);
    Ok(kernel)
}

/// Returns the files that the setup of `replica` leaves. They do not depend on the seed.
pub(crate) fn prepare(
    server: &Definition,
    replica: &Placeholders<'_>,
) -> Result<Arc<InitialFiles>, RunnerError> {
    let recipe = Recipe::of(replica)?;
    let mut cache = server
        .initial_files
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    if let Some(files) = cache.get(&recipe) {
        return Ok(files.clone());
    }
    let mut findings = Vec::new();
    let mut in_memory = recipe.follow(server, replica, &mut findings)?;
    findings.retain(|seen| {
        !matches!(
            seen,
            Observation::AssertionDeclared(..)
                | Observation::AssertionEvaluated(_, _, Ok(()))
                | Observation::AssertionEvaluated(AssertionKind::Sometimes, ..)
        )
    });
    let files = Arc::new(InitialFiles {
        on_disk: mount::take_image(&mut in_memory),
        in_memory,
        findings,
    });
    if cache.len() >= CACHED_MAX {
        cache.clear();
    }
    cache.insert(recipe, files.clone());
    Ok(files)
}

impl Recipe {
    fn of(replica: &Placeholders<'_>) -> Result<Self, RunnerError> {
        let file = replica.file;
        let Deployment {
            founders,
            first_version,
            joining,
            ..
        } = replica.deployment;
        // An upgrade does not repeat the setup.
        let founder = Deployment::new(founders.clone(), *first_version);
        let at_setup = joining.as_ref().map_or(&founder, |_| replica.deployment);
        let programs = |node, deployment, commands: &[Template]| {
            commands
                .iter()
                .map(|it| {
                    Placeholders {
                        node,
                        local: node,
                        deployment,
                        ..*replica
                    }
                    .program(it)
                })
                .collect::<Result<_, _>>()
        };
        Ok(Self {
            node: replica.node,
            replicas: replica.setup.replicas,
            joining: joining.as_ref().map_or(0, |it| it.number),
            init: programs(Node(0), &founder, &file.init)?,
            files: file
                .files
                .iter()
                .map(|(path, text)| Ok([replica.fill(path), replica.content(path, text)?]))
                .collect::<Result<_, RunnerError>>()?,
            setup: programs(replica.node, at_setup, &file.setup)?,
        })
    }

    fn follow(
        &self,
        server: &Definition,
        replica: &Placeholders<'_>,
        seen: &mut Vec<Observation>,
    ) -> Result<Tree, RunnerError> {
        // `init` runs again for each replica, with the same inputs and so with the same result.
        let first = Placeholders {
            node: Node(0),
            ..*replica
        };
        let mut tree = run_all(
            server.file,
            new_kernel(
                server,
                &first,
                layout::new_tree(server.host.clone()),
                [0; 32],
            )?,
            ("init", &self.init),
            seen,
        )?;
        for [path, text] in &self.files {
            tree.put(path, Inode::file(text));
        }
        let mut entropy = [self.node.0 + 1; 32];
        entropy[0] ^= self.joining as u8;
        run_all(
            server.file,
            new_kernel(server, replica, tree, entropy)?,
            ("setup", &self.setup),
            seen,
        )
    }
}

fn run_all(
    file: &ServerFile,
    mut kernel: Kernel,
    (key, programs): (&str, &[Program]),
    seen: &mut Vec<Observation>,
) -> Result<Tree, RunnerError> {
    let seconds = WAITING_SECONDS_MAX * u64::from(file.timeout_multiplier());
    for program in programs {
        let (process, mut log) = (kernel.start(program, DATA)?, ServerLog::default());
        let outcome = match run(&mut kernel, process, seconds, &mut log, seen, |_| false) {
            Ok(Some(Exit::Status(0))) => continue,
            Ok(Some(exit)) => exit.to_string(),
            Err(error) => format!("was stopped, because {error}"),
            Ok(None) => format!(
                "did not end within {seconds} simulated seconds; no server runs during the setup, unlike in `bootstrap`"
            ),
        };
        let outcome = format!("of `{key}` {outcome}");
        return Err(failure(&kernel, (program, process), outcome, log));
    }
    Ok(kernel.fs.into_tree()?)
}

/// Checks that the first replica of the smallest cluster starts, and listens for clients. Adds the gaps
/// that it has outlived to `harmless`.
pub(crate) fn check_start(
    server: &Definition,
    version: u32,
    harmless: &mut HarmlessGaps,
) -> Result<(), RunnerError> {
    let (mut trial, port) = (trial_setup(server.file), server.file.client.port());
    (trial.1.version, trial.1.first_version) = (version, version);
    // Each run starts the server again, and judges its assertions.
    let seen = &mut Vec::new();
    let (replica, setup) = (server.placeholders(&trial, Node(0)), &trial.0);
    let mut kernel = new_kernel(
        server,
        &replica,
        Recipe::of(&replica)?.follow(server, &replica, seen)?,
        [0; 32],
    )?;
    let program = replica.program(&server.file.command)?;
    let mut clients = Frontend::new(&server.file.client, &replica)?;
    let process = clients.start_server(&mut kernel, &program)?;
    let unreadable = std::cell::OnceCell::new();
    let mut outputs = Vec::new();
    let mut is_up = |kernel: &mut Kernel| {
        outputs.truncate(OUTPUTS_MAX);
        if let Err(cause) = clients.collect(kernel, Role::Follower, &mut outputs) {
            unreadable.get_or_init(|| cause);
        }
        unreadable.get().is_some()
            || port.map_or(clients.is_ready(kernel), |it| kernel.net.listens_on(it))
    };
    let [waiting, listening] = [WAITING_SECONDS_MAX, LISTENING_SECONDS_MAX]
        .map(|seconds| seconds * u64::from(server.file.timeout_multiplier()));
    let mut log = ServerLog::default();
    let mut start = || {
        run(&mut kernel, process, waiting, &mut log, seen, |kernel| {
            is_up(kernel) || kernel.net.is_used
        })?;
        run(&mut kernel, process, listening, &mut log, seen, &mut is_up)?;
        // A server can also fail just after it has started to listen.
        run(&mut kernel, process, 1, &mut log, seen, |kernel| {
            is_up(kernel);
            unreadable.get().is_some()
        })
        .and_then(|exit| {
            unreadable
                .get()
                .map_or(Ok(exit), |it| Err(it.clone().into()))
        })
    };
    let exit = match start() {
        Ok(exit) => exit,
        Err(error) => {
            let outcome = format!("of `command` was stopped, because {error}");
            return Err(failure(&kernel, (&program, process), outcome, log));
        }
    };
    let outcome = match exit {
        Some(exit @ Exit::Status(0)) => format!("{exit}, but a server must stay in the foreground"),
        Some(exit) if setup.replicas == 1 => {
            format!("{exit} in a cluster of one replica (`replicas` sets the sizes)")
        }
        Some(exit) => exit.to_string(),
        // The server may be waiting for its peers.
        None if is_up(&mut kernel) || setup.replicas > 1 && kernel.net.is_used => {
            harmless.add(&kernel, process);
            return Ok(());
        }
        None if port.is_none() => match clients.unfinished_line() {
            Some(line) => {
                outputs.push(Output::Note(format!("(standard output) {line}")));
                "does not end its line with a newline, so Synod cannot read it".to_owned()
            }
            None => "neither opens a socket nor answers Maelstrom's `init` with a flushed line of `init_ok`".to_owned(),
        },
        None => {
            let port = port.unwrap_or_default();
            let ports = kernel.net.ports();
            let seconds = if kernel.net.is_used {
                listening
            } else {
                waiting
            };
            format!(
                "does not listen on `client.port` {port} after {seconds} simulated seconds; its ports are {ports:?}"
            )
        }
    };
    for output in &outputs {
        if let Output::Note(text) = output {
            log.push(format!("\n{text}\n").as_bytes());
        }
    }
    let outcome = format!("of `command` {outcome}");
    Err(failure(&kernel, (&program, process), outcome, log))
}

/// Runs `process` until it ends, has waited for `seconds`, or the kernel `is_done`.
fn run(
    kernel: &mut Kernel,
    process: ProcessId,
    seconds: u64,
    log: &mut ServerLog,
    seen: &mut Vec<Observation>,
    mut is_done: impl FnMut(&mut Kernel) -> bool,
) -> Result<Option<Exit>, RunnerError> {
    let _scope = TracingScope::open();
    let mut assertions = AssertionReader::default();
    let mut end = kernel.now() + seconds * SECOND;
    loop {
        let start = kernel.now();
        let deadline = scheduler::run(kernel, start);
        if kernel.scheduler.is_working() {
            end += kernel.now() - start;
        }
        for effect in kernel.effects.drain(..) {
            match effect {
                Effect::Log(writer, Stream::Assertions, bytes) => {
                    assertions.push(writer, &bytes, start, seen)
                }
                Effect::Log(_, _, bytes) => _ = log.push(&bytes),
                _ => {}
            }
        }
        match (kernel.tasks.exit_of(process), deadline?) {
            (None, Some(time)) if time < end && !is_done(kernel) => advance_to(kernel, time),
            (exit, _) => {
                assertions.finish(seen);
                return Ok(exit);
            }
        }
    }
}

fn advance_to(kernel: &mut Kernel, monotonic: u64) {
    kernel.set_time(monotonic, kernel.clock().wall() - kernel.now() + monotonic);
}

fn failure(
    kernel: &Kernel,
    (program, process): (&Program, ProcessId),
    outcome: String,
    mut log: ServerLog,
) -> RunnerError {
    log.push(b"\n");
    RunnerError::Command {
        command: program.arguments.join(" "),
        outcome,
        log: blame::report(kernel, process, &log),
    }
}
