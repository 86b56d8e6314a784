//! `subjects`: builds and sweeps the adapters of third-party engines, and prints their results and
//! speed. With `--found`, replays their stored reproducers and prints which still fail.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use clap::Args;
use synod_reports::summary::Summary;
use synod_reports::{table, text};

use crate::findings::{Finding, SweepResult};
use crate::{cargo, process, workspace};

/// The folder of the adapter packages.
pub(crate) const FOLDER: &str = "sim/subjects";

/// The folder, inside each package, of the reproducers of the bugs that were found in its engine.
const FOUND: &str = "found";

/// The arguments of `subjects`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo xtask subjects                                  300 seeds of the default suite for each
  cargo xtask subjects raft --seeds 0..200000           an overnight sweep of one adapter
  cargo xtask subjects omnipaxos -- --beyond-fault-model  with faults outside its fault model
  cargo xtask subjects --found                          check that the known bugs still reproduce

The packages are outside the workspace, so the first build of each takes minutes. The results of a \
sweep are in target/synod/latest inside the package.")]
pub(crate) struct Arguments {
    /// Folders in sim/subjects [default: all]
    #[arg(value_name = "SUBJECT")]
    subjects: Vec<String>,
    /// The seeds of the default suite
    #[arg(long, default_value = "0..300")]
    seeds: String,
    /// Replay the reproducers in each package's found/ folder instead of sweeping
    #[arg(long, conflicts_with = "seeds")]
    found: bool,
    /// Further options for `sweep`
    #[arg(last = true, value_name = "OPTION")]
    options: Vec<String>,
}

/// Runs the command. A failure that a sweep finds is a result, not an error.
pub(crate) fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    let mut rows = Vec::new();
    for name in &select(root, "Cargo.toml", &arguments.subjects)? {
        if arguments.found {
            rows.extend(replay_reproducers(root, name, &arguments.options)?);
        } else {
            let summary = sweep(root, name, &arguments.seeds, &arguments.options)?;
            rows.push(row(name, &summary));
        }
    }
    let heading: &[&str] = match arguments.found {
        true => &["subject", "reproducer", "recorded check", "result now"],
        false => &["subject", "seeds", "CPU", "seeds per CPU minute", "result"],
    };
    print!("{}", table::plain(heading, &rows));
    Ok(())
}

/// Returns the sorted names of the `chosen` adapters, each of which must have `file`. If none is
/// chosen, returns all that have it.
pub(crate) fn select(root: &Path, file: &str, chosen: &[String]) -> Result<Vec<String>> {
    let entries = fs::read_dir(root.join(FOLDER)).context(FOLDER)?;
    let mut all: Vec<String> = entries
        .filter_map(Result::ok)
        .filter(|entry| entry.path().join(file).is_file())
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect();
    all.sort();
    if let Some(name) = chosen.iter().find(|name| !all.contains(name)) {
        let all = all.join(", ");
        bail!("there is no {FOLDER}/{name}/{file}; the adapters with such a file are {all}");
    }
    all.retain(|name| chosen.is_empty() || chosen.contains(name));
    Ok(all)
}

/// Returns a command that builds and runs the simulator of the package `name`.
fn command(root: &Path, name: &str) -> Command {
    let mut command = cargo::command();
    command
        .args(["run", "--release", "--quiet", "--"])
        .current_dir(root.join(FOLDER).join(name))
        // With a shared target folder, common dependencies are built once.
        .env("CARGO_TARGET_DIR", root.join("target").join("subjects"));
    command
}

fn reproducers(root: &Path, name: &str) -> Result<Vec<PathBuf>> {
    let folder = root.join(FOLDER).join(name).join(FOUND);
    if !folder.exists() {
        return Ok(Vec::new());
    }
    workspace::files_below(&folder, "toml")
}

/// Replays each reproducer of a package, and returns a table row for each.
fn replay_reproducers(root: &Path, name: &str, options: &[String]) -> Result<Vec<Vec<String>>> {
    let options = Vec::from_iter(options.iter().map(String::as_str));
    let row = |path: PathBuf| {
        let file = path.file_name().unwrap_or_default().display().to_string();
        eprintln!("{name}: {file}");
        let finding = Finding::of_reproducer(&path)?;
        let recorded = finding.signature.checks.concat();
        let now = match finding.sweep(command(root, name), &options) {
            Ok(result) => compare(&recorded, &result),
            Err(error) => {
                eprintln!("{error:#}");
                "DID NOT RUN".to_owned()
            }
        };
        Ok(vec![name.to_owned(), file, recorded, now])
    };
    reproducers(root, name)?.into_iter().map(row).collect()
}

fn compare(recorded_check: &str, replay: &SweepResult) -> String {
    match replay.failures.first() {
        Some(failure) if failure.check == recorded_check => "the same".to_owned(),
        Some(failure) => format!("CHANGED: `{}`", failure.check),
        None => "CHANGED: no failure".to_owned(),
    }
}

/// Builds the package `name`, sweeps `seeds` of the default suite with it, and returns the summary.
///
/// # Errors
/// The package does not build, or the sweep does not finish.
pub fn sweep(
    root: &Path,
    name: &str,
    seeds: &str,
    options: &[impl AsRef<OsStr>],
) -> Result<Summary> {
    eprintln!("{name}: building, then sweeping seeds {seeds}");
    let mut synod = command(root, name);
    synod.args(["sweep", "--shrink", "0", "--format", "json", "--seeds"]);
    process::json(synod.arg(seeds).args(options), &[0, 1, 3, 4, 5])
}

fn row(name: &str, summary: &Summary) -> Vec<String> {
    vec![
        name.to_owned(),
        table::grouped(summary.runs),
        table::duration(summary.cpu_seconds),
        table::rounded(summary.seeds_per_cpu_minute().unwrap_or(0.0)),
        text::verdicts(summary),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replay_is_compared_with_the_recorded_check() {
        let now = |verdict, check| compare("log-order", &SweepResult::of(&[[verdict, check, ""]]));
        assert_eq!(now("safety", "log-order"), "the same");
        assert_eq!(now("safety", "prefix"), "CHANGED: `prefix`");
        assert_eq!(now("pass", ""), "CHANGED: no failure");
    }

    #[test]
    fn every_reproducer_names_its_package_and_the_failed_check() {
        let root = workspace::root();
        assert!(!reproducers(root, "raft").unwrap().is_empty());
        for name in select(root, "Cargo.toml", &[]).unwrap() {
            for file in reproducers(root, &name).unwrap() {
                let table: toml::Table = workspace::read(&file).unwrap().parse().unwrap();
                let subject = table["repro"]["subject"].as_str();
                assert_eq!(subject, Some(&name[..]), "{file:?}");
                Finding::of_reproducer(&file).unwrap();
            }
        }
    }
}
