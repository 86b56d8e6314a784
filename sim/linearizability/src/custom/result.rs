//! The result of checking a history against a user-defined model.

use std::fmt::{Debug, Write};

use crate::checker::budget::Exhausted;
use crate::custom::history::{History, OperationId};

/// The maximum number of operations that [`Counterexample::describe`] shows from one list.
const MAX_SHOWN_OPERATIONS: usize = 12;

/// The result of [`check`](crate::check).
#[derive(Clone, PartialEq, Eq, Debug)]
#[must_use]
pub enum CheckResult {
    /// The history is linearizable.
    Linearizable {
        /// A linearization across all keys. It contains every completed operation, and the
        /// indeterminate operations that it assumes took effect.
        order: Vec<OperationId>,
    },
    /// The history is not linearizable.
    NotLinearizable(Counterexample),
    /// No violation was found, but the check exceeded this limit of its budget.
    Unknown(Exhausted),
}

impl CheckResult {
    /// Returns whether the history was proved linearizable. An unknown result gives false.
    #[must_use]
    pub const fn is_linearizable(&self) -> bool {
        matches!(self, Self::Linearizable { .. })
    }
}

/// The first point at which the operations on one key stop being linearizable.
///
/// The violation becomes certain when `operation` returns, but its cause may be an earlier
/// operation. If several keys have violations, only one is reported.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Counterexample {
    /// The operation that cannot be linearized. Its return ends the shortest non-linearizable
    /// prefix of the key's history.
    pub operation: OperationId,
    /// The longest legal order found for the operations on the key up to that return. Empty if
    /// recording it would have exceeded the budget.
    pub longest_order: Vec<OperationId>,
    /// The other operations on the key that were pending at that return, in call order.
    pub pending: Vec<OperationId>,
}

impl Counterexample {
    /// Formats the counterexample for a test failure message, with one operation per line.
    ///
    /// # Panics
    /// May panic if `history` is not the history that was checked.
    #[must_use]
    pub fn describe<I: Debug, O: Debug>(&self, history: &History<I, O>) -> String {
        let line = |id: OperationId| match history.output(id) {
            Some(output) => format!("{id} {:?} -> {output:?}", history.input(id)),
            None => format!("{id} {:?} -> unknown", history.input(id)),
        };
        let mut text = format!("cannot be linearized: {}", line(self.operation));
        for (title, ids) in [
            ("longest legal order without it", &self.longest_order),
            ("pending when it returned", &self.pending),
        ] {
            if !ids.is_empty() {
                _ = write!(text, "\n{title}:");
            }
            let skipped = ids.len().saturating_sub(MAX_SHOWN_OPERATIONS);
            if skipped > 0 {
                _ = write!(text, "\n  ({skipped} earlier operations)");
            }
            for id in &ids[skipped..] {
                _ = write!(text, "\n  {}", line(*id));
            }
        }
        text
    }
}
