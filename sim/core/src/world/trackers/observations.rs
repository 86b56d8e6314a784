//! Collects the [`Observation`]s of a run's machines.

use std::collections::BTreeMap;

use synod_adapter::Node;
use synod_adapter::assert::collector;
use synod_adapter::internal::Observation;
use synod_reports::markers::LOGGED_ERROR;
use synod_reports::warnings::UNRECOGNISED_REPLY;

use super::Trackers;
use crate::world::context::Context;

/// The most lines of one kind that a run reports.
const LINES_MAX: usize = 32;

#[derive(Clone, Default)]
pub(crate) struct ObservationTracker {
    /// The first error of the runner. It ends the run.
    pub runner_error: Option<String>,
    /// Entries for the `milestones` of the run's record.
    pub markers: BTreeMap<String, u64>,
    /// The reported values of each part of the replicas' local states.
    pub local_state: BTreeMap<String, BTreeMap<Node, String>>,
}

impl Trackers {
    /// Handles an `observation` of the current step of `node`.
    pub fn observe(&mut self, ctx: &mut Context<'_>, node: Node, observation: Observation) {
        let seen = &mut self.observations;
        match observation {
            Observation::RunnerError(error) => _ = seen.runner_error.get_or_insert(error),
            Observation::UnrecognisedReply(reply) => seen.mark(UNRECOGNISED_REPLY, &reply),
            Observation::ErrorLine(line) => seen.mark(LOGGED_ERROR, &line),
            Observation::IndefiniteReply => self.answers.on_reply(node, ctx.now),
            Observation::AssertionDeclared(kind, name) => self.sometimes.declare(kind, name),
            Observation::AssertionEvaluated(kind, name, result) => {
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
            Observation::Exchange(_)
            | Observation::NoEvents(_)
            | Observation::LockReply(_)
            | Observation::CommandEnded(..) => {}
        }
    }
}

impl ObservationTracker {
    fn mark(&mut self, kind: &str, line: &str) {
        if self
            .markers
            .keys()
            .filter(|key| key.starts_with(kind))
            .count()
            < LINES_MAX
        {
            self.markers.insert(format!("{kind}{line}"), 1);
        }
    }
}
