//! Runs an engine in any language as a [`Subject`](synod_adapter::Subject): each replica is a child
//! process that speaks JSON lines on its standard input and output.
//!
//! The simulator sends one input, and reads outputs until the child ends the step. The child has no
//! other source of time, randomness, messages or files, so a run stays deterministic.
//! `sim/docs/reference/step-protocol.md` specifies the protocol, and [`SCHEMA`] its messages.
//!
//! ```
//! use std::time::Duration;
//!
//! use synod_adapter::Subject;
//!
//! let command = r#"read hello
//!     echo '{"dest": "synod", "body": {"type": "hello_ok", "protocol": 1, "name": "demo"}}'
//!     read init"#;
//! let engine = synod_external::Engine::start(command, Duration::from_secs(10))?;
//! assert_eq!(engine.name(), "demo");
//! # Ok::<(), synod_external::StartError>(())
//! ```

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "only real time can tell that a child hangs"
)]

#[cfg(unix)]
mod child;
#[cfg(not(unix))]
#[path = "no_child.rs"]
mod child;
#[cfg_attr(not(unix), expect(dead_code, reason = "no child ever runs"))]
mod child_error;
#[doc(hidden)]
pub mod client_lines;
mod clients;
#[doc(hidden)]
pub mod crash_report;
mod engine;
mod engine_files;
mod events;
#[cfg(unix)]
mod former_cause;
mod handshake;
mod peer_messages;
mod pool;
mod process_tree;
mod protocol;
mod records;
mod replica;
mod runner;
mod shell_command;
mod stopwatch;
mod transcript;
mod workload;

pub use engine::{Engine, StartError};
pub use process_tree::{record_orphans, unreaped_cpu_time};
pub use protocol::SCHEMA;
pub use stopwatch::Stopwatch;
pub use transcript::first_differing_line;
