//! Tests of creating and resuming a result folder.

use super::*;
use crate::lost_run;
use crate::results::results;
use crate::test_support::{create_folder, info, read_results};

#[cfg(unix)]
#[test]
fn folder_never_mixes_results_of_two_sweeps() {
    let place = tempfile::tempdir().expect("a temporary folder is available");
    let path = place.path();
    let [old, new] = ["old", "new"].map(|name| info(&[name], 0..9));
    let mut first = create_folder(path, &old);
    let line = lost_run::line("old", 0, synod_check::verdict::CRASH, String::new());
    first
        .add(&line)
        .and_then(|()| first.flush())
        .expect("the write succeeds");
    // Replacing `run.json` must not release the lock.
    let same = fs::read(path.join(RUN_INFO_FILE)).expect("the read succeeds");
    first
        .output()
        .write(RUN_INFO_FILE, same)
        .expect("the write succeeds");
    let taken = ResultFolder::create(OutputFolder::new(path), &new)
        .err()
        .unwrap();
    assert_eq!(taken.kind(), io::ErrorKind::WouldBlock);
    assert_eq!(
        (read_info(path).unwrap(), read_results(path).unwrap()),
        (old, vec![line])
    );
    drop(first);
    // Make the second sweep fail just before it writes `run.json`.
    fs::remove_file(path.join(RESULTS_FILE)).unwrap();
    fs::create_dir(path.join(RESULTS_FILE)).unwrap();
    assert!(ResultFolder::create(OutputFolder::new(path), &new).is_err());
    assert!(read_info(path).is_err());
}

#[test]
fn tracking_key_keeps_its_released_wording() {
    let mut info = info(&[], 0..9);
    info.settings.bug = Some("b".to_owned());
    info.settings.only = synod_check::checkers::filter::CheckFilter::only(["answers"]);
    info.settings.checks = Some(CheckScope::Client);
    assert_eq!(
        info.tracking_key(),
        "the mix with b planted, judged by answers alone, judged by what clients see, seeds 0..9"
    );
}

#[test]
fn checks_that_lack_instrumentation_are_listed() {
    let mut info = info(&["a"], 0..9);
    assert!(
        info.checks().missing_inputs.is_empty(),
        "the engine is fully instrumented"
    );
    info.settings.subject = Some("abd".to_owned());
    let unavailable_checks = info.checks().missing_inputs;
    let lacks = |check| unavailable_checks.get(check).map(String::as_str);
    assert_eq!(
        ["agreement", "ghost", "durability", "answers"].map(lacks),
        [Some("facts"), Some("media"), Some("media"), None]
    );
    info.settings.checks = Some(CheckScope::Client);
    assert!(
        info.checks().missing_inputs.is_empty(),
        "white-box checks are disabled"
    );
}

#[test]
fn resuming_removes_the_temporary_files_of_a_killed_sweep() {
    let place = tempfile::tempdir().expect("a temporary folder is available");
    let path = place.path();
    drop(create_folder(path, &info(&["a"], 0..1)));
    let failure = failure_folder(path, "agreement-1a2b3c4d");
    fs::create_dir_all(&failure).expect("the folder is writable");
    let files = [
        path.join(".synod-part-7-1a"),
        failure.join(".synod-part-7-2b"),
        failure.join("notes.txt"),
    ];
    for file in &files {
        fs::write(file, "text").expect("the write succeeds");
    }
    ResultFolder::resume(OutputFolder::new(path), std::iter::empty()).expect("the write succeeds");
    assert_eq!(files.map(|file| file.exists()), [false, false, true]);
}

#[test]
fn resumed_sweep_survives_a_crash_at_any_point() {
    let place = tempfile::tempdir().expect("a temporary folder is available");
    let path = place.path();
    let all: Vec<ResultLine> = (0..6)
        .map(|seed| lost_run::line("a", seed, synod_check::verdict::CRASH, String::new()))
        .collect();
    let text = |lines: &[ResultLine]| -> String {
        lines.iter().map(|line| line.to_json() + "\n").collect()
    };
    // The interrupted sweep left a gap: only seeds 0, 1 and 4 finished.
    let old = [all[0].clone(), all[1].clone(), all[4].clone()];
    let info = info(&["a"], 0..6);
    drop(create_folder(path, &info));
    fs::write(path.join(RESULTS_FILE), text(&old)).expect("the write succeeds");
    let seeds = || {
        let lines = read_results(path).expect("the read succeeds");
        let seeds = lines.iter().map(|line| line.record.seed);
        seeds.collect::<Vec<u64>>()
    };
    let known = || results(path, &info).expect("the read succeeds");
    let mut folder =
        ResultFolder::resume(OutputFolder::new(path), known()).expect("the write succeeds");
    assert_eq!(seeds(), [0, 1, 4]);
    for line in &all[..3] {
        folder.add(line).expect("the write succeeds");
    }
    folder.flush().expect("the write succeeds");
    drop(folder);
    assert_eq!(seeds(), [0, 1, 2, 4]);
    let before = known();
    let mut folder =
        ResultFolder::resume(OutputFolder::new(path), known()).expect("the write succeeds");
    assert_eq!(seeds(), [0, 1, 2, 4]);
    assert_eq!(before.count(), 4, "an open reader stays valid");
    for line in &all {
        folder.add(line).expect("the write succeeds");
        folder.flush().expect("the write succeeds");
    }
    folder.commit_results().expect("the write succeeds");
    drop(folder);
    assert!(!path.join(RESUMED_RESULTS_FILE).exists());
    assert_eq!(
        fs::read_to_string(path.join(RESULTS_FILE)).expect("the read succeeds"),
        text(&all)
    );
}

#[test]
fn a_users_own_index_page_is_kept_and_does_not_stop_a_sweep() {
    let place = tempfile::tempdir().expect("a temporary folder is available");
    let (path, index) = (place.path(), place.path().join("index.html"));
    let info = info(&["a"], 0..1);
    fs::write(&index, "mine").expect("the write succeeds");
    for _ in 0..2 {
        drop(create_folder(path, &info));
    }
    assert_eq!(fs::read(&index).expect("the page is kept"), b"mine");
    assert_eq!(overview_file(path), path.join("synod-index.html"));
    fs::remove_file(&index).unwrap();
    assert_eq!(overview_file(path), index);
}

#[cfg(unix)]
#[test]
fn a_copy_of_the_descriptor_does_not_keep_the_lock() {
    let place = tempfile::tempdir().unwrap();
    let lock = FolderLock(lock_folder(place.path()).unwrap().unwrap());
    let _in_a_child = lock.0.try_clone().unwrap();
    drop(lock);
    assert!(lock_folder(place.path()).unwrap().is_some());
}
