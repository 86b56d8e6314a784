//! The content of a ring in memory, from which its file can be verified or written again.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use synod_port::files::FileName;

use super::layout::{
    HEADER_BYTES, OVERHEAD_BYTES, RingHeader, SWITCH_OFFSET, Switch, file_name, file_ranges,
    header_offsets, indices, put_batch,
};
use crate::ids::Slot;
use crate::log::medium::RingSize;
use crate::log::promise::PromiseCopy;
use crate::record::{Record, logged_end};

/// The distance between the positions of a corrupt log and those of its replacement.
/// Fixed: it is part of a stored format.
const REPAIR_POSITION_GAP: u64 = 1 << 40;

/// The records that one commit appended.
#[derive(Clone, Debug)]
pub(crate) struct Batch {
    pub positions: Range<u64>,
    /// The values are shared with the replica.
    pub records: Arc<[Record]>,
    /// One past the highest slot for which this batch or an earlier one is needed.
    needed_below: Slot,
}

/// A header and the batches from its tail on.
#[derive(Clone, Debug)]
pub(crate) struct RingState {
    pub header: RingHeader,
    batches: VecDeque<Batch>,
    /// The position after the last batch.
    pub end: u64,
}

/// The ring with which a boot continues.
#[derive(Clone, Debug)]
pub(crate) struct RecoveredRing {
    pub state: RingState,
    /// The position before which no snapshot needs the log.
    pub needed_from: u64,
    /// The largest capacity of the rings that the boot found.
    pub full_capacity: u64,
    /// Whether the file is intact and holds `state`. If not, the boot writes a new file.
    pub is_usable: bool,
    /// The files to remove once a new file is durable.
    pub old_files: Vec<FileName>,
    /// A number above that of every existing file.
    pub next_number: u64,
}

/// Returns the file of an empty ring with `promise`.
pub(crate) fn format(promise: PromiseCopy, size: RingSize) -> (FileName, Vec<u8>) {
    let state = RingState::empty(RingHeader {
        promise,
        number: 1,
        sequence: 1,
        capacity: size.bytes(),
        tail: 0,
        replaces: 0,
        salt: 0,
    });
    (state.file(), state.image())
}

impl RingState {
    pub(crate) const fn empty(header: RingHeader) -> Self {
        Self {
            header,
            batches: VecDeque::new(),
            end: header.tail,
        }
    }

    /// Returns the provisional log that replaces ring `corrupt`. `newest` is the header of the
    /// newest ring, and no snapshot refers to a position beyond `highest`.
    pub(crate) fn for_repair(newest: RingHeader, corrupt: u64, highest: u64) -> Self {
        Self::empty(RingHeader {
            tail: newest.tail.max(highest) + REPAIR_POSITION_GAP,
            replaces: corrupt,
            ..newest
        })
    }

    /// Takes `salt` if the ring has neither a salt nor a batch.
    pub(crate) fn offer_salt(&mut self, salt: u64) {
        if self.header.salt == 0 && self.batches.is_empty() {
            self.header.salt = salt;
        }
    }

    pub(crate) fn file(&self) -> FileName {
        file_name(self.header.number)
    }

    /// Returns the switch that commits this state.
    pub(super) const fn switch(&self) -> Switch {
        Switch {
            slot: self.header.slot(),
            used_bytes: self.end - self.header.tail,
        }
    }

    /// Appends a batch that takes `bytes` bytes.
    pub(super) fn push(&mut self, records: Arc<[Record]>, bytes: u64) {
        let earlier = self.batches.back().map(|batch| batch.needed_below);
        self.batches.push_back(Batch {
            positions: self.end..self.end + bytes,
            needed_below: logged_end(&records).max(earlier.unwrap_or_default()),
            records,
        });
        self.end += bytes;
    }

    /// Returns the batches that end after `position`.
    pub(super) fn batches_from(&self, position: u64) -> impl Iterator<Item = &Batch> {
        let before = |batch: &Batch| batch.positions.end <= position;
        self.batches.range(self.batches.partition_point(before)..)
    }

    /// Returns the records from `position` on, oldest first.
    pub(crate) fn records_from(&self, position: u64) -> Vec<Record> {
        let batches = self.batches_from(position);
        batches
            .flat_map(|batch| batch.records.iter().cloned())
            .collect()
    }

    /// Returns the position of the first batch that is needed after a snapshot of the slots below
    /// `below`.
    pub(super) fn replay_start(&self, below: Slot) -> u64 {
        let first = self.batches.partition_point(|it| it.needed_below <= below);
        self.batches
            .get(first)
            .map_or(self.end, |it| it.positions.start)
    }

    /// Notes that the batches before `position` are needed only for the slots below `below`.
    pub(super) fn release_before(&mut self, position: u64, below: Slot) {
        let earlier = self.batches.iter_mut();
        for batch in earlier.take_while(|batch| batch.positions.end <= position) {
            batch.needed_below = batch.needed_below.min(below);
        }
    }

    /// Notes that replay starts at `position` after the newest snapshot. No later snapshot may then
    /// start before it. The records alone do not show that, because a boot cannot see which of them
    /// were rewritten.
    pub(crate) fn start_replay_at(&mut self, position: u64) {
        self.release_before(position, Slot(0));
    }

    /// Moves the tail to `position`, which must be the start of a batch or the end.
    pub(super) fn trim(&mut self, position: u64) {
        let obsolete = self
            .batches
            .partition_point(|it| it.positions.end <= position);
        self.batches.drain(..obsolete);
        self.header.tail = position;
    }

    /// Returns the bytes at `positions`, which must lie between the tail and the end.
    pub(super) fn encode(&self, positions: Range<u64>) -> Vec<u8> {
        let (mut bytes, mut skipped) = (Vec::new(), None);
        let batches = self.batches_from(positions.start);
        for batch in batches.take_while(|batch| batch.positions.start < positions.end) {
            skipped.get_or_insert_with(|| positions.start - batch.positions.start);
            let salted_position = batch.positions.start ^ self.header.salt;
            put_batch(&mut bytes, salted_position, &batch.records);
        }
        let skipped = skipped.unwrap_or(0);
        let wanted = indices(skipped..skipped + positions.end - positions.start);
        bytes.truncate(wanted.end);
        bytes.drain(..wanted.start);
        bytes
    }

    /// Returns a whole file with this state. The inactive slot has the same header, one sequence
    /// number earlier.
    pub(super) fn image(&self) -> Vec<u8> {
        let RingHeader { capacity, tail, .. } = self.header;
        let mut image = vec![0; indices(0..capacity + OVERHEAD_BYTES).end];
        image[indices(SWITCH_OFFSET..SWITCH_OFFSET + 8)]
            .copy_from_slice(&self.switch().encode(self.header.number));
        let sequence = self.header.sequence - 1;
        for header in [
            self.header,
            RingHeader {
                sequence,
                ..self.header
            },
        ] {
            for offset in header_offsets(capacity, header.slot()) {
                image[indices(offset..offset + HEADER_BYTES)].copy_from_slice(&header.encode());
            }
        }
        let mut position = tail;
        for range in file_ranges(capacity, tail..self.end) {
            let end = position + range.end - range.start;
            image[indices(range)].copy_from_slice(&self.encode(position..end));
            position = end;
        }
        image
    }
}
