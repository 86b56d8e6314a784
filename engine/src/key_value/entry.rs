//! An entry of the store, its hash, and the storage of an entry that is too large for a page.

use crate::hash::{WORD, mix, step, whole_words};

const START: u64 = 0xcbf2_9ce4_8422_2325;

/// The bit of a saved value's length which says that metadata precedes the value.
const HAS_METADATA: u32 = 1 << 31;

/// A key with its value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Entry<'a> {
    /// The key.
    pub key: &'a [u8],
    /// The value.
    pub value: &'a [u8],
    /// Up to 255 bytes that the application keeps with the key, such as a deadline.
    pub metadata: &'a [u8],
}

impl<'a> Entry<'a> {
    /// Returns the total length of key, value and metadata.
    pub(super) const fn size(&self) -> usize {
        self.key.len() + self.value.len() + self.metadata.len()
    }

    /// Returns the length of the entry in a snapshot.
    #[inline]
    pub(super) const fn saved_bytes(&self) -> u64 {
        (6 + !self.metadata.is_empty() as usize + self.size()) as u64
    }

    /// Returns the entry's term in the store's digest.
    #[inline(always)]
    pub(super) fn digest(&self, key_hash: u64) -> u64 {
        self.finish_digest(key_hash, whole_words(START, self.value))
    }

    /// Computes the digest from the hash of the value's complete words, and its remaining bytes.
    #[inline(always)]
    fn finish_digest(&self, key_hash: u64, (words, rest): (u64, u64)) -> u64 {
        let value = mix(step(words, rest).wrapping_add(self.value.len() as u64));
        let pair = mix(key_hash.rotate_left(32) ^ value);
        match self.metadata {
            [] => pair,
            metadata => mix(pair ^ hash(metadata)),
        }
    }

    /// Appends the key's length (u16), the key, the value's length (u32) and the value. If there is
    /// metadata, the value's length has its highest bit set, and is followed by the metadata's
    /// length (u8) and the metadata.
    pub(super) fn save(&self, out: &mut Vec<u8>) {
        let length = u32::try_from(self.value.len()).unwrap_or(u32::MAX);
        assert!(length < HAS_METADATA, "a value has {length} bytes");
        out.extend_from_slice(&(self.key.len() as u16).to_le_bytes());
        out.extend_from_slice(self.key);
        if self.metadata.is_empty() {
            out.extend_from_slice(&length.to_le_bytes());
        } else {
            out.extend_from_slice(&(length | HAS_METADATA).to_le_bytes());
            out.push(self.metadata.len() as u8);
            out.extend_from_slice(self.metadata);
        }
        out.extend_from_slice(self.value);
    }

    /// Takes one entry from the front of a [`KeyValue`](super::KeyValue)'s saved bytes. Returns
    /// `None`, and takes nothing, if the entry is incomplete.
    pub fn take_saved(bytes: &mut &'a [u8]) -> Option<Self> {
        let (length, rest) = bytes.split_first_chunk()?;
        let (key, rest) = rest.split_at_checked(u16::from_le_bytes(*length).into())?;
        let (length, mut rest) = rest.split_first_chunk()?;
        let (length, mut metadata) = (u32::from_le_bytes(*length), [].as_slice());
        if length & HAS_METADATA != 0 {
            let (length, after) = rest.split_first()?;
            (metadata, rest) = after.split_at_checked((*length).into())?;
        }
        let value = rest.split_off(..usize::try_from(length & !HAS_METADATA).ok()?)?;
        *bytes = rest;
        Some(Self {
            key,
            value,
            metadata,
        })
    }
}

/// An entry in an allocation of its own. An append to it takes time only for the suffix.
#[derive(Debug)]
pub(super) struct LargeEntry {
    /// The key, the metadata and the value.
    bytes: Vec<u8>,
    /// The hash state after the value's complete words.
    words: u64,
    key_length: u16,
    metadata_length: u8,
}

impl LargeEntry {
    pub(super) fn new(entry: Entry<'_>) -> Self {
        Self {
            bytes: [entry.key, entry.metadata, entry.value].concat(),
            words: whole_words(START, entry.value).0,
            key_length: entry.key.len() as u16,
            metadata_length: entry.metadata.len() as u8,
        }
    }

    #[inline]
    pub(super) fn entry(&self) -> Entry<'_> {
        let (key, rest) = self.bytes.split_at(self.key_length.into());
        let (metadata, value) = rest.split_at(self.metadata_length.into());
        Entry {
            key,
            value,
            metadata,
        }
    }

    pub(super) fn digest(&self, key_hash: u64) -> u64 {
        let entry = self.entry();
        let rest = entry.value.as_chunks::<WORD>().1;
        entry.finish_digest(key_hash, whole_words(self.words, rest))
    }

    /// Appends `suffix` to the value, and replaces the metadata.
    pub(super) fn append(&mut self, suffix: &[u8], metadata: &[u8]) {
        let (start, length) = (usize::from(self.key_length), self.entry().value.len());
        let old = start..start + usize::from(self.metadata_length);
        if self.bytes[old.clone()] != *metadata {
            self.bytes.splice(old, metadata.iter().copied());
            self.metadata_length = metadata.len() as u8;
        }
        self.bytes.extend_from_slice(suffix);
        self.words = whole_words(self.words, &self.entry().value[length - length % WORD..]).0;
    }
}

/// Returns the hash of a key.
pub(super) fn hash(key: &[u8]) -> u64 {
    let (words, rest) = whole_words(START, key);
    step(words, rest).wrapping_add(key.len() as u64)
}
