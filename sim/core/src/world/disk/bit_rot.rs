//! Injects corruption into synced data: bit rot and latent sector errors.

use std::ops::Range;
use std::rc::Rc;

use synod_adapter::data_loss::StoredFile;
use synod_adapter::internal::FileNames;
use synod_port::files::FileName;
use synod_scenario::choices::{DecisionSource, DecisionTarget, FaultSite, StreamKey, Topic};

use super::Disk;
use super::corruption::{CorruptedSector, CorruptionKind, CorruptionRequest};
use super::directory::FileId;
use super::file::File;
use super::file::mapped::LINES_PER_SECTOR;
use super::memory::{LINE, WORD};
use super::sector::{
    CorruptionId, CorruptionMark, SECTOR, Sector, SectorData, ZEROS, bytes_of, words_in,
};
use crate::world::file_selector::selects;

/// The number of non-zero sectors that form the tail of a file.
const TAIL_SECTORS: usize = 4;

/// One corruption fault in this many targets the unused sectors of files.
const UNUSED_ONE_IN: u64 = 16;

/// A sector that can be corrupted.
pub(super) struct SectorLocation {
    pub name: FileName,
    pub file: FileId,
    pub sector: u32,
}

impl Disk {
    /// Corrupts sectors and returns those that changed. Reads see the corruption at once.
    ///
    /// The candidates are the synced, uncorrupted sectors of files with a durable name. One fault
    /// in 16 targets unused sectors instead of written sectors, since a host may have filled them
    /// with zeros. Bytes beyond the end of a file are never corrupted. In a mapped file, only one line
    /// of the sector is hit, and an unreadable line is *poisoned*.
    pub(crate) fn corrupt(
        &mut self,
        names: FileNames,
        rot: &CorruptionRequest<'_>,
        choices: &mut dyn DecisionSource,
        by: FaultSite,
    ) -> Vec<CorruptedSector> {
        let is_selected = |file| selects(names, &rot.spots.files, file);
        choices.about(DecisionTarget::Fault(by));
        let label = StreamKey::fault(Topic::BitRot, by);
        let mut places = self.corruptible_sectors(&is_selected, Option::is_some);
        if rot.spots.tail {
            self.retain_tail(&mut places);
        } else if choices.draw(StreamKey::fault(Topic::UnusedRot, by), UNUSED_ONE_IN) == 0 {
            let unused = self.corruptible_sectors(&is_selected, Option::is_none);
            places = if unused.is_empty() { places } else { unused };
        }
        let mut hits = Vec::new();
        for _ in 0..rot.spots.sectors {
            if places.is_empty() || rot.kinds.is_empty() {
                break;
            }
            let at = choices.pick(label, places.len());
            let place = places.swap_remove(at);
            let damage = match rot.kinds[choices.pick(label, rot.kinds.len())] {
                CorruptionKind::Zeroed if self.could_be_torn(&place) => CorruptionKind::Noise,
                damage => damage,
            };
            let file = self.file(place.file);
            let old = *bytes_of(file.durable_sector(place.sector));
            let hit = bytes_to_hit(file, place.sector, choices, label);
            if hit.is_empty() {
                continue;
            }
            let changed = match damage {
                CorruptionKind::Bit => flipped(
                    old,
                    8 * hit.start as u64 + choices.draw(label, 8 * hit.len() as u64),
                ),
                CorruptionKind::Byte => {
                    let (at, by) = (choices.pick(label, hit.len()), choices.draw(label, 255) + 1);
                    let mut bytes = old;
                    bytes[hit.start + at] ^= u8::try_from(by).expect("at most 255");
                    bytes
                }
                CorruptionKind::Noise => noise(choices.draw(label, u64::MAX)),
                CorruptionKind::Zeroed => ZEROS,
                CorruptionKind::Misdirected if places.is_empty() => old,
                CorruptionKind::Misdirected => {
                    let other = &places[choices.pick(label, places.len())];
                    *bytes_of(self.file(other.file).durable_sector(other.sector))
                }
                CorruptionKind::Unreadable
                | CorruptionKind::Unwritten
                | CorruptionKind::Outdated => old,
            };
            let mut bytes = old;
            bytes[hit.clone()].copy_from_slice(&changed[hit.clone()]);
            bytes[file.extent(place.sector)..].fill(0);
            let unreadable = damage == CorruptionKind::Unreadable;
            if bytes == old && !unreadable {
                continue;
            }
            let words = match file.cache() {
                None => u64::MAX,
                Some(_) if unreadable => words_in(hit),
                Some(_) => {
                    let changed = hit.filter(|at| bytes[*at] != old[*at]);
                    changed.fold(0, |words, at| words | 1 << (at / WORD))
                }
            };
            let flaw = CorruptionId(self.flaws);
            self.flaws += 1;
            let block = SectorData {
                bytes,
                corruption: Some(CorruptionMark {
                    id: flaw,
                    unreadable,
                    words,
                }),
            };
            self.file_mut(place.file)
                .corrupt(place.sector, Some(Rc::new(block)));
            let file = self.directory.name_of(place.file).unwrap_or(place.name);
            hits.push(CorruptedSector {
                flaw,
                file,
                sector: place.sector,
                damage,
            });
        }
        hits
    }

    /// Keeps only the last [`TAIL_SECTORS`] non-zero sectors of the non-empty file whose name sorts last.
    /// If that file is mapped, keeps the sectors that became durable last.
    fn retain_tail(&self, places: &mut Vec<SectorLocation>) {
        places
            .retain(|place| *bytes_of(self.file(place.file).durable_sector(place.sector)) != ZEROS);
        let last = places.iter().map(|place| place.name).max();
        places.retain(|place| Some(place.name) == last);
        places.retain(|place| {
            let file = self.file(place.file);
            file.cache().is_none() || file.is_newest(place.sector)
        });
        places.sort_unstable_by_key(|place| place.sector);
        places.drain(..places.len().saturating_sub(TAIL_SECTORS));
    }

    /// Whether zeroing this sector would be indistinguishable from a torn write: only zeros follow
    /// it, or it is among the sectors that became durable last. No redundancy can reveal such a
    /// loss, so it is outside the fault model.
    pub(super) fn could_be_torn(&self, place: &SectorLocation) -> bool {
        let file = self.file(place.file);
        let is_last = |(sector, content): (u32, &Sector)| {
            sector <= place.sector || *bytes_of(content) == ZEROS
        };
        file.is_newest(place.sector) || file.durable_sectors().all(is_last)
    }

    /// Returns the sorted ids of the corruptions that persist. A corruption ends when its sector is
    /// fully overwritten and synced, or its file is durably removed.
    pub fn corruptions(&self) -> Vec<CorruptionId> {
        self.corruptions_in_use(FileNames::default())
    }

    /// Like [`corruptions`](Self::corruptions), without the first sector of a free file, which any reuse overwrites.
    pub(crate) fn corruptions_in_use(&self, names: FileNames) -> Vec<CorruptionId> {
        if self.flaws == 0 {
            return Vec::new();
        }
        let is_free = |id| {
            let both = [&self.directory.visible, &self.directory.durable];
            (both.iter()).all(|it| {
                it.name_of(FileId(id))
                    .is_some_and(|name| names.is_free(name))
            })
        };
        let blocks = self.files.iter().zip(0..).flat_map(|(file, id)| {
            let sectors = file.iter().flat_map(|file| file.durable_sectors());
            sectors.filter(move |(index, _)| *index > 0 || !is_free(id))
        });
        let mut flaws: Vec<CorruptionId> = blocks
            .filter_map(|(_, sector)| Some(corruption_of(sector)?.id))
            .collect();
        flaws.sort_unstable();
        flaws.dedup();
        flaws
    }

    /// Returns the visible files, with their durable content and their corrupt sectors.
    pub(crate) fn stored_files(&self) -> Vec<StoredFile> {
        let describe = |(name, file)| {
            let file = self.file(file);
            let corrupt = file
                .durable_sectors()
                .filter(|(_, sector)| corruption_of(sector).is_some());
            StoredFile::new(
                name,
                file.durable_bytes(),
                corrupt.map(|(index, _)| index).collect(),
            )
        };
        self.directory.visible.iter().map(describe).collect()
    }

    /// Returns [`Self::stored_files`] with the content that a process reads, if that may differ.
    pub(crate) fn unsynced_files(&self) -> Option<Vec<StoredFile>> {
        let files = || self.directory.visible.iter().map(|(_, it)| self.file(it));
        files().any(|file| file.is_unsynced()).then(|| {
            let mut stored = self.stored_files();
            for (stored, file) in stored.iter_mut().zip(files()) {
                stored.content = file.visible_bytes();
            }
            stored
        })
    }

    /// Returns the synced, uncorrupted sectors that satisfy `which`, in the files whose durable
    /// name `is_selected`.
    pub(super) fn corruptible_sectors(
        &self,
        is_selected: &dyn Fn(FileName) -> bool,
        which: fn(&Sector) -> bool,
    ) -> Vec<SectorLocation> {
        let files = self
            .directory
            .durable
            .iter()
            .filter(|(name, _)| is_selected(*name));
        let sound = |(name, file)| {
            let settled = self
                .file(file)
                .synced_sectors()
                .filter(move |(_, content)| which(content) && corruption_of(content).is_none());
            settled.map(move |(sector, _)| SectorLocation { name, file, sector })
        };
        files.flat_map(sound).collect()
    }
}

/// Returns the bytes of a sector that one corruption may change. In a mapped file, that is a line
/// without pending stores, and one that is not all zeros if there is such a line.
fn bytes_to_hit(
    file: &File,
    sector: u32,
    choices: &mut dyn DecisionSource,
    label: StreamKey,
) -> Range<usize> {
    let extent = file.extent(sector);
    let Some(cache) = file.cache() else {
        return 0..extent;
    };
    let first = sector * LINES_PER_SECTOR;
    let mut lines: Vec<u32> = (first..first + LINES_PER_SECTOR)
        .filter(|line| !cache.has_line(*line))
        .collect();
    let is_used = |line: &u32| *file.durable_line(*line) != [0; LINE];
    if lines.iter().any(is_used) {
        lines.retain(is_used);
    }
    if lines.is_empty() {
        return 0..0;
    }
    let start = (lines[choices.pick(label, lines.len())] - first) as usize * LINE;
    start..extent.min(start + LINE)
}

fn corruption_of(sector: &Sector) -> Option<CorruptionMark> {
    sector.as_ref().and_then(|block| block.corruption)
}

fn flipped(mut bytes: [u8; SECTOR], bit: u64) -> [u8; SECTOR] {
    let bit = usize::try_from(bit).expect("the bit lies within a sector");
    bytes[bit / 8] ^= 1 << (bit % 8);
    bytes
}

/// Expands a seed into a sector of random bytes (SplitMix64; Steele, Lea and Flood, OOPSLA '14).
fn noise(mut word: u64) -> [u8; SECTOR] {
    let mut bytes = ZEROS;
    for chunk in bytes.as_chunks_mut::<8>().0 {
        word = word.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        chunk.copy_from_slice(&(mixed ^ (mixed >> 31)).to_le_bytes());
    }
    bytes
}
