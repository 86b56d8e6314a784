//! The snapshots that a replica retains and downloads.

use std::collections::VecDeque;

use super::download::Download;
use crate::bugs::Bug;
use crate::ids::{NodeId, Slot};
use crate::message::Message;
use crate::probe::Probe;
use crate::roles::executor::snapshot_loader::SnapshotLoader;
use crate::snapshot::{Snapshot, SnapshotId};
use crate::streaming::StreamingStateMachine;

/// Where the bytes of a replica's snapshots are.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Storage {
    /// Whole in memory, for a caller that saves [`Effects::snapshot`](crate::effects::Effects).
    Memory,
    /// In a node's files, to and from which they are streamed.
    Files,
}

/// The replica's snapshots, and the counters that decide when it takes the next.
#[derive(Clone, Hash, Debug)]
pub(super) struct Snapshots<M> {
    pub(super) storage: Storage,
    /// The snapshots that are retained for peers, oldest first.
    pub(super) durable: VecDeque<RetainedSnapshot>,
    /// The chunks that the node must read from a file and send: the peer, the snapshot and the
    /// offset. Empty between steps.
    pub(super) chunk_requests: Vec<(NodeId, SnapshotId, u64)>,
    pub(super) download: Option<Box<Download<M>>>,
    /// A snapshot must reach at least this slot to replace corrupt data.
    pub(super) replacement_index: Option<Slot>,
    /// The bytes of the values that were applied since a snapshot was last due.
    pub(super) applied_bytes: u64,
    /// The periodic snapshots that have been due since disk space became low.
    pub(super) due_in_shortage: u64,
}

impl<M> Default for Snapshots<M> {
    fn default() -> Self {
        Self {
            storage: Storage::Memory,
            durable: VecDeque::new(),
            chunk_requests: Vec::new(),
            download: None,
            replacement_index: None,
            applied_bytes: 0,
            due_in_shortage: 0,
        }
    }
}

/// A snapshot from the replica's own disk, all of whose bytes a loader has received.
pub(crate) struct LoadedSnapshot<M> {
    pub id: SnapshotId,
    /// `None` if a persistent state machine already has the state.
    pub loader: Option<SnapshotLoader<M>>,
    /// The bytes, unless they stay in a file.
    pub content: Option<Snapshot>,
}

impl<M: StreamingStateMachine> LoadedSnapshot<M> {
    /// Loads a snapshot that is whole in memory. `current` is the state machine in use.
    pub(super) fn from_memory(snapshot: Snapshot, current: &M) -> Self {
        let mut loader = SnapshotLoader::default();
        loader.push(current, &snapshot.state);
        Self {
            id: snapshot.id(),
            loader: Some(loader),
            content: Some(snapshot),
        }
    }
}

/// The number of newest snapshots that are retained, with the values since the oldest of them.
const RETAINED_SNAPSHOTS: u32 = 2;
/// A snapshot that a peer is fetching, and the values after it, are retained until more than this
/// many snapshots have been taken since the peer's last request.
const RETAINED_WHILE_FETCHED: u32 = 8;

/// A snapshot that peers may fetch.
#[derive(Clone, Hash, Debug)]
pub(super) struct RetainedSnapshot {
    pub(super) name: SnapshotId,
    /// The bytes, unless they are in a file.
    pub(super) content: Option<Snapshot>,
    /// The number of further snapshots that this snapshot survives.
    remaining_lifetime: u32,
}

impl RetainedSnapshot {
    /// Extends the snapshot's retention, because a peer has asked for a chunk and will ask for
    /// more.
    pub(super) fn on_fetch<P: Probe>(&mut self, probe: &mut P) {
        if probe.flip(Bug::FetchedSnapshotDropped, true, false) {
            self.remaining_lifetime = RETAINED_WHILE_FETCHED;
        }
    }
}

impl<M> Snapshots<M> {
    /// Returns the request with which a replica whose commit index is `from` starts or retries its
    /// catch-up: the next chunk of the download, or a plain catch-up request if there is no
    /// download or it has stalled.
    pub(super) fn next_request(&mut self, from: Slot, peers: usize) -> Message {
        self.download
            .take_if(|download| download.name.below <= from);
        match &mut self.download {
            Some(download) if !download.is_stalled(peers) => download.retry(),
            _ => Message::CatchUp { from },
        }
    }

    /// Retains a new snapshot and drops the expired snapshots. Returns the first slot whose value
    /// must still be kept.
    pub(super) fn retain(&mut self, name: SnapshotId, content: Option<Snapshot>) -> Slot {
        // A snapshot at the same slot is taken again when it replaces a corrupt file.
        let again = self
            .durable
            .iter()
            .position(|known| known.name.below == name.below);
        if let Some(again) = again {
            self.durable.remove(again);
        } else {
            self.durable.retain_mut(|known| {
                let stays = known.remaining_lifetime > 0;
                known.remaining_lifetime = known.remaining_lifetime.saturating_sub(1);
                stays
            });
        }
        self.durable.push_back(RetainedSnapshot {
            name,
            content,
            remaining_lifetime: RETAINED_SNAPSHOTS - 1,
        });
        let oldest = self.durable.front().filter(|_| self.durable.len() > 1);
        oldest.map_or(Slot(0), |oldest| oldest.name.below)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_value::KeyValue;
    use crate::probe::FullProbe;

    #[test]
    fn stalled_download_falls_back_to_catch_up() {
        let name = SnapshotId {
            below: Slot(9),
            length: 10,
            sum: 0,
        };
        let mut download = Download::new(name, Some(NodeId(1)));
        download.append(&KeyValue::new(), &[1]);
        let mut snapshots = Snapshots {
            download: Some(Box::new(download)),
            ..Snapshots::default()
        };
        let more = Message::FetchSnapshot {
            below: Slot(9),
            at: 1,
        };
        for _ in 0..8 {
            assert_eq!(snapshots.next_request(Slot(2), 2), more);
        }
        let catch_up = Message::CatchUp { from: Slot(2) };
        assert_eq!(snapshots.next_request(Slot(2), 2), catch_up);
    }

    /// Adds a 10-byte snapshot at each of these slots, and returns the slots of those retained.
    fn kept(snapshots: &mut Snapshots<KeyValue>, below: impl IntoIterator<Item = u64>) -> Vec<u64> {
        for below in below.into_iter().map(Slot) {
            let from = snapshots.retain(Snapshot::new(below, vec![0; 10]).id(), None);
            let oldest = snapshots
                .durable
                .front()
                .filter(|_| snapshots.durable.len() > 1);
            assert_eq!(from, oldest.map_or(Slot(0), |oldest| oldest.name.below));
        }
        let kept = snapshots.durable.iter();
        kept.map(|held| held.name.below.0).collect()
    }

    #[test]
    fn fetched_snapshot_is_retained_for_a_bounded_time() {
        let (mut snapshots, mut probe) = (Snapshots::default(), FullProbe::default());
        assert_eq!(kept(&mut snapshots, [1, 2, 3]), [2, 3]);
        snapshots.durable[0].on_fetch(&mut probe);
        snapshots.durable[1].on_fetch(&mut probe);
        assert_eq!(kept(&mut snapshots, 4..=10), [2, 3, 9, 10]);
        snapshots.durable[1].on_fetch(&mut probe);
        assert_eq!(
            kept(&mut snapshots, [11, 12]),
            [3, 11, 12],
            "retention is bounded"
        );
        assert_eq!(
            kept(&mut snapshots, [12]),
            [3, 11, 12],
            "a repeated snapshot expires no other"
        );
    }
}
