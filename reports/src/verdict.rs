//! The verdict of a sweep, with its reasons. The exit status and every report derive from it.

use serde::{Deserialize, Serialize};

use crate::summary::Summary;
use crate::table::count;

/// The check under which a panic of the simulator is reported.
const HARNESS_CHECK: &str = "harness";

/// How a sweep ended. An earlier variant takes precedence over a later one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// Synod itself failed, or could not write its results.
    Broken,
    /// Two executions of a run differed.
    Nondeterministic,
    /// A run failed, a known failure is ambiguous, or a tracked cost changed.
    Failed,
    /// A merge lacks shards.
    Incomplete,
    /// The sweep ended early.
    Interrupted,
    /// The sweep did not test all that it must.
    Vacuous,
    /// A run reached a limit before its verdict, or the sweep before a named scenario.
    Inconclusive,
    /// None of the above applies.
    Passed,
}

impl Status {
    /// Returns the name in reports and in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Broken => "broken",
            Self::Nondeterministic => "nondeterministic",
            Self::Failed => "failed",
            Self::Incomplete => "incomplete",
            Self::Interrupted => "interrupted",
            Self::Vacuous => "vacuous",
            Self::Inconclusive => "inconclusive",
            Self::Passed => "passed",
        }
    }

    /// Returns the exit code of `sweep` and `merge`.
    pub const fn exit_code(self) -> u8 {
        match self {
            Self::Broken => 70,
            Self::Nondeterministic => 5,
            Self::Failed => 1,
            Self::Incomplete => 2,
            Self::Interrupted => 130,
            Self::Vacuous => 4,
            Self::Inconclusive => 3,
            Self::Passed => 0,
        }
    }
}

/// A kind of reason why a sweep did not pass.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ReasonKind {
    /// The simulator panicked, no worker started, or a file could not be read or written.
    HarnessError,
    /// Two executions of a run differed.
    Nondeterminism,
    /// Runs failed, and no known failure matches them.
    FailedRuns,
    /// A known failure has a fingerprint of an earlier release that covers several causes.
    AmbiguousKnownFailure,
    /// A figure of `--track` changed by more than its bound.
    CostDrift,
    /// A merge lacks shards.
    MissingShards,
    /// The sweep, or one of its shards, ended early.
    Interruption,
    /// There were no runs, all were excused, or some were vacuous.
    NothingTested,
    /// A required fault, milestone, check or operation was not exercised.
    Unexercised,
    /// Runs reached a limit before their verdict.
    InconclusiveRuns,
    /// The time limit ended the sweep before a named scenario or reproducer had a run.
    UnrunScenarios,
    /// All runs ended, but shrinking did not. A failed sweep then has the exit code of an interrupted one.
    InterruptedShrinking,
}

impl ReasonKind {
    /// Returns the status of a sweep whose most serious reason is of this kind.
    pub const fn status(self) -> Status {
        match self {
            Self::HarnessError => Status::Broken,
            Self::Nondeterminism => Status::Nondeterministic,
            Self::FailedRuns | Self::AmbiguousKnownFailure | Self::CostDrift => Status::Failed,
            Self::MissingShards => Status::Incomplete,
            Self::Interruption | Self::InterruptedShrinking => Status::Interrupted,
            Self::NothingTested | Self::Unexercised => Status::Vacuous,
            Self::InconclusiveRuns | Self::UnrunScenarios => Status::Inconclusive,
        }
    }

    /// Returns whether the reason only counts entries that the summary lists one by one.
    pub(crate) const fn is_itemised(self) -> bool {
        matches!(
            self,
            Self::FailedRuns | Self::Unexercised | Self::InconclusiveRuns
        )
    }
}

/// A reason why a sweep did not pass.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Reason {
    /// The kind of the reason.
    pub kind: ReasonKind,
    /// A sentence for the reader. Its wording is not stable.
    pub message: String,
}

/// The verdict of a sweep.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct SweepVerdict {
    /// The status of the most serious reason.
    status: Status,
    /// The exit code of the command.
    exit_code: u8,
    /// Every reason why the sweep did not pass, most serious first.
    reasons: Vec<Reason>,
    /// Warnings about known failures and tracked costs. They do not affect the status.
    warnings: Vec<String>,
}

impl SweepVerdict {
    /// Returns the verdict on the runs. The caller [adds](Self::add) what a summary does not show.
    pub fn of(summary: &Summary) -> Self {
        use ReasonKind as Kind;
        let mut verdict = Self {
            status: Status::Passed,
            exit_code: Status::Passed.exit_code(),
            reasons: Vec::new(),
            warnings: Vec::new(),
        };
        for (sentence, is_ambiguous) in summary.known.iter().flat_map(|it| it.outdated()) {
            match is_ambiguous {
                true => verdict.add(Kind::AmbiguousKnownFailure, sentence),
                false => verdict.warn([sentence]),
            }
        }
        let runs = &summary.verdicts;
        let differing = runs.nondeterministic.max(summary.determinism.mismatched);
        let failed = runs.failed().saturating_sub(summary.known_runs());
        let unexercised = summary.vacuous.len() as u64;
        for (kind, number, noun, predicate) in [
            (
                Kind::Nondeterminism,
                differing,
                "run",
                "differed when repeated",
            ),
            (Kind::FailedRuns, failed, "run", "failed"),
            (Kind::NothingTested, runs.vacuous, "run", "tested nothing"),
            (
                Kind::Unexercised,
                unexercised,
                "coverage requirement",
                "remained unmet",
            ),
            (
                Kind::InconclusiveRuns,
                runs.inconclusive,
                "run",
                "reached no verdict",
            ),
        ] {
            if number > 0 {
                verdict.add(kind, format!("{} {predicate}", count(number, noun)));
            }
        }
        if summary.failures.iter().any(|it| it.check == HARNESS_CHECK) {
            let message = "the simulator panicked; see the `harness` failure for the message";
            verdict.add(Kind::HarnessError, message);
        }
        if let Some(message) = crate::ledger::unrun(summary) {
            verdict.add(Kind::UnrunScenarios, message);
        }
        if summary.interrupted {
            verdict.add(Kind::Interruption, "some runs have no result");
        }
        if summary.runs == 0 {
            verdict.add(Kind::NothingTested, "nothing ran");
        } else if runs.excused == summary.runs {
            let message = "every run was excused, so none shows that the cluster recovers";
            verdict.add(Kind::NothingTested, message);
        }
        verdict
    }

    /// Adds a reason, unless the verdict already has it.
    pub fn add(&mut self, kind: ReasonKind, message: impl Into<String>) {
        let message = message.into();
        let reason = Reason { kind, message };
        if !self.reasons.contains(&reason) {
            self.reasons.push(reason);
            self.reasons.sort_by_key(|it| it.kind);
            self.status = self.status.min(kind.status());
            let is_cut_short = self
                .reasons
                .iter()
                .any(|it| it.kind == ReasonKind::InterruptedShrinking);
            self.exit_code = match self.status {
                Status::Failed if is_cut_short => Status::Interrupted.exit_code(),
                status => status.exit_code(),
            };
        }
    }

    /// Returns the exit code of the command.
    pub const fn exit_code(&self) -> u8 {
        self.exit_code
    }

    /// Adds warnings, which do not affect the status.
    pub fn warn(&mut self, warnings: impl IntoIterator<Item = String>) {
        self.warnings.extend(warnings);
    }

    /// Returns the status of the most serious reason.
    pub const fn status(&self) -> Status {
        self.status
    }

    /// Returns the reasons, most serious first. A sweep that passed has none.
    pub fn reasons(&self) -> &[Reason] {
        &self.reasons
    }

    /// Returns the warnings.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Returns a sentence for each reason and each warning.
    pub(crate) fn sentences(&self) -> Vec<String> {
        let reasons = self.reasons.iter().map(|it| it.message.clone());
        let warnings = self.warnings.iter().map(|it| format!("warning: {it}"));
        reasons.chain(warnings).collect()
    }
}
