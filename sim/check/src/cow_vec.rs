//! Copy-on-write tables for checker state, which make forking a run cheap.
//!
//! Entries are stored in chunks behind `Rc`, and a chunk is copied on its first write after a fork.
//! Indices come from the system under test and may be arbitrary, so a write at or beyond [`INDEX_BOUND`]
//! is refused.

use std::rc::Rc;

/// The number of entries in a chunk.
const CHUNK_LEN: usize = 64;

/// The exclusive upper bound on indices.
pub const INDEX_BOUND: u64 = 1 << 26;

/// A copy-on-write ordered map.
pub(crate) type CowMap<K, V> = immutable_chunkmap::map::Map<K, V, 32>;

/// A copy-on-write vector. An entry that was never written reads as absent or as the default value.
#[derive(Clone, Debug)]
pub struct CowVec<T> {
    chunks: Vec<Option<Rc<[T; CHUNK_LEN]>>>,
}

impl<T> Default for CowVec<T> {
    fn default() -> Self {
        Self { chunks: Vec::new() }
    }
}

fn split(index: u64) -> (usize, usize) {
    let index = usize::try_from(index.min(INDEX_BOUND)).unwrap_or(usize::MAX);
    (index / CHUNK_LEN, index % CHUNK_LEN)
}

impl<T: Clone + Default> CowVec<T> {
    /// Returns the entry at `index`, or `None` if its chunk was never written.
    pub fn get(&self, index: u64) -> Option<&T> {
        let (chunk, place) = split(index);
        Some(&self.chunks.get(chunk)?.as_ref()?[place])
    }

    /// Returns the entry at `index` for writing, or `None` at or beyond [`INDEX_BOUND`].
    pub fn entry(&mut self, index: u64) -> Option<&mut T> {
        if index >= INDEX_BOUND {
            return None;
        }
        let (chunk, place) = split(index);
        if chunk >= self.chunks.len() {
            self.chunks.resize(chunk + 1, None);
        }
        let chunk = self.chunks[chunk]
            .get_or_insert_with(|| Rc::new(std::array::from_fn(|_| T::default())));
        Some(&mut Rc::make_mut(chunk)[place])
    }

    /// Iterates in order over the entries in `from..end`, skipping chunks that were never written.
    pub fn range(&self, from: u64, end: u64) -> impl Iterator<Item = (u64, &T)> {
        let ((first, _), (last, _)) = (split(from), split(end));
        let chunks = self.chunks.iter().enumerate();
        chunks
            .take(last.saturating_add(1))
            .skip(first)
            .filter_map(|(at, chunk)| Some((at, chunk.as_ref()?)))
            .flat_map(|(at, chunk)| ((at * CHUNK_LEN) as u64..).zip(chunk.iter()))
            .filter(move |(index, _)| (from..end).contains(index))
    }

    /// Returns the heap usage in bytes, including chunks that are shared with copies.
    pub fn bytes(&self) -> u64 {
        let held = self.chunks.iter().flatten().count();
        (held * CHUNK_LEN * size_of::<T>() + self.chunks.len() * size_of::<usize>()) as u64
    }
}

/// A copy-on-write table keyed by session and sequence number. A sorted vector suffices, because
/// sessions are few and mostly appear in ascending order.
#[derive(Clone, Debug)]
pub struct SessionTable<T> {
    /// Sorted by session.
    sessions: Vec<(u64, CowVec<T>)>,
}

impl<T> Default for SessionTable<T> {
    fn default() -> Self {
        Self {
            sessions: Vec::new(),
        }
    }
}

impl<T: Clone + Default> SessionTable<T> {
    /// Returns the entry for writing, or `None` if `sequence` is at or beyond [`INDEX_BOUND`].
    pub fn entry(&mut self, session: u64, sequence: u64) -> Option<&mut T> {
        let at = match self
            .sessions
            .binary_search_by_key(&session, |(name, _)| *name)
        {
            Ok(at) => at,
            Err(at) => {
                self.sessions.insert(at, (session, CowVec::default()));
                at
            }
        };
        self.sessions[at].1.entry(sequence)
    }

    /// Returns the heap usage in bytes, including chunks that are shared with copies.
    pub fn bytes(&self) -> u64 {
        self.sessions
            .iter()
            .map(|(_, log)| log.bytes() + size_of::<(u64, CowVec<T>)>() as u64)
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writing_to_a_copy_leaves_the_original_unchanged() {
        let mut log = CowVec::<u64>::default();
        *log.entry(5).unwrap() = 1;
        let mut copy = log.clone();
        *copy.entry(5).unwrap() = 2;
        *copy.entry(500).unwrap() = 3;
        assert_eq!((log.get(5), copy.get(5)), (Some(&1), Some(&2)));
        assert_eq!(
            (log.get(500), copy.get(500), copy.get(300)),
            (None, Some(&3), None)
        );
    }

    #[test]
    fn huge_indices_are_refused() {
        let mut log = CowVec::<u64>::default();
        assert!(log.entry(INDEX_BOUND).is_none() && log.entry(u64::MAX).is_none());
        assert!(log.get(u64::MAX).is_none());
    }

    #[test]
    fn range_skips_missing_chunks() {
        let mut log = CowVec::<u64>::default();
        for index in [3, 63, 64, 500] {
            *log.entry(index).unwrap() = index;
        }
        let written = |log: &CowVec<u64>, from, end| {
            log.range(from, end)
                .filter(|(index, entry)| *index == **entry && *index > 0)
                .map(|(index, _)| index)
                .collect::<Vec<_>>()
        };
        assert_eq!(written(&log, 0, u64::MAX), [3, 63, 64, 500]);
        assert_eq!(written(&log, 63, 500), [63, 64]);
        assert!(written(&log, 64, 64).is_empty());
        assert_eq!(log.range(0, u64::MAX).count(), 3 * CHUNK_LEN);
        assert_eq!(log.range(u64::MAX, u64::MAX).count(), 0);
    }

    #[test]
    fn sessions_have_separate_entries() {
        let mut log = SessionTable::<u64>::default();
        *log.entry(9, 0).unwrap() = 1;
        *log.entry(3, 0).unwrap() = 2;
        assert_eq!(
            (
                *log.entry(9, 0).unwrap(),
                *log.entry(3, 0).unwrap(),
                *log.entry(3, 1).unwrap()
            ),
            (1, 2, 0)
        );
    }
}
