//! `published-bugs`: verifies the manual's page on published bugs of other systems. Where a table
//! row names scenarios, checks and injected bugs, those checks must detect those bugs there.

use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::cargo::SynodOption;
use crate::findings::Finding;
use crate::{process, workspace};

const PAGE: &str = "sim/docs/bugs-of-others.md";
const SEEDS: &str = "0..40";

/// Each bug is detected in at least one of the scenarios, and each scenario detects at least one of
/// the bugs.
#[derive(PartialEq, Eq, Debug, Default)]
struct Claim<'a> {
    /// Each scenario, with the checks whose failure counts as a detection in it.
    scenarios: Vec<(&'a str, Vec<&'a str>)>,
    bugs: Vec<&'a str>,
}

/// Runs every claim of the page, and returns an error that lists the false ones.
pub(crate) fn run(synod: &SynodOption) -> Result<()> {
    let (synod, page) = (synod.or_dev_build()?, workspace::read(PAGE.as_ref())?);
    let list = ["bugs", "list", "--format", "json"];
    let known: Vec<Value> = process::json(Command::new(&synod).args(list), &[0])?;
    let claims = parse_claims(&page, |word| known.iter().any(|bug| bug["name"] == word));
    ensure!(!claims.is_empty(), "{PAGE} has no claims");
    let (mut detections, mut problems) = (0, String::new());
    for Claim { scenarios, bugs } in claims {
        let mut undetected = bugs.clone();
        for (scenario, checks) in scenarios {
            let detections_before = detections;
            for bug in &bugs {
                let finding = Finding::new(scenario, Some(bug), &checks);
                if finding.find(&synod, &["--seeds", SEEDS])?.is_some() {
                    detections += 1;
                    undetected.retain(|other| other != bug);
                }
            }
            if detections == detections_before {
                problems += &format!("\n{scenario}: none of the checks {checks:?} failed");
            }
        }
        for bug in undetected {
            problems += &format!("\n{bug} was not detected");
        }
    }
    println!("{detections} pairs of a scenario and an injected bug fail as {PAGE} claims");
    ensure!(
        problems.is_empty(),
        "claims of {PAGE} are false for seeds {SEEDS}:{problems}"
    );
    Ok(())
}

/// Parses the words in backticks in the third column of each table row. A word is a bug if one has
/// that name, a scenario if it contains a slash, and otherwise a check. A scenario that follows a
/// bug starts a new claim. Claims without a scenario or without a bug are dropped.
fn parse_claims(page: &str, is_bug: impl Fn(&str) -> bool) -> Vec<Claim<'_>> {
    let mut claims = Vec::new();
    for row in page.lines().filter(|line| line.starts_with('|')) {
        let cell = row.split('|').nth(3).unwrap_or_default();
        // A check applies to the scenarios from `group_start` on: in `a/b`, `a/c`: `x`, to both.
        let (mut claim, mut group_start) = (Claim::default(), 0);
        for word in cell.split('`').skip(1).step_by(2) {
            if is_bug(word) {
                claim.bugs.push(word);
            } else if word.contains('/') {
                if !claim.bugs.is_empty() {
                    claims.push(std::mem::take(&mut claim));
                }
                let previous = claim.scenarios.last();
                if previous.is_none_or(|(_, checks)| !checks.is_empty()) {
                    group_start = claim.scenarios.len();
                }
                claim.scenarios.push((word, Vec::new()));
            } else {
                let group = claim.scenarios[group_start..].iter_mut();
                group.for_each(|(_, checks)| checks.push(word));
            }
        }
        claims.push(claim);
    }
    claims.retain(|claim| !claim.scenarios.is_empty() && !claim.bugs.is_empty());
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
        let first = Claim {
            scenarios: vec![
                ("storage/a", vec!["ghost"]),
                ("storage/b", vec!["ghost"]),
                ("safety/c", vec!["contract", "panic"]),
            ],
            bugs: vec!["fsync-retry-trusted", "commit-over-hole"],
        };
        let second = Claim {
            scenarios: vec![("safety/d", vec!["ghost"])],
            bugs: vec!["commit-on-nack"],
        };
        let claims = parse_claims(row, |word| word.contains('-'));
        assert_eq!(claims, [first, second]);
    }
}
