//! A replica's simulated disk: one directory of files, each with a *visible* state (the page cache)
//! and a *durable* state (the storage device).
//!
//! # Fault model
//!
//! - An fsync covers the data and length of the writes that had completed when it was submitted.
//!   Only a directory fsync covers creations, renames and removals.
//! - A sector is written atomically. A write of several sectors can be torn.
//! - After a process kill, completed writes stay visible but unsynced.
//! - After a power loss, any subset of the unsynced changes survives.
//! - After a failed fsync, any subset of the covered changes is durable. The others read as either
//!   new or old data, and no later fsync covers them (Rebello et al., ATC '20).
//!
//! A file that gets a store is persistent memory from then on, with the model in
//! [`synod_port::memory`]. Its fsyncs are fences, and corruption hits one of its lines.
//!
//! A system under test can declare that it needs stronger guarantees; see [`Disks`].
//!
//! # Division of work
//!
//! The world decides when an operation completes and whether it fails. The disk draws the details
//! of a fault from [`DecisionSource`], and reports the effect that the fault had.
//!
//! An operation on a file's content resolves the file name when it is *submitted*. Everything else,
//! including free space and the data read, is evaluated when the operation *completes*.
//!
//! Cloning a disk is cheap, because files and sectors are copy-on-write.

mod bit_rot;
mod corruption;
mod crash;
mod directory;
mod file;
mod journal;
mod mapped;
mod memory;
mod misdirect;
mod page_cache;
mod report;
mod sector;
mod survival;
mod sync_set;

use std::collections::BTreeMap;
use std::rc::Rc;

pub use corruption::{CorruptedSector, CorruptionKind, CorruptionRequest};
pub(crate) use report::LostItems;
pub use report::{Completion, DeviceOutcome, DurableChanges, KillReport, PowerReport, Ticket};
pub use sector::{CorruptionId, SECTOR};
pub use survival::Survivors;

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName};

use self::crash::name_change;
use self::directory::{Directory, FileId};
use self::file::File;
use self::journal::JournalEntry;
use self::misdirect::Misdirection;
use self::page_cache::PAGE_SECTORS;
use self::sector::{SECTOR_BYTES, sectors_in};
use self::survival::Survival;
use self::sync_set::{SyncSet, Version};
use synod_adapter::assumptions::Disks;
use synod_adapter::internal::DiskDetail;
use synod_adapter::process::MISUSE_PREFIX;
use synod_adapter::subdirectories::is_directory_sync;
use synod_scenario::choices::unsynced::{UnsyncedItem, UnsyncedPart};
use synod_scenario::choices::{DecisionSource, DecisionTarget, FaultSite, StreamKey, Topic};
use synod_scenario::fault::UnsyncedSurvival;

/// An operation that was submitted and has not completed.
#[derive(Clone, Debug)]
struct InFlightOp {
    ticket: Ticket,
    op: DiskOp,
    detail: Option<Box<DiskDetail>>,
    /// The file that had the name when the operation was submitted.
    file: Option<FileId>,
    covers: SyncTarget,
    /// The number of name operations that had completed when this operation was submitted.
    name_sequence: u64,
    /// The parts that are applied if the operation fails. `None` draws them at random.
    applied_on_failure: Option<Vec<UnsyncedItem>>,
    /// Whether this write outlives its killed process and is applied later.
    is_detached: bool,
}

/// The changes that an in-flight operation will make durable.
#[derive(Clone, Debug)]
enum SyncTarget {
    Nothing,
    File(SyncSet),
    /// A fence, with the number of the mapped file's flushes that precede it.
    Flushes(u64),
    Names(u64),
}

/// A replica's simulated disk.
#[derive(Clone, Debug)]
pub struct Disk {
    /// Indexed by [`FileId`].
    files: Vec<Option<Rc<File>>>,
    directory: Directory,
    /// In order of submission.
    in_flight: Vec<InFlightOp>,
    /// The id of the next operation.
    next_ticket: u64,
    /// The version of the latest change to any file's content.
    version: Version,
    capacity: u64,
    /// The part of the capacity that other programs take.
    occupied_bytes: u64,
    /// Whether a fault has ever taken some of the space.
    pub(crate) was_reduced: bool,
    /// If set, a file takes space for its whole length, and otherwise up to its last written
    /// sector.
    preallocates: bool,
    full: bool,
    /// The number of sectors that the device rewrites together. A power loss can destroy synced
    /// sectors that share such a block with an unsynced sector.
    block_sectors: u32,
    /// The number of aligned sectors that become durable atomically.
    atomic_sectors: u32,
    /// The number of corruptions injected so far, which is also the next [`CorruptionId`].
    flaws: u32,
    misdirection: Misdirection,
    /// The file of the latest successful fsync.
    last_synced_file: Option<FileId>,
    has_page_cache: bool,
    /// Oldest first. Only a journaled disk with a page cache has entries.
    journal: Vec<JournalEntry>,
}

/// The largest capacity in bytes. Sector indices then fit in 32 bits.
const CAPACITY_MAX: u64 = 1 << 40;

impl Disk {
    /// Creates a disk on which `files` are durable. `capacity` is in bytes, and is capped at 1 TiB.
    ///
    /// Each file takes one sector for its name, plus all sectors up to its last written or reserved sector.
    pub fn formatted(files: &[(FileName, Vec<u8>)], capacity: u64) -> Self {
        let mut disk = Self {
            files: Vec::with_capacity(files.len()),
            directory: Directory::default(),
            in_flight: Vec::new(),
            next_ticket: 0,
            version: Version::MIN,
            capacity: capacity.min(CAPACITY_MAX),
            occupied_bytes: 0,
            was_reduced: false,
            preallocates: false,
            full: false,
            block_sectors: 1,
            atomic_sectors: 1,
            flaws: 0,
            misdirection: Misdirection::Nothing,
            last_synced_file: None,
            has_page_cache: false,
            journal: Vec::new(),
        };
        disk.format(files);
        disk
    }

    /// Adds durable files to an empty disk.
    pub fn format(&mut self, files: &[(FileName, Vec<u8>)]) {
        for (name, content) in files {
            let file = self.add(File::durable(content));
            self.directory.format(*name, file);
        }
    }

    /// Sets the size of the blocks that the device rewrites together, a multiple of [`SECTOR`]. A
    /// power loss can destroy synced data in a block that has unsynced changes.
    pub(crate) const fn set_block_bytes(&mut self, bytes: u32) {
        self.block_sectors = bytes / SECTOR as u32;
    }

    /// Provides the guarantees on atomic writes and journaled names that `disks` declares.
    pub(crate) fn set_guarantees(&mut self, disks: Disks) {
        self.atomic_sectors = (disks.atomic / SECTOR as u32).max(1);
        self.directory.journaled = disks.journaled;
    }

    /// Sets whether growing a file allocates all its space at once, as `fallocate` does.
    pub(crate) const fn set_preallocation(&mut self, reserves: bool) {
        self.preallocates = reserves;
    }

    /// Sets whether every operation that needs more space fails with `NoSpace`.
    pub const fn set_full(&mut self, full: bool) {
        self.full = full;
        self.was_reduced |= full;
    }

    /// Returns whether a fault has taken some of the space.
    pub(crate) const fn is_reduced(&self) -> bool {
        self.full || self.occupied_bytes > 0
    }

    pub(crate) const fn set_occupied(&mut self, bytes: u64) {
        self.occupied_bytes = bytes;
        self.was_reduced |= bytes > 0;
    }

    /// Returns the bytes in use. The result can exceed the capacity, because creating a file may
    /// succeed without space, and a power loss can bring removed files back.
    pub(crate) fn used_bytes(&self) -> u64 {
        let files = self.directory.visible.iter();
        files
            .map(|(_, file)| (1 + self.allocated_sectors(file)) * SECTOR_BYTES)
            .sum()
    }

    /// Starts an operation, which has no effect until [`complete`](Self::complete). An fsync covers
    /// the changes that have completed by now.
    ///
    /// # Panics
    /// If the operation writes to or truncates a mapped file.
    pub fn submit(&mut self, op: DiskOp) -> Ticket {
        let name = match &op {
            DiskOp::Length(file) | DiskOp::Sync(file) => Some(*file),
            DiskOp::Read { file, .. }
            | DiskOp::Write { file, .. }
            | DiskOp::Truncate { file, .. } => Some(*file),
            DiskOp::List
            | DiskOp::Create(_)
            | DiskOp::Rename { .. }
            | DiskOp::Remove(_)
            | DiskOp::SyncDir => None,
        };
        let file = name.and_then(|name| self.directory.find(name));
        let covers = match (&op, file) {
            (DiskOp::Sync(_), Some(file)) => match self.file(file).cache() {
                Some(cache) => SyncTarget::Flushes(cache.flushes()),
                None => SyncTarget::File(self.file(file).sync_set()),
            },
            (
                DiskOp::Write { file: name, .. } | DiskOp::Truncate { file: name, .. },
                Some(file),
            ) if self.file(file).cache().is_some() => {
                panic!("{MISUSE_PREFIX}{name} is mapped, so only stores may change it")
            }
            (DiskOp::SyncDir, _) => SyncTarget::Names(self.directory.sequence()),
            (op, None) if is_directory_sync(op) => SyncTarget::Names(self.directory.sequence()),
            _ => SyncTarget::Nothing,
        };
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        self.in_flight.push(InFlightOp {
            ticket,
            op,
            file,
            covers,
            name_sequence: self.directory.sequence(),
            detail: None,
            applied_on_failure: None,
            is_detached: false,
        });
        ticket
    }

    /// Completes an in-flight operation. `by` identifies the replica, and the fault that causes a
    /// failure.
    ///
    /// # Panics
    /// If the operation is not in flight.
    pub fn complete(
        &mut self,
        ticket: Ticket,
        fate: DeviceOutcome,
        choices: &mut dyn DecisionSource,
        by: FaultSite,
    ) -> Completion {
        let at = self
            .in_flight
            .iter()
            .position(|operation| operation.ticket == ticket)
            .expect("the operation is in flight");
        if !self.journal.is_empty() {
            self.commit_journal_for(at, fate);
        }
        let operation = self.in_flight.remove(at);
        if self.has_page_cache
            && let Some(result) = self.complete_in_cache(&operation, fate)
        {
            return Completion::of(result);
        }
        let lands = operation.applied_on_failure.as_deref();
        let lands = lands.map_or(UnsyncedSurvival::Any.into(), Survivors::Those);
        match (operation.op, operation.covers) {
            (DiskOp::Sync(name), SyncTarget::File(cover)) => {
                let file = operation.file.expect("an fsync with a sync set has a file");
                let hide = if fate == DeviceOutcome::Ok {
                    self.pick_misdirection(file, &cover, choices, by.node)
                } else {
                    None
                };
                let (landed, rest) = match fate {
                    DeviceOutcome::Ok => (cover, SyncSet::default()),
                    DeviceOutcome::Fail(_) => {
                        self.split_failed_sync(file, cover, lands, (choices, by))
                    }
                };
                let mut completion = self.end_sync(name, file, (landed, rest), fate, choices, by);
                if let (DeviceOutcome::Ok, Some(synced)) = (fate, &completion.synced) {
                    self.last_synced_file = Some(file);
                    completion.misdirected =
                        self.misdirect(file, &synced.cover, hide, choices, by.node);
                }
                if fate == DeviceOutcome::Ok
                    && !self.has_journal()
                    && self.directory.file_synced(file, operation.name_sequence)
                {
                    self.free_unreferenced_files();
                }
                completion
            }
            (DiskOp::Sync(name), SyncTarget::Flushes(flushes)) => {
                let file = operation.file.expect("a fence has a file");
                self.end_fence((name, file), flushes, (fate, lands), (choices, by))
            }
            (op @ DiskOp::Write { .. }, _) if fate == DeviceOutcome::Fail(DiskError::Io) => {
                self.fail_write(&op, operation.file, lands, (choices, by))
            }
            (op @ (DiskOp::Create(_) | DiskOp::Rename { .. } | DiskOp::Remove(_)), _)
                if fate == DeviceOutcome::Fail(DiskError::Io) =>
            {
                self.fail_name_operation(op, lands, (choices, by))
            }
            (op, covers) => Completion::of(match fate {
                DeviceOutcome::Ok => {
                    let result = self.perform(&op, operation.file, covers);
                    if result == Err(DiskError::NoSpace) {
                        self.write_prefix(&op, operation.file, choices, by.node);
                    }
                    result
                }
                DeviceOutcome::Fail(error) => Err(error),
            }),
        }
    }

    /// Applies an operation for which no failure is injected.
    fn perform(
        &mut self,
        op: &DiskOp,
        file: Option<FileId>,
        covers: SyncTarget,
    ) -> Result<DiskOk, DiskError> {
        match op {
            DiskOp::List => {
                return Ok(DiskOk::Names(
                    self.directory.visible.iter().map(|entry| entry.0).collect(),
                ));
            }
            DiskOp::Length(_) => {
                return Ok(DiskOk::Length(
                    self.file(file.ok_or(DiskError::NotFound)?).length(),
                ));
            }
            DiskOp::Read { offset, length, .. } => {
                let bytes = self
                    .file(file.ok_or(DiskError::NotFound)?)
                    .read(*offset, u64::from(*length));
                return bytes.map(DiskOk::Data).ok_or(DiskError::Io);
            }
            DiskOp::Write { offset, data, .. } => {
                self.write(file, *offset, data, || true).map(drop)?
            }
            DiskOp::Truncate { length, .. } => {
                let file = file.ok_or(DiskError::NotFound)?;
                if self.preallocates {
                    self.check_space(file, *length)?;
                } else if *length > self.capacity {
                    return Err(DiskError::NoSpace);
                }
                self.change(file, |content, stamp| content.truncate(*length, stamp));
                self.journal_length(file);
            }
            DiskOp::Create(name) => {
                if self.directory.visible.get(*name).is_some() {
                    return Err(DiskError::Exists);
                }
                let file = self.add(File::default());
                self.directory.create(*name, file);
                self.journal_name(file);
            }
            DiskOp::Rename { from, to } => self.rename(*from, *to, None)?,
            DiskOp::Remove(name) => {
                let file = self
                    .directory
                    .visible
                    .get(*name)
                    .ok_or(DiskError::NotFound)?;
                self.directory.remove(*name, file);
                self.journal_name(file);
            }
            DiskOp::Sync(name) => {
                let SyncTarget::Names(cover) = covers else {
                    return Err(DiskError::NotFound);
                };
                self.directory.sync_subdirectory(*name, cover);
                self.free_unreferenced_files();
            }
            DiskOp::SyncDir => {
                if let SyncTarget::Names(cover) = covers {
                    self.directory.mark_durable(cover);
                    self.free_unreferenced_files();
                }
            }
        }
        Ok(DiskOk::Done)
    }

    fn rename(
        &mut self,
        from: FileName,
        to: FileName,
        detail: Option<&DiskDetail>,
    ) -> Result<(), DiskError> {
        let file = self
            .directory
            .visible
            .get(from)
            .ok_or(DiskError::NotFound)?;
        match detail {
            _ if from == to => return Ok(()),
            Some(DiskDetail::KeepsSource) => self.directory.create(to, file),
            Some(DiskDetail::Replaces(name)) => self.directory.rename(from, to, file, Some(*name)),
            _ => self.directory.rename(from, to, file, None),
        }
        self.journal_name(file);
        Ok(())
    }

    /// Writes the sectors for which `lands` returns true, and returns their number.
    fn write(
        &mut self,
        file: Option<FileId>,
        offset: u64,
        data: &[u8],
        lands: impl FnMut() -> bool,
    ) -> Result<u32, DiskError> {
        let file = file.ok_or(DiskError::NotFound)?;
        if data.is_empty() {
            return Ok(0);
        }
        self.check_space(file, offset.saturating_add(data.len() as u64))?;
        if self
            .file(file)
            .partly_overwrites_unreadable(offset, data.len())
        {
            return Err(DiskError::Io);
        }
        Ok(self.change(file, |content, stamp| {
            content.write(offset, data, stamp, lands)
        }))
    }

    /// Changes a file's content under a new version number.
    fn change<R>(&mut self, file: FileId, change: impl FnOnce(&mut File, Version) -> R) -> R {
        self.version = self
            .version
            .checked_add(1)
            .expect("no run makes 2^64 changes");
        let stamp = self.version;
        change(self.file_mut(file), stamp)
    }

    /// Applies a random prefix of a write that failed with `NoSpace`. The prefix can be shorter
    /// than the free space, because a real disk has other writers.
    fn write_prefix(
        &mut self,
        op: &DiskOp,
        file: Option<FileId>,
        choices: &mut dyn DecisionSource,
        node: u16,
    ) {
        let (DiskOp::Write { offset, data, .. }, Some(file)) = (op, file) else {
            return;
        };
        let first = offset / SECTOR_BYTES;
        let sectors = sectors_in(offset.saturating_add(data.len() as u64)).saturating_sub(first);
        let fit = (self.allocated_sectors(file) + self.free_sectors()).saturating_sub(first);
        choices.about(DecisionTarget::Disk(node));
        let label = StreamKey::of(Topic::FullPart, node);
        let landing = choices.draw(label, sectors.min(fit + 1));
        let whole =
            (first + landing) / u64::from(self.atomic_sectors) * u64::from(self.atomic_sectors);
        let end = (whole * SECTOR_BYTES).saturating_sub(*offset);
        let landing = &data[..usize::try_from(end).expect("the prefix is no longer than the data")];
        self.change(file, |content, stamp| {
            content.write(*offset, landing, stamp, || true)
        });
    }

    /// Fails a write with an I/O error, after applying a subset of its sectors.
    fn fail_write(
        &mut self,
        op: &DiskOp,
        file: Option<FileId>,
        lands: Survivors<'_>,
        (choices, by): (&mut dyn DecisionSource, FaultSite),
    ) -> Completion {
        choices.about(DecisionTarget::Fault(by));
        let name = file.and_then(|file| self.directory.last_known_name(file));
        let (_, spoiled) = self.write_subset(
            op,
            file,
            (lands, name),
            choices,
            StreamKey::fault(Topic::WritePart, by),
        );
        Completion {
            result: Err(DiskError::Io),
            synced: None,
            spoiled,
            misdirected: Vec::new(),
        }
    }

    /// Fails a creation, rename or removal with an I/O error. The operation may still be applied.
    fn fail_name_operation(
        &mut self,
        op: DiskOp,
        lands: Survivors<'_>,
        (choices, by): (&mut dyn DecisionSource, FaultSite),
    ) -> Completion {
        let Some((name, part)) = name_change(&op) else {
            return Completion::of(Err(DiskError::Io));
        };
        choices.about(DecisionTarget::Fault(by));
        let label = StreamKey::fault(Topic::WritePart, by);
        let mut survival = Survival::of(lands, 1, choices, label);
        if survival.keeps((Some(name), part), choices, label) {
            // The caller sees the same I/O error even if the operation is invalid.
            let _ = self.perform(&op, None, SyncTarget::Nothing);
        }
        Completion::of(Err(DiskError::Io))
    }

    /// Applies a subset of a write's sectors. Returns the numbers of applied and dropped sectors.
    fn write_subset(
        &mut self,
        op: &DiskOp,
        file: Option<FileId>,
        (kept, name): (Survivors<'_>, Option<FileName>),
        choices: &mut dyn DecisionSource,
        label: StreamKey,
    ) -> (u32, u32) {
        let DiskOp::Write { offset, data, .. } = op else {
            return (0, 0);
        };
        let sectors = if data.is_empty() {
            0
        } else {
            sectors_in(offset % SECTOR_BYTES + data.len() as u64)
        };
        let sectors = u32::try_from(sectors).expect("a write has fewer than 2^32 sectors");
        let keeps_prefix = self.has_page_cache;
        let block = if keeps_prefix {
            PAGE_SECTORS
        } else {
            self.atomic_sectors
        };
        let mut survival = Survival::of(kept, sectors as usize, choices, label).in_blocks_of(block);
        let mut previous_landed = true;
        let mut sector = u32::try_from(*offset / SECTOR_BYTES).unwrap_or(u32::MAX);
        let lands = || {
            let item = (name, UnsyncedPart::Landing(sector));
            sector = sector.saturating_add(1);
            previous_landed =
                (previous_landed || !keeps_prefix) && survival.keeps(item, choices, label);
            previous_landed
        };
        let landed = self.write(file, *offset, data, lands).unwrap_or(0);
        (landed, sectors - landed)
    }

    /// Splits the changes that a failed fsync covers into those that become durable and the rest.
    fn split_failed_sync(
        &self,
        file: FileId,
        cover: SyncSet,
        lands: Survivors<'_>,
        (choices, by): (&mut dyn DecisionSource, FaultSite),
    ) -> (SyncSet, SyncSet) {
        choices.about(DecisionTarget::Fault(by));
        let label = StreamKey::fault(Topic::SyncPart, by);
        let items = cover.sectors.len() + usize::from(cover.length.is_some());
        let mut survival =
            Survival::of(lands, items, choices, label).in_blocks_of(self.atomic_sectors);
        let name = self.directory.last_known_name(file);
        let media_length = self.file(file).media_length();
        cover.split(media_length, |part| {
            survival.keeps((name, part), choices, label)
        })
    }

    /// Completes an fsync that made `landed` durable and failed for `rest`, and removes both from
    /// the other in-flight fsyncs of the file.
    fn end_sync(
        &mut self,
        name: FileName,
        file: FileId,
        (landed, rest): (SyncSet, SyncSet),
        fate: DeviceOutcome,
        choices: &mut dyn DecisionSource,
        by: FaultSite,
    ) -> Completion {
        let mut is_only_sync = true;
        for other in self
            .in_flight
            .iter_mut()
            .filter(|other| other.file == Some(file))
        {
            let SyncTarget::File(other_cover) = &mut other.covers else {
                continue;
            };
            is_only_sync = false;
            other_cover.remove_durable(&landed);
            other_cover.remove_failed(&rest);
        }
        let label = StreamKey::fault(Topic::SyncPart, by);
        // The page cache evicts nothing while another fsync may still have to write it.
        let drops = if is_only_sync {
            UnsyncedSurvival::Any
        } else {
            UnsyncedSurvival::Nothing
        };
        let mut dropped = Survival::of(drops, rest.sectors.len(), choices, label)
            .in_blocks_of(self.atomic_sectors);
        let content = self.file_mut(file);
        content.mark_durable(&landed);
        let spoiled = content.sync_failed(&rest, |sector| {
            dropped.keeps((None, UnsyncedPart::Sector(sector)), choices, label)
        });
        if is_only_sync {
            content.prune_sparse_entries();
        }
        let file = self.directory.name_of(file).unwrap_or(name);
        Completion {
            result: match fate {
                DeviceOutcome::Ok => Ok(DiskOk::Done),
                DeviceOutcome::Fail(error) => Err(error),
            },
            synced: (fate == DeviceOutcome::Ok || !landed.is_empty()).then_some(DurableChanges {
                file,
                cover: landed,
            }),
            spoiled,
            misdirected: Vec::new(),
        }
    }

    /// Returns whether a file system may refuse this operation for lack of space, although it writes no
    /// data itself. A name can need a directory block, and an fsync can need blocks because of delayed
    /// allocation or copy-on-write.
    pub(crate) fn may_lack_space(&self, ticket: Ticket) -> bool {
        let operation = self.in_flight.iter().find(|it| it.ticket == ticket);
        operation.is_some_and(|it| match (&it.op, &it.covers) {
            (DiskOp::Create(_) | DiskOp::Rename { .. }, _) => self.full || self.free_sectors() == 0,
            (DiskOp::Sync(_), SyncTarget::File(changes)) => {
                self.full && !changes.is_empty() && !self.is_reserved(it.file, changes)
            }
            (_, SyncTarget::Names(_)) => self.full,
            _ => false,
        })
    }

    /// Returns whether the operation with this `ticket` asks for the length of a file.
    pub fn measures_file(&self, ticket: Ticket) -> bool {
        let mut operations = self.in_flight.iter();
        operations.any(|it| it.ticket == ticket && matches!(it.op, DiskOp::Length(_)))
    }

    /// Returns whether `changes` lie within the space that `file` has reserved.
    fn is_reserved(&self, file: Option<FileId>, changes: &SyncSet) -> bool {
        let reserved = file.map_or(0, |file| self.file(file).reserved_sectors());
        let last = changes.sectors.last().map_or(0, |it| it.sector);
        u64::from(last) < reserved
    }

    /// Checks that there is space for the file to reach `length` bytes. Sectors that the file
    /// already takes need no more space.
    fn check_space(&self, file: FileId, length: u64) -> Result<(), DiskError> {
        let more = sectors_in(length).saturating_sub(self.allocated_sectors(file));
        if more == 0 || (!self.full && more <= self.free_sectors()) {
            Ok(())
        } else {
            Err(DiskError::NoSpace)
        }
    }

    /// Returns the number of sectors that a file's content takes.
    fn allocated_sectors(&self, file: FileId) -> u64 {
        let file = self.file(file);
        let used = if self.preallocates {
            sectors_in(file.length())
        } else {
            file.written_sectors()
        };
        used.max(file.reserved_sectors())
    }

    fn free_sectors(&self) -> u64 {
        self.free_bytes() / SECTOR_BYTES
    }

    /// Returns the free space that the file system reports.
    pub(crate) fn available_bytes(&self) -> u64 {
        if self.full { 0 } else { self.free_bytes() }
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        self.capacity
            .saturating_sub(self.occupied_bytes)
            .saturating_sub(self.used_bytes())
    }

    fn file(&self, file: FileId) -> &File {
        self.files[file.0 as usize]
            .as_deref()
            .expect("a referenced file is never freed")
    }

    fn file_mut(&mut self, file: FileId) -> &mut File {
        File::make_mut(
            self.files[file.0 as usize]
                .as_mut()
                .expect("a referenced file is never freed"),
        )
    }

    fn add(&mut self, file: File) -> FileId {
        let vacant = self
            .files
            .iter()
            .position(Option::is_none)
            .unwrap_or(self.files.len());
        if vacant == self.files.len() {
            self.files.push(None);
        }
        self.files[vacant] = Some(Rc::new(file));
        FileId(u32::try_from(vacant).expect("no run has 2^32 files at a time"))
    }

    /// Frees each file that has no name, cannot regain a name, and has no operation in flight.
    fn free_unreferenced_files(&mut self) {
        let mut referred = vec![false; self.files.len()];
        for file in self
            .directory
            .files()
            .chain(self.in_flight.iter().filter_map(|operation| operation.file))
        {
            referred[file.0 as usize] = true;
        }
        self.last_synced_file = self
            .last_synced_file
            .filter(|file| referred[file.0 as usize]);
        self.journal.retain(|entry| referred[entry.file.0 as usize]);
        for (file, referred) in self.files.iter_mut().zip(referred) {
            if !referred {
                *file = None;
            }
        }
    }

    /// Estimates the memory used, in bytes. Takes time linear in the number of sectors.
    pub fn accounted_bytes(&self) -> u64 {
        let blocks: usize = self.files.iter().flatten().map(|file| file.blocks()).sum();
        (blocks * (SECTOR + 32) + self.files.len() * 160 + self.in_flight.len() * 256) as u64
    }

    /// Returns a file's visible content, or `None` if the file is missing or unreadable.
    pub fn peek(&self, name: FileName) -> Option<Vec<u8>> {
        let file = self.file(self.directory.visible.get(name)?);
        file.read(0, file.length()).map(|bytes| bytes.to_vec())
    }

    /// Whether a power loss could change the file's content or length.
    pub(crate) fn is_unsynced(&self, name: FileName) -> bool {
        let file = self.directory.visible.get(name);
        file.is_some_and(|file| self.file(file).is_unsynced())
    }

    /// Whether a power loss could undo the creation, the renaming or the removal of a file.
    pub(crate) fn has_unsynced_names(&self) -> bool {
        self.directory.unsynced_changes().next().is_some()
    }

    /// Whether no operation is in flight.
    pub const fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Returns the visible file names in sorted order.
    pub(crate) fn visible_names(&self) -> impl Iterator<Item = FileName> + '_ {
        self.directory.visible.iter().map(|(name, _)| name)
    }

    /// Returns the current name of the file of the latest successful fsync.
    pub(crate) fn last_synced(&self) -> Option<FileName> {
        self.directory.name_of(self.last_synced_file?)
    }

    /// Returns the durable file names in sorted order.
    pub(crate) fn durable_names(&self) -> impl Iterator<Item = FileName> + '_ {
        self.directory.durable.iter().map(|(name, _)| name)
    }

    /// Returns the durable names and contents: the state after a power loss that keeps no unsynced
    /// change.
    pub fn durable_image(&self) -> BTreeMap<FileName, Vec<u8>> {
        self.directory
            .durable
            .iter()
            .map(|(name, file)| (name, self.file(file).durable_bytes()))
            .collect()
    }

    /// Returns the visible names and contents, omitting files with an unreadable sector.
    pub fn visible_image(&self) -> BTreeMap<FileName, Vec<u8>> {
        let seen = |(name, _)| Some((name, self.peek(name)?));
        self.directory.visible.iter().filter_map(seen).collect()
    }
}

#[cfg(test)]
mod tests;
