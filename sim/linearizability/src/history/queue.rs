//! The sequential specification of a FIFO queue.

use crate::history::recorded::{Invocation, Outcome, RecordedOperation};
use crate::history::spec::{Effect, SequentialSpec};
use crate::history::values::{ABSENT, ValueId};

/// A queue operation together with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum QueueOperation {
    /// An enqueue of this value.
    Enqueue(ValueId),
    /// A dequeue that returned this value.
    Dequeue(ValueId),
    /// A dequeue that found the queue empty.
    Empty,
    /// A dequeue with an unknown result. Removes the first value, if there is one.
    Take,
}

impl QueueOperation {
    /// Converts a recorded operation. Returns `None` if it neither observes nor changes the queue.
    #[must_use]
    pub fn of(operation: &RecordedOperation) -> Option<Self> {
        Some(match (operation.asked, operation.outcome) {
            (Invocation::Enqueue(value), Outcome::Ok(_) | Outcome::Unknown) => Self::Enqueue(value),
            (Invocation::Dequeue, Outcome::Ok(ABSENT)) => Self::Empty,
            (Invocation::Dequeue, Outcome::Ok(value)) => Self::Dequeue(value),
            (Invocation::Dequeue, Outcome::Unknown) => Self::Take,
            _ => return None,
        })
    }
}

/// The sequential specification of a FIFO queue that starts empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct Queue;

impl SequentialSpec for Queue {
    type Operation = QueueOperation;
    /// The queued values, oldest first.
    type State = Vec<ValueId>;

    fn initial(&self) -> Vec<ValueId> {
        Vec::new()
    }

    fn step(&self, state: &Vec<ValueId>, operation: &QueueOperation) -> Option<Vec<ValueId>> {
        let rest = || state.get(1..).unwrap_or_default().to_vec();
        match *operation {
            QueueOperation::Enqueue(value) => {
                let mut longer = Vec::with_capacity(state.len() + 1);
                longer.extend_from_slice(state);
                longer.push(value);
                Some(longer)
            }
            QueueOperation::Dequeue(value) => (state.first() == Some(&value)).then(rest),
            QueueOperation::Empty => state.is_empty().then(Vec::new),
            QueueOperation::Take => Some(rest()),
        }
    }

    fn effect(&self, operation: &QueueOperation) -> Effect {
        match operation {
            QueueOperation::Empty => Effect::Read,
            QueueOperation::Enqueue(_) | QueueOperation::Take => Effect::Total,
            QueueOperation::Dequeue(_) => Effect::Partial,
        }
    }

    fn heap(&self, state: &Vec<ValueId>) -> usize {
        state.capacity() * size_of::<ValueId>()
    }
}
