//! Tests that recovery returns, in order, all data that was reported durable, after any crash or
//! I/O error.

use proptest::prelude::*;
use synod_port::files::{DiskOp, FileName};

use crate::config::{Config, SECTOR};
use crate::ids::Slot;
use crate::io::Halt;
use crate::log::fake_disk::FakeDisk;
use crate::log::store;
use crate::log::tests::host::{
    Host, boot, boot_with_config, booted_host, config, host_with_large_blocks, index_of, run,
    segments, steps_with_snapshots,
};
use crate::probe::FullProbe;
use crate::record::Record;
use crate::recovered::Recovered;

#[test]
fn promise_survives_a_misdirected_write_of_copy_b_over_copy_a() {
    let mut host = booted_host(0, ());
    host.promise();
    host.run_until_idle();
    let before = host.disk.image();
    host.promise();
    host.run_until_idle();
    let first = index_of(&before, "promise-");
    // The file of copy B is stale, or is new and still empty.
    for left in [before[first + 1].1.clone(), Vec::new()] {
        let mut files = host.disk.image();
        files[first].1 = std::mem::replace(&mut files[first + 1].1, left);
        assert_eq!(boot(files).map(|found| found.promised), Ok(host.promised));
    }
}

#[test]
fn queued_records_share_an_fsync() {
    let mut host = booted_host(0, ());
    (0..10).for_each(|_| host.append(8));
    let mut syncs = Vec::new();
    while !host.idle() {
        for (op, what) in &host.running {
            let of_log = matches!(what, DiskOp::Sync(file) if file.as_str().starts_with("log-"));
            if of_log && !syncs.contains(op) {
                syncs.push(*op);
            }
        }
        host.complete();
    }
    assert_eq!(
        (host.acked, syncs.len()),
        (10, 2),
        "one fsync for the first record, and one for the nine queued behind it"
    );
}

#[test]
fn longer_segments_of_an_earlier_configuration_are_read_in_full() {
    let longer = Config {
        segment_bytes: 4 * config().segment_bytes,
        ..config()
    };
    let mut host = Host::new(
        longer,
        FakeDisk::with(store::format(&config())),
        0,
        FullProbe::new(None),
    );
    host.run_until_idle();
    for _ in 0..20 {
        host.append(700);
        host.run_until_idle();
    }
    let found = boot(host.disk.image()).expect("the files are intact");
    assert_eq!((found.records.len(), found.records), (20, host.appended));
}

#[test]
fn nearly_empty_segments_of_restarts_and_io_errors_are_compacted() {
    for restarts in [true, false] {
        let disk = FakeDisk::with(store::format(&config()));
        let mut host = Host::with_pool(None, config(), disk, 7, FullProbe::new(None));
        let mut most = 0;
        for _ in 0..60 {
            host.run_until_idle();
            host.disk.fail_sync = !restarts;
            host.append(9);
            host.run_until_idle();
            if std::mem::take(&mut host.reported_compaction) {
                host.save();
                host.run_until_idle();
            }
            most = most.max(segments(&host));
            if restarts {
                host.restart(true);
            }
        }
        assert!((8..14).contains(&most), "{most} segments");
    }
}

#[test]
fn boot_reports_a_corrupt_snapshot_or_removes_it_on_a_full_disk() {
    for full in [false, true] {
        let mut host = booted_host(0, FullProbe::new(None));
        for _ in 0..2 {
            host.append(9);
            host.save();
            host.run_until_idle();
        }
        let damaged = |host: &Host<_>| host.disk.names("snap-").pop();
        let newest = damaged(&host).expect("snapshots exist");
        host.disk.corrupt(newest, 100);
        host.lose_snapshot(Slot(1));
        for _ in 0..3 {
            host.reported_corruption = false;
            host.restart(false);
            if full {
                for _ in 0..100 {
                    host.disk.full = damaged(&host) == Some(newest);
                    host.complete();
                }
            }
            host.run_until_idle();
            assert!(host.ready);
            assert_eq!(host.reported_corruption, !full);
        }
    }
}

#[test]
fn snapshot_restored_by_a_power_loss_is_removed_again() {
    let mut host = booted_host(0, FullProbe::new(None));
    let mut files = Vec::new();
    for _ in 0..3 {
        host.append(9);
        host.save();
        host.run_until_idle();
        let image = host.disk.image();
        files.retain(|(old, _): &(FileName, _)| image.iter().all(|(name, _)| name != old));
        files.extend(image);
    }
    host.disk = FakeDisk::with(files);
    assert_eq!(host.disk.names("snap-").len(), 3);
    host.restart(false);
    host.run_until_idle();
    assert!(host.ready);
    assert_eq!(host.disk.names("snap-").len(), 2);
}

#[test]
fn boot_on_a_full_disk_removes_the_partly_received_snapshot() {
    let mut files = store::format(&config());
    let part = FileName::new("part-00000007").expect("the name is valid");
    files.push((part, vec![1; SECTOR]));
    let mut host = Host::new(config(), FakeDisk::with(files), 0, FullProbe::new(None));
    for _ in 0..100 {
        host.disk.full = host.disk.image().iter().any(|(name, _)| *name == part);
        host.complete();
    }
    assert!(host.ready, "removing the file frees enough space");
}

#[test]
fn possibly_durable_segment_is_kept_until_its_name_is_durable() {
    let mut host = booted_host(1, FullProbe::new(None));
    host.append(701);
    // The record's fsync fails, and then the directory fsync for the replacement segment.
    let (mut failures, mut most) = (0, 0);
    while !host.idle() {
        let next = host.running.front().map(|(_, what)| what);
        host.disk.fail_sync = match failures {
            0 => matches!(next, Some(DiskOp::Sync(_))),
            1 => matches!(next, Some(DiskOp::SyncDir)),
            _ => false,
        };
        failures += usize::from(host.disk.fail_sync);
        host.complete();
        most = most.max(segments(&host));
    }
    assert_eq!((failures, most, segments(&host)), (2, 2, 2));
    assert_eq!(host.acked, 1);
}

/// Boots a node of a cluster of `nodes` after the snapshot that it installed from a peer was
/// corrupted.
fn boot_with_corrupt_installed_snapshot(nodes: u8) -> Result<Recovered, Halt> {
    let config = Config { nodes, ..config() };
    let disk = FakeDisk::with(store::format(&config));
    let mut host = Host::new(config.clone(), disk, 0, ());
    host.run_until_idle();
    for _ in 0..2 {
        host.append(701);
        host.save();
        host.run_until_idle();
    }
    host.append_records(&[Record::Installed { slot: Slot(2) }]);
    host.run_until_idle();
    let mut files = host.disk.image();
    assert!(boot_with_config(config.clone(), files.clone(), ()).is_ok());
    let is_snapshot = |file: &(FileName, Vec<u8>)| file.0.as_str().starts_with("snap-");
    let newest = files
        .iter()
        .rposition(is_snapshot)
        .expect("snapshots exist");
    files[newest].1[SECTOR] ^= 1;
    boot_with_config(config, files, ())
}

#[test]
fn older_snapshot_replaces_an_installed_one_only_if_quorums_need_every_node() {
    assert_eq!(
        boot_with_corrupt_installed_snapshot(3),
        Err(Halt::SnapshotLost)
    );
    assert!(boot_with_corrupt_installed_snapshot(2).is_ok());
}

proptest! {
    #![proptest_config(super::cases())]

    #[test]
    fn durable_records_survive_power_loss_that_destroys_whole_blocks(
        seed in any::<u64>(),
        steps in steps_with_snapshots(true),
    ) {
        run(&mut host_with_large_blocks(seed, FullProbe::new(None)), &steps);
    }

}
