//! What a disk keeps for somebody who relies on more than sectors and syncs of the directory.

use super::*;

/// A disk whose blocks of two sectors are atomic.
fn in_pairs(files: &[(&str, &str)]) -> Disk {
    let mut disk = disk(files);
    disk.write_in_blocks_of(4096);
    disk.keep(Disks {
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
    assert_eq!(Disk::contents(disk.kills(), "f"), halves);
    assert_eq!(Disk::contents(disk.outcomes(), "f"), halves);
    disk.kill(&mut Script::default(), NOBODY);
    disk.all([write("f", 0, "uvw")]);
    let halves = ["abcdef", "abwdef", "uvcdef", "uvwdef"];
    assert_eq!(Disk::contents(disk.outcomes(), "f"), halves);
}

#[test]
fn atomic_blocks_fail_whole() {
    for op in [write("f", 0, "wxyz"), sync("f")] {
        let mut before = in_pairs(&[("f", "abcd")]);
        if op == sync("f") {
            before.all([write("f", 0, "wxyz")]);
        }
        let ticket = before.submit(op);
        every(|script| {
            let mut disk = before.clone();
            disk.complete(ticket, IO, script, NOBODY);
            for image in [disk.seen(), disk.kept()] {
                let content = &image["f"];
                let whole = ["abcd", "abyz", "wxcd", "wxyz"].contains(&content.as_str());
                assert!(whole, "{content}");
            }
        });
    }
}

#[test]
fn a_journal_of_names_keeps_their_order() {
    let mut disk = disk(&[("old", "a")]);
    disk.keep(Disks {
        journaled: true,
        ..Disks::ANY
    });
    disk.all([
        DiskOp::Create(name("new")),
        DiskOp::Remove(name("old")),
        DiskOp::Create(name("last")),
    ]);
    let [none, one, two, three] = [
        files(&[("old", "a")]),
        files(&[("new", ""), ("old", "a")]),
        files(&[("new", "")]),
        files(&[("last", ""), ("new", "")]),
    ];
    let all = [none, one.clone(), two.clone(), three.clone()];
    assert_eq!(disk.outcomes(), BTreeSet::from(all));
    disk.all([sync("new")]);
    let rest = [one, two, three.clone()];
    assert_eq!(
        disk.outcomes(),
        BTreeSet::from(rest),
        "its own and no later"
    );
    disk.all([sync("last")]);
    assert_eq!(disk.outcomes(), BTreeSet::from([three]), "and all before");
}

#[test]
fn a_sync_covers_the_names_that_were_complete_when_it_was_submitted() {
    let mut disk = disk(&[("tmp", "a")]);
    disk.keep(Disks {
        journaled: true,
        ..Disks::ANY
    });
    let ticket = disk.submit(sync("tmp"));
    disk.all([rename("tmp", "log")]);
    disk.end(ticket, Fate::Ok);
    assert_eq!(disk.kept(), files(&[("tmp", "a")]));
    let ticket = disk.submit(sync("log"));
    disk.end(ticket, IO);
    assert_eq!(disk.kept(), files(&[("tmp", "a")]));
    disk.all([sync("log")]);
    assert_eq!(disk.kept(), files(&[("log", "a")]));
}
