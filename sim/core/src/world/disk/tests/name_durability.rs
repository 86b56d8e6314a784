//! Tests of the durability of creations, renames and removals.

use super::*;

#[test]
fn file_fsync_covers_no_names_and_directory_fsync_covers_no_data() {
    let mut disk = disk(&[]);
    disk.all([create("f"), write("f", 0, "a"), sync("f")]);
    assert_eq!(disk.durable(), files(&[]));
    disk.all([write("f", 1, "b"), DiskOp::SyncDir]);
    assert_eq!(disk.durable(), files(&[("f", "a")]));
}

#[test]
fn directory_fsync_covers_operations_completed_before_submission() {
    let mut disk = disk(&[]);
    disk.all([create("a")]);
    let late = disk.submit(create("b"));
    let ticket = disk.submit(DiskOp::SyncDir);
    disk.end(late, DeviceOutcome::Ok);
    assert_eq!(disk.end(ticket, DeviceOutcome::Ok).result, Ok(DiskOk::Done));
    assert_eq!(disk.durable(), files(&[("a", "")]));
}

#[test]
fn failed_directory_fsync_can_be_retried() {
    let mut disk = disk(&[]);
    disk.all([create("a")]);
    let ticket = disk.submit(DiskOp::SyncDir);
    assert_eq!(disk.end(ticket, IO).result, Err(DiskError::Io));
    assert_eq!(disk.durable(), files(&[]));
    disk.all([DiskOp::SyncDir]);
    assert_eq!(disk.durable(), files(&[("a", "")]));
}

#[test]
fn each_rename_is_atomic() {
    let mut disk = disk(&[("log", "a"), ("tmp", "b")]);
    disk.all([rename("tmp", "log")]);
    let (before, after) = (files(&[("log", "a"), ("tmp", "b")]), files(&[("log", "b")]));
    assert_eq!(
        disk.after_power_loss(),
        BTreeSet::from([before, after.clone()])
    );
    let report = disk.clone().lose_power_keeping(UnsyncedSurvival::Nothing);
    assert_eq!(
        (report.lost_names, report.returned_names),
        (1, 2),
        "the old name and the replaced file must both come back"
    );
    disk.all([DiskOp::SyncDir]);
    assert_eq!(disk.after_power_loss(), BTreeSet::from([after]));
}

#[test]
fn renamed_new_file_survives_with_at_most_one_name() {
    let mut disk = disk(&[]);
    disk.all([
        create("tmp"),
        write("tmp", 0, "a"),
        sync("tmp"),
        rename("tmp", "log"),
        rename("log", "old"),
    ]);
    let names = [
        files(&[]),
        files(&[("tmp", "a")]),
        files(&[("log", "a")]),
        files(&[("old", "a")]),
    ];
    assert_eq!(disk.after_power_loss(), BTreeSet::from(names));
}

#[test]
fn a_removed_file_may_come_back() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([remove("f")]);
    assert_eq!(
        disk.after_power_loss(),
        BTreeSet::from([files(&[]), files(&[("f", "a")])])
    );
    let mut back = disk.clone();
    let report = back.lose_power_keeping(UnsyncedSurvival::Nothing);
    assert_eq!((report.lost_names, report.returned_names), (1, 1));
    assert_eq!(back.used_bytes(), 2 * SECTOR_BYTES);
    disk.all([DiskOp::SyncDir]);
    assert_eq!(disk.after_power_loss(), BTreeSet::from([files(&[])]));
    assert!(
        disk.files.iter().all(Option::is_none),
        "a durably removed file must be freed"
    );
}

#[test]
fn a_file_that_was_not_removed_is_never_without_a_name() {
    let mut disk = disk(&[("a", "1"), ("b", "2")]);
    disk.all([
        rename("a", "tmp"),
        rename("b", "a"),
        rename("tmp", "b"),
        create("tmp"),
    ]);
    for outcome in disk.after_power_loss() {
        let contents: BTreeSet<&str> = outcome
            .values()
            .map(String::as_str)
            .filter(|content| !content.is_empty())
            .collect();
        assert_eq!(contents, BTreeSet::from(["1", "2"]), "{outcome:?}");
    }
}

#[test]
fn name_lost_in_a_power_loss_is_not_found() {
    let mut disk = disk(&[]);
    disk.all([create("f"), write("f", 0, "a")]);
    disk.lose_power_keeping(UnsyncedSurvival::Nothing);
    assert_eq!(disk.run(write("f", 0, "b")), Err(DiskError::NotFound));
}

#[test]
fn fsync_of_a_subdirectory_covers_only_its_names() {
    let mut disk = disk(&[]);
    disk.all(["a", "b@x", "c@y"].map(create));
    disk.all([sync("@x")]);
    assert_eq!(disk.durable(), files(&[("b@x", "")]));
    disk.all([sync("@")]);
    assert_eq!(disk.durable(), files(&[("a", ""), ("b@x", "")]));
}

#[test]
fn rename_between_subdirectories_is_durable_with_either_and_leaves_one_name() {
    for directory in ["@x", "@y"] {
        let mut disk = disk(&[]);
        disk.all([create("a@x"), rename("a@x", "b@y"), sync(directory)]);
        assert_eq!(
            disk.after_power_loss(),
            BTreeSet::from([files(&[("b@y", "")])])
        );
    }
}

#[test]
fn with_a_journal_an_fsync_covers_the_path_of_a_nested_file() {
    let mut disk = disk(&[("folder", ""), ("log@x", "a")]);
    disk.set_guarantees(JOURNALED);
    disk.all([rename("folder", "moved"), sync("log@x")]);
    assert_eq!(disk.durable(), files(&[("log@x", "a"), ("moved", "")]));
}
