//! Tests that each injected storage bug violates a guarantee that the other tests check.

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use synod_port::files::FileName;

use crate::bugs::Bug;
use crate::config::SECTOR;
use crate::ids::Ballot;
use crate::io::Halt;
use crate::log::tests::host::{
    Host, Step, boot, boot_with_bug, booted_host, disk_after, host_with_large_blocks, index_of,
    run, steps_with_snapshots,
};
use crate::probe::{BugInjector, FullProbe};
use crate::tests::ballot;

/// Whether any of 3,000 random runs of a store with `bug` violates the model.
pub(super) fn is_detected(
    bug: Bug,
    faults: bool,
    new_host: fn(u64, BugInjector) -> Host<BugInjector>,
) -> bool {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let strategy = (any::<u64>(), steps_with_snapshots(faults));
    (0..3000).any(|_| {
        let (seed, steps) = strategy
            .new_tree(&mut runner)
            .expect("the strategy has no filter")
            .current();
        let mut host = new_host(seed, BugInjector::new(Some(bug)));
        let random_run = std::panic::AssertUnwindSafe(|| run(&mut host, &steps));
        std::panic::catch_unwind(random_run).is_err()
    })
}

#[test]
fn random_runs_detect_the_injected_storage_bugs() {
    let bugs = [
        (Bug::PromiseBeforeFsync, false),
        (Bug::AcceptedBeforeFsync, false),
        (Bug::BatchAckedAfterFirstRecord, false),
        (Bug::FsyncErrorIgnored, true),
        (Bug::FsyncRetryTrusted, true),
        (Bug::WriteAfterFailedFsyncAcked, true),
        (Bug::TornTailNotTruncated, false),
        (Bug::NoDirectoryFsync, false),
        (Bug::HardstateFileUnsynced, false),
        (Bug::ReplayStopsBeforeLastSegment, false),
        (Bug::ZeroedRecordValid, false),
        (Bug::SecondRescueForgetsGroup, true),
        (Bug::SyncCoversWhatCameLater, false),
        (Bug::RecoveredTailNotRewritten, false),
        (Bug::PromisePairUnnamed, false),
        (Bug::GroupsShareABlock, false),
        (Bug::TruncateBeforeSnapshotDurable, false),
    ];
    let missed: Vec<_> = bugs
        .into_iter()
        .filter(|(bug, faults)| !is_detected(*bug, *faults, host_with_large_blocks))
        .collect();
    assert_eq!(missed, []);
}

#[test]
#[should_panic(expected = "contract LogCoversEverySnapshot")]
fn compaction_before_the_snapshot_is_durable_fails_an_assertion() {
    let some = [
        Step::Append(1500),
        Step::Append(1500),
        Step::Save,
        Step::Settle,
    ];
    let probe = FullProbe::new(Some(Bug::TruncateBeforeSnapshotDurable));
    run(&mut host_with_large_blocks(1, probe), &some.repeat(6));
}

fn with_bit_flipped(
    files: &[(FileName, Vec<u8>)],
    file: usize,
    at: usize,
) -> Vec<(FileName, Vec<u8>)> {
    let mut files = files.to_vec();
    files[file].1[at] ^= 1;
    files
}

#[test]
fn corrupt_group_is_detected_unless_a_bug_is_injected() {
    // The second boot's segment has a group of three sectors, and then the last group.
    let (disk, whole) = disk_after(1, &[Step::Settle, Step::Append(9), Step::Settle]);
    let (files, count, segment) = (disk.image(), whole.records.len(), 2);
    let at = index_of(&files, "log-00000002");
    for (sector, bug, lost) in [
        (4, Bug::BitrotTailTakenAsTorn, 1),
        (2, Bug::MidlogCorruptionIsTail, 2),
        (2, Bug::FaultyEntrySaysAbsent, 1),
    ] {
        let bad = with_bit_flipped(&files, at, sector as usize * SECTOR + 100);
        assert_eq!(boot(bad.clone()), Err(Halt::LogDamaged { segment, sector }));
        let found = boot_with_bug(bad, bug);
        let records = found.map(|found| found.records.len());
        assert_eq!(records, Ok(count - lost), "{bug:?}");
    }
}

#[test]
fn corrupt_payload_is_detected_unless_the_bug_is_injected() {
    let (disk, whole) = disk_after(1, &[Step::Settle, Step::Append(9), Step::Settle]);
    let files = disk.image();
    let at = index_of(&files, "log-00000002");
    let bad = with_bit_flipped(&files, at, 2 * SECTOR + 100);
    assert!(matches!(boot(bad.clone()), Err(Halt::LogDamaged { .. })));
    let found = boot_with_bug(bad, Bug::CorruptEntryForwarded);
    let found = found.expect("the corrupt record decodes");
    assert_eq!(found.records.len(), whole.records.len());
    assert_ne!(found.records, whole.records);
}

#[test]
fn misdirected_group_is_detected_unless_the_bug_is_injected() {
    let mut host = booted_host(0, ());
    for size in [9, 12] {
        host.append(size);
        host.run_until_idle();
    }
    let mut files = host.disk.image();
    assert_eq!(boot(files.clone()).map(|found| found.records.len()), Ok(2));
    let at = index_of(&files, "log-00000001");
    let log = &mut files[at].1;
    // A misdirected write put the first group over the second.
    log.copy_within(SECTOR..2 * SECTOR, 2 * SECTOR);
    log[SECTOR..2 * SECTOR].fill(0);
    let damage = Halt::LogDamaged {
        segment: 1,
        sector: 2,
    };
    assert_eq!(boot(files.clone()), Err(damage));
    let found = boot_with_bug(files, Bug::ChecksumExcludesPosition);
    assert_eq!(found.map(|found| found.records.len()), Ok(1));
}

#[test]
fn empty_disk_halts_unless_the_bug_is_injected() {
    assert_eq!(boot(Vec::new()), Err(Halt::PromiseLost));
    let found = boot_with_bug(Vec::new(), Bug::AmnesiacRejoinsAsVoter);
    assert_eq!(found.map(|found| found.promised), Ok(Ballot::ZERO));
}

#[test]
fn lost_promise_halts_unless_the_bug_is_injected() {
    let (disk, whole) = disk_after(1, &[Step::Settle, Step::Promise, Step::Settle]);
    let files = disk.image();
    let copies: Vec<_> = (0..files.len())
        .filter(|at| files[*at].0.as_str().starts_with("promise-"))
        .collect();
    assert_eq!(copies.len(), 2);
    let bad = with_bit_flipped(&with_bit_flipped(&files, copies[0], 33), copies[1], 40);
    assert_eq!(boot(bad.clone()), Err(Halt::PromiseLost));
    let found = boot_with_bug(bad, Bug::CorruptPromiseIsFreshStart);
    assert_eq!(
        found.map(|found| (found.promised, whole.promised > Ballot::ZERO)),
        Ok((Ballot::ZERO, true))
    );
}

/// Raises the promise, corrupts copy A, and returns the promise that recovery finds.
fn with_one_copy_left(bug: Option<Bug>) -> Result<Ballot, Halt> {
    let mut host = booted_host(0, BugInjector::new(bug));
    host.promise();
    host.run_until_idle();
    let files = host.disk.image();
    let a = index_of(&files, "promise-a");
    boot(with_bit_flipped(&files, a, 33)).map(|found| found.promised)
}

#[test]
fn injected_bug_forgets_the_promise_at_restart() {
    let (disk, whole) = disk_after(1, &[Step::Settle, Step::Promise, Step::Settle]);
    assert!(whole.promised > Ballot::ZERO);
    let found = boot_with_bug(disk.image(), Bug::PromiseForgottenAtRestart);
    assert_eq!(found.map(|found| found.promised), Ok(Ballot::ZERO));
}

#[test]
fn promise_survives_one_corrupt_copy_unless_a_bug_is_injected() {
    let raised = ballot(1, 0);
    for (bug, promised) in [
        (None, Ok(raised)),
        (Some(Bug::PromiseRaisesOneCopy), Ok(Ballot::ZERO)),
        (Some(Bug::RedundantCopiesOneWrite), Err(Halt::PromiseLost)),
    ] {
        assert_eq!(with_one_copy_left(bug), promised, "{bug:?}");
    }
}

#[test]
#[should_panic(expected = "contract OneGroupAboveWatermark")]
fn writing_after_an_unsynced_group_fails_an_assertion() {
    let mut host = booted_host(0, FullProbe::new(Some(Bug::WriteAfterFailedFsyncAcked)));
    host.append(9);
    host.append(9);
    host.disk.fail_sync = true;
    host.run_until_idle();
}

#[test]
#[should_panic(expected = "contract PromiseMonotonic")]
fn lower_promise_fails_an_assertion() {
    let mut host = booted_host(0, FullProbe::new(None));
    host.promise();
    host.run_until_idle();
    host.with(|store, disk, probe| store.promise(Ballot::ZERO, disk, probe));
}
