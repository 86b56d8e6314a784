//! The volatile state of a mapped file: the stores that have not reached the persistent memory.
//!
//! The file's sectors hold the durable content, and reads lay these stores over it. See
//! [`synod_port::memory`] for the model.

use std::ops::Range;

use synod_port::memory::{LINE_BYTES, WORD_BYTES};

pub(super) const LINE: usize = LINE_BYTES as usize;
pub(super) const WORD: usize = WORD_BYTES as usize;
const WORDS_PER_LINE: u32 = (LINE / WORD) as u32;

/// Some of the words of one cache line.
#[derive(Clone, Copy, Debug)]
pub(super) struct LineWords {
    /// The index of the line in its file.
    pub line: u32,
    /// A bit for each word.
    pub words: u8,
    pub bytes: [u8; LINE],
}

impl LineWords {
    /// Returns the index in the file and the range in `bytes` of each word.
    pub fn each(self) -> impl Iterator<Item = (u32, Range<usize>)> {
        let present = (0..WORDS_PER_LINE).filter(move |word| self.words >> word & 1 == 1);
        present.map(move |word| {
            let start = word as usize * WORD;
            (self.line * WORDS_PER_LINE + word, start..start + WORD)
        })
    }

    /// Returns the words whose index in the file and range in `bytes` satisfy `keeps`.
    pub fn filtered(self, mut keeps: impl FnMut(u32, Range<usize>) -> bool) -> Self {
        let kept = self.each().filter(|(word, at)| keeps(*word, at.clone()));
        let words = kept.fold(0, |words, (word, _)| words | 1 << (word % WORDS_PER_LINE));
        Self { words, ..self }
    }
}

#[derive(Clone, Copy, Debug)]
struct CachedLine {
    /// The words that are not durable.
    stored: LineWords,
    /// The words that a failed fence has covered. No flush covers them until they are stored again.
    stranded: u8,
}

/// The stores to one file that are not durable.
#[derive(Clone, Debug, Default)]
pub(super) struct CpuCache {
    /// Sorted by line.
    lines: Vec<CachedLine>,
    /// The flushed words that await a fence, each with the number of its flush, oldest first.
    flushed: Vec<(u64, LineWords)>,
    flushes: u64,
}

impl CpuCache {
    /// Returns the lines that have words which are not durable.
    pub fn lines(&self) -> impl Iterator<Item = LineWords> {
        self.lines.iter().map(|cached| cached.stored)
    }

    /// Stores `data` from byte `within` of a line whose durable content is `durable`.
    pub fn store(&mut self, line: u32, within: usize, data: &[u8], durable: &[u8; LINE]) {
        let at = self.find(line).unwrap_or_else(|at| {
            let (words, bytes) = (0, *durable);
            let stored = LineWords { line, words, bytes };
            self.lines.insert(
                at,
                CachedLine {
                    stored,
                    stranded: 0,
                },
            );
            at
        });
        let cached = &mut self.lines[at];
        cached.stored.bytes[within..within + data.len()].copy_from_slice(data);
        for word in within / WORD..(within + data.len()).div_ceil(WORD) {
            cached.stored.words |= 1 << word;
            cached.stranded &= !(1 << word);
        }
    }

    /// Starts to write back the current content of `lines`.
    pub fn flush(&mut self, lines: Range<u32>) {
        let hit = self
            .lines
            .iter()
            .filter(|it| lines.contains(&it.stored.line));
        self.flushed
            .extend(hit.map(|CachedLine { stored, stranded }| {
                let words = stored.words & !stranded;
                (self.flushes, LineWords { words, ..*stored })
            }));
        self.flushes += 1;
    }

    /// Returns the number of flushes so far, which identifies those that a new fence covers.
    pub const fn flushes(&self) -> u64 {
        self.flushes
    }

    /// Returns the words that the first `flushes` flushes still have to write, oldest first.
    pub fn covered(&self, flushes: u64) -> impl Iterator<Item = LineWords> {
        let covered = self
            .flushed
            .iter()
            .take_while(move |(number, _)| *number < flushes);
        covered.map(|(_, words)| *words)
    }

    /// Ends a fence that covers the first `flushes` flushes, and returns the words that become
    /// durable: those whose index satisfies `lands`.
    pub fn fence(&mut self, flushes: u64, mut lands: impl FnMut(u32) -> bool) -> Vec<LineWords> {
        let mut landed: Vec<_> = self.covered(flushes).collect();
        self.flushed.drain(..landed.len());
        for flushed in &mut landed {
            let covered = *flushed;
            *flushed = covered.filtered(|word, _| lands(word));
            if let Ok(at) = self.find(covered.line) {
                let cached = &mut self.lines[at];
                // A word that was overwritten after its flush is still not durable.
                let current =
                    covered.filtered(|_, at| covered.bytes[at.clone()] == cached.stored.bytes[at]);
                cached.stored.words &= !(current.words & flushed.words);
                cached.stranded |= current.words & !flushed.words;
            }
        }
        self.lines.retain(|cached| cached.stored.words != 0);
        landed
    }

    /// Forgets the flushes of a process that has ended. A fence of the next one does not cover them.
    pub fn forget_flushes(&mut self) {
        self.flushed.clear();
    }

    /// Whether `line` has words that are not durable.
    pub fn has_line(&self, line: u32) -> bool {
        self.find(line).is_ok()
    }

    fn find(&self, line: u32) -> Result<usize, usize> {
        self.lines.binary_search_by_key(&line, |it| it.stored.line)
    }
}
