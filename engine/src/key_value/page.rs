//! A sorted run of entries, packed into one buffer.

use std::hint::black_box;
use std::sync::Arc;

use super::entry::{Entry, LargeEntry, hash};
use super::search::{partition_point_near, window_start};

/// The largest entry whose bytes are in the page's buffer.
/// Fixed: it is the length of an array, and short values reach it.
pub(super) const MAX_SMALL_BYTES: usize = 96;

/// The slots that a search compares first. They take two cache lines.
/// Fixed: it affects only the speed, and small pages fall back to a binary search.
const SEARCH_WIDTH: usize = 16;

/// Entries sorted by the key's hash and then by the key. A small entry takes 10 bytes more than its
/// content.
#[derive(Clone, Debug, Default)]
pub(super) struct Page {
    slots: Vec<Slot>,
    /// For each small entry: the lengths of key and metadata (u8), the key, the metadata and the value.
    bytes: Vec<u8>,
    /// The entries that have no bytes in `bytes`, in order.
    large: Vec<Arc<LargeEntry>>,
    /// The prefix of the first slot.
    lowest: Prefix,
    /// The mean number of slots per prefix, in units of 2^-32.
    density: u32,
}

#[derive(Clone, Copy, Debug)]
struct Slot {
    prefix: Prefix,
    /// The end of the entry in [`Page::bytes`].
    end: u32,
}

/// The high half of a key's hash. The low half is computed again when two prefixes are equal.
pub(super) type Prefix = u32;

pub(super) const fn prefix_of(hash: u64) -> Prefix {
    (hash >> 32) as Prefix
}

/// An entry in one of its two forms.
#[derive(Clone, Copy, Debug)]
pub(super) enum Stored<'a> {
    Plain(Entry<'a>),
    /// Pages share such an entry until one of them changes it.
    Shared(&'a Arc<LargeEntry>),
}

impl<'a> Stored<'a> {
    #[inline]
    pub(super) fn entry(self) -> Entry<'a> {
        match self {
            Self::Plain(entry) => entry,
            Self::Shared(large) => large.entry(),
        }
    }

    #[inline(always)]
    pub(super) fn digest(self, key_hash: u64) -> u64 {
        match self {
            Self::Plain(entry) => entry.digest(key_hash),
            Self::Shared(large) => large.digest(key_hash),
        }
    }
}

impl Page {
    pub(super) const fn len(&self) -> usize {
        self.slots.len()
    }

    pub(super) fn prefix(&self, at: usize) -> Prefix {
        self.slots[at].prefix
    }

    /// Returns the number of entries whose prefix is below `prefix`.
    #[inline]
    pub(super) fn count_below(&self, prefix: Prefix) -> usize {
        let is_before = |slot: &Slot| slot.prefix < prefix;
        partition_point_near::<SEARCH_WIDTH, _>(&self.slots, self.guess(prefix), is_before)
    }

    /// Interpolates the index of `prefix`. The result may be beyond the slots.
    #[inline]
    fn guess(&self, prefix: Prefix) -> usize {
        let distance = u64::from(prefix.saturating_sub(self.lowest));
        ((distance * u64::from(self.density)) >> 32) as usize
    }

    /// Updates the terms of [`guess`](Self::guess) after the slots have changed.
    fn calibrate(&mut self) {
        if let [first, .., last] = self.slots[..] {
            let density = ((self.len() as u64) << 32) / (u64::from(last.prefix - first.prefix) + 1);
            (self.lowest, self.density) = (first.prefix, density.try_into().unwrap_or(u32::MAX));
        }
    }

    /// Loads the cache lines of the slots that a search for `prefix` compares first.
    #[inline]
    pub(super) fn prefetch_slots(&self, prefix: Prefix) {
        let start = window_start::<SEARCH_WIDTH>(self.guess(prefix), self.len());
        let lines = [0, SEARCH_WIDTH / 2, SEARCH_WIDTH - 1].into_iter();
        let slots = lines.filter_map(|offset| self.slots.get(start + offset));
        black_box(slots.fold(0, |all, slot| all ^ slot.end));
    }

    /// Returns the bytes of the first entry whose prefix is at least `prefix`, without loading them.
    #[inline]
    pub(super) fn bytes_of(&self, prefix: Prefix) -> &[u8] {
        let at = self.count_below(prefix);
        &self.bytes[self.start(at)..self.start(self.len().min(at + 1))]
    }

    /// Returns the index of `key`, or as the error the index at which to insert it.
    #[inline]
    pub(super) fn find(&self, prefix: Prefix, key: &[u8]) -> Result<usize, usize> {
        self.lookup(prefix, key).map(|(at, _)| at)
    }

    /// Like [`find`](Self::find), and also returns the entry.
    #[inline(always)]
    pub(super) fn lookup(&self, prefix: Prefix, key: &[u8]) -> Result<(usize, Stored<'_>), usize> {
        let low = self.count_below(prefix);
        if self.slots.get(low).is_none_or(|it| it.prefix != prefix) {
            return Err(low);
        }
        // Usually only one key has this prefix.
        let first = self.get(low);
        if first.entry().key == key {
            return Ok((low, first));
        }
        self.find_in_collision(low, prefix, key)
            .map(|at| (at, self.get(at)))
    }

    #[cold]
    fn find_in_collision(
        &self,
        mut low: usize,
        prefix: Prefix,
        key: &[u8],
    ) -> Result<usize, usize> {
        let mut high = self.slots.partition_point(|slot| slot.prefix <= prefix);
        let wanted = (hash(key), key);
        while low < high {
            let middle = low.midpoint(high);
            let other = self.get(middle).entry().key;
            match (hash(other), other).cmp(&wanted) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Equal => return Ok(middle),
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    #[inline(always)]
    pub(super) fn get(&self, at: usize) -> Stored<'_> {
        match &self.bytes[self.start(at)..self.start(at + 1)] {
            [key, metadata, rest @ ..] => {
                let (key, rest) = rest.split_at((*key).into());
                let (metadata, value) = rest.split_at((*metadata).into());
                Stored::Plain(Entry {
                    key,
                    value,
                    metadata,
                })
            }
            _ => Stored::Shared(&self.large[self.large_before(at)]),
        }
    }

    /// Returns the entry at `at` if it is large, and no other page has it.
    pub(super) fn unshared_large(&mut self, at: usize) -> Option<&mut LargeEntry> {
        let index = self.is_large(at).then(|| self.large_before(at))?;
        Arc::get_mut(&mut self.large[index])
    }

    /// Overwrites the small entry at `at` with one of the same key and the same lengths.
    #[inline]
    pub(super) fn overwrite(&mut self, at: usize, entry: Entry<'_>) {
        let end = self.slots[at].end as usize;
        let value = end - entry.value.len();
        self.bytes[value..end].copy_from_slice(entry.value);
        if !entry.metadata.is_empty() {
            self.bytes[value - entry.metadata.len()..value].copy_from_slice(entry.metadata);
        }
    }

    /// Inserts an entry, or replaces the one that has its key. `place` comes from [`find`](Self::find).
    #[inline]
    pub(super) fn put(&mut self, place: Result<usize, usize>, prefix: Prefix, stored: Stored<'_>) {
        let entry = stored.entry();
        let at = match place {
            Ok(at) => {
                self.remove_large(at);
                at
            }
            Err(at) => {
                let end = self.start(at) as u32;
                self.slots.reserve_exact(1);
                self.slots.insert(at, Slot { prefix, end });
                self.calibrate();
                at
            }
        };
        let large = match stored {
            Stored::Shared(large) => large.clone(),
            Stored::Plain(_) if entry.size() > MAX_SMALL_BYTES => Arc::new(LargeEntry::new(entry)),
            Stored::Plain(_) => {
                let (lengths, rest) = self.resize(at, 2 + entry.size()).split_at_mut(2);
                let (key, rest) = rest.split_at_mut(entry.key.len());
                let (metadata, value) = rest.split_at_mut(entry.metadata.len());
                lengths.copy_from_slice(&[key.len() as u8, metadata.len() as u8]);
                key.copy_from_slice(entry.key);
                metadata.copy_from_slice(entry.metadata);
                return value.copy_from_slice(entry.value);
            }
        };
        self.resize(at, 0);
        self.large.insert(self.large_before(at), large);
    }

    pub(super) fn remove(&mut self, at: usize) {
        self.remove_large(at);
        self.resize(at, 0);
        self.slots.remove(at);
        self.calibrate();
        if self.slots.len() * 2 < self.slots.capacity() {
            self.shrink();
        }
    }

    /// Splits off the entries from `at` on.
    pub(super) fn split_off(&mut self, at: usize) -> Self {
        let (start, large) = (self.start(at), self.large_before(at));
        let mut upper = Self {
            slots: self.slots.split_off(at),
            bytes: self.bytes.split_off(start),
            large: self.large.split_off(large),
            ..Self::default()
        };
        for slot in &mut upper.slots {
            slot.end -= start as u32;
        }
        upper.calibrate();
        self.calibrate();
        self.shrink();
        upper
    }

    /// Copies the vectors, because an allocator need not release memory when one shrinks in place.
    fn shrink(&mut self) {
        *self = self.clone();
    }

    /// Gives the entry at `at` room for `length` bytes, and returns that room.
    fn resize(&mut self, at: usize, length: usize) -> &mut [u8] {
        let (start, end, total) = (self.start(at), self.start(at + 1), self.bytes.len());
        if start + length != end {
            let new_total = total - (end - start) + length;
            assert!(u32::try_from(new_total).is_ok(), "{new_total} bytes");
            self.bytes.reserve_exact(new_total.saturating_sub(total));
            self.bytes.resize(total.max(new_total), 0);
            self.bytes.copy_within(end..total, start + length);
            self.bytes.truncate(new_total);
            for slot in &mut self.slots[at..] {
                slot.end = slot.end - end as u32 + (start + length) as u32;
            }
        }
        &mut self.bytes[start..start + length]
    }

    fn remove_large(&mut self, at: usize) {
        if self.is_large(at) {
            self.large.remove(self.large_before(at));
        }
    }

    #[inline]
    fn start(&self, at: usize) -> usize {
        at.checked_sub(1)
            .map_or(0, |before| self.slots[before].end as usize)
    }

    fn is_large(&self, at: usize) -> bool {
        self.start(at) == self.start(at + 1)
    }

    fn large_before(&self, at: usize) -> usize {
        match self.bytes.is_empty() {
            true => at,
            false => (0..at).filter(|before| self.is_large(*before)).count(),
        }
    }
}
