//! A history of operations with user-defined inputs and outputs.

use std::fmt;

use thiserror::Error;

/// The largest timestamp. The rest of the `u64` range is left for [`History::invoke`] and
/// [`History::complete`], so that their clock cannot overflow.
const MAX_TIME: u64 = i64::MAX.unsigned_abs();

/// Identifies an operation within the [`History`] that returned the id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct OperationId(pub(super) u32);

impl OperationId {
    /// Returns the number of operations that were added to the history before this one.
    #[must_use]
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Display for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// The reason why a [`History`] rejected an event. The history is unchanged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum HistoryError {
    /// An operation's return time is earlier than its call time.
    #[error("the operation returns at time {return_time}, before its call at time {call_time}")]
    ReturnBeforeCall {
        /// The call time.
        call_time: u64,
        /// The return time.
        return_time: u64,
    },
    /// A timestamp exceeds `i64::MAX`.
    #[error("the time {0} exceeds the maximum of {MAX_TIME}")]
    TimeOutOfRange(u64),
    /// The operation has already completed or failed.
    #[error("operation {0} has already completed or failed")]
    AlreadyFinished(OperationId),
    /// The history has no operation with this id.
    #[error("operation {0} is not in this history")]
    NoSuchOperation(OperationId),
}

/// The operations that concurrent clients performed, with inputs `I` and outputs `O`.
///
/// There are two ways to record an operation:
///
/// - **In event order.** Call [`invoke`](Self::invoke) before sending the request, and
///   [`complete`](Self::complete) or [`fail`](Self::fail) after receiving the reply. Each event is
///   later than everything already in the history. Threads can share the history in a `Mutex`.
/// - **With timestamps.** Call [`add_completed`](Self::add_completed) or
///   [`add_indeterminate`](Self::add_indeterminate), in any order. All timestamps must come from
///   one monotonic clock, in any unit. Intervals are closed: an operation that returns at time t is
///   concurrent with one that is called at t, even if the same client issued both.
///
/// An operation that neither completes nor fails is *indeterminate*. It may take effect at any time
/// after its call, or never.
///
/// A history holds fewer than 2^31 operations. Adding more panics.
#[derive(Clone, Debug)]
pub struct History<I, O> {
    pub(super) operations: Vec<Operation<I, O>>,
    /// The latest timestamp in the history.
    latest_time: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Operation<I, O> {
    pub(super) input: I,
    pub(super) call_time: u64,
    pub(super) status: Status<O>,
}

#[derive(Clone, Debug)]
pub(super) enum Status<O> {
    Indeterminate,
    Completed { output: O, return_time: u64 },
    Failed,
}

impl<I, O> Operation<I, O> {
    pub(super) fn output(&self) -> Option<&O> {
        match &self.status {
            Status::Completed { output, .. } => Some(output),
            Status::Indeterminate | Status::Failed => None,
        }
    }
}

impl<I, O> Default for History<I, O> {
    fn default() -> Self {
        Self::new()
    }
}

impl<I, O> History<I, O> {
    /// Creates an empty history.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            operations: Vec::new(),
            latest_time: 0,
        }
    }

    /// Records a call. The operation is indeterminate until it completes or fails.
    pub fn invoke(&mut self, input: I) -> OperationId {
        self.push(input, self.latest_time + 1, Status::Indeterminate)
    }

    /// Records that an operation returned `output`.
    ///
    /// # Errors
    /// The operation has already completed or failed, or is not in this history.
    pub fn complete(&mut self, id: OperationId, output: O) -> Result<(), HistoryError> {
        let return_time = self.latest_time + 1;
        *self.pending_status(id)? = Status::Completed {
            output,
            return_time,
        };
        self.latest_time = return_time;
        Ok(())
    }

    /// Records that an operation certainly had no effect, so that the check ignores it.
    ///
    /// Do not use this for a timeout. Use [`complete`](Self::complete) for a failure that reveals
    /// the state, such as a compare-and-set mismatch.
    ///
    /// # Errors
    /// The operation has already completed or failed, or is not in this history.
    pub fn fail(&mut self, id: OperationId) -> Result<(), HistoryError> {
        *self.pending_status(id)? = Status::Failed;
        Ok(())
    }

    /// Records an operation that was called at `call_time` and returned at `return_time`.
    ///
    /// # Errors
    /// `return_time` is less than `call_time` or greater than `i64::MAX`.
    pub fn add_completed(
        &mut self,
        input: I,
        output: O,
        call_time: u64,
        return_time: u64,
    ) -> Result<OperationId, HistoryError> {
        if return_time < call_time {
            return Err(HistoryError::ReturnBeforeCall {
                call_time,
                return_time,
            });
        }
        if return_time > MAX_TIME {
            return Err(HistoryError::TimeOutOfRange(return_time));
        }
        self.latest_time = self.latest_time.max(return_time);
        let status = Status::Completed {
            output,
            return_time,
        };
        Ok(self.push(input, call_time, status))
    }

    /// Records an operation that was called at `call_time` and never returned.
    ///
    /// # Errors
    /// `call_time` is greater than `i64::MAX`.
    pub fn add_indeterminate(
        &mut self,
        input: I,
        call_time: u64,
    ) -> Result<OperationId, HistoryError> {
        if call_time > MAX_TIME {
            return Err(HistoryError::TimeOutOfRange(call_time));
        }
        Ok(self.push(input, call_time, Status::Indeterminate))
    }

    /// Returns the input of an operation.
    ///
    /// # Panics
    /// Panics if the history has no such operation.
    #[must_use]
    pub fn input(&self, id: OperationId) -> &I {
        &self.operations[id.index()].input
    }

    /// Returns the output of an operation, or `None` if it failed or is indeterminate.
    ///
    /// # Panics
    /// Panics if the history has no such operation.
    #[must_use]
    pub fn output(&self, id: OperationId) -> Option<&O> {
        self.operations[id.index()].output()
    }

    /// Returns the number of operations, including failed and indeterminate ones.
    #[must_use]
    pub fn len(&self) -> usize {
        self.operations.len()
    }

    /// Returns whether the history has no operations.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    fn push(&mut self, input: I, call_time: u64, status: Status<O>) -> OperationId {
        let count = i32::try_from(self.operations.len() + 1)
            .expect("a history holds fewer than 2^31 operations");
        self.latest_time = self.latest_time.max(call_time);
        self.operations.push(Operation {
            input,
            call_time,
            status,
        });
        OperationId(count.unsigned_abs() - 1)
    }

    fn pending_status(&mut self, id: OperationId) -> Result<&mut Status<O>, HistoryError> {
        let operation = self.operations.get_mut(id.index());
        match &mut operation.ok_or(HistoryError::NoSuchOperation(id))?.status {
            status @ Status::Indeterminate => Ok(status),
            Status::Completed { .. } | Status::Failed => Err(HistoryError::AlreadyFinished(id)),
        }
    }
}
