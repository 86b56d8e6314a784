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
mod diskless_bugs;
mod explore;
mod golden;
mod model_check;

/// The allocator of the `synod` command, so that benchmarks measure what ships.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Development commands that link the simulator.
#[derive(Parser)]
#[command(name = "xtask-sim", bin_name = "cargo xtask")]
enum Task {
    /// Rewrite the golden digests after an intended change to runs
    Bless,
    /// Search random schedules of in-memory replicas for a violation
    Explore(explore::Arguments),
    /// Visit every state of small, bounded models of the replicas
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
        Task::Explore(arguments) => explore::run(&arguments),
        Task::ModelCheck(arguments) => model_check::run(&arguments),
        Task::Bench(arguments) => bench::run(root, &arguments),
        Task::Measure { name, folder } => {
            bench::histories::measure_in_this_process(&name, folder.as_deref())
        }
        Task::Worker => match synod_sweep::worker::work(&[]) {
            0 => Ok(()),
            status => bail!("the worker exited with status {status}"),
        },
    })
}

#[cfg(test)]
mod tests {
    /// The built-in engine has no log events, `always` assertions, workload of its own, transactions or locks.
    const CHECKS_OF_OTHER_ENGINES: &str = "always applied-entries commit-index committed-entries \
        final-configuration isolation leader-completeness log-matching log-replay \
        match-index mutual-exclusion one-leader queue replica-audit state-machine stream terms votes";

    #[test]
    fn every_check_has_a_reproducer_for_check_isolation() {
        for check in synod_core::run::checks() {
            // That audit needs another check to judge its copies.
            let is_exempt = check == "second-fault-audit"
                || CHECKS_OF_OTHER_ENGINES.split(' ').any(|it| it == check);
            let file = format!("{}/isolation/{check}.toml", env!("CARGO_MANIFEST_DIR"));
            assert!(
                is_exempt || std::fs::exists(&file).unwrap(),
                "{file} is missing; find a bug for it with `synod hunt --only {check}`"
            );
        }
    }
}
