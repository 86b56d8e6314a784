//! The breadth-first search: just-in-time linearization (Lowe, "Testing for linearizability",
//! 2017).
//!
//! The search scans the events and keeps every *configuration* that explains the history so far. A
//! configuration is a state, the pending operations that have been linearized, and the
//! indeterminate operations that have been used. An operation must be linearized by its return, and
//! only then does the search try the orders of pending operations that end with it. Memory
//! therefore depends on the *window* of pending operations, not on the length of the history.
//!
//! These rules keep the set of configurations small:
//!
//! - A read-only operation is linearized as soon as the state allows.
//! - When a blind write is linearized, any pending operation that is legal in every state may have
//!   happened just before it, unobserved. One configuration represents both possibilities; see the
//!   two bits in `Configuration`.
//! - Hence the search never tries an order that overwrites such an operation unobserved, and it
//!   uses an indeterminate operation only when another operation needs its effect.
//! - Among interchangeable pending operations, the one that returns first is linearized first.
//! - A configuration is dropped if another has the same state and allows every continuation of it.
//! - States that no later operation can distinguish are merged; see `Machine::settle`.

use std::collections::BTreeMap;

use crate::checker::budget::{Budget, Exhausted};
use crate::checker::indeterminate_sets::IndeterminateSets;
use crate::checker::machine::{DynMachine, Machine};
use crate::checker::mask::Mask;
use crate::checker::memory_accounting::{ChunkedList, vec_bytes};
use crate::checker::order_tree::OrderTree;
use crate::checker::partition::{NO_RETURN, Step};
use crate::history::spec::Effect;
use crate::history::table::{IndexTable, mix};

/// The result of a search.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SearchResult {
    /// The history is linearizable.
    Linearizable {
        /// The linearization, without the indeterminate operations that it does not use. Empty
        /// under [`Remember::Verdict`].
        order: Vec<u32>,
    },
    /// The history is not linearizable: no order explains the events up to this operation's return.
    Stuck {
        /// The operation that cannot be linearized.
        operation: u32,
        /// The position of its return, which ends the shortest non-linearizable prefix.
        place: u32,
        /// The longest partial linearization found. Empty under [`Remember::Verdict`].
        order: Vec<u32>,
    },
    /// The search exceeded its budget.
    Exhausted(Exhausted),
}

/// Whether a search records linearizations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Remember {
    /// Return only the verdict.
    Verdict,
    /// Also return an order. This takes memory in proportion to the number of steps.
    Order,
}

/// Whether the processing of a return finished, or paused at the end of a time slice.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Progress {
    Ended,
    Interrupted,
}

/// One way to explain the events so far.
///
/// Each pending completed operation has a bit in `done` (it may be treated as linearized) and a bit
/// in `undone` (it may be treated as not yet linearized). Both may be set. A read-only operation is
/// never delayed, so its `undone` bit stays set.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Configuration<M> {
    pub(super) state: u32,
    /// The linearized indeterminate operations, as a set id in [`IndeterminateSets`].
    pub(super) used: u32,
    pub(super) done: M,
    pub(super) undone: M,
    pub(super) path: u32,
}

impl<M: Mask> Configuration<M> {
    pub(super) fn hash(&self) -> u64 {
        let start = mix(u64::from(self.state), u64::from(self.used));
        self.done
            .words()
            .iter()
            .chain(self.undone.words())
            .fold(start, |hash, word| mix(hash, *word))
    }

    pub(super) fn same(&self, other: &Self) -> bool {
        self.state == other.state
            && self.used == other.used
            && self.done == other.done
            && self.undone == other.undone
    }
}

/// Runs the breadth-first search over `events`.
pub fn search<K: Machine>(
    machine: &mut K,
    steps: &[Step],
    events: &[u32],
    remember: Remember,
    budget: Budget,
) -> SearchResult {
    let line = SearchInput { steps, events };
    match max_pending(steps, events) {
        0..=64 => BreadthFirstSearch::<K, [u64; 1]>::new(machine, line, 64, remember, budget).run(),
        65..=256 => BreadthFirstSearch::<_, [u64; 4]>::new(
            &mut DynMachine(machine),
            line,
            256,
            remember,
            budget,
        )
        .run(),
        places => BreadthFirstSearch::<_, Vec<u64>>::new(
            &mut DynMachine(machine),
            line,
            places,
            remember,
            budget,
        )
        .run(),
    }
}

/// The input of a search: the `steps` and `events` of a partition.
#[derive(Clone, Copy)]
pub(super) struct SearchInput<'s> {
    pub(super) steps: &'s [Step],
    pub(super) events: &'s [u32],
}

/// Returns the maximum number of completed operations that are pending at once.
pub(super) fn max_pending(steps: &[Step], events: &[u32]) -> usize {
    let (mut open, mut most) = (0usize, 0);
    for event in events {
        if event % 2 == 1 {
            open -= 1;
        } else if steps[(event / 2) as usize].ret != NO_RETURN {
            open += 1;
            most = most.max(open);
        }
    }
    most
}

pub(super) struct BreadthFirstSearch<'s, K, M> {
    pub(super) machine: &'s mut K,
    pub(super) steps: &'s [Step],
    events: &'s [u32],
    /// The position of the next event, which is the number of events processed.
    pub(super) position: usize,
    /// While the processing of a return is paused, the index of the next configuration to expand.
    returning: Option<usize>,
    /// The pending operation at each window index, or [`NO_RETURN`] if the index is free.
    pub(super) window: Vec<u32>,
    pub(super) free: Vec<usize>,
    pub(super) readers: M,
    /// The pending operations that change the state and are legal in every state.
    pub(super) total: M,
    pub(super) blind: M,
    /// The pending operations that may change the state and are not blind writes.
    pub(super) dependent: M,
    /// For each window index, the interchangeable pending operations that return earlier.
    pub(super) twins: Vec<M>,
    pub(super) unknown_blind: Vec<u32>,
    pub(super) unknown_dependent: Vec<u32>,
    /// Maps an indeterminate operation to the previous interchangeable one, which is used first.
    pub(super) previous_twin: BTreeMap<u32, u32>,
    /// The number of indeterminate operations above which `forget` runs.
    unknown_limit: usize,
    pub(super) used: IndeterminateSets,
    pub(super) configurations: Vec<Configuration<M>>,
    pub(super) next: Vec<Configuration<M>>,
    pub(super) stack: Vec<(Configuration<M>, bool)>,
    pub(super) seen: IndexTable,
    pub(super) seen_list: ChunkedList<(Configuration<M>, bool)>,
    pub(super) path: Option<OrderTree>,
    pub(super) now: u32,
    pub(super) work: u64,
    pub(super) budget: Budget,
    pub(super) mask_bits: usize,
}

impl<'s, K: Machine, M: Mask> BreadthFirstSearch<'s, K, M> {
    pub(super) fn new(
        machine: &'s mut K,
        line: SearchInput<'s>,
        places: usize,
        remember: Remember,
        budget: Budget,
    ) -> Self {
        let empty = M::empty(places);
        let start = Configuration {
            state: machine.initial(),
            used: 0,
            done: empty.clone(),
            undone: empty.clone(),
            path: 0,
        };
        Self {
            machine,
            steps: line.steps,
            events: line.events,
            position: 0,
            returning: None,
            window: Vec::new(),
            free: Vec::new(),
            readers: empty.clone(),
            total: empty.clone(),
            blind: empty.clone(),
            dependent: empty,
            twins: Vec::new(),
            unknown_blind: Vec::new(),
            unknown_dependent: Vec::new(),
            previous_twin: BTreeMap::new(),
            unknown_limit: 64,
            used: IndeterminateSets::default(),
            configurations: vec![start],
            next: Vec::new(),
            stack: Vec::new(),
            seen: IndexTable::default(),
            seen_list: ChunkedList::default(),
            path: (remember == Remember::Order).then(OrderTree::default),
            now: 0,
            work: 0,
            budget,
            mask_bits: places,
        }
    }

    fn run(mut self) -> SearchResult {
        self.advance(u64::MAX)
            .expect("a search ends before 2^64 steps")
    }

    /// Runs until the total step count reaches `until`. Returns `None` if the search has not ended.
    pub(super) fn advance(&mut self, until: u64) -> Option<SearchResult> {
        if self.bytes() > self.budget.bytes {
            return Some(SearchResult::Exhausted(Exhausted::Bytes));
        }
        while let Some(event) = self.events.get(self.position) {
            let operation = event / 2;
            if self.returning.is_none() {
                self.now = u32::try_from(self.position).expect("event positions fit in 32 bits");
                if event % 2 == 0 {
                    self.on_call(operation);
                    self.position += 1;
                    continue;
                }
            }
            let window_index = self
                .window
                .iter()
                .position(|open| *open == operation)
                .expect("an operation is called before it returns");
            match self.on_return(operation, window_index, until) {
                Ok(Progress::Ended) => {}
                Ok(Progress::Interrupted) => return None,
                Err(reason) => return Some(SearchResult::Exhausted(reason)),
            }
            if self.next.is_empty() {
                self.configurations.extend(
                    self.seen_list
                        .iter()
                        .take(MAX_DOMINANCE_COMPARISONS)
                        .map(|(configuration, _)| configuration.clone()),
                );
                let order = self.longest_order(self.now);
                return Some(SearchResult::Stuck {
                    operation,
                    place: self.now,
                    order,
                });
            }
            std::mem::swap(&mut self.configurations, &mut self.next);
            self.release(window_index);
            self.position += 1;
            if self.work >= until {
                return None;
            }
        }
        let order = self.longest_order(NO_RETURN);
        Some(SearchResult::Linearizable { order })
    }

    fn on_call(&mut self, operation: u32) {
        let effect = self.machine.effect(operation);
        if self.steps[operation as usize].ret == NO_RETURN {
            let unknown = match effect {
                _ if self.machine.idle(operation, self.now) => return,
                Effect::Read => return,
                Effect::Blind => &mut self.unknown_blind,
                Effect::Total | Effect::Partial => &mut self.unknown_dependent,
            };
            self.work += comparison_steps(unknown.len());
            let alike = |other: &&u32| self.machine.alike(**other, operation);
            if let Some(older) = unknown.iter().rfind(alike) {
                self.previous_twin.insert(operation, *older);
            }
            unknown.push(operation);
            return;
        }
        let window_index = self.free.pop().unwrap_or_else(|| {
            self.window.push(NO_RETURN);
            self.twins.push(M::empty(self.mask_bits));
            self.window.len() - 1
        });
        self.window[window_index] = operation;
        if effect == Effect::Read {
            self.readers.add(window_index);
        } else {
            self.link_twins(operation, window_index);
            if effect == Effect::Blind {
                self.blind.add(window_index);
            } else {
                self.dependent.add(window_index);
            }
            if effect != Effect::Partial {
                self.total.add(window_index);
            }
        }
        for at in 0..self.configurations.len() {
            self.configurations[at].undone.add(window_index);
            if effect == Effect::Read
                && self
                    .machine
                    .step(self.configurations[at].state, operation, self.now)
                    .is_some()
            {
                let configuration = &mut self.configurations[at];
                configuration.done.add(window_index);
                if let Some(path) = &mut self.path {
                    configuration.path = path.push(configuration.path, operation, self.now);
                }
            }
        }
    }

    fn link_twins(&mut self, operation: u32, window_index: usize) {
        self.work += comparison_steps(self.window.len());
        let mut twins = M::empty(self.mask_bits);
        for other in 0..self.window.len() {
            let open = self.window[other];
            if open == NO_RETURN || other == window_index || !self.machine.alike(open, operation) {
                continue;
            }
            if self.steps[open as usize].ret < self.steps[operation as usize].ret {
                twins.add(other);
            } else {
                self.twins[other].add(window_index);
            }
        }
        self.twins[window_index] = twins;
    }

    /// Frees the memory of the search, which must not be advanced afterwards.
    pub(super) fn free_memory(&mut self) {
        self.configurations = Vec::new();
        self.next = Vec::new();
        self.stack = Vec::new();
        self.seen = IndexTable::default();
        self.seen_list = ChunkedList::default();
        self.used = IndeterminateSets::default();
        self.path = None;
        self.twins = Vec::new();
        self.mask_bits = 0;
    }

    /// Fills `next` with every configuration in which the returning `operation` is linearized.
    fn on_return(
        &mut self,
        operation: u32,
        window_index: usize,
        until: u64,
    ) -> Result<Progress, Exhausted> {
        let mut at = self.returning.unwrap_or_else(|| {
            self.next.clear();
            self.seen.clear();
            self.seen_list.clear();
            0
        });
        let reads = self.readers.has(window_index);
        loop {
            if self.expand(operation, window_index, until)? == Progress::Interrupted {
                self.returning = Some(at);
                return Ok(Progress::Interrupted);
            }
            let Some(configuration) = self.configurations.get(at) else {
                break;
            };
            at += 1;
            let mut start = configuration.clone();
            start.state = self.machine.settle(start.state, self.now);
            if start.done.has(window_index) {
                let mut kept = start.clone();
                kept.done.remove(window_index);
                kept.undone.remove(window_index);
                self.next.push(kept);
            }
            if start.undone.has(window_index)
                && !(reads && start.done.has(window_index))
                && self.mark_visited(&start, false)
            {
                self.stack.push((start, false));
            }
        }
        self.returning = None;
        self.drop_dominated();
        if self.bytes() > self.budget.bytes {
            return Err(Exhausted::Bytes);
        }
        if self.work > self.budget.steps {
            return Err(Exhausted::Steps);
        }
        Ok(Progress::Ended)
    }

    /// Returns the memory use in bytes, including spare capacity and a `twins` mask for every
    /// window index, allocated or not.
    pub(super) fn bytes(&self) -> usize {
        let held =
            self.configurations.len() + self.next.len() + self.stack.len() + self.seen_list.len();
        held * 2 * M::heap(self.mask_bits)
            + self.mask_bits * (size_of::<M>() + M::heap(self.mask_bits))
            + vec_bytes(&self.configurations)
            + vec_bytes(&self.next)
            + self.next.len() * SORT_BYTES_PER_CONFIGURATION
            + vec_bytes(&self.stack)
            + self.seen_list.bytes()
            + self.seen.bytes()
            + self.used.bytes()
            + self.path.as_ref().map_or(0, OrderTree::bytes)
            + self.machine.bytes()
    }

    fn release(&mut self, window_index: usize) {
        self.window[window_index] = NO_RETURN;
        self.free.push(window_index);
        for set in [
            &mut self.readers,
            &mut self.total,
            &mut self.blind,
            &mut self.dependent,
        ] {
            set.remove(window_index);
        }
        for twins in &mut self.twins {
            twins.remove(window_index);
        }
        if self.used.needs_collection()
            || self.unknown_blind.len() + self.unknown_dependent.len() > self.unknown_limit
        {
            self.drop_obsolete();
            self.unknown_limit = 64 + 2 * (self.unknown_blind.len() + self.unknown_dependent.len());
        }
    }

    /// Drops the indeterminate operations that every configuration has used or that no longer
    /// matter.
    pub(super) fn drop_obsolete(&mut self) {
        let (machine, now) = (&*self.machine, self.now);
        let used_by_all = self.used.intersection(
            self.configurations
                .iter()
                .map(|configuration| configuration.used),
        );
        let is_obsolete = |operation: u32| {
            machine.idle(operation, now) || used_by_all.binary_search(&operation).is_ok()
        };
        let sets = &mut self.used;
        let mut kept = sets.empty_successor();
        for configuration in &mut self.configurations {
            configuration.used = kept.without(sets.get(configuration.used), is_obsolete);
        }
        *sets = kept;
        let lists = [&mut self.unknown_blind, &mut self.unknown_dependent];
        remove_obsolete(lists, &mut self.previous_twin, &is_obsolete);
    }

    /// Drops each configuration whose continuations are all allowed by another configuration.
    fn drop_dominated(&mut self) {
        if self.next.len() < 2 {
            return;
        }
        // Sort the least constrained first, so that no later entry dominates an entry that was
        // kept.
        let used = &self.used;
        self.next.sort_by_cached_key(|c| {
            let constraints = u32::MAX - c.done.count() - c.undone.count();
            let used_count = u32::try_from(used.get(c.used).len()).unwrap_or(u32::MAX);
            (
                u64::from(c.state) << 32 | u64::from(constraints),
                used_count,
            )
        });
        let worst = self.machine.worst();
        // Survivors are moved to the front.
        let (mut group, mut kept) = (0, 0);
        'each: for at in 0..self.next.len() {
            let candidate = &self.next[at];
            if group < kept && self.next[group].state != candidate.state {
                group = kept;
            }
            let from = if worst == Some(candidate.state) {
                0
            } else {
                group
            };
            // In a large group, compare only with the least constrained members.
            for other in self.next[from..kept].iter().take(MAX_DOMINANCE_COMPARISONS) {
                if other.done.covers(&candidate.done)
                    && other.undone.covers(&candidate.undone)
                    && used.is_subset(other.used, candidate.used)
                {
                    continue 'each;
                }
            }
            self.next.swap(kept, at);
            kept += 1;
        }
        self.next.truncate(kept);
    }

    /// Returns the longest order that leads to a current configuration. It includes every operation
    /// that returned before position `end`.
    fn longest_order(&self, end: u32) -> Vec<u32> {
        let Some(path) = &self.path else {
            return Vec::new();
        };
        let paths = self
            .configurations
            .iter()
            .map(|configuration| path.order(configuration.path, self.steps, end, &*self.machine));
        paths.max_by_key(Vec::len).unwrap_or_default()
    }

    /// Marks a configuration as visited for the current return, and returns whether it was new.
    pub(super) fn mark_visited(
        &mut self,
        configuration: &Configuration<M>,
        unobserved: bool,
    ) -> bool {
        let hash = mix(configuration.hash(), u64::from(unobserved));
        let list = &self.seen_list;
        if self
            .seen
            .find(hash, |at| {
                list[at as usize].1 == unobserved && list[at as usize].0.same(configuration)
            })
            .is_some()
        {
            return false;
        }
        self.seen.insert(
            hash,
            u32::try_from(self.seen_list.len())
                .expect("the budget of configurations is far below 2^32"),
        );
        self.seen_list.push((configuration.clone(), unobserved));
        true
    }
}

/// Removes obsolete indeterminate operations. This is not a method of the generic [`BreadthFirstSearch`], so that
/// it is compiled only once.
fn remove_obsolete(
    lists: [&mut Vec<u32>; 2],
    older: &mut BTreeMap<u32, u32>,
    is_obsolete: &dyn Fn(u32) -> bool,
) {
    for list in lists {
        list.retain(|operation| !is_obsolete(*operation));
    }
    older.retain(|operation, older| !is_obsolete(*operation) && !is_obsolete(*older));
}

/// Returns the cost in steps of comparing one operation with `others` operations.
pub(super) const fn comparison_steps(others: usize) -> u64 {
    others as u64 / 16
}

/// The bytes that are charged per configuration for its sort key and index.
const SORT_BYTES_PER_CONFIGURATION: usize = 24;

/// The maximum number of configurations that a new one is compared with for dominance.
const MAX_DOMINANCE_COMPARISONS: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::partition::TimedOperation;
    use crate::checker::register::RegisterMachine;
    use crate::checker::tests::partition_of;
    use crate::history::recorded::RegisterOperation;
    use crate::history::values::{ABSENT, Values};

    #[test]
    fn wide_window_counts_against_the_memory_budget() {
        let writes = (0..4_000).map(|id| TimedOperation {
            call: 0,
            ret: 1,
            what: RegisterOperation::Write(ABSENT),
            id,
        });
        let values = Values::default();
        let line = partition_of(writes, ABSENT, &values);
        let ending = |bytes| {
            let budget = Budget {
                bytes,
                ..Budget::default()
            };
            let mut machine = RegisterMachine::new(&line);
            let remember = Remember::Verdict;
            search(&mut machine, &line.steps, &line.events, remember, budget)
        };
        // The `twins` masks take one bit per pair of operations.
        assert_eq!(ending(1_900_000), SearchResult::Exhausted(Exhausted::Bytes));
        assert!(matches!(
            ending(3_000_000),
            SearchResult::Linearizable { .. }
        ));
    }
}
