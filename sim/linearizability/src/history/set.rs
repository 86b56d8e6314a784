//! The sequential specification of a set.

use crate::history::recorded::{Invocation, Outcome, RecordedOperation};
use crate::history::spec::{Effect, SequentialSpec};
use crate::history::values::{ABSENT, ValueId, ValueKind, Values};

/// A set operation together with its result.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SetOperation {
    /// A read of the whole set that returned these values, in ascending order.
    Read(Box<[ValueId]>),
    /// An observation of whether the set contains this value.
    Has(ValueId, bool),
    /// An add that does not report whether the value was present.
    Add(ValueId),
    /// A remove that does not report whether the value was present.
    Remove(ValueId),
    /// An add of a value that was absent.
    Insert(ValueId),
    /// A remove of a value that was present.
    Take(ValueId),
}

impl SetOperation {
    /// Converts a recorded operation. Returns `None` if it neither observes nor changes the set.
    #[must_use]
    pub fn of(operation: &RecordedOperation, values: &Values) -> Option<Self> {
        let answer = match operation.outcome {
            Outcome::Ok(value) => match values.get(value) {
                Some((ValueKind::Other, b"true")) => Some(true),
                Some((ValueKind::Other, b"false")) => Some(false),
                _ => None,
            },
            Outcome::Unknown => None,
            _ => return None,
        };
        Some(match (operation.asked, operation.outcome, answer) {
            (Invocation::Read, Outcome::Ok(ABSENT), _) => Self::Read(Box::default()),
            (Invocation::Read, Outcome::Ok(list), _) => {
                let mut members = values.members(list)?.to_vec();
                members.sort_unstable();
                members.dedup();
                Self::Read(members.into())
            }
            (Invocation::Contains(value), _, Some(answer)) => Self::Has(value, answer),
            (Invocation::Add(value), _, None) => Self::Add(value),
            (Invocation::Add(value), _, Some(true)) => Self::Insert(value),
            (Invocation::Add(value), _, Some(false)) => Self::Has(value, true),
            (Invocation::Remove(value), _, None) => Self::Remove(value),
            (Invocation::Remove(value), _, Some(true)) => Self::Take(value),
            (Invocation::Remove(value), _, Some(false)) => Self::Has(value, false),
            _ => return None,
        })
    }

    /// Returns the value that the operation concerns, or `None` for a read of the whole set.
    #[must_use]
    pub fn value(&self) -> Option<ValueId> {
        match *self {
            Self::Read(_) => None,
            Self::Has(value, _)
            | Self::Add(value)
            | Self::Remove(value)
            | Self::Insert(value)
            | Self::Take(value) => Some(value),
        }
    }
}

/// The sequential specification of a set that starts empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct Set;

impl SequentialSpec for Set {
    type Operation = SetOperation;
    /// The members, in ascending order.
    type State = Vec<ValueId>;

    fn initial(&self) -> Vec<ValueId> {
        Vec::new()
    }

    fn step(&self, state: &Vec<ValueId>, operation: &SetOperation) -> Option<Vec<ValueId>> {
        let Some(value) = operation.value() else {
            return (SetOperation::Read(state.as_slice().into()) == *operation)
                .then(|| state.clone());
        };
        let place = state.binary_search(&value);
        let mut after = state.clone();
        match (operation, place) {
            (SetOperation::Add(_) | SetOperation::Insert(_), Err(at)) => after.insert(at, value),
            (SetOperation::Remove(_) | SetOperation::Take(_), Ok(at)) => _ = after.remove(at),
            (SetOperation::Insert(_), Ok(_)) | (SetOperation::Take(_), Err(_)) => return None,
            (SetOperation::Has(_, expected), place) if *expected != place.is_ok() => return None,
            _ => {}
        }
        Some(after)
    }

    fn effect(&self, operation: &SetOperation) -> Effect {
        match operation {
            SetOperation::Read(_) | SetOperation::Has(..) => Effect::Read,
            SetOperation::Add(_) | SetOperation::Remove(_) => Effect::Total,
            SetOperation::Insert(_) | SetOperation::Take(_) => Effect::Partial,
        }
    }

    fn heap(&self, state: &Vec<ValueId>) -> usize {
        state.capacity() * size_of::<ValueId>()
    }
}
