//! Renders an ablation study: the checks that detect each injected bug, and the bugs that depend on
//! each check, fault, scenario and strategy.
//!
//! The tables describe the detections of one hunt. Other seeds may detect a bug by other means,
//! especially if it had few detections, so each bug is listed with its number of detections.

use std::collections::{BTreeMap, BTreeSet};

use crate::ablation::{Ablation, AblationCounts};
use crate::aliases::{Aliases, CHECKS, COUNTERS, SCENARIOS};
use crate::hunt::{DetectionCounts, HuntRow};
use crate::markdown_escape::{markdown_text, text_table};
use crate::table;

/// The value of one check, fault, scenario or strategy across all bugs.
struct Contribution {
    name: String,
    present: usize,
    needed: Vec<String>,
}

/// Renders all tables for a terminal.
pub fn text(rows: &[HuntRow]) -> String {
    render(rows, table::plain, str::to_owned)
}

/// Renders all tables as Markdown.
pub fn markdown(rows: &[HuntRow]) -> String {
    render(rows, text_table, markdown_text)
}

fn render(
    rows: &[HuntRow],
    table: fn(&[&str], &[Vec<String>]) -> String,
    escape: fn(&str) -> String,
) -> String {
    let checks = contribution(rows, CHECKS, |ablation| &ablation.checks);
    let faults = contribution(rows, COUNTERS, |ablation| &ablation.faults);
    let scenarios = shares(rows, SCENARIOS, |row| &row.scenarios);
    let strategies = shares(rows, Aliases::default(), |row| &row.strategies);
    let shown = |contributions: &[Contribution]| -> Vec<Vec<String>> {
        let row = |contribution: &Contribution| {
            vec![
                contribution.name.clone(),
                contribution.present.to_string(),
                contribution.needed.len().to_string(),
                contribution.needed.join(", "),
            ]
        };
        contributions.iter().map(row).collect()
    };
    let needing = "bugs that need it (detections)";
    let found: Vec<Vec<String>> = rows.iter().filter_map(found_by).collect();
    let mut out = [
        table(
            &["bug", "detections", "detections by each check alone"],
            &found,
        ),
        table(
            &["check", "bugs it detects alone", "needed by", needing],
            &shown(&checks),
        ),
        table(
            &["fault", "bugs detected with it", "needed by", needing],
            &shown(&faults),
        ),
        table(
            &[
                "scenario",
                "bugs detected in it",
                "needed by",
                "bugs detected only in it",
            ],
            &shown(&scenarios),
        ),
        table(
            &[
                "strategy",
                "bugs detected with it",
                "needed by",
                "bugs detected only with it",
            ],
            &shown(&strategies),
        ),
    ]
    .join("\n");
    for (component, contributions) in [
        ("checks", checks),
        ("faults", faults),
        ("scenarios", scenarios),
        ("strategies", strategies),
    ] {
        let idle: Vec<String> = contributions
            .into_iter()
            .filter(|contribution| contribution.needed.is_empty())
            .map(|contribution| escape(&contribution.name))
            .collect();
        if !idle.is_empty() {
            out += &format!("\n{component} that no bug needs: {}\n", idle.join(", "));
        }
    }
    out
}

/// Returns a bug's row in the table of detections by check.
fn found_by(row: &HuntRow) -> Option<Vec<String>> {
    let ablation = row.ablation.as_ref()?;
    let mut checks: Vec<(&String, u64)> = ablation
        .checks
        .iter()
        .map(|(name, part)| (name, part.present))
        .filter(|(_, present)| *present > 0)
        .collect();
    checks.sort_by_key(|(_, present)| std::cmp::Reverse(*present));
    let checks: Vec<String> = checks
        .into_iter()
        .map(|(name, present)| format!("{} {present}", CHECKS.shown(name)))
        .collect();
    Some(vec![
        row.bug.clone(),
        ablation.detections.to_string(),
        checks.join(", "),
    ])
}

fn contribution(
    rows: &[HuntRow],
    aliases: Aliases,
    parts: fn(&Ablation) -> &BTreeMap<String, AblationCounts>,
) -> Vec<Contribution> {
    let ablations: Vec<(&String, &Ablation)> = rows
        .iter()
        .filter_map(|row| row.ablation.as_ref().map(|ablation| (&row.bug, ablation)))
        .collect();
    let names: BTreeSet<&String> = ablations
        .iter()
        .flat_map(|(_, ablation)| parts(ablation).keys())
        .collect();
    let of = |name: &String| {
        let some: Vec<(&String, u64, AblationCounts)> = ablations
            .iter()
            .filter_map(|(bug, ablation)| {
                let part = parts(ablation).get(name)?;
                Some((*bug, ablation.detections, *part))
            })
            .collect();
        let needs = |(bug, detections, part): &(&String, u64, AblationCounts)| {
            (part.needed == *detections && *detections > 0).then(|| format!("{bug} ({detections})"))
        };
        Contribution {
            name: aliases.shown(name).to_owned(),
            present: some.iter().filter(|(_, _, part)| part.present > 0).count(),
            needed: some.iter().filter_map(needs).collect(),
        }
    };
    most_needed_first(names.into_iter().map(of).collect())
}

/// Evaluates a property of which each run has exactly one value: its scenario or its strategy.
fn shares(
    rows: &[HuntRow],
    aliases: Aliases,
    shares: fn(&HuntRow) -> &BTreeMap<String, DetectionCounts>,
) -> Vec<Contribution> {
    let names: BTreeSet<&String> = rows.iter().flat_map(|row| shares(row).keys()).collect();
    let found =
        |row: &HuntRow, name: &String| shares(row).get(name).map_or(0, |share| share.detections);
    let of = |name: &String| Contribution {
        name: aliases.shown(name).to_owned(),
        present: rows.iter().filter(|row| found(row, name) > 0).count(),
        needed: rows
            .iter()
            .filter(|row| row.detections > 0 && found(row, name) == row.detections)
            .map(|row| format!("{} ({})", row.bug, row.detections))
            .collect(),
    };
    most_needed_first(names.into_iter().map(of).collect())
}

fn most_needed_first(mut contributions: Vec<Contribution>) -> Vec<Contribution> {
    contributions.sort_by_key(|it| std::cmp::Reverse((it.needed.len(), it.present)));
    contributions
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hunt::{HuntCounters, HuntedBug};

    fn row(bug: &str, checks: &[(&str, u64, u64)], faults: &[(&str, u64, u64)]) -> HuntRow {
        let card = HuntedBug {
            name: bug.to_owned(),
            ..crate::hunt::tests::card()
        };
        let parts = |parts: &[(&str, u64, u64)]| {
            let part = |&(name, present, needed): &(&str, u64, u64)| {
                (name.to_owned(), AblationCounts { present, needed })
            };
            parts.iter().map(part).collect()
        };
        let share = |runs, detections| DetectionCounts { runs, detections };
        let count = HuntCounters {
            runs: 40,
            detections: 4,
            scenarios: [
                ("weather".to_owned(), share(30, 4)),
                ("smoke".to_owned(), share(10, 0)),
            ]
            .into(),
            strategies: [
                ("random".to_owned(), share(35, 4)),
                ("priorities".to_owned(), share(5, 1)),
            ]
            .into(),
            ablation: Some(Ablation {
                detections: 4,
                checks: parts(checks),
                faults: parts(faults),
            }),
            ..HuntCounters::default()
        };
        HuntRow::new(&card, count)
    }

    #[test]
    fn bug_needs_a_component_if_all_its_detections_do() {
        let rows = [
            row(
                "lies",
                &[("ghost", 4, 4), ("prefix", 0, 0)],
                &[("kill", 4, 4), ("pause", 2, 2)],
            ),
            row(
                "forgets",
                &[("ghost", 4, 3), ("prefix", 1, 0)],
                &[("kill", 3, 3)],
            ),
        ];
        let report = markdown(&rows);
        for line in [
            "| lies | 4 | reference-model 4 |",
            "| forgets | 4 | reference-model 4, prefix 1 |",
            "| reference-model | 2 | 1 | lies (4) |",
            "| prefix | 1 | 0 |  |",
            "| kill | 2 | 1 | lies (4) |",
            "| pause | 1 | 0 |  |",
            "| weather | 2 | 2 | lies (4), forgets (4) |",
            "| random | 2 | 2 | lies (4), forgets (4) |",
            "| priorities | 2 | 0 |  |",
            "checks that no bug needs: prefix",
            "faults that no bug needs: pause",
            "scenarios that no bug needs: smoke",
        ] {
            assert!(
                report.lines().any(|found| found == line),
                "{line}\n{report}"
            );
        }
    }
}
