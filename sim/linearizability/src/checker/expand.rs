//! The step of the breadth-first search that handles one return: it tries every order of pending
//! operations that ends with the returning one.
//!
//! A configuration is *unobserved* if no operation has seen the effect of its latest optional step.
//! A blind write is not tried from there, because the same result is reachable without that step.

use crate::checker::breadth_first::{
    BreadthFirstSearch, Configuration, Progress, comparison_steps,
};
use crate::checker::budget::Exhausted;
use crate::checker::machine::Machine;
use crate::checker::mask::{Mask, next_common};
use crate::history::spec::Effect;

/// A pending operation that may be linearized next.
#[derive(Clone, Copy)]
enum Candidate {
    /// A completed operation, at this window index.
    Known(usize),
    /// An indeterminate operation.
    Unknown,
}

impl<K: Machine, M: Mask> BreadthFirstSearch<'_, K, M> {
    /// Expands the configurations on the stack along every order that ends with the operation
    /// `last`.
    pub(super) fn expand(
        &mut self,
        last: u32,
        window_index: usize,
        until: u64,
    ) -> Result<Progress, Exhausted> {
        let last_is_blind = self.blind.has(window_index);
        while let Some((current, unobserved)) = self.stack.pop() {
            if self.work > self.budget.steps {
                return Err(Exhausted::Steps);
            }
            if self.work > until {
                self.stack.push((current, unobserved));
                return Ok(Progress::Interrupted);
            }
            // Overwriting an unobserved state gives a configuration that is reached without it.
            if !(unobserved && last_is_blind)
                && let Some((mut successor, _)) =
                    self.apply(&current, last, Candidate::Known(window_index))
            {
                successor.done.remove(window_index);
                successor.undone.remove(window_index);
                self.next.push(successor);
            }
            if !unobserved {
                self.try_completed(&current, window_index, Kind::Blind);
                self.try_indeterminate(&current, window_index, Kind::Blind);
            }
            self.try_completed(&current, window_index, Kind::Dependent);
            self.try_indeterminate(&current, window_index, Kind::Dependent);
            if self.bytes() > self.budget.bytes {
                return Err(Exhausted::Bytes);
            }
        }
        Ok(Progress::Ended)
    }

    fn try_completed(&mut self, current: &Configuration<M>, last: usize, kind: Kind) {
        let mut from = 0;
        loop {
            let open = if kind == Kind::Blind {
                &self.blind
            } else {
                &self.dependent
            };
            // Free window indices and operations that are certainly linearized have no `undone`
            // bit.
            let Some(window_index) = next_common(&current.undone, open, from) else {
                return;
            };
            from = window_index + 1;
            if window_index == last || self.has_earlier_twin(current, window_index) {
                continue;
            }
            let needs_observer = self.total.has(window_index);
            self.try_candidate(
                current,
                self.window[window_index],
                Candidate::Known(window_index),
                needs_observer,
                last,
            );
        }
    }

    /// Returns whether an interchangeable pending operation with the same bits returns earlier.
    fn has_earlier_twin(&self, current: &Configuration<M>, window_index: usize) -> bool {
        let mut from = 0;
        while let Some(twin) = next_common(&self.twins[window_index], &current.undone, from) {
            if current.done.has(twin) == current.done.has(window_index) {
                return true;
            }
            from = twin + 1;
        }
        false
    }

    fn try_indeterminate(&mut self, current: &Configuration<M>, last: usize, kind: Kind) {
        let count = self.unknown(kind).len();
        for at in 0..count {
            let operation = self.unknown(kind)[at];
            self.work += 1;
            if self.used.has(current.used, operation) {
                continue;
            }
            // Try the step first, because it is cheaper than `has_preferred_twin`.
            let next_state = self.machine.step(current.state, operation, self.now);
            if next_state.is_none()
                || kind == Kind::Dependent && next_state == Some(current.state)
                || self.has_preferred_twin(current, operation, kind)
            {
                continue;
            }
            self.try_candidate(current, operation, Candidate::Unknown, true, last);
        }
    }

    fn unknown(&self, kind: Kind) -> &[u32] {
        if kind == Kind::Blind {
            &self.unknown_blind
        } else {
            &self.unknown_dependent
        }
    }

    /// Returns whether an interchangeable operation should be used instead of this indeterminate
    /// one: either a completed operation, which must be linearized anyway, or an earlier one.
    fn has_preferred_twin(
        &mut self,
        current: &Configuration<M>,
        operation: u32,
        kind: Kind,
    ) -> bool {
        let older = self.previous_twin.get(&operation);
        if older.is_some_and(|older| !self.used.has(current.used, *older)) {
            return true;
        }
        self.work += comparison_steps(self.window.len());
        let open = if kind == Kind::Blind {
            &self.blind
        } else {
            &self.dependent
        };
        let mut from = 0;
        while let Some(window_index) = next_common(&current.undone, open, from) {
            if self.machine.alike(self.window[window_index], operation) {
                return true;
            }
            from = window_index + 1;
        }
        false
    }

    /// Linearizes a candidate and queues the result if it is new. `needs_observer` means that the
    /// step is useful only if another operation observes its effect.
    fn try_candidate(
        &mut self,
        current: &Configuration<M>,
        operation: u32,
        candidate: Candidate,
        needs_observer: bool,
        last: usize,
    ) {
        let Some((mut successor, observed)) = self.apply(current, operation, candidate) else {
            return;
        };
        if self.readers.has(last) && successor.done.has(last) {
            successor.done.remove(last);
            successor.undone.remove(last);
            self.next.push(successor);
            return;
        }
        let unobserved = needs_observer && !observed;
        if self.mark_visited(&successor, unobserved) {
            self.stack.push((successor, unobserved));
        }
    }

    /// Returns the configuration after linearizing `operation`, and whether a pending read observed
    /// the new state.
    fn apply(
        &mut self,
        current: &Configuration<M>,
        operation: u32,
        candidate: Candidate,
    ) -> Option<(Configuration<M>, bool)> {
        self.work += 1;
        let state = self.machine.step(current.state, operation, self.now)?;
        let mut successor = current.clone();
        successor.state = state;
        match candidate {
            Candidate::Known(window_index) => {
                successor.done.add(window_index);
                if !self.readers.has(window_index) {
                    successor.undone.remove(window_index);
                }
            }
            Candidate::Unknown => successor.used = self.used.with(current.used, operation),
        }
        if let Some(path) = &mut self.path {
            successor.path = path.push(successor.path, operation, self.now);
        }
        if self.machine.effect(operation) == Effect::Blind {
            let undone = successor.undone.clone();
            successor.done.add_common(&undone, &self.total);
        }
        let mut observed = false;
        let mut from = 0;
        while let Some(reader) = self.readers.next(&successor.done, from) {
            from = reader + 1;
            self.work += 1;
            if self
                .machine
                .step(state, self.window[reader], self.now)
                .is_some()
            {
                successor.done.add(reader);
                observed = true;
                if let Some(path) = &mut self.path {
                    successor.path = path.push(successor.path, self.window[reader], self.now);
                }
            }
        }
        Some((successor, observed))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Blind,
    Dependent,
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::checker::breadth_first::{Remember, SearchInput, SearchResult};
    use crate::checker::budget::Budget;
    use crate::checker::partition::{Partition, TimedOperation};
    use crate::checker::register::RegisterMachine;
    use crate::checker::tests::partition_of;
    use crate::history::recorded::{NEVER, RegisterOperation};
    use crate::history::values::{ABSENT, ValueId, Values};

    /// A register that counts how often operations are compared.
    struct Counting<'a> {
        register: RegisterMachine<'a>,
        compared: Cell<u64>,
    }

    impl Machine for Counting<'_> {
        fn initial(&self) -> u32 {
            self.register.initial()
        }
        fn step(&mut self, state: u32, operation: u32, now: u32) -> Option<u32> {
            self.register.step(state, operation, now)
        }
        fn effect(&self, operation: u32) -> Effect {
            self.register.effect(operation)
        }
        fn alike(&self, one: u32, other: u32) -> bool {
            self.compared.set(self.compared.get() + 1);
            self.register.alike(one, other)
        }
    }

    #[test]
    fn comparisons_with_indeterminate_operations_are_counted() {
        const WRITES: u32 = 300;
        let mut values = Values::default();
        let vals: Vec<ValueId> = (0..WRITES)
            .map(|value| values.text(value.to_string().as_bytes()))
            .collect();
        let writes = vals
            .iter()
            .map(|value| (NEVER, RegisterOperation::Write(*value)));
        let reads =
            (0..vals.len()).map(|at| (0, RegisterOperation::Read(vals[at * 7 % vals.len()])));
        let operations =
            (0u32..)
                .zip(writes.chain(reads))
                .map(|(id, (ret, what))| TimedOperation {
                    call: id.into(),
                    ret: ret.max(id.into()),
                    what,
                    id,
                });
        let line = partition_of(operations, ABSENT, &values);
        let mut machine = Counting {
            register: RegisterMachine::new(&line),
            compared: Cell::default(),
        };
        let Partition { steps, events, .. } = &line;
        let mut search = BreadthFirstSearch::<_, [u64; 1]>::new(
            &mut machine,
            SearchInput { steps, events },
            64,
            Remember::Verdict,
            Budget::default(),
        );
        let ending = search.advance(u64::MAX);
        assert!(
            matches!(ending, Some(SearchResult::Linearizable { .. })),
            "{ending:?}"
        );
        let (work, compared) = (search.work, search.machine.compared.get());
        assert!(compared <= 16 * work, "{compared} in {work} steps");
    }
}
