//! The exit statuses, and their precedence.

use synod_check::verdict::HARNESS as HARNESS_CHECK;
use synod_reports::record::Verdict;

/// Every run passed.
pub const PASSED: u8 = 0;
/// A property was violated.
pub(crate) const FAILED: u8 = 1;
/// The command line is invalid, or an input cannot be read.
pub const USAGE: u8 = 2;
/// A checker's budget or a run's event budget ran out, or a reproducer passes with other system files.
pub(crate) const INCONCLUSIVE: u8 = 3;
/// Nothing ran, or a required fault, milestone or check never occurred.
pub(crate) const VACUOUS: u8 = 4;
/// Two executions of the same run had different digests.
pub(crate) const NONDETERMINISTIC: u8 = 5;
/// Synod itself failed, or could not write its output.
pub(crate) const HARNESS: u8 = 70;
/// The command was interrupted. The results so far are kept.
pub(crate) const INTERRUPTED: u8 = 130;

/// The statuses in order of precedence, highest first.
const PRECEDENCE: [u8; 6] = [
    HARNESS,
    NONDETERMINISTIC,
    FAILED,
    INTERRUPTED,
    VACUOUS,
    INCONCLUSIVE,
];

/// Returns the status with the highest precedence, or [`PASSED`] if there is none. [`USAGE`] has no
/// precedence and is ignored.
pub(crate) fn worst(statuses: &[u8]) -> u8 {
    let found = PRECEDENCE
        .into_iter()
        .find(|status| statuses.contains(status));
    found.unwrap_or(PASSED)
}

/// Returns the exit status of one run. `check` is the check that failed, if any.
pub(crate) fn run_status(verdict: Verdict, check: Option<&str>) -> u8 {
    match verdict {
        _ if check == Some(HARNESS_CHECK) => HARNESS,
        Verdict::Pass | Verdict::Excused => PASSED,
        Verdict::Safety
        | Verdict::Liveness
        | Verdict::Expectation
        | Verdict::Panic
        | Verdict::Lost => FAILED,
        Verdict::Inconclusive => INCONCLUSIVE,
        Verdict::Vacuous => VACUOUS,
        Verdict::Nondeterministic => NONDETERMINISTIC,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use synod_reports::summary::{Failure, ResourceUsage, Vacuity};
    use synod_reports::tally::Tally;

    use super::*;

    #[test]
    fn worst_returns_the_status_with_the_highest_precedence() {
        assert_eq!(worst(&[INCONCLUSIVE, FAILED, PASSED]), FAILED);
        assert_eq!(worst(&[FAILED, HARNESS]), HARNESS);
        assert_eq!(worst(&[PASSED]), PASSED);
    }

    fn summary_status(summary: &synod_reports::summary::Summary) -> u8 {
        synod_reports::verdict::SweepVerdict::of(summary)
            .status()
            .exit_code()
    }

    #[test]
    fn summary_status_follows_the_precedence() {
        let mut summary = Tally::new().finish(&BTreeMap::new(), ResourceUsage::default(), false);
        assert_eq!(summary_status(&summary), VACUOUS, "nothing ran");
        summary.runs = 100;
        summary.verdicts.pass = 90;
        summary.verdicts.excused = 10;
        assert_eq!(summary_status(&summary), PASSED);
        summary.verdicts.inconclusive = 1;
        assert_eq!(summary_status(&summary), INCONCLUSIVE);
        summary.vacuous.push(Vacuity {
            what: "fault".to_owned(),
            name: "kill".to_owned(),
            scenario: None,
            runs: 200,
        });
        assert_eq!(summary_status(&summary), VACUOUS);
        summary.interrupted = true;
        assert_eq!(summary_status(&summary), INTERRUPTED);
        summary.verdicts.liveness = 1;
        assert_eq!(summary_status(&summary), FAILED);
        summary.verdicts.nondeterministic = 1;
        assert_eq!(summary_status(&summary), NONDETERMINISTIC);
        let text = String::new;
        summary.failures.push(Failure {
            fingerprint: text(),
            identity: Default::default(),
            class: text(),
            check: HARNESS_CHECK.to_owned(),
            message: text(),
            scenario: text(),
            seed: 0,
            count: 1,
            repro: None,
        });
        assert_eq!(summary_status(&summary), HARNESS);
    }
}
