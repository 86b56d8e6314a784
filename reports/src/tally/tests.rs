//! Tests of aggregation, vacuity and expected failures.

use super::*;
use crate::known::tests::known;
use crate::line::tests::line;
use crate::summary::Vacuity;
use crate::text::tests::{assert_contains, vacuity_of};
use crate::verdict::Status;

/// Returns the vacuities of `runs` passing runs, in `some` of which `stability` made a comparison.
fn compared(runs: u64, some: u64) -> Vec<Vacuity> {
    let lines = (0..runs).map(|seed| {
        let mut line = line("safety/x", seed);
        line.record.checks = BTreeMap::from([("stability".to_owned(), u64::from(seed < some))]);
        line
    });
    summary(lines).vacuous
}

#[test]
fn check_with_almost_no_comparisons_makes_a_sweep_vacuous() {
    assert!(compared(199, 0).is_empty(), "199 runs are too few");
    assert!(compared(200, 3).is_empty());
    for some in [0, 2] {
        let expected = vacuity_of("check", "stability", Some("safety/x"), 200);
        assert_eq!(compared(200, some), [expected]);
    }
}

#[test]
fn failing_runs_do_not_make_a_check_vacuous() {
    let lines = (0..500).map(|seed| {
        let mut line = failing(seed, "agreement", "two values");
        line.record.checks = BTreeMap::from([("stability".to_owned(), 0)]);
        line
    });
    assert!(summary(lines).vacuous.is_empty());
}

fn failing(seed: u64, check: &str, message: &str) -> ResultLine {
    line("safety/x", seed).ending_in(Verdict::Safety, check, message)
}

/// Requires that `scenario` violates linearizability in at least this share of its runs.
fn expecting_failure(scenario: &str, at_least_ppm: u32) -> BTreeMap<String, ScenarioRequirements> {
    let demand = ScenarioRequirements {
        expect_failure: Some("linearizability".to_owned()),
        at_least_ppm,
        ..ScenarioRequirements::default()
    };
    BTreeMap::from([(scenario.to_owned(), demand)])
}

fn junit(summary: &Summary) -> String {
    let replay = crate::junit::ReplayCommand {
        program: "synod".to_owned(),
        folder: ".".to_owned(),
        ..Default::default()
    };
    crate::junit::summary(summary, &replay)
}

fn summary(lines: impl IntoIterator<Item = ResultLine>) -> Summary {
    summary_with(lines, &BTreeMap::new())
}

fn summary_with(
    lines: impl IntoIterator<Item = ResultLine>,
    demands: &BTreeMap<String, ScenarioRequirements>,
) -> Summary {
    let mut tally = Tally::new();
    for line in lines {
        tally.add(&line);
    }
    tally.finish(demands, ResourceUsage::default(), false)
}

#[test]
fn inconclusive_runs_are_reported_but_are_not_failures() {
    let lines = (7..10).map(|seed| {
        let mut line = failing(seed, "events", "the budget ran out");
        line.record.verdict = Verdict::Inconclusive;
        line
    });
    let summary = summary(lines);
    assert!(summary.failures.is_empty());
    let [undecided] = &summary.undecided[..] else {
        panic!("{:?}", summary.undecided)
    };
    assert_eq!((undecided.seed, undecided.count), (7, 3));
    let text = crate::text::tests::rendered(&summary, "x");
    assert!(text.contains("inconclusive `events` in 3 runs, first safety/x seed 7"));
    assert!(crate::markdown::tests::rendered(&summary, "x").contains("safety/x seed 7"));
}

#[test]
fn undecided_runs_do_not_lower_the_failure_rate_bound() {
    let lines = |undecided: u64| {
        let verdicts = [Verdict::Inconclusive, Verdict::Vacuous, Verdict::Excused];
        let undecided = (0..undecided).zip(verdicts.into_iter().cycle());
        let undecided = undecided.map(|(seed, verdict)| {
            let mut line = line("a", 100 + seed);
            line.record.verdict = verdict;
            line
        });
        (0..50).map(|seed| line("a", seed)).chain(undecided)
    };
    let risk = |undecided| summary(lines(undecided)).residual_risk;
    assert!(risk(0) > 0.0 && risk(0) < 0.1);
    assert_eq!(risk(0).to_bits(), risk(500).to_bits());
}

#[test]
fn expected_failures_do_not_lower_the_failure_rate_bound() {
    let lines = (0..50).map(|seed| ResultLine {
        expected: Some(true),
        ..line("a", seed)
    });
    assert!(summary(lines).residual_risk >= 1.0);
}

#[test]
fn groups_with_enough_runs_and_no_failure_get_a_bound() {
    let runs = |scenario: &'static str, strategy: &'static str, runs: u64| {
        (0..runs).map(move |seed| ResultLine {
            strategy: Some(strategy.to_owned()),
            ..line(scenario, seed)
        })
    };
    let all = || -> Vec<ResultLine> {
        let few = runs("few", "priorities", VACUITY_RUNS_MIN - 1);
        runs("enough", "random", 300).chain(few).collect()
    };
    let names = |change: &dyn Fn(&mut ResultLine)| {
        let mut lines = all();
        change(&mut lines[7]);
        let found = summary(lines).without_failure;
        [found.scenarios, found.strategies].map(|clean| clean.into_keys().collect::<Vec<_>>())
    };
    assert_eq!(names(&|_| ()), [["enough"], ["random"]]);
    let (found, series) = (summary(all()), Default::default());
    let page = crate::overview::Overview::new(&found, &series, "x").html();
    assert!(page.contains("random</td><td>below 0.994 %, from 300 seeds"));
    assert!(page.contains("<td>below 0.994 %</td>"));

    let none: [Vec<String>; 2] = Default::default();
    for verdict in [Verdict::Safety, Verdict::Nondeterministic] {
        assert_eq!(names(&|line| line.record.verdict = verdict), none);
    }
    // A lost run may have used any strategy.
    let lost = |line: &mut ResultLine| {
        line.record = RunRecord::blank("other", 7, Verdict::Lost);
        line.strategy = None;
    };
    assert_eq!(names(&lost), [vec!["enough".to_owned()], Vec::new()]);
    let expects = runs("enough", "random", 300).map(|line| ResultLine {
        expected: Some(true),
        ..line
    });
    let found = summary(expects).without_failure;
    assert_eq!(found, WithoutFailure::default());
}

#[test]
fn failing_runs_are_grouped_by_fingerprint() {
    let lines = (0..37)
        .map(|seed| failing(seed, "agreement", &format!("slot {seed}: two values")))
        .chain([failing(90, "linearizability", "no order")]);
    let summary = summary(lines);
    assert_eq!(summary.verdicts.safety, 38);
    let seen: Vec<_> = summary
        .failures
        .iter()
        .map(|failure| (failure.check.as_str(), failure.seed, failure.count))
        .collect();
    assert_eq!(seen, [("agreement", 0, 37), ("linearizability", 90, 1)]);
}

#[test]
fn the_digest_depends_on_every_run_and_on_the_order() {
    let of = |seeds: &[u64]| summary(seeds.iter().map(|seed| line("a", *seed))).digest;
    assert_eq!(of(&[1, 2, 3]), of(&[1, 2, 3]));
    assert_ne!(of(&[1, 2, 3]), of(&[1, 3, 2]));
    assert_ne!(of(&[1, 2, 3]), of(&[1, 2]));
}

#[test]
fn a_fault_that_never_took_effect_is_vacuous_only_with_enough_runs() {
    let runs = |count| {
        (0..count).map(|seed| {
            let mut line = line("safety/x", seed);
            line.planned = vec!["kill".to_owned(), "bit-rot".to_owned()];
            line
        })
    };
    assert_eq!(summary(runs(VACUITY_RUNS_MIN - 1)).vacuous, []);
    let found = summary(runs(VACUITY_RUNS_MIN)).vacuous;
    let expected = vacuity_of("fault", "bit-rot", Some("safety/x"), VACUITY_RUNS_MIN);
    assert_eq!(found, [expected]);
}

#[test]
fn vacuity_of_a_fault_is_also_checked_across_scenarios() {
    let runs = (0..VACUITY_RUNS_MIN).map(|seed| {
        let mut line = line(if seed % 2 == 0 { "a" } else { "b" }, seed);
        line.planned = vec!["bit-rot".to_owned()];
        line
    });
    let found = summary(runs).vacuous;
    assert_eq!(found.len(), 1);
    assert_eq!(
        (found[0].scenario.clone(), found[0].runs),
        (None, VACUITY_RUNS_MIN)
    );
}

#[test]
fn a_milestone_that_no_run_reached_is_vacuous() {
    let demand = ScenarioRequirements {
        milestones: vec!["leader-changed".to_owned(), "torn-tail-cut".to_owned()],
        ..ScenarioRequirements::default()
    };
    let demands = BTreeMap::from([("a".to_owned(), demand)]);
    let found = summary_with((0..VACUITY_RUNS_MIN).map(|seed| line("a", seed)), &demands).vacuous;
    assert_eq!(
        found
            .iter()
            .map(|vacuity| vacuity.name.as_str())
            .collect::<Vec<_>>(),
        ["torn-tail-cut"]
    );
}

#[test]
fn expected_failure_must_reach_its_required_rate() {
    let demands = expecting_failure("a", 100_000);
    let runs = |every: u64| {
        (0..400).map(move |seed| {
            let mut line = line("a", seed);
            line.expected = Some(seed % every == 0);
            line
        })
    };
    assert_eq!(summary_with(runs(10), &demands).verdicts.pass, 400);
    let seldom = summary_with(runs(11), &demands);
    assert_eq!(
        (seldom.verdicts.pass, seldom.verdicts.expectation),
        (37, 363)
    );
    assert_eq!(seldom.failures[0].check, EXPECTED_FAILURE);
}

#[test]
fn missing_expected_failure_is_reported_and_can_be_known() {
    let demands = expecting_failure("safety/x", 500_000);
    let lines = || {
        let other = failing(7, "agreement", "two values");
        let rest = (8..60).map(|seed| line("safety/x", seed));
        [other].into_iter().chain(rest).map(|line| ResultLine {
            expected: Some(false),
            ..line
        })
    };
    let found = summary_with(lines(), &demands);
    let verdicts = &found.verdicts;
    assert_eq!(
        (verdicts.pass, verdicts.safety, verdicts.expectation),
        (0, 1, 52)
    );
    let missing = &found.failures[1];
    assert_eq!((missing.seed, missing.count), (8, 52));
    let junit = junit(&found);
    assert_contains(&junit, "expected-failure in 52 of 53 runs");
    let known = known(&missing.fingerprint, &[]);
    let mut tally = Tally::of_sweep(&[known], Default::default());
    for line in lines().skip(1) {
        tally.add(&line);
    }
    let found = tally.finish(&demands, ResourceUsage::default(), false);
    assert_eq!((found.known[0].runs, found.ending()), (52, Status::Passed));
}

#[test]
fn failure_known_in_one_scenario_still_fails_in_another() {
    let stalls = |scenario: &str, seed| {
        let message = format!("0 of {seed} clients");
        line(scenario, seed).ending_in(Verdict::Liveness, "progress", &message)
    };
    let stall = known(&fingerprint("progress", "0 of 1 clients"), &["slow"]);
    let mut tally = Tally::of_sweep(&[stall], Default::default());
    let finish = |tally: &Tally| tally.finish(&BTreeMap::new(), ResourceUsage::default(), false);
    assert!(tally.add(&stalls("slow", 1)));
    assert!(!tally.add(&stalls("slow", 2)));
    assert_eq!(finish(&tally).ending(), Status::Passed);
    assert!(tally.add(&stalls("weather", 3)));
    assert!(!tally.add(&stalls("weather", 4)));
    assert!(!tally.add(&stalls("slow", 5)));
    let found = finish(&tally);
    assert_eq!((found.ending(), found.known_runs()), (Status::Failed, 3));
    let [failure] = &found.failures[..] else {
        panic!("{:?}", found.failures);
    };
    assert_eq!((&*failure.message, failure.count), ("0 of 3 clients", 5));
    assert_eq!(tally.first_runs()[&failure.fingerprint].record.seed, 3);
    let junit = crate::junit::summary(&found, &crate::junit::ReplayCommand::default());
    let elements = ["<skipped", "<failure"].map(|element| junit.matches(element).count());
    assert_eq!(elements, [1, 1], "{junit}");
    assert_eq!(
        crate::github::annotations(&found, &crate::verdict::SweepVerdict::of(&found), |_| None)
            .len(),
        1
    );
}

#[test]
fn frequent_expected_failure_is_checked_after_few_runs() {
    let demands = expecting_failure("a", 500_000);
    let missed = |runs: u64| {
        let lines = (0..runs).map(|seed| ResultLine {
            expected: Some(false),
            ..line("a", seed)
        });
        summary_with(lines, &demands).verdicts.expectation
    };
    assert_eq!((missed(39), missed(40)), (0, 40));
}

#[test]
fn lost_run_is_a_failure_distinct_from_a_panic() {
    let hung = line("a", 1).ending_in(Verdict::Lost, "hang", "");
    let summary = summary([line("a", 0), hung]);
    let verdicts = &summary.verdicts;
    assert_eq!(
        (verdicts.lost, verdicts.panic, verdicts.failed()),
        (1, 0, 1)
    );
    assert_eq!(
        (
            summary.failures[0].class.as_str(),
            summary.scenarios["a"].failed
        ),
        ("lost", 1)
    );
    let title = "the default suite";
    let text = crate::text::tests::rendered(&summary, title);
    assert_contains(&text, "1 pass, 1 lost\n  lost `hang` in 1 run");
    let markdown = crate::markdown::tests::rendered(&summary, title);
    assert!(
        markdown.starts_with("# Synod: failed\n") && markdown.contains("| lost | hang | 1 |"),
        "{markdown}"
    );
    let junit = junit(&summary);
    assert_contains(&junit, r#"<failure type="hang""#);
    let json = summary.to_json(&crate::verdict::SweepVerdict::of(&summary));
    let json: serde_json::Value = serde_json::from_str(&json).expect("is JSON");
    assert_eq!(
        (&json["verdicts"]["lost"], &json["verdicts"]["panic"]),
        (&1.into(), &0.into())
    );
}

#[test]
fn nondeterminism_is_counted_separately_from_failures() {
    let mut two = line("a", 1);
    two.twice = true;
    two.record.verdict = Verdict::Nondeterministic;
    let summary = summary([line("a", 0), two]);
    assert_eq!(
        summary.determinism,
        Determinism {
            checked: 1,
            mismatched: 1
        }
    );
    assert_eq!((summary.verdicts.failed(), summary.failures.len()), (0, 1));
}
