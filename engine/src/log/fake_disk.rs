//! An in-memory disk for tests. A power loss may drop any unsynced sector or name operation, and
//! any word of a mapped file that was not flushed and fenced.

use std::collections::{BTreeMap, BTreeSet};

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName};
use synod_port::memory::MemoryOp;

use crate::config::SECTOR;

/// A small RNG (SplitMix64), so that a test is a function of its seed.
#[derive(Clone, Debug)]
pub(crate) struct TestRng(pub u64);

impl TestRng {
    pub(crate) fn below(&mut self, sides: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let n = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let n = (n ^ (n >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (n ^ (n >> 31)) % sides
    }

    pub(crate) fn flip(&mut self) -> bool {
        self.below(2) == 0
    }
}

#[derive(Clone, Debug, Default)]
struct File {
    /// The content that a read returns.
    visible: Vec<u8>,
    /// The durable content.
    durable: Vec<u8>,
    /// The sectors that the next fsync makes durable.
    dirty: BTreeSet<usize>,
    /// The sectors that a failed fsync dropped. They read back as new, but are not durable, and no
    /// later fsync writes them.
    dropped: BTreeSet<usize>,
    /// Set once the file is mapped: the words that were stored and not flushed since.
    stored: Option<BTreeSet<usize>>,
    /// The words that the next fence makes durable.
    flushed: BTreeSet<usize>,
}

#[derive(Clone, Debug)]
enum NameOp {
    Link(FileName, usize),
    Unlink(FileName),
    Rename(FileName, FileName, usize),
}

/// One directory of files, with injectable faults.
#[derive(Clone, Debug, Default)]
pub(crate) struct FakeDisk {
    files: Vec<File>,
    names: BTreeMap<FileName, usize>,
    durable: BTreeMap<FileName, usize>,
    pending: Vec<NameOp>,
    /// The number of sectors in a block. A power loss while one sector is dirty may destroy the
    /// rest of its block. 0 means 1.
    pub block: usize,
    /// Whether the next fsync of a file or the directory fails.
    pub fail_sync: bool,
    /// Whether the next write fails, after writing half of its sectors.
    pub fail_write: bool,
    /// Whether creating and writing files fails with `NoSpace`.
    pub full: bool,
    /// The number of fences so far.
    pub fences: u64,
    /// The bytes of all stores so far.
    pub stored_bytes: u64,
}

impl FakeDisk {
    /// Returns a disk on which `files` are durable.
    pub(crate) fn with(files: Vec<(FileName, Vec<u8>)>) -> Self {
        let mut disk = Self::default();
        for (at, (name, bytes)) in files.into_iter().enumerate() {
            disk.files.push(File {
                visible: bytes.clone(),
                durable: bytes,
                ..File::default()
            });
            disk.names.insert(name, at);
        }
        disk.durable = disk.names.clone();
        disk
    }

    /// Returns the name and readable content of every file.
    pub(crate) fn image(&self) -> Vec<(FileName, Vec<u8>)> {
        self.names
            .iter()
            .map(|(name, at)| (*name, self.files[*at].visible.clone()))
            .collect()
    }

    /// Returns the file names that start with `prefix`, in ascending order.
    pub(crate) fn names(&self, prefix: &str) -> Vec<FileName> {
        let has_prefix = |name: &FileName| name.as_str().starts_with(prefix);
        self.names.keys().copied().filter(has_prefix).collect()
    }

    /// Performs an operation.
    pub(crate) fn run(&mut self, op: &DiskOp) -> Result<DiskOk, DiskError> {
        match op {
            DiskOp::List => Ok(DiskOk::Names(self.names.keys().copied().collect())),
            DiskOp::Length(file) => Ok(DiskOk::Length(self.file(*file)?.visible.len() as u64)),
            DiskOp::Read {
                file,
                offset,
                length,
            } => {
                let bytes = &self.file(*file)?.visible;
                let start = (*offset as usize).min(bytes.len());
                let end = (start + *length as usize).min(bytes.len());
                Ok(DiskOk::Data(bytes[start..end].into()))
            }
            DiskOp::Create(file) => {
                if self.names.contains_key(file) {
                    return Err(DiskError::Exists);
                }
                if self.full {
                    return Err(DiskError::NoSpace);
                }
                self.files.push(File::default());
                self.names.insert(*file, self.files.len() - 1);
                self.pending.push(NameOp::Link(*file, self.files.len() - 1));
                Ok(DiskOk::Done)
            }
            DiskOp::Write { file, offset, data } => {
                if self.full {
                    return Err(DiskError::NoSpace);
                }
                let failed = std::mem::take(&mut self.fail_write);
                let half = if failed {
                    data.len() / SECTOR / 2 * SECTOR
                } else {
                    data.len()
                };
                self.file(*file)?.write(*offset as usize, &data[..half]);
                if failed {
                    Err(DiskError::Io)
                } else {
                    Ok(DiskOk::Done)
                }
            }
            DiskOp::Truncate { file, length } => {
                self.file(*file)?.resize(*length as usize);
                Ok(DiskOk::Done)
            }
            DiskOp::Rename { from, to } => {
                let at = self.names.remove(from).ok_or(DiskError::NotFound)?;
                self.names.insert(*to, at);
                self.pending.push(NameOp::Rename(*from, *to, at));
                Ok(DiskOk::Done)
            }
            DiskOp::Remove(file) => {
                self.names.remove(file).ok_or(DiskError::NotFound)?;
                self.pending.push(NameOp::Unlink(*file));
                Ok(DiskOk::Done)
            }
            DiskOp::Sync(file) if self.file(*file)?.stored.is_some() => {
                self.fences += 1;
                let fail = std::mem::take(&mut self.fail_sync);
                let file = self.file(*file)?;
                let flushed = std::mem::take(&mut file.flushed);
                if fail {
                    return Err(DiskError::Io);
                }
                flushed.into_iter().for_each(|word| file.persist_word(word));
                Ok(DiskOk::Done)
            }
            DiskOp::Sync(file) => {
                let fail = std::mem::take(&mut self.fail_sync);
                let file = self.file(*file)?;
                let dirty = std::mem::take(&mut file.dirty);
                if fail {
                    file.dropped.extend(dirty);
                    return Err(DiskError::Io);
                }
                resize(&mut file.durable, file.visible.len());
                dirty.into_iter().for_each(|sector| file.persist(sector));
                Ok(DiskOk::Done)
            }
            DiskOp::SyncDir => {
                if std::mem::take(&mut self.fail_sync) {
                    return Err(DiskError::Io);
                }
                let pending = std::mem::take(&mut self.pending);
                pending.into_iter().for_each(|op| self.persist_name(op));
                Ok(DiskOk::Done)
            }
        }
    }

    /// Performs a store or a flush.
    pub(crate) fn run_memory_op(&mut self, op: &MemoryOp) {
        match op {
            MemoryOp::Store { file, offset, data } => {
                self.stored_bytes += data.len() as u64;
                let (file, start) = (self.file(*file).expect("the file exists"), *offset as usize);
                file.visible[start..start + data.len()].copy_from_slice(data);
                let words = start / 8..(start + data.len()).div_ceil(8);
                file.stored.get_or_insert_default().extend(words);
            }
            MemoryOp::Flush {
                file,
                offset,
                length,
            } => {
                let file = self.file(*file).expect("the file exists");
                let words = *offset as usize / 64 * 8..(offset + length).div_ceil(64) as usize * 8;
                let stored = file.stored.get_or_insert_default();
                file.flushed
                    .extend(words.filter(|word| stored.remove(word)));
            }
            _ => panic!("unknown operation {op:?}"),
        }
    }

    /// Applies an operation that was running when the process crashed. A write leaves any subset of
    /// its sectors, and any other operation may or may not take effect.
    pub(crate) fn tear(&mut self, op: &DiskOp, dice: &mut TestRng) {
        let DiskOp::Write { file, offset, data } = op else {
            if dice.flip() {
                let _ = self.run(op);
            }
            return;
        };
        let Ok(file) = self.file(*file) else {
            return;
        };
        for (at, sector) in data.chunks(SECTOR).enumerate() {
            if dice.flip() {
                file.write(*offset as usize + at * SECTOR, sector);
            }
        }
    }

    /// Simulates a power loss: a random subset of the unsynced changes survives.
    pub(crate) fn cut_power(&mut self, dice: &mut TestRng) {
        for file in &mut self.files {
            if dice.flip() {
                resize(&mut file.durable, file.visible.len());
            }
            if self.block > 1 {
                file.tear_blocks(self.block, dice);
            }
            let unsynced: Vec<_> = file.dirty.iter().chain(&file.dropped).copied().collect();
            for sector in unsynced {
                if dice.flip() && sector * SECTOR < file.durable.len() {
                    file.persist(sector);
                }
            }
            if file.stored.take().is_some() {
                for word in 0..file.visible.len() / 8 {
                    if file.visible[8 * word..][..8] != file.durable[8 * word..][..8] && dice.flip()
                    {
                        file.persist_word(word);
                    }
                }
            }
            file.visible = file.durable.clone();
            file.flushed.clear();
            file.dirty.clear();
            file.dropped.clear();
        }
        for op in std::mem::take(&mut self.pending) {
            if dice.flip() {
                self.persist_name(op);
            }
        }
        self.names = self.durable.clone();
        (self.fail_sync, self.fail_write, self.full) = (false, false, false);
    }

    /// Flips a bit of byte `at`, in both the readable and the durable content.
    pub(crate) fn corrupt(&mut self, name: FileName, at: usize) {
        let file = self.file(name).expect("the file exists");
        file.visible[at] ^= 1;
        file.durable[at] ^= 1;
    }

    fn persist_name(&mut self, op: NameOp) {
        match op {
            NameOp::Link(name, at) => {
                self.durable.insert(name, at);
            }
            NameOp::Unlink(name) => {
                self.durable.remove(&name);
            }
            NameOp::Rename(from, to, at) => {
                self.durable.remove(&from);
                self.durable.insert(to, at);
            }
        }
    }

    fn file(&mut self, name: FileName) -> Result<&mut File, DiskError> {
        self.names
            .get(&name)
            .map(|at| &mut self.files[*at])
            .ok_or(DiskError::NotFound)
    }
}

impl File {
    fn write(&mut self, offset: usize, data: &[u8]) {
        if data.is_empty() {
            return;
        }
        if self.visible.len() < offset + data.len() {
            self.resize(offset + data.len());
        }
        self.visible[offset..offset + data.len()].copy_from_slice(data);
        self.dirty
            .extend(offset / SECTOR..(offset + data.len()).div_ceil(SECTOR));
    }

    fn resize(&mut self, length: usize) {
        resize(&mut self.visible, length);
    }

    /// Randomly zeroes the clean sectors that share a block with a dirty sector.
    fn tear_blocks(&mut self, block: usize, dice: &mut TestRng) {
        let blocks: BTreeSet<_> = self.dirty.iter().map(|sector| sector / block).collect();
        for torn in blocks.into_iter().filter(|_| dice.flip()) {
            let beside = torn * block..(torn + 1) * block;
            for sector in beside.filter(|sector| !self.dirty.contains(sector)) {
                let end = ((sector + 1) * SECTOR).min(self.durable.len());
                self.durable[end.min(sector * SECTOR)..end].fill(0);
            }
        }
    }

    fn persist_word(&mut self, word: usize) {
        self.durable[8 * word..][..8].copy_from_slice(&self.visible[8 * word..][..8]);
    }

    /// Makes a sector durable.
    fn persist(&mut self, sector: usize) {
        let start = sector * SECTOR;
        let end = (start + SECTOR)
            .min(self.visible.len())
            .min(self.durable.len());
        if start < end {
            self.durable[start..end].copy_from_slice(&self.visible[start..end]);
        }
    }
}

/// Like [`Vec::resize`] with zeros, which writes one byte at a time in unoptimised tests.
fn resize(bytes: &mut Vec<u8>, length: usize) {
    bytes.truncate(length);
    bytes.extend_from_slice(&vec![0; length - bytes.len()]);
}
