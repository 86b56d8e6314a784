//! Tracks superseded accepts in the log, to decide when to rewrite the uncommitted slots.

use std::hash::{Hash, Hasher};

use synod_assert::limit;

use crate::command::Value;
use crate::ids::Lsn;

/// The number of segments of superseded accepts that are tolerated, in addition to the size of the
/// last rewrite.
const MAX_SUPERSEDED_SEGMENTS: u64 = 8;

/// An estimate of the log space taken by accepts that a higher ballot has superseded.
#[derive(Clone, Debug, Default)]
pub(super) struct SupersededAccepts {
    /// The bytes of superseded accepts since the last rewrite or periodic snapshot.
    bytes: u64,
    /// Whether an accept that supersedes another awaits an fsync, which costs at least a block.
    has_unsynced: bool,
    /// The bytes of the values in the last rewrite.
    pub(super) rewritten_bytes: u64,
    /// The last record of the rewrite in progress, until that record is durable.
    pub(super) last_rewritten_record: Option<Lsn>,
}

/// Excluded from the replica's hash, because peers and clients cannot observe log cleaning.
impl Hash for SupersededAccepts {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl SupersededAccepts {
    /// Counts an accept of `value` that was superseded.
    pub(super) fn add(&mut self, value: &Value) {
        self.bytes += value.0.len() as u64;
        self.has_unsynced = true;
    }

    /// Counts a block of `block_bytes` if the completed fsync covered a superseding accept.
    pub(super) fn on_durable(&mut self, block_bytes: u32) {
        if std::mem::take(&mut self.has_unsynced) {
            self.bytes += u64::from(block_bytes);
        }
    }

    /// Whether the superseded accepts exceed the limit for segments of `segment_bytes`.
    pub(super) fn exceeds_limit(&self, segment_bytes: u32) -> bool {
        limit!(
            "superseded-bytes",
            MAX_SUPERSEDED_SEGMENTS * u64::from(segment_bytes),
            64..=4096
        )
        .is_exceeded_by(self.bytes.saturating_sub(self.rewritten_bytes))
    }

    /// Resets the count, because a snapshot is coming that lets the old segments be deleted.
    pub(super) const fn reset(&mut self) {
        self.bytes = 0;
    }
}
