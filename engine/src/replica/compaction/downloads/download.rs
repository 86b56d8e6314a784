//! A snapshot that is being fetched from a peer. Its bytes are decoded as they arrive, and not
//! kept.

use synod_assert::{Limit, limit};

use super::chunk_window::ChunkWindow;
use crate::ids::NodeId;
use crate::message::Message;
use crate::roles::executor::snapshot_loader::SnapshotLoader;
use crate::snapshot::{SnapshotId, extend_checksum};
use crate::streaming::StreamingStateMachine;

/// A download has stalled after this many unanswered requests in a row, or two per peer if that is
/// more.
const MAX_UNANSWERED_REQUESTS: Limit<usize> = limit!("download-retries", 8, 1..=6);

/// A snapshot that is being fetched in chunks.
#[derive(Clone, Hash, Debug)]
pub(super) struct Download<M> {
    pub(super) name: SnapshotId,
    /// The length of the prefix that has arrived.
    pub(super) received: u64,
    /// The CRC-32C of that prefix.
    pub(super) sum: u32,
    pub(super) loader: SnapshotLoader<M>,
    pub(super) window: ChunkWindow,
    /// The peer that sent the latest chunk, or `None` if that chunk came from a file.
    pub(super) last_sender: Option<NodeId>,
    /// The number of times that the next chunk was requested.
    pub(super) unanswered: usize,
    /// Whether the download has stalled and is being retried a last time.
    pub(super) is_last_chance: bool,
    /// Whether the disk is behind with the received chunks, so that only a timeout requests more.
    pub(super) is_throttled: bool,
}

impl<M> Download<M> {
    pub(super) fn new(name: SnapshotId, sender: Option<NodeId>) -> Self {
        Self {
            name,
            received: 0,
            sum: 0,
            loader: SnapshotLoader::default(),
            window: ChunkWindow::default(),
            last_sender: sender,
            unanswered: 0,
            is_last_chance: false,
            is_throttled: false,
        }
    }

    /// Whether the download has stalled: each of the `peers` peers was asked repeatedly without
    /// result. The last retry asks each peer only once, because every dead peer costs a timeout
    /// while a quorum may be waiting for this replica.
    pub(super) fn is_stalled(&self, peers: usize) -> bool {
        if self.is_last_chance {
            self.unanswered >= peers
        } else {
            MAX_UNANSWERED_REQUESTS.is_reached_by(self.unanswered) && self.unanswered >= 2 * peers
        }
    }

    /// Gives up the requests in flight, and returns the request for the next chunk alone.
    pub(super) fn retry(&mut self) -> Message {
        self.unanswered += 1;
        self.window.restart();
        self.request(self.received)
    }

    /// Returns the request for the chunk at offset `at`.
    pub(super) const fn request(&self, at: u64) -> Message {
        let below = self.name.below;
        Message::FetchSnapshot { below, at }
    }
}

impl<M: StreamingStateMachine> Download<M> {
    /// Extends the received prefix. `current` is the state machine in use.
    pub(super) fn append(&mut self, current: &M, bytes: &[u8]) {
        self.received += bytes.len() as u64;
        self.sum = extend_checksum(self.sum, bytes);
        self.loader.push(current, bytes);
    }
}
