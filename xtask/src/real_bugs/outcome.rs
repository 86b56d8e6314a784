//! Decides from the sweeps whether a bug counts as found, and prints the table of all bugs.

use std::collections::{BTreeMap, BTreeSet};

use synod_reports::table;

use super::bug_table::{Bug, Detection, Release};
use super::limited_sweep::{Limits, Sighting, SweepResult};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Outcome {
    Found,
    Missed,
    /// The fixed release has the failure too, so the failure is no evidence of the bug.
    AlsoInFixed,
    Unmeasured,
}

/// The result for one bug.
pub(super) struct Row {
    library: String,
    outcome: Outcome,
    cells: Vec<String>,
    /// A line for each failure that may be due to an untraced bug.
    candidates: Vec<String>,
}

impl Row {
    /// # Panics
    /// Panics if `sweeps` lacks a release of [`searches`](super::bug_table::BugTable::searches).
    pub fn new(library: &str, bug: &Bug, sweeps: &BTreeMap<Release, SweepResult>) -> Self {
        let runs = |release| table::count(sweeps[release].runs, "run");
        let missed = || format!("missed in {}", runs(&bug.buggy));
        let blank = || "-".to_owned();
        let (outcome, results) = match &bug.detection {
            Detection::Unmeasured(reason) => {
                let reason = format!("unmeasured: {reason}");
                (Outcome::Unmeasured, [reason, blank(), blank()])
            }
            Detection::Untraced => (Outcome::Missed, [missed(), blank(), blank()]),
            Detection::Traced(signature) => {
                let [buggy, fixed] =
                    [&bug.buggy, &bug.fixed].map(|it| sweeps[it].sightings.get(signature));
                let outcome = match (buggy, fixed) {
                    (Some(_), None) => Outcome::Found,
                    (Some(_), Some(_)) => Outcome::AlsoInFixed,
                    (None, _) => Outcome::Missed,
                };
                let fixed = match fixed {
                    Some(sighting) => format!("**has it too**: {}", describe(sighting)),
                    None => format!("not in {}", runs(&bug.fixed)),
                };
                let check = format!("`{}`", signature.check);
                (outcome, [buggy.map_or_else(missed, describe), check, fixed])
            }
        };
        let library = library.to_owned();
        let facts = [
            &library,
            &bug.upstream,
            &bug.summary,
            &bug.buggy.version,
            &bug.fixed.version,
        ];
        let cells = facts.into_iter().cloned().chain(results).collect();
        Self {
            candidates: candidates(&library, bug, sweeps),
            library,
            outcome,
            cells,
        }
    }
}

fn candidates(library: &str, bug: &Bug, sweeps: &BTreeMap<Release, SweepResult>) -> Vec<String> {
    if bug.detection != Detection::Untraced {
        return Vec::new();
    }
    let Bug { buggy, fixed, .. } = bug;
    let own = sweeps[buggy]
        .others
        .iter()
        .filter(|(it, _)| !sweeps[fixed].others.contains_key(it));
    own.map(|(it, first)| {
        format!(
            "- Untraced, in {library} {buggy} ({}) but not in {fixed}: `{}`: {}\n",
            describe(first),
            it.check,
            it.message
        )
    })
    .collect()
}

fn describe(sighting: &Sighting) -> String {
    let seconds = sighting.cpu_time.as_secs_f64();
    format!("{seconds:.1} CPU s, seed {}", sighting.seed)
}

/// Returns the table of `rows`, the totals and the method, in Markdown.
pub(super) fn markdown(rows: &[Row], limits: Limits) -> String {
    let heading = [
        "library",
        "upstream",
        "bug",
        "buggy",
        "fixed",
        "first failure",
        "check",
        "in the fixed release",
    ];
    let cells: Vec<_> = rows.iter().map(|row| row.cells.clone()).collect();
    let candidates: BTreeSet<_> = rows.iter().flat_map(|row| row.candidates.clone()).collect();
    format!(
        "{}\n{}\nEach release was swept with the default suite from seed {}, for at most {} CPU s.\n{}",
        table::markdown(&heading, &cells),
        totals(rows),
        limits.first_seed,
        limits.cpu_time.as_secs(),
        String::from_iter(candidates)
    )
}

fn totals(rows: &[Row]) -> String {
    let with = |outcome| rows.iter().filter(move |row| row.outcome == outcome);
    let libraries: BTreeSet<_> = with(Outcome::Found).map(|row| &row.library).collect();
    let noun = match libraries.len() {
        1 => "library",
        _ => "libraries",
    };
    format!(
        "Found: {} of {}, in {} {noun}. Missed: {}. Also in the fixed release: {}. Unmeasured: {}.",
        with(Outcome::Found).count(),
        table::count(rows.len() as u64, "bug"),
        libraries.len(),
        with(Outcome::Missed).count(),
        with(Outcome::AlsoInFixed).count(),
        with(Outcome::Unmeasured).count(),
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::real_bugs::bug_table::tests::{TRACED, table};
    use crate::real_bugs::limited_sweep::tests::record;

    /// A run's verdict, check and message.
    type Run = [&'static str; 3];

    const MATCHING: Run = ["safety", "terms", "r1 is in term 0 after a restart"];
    const OTHERS: [Run; 3] = [
        ["safety", "terms", "r1 went back to term 0"],
        ["safety", "votes", "r1 voted again after a restart"],
        ["excused", "terms", "r1 is in term 0 after a restart"],
    ];

    /// Returns the row of a bug with the keys `rest`, whose releases have these runs of 1 s each.
    fn row(rest: &str, buggy: &[Run], fixed: &[Run]) -> Row {
        let table = table(&[("1", "2", rest)]).unwrap();
        let mut sweeps = BTreeMap::new();
        for ((release, search), runs) in table.searches().into_iter().zip([buggy, fixed]) {
            let sweep: &mut SweepResult = sweeps.entry(release).or_default();
            for (seed, [verdict, check, message]) in (0..).zip(runs) {
                sweep.cpu_time += Duration::from_secs(1);
                sweep.add(&record(seed, verdict, check, message), &search);
            }
        }
        Row::new(&table.library, &table.bugs[0], &sweeps)
    }

    #[test]
    fn a_bug_counts_at_its_first_failure_if_the_fixed_release_has_only_other_failures() {
        let row = row(TRACED, &[OTHERS[0], MATCHING, MATCHING], &OTHERS);
        assert_eq!(row.outcome, Outcome::Found);
        let expected = ["2.0 CPU s, seed 1", "`terms`", "not in 3 runs"];
        assert_eq!(row.cells[5..], expected);
    }

    #[test]
    fn an_untraced_bug_lists_the_failures_that_only_its_release_has() {
        let row = row(
            "",
            &OTHERS,
            &[["safety", "terms", "r2 went back to term 7"]],
        );
        let [line] = &row.candidates[..] else {
            panic!("{:?}", row.candidates)
        };
        assert!(
            line.contains("lib 1 (2.0 CPU s, seed 1) but not in 2: `votes`"),
            "{line}"
        );
    }

    #[test]
    fn nothing_else_counts() {
        let rows = [
            row(TRACED, &[MATCHING], &OTHERS),
            row(TRACED, &[MATCHING], &[MATCHING]),
            row(TRACED, &OTHERS, &OTHERS),
            row(TRACED, &OTHERS, &[MATCHING]),
            row("", &[MATCHING], &[]),
            row("unmeasured = 'another API'", &[], &[]),
        ];
        assert_eq!(rows[1].cells[7], "**has it too**: 1.0 CPU s, seed 0");
        assert_eq!(rows[2].cells[5], "missed in 3 runs");
        assert_eq!(rows[5].cells[5], "unmeasured: another API");
        assert_eq!(
            totals(&rows),
            "Found: 1 of 6 bugs, in 1 library. Missed: 3. Also in the fixed release: 1. \
             Unmeasured: 1."
        );
    }
}
