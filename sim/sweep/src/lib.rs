//! Runs many simulations in worker processes, stores their results, and analyses their failures.
//!
//! A *sweep* runs a set of scenarios over a range of seeds. Apart from timings, its result folder
//! depends only on the build and the [`RunInfo`](result_folder::RunInfo): the number of workers, sharding,
//! and interruptions do not change a byte of it.
//!
//! This runs two seeds of one scenario in the current process:
//!
//! ```
//! use synod_builtin as _; // Registers the built-in engines.
//! use synod_reports::record::Verdict;
//! use synod_sweep::settings::{Artifacts, Settings, Target};
//! use synod_sweep::{job, scenario_source};
//!
//! let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios/smoke/healthy-3.toml");
//! let settings = Settings {
//!     scenarios: vec![file.to_owned()],
//!     ..Settings::default()
//! };
//! let mut source = scenario_source::open(&settings)?;
//! for seed in 0..2 {
//!     let target = Target::Scenario("smoke/healthy-3".to_owned(), seed);
//!     let report = job::execute_one(source.as_mut(), &settings, target, Artifacts::Line)?;
//!     assert_eq!(report.line.record.verdict, Verdict::Pass);
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # How a sweep runs
//!
//! 1. [`scenario_source`] resolves the [`settings`] to scenarios, and [`run_index`] numbers the runs.
//! 2. The [`coordinator`] hands the runs to a [`pool`] of [`worker`] processes. The pool replaces a
//!    worker that crashes, hangs or exceeds its [`memory_limit`] limit.
//! 3. A worker executes each [`job`]. [`synod_core::run::final_verdict`] decides the verdict.
//! 4. The coordinator puts the results back in `reorder`, and appends them to the result
//!    [`result_folder`].
//! 5. The first run of each distinct failure is re-run with recording on (`reruns`), and may be
//!    shrunk ([`shrink_failures`]).
//!
//! # Other commands
//!
//! | Module | Purpose |
//! |---|---|
//! | [`merge`] | combines the result folders of shards |
//! | [`shrink`] | minimizes a failing plan |
//! | [`explain`] | finds the faults and events that caused a failure |
//! | [`page`] | builds the data of the HTML report |
//! | [`hunt`] | measures how often an injected bug is detected |
//! | [`evaluation`] | measures what a scenario exercises |
//! | [`bench`](mod@bench) | measures the simulator's speed |
//!
//! Unlike the simulator core, this crate uses clocks, threads and environment variables. None of
//! them may influence a run.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a sweep runs outside the simulation: it reads the clock, starts threads and processes"
)]

mod ablation;
pub mod applicability;
pub mod batch;
pub mod bench;
pub mod bounded_read;
pub mod build;
pub mod coordinator;
mod engine_checks;
mod entry_counts;
pub mod evaluation;
pub mod explain;
mod failure_folders;
pub mod fault_reach;
pub mod folder_error;
mod general_entries;
pub mod golden;
pub mod host_files;
pub mod hunt;
pub mod injectable_bugs;
mod invocation;
pub mod job;
pub mod known_failures;
mod known_logs;
mod lost_run;
mod markers;
mod measured_cost;
pub mod memory_limit;
pub mod merge;
pub mod outputs;
pub mod overview;
pub mod page;
pub mod pool;
pub mod printable;
mod reorder;
mod rerecord;
mod reruns;
pub mod resource_usage;
pub mod result_folder;
pub mod results;
pub mod retention;
pub mod run_index;
pub mod scenario_source;
pub mod seeds;
pub mod settings;
pub mod shrink;
pub mod shrink_failures;
pub mod shrink_job;
mod shrunk_cause;
pub mod source;
mod sweep_origin;
mod sweep_requests;
pub mod test_support;
pub mod track_file;
mod unknown_key;
pub mod worker;
pub mod worker_news;
pub mod worker_process;

pub use failure_folders::{DETAILS_FILE, PARTLY_SHRUNK_FILE, stored_details};
pub use general_entries::general_entries;
pub use invocation::Invocation;
use page::report::failure_html;
pub use page::report::report_html;
pub use page::witnesses::witnesses;
pub use shrink::search_threads::SearchThreads;
pub use shrink::trial::target_failure;
pub use shrunk_cause::{duplicates, fault_of_audit};
pub use sweep_origin::{engine_of_reproducers, local_suite, recorded_program};

#[cfg(test)]
use synod_builtin as _;
#[cfg(test)]
synod_scenario::embed_workspace_scenarios!();
