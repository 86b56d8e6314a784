//! Puts what comes in any order back into the order of its numbers.

use std::collections::BTreeMap;
use std::iter::{self, Peekable};

/// Holds what came too early.
pub struct Reorder<'a, T> {
    next: u64,
    early: BTreeMap<u64, T>,
    /// What was there before, in order. It is looked up when its turn comes.
    known: Peekable<Box<dyn Iterator<Item = (u64, T)> + 'a>>,
}

impl<'a, T: 'a> Default for Reorder<'a, T> {
    fn default() -> Self {
        Self::knowing(iter::empty())
    }
}

impl<'a, T> Reorder<'a, T> {
    /// These, which are in order, need not come any more.
    pub fn knowing(known: impl Iterator<Item = (u64, T)> + 'a) -> Self {
        let known: Box<dyn Iterator<Item = (u64, T)> + 'a> = Box::new(known);
        Self {
            next: 0,
            early: BTreeMap::new(),
            known: known.peekable(),
        }
    }

    /// Takes a thing. Each number comes once.
    pub fn push(&mut self, number: u64, thing: T) {
        self.early.insert(number, thing);
    }

    /// The next thing in order, when it is there.
    pub fn pop(&mut self) -> Option<T> {
        let known = self.known.next_if(|(number, _)| *number == self.next);
        let thing = known
            .map(|(_, thing)| thing)
            .or_else(|| self.early.remove(&self.next))?;
        self.next += 1;
        Some(thing)
    }

    /// What never got its turn because something before it is missing, in order.
    pub fn into_rest(mut self) -> impl Iterator<Item = T> {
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
    fn things_come_out_in_order_and_the_rest_at_the_end() {
        let mut order = Reorder::default();
        for number in [2, 0, 5] {
            order.push(number, number);
        }
        assert_eq!((order.pop(), order.pop()), (Some(0), None));
        order.push(1, 1);
        assert_eq!(
            (order.pop(), order.pop(), order.pop()),
            (Some(1), Some(2), None)
        );
        assert_eq!(order.into_rest().collect::<Vec<_>>(), [5]);
    }

    #[test]
    fn what_is_known_comes_when_it_is_its_turn() {
        let mut order = Reorder::knowing([0, 2, 5, 9].into_iter().map(|number| (number, number)));
        assert_eq!((order.pop(), order.pop()), (Some(0), None));
        for number in [1, 7] {
            order.push(number, number);
        }
        assert_eq!((order.pop(), order.pop()), (Some(1), Some(2)));
        assert_eq!(order.pop(), None);
        assert_eq!(order.into_rest().collect::<Vec<_>>(), [5, 7, 9]);
    }
}
