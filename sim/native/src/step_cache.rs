//! Lets the runs of a search resume from a copy of their unchanged prefix.
//!
//! The cache is a tree of the stimuli that boots have had, with their responses. A replica follows the tree
//! without any process. At its first new stimulus, it takes the nearest checkpoint above, and repeats the
//! stimuli from there. That point becomes a checkpoint, because similar runs tend to diverge there again.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use crate::error::RunnerError;
use crate::machine::Machine;
use crate::replica::Installation;
use crate::step::{Response, Stimulus, size_of_step};

/// Beyond this size of the steps, nothing more is recorded, and later boots start a new tree.
const STEP_BYTES_MAX: usize = 128 << 20;
/// The limits of the checkpoints: their number, and the sum of their resident memory.
const CHECKPOINTS_MAX: usize = 24;
const CHECKPOINT_BYTES_MAX: u64 = 1 << 30;

thread_local! {
    static CURRENT: RefCell<Rc<RefCell<Tree>>> = RefCell::default();
}

#[derive(Default)]
struct Tree {
    roots: Vec<(Rc<Installation>, usize)>,
    states: Vec<State>,
    /// The least recently used comes first.
    checkpoints: VecDeque<Checkpoint>,
    bytes: usize,
}

#[derive(Default)]
struct State {
    /// `None` before a boot.
    last_step: Option<Step>,
    next: Vec<usize>,
}

struct Step {
    from: usize,
    stimulus: Stimulus,
    response: Response,
}

struct Checkpoint {
    state: usize,
    machine: Rc<Machine>,
    bytes: u64,
}

impl Tree {
    fn add_checkpoint(&mut self, state: usize, machine: Rc<Machine>) {
        let bytes = machine.kernel.hardware.resident_bytes();
        self.checkpoints.retain(|old| old.state != state);
        self.checkpoints.push_back(Checkpoint {
            state,
            machine,
            bytes,
        });
        while self.checkpoints.len() > CHECKPOINTS_MAX
            || self.checkpoints.iter().map(|kept| kept.bytes).sum::<u64>() > CHECKPOINT_BYTES_MAX
        {
            self.checkpoints.pop_front();
        }
    }

    fn checkpoint_at(&self, state: usize) -> Option<Rc<Machine>> {
        let found = self.checkpoints.iter().find(|kept| kept.state == state)?;
        Some(found.machine.clone())
    }
}

/// The state that one replica has reached.
#[derive(Clone)]
pub(crate) struct Cursor {
    tree: Rc<RefCell<Tree>>,
    state: usize,
}

impl Cursor {
    pub fn before_boot(installation: &Rc<Installation>) -> Self {
        let shared = CURRENT.with_borrow_mut(|current| {
            if current.borrow().bytes > STEP_BYTES_MAX {
                *current = Rc::default();
            }
            current.clone()
        });
        let mut tree = shared.borrow_mut();
        let root = tree.roots.iter().find(|(other, _)| other == installation);
        let state = root.map_or(tree.states.len(), |(_, state)| *state);
        if state == tree.states.len() {
            tree.states.push(State::default());
            tree.roots.push((installation.clone(), state));
        }
        Self {
            tree: shared.clone(),
            state,
        }
    }

    /// Advances by `stimulus` and returns the response, if an earlier replica has had it in this state.
    pub fn follow(&mut self, stimulus: &Stimulus) -> Option<Response> {
        let tree = self.tree.borrow();
        tree.states[self.state].next.iter().find_map(|next| {
            let step = tree.states[*next]
                .last_step
                .as_ref()
                .filter(|step| step.stimulus == *stimulus)?;
            self.state = *next;
            Some(step.response.clone())
        })
    }

    /// Advances by a step that a machine has made. Returns `None` if the tree is full.
    pub fn record(mut self, stimulus: Stimulus, response: &Response) -> Option<Self> {
        if self.follow(&stimulus).is_none() {
            let mut tree = self.tree.borrow_mut();
            tree.bytes += size_of_step(&stimulus, response);
            if tree.bytes > STEP_BYTES_MAX {
                return None;
            }
            let from = std::mem::replace(&mut self.state, tree.states.len());
            tree.states[from].next.push(self.state);
            let last_step = Some(Step {
                from,
                stimulus,
                response: response.clone(),
            });
            tree.states.push(State {
                last_step,
                next: Vec::new(),
            });
        }
        Some(self)
    }

    /// Returns a machine in this state, or `None` before the boot.
    pub fn restore(&self, installation: &Installation) -> Result<Option<Rc<Machine>>, RunnerError> {
        let mut tree = self.tree.borrow_mut();
        let (mut start, mut stimuli) = (self.state, Vec::new());
        while let (None, Some(step)) = (tree.checkpoint_at(start), &tree.states[start].last_step) {
            stimuli.push(&step.stimulus);
            start = step.from;
        }
        let mut machine = tree.checkpoint_at(start);
        let used = (start, machine.clone());
        for stimulus in stimuli.into_iter().rev() {
            installation.apply(&mut machine, stimulus)?;
        }
        for (state, machine) in [used, (self.state, machine.clone())] {
            if let Some(machine) = machine {
                tree.add_checkpoint(state, machine);
            }
        }
        Ok(machine)
    }
}
