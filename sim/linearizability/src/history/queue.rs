//! The sequential specification of a FIFO queue.

use crate::history::recorded::{Asked, Outcome, Recorded};
use crate::history::spec::{Effect, Spec};
use crate::history::values::{ABSENT, Val};

/// A queue operation together with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum QueueOperation {
    /// An enqueue of this value.
    Enqueue(Val),
    /// A dequeue that returned this value.
    Dequeue(Val),
    /// A dequeue that found the queue empty.
    Empty,
    /// A dequeue with an unknown result. Removes the first value, if there is one.
    Take,
}

impl QueueOperation {
    /// Converts a recorded operation. Returns `None` if it neither observes nor changes the queue.
    #[must_use]
    pub fn of(operation: &Recorded) -> Option<Self> {
        Some(match (operation.asked, operation.outcome) {
            (Asked::Enqueue(value), Outcome::Ok(_) | Outcome::Unknown) => Self::Enqueue(value),
            (Asked::Dequeue, Outcome::Ok(ABSENT)) => Self::Empty,
            (Asked::Dequeue, Outcome::Ok(value)) => Self::Dequeue(value),
            (Asked::Dequeue, Outcome::Unknown) => Self::Take,
            _ => return None,
        })
    }
}

/// The sequential specification of a FIFO queue that starts empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct Queue;

impl Spec for Queue {
    type Operation = QueueOperation;
    /// The queued values, oldest first.
    type State = Vec<Val>;

    fn initial(&self) -> Vec<Val> {
        Vec::new()
    }

    fn step(&self, state: &Vec<Val>, operation: &QueueOperation) -> Option<Vec<Val>> {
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

    fn heap(&self, state: &Vec<Val>) -> usize {
        state.capacity() * size_of::<Val>()
    }
}
