//! Reads the files of rings. One poisoned line fails a whole read, so a failed read is split until
//! only the poisoned lines are missing.

use std::sync::Arc;

use synod_assert::{Limit, limit};
use synod_port::files::DiskOp;
use synod_port::memory::LINE_BYTES;

use super::{ReadTarget, Recovery};
use crate::log::ring::file_name;
use crate::log::ring::layout::{MAX_CAPACITY, OVERHEAD_BYTES, indices};

/// The length of the first reads of a file, in cache lines.
const READ_LINES: Limit<u64> = limit!("ring-read-lines", (16 << 20) / LINE_BYTES, 16..=256);
/// The number of parts into which a failed read is split.
const PARTS: Limit<u64> = limit!("ring-read-parts", 8, 2..=16);
/// No read is split while this many are failing. The whole disk may be failing then.
const MAX_FAILING_READS: Limit<usize> = limit!("ring-failing-reads", 64, 2..=16);

/// The content of a ring's file. Bytes that were not read are zero.
#[derive(Clone, Debug, Default)]
pub(super) struct RingFile {
    pub image: Arc<Vec<u8>>,
}

/// A part of a ring's file.
#[derive(Clone, Copy, Debug)]
pub(super) struct RingRange {
    pub number: u64,
    offset: u64,
    length: u64,
}

impl RingRange {
    pub(super) fn read(self) -> DiskOp {
        DiskOp::Read {
            file: file_name(self.number),
            offset: self.offset,
            length: u32::try_from(self.length).expect("a read is at most `READ_LINES` long"),
        }
    }

    /// Splits the range into reads of `bytes` bytes.
    fn in_parts_of(self, bytes: u64) -> impl DoubleEndedIterator<Item = ReadTarget> {
        (0..self.length.div_ceil(bytes)).map(move |part| {
            ReadTarget::Ring(Self {
                offset: self.offset + part * bytes,
                length: bytes.min(self.length - part * bytes),
                ..self
            })
        })
    }
}

impl Recovery {
    /// Starts to read ring `number`, whose file has `length` bytes.
    pub(super) fn on_ring_length(&mut self, number: u64, length: u64) {
        let length = length.min(MAX_CAPACITY + OVERHEAD_BYTES);
        let image = Arc::new(vec![0; indices(0..length).end]);
        self.rings.insert(number, RingFile { image });
        let whole = RingRange {
            number,
            offset: 0,
            length,
        };
        self.waiting.extend(
            whole
                .in_parts_of(READ_LINES.cap(length / LINE_BYTES + 1) * LINE_BYTES)
                .map(ReadTarget::job),
        );
    }

    pub(super) fn on_ring_read(&mut self, range: RingRange, bytes: &[u8]) {
        let file = self.rings.entry(range.number).or_default();
        let place =
            &mut Arc::make_mut(&mut file.image)[indices(range.offset..range.offset + range.length)];
        let length = place.len().min(bytes.len());
        place[..length].copy_from_slice(&bytes[..length]);
    }

    /// Reads the parts of a `range` whose read has failed. Returns `false` if it is not split.
    pub(super) fn split_ring_read(&mut self, range: RingRange) -> bool {
        if range.length <= LINE_BYTES
            || MAX_FAILING_READS.is_reached_by(self.failed.len() + self.unread.len())
            || self.rereading.is_some()
        {
            return false;
        }
        // The parts go first, so that a failing disk reaches the limit before every read is split.
        let part_bytes = range
            .length
            .div_ceil(PARTS.apply())
            .next_multiple_of(LINE_BYTES);
        for part in range.in_parts_of(part_bytes).rev() {
            self.waiting.push_front(part.job());
        }
        true
    }

    /// Whether any part of ring `number` could not be read.
    pub(super) fn is_ring_unread(&self, number: u64) -> bool {
        self.unread.iter().any(|target| match target {
            ReadTarget::RingLength(unread) => *unread == number,
            ReadTarget::Ring(range) => range.number == number,
            _ => false,
        })
    }
}
