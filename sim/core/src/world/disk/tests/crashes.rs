//! Tests of the states that a kill, a power loss and a failed write can leave.

use super::*;

#[test]
fn kill_leaves_completed_changes_visible_and_unsynced() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 0, "bc"), create("g"), rename("f", "h")]);
    disk.kill(&mut ScriptedChoices::default(), NO_FAULT);
    assert_eq!(disk.visible(), files(&[("g", ""), ("h", "bc")]));
    assert_eq!(disk.durable(), files(&[("f", "a")]));
}

#[test]
fn kill_applies_any_subset_of_an_in_flight_write() {
    let mut disk = disk(&[("f", "ab")]);
    disk.submit(write("f", 1, "cd"));
    let contents = Disk::contents(disk.after_kill(), "f");
    assert_eq!(contents, ["ab", "abd", "ac", "acd"]);
    let report = disk.kill(&mut scripted(&[2, 1, 0]), NO_FAULT);
    assert_eq!(
        report,
        KillReport {
            landed_sectors: 1,
            dropped_sectors: 1,
            torn_writes: 1,
            ..KillReport::default()
        }
    );
    assert!(disk.in_flight.is_empty());
    assert_eq!(disk.visible(), files(&[("f", "ac")]));
    assert_eq!(disk.durable(), files(&[("f", "ab")]));
}

#[test]
fn detached_write_outlives_kills_but_not_a_power_loss() {
    let mut disk = disk(&[("f", "ab")]);
    let ticket = disk.submit(write("f", 1, "cd"));
    assert_eq!(disk.detach_writes(), [(ticket, name("f"))]);
    for _ in 0..2 {
        disk.kill(&mut ScriptedChoices::default(), NO_FAULT);
        assert_eq!(disk.detach_writes(), []);
        assert_eq!(disk.visible(), files(&[("f", "ab")]));
    }
    let mut unpowered = disk.clone();
    unpowered.lose_power_keeping(UnsyncedSurvival::Nothing);
    unpowered.apply_detached_write(ticket);
    assert_eq!(unpowered.visible(), files(&[("f", "ab")]));
    disk.apply_detached_write(ticket);
    assert_eq!(disk.visible(), files(&[("f", "acd")]));
    assert_eq!(disk.durable(), files(&[("f", "ab")]));
}

#[test]
fn kill_applies_or_drops_other_in_flight_changes() {
    let mut disk = disk(&[("f", "ab")]);
    disk.submit(create("g"));
    disk.submit(truncate("f", SECTOR_BYTES));
    disk.submit(sync("f"));
    let all = disk.after_kill();
    assert_eq!(all.len(), 4);
    assert!(all.contains(&files(&[("f", "ab")])) && all.contains(&files(&[("f", "a"), ("g", "")])));
}

#[test]
fn overlapping_in_flight_writes_apply_in_any_order() {
    let mut disk = disk(&[("f", "a")]);
    disk.submit(write("f", 0, "b"));
    disk.submit(write("f", 0, "c"));
    assert_eq!(Disk::contents(disk.after_kill(), "f"), ["a", "b", "c"]);
    assert_eq!(disk.power_loss_contents("f"), ["a", "b", "c"]);
}

#[test]
fn a_power_loss_keeps_any_subset_of_unsynced_sectors() {
    let mut disk = disk(&[("f", "abc")]);
    disk.all([write("f", 0, "xyz")]);
    let every = ["abc", "abz", "ayc", "ayz", "xbc", "xbz", "xyc", "xyz"];
    assert_eq!(disk.power_loss_contents("f"), every);
    let report = disk.lose_power(
        UnsyncedSurvival::Any,
        &mut scripted(&[3, 0, 1, 1]),
        NO_FAULT,
    );
    assert_eq!(
        (report.lost_sectors, report.kept_sectors, report.torn_writes),
        (1, 2, 1)
    );
    let (items, names) = (
        &report.sectors,
        synod_adapter::internal::FileNames::of(&synod_builtin::paxos::Synod),
    );
    assert_eq!(LostItems { items, names }.to_string(), "sector 0 of f");
    let [survived] = &report.survived[..] else {
        panic!("one file was written")
    };
    assert_eq!(survived.file, name("f"));
    let sectors = survived.sectors();
    let reported: Vec<_> = sectors
        .iter()
        .map(|(index, bytes)| (*index, bytes[0]))
        .collect();
    assert_eq!(reported, [(1, b'y'), (2, b'z')]);
    assert_eq!(
        disk.power_loss_contents("f"),
        ["ayz"],
        "the surviving sectors are durable"
    );
}

#[test]
fn each_file_keeps_its_own_subset() {
    let mut disk = disk(&[("f", "a"), ("g", "a")]);
    disk.all([write("f", 0, "b"), write("g", 0, "b")]);
    assert_eq!(disk.after_power_loss().len(), 4);
}

#[test]
fn power_loss_can_keep_every_change() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 0, "bc"), rename("f", "g"), create("f")]);
    disk.submit(write("g", 2, "d"));
    let report = disk.lose_power_keeping(UnsyncedSurvival::Everything);
    assert_eq!(disk.visible(), files(&[("f", ""), ("g", "bcd")]));
    assert_eq!(
        (report.lost_sectors, report.lost_lengths, report.lost_names),
        (0, 0, 0)
    );
}

#[test]
fn sector_rewritten_with_equal_content_is_not_counted() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 0, "a")]);
    let report = disk.clone().lose_power_keeping(UnsyncedSurvival::Nothing);
    assert_eq!(report.lost_sectors, 0);
    let report = disk.lose_power_keeping(UnsyncedSurvival::Everything);
    assert_eq!((report.kept_sectors, report.survived.len()), (0, 0));
}

#[test]
fn power_loss_keeps_the_old_or_the_new_length() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 1, "bc")]);
    assert_eq!(
        disk.power_loss_contents("f"),
        ["a", "a..", "a.c", "ab.", "abc"]
    );
    let report = disk.lose_power_keeping(UnsyncedSurvival::Nothing);
    assert_eq!((report.lost_lengths, report.lost_sectors), (1, 2));
}

#[test]
fn an_unsynced_truncation_may_be_undone() {
    let mut disk = disk(&[("f", "abc")]);
    disk.all([truncate("f", SECTOR_BYTES)]);
    assert_eq!(disk.power_loss_contents("f"), ["a", "abc"]);
    disk.all([truncate("f", 3 * SECTOR_BYTES)]);
    assert_eq!(disk.power_loss_contents("f"), ["a..", "a.c", "ab.", "abc"]);
    disk.all([
        truncate("f", SECTOR_BYTES),
        sync("f"),
        write("f", 2, "d"),
        sync("f"),
    ]);
    assert_eq!(disk.power_loss_contents("f"), ["a.d"]);
}

#[test]
fn an_undone_truncation_takes_its_space_again() {
    let mut disk = disk(&[("f", "a")]);
    disk.all([write("f", 0, "...."), sync("f")]);
    let used = disk.used_bytes();
    disk.all([truncate("f", 0)]);
    assert_eq!(disk.used_bytes(), used - 2048);
    disk.lose_power(UnsyncedSurvival::Nothing, &mut scripted(&[]), NO_FAULT);
    assert_eq!(disk.used_bytes(), used);
}

#[test]
fn failed_write_applies_any_subset_of_its_sectors() {
    let mut seen = BTreeSet::new();
    for_all_decisions(|script| {
        let mut disk = disk(&[("f", "ab")]);
        let ticket = disk.submit(write("f", 0, "xy"));
        let completion = disk.complete(ticket, IO, script, NO_FAULT);
        assert_eq!(completion.result, Err(DiskError::Io));
        let landed = disk.visible()["f"]
            .bytes()
            .filter(|byte| b"xy".contains(byte))
            .count();
        assert_eq!(completion.spoiled as usize, 2 - landed);
        assert_eq!(disk.durable(), files(&[("f", "ab")]));
        seen.insert(disk.visible()["f"].clone());
    });
    assert_eq!(
        seen.into_iter().collect::<Vec<_>>(),
        ["ab", "ay", "xb", "xy"]
    );
}

#[test]
fn data_beyond_the_surviving_length_is_lost() {
    let mut disk = Disk::formatted(&[(name("f"), vec![b'a'; 700])], CAPACITY);
    disk.all([write("f", 1, "b")]);
    disk.lose_power(UnsyncedSurvival::Any, &mut scripted(&[2, 0, 1]), NO_FAULT);
    assert_eq!(disk.visible(), files(&[("f", "ab+188")]));
    disk.all([truncate("f", 2 * SECTOR_BYTES)]);
    assert!(disk.content("f")[700..].iter().all(|byte| *byte == 0));
}

#[test]
fn durably_truncated_data_never_comes_back() {
    let mut disk = disk(&[("f", "ab")]);
    disk.all([truncate("f", 700)]);
    let ticket = disk.submit(sync("f"));
    disk.end(ticket, IO);
    disk.all([
        truncate("f", 700),
        sync("f"),
        truncate("f", 2 * SECTOR_BYTES),
    ]);
    disk.lose_power(UnsyncedSurvival::Any, &mut scripted(&[2, 1, 0]), NO_FAULT);
    let content = disk.content("f");
    assert_eq!(content.len(), 1024);
    assert!(
        content[512..700].iter().all(|byte| *byte == b'b')
            && content[700..].iter().all(|byte| *byte == 0)
    );
}
