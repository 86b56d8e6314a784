//! Byte-addressable persistent memory: stores, cache-line flushes and fences on a mapped file.
//!
//! The memory is a file in the node's directory, as on a DAX file system. The node creates, fills,
//! reads, renames and removes it with ordinary [`DiskOp`]s. The host maps it at the first
//! [`MemoryOp`]. From then on the node must not change it with [`DiskOp::Write`] or
//! [`DiskOp::Truncate`].
//!
//! | to | request | completion |
//! |---|---|---|
//! | load | [`DiskOp::Read`] | The data, or [`DiskError::Io`](crate::files::DiskError::Io) if a line is poisoned. |
//! | store | [`MemoryOp::Store`] | None. |
//! | flush | [`MemoryOp::Flush`] | None. |
//! | fence | [`fence`] | Like an fsync. It can fail if the host emulates it with `msync`. |
//!
//! # Guarantees
//!
//! - The stores and flushes of a step are performed in order, before any fence of that step.
//! - A store is durable once its line was flushed after it, and a later fence has *completed*. To
//!   order two stores, wait for the fence between them.
//! - After a power loss, any subset of the aligned [words](WORD_BYTES) that are not durable
//!   survives. This is the crash model of PoWER (LeBlanc et al., OSDI '25).
//! - A process kill loses no store, and makes none durable.

use crate::files::{Bytes, DiskOp, FileName};

/// The size of an atomic store in bytes. It is atomic only at a multiple of this offset.
pub const WORD_BYTES: u64 = 8;

/// The size of a cache line in bytes: the unit of flushing and of poisoning.
pub const LINE_BYTES: u64 = 64;

/// An operation on a mapped file. Its range must lie within the file.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum MemoryOp {
    /// Copies `data` into the memory. Later reads see it.
    Store {
        /// The mapped file.
        file: FileName,
        /// The offset of the first byte.
        offset: u64,
        /// The bytes to store.
        data: Bytes,
    },
    /// Starts to write back every line that overlaps the range.
    Flush {
        /// The mapped file.
        file: FileName,
        /// The offset of the first byte.
        offset: u64,
        /// The number of bytes.
        length: u64,
    },
}

/// Returns the operation that makes the flushed stores to the mapped `file` durable.
#[must_use]
pub const fn fence(file: FileName) -> DiskOp {
    DiskOp::Sync(file)
}
