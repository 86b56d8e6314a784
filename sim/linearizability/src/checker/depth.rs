//! The memoised depth-first search (Wing and Gong, 1993; Lowe, 2017).
//!
//! It uses the configurations and pruning rules of the [breadth-first search](super::search), but
//! follows one order until it succeeds or gets stuck. It is fast on a linearizable history with
//! many pending operations, where most orders succeed. On a non-linearizable history it must try
//! every order, and it needs more memory, because it keeps every configuration that it has visited.
//!
//! It first tries the candidates that make the next returning operation legal. Within each group it
//! tries completed operations by earliest return, then indeterminate operations.

use crate::checker::budget::{Budget, Exhausted};
use crate::checker::machine::{DynMachine, Machine};
use crate::checker::mask::{Mask, next_common};
use crate::checker::partition::{OPEN, Step};
use crate::checker::path::Path;
use crate::checker::room::{Pile, room};
use crate::checker::search::{Configuration, Ending, Line, Remember, compared, widest};
use crate::checker::used::UsedSets;
use crate::history::spec::Effect;
use crate::history::table::{Table, mix};

/// A configuration that must linearize the operation whose return is at position `place`.
#[derive(Clone)]
struct Waiting<M> {
    configuration: Configuration<M>,
    /// Whether no operation has observed the effect of the latest optional step.
    fresh: bool,
    place: u32,
}

/// An untried branch of the search.
#[derive(Clone, Copy)]
struct Pending {
    /// The length of `above` when the branch was created. The branch starts from its last entry.
    depth: usize,
    /// The operation to linearize, or `None` to resume the last configuration in `aside`.
    operation: Option<u32>,
}

pub(super) struct Depth<'s, M> {
    steps: &'s [Step],
    events: &'s [u32],
    /// The window index of each completed operation.
    spots: Vec<u32>,
    /// The pending operation at each window index, or [`OPEN`] if the index is free.
    window: Vec<u32>,
    /// The position of the first event that `window` does not reflect yet.
    at: usize,
    readers: M,
    total: M,
    blind: M,
    dependent: M,
    /// Groups of interchangeable indeterminate operations, each in call order.
    classes: Vec<Vec<u32>>,
    used: UsedSets,
    above: Vec<Waiting<M>>,
    pending: Vec<Pending>,
    aside: Vec<Waiting<M>>,
    seen: Table,
    seen_list: Pile<Waiting<M>>,
    path: Path,
    /// The furthest event position that any configuration has reached.
    furthest: u32,
    /// The path node that reached `furthest`, and its order once the search has backtracked from
    /// it.
    longest: (u32, Option<Vec<u32>>),
    /// Whether to return the longest partial order of a non-linearizable history.
    remember: Remember,
    work: u64,
    pub(super) budget: Budget,
    places: usize,
}

/// Runs the depth-first search over `events`.
pub fn depth_first<K: Machine>(
    machine: &mut K,
    steps: &[Step],
    events: &[u32],
    budget: Budget,
) -> Ending {
    fn run<K: Machine, M: Mask>(
        machine: &mut K,
        line: Line<'_>,
        places: usize,
        budget: Budget,
    ) -> Ending {
        Depth::<M>::new(machine, line, places, Remember::Order, budget)
            .advance(machine, u64::MAX)
            .expect("a search ends before 2^64 steps")
    }
    let line = Line { steps, events };
    match widest(steps, events) {
        0..=64 => run::<K, [u64; 1]>(machine, line, 64, budget),
        65..=256 => run::<_, [u64; 4]>(&mut DynMachine(machine), line, 256, budget),
        places => run::<_, Vec<u64>>(&mut DynMachine(machine), line, places, budget),
    }
}

impl<'s, M: Mask> Depth<'s, M> {
    /// Creates a search that starts at the first event.
    pub(super) fn new<K: Machine>(
        machine: &mut K,
        line: Line<'s>,
        places: usize,
        remember: Remember,
        budget: Budget,
    ) -> Self {
        let empty = M::empty(places);
        let start = Waiting {
            configuration: Configuration {
                state: machine.initial(),
                used: 0,
                done: empty.clone(),
                undone: empty.clone(),
                path: 0,
            },
            fresh: false,
            place: 0,
        };
        let (spots, window) = spots(line.steps, line.events);
        Self {
            steps: line.steps,
            events: line.events,
            spots,
            window: vec![OPEN; window],
            at: 0,
            readers: empty.clone(),
            total: empty.clone(),
            blind: empty.clone(),
            dependent: empty,
            classes: classes(machine, line.steps),
            used: UsedSets::default(),
            above: Vec::new(),
            pending: vec![Pending {
                depth: 0,
                operation: None,
            }],
            aside: vec![start],
            seen: Table::default(),
            seen_list: Pile::default(),
            path: Path::default(),
            furthest: 0,
            longest: (0, None),
            remember,
            work: 0,
            budget,
            places,
        }
    }

    /// Runs until the total step count exceeds `until`. Returns `None` if the search has not ended.
    pub(super) fn advance<K: Machine>(&mut self, machine: &mut K, until: u64) -> Option<Ending> {
        while let Some(Pending { depth, operation }) = self.pending.pop() {
            self.above.truncate(depth);
            let reached_end = match operation {
                None => {
                    let node = self
                        .aside
                        .pop()
                        .expect("each deferred branch has a configuration");
                    self.go_on(machine, node)
                }
                Some(operation) => self.take(machine, operation),
            };
            if reached_end {
                let path = self.path.last();
                let order = self.path.order(path, self.steps, OPEN, machine);
                return Some(Ending::Linearizable { order });
            }
            if self.bytes() + machine.bytes() > self.budget.bytes {
                return Some(Ending::Exhausted(Exhausted::Bytes));
            }
            if self.work > self.budget.steps {
                return Some(Ending::Exhausted(Exhausted::Steps));
            }
            if self.work > until {
                return None;
            }
        }
        self.leave(machine, 0);
        Some(Ending::Stuck {
            operation: self.events[self.furthest as usize] / 2,
            place: self.furthest,
            order: self.longest.1.take().unwrap_or_default(),
        })
    }

    /// Returns the number of steps so far.
    pub(super) fn work(&self) -> u64 {
        self.work
    }

    /// Frees the memory of the search, which must not be advanced afterwards.
    pub(super) fn forget_everything(&mut self) {
        self.above = Vec::new();
        self.aside = Vec::new();
        self.pending = Vec::new();
        self.seen = Table::default();
        self.seen_list = Pile::default();
        self.used = UsedSets::default();
        self.path = Path::default();
    }

    /// Returns the memory use in bytes, including spare capacity.
    pub(super) fn bytes(&self) -> usize {
        let held = self.above.len() + self.aside.len() + self.seen_list.len();
        held * 2 * M::heap(self.places)
            + room(&self.above)
            + room(&self.aside)
            + self.seen_list.bytes()
            + room(&self.pending)
            + self.seen.bytes()
            + self.used.bytes()
            + self.path.bytes()
    }

    /// Backtracks to the node `path`. Saves the longest order first if its nodes would be removed.
    fn leave<K: Machine>(&mut self, machine: &K, path: u32) {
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
    fn take<K: Machine>(&mut self, machine: &mut K, operation: u32) -> bool {
        let current = self.above.last().expect("a branch has a parent").clone();
        self.leave(machine, current.configuration.path);
        self.seek(machine, current.place as usize);
        let last = self.events[current.place as usize] / 2;
        let window_index = self.spots[last as usize] as usize;
        let Some((mut node, observed)) = self.apply(machine, &current, operation) else {
            return false;
        };
        if operation == last || self.readers.has(window_index) && node.done.has(window_index) {
            node.done.remove(window_index);
            node.undone.remove(window_index);
            let node = Waiting {
                configuration: node,
                fresh: false,
                place: current.place + 1,
            };
            return self.go_on(machine, node);
        }
        // An operation that is indeterminate or legal in every state is only worth linearizing here
        // if its effect is observed before it is overwritten.
        let needs_observer = self.steps[operation as usize].ret == OPEN
            || machine.effect(operation) != Effect::Partial;
        self.wait(
            machine,
            Waiting {
                configuration: node,
                fresh: needs_observer && !observed,
                place: current.place,
            },
        );
        false
    }

    /// Returns the configuration after linearizing `operation`, and whether a pending read observed
    /// the new state.
    fn apply<K: Machine>(
        &mut self,
        machine: &mut K,
        current: &Waiting<M>,
        operation: u32,
    ) -> Option<(Configuration<M>, bool)> {
        self.work += 1;
        let state = machine.step(current.configuration.state, operation, current.place)?;
        let mut node = current.configuration.clone();
        node.state = state;
        if self.steps[operation as usize].ret == OPEN {
            node.used = self.used.with(node.used, operation);
        } else {
            let window_index = self.spots[operation as usize] as usize;
            node.done.add(window_index);
            if !self.readers.has(window_index) {
                node.undone.remove(window_index);
            }
        }
        node.path = self.path.push(node.path, operation, current.place);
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
            if machine.step(state, operation, current.place).is_some() {
                node.done.add(reader);
                observed = true;
                node.path = self.path.push(node.path, operation, current.place);
            }
        }
        Some((node, observed))
    }

    /// Advances over calls and over the returns of linearized operations. Returns whether the
    /// search reached the end of the history.
    fn go_on<K: Machine>(&mut self, machine: &mut K, mut node: Waiting<M>) -> bool {
        self.leave(machine, node.configuration.path);
        self.seek(machine, node.place as usize);
        while let Some(event) = self.events.get(self.at) {
            self.work += 1;
            let operation = event / 2;
            let known = self.steps[operation as usize].ret != OPEN;
            let window_index = self.spots[operation as usize] as usize;
            if event % 2 == 0 {
                let now = place(self.at);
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
            node.place = place(self.at);
            self.forget(machine, &mut node);
            let configuration = &mut node.configuration;
            configuration.state = machine.settle(configuration.state, node.place);
            if !configuration.done.has(window_index) {
                self.wait(machine, node);
                return false;
            }
            if configuration.undone.has(window_index) && !self.readers.has(window_index) {
                // The operation may also be treated as not yet linearized.
                self.aside_until_it_returns(&node);
            }
            node.configuration.done.remove(window_index);
            node.configuration.undone.remove(window_index);
            self.forward(machine);
        }
        true
    }

    /// Defers the alternative in which the returning operation has not been linearized yet.
    fn aside_until_it_returns(&mut self, node: &Waiting<M>) {
        let mut other = node.clone();
        let operation = self.events[node.place as usize] / 2;
        other
            .configuration
            .done
            .remove(self.spots[operation as usize] as usize);
        self.pending.push(Pending {
            depth: self.above.len(),
            operation: None,
        });
        self.aside.push(other);
    }

    /// Removes the indeterminate operations that no longer matter from the configuration's used
    /// set.
    fn forget<K: Machine>(&mut self, machine: &K, node: &mut Waiting<M>) {
        let idle = |operation: u32| machine.idle(operation, node.place);
        let used = self.used.get(node.configuration.used);
        if used.iter().any(|operation| idle(*operation)) {
            let used: Vec<u32> = used.into();
            node.configuration.used = self.used.without(&used, idle);
        }
    }

    /// Pushes a configuration and a branch for each candidate, unless it was visited before.
    fn wait<K: Machine>(&mut self, machine: &mut K, node: Waiting<M>) {
        let now = node.place;
        if self.furthest < now {
            self.furthest = now;
            self.longest = (node.configuration.path, None);
        }
        if !self.unseen(&node) {
            return;
        }
        let last = self.events[now as usize] / 2;
        let window_index = self.spots[last as usize] as usize;
        let last_is_blind = self.blind.has(window_index);
        let state = node.configuration.state;
        let mut next: Vec<Candidate> = Vec::new();
        // Each candidate is compared with every pending operation.
        let cost = 1 + compared(self.window.len());
        for class in 0..self.classes.len() {
            self.work += cost;
            let Some(operation) = self.unused(machine, &node, class) else {
                continue;
            };
            let blind = machine.effect(operation) == Effect::Blind;
            if blind && node.fresh {
                continue;
            }
            let Some(next_state) = machine.step(state, operation, now) else {
                continue;
            };
            if !blind && next_state == state {
                continue;
            }
            let enables_last = machine.step(next_state, last, now).is_some();
            next.push((enables_last, OPEN, operation));
        }
        let blind = if node.fresh { None } else { Some(&self.blind) };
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
        self.above.push(node);
        let depth = self.above.len();
        let fresh = self.above[depth - 1].fresh;
        self.pending.extend(next.iter().map(|next| Pending {
            depth,
            operation: Some(next.2),
        }));
        if !(fresh && last_is_blind) {
            self.pending.push(Pending {
                depth,
                operation: Some(last),
            });
        }
    }

    /// Returns the earliest unused indeterminate operation of a class. Returns `None` if it is not
    /// available, or if an interchangeable completed operation must be linearized anyway.
    fn unused<K: Machine>(&self, machine: &K, node: &Waiting<M>, class: usize) -> Option<u32> {
        let class = &self.classes[class];
        let used = node.configuration.used;
        let first = if used == 0 {
            0
        } else {
            class.partition_point(|operation| self.used.has(used, *operation))
        };
        let operation = *class.get(first)?;
        if self.steps[operation as usize].call > node.place || machine.idle(operation, node.place) {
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
        node: &Waiting<M>,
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

    fn unseen(&mut self, node: &Waiting<M>) -> bool {
        let hash = mix(
            node.configuration.hash(),
            u64::from(node.place) * 2 + u64::from(node.fresh),
        );
        let list = &self.seen_list;
        let same = |at: u32| {
            let seen = &list[at as usize];
            seen.place == node.place
                && seen.fresh == node.fresh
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
        while self.at < at {
            self.forward(machine);
        }
        while self.at > at {
            self.at -= 1;
            self.pass(machine, self.at, false);
        }
    }

    fn forward<K: Machine>(&mut self, machine: &K) {
        self.pass(machine, self.at, true);
        self.at += 1;
    }

    /// Applies the event at position `at` to the window, or undoes it.
    fn pass<K: Machine>(&mut self, machine: &K, at: usize, forwards: bool) {
        let event = self.events[at];
        let operation = event / 2;
        if self.steps[operation as usize].ret == OPEN {
            return;
        }
        let window_index = self.spots[operation as usize] as usize;
        if event.is_multiple_of(2) != forwards {
            self.window[window_index] = OPEN;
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

fn place(at: usize) -> u32 {
    u32::try_from(at).expect("event positions fit in 32 bits")
}

/// Returns the window index of each completed operation, and the size of the window.
fn spots(steps: &[Step], events: &[u32]) -> (Vec<u32>, usize) {
    let mut spots = vec![0; steps.len()];
    let mut free = Vec::new();
    let mut places = 0;
    for event in events {
        let operation = (event / 2) as usize;
        if event % 2 == 1 {
            free.push(spots[operation]);
        } else if steps[operation].ret != OPEN {
            spots[operation] = free.pop().unwrap_or_else(|| {
                places += 1;
                places - 1
            });
        }
    }
    (spots, places as usize)
}

/// Groups the indeterminate operations that can change the state into interchangeable classes.
fn classes<K: Machine>(machine: &K, steps: &[Step]) -> Vec<Vec<u32>> {
    let mut classes: Vec<Vec<u32>> = Vec::new();
    for (operation, step) in (0u32..).zip(steps) {
        if step.ret != OPEN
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
