//! Detects when a snapshot becomes durable: all its sectors were synced under the name `new-N`, and
//! the name `snap-N` is durable.

use crc_fast::crc32_iscsi;
use synod_adapter::process::DurableRecord;
use synod_port::files::FileName;

use super::sectors::{PAYLOAD_MAX, SECTOR, has_valid_checksum, parse_decimal, u64_at};

const MAGICS: [&[u8]; 2] = [b"SSN1", b"SSN2"];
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

/// A snapshot of which some sectors are synced. The header may come first or last.
#[derive(Clone, Copy, Debug)]
struct PartialSnapshot {
    number: u64,
    /// The first slot not covered and the number of sectors in the file, once the header is synced.
    header: Option<(u64, u64)>,
    /// The index of the first sector after the header that is not synced.
    next: u64,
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
        let named: Vec<u64> = snapshot_numbers(names).collect();
        self.waiting.retain(|(number, below)| {
            let durable = named.contains(number);
            found.extend(durable.then_some(DurableRecord::Snapshot { below: *below }));
            !durable
        });
    }

    /// Returns the first slot that the snapshot does not cover, if these sectors complete it.
    fn add_sectors(&mut self, number: u64, sectors: &[(u32, &[u8])]) -> Option<u64> {
        let (header, body) = match sectors {
            [(0, header), body @ ..] => (decode_header(header), body),
            body => (None, body),
        };
        let mut partial = self.partial.take_if(|partial| partial.number == number);
        let is_start = body.first().is_some_and(|(index, _)| *index == 1);
        if partial.is_none_or(|partial| is_start && partial.next > 1) {
            // A power loss can free a number for another file.
            self.waiting.retain(|(other, _)| *other != number);
            let (header, next) = (None, 1);
            partial = Some(PartialSnapshot {
                number,
                header,
                next,
            });
        }
        let mut partial = partial?;
        partial.header = header.or(partial.header);
        for (index, sector) in body {
            let sector = <&[u8; SECTOR]>::try_from(*sector).ok()?;
            if u64::from(*index) != partial.next
                || !has_valid_checksum(SNAPSHOT_CHECKSUM_FLAG | number, *index, sector)
            {
                // A reused file may have unsynced sectors from its last use behind the state.
                break;
            }
            partial.next += 1;
        }
        let complete = partial.header.filter(|(_, end)| partial.next == *end);
        self.partial = complete.is_none().then_some(partial);
        complete.map(|(below, _)| below)
    }
}

/// Returns the numbers of the snapshots among `names`.
pub(super) fn snapshot_numbers(names: &[FileName]) -> impl Iterator<Item = u64> {
    let number = |name: &FileName| parse_decimal(name.as_bytes().strip_prefix(b"snap-")?);
    names.iter().filter_map(number)
}

/// Returns the first slot that a snapshot does not cover and the number of its sectors, or `None`
/// if the header is corrupt or not written yet.
fn decode_header(header: &[u8]) -> Option<(u64, u64)> {
    let is_intact = header.len() == SECTOR
        && crc32_iscsi(&header[4..]).to_le_bytes() == header[..4]
        && MAGICS.contains(&&header[4..8]);
    let sectors = || 1 + u64_at(header, 8).div_ceil(PAYLOAD_MAX as u64);
    is_intact.then(|| (u64_at(header, 24), sectors()))
}
