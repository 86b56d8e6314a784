//! Counts what the operations of a history achieved, to tell a pass from a history that could not fail.
//!
//! Jepsen's `stats` checker also counts the successes of each function.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::data_type::BuiltinModel;
use crate::history::input::loaded::LoadedHistory;
use crate::history::multi_register::{Access, accesses};
use crate::history::recorded::{Invocation, Outcome, RecordedOperation};
use crate::history::values::{ABSENT, Values};

/// The counts of one function, such as `read`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct FunctionStats {
    /// Whether a success of the function reveals the state.
    pub is_observer: bool,
    /// Whether that is its only purpose, unlike that of a cas.
    pub is_read: bool,
    /// The operations.
    pub invoked: usize,
    /// Those that succeeded, or were a cas that failed without an error.
    pub answered: usize,
}

/// The counts of a history.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct HistoryStats {
    /// By the name of the function.
    pub functions: BTreeMap<&'static str, FunctionStats>,
    /// The operations whose result depends on the state. Without any, every order is valid.
    pub observations: usize,
}

impl HistoryStats {
    /// Counts the operations of `loaded` under its conventions.
    #[must_use]
    pub fn of(loaded: &LoadedHistory) -> Self {
        let (mut stats, values) = (Self::default(), &loaded.history.values);
        // A convention may have turned such an answer into a failure.
        let ambiguous = BTreeSet::from_iter(loaded.ambiguous.iter().map(|(index, _)| *index));
        for (index, operation) in loaded.history.operations.iter().enumerate() {
            let (name, is_observer) = function(operation.asked, loaded.data_type, values);
            let has_result = !matches!(operation.outcome, Outcome::Fail | Outcome::Unknown);
            let function = stats.functions.entry(name).or_default();
            function.is_observer = is_observer;
            function.is_read = is_observer && !matches!(operation.asked, Invocation::Cas { .. });
            function.invoked += 1;
            function.answered += usize::from(has_result || ambiguous.contains(&index));
            stats.observations += usize::from(has_result && observes(operation, values));
        }
        stats
    }
}

/// Returns the name of a function, and whether it is an observer.
fn function(asked: Invocation, data_type: BuiltinModel, values: &Values) -> (&'static str, bool) {
    match asked {
        Invocation::Cas { expected, .. } if data_type == BuiltinModel::Mutex => (
            if expected == ABSENT {
                "acquire"
            } else {
                "release"
            },
            true,
        ),
        Invocation::Txn(steps) => {
            // An invocation has `["read", key]` and `["write", key, value]`.
            let mut steps = values.members(steps).unwrap_or_default().iter();
            match steps.any(|step| matches!(values.members(*step), Some([_, _]))) {
                true => ("txn with a read", true),
                false => ("txn without a read", false),
            }
        }
        Invocation::Read
        | Invocation::Cas { .. }
        | Invocation::Dequeue
        | Invocation::Contains(_) => (asked.name(), true),
        _ => (asked.name(), false),
    }
}

/// Returns whether the known result of `operation` depends on the state.
fn observes(operation: &RecordedOperation, values: &Values) -> bool {
    match operation.asked {
        Invocation::Read
        | Invocation::Cas { .. }
        | Invocation::Dequeue
        | Invocation::Contains(_) => true,
        // An update of a set may return whether it changed the set.
        Invocation::Add(_) | Invocation::Remove(_) => operation.outcome != Outcome::Ok(ABSENT),
        Invocation::Txn(_) => {
            let mut steps = accesses(operation, values).into_iter().flatten();
            steps.any(|step| matches!(step, Access::Read(..)))
        }
        Invocation::Write(_)
        | Invocation::Append(_)
        | Invocation::Delete
        | Invocation::Enqueue(_) => false,
    }
}
