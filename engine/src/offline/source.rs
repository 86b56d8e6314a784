//! Runs a node's recovery on the files of a stopped replica, without changing them.

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName};

use super::OfflineError;
use crate::config::{Config, SECTOR, SEMANTICS_VERSION};
use crate::io::{Halt, Output, Outputs};
use crate::log::disk::{Disk, DiskResult, DiskState};
use crate::log::identity::Identity;
use crate::log::promise::{PromiseCopy, generation_in};
use crate::log::recovery::{RecoveredFiles, Recovery, RedundancyLoss};
use crate::log::ring;
use crate::log::ring::layout::{OVERHEAD_BYTES, RingHeader, header_offsets};
use crate::log::segment::{number_in, segment_sectors};
use crate::roles::executor::Executor;
use crate::roles::executor::snapshot_loader::{LoadError, SnapshotLoader};
use crate::streaming::StreamingStateMachine;
use crate::time::Now;

/// Returns the result of recovery, and the state in its snapshot or else the empty `machine`. The
/// last element lists the redundant copies that are missing or corrupt.
pub(super) fn read<M: StreamingStateMachine>(
    mut source: impl FnMut(DiskOp) -> DiskResult,
    machine: M,
) -> Result<(RecoveredFiles, Executor<M>, Vec<RedundancyLoss>), OfflineError> {
    let (identity, corrupt) = read_promises(&mut source)?;
    let empty = Executor::new(machine, identity.sessions as usize, 0);
    let sectors = segment_sectors(&Config::new(
        identity.cluster,
        identity.node,
        identity.nodes,
    ));
    let (mut ops, mut out, mut now) = (DiskState::default(), Outputs::new(), Now::default());
    let mut recovery = Recovery::start(identity, sectors, &mut Disk::new(&mut ops, &mut out));
    let mut loader = SnapshotLoader::default();
    let result = loop {
        let Some(Output::Disk { op, what }) = out.pop() else {
            // Failed reads are retried at once, a bounded number of times.
            now.mono = (recovery.deadline()).ok_or(OfflineError::Source(Halt::Unreadable))?;
            recovery.on_deadline(now, &mut Disk::new(&mut ops, &mut out));
            continue;
        };
        // Recovery removes temporary files, and writes one to test a disk whose reads fail. That
        // test fails here, so a read error is reported and never taken for corruption.
        let result = match what {
            DiskOp::List | DiskOp::Length(_) | DiskOp::Read { .. } => source(what),
            DiskOp::Remove(_) => Ok(DiskOk::Done),
            _ => Err(DiskError::Io),
        };
        let (disk, mut loaded) = (&mut Disk::new(&mut ops, &mut out), None);
        let result = recovery.on_disk(now, op, result, &mut loaded, disk, &mut ());
        if let Some(read) = loaded {
            loader.push_at(empty.machine(), &read);
        }
        if let Some(result) = result {
            break result;
        }
    };
    let found = result.map_err(|halt| {
        let unsupported = recovery.unsupported().filter(|_| halt == Halt::Foreign);
        unsupported.map_or(OfflineError::Source(halt), OfflineError::Unsupported)
    })?;
    let mut losses: Vec<_> = corrupt.into_iter().map(RedundancyLoss::Corrupt).collect();
    for loss in recovery.redundancy_losses(&found) {
        if !losses.contains(&loss) {
            losses.push(loss);
        }
    }
    if found.snapshots.is_empty() {
        return Ok((found, empty, losses));
    }
    let loaded = loader.finish(&empty);
    let loaded = loaded.map_err(|error| match error {
        LoadError::Invalid => OfflineError::Source(Halt::SnapshotForeign),
        LoadError::Unsupported(unsupported) => OfflineError::Unsupported(unsupported),
        LoadError::Io(_) => OfflineError::MachineFailed,
    })?;
    Ok((found, loaded, losses))
}

/// Returns the identity in the first intact copy of the promise, and the corrupt copies.
fn read_promises(
    source: &mut impl FnMut(DiskOp) -> DiskResult,
) -> Result<(Identity, Vec<FileName>), OfflineError> {
    let names = match source(DiskOp::List) {
        Ok(DiskOk::Names(names)) => names,
        Err(DiskError::NotFound) => return Err(OfflineError::NotADataDirectory),
        _ => return Err(OfflineError::Source(Halt::Unreadable)),
    };
    let rings = names
        .iter()
        .filter_map(|file| number_in(*file, ring::PREFIX));
    if let Some(newest) = rings.max() {
        return Ok((
            read_ring_header(source, ring::file_name(newest))?,
            Vec::new(),
        ));
    }
    let mut error = OfflineError::NotADataDirectory;
    let (mut identity, mut corrupt) = (None, Vec::new());
    for file in names
        .into_iter()
        .filter(|file| generation_in(*file).is_some())
    {
        let (offset, length) = (0, SECTOR as u32 + 1);
        let Ok(DiskOk::Data(bytes)) = source(DiskOp::Read {
            file,
            offset,
            length,
        }) else {
            error = OfflineError::Source(Halt::Unreadable);
            continue;
        };
        match PromiseCopy::read(file, &bytes) {
            Some(Ok(copy)) if copy.identity.semantics_version == SEMANTICS_VERSION => {
                identity.get_or_insert(copy.identity);
            }
            Some(_) => return Err(OfflineError::Source(Halt::Foreign)),
            None => {
                // A crash during a boot may leave a copy that was never written.
                corrupt.extend(bytes.iter().any(|byte| *byte != 0).then_some(file));
                if error == OfflineError::NotADataDirectory {
                    error = OfflineError::Source(Halt::PromiseLost);
                }
            }
        }
    }
    Ok((identity.ok_or(error)?, corrupt))
}

/// Returns the identity in any intact header of a ring. Recovery later finds the active one.
fn read_ring_header(
    source: &mut impl FnMut(DiskOp) -> DiskResult,
    file: FileName,
) -> Result<Identity, OfflineError> {
    let Ok(DiskOk::Length(length)) = source(DiskOp::Length(file)) else {
        return Err(OfflineError::Source(Halt::Unreadable));
    };
    let capacity = length.saturating_sub(OVERHEAD_BYTES);
    let mut halt = Halt::PromiseLost;
    for offset in [0, 1]
        .into_iter()
        .flat_map(|slot| header_offsets(capacity, slot))
    {
        let length = SECTOR as u32;
        match source(DiskOp::Read {
            file,
            offset,
            length,
        }) {
            Ok(DiskOk::Data(bytes)) => {
                match RingHeader::decode(&bytes).map(|it| it.map(|it| it.promise.identity)) {
                    Some(Ok(it)) if it.semantics_version == SEMANTICS_VERSION => return Ok(it),
                    Some(_) => return Err(OfflineError::Source(Halt::Foreign)),
                    None => {}
                }
            }
            _ => halt = Halt::Unreadable,
        }
    }
    Err(OfflineError::Source(halt))
}
