//! Runs an unmodified Linux x86-64 server as a [`Subject`](synod_adapter::Subject). On other platforms
//! this crate is empty.
//!
//! Each replica is a traced process whose system calls go to an emulated kernel. That kernel takes its
//! clocks, randomness, network and disk from the simulator, and lets the seed choose the thread that
//! runs. It isolates a well-meaning program from the host, but is not a security boundary.
//!
//! ```no_run
//! use std::time::Duration;
//!
//! let server = synod_native::Server::load("server.toml".as_ref(), Duration::from_secs(10))?;
//! server.check_start()?;
//! server.install()?;
//! # Ok::<(), synod_native::ServerError>(())
//! ```
//!
//! | module | job |
//! |---|---|
//! | `server_file` | Parses and validates a server file. |
//! | `server`, `replica` | Implement the adapter traits. |
//! | `setup` | Runs programs outside a simulation: the setup commands, and a trial start. |
//! | `standalone` | Runs one program for `synod run`. |
//! | `startup`, `admin` | Run the commands that form a cluster, and those of the operator. |
//! | `trial` | Names the keys of a server file that do not work in a run without faults. |
//! | `blame` | Tells an exit that the emulated kernel may have caused from a bug. |
//! | `exit_report`, `backtrace` | Find the cause of an exit, in the log or in the stack of a signal. |
//! | `clients` | Turn the simulator's operations into RESP, HTTP or JSON lines. |
//! | `frames`, `server_log` | Carry segments between replicas, with the role that the sender has logged. |
//! | `host` | The host's files as a server sees them, and their manifest. |
//! | `kernel` | The emulated kernel, as plain data. |
//! | `trace` | The CPU and the memory under that kernel, through `ptrace` and seccomp. |

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

mod admin;
mod antithesis;
mod backtrace;
mod blame;
mod clients;
mod cpu_costs;
mod digest_output;
mod error;
mod exit_report;
mod frames;
mod host;
mod kernel;
mod machine;
mod recorder;
mod replica;
mod server;
mod server_file;
mod server_inputs;
mod server_log;
mod setup;
mod stacks;
mod standalone;
mod startup;
mod status;
mod step;
mod step_cache;
mod stop;
#[cfg(test)]
mod tests;
mod trace;
mod transcript;
mod trial;

pub use clients::fuzzing::{decode_http_reply, decode_resp_reply, parse_server_file};
pub use host::Bundle;
pub use server::install_selected;
pub use standalone::{Ending, Standalone, Streams, cpu_caveat};
pub use status::running;

pub use server::{Server, ServerError};

/// The JSON Schema of a server file.
pub const SCHEMA: &str = include_str!("../server-v1.json");
