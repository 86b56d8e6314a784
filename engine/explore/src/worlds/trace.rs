//! Displays and replays a counterexample.

use std::fmt;

use synod_engine::ids::NodeId;

use super::bounds::SearchConfig;
use super::cell::{ActionCounts, Input};
use super::checks::check_step;
use super::tables::{SentMessage, Step, Tables};
use crate::violation::Violation;

/// One step of a counterexample.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TraceStep {
    /// The replica that takes the step.
    pub node: NodeId,
    /// The replica's input.
    pub input: Input,
    /// The delivered message, if the input is a delivery.
    pub received: Option<SentMessage>,
}

impl fmt::Display for TraceStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node;
        if let Some(SentMessage { from, message, .. }) = &self.received {
            let late = match self.input {
                Input::DeliverAfterTimeout(_) => ", after its timeout,",
                _ => "",
            };
            return write!(f, "{node}{late} receives from {from}: {message:?}");
        }
        match self.input {
            Input::Timeout => write!(f, "{node}'s timer fires"),
            Input::Campaign => write!(f, "{node} times out and campaigns"),
            Input::Command => write!(f, "{node} receives a command"),
            Input::Read(below) => write!(f, "{node} receives a read that must see {below} slots"),
            Input::Reconfigure => write!(f, "{node} is asked to change the membership"),
            Input::Heartbeat => write!(f, "{node} sends a heartbeat"),
            Input::SyncPromise => write!(f, "{node} persists its promise"),
            Input::SyncOneRecord => write!(f, "{node} persists one log record"),
            Input::SyncLog => write!(f, "{node} persists its log"),
            Input::Restart => write!(f, "{node} crashes and restarts"),
            Input::RestartCorrupt => write!(f, "{node} crashes and restarts with a corrupt log"),
            Input::Deliver(_) | Input::DeliverAfterTimeout(_) | Input::Discard(_) => {
                write!(f, "{:?}", self.input)
            }
        }
    }
}

/// Replays a trace in a fresh world that discards no messages. Returns the violation, if any.
///
/// # Errors
/// The zero-based index of the first impossible step, such as the delivery of an unsent message.
pub fn replay(plan: &SearchConfig, way: &[TraceStep]) -> Result<Option<Violation>, usize> {
    let mut tables = Tables::new(*plan);
    let nodes = (0..plan.bounds.nodes).map(NodeId);
    let mut cells: Vec<u32> = nodes.map(|node| tables.initial_cell(node)).collect();
    for (at, step) in way.iter().enumerate() {
        let used = cells.iter().map(|cell| tables.cells[*cell as usize].used);
        let used = used.fold(ActionCounts::default(), ActionCounts::plus);
        let instant_sync = plan.instant_sync(used.restarts);
        let node = usize::from(step.node.0);
        let input = match (&step.received, step.input) {
            (Some(msg), input) => {
                let number = tables.intern_message(msg.clone());
                if !tables.is_deliverable(&cells, number, instant_sync) {
                    return Err(at);
                }
                match input {
                    Input::DeliverAfterTimeout(_) => Input::DeliverAfterTimeout(number),
                    _ => Input::Deliver(number),
                }
            }
            (None, input) => input,
        };
        match tables.step(cells[node], input, instant_sync) {
            Step::Panicked(violation) => {
                return Ok(Some(tables.panics[violation as usize].clone()));
            }
            Step::Idle | Step::Replies(_) => return Err(at),
            Step::Next(next, outputs) => {
                cells[node] = next;
                if let Err(what) = check_step(&tables, &cells, node, outputs) {
                    return Ok(Some(what));
                }
            }
        }
    }
    Ok(None)
}
