//! The failure that ends a run.

use synod_adapter::process::{HANG_PREFIX, MISUSE_PREFIX};
use synod_reports::fingerprint::{BEYOND_CONTRACT, CauseKind, FailureCause, with_note};
use synod_reports::record::{RunRecord, Verdict};

use super::inconclusive::InconclusiveReason;
use super::{HANG, PANIC, PORT};
use crate::checkers::checker::Checker;
use crate::checkers::filter::CONTRACT;
use crate::panics::CaughtPanic;
use crate::reason::{FailureReason, Involved};
use crate::workload::state_machine::StateMachineChecker;

/// The reason why a run did not pass, with the check that found it.
#[derive(Clone, Debug)]
pub struct RunFailure {
    /// The class of the failure.
    pub class: Verdict,
    /// The check's name.
    pub check: &'static str,
    /// The kind of failure, and what it is about.
    pub reason: FailureReason,
    /// The circumstances, which do not affect the fingerprint.
    pub note: Option<String>,
    /// Whether the run has faults outside the engine's fault model.
    is_beyond_model: bool,
}

impl RunFailure {
    /// Creates a failure without a note.
    pub const fn new(class: Verdict, check: &'static str, reason: FailureReason) -> Self {
        Self {
            class,
            check,
            reason,
            note: None,
            is_beyond_model: false,
        }
    }

    /// Creates a safety violation.
    pub const fn safety(check: &'static str, reason: FailureReason) -> Self {
        Self::new(Verdict::Safety, check, reason)
    }

    /// Creates the result of an inconclusive run.
    pub const fn undecided(cause: InconclusiveReason, reason: FailureReason) -> Self {
        Self::new(Verdict::Inconclusive, cause.name(), reason)
    }

    /// Classifies a panic in the system under test by the prefix of its message.
    ///
    /// A failed engine assertion (`contract `) is a safety violation. Misuse of the adapter
    /// interface (`port: `) is a panic under the check [`PORT`], and one in a user's state machine is
    /// under `state-machine`. Any other falls under [`PANIC`].
    pub fn of_panic(panic: &CaughtPanic) -> Self {
        let whole = FailureReason::text(panic.to_string());
        let (class, check, reason) = if let Some(exit) = &panic.exit {
            (
                Verdict::Panic,
                PANIC,
                FailureReason::of_exit(CauseKind::Panic, "", exit),
            )
        } else if let Some(reason) = StateMachineChecker::of_panic(panic, None) {
            (Verdict::Panic, StateMachineChecker::NAME, reason)
        } else if let Some(misuse) = panic.message.strip_prefix(MISUSE_PREFIX) {
            (Verdict::Panic, PORT, FailureReason::text(misuse))
        } else if let Some(hang) = panic.message.strip_prefix(HANG_PREFIX) {
            (Verdict::Lost, HANG, FailureReason::text(hang))
        } else if let Some(contract) = panic.message.strip_prefix("contract ") {
            let name = contract.split(':').next().unwrap_or_default();
            let cause = FailureCause::new(CauseKind::Contract, name);
            (Verdict::Safety, CONTRACT, whole.with_cause(cause))
        } else {
            (
                Verdict::Panic,
                PANIC,
                whole.with_cause(panic.cause(&panic.message)),
            )
        };
        Self::new(class, check, reason)
    }

    /// Adds `note`, unless the failure already has one.
    #[must_use]
    pub fn with_note(mut self, note: Option<String>) -> Self {
        self.note = self.note.or(note);
        self
    }

    /// Labels a failure of a run with faults outside the engine's fault model. It gets a fingerprint of its own.
    pub fn mark_beyond_model(&mut self) {
        let parts = vec![FailureReason::text(BEYOND_CONTRACT), self.reason.clone()];
        (self.reason, self.is_beyond_model) = (FailureReason::list(parts, ""), true);
    }

    /// Renders the message of a result record.
    pub fn message(&self) -> String {
        with_note(self.reason.to_string(), self.note.clone())
    }

    /// Makes this the failure of `record`.
    pub fn write_to(&self, record: &mut RunRecord) {
        record.verdict = self.class;
        record.check = Some(self.check.to_owned());
        record.message = Some(self.message());
        let cause = self.reason.involved().details.cause;
        record.identify(match &cause {
            Some(cause) => cause.fingerprint(self.is_beyond_model),
            None => self.reason.fingerprint(self.check),
        });
        let former = self
            .reason
            .former_fingerprint(self.check, self.note.clone());
        if former != record.fingerprint() {
            record.identity.former_fingerprint.get_or_insert(former);
        }
        record.identity.cause = cause.filter(|it| !it.is_symptom).map(|it| it.to_string());
    }
}

/// Returns the typed form in which `failure` leaves its run.
pub fn involved_in(failure: &RunFailure) -> Involved {
    let (mut involved, in_fork) = (failure.reason.involved(), failure.reason.in_fork());
    involved.details.in_fork = in_fork.map(|text| with_note(text, failure.note.clone()));
    involved
}
