//! Tests that recovery either detects corruption or returns the complete state. It must never
//! return a part of the state, and never panic.

use synod_port::files::{DiskOp, FileName};

use crate::config::{Config, SECTOR};
use crate::ids::{Ballot, NodeId};
use crate::io::Halt;
use crate::log::fake_disk::{FakeDisk, TestRng};
use crate::log::store;
use crate::log::tests::host::{
    Host, Step, boot, boot_twice, booted_host, config, disk_after, disk_after_final_promise,
    index_of, run,
};
use crate::probe::FullProbe;
use crate::recovered::Recovered;

/// Asserts that recovery either failed or returned all records and the promise.
pub(super) fn assert_complete_or_failed(
    found: &Result<Recovered, Halt>,
    whole: &Recovered,
    case: &str,
) {
    if let Ok(found) = found {
        assert_eq!(found.records, whole.records, "{case}");
        assert_eq!(found.promised, whole.promised, "{case}");
    }
}

pub(super) fn example_steps() -> Vec<Step> {
    use Step::{Append, Complete, CutPower, FailSync, Promise, Settle};
    let mut life = vec![
        Settle,
        Append(600),
        Append(1500),
        Promise,
        Settle,
        Append(20),
        Complete(1),
        CutPower,
        Settle,
        Append(900),
        FailSync,
    ];
    life.extend([Settle, Append(1000), Settle, Append(700), Promise, Settle]);
    life
}

#[test]
fn bit_flip_in_any_byte_is_detected_or_harmless() {
    let (disk, whole) = disk_after(1, &example_steps());
    let mut files = disk.image();
    // Nothing reads the reserve.
    files.retain(|(name, _)| !name.as_str().starts_with("reserve-"));
    assert!(files.len() >= 6, "{files:?}");
    let mut halts = 0;
    for file in 0..files.len() {
        for at in (0..files[file].1.len()).step_by(super::stride()) {
            let mut bad = files.clone();
            bad[file].1[at] ^= 1 << (at % 8);
            let found = boot(bad);
            assert_complete_or_failed(&found, &whole, &format!("{} byte {at}", files[file].0));
            let sector = at / SECTOR * SECTOR;
            let written = files[file].1[sector..sector + SECTOR] != [0; SECTOR];
            assert!(
                written || found.is_ok(),
                "a bit flip in an unused sector must be harmless"
            );
            halts += usize::from(found.is_err());
        }
    }
    assert!(halts > 4 * SECTOR / super::stride());
}

#[test]
fn loss_of_groups_synced_before_the_last_promise_is_detected() {
    let (disk, _) = disk_after_final_promise(3, &example_steps());
    let files = disk.image();
    let mut logless = files.clone();
    logless.retain(|(name, _)| !name.as_str().starts_with("log-"));
    assert!(logless.len() < files.len() && boot(logless).is_err());

    let last = index_of(&files, last_used(&files).as_str());
    let sectors = files[last].1.as_chunks::<SECTOR>().0.iter();
    let used = |(at, sector): (usize, &[u8; SECTOR])| (*sector != [0; SECTOR]).then_some(at);
    let used: Vec<usize> = sectors.enumerate().skip(1).filter_map(used).collect();
    for from in used {
        let mut bad = files.clone();
        bad[last].1[from * SECTOR..].fill(0);
        assert!(boot(bad).is_err(), "zeros from sector {from} on");
    }
}

#[test]
fn misdirected_sector_is_detected_or_harmless() {
    let (disk, whole) = disk_after(4, &example_steps());
    let files = disk.image();
    let places: Vec<_> = files
        .iter()
        .enumerate()
        .flat_map(|(file, (_, bytes))| (0..bytes.len() / SECTOR).map(move |sector| (file, sector)))
        .collect();
    let sector =
        |(file, sector): (usize, usize)| &files[file].1[sector * SECTOR..(sector + 1) * SECTOR];
    let mut halts = 0;
    for to in &places {
        for from in places.iter().filter(|from| {
            sector(**from) != sector(*to) && sector(**from).iter().any(|byte| *byte != 0)
        }) {
            let mut bad = files.clone();
            bad[to.0].1[to.1 * SECTOR..(to.1 + 1) * SECTOR].copy_from_slice(sector(*from));
            let found = boot(bad);
            assert_complete_or_failed(
                &found,
                &whole,
                &format!(
                    "{} sector {} over {} sector {}",
                    files[from.0].0, from.1, files[to.0].0, to.1
                ),
            );
            halts += usize::from(found.is_err());
        }
    }
    assert!(halts > places.len());
}

#[test]
fn misnamed_file_is_detected_or_harmless() {
    let (disk, whole) = disk_after(5, &example_steps());
    let files = disk.image();
    let last = last_used(&files);
    let free = ["log-00000099", "promise-a-00000099", "promise-b-00000099"];
    let names: Vec<FileName> = files
        .iter()
        .map(|file| file.0)
        .chain(
            free.iter()
                .map(|name| FileName::new(name).expect("the name is valid")),
        )
        .collect();
    for file in 0..files.len() {
        for name in names.iter().filter(|name| **name != files[file].0) {
            let case = format!("{} named {name}", files[file].0);
            // Copy the file to that name, replacing any file that has it.
            let mut copied = files.clone();
            copied.retain(|known| known.0 != *name);
            copied.push((*name, files[file].1.clone()));
            assert_complete_or_failed(&boot_twice(copied.clone(), &whole), &whole, &case);
            // Then remove the original. Skip the last segment if its new name is not a segment's,
            // because recovery may be unable to detect that loss.
            copied.retain(|known| known.0 != files[file].0);
            if files[file].0 != last || name.as_str().starts_with("log-") {
                assert_complete_or_failed(
                    &boot_twice(copied, &whole),
                    &whole,
                    &format!("{case}, original removed"),
                );
            }
        }
    }
}

/// Returns the last segment that holds a group. A spare segment may follow it.
pub(super) fn last_used(files: &[(FileName, Vec<u8>)]) -> FileName {
    let used = |(name, bytes): &&(FileName, Vec<u8>)| {
        name.as_str().starts_with("log-") && bytes[SECTOR..].iter().any(|byte| *byte != 0)
    };
    files
        .iter()
        .filter(used)
        .map(|file| file.0)
        .max()
        .expect("a record was appended")
}

#[test]
fn loss_of_the_replacement_segment_after_a_failed_fsync_is_detected() {
    let mut host = booted_host(4, ());
    host.append(600);
    host.run_until_idle();
    host.disk.fail_sync = true;
    host.append(700);
    host.run_until_idle();
    host.disk.cut_power(&mut TestRng(3));
    let mut files = host.disk.image();
    let last = last_used(&files);
    files.retain(|(name, _)| *name != last);
    let found = boot(files).map(|found| found.records.len());
    assert!(found.is_err(), "recovery accepted {found:?} of two records");
}

#[test]
fn older_snapshot_without_its_log_is_replaced() {
    let mut host = booted_host(4, FullProbe::new(None));
    let grow = |host: &mut Host<FullProbe>| {
        for size in [1500, 1500, 1500] {
            host.append(size);
            host.run_until_idle();
        }
        host.save();
        host.run_until_idle();
    };
    (0..3).for_each(|_| grow(&mut host));
    let mut files = host.disk.image();
    files.remove(index_of(&files, "log-"));
    host.disk = FakeDisk::with(files);
    host.restart(false);
    host.run_until_idle();
    assert!(host.ready && host.halted.is_none());
    grow(&mut host);
    assert!(host.reported_corruption, "only one snapshot is usable");
    assert_eq!(host.disk.names("snap-").len(), 2);
}

#[test]
fn missing_file_is_detected_or_harmless() {
    let (disk, whole) = disk_after(6, &example_steps());
    let files = disk.image();
    for file in 0..files.len() {
        let mut bad = files.clone();
        let (name, _) = bad.remove(file);
        let found = boot_twice(bad, &whole);
        assert_complete_or_failed(&found, &whole, &format!("{name} is missing"));
        // One promise copy suffices, and the loss of the last segment must be detected.
        if name.as_str().starts_with("promise-") {
            assert!(found.is_ok(), "{name}");
        } else if name == last_used(&files) {
            assert!(found.is_err(), "{name}");
        }
    }
}

#[test]
fn unrelated_files_are_ignored() {
    let (disk, whole) = disk_after(7, &example_steps());
    let assert_ignored = |name, content: &[u8]| {
        let mut files = disk.image();
        let file = FileName::new(name).expect("the name is valid");
        files.push((file, content.to_vec()));
        let found = boot_twice(files, &whole).expect("the files are intact");
        assert_complete_or_failed(&Ok(found), &whole, name);
    };
    for name in [
        "core",
        "log-1",
        "log-000000007",
        "log-0000000x",
        "promise-c-00000001",
        "promise-a-1",
        "tmp-x",
        "tmp-9999999999999999999",
        "log-9999999999999999999",
        "promise-b-9999999999999",
    ] {
        assert_ignored(name, b"anything");
    }
    // A segment that was being prepared.
    assert_ignored("tmp-00000099", b"half a segment");
}

#[test]
fn zeroed_sector_loses_at_most_the_group_above_the_watermark() {
    let (disk, whole) = disk_after(3, &example_steps());
    let files = disk.image();
    let mut lost = 0;
    for file in 0..files.len() {
        for at in (0..files[file].1.len()).step_by(SECTOR) {
            let mut bad = files.clone();
            bad[file].1[at..at + SECTOR].fill(0);
            if let Ok(found) = boot(bad) {
                assert!(
                    found.records.len() + 1 >= whole.records.len()
                        && whole.records.starts_with(&found.records)
                );
                assert!(
                    found.records == whole.records
                        || found.torn
                        || found.records.len() + 1 == whole.records.len()
                );
                lost += usize::from(found.records != whole.records);
            }
        }
    }
    assert_eq!(lost, 1, "the last group has one sector");
}

#[test]
fn losing_both_promise_copies_halts() {
    let mut files = store::format(&config());
    files[0].1[40] ^= 1;
    assert_eq!(
        boot(files.clone()).map(|found| found.promised),
        Ok(Ballot::ZERO)
    );
    files[1].1[40] ^= 1;
    assert_eq!(boot(files), Err(Halt::PromiseLost));
    assert_eq!(boot(Vec::new()), Err(Halt::PromiseLost));
}

#[test]
fn unreadable_segment_is_corrupt_only_if_the_rest_of_the_disk_works() {
    let (disk, whole) = disk_after(3, &example_steps());
    let damaged = Halt::LogDamaged {
        segment: 1,
        sector: 0,
    };
    // All reads fail while the number of failures is in `from..until`. `heals` says whether the
    // segment is readable afterwards.
    for (from, until, heals, halt) in [
        (0, 0, false, Some(damaged)),
        (12, u32::MAX, false, Some(Halt::Unreadable)),
        (12, 12, true, None),
    ] {
        let mut host = Host::new(config(), FakeDisk::with(disk.image()), 0, ());
        host.requested = whole.promised;
        host.appended.clone_from(&whole.records);
        let mut failures = 0;
        while host.halted.is_none() && !host.ready {
            let next = host.running.front().map(|(op, what)| (*op, what.clone()));
            let is_outage = (from..until).contains(&failures);
            let bad = !heals || failures < until;
            match next {
                // One promise copy may be unreadable too, since the other shows that the disk
                // works.
                Some((op, DiskOp::Read { file, .. }))
                    if is_outage
                        || (bad && file.as_str() == "log-00000001")
                        || (halt == Some(damaged) && file.as_str().starts_with("promise-a")) =>
                {
                    host.running.pop_front();
                    failures += 1;
                    host.fail(op);
                }
                _ => host.complete(),
            }
        }
        assert_eq!(host.halted, halt);
    }
}

#[test]
fn corrupt_log_halts_a_cluster_of_one() {
    let (node, nodes) = (NodeId(0), 1);
    let alone = Config {
        node,
        nodes,
        ..config()
    };
    let disk = FakeDisk::with(store::format(&alone));
    let mut host = Host::new(alone.clone(), disk, 3, ());
    for size in [700, 10] {
        host.append(size);
        host.run_until_idle();
    }
    let mut files = host.disk.image();
    let log = index_of(&files, "log-");
    files[log].1[SECTOR + 100] ^= 1;
    let mut host = Host::new(alone, FakeDisk::with(files), 0, ());
    host.run_until_idle();
    let halt = host.halted;
    assert!(matches!(halt, Some(Halt::LogDamaged { .. })), "{halt:?}");
}

#[test]
fn unreadable_snapshot_on_a_failing_disk_halts_only_if_it_is_the_newest() {
    for (is_newest, halt) in [(false, None), (true, Some(Halt::Unreadable))] {
        let mut host = booted_host(0, ());
        for _ in 0..2 {
            host.append(701);
            host.save();
            host.run_until_idle();
        }
        let names = host.disk.names("snap-");
        let bad = names[if is_newest { names.len() - 1 } else { 0 }];
        host.restart(true);
        let mut tried = false;
        while host.halted.is_none() && !host.ready {
            // The snapshot is unreadable, and the test of the disk fails once.
            let fails = |what: &DiskOp| match what {
                DiskOp::Read { file, .. } => *file == bad,
                DiskOp::Create(_) => !tried,
                _ => false,
            };
            let at = host.running.iter().position(|(_, what)| fails(what));
            if let Some((op, what)) = at.and_then(|at| host.running.remove(at)) {
                tried |= matches!(what, DiskOp::Create(_));
                host.fail(op);
            } else {
                host.complete();
            }
        }
        assert_eq!(host.halted, halt);
    }
}

#[test]
fn misdirected_header_is_corruption_and_not_an_unknown_format() {
    let (disk, whole) = disk_after(3, &example_steps());
    let files = disk.image();
    let (log, promise) = (index_of(&files, "log-"), index_of(&files, "promise-a"));
    let with = |to: usize, from: usize| {
        let mut files = files.clone();
        let header = files[from].1[..SECTOR].to_vec();
        files[to].1[..SECTOR].copy_from_slice(&header);
        boot(files)
    };
    let found = with(promise, log).expect("the other copy suffices");
    assert_eq!(found.records, whole.records);
    assert_ne!(with(log, promise).err(), Some(Halt::Foreign));
}

#[test]
fn boots_without_writes_leak_no_files() {
    let mut host = booted_host(3, ());
    run(&mut host, &example_steps());
    host.run_until_idle();
    host.power_cycle();
    let files = host.disk.image().len();
    for _ in 0..20 {
        host.power_cycle();
        assert_eq!(host.disk.image().len(), files);
    }
}
