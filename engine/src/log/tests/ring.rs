//! Tests of the behaviour that only a ring has: its costs, laps, redundancy and space.

use proptest::prelude::*;
use synod_port::files::{DiskOp, FileName};

use super::corruption::example_steps;
use super::host::{
    Host, SALT, boot, boot_with_bug, config, formatted, medium_after, new_host, recover, ring_of,
    run, steps_with_snapshots,
};
use crate::bugs::Bug;
use crate::command::Value;
use crate::config::Config;
use crate::fact::Fact;
use crate::ids::{Ballot, Slot};
use crate::io::{Halt, Output, Outputs};
use crate::log::disk::{Disk, DiskState};
use crate::log::fake_disk::FakeDisk;
use crate::log::ring::layout::{DATA_OFFSET, OVERHEAD_BYTES, header_offsets, put_batch};
use crate::log::store::{Store, StoreEvent};
use crate::probe::{FullProbe, Probe};
use crate::record::Record;
use crate::tests::vote_record;
use crate::time::{Now, Span};

const DATA: usize = DATA_OFFSET as usize;
/// The size of an accept whose record has 22 + 23 bytes, so that its batch fills one line.
const SMALL: usize = 23;

fn open_host<P: Probe>(kib: u64, probe: P) -> Host<P> {
    let mut host = new_host(ring_of(kib), 0, probe);
    host.run_until_idle();
    host
}

fn ring_file<P: Probe>(host: &Host<P>) -> (FileName, Vec<u8>) {
    let mut rings = host.disk.image();
    rings.retain(|(name, _)| name.as_str().starts_with("log-pmem-"));
    assert_eq!(rings.len(), 1, "exactly one ring exists");
    rings.remove(0)
}

/// Returns the fences and the stored bytes of `act` and the commits that follow it.
fn cost(host: &mut Host<()>, act: impl FnOnce(&mut Host<()>)) -> (u64, u64) {
    (host.disk.fences, host.disk.stored_bytes) = (0, 0);
    act(host);
    host.run_until_idle();
    (host.disk.fences, host.disk.stored_bytes)
}

/// `engine/docs/persistent-memory.md` states these figures.
#[test]
fn commit_takes_two_fences_and_stores_the_batch_and_one_word() {
    let mut host = open_host(64, ());
    assert_eq!(cost(&mut host, |host| host.append(SMALL)), (2, 64 + 8));
    assert_eq!(cost(&mut host, |host| host.append(1001)), (2, 1088 + 8));
    assert_eq!(cost(&mut host, Host::promise), (2, 1024 + 8));
    // The first record is committed at once, and the 64 behind it share a batch.
    let queued = cost(&mut host, |host| (0..65).for_each(|_| host.append(SMALL)));
    assert_eq!(queued, (2 + 2, (64 + 8) + (2944 + 8)));
    assert_eq!(
        cost(&mut host, |host| host.restart(false)),
        (3, 8 + 1024 + 8)
    );
}

/// Returns a store whose 4 KiB ring has wrapped, with one line per batch and a short live part.
fn wrapped_host() -> Host<()> {
    let mut host = open_host(4, ());
    for count in 1..=75 {
        host.append(SMALL);
        host.run_until_idle();
        if count % 10 == 0 {
            host.save();
            host.run_until_idle();
        }
    }
    host
}

#[test]
fn batches_of_an_earlier_lap_beyond_the_end_are_not_replayed() {
    let host = wrapped_host();
    let found = boot(host.disk.image()).expect("the ring is intact");
    assert_eq!(
        (&found.records[..], found.torn),
        (&host.appended[70..], false)
    );
    let buggy = boot_with_bug(host.disk.image(), Bug::PmemStaleLapAccepted);
    assert!(buggy.is_ok_and(|it| it.records.len() > 5));
}

#[test]
fn last_batch_that_reads_as_an_earlier_lap_or_as_zeros_is_corruption() {
    let mut host = wrapped_host();
    let line = DATA + 75 * 64 % 4096..DATA + 76 * 64 % 4096;
    let stale = ring_file(&host).1[line.clone()].to_vec();
    host.append(SMALL);
    host.run_until_idle();
    for content in [stale, vec![0; 64]] {
        let mut files = host.disk.image();
        files[0].1[line.clone()].copy_from_slice(&content);
        assert!(matches!(boot(files), Err(Halt::LogDamaged { .. })));
    }
}

#[test]
fn salvage_does_not_take_a_value_for_a_batch() {
    let is_salvaged = |guessed_salt: u64| {
        // The head of the real batch and of its accept take 38 bytes of the first line.
        let (mut value, slot) = (vec![0; 64 - 38], Slot(1));
        let forged = [Record::ChosenBelow { slot, end: slot }];
        put_batch(&mut value, 64 ^ guessed_salt, &forged);
        let accept = vote_record(
            Slot(0),
            Ballot::default(),
            Value(value.into_iter().collect()),
        );
        let mut host = open_host(4, ());
        host.appended.push(accept.clone());
        host.append_records(&[accept]);
        host.run_until_idle();
        let mut files = host.disk.image();
        files[0].1[DATA] ^= 1;
        let found = recover(config(), files, ()).expect("the promise is intact");
        found.lost_is_chosen
    };
    assert!(!is_salvaged(0));
    assert!(is_salvaged(SALT), "only the salt prevents the forgery");
}

#[test]
fn batch_without_its_switch_is_a_torn_tail() {
    let mut host = wrapped_host();
    host.append(SMALL);
    let found = boot(host.disk.image()).expect("a torn tail is no corruption");
    assert_eq!(
        (&found.records[..], found.torn),
        (&host.appended[70..75], true)
    );
}

#[test]
fn bit_flip_is_harmless_unless_it_hits_the_switch_or_a_batch() {
    let (disk, whole) = medium_after(ring_of(8), 1, &example_steps());
    let files = disk.image();
    let (mut detected, batches) = (0, DATA..files[0].1.len() - 1024);
    for at in (0..files[0].1.len()).step_by(super::stride()) {
        let mut bad = files.clone();
        bad[0].1[at] ^= 1 << (at % 8);
        match boot(bad) {
            Ok(found) => {
                assert_eq!(
                    (&found.records, found.promised),
                    (&whole.records, whole.promised),
                    "byte {at}"
                );
                assert!(at >= 8, "byte {at}");
            }
            Err(halt) => {
                assert!(matches!(halt, Halt::LogDamaged { .. }), "byte {at}: {halt}");
                assert!(at < 8 || batches.contains(&at), "byte {at}");
                detected += 1;
            }
        }
    }
    assert!(detected > 4000 / super::stride(), "{detected}");
}

#[test]
fn promise_is_lost_only_with_both_copies_of_the_active_header() {
    let mut host = open_host(4, ());
    host.promise();
    host.run_until_idle();
    let active = u64::from(ring_file(&host).1[0] & 1);
    let boot_without = |offsets: &[u64]| {
        let mut files = host.disk.image();
        offsets.iter().for_each(|at| files[0].1[*at as usize] ^= 1);
        boot(files).map(|found| found.promised)
    };
    let ([first, second], inactive) = (
        header_offsets(4096, active),
        header_offsets(4096, 1 - active),
    );
    assert_eq!(
        boot_without(&[first, inactive[0], inactive[1]]),
        Ok(host.promised)
    );
    assert_eq!(boot_without(&[first, second]), Err(Halt::PromiseLost));
    // Without the switch, the corrupt slot may have been the active one.
    assert_eq!(boot_without(&[0, first, second]), Err(Halt::PromiseLost));
}

#[test]
fn recovery_reads_around_a_poisoned_line() {
    let mut before = open_host(64, ());
    before.append(SMALL);
    before.run_until_idle();
    for (poisoned, is_in_use) in [(DATA_OFFSET + 64, false), (512, false), (DATA_OFFSET, true)] {
        let mut host = Host::new(config(), FakeDisk::with(before.disk.image()), 0, ());
        host.base.clone_from(&before.appended);
        while !host.idle() {
            match host.running.front().cloned() {
                Some((op, DiskOp::Read { offset, length, .. }))
                    if (offset..offset + u64::from(length)).contains(&poisoned) =>
                {
                    host.running.pop_front();
                    host.fail(op);
                }
                _ => host.complete_oldest(),
            }
        }
        assert_eq!(
            matches!(host.halted, Some(Halt::LogDamaged { .. })),
            is_in_use
        );
        if !is_in_use {
            assert_ne!(
                ring_file(&host).0,
                ring_file(&before).0,
                "the ring was relocated"
            );
        }
    }
}

fn scrubbing_host(seed: u64) -> Host<FullProbe> {
    let config = Config {
        scrub_interval: Span::from_millis(1),
        scrub_bytes: 512,
        ..config()
    };
    Host::new(
        config.clone(),
        formatted(&config, ring_of(8)),
        seed,
        FullProbe::new(None),
    )
}

#[test]
fn scrubber_relocates_a_corrupt_ring_without_loss() {
    for at in [0, 512, 1024, DATA + 700] {
        let mut host = scrubbing_host(0);
        host.run_until_idle();
        host.append(1001);
        host.run_until_idle();
        let (old, image) = ring_file(&host);
        host.disk.corrupt(old, at);
        host.run_until_idle();
        let is_inactive_header = at == 1024 - 512 * usize::from(image[0] & 1);
        assert_eq!(ring_file(&host).0 == old, is_inactive_header, "byte {at}");
        host.power_cycle();
        assert_eq!((host.halted, host.base.len()), (None, 1), "byte {at}");
    }
}

proptest! {
    #![proptest_config(super::cases())]

    #[test]
    fn scrubber_never_reports_an_intact_ring(seed: u64, steps in steps_with_snapshots(true)) {
        let mut host = scrubbing_host(seed);
        run(&mut host, &steps);
        let is_damage = |fact: Fact| matches!(fact, Fact::FoundDamage(_));
        prop_assert!(!host.probe.drain().any(is_damage));
    }
}

#[test]
fn ring_grows_for_a_record_that_no_snapshot_makes_room_for() {
    let mut host = open_host(4, FullProbe::new(None));
    host.append(20_000);
    host.run_until_idle();
    assert_eq!(
        (host.acked, ring_file(&host).1.len() as u64),
        (1, (40 << 10) + OVERHEAD_BYTES)
    );
    host.power_cycle();
    assert_eq!(host.base.len(), 1);
}

#[test]
fn ring_that_cannot_grow_stays_in_use_and_grows_later() {
    let disk = formatted(&config(), ring_of(4));
    let mut host = Host::with_pool(None, config(), disk, 0, FullProbe::new(None));
    host.run_until_idle();
    host.disk.full = true;
    host.append(200_000);
    host.promise();
    (0..50).for_each(|_| host.complete());
    assert_eq!((host.promised, host.acked), (host.requested, 0));
    host.disk.full = false;
    host.run_until_idle();
    assert_eq!(host.acked, 1);
    host.power_cycle();
    assert_eq!(host.base.len(), 1);
}

#[test]
fn ring_that_is_relocated_on_a_full_disk_regains_its_capacity() {
    let mut host = open_host(16, FullProbe::new(None));
    (host.disk.fail_sync, host.disk.full) = (true, true);
    host.append(SMALL);
    while !host.running.is_empty() {
        host.complete();
    }
    host.disk.full = false;
    host.run_until_idle();
    assert_eq!(
        (host.acked, ring_file(&host).1.len() as u64),
        (1, (16 << 10) + OVERHEAD_BYTES)
    );
    host.power_cycle();
    assert_eq!(host.base.len(), 1);
}

#[test]
fn host_without_memory_operations_halts() {
    let (mut files, mut ops, mut out) = (
        formatted(&config(), ring_of(4)),
        DiskState::default(),
        Outputs::new(),
    );
    let mut store = Store::boot(&config(), &mut Disk::new(&mut ops, &mut out));
    let mut event = None;
    while let Some(Output::Disk { op, what }) = out.pop() {
        event = store.on_disk(
            Now::default(),
            op,
            files.run(&what),
            &mut Disk::new(&mut ops, &mut out),
            &mut (),
        );
    }
    assert_eq!(event, Some(StoreEvent::Halt(Halt::Foreign)));
}

#[test]
fn random_runs_detect_the_injected_crash_bugs() {
    let ring_host = |seed, probe| new_host(ring_of(8), seed, probe);
    let is_detected = |bug| super::bugs::is_detected(bug, true, ring_host);
    let bugs = [
        Bug::PmemNoFenceBeforeSwitch,
        Bug::PmemUnalignedSwitch,
        Bug::PmemFlushOneLineShort,
        Bug::PmemAckBeforeSwitchFence,
        Bug::PmemHeaderOverwrittenInPlace,
    ];
    let missed: Vec<_> = bugs.into_iter().filter(|bug| !is_detected(*bug)).collect();
    assert_eq!(missed, []);
}
