//! Tests that the scrubber reports corruption, and never mistakes torn, void or rewritten data for
//! it.

use proptest::prelude::*;
use synod_port::files::{DiskError, DiskOk};

use crate::config::{Config, SECTOR};
use crate::ids::{Ballot, Incarnation};
use crate::io::Output;
use crate::log::cold::{Cold, Holds};
use crate::log::disk::{Disk, Ended, Ops};
use crate::log::fake_disk::FakeDisk;
use crate::log::identity::Identity;
use crate::log::promise::{Copy, Which, copy_name};
use crate::log::scrub::Scrubber;
use crate::log::store;
use crate::log::tests::host::{Host, config, lives, run};
use crate::probe::Full;
use crate::time::{Mono, Span};

proptest! {
    #[test]
    fn intact_files_are_never_reported_corrupt(seed: u64, steps in lives(true)) {
        let config = Config {
            scrub_interval: Span::from_millis(1),
            scrub_bytes: SECTOR as u32 * (1 + seed as u32 % 9),
            ..config()
        };
        let disk = FakeDisk::with(store::format(&config));
        run(&mut Host::new(config, disk, seed, Full::new(None)), &steps);
    }
}

/// Scrubs a promise copy whose reads all give the same result. Returns the number of attempts, and
/// whether the copy was reported corrupt.
fn judged(result: &Ended) -> (u64, bool) {
    let (mut ops, mut out) = (Ops::default(), Vec::new());
    let mut scrubber = Scrubber::new(Span(1), 1 << 16);
    scrubber.wait(Mono(0));
    let cold = Cold {
        file: copy_name(Which::B, 3),
        holds: Holds::Promise(7),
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
        let copy = Copy {
            identity: Identity::of(&config()),
            generation: 3,
            incarnation: Incarnation(1),
            promised: Ballot::ZERO,
            writes,
            synced: Default::default(),
        };
        Ok(DiskOk::Data(copy.sector(Which::B).into()))
    };
    assert_eq!(judged(&copy(7)), (1, false));
    assert_eq!(judged(&copy(8)), (1, false));
    assert_eq!(judged(&copy(6)), (5, true), "a lost write");
    assert_eq!(judged(&Err(DiskError::Io)), (5, true));
    assert_eq!(judged(&Err(DiskError::NotFound)), (1, true));
}

#[test]
#[should_panic(expected = "contract ScrubbingGoesOn")]
fn unscheduled_scrubber_fails_an_assertion() {
    Scrubber::new(Span(1), 1 << 16).holds_together(&Full::default());
}
