//! Collects the [`Observation`]s of a run's machines.

use std::collections::BTreeMap;

use synod_adapter::Node;
use synod_adapter::assert::collector;
use synod_adapter::internal::{AssertionKind, ExitReport, Observation};
use synod_adapter::time::Instant;
use synod_reports::Family;

use super::Trackers;
use crate::world::context::Context;

/// The most lines of one kind that a run reports.
const LINES_MAX: usize = 32;

#[derive(Clone, Default)]
pub(crate) struct ObservationTracker {
    /// The first error of the runner. It ends the run.
    pub runner_error: Option<String>,
    /// Counts for the run's record. A family of lines has at most [`LINES_MAX`], each with the count 1.
    pub counts: BTreeMap<Family, BTreeMap<String, u64>>,
    /// The reported values of each part of the replicas' local states.
    pub local_state: BTreeMap<String, BTreeMap<Node, String>>,
    /// The last exit of each replica's server.
    pub exits: BTreeMap<Node, ExitReport>,
    /// The replica that has last violated an assertion.
    pub last_violator: Option<Node>,
    /// The time and the text of each replica's last reply that the clients' store does not exist.
    pub store_missing: BTreeMap<Node, (Instant, String)>,
    /// Whether the operator's command for an outage is running.
    pub is_recovering: bool,
    /// How that command has ended the last time, if it has failed.
    pub recovery_failure: Option<String>,
    /// The indexes of the current step's notes that are no lines of the engine's log, in order.
    pub runner_notes: Vec<usize>,
}

impl Trackers {
    /// Handles an `observation` of the current step of `node`.
    pub fn observe(&mut self, ctx: &mut Context<'_>, node: Node, observation: Observation) {
        let seen = &mut self.observations;
        match observation {
            Observation::RunnerError(error) => _ = seen.runner_error.get_or_insert(error),
            Observation::UnrecognisedReply(reply) => seen.mark(Family::UnrecognisedReply, reply),
            Observation::ErrorLine(line) => seen.mark(Family::LoggedError, line),
            Observation::Exit(report) => _ = seen.exits.insert(node, *report),
            Observation::DroppedInput(input) => seen.mark(Family::DroppedInput, input),
            Observation::RunnerNote(index) => seen.runner_notes.push(index),
            Observation::IndefiniteReply | Observation::LockReply(_) => {
                self.answers.on_reply(node, ctx.now)
            }
            Observation::StoreMissing(reply) => {
                _ = seen.store_missing.insert(node, (ctx.now, reply))
            }
            Observation::AssertionDeclared(kind, name) => self.sometimes.declare(kind, name),
            Observation::AssertionEvaluated(kind, name, result) => {
                if kind != AssertionKind::Sometimes && result.is_err() {
                    seen.last_violator = Some(node);
                }
                collector::record(kind, name, result.is_ok(), || {
                    result.err().unwrap_or_default()
                })
            }
            Observation::Maintained(fault) => {
                ctx.fault_counts.credit(fault);
                *ctx.counters.named.entry("maintenance").or_default() += 1;
                self.answers.on_disturbance();
            }
            Observation::LocalState(part, value) => {
                _ = seen
                    .local_state
                    .entry(part)
                    .or_default()
                    .insert(node, value)
            }
            Observation::CommandEnded(key, result) if key == "operator.recover" => {
                (seen.is_recovering, seen.recovery_failure) = (false, result.err());
            }
            Observation::Exchange(_)
            | Observation::WritePosition { .. }
            | Observation::Statement { .. }
            | Observation::CommandEnded(..) => {}
        }
    }
}

impl ObservationTracker {
    /// Returns whether the output at `index` of the current step is a note of the runner.
    pub fn is_runner_note(&self, index: usize) -> bool {
        self.runner_notes.binary_search(&index).is_ok()
    }

    /// Returns the keys of the warnings about dropped input.
    pub fn dropped_input(&self) -> impl Iterator<Item = String> {
        let inputs = self.counts.get(&Family::DroppedInput).into_iter().flatten();
        inputs.map(|(input, _)| Family::DroppedInput.key(input))
    }

    fn mark(&mut self, family: Family, line: String) {
        let lines = self.counts.entry(family).or_default();
        if lines.len() < LINES_MAX {
            lines.insert(line, 1);
        }
    }
}
