//! Sequential specifications, which define correct behaviour independently of any search.
//!
//! A [`SequentialSpec`] describes one operation that runs in isolation. To check a data type of your own,
//! implement the simpler [`crate::Model`] instead.

use std::hash::Hash;

/// A guarantee about an operation that lets a search skip equivalent orders.
///
/// [`Effect::Partial`] guarantees nothing and is always safe. A false guarantee can cause a wrong
/// verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effect {
    /// The operation never changes the state. Example: a read.
    Read,
    /// The operation is legal in every state, and the resulting state does not depend on the
    /// previous one. Example: a write to a register.
    Blind,
    /// The operation is legal in every state. Example: an append.
    Total,
    /// The operation may change the state and may be illegal in some states. Example: a successful
    /// compare-and-set.
    Partial,
}

/// A sequential specification.
pub trait SequentialSpec {
    /// An invocation together with its result, if that is known.
    type Operation: PartialEq;
    /// A state of the object.
    type State: Clone + Eq + Hash;

    /// Returns the initial state.
    fn initial(&self) -> Self::State;

    /// Returns the state after `operation`, or `None` if its result is impossible in `state`. For
    /// an operation with an unknown outcome, returns the state assuming that it took effect.
    fn step(&self, state: &Self::State, operation: &Self::Operation) -> Option<Self::State>;

    /// Returns the strongest guarantee that holds for the operation.
    fn effect(&self, _operation: &Self::Operation) -> Effect {
        Effect::Partial
    }

    /// Returns the heap memory that the state owns, in bytes.
    fn heap(&self, _state: &Self::State) -> usize {
        0
    }
}
