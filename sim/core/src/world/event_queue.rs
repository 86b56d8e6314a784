//! The priority queue of scheduled events.
//!
//! The queue orders 128-bit keys, and keeps the entries in a slab. A key is (time, sequence number,
//! slab index), so entries of the same instant come out in insertion order. Entries cannot be
//! cancelled: the handler of an entry must recognise when it is obsolete.
//!
//! The earliest keys are in a short sorted vector, and the rest in a 4-ary heap. Most entries are
//! due soon after their insertion, so they never enter the heap, and inserting them moves only the
//! few keys that are due earlier.

use synod_adapter::time::Instant;

const SLOT_BITS: u32 = 24;
const SEQUENCE_BITS: u32 = 40;
const ARITY: usize = 4;

/// The maximum length of the sorted vector.
const SORTED_MAX: usize = 128;

/// A priority queue that orders entries by time, and then by insertion order.
#[derive(Clone, Debug)]
pub struct EventQueue<T> {
    /// The earliest keys, in descending order.
    soon: Vec<u128>,
    /// All other keys. Each is greater than every key in `soon`.
    heap: Vec<u128>,
    slab: Vec<Option<T>>,
    free: Vec<u32>,
    sequence: u64,
}

impl<T> Default for EventQueue<T> {
    fn default() -> Self {
        Self {
            soon: Vec::new(),
            heap: Vec::new(),
            slab: Vec::new(),
            free: Vec::new(),
            sequence: 0,
        }
    }
}

impl<T> EventQueue<T> {
    /// Schedules `entry` for the time `at`.
    ///
    /// # Panics
    ///
    /// Panics with more than 2^24 entries at once, or after 2^40 entries in total.
    #[inline]
    pub fn push(&mut self, at: Instant, entry: T) {
        let slot = if let Some(slot) = self.free.pop() {
            self.slab[slot as usize] = Some(entry);
            slot
        } else {
            self.slab.push(Some(entry));
            u32::try_from(self.slab.len() - 1).expect("slab indices fit in 32 bits")
        };
        assert!(
            slot >> SLOT_BITS == 0 && self.sequence >> SEQUENCE_BITS == 0,
            "the event queue is full"
        );
        let key =
            u128::from(at.0) << 64 | u128::from(self.sequence) << SLOT_BITS | u128::from(slot);
        self.sequence += 1;
        if self.heap.first().is_some_and(|least| *least < key) {
            self.push_heap(key);
            return;
        }
        let mut place = self.soon.len();
        self.soon.push(key);
        while place > 0 && self.soon[place - 1] < key {
            self.soon[place] = self.soon[place - 1];
            place -= 1;
        }
        self.soon[place] = key;
        if self.soon.len() > SORTED_MAX {
            let last = self.soon.remove(0);
            self.push_heap(last);
        }
    }

    /// Returns the time of the earliest entry.
    pub(crate) fn next_at(&self) -> Option<Instant> {
        self.soon.last().or(self.heap.first()).map(|key| time(*key))
    }

    /// Removes and returns the earliest entry, with its time.
    #[inline]
    pub fn pop(&mut self) -> Option<(Instant, T)> {
        if self.soon.is_empty() {
            self.refill();
        }
        let key = self.soon.pop()?;
        let slot = slot(key);
        self.free
            .push(u32::try_from(slot).expect("a slab index has 24 bits"));
        let entry = self.slab[slot]
            .take()
            .expect("every queued key has an entry in the slab");
        Some((time(key), entry))
    }

    /// Returns all entries with their times, in no particular order.
    pub fn entries(&self) -> impl Iterator<Item = (Instant, &T)> {
        let keys = self.soon.iter().chain(&self.heap);
        keys.filter_map(|key| Some((time(*key), self.slab[slot(*key)].as_ref()?)))
    }

    /// Removes the entries that `keep` rejects. The others keep their order.
    pub(crate) fn retain(&mut self, keep: impl Fn(&T) -> bool) {
        let mut all = std::mem::take(self);
        while let Some((at, entry)) = all.pop() {
            if keep(&entry) {
                self.push(at, entry);
            }
        }
    }

    /// Returns the number of entries.
    pub(crate) fn len(&self) -> usize {
        self.soon.len() + self.heap.len()
    }

    /// Moves keys from the heap until the sorted vector is half full, which leaves room for insertions.
    fn refill(&mut self) {
        while self.soon.len() < SORTED_MAX / 2
            && let Some(key) = self.pop_heap()
        {
            self.soon.push(key);
        }
        self.soon.reverse();
    }

    fn push_heap(&mut self, key: u128) {
        let mut at = self.heap.len();
        self.heap.push(key);
        while at > 0 {
            let parent = (at - 1) / ARITY;
            if self.heap[parent] <= key {
                break;
            }
            self.heap[at] = self.heap[parent];
            at = parent;
        }
        self.heap[at] = key;
    }

    fn pop_heap(&mut self) -> Option<u128> {
        let last = self.heap.pop()?;
        let Some(first) = self.heap.first_mut() else {
            return Some(last);
        };
        let key = std::mem::replace(first, last);
        self.sift_down();
        Some(key)
    }

    /// Moves the root of the heap down to its place.
    fn sift_down(&mut self) {
        let key = self.heap[0];
        let mut at = 0;
        loop {
            let first = at * ARITY + 1;
            let child = match self.heap.get(first..) {
                None | Some([]) => break,
                Some(&[a, b, c, d, ..]) => {
                    // Branch-free, because the smallest child is unpredictable.
                    let (left, least_left) = if b < a { (1, b) } else { (0, a) };
                    let (right, least_right) = if d < c { (3, d) } else { (2, c) };
                    first
                        + if least_right < least_left {
                            right
                        } else {
                            left
                        }
                }
                Some(few) => {
                    first
                        + (1..few.len()).fold(0, |least, child| {
                            if few[child] < few[least] {
                                child
                            } else {
                                least
                            }
                        })
                }
            };
            let least = self.heap[child];
            if least >= key {
                break;
            }
            self.heap[at] = least;
            at = child;
        }
        self.heap[at] = key;
    }
}

fn slot(key: u128) -> usize {
    usize::try_from(key & ((1 << SLOT_BITS) - 1)).expect("a slab index has 24 bits")
}

fn time(key: u128) -> Instant {
    Instant(u64::try_from(key >> 64).expect("a time has 64 bits"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn entries_pop_by_time_then_by_insertion_order(
            script in proptest::collection::vec(proptest::option::weighted(0.7, 0u64..20), 0..600),
        ) {
            let mut queue = EventQueue::default();
            let mut model: Vec<(u64, usize)> = Vec::new();
            for (number, action) in script.into_iter().enumerate() {
                if let Some(at) = action {
                    queue.push(Instant(at), number);
                    model.push((at, number));
                } else {
                    model.sort_unstable();
                    let expected = (!model.is_empty()).then(|| model.remove(0));
                    prop_assert_eq!(queue.pop().map(|(at, entry)| (at.0, entry)), expected);
                }
                prop_assert_eq!(queue.len(), model.len());
            }
        }
    }
}
