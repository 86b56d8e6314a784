//! Notes on required milestones and fault entries that never occurred, in a sweep with too few runs
//! to be reported as vacuous.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::aliases::{COUNTERS, SCENARIOS};
use crate::fault_entry::FaultEntry;
use crate::internal::Family::{self, Always, Sometimes};
use crate::summary::{Summary, SweepOutcome, VACUITY_RUNS_MIN};
use crate::table::count;

/// The most milestones, and the most entries, that a note names.
const NAMED_MAX: usize = 3;
/// A gap in fewer runs is usually chance. It gets a note only if these runs are a quarter of the sweep.
const NOTED_RUNS_MIN: u64 = 30;

/// A milestone or fault entry that did not occur in `runs` runs of a scenario.
struct Gap<'a> {
    name: &'a str,
    scenario: &'a str,
    runs: u64,
}

/// Returns one line each for the assertions that never held, the unreached milestones and the
/// entries without effect, if there are any. The engine's warnings follow.
pub(crate) fn notes(summary: &Summary) -> Vec<String> {
    let assertions = [
        never_held(summary, Sometimes, "`sometimes` assertions that never held"),
        never_held(summary, Always, "`always` assertions that no run reached"),
    ];
    assertions
        .into_iter()
        .flatten()
        .chain(unmet(summary))
        .chain(crate::warnings::lines(&summary.milestones, "run"))
        .collect()
}

/// Returns each assertion of `family` that a scenario knows, with the number of runs in which it held.
pub(crate) fn assertions(summary: &Summary, family: Family) -> BTreeMap<&str, u64> {
    let scenarios = summary.scenarios.values();
    let known = scenarios.flat_map(|totals| family.counts(&totals.milestones));
    let mut runs = BTreeMap::new();
    runs.extend(known.map(|(name, _)| (name, 0)));
    runs.extend(family.counts(&summary.milestones));
    runs
}

fn never_held(summary: &Summary, family: Family, title: &str) -> Option<String> {
    let mut unheld = assertions(summary, family);
    unheld.retain(|_, runs| *runs == 0);
    let mut names = Vec::from_iter(unheld.keys().map(|name| format!("`{name}`")));
    names.sort();
    (!names.is_empty()).then(|| format!("{title}: {}", names.join(", ")))
}

fn unmet(summary: &Summary) -> Vec<String> {
    // A failing run ends early, so it misses milestones and faults for that reason.
    if matches!(
        summary.ending(),
        SweepOutcome::Failed | SweepOutcome::Nondeterministic
    ) {
        return Vec::new();
    }
    let (mut milestones, mut entries) = (Vec::new(), Vec::new());
    for (scenario, totals) in &summary.scenarios {
        let gap = |name, runs| Gap {
            name: COUNTERS.shown(name),
            scenario: SCENARIOS.shown(scenario),
            runs,
        };
        let own = Family::Milestone.counts(&totals.milestones);
        let unreached = own.filter(|(_, runs)| *runs == 0);
        milestones.extend(unreached.map(|(name, _)| gap(name, totals.runs)));
        let idle = totals.planned.iter().filter(|(key, runs)| {
            FaultEntry::is_key(key)
                && FaultEntry::had_a_fair_chance(**runs, totals.runs)
                && !totals.faults.contains_key(*key)
        });
        entries.extend(idle.map(|(key, runs)| gap(key, *runs)));
    }
    let notes = [
        ("milestones not reached", milestones),
        ("fault entries without effect", entries),
    ];
    notes
        .into_iter()
        .filter_map(|(title, gaps)| note(title, gaps, summary.runs))
        .collect()
}

fn note(title: &str, mut gaps: Vec<Gap<'_>>, sweep_runs: u64) -> Option<String> {
    gaps.retain(|gap| (NOTED_RUNS_MIN.min(sweep_runs / 4)..VACUITY_RUNS_MIN).contains(&gap.runs));
    gaps.sort_by_key(|gap| Reverse(gap.runs));
    let named = gaps.iter().take(NAMED_MAX);
    let mut named: Vec<String> = named
        .map(|gap| {
            format!(
                "`{}` in {} of {}",
                gap.name,
                count(gap.runs, "run"),
                gap.scenario
            )
        })
        .collect();
    if gaps.len() > NAMED_MAX {
        named.push(format!(
            "and {} more in summary.json",
            gaps.len() - NAMED_MAX
        ));
    }
    (!gaps.is_empty()).then(|| format!("{title} so far: {}", named.join("; ")))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::line::tests::line;
    use crate::record::Verdict;
    use crate::summary::{ResourceUsage, ScenarioRequirements};
    use crate::tally::Tally;
    use crate::text::tests::assert_contains;

    const FIRES: &str = "kill (step 1, line 5)";
    const IDLE: &str = "kill (step 2, line 9)";

    fn sweep(runs: u64, verdict: Verdict) -> Summary {
        let mut tally = Tally::new();
        for seed in 0..runs {
            let mut line = line("a", seed);
            line.record.verdict = verdict;
            line.planned = ["kill", FIRES, IDLE].map(str::to_owned).into();
            line.record.faults.insert(FIRES.to_owned(), 2);
            tally.add(&line);
        }
        let demand = ScenarioRequirements {
            milestones: ["leader-changed", "repaired"].map(str::to_owned).into(),
            ..ScenarioRequirements::default()
        };
        let demands = BTreeMap::from([("a".to_owned(), demand)]);
        tally.finish(&demands, ResourceUsage::default(), false)
    }

    #[test]
    fn short_sweep_passes_and_lists_its_gaps() {
        let summary = sweep(30, Verdict::Pass);
        assert_eq!(summary.ending(), SweepOutcome::Passed);
        for text in [
            crate::text::verdict(&summary, "a"),
            // Markdown quotes names with apostrophes.
            crate::markdown::summary(&summary, "a").replace('\'', "`"),
        ] {
            assert_contains(&text, "`repaired` in 30 runs of a");
            assert_contains(&text, &format!("`{IDLE}` in 30 runs of a"));
            assert!(!text.contains(FIRES), "{text}");
        }
        assert_eq!(summary.faults, BTreeMap::from([("kill".to_owned(), 60)]));
        assert!(notes(&sweep(30, Verdict::Safety)).is_empty());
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
        let summary = sweep(VACUITY_RUNS_MIN, Verdict::Pass);
        let names: Vec<&str> = summary.vacuous.iter().map(|it| it.name.as_str()).collect();
        assert_eq!(names, [IDLE, "repaired"]);
        assert!(notes(&summary).is_empty());
    }
}
