//! In which slots a replica says that it has voted. Milestones go by it, and no check.

use std::collections::BTreeMap;

/// Slots in a word.
const WORD: u64 = u64::BITS as u64;
/// So many words are remembered, the newest. Of an older vote nothing is said.
const WORDS: usize = 64;

/// The votes of one boot.
#[derive(Clone, Debug, Default)]
pub(crate) struct Voted {
    /// A bit for each slot.
    words: BTreeMap<u64, u64>,
    /// The first slot that it did not come back with, if it had voted there in the boot before.
    lacks: Option<u64>,
}

impl Voted {
    pub fn insert(&mut self, slot: u64) {
        *self.words.entry(slot / WORD).or_default() |= 1 << (slot % WORD);
        if self.words.len() > WORDS {
            self.words.pop_first();
        }
    }

    /// Behind the last slot with a vote.
    pub fn end(&self) -> u64 {
        self.words.last_key_value().map_or(0, |(word, bits)| {
            (word * WORD).saturating_add(WORD - u64::from(bits.leading_zeros()))
        })
    }

    /// Another boot begins, with all slots below this one.
    pub fn comes_back(&mut self, slot: u64) {
        let bits = self.words.get(&(slot / WORD)).copied().unwrap_or(0);
        self.lacks = (bits >> (slot % WORD) & 1 == 1).then_some(slot);
        self.words.clear();
    }

    /// Its log is damaged. Only one that says how far all is chosen has lost the first slot that it lacks for
    /// certain, and had that durably: another may have the vote, or may never have synced it.
    pub fn repairs(&mut self, is_chosen: bool) {
        self.lacks.take_if(|_| !is_chosen);
    }

    /// Whether a repair of the slots below this one has made up for a vote.
    pub fn lost_one_below(&self, below: u64) -> bool {
        self.lacks.is_some_and(|slot| slot < below)
    }
}
