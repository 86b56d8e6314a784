//! Tests of the optional guarantees: atomic blocks and journaled names.

use super::*;

/// Returns a disk with atomic blocks of two sectors.
fn in_pairs(files: &[(&str, &str)]) -> Disk {
    let mut disk = disk(files);
    disk.set_block_bytes(4096);
    disk.set_guarantees(Disks {
        atomic: 1024,
        ..Disks::ANY
    });
    disk
}

#[test]
fn atomic_blocks_survive_whole_or_not_at_all() {
    let mut disk = in_pairs(&[("f", "abcdef")]);
    disk.submit(write("f", 1, "xyz"));
    let halves = ["abcdef", "abyzef", "axcdef", "axyzef"];
    assert_eq!(Disk::contents(disk.after_kill(), "f"), halves);
    assert_eq!(disk.power_loss_contents("f"), halves);
    disk.kill(&mut ScriptedChoices::default(), NO_FAULT);
    disk.all([write("f", 0, "uvw")]);
    let halves = ["abcdef", "abwdef", "uvcdef", "uvwdef"];
    assert_eq!(disk.power_loss_contents("f"), halves);
}

#[test]
fn failed_write_or_fsync_never_tears_an_atomic_block() {
    for op in [write("f", 0, "wxyz"), sync("f")] {
        let mut before = in_pairs(&[("f", "abcd")]);
        if op == sync("f") {
            before.all([write("f", 0, "wxyz")]);
        }
        let ticket = before.submit(op);
        for_all_decisions(|script| {
            let mut disk = before.clone();
            disk.complete(ticket, IO, script, NO_FAULT);
            for image in [disk.visible(), disk.durable()] {
                let content = &image["f"];
                let whole = ["abcd", "abyz", "wxcd", "wxyz"].contains(&content.as_str());
                assert!(whole, "{content}");
            }
        });
    }
}

#[test]
fn journaled_name_operations_survive_in_order() {
    let mut disk = disk(&[("old", "a")]);
    disk.set_guarantees(JOURNALED);
    disk.all([create("new"), remove("old"), create("last")]);
    let [none, one, two, three] = [
        files(&[("old", "a")]),
        files(&[("new", ""), ("old", "a")]),
        files(&[("new", "")]),
        files(&[("last", ""), ("new", "")]),
    ];
    let all = [none, one.clone(), two.clone(), three.clone()];
    assert_eq!(disk.after_power_loss(), BTreeSet::from(all));
    disk.all([sync("new")]);
    let rest = [one, two, three.clone()];
    assert_eq!(
        disk.after_power_loss(),
        BTreeSet::from(rest),
        "an fsync commits its file's creation, but no later operation"
    );
    disk.all([sync("last")]);
    assert_eq!(
        disk.after_power_loss(),
        BTreeSet::from([three]),
        "an fsync commits all earlier operations"
    );
}

#[test]
fn journaled_fsync_covers_name_operations_completed_before_submission() {
    let mut disk = disk(&[("tmp", "a")]);
    disk.set_guarantees(JOURNALED);
    let ticket = disk.submit(sync("tmp"));
    disk.all([rename("tmp", "log")]);
    disk.end(ticket, DeviceOutcome::Ok);
    assert_eq!(disk.durable(), files(&[("tmp", "a")]));
    let ticket = disk.submit(sync("log"));
    disk.end(ticket, IO);
    assert_eq!(disk.durable(), files(&[("tmp", "a")]));
    disk.all([sync("log")]);
    assert_eq!(disk.durable(), files(&[("log", "a")]));
}
