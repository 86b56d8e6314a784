//! `subjects`: builds and sweeps the adapters of third-party engines, and prints their results and
//! speed. With `--found`, replays their stored reproducers and prints which still fail.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use clap::Args;
use serde::Deserialize;
use synod_reports::summary::Summary;
use synod_reports::{table, text};

use crate::cargo;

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
    /// Further options for `sweep` or `replay`
    #[arg(last = true, value_name = "OPTION")]
    options: Vec<String>,
}

/// Runs the command. A failure that a sweep finds is a result, not an error.
pub(crate) fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    let all = package_names(root)?;
    let unknown = arguments.subjects.iter().find(|name| !all.contains(name));
    if let Some(name) = unknown {
        let all = all.join(", ");
        bail!("no package `{name}` in {FOLDER}; the packages are {all}");
    }
    let chosen = if arguments.subjects.is_empty() {
        &all
    } else {
        &arguments.subjects
    };
    if arguments.found {
        let rows = chosen
            .iter()
            .map(|name| replay_reproducers(root, name, &arguments.options));
        let rows = rows.collect::<Result<Vec<_>>>()?.concat();
        let heading = ["subject", "reproducer", "recorded check", "result now"];
        print!("{}", table::plain(&heading, &rows));
        return Ok(());
    }
    let rows = chosen
        .iter()
        .map(|name| {
            let summary = sweep(root, name, &arguments.seeds, &arguments.options)?;
            Ok(row(name, &summary))
        })
        .collect::<Result<Vec<_>>>()?;
    let heading = ["subject", "seeds", "CPU", "seeds per CPU minute", "result"];
    print!("{}", table::plain(&heading, &rows));
    Ok(())
}

/// Returns the sorted folder names of the adapter packages.
pub(crate) fn package_names(root: &Path) -> Result<Vec<String>> {
    let entries = fs::read_dir(root.join(FOLDER)).context(FOLDER)?;
    let mut names: Vec<String> = entries
        .filter_map(Result::ok)
        .filter(|entry| entry.path().join("Cargo.toml").is_file())
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect();
    names.sort();
    Ok(names)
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

/// Returns the sorted file names of a package's reproducers.
fn reproducers(root: &Path, name: &str) -> Result<Vec<String>> {
    let folder = root.join(FOLDER).join(name).join(FOUND);
    if !folder.exists() {
        return Ok(Vec::new());
    }
    let entries = fs::read_dir(&folder).with_context(|| format!("{folder:?}"))?;
    let files = entries
        .filter_map(Result::ok)
        .map(|entry| entry.file_name().to_string_lossy().into_owned());
    let mut files: Vec<String> = files.filter(|file| file.ends_with(".toml")).collect();
    files.sort();
    Ok(files)
}

/// The part of the output of `synod replay --format json` that is needed here.
#[derive(Deserialize)]
struct Replayed {
    verdict: String,
    check: Option<String>,
    reproducer: Reproducer,
}

#[derive(Deserialize)]
struct Reproducer {
    check: Option<String>,
}

impl Replayed {
    /// Returns two table cells: the check that the reproducer records, and the result of the
    /// replay.
    fn cells(&self) -> [String; 2] {
        let recorded = self.reproducer.check.as_deref().unwrap_or("-");
        let now = match self.check.as_deref() {
            Some(check) if check == recorded => "the same".to_owned(),
            Some(check) => format!("CHANGED: {} `{check}`", self.verdict),
            None => format!("CHANGED: {}", self.verdict),
        };
        [recorded.to_owned(), now]
    }
}

/// Replays each reproducer of a package, and returns a table row for each.
fn replay_reproducers(root: &Path, name: &str, options: &[String]) -> Result<Vec<Vec<String>>> {
    let row = |file: String| {
        eprintln!("{name}: {file}");
        let output = command(root, name)
            .args(["replay", "--format", "json"])
            .arg(format!("{FOUND}/{file}"))
            .args(options)
            .stderr(Stdio::inherit())
            .output()
            .context("cargo")?;
        let [recorded, now] = match serde_json::from_slice::<Replayed>(&output.stdout) {
            Ok(replayed) => replayed.cells(),
            // The command has printed the cause on standard error.
            Err(_) => ["-".to_owned(), format!("DID NOT RUN: {}", output.status)],
        };
        Ok(vec![name.to_owned(), file, recorded, now])
    };
    reproducers(root, name)?.into_iter().map(row).collect()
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
    let package = root.join(FOLDER).join(name);
    eprintln!("{name}: building, then sweeping seeds {seeds}");
    let status = command(root, name)
        .args(["sweep", "--shrink", "0"])
        .args(["--seeds", seeds])
        .args(options)
        .stdout(Stdio::null())
        .status()
        .context("cargo")?;
    if !matches!(status.code(), Some(0 | 1 | 3..=5)) {
        bail!("the sweep of {name} failed with {status}");
    }
    let path = package.join("target/synod/latest/summary.json");
    let text = fs::read_to_string(&path).with_context(|| format!("{path:?}"))?;
    serde_json::from_str(&text).with_context(|| format!("{path:?}"))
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
        let cells = |verdict: &str, check: &str| {
            let text = format!(
                r#"{{"verdict": "{verdict}", "check": {check}, "seed": 7,
                    "reproducer": {{"subject": "raft", "check": "log-order"}}}}"#
            );
            serde_json::from_str::<Replayed>(&text).unwrap().cells()
        };
        assert_eq!(cells("safety", "\"log-order\""), ["log-order", "the same"]);
        assert_eq!(cells("safety", "\"prefix\"")[1], "CHANGED: safety `prefix`");
        assert_eq!(cells("pass", "null")[1], "CHANGED: pass");
    }

    #[test]
    fn every_reproducer_names_its_package_and_the_failed_check() {
        let root = crate::workspace::root();
        assert!(!reproducers(root, "raft").unwrap().is_empty());
        for name in package_names(root).unwrap() {
            for file in reproducers(root, &name).unwrap() {
                let path = root.join(FOLDER).join(&name).join(FOUND).join(&file);
                let table: toml::Table = fs::read_to_string(path).unwrap().parse().unwrap();
                let repro = &table["repro"];
                assert_eq!(repro["subject"].as_str(), Some(&name[..]), "{file}");
                assert!(repro["check"].is_str(), "{file}");
            }
        }
    }
}
