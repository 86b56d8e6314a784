//! Decides from the sweeps whether a bug counts as found, and prints the table of all bugs.

use std::collections::{BTreeMap, BTreeSet};

use synod_reports::fingerprint::{normalise, split_site};
use synod_reports::table;

use super::bug_table::{Bug, BugTable, Release};
use crate::findings::{Failure, SweepResult};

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
    /// Panics if `sweeps` lacks a release of [`BugTable::searches`].
    pub fn new(bugs: &BugTable, bug: &Bug, sweeps: &BTreeMap<Release, SweepResult>) -> Self {
        let [buggy, fixed] = &bug.releases();
        let runs = |release| table::count(sweeps[release].runs, "run");
        let first = |release| sweeps[release].first(&bug.signature());
        let missed = || format!("missed in {}", runs(buggy));
        let only = |cell| [cell, "-".to_owned(), "-".to_owned()];
        let mut candidates = Vec::new();
        let (outcome, results) = match (&bug.unmeasured, &bug.check) {
            (Some(reason), _) => (Outcome::Unmeasured, only(format!("unmeasured: {reason}"))),
            (None, None) => {
                candidates = untraced_failures(bugs, bug, sweeps);
                (Outcome::Missed, only(missed()))
            }
            (None, Some(check)) => {
                let outcome = match (first(buggy), first(fixed)) {
                    (Some(_), None) => Outcome::Found,
                    (Some(_), Some(_)) => Outcome::AlsoInFixed,
                    (None, _) => Outcome::Missed,
                };
                let in_buggy = first(buggy).map_or_else(missed, describe);
                let in_fixed = match first(fixed) {
                    Some(failure) => format!("**has it too**: {}", describe(failure)),
                    None => format!("not in {}", runs(fixed)),
                };
                (outcome, [in_buggy, format!("`{check}`"), in_fixed])
            }
        };
        let facts = [&bugs.library, &bug.upstream, &bug.summary].map(String::clone);
        let versions = bug.releases().map(|release| release.version);
        Self {
            library: bugs.library.clone(),
            outcome,
            cells: [&facts[..], &versions, &results].concat(),
            candidates,
        }
    }
}

/// Returns a line for each kind of failure that no bug explains, and that only the buggy release has.
fn untraced_failures(
    bugs: &BugTable,
    bug: &Bug,
    sweeps: &BTreeMap<Release, SweepResult>,
) -> Vec<String> {
    let (library, searches, [buggy, fixed]) = (&bugs.library, bugs.searches(), bug.releases());
    let [mut kinds, in_fixed] = [&buggy, &fixed].map(|release| {
        let is_untraced = |run: &&Failure| !searches[release].iter().any(|it| it.matches(run));
        let mut kinds = BTreeMap::new();
        for failure in sweeps[release].failures.iter().filter(is_untraced) {
            // Numbers and source positions differ between releases.
            let message = normalise(
                split_site(&failure.message)
                    .0
                    .lines()
                    .next()
                    .unwrap_or_default(),
            );
            let kind = format!("`{}`: {message}", failure.check);
            kinds.entry(kind).or_insert_with(|| describe(failure));
        }
        kinds
    });
    kinds.retain(|kind, _| !in_fixed.contains_key(kind));
    let line = |(kind, first)| {
        format!("- Untraced, in {library} {buggy} ({first}) but not in {fixed}: {kind}\n")
    };
    kinds.into_iter().map(line).collect()
}

fn describe(failure: &Failure) -> String {
    let seconds = failure.cpu_time.as_secs_f64();
    format!("{seconds:.1} CPU s, seed {}", failure.seed)
}

/// Returns the table of `rows`, the totals and the method, in Markdown.
pub(super) fn markdown(rows: &[Row], first_seed: u64, cpu_seconds: u64) -> String {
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
        first_seed,
        cpu_seconds,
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
    use super::*;
    use crate::real_bugs::bug_table::tests::{TRACED, table};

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
        let results = [buggy, fixed].map(SweepResult::of);
        let sweeps = table.searches().into_keys().zip(results).collect();
        Row::new(&table, &table.bugs[0], &sweeps)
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
