//! The snapshots that a replica retains, saves and downloads.

use std::collections::VecDeque;

use synod_port::files::Bytes;

use crate::bugs::Bug;
use crate::ids::{NodeId, Slot};
use crate::message::Message;
use crate::probe::Probe;
use crate::snapshot::{Snapshot, SnapshotId};

/// The replica's snapshots, and the counters that decide when it takes the next.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Snapshots {
    /// The snapshots that are retained for peers, oldest first.
    pub(super) durable: VecDeque<RetainedSnapshot>,
    /// The snapshot that has been handed to the disk and is not durable yet.
    pub(super) saving: Option<RetainedSnapshot>,
    pub(super) download: Option<Download>,
    /// A snapshot must reach at least this slot to replace corrupt data.
    pub(super) replacement_index: Option<Slot>,
    /// The bytes of the values that were applied since a snapshot was last due.
    pub(super) applied_bytes: u64,
}

/// The number of newest snapshots that are retained, with the values since the oldest of them.
const RETAINED_SNAPSHOTS: u32 = 2;
/// A snapshot that a peer is fetching, and the values after it, are retained until more than this
/// many snapshots have been taken since the peer's last request.
const RETAINED_WHILE_FETCHED: u32 = 8;
/// A download has stalled after this many unanswered requests in a row, or two per peer if that is
/// more.
const MAX_UNANSWERED_REQUESTS: usize = 8;

/// A snapshot in memory.
#[derive(Clone, Hash, Debug)]
pub(super) struct RetainedSnapshot {
    pub(super) name: SnapshotId,
    pub(super) snapshot: Snapshot,
    /// The number of further snapshots that this snapshot survives.
    remaining_lifetime: u32,
}

impl RetainedSnapshot {
    /// Returns up to `max_bytes` bytes from offset `at`, which must be within the snapshot. Extends
    /// the snapshot's retention, because the peer will ask for more.
    pub(super) fn read_chunk<P: Probe>(
        &mut self,
        at: usize,
        max_bytes: usize,
        probe: &mut P,
    ) -> Bytes {
        if probe.flip(Bug::FetchedSnapshotDropped, true, false) {
            self.remaining_lifetime = RETAINED_WHILE_FETCHED;
        }
        let rest = &self.snapshot.state[at..];
        rest[..rest.len().min(max_bytes)].into()
    }
}

/// A snapshot that is being fetched in chunks.
#[derive(Clone, Hash, Debug)]
pub(super) struct Download {
    pub(super) name: SnapshotId,
    pub(super) bytes: Vec<u8>,
    /// The peer that sent the latest chunk since startup.
    pub(super) last_sender: Option<NodeId>,
    /// The number of requests since the latest chunk arrived.
    pub(super) unanswered: usize,
    /// Whether the download has stalled and is being retried a last time.
    pub(super) is_last_chance: bool,
}

impl Download {
    /// Whether the download has stalled: each of the `peers` peers was asked repeatedly without
    /// result.
    pub(super) fn is_stalled(&self, peers: usize) -> bool {
        self.unanswered >= MAX_UNANSWERED_REQUESTS.max(2 * peers)
    }
}

impl From<Snapshot> for RetainedSnapshot {
    fn from(snapshot: Snapshot) -> Self {
        let name = SnapshotId {
            below: snapshot.below,
            length: snapshot.state.len() as u64,
            sum: snapshot.sum,
        };
        Self {
            name,
            snapshot,
            remaining_lifetime: RETAINED_SNAPSHOTS - 1,
        }
    }
}

impl Snapshots {
    /// Returns the next request of a replica whose commit index is `from`: the next chunk of the
    /// download, or a plain catch-up request if there is no download or it has stalled.
    pub(super) fn next_request(&mut self, from: Slot, peers: usize) -> Message {
        self.download
            .take_if(|download| download.name.below <= from);
        match &mut self.download {
            Some(download) if !download.is_stalled(peers) => {
                download.unanswered += 1;
                Message::FetchSnapshot {
                    below: download.name.below,
                    at: download.bytes.len() as u64,
                }
            }
            _ => Message::CatchUp { from },
        }
    }

    /// Retains a new snapshot and drops the expired snapshots. Returns the first slot whose value
    /// must still be kept.
    pub(super) fn retain(&mut self, held: Snapshot) -> Slot {
        // A snapshot at the same slot is taken again when it replaces a corrupt file.
        let again = self
            .durable
            .iter()
            .position(|known| known.name.below == held.below);
        if let Some(again) = again {
            self.durable.remove(again);
        } else {
            self.durable.retain_mut(|known| {
                let stays = known.remaining_lifetime > 0;
                known.remaining_lifetime = known.remaining_lifetime.saturating_sub(1);
                stays
            });
        }
        self.durable.push_back(held.into());
        let oldest = self.durable.front().filter(|_| self.durable.len() > 1);
        oldest.map_or(Slot(0), |oldest| oldest.name.below)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::FullProbe;

    #[test]
    fn stalled_download_falls_back_to_catch_up() {
        let name = SnapshotId {
            below: Slot(9),
            length: 10,
            sum: 0,
        };
        let mut snapshots = Snapshots {
            download: Some(Download {
                name,
                bytes: vec![1],
                last_sender: Some(NodeId(1)),
                unanswered: 0,
                is_last_chance: false,
            }),
            ..Snapshots::default()
        };
        let more = Message::FetchSnapshot {
            below: Slot(9),
            at: 1,
        };
        for _ in 0..MAX_UNANSWERED_REQUESTS {
            assert_eq!(snapshots.next_request(Slot(2), 2), more);
        }
        let catch_up = Message::CatchUp { from: Slot(2) };
        assert_eq!(snapshots.next_request(Slot(2), 2), catch_up);
    }

    /// Adds a 10-byte snapshot at each of these slots, and returns the slots of those retained.
    fn kept(snapshots: &mut Snapshots, below: impl IntoIterator<Item = u64>) -> Vec<u64> {
        for below in below.into_iter().map(Slot) {
            let from = snapshots.retain(Snapshot::new(below, vec![0; 10]));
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
        snapshots.durable[0].read_chunk(0, 4, &mut probe);
        snapshots.durable[1].read_chunk(8, 4, &mut probe);
        assert_eq!(kept(&mut snapshots, 4..=10), [2, 3, 9, 10]);
        snapshots.durable[1].read_chunk(4, 4, &mut probe);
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
