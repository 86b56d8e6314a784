//! The hash table that caches transitions.

/// An open-addressing map from `u64` to `u64` that doubles when half full. The key `u64::MAX` is
/// reserved.
#[derive(Debug)]
pub(super) struct WordMap {
    slots: Vec<(u64, u64)>,
    count: usize,
}

const FREE: u64 = u64::MAX;

impl WordMap {
    /// Creates an empty table.
    pub(super) fn new() -> Self {
        Self {
            slots: vec![(FREE, 0); 1 << 16],
            count: 0,
        }
    }

    /// Returns the allocated size in bytes.
    pub(super) fn bytes(&self) -> u64 {
        16 * self.slots.len() as u64
    }

    /// Returns the value of `key`.
    pub(super) fn get(&self, key: u64) -> Option<u64> {
        let (found, value) = self.slots[self.place(key)];
        (found == key).then_some(value)
    }

    /// Inserts `key`, which must not be present.
    pub(super) fn insert(&mut self, key: u64, value: u64) {
        if 2 * self.count >= self.slots.len() {
            let larger = vec![(FREE, 0); 2 * self.slots.len()];
            for (key, value) in std::mem::replace(&mut self.slots, larger) {
                if key != FREE {
                    let place = self.place(key);
                    self.slots[place] = (key, value);
                }
            }
        }
        let place = self.place(key);
        self.slots[place] = (key, value);
        self.count += 1;
    }

    fn place(&self, key: u64) -> usize {
        let mask = self.slots.len() - 1;
        let mut at = mix(key) as usize & mask;
        while self.slots[at].0 != key && self.slots[at].0 != FREE {
            at = (at + 1) & mask;
        }
        at
    }
}

/// Hashes a word so that every input bit affects every output bit.
pub(super) const fn mix(word: u64) -> u64 {
    let word = (word ^ word >> 32).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let word = (word ^ word >> 29).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    word ^ word >> 32
}
