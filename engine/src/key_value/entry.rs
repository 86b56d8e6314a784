//! A key and its value, with an incrementally maintained hash.

use std::sync::Arc;

use crate::hash::{WORD, mix, step, whole_words};

const START: u64 = 0xcbf2_9ce4_8422_2325;

/// The maximum combined length of a key and value that are stored inline. It makes an entry exactly
/// one cache line.
const INLINE: usize = 45;

/// A key with its value.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    stored: Stored,
    /// The hash state after the value's complete words, from which an append continues.
    words: u64,
    /// The hash of key and value.
    pub(super) hash: u64,
}

/// The key followed by the value. The field `key` is the key's length.
#[derive(Clone, Debug)]
enum Stored {
    Inline {
        key: u8,
        end: u8,
        bytes: [u8; INLINE],
    },
    /// Clones of the store share the bytes until one of them changes the value.
    Shared { key: usize, bytes: Arc<Vec<u8>> },
}

impl Entry {
    /// Creates an entry with an empty value and a hash of 0.
    pub(super) fn new(key: &[u8]) -> Self {
        Self {
            stored: Stored::of(key, &[], &[]),
            words: START,
            hash: 0,
        }
    }

    /// Returns the key and the value.
    #[inline]
    pub(super) fn pair(&self) -> (&[u8], &[u8]) {
        match &self.stored {
            Stored::Inline { key, end, bytes } => {
                bytes[..usize::from(*end)].split_at(usize::from(*key))
            }
            Stored::Shared { key, bytes } => bytes.split_at(*key),
        }
    }

    pub(super) fn key(&self) -> &[u8] {
        self.pair().0
    }

    pub(super) fn value(&self) -> &[u8] {
        self.pair().1
    }

    /// Keeps the first `kept` bytes of the value, and appends `suffix`. `kept` must be 0 or the
    /// value's length.
    #[inline]
    pub(super) fn splice(&mut self, key_hash: u64, kept: usize, suffix: &[u8]) {
        if !self.stored.splice(kept, suffix) {
            let (key, value) = self.pair();
            self.stored = Stored::of(key, &value[..kept], suffix);
        }
        // A new value is hashed from `suffix`, because reading back bytes that were just stored is
        // slow.
        let (words, rest) = match kept {
            0 => whole_words(START, suffix),
            _ => whole_words(self.words, &self.value()[kept - kept % WORD..]),
        };
        self.words = words;
        let value = mix(step(words, rest).wrapping_add((kept + suffix.len()) as u64));
        self.hash = mix(key_hash.rotate_left(32) ^ value);
    }
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        self.pair() == other.pair()
    }
}

impl Stored {
    fn of(key: &[u8], value: &[u8], suffix: &[u8]) -> Self {
        let end = key.len() + value.len() + suffix.len();
        if end > INLINE {
            let bytes = Arc::new([key, value, suffix].concat());
            let key = key.len();
            return Self::Shared { key, bytes };
        }
        let mut bytes = [0; INLINE];
        let (first, rest) = bytes[..end].split_at_mut(key.len());
        let (second, third) = rest.split_at_mut(value.len());
        first.copy_from_slice(key);
        second.copy_from_slice(value);
        third.copy_from_slice(suffix);
        let (key, end) = (key.len() as u8, end as u8);
        Self::Inline { key, end, bytes }
    }

    /// Changes the value in place if it fits and is not shared. Returns whether it did.
    #[inline]
    fn splice(&mut self, kept: usize, suffix: &[u8]) -> bool {
        match self {
            Self::Inline { key, end, bytes } => {
                let start = usize::from(*key) + kept;
                let Some(room) = bytes.get_mut(start..start + suffix.len()) else {
                    return false;
                };
                room.copy_from_slice(suffix);
                *end = (start + suffix.len()) as u8;
            }
            Self::Shared { key, bytes } => {
                let Some(bytes) = Arc::get_mut(bytes) else {
                    return false;
                };
                bytes.truncate(*key + kept);
                // Only appends get spare capacity.
                bytes.reserve_exact(if kept == 0 { suffix.len() } else { 0 });
                bytes.extend_from_slice(suffix);
            }
        }
        true
    }
}

/// Returns the hash of a key.
pub(super) fn hash(key: &[u8]) -> u64 {
    let (words, rest) = whole_words(START, key);
    step(words, rest).wrapping_add(key.len() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn entry_is_one_cache_line() {
        assert_eq!(size_of::<Entry>(), 64);
    }

    proptest! {
        #[test]
        fn value_and_hash_are_independent_of_storage_and_history(
            key in prop::collection::vec(any::<u8>(), 0..50),
            steps in prop::collection::vec(
                (any::<bool>(), any::<bool>(), prop::collection::vec(any::<u8>(), 0..30)),
                1..8,
            ),
        ) {
            let (mut entry, mut value, mut copies) = (Entry::new(&key), Vec::new(), Vec::new());
            for (appends, is_copied, suffix) in steps {
                copies.extend(is_copied.then(|| (entry.clone(), value.clone())));
                value.truncate(if appends { value.len() } else { 0 });
                entry.splice(7, value.len(), &suffix);
                value.extend(suffix);
                let mut at_once = Entry::new(&key);
                at_once.splice(7, 0, &value);
                prop_assert_eq!((entry.pair(), entry.hash), ((&*key, &*value), at_once.hash));
            }
            prop_assert!(copies.iter().all(|(copy, value)| copy.value() == value));
        }
    }
}
