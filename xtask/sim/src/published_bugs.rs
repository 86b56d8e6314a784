//! `published-bugs`: verifies the manual's page on published bugs of other systems. Where a table
//! row names scenarios, checks and injected bugs, those checks must detect those bugs there.

use std::fs;

use anyhow::{Context, Error, Result, bail};
use synod_reports::aliases::CHECKS;
use synod_sweep::injectable_bugs::bugs;
use synod_sweep::job::execute;
use synod_sweep::scenario_source;
use synod_sweep::settings::{Artifacts, Job, Settings, Target};

const PAGE: &str = "sim/docs/bugs-of-others.md";
const SEEDS: u64 = 40;

/// Each bug is detected in at least one of the scenarios, and each scenario detects at least one of
/// the bugs.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Claim {
    groups: Vec<ScenarioGroup>,
    bugs: Vec<String>,
}

/// Scenarios, and the checks whose failure counts as a detection in them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct ScenarioGroup {
    scenarios: Vec<String>,
    checks: Vec<String>,
}

/// Runs every claim of the page, and returns an error that lists the false ones.
pub fn run() -> Result<()> {
    let page = fs::read_to_string(PAGE).context(PAGE)?;
    let claims = parse_claims(&page);
    if claims.is_empty() {
        bail!("{PAGE} has no claims in the expected format");
    }
    let (mut detections, mut problems) = (0, Vec::new());
    for Claim { groups, bugs } in claims {
        let mut undetected = bugs.clone();
        for ScenarioGroup { scenarios, checks } in &groups {
            for scenario in scenarios {
                let detections_before = detections;
                for bug in &bugs {
                    if is_detected(scenario, bug, checks)? {
                        detections += 1;
                        undetected.retain(|other| other != bug);
                    }
                }
                if detections == detections_before {
                    let checks = checks.join(", ");
                    problems.push(format!("{scenario}: none of these checks failed: {checks}"));
                }
            }
        }
        problems.extend(
            undetected
                .iter()
                .map(|bug| format!("{bug} was not detected")),
        );
    }
    println!("{detections} pairs of a scenario and an injected bug fail as {PAGE} claims");
    if problems.is_empty() {
        Ok(())
    } else {
        let problems = problems.join("\n");
        bail!("claims of {PAGE} are false for {SEEDS} seeds:\n{problems}")
    }
}

/// Returns whether one of `checks` fails within [`SEEDS`] seeds of `scenario` with `bug` injected.
fn is_detected(scenario: &str, bug: &str, checks: &[String]) -> Result<bool> {
    let settings = Settings {
        scenarios: vec![scenario.to_owned()],
        bug: Some(bug.to_owned()),
        ..Settings::default()
    };
    let mut source = scenario_source::open(&settings).map_err(Error::msg)?;
    for number in 0..SEEDS {
        let item = Job {
            number,
            target: Target::Scenario(scenario.to_owned(), number),
            keep: Artifacts::Line,
        };
        let report = execute(source.as_mut(), &settings, &item, &mut |_| ()).map_err(Error::msg)?;
        let record = report.line.record;
        let is_named = |check: String| checks.iter().any(|it| CHECKS.stored(it) == check);
        let named = record.check.is_some_and(is_named);
        if named && record.verdict.is_failure() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Parses the words in backticks in the third column of each table row. A word is a bug if one has
/// that name, a scenario if it contains a slash, and otherwise a check. A scenario that follows a
/// bug starts a new claim. Claims without a scenario or without a bug are dropped.
fn parse_claims(page: &str) -> Vec<Claim> {
    let known = bugs("synod");
    let mut claims = Vec::new();
    for row in page.lines().filter(|line| line.starts_with('|')) {
        let cell = row.split('|').nth(3).unwrap_or_default();
        let mut claim = Claim::default();
        for word in cell.split('`').skip(1).step_by(2) {
            if known.iter().any(|card| card.name == word) {
                claim.bugs.push(word.to_owned());
            } else if word.contains('/') {
                if !claim.bugs.is_empty() {
                    claims.push(std::mem::take(&mut claim));
                }
                if claim
                    .groups
                    .last()
                    .is_none_or(|group| !group.checks.is_empty())
                {
                    claim.groups.push(ScenarioGroup::default());
                }
                if let Some(group) = claim.groups.last_mut() {
                    group.scenarios.push(word.to_owned());
                }
            } else if let Some(group) = claim.groups.last_mut() {
                group.checks.push(word.to_owned());
            }
        }
        claims.push(claim);
    }
    claims.retain(|claim| !claim.groups.is_empty() && !claim.bugs.is_empty());
    claims
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_split_into_claims() {
        let row = "| X ([#1](a/b)) | It `fails`. | `storage/a`, `storage/b`: `ghost`; `safety/c`: \
                   `contract`, `panic`. Bugs `fsync-retry-trusted`, `commit-over-hole`. Later: \
                   `safety/d`: `ghost`. Bug `commit-on-nack`. Not yet: `safety/e` |";
        let words = |words: &[&str]| words.iter().map(ToString::to_string).collect::<Vec<_>>();
        let group = |scenarios: &[&str], checks: &[&str]| ScenarioGroup {
            scenarios: words(scenarios),
            checks: words(checks),
        };
        let first = Claim {
            groups: vec![
                group(&["storage/a", "storage/b"], &["ghost"]),
                group(&["safety/c"], &["contract", "panic"]),
            ],
            bugs: words(&["fsync-retry-trusted", "commit-over-hole"]),
        };
        let second = Claim {
            groups: vec![group(&["safety/d"], &["ghost"])],
            bugs: words(&["commit-on-nack"]),
        };
        assert_eq!(parse_claims(row), [first, second]);
    }
}
