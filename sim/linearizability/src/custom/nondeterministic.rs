//! Models in which one operation and result can lead to several states.

use std::collections::BTreeSet;
use std::hash::Hash;

use super::Model;

/// A sequential model that judges a result, and returns every state that may follow. Wrap it in a [`PowerSet`] to
/// check a history.
///
/// ```
/// use synod_linearizability::{History, NondeterministicModel, PowerSet, check};
///
/// /// A queue that may keep a message after delivering it.
/// struct Redelivering;
///
/// impl NondeterministicModel for Redelivering {
///     type State = Vec<u8>;
///     type Input = (); // A dequeue.
///     type Output = u8;
///
///     fn initial_state(&self) -> Vec<u8> {
///         vec![1, 2]
///     }
///
///     fn step(&self, queue: &Vec<u8>, (): &(), output: Option<&u8>) -> Vec<Vec<u8>> {
///         match queue.split_first() {
///             Some((head, rest)) if output.is_none_or(|it| it == head) => vec![queue.clone(), rest.to_vec()],
///             _ => vec![],
///         }
///     }
/// }
///
/// for (deliveries, is_legal) in [([1, 1, 2], true), ([1, 2, 1], false)] {
///     let mut history = History::new();
///     for message in deliveries {
///         let dequeue = history.invoke(());
///         history.complete(dequeue, message)?;
///     }
///     assert_eq!(check(&PowerSet(Redelivering), &history).is_linearizable(), is_legal);
/// }
/// # Ok::<(), synod_linearizability::HistoryError>(())
/// ```
pub trait NondeterministicModel {
    /// One possible state.
    type State: Clone + Ord + Hash;
    /// A request.
    type Input: PartialEq;
    /// A reply.
    type Output: PartialEq;

    /// Returns the state before any operation.
    fn initial_state(&self) -> Self::State;

    /// Returns the possible states after the operation: none if `input` cannot produce `output` in `state`.
    ///
    /// `output` is `None` if the client never got a reply. Return the states after any legal result. The
    /// checker also considers the case that the request was never executed.
    fn step(
        &self,
        state: &Self::State,
        input: &Self::Input,
        output: Option<&Self::Output>,
    ) -> Vec<Self::State>;

    /// See [`Model::partition_key`].
    fn partition_key(&self, _input: &Self::Input) -> impl Ord {}

    /// See [`Model::state_heap_bytes`].
    fn state_heap_bytes(&self, _state: &Self::State) -> usize {
        0
    }
}

/// The [`Model`] whose state is the set of states that a [`NondeterministicModel`] may be in.
#[derive(Clone, Copy, Debug)]
pub struct PowerSet<M>(pub M);

impl<M: NondeterministicModel> Model for PowerSet<M> {
    type State = BTreeSet<M::State>;
    type Input = M::Input;
    type Output = M::Output;

    fn initial_state(&self) -> Self::State {
        BTreeSet::from([self.0.initial_state()])
    }

    fn step(
        &self,
        states: &Self::State,
        input: &M::Input,
        output: Option<&M::Output>,
    ) -> Option<Self::State> {
        let next = BTreeSet::from_iter(
            states
                .iter()
                .flat_map(|state| self.0.step(state, input, output)),
        );
        (!next.is_empty()).then_some(next)
    }

    fn partition_key(&self, input: &M::Input) -> impl Ord {
        self.0.partition_key(input)
    }

    fn state_heap_bytes(&self, states: &Self::State) -> usize {
        states
            .iter()
            .map(|state| size_of::<M::State>() + self.0.state_heap_bytes(state))
            .sum()
    }
}
