//! The recovery tests that every log must pass. Each runs on files and on a ring.

use proptest::prelude::*;

use super::corruption::{assert_complete_or_failed, example_steps};
use super::host::{
    Host, boot, boot_twice, config, formatted, index_of, medium_after, new_host,
    peak_segments_in_crash_loop, ring_of, run, steps, steps_with_snapshots,
};
use super::salvage::count_superseded;
use super::{cases, stride};
use crate::bugs::Bug;
use crate::config::{Config, SECTOR};
use crate::ids::{Incarnation, NodeId};
use crate::io::Halt;
use crate::log::LogMedium;
use crate::log::fake_disk::FakeDisk;
use crate::probe::FullProbe;
use crate::recovered::Recovered;

macro_rules! on_both_logs {
    ($($test:ident,)+) => {
        mod files {
            $(#[test] fn $test() { super::$test(super::LogMedium::Files); })+
        }

        mod ring {
            $(#[test] fn $test() { super::$test(super::ring_of(8)); })+
        }
    };
}

on_both_logs! {
    first_incarnation_is_one,
    failed_fsync_and_crash_at_any_points_lose_nothing,
    crash_and_power_loss_during_a_snapshot_lose_nothing,
    crash_loop_leaves_a_bounded_number_of_segments,
    truncation_at_any_byte_is_detected_or_harmless,
    trailing_bytes_are_detected_or_harmless,
    files_of_another_node_are_rejected,
    unreadable_disk_halts_after_retries,
    every_boot_detects_a_corrupt_log_until_a_snapshot_ends_the_repair,
    crash_loop_during_a_repair_leaves_a_bounded_number_of_segments,
    durable_records_survive_power_loss,
    durable_records_survive_io_errors,
    random_corruption_is_detected_or_harmless,
    salvage_returns_no_record_that_a_lost_record_superseded,
}

/// Boots, and returns whether the log is corrupt. If so, the host continues as a node under repair.
fn boot_into_repair(host: &mut Host<()>, whole: &Recovered) -> bool {
    host.requested = whole.promised;
    host.base.clear();
    host.appended.clone_from(&whole.records);
    host.acked = 0;
    host.run_until_idle();
    let lost = matches!(
        host.halted.take(),
        Some(Halt::LogDamaged { .. } | Halt::SnapshotLost)
    );
    host.ready |= lost;
    lost
}

fn first_incarnation_is_one(medium: LogMedium) {
    let found = boot(formatted(&config(), medium).image()).expect("the files are new");
    assert_eq!(
        found,
        Recovered {
            incarnation: Incarnation(1),
            ..Recovered::default()
        }
    );
}

fn failed_fsync_and_crash_at_any_points_lose_nothing(medium: LogMedium) {
    for fail in 0..50 {
        for kill in (fail % stride() as u64..50).step_by(stride()) {
            let mut host = new_host(medium, fail * 64 + kill, FullProbe::new(None));
            for at in 0..fail + kill {
                host.disk.fail_sync |= at == fail;
                if at % 16 == 0 {
                    host.append(700);
                    host.promise();
                }
                host.complete();
            }
            host.restart(kill % 2 == 0);
            host.run_until_idle();
            assert!(
                host.ready,
                "failed at {fail}, killed {kill} later: {:?}",
                host.halted
            );
        }
    }
}

fn crash_and_power_loss_during_a_snapshot_lose_nothing(medium: LogMedium) {
    for kill in 0..30 {
        for cut in (kill % stride() as u64..50).step_by(stride()) {
            let mut host = new_host(medium, kill * 64 + cut, FullProbe::new(None));
            host.run_until_idle();
            for _ in 0..3 {
                (0..8).for_each(|_| host.append(701));
                host.run_until_idle();
                host.save();
            }
            (0..kill).for_each(|_| host.complete());
            host.restart(false);
            (0..cut).for_each(|_| host.complete());
            host.power_cycle();
            let halted = host.halted;
            assert!(
                host.ready,
                "killed at {kill}, power lost at {cut}: {halted:?}"
            );
        }
    }
}

fn crash_loop_leaves_a_bounded_number_of_segments(medium: LogMedium) {
    for (bug, few) in [(None, true), (Some(Bug::ShortLivesPileUp), false)] {
        // A boot continues in its ring, so the bug cannot affect one.
        let few = few || medium != LogMedium::Files;
        let mut peaks = (0..300)
            .step_by(if few { stride() } else { 1 })
            .map(|seed| {
                let mut host = new_host(medium, seed, FullProbe::new(bug));
                host.run_until_idle();
                host.append(300);
                host.promise();
                host.run_until_idle();
                let most = peak_segments_in_crash_loop(&mut host, seed % 30);
                host.run_until_idle();
                assert!(host.ready && host.last.records.len() == 1);
                most
            });
        let excess = peaks.find(|most| *most > 7);
        assert_eq!(excess.is_none(), few, "{excess:?} segments");
    }
}

fn truncation_at_any_byte_is_detected_or_harmless(medium: LogMedium) {
    let (disk, whole) = medium_after(medium, 2, &example_steps());
    let files = disk.image();
    for file in 0..files.len() {
        for length in (0..files[file].1.len()).step_by(stride()) {
            let mut bad = files.clone();
            bad[file].1.truncate(length);
            assert_complete_or_failed(
                &boot(bad),
                &whole,
                &format!("{} truncated to {length}", files[file].0),
            );
        }
    }
}

fn trailing_bytes_are_detected_or_harmless(medium: LogMedium) {
    let (disk, whole) = medium_after(medium, 2, &example_steps());
    let files = disk.image();
    for file in 0..files.len() {
        for more in [1, SECTOR, 8 * SECTOR] {
            for byte in [0, 1] {
                let mut bad = files.clone();
                bad[file].1.resize(files[file].1.len() + more, byte);
                assert_complete_or_failed(
                    &boot_twice(bad, &whole),
                    &whole,
                    &format!("{} grown by {more}", files[file].0),
                );
            }
        }
    }
}

fn files_of_another_node_are_rejected(medium: LogMedium) {
    let other = Config {
        node: NodeId(2),
        ..config()
    };
    assert_eq!(boot(formatted(&other, medium).image()), Err(Halt::Foreign));
}

fn unreadable_disk_halts_after_retries(medium: LogMedium) {
    let mut host = new_host(medium, 0, ());
    for _ in 0..100 {
        if let Some((op, _)) = host.running.pop_front() {
            host.fail(op);
        } else {
            host.complete();
        }
    }
    assert_eq!(host.halted, Some(Halt::Unreadable));
}

fn every_boot_detects_a_corrupt_log_until_a_snapshot_ends_the_repair(medium: LogMedium) {
    let (disk, whole) = medium_after(medium, 1, &example_steps());
    let files = disk.image();
    let mut lost = 0;
    for file in 0..files.len() {
        for at in (0..files[file].1.len()).step_by(97) {
            let mut bad = files.clone();
            bad[file].1[at] ^= 1;
            let mut host = Host::new(config(), FakeDisk::with(bad), at as u64, ());
            if !boot_into_repair(&mut host, &whole) {
                continue;
            }
            lost += 1;
            for _ in 0..2 {
                (0..9).for_each(|_| host.append(300));
                host.run_until_idle();
                host.restart(true);
                assert!(
                    boot_into_repair(&mut host, &whole),
                    "the provisional log must not hide the corruption"
                );
            }
            host.append(300);
            host.save();
            host.run_until_idle();
            host.power_cycle();
            assert_eq!(host.halted, None, "{} byte {at}", files[file].0);
            host.append(300);
            host.save();
            host.run_until_idle();
            let number_of = |prefix| host.disk.names(prefix).len();
            let logs = if medium == LogMedium::Files { 2 } else { 1 };
            assert_eq!((number_of("log-"), number_of("snap-")), (logs, 2));
        }
    }
    assert!(lost > 10, "{lost}");
}

fn crash_loop_during_a_repair_leaves_a_bounded_number_of_segments(medium: LogMedium) {
    let (disk, whole) = medium_after(medium, 1, &example_steps());
    let mut files = disk.image();
    let log = index_of(&files, "log-");
    let first_record = if medium == LogMedium::Files {
        SECTOR
    } else {
        3 * SECTOR
    };
    files[log].1[first_record + 9] ^= 1;
    let before = files.len();
    for operations in 0..60 {
        let mut host = Host::new(config(), FakeDisk::with(files.clone()), operations, ());
        assert!(boot_into_repair(&mut host, &whole));
        let most = peak_segments_in_crash_loop(&mut host, operations);
        assert!(most < before + 7, "{most} segments, of {before} files");
        host.restart(true);
        assert!(
            boot_into_repair(&mut host, &whole),
            "the log is still corrupt"
        );
    }
}

fn durable_records_survive_power_loss(medium: LogMedium) {
    proptest!(cases(), |(seed in any::<u64>(), steps in steps_with_snapshots(false))| {
        run(&mut new_host(medium, seed, FullProbe::new(None)), &steps);
    });
}

fn durable_records_survive_io_errors(medium: LogMedium) {
    proptest!(cases(), |(seed in any::<u64>(), steps in steps_with_snapshots(true))| {
        run(&mut new_host(medium, seed, FullProbe::new(None)), &steps);
    });
}

fn random_corruption_is_detected_or_harmless(medium: LogMedium) {
    let flips = prop::collection::vec((any::<usize>(), any::<usize>(), 1u8..), 1..4);
    proptest!(cases(), |(seed in any::<u64>(), steps in steps(true), flips in flips)| {
        let (disk, whole) = medium_after(medium, seed, &steps);
        let mut files = disk.image();
        for (file, at, mask) in flips {
            let file = file % files.len();
            let at = at % files[file].1.len().max(1);
            if let Some(byte) = files[file].1.get_mut(at) {
                // Only flip bits. In a segment, a zeroed sector can look like a torn write.
                *byte ^= mask;
            }
        }
        assert_complete_or_failed(&boot_twice(files, &whole), &whole, "flipped bytes");
    });
}

fn salvage_returns_no_record_that_a_lost_record_superseded(medium: LogMedium) {
    assert_eq!(count_superseded(medium, None), 0);
    assert!(count_superseded(medium, Some(Bug::OverruledVotesAreLeft)) > 0);
}
