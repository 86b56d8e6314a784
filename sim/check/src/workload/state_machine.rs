//! The `state-machine` check: a user's state machine is deterministic, keeps its invariant, and behaves
//! after a snapshot or a commit as if it had never restarted.
//!
//! The check applies the log to a [`Reference`], and compares every replica's results with it. It
//! follows the log that the replicas report. `log-replay` checks that they agree on that.

use std::collections::BTreeSet;

use synod_adapter::fact::value_hash;
use synod_adapter::ids::Node;
use synod_adapter::workload::{Machine, MachineEvent, MachinePanic, Release};
use synod_linearizability::history::operation::Text;

use super::applied_log::{AppliedLog, Placement};
use super::reference::Reference;
use super::{diagnosis, minimise, soak};
use crate::checkers::checker::Checker;
use crate::checkers::filter::STATE_MACHINE;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, SignalMask};
use crate::panics::CaughtPanic;
use crate::reason::FailureReason;
use crate::trace::event::Event;

crate::reasons! {
    machine_panicked(method: Cause, operation: Context, message: Context, place: Cause, writes: Context) =
        "the state machine panicked in `{method}`{operation}: {message}{place}{writes}";
}

/// A read that a replica's machine has answered.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ServedRead {
    count: usize,
    history: u64,
    operation: Text,
    /// The hash of the result.
    result: u64,
}

impl ServedRead {
    /// Repeats the read on a `machine` that has applied `count` writes, and has this `digest`.
    fn check(&self, log: &AppliedLog, machine: &Machine, digest: u64) -> CheckResult {
        let history = || {
            log.writes[..self.count]
                .iter()
                .fold(0, |all, it| it.extend_history(all))
        };
        // The replica may have applied writes that a crash has since undone.
        let fits =
            value_hash(&machine.read(&self.operation)) == self.result || self.history != history();
        match fits && machine.digest() == digest {
            true => Ok(()),
            false => Err(diagnosis::of_read(log, self.count, &self.operation)),
        }
    }
}

/// Checks a user's state machine.
#[derive(Default)]
pub struct StateMachineChecker {
    /// `None` unless the run's workload has a machine.
    log: Option<AppliedLog>,
    /// Built from `log` at its first use, because a user's machines cannot be copied.
    reference: Option<Reference>,
    /// The reads of replicas that were behind the reference.
    late_reads: BTreeSet<ServedRead>,
    /// Whether replicas run a previous release, which may lack or answer differently a read that is no audit read.
    has_previous_release: bool,
    checked: u64,
}

impl Clone for StateMachineChecker {
    fn clone(&self) -> Self {
        Self {
            log: self.log.clone(),
            reference: None,
            late_reads: self.late_reads.clone(),
            has_previous_release: self.has_previous_release,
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
        let reason = machine_panicked(method, operation, message.to_owned(), place, writes);
        Some(reason.with_cause(panic.cause(message)))
    }

    /// Returns the reason for a `panic` within the first `count` writes. Resumes one of the workload.
    pub(super) fn of_panic_in(
        panic: &CaughtPanic,
        log: &AppliedLog,
        count: usize,
    ) -> FailureReason {
        Self::of_panic(panic, Some(&log.list(count, None)))
            .unwrap_or_else(|| std::panic::resume_unwind(Box::new(panic.to_string())))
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
                if (value_hash(result), Some(digest)) == (expected.result, expected.digest) {
                    return Ok(());
                }
                (count + 1, restore)
            }
            MachineEvent::Read {
                count,
                history,
                ref operation,
                ref result,
                release,
                ..
            } if release == Release::Current || !self.has_previous_release => {
                let read = ServedRead {
                    count,
                    history,
                    operation: operation.clone(),
                    result: value_hash(result),
                };
                match reference.outcomes.last().and_then(|it| it.digest) {
                    Some(digest) if count == log.writes.len() => {
                        read.check(log, reference.machine(), digest)?
                    }
                    _ => _ = self.late_reads.insert(read),
                }
                return Ok(());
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
    const FAILS_WITHOUT_CLUSTER: bool = true;
    const SUBSCRIPTIONS: SignalMask = SignalMask::MACHINES;

    fn new(_: u8) -> Self {
        Self::default()
    }

    fn check_event(&mut self, _: &ReferenceModel, event: &Event<'_>) -> CheckResult {
        match *event {
            Event::Workload {
                workload,
                has_machine: true,
            } => {
                self.log = Some(AppliedLog::new(workload));
                self.has_previous_release = Machine::previous(workload).is_some();
                soak::result(workload)
            }
            Event::Machine { event, .. } => self.on_event(event),
            _ => Ok(()),
        }
    }

    fn check_end(&mut self, _: &ReferenceModel, _: &[Node]) -> CheckResult {
        let Some(log) = self.log.as_ref().filter(|_| !self.late_reads.is_empty()) else {
            return Ok(());
        };
        let (mut machine, mut applied) = (log.replay(0), 0);
        for read in std::mem::take(&mut self.late_reads) {
            let Some(missing) = log.writes.get(applied..read.count) else {
                break;
            };
            missing.iter().for_each(|write| drop(machine.apply(write)));
            applied = read.count;
            read.check(log, &machine, machine.digest())?;
        }
        Ok(())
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
