//! Damage is met with a halt, or with the whole content; never with a part of it, and never with a
//! panic.

use proptest::prelude::*;
use synod_port::files::{DiskError, DiskOp, FileName};

use crate::config::{Config, SECTOR};
use crate::ids::{Ballot, NodeId};
use crate::io::Halt;
use crate::log::fake_disk::{Dice, FakeDisk};
use crate::log::store;
use crate::log::tests::host::{
    Host, Step, boot, boot_twice, config, lived, lived_and_promised, run, segments_of_short_lives,
    steps,
};
use crate::probe::Full;
use crate::recovered::Recovered;

/// Damage is met with a halt, or with everything that is known.
fn judge(found: &Result<Recovered, Halt>, whole: &Recovered, what: &str) {
    if let Ok(found) = found {
        assert_eq!(found.records, whole.records, "{what}");
        assert_eq!(found.promised, whole.promised, "{what}");
    }
}

fn some_life() -> Vec<Step> {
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
fn a_flipped_bit_in_any_byte_of_any_file_is_met_with_a_halt_or_the_whole_content() {
    let (disk, whole) = lived(1, &some_life());
    let mut files = disk.image();
    // Nothing reads the reserve.
    files.retain(|(name, _)| !name.as_str().starts_with("reserve-"));
    assert!(files.len() >= 6, "{files:?}");
    let mut halts = 0;
    for file in 0..files.len() {
        for at in 0..files[file].1.len() {
            let mut bad = files.clone();
            bad[file].1[at] ^= 1 << (at % 8);
            let found = boot(bad);
            judge(&found, &whole, &format!("{} byte {at}", files[file].0));
            let sector = at / SECTOR * SECTOR;
            let written = files[file].1[sector..sector + SECTOR] != [0; SECTOR];
            assert!(
                written || found.is_ok(),
                "nothing is lost where nothing was"
            );
            halts += usize::from(found.is_err());
        }
    }
    assert!(halts > 4 * SECTOR);
}

#[test]
fn what_was_synced_before_the_last_promise_is_missed_when_it_is_gone() {
    let (disk, _) = lived_and_promised(3, &some_life());
    let files = disk.image();
    let mut logless = files.clone();
    logless.retain(|(name, _)| !name.as_str().starts_with("log-"));
    assert!(logless.len() < files.len() && boot(logless).is_err());

    let last = last_used(&files);
    let last = files.iter().position(|(name, _)| *name == last);
    let last = last.expect("it is one of them");
    let sectors = files[last].1.chunks_exact(SECTOR);
    let used = |(at, sector): (usize, &[u8])| sector.iter().any(|byte| *byte != 0).then_some(at);
    let used: Vec<usize> = sectors.enumerate().skip(1).filter_map(used).collect();
    for from in used {
        let mut bad = files.clone();
        bad[last].1[from * SECTOR..].fill(0);
        assert!(boot(bad).is_err(), "zeros from sector {from} on");
    }
}

#[test]
fn a_file_cut_at_any_byte_is_met_with_a_halt_or_the_whole_content() {
    let (disk, whole) = lived(2, &some_life());
    let files = disk.image();
    for file in 0..files.len() {
        for length in 0..files[file].1.len() {
            let mut bad = files.clone();
            bad[file].1.truncate(length);
            judge(
                &boot(bad),
                &whole,
                &format!("{} cut to {length}", files[file].0),
            );
        }
    }
}

#[test]
fn a_file_that_has_grown_is_met_with_a_halt_or_the_whole_content() {
    let (disk, whole) = lived(2, &some_life());
    let files = disk.image();
    for file in 0..files.len() {
        for more in [1, SECTOR, 8 * SECTOR] {
            for byte in [0, 1] {
                let mut bad = files.clone();
                bad[file].1.resize(files[file].1.len() + more, byte);
                judge(
                    &boot_twice(bad, &whole),
                    &whole,
                    &format!("{} grown by {more}", files[file].0),
                );
            }
        }
    }
}

#[test]
fn a_sector_at_the_place_of_another_is_met_with_a_halt_or_the_whole_content() {
    let (disk, whole) = lived(4, &some_life());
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
            judge(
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
fn a_file_under_the_name_of_another_is_met_with_a_halt_or_the_whole_content() {
    let (disk, whole) = lived(5, &some_life());
    let files = disk.image();
    let last = last_used(&files);
    let free = ["log-00000099", "promise-a-00000099", "promise-b-00000099"];
    let names: Vec<FileName> = files
        .iter()
        .map(|file| file.0)
        .chain(free.iter().map(|name| FileName::new(name).expect("short")))
        .collect();
    for file in 0..files.len() {
        for name in names.iter().filter(|name| **name != files[file].0) {
            let what = format!("{} called {name}", files[file].0);
            // As a copy: over what has that name, or beside everything.
            let mut copied = files.clone();
            copied.retain(|known| known.0 != *name);
            copied.push((*name, files[file].1.clone()));
            judge(&boot_twice(copied.clone(), &whole), &whole, &what);
            // Moved away; when the last segment is no segment any more, nothing tells of it.
            copied.retain(|known| known.0 != files[file].0);
            if files[file].0 != last || name.as_str().starts_with("log-") {
                judge(
                    &boot_twice(copied, &whole),
                    &whole,
                    &format!("{what} alone"),
                );
            }
        }
    }
}

/// The last segment that holds a group; one that was prepared ahead may follow it.
pub(super) fn last_used(files: &[(FileName, Vec<u8>)]) -> FileName {
    let used = |(name, bytes): &&(FileName, Vec<u8>)| {
        name.as_str().starts_with("log-") && bytes[SECTOR..].iter().any(|byte| *byte != 0)
    };
    files
        .iter()
        .filter(used)
        .map(|file| file.0)
        .max()
        .expect("something was appended")
}

#[test]
fn what_a_failed_sync_carried_into_a_new_file_is_missed_when_that_is_gone() {
    let mut host = Host::new(config(), FakeDisk::with(store::format(&config())), 4, ());
    host.settle();
    host.append(600);
    host.settle();
    host.disk.fail_sync = true;
    host.append(700);
    host.settle();
    host.disk.cut_power(&mut Dice(3));
    let mut files = host.disk.image();
    let last = last_used(&files);
    files.retain(|(name, _)| *name != last);
    let found = boot(files).map(|found| found.records.len());
    assert!(found.is_err(), "{found:?} records of two are enough");
}

#[test]
fn an_older_snapshot_without_its_log_is_not_counted_on() {
    let disk = FakeDisk::with(store::format(&config()));
    let mut host = Host::new(config(), disk, 4, Full::new(None));
    host.settle();
    let grow = |host: &mut Host<Full>| {
        for size in [1500, 1500, 1500] {
            host.append(size);
            host.settle();
        }
        host.save();
        host.settle();
    };
    (0..3).for_each(|_| grow(&mut host));
    let mut files = host.disk.image();
    let is_of = |(name, _): &(FileName, Vec<u8>), prefix| name.as_str().starts_with(prefix);
    let first = files.iter().position(|file| is_of(file, "log-"));
    files.remove(first.expect("there is a log"));
    host.disk = FakeDisk::with(files);
    host.restart(false);
    host.settle();
    assert!(host.ready && host.halted.is_none());
    grow(&mut host);
    assert!(host.misses, "one snapshot is left");
    let files = host.disk.image();
    let snapshots = files.iter().filter(|file| is_of(file, "snap-"));
    assert_eq!(snapshots.count(), 2);
}

#[test]
fn a_missing_file_is_met_with_a_halt_or_the_whole_content() {
    let (disk, whole) = lived(6, &some_life());
    let files = disk.image();
    for file in 0..files.len() {
        let mut bad = files.clone();
        let (name, _) = bad.remove(file);
        let found = boot_twice(bad, &whole);
        judge(&found, &whole, &format!("{name} is gone"));
        // Of the promise one copy is enough, and the end of the log is missed.
        if name.as_str().starts_with("promise-") {
            assert!(found.is_ok(), "{name}");
        } else if name == last_used(&files) {
            assert!(found.is_err(), "{name}");
        }
    }
}

#[test]
fn what_is_none_of_its_files_is_left_alone() {
    let (disk, whole) = lived(7, &some_life());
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
        let mut files = disk.image();
        files.push((FileName::new(name).expect("short"), b"anything".to_vec()));
        judge(
            &Ok(boot_twice(files, &whole).expect("nothing is damaged")),
            &whole,
            name,
        );
    }
    let mut files = disk.image();
    files.push((
        FileName::new("tmp-00000099").expect("short"),
        b"half a segment".to_vec(),
    ));
    judge(
        &Ok(boot_twice(files, &whole).expect("nothing is damaged")),
        &whole,
        "a segment that was being prepared",
    );
}

#[test]
fn a_zeroed_sector_costs_at_most_the_last_group_and_only_if_nothing_says_that_it_was_synced() {
    let (disk, whole) = lived(3, &some_life());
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
fn both_copies_of_the_promise_gone_is_a_halt() {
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
fn files_of_another_node_are_refused() {
    let other = Config {
        node: NodeId(2),
        ..config()
    };
    assert_eq!(boot(store::format(&other)), Err(Halt::Foreign));
}

#[test]
fn an_unreadable_disk_is_a_halt_after_a_few_attempts() {
    let mut host = Host::new(config(), FakeDisk::with(store::format(&config())), 0, ());
    for _ in 0..100 {
        if let Some((op, _)) = host.under_way.pop_front() {
            let now = host.now;
            host.with(|store, disk, probe| store.on_disk(now, op, Err(DiskError::Io), disk, probe));
        } else {
            host.complete();
        }
    }
    assert_eq!(host.halted, Some(Halt::Unreadable));
}

#[test]
fn a_segment_that_alone_cannot_be_read_is_damaged() {
    let (disk, whole) = lived(3, &some_life());
    let damaged = Halt::LogDamaged {
        segment: 1,
        sector: 0,
    };
    // When the rest of the disk fails, by the number of failures, and whether the segment can be read in the
    // end.
    for (from, until, heals, halt) in [
        (0, 0, false, Some(damaged)),
        (12, u32::MAX, false, Some(Halt::Unreadable)),
        (12, 12, true, None),
    ] {
        let mut host = Host::new(config(), FakeDisk::with(disk.image()), 0, ());
        host.asked = whole.promised;
        host.appended.clone_from(&whole.records);
        let mut failures = 0;
        while host.halted.is_none() && !host.ready {
            let next = host.under_way.front().map(|(op, what)| (*op, what.clone()));
            let away = (from..until).contains(&failures);
            let bad = !heals || failures < until;
            match next {
                // A copy of the promise may be as bad, and the other one tells that the disk works.
                Some((op, DiskOp::Read { file, .. }))
                    if away
                        || (bad && file.as_str() == "log-00000001")
                        || (halt == Some(damaged) && file.as_str().starts_with("promise-a")) =>
                {
                    host.under_way.pop_front();
                    failures += 1;
                    let now = host.now;
                    host.with(|store, disk, probe| {
                        store.on_disk(now, op, Err(DiskError::Io), disk, probe)
                    });
                }
                _ => host.complete(),
            }
        }
        assert_eq!(host.halted, halt);
    }
}

#[test]
fn whom_nobody_can_repair_halts_for_good() {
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
        host.settle();
    }
    let mut files = host.disk.image();
    let mut logs = files.iter_mut();
    let log = logs.find(|(name, _)| name.as_str().starts_with("log-"));
    log.expect("there is one").1[SECTOR + 100] ^= 1;
    let mut host = Host::new(alone, FakeDisk::with(files), 0, ());
    host.settle();
    let halt = host.halted;
    assert!(matches!(halt, Some(Halt::LogDamaged { .. })), "{halt:?}");
}

#[test]
fn only_the_newest_snapshot_is_worth_a_halt_when_the_disk_fails() {
    for (is_newest, halt) in [(false, None), (true, Some(Halt::Unreadable))] {
        let mut host = Host::new(config(), FakeDisk::with(store::format(&config())), 0, ());
        host.settle();
        for _ in 0..2 {
            host.append(701);
            host.save();
            host.settle();
        }
        let names = host.disk.image().into_iter().map(|(name, _)| name);
        let mut names = names.filter(|name| name.as_str().starts_with("snap-"));
        let bad = if is_newest {
            names.next_back()
        } else {
            names.next()
        };
        host.restart(true);
        let mut tried = false;
        while host.halted.is_none() && !host.ready {
            // It cannot be read, and the trial whether the disk works at all fails once.
            let fails = |what: &DiskOp| match what {
                DiskOp::Read { file, .. } => Some(*file) == bad,
                DiskOp::Create(_) => !tried,
                _ => false,
            };
            let at = host.under_way.iter().position(|(_, what)| fails(what));
            if let Some((op, what)) = at.and_then(|at| host.under_way.remove(at)) {
                tried |= matches!(what, DiskOp::Create(_));
                let now = host.now;
                host.with(|store, disk, probe| {
                    store.on_disk(now, op, Err(DiskError::Io), disk, probe)
                });
            } else {
                host.complete();
            }
        }
        assert_eq!(host.halted, halt);
    }
}

#[test]
fn the_header_of_another_file_is_damage_and_no_foreign_format() {
    let (disk, whole) = lived(3, &some_life());
    let files = disk.image();
    let of = |prefix| {
        let is_it = |file: &(FileName, Vec<u8>)| file.0.as_str().starts_with(prefix);
        files.iter().position(is_it).expect("it is there")
    };
    let (log, promise) = (of("log-"), of("promise-a"));
    let with = |to: usize, from: usize| {
        let mut files = files.clone();
        let header = files[from].1[..SECTOR].to_vec();
        files[to].1[..SECTOR].copy_from_slice(&header);
        boot(files)
    };
    let found = with(promise, log).expect("the other copy does");
    assert_eq!(found.records, whole.records);
    assert_ne!(with(log, promise).err(), Some(Halt::Foreign));
}

#[test]
fn starts_that_write_nothing_leave_no_files() {
    let files = FakeDisk::with(store::format(&config()));
    let mut host = Host::new(config(), files, 3, ());
    host.settle();
    run(&mut host, &some_life());
    host.settle();
    host.restart(true);
    host.settle();
    let files = host.disk.image().len();
    for _ in 0..20 {
        host.restart(true);
        host.settle();
        assert_eq!(host.disk.image().len(), files);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn any_damage_is_met_with_a_halt_or_the_whole_content(
        seed in any::<u64>(),
        steps in steps(true),
        bytes in prop::collection::vec((any::<usize>(), any::<usize>(), 1u8..), 1..4),
    ) {
        let (disk, whole) = lived(seed, &steps);
        let mut files = disk.image();
        for (file, at, mask) in bytes {
            let file = file % files.len();
            let at = at % files[file].1.len().max(1);
            if let Some(byte) = files[file].1.get_mut(at) {
                // Flips only: a write of zeros over a whole sector is another matter.
                *byte ^= mask;
            }
        }
        judge(&boot_twice(files, &whole), &whole, "flipped bytes");
    }
}

/// Boots, and goes on as a node that repairs itself if its log is lost.
fn goes_on_lost(host: &mut Host<()>, whole: &Recovered) -> bool {
    host.asked = whole.promised;
    host.base.clear();
    host.appended.clone_from(&whole.records);
    host.acked = 0;
    host.settle();
    let lost = matches!(
        host.halted.take(),
        Some(Halt::LogDamaged { .. } | Halt::SnapshotLost)
    );
    host.ready |= lost;
    lost
}

#[test]
fn a_lost_log_stays_lost_until_a_snapshot_makes_up_for_it() {
    let (disk, whole) = lived(1, &some_life());
    let files = disk.image();
    let mut lost = 0;
    for file in 0..files.len() {
        for at in (0..files[file].1.len()).step_by(97) {
            let mut bad = files.clone();
            bad[file].1[at] ^= 1;
            let mut host = Host::new(config(), FakeDisk::with(bad), at as u64, ());
            if !goes_on_lost(&mut host, &whole) {
                continue;
            }
            lost += 1;
            for _ in 0..2 {
                (0..9).for_each(|_| host.append(300));
                host.settle();
                host.restart(true);
                assert!(
                    goes_on_lost(&mut host, &whole),
                    "what was written since is no log"
                );
            }
            host.append(300);
            host.save();
            host.settle();
            host.restart(true);
            host.settle();
            assert_eq!(host.halted, None, "{} byte {at}", files[file].0);
            host.append(300);
            host.save();
            host.settle();
            let number_of = |prefix: &str| {
                let files = host.disk.image();
                let named = files
                    .iter()
                    .filter(|file| file.0.as_str().starts_with(prefix));
                named.count()
            };
            assert_eq!((number_of("log-"), number_of("snap-")), (2, 2));
        }
    }
    assert!(lost > 10, "{lost}");
}

#[test]
fn a_lost_log_that_nobody_repairs_fills_no_disk() {
    let (disk, whole) = lived(1, &some_life());
    let mut files = disk.image();
    let log = files
        .iter_mut()
        .find(|file| file.0.as_str().starts_with("log-"));
    log.expect("there is a log").1[SECTOR + 9] ^= 1;
    let before = files.len();
    for operations in 0..60 {
        let mut host = Host::new(config(), FakeDisk::with(files.clone()), operations, ());
        assert!(goes_on_lost(&mut host, &whole));
        let most = segments_of_short_lives(&mut host, operations);
        assert!(most < before + 7, "{most} segments, of {before} files");
        host.restart(true);
        assert!(goes_on_lost(&mut host, &whole), "it is as lost as before");
    }
}
