//! Replays and minimises a failing schedule.

use std::fmt;
use std::sync::Arc;

use synod_engine::ids::NodeId;
use synod_engine::message::Message;

use crate::cluster::{Action, Cluster, ClusterConfig, InFlightMessage};
use crate::message_kind::message_kind;
use crate::search::{Counterexample, checked_step};
use crate::violation::Violation;

/// An action that identifies its message independently of unrelated messages in flight. It keeps
/// its meaning when other actions are removed from the schedule.
#[derive(Clone, Copy, Debug)]
enum StableAction {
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

impl StableAction {
    /// Converts an action that is about to be performed on `cluster`.
    fn of(cluster: &Cluster, action: Action) -> Self {
        let (at, fate): (usize, fn(usize) -> Action) = match action {
            Action::Deliver(at) => (at, Action::Deliver),
            Action::DeliverCopy(at) => (at, Action::DeliverCopy),
            Action::Drop(at) => (at, Action::Drop),
            other => return Self::Other(other),
        };
        let flight = &cluster.in_flight[at];
        let name =
            |flight: &InFlightMessage| (flight.from, flight.to, message_kind(&flight.message));
        let (from, to, sort) = name(flight);
        let older = cluster.in_flight[..at].iter();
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
    fn resolve(self, cluster: &Cluster) -> Option<Action> {
        match self {
            Self::Other(action) => Some(action),
            Self::Message {
                from,
                to,
                sort: of,
                older,
                fate,
            } => {
                let mut alike = cluster.in_flight.iter().enumerate().filter(|(_, flight)| {
                    (flight.from, flight.to, message_kind(&flight.message)) == (from, to, of)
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
    Delivered {
        /// The sender.
        from: NodeId,
        /// The recipient.
        to: NodeId,
        /// The message.
        message: Arc<Message>,
    },
    /// Any other action.
    Other(Action),
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Delivered { from, to, message } => {
                write!(f, "{to} receives from {from}: {message:?}")
            }
            Self::Other(Action::Deadline(node)) => write!(f, "{node}'s timer fires"),
            Self::Other(Action::Command(node)) => write!(f, "{node} receives a command"),
            Self::Other(Action::Read(node)) => write!(f, "{node} receives a read"),
            Self::Other(Action::Reconfigure(node, voters, learners)) => {
                write!(
                    f,
                    "{node} is asked for the voters {voters:?} and the learners {learners:?}"
                )
            }
            Self::Other(Action::Greet(from, to)) => {
                write!(f, "{to} receives a greeting from {from}")
            }
            Self::Other(Action::SyncPromise(node)) => write!(f, "{node} persists its promise"),
            Self::Other(Action::SyncLog(node)) => write!(f, "{node} persists its log"),
            Self::Other(Action::SyncOneRecord(node)) => write!(f, "{node} persists one log record"),
            Self::Other(Action::Drop(_)) => write!(f, "a message is lost"),
            Self::Other(other) => write!(f, "{other:?}"),
        }
    }
}

/// The result of a replay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outcome {
    /// The violation, if there was one.
    pub broken: Option<Violation>,
    /// The steps taken, up to and including the violation.
    pub events: Vec<Event>,
    done: Vec<Action>,
}

/// Replays a schedule from the initial state, stopping at the first violation.
pub fn replay(setup: &ClusterConfig, actions: &[Action]) -> Outcome {
    let names: Vec<Step> = actions.iter().map(|action| Step::Exact(*action)).collect();
    run_steps(setup, &names).0
}

#[derive(Clone, Copy)]
enum Step {
    Exact(Action),
    Named(StableAction),
}

/// Runs the steps, skipping those whose message is not in flight. Also returns the performed steps
/// as [`StableAction`] actions.
fn run_steps(setup: &ClusterConfig, steps: &[Step]) -> (Outcome, Vec<StableAction>) {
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
            Step::Named(name) => name.resolve(&cluster),
        };
        let Some(action) = action else {
            continue;
        };
        outcome.done.push(action);
        names.push(StableAction::of(&cluster, action));
        outcome.events.push(match action {
            Action::Deliver(at) | Action::DeliverCopy(at) => {
                let flight = &cluster.in_flight[at];
                Event::Delivered {
                    from: flight.from,
                    to: flight.to,
                    message: flight.message.clone(),
                }
            }
            other => Event::Other(other),
        });
        if let Err(what) = checked_step(&mut cluster, action) {
            outcome.broken = Some(what);
            break;
        }
    }
    (outcome, names)
}

/// Removes actions from a failing schedule while it still causes the same kind of violation. Uses
/// delta debugging (Zeller and Hildebrandt, 2002), down to single actions.
pub fn shrink(setup: &ClusterConfig, found: &Counterexample) -> Counterexample {
    let same = |other: &Violation| other.check() == found.violation.check();
    let exact: Vec<Step> = found
        .actions
        .iter()
        .map(|action| Step::Exact(*action))
        .collect();
    let mut best = run_steps(setup, &exact);
    let mut chunk = best.1.len().max(2) / 2;
    loop {
        let mut smaller = false;
        let mut at = 0;
        while at < best.1.len() {
            let rest = best.1.iter().enumerate();
            let rest = rest.filter(|(place, _)| !(at..at + chunk).contains(place));
            let rest: Vec<Step> = rest.map(|(_, name)| Step::Named(*name)).collect();
            let next = run_steps(setup, &rest);
            if next.0.broken.as_ref().is_some_and(same) {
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
    Counterexample {
        violation: best.0.broken.unwrap_or_else(|| found.violation.clone()),
        actions: best.0.done,
    }
}
