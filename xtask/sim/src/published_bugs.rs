//! `published`: what the page of others' bugs says is so. Where it names a scenario, a check and a planted
//! bug, that check fails there with that bug, in as many seeds as the page speaks of.

use std::fs;

use synod_sweep::bug_card::bugs;
use synod_sweep::job::execute;
use synod_sweep::settings::{Item, Keep, Settings, Target};
use synod_sweep::shelf;

const PAGE: &str = "sim/docs/bugs-of-others.md";
const SEEDS: u64 = 40;

/// Some planted bugs, and where which checks find them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Claim {
    places: Vec<Place>,
    bugs: Vec<String>,
}

/// Scenarios in which one of these checks fails.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Place {
    scenarios: Vec<String>,
    checks: Vec<String>,
}

/// Runs what the page claims.
///
/// # Errors
/// The claims that are not so.
pub fn run() -> Result<(), String> {
    let page = fs::read_to_string(PAGE).map_err(|error| format!("{PAGE}: {error}"))?;
    let (mut pairs, mut wrong) = (0, Vec::new());
    for Claim { places, bugs } in claims(&page) {
        let mut idle = bugs.clone();
        for Place { scenarios, checks } in &places {
            for scenario in scenarios {
                let mut finds = false;
                for bug in &bugs {
                    if fails(scenario, bug, checks)? {
                        pairs += 1;
                        finds = true;
                        idle.retain(|other| other != bug);
                    }
                }
                if !finds {
                    wrong.push(format!(
                        "{scenario} has no failure of {}",
                        checks.join(", ")
                    ));
                }
            }
        }
        wrong.extend(idle.iter().map(|bug| format!("{bug} is found nowhere")));
    }
    println!("{pairs} pairs of a scenario and a planted bug fail as {PAGE} says");
    if wrong.is_empty() {
        Ok(())
    } else {
        let wrong = wrong.join("\n");
        Err(format!("in {SEEDS} seeds, against {PAGE}:\n{wrong}"))
    }
}

/// Whether one of these checks fails within the seeds.
fn fails(scenario: &str, bug: &str, checks: &[String]) -> Result<bool, String> {
    let settings = Settings {
        scenarios: vec![scenario.to_owned()],
        bug: Some(bug.to_owned()),
        ..Settings::default()
    };
    let mut source = shelf::open(&settings)?;
    for number in 0..SEEDS {
        let item = Item {
            number,
            target: Target::Scenario(scenario.to_owned(), number),
            keep: Keep::Line,
        };
        let report = execute(source.as_mut(), &settings, &item, &mut |_| ())?;
        let record = report.line.record;
        let named = record.check.is_some_and(|check| checks.contains(&check));
        if named && record.verdict.is_failure() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// What stands in the last column of each row, as far as it names a scenario and a bug.
fn claims(page: &str) -> Vec<Claim> {
    let known = bugs("synod");
    let mut claims = Vec::new();
    for row in page.lines().filter(|line| line.starts_with('|')) {
        let here = row.split('|').nth(3).unwrap_or_default();
        let mut claim = Claim::default();
        for word in here.split('`').skip(1).step_by(2) {
            if known.iter().any(|card| card.name == word) {
                claim.bugs.push(word.to_owned());
            } else if word.contains('/') {
                if !claim.bugs.is_empty() {
                    claims.push(std::mem::take(&mut claim));
                }
                if claim
                    .places
                    .last()
                    .is_none_or(|place| !place.checks.is_empty())
                {
                    claim.places.push(Place::default());
                }
                if let Some(place) = claim.places.last_mut() {
                    place.scenarios.push(word.to_owned());
                }
            } else if let Some(place) = claim.places.last_mut() {
                place.checks.push(word.to_owned());
            }
        }
        claims.push(claim);
    }
    claims.retain(|claim| !claim.places.is_empty() && !claim.bugs.is_empty());
    claims
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_read_as_people_read_it() {
        let row = "| X ([#1](a/b)) | It `fails`. | `storage/a`, `storage/b`: `ghost`; `safety/c`: \
                   `contract`, `panic`. Bugs `fsync-retry-trusted`, `commit-over-hole`. Later: \
                   `safety/d`: `ghost`. Bug `commit-on-nack`. Not yet: `safety/e` |";
        let words = |words: &[&str]| words.iter().map(ToString::to_string).collect::<Vec<_>>();
        let place = |scenarios: &[&str], checks: &[&str]| Place {
            scenarios: words(scenarios),
            checks: words(checks),
        };
        let first = Claim {
            places: vec![
                place(&["storage/a", "storage/b"], &["ghost"]),
                place(&["safety/c"], &["contract", "panic"]),
            ],
            bugs: words(&["fsync-retry-trusted", "commit-over-hole"]),
        };
        let second = Claim {
            places: vec![place(&["safety/d"], &["ghost"])],
            bugs: words(&["commit-on-nack"]),
        };
        assert_eq!(claims(row), [first, second]);
    }
}
