//! Tests that the scrubber reports corruption, and never mistakes torn, void or rewritten data for
//! it.

use proptest::prelude::*;
use synod_port::files::{DiskError, DiskOk};

use crate::config::{Config, SECTOR};
use crate::ids::{Ballot, Incarnation};
use crate::io::Output;
use crate::log::disk::{Disk, DiskResult, DiskState};
use crate::log::fake_disk::FakeDisk;
use crate::log::identity::Identity;
use crate::log::promise::{CopyId, PromiseCopy, copy_name};
use crate::log::scrub::Scrubber;
use crate::log::scrub_target::{ExpectedContent, ScrubTarget};
use crate::log::store;
use crate::log::tests::host::{Host, config, run, steps_with_snapshots};
use crate::probe::FullProbe;
use crate::time::{Mono, Span};

proptest! {
    #![proptest_config(super::cases())]

    #[test]
    fn intact_files_are_never_reported_corrupt(seed: u64, steps in steps_with_snapshots(true)) {
        let config = Config {
            scrub_interval: Span::from_millis(1),
            scrub_bytes: SECTOR as u32 * (1 + seed as u32 % 9),
            ..config()
        };
        let disk = FakeDisk::with(store::format(&config));
        run(&mut Host::new(config, disk, seed, FullProbe::new(None)), &steps);
    }
}

/// Scrubs a promise copy whose reads all give the same result. Returns the number of attempts, and
/// whether the copy was reported corrupt.
fn scrub_promise_copy(result: &DiskResult) -> (u64, bool) {
    let (mut ops, mut out) = (DiskState::default(), Vec::new());
    let mut scrubber = Scrubber::new(Span(1), 1 << 16);
    scrubber.schedule(Mono(0));
    let cold = ScrubTarget {
        file: copy_name(CopyId::B, 3),
        content: ExpectedContent::Promise(7),
    };
    let mut rounds = 0;
    for now in 1..100 {
        let all = || {
            rounds += 1;
            vec![cold.clone()]
        };
        let mut disk = Disk::new(&mut ops, &mut out);
        scrubber.on_deadline(Mono(now), all, &mut disk);
        if rounds == 2 {
            return (now - 1, false);
        }
        let Some(Output::Disk { op, .. }) = out.last() else {
            panic!("expected a read");
        };
        if scrubber.on_disk(Mono(now), *op, result).is_some() {
            return (now, true);
        }
    }
    panic!("the scrubber never finished the file")
}

#[test]
fn missing_stale_or_unreadable_promise_copy_is_corrupt() {
    let copy = |writes| {
        let copy = PromiseCopy {
            founders: crate::log::founder_disks::FounderDisks::NONE,
            boots: crate::log::boot_ledger::BootLedger::EMPTY,
            identity: Identity::of(&config()),
            generation: 3,
            incarnation: Incarnation(1),
            promised: Ballot::ZERO,
            lease: Default::default(),
            writes,
            synced: Default::default(),
        };
        Ok(DiskOk::Data(copy.sector(CopyId::B).into()))
    };
    assert_eq!(scrub_promise_copy(&copy(7)), (1, false));
    assert_eq!(scrub_promise_copy(&copy(8)), (1, false));
    assert_eq!(scrub_promise_copy(&copy(6)), (5, true), "a lost write");
    assert_eq!(scrub_promise_copy(&Err(DiskError::Io)), (5, true));
    assert_eq!(scrub_promise_copy(&Err(DiskError::NotFound)), (1, true));
}

#[test]
#[should_panic(expected = "contract ScrubIsScheduled")]
fn unscheduled_scrubber_fails_an_assertion() {
    Scrubber::new(Span(1), 1 << 16).check_invariants(&FullProbe::default());
}
