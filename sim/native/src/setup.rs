//! Runs programs outside a simulation, on a machine without peers whose files are all in memory.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use synod_adapter::membership::Deployment;
use synod_adapter::process::{CLUSTER_ID, ProbeLevel};
use synod_adapter::{EngineSettings, FileName, Node, Setup, Span};

use crate::clients::frontend::Frontend;
use crate::error::RunnerError;
use crate::kernel::fs::tree::{Inode, Tree};
use crate::kernel::fs::{FileSystem, mount};
use crate::kernel::memory::SECOND;
use crate::kernel::net::Network;
use crate::kernel::platform::{Clock, Platform, Program};
use crate::kernel::tasks::{Exit, ProcessId};
use crate::kernel::{Effect, Kernel, scheduler};
use crate::replica::{EPOCH, UPTIME};
use crate::server::Definition;
use crate::server_file::placeholders::{NEW_VERSION, Placeholders};
use crate::server_file::{ServerFile, Template};
use crate::server_log::{Role, ServerLog};
use crate::trace::TracedPlatform;

/// The simulated seconds for which a program may run here.
const SECONDS_MAX: u64 = 30;
const CACHED_MAX: usize = 64;

/// The files of a replica before its first boot.
pub(crate) struct InitialFiles {
    pub on_disk: Vec<(FileName, Vec<u8>)>,
    /// The other folders, with which every boot starts.
    pub in_memory: Tree,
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
    let platform = Box::new(TracedPlatform::new(server.spin_limit)?);
    set_time(platform.clock(), UPTIME);
    Ok(Kernel::new(
        platform,
        FileSystem::new(tree),
        Network::new(replica.node, replica.setup.replicas),
        entropy,
    ))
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
    let mut in_memory = recipe.follow(server, replica)?;
    let files = Arc::new(InitialFiles {
        on_disk: mount::take_image(&mut in_memory),
        in_memory,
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
                .map(|(path, text)| [replica.fill(path), replica.fill(text)])
                .collect(),
            setup: programs(replica.node, at_setup, &file.setup)?,
        })
    }

    fn follow(&self, server: &Definition, replica: &Placeholders<'_>) -> Result<Tree, RunnerError> {
        // `init` runs again for each replica, with the same inputs and so with the same result.
        let first = Placeholders {
            node: Node(0),
            ..*replica
        };
        let mut tree = run_all(
            new_kernel(server, &first, Tree::default(), [0; 32])?,
            &self.init,
        )?;
        for [path, text] in &self.files {
            tree.put(path, Inode::file(text.clone().into_bytes()));
        }
        let mut entropy = [self.node.0 + 1; 32];
        entropy[0] ^= self.joining as u8;
        run_all(new_kernel(server, replica, tree, entropy)?, &self.setup)
    }
}

fn run_all(mut kernel: Kernel, programs: &[Program]) -> Result<Tree, RunnerError> {
    for program in programs {
        let process = kernel.start(program)?;
        match run(&mut kernel, process, |_| false)? {
            (Some(Exit::Status(0)), _) => {}
            (Some(exit), log) => return Err(failure(&kernel, program, exit.to_string(), &log)),
            (None, log) => {
                let outcome = format!(
                    "did not end within {SECONDS_MAX} simulated seconds; no server runs during the setup"
                );
                return Err(failure(&kernel, program, outcome, &log));
            }
        }
    }
    Ok(kernel.fs.tree)
}

/// Checks that the first replica of the smallest cluster starts, and listens for clients.
pub(crate) fn check_start(server: &Definition, version: u32) -> Result<(), RunnerError> {
    let (mut trial, port) = (trial_setup(server.file), server.file.client.port());
    (trial.1.version, trial.1.first_version) = (version, version);
    let (replica, setup) = (server.placeholders(&trial, Node(0)), &trial.0);
    let mut kernel = new_kernel(
        server,
        &replica,
        Recipe::of(&replica)?.follow(server, &replica)?,
        [0; 32],
    )?;
    let program = replica.program(&server.file.command)?;
    let mut clients = Frontend::new(&server.file.client, &replica)?;
    let process = clients.start_server(&mut kernel, &program)?;
    let mut is_up = |kernel: &mut Kernel| {
        clients.collect(kernel, Role::Follower, &mut Vec::new());
        port.map_or(clients.is_ready(kernel), |it| kernel.net.listens_on(it))
    };
    // A server can also fail just after it has started to listen.
    let (exit, log) = run(&mut kernel, process, |kernel| {
        is_up(kernel) && kernel.now() > UPTIME + SECOND
    })?;
    let outcome = match exit {
        Some(exit @ Exit::Status(0)) => format!("{exit}, but a server must stay in the foreground"),
        Some(exit) if setup.replicas == 1 => {
            format!("{exit} in a cluster of one replica (`replicas` sets the sizes)")
        }
        Some(exit) => exit.to_string(),
        // The server may be waiting for its peers.
        None if is_up(&mut kernel) || setup.replicas > 1 && kernel.net.is_used => return Ok(()),
        None if port.is_none() => {
            "neither opens a socket nor answers Maelstrom's `init`".to_owned()
        }
        None => {
            let port = port.unwrap_or_default();
            let ports = Vec::from_iter(kernel.net.listeners().map(|it| it.port()));
            format!(
                "does not listen on `client.port` {port} after {SECONDS_MAX} simulated seconds; its ports are {ports:?}"
            )
        }
    };
    Err(failure(&kernel, &program, outcome, &log))
}

/// Runs `process` until it ends, its time is up, or the kernel `is_done`.
fn run(
    kernel: &mut Kernel,
    process: ProcessId,
    mut is_done: impl FnMut(&mut Kernel) -> bool,
) -> Result<(Option<Exit>, ServerLog), RunnerError> {
    let end = kernel.now() + SECONDS_MAX * SECOND;
    let mut log = ServerLog::default();
    loop {
        let deadline = scheduler::run(kernel, kernel.now())?;
        for effect in kernel.effects.drain(..) {
            if let Effect::Log(_, bytes) = effect {
                log.push(&bytes);
            }
        }
        match (kernel.tasks.exit_of(process), deadline) {
            (None, Some(time)) if time < end && !is_done(kernel) => {
                set_time(kernel.platform.clock(), time)
            }
            (exit, _) => {
                log.push(b"\n");
                return Ok((exit, log));
            }
        }
    }
}

/// Sets a wall time before the start of a run, so that the files are older.
fn set_time(clock: &Clock, monotonic: u64) {
    clock.set(monotonic, EPOCH - 2 * UPTIME + monotonic);
}

fn failure(kernel: &Kernel, program: &Program, outcome: String, log: &ServerLog) -> RunnerError {
    let command = program.arguments.join(" ");
    log.check_refusals(kernel)
        .err()
        .unwrap_or(RunnerError::Command {
            command,
            outcome,
            log: log.excerpt(),
        })
}
