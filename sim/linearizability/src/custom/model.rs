//! The trait for user-defined sequential models.

use std::hash::Hash;

use crate::history::spec::Effect;

/// The behaviour of a data type when its operations run one at a time.
///
/// The checker calls these methods many times and in any order, so they must be pure functions.
///
/// # Example
///
/// A key-value store, modelled as one register per key:
///
/// ```
/// use synod_linearizability::{Effect, History, Model, check};
///
/// #[derive(PartialEq)]
/// enum Request {
///     Get(&'static str),
///     Put(&'static str, u32),
/// }
///
/// struct Store;
///
/// impl Model for Store {
///     type State = Option<u32>; // The value of one key.
///     type Input = Request;
///     type Output = Option<u32>;
///
///     fn initial_state(&self) -> Option<u32> {
///         None
///     }
///
///     fn step(
///         &self,
///         value: &Option<u32>,
///         request: &Request,
///         output: Option<&Option<u32>>,
///     ) -> Option<Option<u32>> {
///         match request {
///             Request::Get(_) => output.is_none_or(|read| read == value).then_some(*value),
///             Request::Put(_, new) => Some(Some(*new)),
///         }
///     }
///
///     fn partition_key(&self, request: &Request) -> impl Ord {
///         let (Request::Get(key) | Request::Put(key, _)) = request;
///         key
///     }
///
///     fn effect(&self, request: &Request, _output: Option<&Option<u32>>) -> Effect {
///         match request {
///             Request::Get(_) => Effect::Read,
///             Request::Put(..) => Effect::Blind,
///         }
///     }
/// }
///
/// let mut history = History::new();
/// history.add_indeterminate(Request::Put("x", 1), 0)?; // Timed out, but took effect.
/// history.add_completed(Request::Get("x"), Some(1), 10, 20)?;
/// history.add_completed(Request::Get("y"), None, 30, 40)?;
/// assert!(check(&Store, &history).is_linearizable());
/// # Ok::<(), synod_linearizability::HistoryError>(())
/// ```
pub trait Model {
    /// The state of the data type or, with [`partition_key`](Self::partition_key), of one key.
    type State: Clone + Eq + Hash;
    /// A request. Operations with equal inputs and outputs are treated as interchangeable.
    type Input: PartialEq;
    /// A reply.
    type Output: PartialEq;

    /// Returns the state before any operation.
    fn initial_state(&self) -> Self::State;

    /// Returns the state after the operation, or `None` if `input` cannot produce `output` in
    /// `state`.
    ///
    /// `output` is `None` if the operation is indeterminate: the client never got a reply. Return
    /// the state assuming that the request was executed. The checker also considers the case that
    /// it never was.
    ///
    /// Several outputs may be legal in one state, but each leads to a single next state. To model
    /// hidden nondeterminism, implement [`NondeterministicModel`](crate::NondeterministicModel).
    fn step(
        &self,
        state: &Self::State,
        input: &Self::Input,
        output: Option<&Self::Output>,
    ) -> Option<Self::State>;

    /// Returns the key that the operation accesses. By default all operations have the same key.
    ///
    /// Each key is checked separately, from its own initial state, which can be exponentially
    /// faster. This is correct only if operations on different keys never affect each other.
    fn partition_key(&self, _input: &Self::Input) -> impl Ord {}

    /// Returns a guarantee about the operation that lets the checker skip equivalent orders.
    ///
    /// The default guarantees nothing. A false guarantee can cause a wrong result or a panic.
    fn effect(&self, _input: &Self::Input, _output: Option<&Self::Output>) -> Effect {
        Effect::Partial
    }

    /// Returns the heap memory that `state` owns, in bytes, which counts against
    /// [`Budget::bytes`](crate::Budget::bytes). Implement it if states are large. The default is 0.
    fn state_heap_bytes(&self, _state: &Self::State) -> usize {
        0
    }
}
