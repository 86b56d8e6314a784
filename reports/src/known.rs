//! Known failures. Until its expiry date, a known failure is reported but does not fail the sweep.

use serde::{Deserialize, Serialize};

use crate::aliases::{CHECKS, SCENARIOS};
use crate::fingerprint::scoped;
use crate::record::Verdict;
use crate::summary::Failure;

/// A known failure.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(rename = "Known"))]
pub struct KnownFailure {
    /// The failure's fingerprint, as shown in a summary. If `scenarios` is not empty, this may be a
    /// check's name, which matches all of that check's failures except safety violations.
    pub fingerprint: String,
    /// The further fingerprints that the entry lists, as the user wrote them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_fingerprints: Vec<String>,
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
    /// The current fingerprints of the runs that the entry has matched by their former one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replacements: Vec<Replacement>,
}

/// A fingerprint that replaces one of an earlier release.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Replacement {
    /// The fingerprint in the entry.
    pub former: String,
    /// The current fingerprint.
    pub fingerprint: String,
    /// The cause that it names. Null if it names a symptom.
    pub cause: Option<String>,
    /// The scenario of its first run.
    pub scenario: String,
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
    /// Iterates over the fingerprints and the names of checks that the user wrote.
    pub fn listed(&self) -> impl Iterator<Item = &str> {
        let first = self
            .pattern
            .as_ref()
            .map_or(&self.fingerprint, |it| &it.general);
        [first]
            .into_iter()
            .chain(&self.other_fingerprints)
            .map(String::as_str)
    }

    /// Returns the listed fingerprint that `fingerprint` stands for in a run that has the entry's pattern.
    fn listed_as(&self, fingerprint: &str) -> Option<&str> {
        self.listed().find(|listed| match &self.pattern {
            Some(pattern) => scoped(listed, &pattern.regex) == fingerprint,
            None => *listed == fingerprint,
        })
    }

    fn listed_as_former(&self, run: &Failure) -> Option<&str> {
        self.listed_as(run.identity.former_fingerprint.as_ref()?)
    }

    /// Returns whether the entry matches the first run of `run`.
    pub fn matches(&self, run: &Failure) -> bool {
        // An audit reports both stalls and lost writes under one check name. Tolerating the stalls
        // must not hide the lost writes.
        let has_check = || {
            !self.scenarios.is_empty()
                && run.class != Verdict::Safety.name()
                && self.listed().any(|it| it == run.check)
        };
        (self.scenarios.is_empty() || self.scenarios.contains(&run.scenario))
            && (self
                .listed_as(&run.fingerprint)
                .or(self.listed_as_former(run))
                .is_some()
                || has_check())
    }

    /// Counts `runs` runs like `run`, which the entry matches.
    pub(crate) fn add(&mut self, run: &Failure, runs: u64) {
        self.runs += runs;
        let Some(former) = self
            .listed_as_former(run)
            .filter(|_| self.listed_as(&run.fingerprint).is_none())
        else {
            return;
        };
        let (former, fingerprint) = (former.to_owned(), run.general_fingerprint().to_owned());
        if !self
            .replacements
            .iter()
            .any(|it| it.former == former && it.fingerprint == fingerprint)
        {
            self.replacements.push(Replacement {
                former,
                fingerprint,
                cause: run.identity.cause.clone(),
                scenario: run.scenario.clone(),
            });
        }
    }

    /// Returns a sentence for each listed fingerprint that has replacements, and whether these name several causes.
    pub(crate) fn outdated(&self) -> impl Iterator<Item = (String, bool)> {
        self.listed().filter_map(|former| {
            let own = Vec::from_iter(self.replacements.iter().filter(|it| it.former == former));
            let causes = own.iter().filter(|it| it.cause.is_some()).count();
            let describe = |it: &&Replacement| match &it.cause {
                Some(cause) => format!("{:?} for {cause}", it.fingerprint),
                None => format!("{:?} for the symptom in {}", it.fingerprint, SCENARIOS.shown(&it.scenario)),
            };
            let list = Vec::from_iter(own.iter().map(describe)).join("; ");
            let sentence = match causes {
                _ if own.is_empty() => return None,
                0 | 1 => format!("the known failure {former} has the fingerprint of an earlier release, which may hide another bug. Replace it with {list}"),
                _ => format!("the known failure {former} covers {causes} different causes. Replace it with those that you tolerate: {list}"),
            };
            Some((sentence, causes > 1))
        })
    }

    /// Describes the entry in one line.
    pub fn describe(&self) -> String {
        let Self {
            scenarios,
            reason,
            until,
            runs,
            pattern,
            ..
        } = self;
        let limit = pattern.as_ref().map_or(String::new(), |it| {
            let phrase = match it.searched {
                Searched::Log => "that log",
                Searched::Message => "whose message has",
            };
            format!(" [the runs {phrase}: {}]", it.regex)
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
        let fingerprint = CHECKS.list(&Vec::from_iter(self.listed()));
        let exception = if self.listed().all(is_fingerprint) {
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
            ..KnownFailure::default()
        }
    }

    fn run(fingerprint: &str, class: &str, scenario: &str) -> Failure {
        let mut record = crate::record::RunRecord::blank(scenario, 0, Verdict::Liveness);
        record.check = fingerprint.rsplit_once('-').map(|it| it.0.to_owned());
        record.fingerprint = Some(fingerprint.to_owned());
        Failure {
            class: class.to_owned(),
            ..crate::tally::failure_of(&record)
        }
    }

    #[test]
    fn check_name_matches_only_in_listed_scenarios() {
        let slow = |scenario| run("recovery-time-1b9c2d05", "liveness", scenario);
        assert!(known("recovery-time", &["slow"]).matches(&slow("slow")));
        assert!(!known("recovery-time", &["slow"]).matches(&slow("weather")));
        assert!(!known("progress", &["slow"]).matches(&slow("slow")));
        assert!(!known("recovery-time", &[]).matches(&slow("slow")));
    }

    #[test]
    fn safety_violation_matches_only_by_fingerprint() {
        let lost = run("last-quorum-audit-1b9c2d05", "safety", "slow");
        assert!(!known("last-quorum-audit", &["slow"]).matches(&lost));
        assert!(known(&lost.fingerprint, &["slow"]).matches(&lost));
    }

    #[test]
    fn a_former_fingerprint_is_ambiguous_only_with_two_causes() {
        for (cause, is_ambiguous) in [(Some("x"), true), (None, false)] {
            let mut entry = known("progress-00000000", &[]);
            entry.other_fingerprints.push("always-0000000a".to_owned());
            for (fingerprint, is_second) in [("always-0000000b", false), ("always-0000000c", true)]
            {
                let mut new = run(fingerprint, "safety", "s");
                assert!(!entry.matches(&new));
                new.identity.former_fingerprint = Some("always-0000000a".to_owned());
                new.identity.cause = cause.map(str::to_owned);
                assert!(entry.matches(&new));
                (0..2).for_each(|_| entry.add(&new, 1));
                let outdated = Vec::from_iter(entry.outdated());
                assert!(outdated[0].0.contains(fingerprint), "{outdated:?}");
                assert_eq!(outdated[0].1, is_second && is_ambiguous);
            }
        }
    }
}
