//! Displays and replays a counterexample.

use std::fmt;

use synod_engine::ids::NodeId;

use super::bounds::Plan;
use super::cell::{Input, Used};
use super::judge::judge;
use super::tables::{Said, Step, Tables};

/// One step of a counterexample.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Move {
    /// The replica that takes the step.
    pub node: NodeId,
    /// The replica's input.
    pub input: Input,
    /// The delivered message, if the input is a delivery.
    pub received: Option<Said>,
}

impl fmt::Display for Move {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node;
        if let Some(Said { from, message, .. }) = &self.received {
            let late = match self.input {
                Input::HearLate(_) => ", after its timeout,",
                _ => "",
            };
            return write!(f, "{node}{late} receives from {from}: {message:?}");
        }
        match self.input {
            Input::Patience => write!(f, "{node}'s timer fires"),
            Input::Campaign => write!(f, "{node} times out and campaigns"),
            Input::Ask => write!(f, "{node} receives a command"),
            Input::Read(below) => write!(f, "{node} receives a read that must see {below} slots"),
            Input::Beat => write!(f, "{node} sends a heartbeat"),
            Input::Promised => write!(f, "{node} persists its promise"),
            Input::LoggedOne => write!(f, "{node} persists one log record"),
            Input::Logged => write!(f, "{node} persists its log"),
            Input::Restart => write!(f, "{node} crashes and restarts"),
            Input::Damage => write!(f, "{node} crashes and restarts with a corrupt log"),
            Input::Hear(_) | Input::HearLate(_) | Input::Forget(_) => write!(f, "{:?}", self.input),
        }
    }
}

/// Replays a trace in a fresh world that discards no messages. Returns the violation, if any.
///
/// # Errors
/// The zero-based index of the first impossible step, such as the delivery of an unsent message.
pub fn replay(plan: &Plan, way: &[Move]) -> Result<Option<String>, usize> {
    let mut tables = Tables::new(*plan);
    let nodes = (0..plan.bounds.nodes).map(NodeId);
    let mut cells: Vec<u32> = nodes.map(|node| tables.first(node)).collect();
    for (at, step) in way.iter().enumerate() {
        let used = cells.iter().map(|cell| tables.cells[*cell as usize].used);
        let used = used.fold(Used::default(), Used::plus);
        let instant_sync = plan.instant_sync(used.restarts);
        let node = usize::from(step.node.0);
        let input = match (&step.received, step.input) {
            (Some(msg), input) => {
                let number = tables.message_number(msg.clone());
                if !tables.was_said(&cells, number, instant_sync) {
                    return Err(at);
                }
                match input {
                    Input::HearLate(_) => Input::HearLate(number),
                    _ => Input::Hear(number),
                }
            }
            (None, input) => input,
        };
        match tables.step(cells[node], input, instant_sync) {
            Step::Broken(violation) => return Ok(Some(tables.broken[violation as usize].clone())),
            Step::Idle | Step::Answers(_) => return Err(at),
            Step::Next(next, outputs) => {
                cells[node] = next;
                if let Err(what) = judge(&tables, &cells, node, outputs) {
                    return Ok(Some(what));
                }
            }
        }
    }
    Ok(None)
}
