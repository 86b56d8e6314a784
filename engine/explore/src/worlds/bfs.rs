//! The breadth-first search over global states.

use std::collections::BTreeSet;

use synod_engine::ids::NodeId;

use super::bounds::SearchConfig;
use super::cell::{ActionCounts, Input};
use super::checks::check_step;
use super::tables::{Step, Tables};
use super::trace::TraceStep;
use super::visited::Visited;
use crate::violation::Violation;

/// The committed `(slot, value digest)` pairs of each replica, indexed by node.
pub type CommittedValues = Vec<Vec<(u64, u64)>>;

/// A violation and a shortest trace that leads to it.
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The description of the violation.
    pub violation: Violation,
    /// The trace, from the initial state.
    pub trace: Vec<TraceStep>,
}

/// Why a search ended.
#[derive(Clone, Debug)]
pub enum SearchEnd {
    /// Every reachable state was visited.
    Complete,
    /// A check failed.
    Violation(Counterexample),
    /// The memory limit was reached.
    MemoryLimit,
    /// The caller's callback stopped the search.
    Stopped,
}

/// The progress of a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    /// The number of distinct states visited.
    pub states: u64,
    /// The number of states whose successors have all been visited.
    pub expanded: u64,
    /// The number of transitions between distinct states.
    pub transitions: u64,
    /// Every state within this many steps of the initial state has been visited. In a complete
    /// search, this is the distance of the farthest state.
    pub depth: u32,
    /// The number of distinct per-replica states.
    pub cells: u64,
    /// The number of distinct messages.
    pub messages: u64,
    /// The number of times the engine ran. All other steps came from the cache.
    pub engine_steps: u64,
    /// The estimated memory use in bytes.
    pub bytes: u64,
}

/// The number of states expanded between checks of the memory limit and the callback.
const PROGRESS_INTERVAL: u64 = 1 << 14;

/// A breadth-first search of a world with `N` replicas.
#[derive(Debug)]
pub(super) struct BreadthFirstSearch<const N: usize> {
    tables: Tables,
    visited: Visited<N>,
    counts: Counts,
    inputs: Vec<(usize, Input)>,
}

impl<const N: usize> BreadthFirstSearch<N> {
    pub(super) fn new(plan: SearchConfig) -> Self {
        let mut search = Self {
            tables: Tables::new(plan),
            visited: Visited::new(),
            counts: Counts::default(),
            inputs: Vec::new(),
        };
        let nodes = (0..).map(NodeId).take(N);
        let cells: Vec<u32> = nodes.map(|node| search.tables.initial_cell(node)).collect();
        let first = cells.try_into().expect("there is one cell per node");
        search.visited.insert(first, 0);
        search
    }

    /// Runs the search to its end. Calls `keep_going` periodically, and stops if it returns
    /// `false`.
    pub(super) fn run(
        &mut self,
        keep_going: &mut dyn FnMut(&Counts) -> bool,
    ) -> (SearchEnd, Counts) {
        let end = self.visit_all(keep_going);
        self.count();
        (end, self.counts)
    }

    /// Returns the distinct combinations of committed values among the visited states.
    pub(super) fn reachable_commits(&self) -> BTreeSet<CommittedValues> {
        let cell = |cell: &u32| &self.tables.cells[*cell as usize].cell;
        let taken = |state: &[u32; N]| state.iter().map(|at| cell(at).committed.clone()).collect();
        (0..self.visited.len())
            .map(|at| taken(&self.visited.state(at)))
            .collect()
    }

    fn visit_all(&mut self, keep_going: &mut dyn FnMut(&Counts) -> bool) -> SearchEnd {
        let mut at = 0;
        let mut layer_end = 1;
        while at < self.visited.len() {
            if at == layer_end {
                self.counts.depth += 1;
                layer_end = self.visited.len();
            }
            if let Err(what) = self.expand(at) {
                return SearchEnd::Violation(what);
            }
            at += 1;
            self.counts.expanded += 1;
            if self.counts.expanded.is_multiple_of(PROGRESS_INTERVAL) {
                self.count();
                if self.counts.bytes > self.tables.plan.max_bytes {
                    return SearchEnd::MemoryLimit;
                }
                if !keep_going(&self.counts) {
                    return SearchEnd::Stopped;
                }
            }
        }
        SearchEnd::Complete
    }

    fn count(&mut self) {
        self.counts.states = self.visited.len() as u64;
        self.counts.cells = self.tables.cells.len() as u64;
        self.counts.messages = self.tables.messages.len() as u64;
        self.counts.engine_steps = self.tables.engine_steps;
        self.counts.bytes = self.visited.bytes() + self.tables.bytes();
    }

    fn used(&self, state: &[u32; N]) -> ActionCounts {
        let all = state
            .iter()
            .map(|cell| self.tables.cells[*cell as usize].used);
        all.fold(ActionCounts::default(), ActionCounts::plus)
    }

    /// Visits and checks all successors of state `at`.
    fn expand(&mut self, at: usize) -> Result<(), Counterexample> {
        let state = self.visited.state(at);
        let used = self.used(&state);
        let instant_sync = self.tables.plan.instant_sync(used.restarts);
        let mut inputs = std::mem::take(&mut self.inputs);
        self.inputs(&state, used, instant_sync, &mut inputs);
        let mut at_input = 0;
        while let Some((node, input)) = inputs.get(at_input).copied() {
            at_input += 1;
            let (next, outputs) = match self.tables.step(state[node], input, instant_sync) {
                Step::Idle => continue,
                Step::Replies(list) => {
                    self.tables.push_reply_deliveries(list, &mut inputs);
                    continue;
                }
                Step::Panicked(violation) => {
                    let what = self.tables.panics[violation as usize].clone();
                    return Err(self.counterexample(what, at, node, input));
                }
                Step::Next(next, outputs) => (next, outputs),
            };
            if !self.is_within_bounds(&state, used, node, next, input) {
                continue;
            }
            let other = self.successor(state, node, next, instant_sync);
            if other == state {
                continue;
            }
            self.counts.transitions += 1;
            let is_new = self.visited.insert(other, at);
            if (is_new || self.tables.answers_reads(outputs))
                && let Err(what) = check_step(&self.tables, &other, node, outputs)
            {
                return Err(self.counterexample(what, at, node, input));
            }
        }
        self.inputs = inputs;
        Ok(())
    }

    /// Returns the global state after `node` moves to cell `next`, without obsolete messages.
    fn successor(
        &mut self,
        mut state: [u32; N],
        node: usize,
        next: u32,
        instant_sync: bool,
    ) -> [u32; N] {
        state[node] = next;
        if self.tables.plan.reductions.discard_obsolete {
            for other in (0..N).filter(|other| *other != node) {
                state[other] = self
                    .tables
                    .discard_obsolete(state[other], next, instant_sync);
                state[node] = self
                    .tables
                    .discard_obsolete(state[node], state[other], instant_sync);
            }
        }
        state
    }

    /// Fills `into` with the `(node, input)` pairs that are enabled in `state`.
    fn inputs(
        &self,
        state: &[u32; N],
        used: ActionCounts,
        instant_sync: bool,
        into: &mut Vec<(usize, Input)>,
    ) {
        into.clear();
        let plan = &self.tables.plan;
        let entry = |node: usize| &self.tables.cells[state[node] as usize];
        if instant_sync && let Some(node) = (0..N).find(|node| entry(*node).has_pending_write) {
            // This happens only after the last restart: first complete the other replicas' writes.
            let input = if entry(node).cell.writes_promise() {
                Input::SyncPromise
            } else {
                Input::SyncLog
            };
            into.push((node, input));
            return;
        }
        let floor = (0..N).map(|node| entry(node).cell.answered).max();
        for node in 0..N {
            let here = entry(node);
            let left = used.campaigns < plan.bounds.campaigns;
            let first = !plan.is_symmetric() || node < usize::from(plan.bounds.campaigns);
            if !plan.reductions.instant_pre_vote && (here.leads || left && first) {
                into.push((node, Input::Timeout));
            } else if plan.reductions.instant_pre_vote && left {
                into.push((node, Input::Campaign));
            }
            if here.leads {
                if used.commands < plan.bounds.commands
                    && here.used.commands < plan.bounds.commands_per_replica
                {
                    into.push((node, Input::Command));
                }
                if plan.bounds.change.is_some() && used.changes == 0 {
                    into.push((node, Input::Reconfigure));
                }
                if used.reads < plan.bounds.reads {
                    let floor = u8::try_from(floor.unwrap_or(0)).unwrap_or(u8::MAX);
                    into.push((node, Input::Read(floor)));
                }
                if used.heartbeats < plan.bounds.heartbeats {
                    into.push((node, Input::Heartbeat));
                }
            }
            if here.cell.writes_promise() {
                into.push((node, Input::SyncPromise));
            }
            if here.cell.pending() > 1 {
                into.push((node, Input::SyncOneRecord));
            }
            if here.cell.pending() > 0 {
                into.push((node, Input::SyncLog));
            }
            if used.restarts < plan.bounds.restarts {
                into.push((node, Input::Restart));
                if used.corruptions < plan.bounds.corruptions {
                    into.push((node, Input::RestartCorrupt));
                }
            }
            for other in 0..N {
                for msg in &entry(other).to[node] {
                    into.push((node, Input::Deliver(*msg)));
                    if !plan.reductions.instant_pre_vote && self.tables.is_pre_vote(*msg) {
                        into.push((node, Input::DeliverAfterTimeout(*msg)));
                    }
                }
            }
        }
    }

    /// Returns whether a step stays within the bounds and is allowed by the reductions.
    fn is_within_bounds(
        &self,
        state: &[u32; N],
        used: ActionCounts,
        node: usize,
        next: u32,
        input: Input,
    ) -> bool {
        let plan = &self.tables.plan;
        let before = &self.tables.cells[state[node] as usize];
        let after = &self.tables.cells[next as usize];
        let campaigns = used.campaigns - before.used.campaigns + after.used.campaigns;
        if campaigns > plan.bounds.campaigns {
            return false;
        }
        if plan.is_symmetric() && after.used.campaigns > before.used.campaigns {
            let count = |at: usize| {
                let cell = if at == node { next } else { state[at] };
                self.tables.cells[cell as usize].used.campaigns
            };
            let last = (0..N).rfind(|at| count(*at) > 0).unwrap_or(0);
            let least: u8 = (0..=last).map(|at| count(at).max(1)).sum();
            if least > plan.bounds.campaigns {
                return false;
            }
        }
        if input == Input::Campaign {
            // A quorum must be able to grant the pre-vote.
            let ballot = after.cell.promised;
            let grants = |other: &u32| self.tables.cells[*other as usize].cell.promised < ballot;
            let voters = after.cell.voters();
            let granted = voters
                .iter()
                .filter(|voter| grants(&state[usize::from(voter.0)]));
            return granted.count() > voters.len() / 2;
        }
        input != Input::Timeout || after.cell.pre_vote_round() <= u64::from(plan.bounds.campaigns)
    }

    fn counterexample(
        &mut self,
        what: Violation,
        at: usize,
        node: usize,
        input: Input,
    ) -> Counterexample {
        let mut way = vec![self.trace_step(node, input)];
        let mut at = at;
        while at > 0 {
            let parent = self.visited.parent(at);
            way.push(self.step_between(parent, at));
            at = parent;
        }
        way.reverse();
        Counterexample {
            violation: what,
            trace: way,
        }
    }

    /// Reconstructs the step from state `from` to its successor `to`.
    fn step_between(&mut self, from: usize, to: usize) -> TraceStep {
        let (state, next) = (self.visited.state(from), self.visited.state(to));
        let used = self.used(&state);
        let instant_sync = self.tables.plan.instant_sync(used.restarts);
        let mut inputs = Vec::new();
        self.inputs(&state, used, instant_sync, &mut inputs);
        let mut at = 0;
        while let Some((node, input)) = inputs.get(at).copied() {
            at += 1;
            match self.tables.step(state[node], input, instant_sync) {
                Step::Next(cell, _) if self.successor(state, node, cell, instant_sync) == next => {
                    return self.trace_step(node, input);
                }
                Step::Replies(list) => self.tables.push_reply_deliveries(list, &mut inputs),
                _ => {}
            }
        }
        unreachable!("every state is a successor of its parent")
    }

    fn trace_step(&self, node: usize, input: Input) -> TraceStep {
        let received = match input {
            Input::Deliver(msg) | Input::DeliverAfterTimeout(msg) => {
                Some(self.tables.messages[msg as usize].clone())
            }
            _ => None,
        };
        TraceStep {
            node: NodeId(u8::try_from(node).expect("a node index fits in a u8")),
            input,
            received,
        }
    }
}
