//! Memory accounting for lists, including spare capacity.
//!
//! A full `Vec` is copied into one of twice the size, so it briefly needs three times its size. A
//! [`Pile`] grows in fixed chunks and avoids that peak. It holds the lists that dominate the memory
//! of a search.

use std::ops::Index;

/// The number of entries in one chunk of a [`Pile`].
const PIECE: usize = 1 << 12;

/// Returns the allocated bytes of `list` or, if it is nearly full, the peak bytes while it grows.
pub(super) fn room<T>(list: &Vec<T>) -> usize {
    soon(list.len(), list.capacity()) * size_of::<T>()
}

/// Returns `capacity`, or three times that if a reallocation is imminent.
fn soon(len: usize, capacity: usize) -> usize {
    if len + len / 16 >= capacity {
        3 * capacity
    } else {
        capacity
    }
}

/// An append-only list stored in fixed-size chunks. The first chunk grows like a `Vec`.
#[derive(Clone)]
pub(super) struct Pile<T> {
    pieces: Vec<Vec<T>>,
}

impl<T> Default for Pile<T> {
    fn default() -> Self {
        Self { pieces: Vec::new() }
    }
}

impl<T> Pile<T> {
    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        let full = self.pieces.len().saturating_sub(1);
        full * PIECE + self.pieces.last().map_or(0, Vec::len)
    }

    /// Appends an entry.
    pub fn push(&mut self, entry: T) {
        match self.pieces.last_mut() {
            Some(last) if last.len() < PIECE => last.push(entry),
            None => self.pieces.push(vec![entry]),
            Some(_) => {
                let mut piece = Vec::with_capacity(PIECE);
                piece.push(entry);
                self.pieces.push(piece);
            }
        }
    }

    /// Iterates over the entries in order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.pieces.iter().flatten()
    }

    /// Removes all entries, and keeps the allocation of the first chunk.
    pub fn clear(&mut self) {
        self.pieces.truncate(1);
        if let Some(first) = self.pieces.first_mut() {
            first.clear();
        }
    }

    /// Returns the memory use in bytes, excluding heap memory that the entries own.
    pub fn bytes(&self) -> usize {
        let places = match self.pieces.as_slice() {
            [] => 0,
            [first] => soon(first.len(), first.capacity()),
            pieces => pieces.len() * PIECE,
        };
        places * size_of::<T>() + room(&self.pieces)
    }
}

impl<T> Index<usize> for Pile<T> {
    type Output = T;

    fn index(&self, at: usize) -> &T {
        &self.pieces[at / PIECE][at % PIECE]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunked_list_behaves_like_a_vec() {
        let mut pile = Pile::default();
        assert_eq!((pile.len(), pile.bytes()), (0, 0));
        for round in [3 * PIECE + 5, PIECE, 7] {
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
        let mut pile = Pile::default();
        for number in 0..100 * PIECE as u64 {
            pile.push(number);
        }
        let whole = pile.len() * size_of::<u64>();
        assert!((whole..whole + whole / 50).contains(&pile.bytes()));
    }

    #[test]
    fn full_vec_is_charged_for_its_reallocation() {
        let mut list = Vec::with_capacity(64);
        list.push(0u32);
        assert_eq!(room(&list), 64 * 4);
        list.resize(64, 0);
        assert_eq!(room(&list), 3 * 64 * 4);
    }
}
