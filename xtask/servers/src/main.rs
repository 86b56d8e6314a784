//! `cargo xtask bench-server`: measures `synod-kv` on this machine. The task builds it in release
//! mode, and passes its path in `SYNOD_KV`.

mod compare;
mod etcd;
mod failover;
mod process;
mod soak;
mod synod;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Measure synod-kv. All servers listen on loopback ports from 17,000 to 17,099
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
}

#[derive(Subcommand)]
enum Task {
    /// Compare with etcd and Valkey. PATH needs etcd, etcdctl, valkey-server and valkey-benchmark
    Compare {
        /// The number of times that each row is measured. The table has the medians
        #[arg(long, default_value = "3")]
        rounds: std::num::NonZeroUsize,
    },
    /// Kill the leader repeatedly, and time the next write through another node
    Failover {
        /// The number of kills
        #[arg(long, default_value = "20")]
        kills: std::num::NonZeroUsize,
    },
    /// Keep a load running, and print the peak memory and disk space of each minute
    Soak {
        /// The duration
        #[arg(long, default_value_t = 10)]
        minutes: u64,
    },
}

fn main() -> ExitCode {
    let Arguments { task, server, dir } = Arguments::parse();
    let run = || -> Result {
        let folder = tempfile::Builder::new()
            .prefix("bench-server-")
            .tempdir_in(dir)?;
        let mut cluster = synod::Cluster::start(&server, folder.path())?;
        match task {
            Task::Compare { rounds } => compare::run(&cluster, folder.path(), rounds.get()),
            Task::Failover { kills } => failover::run(&mut cluster, kills.get()),
            Task::Soak { minutes } => soak::run(&cluster, minutes),
        }
    };
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}
