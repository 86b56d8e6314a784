//! The simulated world: everything in a run except the system under test.
//!
//! [`World`] is a thin generic shell around
//! `Simulation`, which dispatches one scheduled event at a time. It has three layers.
//!
//! **Drivers** act on the cluster between steps, and may boot a process or send it a command.
//!
//! | driver | job |
//! |---|---|
//! | `ScriptCursor` | the steps and expectations of the scenario's script |
//! | `Operator` | membership changes (`MemberChanges`) and software versions (`Upgrades`) |
//! | `FaultInjector` | starting and ending faults, and the heal |
//! | `ClientChecks` | requests that liveness checks and audits make |
//! | `FencingSample`, `RecoveryFork` | the forks of the fencing audit and the recovery audit |
//!
//! **`Cluster`** passes inputs to processes and routes their outputs. It owns these parts:
//!
//! | part | job |
//! |---|---|
//! | `RunConfig` | the plan, the system under test and its settings |
//! | `SimContext` | time, event queue, random decisions, digest, counters and observer |
//! | `Machines` | each replica's process, disk and clocks |
//! | `Network` | links, message faults and sessions |
//! | `Clients` | the workload, retries and the operation history |
//! | `Nemesis` | the faults that are in effect or wait for a trigger |
//! | `MembershipMonitor` | the configurations that replicas report, and the operator's commands |
//! | `Trackers` | leaders, accepts, durable slots and the shapes of steps, derived from messages and disks |
//! | `Instrumentation` | replica state that the engine reports about itself |
//! | `StorageChecks` | injected disk faults, unexplained halts and leaked files |
//! | `AuditState` | the audits that are due |
//! | `CrashPointState` | the step that a crash point cuts short |
//!
//! **Views** hold the logic that spans several parts, and borrow only those. None steps a process.
//!
//! | view | job |
//! |---|---|
//! | `Lifecycle` | starting, pausing, halting and crashing a process; replacing its disk |
//! | `Outbox`, `AuditSampler` | sending messages and replies, and picking some for an audit |
//! | `DiskIo`, `Connections` | disk operations and corruption; sessions between replicas |
//! | `Environment`, `TriggerMatcher` | faults of links and disks, which can start within a step |
//! | `Targets` | resolving roles such as `leader` |
//! | `Budget`, `Excuses`, `Inspector` | read-only: the fault budget, lost data, and progress |
//!
//! # Invariants
//!
//! - A run is single-threaded, and a function of the plan, the system under test and the source of
//!   random decisions.
//! - The observer sees every event. It can end the run, but cannot influence it otherwise.
//! - Instrumentation events never decide which replica a fault hits or when a script step
//!   completes, so the digest is the same with and without instrumentation.

pub(crate) mod audit_state;
mod budget;
pub(crate) mod clients;
pub mod clock;
pub(crate) mod cluster;
pub(crate) mod config;
mod connections;
pub(crate) mod consumers;
mod context;
pub mod counters;
mod crash_point;
mod digest;
pub mod disk;
pub(crate) mod disk_budget;
pub(crate) mod disk_io;
pub(crate) mod drawn_limits;
mod environment;
pub mod event_queue;
pub mod expectation_text;
mod fault_counts;
mod faults;
mod file_selector;
pub(crate) mod injected_faults;
mod inspector;
mod instrumentation;
pub mod io_windows;
pub(crate) mod leaked_files;
mod lifecycle;
pub(crate) mod livelock;
mod locks;
mod lost_data;
pub(crate) mod machine;
pub(crate) mod nemesis;
pub(crate) mod network;
pub mod operator;
mod outbox;
mod overrides;
pub mod ping_benchmark;
mod quorums;
mod scheduled_event;
pub mod script_cursor;
pub(crate) mod simulation;
mod storage_checks;
mod targets;
pub(crate) mod trackers;
mod triggers;
#[expect(
    clippy::module_inception,
    reason = "the file is named after its main type"
)]
mod world;

pub use world::{UnexplainedHalt, World};
// A runner of real processes uses these, so that a plan means the same there.
pub use clients::workload::{Keys, OperationTemplate};

/// Builds a view from the fields of the same names in `$owner`. Those after `mut` are mutable.
macro_rules! lend {
    ($owner:ident => $view:ident { $($shared:ident),+ $(; mut $($mutable:ident),+)? }) => {
        $view { $($shared: &$owner.$shared,)+ $($($mutable: &mut $owner.$mutable,)+)? }
    };
}
use lend;

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
