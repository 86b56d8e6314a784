//! The RNG for timeouts. Its only seed is the entropy that the host passes at boot.

use std::hash::{Hash, Hasher};

use crate::time::Span;

/// A `SplitMix64` generator (Steele, Lea and Flood, OOPSLA '14). It only adds jitter, so it need
/// not be cryptographically strong.
#[derive(Clone, Debug)]
pub struct TimeoutRng(u64);

/// Hashes nothing, because the RNG's state is not protocol state. A search that compares replicas
/// by hash must configure timeout ranges of one value, so that no behaviour depends on the RNG.
impl Hash for TimeoutRng {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl TimeoutRng {
    /// Creates a generator from a boot's entropy.
    pub fn new(entropy: [u8; 32]) -> Self {
        let words = entropy.as_chunks::<8>().0;
        Self(words.iter().fold(0, |seed: u64, word| {
            seed.rotate_left(17) ^ u64::from_le_bytes(*word)
        }))
    }

    /// Returns a random duration in `low..=high`.
    pub fn between(&mut self, low: Span, high: Span) -> Span {
        let range = u128::from(high.0.saturating_sub(low.0)) + 1;
        let offset = (u128::from(self.word()) * range) >> 64;
        Span(low.0 + u64::try_from(offset).expect("the offset is below 2^64"))
    }

    /// Returns a random number.
    pub(crate) const fn word(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut word = self.0;
        word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 31)
    }
}
