//! The files that the scrubber verifies. Nothing else reads them while the node runs.

use std::ops::Range;

use synod_port::files::FileName;

/// A file that should be intact, and its expected content.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ScrubTarget {
    pub file: FileName,
    pub content: ExpectedContent,
}

/// The expected content of a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ExpectedContent {
    /// A segment: its number and the groups that it holds.
    Segment(u64, Range<u64>),
    /// A snapshot: its number and the groups that it holds.
    Snapshot(u64, Range<u64>),
    /// A promise copy whose write counter is at least this number.
    Promise(u64),
}
