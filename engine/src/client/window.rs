//! A map whose keys are consecutive numbers that it assigns itself.

use std::collections::VecDeque;

/// Values by number. Its memory is proportional to the distance from the oldest to the newest.
#[derive(Clone, Debug)]
pub(super) struct Window<T> {
    /// The number of the first slot. All lower numbers have been removed.
    start: u64,
    /// The first slot is never empty.
    slots: VecDeque<Option<T>>,
}

impl<T> Default for Window<T> {
    fn default() -> Self {
        Self {
            start: 0,
            slots: VecDeque::new(),
        }
    }
}

impl<T> Window<T> {
    pub(super) const fn start(&self) -> u64 {
        self.start
    }

    /// The count of numbers from the oldest value to the next free number.
    pub(super) fn span(&self) -> usize {
        self.slots.len()
    }

    /// Stores a value under the next number, and returns that number.
    pub(super) fn push(&mut self, value: T) -> u64 {
        self.slots.push_back(Some(value));
        self.start + self.slots.len() as u64 - 1
    }

    pub(super) fn first(&self) -> Option<(u64, &T)> {
        Some((self.start, self.slots.front()?.as_ref()?))
    }

    pub(super) fn get(&self, number: u64) -> Option<&T> {
        self.slots.get(self.index(number)?)?.as_ref()
    }

    pub(super) fn get_mut(&mut self, number: u64) -> Option<&mut T> {
        self.slots.get_mut(self.index(number)?)?.as_mut()
    }

    pub(super) fn remove(&mut self, number: u64) -> Option<T> {
        let value = self.slots.get_mut(self.index(number)?)?.take();
        while matches!(self.slots.front(), Some(None)) {
            self.slots.pop_front();
            self.start += 1;
        }
        value
    }

    fn index(&self, number: u64) -> Option<usize> {
        usize::try_from(number.checked_sub(self.start)?).ok()
    }
}
