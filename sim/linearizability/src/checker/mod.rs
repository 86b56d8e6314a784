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
//! | order the events of one key | [`partition`], `turns` (program order at equal timestamps) |
//! | try the register algorithms, cheapest first | [`chain`] |
//! | replay the log order, in linear time | [`witness`], [`repair`] |
//! | decide unique writes, in O(n log n) | [`zones`], [`restriction`] |
//! | fast paths for other models | `unmade`, `set_order`, `queue_order`, `counter` |
//! | decide any history | [`search`] (breadth first), [`depth`], [`portfolio`] (both), [`budget`] |
//! | state machines for the searches | [`machine`], [`register`] |
//! | explain a violation | [`answer`], [`contradiction`] |
//! | warn when a verdict depends on a convention | [`sensitivity`] |
//! | record a history during a simulation | [`online`], [`aftermath`] (final reads) |
//! | test and benchmark | [`plain`] (reference search), [`generate`], [`pending`] |

pub mod aftermath;
pub mod answer;
pub mod budget;
pub mod chain;
mod chains;
pub mod check;
pub mod contradiction;
mod counter;
pub mod depth;
mod explore;
pub mod generate;
pub mod machine;
pub mod mask;
pub mod models;
pub mod online;
pub mod partition;
mod path;
pub mod pending;
pub mod plain;
pub mod portfolio;
mod queue_order;
pub mod register;
pub mod repair;
pub mod restriction;
mod room;
pub mod search;
#[cfg(feature = "readers")]
pub mod sensitivity;
mod set_order;
mod sort;
#[cfg(test)]
pub(crate) mod tests;
mod turns;
mod unmade;
mod used;
pub mod witness;
pub mod zones;
