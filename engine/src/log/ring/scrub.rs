//! Scrubs a ring: compares its switch, its active header and its batches with the copy in memory,
//! one read at a time. Free space is not read.

use std::ops::Range;

use synod_port::files::{DiskOk, DiskOp, OpId};

use super::layout::{HEADER_BYTES, SWITCH_OFFSET, file_name, file_ranges, header_offsets};
use super::writer::{Commit, RingWriter};
use crate::log::disk::{Disk, DiskResult};
use crate::log::scrub::ATTEMPTS;
use crate::time::{Mono, Span};

/// A part of the file, in the order of a round.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Part {
    Switch,
    /// The copy of the active header with this index.
    Header(usize),
    /// The batches from this position on.
    Batches(u64),
}

/// A running read.
#[derive(Clone, Debug)]
struct ScrubRead {
    op: OpId,
    /// The durable commit when the read was submitted.
    commit: Commit,
    /// The positions that are read, if the part is [`Part::Batches`].
    positions: Range<u64>,
}

/// Verifies a ring in endless rounds.
#[derive(Clone, Debug)]
pub(super) struct RingScrubber {
    /// The delay between two reads. Zero disables scrubbing.
    interval: Span,
    read_bytes: u64,
    next: Option<Mono>,
    part: Part,
    /// The end of the log when this round reached the batches.
    round_end: u64,
    reading: Option<ScrubRead>,
    /// The number of consecutive wrong or failed reads of `part`.
    failures: u32,
}

impl RingScrubber {
    pub(super) fn new(interval: Span, read_bytes: u32) -> Self {
        Self {
            interval,
            read_bytes: read_bytes.into(),
            next: None,
            part: Part::Switch,
            round_end: 0,
            reading: None,
            failures: 0,
        }
    }

    /// Schedules the next read.
    pub(super) fn schedule(&mut self, now: Mono) {
        self.next = (self.interval.0 > 0).then(|| now + self.interval);
    }

    pub(super) const fn deadline(&self) -> Option<Mono> {
        self.next
    }

    /// Submits the next read if it is due.
    pub(super) fn on_deadline(&mut self, now: Mono, writer: &RingWriter, disk: &mut Disk<'_>) {
        if self.next.take_if(|next| *next <= now).is_none() {
            return;
        }
        let Some(&commit) = writer.durable_in_file() else {
            return self.schedule(now);
        };
        let (header, tail) = (commit.header, writer.state().header.tail);
        if matches!(self.part, Part::Batches(start) if start.max(tail) >= self.round_end) {
            self.part = Part::Switch;
        }
        let mut positions = 0..0;
        let offsets = match self.part {
            Part::Switch => SWITCH_OFFSET..SWITCH_OFFSET + 8,
            Part::Header(copy) => {
                let offset = header_offsets(header.capacity, header.slot())[copy];
                offset..offset + HEADER_BYTES
            }
            Part::Batches(start) => {
                let start = start.max(tail);
                let wanted = start..self.round_end.min(start + self.read_bytes);
                let offsets = file_ranges(header.capacity, wanted)
                    .next()
                    .unwrap_or_default();
                positions = start..start + offsets.end - offsets.start;
                offsets
            }
        };
        let op = disk.submit(DiskOp::Read {
            file: file_name(header.number),
            offset: offsets.start,
            length: u32::try_from(offsets.end - offsets.start).expect("`read_bytes` is a u32"),
        });
        self.reading = Some(ScrubRead {
            op,
            commit,
            positions,
        });
    }

    /// Handles a completion, and returns whether the file is corrupt or unreadable. Ignores the
    /// operations of other components.
    pub(super) fn on_disk(
        &mut self,
        now: Mono,
        op: OpId,
        result: &DiskResult,
        writer: &RingWriter,
    ) -> bool {
        let Some(read) = self.reading.take_if(|read| read.op == op) else {
            return false;
        };
        self.schedule(now);
        let is_wrong = self.expected(&read, writer).is_some_and(
            |expected| !matches!(result, Ok(DiskOk::Data(bytes)) if **bytes == *expected),
        );
        self.failures += 1;
        if is_wrong && !ATTEMPTS.is_reached_by(self.failures) {
            return false;
        }
        self.failures = 0;
        self.part = match self.part {
            Part::Switch => Part::Header(0),
            Part::Header(0) => Part::Header(1),
            Part::Header(_) => {
                self.round_end = read.commit.end;
                Part::Batches(0)
            }
            Part::Batches(_) => Part::Batches(read.positions.end),
        };
        is_wrong
    }

    /// Returns the bytes that `read` must have returned, or `None` if they may have been overwritten
    /// since it was submitted.
    fn expected(&self, read: &ScrubRead, writer: &RingWriter) -> Option<Vec<u8>> {
        let (then, now) = (&read.commit, writer.durable_in_file()?);
        if now.header.number != then.header.number {
            return None;
        }
        let is_same_header = now.header.sequence == then.header.sequence;
        match self.part {
            Part::Switch => (is_same_header && now.end == then.end && writer.is_between_commits())
                .then(|| then.switch().encode(then.header.number).to_vec()),
            Part::Header(_) => is_same_header.then(|| then.header.encode().to_vec()),
            Part::Batches(_) => (read.positions.start >= writer.state().header.tail)
                .then(|| writer.state().encode(read.positions.clone())),
        }
    }
}
