//! A vector that is indexed by slot and stored in copy-on-write chunks, so that it is cheap to
//! clone.

use std::sync::Arc;

use synod_assert::{Limit, limit};

use crate::ids::Slot;

/// The number of items in a chunk. Clones share all chunks, and a write to a shared chunk copies
/// it.
const CHUNK: Limit<usize> = limit!("slots-per-chunk", 64, 1..=8);

/// One item for each slot of a contiguous range.
#[derive(Clone, Hash, Debug)]
pub struct SlotVec<T> {
    first: Slot,
    /// The slot at which the first chunk starts. Items below `first` are hidden, and are freed with
    /// their chunk.
    base: Slot,
    length: usize,
    chunks: Vec<Arc<Vec<T>>>,
}

impl<T: Clone> SlotVec<T> {
    /// Creates an empty vector whose first item will have the slot `first`.
    pub const fn starting_at(first: Slot) -> Self {
        Self {
            first,
            base: first,
            length: 0,
            chunks: Vec::new(),
        }
    }

    /// Returns the slot of the first item, or of the next item if the vector is empty.
    pub const fn first(&self) -> Slot {
        self.first
    }

    /// Returns the slot after the last item.
    pub const fn end(&self) -> Slot {
        Slot(self.base.0 + self.length as u64)
    }

    /// Returns the item at `slot`, if that slot is in the range.
    pub fn get(&self, slot: Slot) -> Option<&T> {
        if slot < self.first {
            return None;
        }
        let index = usize::try_from(slot.since(self.base)).ok()?;
        self.chunks
            .get(index / CHUNK.get())?
            .get(index % CHUNK.get())
    }

    /// Appends an item for the next slot.
    pub fn push(&mut self, item: T) {
        if self
            .chunks
            .last()
            .is_none_or(|last| CHUNK.is_reached_by(last.len()))
        {
            self.chunks.push(Arc::new(Vec::with_capacity(CHUNK.get())));
        }
        let last = self.chunks.last_mut().expect("the last chunk exists");
        Arc::make_mut(last).push(item);
        self.length += 1;
    }

    /// Removes the items below `slot`. Memory is freed in whole chunks.
    pub fn remove_below(&mut self, slot: Slot) {
        self.first = slot.clamp(self.first, self.end());
        let freed = self.first.since(self.base) as usize / CHUNK.get();
        self.chunks.drain(..freed);
        self.base = Slot(self.base.0 + (freed * CHUNK.get()) as u64);
        self.length -= freed * CHUNK.get();
    }

    /// Returns the items from `slot` on, with their slots.
    pub fn from(&self, slot: Slot) -> impl Iterator<Item = (Slot, &T)> {
        (slot.max(self.first).0..self.end().0)
            .map(Slot)
            .map_while(|slot| Some((slot, self.get(slot)?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removing_a_prefix_keeps_the_slots_of_other_items() {
        let mut run = SlotVec::starting_at(Slot(5));
        (0..300).for_each(|n| run.push(n));
        run.remove_below(Slot(5 + 130));
        assert_eq!((run.first(), run.end()), (Slot(135), Slot(305)));
        assert_eq!((run.get(Slot(134)), run.get(Slot(135))), (None, Some(&130)));
        run.remove_below(Slot(7));
        assert_eq!((run.first(), run.chunks.len()), (Slot(135), 3));
        run.push(300);
        assert_eq!(run.get(Slot(305)), Some(&300));
        run.remove_below(Slot(1000));
        assert_eq!((run.first(), run.end()), (Slot(306), Slot(306)));
        assert_eq!(run.get(Slot(305)), None);
        run.push(301);
        assert_eq!(run.get(Slot(306)), Some(&301));
    }

    #[test]
    fn clones_are_independent() {
        let mut one = SlotVec::starting_at(Slot(5));
        (0..100).for_each(|n| one.push(n));
        let mut two = one.clone();
        two.push(7);
        assert_eq!((one.end(), two.end()), (Slot(105), Slot(106)));
        assert_eq!(
            (
                one.get(Slot(4)),
                one.get(Slot(5)),
                one.get(Slot(104)),
                one.get(Slot(105))
            ),
            (None, Some(&0), Some(&99), None)
        );
        assert_eq!(
            two.from(Slot(104))
                .map(|(slot, n)| (slot.0, *n))
                .collect::<Vec<_>>(),
            [(104, 99), (105, 7)]
        );
    }
}
