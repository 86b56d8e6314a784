//! Bit sets over the window of pending operations. One word is enough unless more than 64
//! operations are pending at once.

use std::fmt::Debug;
use std::hash::Hash;

/// A bit set of small integers.
pub trait Mask: Clone + Eq + Hash + Debug {
    /// Returns an empty set that can hold the integers below `places`.
    fn empty(places: usize) -> Self;
    /// Returns the heap bytes of a set with a capacity of `places` bits.
    fn heap(places: usize) -> usize;
    /// Returns the words, least significant first.
    fn words(&self) -> &[u64];
    /// Returns the words for modification.
    fn words_mut(&mut self) -> &mut [u64];

    /// Returns whether the set contains `at`.
    fn has(&self, at: usize) -> bool {
        self.words()[at / 64] >> (at % 64) & 1 == 1
    }

    /// Inserts `at`.
    fn add(&mut self, at: usize) {
        self.words_mut()[at / 64] |= 1 << (at % 64);
    }

    /// Removes `at`.
    fn remove(&mut self, at: usize) {
        self.words_mut()[at / 64] &= !(1 << (at % 64));
    }

    /// Inserts the intersection of `one` and `other`.
    fn add_common(&mut self, one: &Self, other: &Self) {
        for (word, (a, b)) in self
            .words_mut()
            .iter_mut()
            .zip(one.words().iter().zip(other.words()))
        {
            *word |= a & b;
        }
    }

    /// Returns whether this set is a superset of `other`.
    fn covers(&self, other: &Self) -> bool {
        self.words()
            .iter()
            .zip(other.words())
            .all(|(a, b)| b & !a == 0)
    }

    /// Returns the number of members.
    fn count(&self) -> u32 {
        self.words().iter().map(|word| word.count_ones()).sum()
    }

    /// Returns the smallest member that is at least `from` and not in `without`.
    fn next(&self, without: &Self, from: usize) -> Option<usize> {
        let mut at = from / 64;
        let words = self.words();
        if at >= words.len() {
            return None;
        }
        let mut word = words[at] & !without.words()[at] & (u64::MAX << (from % 64));
        while word == 0 {
            at += 1;
            if at == words.len() {
                return None;
            }
            word = words[at] & !without.words()[at];
        }
        Some(at * 64 + word.trailing_zeros() as usize)
    }
}

impl<const N: usize> Mask for [u64; N] {
    fn empty(_places: usize) -> Self {
        [0; N]
    }
    fn heap(_places: usize) -> usize {
        0
    }
    fn words(&self) -> &[u64] {
        self
    }
    fn words_mut(&mut self) -> &mut [u64] {
        self
    }
}

impl Mask for Vec<u64> {
    fn empty(places: usize) -> Self {
        vec![0; places.div_ceil(64).max(1)]
    }
    fn heap(places: usize) -> usize {
        places.div_ceil(64).max(1) * 8 + 16
    }
    fn words(&self) -> &[u64] {
        self
    }
    fn words_mut(&mut self) -> &mut [u64] {
        self
    }
}

/// Returns the smallest integer that is at least `from` and in both sets.
pub fn next_common<M: Mask>(one: &M, other: &M, from: usize) -> Option<usize> {
    let (one, other) = (one.words(), other.words());
    let mut at = from / 64;
    if at >= one.len() {
        return None;
    }
    let mut word = one[at] & other[at] & (u64::MAX << (from % 64));
    while word == 0 {
        at += 1;
        if at == one.len() {
            return None;
        }
        word = one[at] & other[at];
    }
    Some(at * 64 + word.trailing_zeros() as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_operations_work_at_every_width() {
        fn works<M: Mask>(places: usize) {
            let (mut set, mut other) = (M::empty(places), M::empty(places));
            for at in [0, 3, places - 1] {
                set.add(at);
            }
            other.add(3);
            assert!(set.covers(&other) && !other.covers(&set) && set.count() == 3);
            assert_eq!(
                (
                    set.next(&other, 0),
                    set.next(&other, 1),
                    set.next(&other, places)
                ),
                (Some(0), Some(places - 1), None)
            );
            other.add_common(&set.clone(), &set);
            assert_eq!(other, set);
            set.remove(0);
            assert!(!set.has(0) && set.has(3));
        }
        works::<[u64; 1]>(64);
        works::<[u64; 4]>(256);
        works::<Vec<u64>>(1000);
    }
}
