//! Log segments: their file names, their header, and the disk operations that prepare one.

use synod_port::files::{Bytes, DiskOp, FileName};

use crate::bugs::Bug;
use crate::config::{Config, SECTOR};
use crate::log::identity::Identity;
use crate::log::sector::{
    self, REUSED_SEGMENT_MAGIC, SEGMENT_MAGIC, SEGMENT_MAGICS, u16_at, u64_at,
};
use crate::probe::Probe;

/// The value of [`SegmentHeader::cut`] in a segment that voids no group.
pub(crate) const NO_CUT: u64 = u64::MAX;

/// The most zeros in one write.
/// Fixed: it only bounds the size of a buffer.
const ZEROING_BYTES: u64 = 4 << 20;

/// The first sector of a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SegmentHeader {
    pub identity: Identity,
    /// The segment's number.
    pub number: u64,
    /// The segment holds no group below this one.
    pub first: u64,
    /// The highest group known to be synced when the header was written.
    pub synced: u64,
    /// Every group above this one in lower-numbered segments is void.
    pub cut: u64,
    /// The number of sectors in the segment, including the header. A multiple of 8.
    pub sectors: u32,
    /// The alignment of the segment's groups.
    pub alignment: GroupAlignment,
    /// The segment that the log continues from, or 0. It lets recovery detect the loss of that
    /// file, and so of the cut in its header.
    pub previous: u64,
    /// For a segment written during a repair, the first file number of that boot; otherwise 0. The
    /// segment is valid only once a snapshot with this number or a higher one exists.
    pub provisional_since: u64,
    /// The segment whose sectors remain in the file until they are overwritten, or 0.
    pub reused_from: u64,
}

/// The alignment of groups: the number of sectors in a disk block. A power loss during a write may
/// destroy a whole block, so no two groups share one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct GroupAlignment(u32);

impl GroupAlignment {
    /// No alignment: a group may start at any sector.
    pub(crate) const SECTORS: Self = Self(1);

    pub(crate) const fn of(config: &Config) -> Self {
        Self(config.block_bytes / SECTOR as u32)
    }

    /// Rounds `sector` up to the next sector at which a group may start.
    pub(crate) const fn align(self, sector: u32) -> u32 {
        sector.next_multiple_of(self.0)
    }

    /// Fills the last block of `sectors` with zeros, which replace the old content of the file.
    pub(crate) fn pad(self, sectors: &mut Vec<u8>) {
        sectors.resize(sectors.len().next_multiple_of(self.0 as usize * SECTOR), 0);
    }

    /// Returns the sector at which a segment's first group starts, in the block after the header.
    pub(crate) const fn first_group_sector(self) -> u32 {
        self.align(1)
    }
}

impl SegmentHeader {
    /// Returns a placeholder for a corrupt or missing header. It cuts nothing and proves nothing
    /// synced.
    pub(crate) const fn unknown(number: u64) -> Self {
        Self {
            identity: Identity::UNKNOWN,
            number,
            first: 0,
            synced: 0,
            cut: NO_CUT,
            sectors: 0,
            alignment: GroupAlignment::SECTORS,
            previous: 0,
            provisional_since: 0,
            reused_from: 0,
        }
    }

    /// Whether this is the placeholder for a corrupt or missing header.
    pub(crate) const fn is_unknown(&self) -> bool {
        self.sectors == 0
    }

    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        let start = out.len();
        out.resize(start + SECTOR, 0);
        let sector = &mut out[start..];
        sector[4..8].copy_from_slice(match self.reused_from {
            0 => SEGMENT_MAGIC,
            _ => REUSED_SEGMENT_MAGIC,
        });
        self.identity.put(sector);
        sector[16..24].copy_from_slice(&self.number.to_le_bytes());
        sector[24..32].copy_from_slice(&self.first.to_le_bytes());
        sector[32..40].copy_from_slice(&self.synced.to_le_bytes());
        sector[40..48].copy_from_slice(&self.cut.to_le_bytes());
        let eighths = u16::try_from(self.sectors / 8)
            .expect("a valid configuration keeps a segment below 2^28 bytes");
        sector[50..52].copy_from_slice(&eighths.to_le_bytes());
        sector[52] = u8::try_from(self.alignment.0.trailing_zeros())
            .expect("a u32 has at most 32 trailing zeros");
        sector[72..80].copy_from_slice(&self.previous.to_le_bytes());
        sector[80..88].copy_from_slice(&self.provisional_since.to_le_bytes());
        sector[88..96].copy_from_slice(&self.reused_from.to_le_bytes());
        sector::write_checksum(sector);
    }

    /// Whether the segment has a cut. Only a boot or a failed write or fsync starts such a segment.
    pub(crate) const fn cuts(&self) -> bool {
        self.cut != NO_CUT
    }

    /// Decodes the first sector of a file. Returns `None` if it is corrupt, and an error if it is
    /// intact but has an unknown format.
    pub(crate) fn read(bytes: &[u8]) -> Option<Result<Self, UnknownFormat>> {
        let sector = bytes.get(..SECTOR)?;
        if !sector::has_valid_checksum(sector) {
            return None;
        }
        if !SEGMENT_MAGICS.iter().any(|magic| sector[4..8] == **magic) {
            return sector::has_unknown_magic(sector).then_some(Err(UnknownFormat));
        }
        Some(Ok(Self {
            identity: Identity::read(sector),
            number: u64_at(sector, 16),
            first: u64_at(sector, 24),
            synced: u64_at(sector, 32),
            cut: u64_at(sector, 40),
            sectors: u32::from(u16_at(sector, 50)) * 8,
            alignment: GroupAlignment(1 << (sector[52] & 3)),
            previous: u64_at(sector, 72),
            provisional_since: u64_at(sector, 80),
            reused_from: u64_at(sector, 88),
        }))
    }
}

/// The error for an intact header with an unknown magic number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct UnknownFormat;

/// Returns the configured segment length in sectors.
pub(crate) const fn segment_sectors(config: &Config) -> u32 {
    config.segment_bytes / SECTOR as u32
}

/// The maximum length of a value in a record, in bytes: about 31 MB.
pub(crate) const VALUE_MAX: usize =
    sector::MAX_GROUP_SECTORS as usize * sector::PAYLOAD_BYTES - crate::codec::record::OVERHEAD;

/// Returns the file name of a segment that is ready for use.
pub(crate) fn log_name(number: u64) -> FileName {
    numbered_name("log-", number)
}

/// Returns the file name of a segment that is being prepared.
pub(crate) fn tmp_name(number: u64) -> FileName {
    numbered_name("tmp-", number)
}

pub(crate) fn numbered_name(prefix: &str, number: u64) -> FileName {
    // Avoids `format!`, which costs more than the simulated write or fsync that needs the name.
    let mut digits = [b'0'; 20];
    let (mut left, mut first) = (number, digits.len());
    while left > 0 || first > digits.len() - 8 {
        first -= 1;
        digits[first] = b'0' + u8::try_from(left % 10).expect("a digit fits in a u8");
        left /= 10;
    }
    let digits = std::str::from_utf8(&digits[first..]).expect("digits are ASCII");
    FileName::joined(prefix, digits)
        .expect("a prefix of at most 10 bytes and a number of at most 13 digits fit in 23 bytes")
}

/// A file with this number or a higher one is not the engine's. Counting never reaches the limit,
/// and the successor of any lower number still fits in a name with the longest prefix.
const NUMBER_END: u64 = 1_000_000_000_000;

/// Returns the number in `file`, if the name is `prefix` followed by a canonical number.
pub(crate) fn number_in(file: FileName, prefix: &str) -> Option<u64> {
    let digits = file.as_bytes().strip_prefix(prefix.as_bytes())?;
    if digits.len() < 8 || (digits.len() > 8 && digits[0] == b'0') {
        return None;
    }
    let number = digits.iter().try_fold(0u64, |number, digit| {
        let digit = digit.is_ascii_digit().then(|| u64::from(digit - b'0'))?;
        number.checked_mul(10)?.checked_add(digit)
    })?;
    (number < NUMBER_END).then_some(number)
}

/// Returns the operations that turn the file `tmp-N` into a segment, which is usable once all of them have
/// completed, in order. A non-empty `payload` becomes its first group. The sectors from `dirty_from` on are zeroed.
pub(crate) fn preparation_ops<P: Probe>(
    header: &SegmentHeader,
    payload: &[u8],
    dirty_from: u32,
    probe: &mut P,
) -> Vec<DiskOp> {
    let first = header.alignment.first_group_sector();
    let mut data = Vec::new();
    header.put(&mut data);
    header.alignment.pad(&mut data);
    if !payload.is_empty() {
        sector::put_group(
            &mut data,
            header.number,
            first,
            header.first,
            header.synced,
            payload,
        );
        header.alignment.pad(&mut data);
    }
    let (file, log) = (tmp_name(header.number), log_name(header.number));
    let length = u64::from(header.sectors) * SECTOR as u64;
    let dirty = (u64::from(dirty_from) * SECTOR as u64).max(data.len() as u64)..length;
    let zeros = |offset: u64| std::iter::repeat_n(0, (length - offset).min(ZEROING_BYTES) as usize);
    let zeroing = dirty.step_by(ZEROING_BYTES as usize);
    let writes =
        std::iter::once((0, Bytes::from(data))).chain(zeroing.map(|at| (at, zeros(at).collect())));
    let mut ops = vec![DiskOp::Truncate { file, length }];
    ops.extend(writes.map(|(offset, data)| DiskOp::Write { file, offset, data }));
    ops.extend([
        DiskOp::Sync(file),
        DiskOp::Rename {
            from: file,
            to: log,
        },
    ]);
    if probe.flip(Bug::NoDirectoryFsync, true, false) {
        ops.push(DiskOp::SyncDir);
    }
    ops
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: SegmentHeader = SegmentHeader {
        identity: Identity::EXAMPLE,
        number: 3,
        first: 4,
        synced: 5,
        cut: NO_CUT,
        sectors: 128,
        alignment: GroupAlignment(8),
        previous: 2,
        provisional_since: 1,
        reused_from: 1,
    };

    #[test]
    fn header_round_trips_and_any_bit_flip_is_detected() {
        let mut bytes = Vec::new();
        HEADER.put(&mut bytes);
        assert_eq!(SegmentHeader::read(&bytes), Some(Ok(HEADER)));
        for at in 0..SECTOR * 8 {
            bytes[at / 8] ^= 1 << (at % 8);
            assert_eq!(SegmentHeader::read(&bytes), None, "bit {at}");
            bytes[at / 8] ^= 1 << (at % 8);
        }
        assert_eq!(SegmentHeader::read(&bytes[..SECTOR - 1]), None);
    }

    #[test]
    fn only_canonical_file_names_parse() {
        assert_eq!(log_name(7).as_str(), "log-00000007");
        assert_eq!(number_in(log_name(123_456_789), "log-"), Some(123_456_789));
        for wrong in [
            "log-7",
            "log-+0000007",
            "log-000000007",
            "tmp-00000007",
            "log-0000000x",
        ] {
            assert_eq!(
                number_in(FileName::new(wrong).expect("the name is valid"), "log-"),
                None,
                "{wrong}"
            );
        }
    }
}
