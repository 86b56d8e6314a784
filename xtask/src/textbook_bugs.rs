//! `textbook-bugs`: measures how much CPU time the default suite takes to find each bug of
//! `sim/subjects/textbook-raft`, with all log events and with only the leader reported.
//!
//! It runs `hunt` and not a sweep, because a hunt confirms that a failing run passes without the bug.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};
use clap::Args;
use serde::Deserialize;
use synod_reports::table;

use crate::cargo::SynodOption;
use crate::process;

/// Each way to run the engine: its heading, and the argument of `--exec`.
const MODES: [(&str, &str); 2] = [
    ("with events", "node sim/subjects/textbook-raft/node.mjs"),
    (
        "leader only",
        "node sim/subjects/textbook-raft/node.mjs --leader-only",
    ),
];

/// The arguments of `textbook-bugs`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo xtask textbook-bugs
  cargo xtask textbook-bugs duplicate-votes --first-seed 5000000

Needs Node.js 26. On Linux, CPU times include the replicas.")]
pub(crate) struct Arguments {
    /// The bugs to measure [default: all]
    #[arg(value_name = "BUG")]
    bugs: Vec<String>,
    /// The CPU seconds within which a bug must be found
    #[arg(long, value_name = "SECONDS", default_value_t = 45)]
    cpu_limit: u32,
    /// The seed at which the search for each bug starts
    #[arg(long, value_name = "SEED", default_value_t = 0)]
    first_seed: u32,
    #[command(flatten)]
    synod: SynodOption,
}

/// The part of a row of `synod hunt --format json` that is needed here.
#[derive(Deserialize)]
struct Hunted {
    bug: String,
    cpu_seconds: f64,
    first_check: Option<String>,
    unsound: u64,
    lost: u64,
}

impl Hunted {
    /// Returns the check that found the bug in time. A hunt's last run may end after the limit.
    fn found_by(&self, cpu_limit: u32) -> Option<&str> {
        let is_in_time = self.cpu_seconds <= f64::from(cpu_limit);
        self.first_check.as_deref().filter(|_| is_in_time)
    }
}

/// Prints the table. A missed bug is a result, but a failure that no bug explains is an error.
pub(crate) fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    let synod = arguments.synod.or_release_build()?;
    let [with_events, leader_only] = MODES.map(|(heading, exec)| {
        eprintln!("hunting {heading}");
        hunt(Command::new(&synod).current_dir(root), exec, arguments)
    });
    let hunts = [with_events?, leader_only?];
    let heading = ["bug", MODES[0].0, "check", MODES[1].0, "check"];
    let rows = rows(&hunts, arguments.cpu_limit);
    print!("{}", table::plain(&heading, &rows));
    let mut all = hunts.iter().flatten();
    if let Some(Hunted { bug, .. }) = all.find(|it| it.unsound + it.lost > 0) {
        bail!("a run with `{bug}` was lost or failed for another reason; sweep without a bug");
    }
    Ok(())
}

fn hunt(synod: &mut Command, exec: &str, arguments: &Arguments) -> Result<Vec<Hunted>> {
    let first = u64::from(arguments.first_seed);
    synod
        .args(["hunt", "--until-found", "--jobs", "1", "--format", "json"])
        .args(["--exec", exec])
        .args(["--cpu-limit", &format!("{}s", arguments.cpu_limit)])
        .args(["--seeds", &format!("{first}..{}", first + 1_000_000)])
        .args(&arguments.bugs);
    // Status 1 means a missed bug.
    process::json(synod, &[0, 1])
}

/// Returns a row for each bug, and one with the number of bugs that each hunt has found.
fn rows(hunts: &[Vec<Hunted>; 2], cpu_limit: u32) -> Vec<Vec<String>> {
    let mut rows: Vec<_> = hunts[0].iter().map(|it| vec![it.bug.clone()]).collect();
    let mut totals = vec!["found".to_owned()];
    for hunt in hunts {
        for (row, hunted) in rows.iter_mut().zip(hunt) {
            row.extend(match hunted.found_by(cpu_limit) {
                Some(check) => [format!("{:.1} s", hunted.cpu_seconds), check.to_owned()],
                None => ["missed".to_owned(), "-".to_owned()],
            });
        }
        let found = hunt.iter().filter_map(|it| it.found_by(cpu_limit)).count();
        totals.extend([format!("{found} of {}", hunt.len()), String::new()]);
    }
    rows.push(totals);
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bug_counts_only_if_it_is_found_within_the_limit() {
        let hunted = |bug: &str, cpu_seconds, check: Option<&str>| Hunted {
            bug: bug.to_owned(),
            cpu_seconds,
            first_check: check.map(str::to_owned),
            unsound: 0,
            lost: 0,
        };
        let hunts = [
            vec![hunted("a", 2.0, Some("votes")), hunted("b", 9.0, None)],
            vec![hunted("a", 45.2, Some("terms")), hunted("b", 45.1, None)],
        ];
        assert_eq!(
            rows(&hunts, 45),
            [
                ["a", "2.0 s", "votes", "missed", "-"],
                ["b", "missed", "-", "missed", "-"],
                ["found", "1 of 2", "", "0 of 2", ""],
            ]
        );
    }
}
