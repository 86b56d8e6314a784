//! Writes the data directory of a founder whose state starts from a snapshot.

use synod_port::files::{DiskOk, DiskOp};

use super::OfflineError;
use crate::config::Config;
use crate::log::FileFormat;
use crate::log::disk::DiskResult;
use crate::log::identity::Identity;
use crate::log::segment::{
    GroupAlignment, NO_CUT, SegmentHeader, numbered_name, preparation_ops, tmp_name,
};
use crate::log::snapshot_file::{GROUP_BYTES, SnapshotFile, first_sector, put_group};
use crate::log::snapshot_files::{self, LogPosition};
use crate::log::store;
use crate::roles::executor::snapshot_format::FrozenState;
use crate::streaming::StreamingStateMachine;

/// The number of the snapshot file.
const SNAPSHOT: u64 = 1;
/// The start of the log. A log that started at group 1 would seem complete without the snapshot, so
/// a boot would not notice the loss of that file.
const LOG_START: LogPosition = LogPosition {
    segment: 1,
    group: 2,
};
/// The length of the empty first segment, in sectors.
const SEGMENT_SECTORS: u32 = 8;

/// Writes the snapshot, an empty log and the promise to the empty directory `target`.
pub(super) fn write<M: StreamingStateMachine>(
    mut target: impl FnMut(DiskOp) -> DiskResult,
    config: &Config,
    frozen: FrozenState<M::Checkpoint>,
) -> Result<(), OfflineError> {
    let mut run = |op| target(op).map_err(OfflineError::Target);
    if let DiskOk::Names(names) = run(DiskOp::List)?
        && let Some(file) = names.first()
    {
        return Err(OfflineError::TargetNotEmpty(*file));
    }
    let identity = Identity::of(config);
    write_snapshot::<M>(&mut run, &identity, frozen)?;
    let header = SegmentHeader {
        identity,
        number: LOG_START.segment,
        first: LOG_START.group,
        synced: LOG_START.group - 1,
        cut: NO_CUT,
        sectors: SEGMENT_SECTORS,
        alignment: GroupAlignment::SECTORS,
        previous: 0,
        provisional_since: 0,
        reused_from: 0,
    };
    run(DiskOp::Create(tmp_name(header.number)))?;
    for op in preparation_ops(&header, &[], header.sectors, &mut ()) {
        run(op)?;
    }
    // A node boots only if it has a promise, so that comes last.
    for (file, data) in store::format(config) {
        run(DiskOp::Create(file))?;
        run(snapshot_files::write(file, 0, data))?;
        run(DiskOp::Sync(file))?;
    }
    run(DiskOp::SyncDir).map(drop)
}

fn write_snapshot<M: StreamingStateMachine>(
    run: &mut impl FnMut(DiskOp) -> Result<DiskOk, OfflineError>,
    identity: &Identity,
    mut frozen: FrozenState<M::Checkpoint>,
) -> Result<(), OfflineError> {
    let (name, mut group) = (numbered_name(snapshot_files::PREFIX, SNAPSHOT), 0);
    run(DiskOp::Create(name))?;
    loop {
        if let Some(missing) = GROUP_BYTES.checked_sub(frozen.buffered().len()) {
            frozen.write_more::<M>(missing);
        }
        if frozen.error.is_some() {
            return Err(OfflineError::MachineFailed);
        }
        if frozen.buffered().is_empty() {
            break;
        }
        let mut sectors = Vec::new();
        put_group(SNAPSHOT, group, frozen.take(GROUP_BYTES), &mut sectors);
        run(snapshot_files::write(name, first_sector(group), sectors))?;
        group += 1;
    }
    let file = SnapshotFile {
        number: SNAPSHOT,
        base: LOG_START,
        id: frozen.id(),
    };
    run(snapshot_files::write(
        name,
        0,
        file.header(identity, FileFormat::Version4),
    ))?;
    run(DiskOp::Sync(name)).map(drop)
}
