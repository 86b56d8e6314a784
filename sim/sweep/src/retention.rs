//! Names result folders by their start time, and deletes the oldest ones.
//!
//! A folder is deleted only if it has a generated name, contains a `run.json`, is not the target of
//! `latest`, and is not locked by a running sweep.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use crate::result_folder::{RUN_INFO_FILE, lock_folder};

/// Returns a name for a new result folder: `YYYYMMDD-HHMMSS-PID`, in UTC. The process id separates
/// sweeps that start in the same second.
#[must_use]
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
#[must_use]
pub fn is_run_id(name: &str) -> bool {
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

/// Deletes all but the newest `keep` result folders in `runs`, and returns the deleted paths. A
/// `keep` of 0 keeps everything. A folder that cannot be deleted is skipped.
#[must_use]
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
        remove(folder).is_ok()
    });
    old
}

/// If `given` is inside the target of `runs/latest`, returns its path without that link. The link
/// moves as soon as another sweep starts.
#[must_use]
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
            && entry.path().join(RUN_INFO_FILE).is_file();
        if is_generated {
            found.push(entry.path());
        }
    }
    Ok(found)
}

/// Deletes a result folder. `run.json` goes last, so that a later prune finishes an interrupted
/// deletion.
fn remove(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else if entry.file_name() != RUN_INFO_FILE {
            fs::remove_file(entry.path())?;
        }
    }
    fs::remove_file(folder.join(RUN_INFO_FILE))?;
    fs::remove_dir(folder)
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use crate::internal::test_support::{Behaviour, info, sweep_into};
    use crate::result_folder::{ResultFolder, link_latest};
    use crate::seeds::Seeds;

    /// Creates one result folder per day, and points `latest` at the last.
    fn create_sweeps(runs: &Path, days: u32) -> Vec<PathBuf> {
        let info = info(&["a"], Seeds { start: 0, end: 3 }, None, None);
        let path = |day| runs.join(format!("202601{day:02}-120000-{}", 100 - day));
        let all: Vec<PathBuf> = (1..=days).map(path).collect();
        for path in &all {
            sweep_into(path, &info, Behaviour::FailEvery(2), Vec::new());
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
        // Protected: a renamed folder, a folder without `run.json`, and a symbolic link.
        fs::rename(&all[0], runs.join("precious")).expect("the rename succeeds");
        fs::remove_file(all[1].join(RUN_INFO_FILE)).expect("the file exists");
        let elsewhere = place.path().join("elsewhere");
        fs::rename(&all[2], &elsewhere).expect("the rename succeeds");
        std::os::unix::fs::symlink(&elsewhere, &all[2]).expect("the link is created");
        assert_eq!(prune(runs, 1), [all[3].clone(), all[4].clone()]);
        assert_eq!(left(&all), [1, 2, 5]);
        assert!(
            runs.join("precious").join(RUN_INFO_FILE).exists()
                && elsewhere.join(RUN_INFO_FILE).exists()
        );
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
        let resumed = ResultFolder::resume(&all[0], std::iter::empty()).expect("resume the sweep");
        assert_eq!(prune(place.path(), 2), [all[1].clone()]);
        drop(resumed);
        assert_eq!(prune(place.path(), 2), [all[0].clone()]);
        assert_eq!(left(&all), [2, 3]);
    }
}
