//! Known failures. Until its expiry date, a known failure is reported but does not fail the sweep.

use serde::{Deserialize, Serialize};

use crate::aliases::{CHECKS, SCENARIOS};
use crate::fingerprint::scoped;
use crate::record::Verdict;
use crate::summary::Failure;

/// A known failure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(rename = "Known"))]
pub struct KnownFailure {
    /// The failure's fingerprint, as shown in a summary. If `scenarios` is not empty, this may be a
    /// check's name, which matches all of that check's failures except safety violations.
    pub fingerprint: String,
    /// The scenarios to which the entry applies. Empty means all scenarios.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scenarios: Vec<String>,
    /// Why the failure is tolerated, such as a link to an issue.
    pub reason: String,
    /// The last day on which the failure is tolerated, as YYYY-MM-DD in UTC.
    pub until: String,
    /// The number of runs that failed in this way.
    #[serde(default)]
    pub runs: u64,
    /// The `log` or `message` of the entry. If present, `fingerprint` is [`Pattern::fingerprint`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pattern: Option<Pattern>,
}

/// A regular expression that limits a known failure. A run that has it gets a fingerprint of its own,
/// and the entry matches only that one. The other runs stay a separate failure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Pattern {
    /// The fingerprint that the user wrote.
    pub general: String,
    /// The text in which the expression is searched.
    pub searched: Searched,
    /// The expression. An invalid one, from an edited `run.json`, matches nothing.
    pub regex: String,
}

/// The lines of a run's event log, or its failure message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the type's comment names both")]
pub enum Searched {
    Log,
    Message,
}

impl Pattern {
    /// Returns the fingerprint of the runs that have the pattern.
    pub fn fingerprint(&self) -> String {
        scoped(&self.general, &self.regex)
    }
}

/// Returns whether `text` is a fingerprint and not a check's name, that is, ends in a hash.
pub fn is_fingerprint(text: &str) -> bool {
    let hash = text.rsplit('-').next().unwrap_or_default();
    hash.len() == 8 && u32::from_str_radix(hash, 16).is_ok()
}

impl KnownFailure {
    /// Returns whether this entry matches a failure in `scenario`. `class` is the verdict's name.
    pub fn matches(&self, fingerprint: &str, class: &str, scenario: &str) -> bool {
        let is_same =
            self.fingerprint == fingerprint || self.is_unscoped_form_of(fingerprint, scenario);
        if self.scenarios.is_empty() {
            return is_same;
        }
        // An audit reports both stalls and lost writes under one check name. Tolerating the stalls
        // must not hide the lost writes.
        let check = fingerprint.rsplit_once('-').map(|(check, _)| check);
        let check = check.filter(|_| class != Verdict::Safety.name());
        self.scenarios.iter().any(|own| own == scenario)
            && (is_same || check == Some(&self.fingerprint))
    }

    /// Returns whether the entry names an unmet expectation of `scenario` by its unscoped fingerprint.
    fn is_unscoped_form_of(&self, fingerprint: &str, scenario: &str) -> bool {
        scoped(&self.fingerprint, scenario) == fingerprint
    }

    /// Returns a warning with a replacement for each of `failures` that the entry would also match
    /// in any other scenario, although it is specific to its own.
    pub(crate) fn ambiguities(&self, failures: &[Failure]) -> impl Iterator<Item = String> {
        let is_ambiguous = |it: &&Failure| {
            self.scenarios.is_empty()
                && self.pattern.is_none()
                && self.is_unscoped_form_of(&it.fingerprint, &it.scenario)
        };
        failures.iter().filter(is_ambiguous).map(|failure| {
            format!(
                "the known failure {} is ambiguous: it excuses similar expectations in all \
                 scenarios. Replace it with fingerprint = {:?} and scenarios = [{:?}]",
                self.fingerprint,
                failure.fingerprint,
                SCENARIOS.shown(&failure.scenario)
            )
        })
    }

    /// Describes the entry in one line.
    pub fn describe(&self) -> String {
        let Self {
            fingerprint,
            scenarios,
            reason,
            until,
            runs,
            pattern,
        } = self;
        let limit = pattern.as_ref().map_or(String::new(), |it| {
            let phrase = match it.searched {
                Searched::Log => "that log",
                Searched::Message => "whose message has",
            };
            format!(" [the runs of {} {phrase}: {}]", it.general, it.regex)
        });
        let occurrences = match runs {
            0 => "no run".to_owned(),
            1 => "1 run".to_owned(),
            runs => format!("{runs} runs"),
        };
        let place = match &scenarios[..] {
            [] => String::new(),
            some => format!(" in {}", SCENARIOS.list(some)),
        };
        let fingerprint = CHECKS.shown(fingerprint);
        let exception = if is_fingerprint(fingerprint) {
            ""
        } else {
            ", except safety violations"
        };
        format!(
            "known failure, tolerated until {until}, occurred in {occurrences}: \
             {fingerprint}{place}{exception}: {reason}{limit}"
        )
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub fn known(fingerprint: &str, scenarios: &[&str]) -> KnownFailure {
        KnownFailure {
            fingerprint: fingerprint.to_owned(),
            scenarios: scenarios.iter().map(ToString::to_string).collect(),
            reason: "#7".to_owned(),
            until: "2030-01-01".to_owned(),
            runs: 0,
            pattern: None,
        }
    }

    #[test]
    fn check_name_matches_only_in_listed_scenarios() {
        let slow = "recovery-time-1b9c2d05";
        assert!(known("recovery-time", &["slow"]).matches(slow, "liveness", "slow"));
        assert!(!known("recovery-time", &["slow"]).matches(slow, "liveness", "weather"));
        assert!(!known("progress", &["slow"]).matches(slow, "liveness", "slow"));
        assert!(!known("recovery-time", &[]).matches(slow, "liveness", "slow"));
    }

    #[test]
    fn safety_violation_matches_only_by_fingerprint() {
        let lost = "last-quorum-audit-1b9c2d05";
        assert!(!known("last-quorum-audit", &["slow"]).matches(lost, "safety", "slow"));
        assert!(known(lost, &["slow"]).matches(lost, "safety", "slow"));
    }
}
