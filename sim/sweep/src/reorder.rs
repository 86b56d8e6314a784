//! Restores the order of numbered results that arrive out of order.

use std::collections::BTreeMap;
use std::iter::{self, Peekable};

/// A reorder buffer for items that are numbered from 0.
pub struct ReorderBuffer<'a, T> {
    next: u64,
    early: BTreeMap<u64, T>,
    /// The items from before a resume, in order. They are read lazily.
    known: Peekable<Box<dyn Iterator<Item = (u64, T)> + 'a>>,
}

impl<'a, T: 'a> Default for ReorderBuffer<'a, T> {
    fn default() -> Self {
        Self::with_known(iter::empty())
    }
}

impl<'a, T> ReorderBuffer<'a, T> {
    /// Creates a buffer that already has the items in `known`, which must be sorted by number.
    pub fn with_known(known: impl Iterator<Item = (u64, T)> + 'a) -> Self {
        let known: Box<dyn Iterator<Item = (u64, T)> + 'a> = Box::new(known);
        Self {
            next: 0,
            early: BTreeMap::new(),
            known: known.peekable(),
        }
    }

    /// Adds an item. Each number may be added only once.
    pub fn push(&mut self, number: u64, item: T) {
        self.early.insert(number, item);
    }

    /// Returns the next item in order, if it has arrived.
    pub fn pop(&mut self) -> Option<T> {
        let known = self.known.next_if(|(number, _)| *number == self.next);
        let item = known
            .map(|(_, item)| item)
            .or_else(|| self.early.remove(&self.next))?;
        self.next += 1;
        Some(item)
    }

    /// Returns the remaining items in order, skipping gaps.
    pub fn into_remaining(mut self) -> impl Iterator<Item = T> {
        iter::from_fn(move || {
            let known = self.known.peek().map(|(number, _)| *number);
            let early = self.early.keys().next().copied();
            self.next = known.into_iter().chain(early).min()?;
            self.pop()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_are_returned_in_order() {
        let mut order = ReorderBuffer::default();
        for number in [2, 0, 5] {
            order.push(number, number);
        }
        assert_eq!((order.pop(), order.pop()), (Some(0), None));
        order.push(1, 1);
        assert_eq!(
            (order.pop(), order.pop(), order.pop()),
            (Some(1), Some(2), None)
        );
        assert_eq!(order.into_remaining().collect::<Vec<_>>(), [5]);
    }

    #[test]
    fn known_items_are_interleaved_with_new_items() {
        let mut order =
            ReorderBuffer::with_known([0, 2, 5, 9].into_iter().map(|number| (number, number)));
        assert_eq!((order.pop(), order.pop()), (Some(0), None));
        for number in [1, 7] {
            order.push(number, number);
        }
        assert_eq!((order.pop(), order.pop()), (Some(1), Some(2)));
        assert_eq!(order.pop(), None);
        assert_eq!(order.into_remaining().collect::<Vec<_>>(), [5, 7, 9]);
    }
}
