//! The checking algorithms, and checkers for recorded histories of the built-in models.
//!
//! A history is linearizable if its operations have a total order that respects real time and that
//! the sequential specification allows (Herlihy and Wing, 1990). Linearizability is a local
//! property, so each key is checked separately.
//!
//! # Terms
//!
//! - An operation is *completed* if its outcome is known. Otherwise it is *indeterminate*, and may
//!   take effect at any time after its call, or never.
//! - An *event* is a call or a return. Its *position* is its index among the events of one key.
//! - An operation is *pending* between its call and its return.
//! - A *log position* is the slot and batch index that the system under test reported for an
//!   operation. It is a hint and is never trusted.
//!
//! # Modules
//!
//! | job | modules |
//! |---|---|
//! | check a whole history | [`models`] (any built-in model), [`check`] (registers) |
//! | order the events of one key | `partition`, `program_order` (program order at equal timestamps) |
//! | try the register algorithms, cheapest first | `pipeline` |
//! | replay the log order, in linear time | `witness`, `repair` |
//! | decide unique writes, in O(n log n) | `zones`, `restriction` |
//! | fast paths for other models | `garbage_reads`, `set_order`, `queue_order`, `counter` |
//! | decide any history | `breadth_first` (breadth first), `depth_first`, `portfolio` (both), [`budget`] |
//! | state machines for the searches | `machine`, `register` |
//! | explain a violation | [`explanation`], `contradiction` |
//! | warn when a verdict depends on a convention | `sensitivity` |
//! | record a history during a simulation | `online`, `final_reads` (final reads) |
//! | test and benchmark | `reference_search` (reference search), `generate`, `benchmark_histories` |

mod append_order;
#[doc(hidden)]
pub mod benchmark_histories;
#[doc(hidden)]
pub mod breadth_first;
pub mod budget;
pub mod check;
#[doc(hidden)]
pub mod contradiction;
mod counter;
#[doc(hidden)]
pub mod depth_first;
mod expand;
pub mod explanation;
#[doc(hidden)]
pub mod final_reads;
mod garbage_reads;
#[doc(hidden)]
pub mod generate;
mod indeterminate_sets;
pub(crate) mod machine;
pub(crate) mod mask;
mod memory_accounting;
pub mod models;
#[doc(hidden)]
pub mod online;
mod order_tree;
#[doc(hidden)]
pub mod partition;
#[doc(hidden)]
pub mod pipeline;
pub(crate) mod portfolio;
mod program_order;
mod queue_order;
#[doc(hidden)]
pub mod reference_search;
#[doc(hidden)]
pub mod register;
pub(crate) mod repair;
pub(crate) mod restriction;
#[cfg(feature = "readers")]
#[doc(hidden)]
pub mod sensitivity;
mod set_order;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod witness;
pub(crate) mod zones;

/// Whether assertions that a release build omits are checked. The unit tests are built without debug
/// assertions, so `debug_assert!` would have no effect in them.
const DEBUG_CHECKS: bool = cfg!(any(test, debug_assertions));
