//! Tests of the requests that a sweep reports as unmet.

use super::*;
use crate::junit::{self, ReplayCommand};
use crate::line::tests::line;
use crate::record::Verdict;
use crate::summary::ResourceUsage;
use crate::tally::Tally;
use crate::text::tests::assert_contains;
use crate::verdict::{Status, SweepVerdict};

const FIRES: &str = "kill (step 1, line 5)";
const IDLE: &str = "kill (step 2, line 9)";

fn sweep(runs: u64, verdict: Verdict, asked: SweepRequests) -> Summary {
    let mut tally = Tally::of_sweep(&[], asked);
    for seed in 0..runs {
        let mut line = line("a", seed);
        line.record.verdict = verdict;
        line.planned = ["kill", "pause", FIRES, IDLE].map(str::to_owned).into();
        line.record.faults.insert(FIRES.to_owned(), 2);
        line.record.checks.insert("stream".to_owned(), 0);
        tally.add(&line);
    }
    let demand = ScenarioRequirements {
        milestones: ["leader-changed", "repaired"].map(str::to_owned).into(),
        ..ScenarioRequirements::default()
    };
    let demands = BTreeMap::from([("a".to_owned(), demand)]);
    tally.finish(&demands, ResourceUsage::default(), false)
}

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|it| (*it).to_owned()).collect()
}

/// Returns each report of `summary`, without the characters with which it quotes a name.
fn reports(summary: &Summary) -> [String; 5] {
    let series = crate::overview::RunSeries::default();
    let reports = [
        crate::text::tests::rendered(summary, "a"),
        crate::markdown::tests::rendered(summary, "a"),
        junit::summary(summary, &ReplayCommand::default()),
        crate::overview::Overview::new(summary, &series, "a").html(),
        crate::github::annotations(summary, &SweepVerdict::of(summary), |_| None).join("\n"),
    ];
    reports.map(|it| {
        it.replace(['\'', '`'], "")
            .replace("<code>", "")
            .replace("</code>", "")
    })
}

#[test]
fn every_report_of_a_short_sweep_names_each_unmet_request() {
    let asked = SweepRequests {
        seeds: Some(("0..50".to_owned(), 50)),
        scenarios: names(&["a"]),
        inapplicable: names(&["for-another-engine"]),
        tolerated: BTreeMap::from([
            ("kill".to_owned(), names(&["kill"])),
            ("disk-full".to_owned(), names(&["disk-full"])),
        ]),
        ..SweepRequests::default()
    };
    let summary = sweep(3, Verdict::Pass, asked.clone());
    assert_eq!(summary.ending(), Status::Passed);
    for text in reports(&summary) {
        for part in [
            "after 3 of 50 runs",
            "did not run: for-another-engine",
            "no run injected: disk-full",
            "effect in no run: pause",
            &format!("{IDLE} in 3 runs of a"),
            "repaired in 3 runs of a",
            "nothing to compare: stream",
        ] {
            assert_contains(&text, part);
        }
    }
    let fires = summary.requests.iter().find(|it| it.name == FIRES).unwrap();
    assert_eq!((fires.effects, fires.state), (6, RequestState::Met));
    assert_eq!(summary.faults, BTreeMap::from([("kill".to_owned(), 6)]));
    assert_eq!(notes(&sweep(3, Verdict::Safety, asked)), [""; 0]);
}

#[test]
fn a_named_scenario_without_a_run_makes_the_sweep_inconclusive() {
    let asked = SweepRequests {
        scenarios: names(&["a", "z-fails"]),
        ..SweepRequests::default()
    };
    let summary = sweep(3, Verdict::Pass, asked);
    assert_eq!(SweepVerdict::of(&summary).status(), Status::Inconclusive);
    for text in reports(&summary) {
        assert_contains(&text, "1 named scenario without a run: z-fails");
    }
}

#[test]
fn only_a_sometimes_that_held_in_no_run_is_listed() {
    let mut tally = Tally::new();
    for (scenario, held) in [("a", 0), ("b", 3)] {
        let mut line = line(scenario, 0);
        let counts = [("sometimes:rare", held), ("sometimes:never", 0)];
        line.record.milestones = counts.map(|(key, n)| (key.to_owned(), n)).into();
        tally.add(&line);
    }
    let summary = tally.finish(&BTreeMap::new(), ResourceUsage::default(), false);
    assert_eq!(
        notes(&summary),
        ["`sometimes` assertions that never held: `never`"]
    );
}

#[test]
fn a_long_sweep_is_vacuous_instead() {
    let summary = sweep(VACUITY_RUNS_MIN, Verdict::Pass, SweepRequests::default());
    let names: Vec<&str> = summary.vacuous.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(names, [IDLE, "pause", "repaired", "stream"]);
    assert_eq!(notes(&summary), [""; 0]);
}

#[test]
fn one_of_the_selected_checks_must_compare_something() {
    let with = |checks| {
        let asked = SweepRequests {
            needed_checks: names(checks),
            ..SweepRequests::default()
        };
        sweep(1, Verdict::Pass, asked).ending()
    };
    assert_eq!(with(&["stream"]), Status::Vacuous);
    assert_eq!(with(&["stream", "agreement"]), Status::Passed);
}
