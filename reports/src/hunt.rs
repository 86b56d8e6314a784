//! The results of `synod hunt`: how quickly the harness detects each injected bug.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::ablation::Ablation;
use crate::aliases::CHECKS;
use crate::interval::{ci95, median_runs};
use crate::markdown_escape::text_table;
use crate::record::RunRecord;
use crate::table::{self, rounded};

/// The description of an injectable bug.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct HuntedBug {
    /// The bug's name on the command line.
    pub name: String,
    /// The protocol component that contains the bug.
    pub component: String,
    /// The type of failure that the bug causes, such as `safety`.
    pub class: String,
    /// How hard the bug is to detect.
    pub difficulty: String,
    /// The incorrect behaviour.
    pub behaviour: String,
    /// The real system or publication in which such a bug was reported.
    pub source: String,
}

/// The raw counters of a hunt for one bug.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct HuntCounters {
    /// The number of runs with the bug injected.
    pub runs: u64,
    /// The number of failing runs in which the bug took effect, excluding lost runs.
    pub detections: u64,
    /// The number of failures that the bug does not explain: it had no effect, the run also fails
    /// without it, or the failure does not reproduce.
    pub unsound: u64,
    /// The scenario and seed of the first failure counted in `unsound`.
    pub unsound_run: Option<(String, u64)>,
    /// The runs and detections of each scenario.
    pub scenarios: BTreeMap<String, DetectionCounts>,
    /// The runs and detections of each strategy, excluding lost runs.
    pub strategies: BTreeMap<String, DetectionCounts>,
    /// The ablation results, if requested.
    pub ablation: Option<Ablation>,
    /// The number of runs that hung, crashed their worker or ran out of memory.
    pub lost: u64,
    /// The number of runs that reached the injected code.
    pub reached: u64,
    /// The number of runs in which the injected code changed the behaviour.
    pub triggered: u64,
    /// The CPU time of all runs, in seconds.
    pub cpu_seconds: f64,
    /// The check of the first failing run.
    pub first_check: Option<String>,
    /// The scenario and seed of the first failing run.
    pub first_run: Option<(String, u64)>,
    /// Whether black-box checks alone can detect the bug.
    pub client_visible: bool,
    /// Whether the CPU limit ended the search early.
    pub cpu_limit_reached: bool,
}

/// The counters of one scenario or strategy.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct DetectionCounts {
    /// The number of runs.
    pub runs: u64,
    /// The number of runs that detected the bug.
    pub detections: u64,
}

/// The detection statistics of one bug.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct HuntRow {
    /// The bug's name.
    pub bug: String,
    /// The protocol component that contains the bug.
    pub component: String,
    /// The type of failure that the bug causes, such as `safety`.
    pub class: String,
    /// The number of runs with the bug injected.
    pub runs: u64,
    /// The number of failing runs in which the bug took effect, excluding lost runs.
    pub detections: u64,
    /// The number of runs that hung, crashed their worker or ran out of memory. They indicate a
    /// problem, but are not detections because no check failed.
    pub lost: u64,
    /// The number of runs that reached the injected code.
    pub reached: u64,
    /// The number of runs in which the injected code changed the behaviour.
    pub triggered: u64,
    /// Detections per run.
    pub detection_rate: f64,
    /// The exact (Clopper-Pearson) 95 % confidence interval of the detection rate.
    pub ci95: (f64, f64),
    /// The number of seeds that detect the bug with probability 1/2, or `None` if it was not
    /// detected.
    pub median_seeds: Option<f64>,
    /// The CPU time of `median_seeds` runs, in seconds.
    pub median_cpu_seconds: Option<f64>,
    /// The check of the first failing run.
    pub first_check: Option<String>,
    /// Whether black-box checks alone can detect the bug.
    pub client_visible: bool,
    /// The scenario of the first failing run.
    pub first_scenario: Option<String>,
    /// The seed of the first failing run.
    pub first_seed: Option<u64>,
    /// The number of failures that the bug does not explain: it had no effect, the run also fails
    /// without it, or the failure does not reproduce.
    pub unsound: u64,
    /// The runs and detections of each scenario.
    pub scenarios: BTreeMap<String, DetectionCounts>,
    /// The runs and detections of each strategy, excluding lost runs.
    pub strategies: BTreeMap<String, DetectionCounts>,
    /// The ablation results, if requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ablation: Option<Ablation>,
    /// The CPU time of the search.
    pub cpu_seconds: f64,
    /// Whether the CPU limit ended the search early.
    pub cpu_limit_reached: bool,
}

impl HuntCounters {
    /// Counts a failure that the bug does not explain.
    pub fn add_unsound(&mut self, record: &RunRecord) {
        self.unsound += 1;
        let run = || (record.scenario.clone(), record.seed);
        self.unsound_run.get_or_insert_with(run);
    }

    /// Describes a search that did not detect `bug`: its effort, and how close it came.
    pub fn describe_miss(&self, bug: &str) -> String {
        let runs = |number| table::count(number, "run");
        let progress = match (self.reached, self.triggered) {
            (0, 0) => "no run reported reaching the injected code".to_owned(),
            (reached, 0) => format!(
                "{} reached the injected code, but it had no effect",
                runs(reached)
            ),
            (_, triggered) => format!(
                "it took effect in {}, but no check caught it",
                runs(triggered)
            ),
        };
        let lost = match self.lost {
            0 => String::new(),
            lost => format!("; {} hung, crashed or ran out of memory", runs(lost)),
        };
        format!(
            "{bug} was not detected in {} ({} of CPU; detection rate below {} % at 95 % \
             confidence): {progress}{lost}",
            runs(self.runs),
            table::duration(self.cpu_seconds),
            rounded(ci95(0, self.runs).1 * 100.0),
        )
    }
}

impl HuntRow {
    /// Computes the statistics of a bug from its counters.
    pub fn new(card: &HuntedBug, count: HuntCounters) -> Self {
        let [runs, detections] = [count.runs as f64, count.detections as f64];
        let median_seeds = median_runs(count.detections, count.runs);
        Self {
            bug: card.name.clone(),
            component: card.component.clone(),
            class: card.class.clone(),
            runs: count.runs,
            detections: count.detections,
            lost: count.lost,
            reached: count.reached,
            triggered: count.triggered,
            detection_rate: if count.runs == 0 {
                0.0
            } else {
                detections / runs
            },
            ci95: ci95(count.detections, count.runs),
            median_seeds,
            median_cpu_seconds: median_seeds
                .filter(|_| count.runs > 0)
                .map(|seeds| seeds * count.cpu_seconds / runs),
            first_check: count.first_check,
            client_visible: count.client_visible,
            first_scenario: count.first_run.as_ref().map(|run| run.0.clone()),
            first_seed: count.first_run.map(|run| run.1),
            unsound: count.unsound,
            scenarios: count.scenarios,
            strategies: count.strategies,
            ablation: count.ablation,
            cpu_seconds: count.cpu_seconds,
            cpu_limit_reached: count.cpu_limit_reached,
        }
    }

    fn cells(&self) -> Vec<String> {
        let option = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
        vec![
            self.bug.clone(),
            self.component.clone(),
            self.class.clone(),
            table::grouped(self.runs),
            table::grouped(self.detections),
            table::grouped(self.lost),
            format!("{} %", rounded(self.detection_rate * 100.0)),
            format!(
                "{}..{} %",
                rounded(self.ci95.0 * 100.0),
                rounded(self.ci95.1 * 100.0)
            ),
            option(self.median_seeds.map(rounded)),
            option(self.median_cpu_seconds.map(rounded)),
            option(
                self.first_check
                    .as_deref()
                    .map(|it| CHECKS.shown(it).to_owned()),
            ),
            (if self.client_visible { "yes" } else { "no" }).to_owned(),
        ]
    }
}

const HEADING: [&str; 12] = [
    "bug",
    "component",
    "class",
    "runs",
    "found",
    "lost",
    "rate",
    "95 % interval",
    "median seeds",
    "median CPU s",
    "first check",
    "black-box",
];

/// Renders the rows as a table for a terminal.
pub fn text(rows: &[HuntRow]) -> String {
    table::plain(
        &HEADING,
        &rows.iter().map(HuntRow::cells).collect::<Vec<_>>(),
    )
}

/// Renders the rows as a Markdown table.
pub fn markdown(rows: &[HuntRow]) -> String {
    text_table(
        &HEADING,
        &rows.iter().map(HuntRow::cells).collect::<Vec<_>>(),
    )
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::text::tests::assert_contains;

    pub fn card() -> HuntedBug {
        let text = |text: &str| text.to_owned();
        HuntedBug {
            name: text("a-bug"),
            component: text("acceptor"),
            class: text("safety"),
            difficulty: text("easy"),
            behaviour: text("Acknowledges an accept before the fsync."),
            source: text("here"),
        }
    }

    #[test]
    fn an_undetected_bug_has_no_median() {
        let row = HuntRow::new(
            &card(),
            HuntCounters {
                runs: 100,
                reached: 90,
                cpu_seconds: 2.0,
                ..HuntCounters::default()
            },
        );
        assert_eq!(
            (row.median_seeds, row.median_cpu_seconds, row.detection_rate),
            (None, None, 0.0)
        );
        let json = serde_json::to_value(&row).expect("plain data");
        assert!(json["median_seeds"].is_null() && json["first_check"].is_null());
        assert!((json["ci95"][1].as_f64().expect("a number") - 0.036_216_7).abs() < 1e-6);
    }

    #[test]
    fn row_renders_as_text_and_markdown() {
        let count = HuntCounters {
            runs: 100,
            detections: 10,
            lost: 3,
            reached: 90,
            triggered: 20,
            cpu_seconds: 2.0,
            first_check: Some("agreement".to_owned()),
            first_run: Some(("a".to_owned(), 5)),
            client_visible: true,
            ..HuntCounters::default()
        };
        let rows = [HuntRow::new(&card(), count)];
        assert_eq!(
            markdown(&rows).lines().last().expect("a row"),
            "| a-bug | acceptor | safety | 100 | 10 | 3 | 10.0 % | 4.90..17.6 % | 6.58 | 0.132 | \
             agreement | yes |"
        );
        assert_contains(&text(&rows), "a-bug  acceptor   safety");
    }

    #[test]
    fn miss_reports_whether_the_bug_was_reached_and_triggered() {
        let miss = |reached, triggered| {
            let count = HuntCounters {
                runs: 200,
                reached,
                triggered,
                cpu_seconds: 2.0,
                ..HuntCounters::default()
            };
            count.describe_miss("a-bug")
        };
        assert_eq!(
            miss(90, 7),
            "a-bug was not detected in 200 runs (2.00 s of CPU; detection rate below 1.83 % at \
             95 % confidence): it took effect in 7 runs, but no check caught it"
        );
        assert!(miss(90, 0).ends_with("90 runs reached the injected code, but it had no effect"));
        assert!(miss(0, 0).ends_with("no run reported reaching the injected code"));
    }
}
