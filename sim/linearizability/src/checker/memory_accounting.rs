//! Memory accounting for lists, including spare capacity.
//!
//! A full `Vec` is copied into one of twice the size, so it briefly needs three times its size. A
//! [`ChunkedList`] grows in fixed chunks and avoids that peak. It holds the lists that dominate the memory
//! of a search.

use std::ops::Index;

/// The number of entries in one chunk of a [`ChunkedList`].
const CHUNK_LEN: usize = 1 << 12;

/// Returns the allocated bytes of `list` or, if it is nearly full, the peak bytes while it grows.
pub(super) fn vec_bytes<T>(list: &Vec<T>) -> usize {
    peak_capacity(list.len(), list.capacity()) * size_of::<T>()
}

/// Returns `capacity`, or three times that if a reallocation is imminent.
fn peak_capacity(len: usize, capacity: usize) -> usize {
    if len + len / 16 >= capacity {
        3 * capacity
    } else {
        capacity
    }
}

/// An append-only list stored in fixed-size chunks. The first chunk grows like a `Vec`.
#[derive(Clone)]
pub(super) struct ChunkedList<T> {
    chunks: Vec<Vec<T>>,
}

impl<T> Default for ChunkedList<T> {
    fn default() -> Self {
        Self { chunks: Vec::new() }
    }
}

impl<T> ChunkedList<T> {
    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        let full = self.chunks.len().saturating_sub(1);
        full * CHUNK_LEN + self.chunks.last().map_or(0, Vec::len)
    }

    /// Appends an entry.
    pub fn push(&mut self, entry: T) {
        match self.chunks.last_mut() {
            Some(last) if last.len() < CHUNK_LEN => last.push(entry),
            None => self.chunks.push(vec![entry]),
            Some(_) => {
                let mut piece = Vec::with_capacity(CHUNK_LEN);
                piece.push(entry);
                self.chunks.push(piece);
            }
        }
    }

    /// Iterates over the entries in order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.chunks.iter().flatten()
    }

    /// Removes all entries, and keeps the allocation of the first chunk.
    pub fn clear(&mut self) {
        self.chunks.truncate(1);
        if let Some(first) = self.chunks.first_mut() {
            first.clear();
        }
    }

    /// Returns the memory use in bytes, excluding heap memory that the entries own.
    pub fn bytes(&self) -> usize {
        let places = match self.chunks.as_slice() {
            [] => 0,
            [first] => peak_capacity(first.len(), first.capacity()),
            pieces => pieces.len() * CHUNK_LEN,
        };
        places * size_of::<T>() + vec_bytes(&self.chunks)
    }
}

impl<T> Index<usize> for ChunkedList<T> {
    type Output = T;

    fn index(&self, at: usize) -> &T {
        &self.chunks[at / CHUNK_LEN][at % CHUNK_LEN]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunked_list_behaves_like_a_vec() {
        let mut pile = ChunkedList::default();
        assert_eq!((pile.len(), pile.bytes()), (0, 0));
        for round in [3 * CHUNK_LEN + 5, CHUNK_LEN, 7] {
            pile.clear();
            for number in 0..round {
                assert_eq!(pile.len(), number);
                pile.push(number);
            }
            assert!(pile.iter().copied().eq(0..round));
            assert!(
                [0, round / 2, round - 1]
                    .into_iter()
                    .all(|at| pile[at] == at)
            );
        }
    }

    #[test]
    fn large_chunked_list_has_under_two_percent_overhead() {
        let mut pile = ChunkedList::default();
        for number in 0..100 * CHUNK_LEN as u64 {
            pile.push(number);
        }
        let whole = pile.len() * size_of::<u64>();
        assert!((whole..whole + whole / 50).contains(&pile.bytes()));
    }

    #[test]
    fn full_vec_is_charged_for_its_reallocation() {
        let mut list = Vec::with_capacity(64);
        list.push(0u32);
        assert_eq!(vec_bytes(&list), 64 * 4);
        list.resize(64, 0);
        assert_eq!(vec_bytes(&list), 3 * 64 * 4);
    }
}
