//! The slots in which a replica reports that it has accepted a value. Only milestones use this
//! state, and no check does.

use std::collections::BTreeMap;

/// The number of slots in one word of the bitmap.
const WORD: u64 = u64::BITS as u64;
/// The number of words that are kept. Accepts in older words are forgotten.
const WORDS: usize = 64;

/// The accepts of one replica in its current boot.
#[derive(Clone, Debug, Default)]
pub(crate) struct AcceptedSlots {
    /// A sparse bitmap with one bit for each slot.
    words: BTreeMap<u64, u64>,
    /// The first slot that the last recovery did not restore, if the replica had accepted a value
    /// there in the previous boot.
    lacks: Option<u64>,
}

impl AcceptedSlots {
    pub fn insert(&mut self, slot: u64) {
        *self.words.entry(slot / WORD).or_default() |= 1 << (slot % WORD);
        if self.words.len() > WORDS {
            self.words.pop_first();
        }
    }

    /// Returns one more than the highest slot with an accept, or 0.
    pub fn end(&self) -> u64 {
        self.words.last_key_value().map_or(0, |(word, bits)| {
            (word * WORD).saturating_add(WORD - u64::from(bits.leading_zeros()))
        })
    }

    /// Starts a new boot whose recovery has restored all slots below `slot`.
    pub fn on_recovery(&mut self, slot: u64) {
        let bits = self.words.get(&(slot / WORD)).copied().unwrap_or(0);
        self.lacks = (bits >> (slot % WORD) & 1 == 1).then_some(slot);
        self.words.clear();
    }

    /// Records the start of a log repair. The accept in the first missing slot is certain to have
    /// been durable and then lost only if the log shows that slot as committed (`is_chosen`).
    /// Otherwise the replica may still have the accept, or may never have synced it.
    pub fn on_repair_start(&mut self, is_chosen: bool) {
        self.lacks.take_if(|_| !is_chosen);
    }

    /// Returns whether a repair of the slots below `below` restores a lost accept.
    pub fn has_lost_slot_below(&self, below: u64) -> bool {
        self.lacks.is_some_and(|slot| slot < below)
    }
}
