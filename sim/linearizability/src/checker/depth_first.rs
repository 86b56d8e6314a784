//! The memoised depth-first search (Wing and Gong, 1993; Lowe, 2017).
//!
//! It uses the configurations and pruning rules of the [breadth-first search](super::breadth_first), but
//! follows one order until it succeeds or gets stuck. It is fast on a linearizable history with
//! many pending operations, where most orders succeed. On a non-linearizable history it must try
//! every order, and it needs more memory, because it keeps every configuration that it has visited.
//!
//! It first tries the candidates that make the next returning operation legal. Within each group it
//! tries completed operations by earliest return, then indeterminate operations.

use crate::checker::breadth_first::{
    Configuration, Remember, SearchInput, SearchResult, comparison_steps, max_pending,
};
use crate::checker::budget::{Budget, Exhausted};
use crate::checker::indeterminate_sets::IndeterminateSets;
use crate::checker::machine::{DynMachine, Machine};
use crate::checker::mask::{Mask, next_common};
use crate::checker::memory_accounting::{ChunkedList, vec_bytes};
use crate::checker::order_tree::OrderTree;
use crate::checker::partition::{NO_RETURN, Step};
use crate::history::spec::Effect;
use crate::history::table::{IndexTable, mix};

/// A configuration that must linearize the operation whose return is at position `place`.
#[derive(Clone)]
struct SearchNode<M> {
    configuration: Configuration<M>,
    /// Whether no operation has observed the effect of the latest optional step.
    unobserved: bool,
    position: u32,
}

/// An untried branch of the search.
#[derive(Clone, Copy)]
struct Branch {
    /// The length of `above` when the branch was created. The branch starts from its last entry.
    depth: usize,
    /// The operation to linearize, or `None` to resume the last configuration in `aside`.
    operation: Option<u32>,
}

pub(super) struct DepthFirstSearch<'s, M> {
    steps: &'s [Step],
    events: &'s [u32],
    /// The window index of each completed operation.
    window_indices: Vec<u32>,
    /// The pending operation at each window index, or [`NO_RETURN`] if the index is free.
    window: Vec<u32>,
    /// The position of the first event that `window` does not reflect yet.
    position: usize,
    readers: M,
    total: M,
    blind: M,
    dependent: M,
    /// Groups of interchangeable indeterminate operations, each in call order.
    classes: Vec<Vec<u32>>,
    used: IndeterminateSets,
    ancestors: Vec<SearchNode<M>>,
    branches: Vec<Branch>,
    deferred: Vec<SearchNode<M>>,
    seen: IndexTable,
    seen_list: ChunkedList<SearchNode<M>>,
    path: OrderTree,
    /// The furthest event position that any configuration has reached.
    furthest: u32,
    /// The path node that reached `furthest`, and its order once the search has backtracked from
    /// it.
    longest: (u32, Option<Vec<u32>>),
    /// Whether to return the longest partial order of a non-linearizable history.
    remember: Remember,
    /// The number of steps so far.
    pub(super) work: u64,
    pub(super) budget: Budget,
    mask_bits: usize,
}

/// Runs the depth-first search over `events`.
pub fn depth_first<K: Machine>(
    machine: &mut K,
    steps: &[Step],
    events: &[u32],
    budget: Budget,
) -> SearchResult {
    fn run<K: Machine, M: Mask>(
        machine: &mut K,
        line: SearchInput<'_>,
        places: usize,
        budget: Budget,
    ) -> SearchResult {
        DepthFirstSearch::<M>::new(machine, line, places, Remember::Order, budget)
            .advance(machine, u64::MAX)
            .expect("a search ends before 2^64 steps")
    }
    let line = SearchInput { steps, events };
    match max_pending(steps, events) {
        0..=64 => run::<K, [u64; 1]>(machine, line, 64, budget),
        65..=256 => run::<_, [u64; 4]>(&mut DynMachine(machine), line, 256, budget),
        places => run::<_, Vec<u64>>(&mut DynMachine(machine), line, places, budget),
    }
}

impl<'s, M: Mask> DepthFirstSearch<'s, M> {
    /// Creates a search that starts at the first event.
    pub(super) fn new<K: Machine>(
        machine: &mut K,
        line: SearchInput<'s>,
        places: usize,
        remember: Remember,
        budget: Budget,
    ) -> Self {
        let empty = M::empty(places);
        let start = SearchNode {
            configuration: Configuration {
                state: machine.initial(),
                used: 0,
                done: empty.clone(),
                undone: empty.clone(),
                path: 0,
            },
            unobserved: false,
            position: 0,
        };
        let (spots, window) = assign_window_indices(line.steps, line.events);
        Self {
            steps: line.steps,
            events: line.events,
            window_indices: spots,
            window: vec![NO_RETURN; window],
            position: 0,
            readers: empty.clone(),
            total: empty.clone(),
            blind: empty.clone(),
            dependent: empty,
            classes: interchangeable_classes(machine, line.steps),
            used: IndeterminateSets::default(),
            ancestors: Vec::new(),
            branches: vec![Branch {
                depth: 0,
                operation: None,
            }],
            deferred: vec![start],
            seen: IndexTable::default(),
            seen_list: ChunkedList::default(),
            path: OrderTree::default(),
            furthest: 0,
            longest: (0, None),
            remember,
            work: 0,
            budget,
            mask_bits: places,
        }
    }

    /// Runs until the total step count exceeds `until`. Returns `None` if the search has not ended.
    pub(super) fn advance<K: Machine>(
        &mut self,
        machine: &mut K,
        until: u64,
    ) -> Option<SearchResult> {
        while let Some(Branch { depth, operation }) = self.branches.pop() {
            self.ancestors.truncate(depth);
            let reached_end = match operation {
                None => {
                    let node = self
                        .deferred
                        .pop()
                        .expect("each deferred branch has a configuration");
                    self.run_until_blocked(machine, node)
                }
                Some(operation) => self.try_operation(machine, operation),
            };
            if reached_end {
                let path = self.path.last();
                let order = self.path.order(path, self.steps, NO_RETURN, machine);
                return Some(SearchResult::Linearizable { order });
            }
            if self.bytes() + machine.bytes() > self.budget.bytes {
                return Some(SearchResult::Exhausted(Exhausted::Bytes));
            }
            if self.work > self.budget.steps {
                return Some(SearchResult::Exhausted(Exhausted::Steps));
            }
            if self.work > until {
                return None;
            }
        }
        self.backtrack(machine, 0);
        Some(SearchResult::Stuck {
            operation: self.events[self.furthest as usize] / 2,
            place: self.furthest,
            order: self.longest.1.take().unwrap_or_default(),
        })
    }

    /// Frees the memory of the search, which must not be advanced afterwards.
    pub(super) fn free_memory(&mut self) {
        self.ancestors = Vec::new();
        self.deferred = Vec::new();
        self.branches = Vec::new();
        self.seen = IndexTable::default();
        self.seen_list = ChunkedList::default();
        self.used = IndeterminateSets::default();
        self.path = OrderTree::default();
    }

    /// Returns the memory use in bytes, including spare capacity.
    pub(super) fn bytes(&self) -> usize {
        let held = self.ancestors.len() + self.deferred.len() + self.seen_list.len();
        held * 2 * M::heap(self.mask_bits)
            + vec_bytes(&self.ancestors)
            + vec_bytes(&self.deferred)
            + self.seen_list.bytes()
            + vec_bytes(&self.branches)
            + self.seen.bytes()
            + self.used.bytes()
            + self.path.bytes()
    }

    /// Backtracks to the node `path`. Saves the longest order first if its nodes would be removed.
    fn backtrack<K: Machine>(&mut self, machine: &K, path: u32) {
        let (longest, order) = &mut self.longest;
        if self.remember == Remember::Order && order.is_none() && path < *longest {
            *order = Some(
                self.path
                    .order(*longest, self.steps, self.furthest, machine),
            );
        }
        self.path.truncate(path);
    }

    /// Linearizes `operation` in the last configuration of `above`. Returns whether the search
    /// reached the end of the history.
    fn try_operation<K: Machine>(&mut self, machine: &mut K, operation: u32) -> bool {
        let current = self
            .ancestors
            .last()
            .expect("a branch has a parent")
            .clone();
        self.backtrack(machine, current.configuration.path);
        self.seek(machine, current.position as usize);
        let last = self.events[current.position as usize] / 2;
        let window_index = self.window_indices[last as usize] as usize;
        let Some((mut node, observed)) = self.apply(machine, &current, operation) else {
            return false;
        };
        if operation == last || self.readers.has(window_index) && node.done.has(window_index) {
            node.done.remove(window_index);
            node.undone.remove(window_index);
            let node = SearchNode {
                configuration: node,
                unobserved: false,
                position: current.position + 1,
            };
            return self.run_until_blocked(machine, node);
        }
        // An operation that is indeterminate or legal in every state is only worth linearizing here
        // if its effect is observed before it is overwritten.
        let needs_observer = self.steps[operation as usize].ret == NO_RETURN
            || machine.effect(operation) != Effect::Partial;
        self.push_branches(
            machine,
            SearchNode {
                configuration: node,
                unobserved: needs_observer && !observed,
                position: current.position,
            },
        );
        false
    }

    /// Returns the configuration after linearizing `operation`, and whether a pending read observed
    /// the new state.
    fn apply<K: Machine>(
        &mut self,
        machine: &mut K,
        current: &SearchNode<M>,
        operation: u32,
    ) -> Option<(Configuration<M>, bool)> {
        self.work += 1;
        let state = machine.step(current.configuration.state, operation, current.position)?;
        let mut node = current.configuration.clone();
        node.state = state;
        if self.steps[operation as usize].ret == NO_RETURN {
            node.used = self.used.with(node.used, operation);
        } else {
            let window_index = self.window_indices[operation as usize] as usize;
            node.done.add(window_index);
            if !self.readers.has(window_index) {
                node.undone.remove(window_index);
            }
        }
        node.path = self.path.push(node.path, operation, current.position);
        if machine.effect(operation) == Effect::Blind {
            let undone = node.undone.clone();
            node.done.add_common(&undone, &self.total);
        }
        let mut observed = false;
        let mut from = 0;
        while let Some(reader) = self.readers.next(&node.done, from) {
            from = reader + 1;
            self.work += 1;
            let operation = self.window[reader];
            if machine.step(state, operation, current.position).is_some() {
                node.done.add(reader);
                observed = true;
                node.path = self.path.push(node.path, operation, current.position);
            }
        }
        Some((node, observed))
    }

    /// Advances over calls and over the returns of linearized operations. Returns whether the
    /// search reached the end of the history.
    fn run_until_blocked<K: Machine>(&mut self, machine: &mut K, mut node: SearchNode<M>) -> bool {
        self.backtrack(machine, node.configuration.path);
        self.seek(machine, node.position as usize);
        while let Some(event) = self.events.get(self.position) {
            self.work += 1;
            let operation = event / 2;
            let known = self.steps[operation as usize].ret != NO_RETURN;
            let window_index = self.window_indices[operation as usize] as usize;
            if event % 2 == 0 {
                let now = event_position(self.position);
                self.forward(machine);
                let configuration = &mut node.configuration;
                if known {
                    configuration.undone.add(window_index);
                }
                if known
                    && self.readers.has(window_index)
                    && machine.step(configuration.state, operation, now).is_some()
                {
                    configuration.done.add(window_index);
                    configuration.path = self.path.push(configuration.path, operation, now);
                }
                continue;
            }
            node.position = event_position(self.position);
            self.drop_obsolete(machine, &mut node);
            let configuration = &mut node.configuration;
            configuration.state = machine.settle(configuration.state, node.position);
            if !configuration.done.has(window_index) {
                self.push_branches(machine, node);
                return false;
            }
            if configuration.undone.has(window_index) && !self.readers.has(window_index) {
                // The operation may also be treated as not yet linearized.
                self.defer_unlinearized(&node);
            }
            node.configuration.done.remove(window_index);
            node.configuration.undone.remove(window_index);
            self.forward(machine);
        }
        true
    }

    /// Defers the alternative in which the returning operation has not been linearized yet.
    fn defer_unlinearized(&mut self, node: &SearchNode<M>) {
        let mut other = node.clone();
        let operation = self.events[node.position as usize] / 2;
        other
            .configuration
            .done
            .remove(self.window_indices[operation as usize] as usize);
        self.branches.push(Branch {
            depth: self.ancestors.len(),
            operation: None,
        });
        self.deferred.push(other);
    }

    /// Removes the indeterminate operations that no longer matter from the configuration's used
    /// set.
    fn drop_obsolete<K: Machine>(&mut self, machine: &K, node: &mut SearchNode<M>) {
        let idle = |operation: u32| machine.idle(operation, node.position);
        let used = self.used.get(node.configuration.used);
        if used.iter().any(|operation| idle(*operation)) {
            let used: Vec<u32> = used.into();
            node.configuration.used = self.used.without(&used, idle);
        }
    }

    /// Pushes a configuration and a branch for each candidate, unless it was visited before.
    fn push_branches<K: Machine>(&mut self, machine: &mut K, node: SearchNode<M>) {
        let now = node.position;
        if self.furthest < now {
            self.furthest = now;
            self.longest = (node.configuration.path, None);
        }
        if !self.mark_visited(&node) {
            return;
        }
        let last = self.events[now as usize] / 2;
        let window_index = self.window_indices[last as usize] as usize;
        let last_is_blind = self.blind.has(window_index);
        let state = node.configuration.state;
        let mut next: Vec<Candidate> = Vec::new();
        // Each candidate is compared with every pending operation.
        let cost = 1 + comparison_steps(self.window.len());
        for class in 0..self.classes.len() {
            self.work += cost;
            let Some(operation) = self.next_unused(machine, &node, class) else {
                continue;
            };
            let blind = machine.effect(operation) == Effect::Blind;
            if blind && node.unobserved {
                continue;
            }
            let Some(next_state) = machine.step(state, operation, now) else {
                continue;
            };
            if !blind && next_state == state {
                continue;
            }
            let enables_last = machine.step(next_state, last, now).is_some();
            next.push((enables_last, NO_RETURN, operation));
        }
        let blind = if node.unobserved {
            None
        } else {
            Some(&self.blind)
        };
        for set in blind.into_iter().chain([&self.dependent]) {
            let mut from = 0;
            while let Some(other) = next_common(&node.configuration.undone, set, from) {
                from = other + 1;
                self.work += cost;
                if other == window_index || self.has_earlier_twin(machine, &node, other) {
                    continue;
                }
                let operation = self.window[other];
                if let Some(next_state) = machine.step(state, operation, now) {
                    let enables_last = machine.step(next_state, last, now).is_some();
                    next.push((enables_last, self.steps[operation as usize].ret, operation));
                }
            }
        }
        sort_best_last(&mut next);
        self.ancestors.push(node);
        let depth = self.ancestors.len();
        let fresh = self.ancestors[depth - 1].unobserved;
        self.branches.extend(next.iter().map(|next| Branch {
            depth,
            operation: Some(next.2),
        }));
        if !(fresh && last_is_blind) {
            self.branches.push(Branch {
                depth,
                operation: Some(last),
            });
        }
    }

    /// Returns the earliest unused indeterminate operation of a class. Returns `None` if it is not
    /// available, or if an interchangeable completed operation must be linearized anyway.
    fn next_unused<K: Machine>(
        &self,
        machine: &K,
        node: &SearchNode<M>,
        class: usize,
    ) -> Option<u32> {
        let class = &self.classes[class];
        let used = node.configuration.used;
        let first = if used == 0 {
            0
        } else {
            class.partition_point(|operation| self.used.has(used, *operation))
        };
        let operation = *class.get(first)?;
        if self.steps[operation as usize].call > node.position
            || machine.idle(operation, node.position)
        {
            return None;
        }
        for set in [&self.blind, &self.dependent] {
            let mut from = 0;
            while let Some(window_index) = next_common(&node.configuration.undone, set, from) {
                from = window_index + 1;
                if machine.alike(self.window[window_index], operation) {
                    return None;
                }
            }
        }
        Some(operation)
    }

    /// Returns whether an interchangeable pending operation with the same bits returns earlier.
    fn has_earlier_twin<K: Machine>(
        &self,
        machine: &K,
        node: &SearchNode<M>,
        window_index: usize,
    ) -> bool {
        let Configuration { done, undone, .. } = &node.configuration;
        let operation = self.window[window_index];
        for set in [&self.blind, &self.dependent] {
            let mut from = 0;
            while let Some(other) = next_common(undone, set, from) {
                from = other + 1;
                let twin = self.window[other];
                if self.steps[twin as usize].ret < self.steps[operation as usize].ret
                    && done.has(other) == done.has(window_index)
                    && machine.alike(twin, operation)
                {
                    return true;
                }
            }
        }
        false
    }

    fn mark_visited(&mut self, node: &SearchNode<M>) -> bool {
        let hash = mix(
            node.configuration.hash(),
            u64::from(node.position) * 2 + u64::from(node.unobserved),
        );
        let list = &self.seen_list;
        let same = |at: u32| {
            let seen = &list[at as usize];
            seen.position == node.position
                && seen.unobserved == node.unobserved
                && seen.configuration.same(&node.configuration)
        };
        if self.seen.find(hash, same).is_some() {
            return false;
        }
        let number =
            u32::try_from(list.len()).expect("the budget ends long before 2^32 configurations");
        self.seen.insert(hash, number);
        self.seen_list.push(node.clone());
        true
    }

    /// Moves the window to just before the event at position `at`.
    fn seek<K: Machine>(&mut self, machine: &K, at: usize) {
        while self.position < at {
            self.forward(machine);
        }
        while self.position > at {
            self.position -= 1;
            self.apply_event(machine, self.position, false);
        }
    }

    fn forward<K: Machine>(&mut self, machine: &K) {
        self.apply_event(machine, self.position, true);
        self.position += 1;
    }

    /// Applies the event at position `at` to the window, or undoes it.
    fn apply_event<K: Machine>(&mut self, machine: &K, at: usize, forwards: bool) {
        let event = self.events[at];
        let operation = event / 2;
        if self.steps[operation as usize].ret == NO_RETURN {
            return;
        }
        let window_index = self.window_indices[operation as usize] as usize;
        if event.is_multiple_of(2) != forwards {
            self.window[window_index] = NO_RETURN;
            for set in [
                &mut self.readers,
                &mut self.total,
                &mut self.blind,
                &mut self.dependent,
            ] {
                set.remove(window_index);
            }
            return;
        }
        self.window[window_index] = operation;
        let effect = machine.effect(operation);
        match effect {
            Effect::Read => self.readers.add(window_index),
            Effect::Blind => self.blind.add(window_index),
            Effect::Total | Effect::Partial => self.dependent.add(window_index),
        }
        if matches!(effect, Effect::Blind | Effect::Total) {
            self.total.add(window_index);
        }
    }
}

/// Whether an operation makes the returning one legal, its return position, and its id.
type Candidate = (bool, u32, u32);

/// Sorts the best candidate last, because branches are popped from a stack.
fn sort_best_last(candidates: &mut [Candidate]) {
    candidates.sort_unstable_by_key(|(enables_last, ret, operation)| {
        (*enables_last, u32::MAX - ret, u32::MAX - operation)
    });
}

fn event_position(at: usize) -> u32 {
    u32::try_from(at).expect("event positions fit in 32 bits")
}

/// Returns the window index of each completed operation, and the size of the window.
fn assign_window_indices(steps: &[Step], events: &[u32]) -> (Vec<u32>, usize) {
    let mut spots = vec![0; steps.len()];
    let mut free = Vec::new();
    let mut places = 0;
    for event in events {
        let operation = (event / 2) as usize;
        if event % 2 == 1 {
            free.push(spots[operation]);
        } else if steps[operation].ret != NO_RETURN {
            spots[operation] = free.pop().unwrap_or_else(|| {
                places += 1;
                places - 1
            });
        }
    }
    (spots, places as usize)
}

/// Groups the indeterminate operations that can change the state into interchangeable classes.
fn interchangeable_classes<K: Machine>(machine: &K, steps: &[Step]) -> Vec<Vec<u32>> {
    let mut classes: Vec<Vec<u32>> = Vec::new();
    for (operation, step) in (0u32..).zip(steps) {
        if step.ret != NO_RETURN
            || machine.effect(operation) == Effect::Read
            || machine.idle(operation, 0)
        {
            continue;
        }
        match classes
            .iter_mut()
            .find(|class| machine.alike(class[0], operation))
        {
            Some(class) => class.push(operation),
            None => classes.push(vec![operation]),
        }
    }
    classes
}
