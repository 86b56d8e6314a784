//! The choice between the two kinds of log, which is made when a node is formatted.

/// The medium that holds a node's log and promise. Members of one cluster may differ in it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum LogMedium {
    /// Segment files that are made durable with fsync.
    #[default]
    Files,
    /// A [ring](super::ring) in a mapped file. The host's sink must
    /// [support memory operations](crate::io::Sink::supports_memory).
    PersistentMemory(RingSize),
}

/// The space for records in a ring: a multiple of 4 KiB, from 4 KiB to 4 GiB.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RingSize(u64);

/// The error for a size that no ring can be formatted with.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the size of a ring must be a multiple of 4 KiB, from 4 KiB to 4 GiB")]
#[non_exhaustive]
pub struct RingSizeError;

impl RingSize {
    /// Returns the size of `bytes` bytes.
    ///
    /// # Errors
    /// If the size is out of range, or not a multiple of 4 KiB.
    pub const fn from_bytes(bytes: u64) -> Result<Self, RingSizeError> {
        if bytes == 0 || bytes > 1 << 32 || !bytes.is_multiple_of(4096) {
            return Err(RingSizeError);
        }
        Ok(Self(bytes))
    }

    /// Returns the size in bytes.
    #[must_use]
    pub const fn bytes(self) -> u64 {
        self.0
    }
}
