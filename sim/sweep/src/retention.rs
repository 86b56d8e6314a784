//! Names result folders by their start time, and deletes the oldest ones.
//!
//! A folder is deleted only if Synod chose its name, it has no failure, and it holds nothing but the
//! unchanged files of its sweep. The target of `latest`, and a folder that a sweep has locked, stay too.

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};
use std::{fs, io};

use synod_reports::record::Verdict;

use crate::outputs::OutputFolder;
use crate::result_folder::{lock_folder, read_info, read_summary, sweep_files};
use crate::results::results;

/// The empty file that tells a folder with a generated name from one that the user named alike.
pub(crate) const MARKER_FILE: &str = ".synod-generated-name";

/// Records that Synod chose the name of `folder`, and points the link `latest` beside it at it. Only Unix
/// gets the link.
///
/// # Errors
/// Fails if the folder cannot be written.
pub fn register(folder: &OutputFolder) -> io::Result<()> {
    #[cfg(unix)]
    if let (Some(runs), Some(name)) = (folder.path().parent(), folder.path().file_name()) {
        let is_own = |target: &Path| target.to_str().is_some_and(is_run_id);
        // Another sweep, or the user, may have taken the name.
        let _ = OutputFolder::new(runs).link("latest", name.as_ref(), is_own);
    }
    folder.write(MARKER_FILE, "")
}

/// Returns a name for a new result folder: `YYYYMMDD-HHMMSS-PID`, in UTC. The process id separates
/// sweeps that start in the same second.
pub fn run_id() -> String {
    run_id_at(SystemTime::now(), std::process::id())
}

fn run_id_at(time: SystemTime, process: u32) -> String {
    // `humantime` panics on a time before 1970.
    let timestamp = humantime::format_rfc3339_seconds(time.max(UNIX_EPOCH)).to_string();
    let compact = timestamp.replace(['-', ':', 'Z'], "").replace('T', "-");
    format!("{compact}-{process}")
}

/// Whether `name` has the form that [`run_id`] generates.
pub(crate) fn is_run_id(name: &str) -> bool {
    let parts: Vec<&str> = name.split('-').collect();
    let [date, time, process] = &parts[..] else {
        return false;
    };
    let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    date.len() == 8
        && time.len() == 6
        && (1..=10).contains(&process.len())
        && parts.iter().all(|part| is_number(part))
}

/// Deletes the expendable result folders in `runs` that are not among the newest `keep`, and returns their
/// paths. A `keep` of 0 keeps everything. A folder that cannot be deleted is skipped.
pub fn prune(runs: &Path, keep: usize) -> Vec<PathBuf> {
    if keep == 0 {
        return Vec::new();
    }
    let mut old = generated_folders(runs).unwrap_or_default();
    // Names start with the time, so this sorts oldest first.
    old.sort_unstable();
    let latest = fs::read_link(runs.join("latest")).unwrap_or_default();
    old.truncate(old.len().saturating_sub(keep));
    old.retain(|folder| folder.file_name() != latest.file_name());
    old.retain(|folder| {
        // Hold the lock during deletion. Without the lock, a sweep might be writing there.
        let Ok(Some(_held)) = lock_folder(folder) else {
            return false;
        };
        let folder = OutputFolder::new(folder);
        is_expendable(&folder) && folder.clear(sweep_files()).is_ok() && folder.remove_if_empty()
    });
    old
}

/// If `given` is inside the target of `runs/latest`, returns its path without that link. The link
/// moves as soon as another sweep starts.
pub fn resolve_latest(runs: &Path, given: &str) -> Option<String> {
    let latest = runs.join("latest").canonicalize().ok()?;
    let file = Path::new(given).canonicalize().ok()?;
    let rest = file.strip_prefix(&latest).ok()?;
    let own = runs.join(latest.file_name()?).join(rest);
    Some(own.display().to_string())
}

fn generated_folders(runs: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(runs)? {
        let entry = entry?;
        // `file_type` does not follow symbolic links, so links are never deleted.
        let is_generated = entry.file_type()?.is_dir()
            && entry.file_name().to_str().is_some_and(is_run_id)
            && entry.path().join(MARKER_FILE).is_file();
        if is_generated {
            found.push(entry.path());
        }
    }
    Ok(found)
}

/// Returns whether the folder has only its sweep's files, and every run has passed or was excused.
fn is_expendable(folder: &OutputFolder) -> bool {
    let is_own = |name: &String| sweep_files().any(|it| it == name) && folder.owns(name);
    if !folder.names().is_ok_and(|names| names.iter().all(is_own)) {
        return false;
    }
    if let Ok(Some(summary)) = read_summary(folder.path()) {
        return summary.verdicts.pass + summary.verdicts.excused == summary.runs;
    }
    // The sweep was killed, perhaps before it could save a reproducer.
    let is_benign = |verdict| matches!(verdict, Verdict::Pass | Verdict::Excused);
    read_info(folder.path()).is_ok_and(|info| {
        results(folder.path(), &info).is_ok_and(|mut lines| {
            lines.all(|line| line.is_ok_and(|(_, line)| is_benign(line.record.verdict)))
        })
    })
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use crate::result_folder::ResultFolder;
    use crate::test_support::{Behaviour, info, sweep_into};

    fn link_latest(path: &Path) {
        register(&OutputFolder::new(path)).expect("the folder is writable");
    }

    /// Creates one result folder per day, and points `latest` at the last.
    fn create_sweeps(runs: &Path, days: u32) -> Vec<PathBuf> {
        let info = info(&["a"], 0..3);
        let path = |day| runs.join(format!("202601{day:02}-120000-{}", 100 - day));
        let all: Vec<PathBuf> = (1..=days).map(path).collect();
        for path in &all {
            sweep_into(path, &info, Behaviour::Pass, Vec::new());
            link_latest(path);
        }
        all
    }

    fn left(all: &[PathBuf]) -> Vec<usize> {
        (0..all.len())
            .filter(|place| all[*place].exists())
            .collect()
    }

    #[test]
    fn only_generated_names_are_run_ids() {
        let leap_day = UNIX_EPOCH + std::time::Duration::from_secs(11_016 * 86_400 + 3_723);
        assert_eq!(run_id_at(leap_day, 7), "20000229-010203-7");
        assert!(is_run_id(&run_id()) && is_run_id("20260102-030405-7"));
        for other in [
            "latest",
            "shrunk",
            "2026-1-1",
            "20260102-030405",
            "20260102-030405-",
            "20260102-030405-7-kept",
            "before-030405-7",
        ] {
            assert!(!is_run_id(other), "{other}");
        }
    }

    #[test]
    fn prune_deletes_only_the_oldest_generated_folders() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let runs = place.path();
        let all = create_sweeps(runs, 6);
        assert_eq!(prune(runs, 0), [""; 0].map(PathBuf::from), "all are kept");
        assert_eq!(prune(runs, 6), [""; 0].map(PathBuf::from));
        // Protected: a renamed folder, a folder that `--out` named, and a symbolic link.
        fs::rename(&all[0], runs.join("precious")).expect("the rename succeeds");
        let info = read_info(&all[1]).unwrap();
        sweep_into(&all[1], &info, Behaviour::Pass, Vec::new());
        let elsewhere = place.path().join("elsewhere");
        fs::rename(&all[2], &elsewhere).expect("the rename succeeds");
        std::os::unix::fs::symlink(&elsewhere, &all[2]).expect("the link is created");
        assert_eq!(prune(runs, 1), [all[3].clone(), all[4].clone()]);
        assert_eq!(left(&all), [1, 2, 5]);
        assert!(read_info(&runs.join("precious")).is_ok() && read_info(&elsewhere).is_ok());
    }

    #[test]
    fn failures_and_files_of_the_user_are_never_pruned() {
        let place = tempfile::tempdir().unwrap();
        let all = create_sweeps(place.path(), 7);
        let info = read_info(&all[0]).unwrap();
        for path in &all[..2] {
            sweep_into(path, &info, Behaviour::FailEvery(2), Vec::new());
            link_latest(path);
        }
        // Two sweeps were killed early, and one of them had failed.
        fs::remove_dir_all(all[1].join("failures")).unwrap();
        for killed in [1, 4] {
            fs::remove_file(all[killed].join("summary.json")).unwrap();
        }
        fs::write(all[2].join("NOTES.md"), "mine").unwrap();
        fs::write(all[3].join("summary.md"), "edited").unwrap();
        link_latest(&all[6]);
        assert_eq!(prune(place.path(), 1), [all[4].clone(), all[5].clone()]);
        for kept in &all[..4] {
            assert!(read_info(kept).is_ok(), "{kept:?}");
        }
    }

    #[test]
    fn a_file_or_link_of_the_user_named_latest_is_kept() {
        let place = tempfile::tempdir().unwrap();
        let latest = place.path().join("latest");
        std::os::unix::fs::symlink("mine", &latest).unwrap();
        create_sweeps(place.path(), 1);
        assert_eq!(fs::read_link(&latest).unwrap(), Path::new("mine"));
    }

    #[test]
    fn target_of_latest_is_never_pruned() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let all = create_sweeps(place.path(), 4);
        link_latest(&all[1]);
        assert_eq!(prune(place.path(), 1), [all[0].clone(), all[2].clone()]);
        assert_eq!(left(&all), [1, 3]);
    }

    #[test]
    fn path_through_latest_is_resolved() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let runs = place.path();
        fs::create_dir_all(runs.join("one/failures")).expect("the write succeeds");
        link_latest(&runs.join("one"));
        let own = runs.join("one/failures").display().to_string();
        let given = runs.join("latest/failures").display().to_string();
        assert_eq!(resolve_latest(runs, &given), Some(own));
        assert_eq!(resolve_latest(runs, "smoke/healthy-3"), None);
    }

    #[test]
    fn locked_folder_is_not_pruned() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let all = create_sweeps(place.path(), 4);
        let resumed = ResultFolder::resume(OutputFolder::new(&all[0]), std::iter::empty())
            .expect("resume the sweep");
        assert_eq!(prune(place.path(), 2), [all[1].clone()]);
        drop(resumed);
        assert_eq!(prune(place.path(), 2), [all[0].clone()]);
        assert_eq!(left(&all), [2, 3]);
    }
}
