//! `check-isolation`: runs each check with all others off, so that a broken check cannot hide
//! behind the rest. Each check must detect a known injected bug in a stored reproducer, which no
//! change of the suite affects. To find a bug for a new check, run `synod hunt --only CHECK`.

use std::fs;

use anyhow::{Context, Error, Result, bail, ensure};
use synod_check::checkers::filter::CheckFilter;
use synod_reports::record::RunRecord;
use synod_sweep::job::execute;
use synod_sweep::scenario_source;
use synod_sweep::settings::{Artifacts, Job, Settings, Target};

/// The first seed. No other sweep of this project uses this range.
const FIRST_SEED: u64 = 6_000_000;

/// The most seeds that `--renew` tries for a check.
const MAX_SEEDS: u64 = 3000;
/// The most events that it spends on shrinking a failure.
const SHRINK_EVENTS: u64 = 500_000;
/// The folder with a reproducer for each check.
const FOLDER: &str = "xtask/sim/isolation";

/// A check, and a bug that the check detects alone.
const ROWS: [(&str, &str); 29] = [
    ("ghost", "accept-below-promise"),
    ("agreement", "next-slot-from-own-log"),
    ("answers", "cached-reply-of-wrong-seq"),
    ("ballots", "hardstate-file-unsynced"),
    ("before-durable", "promise-before-fsync"),
    ("convergence", "eviction-order-nondeterministic"),
    ("durability", "leader-self-ack-before-fsync"),
    ("exactly-once", "dedup-at-propose-only"),
    ("lease", "lease-renewed-without-quorum"),
    ("log-order", "read-ignores-apply-lag"),
    ("prefix", "commit-over-hole"),
    ("progress", "no-accept-retransmit"),
    ("promises", "promise-reports-promised-as-accepted"),
    ("proposals", "next-slot-from-own-log"),
    ("read-position", "read-position-one-short"),
    ("read-prefix", "read-names-its-index"),
    ("read-staleness", "staleness-from-reply-receipt"),
    ("session-order", "dedup-in-leader-memory"),
    ("stability", "deaf-candidate-deposes-forever"),
    ("linearizability", "read-ignores-apply-lag"),
    ("closing-audit", "no-accept-retransmit"),
    ("contract", "accept-does-not-raise-promise"),
    ("expectation", "refusal-teaches-no-ballot"),
    ("fencing-audit", "promise-before-fsync"),
    ("file-leak", "abandoned-snapshot-stays"),
    ("last-quorum-audit", "accepted-before-fsync"),
    ("operator", "second-config-before-first-commits"),
    ("recovery-time", "no-accept-retransmit"),
    ("unexplained-halt", "fsync-retry-trusted"),
];

/// The checks whose seeds come from one scenario, in which their bug is frequent. The others use the
/// default suite.
const SCENARIOS: [(&str, &str); 2] = [
    ("fencing-audit", "reads/follower-reads"),
    ("session-order", "reads/lease-campaigns"),
];

/// Returns an error that names each check that missed its bug. With `renew`, first searches for a new reproducer.
pub fn run(renew: bool) -> Result<()> {
    let mut misses = Vec::new();
    for (check, bug) in ROWS {
        let file = format!("{FOLDER}/{check}.toml");
        if renew && !detects(check, bug, &file).unwrap_or(false) {
            fs::write(&file, find_reproducer(check, bug)?).context(file.clone())?;
        }
        if detects(check, bug, &file)? {
            println!("`{check}` detects {bug}");
        } else {
            misses.push(format!("`{check}` did not detect {bug} in {file}\n"));
        }
    }
    ensure!(
        misses.is_empty(),
        "{}If the engine's timing has changed, run `cargo xtask check-isolation --renew`.",
        misses.concat()
    );
    Ok(())
}

fn settings(check: &str, bug: &str, scenario: Option<&str>) -> Settings {
    Settings {
        scenarios: Vec::from_iter(scenario.map(str::to_owned)),
        bug: Some(bug.to_owned()),
        only: CheckFilter::only([check]),
        ..Settings::default()
    }
}

/// The only other possible failure is a panic, which does not count.
fn has_failed(check: &str, record: &RunRecord) -> bool {
    record.verdict.is_failure() && record.check.as_deref() == Some(check)
}

fn detects(check: &str, bug: &str, file: &str) -> Result<bool> {
    let settings = settings(check, bug, Some(file));
    let mut selection = scenario_source::select(&settings).map_err(Error::msg)?;
    let (name, seed) = selection
        .once
        .pop()
        .with_context(|| format!("{file} is not a reproducer"))?;
    let mut source = scenario_source::open(&settings).map_err(Error::msg)?;
    let job = Job {
        number: 0,
        target: Target::Scenario(name, seed),
        keep: Artifacts::Line,
    };
    let report = execute(source.as_mut(), &settings, &job, &mut |_| ()).map_err(Error::msg)?;
    Ok(has_failed(check, &report.line.record))
}

fn find_reproducer(check: &str, bug: &str) -> Result<String> {
    let scenario = SCENARIOS.iter().find(|row| row.0 == check).map(|row| row.1);
    let settings = settings(check, bug, scenario);
    let mut source = scenario_source::open(&settings).map_err(Error::msg)?;
    let mut run = |seed, keep| {
        let target = scenario.map_or(Target::Mix(seed), |name| {
            Target::Scenario(name.to_owned(), seed)
        });
        execute(
            source.as_mut(),
            &settings,
            &Job {
                number: 0,
                target,
                keep,
            },
            &mut |_| (),
        )
        .map_err(Error::msg)
    };
    for seed in FIRST_SEED..FIRST_SEED + MAX_SEEDS {
        if has_failed(check, &run(seed, Artifacts::Line)?.line.record) {
            let shrunk = run(seed, Artifacts::Shrunk(SHRINK_EVENTS))?
                .shrunk
                .context("the run was not shrunk")?;
            let file = shrunk.map_err(Error::msg)?.file;
            let without_label =
                |line: &str| line.split("  # ").next().unwrap_or(line).to_owned() + "\n";
            return Ok(file.lines().map(without_label).collect());
        }
    }
    bail!("`{check}` did not detect {bug} within {MAX_SEEDS} seeds")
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
        for (check, bug) in ROWS {
            assert!(
                bugs("synod").iter().any(|card| card.name == bug),
                "{check}: there is no bug {bug}"
            );
        }
    }
}
