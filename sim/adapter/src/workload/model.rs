//! Checks the history of a user's operations against a sequential [`Model`].

use synod_linearizability::{Budget, CheckResult, History, Model, check_with_budget};

use super::{Operation, Payloads};

/// An operation of a history that may have taken effect. Times are event numbers.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct HistoryEntry<'a> {
    /// The operation.
    pub operation: Operation<'a>,
    /// The time of its invocation.
    pub invoked: u64,
    /// Its result and the time of that, or `None` if its outcome is unknown.
    pub completion: Option<(&'a [u8], u64)>,
}

impl<'a> HistoryEntry<'a> {
    /// Creates an entry from its fields.
    #[must_use]
    pub const fn new(
        operation: Operation<'a>,
        invoked: u64,
        completion: Option<(&'a [u8], u64)>,
    ) -> Self {
        Self {
            operation,
            invoked,
            completion,
        }
    }
}

type Check = dyn Fn(&[HistoryEntry<'_>], Budget) -> CheckResult;

/// A sequential [`Model`] of a workload, for the `linearizability` check.
pub struct ModelChecker(Box<Check>);

impl ModelChecker {
    /// Wraps `model`. `input` decodes an operation for it, and `output` the result of an operation.
    pub fn new<M: Model + 'static>(
        model: M,
        input: impl Fn(Operation<'_>) -> M::Input + 'static,
        output: impl Fn(Operation<'_>, &[u8]) -> M::Output + 'static,
    ) -> Self {
        Self(Box::new(move |entries, budget| {
            let mut history = History::new();
            for entry in entries {
                let (bytes, invoked) = (Payloads::expand(entry.operation.bytes), entry.invoked);
                let operation = Operation::new(entry.operation.kind, &bytes);
                let added = match entry.completion {
                    Some((result, returned)) => {
                        let result = output(operation, &Payloads::expand(result));
                        history.add_completed(input(operation), result, invoked, returned)
                    }
                    None => history.add_indeterminate(input(operation), invoked),
                };
                added.expect("an operation returns after its invocation");
            }
            check_with_budget(&model, &history, budget)
        }))
    }

    /// Checks `history`. The ids in the result are indexes into it.
    pub fn check(&self, history: &[HistoryEntry<'_>], budget: Budget) -> CheckResult {
        self.0(history, budget)
    }
}
