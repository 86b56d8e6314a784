//! Decides the verdict that users see for a run.
//!
//! [`run`](super::run) returns the *raw* verdict: the first failure of the run, exactly as it
//! occurred. Shrinking and explaining need that. The *final* verdict is what `synod sweep` and
//! `synod replay` report. The two differ only in these cases:
//!
//! | Case | Raw verdict | Final verdict |
//! |---|---|---|
//! | The failure named in `checks.fails` occurs | that failure | pass, with check and message kept |
//! | That failure is required in every run, but is absent | pass | [`Cause::MissingFailure`] |
//! | The simulator's own code panics | [`Cause::SubjectPanic`] | [`Cause::HarnessPanic`] |
//! | A panic escapes from the run, as during setup | the caller panics | either kind of panic |
//! | A requested re-run gives another outcome | not checked | [`Cause::Nondeterminism`] |
//!
//! No other module changes a verdict after a run has ended.

use synod_check::checkers::filter::{CheckFilter, EXPECTATION};
use synod_check::panics::catch_panic;
use synod_check::trace::event_record::TypedTrace;
use synod_check::verdict::{CRASH, DETERMINISM, HANG, HARNESS, OUT_OF_MEMORY, PANIC};
use synod_reports::fingerprint::FingerprintDetails;
use synod_reports::record::{RunRecord, Verdict};
use synod_reports::tally::EXPECTED_FAILURE;
use synod_scenario::choices::PPM_CERTAIN;
use synod_scenario::plan::{Plan, Step, Verb};

use super::{CheckScope, RunOutcome, RunSpec, determinism_check};
use crate::panic_origin::is_harness_location;

/// The cause of a failure that does not come from a checker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cause {
    /// The system under test panicked.
    SubjectPanic,
    /// The simulator itself panicked.
    HarnessPanic,
    /// The failure that the scenario expects did not occur.
    MissingFailure,
    /// Two executions of the same run had different outcomes.
    Nondeterminism,
    /// The run exceeded its time limit.
    Hang,
    /// The run killed its worker process.
    Crash,
    /// The run exceeded its memory limit.
    OutOfMemory,
}

impl Cause {
    /// All causes.
    pub const ALL: &[Self] = &[
        Self::SubjectPanic,
        Self::HarnessPanic,
        Self::MissingFailure,
        Self::Nondeterminism,
        Self::Hang,
        Self::Crash,
        Self::OutOfMemory,
    ];

    /// Returns the spelling of this cause in the `check` field of a result.
    pub const fn check_name(self) -> &'static str {
        match self {
            Self::SubjectPanic => PANIC,
            Self::HarnessPanic => HARNESS,
            Self::MissingFailure => EXPECTED_FAILURE,
            Self::Nondeterminism => DETERMINISM,
            Self::Hang => HANG,
            Self::Crash => CRASH,
            Self::OutOfMemory => OUT_OF_MEMORY,
        }
    }

    /// Returns the verdict of a run that failed for this cause.
    pub const fn verdict(self) -> Verdict {
        match self {
            Self::SubjectPanic | Self::HarnessPanic => Verdict::Panic,
            Self::MissingFailure => Verdict::Expectation,
            Self::Nondeterminism => Verdict::Nondeterministic,
            Self::Hang | Self::Crash | Self::OutOfMemory => Verdict::Lost,
        }
    }

    /// Parses the `check` field of a result. Returns `None` for the name of an ordinary check.
    pub fn from_check_name(check: &str) -> Option<Self> {
        let mut all = Self::ALL.iter().copied();
        all.find(|cause| cause.check_name() == check)
    }

    /// Returns the cause that `record` names, if any.
    pub fn of(record: &RunRecord) -> Option<Self> {
        record.check.as_deref().and_then(Self::from_check_name)
    }

    /// Marks `record` as failed for this cause.
    pub(super) fn fail(self, record: &mut RunRecord, message: String) {
        record.fail(self.verdict(), self.check_name(), &message);
    }
}

/// Whether the failure that a scenario expects (`checks.fails`) occurred in a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExpectedFailure {
    /// The scenario expects no failure, or the check that would report it is disabled.
    NotExpected,
    /// The expected failure occurred, so the run passes.
    Occurred,
    /// The expected failure did not occur.
    Absent,
}

impl ExpectedFailure {
    /// Returns the value of the `expected` field of a result line.
    pub const fn occurred(self) -> Option<bool> {
        match self {
            Self::NotExpected => None,
            Self::Occurred => Some(true),
            Self::Absent => Some(false),
        }
    }
}

/// Whether a run is executed a second time to check that it is deterministic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rerun {
    /// The run is executed once.
    Skip,
    /// The run is executed twice, and the outcomes must be equal.
    Compare,
}

/// The outcome of a run, with its final verdict.
#[derive(Clone, Debug)]
pub struct FinalOutcome {
    /// The outcome. Its record holds the final verdict.
    pub outcome: RunOutcome,
    /// Whether the scenario's expected failure occurred.
    pub expected_failure: ExpectedFailure,
}

/// Executes `spec` with `execute`, which returns a raw verdict, and decides the final verdict.
///
/// The first call of `execute` is the run itself. With [`Rerun::Compare`], one more
/// call checks determinism, and after a mismatch two more locate the divergence.
pub fn decide(
    spec: &RunSpec,
    rerun: Rerun,
    execute: &mut dyn FnMut(&RunSpec) -> RunOutcome,
) -> FinalOutcome {
    let mut execute = |spec: &RunSpec| {
        catch_panic(|| execute(spec)).unwrap_or_else(|panic| {
            let mut record = RunRecord::blank(&spec.plan.scenario, spec.plan.seed, Verdict::Pass);
            Cause::SubjectPanic.fail(&mut record, panic.to_string());
            RunOutcome::of(record)
        })
    };
    let mut outcome = execute(spec);
    // The re-run has a raw verdict, so compare the two before the first is changed.
    let mismatch = match rerun {
        Rerun::Skip => None,
        Rerun::Compare => determinism_check::mismatch(spec, &outcome, &mut execute),
    };
    let record = &mut outcome.record;
    attribute_panic(record, &outcome.trace);
    let expected_failure =
        apply_expected_failure(&spec.plan, &spec.check_filter, spec.checks, record);
    if let Some(message) = mismatch {
        Cause::Nondeterminism.fail(record, message);
    }
    if let Some(Cause::Nondeterminism | Cause::MissingFailure) = Cause::of(record) {
        // The final verdict has replaced the run's own failure.
        outcome.trace.failure = None;
    }
    FinalOutcome {
        outcome,
        expected_failure,
    }
}

/// Returns the check or the verdict class that `plan` expects to fail.
///
/// Returns `None` if the failure cannot be required: the named check is disabled, or it is
/// `expectation` and black-box checking skips some of the script's expectations.
pub fn required_failure<'a>(
    plan: &'a Plan,
    filter: &CheckFilter,
    scope: CheckScope,
) -> Option<&'a str> {
    let expected = plan.checks.expect_failure.as_deref()?;
    let is_check = super::checks().any(|check| check == expected);
    let is_white_box =
        |step: &Step| matches!(&step.verb, Verb::Expect { what, .. } if !what.is_client_visible());
    let is_partly_checked = expected == EXPECTATION
        && scope == CheckScope::Client
        && plan.script.iter().any(is_white_box);
    (!is_check || super::is_check_enabled(expected, scope, filter) && !is_partly_checked)
        .then_some(expected)
}

/// Attributes a panic to the harness if its location is in one of the harness crates.
fn attribute_panic(record: &mut RunRecord, trace: &TypedTrace) {
    if Cause::of(record) == Some(Cause::SubjectPanic)
        && let Some(site) = trace.involved(record).details.site
        && is_harness_location(&site)
    {
        Cause::HarnessPanic.fail(record, record.message().to_owned());
    }
}

/// Turns the expected failure into a pass, and its absence into a failure if every run must fail.
fn apply_expected_failure(
    plan: &Plan,
    filter: &CheckFilter,
    scope: CheckScope,
    record: &mut RunRecord,
) -> ExpectedFailure {
    let Some(expected) = plan.checks.expect_failure.as_deref() else {
        return ExpectedFailure::NotExpected;
    };
    let is_conclusive = record.verdict.is_failure() || record.verdict == Verdict::Pass;
    // A scenario names either a check or a verdict class.
    let matches = record.check.as_deref() == Some(expected)
        || (record.verdict.is_failure() && record.verdict.name() == expected);
    if is_conclusive && matches {
        record.verdict = Verdict::Pass;
        return ExpectedFailure::Occurred;
    }
    if required_failure(plan, filter, scope).is_none() {
        return ExpectedFailure::NotExpected;
    }
    let passed =
        record.verdict == Verdict::Pass || Cause::of(record) == Some(Cause::MissingFailure);
    if passed && plan.checks.at_least_ppm >= PPM_CERTAIN {
        let message = format!("the scenario expects `{expected}` to fail, but the run passed");
        Cause::MissingFailure.fail(record, message);
    } else if passed {
        // The sweep compares the share of failing runs with the scenario's minimum.
        record.verdict = Verdict::Pass;
        (record.check, record.message, record.fingerprint) = (None, None, None);
        record.identity = FingerprintDetails::default();
    }
    ExpectedFailure::Absent
}

#[cfg(test)]
mod tests;
