//! A file as persistent memory: stores go to its [`CpuCache`], and from there to its sectors.

use std::rc::Rc;

use synod_port::memory::LINE_BYTES;
use synod_scenario::choices::unsynced::UnsyncedPart;

use super::File;
use crate::world::disk::memory::{CpuCache, LINE, LineWords, WORD};
use crate::world::disk::sector::{SECTOR, SectorData, ZEROS, bytes_of};
use crate::world::disk::sync_set::{SectorVersion, SyncSet, Version};

pub(in crate::world::disk) const LINES_PER_SECTOR: u32 = (SECTOR / LINE) as u32;

/// The number of sectors that count as the last ones to have become durable.
const NEWEST_SECTORS: usize = 4;

/// Returns the sector of a line, and the line's byte offset in it.
const fn place_of(line: u32) -> (u32, usize) {
    (
        line / LINES_PER_SECTOR,
        (line % LINES_PER_SECTOR) as usize * LINE,
    )
}

fn line_at(offset: u64) -> u32 {
    u32::try_from(offset / LINE_BYTES).expect("a mapped file fits in memory")
}

impl File {
    /// Returns the stores that are not durable, if the file was ever mapped.
    pub fn cache(&self) -> Option<&CpuCache> {
        self.cache.as_deref()
    }

    pub fn cache_mut(&mut self) -> &mut CpuCache {
        self.cache.get_or_insert_default()
    }

    /// Returns the durable content of a line.
    pub fn durable_line(&self, line: u32) -> &[u8; LINE] {
        let (sector, within) = place_of(line);
        let bytes = &bytes_of(self.durable_sector(sector))[within..];
        bytes
            .first_chunk()
            .expect("a sector is a whole number of lines")
    }

    /// Stores `data`, which must lie within the file.
    pub fn store(&mut self, mut offset: u64, mut data: &[u8]) {
        while !data.is_empty() {
            let (line, within) = (line_at(offset), (offset % LINE_BYTES) as usize);
            let (part, rest) = data.split_at(data.len().min(LINE - within));
            let durable = *self.durable_line(line);
            self.cache_mut().store(line, within, part, &durable);
            (offset, data) = (offset + part.len() as u64, rest);
        }
    }

    /// Flushes the lines that overlap `length` bytes at `offset`.
    pub fn flush(&mut self, offset: u64, length: u64) {
        let end = (offset + length).next_multiple_of(LINE_BYTES);
        let lines = if length == 0 {
            0..0
        } else {
            line_at(offset)..line_at(end)
        };
        self.cache_mut().flush(lines);
    }

    /// Copies the stores that are not durable into `buffer`, which has the bytes from `offset` on.
    pub(super) fn overlay_stores(&self, offset: u64, buffer: &mut [u8]) {
        for line in self.cache.iter().flat_map(|cache| cache.lines()) {
            let start = u64::from(line.line) * LINE_BYTES;
            for at in line.each().flat_map(|(_, range)| range) {
                let index = (start + at as u64).checked_sub(offset);
                if let Some(byte) = index.and_then(|it| buffer.get_mut(usize::try_from(it).ok()?)) {
                    *byte = line.bytes[at];
                }
            }
        }
    }

    /// Returns the words of `line` that differ from the durable content.
    fn changed(&self, line: LineWords) -> LineWords {
        let durable = self.durable_line(line.line);
        line.filtered(|_, at| line.bytes[at.clone()] != durable[at])
    }

    /// Returns the names of the words among `lines` that differ from the durable content.
    pub fn changed_words(
        &self,
        lines: impl Iterator<Item = LineWords>,
    ) -> impl Iterator<Item = UnsyncedPart> {
        let words = lines.flat_map(|line| self.changed(line).each());
        words.map(|(word, _)| UnsyncedPart::word(word))
    }

    /// Returns the words that a power loss may keep or lose.
    pub fn words_at_risk(&self) -> impl Iterator<Item = UnsyncedPart> {
        self.changed_words(self.cache.iter().flat_map(|cache| cache.lines()))
    }

    /// Empties the cache, as a power loss does. The changed words for which `survives` returns true
    /// become durable. Returns their sectors.
    pub fn lose_cache(&mut self, mut survives: impl FnMut(UnsyncedPart) -> bool) -> SyncSet {
        let cache = std::mem::take(self.cache_mut());
        let changed = cache.lines().map(|line| self.changed(line));
        let kept = changed.map(|line| line.filtered(|word, _| survives(UnsyncedPart::word(word))));
        let kept: Vec<_> = kept.collect();
        self.make_durable(&kept)
    }

    /// Writes words to the persistent memory, and returns the sectors that hold them. That ends the
    /// corruption of a word, and the poison of a line that is written whole.
    pub fn make_durable(&mut self, lines: &[LineWords]) -> SyncSet {
        let mut cover = SyncSet::default();
        for line in lines.iter().filter(|line| line.words != 0) {
            let (sector, within) = place_of(line.line);
            let block = self.set(sector, None);
            let mut block = block.unwrap_or_else(|| {
                Rc::new(SectorData {
                    bytes: ZEROS,
                    corruption: None,
                })
            });
            let data = Rc::make_mut(&mut block);
            for (_, at) in line.each() {
                data.bytes[within + at.start..][..WORD].copy_from_slice(&line.bytes[at]);
            }
            if let Some(mark) = data
                .corruption
                .as_mut()
                .filter(|it| !it.unreadable || line.words == u8::MAX)
            {
                mark.words &= !(u64::from(line.words) << (within / WORD));
            }
            data.corruption.take_if(|mark| mark.words == 0);
            self.set(sector, Some(block));
            if let Err(at) = cover.sectors.binary_search_by_key(&sector, |it| it.sector) {
                let (version, content) = (Version::MIN, None);
                cover.sectors.insert(
                    at,
                    SectorVersion {
                        sector,
                        version,
                        content,
                    },
                );
            }
        }
        for covered in &mut cover.sectors {
            covered
                .content
                .clone_from(&self.sectors[covered.sector as usize]);
            self.newest.retain(|sector| *sector != covered.sector);
            self.newest.push(covered.sector);
        }
        self.newest
            .drain(..self.newest.len().saturating_sub(NEWEST_SECTORS));
        cover
    }
}
