//! Moves the bytes of snapshots between the replica and the store, a piece at a time.

use super::Node;
use crate::io::Sink;
use crate::log::disk::Disk;
use crate::log::store::Store;
use crate::probe::Probe;
use crate::replica::LoadedSnapshot;
use crate::roles::executor::snapshot_loader::SnapshotLoader;
use crate::snapshot::SnapshotId;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

/// Empties `loader`, and returns its content if recovery ended with the snapshot `id`.
pub(super) fn take_loaded<M>(
    loader: &mut SnapshotLoader<M>,
    id: Option<SnapshotId>,
) -> Option<LoadedSnapshot<M>> {
    let loader = Some(std::mem::take(loader));
    id.map(|id| LoadedSnapshot {
        id,
        loader,
        content: None,
    })
}

impl<M: StreamingStateMachine, P: Probe> Node<M, P> {
    /// Passes the bytes of a snapshot that recovery has just read to the state machine.
    #[inline]
    pub(super) fn load_snapshot_bytes(&mut self) {
        let Some(read) = self.store.as_mut().and_then(Store::take_loaded) else {
            return;
        };
        let mut loader = std::mem::take(&mut self.loader);
        loader.push_at(self.machine(), &read);
        self.loader = loader;
    }

    /// Writes the next group of the snapshot in progress, serves the chunks that peers have
    /// requested, and matches the pace of a download to the disk.
    pub(super) fn stream_snapshots(&mut self, now: Mono, out: &mut impl Sink) {
        let (Some(store), Some(replica)) = (&mut self.store, &mut self.replica) else {
            return;
        };
        let disk = &mut Disk::new(&mut self.ops, out);
        if let Some(snapshot) = replica.snapshots.announce() {
            store.begin_snapshot(snapshot, disk, replica.probe_mut());
        }
        if let Some(at) = store.wanted_snapshot_offset(disk) {
            replica.write_snapshot_group(at, |state, last, probe| {
                store.write_snapshot_group(state, last, disk, probe);
            });
        }
        for (to, id, at) in replica.snapshots.take_chunk_requests() {
            // A full disk or corruption may have cost the file. The peer then gets an offer.
            let wanted = store.fetch_snapshot(id).map(|file| (file, at));
            let newest = replica.snapshots.retained().last();
            let offer = || Some((store.fetch_snapshot(newest?)?, 0));
            if let Some((file, at)) = wanted.or_else(offer)
                && let Some(chunk) = store.read_chunk(to, file, at, disk)
            {
                self.effects.send(to, chunk.into());
            }
        }
        replica.pace_download(now, store.is_behind_with_chunks(), &mut self.effects);
    }

    /// Removes the files of the older snapshots that the replica no longer retains for peers.
    pub(super) fn release_snapshots(&mut self, out: &mut impl Sink) {
        if let (Some(store), Some(replica)) = (&mut self.store, &self.replica) {
            let is_wanted = |id| replica.snapshots.retained().any(|retained| retained == id);
            store.release_snapshots(is_wanted, &mut Disk::new(&mut self.ops, out));
        }
    }
}
