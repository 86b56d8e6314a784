//! Reduces a log with which a state machine fails to the writes that the failure needs.
//!
//! The shrinker of a run can only drop the workload's last operations. A failure of the machine needs no
//! cluster, so here any write can go.

use std::mem::discriminant;

use super::applied_log::AppliedLog;
use super::reference::{Reference, Symptom};
use crate::reason::FailureReason;

/// The number of writes after which the search ends with its best result so far.
const WRITES_TRIED_MAX: usize = 10_000;

/// Returns the reason for the `symptom` that the reference shows with `log`, in terms of a short log.
pub(super) fn reason_for(log: &AppliedLog, mut symptom: Symptom) -> FailureReason {
    let (mut log, mut tried) = (log.clone(), 0);
    let mut length = log.writes.len().div_ceil(2);
    while length > 0 && tried < WRITES_TRIED_MAX {
        let (before, mut start) = (log.writes.len(), 0);
        while start < log.writes.len() && tried < WRITES_TRIED_MAX {
            let mut trial = log.clone();
            trial
                .writes
                .drain(start..log.writes.len().min(start + length));
            tried += trial.writes.len() + 1;
            let mut reference = Reference::new(&trial);
            match reference.catch_up(&trial) {
                Err(found) if discriminant(&found) == discriminant(&symptom) => {
                    trial.writes.truncate(reference.begun);
                    (log, symptom) = (trial, found);
                }
                _ => start += length,
            }
        }
        // A removal can make earlier writes removable too.
        if length > 1 || log.writes.len() == before {
            length /= 2;
        }
    }
    symptom.into_reason(&log)
}
