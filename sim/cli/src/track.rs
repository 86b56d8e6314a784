//! `sweep --track`: records the cost and latency of an operation per commit, and detects changes.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::Args;
use synod_adapter::catalog;
use synod_adapter::process::Subject;
use synod_reports::summary::Summary;
use synod_reports::track::TrackEntry;
use synod_sweep::outputs::{OutputFile, OutputGuard};
use synod_sweep::result_folder::RunInfo;
use synod_sweep::track_file::{Comparison, Conditions, TrackFile};
use synod_sweep::{bounded_read, build};

use crate::provenance::checked_out_commit;
use crate::run_selector::flags_for;
use crate::terminal::{CommandError, warn};
use crate::units;

/// The options of `sweep` for tracking costs across commits.
#[derive(Args, Clone, Debug)]
pub struct TrackOptions {
    /// Record this commit's runs, failures, cost per operation and client latency in a JSON Lines
    /// file. Fails if messages, bytes, fsyncs or simulated latency differ from the previous
    /// commit's by more than --track-bound
    #[arg(long, env = "SYNOD_TRACK", value_name = "FILE")]
    track: Option<PathBuf>,
    /// The largest change from one commit to the next that --track accepts
    #[arg(
        long,
        env = "SYNOD_TRACK_BOUND",
        value_name = "P%",
        value_parser = units::percent,
        default_value = "5%",
    )]
    track_bound: u32,
}

impl TrackOptions {
    /// Checks that the file, if one was named, can be written and holds only tracking lines.
    pub(super) fn check_output(
        &self,
        guard: &mut OutputGuard,
    ) -> Result<Option<OutputFile>, CommandError> {
        let Some(file) = &self.track else {
            return Ok(None);
        };
        let output = guard.file("--track", file)?;
        if file.is_file()
            && let Some(warning) = read(file)?.warning
        {
            warn(&warning.to_string());
        }
        Ok(Some(output))
    }

    /// Records a completed sweep, and compares it with the previous commit's.
    /// Does nothing without a `file`, or if the sweep was interrupted.
    ///
    /// # Errors
    /// Fails if the file cannot be read or written.
    pub fn compare(
        &self,
        file: Option<&OutputFile>,
        summary: &Summary,
        info: &RunInfo,
    ) -> Result<Comparison, CommandError> {
        match file {
            Some(file) if !summary.interrupted => {
                let commit = commit(&catalog::external(), Path::new("."));
                let mark = TrackEntry::of(summary, &commit, &sweep_key(info));
                record(file, mark, info.into(), self.track_bound)
            }
            _ => Ok(Comparison::Changes(Vec::new())),
        }
    }
}

/// Returns the commit of the code under test.
///
/// With `external` engines this is the commit checked out in `folder`, and otherwise Synod's own.
/// If the commit is unknown, the build's identity takes its place.
fn commit(external: &[&dyn Subject], folder: &Path) -> String {
    let commit = if external.is_empty() {
        (build::info().commit != "unknown").then(|| build::info().commit.to_owned())
    } else {
        checked_out_commit(folder)
    };
    commit.unwrap_or_else(|| build::identity().to_owned())
}

/// Returns the key under which a sweep is recorded. Only lines with the same key are compared.
///
/// The wording is part of the file format, so it must never change.
fn sweep_key(info: &RunInfo) -> String {
    let scenarios = match &info.settings.scenarios[..] {
        [] | [_] => String::new(),
        // The rest of the key has only the number of scenarios.
        several => format!(" ({})", several.join(", ")),
    };
    info.tracking_key() + &scenarios + &flags_for(&info.settings)
}

fn file_error(file: &Path, cause: impl std::fmt::Display) -> CommandError {
    CommandError::usage(format!("--track {}: {cause}", file.display()))
}

/// Reads the file; a missing file has no lines.
fn read(file: &Path) -> Result<TrackFile, CommandError> {
    match bounded_read::document(file) {
        Ok(text) => TrackFile::parse(&file.to_string_lossy(), &text)
            .map_err(|error| file_error(file, format!("the file is invalid\n{error}"))),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(TrackFile::default()),
        Err(error) => Err(file_error(file, error)),
    }
}

/// Adds `mark` to the file, and compares it with the previous commit's.
fn record(
    file: &OutputFile,
    mark: TrackEntry,
    conditions: Conditions,
    bound_ppm: u32,
) -> Result<Comparison, CommandError> {
    let mut lines = read(file.path())?;
    let comparison = lines.add(mark, conditions, bound_ppm);
    file.write(lines.text())
        .map_err(|error| file_error(file.path(), error))?;
    Ok(comparison)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::provenance::git;
    use std::collections::BTreeMap;
    use synod_reports::record::Costs;
    use synod_reports::typical_latency::TypicalLatency;

    use synod_builtin::abd::Abd;
    use synod_check::checkers::filter::CheckFilter;
    use synod_sweep::settings::CheckScope;
    use synod_sweep::test_support::info;

    #[test]
    fn sweep_key_names_the_scenarios() {
        let of = |scenarios: &[&str]| sweep_key(&info(scenarios, 0..3));
        assert_eq!(of(&["a", "b"]), "2 scenarios, seeds 0..3 (a, b)");
        assert_eq!(of(&["a"]), "a, seeds 0..3");
        assert_eq!(
            of(&[]),
            "the mix, seeds 0..3",
            "existing files use this key"
        );
    }

    #[test]
    fn sweep_key_keeps_its_released_wording() {
        let shard = "1/2".parse().expect("the shard is valid");
        let mut info = info(&["a"], 0..3);
        info.shard = Some(shard);
        info.settings.bug = Some("b".to_owned());
        info.settings.only = CheckFilter::only(&["ghost".to_owned()]);
        info.settings.checks = Some(CheckScope::Client);
        assert_eq!(
            sweep_key(&info),
            "a with b planted, judged by ghost alone, judged by what clients see, seeds 0..3, \
             shard 1/2 --bug b --only ghost --checks client"
        );
    }

    #[test]
    fn external_engine_uses_its_own_commit_or_else_the_build_identity() {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        let folder = folder.path();
        let commit = || commit(&[&Abd], folder);
        let committed = || {
            let user = "-c user.name=a -c user.email=a@b -c commit.gpgsign=false";
            git(folder, &format!("{user} commit --allow-empty -m a")).map(|_| commit())
        };
        std::fs::write(folder.join("Cargo.toml"), "").expect("the file is writable");
        // Git may not be installed.
        let has_git = git(folder, "init").and(committed()).is_some();
        assert_eq!(commit(), build::identity(), "the package is not tracked");
        if has_git {
            git(folder, "add .");
            assert_ne!(committed(), committed());
        }
    }

    #[test]
    fn each_commit_has_one_line_and_is_compared_with_the_previous_commit() {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        let file = folder.path().join("costs.jsonl");
        let mark = |commit: &str, messages| TrackEntry {
            commit: commit.to_owned(),
            what: "the mix".to_owned(),
            runs: 2,
            failures: BTreeMap::new(),
            costs: Costs {
                answered: 10,
                messages,
                bytes: 1,
                syncs: 1,
            },
            pace: TypicalLatency::default(),
        };
        let kept = |commit: &str, messages| {
            record(
                &synod_sweep::test_support::output_file(&file),
                mark(commit, messages),
                Conditions::default(),
                50_000,
            )
            .map(|it| match it {
                Comparison::Changes(changes) => changes,
                Comparison::NewBaseline(why) => panic!("{why}"),
            })
        };
        assert_eq!(kept("a", 100), Ok(Vec::new()));
        assert_eq!(kept("a", 200), Ok(Vec::new()), "the same commit");
        assert_eq!(kept("b", 205), Ok(Vec::new()));
        let drift = kept("c", 100).expect("the file is writable");
        assert!(
            drift[0].contains("51.2 % less than the 20.5 of b"),
            "{drift:?}"
        );
        let text = std::fs::read_to_string(&file).expect("the file exists");
        assert_eq!(text.lines().count(), 3, "{text}");
        std::fs::write(&file, "{}\n").expect("the file is writable");
        let refused = kept("d", 1)
            .expect_err("the file has an invalid line")
            .message;
        assert!(refused.contains("costs.jsonl:1:"), "{refused}");
    }
}
