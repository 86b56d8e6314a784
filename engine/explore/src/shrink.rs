//! Replays and minimises a failing schedule.

use std::fmt;
use std::sync::Arc;

use synod_engine::ids::NodeId;
use synod_engine::message::Message;

use crate::cluster::{Action, Cluster, Flight, Setup};
use crate::search::{Found, step_of};
use crate::sort::sort;

/// An action that identifies its message independently of unrelated messages in flight. It keeps
/// its meaning when other actions are removed from the schedule.
#[derive(Clone, Copy, Debug)]
enum Named {
    /// Delivers, duplicates or drops the message of this link and kind that has `older` such
    /// messages ahead of it.
    Message {
        from: NodeId,
        to: NodeId,
        sort: usize,
        older: usize,
        fate: fn(usize) -> Action,
    },
    Other(Action),
}

impl Named {
    /// Converts an action that is about to be performed on `cluster`.
    fn of(cluster: &Cluster, action: Action) -> Self {
        let (at, fate): (usize, fn(usize) -> Action) = match action {
            Action::Deliver(at) => (at, Action::Deliver),
            Action::DeliverCopy(at) => (at, Action::DeliverCopy),
            Action::Drop(at) => (at, Action::Drop),
            other => return Self::Other(other),
        };
        let flight = &cluster.flights[at];
        let name = |flight: &Flight| (flight.from, flight.to, sort(&flight.message));
        let (from, to, sort) = name(flight);
        let older = cluster.flights[..at].iter();
        let older = older.filter(|other| name(other) == (from, to, sort));
        Self::Message {
            from,
            to,
            sort,
            older: older.count(),
            fate,
        }
    }

    /// Returns the action on `cluster`, or `None` if the message is not in flight.
    fn here(self, cluster: &Cluster) -> Option<Action> {
        match self {
            Self::Other(action) => Some(action),
            Self::Message {
                from,
                to,
                sort: of,
                older,
                fate,
            } => {
                let mut alike = cluster.flights.iter().enumerate().filter(|(_, flight)| {
                    (flight.from, flight.to, sort(&flight.message)) == (from, to, of)
                });
                alike.nth(older).map(|(at, _)| fate(at))
            }
        }
    }
}

/// A step of a replayed schedule, for display.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// A message was delivered.
    Heard {
        /// The sender.
        from: NodeId,
        /// The recipient.
        to: NodeId,
        /// The message.
        message: Arc<Message>,
    },
    /// Any other action.
    Did(Action),
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Heard { from, to, message } => {
                write!(f, "{to} receives from {from}: {message:?}")
            }
            Self::Did(Action::Deadline(node)) => write!(f, "{node}'s timer fires"),
            Self::Did(Action::Ask(node)) => write!(f, "{node} receives a command"),
            Self::Did(Action::Read(node)) => write!(f, "{node} receives a read"),
            Self::Did(Action::Promised(node)) => write!(f, "{node} persists its promise"),
            Self::Did(Action::Logged(node)) => write!(f, "{node} persists its log"),
            Self::Did(Action::LoggedOne(node)) => write!(f, "{node} persists one log record"),
            Self::Did(Action::Drop(_)) => write!(f, "a message is lost"),
            Self::Did(other) => write!(f, "{other:?}"),
        }
    }
}

/// The result of a replay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outcome {
    /// The violation, if there was one.
    pub broken: Option<String>,
    /// The steps taken, up to and including the violation.
    pub events: Vec<Event>,
    done: Vec<Action>,
}

/// Replays a schedule from the initial state, stopping at the first violation.
#[must_use]
pub fn replay(setup: &Setup, actions: &[Action]) -> Outcome {
    let names: Vec<Step> = actions.iter().map(|action| Step::Exact(*action)).collect();
    again(setup, &names).0
}

#[derive(Clone, Copy)]
enum Step {
    Exact(Action),
    Named(Named),
}

/// Runs the steps, skipping those whose message is not in flight. Also returns the performed steps
/// as [`Named`] actions.
fn again(setup: &Setup, steps: &[Step]) -> (Outcome, Vec<Named>) {
    let mut cluster = Cluster::new(Arc::new(setup.clone()));
    let mut outcome = Outcome {
        broken: None,
        events: Vec::new(),
        done: Vec::new(),
    };
    let mut names = Vec::new();
    for step in steps {
        let action = match step {
            Step::Exact(action) => Some(*action),
            Step::Named(name) => name.here(&cluster),
        };
        let Some(action) = action else {
            continue;
        };
        outcome.done.push(action);
        names.push(Named::of(&cluster, action));
        outcome.events.push(match action {
            Action::Deliver(at) | Action::DeliverCopy(at) => {
                let flight = &cluster.flights[at];
                Event::Heard {
                    from: flight.from,
                    to: flight.to,
                    message: flight.message.clone(),
                }
            }
            other => Event::Did(other),
        });
        if let Err(what) = step_of(&mut cluster, action) {
            outcome.broken = Some(what);
            break;
        }
    }
    (outcome, names)
}

/// Removes actions from a failing schedule while it still causes the same kind of violation. Uses
/// delta debugging (Zeller and Hildebrandt, 2002), down to single actions.
#[must_use]
pub fn shrink(setup: &Setup, found: &Found) -> Found {
    let same = |what: &str| kind(what) == kind(&found.what);
    let exact: Vec<Step> = found
        .actions
        .iter()
        .map(|action| Step::Exact(*action))
        .collect();
    let mut best = again(setup, &exact);
    let mut chunk = best.1.len().max(2) / 2;
    loop {
        let mut smaller = false;
        let mut at = 0;
        while at < best.1.len() {
            let rest = best.1.iter().enumerate();
            let rest = rest.filter(|(place, _)| !(at..at + chunk).contains(place));
            let rest: Vec<Step> = rest.map(|(_, name)| Step::Named(*name)).collect();
            let next = again(setup, &rest);
            if next.0.broken.as_deref().is_some_and(same) {
                (best, smaller) = (next, true);
            } else {
                at += chunk;
            }
        }
        if chunk == 1 && !smaller {
            break;
        }
        chunk = chunk.div_ceil(2);
    }
    Found {
        what: best.0.broken.unwrap_or_else(|| found.what.clone()),
        actions: best.0.done,
    }
}

/// Returns the kind of a violation: `contract NAME`, `panic`, or the name of a check.
fn kind(what: &str) -> &str {
    let until = if what.starts_with("contract ") { 2 } else { 1 };
    let end = what.match_indices([' ', ':']).nth(until - 1);
    end.map_or(what, |(end, _)| &what[..end])
}
