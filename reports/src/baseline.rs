//! Compares the failures of a sweep with those of an earlier one, its *baseline*.

use serde::{Deserialize, Serialize};

use crate::interval::{SIGNIFICANCE, fisher};
use crate::summary::{Failure, Summary};
use crate::table::{count, grouped};

/// The relation of a failure to the baseline.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum FailureStatus {
    /// Only this sweep has the failure.
    New,
    /// Both sweeps have it.
    Ongoing,
    /// Only the baseline has it, and chance is an unlikely reason.
    Gone,
    /// Only the baseline has it, but this sweep has too few runs to tell.
    NotSeen,
}

impl FailureStatus {
    /// Returns the name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Ongoing => "ongoing",
            Self::Gone => "gone",
            Self::NotSeen => "not seen",
        }
    }
}

/// A failure that only the baseline has.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct AbsentFailure {
    /// The failure in the baseline.
    pub failure: Failure,
    /// `gone` or `not-seen`.
    pub status: FailureStatus,
    /// The baseline's runs of the scenarios that had the failure.
    pub baseline_runs: u64,
    /// This sweep's runs of those scenarios that could have shown it, because they had no other failure.
    pub runs: u64,
}

/// The result of a comparison.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct BaselineComparison {
    /// The fingerprints of this sweep that the baseline lacks. Its other failures are ongoing.
    pub new: Vec<String>,
    /// The failures that only the baseline has.
    pub absent: Vec<AbsentFailure>,
}

fn is_same(earlier: &Failure, failure: &Failure) -> bool {
    earlier.general_fingerprint() == failure.general_fingerprint()
        || failure.identity.former_fingerprint.as_ref() == Some(&earlier.fingerprint)
}

impl BaselineComparison {
    /// Compares `summary` with `baseline`. Its runs say nothing about the `disabled` checks.
    pub fn of(baseline: &Summary, summary: &Summary, disabled: &[&str]) -> Self {
        let (earlier, failures) = (&baseline.failures, &summary.failures);
        let new = failures
            .iter()
            .filter(|it| !earlier.iter().any(|old| is_same(old, it)));
        let absent = earlier
            .iter()
            .filter(|old| !failures.iter().any(|it| is_same(old, it)));
        Self {
            new: new.map(|it| it.fingerprint.clone()).collect(),
            absent: absent
                .map(|it| AbsentFailure::of(it, baseline, summary, disabled))
                .collect(),
        }
    }

    /// Returns whether `failure`, which this sweep has, is new or ongoing.
    pub fn status_of(&self, failure: &Failure) -> FailureStatus {
        match self.new.contains(&failure.fingerprint) {
            true => FailureStatus::New,
            false => FailureStatus::Ongoing,
        }
    }
}

impl AbsentFailure {
    fn of(failure: &Failure, baseline: &Summary, summary: &Summary, disabled: &[&str]) -> Self {
        let (mut baseline_runs, mut runs, mut chance) = (0, 0, 1.0);
        for (scenario, earlier) in &baseline.scenarios {
            let Some(&failed) = earlier.failures.get(&failure.fingerprint) else {
                continue;
            };
            let now = summary
                .scenarios
                .get(scenario)
                .filter(|_| !disabled.contains(&&*failure.check));
            let clean = now.map_or(0, |it| it.runs.saturating_sub(it.failures.values().sum()));
            chance *= fisher((failed, earlier.runs), (0, clean));
            (baseline_runs, runs) = (baseline_runs + earlier.runs, runs + clean);
        }
        Self {
            failure: Failure {
                repro: None,
                ..failure.clone()
            },
            status: if chance <= SIGNIFICANCE {
                FailureStatus::Gone
            } else {
                FailureStatus::NotSeen
            },
            baseline_runs,
            runs,
        }
    }

    /// Returns the counts that support the status.
    pub fn evidence(&self) -> String {
        let caveat = match self.status {
            FailureStatus::Gone => "",
            _ => ", which are too few to call it gone",
        };
        format!(
            "it occurred in {} of {} of its scenarios in the baseline, and now in none of {}{caveat}",
            grouped(self.failure.count),
            count(self.baseline_runs, "run"),
            grouped(self.runs)
        )
    }

    /// Describes the failure and its status in one line.
    pub fn describe(&self) -> String {
        let Failure {
            fingerprint,
            identity,
            message,
            ..
        } = &self.failure;
        let what = identity
            .cause
            .as_deref()
            .or(message.lines().next())
            .unwrap_or_default();
        format!(
            "{}: {what:.120} [{fingerprint}]; {}",
            self.status.name(),
            self.evidence()
        )
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::line::tests::line;
    use crate::record::Verdict;
    use crate::summary::ResourceUsage;
    use crate::tally::Tally;

    /// Returns a sweep of `runs` runs, of which the first fail `checks`.
    fn sweep(scenario: &str, runs: u64, checks: &[&str]) -> Summary {
        let mut tally = Tally::new();
        for seed in 0..runs {
            tally.add(&match checks.get(seed as usize) {
                Some(check) => line(scenario, seed).ending_in(Verdict::Safety, check, "x"),
                None => line(scenario, seed),
            });
        }
        tally.finish(&BTreeMap::new(), ResourceUsage::default(), false)
    }

    #[test]
    fn a_failure_is_new_unless_the_baseline_has_its_current_or_former_fingerprint() {
        let (baseline, mut now) = (sweep("s", 9, &["a", "b"]), sweep("s", 9, &["a", "c", "d"]));
        now.failures[1].identity.former_fingerprint =
            Some(baseline.failures[1].fingerprint.clone());
        let found = BaselineComparison::of(&baseline, &now, &[]);
        assert_eq!(found.new, [now.failures[2].fingerprint.clone()]);
        assert_eq!(found.absent, []);
    }

    #[test]
    fn a_failure_is_gone_only_after_enough_runs_that_could_have_shown_it() {
        let status = |failed: usize, now: Summary| {
            BaselineComparison::of(&sweep("s", 20, &vec!["agreement"; failed]), &now, &[]).absent[0]
                .status
        };
        assert_eq!(status(1, sweep("s", 379, &[])), FailureStatus::NotSeen);
        assert_eq!(status(1, sweep("s", 380, &[])), FailureStatus::Gone);
        assert_eq!(status(5, sweep("s", 20, &[])), FailureStatus::Gone);
        assert_eq!(
            status(5, sweep("s", 20, &["early"; 18])),
            FailureStatus::NotSeen
        );
        assert_eq!(status(5, sweep("other", 400, &[])), FailureStatus::NotSeen);
        let unchecked =
            BaselineComparison::of(&sweep("s", 20, &["a"; 5]), &sweep("s", 400, &[]), &["a"]);
        assert_eq!(unchecked.absent[0].status, FailureStatus::NotSeen);
    }
}
