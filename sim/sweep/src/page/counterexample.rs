//! Converts operations and counterexamples into the types of the HTML report.

use synod_linearizability::checker::explanation::{self, text};
use synod_linearizability::history::recorded::{Outcome, RecordedHistory, RecordedOperation};
use synod_linearizability::history::values::ABSENT;
use synod_reports::page::model::{Explanation, OperationOutcome};

/// The maximum number of operations shown from the end of a partial linearization.
const ORDER_MAX: usize = 2_000;

/// Converts the linearizability checker's counterexample.
pub fn explanation(history: &RecordedHistory, why: &explanation::Explanation) -> Explanation {
    let left_out = why.linearized.len().saturating_sub(ORDER_MAX);
    Explanation {
        operation: why.operation,
        order: why.linearized[left_out..].to_vec(),
        order_left_out: left_out as u64,
        guilty: super::witnesses::witnesses(history, why),
        text: text::explanation(history, why),
    }
}

/// Returns the name of an operation's key, or `None` if the history has a single register.
pub fn key(history: &RecordedHistory, operation: &RecordedOperation) -> Option<String> {
    let key = history.keys[operation.key as usize];
    let bytes = history.values.get(key).map(|(_, bytes)| bytes)?;
    (key != ABSENT).then(|| String::from_utf8_lossy(bytes).into_owned())
}

/// Returns an operation's outcome. A compare-and-set that found another value is [`OperationOutcome::Ok`].
pub const fn fate(operation: &RecordedOperation) -> OperationOutcome {
    match operation.outcome {
        Outcome::Ok(_) | Outcome::Saw(_) | Outcome::Mismatch => OperationOutcome::Ok,
        Outcome::Fail => OperationOutcome::Fail,
        Outcome::Unknown => OperationOutcome::Unknown,
    }
}
