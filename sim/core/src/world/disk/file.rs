//! A simulated file: its visible content, and the difference to its durable content.
//!
//! Only the visible content is stored in full. Each sector that may differ on the device has an
//! entry with its durable content. The cost of a write, an fsync or a power loss is therefore
//! proportional to the number of unsynced sectors, not to the file size.
//!
//! An entry is in one of three states:
//!
//! - *Dirty*: the next fsync covers the sector.
//! - *Stranded* by a failed fsync: the sector reads as new and counts as clean, but is not durable
//!   (Rebello et al., ATC '20). If the page cache evicts it, the entry is removed and the sector
//!   reads as old.
//! - *Truncated*: the sector lies beyond the visible length. The device keeps it until an fsync
//!   covers the new length.
//!
//! An fsync covers the versions that were visible when it was submitted. Each change to the disk
//! has its own version number, a [`Stamp`].

pub(super) mod mapped;

use std::cell::OnceCell;
use std::rc::Rc;
use std::sync::Arc;

use smallvec::SmallVec;
use synod_port::files::{Bytes, FileName};
use synod_scenario::choices::unsynced::UnsyncedPart;
use synod_scenario::choices::{DecisionSource, StreamKey};

use super::memory::CpuCache;
use super::report::PowerReport;
use super::sector::{
    SECTOR, SECTOR_BYTES, Sector, ZEROS, bytes_of, patched, sector_from_bytes, sectors_in,
    unreadable,
};
use super::survival::{Survival, Survivors};
use super::sync_set::{SectorVersion, SyncSet, Version};

/// A sector whose visible content may not be durable.
#[derive(Clone, Debug)]
struct UnsyncedSector {
    sector: u32,
    /// The durable content.
    durable: Sector,
    /// The version of the visible content if the sector is dirty, and otherwise `None`.
    dirty: Option<Version>,
}

/// A file's visible and durable state.
#[derive(Clone, Debug, Default)]
pub(super) struct File {
    /// The visible content, up to the last written sector. No sector starts beyond `length`, and
    /// bytes beyond `length` are zero.
    sectors: Vec<Sector>,
    length: u64,
    media_length: u64,
    /// The version of the visible length, if the next fsync covers the length.
    length_dirty: Option<Version>,
    /// The length of `sectors` before the truncations that a power loss can undo.
    untruncated_sectors: usize,
    /// The number of sectors, from the start, that have space even if they were never written.
    reserved_sectors: u64,
    /// The same before the truncations that a power loss can undo.
    untruncated_reservation: u64,
    /// Sorted by sector index.
    unsynced: Vec<UnsyncedSector>,
    /// The sectors that the latest fsync wrote, plus those that have since survived a power loss.
    newest: SmallVec<u32, 4>,
    /// A cache of the whole visible content, cleared by any change. Recovery reads whole files, and
    /// audits recover from the same files many times.
    image: OnceCell<Bytes>,
    /// Set once the file has been mapped. Its stores are not part of `sectors` until they are durable.
    cache: Option<Box<CpuCache>>,
}

impl File {
    /// Returns an unshared file for modification, with its read cache cleared.
    pub fn make_mut(file: &mut Rc<Self>) -> &mut Self {
        let file = Rc::make_mut(file);
        file.image.take();
        file
    }

    /// Creates a file whose content is durable.
    pub fn durable(content: &[u8]) -> Self {
        let mut file = Self::default();
        file.write(0, content, Version::MIN, || true);
        file.mark_durable(&file.sync_set());
        file.newest.clear();
        file
    }

    /// Whether a sector is among those that became durable last. An earlier power loss could have
    /// left any subset of those sectors.
    pub fn is_newest(&self, sector: u32) -> bool {
        self.newest.contains(&sector)
    }

    /// The visible length in bytes.
    pub const fn length(&self) -> u64 {
        self.length
    }

    /// The number of sectors up to and including the last written sector.
    pub const fn written_sectors(&self) -> u64 {
        self.sectors.len() as u64
    }

    pub const fn reserved_sectors(&self) -> u64 {
        self.reserved_sectors
    }

    /// Reserves the space up to the offset `end`, which may exceed the length. A power loss does not undo that.
    pub fn reserve(&mut self, end: u64) {
        self.reserved_sectors = self.reserved_sectors.max(sectors_in(end));
    }

    /// The durable length in bytes.
    pub const fn media_length(&self) -> u64 {
        self.media_length
    }

    /// Whether a power loss could change the file.
    pub fn is_unsynced(&self) -> bool {
        self.has_unsynced_writes() || self.cache().is_some_and(|it| it.lines().next().is_some())
    }

    /// Whether a power loss could undo a write or a truncation.
    pub const fn has_unsynced_writes(&self) -> bool {
        !self.unsynced.is_empty() || self.length_dirty.is_some() || self.length != self.media_length
    }

    /// The approximate number of sector buffers that the file holds in memory.
    pub fn blocks(&self) -> usize {
        self.sectors.iter().flatten().count()
            + self
                .unsynced
                .iter()
                .filter(|entry| entry.durable.is_some())
                .count()
    }

    /// Returns up to `length` visible bytes from `offset`, or `None` if any of their sectors is
    /// unreadable.
    pub fn read(&self, offset: u64, length: u64) -> Option<Bytes> {
        let size = self.length.saturating_sub(offset).min(length);
        if size < self.length {
            return self.copied(offset, size);
        }
        if let Some(image) = self.image.get() {
            return Some(image.clone());
        }
        let bytes = self.copied(offset, size)?;
        Some(self.image.get_or_init(|| bytes).clone())
    }

    fn copied(&self, offset: u64, size: u64) -> Option<Bytes> {
        let length = usize::try_from(size).expect("a file fits in memory");
        let mut bytes: Bytes = std::iter::repeat_n(0, length).collect();
        let buffer = Arc::get_mut(&mut bytes).expect("a new buffer is unshared");
        // The buffer is already zeroed, so only the stored sectors need copying.
        let held = (self.sectors.len() as u64 * SECTOR_BYTES)
            .saturating_sub(offset)
            .min(size);
        let held = usize::try_from(held).expect("the count is at most `size`");
        let mut at = 0;
        while at < held {
            let (sector, within) = split_offset(offset + at as u64);
            let size = (SECTOR - within).min(held - at);
            if let Some(Some(block)) = self.sectors.get(sector as usize) {
                if block
                    .corruption
                    .is_some_and(|it| it.fails_read(within..within + size))
                {
                    return None;
                }
                buffer[at..at + size].copy_from_slice(&block.bytes[within..within + size]);
            }
            at += size;
        }
        self.overlay_stores(offset, buffer);
        Some(bytes)
    }

    /// Writes the sectors of `data` for which `lands` returns true, in order, and returns their
    /// number. The file grows to the end of the last written sector's data.
    pub fn write(
        &mut self,
        offset: u64,
        data: &[u8],
        stamp: Version,
        mut lands: impl FnMut() -> bool,
    ) -> u32 {
        let (mut at, mut end, mut landed) = (0, 0, 0);
        while at < data.len() {
            let position = offset + at as u64;
            let (sector, within) = split_offset(position);
            let part = &data[at..data.len().min(at + SECTOR - within)];
            at += part.len();
            if !lands() {
                continue;
            }
            let new = match <&[u8; SECTOR]>::try_from(part) {
                Ok(bytes) => sector_from_bytes(bytes),
                Err(_) => {
                    let old = self.sectors.get(sector as usize).unwrap_or(&None);
                    if unreadable(old) {
                        continue;
                    }
                    patched(old, within, part)
                }
            };
            self.put(sector, new, stamp);
            end = position + part.len() as u64;
            landed += 1;
        }
        self.grow(end, stamp);
        landed
    }

    /// Whether a write covers only part of an unreadable sector, and so would have to read it.
    pub fn partly_overwrites_unreadable(&self, offset: u64, size: usize) -> bool {
        let end = offset + size as u64;
        [offset, end].iter().any(|edge| {
            edge % SECTOR_BYTES != 0
                && unreadable(
                    self.sectors
                        .get(split_offset(*edge).0 as usize)
                        .unwrap_or(&None),
                )
        })
    }

    /// Sets the visible length. Shrinking discards data, and growing appends zeros. Unless the file grows, it loses
    /// the space that is reserved beyond its end.
    pub fn truncate(&mut self, length: u64, stamp: Version) {
        if length <= self.length {
            self.untruncated_reservation = self.untruncated_reservation.max(self.reserved_sectors);
            self.reserved_sectors = self.reserved_sectors.min(sectors_in(length));
        }
        self.grow(length, stamp);
        if length < self.length {
            let (last, within) = split_offset(length);
            if let Some(content) = self.sectors.get(last as usize).filter(|_| within > 0)
                && bytes_of(content)[within..] != ZEROS[within..]
            {
                let new = patched(content, within, &ZEROS[within..]);
                self.put(last, new, stamp);
            }
            self.untruncated_sectors = self.untruncated_sectors.max(self.sectors.len());
            self.drop_from(sectors_in(length));
            self.length = length;
        }
        self.length_dirty = Some(stamp);
    }

    /// Returns the changes that an fsync submitted now would cover.
    pub fn sync_set(&self) -> SyncSet {
        let covered = |entry: &UnsyncedSector| {
            let content = self
                .sectors
                .get(entry.sector as usize)
                .cloned()
                .unwrap_or(None);
            Some(SectorVersion {
                sector: entry.sector,
                version: entry.dirty?,
                content,
            })
        };
        SyncSet {
            sectors: self.unsynced.iter().filter_map(covered).collect(),
            length: self.length_dirty.map(|stamp| (self.length, stamp)),
        }
    }

    /// Makes the changes in `cover` durable.
    pub fn mark_durable(&mut self, cover: &SyncSet) {
        if let Some((length, stamp)) = cover.length {
            if length < self.media_length {
                self.truncate_durable(length);
            }
            self.media_length = length;
            if self.length_dirty.take_if(|due| *due == stamp).is_some() {
                (self.untruncated_sectors, self.untruncated_reservation) = (0, 0);
            }
        }
        if !cover.sectors.is_empty() {
            self.newest = cover.sectors.iter().map(|one| one.sector).collect();
        }
        let mut covered = cover.sectors.iter().peekable();
        self.unsynced.retain_mut(|entry| {
            while covered
                .next_if(|covered| covered.sector < entry.sector)
                .is_some()
            {}
            let Some(now) = covered.next_if(|covered| covered.sector == entry.sector) else {
                return true;
            };
            if entry.dirty == Some(now.version) {
                return false;
            }
            entry.durable = now.content.clone();
            true
        });
    }

    /// Marks the changes in `cover` as clean without making them durable, unless they have been
    /// overwritten since. A sector reverts to its old content if `drops` returns true for it.
    /// Returns the number of sectors marked clean.
    pub fn sync_failed(&mut self, cover: &SyncSet, mut drops: impl FnMut(u32) -> bool) -> u32 {
        if let Some((_, stamp)) = cover.length {
            self.length_dirty.take_if(|due| *due == stamp);
        }
        let mut covered = cover.sectors.iter().peekable();
        let mut stranded = 0;
        let mut dropped: SmallVec<u32, 4> = SmallVec::new();
        for entry in &mut self.unsynced {
            while covered
                .next_if(|covered| covered.sector < entry.sector)
                .is_some()
            {}
            if let Some(now) = covered.next_if(|covered| covered.sector == entry.sector)
                && entry.dirty.take_if(|due| *due == now.version).is_some()
            {
                stranded += 1;
                if drops(entry.sector) {
                    dropped.push(entry.sector);
                }
            }
        }
        dropped.into_iter().for_each(|sector| self.evict(sector));
        stranded
    }

    /// Makes the next power loss undo a length from version `lengths` on, and sectors from version `sectors` on.
    pub fn abandon(&mut self, lengths: Version, sectors: Option<Version>) {
        self.length_dirty.take_if(|version| *version >= lengths);
        for entry in &mut self.unsynced {
            entry
                .dirty
                .take_if(|version| sectors.is_some_and(|first| *version >= first));
        }
    }

    /// Evicts a stranded sector, so that reads return its durable content. Does nothing if that
    /// would restore truncated bytes beyond the visible length.
    fn evict(&mut self, sector: u32) {
        let at = self
            .unsynced
            .binary_search_by_key(&sector, |entry| entry.sector)
            .expect("a stranded sector has an entry");
        let (last, within) = split_offset(self.length);
        let old = bytes_of(&self.unsynced[at].durable);
        if sector != last || old[within..] == ZEROS[within..] {
            let entry = self.unsynced.remove(at);
            self.set(sector, entry.durable);
        }
    }

    /// Removes the entries of sectors that are sparse in both the visible and the durable state.
    ///
    /// No fsync of the file may be in flight: a completing fsync assumes that a sector without an
    /// entry was made durable by another fsync.
    pub fn prune_sparse_entries(&mut self) {
        let sectors = &self.sectors;
        self.unsynced.retain(|entry| {
            entry.durable.is_some()
                || sectors
                    .get(entry.sector as usize)
                    .is_some_and(Option::is_some)
        });
    }

    /// Simulates a power loss while the device rewrites blocks of `block` sectors. With probability
    /// 1/4, a block with a dirty sector loses its synced sectors. Returns the lost sectors.
    pub fn tear_blocks(
        &mut self,
        block: u32,
        choices: &mut dyn DecisionSource,
        label: StreamKey,
    ) -> SmallVec<u32, 8> {
        let due = self.unsynced.iter().filter(|entry| entry.dirty.is_some());
        let mut blocks: SmallVec<u32, 8> = due.map(|entry| entry.sector / block).collect();
        blocks.dedup();
        let mut lost = SmallVec::new();
        for torn in blocks {
            if choices.draw(label, 4) > 0 {
                continue;
            }
            for sector in torn * block..(torn + 1) * block {
                let settled = |entry: &UnsyncedSector| entry.sector != sector;
                if self.unsynced.iter().all(settled) && self.set(sector, None).is_some() {
                    lost.push(sector);
                }
            }
        }
        lost
    }

    /// Simulates a power loss: a subset of the dirty sectors survives, in atomic groups of `block`
    /// sectors, and all others revert. Returns the survivors that changed the durable content.
    pub fn lose_power(
        &mut self,
        (kept, name): (Survivors<'_>, Option<FileName>),
        block: u32,
        choices: &mut dyn DecisionSource,
        label: StreamKey,
        report: &mut PowerReport,
    ) -> SyncSet {
        let due = self
            .unsynced
            .iter()
            .filter(|entry| entry.dirty.is_some())
            .count()
            + usize::from(self.length_dirty.is_some());
        let mut survival = Survival::of(kept, due, choices, label).in_blocks_of(block);
        let keeps_length = self.length_dirty.is_some()
            && survival.keeps((name, UnsyncedPart::Length), choices, label);
        let length = if keeps_length {
            self.length
        } else {
            self.media_length
        };
        report.lost_lengths += u32::from(length != self.length);
        let mut writes: SmallVec<(Version, bool), 8> = SmallVec::new();
        let mut survived: SmallVec<(u32, Version), 8> = SmallVec::new();
        for entry in std::mem::take(&mut self.unsynced) {
            let item = (name, UnsyncedPart::Sector(entry.sector));
            let kept = entry.dirty.is_some() && survival.keeps(item, choices, label);
            let start = u64::from(entry.sector) * SECTOR_BYTES;
            let visible = self.sectors.get(entry.sector as usize).unwrap_or(&None);
            if start < self.length && bytes_of(visible) != bytes_of(&entry.durable) {
                let survives = kept && start < length;
                if survives {
                    report.kept_sectors += 1;
                } else {
                    report.lose(name, entry.sector);
                }
                writes.extend(entry.dirty.map(|stamp| (stamp, survives)));
                survived.extend(
                    entry
                        .dirty
                        .filter(|_| survives)
                        .map(|stamp| (entry.sector, stamp)),
                );
            }
            if !kept {
                self.set(entry.sector, entry.durable);
            }
        }
        report.torn_writes += count_torn_writes(&mut writes);
        // Sectors of zeros have no entry in `unsynced`, but take their space again.
        let untruncated = std::mem::take(&mut self.untruncated_sectors);
        if !keeps_length && untruncated > self.sectors.len() {
            self.sectors.resize(untruncated, None);
        }
        let reservation = std::mem::take(&mut self.untruncated_reservation);
        if !keeps_length {
            self.reserved_sectors = self.reserved_sectors.max(reservation);
        }
        self.sectors
            .truncate(usize::try_from(sectors_in(length)).expect("a file fits in memory"));
        let (last, within) = split_offset(length);
        if let Some(content) = self.sectors.get_mut(last as usize).filter(|_| within > 0)
            && bytes_of(content)[within..] != ZEROS[within..]
        {
            *content = patched(content, within, &ZEROS[within..]);
        }
        (self.length, self.media_length, self.length_dirty) = (length, length, None);
        self.newest
            .extend(survived.iter().map(|(sector, _)| *sector));
        let covered = |(sector, stamp): (u32, Version)| SectorVersion {
            sector,
            version: stamp,
            content: self.durable_sector(sector).clone(),
        };
        SyncSet {
            sectors: survived.into_iter().map(covered).collect(),
            length: None,
        }
    }

    /// Returns the parts that a power loss may keep or lose: each dirty sector that differs from
    /// its durable content, and a changed length. `end` is the end offset of the in-flight writes.
    pub fn unsynced_parts(&self, end: u64) -> Vec<UnsyncedPart> {
        let differs = |entry: &&UnsyncedSector| {
            let visible = self.sectors.get(entry.sector as usize).unwrap_or(&None);
            entry.dirty.is_some() && bytes_of(visible) != bytes_of(&entry.durable)
        };
        let sectors = self.unsynced.iter().filter(differs);
        let mut parts: Vec<UnsyncedPart> = sectors
            .map(|entry| UnsyncedPart::Sector(entry.sector))
            .collect();
        let changed = self.length_dirty.is_some() && self.length != self.media_length;
        parts.extend(
            (changed || end > self.length.max(self.media_length)).then_some(UnsyncedPart::Length),
        );
        parts.extend(self.words_at_risk());
        parts
    }

    /// Returns the durable content of a sector.
    pub fn durable_sector(&self, sector: u32) -> &Sector {
        match self
            .unsynced
            .binary_search_by_key(&sector, |entry| entry.sector)
        {
            Ok(at) => &self.unsynced[at].durable,
            Err(_) => self.sectors.get(sector as usize).unwrap_or(&None),
        }
    }

    /// Returns the number of a sector's bytes within both the visible and the durable length.
    pub fn extent(&self, sector: u32) -> usize {
        let length = self.length.min(self.media_length);
        let rest = length.saturating_sub(u64::from(sector) * SECTOR_BYTES);
        usize::try_from(rest.min(SECTOR_BYTES)).expect("the value is at most one sector")
    }

    /// Returns the durable content of the file.
    pub fn durable_bytes(&self) -> Vec<u8> {
        let mut bytes =
            Vec::with_capacity(usize::try_from(self.media_length).expect("a file fits in memory"));
        for sector in 0..sector_count(self.media_length) {
            bytes.extend_from_slice(bytes_of(self.durable_sector(sector)));
        }
        bytes.truncate(usize::try_from(self.media_length).expect("a file fits in memory"));
        bytes
    }

    /// Returns the visible content, also that of unreadable sectors.
    pub fn visible_bytes(&self) -> Vec<u8> {
        let mut bytes: Vec<u8> = self.sectors.iter().flat_map(bytes_of).copied().collect();
        bytes.resize(
            usize::try_from(self.length).expect("a file fits in memory"),
            0,
        );
        self.overlay_stores(0, &mut bytes);
        bytes
    }

    /// Returns the durable sectors that are not sparse.
    pub fn durable_sectors(&self) -> impl Iterator<Item = (u32, &Sector)> {
        (0..sector_count(self.media_length))
            .map(|sector| (sector, self.durable_sector(sector)))
            .filter(|(_, content)| content.is_some())
    }

    /// Returns the sectors whose visible content is durable, including sparse sectors.
    pub fn synced_sectors(&self) -> impl Iterator<Item = (u32, &Sector)> {
        let settled = |sector: &u32| {
            self.unsynced
                .binary_search_by_key(sector, |entry| entry.sector)
                .is_err()
        };
        let settled = (0..sector_count(self.media_length)).filter(settled);
        settled.map(|sector| (sector, self.durable_sector(sector)))
    }

    /// Replaces both the visible and the durable content of a synced sector.
    pub fn corrupt(&mut self, sector: u32, content: Sector) {
        assert!(
            self.unsynced
                .binary_search_by_key(&sector, |entry| entry.sector)
                .is_err(),
            "only a synced sector can be corrupted"
        );
        self.set(sector, content);
    }

    /// Replaces a sector's visible content without marking it dirty. Returns the old content.
    fn set(&mut self, sector: u32, content: Sector) -> Sector {
        let index = sector as usize;
        if self.sectors.len() <= index {
            content.as_ref()?;
            self.sectors.resize(index + 1, None);
        }
        std::mem::replace(&mut self.sectors[index], content)
    }

    /// Replaces a sector's visible content and marks it dirty.
    fn put(&mut self, sector: u32, content: Sector, stamp: Version) {
        let written = self.sectors.len().max(sector as usize + 1);
        self.sectors.resize(written, None);
        let old = self.set(sector, content);
        match self
            .unsynced
            .binary_search_by_key(&sector, |entry| entry.sector)
        {
            Ok(at) => self.unsynced[at].dirty = Some(stamp),
            Err(at) => self.unsynced.insert(
                at,
                UnsyncedSector {
                    sector,
                    durable: old,
                    dirty: Some(stamp),
                },
            ),
        }
    }

    /// Makes the file at least `length` bytes long. Truncated sectors in the new range become dirty
    /// sectors of zeros.
    fn grow(&mut self, length: u64, stamp: Version) {
        if length > self.length {
            let (first, end) = (split_offset(self.length).0, sector_count(length));
            let from = self.unsynced.partition_point(|entry| entry.sector < first);
            for entry in self.unsynced[from..]
                .iter_mut()
                .take_while(|entry| entry.sector < end)
            {
                entry.dirty = Some(stamp);
            }
            self.length = length;
            self.length_dirty = Some(stamp);
        } else if length > self.media_length {
            self.length_dirty = Some(stamp);
        }
    }

    /// Discards the visible sectors from index `first` on. They stay durable until an fsync covers
    /// the new length.
    fn drop_from(&mut self, first: u64) {
        let first = usize::try_from(first).expect("a file fits in memory");
        let from = self
            .unsynced
            .partition_point(|entry| (entry.sector as usize) < first);
        let mut entries = self.unsynced.split_off(from).into_iter().peekable();
        for (sector, content) in (first..).zip(self.sectors.drain(first.min(self.sectors.len())..))
        {
            let sector = u32::try_from(sector).expect("the capacity bounds a file to 2^31 sectors");
            if let Some(entry) = entries.next_if(|entry| entry.sector == sector) {
                self.unsynced.push(UnsyncedSector {
                    dirty: None,
                    ..entry
                });
            } else if content.is_some() {
                self.unsynced.push(UnsyncedSector {
                    sector,
                    durable: content,
                    dirty: None,
                });
            }
        }
        self.unsynced.extend(entries.map(|entry| UnsyncedSector {
            dirty: None,
            ..entry
        }));
    }

    /// Discards the durable content beyond `length`.
    fn truncate_durable(&mut self, length: u64) {
        let (last, within) = split_offset(length);
        let from = self.unsynced.partition_point(|entry| entry.sector < last);
        for entry in &mut self.unsynced[from..] {
            if entry.sector > last || within == 0 {
                entry.durable = None;
            } else if entry.durable.is_some() {
                entry.durable = patched(&entry.durable, within, &ZEROS[within..]);
            }
        }
    }
}

/// Counts the torn writes, given each dirty sector's version and whether the sector survived.
fn count_torn_writes(writes: &mut [(Version, bool)]) -> u32 {
    writes.sort_unstable();
    let torn = writes
        .chunk_by(|one, other| one.0 == other.0)
        .filter(|parts| parts.first().map(|part| part.1) != parts.last().map(|part| part.1));
    u32::try_from(torn.count()).unwrap_or(u32::MAX)
}

/// Splits a byte offset into a sector index and an offset within the sector.
fn split_offset(offset: u64) -> (u32, usize) {
    let sector =
        u32::try_from(offset / SECTOR_BYTES).expect("the capacity bounds a file to 2^31 sectors");
    (
        sector,
        usize::try_from(offset % SECTOR_BYTES).expect("the value is less than one sector"),
    )
}

fn sector_count(length: u64) -> u32 {
    u32::try_from(sectors_in(length)).expect("the capacity bounds a file to 2^31 sectors")
}
