//! The injected bugs of the snapshot files.
//!
//! Each hook is named after its [`Bug`]. Unless that bug is injected, a hook has no effect: it
//! returns the correct value that it was given, `false` or `None`.

use super::{
    DurableSnapshot, LogPosition, RETAINED_SNAPSHOTS, RetainedSnapshot, SnapshotFile, SnapshotFiles,
};
use crate::bugs::Bug;
use crate::probe::Probe;

/// Drops a snapshot whose write has failed, instead of retrying it.
pub(super) fn failed_snapshot_dropped<P: Probe>(archive: &mut SnapshotFiles, probe: &mut P) {
    if probe.flip(Bug::FailedSnapshotDropped, false, true) {
        archive.pending = None;
    }
}

/// Reports a snapshot as durable when it is written but not yet synced.
pub(super) fn truncate_before_snapshot_durable<P: Probe>(
    written: &SnapshotFile,
    kept: &[RetainedSnapshot],
    probe: &mut P,
) -> Option<DurableSnapshot> {
    if !probe.flip(Bug::TruncateBeforeSnapshotDurable, false, true) {
        return None;
    }
    let SnapshotFile { base, id, .. } = written;
    let oldest = kept.first().map_or(*base, |kept| kept.file.base);
    Some(DurableSnapshot {
        below: id.below,
        base: oldest.max(*base),
    })
}

/// Keeps the log only from the newest snapshot on, instead of from `needed`.
pub(super) fn log_cut_behind_newest<P: Probe>(
    needed: LogPosition,
    kept: &[RetainedSnapshot],
    probe: &mut P,
) -> LogPosition {
    let newest = kept.last().map_or(needed, |kept| kept.file.base);
    let removes_more = kept.len() >= RETAINED_SNAPSHOTS && newest > needed;
    if probe.flip(Bug::LogCutBehindNewest, false, removes_more) {
        newest
    } else {
        needed
    }
}
