//! Lets a fixed build start on data that a bug in the state machine has made unusable.

use std::path::Path;

use synod_engine::io::Halt;
use synod_engine::offline::{Gaps, OfflineError, StoredReplica};
use synod_engine::streaming::StreamingStateMachine;
use synod_port::files::{DiskOk, DiskOp};

use super::with_files;
use crate::data_dir::DataDir;
use crate::disk::Files;
use crate::error::HostError;

/// Lets a node start again after it has halted because replicas disagreed. Returns whether it had.
///
/// The node's state stays as it is. If that is wrong, and not just its digest, the node gives wrong
/// answers until the next comparison halts it again. The `halt-` file gets the prefix `old-`.
///
/// # Errors
/// If the directory is in use or cannot be changed.
pub fn clear_halt(dir: &Path) -> Result<bool, HostError> {
    let dir = DataDir::lock(dir)?;
    let markers = newest_first(&dir, "halt-")?;
    set_aside(&dir, &markers)?;
    Ok(!markers.is_empty())
}

/// Discards every snapshot that the log can replace, so that the next start executes those commands
/// again. Returns the names of the files, which get the prefix `old-`. `machine` returns the empty state.
///
/// A log reaches back to the second newest snapshot, or to its start if there is only one. The function
/// first replays the log from there, and changes nothing unless that succeeds.
///
/// # Errors
/// If the directory is in use or halted, or the state cannot be rebuilt without the newest snapshot.
pub fn discard_snapshots<M: StreamingStateMachine>(
    dir: &Path,
    mut machine: impl FnMut() -> M,
) -> Result<Vec<String>, HostError> {
    let files = Files::new(DataDir::lock(dir)?);
    let mut snapshots = newest_first(files.dir(), "snap-")?;
    while let Err(error) = replay_without(&files, &snapshots, machine()) {
        if snapshots.len() <= 1 {
            return Err(error);
        }
        snapshots.pop();
    }
    set_aside(files.dir(), &snapshots)?;
    Ok(snapshots)
}

fn replay_without(
    files: &Files,
    hidden: &[String],
    machine: impl StreamingStateMachine,
) -> Result<(), HostError> {
    with_files(files, |perform| {
        let source = |op: DiskOp| {
            let mut result = perform(op)?;
            if let DiskOk::Names(names) = &mut result {
                names.retain(|name| !hidden.contains(&name.to_string()));
            }
            Ok(result)
        };
        let mut replica = StoredReplica::open(source, machine)?;
        if replica.damage().is_some() {
            return Err(OfflineError::Source(Halt::SnapshotLost));
        }
        replica.replay_to(replica.committed_below(), Gaps::Refuse)
    })
}

/// Lists the numbered files with `prefix`.
fn newest_first(dir: &DataDir, prefix: &str) -> Result<Vec<String>, HostError> {
    let names = dir.names().map_err(HostError::file("list", dir.path()))?;
    let names = names.into_iter().filter_map(|name| name.into_string().ok());
    let is_numbered = |name: &String| {
        name.strip_prefix(prefix)
            .is_some_and(|it| it.parse::<u64>().is_ok())
    };
    let mut names: Vec<_> = names.filter(is_numbered).collect();
    names.sort_by(|a, b| (b.len(), b).cmp(&(a.len(), a)));
    Ok(names)
}

fn set_aside(dir: &DataDir, names: &[String]) -> Result<(), HostError> {
    names.iter().try_for_each(|name| {
        let renamed = dir.rename(name, format!("old-{name}"));
        renamed.map_err(HostError::file("rename", &dir.path().join(name)))?;
        dir.sync()
    })
}
