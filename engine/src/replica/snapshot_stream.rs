//! The methods with which a node streams the replica's snapshots to and from its files.

use super::Replica;
use super::download::Download;
use super::snapshots::Storage;
use crate::effects::Effects;
use crate::ids::{NodeId, Slot};
use crate::log::snapshot_file::GROUP_BYTES;
use crate::probe::Probe;
use crate::snapshot::{SnapshotChunk, SnapshotId};
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// The state machine, as of the applied index.
    pub const fn machine(&self) -> &M {
        self.executor.machine()
    }

    /// Leaves the bytes of snapshots to the caller's files, instead of holding them in memory.
    pub(crate) const fn stream_snapshots(&mut self) {
        self.snapshots.storage = Storage::Files;
    }

    /// Whether a snapshot is being written, served or fetched.
    #[inline]
    pub(crate) const fn is_streaming(&self) -> bool {
        self.snapshot_write.is_some()
            || self.snapshots.download.is_some()
            || !self.snapshots.chunk_requests.is_empty()
    }

    /// Returns the first slot after the snapshot in progress, once for each snapshot.
    pub(crate) fn announce_snapshot(&mut self) -> Option<Slot> {
        let write = self.snapshot_write.as_mut()?;
        (!std::mem::replace(&mut write.is_announced, true)).then(|| write.below())
    }

    /// Passes the group of bytes at offset `at` of the snapshot in progress to `store`, if it is
    /// serialised. The last group comes with the snapshot's id. `at` is the end of the previous
    /// group, or 0 after a failed write.
    pub(crate) fn write_snapshot_group(
        &mut self,
        at: u64,
        store: impl FnOnce(&[u8], Option<SnapshotId>, &mut P),
    ) {
        let Some(write) = &mut self.snapshot_write else {
            return;
        };
        if at < write.frozen.taken() {
            write.rewind(self.executor.machine(), &mut self.probe);
        }
        let frozen = &mut write.frozen;
        let is_last = frozen.buffered().len() <= GROUP_BYTES;
        if !is_last || frozen.is_complete() {
            let id = is_last.then(|| frozen.id());
            store(frozen.take(GROUP_BYTES), id, &mut self.probe);
        }
    }

    /// Removes and returns the chunks that peers have requested: the peer, the snapshot and the
    /// offset.
    pub(crate) fn take_chunk_requests(&mut self) -> Vec<(NodeId, SnapshotId, u64)> {
        std::mem::take(&mut self.snapshots.chunk_requests)
    }

    /// The snapshots that peers may fetch, oldest first.
    pub(crate) fn retained_snapshots(&self) -> impl Iterator<Item = SnapshotId> {
        self.snapshots.durable.iter().map(|held| held.name)
    }

    /// Continues a download from bytes that were saved before a restart. A download that has
    /// started since takes them only if it is of the same snapshot.
    pub(crate) fn resume_download(&mut self, saved: &SnapshotChunk) {
        let end = saved.at + saved.bytes.len() as u64;
        if saved.of.below <= self.learner.chosen_below() || end >= saved.of.length {
            return;
        }
        let download = &mut self.snapshots.download;
        if saved.at == 0 {
            download.get_or_insert_with(|| Box::new(Download::new(saved.of, None)));
        }
        if let Some(download) = download
            && download.name == saved.of
            && (saved.at..end).contains(&download.received)
        {
            let known = usize::try_from(download.received - saved.at).expect("it is in `saved`");
            download.append(self.executor.machine(), &saved.bytes[known..]);
            (download.last_sender, download.unanswered) = (None, 0);
        }
    }

    /// Frees the partly loaded state of a download that catch-up has made needless.
    pub(crate) fn drop_obsolete_download(&mut self) {
        let chosen = self.learner.chosen_below();
        (self.snapshots.download).take_if(|download| download.name.below <= chosen);
    }

    /// Stops requesting chunks while the disk is behind with those received, and then resumes.
    pub(crate) fn throttle_download(&mut self, now: Mono, is_behind: bool, fx: &mut Effects) {
        if let Some(download) = &mut self.snapshots.download
            && std::mem::replace(&mut download.is_throttled, is_behind)
            && let Some(source) = download.last_sender
        {
            self.request_chunks(now, source, fx);
        }
    }

    /// The bytes of snapshots that wait in the replica to be written or decoded.
    pub(crate) fn buffered_snapshot_bytes(&self) -> u64 {
        let write = self.snapshot_write.as_ref();
        let download = self.snapshots.download.as_ref();
        write.map_or(0, |write| write.frozen.buffered().len() as u64)
            + download.map_or(0, |it| {
                it.loader.pending_bytes() + it.window.buffered_bytes()
            })
    }
}
