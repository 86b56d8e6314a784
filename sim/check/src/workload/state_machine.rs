//! The `state-machine` check: a user's state machine is deterministic, keeps its invariant, and behaves
//! after a snapshot or a commit as if it had never restarted.
//!
//! The check applies the log to a [`Reference`], and compares every replica's results with it. It
//! follows the log that the replicas report. `log-replay` checks that they agree on that.

use synod_adapter::fact::value_hash;
use synod_adapter::workload::{MachineEvent, MachinePanic};

use super::applied_log::{AppliedLog, Placement};
use super::reference::Reference;
use super::{determinism, diagnosis, minimise};
use crate::checkers::checker::Checker;
use crate::checkers::filter::STATE_MACHINE;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, SignalMask};
use crate::panics::CaughtPanic;
use crate::reason::FailureReason;
use crate::trace::notice::Notice;

crate::reasons! {
    machine_panicked(method: Cause, operation: Context, message: Context, place: Cause, writes: Context) =
        "the state machine panicked in `{method}`{operation}: {message}{place}{writes}";
}

/// Checks a user's state machine.
#[derive(Default)]
pub struct StateMachineChecker {
    /// `None` unless the run's workload has a machine.
    log: Option<AppliedLog>,
    /// Built from `log` at its first use, because a user's machines cannot be copied.
    reference: Option<Reference>,
    checked: u64,
}

impl Clone for StateMachineChecker {
    fn clone(&self) -> Self {
        Self {
            log: self.log.clone(),
            reference: None,
            checked: self.checked,
        }
    }
}

impl StateMachineChecker {
    /// Returns the reason for `panic`, if it came from a user's machine. `writes` lists what led to it.
    pub(crate) fn of_panic(panic: &CaughtPanic, writes: Option<&str>) -> Option<FailureReason> {
        let MachinePanic {
            method,
            operation,
            message,
            ..
        } = MachinePanic::parse(&panic.message)?;
        let operation = match operation {
            "" => String::new(),
            operation => format!(" of `{operation}`"),
        };
        let place = panic.place.as_ref().map(|it| format!(" ({it})"));
        let [method, place] = [method, &place.unwrap_or_default()].map(FailureReason::text);
        let writes = writes
            .map(|it| format!("; writes: {it}"))
            .unwrap_or_default();
        Some(machine_panicked(
            method,
            operation,
            message.to_owned(),
            place,
            writes,
        ))
    }

    fn on_event(&mut self, event: &MachineEvent) -> CheckResult {
        let Some(log) = &mut self.log else {
            return Ok(());
        };
        if let MachineEvent::Applied { count, write, .. }
        | MachineEvent::Panicked { count, write } = event
        {
            match log.place(*count, write) {
                Placement::Known => {}
                Placement::Next => log.writes.push(write.clone()),
                Placement::Conflict => {
                    log.writes.splice(count.., [write.clone()]);
                    self.reference = None;
                }
                Placement::Gap => return Ok(()),
            }
        }
        let reference = self.reference.get_or_insert_with(|| Reference::new(log));
        if let Err(symptom) = reference.catch_up(log) {
            log.writes.truncate(reference.begun);
            return Err(minimise::reason_for(log, symptom));
        }
        self.checked += 1;
        let (count, restore) = match *event {
            MachineEvent::Applied {
                count,
                ref result,
                digest,
                restore,
                ..
            } => {
                let expected = reference.outcomes[count];
                if (value_hash(result), digest) == (expected.result, expected.digest) {
                    return Ok(());
                }
                (count + 1, restore)
            }
            MachineEvent::Restored { restore, state }
                if restore.at <= log.writes.len()
                    && state != Some(reference.state_after(restore.at)) =>
            {
                (restore.at, Some(restore))
            }
            _ => return Ok(()),
        };
        Err(diagnosis::of_difference(log, count, restore))
    }
}

impl Checker for StateMachineChecker {
    const NAME: &'static str = STATE_MACHINE;
    const HEARS: SignalMask = SignalMask::MACHINES;

    fn new(_: u8) -> Self {
        Self::default()
    }

    fn check_notice(&mut self, _: &ReferenceModel, notice: &Notice<'_>) -> CheckResult {
        match *notice {
            Notice::Workload {
                workload,
                has_machine: true,
            } => {
                self.log = Some(AppliedLog::new(workload));
                determinism::of_workload(workload).map_or(Ok(()), Err)
            }
            Notice::Machine { event, .. } => self.on_event(event),
            _ => Ok(()),
        }
    }

    fn applies(&self) -> bool {
        self.log.is_some()
    }

    fn checked(&self) -> u64 {
        self.checked
    }

    fn bytes(&self) -> u64 {
        self.log.as_ref().map_or(0, AppliedLog::bytes)
    }
}
