//! The records that a boot would need although a snapshot had every slot that the log shows as chosen.
//!
//! A log must be kept from the first such record on. A compaction copies them to the end, so that the rest
//! can be deleted (Rosenblum and Ousterhout, *The Design and Implementation of a Log-Structured File
//! System*, 1992).

use crate::codec::record::encoded_len;
use crate::ids::Slot;
use crate::record::Record;
use crate::sorted::SortedDeque;

/// The latest accept and learned value of each slot from the log's commit index on.
#[derive(Clone, Debug, Default)]
pub(super) struct OpenRecords {
    /// The slots below this one are chosen according to the log.
    chosen_below: Slot,
    /// The accept and the learned value of each slot.
    slots: SortedDeque<Slot, [Option<Entry>; 2]>,
    /// The encoded size of the records in `slots`.
    bytes: u64,
    /// The number of records that have been added.
    count: u64,
}

#[derive(Clone, Debug)]
struct Entry {
    record: Record,
    /// The record's segment, or its position in a ring.
    place: u64,
    number: u64,
}

impl OpenRecords {
    pub(super) const fn chosen_below(&self) -> Slot {
        self.chosen_below
    }

    pub(super) const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds the next record of the log. Returns the size of the record that it supersedes.
    #[inline]
    pub(super) fn add(&mut self, record: &Record, place: u64) -> u64 {
        match *record {
            // A boot applies this value.
            Record::Learned { slot, .. } if slot == self.chosen_below => self.commit(slot.next()),
            Record::ChosenBelow { slot, .. } | Record::Installed { slot } => self.commit(slot),
            Record::Vote { slot, .. } | Record::Learned { slot, .. }
                if slot < self.chosen_below => {}
            Record::Vote { slot, .. } => return self.replace((slot, 0), record, place),
            Record::Learned { slot, .. } => return self.replace((slot, 1), record, place),
        }
        0
    }

    fn replace(&mut self, (slot, kind): (Slot, usize), record: &Record, place: u64) -> u64 {
        self.count += 1;
        let (number, bytes) = (self.count, encoded_len(record) as u64);
        let entry = Entry {
            record: record.clone(),
            place,
            number,
        };
        let old = self.slots.get_or_default(slot)[kind].replace(entry);
        let superseded = old.map_or(0, |old| encoded_len(&old.record) as u64);
        self.bytes = self.bytes + bytes - superseded;
        superseded
    }

    /// Drops the records of the slots below `below`.
    pub(super) fn commit(&mut self, below: Slot) {
        self.chosen_below = self.chosen_below.max(below);
        while self.slots.first().is_some_and(|(slot, _)| slot < below)
            && let Some((_, entries)) = self.slots.pop_first()
        {
            self.bytes -= size_of_slot(&entries);
        }
    }

    /// Returns the place of the oldest record.
    pub(super) fn first_place(&self) -> Option<u64> {
        let entries = self.slots.iter().flat_map(|(_, entries)| entries).flatten();
        entries.map(|entry| entry.place).min()
    }

    /// Returns, in the order of the log, the records of the slots that have one before `place`. These
    /// are whole slots, of at most `max_bytes` unless there is only one.
    pub(super) fn copy(&self, place: u64, max_bytes: u64) -> Vec<Record> {
        let (mut selected, mut bytes) = (Vec::new(), 0);
        for (_, entries) in self.slots.iter() {
            if entries.iter().flatten().any(|entry| entry.place < place) {
                bytes += size_of_slot(entries);
                if bytes > max_bytes && !selected.is_empty() {
                    break;
                }
                selected.extend(entries.iter().flatten());
            }
        }
        selected.sort_unstable_by_key(|entry: &&Entry| entry.number);
        selected
            .into_iter()
            .map(|entry| entry.record.clone())
            .collect()
    }
}

fn size_of_slot(entries: &[Option<Entry>; 2]) -> u64 {
    entries
        .iter()
        .flatten()
        .map(|entry| encoded_len(&entry.record) as u64)
        .sum()
}
