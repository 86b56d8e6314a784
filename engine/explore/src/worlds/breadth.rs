//! The breadth-first search over global states.

use std::collections::BTreeSet;

use synod_engine::ids::NodeId;

use super::bounds::Plan;
use super::cell::{Input, Used};
use super::judge::judge;
use super::tables::{Step, Tables};
use super::visited::Visited;
use super::way::Move;

/// The committed `(slot, value digest)` pairs of each replica, indexed by node.
pub type Taken = Vec<Vec<(u64, u64)>>;

/// A violation and a shortest trace that leads to it.
#[derive(Clone, Debug)]
pub struct Broken {
    /// The description of the violation.
    pub what: String,
    /// The trace, from the initial state.
    pub way: Vec<Move>,
}

/// Why a search ended.
#[derive(Clone, Debug)]
pub enum End {
    /// Every reachable state was visited.
    Complete,
    /// A check failed.
    Broken(Broken),
    /// The memory limit was reached.
    Memory,
    /// The caller's callback stopped the search.
    Told,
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
const BETWEEN: u64 = 1 << 14;

/// A breadth-first search of a world with `N` replicas.
#[derive(Debug)]
pub(super) struct Breadth<const N: usize> {
    tables: Tables,
    visited: Visited<N>,
    counts: Counts,
    inputs: Vec<(usize, Input)>,
}

impl<const N: usize> Breadth<N> {
    pub(super) fn new(plan: Plan) -> Self {
        let mut search = Self {
            tables: Tables::new(plan),
            visited: Visited::new(),
            counts: Counts::default(),
            inputs: Vec::new(),
        };
        let nodes = (0..).map(NodeId).take(N);
        let cells: Vec<u32> = nodes.map(|node| search.tables.first(node)).collect();
        let first = cells.try_into().expect("there is one cell per node");
        search.visited.insert(first, 0);
        search
    }

    /// Runs the search to its end. Calls `keep_going` periodically, and stops if it returns
    /// `false`.
    pub(super) fn run(&mut self, keep_going: &mut dyn FnMut(&Counts) -> bool) -> (End, Counts) {
        let end = self.visit_all(keep_going);
        self.count();
        (end, self.counts)
    }

    /// Returns the distinct combinations of committed values among the visited states.
    pub(super) fn taken(&self) -> BTreeSet<Taken> {
        let cell = |cell: &u32| &self.tables.cells[*cell as usize].cell;
        let taken = |state: &[u32; N]| state.iter().map(|at| cell(at).taken.clone()).collect();
        (0..self.visited.len())
            .map(|at| taken(&self.visited.state(at)))
            .collect()
    }

    fn visit_all(&mut self, keep_going: &mut dyn FnMut(&Counts) -> bool) -> End {
        let mut at = 0;
        let mut layer_end = 1;
        while at < self.visited.len() {
            if at == layer_end {
                self.counts.depth += 1;
                layer_end = self.visited.len();
            }
            if let Err(what) = self.expand(at) {
                return End::Broken(what);
            }
            at += 1;
            self.counts.expanded += 1;
            if self.counts.expanded.is_multiple_of(BETWEEN) {
                self.count();
                if self.counts.bytes > self.tables.plan.bytes_max {
                    return End::Memory;
                }
                if !keep_going(&self.counts) {
                    return End::Told;
                }
            }
        }
        End::Complete
    }

    fn count(&mut self) {
        self.counts.states = self.visited.len() as u64;
        self.counts.cells = self.tables.cells.len() as u64;
        self.counts.messages = self.tables.messages.len() as u64;
        self.counts.engine_steps = self.tables.taken;
        self.counts.bytes = self.visited.bytes() + self.tables.bytes();
    }

    fn used(&self, state: &[u32; N]) -> Used {
        let all = state
            .iter()
            .map(|cell| self.tables.cells[*cell as usize].used);
        all.fold(Used::default(), Used::plus)
    }

    /// Visits and checks all successors of state `at`.
    fn expand(&mut self, at: usize) -> Result<(), Broken> {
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
                Step::Answers(list) => {
                    self.tables.hear_answers(list, &mut inputs);
                    continue;
                }
                Step::Broken(violation) => {
                    let what = self.tables.broken[violation as usize].clone();
                    return Err(self.broken(what, at, node, input));
                }
                Step::Next(next, outputs) => (next, outputs),
            };
            if !self.is_within(&state, used, node, next, input) {
                continue;
            }
            let other = self.after(state, node, next, instant_sync);
            if other == state {
                continue;
            }
            self.counts.transitions += 1;
            let is_new = self.visited.insert(other, at);
            if (is_new || self.tables.answers_reads(outputs))
                && let Err(what) = judge(&self.tables, &other, node, outputs)
            {
                return Err(self.broken(what, at, node, input));
            }
        }
        self.inputs = inputs;
        Ok(())
    }

    /// Returns the global state after `node` moves to cell `next`, without obsolete messages.
    fn after(
        &mut self,
        mut state: [u32; N],
        node: usize,
        next: u32,
        instant_sync: bool,
    ) -> [u32; N] {
        state[node] = next;
        if self.tables.plan.reductions.spent {
            for other in (0..N).filter(|other| *other != node) {
                state[other] = self.tables.unspent(state[other], next, instant_sync);
                state[node] = self.tables.unspent(state[node], state[other], instant_sync);
            }
        }
        state
    }

    /// Fills `into` with the `(node, input)` pairs that are enabled in `state`.
    fn inputs(
        &self,
        state: &[u32; N],
        used: Used,
        instant_sync: bool,
        into: &mut Vec<(usize, Input)>,
    ) {
        into.clear();
        let plan = &self.tables.plan;
        let entry = |node: usize| &self.tables.cells[state[node] as usize];
        if instant_sync && let Some(node) = (0..N).find(|node| entry(*node).pends) {
            // This happens only after the last restart: first complete the other replicas' writes.
            let input = if entry(node).cell.writes_promise() {
                Input::Promised
            } else {
                Input::Logged
            };
            into.push((node, input));
            return;
        }
        let floor = (0..N).map(|node| entry(node).cell.answered).max();
        for node in 0..N {
            let here = entry(node);
            let left = used.campaigns < plan.bounds.campaigns;
            let first = !plan.reductions.candidates || node < usize::from(plan.bounds.campaigns);
            if !plan.reductions.canvass && (here.leads || left && first) {
                into.push((node, Input::Patience));
            } else if plan.reductions.canvass && left {
                into.push((node, Input::Campaign));
            }
            if here.leads {
                if used.asks < plan.bounds.asks && here.used.asks < plan.bounds.asks_each {
                    into.push((node, Input::Ask));
                }
                if used.reads < plan.bounds.reads {
                    let floor = u8::try_from(floor.unwrap_or(0)).unwrap_or(u8::MAX);
                    into.push((node, Input::Read(floor)));
                }
                if used.beats < plan.bounds.beats {
                    into.push((node, Input::Beat));
                }
            }
            if here.cell.writes_promise() {
                into.push((node, Input::Promised));
            }
            if here.cell.pending() > 1 {
                into.push((node, Input::LoggedOne));
            }
            if here.cell.pending() > 0 {
                into.push((node, Input::Logged));
            }
            if used.restarts < plan.bounds.restarts {
                into.push((node, Input::Restart));
                if used.damages < plan.bounds.damages {
                    into.push((node, Input::Damage));
                }
            }
            for other in 0..N {
                for msg in &entry(other).to[node] {
                    into.push((node, Input::Hear(*msg)));
                    if !plan.reductions.canvass && self.tables.is_canvass(*msg) {
                        into.push((node, Input::HearLate(*msg)));
                    }
                }
            }
        }
    }

    /// Returns whether a step stays within the bounds and is allowed by the reductions.
    fn is_within(
        &self,
        state: &[u32; N],
        used: Used,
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
        if plan.reductions.candidates && after.used.campaigns > before.used.campaigns {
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
            return state.iter().filter(|other| grants(other)).count() > N / 2;
        }
        input != Input::Patience || after.cell.canvass_round() <= u64::from(plan.bounds.campaigns)
    }

    fn broken(&mut self, what: String, at: usize, node: usize, input: Input) -> Broken {
        let mut way = vec![self.named(node, input)];
        let mut at = at;
        while at > 0 {
            let parent = self.visited.parent(at);
            way.push(self.between(parent, at));
            at = parent;
        }
        way.reverse();
        Broken { what, way }
    }

    /// Reconstructs the step from state `from` to its successor `to`.
    fn between(&mut self, from: usize, to: usize) -> Move {
        let (state, next) = (self.visited.state(from), self.visited.state(to));
        let used = self.used(&state);
        let instant_sync = self.tables.plan.instant_sync(used.restarts);
        let mut inputs = Vec::new();
        self.inputs(&state, used, instant_sync, &mut inputs);
        let mut at = 0;
        while let Some((node, input)) = inputs.get(at).copied() {
            at += 1;
            match self.tables.step(state[node], input, instant_sync) {
                Step::Next(cell, _) if self.after(state, node, cell, instant_sync) == next => {
                    return self.named(node, input);
                }
                Step::Answers(list) => self.tables.hear_answers(list, &mut inputs),
                _ => {}
            }
        }
        unreachable!("every state is a successor of its parent")
    }

    fn named(&self, node: usize, input: Input) -> Move {
        let received = match input {
            Input::Hear(msg) | Input::HearLate(msg) => {
                Some(self.tables.messages[msg as usize].clone())
            }
            _ => None,
        };
        Move {
            node: NodeId(u8::try_from(node).expect("a node index fits in a u8")),
            input,
            received,
        }
    }
}
