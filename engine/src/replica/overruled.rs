//! How much of the log is votes that were cast anew, and so when what is open is to be written once more.

use std::hash::{Hash, Hasher};

use crate::command::Value;
use crate::ids::Lsn;

/// So many segments of votes that were cast anew are borne, and as much more as it took to rewrite what was open.
const SEGMENTS_MAX: u64 = 8;

/// How much of the log is overruled.
#[derive(Clone, Debug, Default)]
pub(super) struct Overruled {
    /// Bytes of the votes that were cast anew since a snapshot was due, or what is open was rewritten.
    bytes: u64,
    /// One of them waits for the disk, where it takes a block at least.
    waits: bool,
    /// Bytes of the values that were rewritten last.
    pub(super) rewritten: u64,
    /// The last record of that, until it is durable.
    pub(super) last: Option<Lsn>,
}

/// When the log is cleaned is nothing that a peer or a client can tell.
impl Hash for Overruled {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Overruled {
    /// A vote for this value was replaced.
    pub(super) fn add(&mut self, value: &Value) {
        self.bytes += value.0.len() as u64;
        self.waits = true;
    }

    /// What was added since the last time is on the disk, in blocks of so many bytes.
    pub(super) fn on_durable(&mut self, block_bytes: u32) {
        if std::mem::take(&mut self.waits) {
            self.bytes += u64::from(block_bytes);
        }
    }

    /// Whether it is more than is borne, with segments of so many bytes.
    pub(super) fn is_too_much(&self, segment_bytes: u32) -> bool {
        self.bytes > SEGMENTS_MAX * u64::from(segment_bytes) + self.rewritten
    }

    /// A snapshot is due for what was applied: the log goes behind it anyway.
    pub(super) const fn forget(&mut self) {
        self.bytes = 0;
    }
}
