//! Detects when a snapshot becomes durable: all its sectors were synced under the name `new-N`, and
//! the name `snap-N` is durable.

use crc_fast::crc32_iscsi;
use synod_adapter::process::DurableRecord;
use synod_port::files::FileName;

use super::sectors::{PAYLOAD_MAX, SECTOR, has_valid_checksum, parse_decimal, u64_at};

const MAGIC: &[u8] = b"SSN1";
/// The bit that is set in a snapshot's number when it is used in sector checksums.
const SNAPSHOT_CHECKSUM_FLAG: u64 = 1 << 63;

/// The snapshots of one replica that are not durable yet.
#[derive(Clone, Default, Debug)]
pub(super) struct Snapshots {
    /// The fully synced snapshots that lack a durable name, as (number, first slot not covered).
    waiting: Vec<(u64, u64)>,
    /// The snapshot that is partly synced. A large snapshot takes several fsyncs.
    partial: Option<PartialSnapshot>,
}

/// A snapshot of which a prefix is synced.
#[derive(Clone, Copy, Debug)]
struct PartialSnapshot {
    number: u64,
    below: u64,
    /// The index of the first sector that is not synced.
    next: u64,
    /// The number of sectors in the file.
    end: u64,
}

impl Snapshots {
    /// Records synced sectors of a file. If `tracks_names` is false, a complete snapshot counts
    /// without waiting for its name.
    pub(super) fn synced(
        &mut self,
        file: FileName,
        sectors: &[(u32, &[u8])],
        tracks_names: bool,
        found: &mut Vec<DurableRecord>,
    ) {
        let Some(number) = file
            .as_bytes()
            .strip_prefix(b"new-")
            .and_then(parse_decimal)
        else {
            return;
        };
        let Some(below) = self.add_sectors(number, sectors) else {
            return;
        };
        if tracks_names {
            self.waiting.push((number, below));
        } else {
            found.push(DurableRecord::Snapshot { below });
        }
    }

    /// Reports the waiting snapshots whose name is among the durable `names`.
    pub(super) fn on_names_durable(&mut self, names: &[FileName], found: &mut Vec<DurableRecord>) {
        if self.waiting.is_empty() {
            return;
        }
        let digits = names
            .iter()
            .filter_map(|name| name.as_bytes().strip_prefix(b"snap-"));
        let named: Vec<u64> = digits.filter_map(parse_decimal).collect();
        self.waiting.retain(|(number, below)| {
            let durable = named.contains(number);
            found.extend(durable.then_some(DurableRecord::Snapshot { below: *below }));
            !durable
        });
    }

    /// Returns the first slot that the snapshot does not cover, if these sectors complete it.
    fn add_sectors(&mut self, number: u64, sectors: &[(u32, &[u8])]) -> Option<u64> {
        let mut rest = sectors;
        if let [(0, header), body @ ..] = sectors {
            // A power loss can free a number for another file.
            self.waiting.retain(|(other, _)| *other != number);
            (self.partial, rest) = (PartialSnapshot::from_header(number, header), body);
        }
        let mut partial = self.partial.take_if(|partial| partial.number == number)?;
        for (index, sector) in rest {
            let sector = <&[u8; SECTOR]>::try_from(*sector).ok()?;
            if u64::from(*index) != partial.next
                || !has_valid_checksum(SNAPSHOT_CHECKSUM_FLAG | number, *index, sector)
            {
                return None;
            }
            partial.next += 1;
        }
        self.partial = (partial.next < partial.end).then_some(partial);
        (partial.next == partial.end).then_some(partial.below)
    }
}

impl PartialSnapshot {
    /// Decodes a snapshot's header, or returns `None` if it is corrupt.
    fn from_header(number: u64, header: &[u8]) -> Option<Self> {
        let is_intact = header.len() == SECTOR
            && crc32_iscsi(&header[4..]).to_le_bytes() == header[..4]
            && &header[4..8] == MAGIC;
        is_intact.then(|| Self {
            number,
            below: u64_at(header, 24),
            next: 1,
            end: 1 + u64_at(header, 8).div_ceil(PAYLOAD_MAX as u64),
        })
    }
}
