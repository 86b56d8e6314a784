//! The format of one snapshot file, which the parent module specifies.

use std::ops::Range;

use synod_assert::{Limit, limit};
use synod_port::files::{DiskOp, FileName};

use crate::config::SECTOR;
use crate::ids::Slot;
use crate::log::FileFormat;
use crate::log::identity::Identity;
use crate::log::sector::{self, PAYLOAD_BYTES, Sector, u64_at};
use crate::log::segment::numbered_name;
use crate::log::snapshot_files::{LogPosition, POSITION_TAG, PREFIX};
use crate::snapshot::{SnapshotId, StateBytes, extend_checksum};

/// The number of sectors in a group, which is the unit of writing. Small in tests.
/// Fixed: it is part of a stored format.
pub(crate) const GROUP_SECTORS: u32 = if cfg!(test) { 3 } else { 256 };
/// The bytes of state in a full group.
/// Fixed: it is part of a stored format.
pub(crate) const GROUP_BYTES: usize = GROUP_SECTORS as usize * PAYLOAD_BYTES;
/// The sectors in one read of a file that is read from start to end. Small in tests.
const READ_SECTORS: Limit<usize> = limit!(
    "snapshot-read-sectors",
    if cfg!(test) { 2 } else { 256 },
    1..=8
);

/// Returns the length of such a read.
pub(crate) fn read_bytes() -> u32 {
    (READ_SECTORS.get() * SECTOR) as u32
}

/// Whether a read that returned `bytes` may have ended before its file.
pub(crate) fn is_full_read(bytes: usize) -> bool {
    READ_SECTORS.is_reached_by(bytes / SECTOR)
}

/// The metadata of a complete snapshot file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SnapshotFile {
    pub number: u64,
    pub base: LogPosition,
    pub id: SnapshotId,
}

impl SnapshotFile {
    pub(crate) fn name(&self) -> FileName {
        numbered_name(PREFIX, self.number)
    }

    /// Encodes the file's header sector.
    pub(crate) fn header(&self, identity: &Identity, format: FileFormat) -> Vec<u8> {
        let mut out = vec![0; SECTOR];
        out[4..8].copy_from_slice(match format {
            FileFormat::Version4 => sector::SNAPSHOT_MAGIC,
            FileFormat::Version5 => sector::PADDED_SNAPSHOT_MAGIC,
        });
        let numbers = [
            self.id.length,
            self.number,
            self.id.below.0,
            self.base.segment,
            self.base.group,
        ];
        for (field, number) in out[8..48].as_chunks_mut().0.iter_mut().zip(numbers) {
            *field = number.to_le_bytes();
        }
        identity.put(&mut out);
        sector::write_checksum(&mut out);
        out
    }

    /// Returns the number of groups that the state occupies.
    pub(crate) const fn groups(&self) -> u64 {
        self.id.length.div_ceil(GROUP_BYTES as u64)
    }

    /// Returns the length of the file in bytes.
    pub(crate) const fn file_bytes(&self) -> u64 {
        (1 + self.id.length.div_ceil(PAYLOAD_BYTES as u64)) * SECTOR as u64
    }

    /// Returns the read of the sectors that hold the bytes `range` of the state.
    pub(crate) fn read_op(&self, range: &Range<u64>) -> DiskOp {
        let first = range.start / PAYLOAD_BYTES as u64;
        let sectors = range.end.div_ceil(PAYLOAD_BYTES as u64) - first;
        DiskOp::Read {
            file: self.name(),
            offset: (1 + first) * SECTOR as u64,
            length: u32::try_from(sectors * SECTOR as u64).expect("a range is less than 1 GiB"),
        }
    }

    /// Extracts the bytes `range` of the state from the result of [`read_op`](Self::read_op).
    /// Returns `None` if a sector is corrupt or missing.
    pub(crate) fn decode_range(&self, range: &Range<u64>, sectors: &[u8]) -> Option<Vec<u8>> {
        let first = u32::try_from(1 + range.start / PAYLOAD_BYTES as u64).ok()?;
        let mut state = payload(self.number, first, sectors)?;
        let skipped = usize::try_from(range.start % PAYLOAD_BYTES as u64).ok()?;
        let end = skipped + usize::try_from(range.end - range.start).ok()?;
        if state.len() < end {
            return None;
        }
        state.truncate(end);
        state.drain(..skipped);
        Some(state)
    }
}

/// Returns the first sector of the group with index `group`, counted from 0.
pub(crate) const fn first_sector(group: u32) -> u32 {
    1 + group * GROUP_SECTORS
}

/// Appends the sectors of the group with index `group` of file `number`.
pub(crate) fn put_group(number: u64, group: u32, state: &[u8], out: &mut Vec<u8>) {
    let (place, first) = (POSITION_TAG | number, first_sector(group));
    let (synced, group) = (u64::from(group), u64::from(group) + 1);
    sector::put_group(out, place, first, group, synced, state);
}

/// Returns the payload of consecutive sectors of file `number`, or `None` if one is corrupt.
fn payload(number: u64, first: u32, sectors: &[u8]) -> Option<Vec<u8>> {
    let mut state = Vec::with_capacity(sectors.len());
    for (index, sector) in (first..).zip(sectors.chunks(SECTOR)) {
        let Sector::Valid(_, piece) = Sector::read(POSITION_TAG | number, index, sector) else {
            return None;
        };
        state.extend_from_slice(piece);
    }
    Some(state)
}

/// The reason why a snapshot file cannot be used.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ScanError {
    Corrupt,
    UnknownFormat,
}

/// Verifies a snapshot file from start to end, without keeping its content.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotScan {
    number: u64,
    /// The header, whose `id` has no checksum yet.
    header: Option<(Identity, SnapshotFile)>,
    /// The index of the next sector.
    sector: u32,
    /// The length and the CRC-32C of the state so far.
    length: u64,
    sum: u32,
}

impl SnapshotScan {
    pub(crate) const fn new(number: u64) -> Self {
        Self {
            number,
            header: None,
            sector: 0,
            length: 0,
            sum: 0,
        }
    }

    /// Returns the file offset of the next sector.
    pub(crate) const fn offset(&self) -> u64 {
        self.sector as u64 * SECTOR as u64
    }

    /// Verifies the next sectors of the file, and returns the state in them.
    pub(crate) fn push(&mut self, mut sectors: &[u8]) -> Result<StateBytes, ScanError> {
        if self.header.is_none() {
            let (header, rest) = sectors.split_at_checked(SECTOR).ok_or(ScanError::Corrupt)?;
            self.header = Some(decode_header(header)?);
            (self.sector, sectors) = (1, rest);
        }
        let end = self.header.map_or(0, |it| it.1.file_bytes());
        sectors = &sectors[..(end - self.offset()).min(sectors.len() as u64) as usize];
        let bytes = payload(self.number, self.sector, sectors).ok_or(ScanError::Corrupt)?;
        let at = self.length;
        self.sector += u32::try_from(sectors.len() / SECTOR).expect("a read is less than 4 GiB");
        self.length += bytes.len() as u64;
        self.sum = extend_checksum(self.sum, &bytes);
        Ok(StateBytes { at, bytes })
    }

    /// Whether the scan has reached the end of the state.
    pub(crate) fn is_complete(&self) -> bool {
        self.header
            .is_some_and(|it| self.offset() == it.1.file_bytes())
    }

    /// Ends the file. Returns `None` if its length or number differs from the header's.
    pub(crate) fn finish(&self) -> Option<(Identity, SnapshotFile)> {
        let (identity, mut file) = self.header?;
        file.id.sum = self.sum;
        ((file.number, file.id.length) == (self.number, self.length)).then_some((identity, file))
    }
}

fn decode_header(header: &[u8]) -> Result<(Identity, SnapshotFile), ScanError> {
    if !sector::has_valid_checksum(header) {
        return Err(ScanError::Corrupt);
    }
    if sector::has_unknown_magic(header) {
        return Err(ScanError::UnknownFormat);
    }
    if ![sector::SNAPSHOT_MAGIC, sector::PADDED_SNAPSHOT_MAGIC]
        .iter()
        .any(|it| header[4..8] == **it)
    {
        return Err(ScanError::Corrupt);
    }
    let file = SnapshotFile {
        number: u64_at(header, 16),
        base: LogPosition {
            segment: u64_at(header, 32),
            group: u64_at(header, 40),
        },
        id: SnapshotId {
            below: Slot(u64_at(header, 24)),
            length: u64_at(header, 8),
            sum: 0,
        },
    };
    Ok((Identity::read(header), file))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::snapshot::Snapshot;

    /// Returns a file of two groups: its metadata, its state and its bytes.
    fn example() -> (SnapshotFile, Vec<u8>, Vec<u8>) {
        let state: Vec<u8> = (0..=250).cycle().take(2000).collect();
        let file = SnapshotFile {
            number: 7,
            base: LogPosition {
                segment: 4,
                group: 30,
            },
            id: Snapshot::new(Slot(99), state.clone()).id(),
        };
        let mut bytes = file.header(&Identity::EXAMPLE, FileFormat::Version4);
        for (group, piece) in (0..).zip(state.chunks(GROUP_BYTES)) {
            put_group(7, group, piece, &mut bytes);
        }
        (file, state, bytes)
    }

    fn scan(number: u64, bytes: &[u8]) -> Option<(SnapshotFile, Vec<u8>)> {
        let (mut scan, mut state) = (SnapshotScan::new(number), Vec::new());
        for read in bytes.chunks(2 * SECTOR) {
            let piece = scan.push(read).ok()?;
            assert_eq!(piece.at, state.len() as u64);
            state.extend(piece.bytes);
        }
        Some((scan.finish()?.1, state))
    }

    #[test]
    fn snapshot_round_trips_and_corruption_is_detected() {
        let (file, state, bytes) = example();
        assert_eq!((file.groups(), bytes.len()), (2, 6 * SECTOR));
        assert_eq!(file.file_bytes(), bytes.len() as u64);
        assert_eq!(scan(7, &bytes), Some((file, state)));
        assert_eq!(scan(8, &bytes), None, "under another name");
        for length in 0..bytes.len() {
            assert_eq!(scan(7, &bytes[..length]), None, "truncated to {length}");
        }
        for at in 0..bytes.len() {
            let mut bad = bytes.clone();
            bad[at] ^= 1;
            assert_eq!(scan(7, &bad), None, "byte {at}");
        }
    }

    #[test]
    fn any_range_is_read_back_and_verified() {
        let (file, state, bytes) = example();
        for (start, end) in [(0, 1), (0, 484), (483, 485), (484, 1700), (1999, 2000)] {
            let range = start as u64..end as u64;
            let DiskOp::Read { offset, length, .. } = file.read_op(&range) else {
                panic!("expected a read");
            };
            let mut read = bytes[offset as usize..][..length as usize].to_vec();
            let decoded = file.decode_range(&range, &read);
            assert_eq!(decoded.as_deref(), Some(&state[start..end]));
            assert_eq!(
                file.decode_range(&range, &read[..read.len() - SECTOR]),
                None
            );
            read[100] ^= 1;
            assert_eq!(file.decode_range(&range, &read), None);
        }
    }
}
