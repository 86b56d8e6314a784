//! An unseeded hasher, and a hash table that uses it.

use std::hash::{BuildHasherDefault, Hash, Hasher};
use std::ops::{Deref, DerefMut};

#[expect(
    clippy::disallowed_types,
    reason = "the hasher is unseeded, and callers sort before order can matter"
)]
type Map<K, T> = std::collections::HashMap<K, T, BuildHasherDefault<WordHasher>>;

/// A hash table. Its iteration order can differ between machines, and between replicas in the same
/// state, so no behaviour may depend on that order.
#[derive(Clone, Debug)]
pub(crate) struct Table<K, T>(Map<K, T>);

impl<K: Copy + Ord, T> Table<K, T> {
    /// Returns all entries, sorted by key.
    pub(crate) fn in_order(&self) -> Vec<(K, &T)> {
        let mut all: Vec<_> = self.iter().map(|(key, value)| (*key, value)).collect();
        all.sort_unstable_by_key(|(key, _)| *key);
        all
    }
}

impl<K, T> Default for Table<K, T> {
    fn default() -> Self {
        Self(Map::default())
    }
}

impl<K, T> Deref for Table<K, T> {
    type Target = Map<K, T>;
    fn deref(&self) -> &Map<K, T> {
        &self.0
    }
}

impl<K, T> DerefMut for Table<K, T> {
    fn deref_mut(&mut self) -> &mut Map<K, T> {
        &mut self.0
    }
}

impl<K: Copy + Ord + Hash, T: Hash> Hash for Table<K, T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.in_order().hash(state);
    }
}

/// A hasher that consumes 8 bytes at a time. It does not resist chosen collisions, so every table
/// that uses it must have a bounded size.
#[derive(Clone, Copy, Default)]
pub(crate) struct WordHasher(u64);

impl Hasher for WordHasher {
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = whole_words(self.0, bytes);
        self.0 = step(words, rest);
    }

    fn write_u64(&mut self, word: u64) {
        self.0 = step(self.0, word);
    }

    /// Hashes an enum's discriminant as one word.
    fn write_isize(&mut self, word: isize) {
        self.write_u64(word as u64);
    }

    /// Rotates the well-mixed high bits of the product down, because the table uses both the lowest
    /// and the highest bits.
    fn finish(&self) -> u64 {
        self.0.rotate_left(26)
    }
}

/// The number of bytes in a word.
pub(crate) const WORD: usize = 8;

/// Hashes the complete words of `bytes`, starting from the state `start`. Returns the new state,
/// and the remaining bytes as a little-endian number.
pub(crate) fn whole_words(start: u64, bytes: &[u8]) -> (u64, u64) {
    let (words, rest) = bytes.as_chunks::<WORD>();
    let last = match bytes.last_chunk::<WORD>() {
        // The remaining bytes are the high bytes of the last 8.
        Some(last) => u64::from_le_bytes(*last).unbounded_shr(64 - 8 * rest.len() as u32),
        None => {
            let bytes = rest.iter().rev();
            bytes.fold(0, |word, byte| (word << 8) | u64::from(*byte))
        }
    };
    let whole = words.iter().map(|word| u64::from_le_bytes(*word));
    (whole.fold(start, step), last)
}

/// Mixes one word into the state, in the style of FNV-1a. It is a bijection in each argument.
pub(crate) const fn step(hash: u64, word: u64) -> u64 {
    (hash.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// The finalizer of SplitMix64, in which every input bit affects every output bit.
pub(crate) const fn mix(n: u64) -> u64 {
    let n = (n ^ (n >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let n = (n ^ (n >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    n ^ (n >> 31)
}
