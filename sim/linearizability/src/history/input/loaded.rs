//! A history that has been read, with the conventions under which it is interpreted.

use std::collections::BTreeSet;

use crate::history::data_type::BuiltinModel;
use crate::history::input::convention::{Conventions, FailedCas, Nil};
use crate::history::input::outcome::Interpretation;
use crate::history::recorded::{Outcome, RecordedHistory};
use crate::history::values::ValueId;
use crate::isolation::Transactions;

/// A history that can be reinterpreted under other conventions.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct LoadedHistory {
    /// The operations, under [`LoadedHistory::conventions`].
    pub history: RecordedHistory,
    /// The data type that the operations are on.
    pub data_type: BuiltinModel,
    /// The conventions in effect.
    pub conventions: Conventions,
    /// Messages for the user about input that the reader ignored or had to guess at.
    pub warnings: Vec<String>,
    /// The keys on which a drain has an unknown outcome, and so may have taken any values.
    pub crashed_drains: BTreeSet<ValueId>,
    /// The steps of the operations, if a [workload](super::ReadOptions::workload) was given.
    pub transactions: Option<Transactions>,
    pub(super) ambiguous: Vec<(usize, Interpretation)>,
}

impl LoadedHistory {
    /// Reinterprets the history under `conventions`. Returns how many operations changed.
    pub fn reinterpret(&mut self, conventions: Conventions) -> usize {
        self.conventions = conventions;
        let mut changed = 0;
        for &(index, reading) in &self.ambiguous {
            let outcome: Outcome = match (reading, conventions.nil, conventions.failed_cas) {
                (Interpretation::Certain(outcome), ..)
                | (Interpretation::Nil([outcome, _]), Nil::Absent, _)
                | (Interpretation::Nil([_, outcome]), Nil::Unknown, _)
                | (Interpretation::FailedCas([outcome, _]), _, FailedCas::Mismatch)
                | (Interpretation::FailedCas([_, outcome]), _, FailedCas::NoEffect) => outcome,
            };
            let previous = std::mem::replace(&mut self.history.operations[index].outcome, outcome);
            changed += usize::from(previous != outcome);
        }
        changed
    }
}
