//! The content of one sector.
//!
//! Contents are immutable, and are shared between the visible state, the durable state, in-flight
//! fsyncs and clones of the disk.

use std::ops::Range;
use std::rc::Rc;

/// The size of a sector in bytes. A sector becomes durable atomically.
pub const SECTOR: usize = 512;

/// [`SECTOR`], for arithmetic with offsets.
pub(super) const SECTOR_BYTES: u64 = SECTOR as u64;

/// A sector of zeros.
pub(super) static ZEROS: [u8; SECTOR] = [0; SECTOR];

/// Identifies one injected corruption. Never reused on the same disk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct CorruptionId(pub u32);

/// Marks a sector's content as corrupted. Overwriting only part of the sector keeps the mark.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct CorruptionMark {
    pub id: CorruptionId,
    /// Whether reads fail until the whole sector is overwritten.
    pub unreadable: bool,
    /// A bit for each affected 8-byte word. Only in a mapped file are these fewer than all.
    pub words: u64,
}

impl CorruptionMark {
    /// Whether a read of these bytes of the sector fails. The range must not be empty.
    pub const fn fails_read(&self, bytes: Range<usize>) -> bool {
        self.unreadable && self.words & words_in(bytes) != 0
    }
}

/// Returns a bit for each 8-byte word of a sector that overlaps `bytes`, which must not be empty.
pub(super) const fn words_in(bytes: Range<usize>) -> u64 {
    (u64::MAX << (bytes.start / 8)) & (u64::MAX >> (64 - bytes.end.div_ceil(8)))
}

/// The content of a sector that is not sparse.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct SectorData {
    pub bytes: [u8; SECTOR],
    /// The injected corruption, if any.
    pub corruption: Option<CorruptionMark>,
}

/// A sector's content. `None` is a sparse sector, which reads as zeros.
pub(super) type Sector = Option<Rc<SectorData>>;

pub(super) fn bytes_of(sector: &Sector) -> &[u8; SECTOR] {
    sector.as_ref().map_or(&ZEROS, |block| &block.bytes)
}

/// Returns an uncorrupted sector with these bytes.
pub(super) fn sector_from_bytes(bytes: &[u8; SECTOR]) -> Sector {
    if *bytes == ZEROS {
        None
    } else {
        Some(Rc::new(SectorData {
            bytes: *bytes,
            corruption: None,
        }))
    }
}

/// Returns a copy of `old` with `bytes` written at offset `within`.
pub(super) fn patched(old: &Sector, within: usize, bytes: &[u8]) -> Sector {
    let mut block = old.as_deref().cloned().unwrap_or(SectorData {
        bytes: ZEROS,
        corruption: None,
    });
    block.bytes[within..within + bytes.len()].copy_from_slice(bytes);
    Some(Rc::new(block))
}

/// Whether reading the sector fails.
pub(super) fn unreadable(sector: &Sector) -> bool {
    sector
        .as_ref()
        .is_some_and(|block| block.corruption.is_some_and(|flaw| flaw.unreadable))
}

/// The number of sectors that `bytes` bytes take.
pub(super) const fn sectors_in(bytes: u64) -> u64 {
    bytes.div_ceil(SECTOR_BYTES)
}
