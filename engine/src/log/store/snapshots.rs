//! The store's interface for streaming snapshots. Until recovery has finished, only
//! [`Store::take_loaded`] has an effect.

use super::{Phase, Store};
use crate::ids::{NodeId, Slot};
use crate::log::disk::Disk;
use crate::log::interface::Log;
use crate::log::snapshot_file::SnapshotFile;
use crate::probe::Probe;
use crate::snapshot::{SnapshotChunk, SnapshotId, StateBytes};

impl Store {
    /// Returns the bytes of a snapshot that recovery has just read. The node must call this after
    /// each completion, before it handles the completion's event.
    #[inline]
    pub(crate) const fn take_loaded(&mut self) -> Option<StateBytes> {
        self.loaded.take()
    }

    /// Tells recovery that a persistent state machine has the slots below `below`, so that no
    /// snapshot need be loaded if the log fits that state.
    pub(crate) fn resume_from(&mut self, below: Slot) {
        if let Phase::Reading(recovery) = &mut self.phase {
            recovery.skip_loading();
            self.resumes_from = Some(below);
        }
    }

    /// Whether the boot continues from the state that [`resume_from`](Self::resume_from) named.
    pub(crate) const fn resumes(&self) -> bool {
        self.resumes_from.is_some()
    }

    /// Starts a snapshot of the slots below `below` with about `length` bytes, and cancels one that is still
    /// being written. Once the snapshot is durable, the log is compacted.
    pub(crate) fn begin_snapshot<P: Probe>(
        &mut self,
        (below, length): (Slot, u64),
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        if let Phase::Ready(open) = &mut self.phase {
            open.snapshots.begin(below, length, disk, probe);
        }
    }

    /// Returns the offset of the snapshot's next group, if the store can write it now.
    pub(crate) fn wanted_snapshot_offset(&self, disk: &Disk<'_>) -> Option<u64> {
        match &self.phase {
            Phase::Ready(open) => open.snapshots.wanted_offset(disk),
            _ => None,
        }
    }

    /// Writes the group at the wanted offset. The last group comes with the snapshot's id.
    pub(crate) fn write_snapshot_group(
        &mut self,
        state: &[u8],
        last: Option<SnapshotId>,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) {
        if let Phase::Ready(open) = &mut self.phase {
            let last = last.map(|id| (id, open.log.replay_start(id.below, probe)));
            open.snapshots.write_group(state, last, disk);
        }
    }

    /// Returns the file of snapshot `id` for a peer, if it exists.
    pub(crate) fn fetch_snapshot(&mut self, id: SnapshotId) -> Option<SnapshotFile> {
        match &mut self.phase {
            Phase::Ready(open) => open.snapshots.fetch(id),
            _ => None,
        }
    }

    /// Returns the chunk of `file` at offset `at` if it is in memory. Otherwise reads it, for a
    /// later [`StoreEvent::Chunks`](super::StoreEvent::Chunks).
    pub(crate) fn read_chunk(
        &mut self,
        to: NodeId,
        file: SnapshotFile,
        at: u64,
        disk: &mut Disk<'_>,
    ) -> Option<SnapshotChunk> {
        match &mut self.phase {
            Phase::Ready(open) => open.snapshot_reader.request(to, file, at, disk),
            _ => None,
        }
    }

    /// Removes the older snapshots that were kept for peers, unless `is_wanted` holds for them.
    pub(crate) fn release_snapshots(
        &mut self,
        is_wanted: impl Fn(SnapshotId) -> bool,
        disk: &mut Disk<'_>,
    ) {
        if let Phase::Ready(open) = &mut self.phase {
            let files = &mut open.snapshots;
            files.release_fetched(|file| !is_wanted(file.id), disk);
            open.snapshot_reader.retain(|file| files.is_servable(file));
        }
    }

    /// Stores a chunk of a peer's snapshot, as far as the disk budget allows.
    pub(crate) fn save_chunk(&mut self, part: &SnapshotChunk, disk: &mut Disk<'_>) {
        if let Phase::Ready(open) = &mut self.phase {
            open.partial_snapshot.append(part, disk);
        }
    }

    /// Whether the disk is so far behind with a peer's snapshot that no more should be requested.
    pub(crate) fn is_behind_with_chunks(&self) -> bool {
        matches!(&self.phase, Phase::Ready(open) if open.partial_snapshot.is_behind())
    }
}
