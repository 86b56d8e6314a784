//! What an operation costs and how long it takes, commit by commit.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;
use synod_adapter::catalog;
use synod_adapter::process::Subject;
use synod_reports::summary::Summary;
use synod_reports::track::Mark;
use synod_sweep::build;
use synod_sweep::file::put;
use synod_sweep::folder::RunInfo;
use synod_sweep::outputs::OutputGuard;

use crate::units;
use crate::which::options_of;

/// Where it is kept.
#[derive(Args, Clone, Debug)]
pub struct TrackOptions {
    /// Add a line about this commit to a file: runs, failures, what an operation cost and how long clients
    /// waited. Messages, bytes, syncs or simulated time that differ from the line of the last other commit
    /// by more than --track-bound fail by name
    #[arg(long, env = "SYNOD_TRACK", value_name = "FILE")]
    track: Option<PathBuf>,
    /// How much the cost of an operation, or its time, may change from one commit to the next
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
    pub(super) fn check_output(&self, guard: &mut OutputGuard) -> Result<(), String> {
        let Some(file) = &self.track else {
            return Ok(());
        };
        guard.file("--track", file)?;
        if file.is_file() {
            read(file)?;
        }
        Ok(())
    }

    /// Keeps the line of this sweep, if it came to its end, and says what an operation costs more or
    /// less than before.
    ///
    /// # Errors
    /// When the file cannot be read or written.
    pub fn drift(&self, summary: &Summary, info: &RunInfo) -> Result<Vec<String>, String> {
        match &self.track {
            Some(file) if !summary.interrupted => {
                let commit = commit(&catalog::guests(), Path::new("."));
                let mark = Mark::of(summary, &commit, &swept(info));
                keep(file, mark, self.track_bound)
            }
            _ => Ok(Vec::new()),
        }
    }
}

/// The commit of what is under test. Synod's own says nothing of a guest's, which is the one that
/// is checked out in this folder. Where there is none, each build counts as a commit.
fn commit(guests: &[&dyn Subject], folder: &Path) -> String {
    let commit = if guests.is_empty() {
        (build::info().commit != "unknown").then(|| build::info().commit.to_owned())
    } else {
        // A package inside somebody else's repository must not claim that one's commit.
        git(folder, "ls-files --error-unmatch .").and(git(folder, "rev-parse --short=12 HEAD"))
    };
    commit.unwrap_or_else(|| build::identity().to_owned())
}

/// What git prints there, if it is installed and ends well.
fn git(folder: &Path, words: &str) -> Option<String> {
    let mut git = Command::new("git");
    // In a hook these name the hook's repository.
    git.env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE");
    let done = git
        .args(words.split(' '))
        .current_dir(folder)
        .output()
        .ok()?;
    let text = String::from_utf8(done.stdout).ok()?;
    done.status.success().then(|| text.trim().to_owned())
}

/// What was swept, and nothing else is called so.
fn swept(info: &RunInfo) -> String {
    let scenarios = match &info.settings.scenarios[..] {
        [] | [_] => String::new(),
        // The title counts them.
        several => format!(" ({})", several.join(", ")),
    };
    info.tracking_key() + &scenarios + &options_of(&info.settings)
}

/// Reads the lines of the file; a missing file has none.
fn read(file: &Path) -> Result<Vec<Mark>, String> {
    let failed = |reason: String| format!("--track {}: {reason}", file.display());
    match std::fs::read_to_string(file) {
        Ok(text) => Mark::read(&text).map_err(failed),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(failed(error.to_string())),
    }
}

fn keep(file: &Path, mark: Mark, bound_ppm: u32) -> Result<Vec<String>, String> {
    let mut lines = read(file)?;
    let drift = mark
        .before(&lines)
        .map_or_else(Vec::new, |before| mark.drift(before, bound_ppm));
    lines.retain(|line| (&line.commit, &line.what) != (&mark.commit, &mark.what));
    lines.push(mark);
    let text: String = lines.iter().map(Mark::to_json).collect();
    put(file, text).map_err(|error| format!("--track {}: {error}", file.display()))?;
    Ok(drift)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use synod_reports::pace::Pace;
    use synod_reports::record::Costs;

    use synod_builtin::abd::Abd;
    use synod_sweep::fake::info;
    use synod_sweep::seeds::Seeds;

    #[test]
    fn other_scenarios_are_another_sweep_though_they_are_as_many() {
        let of =
            |scenarios: &[&str]| swept(&info(scenarios, Seeds { start: 0, end: 3 }, None, None));
        assert_eq!(of(&["a", "b"]), "2 scenarios, seeds 0..3 (a, b)");
        assert_eq!(of(&["a"]), "a, seeds 0..3");
        assert_eq!(of(&[]), "the mix, seeds 0..3", "as it was always called");
    }

    #[test]
    fn a_guest_goes_by_its_own_commits_or_else_by_its_builds() {
        let folder = tempfile::tempdir().expect("a folder");
        let folder = folder.path();
        let commit = || commit(&[&Abd], folder);
        let committed = || {
            let user = "-c user.name=a -c user.email=a@b -c commit.gpgsign=false";
            git(folder, &format!("{user} commit --allow-empty -m a")).map(|_| commit())
        };
        std::fs::write(folder.join("Cargo.toml"), "").expect("it can be written");
        // A machine may have no git.
        let has_git = git(folder, "init").and(committed()).is_some();
        assert_eq!(commit(), build::identity(), "nothing of it is tracked");
        if has_git {
            git(folder, "add .");
            assert_ne!(committed(), committed());
        }
    }

    #[test]
    fn a_commit_has_one_line_and_is_compared_with_the_one_before() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("costs.jsonl");
        let mark = |commit: &str, messages| Mark {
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
            pace: Pace::default(),
        };
        let kept = |commit: &str, messages| keep(&file, mark(commit, messages), 50_000);
        assert_eq!(kept("a", 100), Ok(Vec::new()));
        assert_eq!(kept("a", 200), Ok(Vec::new()), "the same commit");
        assert_eq!(kept("b", 205), Ok(Vec::new()));
        let drift = kept("c", 100).expect("it is written");
        assert!(
            drift[0].contains("51.2 % less than the 20.5 of b"),
            "{drift:?}"
        );
        let text = std::fs::read_to_string(&file).expect("it is there");
        assert_eq!(text.lines().count(), 3, "{text}");
        std::fs::write(&file, "{}\n").expect("it can be written");
        let refused = kept("d", 1).expect_err("no lines");
        assert!(refused.contains("costs.jsonl: line 1: "), "{refused}");
    }
}
