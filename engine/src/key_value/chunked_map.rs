//! An ordered map of entries in copy-on-write chunks. A clone copies one pointer per chunk, and the
//! first change to a shared chunk copies that chunk.

use std::sync::Arc;

use super::entry::Entry;

/// The maximum number of entries in a chunk, unless their keys have equal hashes.
const MAX_CHUNK_ENTRIES: usize = 64;

/// Entries sorted by key hash, which is fast to compare, and then by key. Colliding keys therefore
/// still cost only a binary search.
#[derive(Clone, Debug, Default)]
pub(super) struct ChunkedMap {
    chunks: Vec<Chunk>,
    /// Chunk indexes by the hash's highest byte, which is enough to tell a few dozen chunks apart.
    hints: Hints<7>,
}

#[derive(Clone, Debug, Default)]
struct Chunk {
    /// The lower bound of the chunk's hashes, which is above every hash of the previous chunk. It
    /// is 0 in the first chunk.
    first: u64,
    content: Arc<ChunkEntries>,
}

/// The entries of a chunk. The key hashes have their own vector, so that a search touches less
/// memory.
#[derive(Clone, Debug, Default)]
struct ChunkEntries {
    hashes: Vec<u64>,
    entries: Vec<Entry>,
    /// Entry indexes by a middle byte of the hash. The high bytes are similar within a chunk, and
    /// the low bytes are poorly mixed.
    hints: Hints<4>,
}

/// A cache from byte `BYTE` of a hash to the index of the last change with that byte. The caller
/// verifies the hint. A hit saves a binary search, whose loads depend on each other.
#[derive(Clone, Debug)]
struct Hints<const BYTE: usize>([u8; 256]);

impl<const BYTE: usize> Default for Hints<BYTE> {
    fn default() -> Self {
        Self([0; 256])
    }
}

impl<const BYTE: usize> Hints<BYTE> {
    fn get(&self, hash: u64) -> usize {
        self.0[usize::from(hash.to_le_bytes()[BYTE])].into()
    }

    fn set(&mut self, hash: u64, place: usize) {
        self.0[usize::from(hash.to_le_bytes()[BYTE])] = place as u8;
    }
}

impl ChunkedMap {
    /// Returns the entry of `key`, whose hash is `hash`.
    pub(super) fn get(&self, hash: u64, key: &[u8]) -> Option<&Entry> {
        let pairs = &self.chunks[self.chunk_index(hash)?].content;
        let at = pairs.find(hash, key).ok()?;
        Some(&pairs.entries[at])
    }

    /// Returns the entry of `key`, after inserting an empty one if the key is absent.
    #[inline]
    pub(super) fn entry(&mut self, hash: u64, key: &[u8]) -> &mut Entry {
        let mut part = self.chunk_index(hash).unwrap_or_else(|| {
            self.chunks.push(Chunk::default());
            0
        });
        let parts = &mut self.chunks;
        let at = parts[part]
            .content
            .find(hash, key)
            .unwrap_or_else(|mut at| {
                if parts[part].content.entries.len() >= MAX_CHUNK_ENTRIES
                    && let Some(upper) = parts[part].split()
                {
                    if hash >= upper.first {
                        at -= parts[part].content.entries.len();
                        part += 1;
                        parts.insert(part, upper);
                    } else {
                        parts.insert(part + 1, upper);
                    }
                }
                let pairs = Arc::make_mut(&mut parts[part].content);
                pairs.hashes.insert(at, hash);
                pairs.entries.insert(at, Entry::new(key));
                at
            });
        self.hints.set(hash, part);
        let pairs = Arc::make_mut(&mut parts[part].content);
        pairs.hints.set(hash, at);
        &mut pairs.entries[at]
    }

    /// Removes and returns the entry of `key`.
    pub(super) fn remove(&mut self, hash: u64, key: &[u8]) -> Option<Entry> {
        let part = self.chunk_index(hash)?;
        let parts = &mut self.chunks;
        let at = parts[part].content.find(hash, key).ok()?;
        let pairs = Arc::make_mut(&mut parts[part].content);
        pairs.hashes.remove(at);
        let removed = pairs.entries.remove(at);
        if pairs.entries.is_empty() {
            parts.remove(part);
            if let Some(first) = parts.first_mut() {
                first.first = 0;
            }
        }
        Some(removed)
    }

    /// Returns the number of chunks.
    pub(super) fn len(&self) -> usize {
        self.chunks.len()
    }

    /// Returns the entries of chunk `number`, or an empty slice if there is no such chunk.
    pub(super) fn chunk(&self, number: usize) -> &[Entry] {
        self.chunks
            .get(number)
            .map_or(&[], |part| &part.content.entries)
    }

    /// Returns all entries in order.
    fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.chunks.iter().flat_map(|part| &part.content.entries)
    }

    /// Returns the index of the chunk for `hash`, or `None` if the map is empty.
    fn chunk_index(&self, hash: u64) -> Option<usize> {
        let reaches = |part: &Chunk| part.first <= hash;
        let hinted = self.hints.get(hash);
        if self.chunks.get(hinted).is_some_and(reaches)
            && !self.chunks.get(hinted + 1).is_some_and(reaches)
        {
            return Some(hinted);
        }
        self.chunks.partition_point(reaches).checked_sub(1)
    }
}

/// Compares only the entries, because chunk boundaries depend on insertion order.
impl PartialEq for ChunkedMap {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for ChunkedMap {}

impl Chunk {
    /// Splits off the upper half. Returns `None` if all hashes up to the middle are equal.
    fn split(&mut self) -> Option<Self> {
        let hashes = &self.content.hashes;
        let first = hashes[hashes.len() / 2];
        let at = hashes.partition_point(|hash| *hash < first);
        if at == 0 {
            return None;
        }
        let pairs = Arc::make_mut(&mut self.content);
        let upper = ChunkEntries {
            hashes: pairs.hashes.split_off(at),
            entries: pairs.entries.split_off(at),
            hints: Hints::default(),
        };
        Some(Self {
            first,
            content: Arc::new(upper),
        })
    }
}

impl ChunkEntries {
    /// Returns the index of `key`, or as the error the index at which to insert it.
    fn find(&self, hash: u64, key: &[u8]) -> Result<usize, usize> {
        let hinted = self.hints.get(hash);
        if self.hashes.get(hinted) == Some(&hash) && self.entries[hinted].key() == key {
            return Ok(hinted);
        }
        let at = self.hashes.partition_point(|other| *other < hash);
        if self.hashes.get(at) != Some(&hash) {
            return Err(at);
        }
        // Usually only one key has this hash.
        if self.entries[at].key() == key {
            return Ok(at);
        }
        let end = self.hashes.partition_point(|other| *other <= hash);
        let place = self.entries[at..end].binary_search_by_key(&key, Entry::key);
        place.map(|place| at + place).map_err(|place| at + place)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use proptest::prelude::*;

    /// Whether the keys are sorted, and every chunk is non-empty and within its bounds.
    fn is_sound(parts: &ChunkedMap) -> bool {
        let in_place = parts.chunks.iter().enumerate().all(|(at, part)| {
            let next = parts.chunks.get(at + 1).map_or(u64::MAX, |next| next.first);
            let ChunkEntries {
                hashes,
                entries: all,
                ..
            } = &*part.content;
            (at > 0 || part.first == 0)
                && !all.is_empty()
                && hashes.len() == all.len()
                && hashes.iter().all(|hash| (part.first..=next).contains(hash))
        });
        in_place && keys(parts).is_sorted_by(|one, next| one < next)
    }

    fn keys(parts: &ChunkedMap) -> impl Iterator<Item = (u64, &[u8])> {
        let hashes = parts.chunks.iter().flat_map(|part| &part.content.hashes);
        hashes.copied().zip(parts.iter().map(Entry::key))
    }

    proptest! {
        #[test]
        fn behaves_like_a_btree_map(
            steps in prop::collection::vec((0u8..4, 0u64..300, 0u8..3), 0..2000),
        ) {
            let (mut parts, mut map) = (ChunkedMap::default(), BTreeMap::new());
            for (at, (action, hash, key)) in steps.into_iter().enumerate() {
                // A few hashes have many keys.
                let (hash, key) = if hash < 4 { (hash, [key, at as u8]) } else { (hash, [key, 0]) };
                if action == 0 {
                    let removed = parts.remove(hash, &key).map(|removed| removed.hash);
                    prop_assert_eq!(removed, map.remove(&(hash, key)));
                } else {
                    parts.entry(hash, &key).hash = at as u64;
                    map.insert((hash, key), at as u64);
                }
                let found = parts.get(hash, &key).map(|found| found.hash);
                prop_assert_eq!(found, map.get(&(hash, key)).copied());
            }
            prop_assert!(is_sound(&parts));
            let all = keys(&parts).zip(parts.iter().map(|entry| entry.hash));
            prop_assert!(all.eq(map.iter().map(|((hash, key), at)| ((*hash, &key[..]), *at))));
        }
    }

    #[test]
    fn clone_shares_unchanged_chunks() {
        let mut parts = ChunkedMap::default();
        for hash in 0..1000 {
            parts.entry(hash, b"x");
        }
        let copy = parts.clone();
        parts.entry(500, b"x").hash = 1;
        assert_eq!(copy.get(500, b"x").map(|entry| entry.hash), Some(0));
        let mut both = parts.chunks.iter().zip(&copy.chunks);
        let unshared = both
            .by_ref()
            .filter(|(one, other)| !Arc::ptr_eq(&one.content, &other.content));
        assert_eq!(unshared.count(), 1);
    }
}
