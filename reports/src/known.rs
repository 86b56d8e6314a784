//! Failures that are known: counted apart for as long as somebody answers for them, and never silent.

use serde::{Deserialize, Serialize};

use crate::record::Verdict;

/// A known failure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Known {
    /// Which: as a summary names it. With scenarios, a check's name stands for all its failures there but those
    /// of safety.
    pub fingerprint: String,
    /// Where: the names of scenarios. None: in all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scenarios: Vec<String>,
    /// Why it does not count, for people: an issue, a name.
    pub reason: String,
    /// The last day on which it does not count, as YYYY-MM-DD in UTC.
    pub until: String,
    /// Runs that failed so.
    #[serde(default)]
    pub runs: u64,
}

/// Whether this ends in a hash, as a fingerprint does and a check's name does not.
#[must_use]
pub fn is_fingerprint(text: &str) -> bool {
    let hash = text.rsplit('-').next().unwrap_or_default();
    hash.len() == 8 && u32::from_str_radix(hash, 16).is_ok()
}

impl Known {
    /// Whether it is that failure, of the verdict of that name, in that scenario.
    #[must_use]
    pub fn is(&self, fingerprint: &str, class: &str, scenario: &str) -> bool {
        if self.scenarios.is_empty() {
            return self.fingerprint == fingerprint;
        }
        // An audit finds stalls and lost writes under one name, and who knows of the first does
        // not mean the second.
        let check = fingerprint.rsplit_once('-').map(|(check, _)| check);
        let check = check.filter(|_| class != Verdict::Safety.name());
        self.scenarios.iter().any(|own| own == scenario)
            && [Some(fingerprint), check].contains(&Some(&self.fingerprint))
    }

    /// In a line.
    #[must_use]
    pub fn sentence(&self) -> String {
        let Self {
            fingerprint,
            scenarios,
            reason,
            until,
            runs,
        } = self;
        let came = match runs {
            0 => "did not come".to_owned(),
            1 => "came in 1 run".to_owned(),
            runs => format!("came in {runs} runs"),
        };
        let place = match &scenarios[..] {
            [] => String::new(),
            some => format!(" in {}", some.join(", ")),
        };
        let but = if is_fingerprint(fingerprint) {
            ""
        } else {
            ", but for failures of safety"
        };
        format!(
            "known until {until}, {came} and does not count: {fingerprint}{place}{but}: {reason}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn known(fingerprint: &str, scenarios: &[&str]) -> Known {
        Known {
            fingerprint: fingerprint.to_owned(),
            scenarios: scenarios.iter().map(ToString::to_string).collect(),
            reason: "#7".to_owned(),
            until: "2030-01-01".to_owned(),
            runs: 0,
        }
    }

    #[test]
    fn a_whole_check_is_known_in_the_scenarios_that_are_named_and_never_in_all() {
        let slow = "recovery-time-1b9c2d05";
        assert!(known("recovery-time", &["slow"]).is(slow, "liveness", "slow"));
        assert!(!known("recovery-time", &["slow"]).is(slow, "liveness", "weather"));
        assert!(!known("progress", &["slow"]).is(slow, "liveness", "slow"));
        assert!(!known("recovery-time", &[]).is(slow, "liveness", "slow"));
    }

    #[test]
    fn a_lost_write_is_known_by_its_fingerprint_alone() {
        let lost = "last-quorum-audit-1b9c2d05";
        assert!(!known("last-quorum-audit", &["slow"]).is(lost, "safety", "slow"));
        assert!(known(lost, &["slow"]).is(lost, "safety", "slow"));
    }
}
