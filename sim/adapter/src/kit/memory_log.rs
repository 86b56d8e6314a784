//! An in-memory log for engines that need synchronous access to their storage.
//!
//! The log tracks its unsaved changes. Use [`MemoryLog::take`] in
//! [`ReplicatedLog::store`](crate::ReplicatedLog::store), and [`MemoryLog::read`] in
//! [`ReplicatedLog::start`](crate::ReplicatedLog::start).

use crate::kit::frame::{Packed, pack, unpack};

/// A contiguous range of log entries, and the latest snapshot.
#[derive(Clone, Debug)]
pub struct MemoryLog<E> {
    first: u64,
    entries: Vec<E>,
    snapshot: Vec<u8>,
    /// Whether anything has changed since the last `take`.
    dirty: bool,
    snapshot_dirty: bool,
    /// The index of the first entry that has changed since the last `take`.
    dirty_from: u64,
}

impl<E> Default for MemoryLog<E> {
    fn default() -> Self {
        Self {
            first: 0,
            entries: Vec::new(),
            snapshot: Vec::new(),
            dirty: false,
            snapshot_dirty: false,
            dirty_from: 0,
        }
    }
}

impl<E> MemoryLog<E> {
    /// Returns the index of the first entry.
    #[must_use]
    pub const fn first(&self) -> u64 {
        self.first
    }

    /// Returns the index after the last entry.
    #[must_use]
    pub const fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    /// Returns the entries in `from..to`, or `None` if any of them is missing.
    #[must_use]
    pub fn get(&self, from: u64, to: u64) -> Option<&[E]> {
        let offset = |index: u64| usize::try_from(index.checked_sub(self.first)?).ok();
        self.entries.get(offset(from)?..offset(to)?)
    }

    /// Truncates the log at index `from`, and appends `entries`.
    ///
    /// # Panics
    /// Panics if `from` is below [`first`](Self::first) or above [`end`](Self::end), which would
    /// leave a gap.
    #[track_caller]
    pub fn put(&mut self, from: u64, entries: impl IntoIterator<Item = E>) {
        let (first, end) = (self.first, self.end());
        assert!(
            (first..=end).contains(&from),
            "writing entries at index {from} would leave a gap: the log holds {first}..{end}"
        );
        self.entries.truncate(to_offset(from - first));
        self.entries.extend(entries);
        self.dirty_from = self.dirty_from.min(from);
        self.dirty = true;
    }

    /// Compacts the log so that it starts at `index`. An index beyond the end leaves it empty.
    pub fn drop_below(&mut self, index: u64) {
        if index > self.first {
            let dropped = to_offset(index - self.first).min(self.entries.len());
            self.entries.drain(..dropped);
            (self.first, self.dirty) = (index, true);
        }
    }

    /// Returns the latest snapshot, or an empty slice if there is none.
    #[must_use]
    pub fn snapshot(&self) -> &[u8] {
        &self.snapshot
    }

    /// Replaces the snapshot.
    pub fn set_snapshot(&mut self, bytes: Vec<u8>) {
        self.snapshot = bytes;
        (self.dirty, self.snapshot_dirty) = (true, true);
    }

    /// Marks the log as changed. Call this when the metadata for [`take`](Self::take) changes.
    pub const fn mark_dirty(&mut self) {
        self.dirty = true;
    }

    /// Returns whether anything has changed since the last [`take`](Self::take).
    #[must_use]
    pub const fn is_dirty(&self) -> bool {
        self.dirty
    }

    /// Encodes the changes since the last call, or the entire log if `whole` is true. Returns
    /// `None` if nothing has changed.
    ///
    /// `metadata` returns the state that the engine stores with its log, such as Raft's term and
    /// vote. `write` encodes an entry.
    pub fn take(
        &mut self,
        whole: bool,
        metadata: impl FnOnce() -> Vec<u8>,
        write: impl Fn(&E) -> Vec<u8>,
    ) -> Option<Vec<u8>> {
        if !std::mem::take(&mut self.dirty) {
            return None;
        }
        let from = if whole {
            self.first
        } else {
            self.dirty_from.max(self.first)
        };
        let entries = &self.entries[to_offset(from - self.first)..];
        let has_snapshot = std::mem::take(&mut self.snapshot_dirty) || whole;
        let snapshot = if has_snapshot {
            &self.snapshot[..]
        } else {
            b""
        };
        let words = [
            self.first,
            from,
            entries.len() as u64,
            u64::from(has_snapshot),
        ];
        let entries: Vec<_> = entries.iter().map(write).collect();
        let metadata = metadata();
        let mut texts = vec![&metadata[..], snapshot];
        texts.extend(entries.iter().map(Vec::as_slice));
        let mut bytes = Vec::new();
        pack(&words, &texts, &mut bytes);
        self.dirty_from = self.end();
        Some(bytes)
    }

    /// Rebuilds a log from the concatenated outputs of [`take`](Self::take). `read` decodes an
    /// entry.
    ///
    /// Returns the log and the latest metadata, or `None` if the input is malformed or has a gap.
    pub fn read(mut bytes: &[u8], read: impl Fn(&[u8]) -> E) -> Option<(Self, Vec<u8>)> {
        let (mut log, mut last) = (Self::default(), Vec::new());
        while !bytes.is_empty() {
            let Packed {
                words: [first, from, count, has_snapshot],
                texts: [metadata, snapshot],
                mut rest,
            } = unpack::<4, 2>(bytes)?;
            let mut entries = Vec::new();
            for _ in 0..count {
                let entry = unpack::<0, 1>(rest)?;
                entries.push(read(entry.texts[0]));
                rest = entry.rest;
            }
            log.drop_below(first);
            if !(log.first()..=log.end()).contains(&from) {
                return None;
            }
            log.put(from, entries);
            if has_snapshot == 1 {
                log.snapshot = snapshot.to_vec();
            }
            (last, bytes) = (metadata.to_vec(), rest);
        }
        (log.dirty_from, log.dirty) = (log.end(), false);
        Some((log, last))
    }
}

/// Converts a distance between log indexes to a vector offset.
fn to_offset(index: u64) -> usize {
    usize::try_from(index).expect("the offset fits in a usize")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug)]
    enum Step {
        Put(u64, u8),
        Drop(u64),
        Snapshot(u8),
        Take(bool),
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            (0..12_u64, 0..5_u8).prop_map(|(from, count)| Step::Put(from, count)),
            (0..12_u64).prop_map(Step::Drop),
            any::<u8>().prop_map(Step::Snapshot),
            any::<bool>().prop_map(Step::Take),
        ]
    }

    #[test]
    fn a_log_with_a_missing_part_is_rejected() {
        let mut log = MemoryLog::default();
        let mut take = |from, entries: [u8; 2]| {
            log.put(from, entries);
            log.take(false, Vec::new, |entry| vec![*entry])
                .expect("the log has changed")
        };
        let [first, _, last] = [take(0, [1, 2]), take(2, [3, 4]), take(4, [5, 6])];
        let read = |bytes: &[u8]| MemoryLog::read(bytes, |bytes| bytes[0]);
        assert!(read(&first).is_some());
        assert!(read(&[first, last].concat()).is_none());
    }

    proptest! {
        #[test]
        fn the_stored_changes_rebuild_the_log(steps in proptest::collection::vec(step(), 0..40)) {
            let (mut log, mut disk, mut value) = (MemoryLog::default(), Vec::new(), 0_u8);
            for step in steps.into_iter().chain([Step::Take(false)]) {
                match step {
                    Step::Put(from, count) => {
                        let entries: Vec<u8> = (0..count).map(|add| value.wrapping_add(add)).collect();
                        value = value.wrapping_add(count);
                        log.put(from.clamp(log.first(), log.end()), entries);
                    }
                    Step::Drop(index) => log.drop_below(index),
                    Step::Snapshot(byte) => log.set_snapshot(vec![byte]),
                    Step::Take(whole) => {
                        let metadata = [value];
                        let Some(bytes) = log.take(whole, || metadata.to_vec(), |entry| vec![*entry]) else {
                            prop_assert!(!log.is_dirty());
                            continue;
                        };
                        if whole {
                            disk.clear();
                        }
                        disk.extend(bytes);
                        let (read, last) = MemoryLog::read(&disk, |bytes| bytes[0]).expect("written by `take`");
                        prop_assert_eq!((read.first(), read.end()), (log.first(), log.end()));
                        prop_assert_eq!(read.get(read.first(), read.end()), log.get(log.first(), log.end()));
                        prop_assert_eq!(read.snapshot(), log.snapshot());
                        prop_assert_eq!(&last[..], &metadata[..]);
                        prop_assert!(!read.is_dirty());
                    }
                }
            }
        }
    }
}
