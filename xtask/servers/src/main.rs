//! `cargo xtask bench-server`: measures `synod-kv` on this machine, and runs its long checks. The
//! task builds it in release mode, and passes its path in `SYNOD_KV`.

mod compare;
mod etcd;
mod failover;
mod kills;
mod ledger;
mod load;
mod lock;
mod process;
mod resp;
mod scripts;
mod soak;
mod synod;
mod upgrade;

use std::num::{NonZeroU64, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Parser, Subcommand, value_parser};
use synod::{Cluster, FREQUENT_SNAPSHOTS};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Measure synod-kv, or check it under kills and upgrades. All servers listen on loopback
#[derive(Parser)]
#[command(bin_name = "cargo xtask bench-server")]
struct Arguments {
    #[command(subcommand)]
    task: Task,
    /// The server
    #[arg(long, env = "SYNOD_KV", value_name = "PATH")]
    server: PathBuf,
    /// The folder below which the data goes. It must be on a real disk
    #[arg(long, default_value = "target", value_name = "DIR")]
    dir: PathBuf,
    /// The first of the 100 ports that the servers may use
    #[arg(long, default_value_t = 17_000, value_parser = value_parser!(u16).range(1..65_436))]
    port: u16,
}

#[derive(Subcommand)]
enum Task {
    /// Compare with etcd and Valkey. PATH needs etcd, etcdctl, valkey-server and valkey-benchmark
    Compare {
        /// The number of times that each row is measured. The table has the medians
        #[arg(long, default_value = "3")]
        rounds: NonZeroUsize,
        /// The duration of one measurement. With RESP, it is approximate
        #[arg(long, default_value = "4")]
        seconds: NonZeroU64,
    },
    /// Kill the leader repeatedly, and time the next write through another node
    Failover {
        /// The number of kills
        #[arg(long, default_value = "20")]
        kills: NonZeroUsize,
    },
    /// Keep a load running, and print the peak memory and disk space of each minute
    Soak {
        /// The duration
        #[arg(long, default_value_t = 10)]
        minutes: u64,
    },
    /// Check that a rolling upgrade under load, with a rollback, loses and repeats no write
    Upgrade {
        /// The build of an earlier release, which creates the cluster
        #[arg(long, value_name = "PATH")]
        old: PathBuf,
    },
    /// Check that SIGKILLs of the leader, a follower and all nodes lose and repeat no write
    Kills {
        /// The number of kills
        #[arg(long, default_value = "200")]
        cycles: NonZeroUsize,
    },
    /// Check that Sentinel clients fail over, and that their lock stays exclusive. python3 needs redis-py
    Lock {
        /// The number of kills
        #[arg(long, default_value = "50")]
        kills: NonZeroUsize,
        /// Use ioredis, which `npm install --prefix DIR ioredis` has installed, in place of redis-py
        #[arg(long, value_name = "DIR")]
        ioredis: Option<PathBuf>,
    },
    /// Compare the cost of scripts with another build, in alternating runs. It needs Linux
    Scripts {
        /// The other build
        #[arg(long, value_name = "PATH")]
        old: PathBuf,
        /// The number of times that each build is measured
        #[arg(long, default_value = "3")]
        rounds: NonZeroUsize,
    },
}

impl Arguments {
    fn run(&self) -> Result {
        let mut builder = tempfile::Builder::new();
        let folder = builder.prefix("bench-server-").tempdir_in(&self.dir)?;
        self.run_in(folder.path()).map_err(|error| {
            format!(
                "{error}\nThe logs and the data are in {}",
                folder.keep().display()
            )
            .into()
        })
    }

    fn run_in(&self, folder: &Path) -> Result {
        let start = |program, flags| Cluster::start(program, folder, self.port, flags);
        let server = &self.server;
        match &self.task {
            Task::Compare { rounds, seconds } => {
                compare::run(&start(server, "")?, rounds.get(), seconds.get())
            }
            Task::Failover { kills } => failover::run(&mut start(server, "")?, kills.get()),
            Task::Soak { minutes } => soak::run(&start(server, "")?, *minutes),
            Task::Upgrade { old } => upgrade::run(&mut start(old, FREQUENT_SNAPSHOTS)?, server),
            Task::Kills { cycles } => {
                kills::run(&mut start(server, FREQUENT_SNAPSHOTS)?, cycles.get())
            }
            Task::Lock { kills, ioredis } => lock::run(
                &mut start(server, FREQUENT_SNAPSHOTS)?,
                kills.get(),
                ioredis.as_deref(),
            ),
            Task::Scripts { old, rounds } => {
                scripts::run([old, server], folder, self.port, rounds.get())
            }
        }
    }
}

fn main() -> ExitCode {
    match Arguments::parse().run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}
