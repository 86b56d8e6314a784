//! Reduces a failing run to a short reproducer that fails the same check.
//!
//! - [`search`] applies the passes below until none of them makes progress.
//! - [`case`] defines the failure to preserve, and runs candidate plans.
//! - [`brief`] writes a plan as minimal TOML and reads it back, so that only plans that can be
//!   written are tried.
//! - [`edits`] and [`faults`] derive smaller plans, and [`amounts`] derives rounder numbers.
//! - `instead` replaces several faults by one, and `dice` tries smaller plans under other seeds.
//! - [`decisions`] replaces background faults by the few random decisions that matter.
//! - [`labels`] marks each remaining line as needed or not.
//!
//! The result depends on the plan, the goal and the event budget. It does not depend on the number
//! of threads, and the wall clock can only stop the search early.

pub mod amounts;
pub mod brief;
pub mod case;
pub mod decisions;
mod dice;
pub mod edits;
pub mod faults;
mod instead;
pub mod labels;
pub mod search;
#[cfg(test)]
mod tests;
