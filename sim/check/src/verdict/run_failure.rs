//! The failure that ends a run.

use synod_adapter::process::{HANG_PREFIX, MISUSE_PREFIX};
use synod_reports::fingerprint::{fingerprint, with_note};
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
}

impl RunFailure {
    /// Creates a failure without a note.
    pub const fn new(class: Verdict, check: &'static str, reason: FailureReason) -> Self {
        Self {
            class,
            check,
            reason,
            note: None,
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
        if let Some(reason) = StateMachineChecker::of_panic(panic, None) {
            return Self::new(Verdict::Panic, StateMachineChecker::NAME, reason);
        }
        let (class, check, text) = if let Some(misuse) = panic.message.strip_prefix(MISUSE_PREFIX) {
            (Verdict::Panic, PORT, misuse.to_owned())
        } else if let Some(hang) = panic.message.strip_prefix(HANG_PREFIX) {
            (Verdict::Lost, HANG, hang.to_owned())
        } else if panic.message.starts_with("contract ") {
            (Verdict::Safety, CONTRACT, panic.to_string())
        } else {
            (Verdict::Panic, PANIC, panic.to_string())
        };
        Self::new(class, check, FailureReason::text(text))
    }

    /// Adds `note`, unless the failure already has one.
    #[must_use]
    pub fn with_note(mut self, note: Option<String>) -> Self {
        self.note = self.note.or(note);
        self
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
        // A note after a bare sentence hides the sentence's source location from the hash. Stored
        // fingerprints depend on that.
        record.identify(match self.reason.is_its_own_identity() {
            true => fingerprint(self.check, record.message()),
            false => self.reason.fingerprint(self.check),
        });
    }
}

/// Returns the typed form in which `failure` leaves its run.
pub fn involved_in(failure: &RunFailure) -> Involved {
    let (mut involved, in_fork) = (failure.reason.involved(), failure.reason.in_fork());
    involved.details.in_fork = in_fork.map(|text| with_note(text, failure.note.clone()));
    involved
}
