//! Failures that are known: counted apart for as long as somebody answers for them, and never silent.

use serde::{Deserialize, Serialize};

/// A known failure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Known {
    /// Which: as a summary names it. With scenarios, a check's name stands for all its failures there.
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

/// Whether one of these is that failure, in that scenario.
#[must_use]
pub fn is_among(known: &[Known], fingerprint: &str, scenario: &str) -> bool {
    known.iter().any(|known| known.is(fingerprint, scenario))
}

impl Known {
    /// Whether it is that failure, in that scenario.
    #[must_use]
    pub fn is(&self, fingerprint: &str, scenario: &str) -> bool {
        if self.scenarios.is_empty() {
            return self.fingerprint == fingerprint;
        }
        let check = fingerprint.rsplit_once('-').map(|(check, _)| check);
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
        format!("known until {until}, {came} and does not count: {fingerprint}{place}: {reason}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_whole_check_is_known_in_the_scenarios_that_are_named_and_never_in_all() {
        let known = |scenarios: &[&str]| Known {
            fingerprint: "recovery-time".to_owned(),
            scenarios: scenarios.iter().map(ToString::to_string).collect(),
            reason: "#7".to_owned(),
            until: "2030-01-01".to_owned(),
            runs: 0,
        };
        assert!(known(&["slow"]).is("recovery-time-1b9c2d05", "slow"));
        assert!(!known(&["slow"]).is("recovery-time-1b9c2d05", "weather"));
        assert!(!known(&["slow"]).is("agreement-1b9c2d05", "slow"));
        assert!(!known(&[]).is("recovery-time-1b9c2d05", "slow"));
    }
}
