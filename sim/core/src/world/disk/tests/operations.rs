//! Tests of the results and errors of operations, of capacity, and of cloning.

use super::*;

#[test]
fn truncation_discards_data_and_growth_appends_zeros() {
    let mut disk = disk(&[("f", "abc")]);
    disk.all([truncate("f", 700)]);
    assert_eq!(disk.visible(), files(&[("f", "ab+188")]));
    disk.all([truncate("f", 3 * SECTOR_BYTES)]);
    let content = disk.content("f");
    assert!(
        content[512..700].iter().all(|byte| *byte == b'b')
            && content[700..].iter().all(|byte| *byte == 0)
    );
    assert_eq!(disk.durable(), files(&[("f", "abc")]));
    disk.all([sync("f")]);
    assert_eq!(disk.durable_image()[&name("f")], content);
}

#[test]
fn failed_operations_can_have_no_effect() {
    let mut disk = disk(&[("f", "ab")]);
    for op in [
        truncate("f", 0),
        create("g"),
        rename("f", "g"),
        remove("f"),
        read("f", 0, 9),
        DiskOp::List,
    ] {
        let ticket = disk.submit(op);
        assert_eq!(disk.end(ticket, IO).result, Err(DiskError::Io));
    }
    let ticket = disk.submit(write("f", 0, "x"));
    assert_eq!(
        disk.end(ticket, DeviceOutcome::Fail(DiskError::NoSpace))
            .result,
        Err(DiskError::NoSpace)
    );
    assert_eq!(disk.visible(), files(&[("f", "ab")]));
}

#[test]
fn full_disk_refuses_only_writes_to_new_sectors() {
    let mut disk = disk(&[("f", "ab")]);
    disk.set_full(true);
    disk.all([
        create("g"),
        truncate("g", 2 * SECTOR_BYTES),
        truncate("f", 3 * SECTOR_BYTES),
    ]);
    for op in [write("g", 0, "x"), write("f", 1, "xy")] {
        assert_eq!(disk.run(op), Err(DiskError::NoSpace));
    }
    assert_eq!(disk.visible(), files(&[("f", "ab."), ("g", "..")]));
    disk.all([
        write("f", 0, "xy"),
        sync("f"),
        rename("f", "h"),
        truncate("h", 9),
        DiskOp::SyncDir,
        remove("h"),
    ]);
    disk.set_full(false);
    disk.all([write("g", 0, "abc")]);
}

#[test]
fn write_refused_for_space_applies_a_prefix() {
    let mut seen = BTreeSet::new();
    for_all_decisions(|script| {
        let mut disk = disk(&[]);
        disk.all([create("f"), truncate("f", 4 * SECTOR_BYTES)]);
        disk.set_full(true);
        let ticket = disk.submit(write("f", 1, "xyz"));
        let completion = disk.complete(ticket, DeviceOutcome::Ok, script, NO_FAULT);
        assert_eq!(completion.result, Err(DiskError::NoSpace));
        seen.insert(disk.visible()["f"].clone());
    });
    assert_eq!(
        seen.into_iter().collect::<Vec<_>>(),
        ["....", ".x..", ".xy."]
    );
}

#[test]
fn free_space_is_checked_at_completion() {
    let mut disk = disk(&[("f", "ab")]);
    let ticket = disk.submit(write("f", 2, "c"));
    disk.set_full(true);
    assert_eq!(
        disk.end(ticket, DeviceOutcome::Ok).result,
        Err(DiskError::NoSpace)
    );
}

#[test]
fn names_and_written_sectors_count_against_the_capacity() {
    let mut disk = Disk::formatted(&[(name("f"), vec![1; 600])], 6 * SECTOR_BYTES);
    assert_eq!(disk.used_bytes(), 3 * SECTOR_BYTES);
    disk.all([create("g"), truncate("g", 4 * SECTOR_BYTES)]);
    assert_eq!(disk.used_bytes(), 4 * SECTOR_BYTES);
    assert_eq!(disk.run(write("g", 0, "xyz")), Err(DiskError::NoSpace));
    assert_eq!(disk.run(truncate("g", u64::MAX)), Err(DiskError::NoSpace));
    assert_eq!(
        disk.run(write_bytes("g", u64::MAX, sectors("x"))),
        Err(DiskError::NoSpace)
    );
    disk.all([
        write("g", 0, "x."),
        write_bytes("f", 600, Arc::new([1; 424])),
    ]);
    assert_eq!(disk.run(write("g", 2, "z")), Err(DiskError::NoSpace));
    disk.all([rename("g", "f"), create("h"), write("h", 0, "x")]);
    disk.all([remove("f"), write("h", 1, "yz")]);
}

#[test]
fn with_preallocation_a_full_disk_refuses_growth_but_not_writes() {
    let mut disk = disk(&[]);
    disk.set_preallocation(true);
    disk.all([create("f"), truncate("f", 3 * SECTOR_BYTES)]);
    assert_eq!(disk.used_bytes(), 4 * SECTOR_BYTES);
    disk.set_full(true);
    let longer = truncate("f", 4 * SECTOR_BYTES);
    assert_eq!(disk.run(longer), Err(DiskError::NoSpace));
    disk.all([write("f", 0, "xyz")]);
}

#[test]
fn missing_and_existing_names_give_errors() {
    let mut disk = disk(&[("f", "a")]);
    assert_eq!(disk.run(create("f")), Err(DiskError::Exists));
    let gone = [
        DiskOp::Length(name("g")),
        read("g", 0, 1),
        write("g", 0, "x"),
        truncate("g", 0),
        rename("g", "h"),
        remove("g"),
        sync("g"),
    ];
    for op in gone {
        assert_eq!(disk.run(op), Err(DiskError::NotFound));
    }
}

#[test]
fn file_name_is_resolved_at_submission() {
    let mut disk = disk(&[("f", "a")]);
    let (one, two) = (
        disk.submit(write("f", 0, "b")),
        disk.submit(write("f", 1, "c")),
    );
    disk.all([rename("f", "g"), create("f")]);
    disk.end(one, DeviceOutcome::Ok);
    assert_eq!(disk.visible(), files(&[("f", ""), ("g", "b")]));
    disk.all([remove("g"), DiskOp::SyncDir]);
    assert_eq!(disk.end(two, DeviceOutcome::Ok).result, Ok(DiskOk::Done));
    assert_eq!(disk.visible(), files(&[("f", "")]));
}

#[test]
fn reads_see_completed_writes_and_end_with_the_file() {
    let mut disk = disk(&[("f", "ab")]);
    disk.submit(write("f", 0, "x"));
    for (offset, length, expected) in [
        (511, 2, "ab"),
        (1020, 100, "bbbb"),
        (u64::MAX, u32::MAX, ""),
    ] {
        let data = DiskOk::Data(expected.as_bytes().into());
        assert_eq!(disk.run(read("f", offset, length)), Ok(data), "{offset}");
    }
    assert_eq!(
        disk.run(DiskOp::Length(name("f"))),
        Ok(DiskOk::Length(1024))
    );
    assert_eq!(disk.run(DiskOp::List), Ok(DiskOk::Names(vec![name("f")])));
}

#[test]
fn clone_is_independent() {
    let mut disk = disk(&[("f", "ab")]);
    disk.all([write("f", 0, "x")]);
    let mut copy = disk.clone();
    copy.all([write("f", 1, "y"), sync("f")]);
    assert_eq!(
        (disk.visible(), disk.durable()),
        (files(&[("f", "xb")]), files(&[("f", "ab")]))
    );
    assert_eq!(copy.durable(), files(&[("f", "xy")]));
}
