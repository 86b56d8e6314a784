//! The command line.

mod admin;
mod bench;
mod configure;
mod dev;
mod files;
mod inspect;
mod output;
mod restore_mark;
mod start;
mod target;

use std::io::IsTerminal;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use output::Output;
use synod_engine::probe::Probe;
use tracing_subscriber::EnvFilter;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// A replicated key-value server that speaks RESP
#[derive(Parser)]
#[command(
    name = "synod-kv",
    version,
    after_help = "Try it:\n  synod-kv dev --dir /tmp/synod --port 6380"
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
    /// The format of standard output. Logs go to standard error, and RUST_LOG sets their level
    #[arg(long, global = true, value_enum, default_value_t)]
    format: Output,
}

#[derive(Subcommand)]
enum Command {
    /// Run three local nodes, for development
    Dev(dev::Arguments),
    /// Write the file that describes a new cluster: its id, its secret and its founders
    Init(files::Init),
    /// Create a node's data directory
    Format(files::Format),
    /// Run a node
    Start(Box<start::Arguments>),
    /// Show the members and their progress
    Status(target::Target),
    /// Change the members
    #[command(subcommand)]
    Member(admin::Member),
    /// Move the leadership to another voter
    TransferLeader(admin::TransferLeader),
    /// Make nodes take a snapshot
    Snapshot(admin::Snapshot),
    /// End a rolling upgrade. After this, no node can be rolled back
    RaiseVersion(target::Target),
    /// Take one of the three steps that replace the secret in a cluster file
    RotateSecret(configure::RotateSecret),
    /// Give a stopped node another address, or the secrets of a cluster file
    Configure(configure::Configure),
    /// Write all keys and values to a file
    Backup(admin::Backup),
    /// Create the first node of a new cluster from a backup, or from a surviving node
    Restore(files::Restore),
    /// Verify a stopped node's data directory or a backup, and replay the log
    Inspect(inspect::Arguments),
    /// Measure throughput and latency with the native client. This writes the keys `bench:*`
    Bench(bench::Arguments),
}

/// Runs the `synod-kv` program. The server passes `()`; a test passes a probe that injects a bug.
#[doc(hidden)]
pub fn main_with_probe(probe: impl Probe + Send + 'static) -> ExitCode {
    let Cli {
        command,
        format: output,
    } = Cli::parse();
    let level = if matches!(command, Command::Start(_)) {
        "info"
    } else {
        "warn"
    };
    tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::try_from_default_env().unwrap_or_else(|_| level.into()))
        .with_target(false)
        .with_ansi(std::io::stderr().is_terminal())
        .with_writer(std::io::stderr)
        // Otherwise a full disk or a closed pipe would panic in the node's thread.
        .log_internal_errors(false)
        .init();
    let result = match command {
        Command::Dev(arguments) => arguments.run(output),
        Command::Init(arguments) => arguments.run(output),
        Command::Format(arguments) => arguments.run(output),
        Command::Start(arguments) => arguments.run(probe, output),
        Command::Status(target) => admin::status(&target, output),
        Command::Member(arguments) => arguments.run(output),
        Command::TransferLeader(arguments) => arguments.run(output),
        Command::Snapshot(arguments) => arguments.run(output),
        Command::RaiseVersion(target) => admin::raise_version(&target, output),
        Command::RotateSecret(arguments) => arguments.run(output),
        Command::Configure(arguments) => arguments.run(output),
        Command::Backup(arguments) => arguments.run(output),
        Command::Restore(arguments) => arguments.run(output),
        Command::Inspect(arguments) => arguments.run(output),
        Command::Bench(arguments) => arguments.run(output),
    };
    result.map_or_else(|error| output.fail(&*error), |()| ExitCode::SUCCESS)
}
