//! The data that a replica has lost to corruption. Only such a loss excuses a halt or a stall.
//!
//! The simulator knows which sectors it has corrupted.
//! [`Reader::data_loss`](crate::process::Reader::data_loss) tells it what they held.

use synod_port::files::FileName;

/// A file on a disk that has injected corruption.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct StoredFile {
    /// The name under which a process sees the file.
    pub name: FileName,
    /// The content, including the corrupt sectors. If a disk has unsynced writes, a reader is asked
    /// twice: with the durable content, and with what a boot would read without a power loss.
    pub content: Vec<u8>,
    /// The indices of the corrupt or unreadable 512-byte sectors, in ascending order.
    pub corrupt_sectors: Vec<u32>,
}

impl StoredFile {
    /// Creates the description of a file.
    #[must_use]
    pub const fn new(name: FileName, content: Vec<u8>, corrupt_sectors: Vec<u32>) -> Self {
        Self {
            name,
            content,
            corrupt_sectors,
        }
    }

    /// Returns whether any sector is corrupt.
    #[must_use]
    pub const fn is_corrupt(&self) -> bool {
        !self.corrupt_sectors.is_empty()
    }
}

/// Data of which a replica's disk has no intact copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum DataLoss {
    /// Accepts that a quorum may have counted. The replica must keep running, but may stay out of
    /// quorums until its peers have repaired it.
    Accepts {
        /// The last epoch in which the replica can have accepted. It must vote in any later one.
        last_epoch: u64,
    },
    /// Data that peers cannot restore, so the replica may halt. The text completes "r1 has lost",
    /// as in `"its promise"`.
    Irreparable(&'static str),
}

impl DataLoss {
    /// The loss that any corruption means in files of an unknown format.
    pub const UNKNOWN: Self = Self::Irreparable("synced data");
}
