//! Reads snapshots as they become durable: one counts when all of it was synced under a `new-` name, and
//! its name `snap-N` is durable.

use crc_fast::crc32_iscsi;
use synod_adapter::process::Durable;
use synod_port::files::FileName;

use super::sectors::{PAYLOAD_MAX, SECTOR, is_sound, number, word};

const MAGIC: &[u8] = b"SSN1";
/// What marks the place of a snapshot's sectors.
const PLACE: u64 = 1 << 63;

/// Those that wait for their name: number, and the first slot that is not in it.
#[derive(Clone, Default, Debug)]
pub(super) struct Snapshots {
    waiting: Vec<(u64, u64)>,
    /// The snapshot whose first sectors were synced last. A large one takes several syncs.
    partial: Option<Partial>,
}

/// A snapshot that is on the disk up to some sector.
#[derive(Clone, Copy, Debug)]
struct Partial {
    number: u64,
    below: u64,
    /// The first sector that is not on the disk.
    next: u64,
    /// The number of sectors in the file.
    end: u64,
}

impl Snapshots {
    /// Sectors of a file were synced. `told` says that names are told.
    pub(super) fn synced(
        &mut self,
        file: FileName,
        sectors: &[(u32, &[u8])],
        told: bool,
        found: &mut Vec<Durable>,
    ) {
        let Some(number) = file.as_bytes().strip_prefix(b"new-").and_then(number) else {
            return;
        };
        let Some(below) = self.completes(number, sectors) else {
            return;
        };
        if told {
            self.waiting.push((number, below));
        } else {
            found.push(Durable::Snapshot { below });
        }
    }

    /// The directory durably holds these names now.
    pub(super) fn named(&mut self, names: &[FileName], found: &mut Vec<Durable>) {
        if self.waiting.is_empty() {
            return;
        }
        let digits = names
            .iter()
            .filter_map(|name| name.as_bytes().strip_prefix(b"snap-"));
        let named: Vec<u64> = digits.filter_map(number).collect();
        self.waiting.retain(|(number, below)| {
            let durable = named.contains(number);
            found.extend(durable.then_some(Durable::Snapshot { below: *below }));
            !durable
        });
    }

    /// The first slot that is not in the snapshot, if it is whole with these sectors.
    fn completes(&mut self, number: u64, sectors: &[(u32, &[u8])]) -> Option<u64> {
        let mut rest = sectors;
        if let [(0, header), behind @ ..] = sectors {
            // A power loss can free a number for another file.
            self.waiting.retain(|(other, _)| *other != number);
            (self.partial, rest) = (Partial::of(number, header), behind);
        }
        let mut partial = self.partial.take_if(|partial| partial.number == number)?;
        for (index, sector) in rest {
            let sector = <&[u8; SECTOR]>::try_from(*sector).ok()?;
            if u64::from(*index) != partial.next || !is_sound(PLACE | number, *index, sector) {
                return None;
            }
            partial.next += 1;
        }
        self.partial = (partial.next < partial.end).then_some(partial);
        (partial.next == partial.end).then_some(partial.below)
    }
}

impl Partial {
    /// Reads the header of a snapshot, if it is intact.
    fn of(number: u64, header: &[u8]) -> Option<Self> {
        let sound = header.len() == SECTOR
            && crc32_iscsi(&header[4..]).to_le_bytes() == header[..4]
            && &header[4..8] == MAGIC;
        sound.then(|| Self {
            number,
            below: word(header, 24),
            next: 1,
            end: 1 + word(header, 8).div_ceil(PAYLOAD_MAX as u64),
        })
    }
}
