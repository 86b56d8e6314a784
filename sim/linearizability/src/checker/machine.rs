//! The interface between a search and a specification. States and operations are integer ids, so
//! the searches never see values.
//!
//! [`SpecMachine`] implements it for any [`SequentialSpec`]. The built-in register has a faster implementation,
//! [`RegisterMachine`](super::register::RegisterMachine), which looks ahead in the history.

use std::hash::{Hash, Hasher};

use crate::checker::memory_accounting::ChunkedList;
use crate::history::spec::{Effect, SequentialSpec};
use crate::history::table::{DeterministicHasher, IndexTable};

/// A sequential specification whose states and operations are integer ids.
///
/// An operation's id is its index in [`Partition::steps`](super::partition::Partition::steps).
/// `now` is always an event position.
pub trait Machine {
    /// Returns the initial state.
    fn initial(&self) -> u32;

    /// Returns the state after `operation`, or `None` if its result is impossible in `state`. Every
    /// operation that returned before `now` has already been linearized.
    fn step(&mut self, state: u32, operation: u32, now: u32) -> Option<u32>;

    /// Returns the strongest guarantee that holds for the operation.
    fn effect(&self, operation: u32) -> Effect;

    /// Returns whether two operations have the same effect and result, and so are interchangeable.
    fn alike(&self, one: u32, other: u32) -> bool;

    /// Returns a canonical state that no operation returning at or after `now` can distinguish from
    /// `state`.
    fn settle(&mut self, state: u32, _now: u32) -> u32 {
        state
    }

    /// Returns whether an indeterminate operation can be ignored from `now` on, because every
    /// continuation that is legal with it is also legal without it.
    fn idle(&self, _operation: u32, _now: u32) -> bool {
        false
    }

    /// Makes [`Machine::step`] accept every legal step, including those that it rejects only to
    /// prune a search. Called once, after the search and before its order is replayed.
    fn stop_pruning(&mut self) {}

    /// Returns a state that every other state dominates, if there is one: any continuation that is
    /// legal from it is legal from every state.
    fn worst(&self) -> Option<u32> {
        None
    }

    /// Returns the memory used by interned states, in bytes.
    fn bytes(&self) -> usize {
        0
    }
}

/// A type-erased [`Machine`].
///
/// The searches are large, and are compiled once per machine type and mask width. Only the register
/// with a one-word mask, which nearly every simulation uses, gets its own copy. Everything else goes
/// through this wrapper.
pub(crate) struct DynMachine<'a>(pub &'a mut dyn Machine);

impl Machine for DynMachine<'_> {
    fn initial(&self) -> u32 {
        self.0.initial()
    }

    fn step(&mut self, state: u32, operation: u32, now: u32) -> Option<u32> {
        self.0.step(state, operation, now)
    }

    fn effect(&self, operation: u32) -> Effect {
        self.0.effect(operation)
    }

    fn alike(&self, one: u32, other: u32) -> bool {
        self.0.alike(one, other)
    }

    fn settle(&mut self, state: u32, now: u32) -> u32 {
        self.0.settle(state, now)
    }

    fn idle(&self, operation: u32, now: u32) -> bool {
        self.0.idle(operation, now)
    }

    fn stop_pruning(&mut self) {
        self.0.stop_pruning();
    }

    fn worst(&self) -> Option<u32> {
        self.0.worst()
    }

    fn bytes(&self) -> usize {
        self.0.bytes()
    }
}

/// An interner that assigns consecutive ids to states in order of first appearance.
pub struct Interner<T> {
    states: ChunkedList<T>,
    table: IndexTable,
    /// The heap memory that the states own, in bytes.
    heap: usize,
}

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Self {
            states: ChunkedList::default(),
            table: IndexTable::default(),
            heap: 0,
        }
    }
}

impl<T: Eq + Hash> Interner<T> {
    /// Returns the id of `state`. If the state is new, `heap` gives the heap bytes that it owns.
    pub fn intern(&mut self, state: T, heap: impl FnOnce(&T) -> usize) -> u32 {
        let mut hasher = DeterministicHasher::default();
        state.hash(&mut hasher);
        let hash = hasher.finish();
        if let Some(found) = self
            .table
            .find(hash, |at| self.states[at as usize] == state)
        {
            return found;
        }
        let number = u32::try_from(self.states.len())
            .expect("the search's budget ends long before 2^32 states");
        self.heap += heap(&state);
        self.states.push(state);
        self.table.insert(hash, number);
        number
    }

    /// Returns the state with this id.
    pub fn get(&self, number: u32) -> &T {
        &self.states[number as usize]
    }

    /// Returns the total memory use in bytes.
    pub fn bytes(&self) -> usize {
        self.states.bytes() + self.heap + self.table.bytes()
    }
}

/// A [`Machine`] for any [`SequentialSpec`], which interns states as the search reaches them.
pub struct SpecMachine<'a, S: SequentialSpec> {
    spec: &'a S,
    operations: Vec<&'a S::Operation>,
    states: Interner<S::State>,
}

impl<'a, S: SequentialSpec> SpecMachine<'a, S> {
    /// Creates a machine whose operation ids are indices into `operations`.
    pub fn new(spec: &'a S, operations: Vec<&'a S::Operation>) -> Self {
        let mut states = Interner::default();
        states.intern(spec.initial(), |state| spec.heap(state));
        Self {
            spec,
            operations,
            states,
        }
    }
}

impl<S: SequentialSpec> Machine for SpecMachine<'_, S> {
    fn initial(&self) -> u32 {
        0
    }

    fn step(&mut self, state: u32, operation: u32, _now: u32) -> Option<u32> {
        let before = self.states.get(state);
        let next = self
            .spec
            .step(before, self.operations[operation as usize])?;
        Some(if next == *before {
            state
        } else {
            self.states.intern(next, |state| self.spec.heap(state))
        })
    }

    fn effect(&self, operation: u32) -> Effect {
        self.spec.effect(self.operations[operation as usize])
    }

    fn bytes(&self) -> usize {
        self.states.bytes()
    }

    fn alike(&self, one: u32, other: u32) -> bool {
        self.operations[one as usize] == self.operations[other as usize]
    }
}
