//! The log of an engine that wants its storage at hand: in memory, with a snapshot, and with what of
//! it the disk does not have yet. A [`Cell`](crate::kit::cell::Cell) takes that, and gives
//! it back at the next boot.

use crate::kit::frame::{Packed, pack, unpack};

/// The log: entries without gaps, from some index on.
#[derive(Clone, Debug)]
pub struct MemoryLog<E> {
    first: u64,
    entries: Vec<E>,
    snapshot: Vec<u8>,
    /// What the disk does not have: anything, the snapshot, the log from this index on.
    is_new: bool,
    is_new_snapshot: bool,
    new: u64,
}

impl<E> Default for MemoryLog<E> {
    fn default() -> Self {
        Self {
            first: 0,
            entries: Vec::new(),
            snapshot: Vec::new(),
            is_new: false,
            is_new_snapshot: false,
            new: 0,
        }
    }
}

impl<E> MemoryLog<E> {
    /// The index of its first entry.
    #[must_use]
    pub const fn first(&self) -> u64 {
        self.first
    }

    /// The index behind its last entry.
    #[must_use]
    pub const fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    /// The entries of these indexes; none when it does not have all of them.
    #[must_use]
    pub fn get(&self, from: u64, to: u64) -> Option<&[E]> {
        let place = |index: u64| usize::try_from(index.checked_sub(self.first)?).ok();
        self.entries.get(place(from)?..place(to)?)
    }

    /// Puts these entries in the place of all from this index on.
    ///
    /// # Panics
    /// When that is before its [`first`](Self::first) or behind its [`end`](Self::end): the log would
    /// have a hole.
    #[track_caller]
    pub fn put(&mut self, from: u64, entries: impl IntoIterator<Item = E>) {
        let (first, end) = (self.first, self.end());
        assert!(
            (first..=end).contains(&from),
            "entries from {from} on do not fit to a log of {first}..{end}"
        );
        self.entries.truncate(place(from - first));
        self.entries.extend(entries);
        self.new = self.new.min(from);
        self.is_new = true;
    }

    /// Forgets all entries below this index, which it begins at from now on.
    pub fn drop_below(&mut self, index: u64) {
        if index > self.first {
            let gone = place(index - self.first).min(self.entries.len());
            self.entries.drain(..gone);
            (self.first, self.is_new) = (index, true);
        }
    }

    /// The latest snapshot; empty before the first.
    #[must_use]
    pub fn snapshot(&self) -> &[u8] {
        &self.snapshot
    }

    /// Keeps another snapshot.
    pub fn set_snapshot(&mut self, bytes: Vec<u8>) {
        self.snapshot = bytes;
        (self.is_new, self.is_new_snapshot) = (true, true);
    }

    /// Something that is stored with the log is new: its facts.
    pub const fn touch(&mut self) {
        self.is_new = true;
    }

    /// Whether anything is new since the last [`take`](Self::take).
    #[must_use]
    pub const fn is_new(&self) -> bool {
        self.is_new
    }

    /// What is new since the last time, or everything when `whole`, with the `facts` that the engine stores
    /// beside its log; none when nothing is new. `write` gives the bytes of an entry.
    pub fn take(
        &mut self,
        whole: bool,
        facts: impl FnOnce() -> Vec<u8>,
        write: impl Fn(&E) -> Vec<u8>,
    ) -> Option<Vec<u8>> {
        if !std::mem::take(&mut self.is_new) {
            return None;
        }
        let from = if whole {
            self.first
        } else {
            self.new.max(self.first)
        };
        let entries = &self.entries[place(from - self.first)..];
        let is_with = std::mem::take(&mut self.is_new_snapshot) || whole;
        let snapshot = if is_with { &self.snapshot[..] } else { b"" };
        let words = [self.first, from, entries.len() as u64, u64::from(is_with)];
        let entries: Vec<_> = entries.iter().map(write).collect();
        let facts = facts();
        let mut texts = vec![&facts[..], snapshot];
        texts.extend(entries.iter().map(Vec::as_slice));
        let mut bytes = Vec::new();
        pack(&words, &texts, &mut bytes);
        self.new = self.end();
        Some(bytes)
    }

    /// The log from all that [`take`](Self::take) gave, one behind the other, and the last facts. None
    /// when it is not that. `read` makes an entry of its bytes.
    pub fn read(mut bytes: &[u8], read: impl Fn(&[u8]) -> E) -> Option<(Self, Vec<u8>)> {
        let (mut log, mut last) = (Self::default(), Vec::new());
        while !bytes.is_empty() {
            let Packed {
                words: [first, from, count, is_with],
                texts: [facts, snapshot],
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
            if is_with == 1 {
                log.snapshot = snapshot.to_vec();
            }
            (last, bytes) = (facts.to_vec(), rest);
        }
        (log.new, log.is_new) = (log.end(), false);
        Some((log, last))
    }
}

/// An index in memory.
fn place(index: u64) -> usize {
    usize::try_from(index).expect("it fits into memory")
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
    fn a_part_that_is_missing_is_no_log() {
        let mut log = MemoryLog::default();
        let mut take = |from, entries: [u8; 2]| {
            log.put(from, entries);
            log.take(false, Vec::new, |entry| vec![*entry])
                .expect("it is new")
        };
        let [first, _, last] = [take(0, [1, 2]), take(2, [3, 4]), take(4, [5, 6])];
        let read = |bytes: &[u8]| MemoryLog::read(bytes, |bytes| bytes[0]);
        assert!(read(&first).is_some());
        assert!(read(&[first, last].concat()).is_none());
    }

    proptest! {
        /// Whatever is done to it, what was taken so far makes the log that there was at the last
        /// time.
        #[test]
        fn what_is_taken_makes_the_log_again(steps in proptest::collection::vec(step(), 0..40)) {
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
                        let facts = [value];
                        let Some(bytes) = log.take(whole, || facts.to_vec(), |entry| vec![*entry]) else {
                            prop_assert!(!log.is_new());
                            continue;
                        };
                        if whole {
                            disk.clear();
                        }
                        disk.extend(bytes);
                        let (read, last) = MemoryLog::read(&disk, |bytes| bytes[0]).expect("its own bytes");
                        prop_assert_eq!((read.first(), read.end()), (log.first(), log.end()));
                        prop_assert_eq!(read.get(read.first(), read.end()), log.get(log.first(), log.end()));
                        prop_assert_eq!(read.snapshot(), log.snapshot());
                        prop_assert_eq!(&last[..], &facts[..]);
                        prop_assert!(!read.is_new());
                    }
                }
            }
        }
    }
}
