//! The results of disk operations and faults. The world uses them to count only faults that had an
//! effect.

use std::fmt::{self, Display, Formatter};

use super::sector::SECTOR;
use smallvec::SmallVec;
use synod_adapter::internal::FileNames;
use synod_port::files::{DiskError, DiskOk, FileName};
use synod_scenario::choices::unsynced::{UnsyncedItem, UnsyncedPart};

use super::corruption::CorruptedSector;
use super::sector::bytes_of;
use super::sync_set::SyncSet;

/// Identifies an in-flight operation on one disk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Ticket(pub u64);

/// Whether to inject a failure into a completing operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DeviceOutcome {
    /// Inject no failure. The operation can still fail, for example on a missing file or a full
    /// disk.
    Ok,
    /// Fail with this error.
    ///
    /// With `Io`, a write applies any subset of its sectors, and a name operation may be applied. A
    /// failed fsync makes any subset of its changes durable. Its other sectors read as new or, if
    /// no other fsync of the file is in flight, possibly as old. No later fsync covers those
    /// sectors until they are written again. Any other failed operation has no effect.
    Fail(DiskError),
}

/// The outcome of an operation.
#[derive(Clone, Debug)]
pub struct Completion {
    /// The result that the system under test receives.
    pub result: Result<DiskOk, DiskError>,
    /// The changes that a file fsync made durable, which can be a subset if the fsync failed.
    pub synced: Option<DurableChanges>,
    /// The number of sectors that a failed write dropped, or that a failed fsync marked clean
    /// without making them durable.
    pub spoiled: u32,
    /// The intended and the overwritten sector of a misdirected write that this fsync exposed.
    pub misdirected: Vec<CorruptedSector>,
}

impl Completion {
    pub(super) const fn of(result: Result<DiskOk, DiskError>) -> Self {
        Self {
            result,
            synced: None,
            spoiled: 0,
            misdirected: Vec::new(),
        }
    }
}

/// Changes to one file that became durable, through an fsync or by surviving a power loss.
#[derive(Clone, Debug)]
pub struct DurableChanges {
    /// The file's current name, or else its last name.
    pub file: FileName,
    pub(super) cover: SyncSet,
}

impl DurableChanges {
    /// Returns the index and content of each sector that became durable, sorted by index. Sectors
    /// that were only added or removed by a length change are omitted.
    pub fn sectors(&self) -> SmallVec<(u32, &[u8]), 8> {
        self.cover
            .sectors
            .iter()
            .map(|covered| (covered.sector, bytes_of(&covered.content).as_slice()))
            .collect()
    }

    /// Returns the file's new durable length, if the length changed.
    pub fn length(&self) -> Option<u64> {
        self.cover.length.map(|(length, _)| length)
    }
}

/// The outcome of the operations that were in flight when a process died.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct KillReport {
    /// The number of sectors of in-flight writes that became visible, but not durable.
    pub landed_sectors: u32,
    /// The number of sectors of in-flight writes that were discarded.
    pub dropped_sectors: u32,
    /// The number of in-flight writes that were applied only in part.
    pub torn_writes: u32,
    /// The number of in-flight truncations and name operations that were applied.
    pub landed_operations: u32,
    /// The number of in-flight truncations and name operations that were discarded.
    pub dropped_operations: u32,
}

/// The effect of a power loss. A sector whose old and new contents are equal is not counted.
#[derive(Clone, Debug, Default)]
pub struct PowerReport {
    /// The outcome of the in-flight operations. The applied parts count as unsynced changes in the
    /// other fields.
    pub under_way: KillReport,
    /// The number of sectors that lost their visible content.
    pub lost_sectors: u32,
    /// The number of unsynced sectors that survived.
    pub kept_sectors: u32,
    /// The number of writes of which only some sectors survived.
    pub torn_writes: u32,
    /// The number of files that reverted to their durable length.
    pub lost_lengths: u32,
    /// The number of name operations that were undone.
    pub lost_names: u32,
    /// The number of names that came back after a removal, a replacement or a rename.
    pub returned_names: u32,
    /// The lost sectors, and the lost words of mapped files, sorted.
    pub sectors: Vec<UnsyncedItem>,
    /// The undone name operations, in their original order.
    pub names: Vec<UnsyncedItem>,
    /// The surviving unsynced sectors of the files that still have a name, sorted by name.
    pub survived: Vec<DurableChanges>,
}

impl PowerReport {
    /// Records a lost sector.
    pub(super) fn lose(&mut self, file: Option<FileName>, sector: u32) {
        let part = UnsyncedPart::Sector(sector);
        self.lost_sectors += 1;
        self.sectors
            .extend(file.map(|file| UnsyncedItem { file, part }));
    }
}

/// Displays lost sectors and name operations: `sectors 0, 3-5 of log-00000001; the creation and
/// removal of tmp-00000002`.
pub(crate) struct LostItems<'a> {
    pub items: &'a [UnsyncedItem],
    pub names: FileNames,
}

impl Display for LostItems<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let is_sector = |item: &UnsyncedItem| {
            matches!(
                item.part,
                UnsyncedPart::Sector(_) | UnsyncedPart::Landing(_)
            )
        };
        let follows = |one: &UnsyncedItem, next: &UnsyncedItem| match (one.part, next.part) {
            (UnsyncedPart::Sector(one), UnsyncedPart::Sector(next)) => one + 1 == next,
            _ => false,
        };
        let belong_together = |one: &UnsyncedItem, next: &UnsyncedItem| {
            one.file == next.file && is_sector(one) == is_sector(next)
        };
        for (index, group) in self.items.chunk_by(belong_together).enumerate() {
            if index > 0 {
                f.write_str("; ")?;
            }
            let is_word = group[0].part.as_word().is_some();
            // A program with names of its own also knows no sectors.
            let real_name = self.names.real(group[0].file);
            let (mut before, separator) = match group {
                [first, ..] if is_sector(first) && real_name.is_some() => ("bytes ", ", "),
                [_] if is_word => ("word ", ""),
                _ if is_word => ("words ", ", "),
                [only] if is_sector(only) => ("sector ", ""),
                [first, ..] if is_sector(first) => ("sectors ", ", "),
                _ => ("the ", " and "),
            };
            for run in group.chunk_by(follows) {
                f.write_str(std::mem::replace(&mut before, separator))?;
                if let (UnsyncedPart::Sector(first) | UnsyncedPart::Landing(first), Some(_)) =
                    (run[0].part, &real_name)
                {
                    let start = first as usize * SECTOR;
                    write!(f, "{start}..{}", start + run.len() * SECTOR)?;
                    continue;
                }
                match run[0].part {
                    UnsyncedPart::Create => f.write_str("creation")?,
                    UnsyncedPart::Rename => f.write_str("renaming")?,
                    UnsyncedPart::Remove => f.write_str("removal")?,
                    part => write!(f, "{part}")?,
                }
                if let [_, .., last] = run {
                    write!(f, "-{}", last.part)?;
                }
            }
            write!(
                f,
                " of {}",
                real_name.unwrap_or_else(|| group[0].file.to_string())
            )?;
        }
        Ok(())
    }
}
