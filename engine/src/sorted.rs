//! A small ordered map for in-flight items, whose keys mostly arrive in ascending order and leave
//! from the front.
//!
//! The map is a sorted deque. Inserting after the last key and removing the first take constant
//! time, and no item needs its own allocation. Inserting in the middle takes linear time, so the
//! caller must bound the size.

use std::cmp::Ordering;
use std::collections::VecDeque;

use crate::ids::{NodeId, Sequence, Slot};

/// A key of a [`SortedDeque`] map.
pub trait Key: Copy + Ord {
    /// Returns a number that has the same order as the key.
    fn number(self) -> u64;
}

impl Key for Slot {
    fn number(self) -> u64 {
        self.0
    }
}

impl Key for Sequence {
    fn number(self) -> u64 {
        self.0
    }
}

impl Key for NodeId {
    fn number(self) -> u64 {
        self.0.into()
    }
}

/// A map that is stored as a deque, sorted by key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SortedDeque<K, T> {
    entries: VecDeque<(K, T)>,
}

impl<K, T> Default for SortedDeque<K, T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K, T> SortedDeque<K, T> {
    /// Creates an empty map.
    pub const fn new() -> Self {
        Self {
            entries: VecDeque::new(),
        }
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the map has no entries.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.entries.clear();
    }
}

impl<K: Key, T> SortedDeque<K, T> {
    /// Returns the value of `key`.
    #[inline]
    pub fn get(&self, key: K) -> Option<&T> {
        let at = self.find(key).ok()?;
        self.entries.get(at).map(|(_, value)| value)
    }

    /// Returns the value of `key` mutably.
    pub fn get_mut(&mut self, key: K) -> Option<&mut T> {
        let at = self.find(key).ok()?;
        self.entries.get_mut(at).map(|(_, value)| value)
    }

    /// Returns the value of `key` mutably, after inserting the default if the key is absent.
    pub fn get_or_default(&mut self, key: K) -> &mut T
    where
        T: Default,
    {
        let at = self.find(key).unwrap_or_else(|at| {
            self.put(at, key, T::default());
            at
        });
        &mut self.entries[at].1
    }

    /// Inserts a value, and returns the one that it replaces.
    #[inline]
    pub fn insert(&mut self, key: K, value: T) -> Option<T> {
        match self.find(key) {
            Ok(at) => Some(std::mem::replace(&mut self.entries[at].1, value)),
            Err(at) => {
                self.put(at, key, value);
                None
            }
        }
    }

    /// Removes and returns the value of `key`.
    pub fn remove(&mut self, key: K) -> Option<T> {
        let entry = if self.first()?.0 == key {
            self.entries.pop_front()
        } else {
            self.entries.remove(self.find(key).ok()?)
        };
        entry.map(|(_, value)| value)
    }

    /// Removes all entries below `key`.
    pub fn remove_below(&mut self, key: K) {
        while self.first().is_some_and(|(first, _)| first < key) {
            self.entries.pop_front();
        }
    }

    /// Returns the entry with the lowest key.
    pub fn first(&self) -> Option<(K, &T)> {
        self.entries.front().map(|(key, value)| (*key, value))
    }

    /// Removes and returns the entry with the lowest key.
    pub fn pop_first(&mut self) -> Option<(K, T)> {
        self.entries.pop_front()
    }

    /// Returns the entry with the highest key.
    pub fn last(&self) -> Option<(K, &T)> {
        self.entries.back().map(|(key, value)| (*key, value))
    }

    /// Returns the entries from `key` on, in order.
    pub fn from(&self, key: K) -> impl Iterator<Item = (K, &T)> {
        let start = self.find(key).unwrap_or_else(|at| at);
        self.entries
            .range(start..)
            .map(|(key, value)| (*key, value))
    }

    /// Returns all entries in order.
    pub fn iter(&self) -> impl Iterator<Item = (K, &T)> {
        self.entries.iter().map(|(key, value)| (*key, value))
    }

    /// Returns all entries in order, with mutable values.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (K, &mut T)> {
        self.entries.iter_mut().map(|(key, value)| (*key, value))
    }

    /// Inserts an entry at index `at`. Most entries go at the end, where `push_back` is faster than
    /// `insert`.
    #[inline]
    fn put(&mut self, at: usize, key: K, value: T) {
        if at == self.entries.len() {
            self.entries.push_back((key, value));
        } else {
            self.entries.insert(at, (key, value));
        }
    }

    /// Returns the index of `key`, or as the error the index at which to insert it.
    #[inline(always)]
    fn find(&self, key: K) -> Result<usize, usize> {
        let end = self.entries.len();
        match self.entries.back().map(|(last, _)| key.cmp(last)) {
            None | Some(Ordering::Greater) => Err(end),
            Some(Ordering::Equal) => Ok(end - 1),
            Some(Ordering::Less) => self.search(key),
        }
    }

    /// Like [`Self::find`], for a key below the last one. Keys are usually consecutive, so the
    /// distance from the first key is tried before a binary search.
    #[inline]
    fn search(&self, key: K) -> Result<usize, usize> {
        let Some(distance) = key.number().checked_sub(self.entries[0].0.number()) else {
            return Err(0);
        };
        let at = usize::try_from(distance).unwrap_or(usize::MAX);
        if self.entries.get(at).is_some_and(|(found, _)| *found == key) {
            return Ok(at);
        }
        self.entries.binary_search_by_key(&key, |(key, _)| *key)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn behaves_like_a_btree_map(
            steps in prop::collection::vec((0u8..6, 0u64..12, any::<u8>()), 0..80),
        ) {
            let (mut sorted, mut map) = (SortedDeque::new(), BTreeMap::new());
            for (action, key, value) in steps {
                let key = Slot(key);
                match action {
                    0 | 1 => prop_assert_eq!(sorted.insert(key, value), map.insert(key, value)),
                    2 => prop_assert_eq!(sorted.remove(key), map.remove(&key)),
                    3 => prop_assert_eq!(sorted.pop_first(), map.pop_first()),
                    4 => {
                        sorted.remove_below(key);
                        map = map.split_off(&key);
                    }
                    _ => {
                        *sorted.get_or_default(key) = value;
                        map.insert(key, value);
                    }
                }
                prop_assert_eq!(sorted.get(key), map.get(&key));
                prop_assert_eq!(
                    sorted.first(),
                    map.first_key_value().map(|(key, value)| (*key, value)),
                );
                prop_assert_eq!(
                    sorted.last(),
                    map.last_key_value().map(|(key, value)| (*key, value)),
                );
                prop_assert!(sorted.from(key).eq(map.range(key..).map(|(key, value)| (
                    *key,
                    value,
                ))));
                prop_assert_eq!((sorted.len(), sorted.is_empty()), (map.len(), map.is_empty()));
            }
        }
    }
}
