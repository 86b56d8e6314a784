//! The simulated world: everything in a run except the system under test.
//!
//! [`World`](world::World) is the public interface. It is a thin generic shell around
//! `Simulation`, which owns the parts below and handles one scheduled event at a time.
//!
//! | part | job |
//! |---|---|
//! | `RunConfig` | the plan, the system under test and its settings |
//! | `SimContext` | time, event queue, random decisions, digest, counters and observer |
//! | `Machines` | each replica's process, disk and clocks |
//! | `Network` | links, message faults and sessions |
//! | `Clients` | the workload, retries and the operation history |
//! | `ClientChecks` | requests that liveness checks and audits make |
//! | `Nemesis` | the faults that are in effect |
//! | `Operator` | membership changes, upgrades, and the configurations that replicas report |
//! | `Script` | progress through the scenario's script |
//! | `Trackers` | leaders, accepts and durable slots, derived from messages and disks |
//! | `Instrumentation` | replica state that the engine reports about itself |
//! | `StorageChecks` | injected disk faults, unexplained halts and leaked files |
//! | `AuditState` | sampling for the last-quorum audit and the fencing audit |
//! | `CrashPointState` | the step that a crash point cuts short |
//!
//! Logic that needs one part is a method of that part. Event handlers that need several are in
//! `simulation/`.
//!
//! # Invariants
//!
//! - A run is single-threaded, and a function of the plan, the system under test and the source of
//!   random decisions.
//! - The observer sees every event. It can end the run, but cannot influence it otherwise.
//! - Instrumentation events never decide which replica a fault hits or when a script step
//!   completes, so the digest is the same with and without instrumentation.

mod audit_state;
mod clients;
pub mod clock;
mod config;
mod context;
pub mod counters;
mod crash_point;
mod digest;
pub mod disk;
pub mod event_queue;
mod fault_counts;
pub(crate) mod fencing_audit;
pub(crate) mod injected_faults;
mod instrumentation;
pub mod io_windows;
pub(crate) mod leaked_files;
mod lost_data;
mod machine;
mod nemesis;
mod network;
pub mod operator;
mod overrides;
pub mod ping_benchmark;
pub(crate) mod quorum_audit;
mod quorums;
pub(crate) mod recovery_audit;
mod scheduled_event;
pub mod script_cursor;
mod script_messages;
mod simulation;
mod storage_checks;
mod trackers;
#[expect(
    clippy::module_inception,
    reason = "the file is named after its main type"
)]
pub mod world;

// A runner of real processes uses these, so that a plan means the same there.
pub use clients::workload::{Keys, OperationTemplate};
pub use network::partition::links_cut_by;

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
