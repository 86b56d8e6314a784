//! A node's simulated disk: files in one directory, what is seen of them, and what is on the media.
//!
//! The promises are those of DESIGN: a sync covers the bytes and length of writes that were
//! complete when it was submitted, and never names; a directory sync covers names; sectors are
//! atomic and writes are not; a killed process leaves its completed writes visible and unsynced; a
//! power loss keeps any subset of what is unsynced; of a failed sync any part reaches the media, and
//! the rest reads as new or as old and never does. A subject may rely on more ([`Disks`]).
//!
//! Mechanism only. When operations complete, and with what fate, is the world's decision; how a
//! fault strikes is drawn here, through [`Choices`], and what it really did is reported. An
//! operation on a file's content is about the file that had the name when the operation was
//! *submitted*; everything else (names, room, content) is looked at when it *completes*.
//!
//! A copy of a disk is cheap: files are shared until one side changes them, and then their sectors
//! are.

mod block;
mod cover;
mod damage;
mod directory;
mod file;
mod misdirect;
mod power;
mod report;
mod rot;
mod survival;

use std::collections::BTreeMap;
use std::rc::Rc;

pub use block::{FlawId, SECTOR};
pub use damage::{Damage, Hit, Rot};
pub use report::{Completion, Fate, KillReport, Lost, PowerReport, Synced, Ticket};
pub use survival::Kept;

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName};

use self::block::{SECTOR_BYTES, sectors_in};
use self::cover::{Cover, Stamp};
use self::directory::{Change, Directory, FileId};
use self::file::File;
use self::misdirect::Misdirection;
use self::power::naming;
use self::survival::Survival;
use synod_adapter::contract::Disks;
use synod_scenario::choices::loose::{Loose, Part};
use synod_scenario::choices::{Choices, FaultAt, Label, Matter, Topic};
use synod_scenario::fault::Keep;

/// An operation that was submitted and has not completed.
#[derive(Clone, Debug)]
struct UnderWay {
    ticket: Ticket,
    op: DiskOp,
    /// The file that had the name when the operation was submitted.
    file: Option<FileId>,
    covers: Covers,
    /// What a directory sync would have covered that was submitted with it.
    names: u64,
    /// What of it lands when it fails, if that is told.
    lands: Option<Vec<Loose>>,
    /// Its process was killed, and it lands later all the same.
    is_detached: bool,
}

/// What a sync under way covers.
#[derive(Clone, Debug)]
enum Covers {
    Nothing,
    File(Cover),
    Names(u64),
}

/// A node's disk.
#[derive(Clone, Debug)]
pub struct Disk {
    /// By [`FileId`].
    files: Vec<Option<Rc<File>>>,
    directory: Directory,
    /// In order of submission.
    under_way: Vec<UnderWay>,
    ticket: u64,
    stamp: Stamp,
    capacity: u64,
    /// A file takes room for its whole length; otherwise up to the last sector that was written.
    reserves: bool,
    full: bool,
    /// Sectors that it writes as one.
    block: u32,
    /// Sectors that reach the media whole or not at all.
    atomic: u32,
    flaws: u32,
    misdirection: Misdirection,
    /// What was synced last.
    synced: Option<FileId>,
}

/// No disk is larger, so that sectors can be counted with 32 bits.
const CAPACITY_MAX: u64 = 1 << 40;

impl Disk {
    /// A disk with these durable files that holds so many bytes, at most a tebibyte. Each file
    /// takes a sector for its name, and all up to the last one that was ever written.
    #[must_use]
    pub fn formatted(files: &[(FileName, Vec<u8>)], capacity: u64) -> Self {
        let mut disk = Self {
            files: Vec::with_capacity(files.len()),
            directory: Directory::default(),
            under_way: Vec::new(),
            ticket: 0,
            stamp: Stamp::MIN,
            capacity: capacity.min(CAPACITY_MAX),
            reserves: false,
            full: false,
            block: 1,
            atomic: 1,
            flaws: 0,
            misdirection: Misdirection::Nothing,
            synced: None,
        };
        for (name, content) in files {
            let file = disk.add(File::durable(content));
            disk.directory.format(*name, file);
        }
        disk
    }

    /// It writes so many bytes as one: whole sectors.
    pub const fn write_in_blocks_of(&mut self, bytes: u32) {
        self.block = bytes / SECTOR as u32;
    }

    /// It keeps what somebody relies on.
    pub fn keep(&mut self, disks: Disks) {
        self.atomic = (disks.atomic / SECTOR as u32).max(1);
        self.directory.journaled = disks.journaled;
    }

    /// Growing a file takes room for all of it at once, as hosts do with `fallocate`, or it does not.
    pub const fn set_reserving(&mut self, reserves: bool) {
        self.reserves = reserves;
    }

    /// Makes every operation that needs room fail, or ends that.
    pub const fn set_full(&mut self, full: bool) {
        self.full = full;
    }

    /// Bytes taken, as the capacity counts them. Names are never refused, and after a power loss
    /// removed files may be back: that may be more than there is.
    #[must_use]
    pub fn used(&self) -> u64 {
        let files = self.directory.visible.iter();
        files
            .map(|(_, file)| (1 + self.taken(file)) * SECTOR_BYTES)
            .sum()
    }

    /// Takes an operation. It does nothing before it completes, but a sync covers what is complete
    /// now.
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
            (DiskOp::Sync(_), Some(file)) => Covers::File(self.file(file).cover()),
            (DiskOp::SyncDir, _) => Covers::Names(self.directory.cover()),
            _ => Covers::Nothing,
        };
        let ticket = Ticket(self.ticket);
        self.ticket += 1;
        self.under_way.push(UnderWay {
            ticket,
            op,
            file,
            covers,
            names: self.directory.cover(),
            lands: None,
            is_detached: false,
        });
        ticket
    }

    /// Completes an operation under way, on this node; a write that fails does so by this fault.
    ///
    /// # Panics
    /// When it is not under way.
    pub fn complete(
        &mut self,
        ticket: Ticket,
        fate: Fate,
        choices: &mut dyn Choices,
        by: FaultAt,
    ) -> Completion {
        let at = self
            .under_way
            .iter()
            .position(|operation| operation.ticket == ticket)
            .expect("only an operation under way completes");
        let operation = self.under_way.remove(at);
        let lands = operation.lands.as_deref();
        let lands = lands.map_or(Keep::Any.into(), Kept::Those);
        match (operation.op, operation.covers) {
            (DiskOp::Sync(name), Covers::File(cover)) => {
                let file = operation.file.expect("a sync covers a file");
                let hide = if fate == Fate::Ok {
                    self.to_hide(file, &cover, choices, by.node)
                } else {
                    None
                };
                let (landed, rest) = match fate {
                    Fate::Ok => (cover, Cover::default()),
                    Fate::Fail(_) => self.land_part(file, cover, lands, (choices, by)),
                };
                let mut completion = self.end_sync(name, file, (landed, rest), fate, choices, by);
                if let (Fate::Ok, Some(synced)) = (fate, &completion.synced) {
                    self.synced = Some(file);
                    completion.misdirected =
                        self.misdirect(file, &synced.cover, hide, choices, by.node);
                }
                if fate == Fate::Ok && self.directory.file_synced(file, operation.names) {
                    self.forget_nameless();
                }
                completion
            }
            (op @ DiskOp::Write { .. }, _) if fate == Fate::Fail(DiskError::Io) => {
                self.fail_write(&op, operation.file, lands, (choices, by))
            }
            (op @ (DiskOp::Create(_) | DiskOp::Rename { .. } | DiskOp::Remove(_)), _)
                if fate == Fate::Fail(DiskError::Io) =>
            {
                self.fail_naming(op, lands, (choices, by))
            }
            (op, covers) => Completion::of(match fate {
                Fate::Ok => {
                    let result = self.perform(&op, operation.file, covers);
                    if result == Err(DiskError::NoSpace) {
                        self.write_beginning(&op, operation.file, choices, by.node);
                    }
                    result
                }
                Fate::Fail(error) => Err(error),
            }),
        }
    }

    /// Does the operation.
    fn perform(
        &mut self,
        op: &DiskOp,
        file: Option<FileId>,
        covers: Covers,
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
                if self.reserves {
                    self.room_for(file, *length)?;
                } else if *length > self.capacity {
                    return Err(DiskError::NoSpace);
                }
                self.change(file, |content, stamp| content.truncate(*length, stamp));
            }
            DiskOp::Create(name) => {
                if self.directory.visible.get(*name).is_some() {
                    return Err(DiskError::Exists);
                }
                let file = self.add(File::default());
                self.directory.change(Change::Create, *name, file);
            }
            DiskOp::Rename { from, to } => {
                let file = self
                    .directory
                    .visible
                    .get(*from)
                    .ok_or(DiskError::NotFound)?;
                if from != to {
                    self.directory.change(Change::Rename, *to, file);
                }
            }
            DiskOp::Remove(name) => {
                let file = self
                    .directory
                    .visible
                    .get(*name)
                    .ok_or(DiskError::NotFound)?;
                self.directory.change(Change::Remove, *name, file);
            }
            DiskOp::Sync(_) => return Err(DiskError::NotFound),
            DiskOp::SyncDir => {
                if let Covers::Names(cover) = covers {
                    self.directory.synced(cover);
                    self.forget_nameless();
                }
            }
        }
        Ok(DiskOk::Done)
    }

    /// Writes those sectors that land. Says how many did.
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
        self.room_for(file, offset.saturating_add(data.len() as u64))?;
        if self.file(file).obstructs(offset, data.len()) {
            return Err(DiskError::Io);
        }
        Ok(self.change(file, |content, stamp| {
            content.write(offset, data, stamp, lands)
        }))
    }

    /// Changes the content of a file.
    fn change<R>(&mut self, file: FileId, change: impl FnOnce(&mut File, Stamp) -> R) -> R {
        self.stamp = self
            .stamp
            .checked_add(1)
            .expect("no run makes 2^64 changes");
        let stamp = self.stamp;
        change(self.file_mut(file), stamp)
    }

    /// A write that was refused for want of room has come as far as there was some, or less: others
    /// write to a disk as well.
    fn write_beginning(
        &mut self,
        op: &DiskOp,
        file: Option<FileId>,
        choices: &mut dyn Choices,
        node: u16,
    ) {
        let (DiskOp::Write { offset, data, .. }, Some(file)) = (op, file) else {
            return;
        };
        let first = offset / SECTOR_BYTES;
        let sectors = sectors_in(offset.saturating_add(data.len() as u64)).saturating_sub(first);
        let fit = (self.taken(file) + self.free()).saturating_sub(first);
        choices.about(Matter::Disk(node));
        let label = Label::of(Topic::FullPart, node);
        let landing = choices.draw(label, sectors.min(fit + 1));
        let whole = (first + landing) / u64::from(self.atomic) * u64::from(self.atomic);
        let end = (whole * SECTOR_BYTES).saturating_sub(*offset);
        let landing = &data[..usize::try_from(end).expect("it is in what is in memory")];
        self.change(file, |content, stamp| {
            content.write(*offset, landing, stamp, || true)
        });
    }

    /// A write that fails lands as any subset of its sectors.
    fn fail_write(
        &mut self,
        op: &DiskOp,
        file: Option<FileId>,
        lands: Kept<'_>,
        (choices, by): (&mut dyn Choices, FaultAt),
    ) -> Completion {
        choices.about(Matter::Fault(by));
        let name = file.and_then(|file| self.directory.known_as(file));
        let (_, spoiled) = self.write_part(
            op,
            file,
            (lands, name),
            choices,
            Label::fault(Topic::WritePart, by),
        );
        Completion {
            result: Err(DiskError::Io),
            synced: None,
            spoiled,
            misdirected: Vec::new(),
        }
    }

    /// A change of a name that fails has taken place, or it has not.
    fn fail_naming(
        &mut self,
        op: DiskOp,
        lands: Kept<'_>,
        (choices, by): (&mut dyn Choices, FaultAt),
    ) -> Completion {
        let Some((name, part)) = naming(&op) else {
            return Completion::of(Err(DiskError::Io));
        };
        choices.about(Matter::Fault(by));
        let label = Label::fault(Topic::WritePart, by);
        let mut survival = Survival::of(lands, 1, choices, label);
        if survival.keeps((Some(name), part), choices, label) {
            // The answer is the same if it could not.
            let _ = self.perform(&op, None, Covers::Nothing);
        }
        Completion::of(Err(DiskError::Io))
    }

    /// Lands some sectors of a write, and says how many did and how many did not.
    fn write_part(
        &mut self,
        op: &DiskOp,
        file: Option<FileId>,
        (kept, name): (Kept<'_>, Option<FileName>),
        choices: &mut dyn Choices,
        label: Label,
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
        let mut survival =
            Survival::of(kept, sectors as usize, choices, label).in_blocks_of(self.atomic);
        let mut sector = u32::try_from(*offset / SECTOR_BYTES).unwrap_or(u32::MAX);
        let lands = || {
            let thing = (name, Part::Landing(sector));
            sector = sector.saturating_add(1);
            survival.keeps(thing, choices, label)
        };
        let landed = self.write(file, *offset, data, lands).unwrap_or(0);
        (landed, sectors - landed)
    }

    /// Of what a failed sync covers, the part that lands, and the rest.
    fn land_part(
        &self,
        file: FileId,
        cover: Cover,
        lands: Kept<'_>,
        (choices, by): (&mut dyn Choices, FaultAt),
    ) -> (Cover, Cover) {
        choices.about(Matter::Fault(by));
        let label = Label::fault(Topic::SyncPart, by);
        let things = cover.sectors.len() + usize::from(cover.length.is_some());
        let mut survival = Survival::of(lands, things, choices, label).in_blocks_of(self.atomic);
        let name = self.directory.known_as(file);
        let media_length = self.file(file).media_length();
        cover.split(media_length, |part| {
            survival.keeps((name, part), choices, label)
        })
    }

    /// Ends a sync of a file, for the part of its cover that lands and for the rest, and for what
    /// other syncs under way cover.
    fn end_sync(
        &mut self,
        name: FileName,
        file: FileId,
        (landed, rest): (Cover, Cover),
        fate: Fate,
        choices: &mut dyn Choices,
        by: FaultAt,
    ) -> Completion {
        let mut alone = true;
        for other in self
            .under_way
            .iter_mut()
            .filter(|other| other.file == Some(file))
        {
            let Covers::File(theirs) = &mut other.covers else {
                continue;
            };
            alone = false;
            theirs.supersede(&landed);
            theirs.give_up(&rest);
        }
        let label = Label::fault(Topic::SyncPart, by);
        // While another sync is under way, the page cache keeps what that one may have to write.
        let drops = if alone { Keep::Any } else { Keep::Nothing };
        let mut dropped =
            Survival::of(drops, rest.sectors.len(), choices, label).in_blocks_of(self.atomic);
        let content = self.file_mut(file);
        content.synced(&landed);
        let spoiled = content.sync_failed(&rest, |sector| {
            dropped.keeps((None, Part::Sector(sector)), choices, label)
        });
        if alone {
            content.tidy();
        }
        let file = self.directory.name_of(file).unwrap_or(name);
        Completion {
            result: match fate {
                Fate::Ok => Ok(DiskOk::Done),
                Fate::Fail(error) => Err(error),
            },
            synced: (fate == Fate::Ok || !landed.is_empty()).then_some(Synced {
                file,
                cover: landed,
            }),
            spoiled,
            misdirected: Vec::new(),
        }
    }

    /// Whether there is room for all of the file up to this length. What it has taken before needs
    /// none.
    fn room_for(&self, file: FileId, length: u64) -> Result<(), DiskError> {
        let more = sectors_in(length).saturating_sub(self.taken(file));
        if more == 0 || (!self.full && more <= self.free()) {
            Ok(())
        } else {
            Err(DiskError::NoSpace)
        }
    }

    /// The sectors that a file has taken.
    fn taken(&self, file: FileId) -> u64 {
        let file = self.file(file);
        if self.reserves {
            sectors_in(file.length())
        } else {
            file.written()
        }
    }

    /// The sectors that nobody has taken.
    fn free(&self) -> u64 {
        self.capacity.saturating_sub(self.used()) / SECTOR_BYTES
    }

    fn file(&self, file: FileId) -> &File {
        self.files[file.0 as usize]
            .as_deref()
            .expect("a file that is referred to is kept")
    }

    fn file_mut(&mut self, file: FileId) -> &mut File {
        File::changing(
            self.files[file.0 as usize]
                .as_mut()
                .expect("a file that is referred to is kept"),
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

    /// Frees files that have no name, will have none again, and that no operation is about.
    fn forget_nameless(&mut self) {
        let mut referred = vec![false; self.files.len()];
        for file in self
            .directory
            .files()
            .chain(self.under_way.iter().filter_map(|operation| operation.file))
        {
            referred[file.0 as usize] = true;
        }
        self.synced = self.synced.filter(|file| referred[file.0 as usize]);
        for (file, referred) in self.files.iter_mut().zip(referred) {
            if !referred {
                *file = None;
            }
        }
    }

    /// Bytes of memory, roughly. Looks at every sector.
    #[must_use]
    pub fn accounted_bytes(&self) -> u64 {
        let blocks: usize = self.files.iter().flatten().map(|file| file.blocks()).sum();
        (blocks * (SECTOR + 32) + self.files.len() * 160 + self.under_way.len() * 256) as u64
    }

    /// What a file reads as now, if it is there and can be read.
    #[must_use]
    pub fn peek(&self, name: FileName) -> Option<Vec<u8>> {
        let file = self.file(self.directory.visible.get(name)?);
        file.read(0, file.length()).map(|bytes| bytes.to_vec())
    }

    /// Whether a power loss may change what a file holds.
    #[must_use]
    pub fn is_unsynced(&self, name: FileName) -> bool {
        let file = self.directory.visible.get(name);
        file.is_some_and(|file| self.file(file).is_unsynced())
    }

    /// Whether nothing is under way.
    #[must_use]
    pub const fn is_at_rest(&self) -> bool {
        self.under_way.is_empty()
    }

    /// The names as they are seen now, in order.
    pub fn visible_names(&self) -> impl Iterator<Item = FileName> + '_ {
        self.directory.visible.iter().map(|(name, _)| name)
    }

    /// The file that was synced last, by its present name.
    #[must_use]
    pub fn last_synced(&self) -> Option<FileName> {
        self.directory.name_of(self.synced?)
    }

    /// The names on the media, in order.
    pub fn durable_names(&self) -> impl Iterator<Item = FileName> + '_ {
        self.directory.durable.iter().map(|(name, _)| name)
    }

    /// The names on the media, and what the media holds under them: what a power loss that keeps
    /// nothing leaves.
    #[must_use]
    pub fn durable_image(&self) -> BTreeMap<FileName, Vec<u8>> {
        self.directory
            .durable
            .iter()
            .map(|(name, file)| (name, self.file(file).media_bytes()))
            .collect()
    }

    /// The names and contents as they are seen now, but for files that cannot be read.
    #[must_use]
    pub fn visible_image(&self) -> BTreeMap<FileName, Vec<u8>> {
        let seen = |(name, _)| Some((name, self.peek(name)?));
        self.directory.visible.iter().filter_map(seen).collect()
    }
}

#[cfg(test)]
mod tests;
