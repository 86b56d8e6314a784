//! Reduces a log with which a state machine fails to the writes that the failure needs.
//!
//! The shrinker of a run can only drop the workload's last operations. A failure of the machine needs no
//! cluster, so here any write can go.

use std::mem::discriminant;

use synod_adapter::workload::Raise;

use super::applied_log::AppliedLog;
use super::reference::{Reference, Symptom};
use crate::reason::FailureReason;

/// The number of writes after which the search ends with its best result so far, beyond those that
/// halving the log needs.
const WRITES_TRIED_MAX: usize = 10_000;

/// Returns the reason for the `symptom` that the reference shows with `log`, in terms of a short log.
pub(super) fn reason_for(log: &AppliedLog, symptom: Symptom) -> FailureReason {
    let kind = discriminant(&symptom);
    let (log, symptom) = reduce(log.clone(), symptom, |trial| {
        let mut reference = Reference::new(trial);
        let found = reference.catch_up(trial).err()?;
        (discriminant(&found) == kind).then_some((reference.begun, found))
    });
    symptom.into_reason(&log)
}

/// Removes writes from a `log` that shows `failure`, and returns the rest with its failure. `test`
/// returns the number of writes up to the failure of a log, and that failure.
pub(super) fn reduce<T>(
    mut log: AppliedLog,
    mut failure: T,
    test: impl Fn(&AppliedLog) -> Option<(usize, T)>,
) -> (AppliedLog, T) {
    let (mut length, mut tried) = (log.writes.len().div_ceil(2), 0);
    let budget = WRITES_TRIED_MAX + 4 * log.writes.len();
    while length > 0 && tried < budget {
        let (before, mut start) = (log.writes.len(), 0);
        while start < log.writes.len() && tried < budget {
            let mut trial = log.clone();
            let removed = start..log.writes.len().min(start + length);
            // A machine must not skip a version.
            let raises = log.writes[removed.clone()]
                .iter()
                .filter(|it| matches!(it.raise, Some(Raise::Machine(_))));
            trial.writes.splice(removed, raises.cloned());
            tried += trial.writes.len() + 1;
            match (trial.writes.len() < log.writes.len())
                .then(|| test(&trial))
                .flatten()
            {
                Some((count, found)) => {
                    trial.writes.truncate(count);
                    (log, failure) = (trial, found);
                }
                None => start += length,
            }
        }
        // A removal can make earlier writes removable too.
        if length > 1 || log.writes.len() == before {
            length /= 2;
        }
    }
    (log, failure)
}
