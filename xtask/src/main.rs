//! Developer chores, in Rust and not in shell: `cargo xtask
//! ci|tidy|bench|dist|pending|alone|published|guest|browser|explore|worlds|mutants|portfolio|subjects|bless`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
// Links the built-in engines and scenarios.
use synod_sim as _;

mod browser;
mod cargo;
mod ci;
mod harness_template;
mod mutants;
mod pgo;
mod subjects;
mod suite_weights;
mod tidy;

#[path = "../sim/src"]
mod sim {
    pub mod bench;
    pub mod check_isolation;
    pub mod diskless_bugs;
    pub mod explore;
    pub mod golden;
    pub mod model_check;
    pub mod published_bugs;
}
use sim::*;

/// What is measured here is what ships, so with the allocator of the `synod` command.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Developer chores.
#[derive(Parser)]
#[command(name = "cargo xtask")]
struct Cli {
    #[command(subcommand)]
    chore: Chore,
}

#[derive(Subcommand)]
enum Chore {
    /// Everything that must hold before a change lands: formatting, clippy, tidy, tests, a smoke
    /// sweep and a short hunt
    Ci {
        /// Leave the tests out, for a caller that has just run them
        #[arg(long)]
        without_tests: bool,
    },
    /// What the house's rules say and a machine can check
    Tidy,
    /// The table of speed, against its floors and aims
    Bench(bench::Arguments),
    /// Builds what is handed out, in twenty minutes: the fastest `synod` there is
    Dist,
    /// The searches against each other, over histories in which much is pending
    Pending {
        /// Only histories whose names hold this
        #[arg(long, value_name = "TEXT", default_value = "")]
        only: String,
        /// Write the histories into this folder instead
        #[arg(long, value_name = "DIR")]
        write: Option<PathBuf>,
    },
    /// Each check judges alone, and must catch a planted bug that it is known to catch
    Alone,
    /// What the page of others' bugs says of scenarios, checks and planted bugs is so
    Published,
    /// Makes a package with `synod new-harness`, outside of the workspace, and tries it
    Guest(harness_template::Arguments),
    /// Opens pages of runs in a headless browser, and clicks through them
    Browser(browser::Arguments),
    /// Searches the schedules of typed replicas for something that breaks
    Explore(explore::Arguments),
    /// Visits every state of small worlds of typed replicas
    Worlds(model_check::Arguments),
    /// Which share of the mix each scenario should have, by what hunts found in each
    Portfolio(suite_weights::Arguments),
    /// Sweeps the adapters of released engines, and says what came of it and how fast that was
    Subjects(subjects::Arguments),
    /// Judges mutants of the engine by a short sweep
    Mutants(mutants::Arguments),
    /// One measurement of a history: what `bench` starts
    #[command(hide = true)]
    Measure {
        name: String,
        folder: Option<PathBuf>,
    },
    /// A worker of a sweep: what `bench` starts
    #[command(hide = true)]
    Worker,
    /// Renew the golden digests after a change that is meant to change runs
    Bless,
}

fn main() -> ExitCode {
    let chore = Cli::parse().chore;
    let done = std::env::set_current_dir(root())
        .map_err(|error| format!("{}: {error}", root().display()))
        .and_then(|()| match chore {
            Chore::Ci { without_tests } => ci::run(without_tests),
            Chore::Tidy => tidy::run(),
            Chore::Bench(arguments) => bench::run(&root(), &arguments),
            Chore::Dist => pgo::build().map(|folder| println!("{}", folder.display())),
            Chore::Pending { only, write } => bench::searches::run(&only, write.as_deref()),
            Chore::Alone => check_isolation::run(),
            Chore::Published => published_bugs::run(),
            Chore::Guest(arguments) => harness_template::run(&arguments),
            Chore::Browser(arguments) => browser::run(&arguments),
            Chore::Explore(arguments) => explore::run(&arguments),
            Chore::Worlds(arguments) => model_check::run(&arguments),
            Chore::Portfolio(arguments) => suite_weights::run(&arguments),
            Chore::Subjects(arguments) => subjects::run(&root(), &arguments),
            Chore::Mutants(arguments) => mutants::run(&root(), &arguments),
            Chore::Measure { name, folder } => {
                bench::histories::measure_here(&name, folder.as_deref())
            }
            Chore::Worker => match synod_sweep::worker::work() {
                0 => Ok(()),
                status => Err(format!("the worker ended with status {status}")),
            },
            Chore::Bless => golden::bless(),
        });
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("error: {message}");
            ExitCode::FAILURE
        }
    }
}

/// The workspace's folder.
fn root() -> PathBuf {
    let here = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    here.parent().map(PathBuf::from).unwrap_or(here)
}
