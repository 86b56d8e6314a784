//! Decoding helpers for the sectors of log segments and snapshots.

use crc_fast::crc32_iscsi;
use synod_port::files::FileName;

pub(super) const SECTOR: usize = 512;
/// The maximum payload of a sector, in bytes.
pub(super) const PAYLOAD_MAX: usize = SECTOR - at::PAYLOAD;

/// The offsets of the fields in a sector of a group.
pub(super) mod at {
    pub const GROUP: usize = 4;
    pub const SYNCED: usize = 12;
    pub const INDEX: usize = 20;
    pub const COUNT: usize = 22;
    pub const USED: usize = 24;
    pub const PAYLOAD: usize = 28;
}

/// Verifies a sector's checksum. It also covers the segment number and the sector's index, so a
/// misdirected write fails it.
pub(super) fn has_valid_checksum(segment: u64, index: u32, sector: &[u8; SECTOR]) -> bool {
    let mut summed = [0; 8 + SECTOR];
    summed[8..].copy_from_slice(sector);
    summed[..8].copy_from_slice(&segment.to_le_bytes());
    summed[8..12].copy_from_slice(&index.to_le_bytes());
    crc32_iscsi(&summed).to_le_bytes() == sector[..4]
}

/// Whether a promise copy has the generation in the name of its `file`. A reused file starts with an older copy.
pub(super) fn is_own_promise(file: FileName, sector: &[u8]) -> bool {
    file.as_bytes()
        .get("promise-a-".len()..)
        .and_then(parse_decimal)
        == Some(u64_at(sector, 16))
}

/// Parses ASCII decimal digits.
pub(super) fn parse_decimal(digits: &[u8]) -> Option<u64> {
    digits.iter().try_fold(0u64, |number, digit| {
        let digit = digit.checked_sub(b'0').filter(|digit| *digit < 10)?;
        number.checked_mul(10)?.checked_add(u64::from(digit))
    })
}

pub(super) fn u64_at(bytes: &[u8], at: usize) -> u64 {
    bytes[at..]
        .first_chunk()
        .map_or(0, |bytes| u64::from_le_bytes(*bytes))
}

pub(super) fn u16_at(bytes: &[u8], at: usize) -> u16 {
    bytes[at..]
        .first_chunk()
        .map_or(0, |bytes| u16::from_le_bytes(*bytes))
}
