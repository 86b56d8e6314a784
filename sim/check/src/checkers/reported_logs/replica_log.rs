//! The log of one replica, as its events describe it.

use std::ops::RangeInclusive;

use synod_adapter::log_event::LogEvent;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Entry {
    pub term: u64,
    pub hash: u64,
}

/// A snapshot and a run of entries. The entries that a replica's own snapshot covers are kept.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReplicaLog {
    /// The index and the term of the last entry that the newest snapshot covers.
    snapshot: Option<(u64, u64)>,
    /// The index of the first of `entries`.
    first: u64,
    entries: Vec<Entry>,
}

impl ReplicaLog {
    pub const fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn get(&self, index: u64) -> Option<Entry> {
        let position = usize::try_from(index.checked_sub(self.first)?).ok()?;
        self.entries.get(position).copied()
    }

    /// Returns the term at `index`, which may be the last that the snapshot covers.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        let of_snapshot = self.snapshot.filter(|(last, _)| *last == index);
        let of_entry = self.get(index).map(|entry| entry.term);
        of_entry.or(of_snapshot.map(|(_, term)| term))
    }

    pub fn last_index(&self) -> Option<u64> {
        let last_position = (self.entries.len() as u64).checked_sub(1);
        let of_entries = last_position.map(|position| self.first + position);
        of_entries.or(self.snapshot.map(|(index, _)| index))
    }

    /// Returns whether the snapshot includes `index`.
    pub fn covers(&self, index: u64) -> bool {
        self.snapshot.is_some_and(|(last, _)| index <= last)
    }

    pub fn holds(&self, index: u64, term: u64) -> bool {
        self.covers(index) || self.term_at(index) == Some(term)
    }

    /// Returns the entries within `range`, with their indexes.
    pub fn entries(&self, range: RangeInclusive<u64>) -> impl Iterator<Item = (u64, Entry)> {
        let indexes = self.first.max(*range.start())..=*range.end();
        indexes.map_while(|index| Some((index, self.get(index)?)))
    }

    /// Returns whether `event` may remove an entry.
    pub fn loses_entries_by(&self, event: &LogEvent) -> bool {
        match *event {
            LogEvent::Append { index, term, hash } => {
                self.get(index).is_some_and(|it| it != Entry { term, hash })
            }
            LogEvent::Truncate { from } => self.last_index() >= Some(from),
            LogEvent::Snapshot { index, term } => self.term_at(index) != Some(term),
            _ => false,
        }
    }

    /// Puts `entry` at `index`. Returns `false`, without a change, if that would leave a gap.
    pub fn append(&mut self, index: u64, entry: Entry) -> bool {
        if self.covers(index) || self.get(index) == Some(entry) {
            return true;
        }
        if index.saturating_sub(1) > self.last_index().unwrap_or(0) {
            return false;
        }
        self.truncate(index);
        if self.entries.is_empty() {
            self.first = index;
        }
        self.entries.push(entry);
        true
    }

    /// Removes the entries from `from` on that the snapshot does not cover.
    pub fn truncate(&mut self, from: u64) {
        let uncovered = self.snapshot.map_or(0, |(last, _)| last.saturating_add(1));
        let kept = from.max(uncovered).saturating_sub(self.first);
        self.entries
            .truncate(usize::try_from(kept).unwrap_or(usize::MAX));
    }

    /// Records a snapshot, unless there is a newer one.
    pub fn install(&mut self, index: u64, term: u64) {
        // An engine without a snapshot may report one that ends at index 0.
        if index == 0 || self.covers(index) {
            return;
        }
        if self.term_at(index) != Some(term) {
            self.entries.clear();
        }
        self.snapshot = Some((index, term));
    }
}
