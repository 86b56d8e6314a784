//! Tests of the effects of successful and failed fsyncs.

use super::*;

#[test]
fn fsync_covers_writes_completed_before_submission() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 0, "b")]);
    let late = disk.submit(write("f", 1, "c"));
    let ticket = disk.submit(sync("f"));
    disk.end(late, DeviceOutcome::Ok);
    disk.all([write("f", 2, "d")]);
    assert_eq!(disk.end(ticket, DeviceOutcome::Ok).result, Ok(DiskOk::Done));
    assert_eq!(disk.durable(), files(&[("f", "b")]));
    assert_eq!(disk.visible(), files(&[("f", "bcd")]));
}

#[test]
fn fsync_persists_the_old_version_of_a_concurrently_written_sector() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 0, "b")]);
    let ticket = disk.submit(sync("f"));
    disk.all([write("f", 0, "c")]);
    let synced = disk.finish_sync(ticket);
    assert_eq!(synced.sectors()[..], [(0, &*sectors("b"))]);
    assert_eq!(disk.power_loss_contents("f"), ["b", "c"]);
    disk.all([sync("f")]);
    assert_eq!(disk.power_loss_contents("f"), ["c"]);
}

#[test]
fn fsync_persists_the_old_content_of_a_concurrently_truncated_file() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 0, "bc")]);
    let ticket = disk.submit(sync("f"));
    disk.all([truncate("f", 0)]);
    disk.end(ticket, DeviceOutcome::Ok);
    assert_eq!(disk.power_loss_contents("f"), ["", "bc"]);
    disk.all([sync("f")]);
    assert_eq!(disk.power_loss_contents("f"), [""]);
}

#[test]
fn write_during_the_fsync_of_a_truncation_is_durable_after_its_own_fsync() {
    let mut disk = disk(&[("f", "ab")]);
    disk.all([truncate("f", 0)]);
    let first = disk.submit(sync("f"));
    disk.all([write("f", 1, "c")]);
    let second = disk.submit(sync("f"));
    disk.all([truncate("f", 0)]);
    disk.end(first, DeviceOutcome::Ok);
    disk.end(second, DeviceOutcome::Ok);
    assert_eq!(disk.durable(), files(&[("f", ".c")]));
}

#[test]
fn failed_fsync_leaves_data_visible_but_not_durable() {
    let mut disk = disk(&[("f", "ab")]);
    disk.all([write("f", 0, "x")]);
    let ticket = disk.submit(sync("f"));
    disk.all([write("f", 1, "y")]);
    let failed = disk.end(ticket, IO);
    assert_eq!(
        (failed.result, failed.spoiled, failed.synced.is_none()),
        (Err(DiskError::Io), 1, true)
    );
    assert_eq!(disk.visible(), files(&[("f", "xy")]));
    disk.all([sync("f")]);
    assert_eq!(
        disk.power_loss_contents("f"),
        ["ay"],
        "the next fsync covers only later writes"
    );
    let mut again = disk.clone();
    again.all([write("f", 0, "x"), sync("f")]);
    assert_eq!(
        again.power_loss_contents("f"),
        ["xy"],
        "a rewritten sector is covered again"
    );
    disk.kill(&mut ScriptedChoices::default(), NO_FAULT);
    assert_eq!(
        disk.visible(),
        files(&[("f", "xy")]),
        "a kill does not reveal the loss"
    );
    let report = disk.lose_power_keeping(UnsyncedSurvival::Everything);
    assert_eq!((report.lost_sectors, report.torn_writes), (1, 0));
    assert_eq!(disk.visible(), files(&[("f", "ay")]));
}

/// Returns every pair of durable and visible content that a failure of this fsync can leave.
fn failures(before: &Disk, ticket: Ticket) -> BTreeSet<(String, String)> {
    let mut found = BTreeSet::new();
    let media = |disk: &Disk| disk.durable()["f"].clone();
    let old = media(before);
    for_all_decisions(|script| {
        let mut disk = before.clone();
        let failed = disk.complete(ticket, IO, script, NO_FAULT);
        let (landed, seen) = (media(&disk), disk.visible()["f"].clone());
        let mut reported: Vec<char> = old.chars().collect();
        if let Some(synced) = &failed.synced {
            let length = synced
                .length()
                .unwrap_or(reported.len() as u64 * SECTOR_BYTES);
            reported.resize(
                usize::try_from(length / SECTOR_BYTES).expect("the file is small"),
                '.',
            );
            for (sector, bytes) in synced.sectors() {
                reported[sector as usize] = char::from(bytes[0]);
            }
        }
        assert_eq!(
            reported.into_iter().collect::<String>(),
            landed,
            "the completion must report the durable changes"
        );
        disk.all([sync("f")]);
        assert_eq!(
            media(&disk),
            landed,
            "a later fsync must not write the stranded sectors"
        );
        found.insert((landed, seen));
    });
    found
}

#[test]
fn failed_fsync_persists_any_subset_and_the_rest_reads_as_new_or_old() {
    let mut disk = disk(&[("f", "ab")]);
    disk.all([write("f", 0, "xy")]);
    let ticket = disk.submit(sync("f"));
    let mut expected = BTreeSet::new();
    for (one, seen_one) in [("x", "x"), ("a", "x"), ("a", "a")] {
        for (two, seen_two) in [("y", "y"), ("b", "y"), ("b", "b")] {
            expected.insert((format!("{one}{two}"), format!("{seen_one}{seen_two}")));
        }
    }
    assert_eq!(failures(&disk, ticket), expected);
}

#[test]
fn failed_fsync_persists_nothing_beyond_the_durable_length() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 1, "b")]);
    let ticket = disk.submit(sync("f"));
    let expected = [
        ("a", "ab"),
        ("a", "a."),
        ("a.", "ab"),
        ("a.", "a."),
        ("ab", "ab"),
    ];
    let expected = expected.map(|(media, seen)| (media.to_owned(), seen.to_owned()));
    assert_eq!(failures(&disk, ticket), BTreeSet::from(expected));
}

#[test]
fn failed_fsync_evicts_nothing_while_another_is_in_flight() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 0, "b")]);
    disk.submit(sync("f"));
    let ticket = disk.submit(sync("f"));
    let seen: BTreeSet<_> = failures(&disk, ticket)
        .into_iter()
        .map(|(_, seen)| seen)
        .collect();
    assert_eq!(seen, BTreeSet::from(["b".to_owned()]));
}

#[test]
fn failed_fsync_also_marks_the_length_clean() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 1, "bc")]);
    let ticket = disk.submit(sync("f"));
    disk.end(ticket, IO);
    disk.all([sync("f")]);
    assert_eq!(disk.power_loss_contents("f"), ["a"]);
    disk.all([write("f", 1, "b"), sync("f")]);
    assert_eq!(
        disk.power_loss_contents("f"),
        ["ab."],
        "the durable length must include a synced write"
    );
}

#[test]
fn sector_rewritten_during_a_failed_fsync_stays_dirty() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 0, "b")]);
    let ticket = disk.submit(sync("f"));
    disk.all([write("f", 0, "c")]);
    assert_eq!(disk.end(ticket, IO).spoiled, 0);
    disk.all([sync("f")]);
    assert_eq!(disk.power_loss_contents("f"), ["c"]);
}

#[test]
fn concurrent_fsyncs_do_not_undo_each_other() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 0, "bb")]);
    let first = disk.submit(sync("f"));
    disk.all([write("f", 0, "c"), truncate("f", SECTOR_BYTES)]);
    let second = disk.submit(sync("f"));
    let mut other = disk.clone();
    for (one, two) in [(first, second), (second, first)] {
        disk = other.clone();
        disk.end(one, DeviceOutcome::Ok);
        disk.end(two, DeviceOutcome::Ok);
        assert_eq!(disk.power_loss_contents("f"), ["c"]);
    }
    let third = other.submit(sync("f"));
    other.end(second, IO);
    other.end(third, DeviceOutcome::Ok);
    other.end(first, DeviceOutcome::Ok);
    assert_eq!(
        other.power_loss_contents("f"),
        ["bb"],
        "a concurrent fsync must not write a version that another fsync failed to write"
    );
}

#[test]
fn fsync_reports_its_changes_under_the_current_name() {
    let mut disk = disk(&[]);
    disk.all([create("tmp"), write("tmp", 0, "a"), write("tmp", 2, "c")]);
    let ticket = disk.submit(sync("tmp"));
    disk.all([rename("tmp", "log")]);
    let synced = disk.finish_sync(ticket);
    assert_eq!((synced.file, synced.length()), (name("log"), Some(1536)));
    assert_eq!(
        synced.sectors()[..],
        [(0, &*sectors("a")), (2, &*sectors("c"))]
    );
    let ticket = disk.submit(sync("log"));
    let synced = disk.finish_sync(ticket);
    assert_eq!((synced.sectors().len(), synced.length()), (0, None));
}

#[test]
fn last_synced_follows_renames_and_ignores_a_reused_file_id() {
    let mut disk = disk(&[]);
    disk.all([create("a"), write("a", 0, "a"), sync("a")]);
    assert_eq!(disk.last_synced(), Some(name("a")));
    disk.all([rename("a", "b")]);
    assert_eq!(disk.last_synced(), Some(name("b")));
    disk.all([remove("b"), DiskOp::SyncDir]);
    disk.all([create("c"), DiskOp::SyncDir]);
    assert_eq!(disk.last_synced(), None);
    disk.all([sync("c")]);
    disk.lose_everything();
    disk.all([create("d")]);
    assert_eq!(disk.last_synced(), None, "the disk was replaced");
}

#[test]
fn listed_survivors_reproduce_every_outcome_of_a_failure() {
    let mut unsynced = disk(&[("f", "ab")]);
    unsynced.all([write("f", 1, "xy")]);
    for op in [
        sync("f"),
        write("f", 0, "pqr"),
        create("g"),
        rename("f", "g"),
        remove("f"),
    ] {
        let mut disk = unsynced.clone();
        let ticket = disk.submit(op);
        let ends = |kept: Option<&[UnsyncedItem]>| {
            let mut images = BTreeSet::new();
            for_all_decisions(|script| {
                let mut disk = disk.clone();
                if let Some(kept) = kept {
                    disk.set_applied_on_failure(ticket, kept);
                }
                disk.complete(ticket, IO, script, NO_FAULT);
                images.insert((image(disk.durable_image()), disk.visible()));
            });
            images
        };
        let (drawn, nothing) = (ends(None), ends(Some(&[])));
        let items = disk.parts_applicable_on_failure(ticket);
        let named: BTreeSet<_> = subsets(&items).flat_map(|kept| ends(Some(&kept))).collect();
        assert_eq!(named, drawn);
        assert!(
            nothing
                .iter()
                .all(|(media, _)| *media == files(&[("f", "ab")]))
        );
        assert!(nothing.len() < drawn.len());
    }
}
