//! Collects the [`Observation`]s of a run's machines.

use std::collections::BTreeMap;

use synod_adapter::internal::Observation;
use synod_reports::warnings::UNRECOGNISED_REPLY;

/// The most lines of one kind that a run reports.
const LINES_MAX: usize = 32;

#[derive(Clone, Default)]
pub(crate) struct ObservationTracker {
    /// The first error of the runner. It ends the run.
    pub runner_error: Option<String>,
    /// Entries for the `milestones` of the run's record.
    pub markers: BTreeMap<String, u64>,
}

impl ObservationTracker {
    pub fn record(&mut self, observation: Observation) {
        match observation {
            Observation::RunnerError(error) => _ = self.runner_error.get_or_insert(error),
            Observation::UnrecognisedReply(reply) => self.mark(UNRECOGNISED_REPLY, &reply),
            Observation::Exchange(_)
            | Observation::LockReply(_)
            | Observation::CommandEnded(..) => {}
        }
    }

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
