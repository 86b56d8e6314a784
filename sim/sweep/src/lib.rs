//! Runs many simulations in worker processes, stores their results, and analyses their failures.
//!
//! A *sweep* runs a set of scenarios over a range of seeds. Apart from timings, its result folder
//! depends only on the build and the [`RunInfo`](folder::RunInfo): the number of workers, sharding,
//! and interruptions do not change a byte of it.
//!
//! This runs two seeds of one scenario in the current process:
//!
//! ```
//! use synod_builtin as _; // Registers the built-in engines.
//! use synod_reports::record::Verdict;
//! use synod_sweep::settings::{Item, Keep, Settings, Target};
//! use synod_sweep::{job, shelf};
//!
//! let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios/smoke/healthy-3.toml");
//! let settings = Settings {
//!     scenarios: vec![file.to_owned()],
//!     ..Settings::default()
//! };
//! let mut source = shelf::open(&settings)?;
//! for seed in 0..2 {
//!     let target = Target::Scenario("smoke/healthy-3".to_owned(), seed);
//!     let item = Item { number: seed, target, keep: Keep::Line };
//!     let report = job::execute(source.as_mut(), &settings, &item, &mut |_| ())?;
//!     assert_eq!(report.line.record.verdict, Verdict::Pass);
//! }
//! # Ok::<(), String>(())
//! ```
//!
//! # How a sweep runs
//!
//! 1. [`shelf`] resolves the [`settings`] to scenarios, and [`roster`] numbers the runs.
//! 2. The [`coordinator`] hands the runs to a [`pool`] of [`worker`] processes. The pool replaces a
//!    worker that crashes, hangs or exceeds its [`memory`] limit.
//! 3. A worker executes each [`job`]. [`synod_core::run::final_verdict`] decides the verdict.
//! 4. The coordinator puts the results back in [`order`], and appends them to the result
//!    [`folder`].
//! 5. The first run of each distinct failure is re-run with recording on ([`repeats`]), and may be
//!    shrunk ([`shrinking`]).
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
//! | [`tryout`] | measures what a scenario exercises |
//! | [`bench`](mod@bench) | measures the simulator's speed |
//!
//! Unlike the simulator core, this crate uses clocks, threads and environment variables. None of
//! them may influence a run.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a sweep runs outside the simulation: it reads the clock, starts threads and processes"
)]

pub mod ablation;
pub mod applying;
pub mod bench;
pub mod bug_card;
pub mod build;
pub mod child;
pub mod coordinator;
pub mod cost;
mod entry_counts;
pub mod explain;
#[doc(hidden)]
pub mod fake;
pub mod file;
pub mod folder;
pub mod golden;
pub mod hunt;
pub mod job;
pub mod job_log;
pub mod known;
pub mod lost;
pub mod memory;
pub mod merge;
pub mod old;
pub mod order;
pub mod outputs;
pub mod page;
pub mod pool;
#[doc(hidden)]
pub mod released;
pub mod repeats;
pub mod results;
pub mod roster;
pub mod seeds;
pub mod settings;
pub mod shelf;
pub mod shrink;
pub mod shrinking;
pub mod smaller;
pub mod source;
mod spent;
pub mod trials;
pub mod tryout;
pub mod worker;

#[cfg(test)]
use synod_builtin as _;
#[cfg(test)]
synod_scenario::embed_workspace_scenarios!();
