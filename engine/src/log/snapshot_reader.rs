//! Reads the chunks of snapshot files that peers request.
//!
//! One read fetches an *extent* of several chunks, and the latest extents stay in memory. A
//! transfer therefore waits for the disk once per extent, and not once per chunk.

use std::collections::VecDeque;
use std::ops::Range;

use synod_assert::{Limit, limit};
use synod_port::files::{DiskOk, OpId};

use crate::ids::NodeId;
use crate::log::disk::{Disk, DiskResult};
use crate::log::snapshot_file::SnapshotFile;
use crate::snapshot::SnapshotChunk;

/// The most bytes in an extent, unless one chunk is larger.
const MAX_EXTENT_BYTES: Limit<u64> = limit!("extent-bytes", 1 << 18, 1..=4096);
/// The most chunks in an extent.
const MAX_EXTENT_CHUNKS: Limit<u64> = limit!("extent-chunks", 64, 1..=4);
/// The most extents that stay in memory.
const MAX_EXTENTS: Limit<usize> = limit!("extents", 16, 1..=2);
/// Up to this many times as many extents are being read, which covers more than one peer's window of requests.
/// Fixed: the limit that it multiplies varies.
const READING_FACTOR: usize = 5;
/// The most requests that wait for one read. A peer repeats a request that was dropped.
const MAX_WAITING: Limit<usize> = limit!("extent-waiters", 256, 1..=1);
/// The maximum size of a chunk in bytes, for any configuration.
const MAX_CHUNK_BYTES: Limit<u64> =
    limit!("snapshot-chunk-bytes", 1 << 26, 512..=2048, per_replica);

/// Answers requests for chunks, from memory or by reading the file.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotReader {
    chunk_bytes: u64,
    /// Oldest first.
    extents: VecDeque<Extent>,
}

#[derive(Clone, Debug)]
struct Extent {
    file: SnapshotFile,
    /// The offsets in the snapshot's state.
    range: Range<u64>,
    content: Content,
}

#[derive(Clone, Debug)]
enum Content {
    /// The running read, and the peer and the offsets of each request that waits for it.
    Reading(OpId, Vec<(NodeId, Range<u64>)>),
    Verified(Vec<u8>),
}

impl Extent {
    fn chunk(&self, state: &[u8], range: &Range<u64>) -> SnapshotChunk {
        let index = |at| usize::try_from(at - self.range.start).expect("an extent is in memory");
        SnapshotChunk {
            of: self.file.id,
            at: range.start,
            bytes: state[index(range.start)..index(range.end)].into(),
        }
    }
}

impl SnapshotReader {
    pub(crate) fn new(chunk_bytes: u32) -> Self {
        Self {
            chunk_bytes: MAX_CHUNK_BYTES.cap(chunk_bytes.into()),
            extents: VecDeque::new(),
        }
    }

    /// Fetches the chunk of `file` at offset `at`, which must be within the state, for peer `to`.
    /// Returns the chunk if it is in memory.
    pub(crate) fn request(
        &mut self,
        to: NodeId,
        file: SnapshotFile,
        at: u64,
        disk: &mut Disk<'_>,
    ) -> Option<SnapshotChunk> {
        let chunks = |count: u64| at..file.id.length.min(at + count * self.chunk_bytes);
        let wanted = chunks(1);
        let covering = self.extents.iter_mut().find(|extent| {
            extent.file == file && extent.range.start <= at && wanted.end <= extent.range.end
        });
        if let Some(extent) = covering {
            if let Content::Verified(state) = &extent.content {
                return Some(extent.chunk(state, &wanted));
            }
            if let Content::Reading(_, waiting) = &mut extent.content
                && !MAX_WAITING.is_reached_by(waiting.len())
                && !waiting.contains(&(to, wanted.clone()))
            {
                waiting.push((to, wanted));
            }
            return None;
        }
        let rest = (file.id.length - at).next_multiple_of(self.chunk_bytes);
        let range = chunks(
            MAX_EXTENT_CHUNKS
                .cap(MAX_EXTENT_BYTES.cap(rest) / self.chunk_bytes)
                .max(1),
        );
        if !self.evict() && MAX_EXTENTS.is_reached_by(self.extents.len() / READING_FACTOR) {
            return None;
        }
        let read = disk.submit(file.read_op(&range));
        self.extents.push_back(Extent {
            file,
            range,
            content: Content::Reading(read, vec![(to, wanted)]),
        });
        None
    }

    /// Drops the oldest verified extent if the limit is reached. Returns whether there is room for another.
    fn evict(&mut self) -> bool {
        let is_verified = |extent: &Extent| matches!(extent.content, Content::Verified(_));
        !MAX_EXTENTS.is_reached_by(self.extents.len())
            || self
                .extents
                .iter()
                .position(is_verified)
                .and_then(|oldest| self.extents.remove(oldest))
                .is_some()
    }

    /// Handles a completion, and returns the chunks to send with their recipients, or the file if
    /// the read failed or found corruption. Ignores the operations of other components.
    pub(crate) fn on_disk(
        &mut self,
        op: OpId,
        result: &DiskResult,
    ) -> Option<Result<Vec<(NodeId, SnapshotChunk)>, SnapshotFile>> {
        let is_read =
            |extent: &Extent| matches!(extent.content, Content::Reading(read, _) if read == op);
        let index = self.extents.iter().position(is_read)?;
        let extent = &mut self.extents[index];
        let state = match result {
            Ok(DiskOk::Data(sectors)) => extent.file.decode_range(&extent.range, sectors),
            _ => None,
        };
        let Some(state) = state else {
            return self.extents.remove(index).map(|failed| Err(failed.file));
        };
        let Content::Reading(_, waiting) = &extent.content else {
            return None;
        };
        let chunk = |(to, range): &(NodeId, Range<u64>)| (*to, extent.chunk(&state, range));
        let chunks = waiting.iter().map(chunk).collect();
        extent.content = Content::Verified(state);
        if self.extents.len() > MAX_EXTENTS.get() {
            self.evict();
        }
        Some(Ok(chunks))
    }

    /// Drops the extents of the files for which `is_kept` is false.
    pub(crate) fn retain(&mut self, is_kept: impl Fn(&SnapshotFile) -> bool) {
        self.extents.retain(|extent| is_kept(&extent.file));
    }

    /// Returns the bytes of all extents.
    pub(crate) fn accounted_bytes(&self) -> u64 {
        let extents = self.extents.iter();
        extents.map(|it| it.range.end - it.range.start).sum()
    }
}
