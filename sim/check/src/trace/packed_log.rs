//! Stores the lines of an event log, with their records, in compressed blocks.
//!
//! A line takes about 800 bytes as a value, and about 20 in a block. A run at the default event limit
//! has 10 million lines, so readers unpack one block at a time. Copies of a log share its blocks.

use std::borrow::Cow;
use std::fmt::{self, Debug, Formatter};
use std::io::{Read, Write};
use std::sync::Arc;

use flate2::Compression;
use flate2::bufread::DeflateDecoder;
use flate2::write::DeflateEncoder;

use crate::trace::event_log::Line;
use crate::trace::event_record::EventRecord;
use crate::trace::tags::LineTags;

/// The number of lines in each block but the last.
pub(super) const BLOCK_LINES: usize = 1_024;
/// The number of leading blocks that are not compressed. A typical run has fewer.
const PLAIN_BLOCKS: usize = 64;

/// A line with its record.
pub type LogEntry = (Line, EventRecord);

/// The lines of a run's event log, with their records.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct EventLog {
    blocks: Vec<Arc<[u8]>>,
}

impl EventLog {
    /// Creates an empty log.
    pub const fn new() -> Self {
        Self { blocks: Vec::new() }
    }

    /// Reassembles a log from the [`Self::blocks`] of the same build.
    pub const fn from_blocks(blocks: Vec<Arc<[u8]>>) -> Self {
        Self { blocks }
    }

    /// Returns the stored form of the log.
    pub fn blocks(&self) -> &[Arc<[u8]>] {
        &self.blocks
    }

    /// Returns the number of lines.
    pub fn len(&self) -> usize {
        let last = self.blocks.len().checked_sub(1);
        last.map_or(0, |last| last * BLOCK_LINES + self.block(last).len())
    }

    /// Returns whether the log has no line.
    pub const fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// Iterates over the lines with their records.
    pub fn entries(&self) -> Box<dyn DoubleEndedIterator<Item = LogEntry> + '_> {
        Box::new((0..self.blocks.len()).flat_map(|index| self.block(index)))
    }

    /// Iterates over the lines.
    pub fn iter(&self) -> Box<dyn DoubleEndedIterator<Item = Line> + '_> {
        Box::new(self.entries().map(|(line, _)| line))
    }

    /// Returns the last line.
    pub fn last(&self) -> Option<Line> {
        self.iter().next_back()
    }

    /// Returns the line at `position`.
    pub fn get(&self, position: usize) -> Option<Line> {
        let index = Some(position / BLOCK_LINES).filter(|it| *it < self.blocks.len())?;
        let (line, _) = self.block(index).into_iter().nth(position % BLOCK_LINES)?;
        Some(line)
    }

    /// Returns the first `len` lines.
    pub fn prefix(&self, len: usize) -> Self {
        let whole = self.blocks.len().min(len / BLOCK_LINES);
        let mut prefix = Self::from_blocks(self.blocks[..whole].to_vec());
        if whole < self.blocks.len() {
            let mut rest = self.block(whole);
            rest.truncate(len % BLOCK_LINES);
            prefix.append(&rest);
        }
        prefix
    }

    /// Returns the number of leading lines that satisfy `is_early`, which no later line may satisfy.
    pub fn partition_point(&self, is_early: &dyn Fn(&Line) -> bool) -> usize {
        let indexes = Vec::from_iter(0..self.blocks.len());
        let begun = indexes.partition_point(|index| is_early(&self.block(*index)[0].0));
        begun.checked_sub(1).map_or(0, |last| {
            last * BLOCK_LINES + self.block(last).partition_point(|(line, _)| is_early(line))
        })
    }

    /// Adds `entries`. The last block must be full.
    pub(super) fn append(&mut self, entries: &[LogEntry]) {
        for entries in entries.chunks(BLOCK_LINES) {
            self.blocks.push(pack(self.blocks.len(), entries));
        }
    }

    /// Changes the entries of the block at `index`.
    pub(super) fn edit_block(&mut self, index: usize, edit: impl FnOnce(&mut [LogEntry])) {
        let mut entries = self.block(index);
        edit(&mut entries);
        self.blocks[index] = pack(index, &entries);
    }

    fn block(&self, index: usize) -> Vec<LogEntry> {
        let mut bytes = Cow::from(&self.blocks[index][..]);
        if index >= PLAIN_BLOCKS {
            let mut plain = Vec::with_capacity(256 * BLOCK_LINES);
            let read = DeflateDecoder::new(&bytes[..]).read_to_end(&mut plain);
            read.expect("the block was compressed by `pack`");
            bytes = plain.into();
        }
        let stored: Vec<_> = postcard::from_bytes(&bytes).expect("the block was encoded by `pack`");
        let mut entries = Vec::with_capacity(stored.len());
        for (tags, depth, time, number, state, text, record) in stored {
            let (nodes, slots, ballot, key, kind) = tags;
            let about = LineTags {
                nodes,
                slots,
                ballot,
                value: None,
                key,
                kind,
            };
            let line = Line {
                depth,
                time,
                number,
                about,
                state,
                text,
            };
            entries.push((line, record));
        }
        entries
    }
}

/// Encodes the block at `index`. The derived encoding of a line omits empty fields, which only JSON allows.
fn pack(index: usize, entries: &[LogEntry]) -> Arc<[u8]> {
    let mut stored = Vec::with_capacity(entries.len());
    for (line, record) in entries {
        let Line {
            depth,
            time,
            number,
            about,
            state,
            text,
        } = line;
        let LineTags {
            nodes,
            slots,
            ballot,
            value: _,
            key,
            kind,
        } = about;
        let tags = (nodes, slots, ballot, key, kind);
        stored.push((tags, depth, time, number, state, text, record));
    }
    let mut bytes = postcard::to_vec(&stored).expect("every field can be encoded");
    if index >= PLAIN_BLOCKS {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::new(2));
        let written = encoder.write_all(&bytes).and_then(|()| encoder.finish());
        bytes = written.expect("writing to a vector cannot fail");
    }
    bytes.into()
}

impl From<Vec<LogEntry>> for EventLog {
    fn from(entries: Vec<LogEntry>) -> Self {
        let mut log = Self::new();
        log.append(&entries);
        log
    }
}

/// Gives each line an empty record.
impl FromIterator<Line> for EventLog {
    fn from_iter<I: IntoIterator<Item = Line>>(lines: I) -> Self {
        let entries = lines.into_iter().map(|line| (line, EventRecord::default()));
        Vec::from_iter(entries).into()
    }
}

impl Debug for EventLog {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use synod_adapter::time::Instant;

    use super::*;
    use crate::trace::event_log::LogDepth;
    use crate::trace::event_record::EventKind;

    fn entry(number: u64) -> LogEntry {
        let line = Line {
            depth: LogDepth::Wire,
            time: Instant(number * 1_000),
            number,
            about: LineTags {
                nodes: vec!["r1".to_owned(), "r2".to_owned()],
                slots: Some((number / 10, u64::MAX)),
                ..LineTags::default()
            },
            state: None,
            text: format!("r2 receives from r1: accept(slot {})", number / 10),
        };
        let record = EventRecord {
            kind: EventKind::Delivery,
            sent: number.checked_sub(1),
            ..EventRecord::default()
        };
        (line, record)
    }

    #[test]
    fn compressed_log_is_small_and_can_be_read_from_any_position() {
        let len = (PLAIN_BLOCKS + 2) * BLOCK_LINES + 7;
        let entries = Vec::from_iter((0..len as u64).map(entry));
        let log = EventLog::from(entries.clone());
        assert!(log.entries().eq(entries.iter().cloned()));
        assert!(log.blocks()[PLAIN_BLOCKS].len() < 20 * BLOCK_LINES);
        for end in [0, 1, BLOCK_LINES, len - 8, len - 7, len] {
            assert_eq!(log.partition_point(&|it| it.number < end as u64), end);
            assert_eq!(log.get(end).as_ref(), entries.get(end).map(|it| &it.0));
            let prefix = log.prefix(end);
            assert_eq!((prefix.len(), prefix.is_empty()), (end, end == 0));
            assert_eq!(prefix.last(), entries[..end].last().map(|it| it.0.clone()));
        }
    }
}
