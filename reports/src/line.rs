//! A line of `results.jsonl`: a run's record, plus the context that aggregation needs.

use serde::{Deserialize, Serialize};

use crate::message_reader::recover_fingerprint;
use crate::record::RunRecord;

/// The result of one run. It does not depend on the clock, the machine or the order of execution,
/// so the file is identical for any number of jobs.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ResultLine {
    /// The run's verdict and counters.
    #[serde(flatten)]
    pub record: RunRecord,
    /// The fault kinds that the run's plan contains, whether or not they took effect, and the steps
    /// and nemesis faults that they come from, such as `kill (step 2, line 14)`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub planned: Vec<String>,
    /// The nemesis faults that the run has not drawn. A run of a suite lists only a nemesis that has drawn nothing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undrawn: Vec<String>,
    /// Whether the run was executed twice to check determinism.
    #[serde(default, skip_serializing_if = "is_false")]
    pub twice: bool,
    /// Whether the run failed, but gave a different result when re-run to write its reproducer.
    #[serde(default, skip_serializing_if = "is_false")]
    pub otherwise: bool,
    /// Whether the expected failure occurred. Absent unless the scenario expects a failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<bool>,
    /// The search strategy: `random`, `priorities` or `branching`. Absent if the run was lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub strategy: Option<String>,
}

const fn is_false(value: &bool) -> bool {
    !*value
}

impl ResultLine {
    /// Creates a line that has only a record.
    pub const fn new(record: RunRecord) -> Self {
        Self {
            record,
            planned: Vec::new(),
            undrawn: Vec::new(),
            twice: false,
            otherwise: false,
            expected: None,
            strategy: None,
        }
    }

    /// Serialises the line as JSON, without a trailing newline.
    ///
    /// # Panics
    /// Never: a record holds strings, integers and finite numbers.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a record is plain data")
    }

    /// Parses a line.
    ///
    /// # Errors
    /// Fails if `text` is not a valid line of `results.jsonl`.
    pub fn from_json(text: &str) -> Result<Self, serde_json::Error> {
        let mut line: Self = serde_json::from_str(text)?;
        recover_fingerprint(&mut line.record);
        Ok(line)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::record::{Deliveries, Operations, Verdict};

    /// Returns a passing run, for the tests of this crate.
    pub fn line(scenario: &str, seed: u64) -> ResultLine {
        ResultLine::new(RunRecord {
            digest: format!("{:016x}", seed + 1),
            events: 100,
            messages_delivered: 50,
            virtual_seconds: 1.5,
            client_operations: 10,
            operations: BTreeMap::from([(
                "put".to_owned(),
                Operations {
                    sent: 10,
                    answered: 9,
                },
            )]),
            audits: 2,
            accounted_bytes: 1000 + seed,
            faults: BTreeMap::from([("kill".to_owned(), 2)]),
            milestones: BTreeMap::from([("leader-changed".to_owned(), 3)]),
            checks: BTreeMap::from([("agreement".to_owned(), 5)]),
            deliveries: BTreeMap::from([(
                "prepare".to_owned(),
                Deliveries {
                    leader: 0,
                    candidate: 1,
                    follower: 2,
                },
            )]),
            cells: BTreeMap::from([(
                "chaos".to_owned(),
                BTreeMap::from([("prepare".to_owned(), "cf".to_owned())]),
            )]),
            states: vec![
                7,
                70_000 + u32::try_from(seed).expect("test seeds are small"),
            ],
            first_answers: vec![1500, 2000],
            later_answers: vec![400],
            ..RunRecord::blank(scenario, seed, Verdict::Pass)
        })
    }

    impl ResultLine {
        /// Returns this run with `verdict`, as reported by `check`.
        pub(crate) fn ending_in(mut self, verdict: Verdict, check: &str, message: &str) -> Self {
            self.record.fail(verdict, check, message);
            self
        }
    }

    #[test]
    fn line_round_trips_and_omits_defaults() {
        let mut full = line("smoke/one", 7);
        full.planned = vec!["kill".to_owned()];
        full.twice = true;
        full.expected = Some(false);
        assert_eq!(ResultLine::from_json(&full.to_json()).expect("reads"), full);
        let text = line("smoke/one", 7).to_json();
        assert!(
            text.starts_with(
                r#"{"scenario":"smoke/one","seed":7,"verdict":"pass","digest":"0000000000000008""#
            ),
            "{text}"
        );
        assert!(
            !text.contains("twice") && !text.contains("expected"),
            "{text}"
        );
    }

    #[test]
    fn line_without_coverage_fields_is_accepted() {
        let mut old = line("smoke/one", 7);
        (old.record.cells, old.record.states) = Default::default();
        let text = old.to_json();
        assert!(
            !text.contains("cells") && !text.contains("states"),
            "{text}"
        );
        assert_eq!(ResultLine::from_json(&text).expect("reads"), old);
    }
}
