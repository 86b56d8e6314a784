//! The sector format of a group: a header and up to 484 payload bytes. The checksum includes the
//! sector's position, so it detects misdirected writes.

use crc_fast::crc32_iscsi;

use crate::config::SECTOR;

/// The maximum payload of a sector, in bytes.
pub(crate) const PAYLOAD_BYTES: usize = SECTOR - HEADER_BYTES;
const HEADER_BYTES: usize = 28;
/// The maximum number of sectors in a group.
pub(crate) const MAX_GROUP_SECTORS: u32 = u16::MAX as u32;

/// The header fields of a sector of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SectorHeader {
    /// The number of the sector's group.
    pub group: u64,
    /// The highest group known to be synced when the sector was written.
    pub synced: u64,
    /// The sector's index in its group, from 0.
    pub index: u16,
    /// The number of sectors in the group.
    pub count: u16,
}

/// The result of decoding a sector.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Sector<'a> {
    /// All zeros: the sector was never written, or the write was lost.
    Zero,
    /// Neither all zeros nor valid.
    Invalid,
    /// A valid sector, with its header and payload.
    Valid(SectorHeader, &'a [u8]),
}

/// A sector that was never written.
const ZEROS: [u8; SECTOR] = [0; SECTOR];

impl<'a> Sector<'a> {
    /// Decodes and verifies sector `index` of `segment`. Index 0 is the segment's header.
    pub(crate) fn read(segment: u64, index: u32, bytes: &'a [u8]) -> Self {
        if bytes.len() != SECTOR {
            return Self::Invalid;
        }
        if is_zero(bytes) {
            return Self::Zero;
        }
        if bytes[..4] != checksum(segment, index, &bytes[4..]).to_le_bytes() {
            return Self::Invalid;
        }
        Self::unverified(bytes)
    }

    /// Like [`read`](Self::read), in a file that held the segment `reused_from` before, unless that is 0. A sector of
    /// that segment was never written by this one.
    pub(crate) fn read_reused(segment: u64, reused_from: u64, index: u32, bytes: &'a [u8]) -> Self {
        match Self::read(segment, index, bytes) {
            Self::Invalid
                if reused_from > 0 && Self::read(reused_from, index, bytes) != Self::Invalid =>
            {
                Self::Zero
            }
            sector => sector,
        }
    }

    /// Decodes a sector without verifying its checksum.
    pub(crate) fn unverified(bytes: &'a [u8]) -> Self {
        let head = SectorHeader {
            group: u64_at(bytes, 4),
            synced: u64_at(bytes, 12),
            index: u16_at(bytes, 20),
            count: u16_at(bytes, 22),
        };
        let used = usize::from(u16_at(bytes, 24));
        if used > PAYLOAD_BYTES
            || head.index >= head.count
            || head.group == 0
            || head.synced >= head.group
            || u16_at(bytes, 26) != 0
        {
            return Self::Invalid;
        }
        Self::Valid(head, &bytes[HEADER_BYTES..HEADER_BYTES + used])
    }
}

/// Whether a sector counts as all zeros. One corrupt byte is tolerated, because every written
/// sector has at least two non-zero bytes.
pub(crate) fn is_zero(sector: &[u8]) -> bool {
    sector == ZEROS || sector.iter().filter(|byte| **byte != 0).nth(1).is_none()
}

/// Stores the checksum of bytes 4..512 in bytes 0..4 of a file header or promise copy.
pub(crate) fn write_checksum(sector: &mut [u8]) {
    let sum = crc32_iscsi(&sector[4..]);
    sector[..4].copy_from_slice(&sum.to_le_bytes());
}

/// The magic number of a segment header.
pub(crate) const SEGMENT_MAGIC: &[u8; 4] = b"SLG4";
/// The magic number of a segment whose file still has sectors of an earlier segment.
pub(crate) const REUSED_SEGMENT_MAGIC: &[u8; 4] = b"SLG5";
/// The magic numbers of all segment formats that are read. `SLG2` has no block alignment.
pub(crate) const SEGMENT_MAGICS: [&[u8; 4]; 4] =
    [b"SLG2", b"SLG3", SEGMENT_MAGIC, REUSED_SEGMENT_MAGIC];
/// The magic number of a promise copy.
pub(crate) const PROMISE_MAGIC: &[u8; 4] = b"SPR2";
/// The magic number of a snapshot.
pub(crate) const SNAPSHOT_MAGIC: &[u8; 4] = b"SSN1";
/// The magic number of a snapshot whose file may continue after the state.
pub(crate) const PADDED_SNAPSHOT_MAGIC: &[u8; 4] = b"SSN2";
/// The magic number of a partly received snapshot.
pub(crate) const PARTIAL_SNAPSHOT_MAGIC: &[u8; 4] = b"SPT1";
/// The magic number of a ring's header.
pub(crate) const RING_MAGIC: &[u8; 4] = b"SRG1";

/// Whether an intact header has a magic number that this version does not know.
///
/// The header of another kind of file is corruption instead: a misdirected write put it there.
pub(crate) fn has_unknown_magic(header: &[u8]) -> bool {
    let known = [
        PROMISE_MAGIC,
        SNAPSHOT_MAGIC,
        PADDED_SNAPSHOT_MAGIC,
        PARTIAL_SNAPSHOT_MAGIC,
        RING_MAGIC,
    ];
    let mut known = known.iter().chain(&SEGMENT_MAGICS);
    !known.any(|magic| header[4..8] == **magic)
}

/// Whether a file header or promise copy has the right length and checksum.
pub(crate) fn has_valid_checksum(sector: &[u8]) -> bool {
    sector.len() == SECTOR && sector[..4] == crc32_iscsi(&sector[4..]).to_le_bytes()
}

/// Returns the number of sectors that `payload` bytes occupy.
pub(crate) fn sectors_for(payload: usize) -> u32 {
    u32::try_from(payload.div_ceil(PAYLOAD_BYTES))
        .expect("a group fits in a segment, which is at most 2^28 bytes")
}

/// Appends the sectors of a group that starts at sector `first` of `segment`. `payload` must not be
/// empty.
pub(crate) fn put_group(
    out: &mut Vec<u8>,
    segment: u64,
    first: u32,
    group: u64,
    synced: u64,
    payload: &[u8],
) {
    let count =
        u16::try_from(sectors_for(payload.len())).expect("a group has at most GROUP_MAX sectors");
    out.reserve(usize::from(count) * SECTOR);
    // The chunks come first in the zip, so that a group of maximum size cannot overflow the index.
    for (piece, index) in payload.chunks(PAYLOAD_BYTES).zip(0u16..) {
        let start = out.len();
        out.resize(start + SECTOR, 0);
        let sector = &mut out[start..];
        sector[4..12].copy_from_slice(&group.to_le_bytes());
        sector[12..20].copy_from_slice(&synced.to_le_bytes());
        sector[20..22].copy_from_slice(&index.to_le_bytes());
        sector[22..24].copy_from_slice(&count.to_le_bytes());
        let used = u16::try_from(piece.len()).expect("a sector's payload is at most 484 bytes");
        sector[24..26].copy_from_slice(&used.to_le_bytes());
        sector[HEADER_BYTES..HEADER_BYTES + piece.len()].copy_from_slice(piece);
        let sum = checksum(segment, first + u32::from(index), &sector[4..]);
        sector[..4].copy_from_slice(&sum.to_le_bytes());
    }
}

/// Returns the payload of a group that [`put_group`] encoded.
pub(crate) fn payload_of(sectors: &[u8]) -> Vec<u8> {
    let mut payload = Vec::with_capacity(sectors.len());
    for sector in sectors.as_chunks::<SECTOR>().0 {
        let used = usize::from(u16_at(sector, 24)).min(PAYLOAD_BYTES);
        payload.extend_from_slice(&sector[HEADER_BYTES..HEADER_BYTES + used]);
    }
    payload
}

fn checksum(segment: u64, index: u32, rest: &[u8]) -> u32 {
    // Copying the sector is faster than computing the checksum over two slices.
    let mut placed = [0; 12 + SECTOR - 4];
    placed[..8].copy_from_slice(&segment.to_le_bytes());
    placed[8..12].copy_from_slice(&index.to_le_bytes());
    placed[12..].copy_from_slice(rest);
    crc32_iscsi(&placed)
}

pub(crate) fn u64_at(bytes: &[u8], at: usize) -> u64 {
    bytes[at..]
        .first_chunk()
        .map_or(0, |chunk| u64::from_le_bytes(*chunk))
}

pub(crate) fn u16_at(bytes: &[u8], at: usize) -> u16 {
    bytes[at..]
        .first_chunk()
        .map_or(0, |chunk| u16::from_le_bytes(*chunk))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(payload: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        put_group(&mut out, 3, 5, 9, 8, payload);
        out
    }

    #[test]
    fn group_of_two_sectors_round_trips() {
        let payload: Vec<u8> = (0..=255).cycle().take(PAYLOAD_BYTES + 1).collect();
        let bytes = group(&payload);
        assert_eq!(bytes.len(), 2 * SECTOR);
        let head = SectorHeader {
            group: 9,
            synced: 8,
            index: 0,
            count: 2,
        };
        assert_eq!(
            Sector::read(3, 5, &bytes[..SECTOR]),
            Sector::Valid(head, &payload[..PAYLOAD_BYTES])
        );
        assert_eq!(
            Sector::read(3, 6, &bytes[SECTOR..]),
            Sector::Valid(SectorHeader { index: 1, ..head }, &payload[PAYLOAD_BYTES..])
        );
        assert_eq!(payload_of(&bytes), payload);
    }

    #[test]
    fn group_of_maximum_size_round_trips() {
        let payload = vec![7; MAX_GROUP_SECTORS as usize * PAYLOAD_BYTES];
        assert_eq!(payload_of(&group(&payload)), payload);
    }

    #[test]
    fn misdirected_sector_is_invalid() {
        let bytes = group(b"x");
        assert_eq!(Sector::read(3, 6, &bytes), Sector::Invalid);
        assert_eq!(Sector::read(4, 5, &bytes), Sector::Invalid);
    }

    #[test]
    fn bit_flip_invalidates_a_written_sector_but_not_a_zero_sector() {
        assert_eq!(Sector::read(3, 5, &[0; SECTOR]), Sector::Zero);
        let written = group(b"x");
        for (bytes, read) in [(&written[..], Sector::Invalid), (&ZEROS, Sector::Zero)] {
            for at in 0..SECTOR * 8 {
                let mut bad = bytes.to_vec();
                bad[at / 8] ^= 1 << (at % 8);
                assert_eq!(Sector::read(3, 5, &bad), read, "bit {at}");
            }
        }
    }
}
