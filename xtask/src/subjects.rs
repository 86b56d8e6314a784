//! `subjects`: the adapters of released engines are built and swept, and a table says what came of each and
//! how fast it was. Or the reproducers that they keep are replayed, and it says which still fail as they did.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use clap::Args;
use serde::Deserialize;
use synod_reports::summary::Summary;
use synod_reports::{table, text};

use crate::cargo;

/// Where their packages are.
const PLACE: &str = "sim/subjects";

/// Where each keeps its reproducers.
const FOUND: &str = "found";

/// Which, and how far.
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo xtask subjects                                  300 seeds of the mix each
  cargo xtask subjects raft --seeds 0..200000           a night of one
  cargo xtask subjects omnipaxos -- --beyond-contract   with links that do what it relies on them not to do
  cargo xtask subjects --found                          whether what was found in them still fails

The packages are no part of the workspace: the first build of each takes minutes. All that a sweep leaves \
                        is in target/synod/latest of the package.")]
pub struct Arguments {
    /// Folders of sim/subjects [default: all]
    #[arg(value_name = "SUBJECT")]
    subjects: Vec<String>,
    /// Seeds of the mix
    #[arg(long, default_value = "0..300")]
    seeds: String,
    /// Replay the reproducers that are kept in the folder found/ of each, and sweep nothing
    #[arg(long, conflicts_with = "seeds")]
    found: bool,
    /// Other options of `sweep`, or of `replay`
    #[arg(last = true, value_name = "OPTION")]
    options: Vec<String>,
}

/// Sweeps them, or replays what was found in them, and prints the table.
///
/// # Errors
/// When there is no such package, or its sweep does not come to an end. What it finds is no error.
pub fn run(root: &Path, arguments: &Arguments) -> Result<(), String> {
    let all = all(root)?;
    let unknown = arguments.subjects.iter().find(|name| !all.contains(name));
    if let Some(name) = unknown {
        let all = all.join(", ");
        return Err(format!("no package `{name}` in {PLACE}; there are {all}"));
    }
    let chosen = if arguments.subjects.is_empty() {
        &all
    } else {
        &arguments.subjects
    };
    if arguments.found {
        let rows = chosen
            .iter()
            .map(|name| replayed(root, name, &arguments.options));
        let rows = rows.collect::<Result<Vec<_>, _>>()?.concat();
        let heading = ["subject", "reproducer", "failed", "and now"];
        print!("{}", table::plain(&heading, &rows));
        return Ok(());
    }
    let rows = chosen
        .iter()
        .map(|name| {
            let summary = swept(root, name, &arguments.seeds, &arguments.options)?;
            Ok(row(name, &summary))
        })
        .collect::<Result<Vec<_>, String>>()?;
    let heading = ["subject", "seeds", "CPU", "a CPU minute", "result"];
    print!("{}", table::plain(&heading, &rows));
    Ok(())
}

fn all(root: &Path) -> Result<Vec<String>, String> {
    let entries = fs::read_dir(root.join(PLACE)).map_err(|error| format!("{PLACE}: {error}"))?;
    let mut names: Vec<String> = entries
        .filter_map(Result::ok)
        .filter(|entry| entry.path().join("Cargo.toml").is_file())
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect();
    names.sort();
    Ok(names)
}

/// The simulator's command of a package.
fn command(root: &Path, name: &str) -> Command {
    let mut command = cargo::command();
    command
        .args(["run", "--release", "--quiet", "--"])
        .current_dir(root.join(PLACE).join(name))
        // What they have in common is built once.
        .env("CARGO_TARGET_DIR", root.join("target").join("subjects"));
    command
}

/// The reproducers of a package, by their names there.
fn kept(root: &Path, name: &str) -> Result<Vec<String>, String> {
    let folder = root.join(PLACE).join(name).join(FOUND);
    let entries = fs::read_dir(&folder).map_err(|error| format!("{folder:?}: {error}"))?;
    let files = entries
        .filter_map(Result::ok)
        .map(|entry| entry.file_name().to_string_lossy().into_owned());
    let mut files: Vec<String> = files.filter(|file| file.ends_with(".toml")).collect();
    files.sort();
    Ok(files)
}

/// What `replay` says of a run.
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
    /// The check that failed once, and what came of the run now.
    fn words(&self) -> [String; 2] {
        let had = self.reproducer.check.as_deref().unwrap_or("-");
        let now = match self.check.as_deref() {
            Some(check) if check == had => "the same".to_owned(),
            Some(check) => format!("OTHERWISE: {} `{check}`", self.verdict),
            None => format!("OTHERWISE: {}", self.verdict),
        };
        [had.to_owned(), now]
    }
}

fn replayed(root: &Path, name: &str, options: &[String]) -> Result<Vec<Vec<String>>, String> {
    let row = |file: String| {
        eprintln!("{name}: {file}");
        let output = command(root, name)
            .args(["replay", "--format", "json"])
            .arg(format!("{FOUND}/{file}"))
            .args(options)
            .stderr(Stdio::inherit())
            .output()
            .map_err(|error| format!("cargo: {error}"))?;
        let [had, now] = match serde_json::from_slice::<Replayed>(&output.stdout) {
            Ok(replayed) => replayed.words(),
            // It has said why.
            Err(_) => ["-".to_owned(), format!("NO RUN: {}", output.status)],
        };
        Ok(vec![name.to_owned(), file, had, now])
    };
    kept(root, name)?.into_iter().map(row).collect()
}

/// Sweeps these seeds of the mix with a package's command, built first if it has to be.
///
/// # Errors
/// When the sweep does not come to an end.
pub fn swept(
    root: &Path,
    name: &str,
    seeds: &str,
    options: &[impl AsRef<OsStr>],
) -> Result<Summary, String> {
    let package = root.join(PLACE).join(name);
    eprintln!("{name}: building, then {seeds} of the mix");
    let status = command(root, name)
        .args(["sweep", "--shrink", "0"])
        .args(["--seeds", seeds])
        .args(options)
        .stdout(Stdio::null())
        .status()
        .map_err(|error| format!("cargo: {error}"))?;
    if !matches!(status.code(), Some(0 | 1 | 3..=5)) {
        return Err(format!("the sweep of {name}: {status}"));
    }
    let path = package.join("target/synod/latest/summary.json");
    let text = fs::read_to_string(&path).map_err(|error| format!("{path:?}: {error}"))?;
    serde_json::from_str(&text).map_err(|error| format!("{path:?}: {error}"))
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
    fn a_replay_is_held_against_what_failed_once() {
        let words = |verdict: &str, check: &str| {
            let text = format!(
                r#"{{"verdict": "{verdict}", "check": {check}, "seed": 7,
                    "reproducer": {{"subject": "raft", "check": "log-order"}}}}"#
            );
            let replayed: Replayed = serde_json::from_str(&text).expect("it is one");
            replayed.words()
        };
        let had = |now: &str| ["log-order", now].map(str::to_owned);
        assert_eq!(words("safety", "\"log-order\""), had("the same"));
        let other = had("OTHERWISE: safety `prefix`");
        assert_eq!(words("safety", "\"prefix\""), other);
        assert_eq!(words("pass", "null"), had("OTHERWISE: pass"));
    }

    #[test]
    fn every_package_keeps_reproducers_that_say_which_check_failed() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        for name in all(&root).expect("they are there") {
            let files = kept(&root, &name).expect("it has a folder");
            assert!(!files.is_empty(), "{name}");
            for file in files {
                let path = root.join(PLACE).join(&name).join(FOUND).join(&file);
                let text = fs::read_to_string(path).expect("it can be read");
                let read: toml::Table = text.parse().expect("it is TOML");
                let repro = &read["repro"];
                assert_eq!(repro["subject"].as_str(), Some(&name[..]), "{file}");
                assert!(repro["check"].is_str(), "{file}");
            }
        }
    }
}
