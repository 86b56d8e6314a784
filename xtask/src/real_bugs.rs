//! `real-bugs`: measures which bugs of released third-party libraries the default suite finds, and
//! after how much CPU time.
//!
//! An adapter lists the bugs in its `real-bugs.toml`. A bug counts only if a sweep of the buggy
//! release has a matching failure, and a sweep of the fixed release has none.

mod bug_table;
mod install;
mod outcome;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;

use self::bug_table::{BugTable, Release};
use self::install::install;
use self::outcome::Row;
use crate::cargo::SynodOption;
use crate::findings::{self, SweepResult};
use crate::subjects::{self, FOLDER};
use crate::workspace::{self, path_context};

/// The name of the table in an adapter's folder.
const TABLE: &str = "real-bugs.toml";

/// More seeds per CPU second than any engine runs.
const SEEDS_PER_SECOND_MAX: u64 = 1_000_000;

/// The arguments of `real-bugs`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo xtask real-bugs                             every adapter that has a real-bugs.toml
  cargo xtask real-bugs omnipaxos --cpu-seconds 10  a quick look at one adapter
  cargo xtask real-bugs --first-seed 1000000        the same measurement with other seeds

The releases, and the results of their last sweeps, are kept in target/real-bugs. Linux only.")]
pub(crate) struct Arguments {
    /// Folders in sim/subjects [default: all that have a real-bugs.toml]
    #[arg(value_name = "ADAPTER")]
    adapters: Vec<String>,
    /// The CPU time for the sweep of each release, including all child processes
    #[arg(long, value_name = "N", default_value_t = 120)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    cpu_seconds: u64,
    /// The seed at which each sweep starts
    #[arg(long, value_name = "SEED", default_value_t = 0)]
    first_seed: u64,
    #[command(flatten)]
    synod: SynodOption,
}

/// Runs the command. A missed bug is a result, not an error.
pub(crate) fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    ensure!(
        cfg!(target_os = "linux"),
        "real-bugs reads CPU times from /proc, so it needs Linux"
    );
    // A bad table must not surface only after the sweeps of the other adapters.
    let tables = read_tables(root, &arguments.adapters)?;
    let mut rows = Vec::new();
    for (adapter, table) in &tables {
        let sweeps = sweep_releases(root, adapter, table, arguments)?;
        let row = |bug| Row::new(table, bug, &sweeps);
        rows.extend(table.bugs.iter().map(row));
    }
    let report = outcome::markdown(&rows, arguments.first_seed, arguments.cpu_seconds);
    print!("{report}");
    Ok(())
}

/// Reads the tables of the `chosen` adapters, or all tables if none is chosen.
fn read_tables(root: &Path, chosen: &[String]) -> Result<BTreeMap<String, BugTable>> {
    let read = |name: String| {
        let file = root.join(FOLDER).join(&name).join(TABLE);
        let table = BugTable::parse(&workspace::read(&file)?);
        Ok((name, table.with_context(path_context(&file))?))
    };
    let adapters = subjects::select(root, TABLE, chosen)?;
    adapters.into_iter().map(read).collect()
}

/// Sweeps each release that `table` needs, once for all its bugs.
fn sweep_releases(
    root: &Path,
    adapter: &str,
    table: &BugTable,
    arguments: &Arguments,
) -> Result<BTreeMap<Release, SweepResult>> {
    let (first, seconds) = (arguments.first_seed, arguments.cpu_seconds);
    let end = first.saturating_add(SEEDS_PER_SECOND_MAX.saturating_mul(seconds));
    let limit = Some(Duration::from_secs(seconds));
    let mut sweeps = BTreeMap::new();
    for (release, expected) in table.searches() {
        let name = format!("{} {release}", table.library);
        let folder = root.join(format!("target/real-bugs/{adapter}/{release}"));
        eprintln!("{name}: installing");
        let mut synod = install(adapter, &table.library, &release, &folder, &arguments.synod)
            .with_context(|| format!("cannot install {name}"))?;
        eprintln!("{name}: sweeping");
        synod.args(["sweep", "--seeds", &format!("{first}..{end}")]);
        let result = findings::sweep(synod, &folder, &expected, limit)
            .with_context(|| format!("cannot sweep {name}"))?;
        let (failed, runs, time) = (result.failures.len(), result.runs, result.cpu_time);
        eprintln!("{name}: {failed} of {runs} runs failed, in {time:.1?} of CPU time");
        sweeps.insert(release, result);
    }
    Ok(sweeps)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_of_the_adapters_are_valid() {
        let tables = read_tables(workspace::root(), &[]).unwrap();
        assert_eq!(tables["omnipaxos"].library, "omnipaxos");
    }

    #[test]
    fn an_unknown_adapter_is_rejected_with_the_known_ones() {
        let error = read_tables(workspace::root(), &["paxos".to_owned()]).unwrap_err();
        assert!(error.to_string().contains("omnipaxos"), "{error}");
    }
}
