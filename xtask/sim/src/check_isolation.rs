//! `check-isolation`: runs each check with all others off, so that a broken check cannot hide
//! behind the rest. Each check must detect a known injected bug. To find a bug for a new check, run
//! `synod hunt --only CHECK`.

use std::time::Instant;

use anyhow::{Error, Result, ensure};
use synod_check::checkers::filter::CheckFilter;
use synod_reports::table;
use synod_sweep::job::execute;
use synod_sweep::scenario_source;
use synod_sweep::settings::{Artifacts, Job, Settings, Target};

/// The first seed. No other sweep of this project uses this range.
const FIRST_SEED: u64 = 6_000_000;

/// A check, a bug that the check detects alone, and the number of seeds within which it must do so.
const ROWS: [(&str, &str, u64); 29] = [
    ("ghost", "accept-below-promise", 20),
    ("agreement", "next-slot-from-own-log", 60),
    ("answers", "cached-reply-of-wrong-seq", 40),
    ("ballots", "hardstate-file-unsynced", 60),
    ("before-durable", "promise-before-fsync", 20),
    ("convergence", "eviction-order-nondeterministic", 400),
    ("durability", "leader-self-ack-before-fsync", 40),
    ("exactly-once", "dedup-at-propose-only", 60),
    ("lease", "lease-renewed-without-quorum", 400),
    ("log-order", "read-ignores-apply-lag", 80),
    ("prefix", "commit-over-hole", 20),
    ("progress", "no-accept-retransmit", 40),
    ("promises", "promise-reports-promised-as-accepted", 20),
    ("proposals", "next-slot-from-own-log", 40),
    ("read-position", "read-position-one-short", 1000),
    ("read-prefix", "read-names-its-index", 1000),
    ("read-staleness", "staleness-from-reply-receipt", 1500),
    ("session-order", "dedup-in-leader-memory", 100),
    ("stability", "deaf-candidate-deposes-forever", 200),
    ("linearizability", "read-ignores-apply-lag", 80),
    ("closing-audit", "no-accept-retransmit", 40),
    ("contract", "accept-does-not-raise-promise", 40),
    ("expectation", "refusal-teaches-no-ballot", 200),
    ("fencing-audit", "promise-before-fsync", 400),
    ("file-leak", "abandoned-snapshot-stays", 400),
    ("last-quorum-audit", "accepted-before-fsync", 200),
    ("operator", "second-config-before-first-commits", 1000),
    ("recovery-time", "no-accept-retransmit", 80),
    ("unexplained-halt", "fsync-retry-trusted", 40),
];

/// The checks whose seeds come from one scenario, in which their bug is frequent. The others use the
/// default suite, where any change to the engine's timing draws a rare bug anew.
const SCENARIOS: [(&str, &str); 2] = [
    ("fencing-audit", "reads/follower-reads"),
    ("session-order", "reads/lease-campaigns"),
];

/// Prints a table of detections, and returns an error that names each check that missed its bug.
pub fn run() -> Result<()> {
    let (mut rows, mut misses) = (Vec::new(), Vec::new());
    for (check, bug, max_runs) in ROWS {
        let started = Instant::now();
        let runs = runs_to_detect(check, bug, max_runs)?;
        if runs.is_none() {
            misses.push(format!(
                "`{check}` did not detect {bug} within {max_runs} seeds"
            ));
        }
        rows.push(vec![
            check.to_owned(),
            bug.to_owned(),
            runs.map_or_else(|| "not detected".to_owned(), |runs| runs.to_string()),
            max_runs.to_string(),
            format!("{:.1} s", started.elapsed().as_secs_f64()),
        ]);
    }
    let heading = ["check", "bug", "runs", "limit", "time"];
    print!("{}", table::plain(&heading, &rows));
    ensure!(misses.is_empty(), misses.join("\n"));
    Ok(())
}

/// Returns the number of runs until `check` fails, or `None` if it does not within `max_runs`. The
/// only other possible failure is a panic, which does not count.
fn runs_to_detect(check: &str, bug: &str, max_runs: u64) -> Result<Option<u64>> {
    let scenario = SCENARIOS.iter().find(|row| row.0 == check).map(|row| row.1);
    let settings = Settings {
        scenarios: Vec::from_iter(scenario.map(str::to_owned)),
        bug: Some(bug.to_owned()),
        only: CheckFilter::only([check]),
        ..Settings::default()
    };
    let mut source = scenario_source::open(&settings).map_err(Error::msg)?;
    for number in 0..max_runs {
        let seed = FIRST_SEED + number;
        let item = Job {
            number,
            target: scenario.map_or(Target::Mix(seed), |name| {
                Target::Scenario(name.to_owned(), seed)
            }),
            keep: Artifacts::Line,
        };
        let record = execute(source.as_mut(), &settings, &item, &mut |_| ())
            .map_err(Error::msg)?
            .line
            .record;
        if record.verdict.is_failure() && record.check.as_deref() == Some(check) {
            return Ok(Some(number + 1));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_sweep::injectable_bugs::bugs;

    #[test]
    fn every_check_has_one_row_with_an_existing_bug() {
        // The built-in engine has neither log events, nor assertions of this kind, nor a workload.
        let of_other_engines = [
            "always",
            "applied-entries",
            "commit-index",
            "committed-entries",
            "final-configuration",
            "leader-completeness",
            "log-matching",
            "log-replay",
            "match-index",
            "one-leader",
            "queue",
            "state-machine",
            "stream",
            "terms",
            "votes",
        ];
        // Only unmodified servers have locks.
        let is_own = |it: &&str| {
            !of_other_engines.contains(it) && !["mutual-exclusion", "replica-audit"].contains(it)
        };
        for check in synod_core::run::checks().filter(is_own) {
            let rows = ROWS.iter().filter(|row| row.0 == check).count();
            assert_eq!(
                rows, 1,
                "{check}: find a bug for this check with `synod hunt --only {check}`"
            );
        }
        for (check, bug, _) in ROWS {
            assert!(
                bugs("synod").iter().any(|card| card.name == bug),
                "{check}: there is no bug {bug}"
            );
        }
    }
}
