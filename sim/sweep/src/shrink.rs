//! Reduces a failing run to a short reproducer that fails the same check.
//!
//! - [`search`] applies the passes below until none of them makes progress.
//! - [`trial_runner`] defines the failure to preserve, and runs candidate plans.
//! - `repro_file` writes a plan as minimal TOML and reads it back, so that only plans that can be
//!   written are tried.
//! - [`edits`] derives smaller plans, and `amounts` derives rounder numbers.
//! - `schedule` comes first, and turns an anomaly of transactions into a script. `suspects` keeps the faults to which the failure points. `large_cuts` removes whole kinds of fault and whole periods.
//! - `merge_faults` replaces several faults by one, and `reseed` tries smaller plans under other seeds.
//! - `decisions` replaces background faults by the few random decisions that matter.
//! - `labels` marks each remaining line as needed or not.
//!
//! The result depends on the plan, the goal and the event budget. It does not depend on the number
//! of threads, and the wall clock can only stop the search early.

pub(crate) mod amounts;
pub(crate) mod decisions;
pub mod edits;
mod exposure;
pub(crate) mod labels;
mod large_cuts;
mod merge_faults;
pub(crate) mod repro_file;
mod reseed;
mod schedule;
pub mod search;
pub(crate) mod search_threads;
mod suspects;
#[cfg(test)]
mod tests;
pub mod trial;
pub mod trial_runner;
