//! The `cargo xtask` commands that need the simulator as a library. `cargo xtask` builds this
//! program on demand and passes its command line on, so each command here is also listed in
//! `xtask/src/cli.rs`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
// Links the built-in engines and scenarios.
use anyhow::bail;
use synod_sim as _;

mod bench;
mod check_isolation;
mod diskless_bugs;
mod explore;
mod golden;
mod model_check;
mod published_bugs;

/// The allocator of the `synod` command, so that benchmarks measure what ships.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Development commands that link the simulator.
#[derive(Parser)]
#[command(name = "xtask-sim", bin_name = "cargo xtask")]
enum Task {
    /// Rewrite the golden digests after an intended change to runs
    Bless,
    /// Verify that each check detects a known injected bug with all other checks off
    #[command(alias = "alone")]
    CheckIsolation {
        /// Replace each reproducer that no longer fails its check
        #[arg(long)]
        renew: bool,
    },
    /// Verify the detection claims in sim/docs/bugs-of-others.md
    #[command(alias = "published")]
    PublishedBugs,
    /// Search random schedules of in-memory replicas for a violation
    Explore(explore::Arguments),
    /// Visit every state of small, bounded models of the replicas
    #[command(alias = "worlds")]
    ModelCheck(model_check::Arguments),
    /// Measure the speed of the simulator, the checker and the engine
    Bench(bench::Arguments),
    /// Measure one history (a child process of `bench`)
    #[command(hide = true)]
    Measure {
        name: String,
        folder: Option<PathBuf>,
    },
    /// Run a sweep worker (a child process of `bench`)
    #[command(hide = true)]
    Worker,
}

fn main() -> ExitCode {
    let task = Task::parse();
    xtask::run_in_workspace(|root| match task {
        Task::Bless => golden::bless(),
        Task::CheckIsolation { renew } => check_isolation::run(renew),
        Task::PublishedBugs => published_bugs::run(),
        Task::Explore(arguments) => explore::run(&arguments),
        Task::ModelCheck(arguments) => model_check::run(&arguments),
        Task::Bench(arguments) => bench::run(root, &arguments),
        Task::Measure { name, folder } => {
            bench::histories::measure_in_this_process(&name, folder.as_deref())
        }
        Task::Worker => match synod_sweep::worker::work() {
            0 => Ok(()),
            status => bail!("the worker exited with status {status}"),
        },
    })
}
