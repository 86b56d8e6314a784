//! The injected bugs of recovery.
//!
//! Each hook is named after its [`Bug`]. Unless that bug is injected, a hook has no effect: it
//! returns the correct value that it was given, `false` or `None`.

use super::Recovery;
use crate::bugs::Bug;
use crate::config::SECTOR;
use crate::ids::{Ballot, Incarnation};
use crate::log::boot_ledger::BootLedger;
use crate::log::founder_disks::FounderDisks;
use crate::log::promise::{PromiseCopy, SyncedEnd};
use crate::log::sector::Sector;
use crate::log::segment::SegmentHeader;
use crate::log::snapshot_files::LogPosition;
use crate::probe::Probe;
use crate::time::Span;

/// Returns the zero promise when no copy is intact. [`Bug::CorruptPromiseIsFreshStart`] always does
/// so, and [`Bug::AmnesiacRejoinsAsVoter`] does on an empty disk.
pub(super) fn start_without_promise<P: Probe>(
    recovery: &Recovery,
    probe: &mut P,
) -> Option<PromiseCopy> {
    let is_blank = recovery.promises.is_empty() && recovery.segments.is_empty();
    let starts = probe.flip(Bug::CorruptPromiseIsFreshStart, false, true)
        || probe.flip(Bug::AmnesiacRejoinsAsVoter, false, is_blank);
    starts.then(|| PromiseCopy {
        identity: recovery.identity,
        generation: recovery.generation,
        incarnation: Incarnation(recovery.generation),
        promised: Ballot::ZERO,
        writes: 0,
        founders: FounderDisks::NONE,
        boots: BootLedger::EMPTY,
        lease: Span(0),
        synced: SyncedEnd::default(),
    })
}

/// Replaces the recovered promise with the zero ballot.
pub(super) fn promise_forgotten_at_restart<P: Probe>(promised: Ballot, probe: &mut P) -> Ballot {
    let has_promised = promised > Ballot::ZERO;
    if probe.flip(Bug::PromiseForgottenAtRestart, false, has_promised) {
        Ballot::ZERO
    } else {
        promised
    }
}

/// Removes none of the `superseded` segments of unfinished boots until this boot has finished.
pub(super) fn short_lives_pile_up<P: Probe>(superseded: usize, probe: &mut P) -> usize {
    if probe.flip(Bug::ShortLivesPileUp, false, superseded > 0) {
        0
    } else {
        superseded
    }
}

/// Replays a compacted log onto the empty state. `orphan` is the header of the log's first segment,
/// if the snapshot before that segment is lost.
pub(super) fn corrupt_snapshot_means_empty<P: Probe>(
    recovery: &Recovery,
    orphan: Option<SegmentHeader>,
    probe: &mut P,
) -> Option<LogPosition> {
    let is_detected = probe.flip(Bug::CorruptSnapshotMeansEmpty, orphan.is_some(), false);
    let header = orphan.filter(|_| !is_detected)?;
    let segment = header.number;
    let group = first_group(&recovery.segments[&segment], segment).unwrap_or(header.first);
    Some(LogPosition { segment, group })
}

/// Returns the number of the first group in a segment.
fn first_group(bytes: &[u8], segment: u64) -> Option<u64> {
    let first = SegmentHeader::read(bytes)?
        .ok()?
        .alignment
        .first_group_sector();
    let start = first as usize * SECTOR;
    match Sector::read(segment, first, bytes.get(start..start + SECTOR)?) {
        Sector::Valid(head, _) => Some(head.group),
        _ => None,
    }
}
