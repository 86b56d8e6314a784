//! The API for user-defined models, which the crate root re-exports.

mod check;
mod history;
mod model;
mod nondeterministic;
mod result;
#[cfg(test)]
mod tests;

pub use check::{check, check_with_budget};
pub use history::{History, HistoryError, OperationId};
pub use model::Model;
pub use nondeterministic::{NondeterministicModel, PowerSet};
pub use result::{CheckResult, Counterexample};
