//! `synod-wasi`: runs a `wasip1` program as a replica that speaks Synod's step protocol.
//!
//! The program, or *guest*, speaks only Maelstrom's protocol. A step lasts until the guest blocks,
//! in `poll_oneoff` or in a file operation. The host function then ends the step and waits for the
//! next one, so the guest needs neither a second stack nor a thread.

mod exit;
mod go_runtime;
mod guest;
mod link;
mod wasi;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use serde_json::{Map, Value, json};
use wasmtime::error::Context;
use wasmtime::{Result, bail};

use crate::guest::Program;
use crate::link::{Link, Stop};

/// Runs a WebAssembly (wasip1) program as a deterministic replica for `synod --exec`
#[derive(Parser)]
#[command(
    version,
    after_help = "\
Examples:
  synod-wasi --compile node.wasm
  synod sweep --exec 'synod-wasi node.wasm'

The program gets Synod's clock, entropy and disk, and no real files or network."
)]
struct Arguments {
    /// The program, which speaks Maelstrom's protocol on standard input and output
    module: PathBuf,
    /// A JSON file with fields for the handshake, such as `name`, `kinds` and `bugs`
    #[arg(long, value_name = "FILE")]
    handshake: Option<PathBuf>,
    /// The most WebAssembly instructions in one step, approximately
    #[arg(long, value_name = "N", default_value_t = 5_000_000_000)]
    fuel: u64,
    /// Keep compiled programs in DIR/synod-wasi-cache [default: wasmtime's folder in the user's cache]
    #[arg(long, value_name = "DIR")]
    cache: Option<PathBuf>,
    /// Only compile the program into the cache, which may take longer than a handshake allows
    #[arg(long)]
    compile: bool,
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("synod-wasi: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &Arguments) -> Result<()> {
    let handshake = handshake(arguments)?;
    let program = Program::load(
        &arguments.module,
        arguments.cache.as_deref(),
        arguments.fuel,
    )
    .with_context(|| format!("cannot load {}", arguments.module.display()))?;
    if arguments.compile {
        return Ok(());
    }
    let mut link = Link::new(handshake);
    let mut stop = link.await_init();
    loop {
        stop = match stop {
            Stop::Boot(init) => program.run(&mut link, init)?,
            Stop::InputClosed => return Ok(()),
            Stop::Exited(status) => bail!("the program exited with status {status}"),
            Stop::Protocol(problem) => bail!("{problem}"),
        };
    }
}

/// Returns the body of `hello_ok`: the user's fields, and those that describe this host.
fn handshake(arguments: &Arguments) -> Result<Value> {
    let mut fields = Map::new();
    if let Some(path) = &arguments.handshake {
        let context = || format!("cannot read the handshake {}", path.display());
        fields = serde_json::from_slice(&std::fs::read(path).with_context(context)?)
            .with_context(context)?;
    }
    fields.entry("name").or_insert("wasi".into());
    let (storage, format) = match fields.remove("storage") {
        None => (json!("files"), json!({ wasi::FORMAT_MARKER: "" })),
        Some(storage) if storage == "none" => (storage, json!({})),
        Some(_) => bail!("the handshake may set `storage` only to `none`"),
    };
    for (name, value) in [
        ("type", json!("hello_ok")),
        ("protocol", json!(1)),
        ("storage", storage),
        ("resets", json!(true)),
        ("format", format),
    ] {
        if fields.insert(name.to_owned(), value).is_some() {
            bail!("the handshake must not set `{name}`, which synod-wasi sets itself");
        }
    }
    Ok(fields.into())
}
