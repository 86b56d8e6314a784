//! Compact storage for the results that sessions cache.

use std::hash::{Hash, Hasher};
use std::ops::Deref;

use synod_port::files::Bytes;

/// The longest inline result, in bytes. With its length it fills a 64-bit word.
/// Fixed: it is the length of an array, and short results reach it.
const MAX_INLINE_BYTES: usize = 7;

/// The result of a command. Most results are short, and are stored inline to avoid an allocation
/// and reference counting.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum CachedResult {
    /// The bytes, padded with zeros. The last byte is the length.
    Short([u8; MAX_INLINE_BYTES + 1]),
    Long(Bytes),
}

impl CachedResult {
    #[inline]
    pub(super) fn of(result: &[u8]) -> Self {
        if result.len() > MAX_INLINE_BYTES {
            return Self::Long(result.into());
        }
        let bytes = result.iter().rev();
        let word = bytes.fold(0, |word, byte| word << 8 | u64::from(*byte));
        Self::Short((word | (result.len() as u64) << (8 * MAX_INLINE_BYTES)).to_le_bytes())
    }

    /// Returns the result as shared bytes for a reply.
    pub(super) fn bytes(&self) -> Bytes {
        match self {
            Self::Short(_) => Bytes::from(&**self),
            Self::Long(bytes) => bytes.clone(),
        }
    }
}

impl Default for CachedResult {
    fn default() -> Self {
        Self::of(&[])
    }
}

impl Deref for CachedResult {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match self {
            Self::Short(bytes) => &bytes[..usize::from(bytes[MAX_INLINE_BYTES])],
            Self::Long(bytes) => bytes,
        }
    }
}

/// The result of the command that was applied last.
#[derive(Clone, Debug, Default)]
pub(super) struct LastResult {
    pub(super) result: CachedResult,
    /// The last short result that was sent to a client, and its allocated copy.
    last_sent: (CachedResult, Bytes),
}

impl LastResult {
    /// Stores the result of a new command. A long result that equals the previous result shares its
    /// bytes, because many sessions may read and cache the same large value.
    #[inline]
    pub(super) fn store(&mut self, result: &[u8]) -> CachedResult {
        if result.len() <= MAX_INLINE_BYTES || *self.result != *result {
            self.result = CachedResult::of(result);
        }
        self.result.clone()
    }

    /// Returns the result as shared bytes for a reply. Consecutive equal results share an
    /// allocation.
    pub(super) fn reply_bytes(&mut self) -> Bytes {
        if let CachedResult::Long(bytes) = &self.result {
            return bytes.clone();
        }
        if self.last_sent.0 != self.result {
            self.last_sent = (self.result.clone(), self.result.bytes());
        }
        self.last_sent.1.clone()
    }
}

/// Excluded from the hash, because this is only a cache.
impl Hash for LastResult {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_of_any_length_are_returned_unchanged() {
        let mut last = LastResult::default();
        for length in (0..20).chain([0, 1, 1]) {
            let result: Vec<u8> = (0..length).map(|at| at * 13).collect();
            assert_eq!(*last.store(&result), *result);
            assert_eq!(*last.reply_bytes(), *result);
        }
    }

    #[test]
    fn equal_long_results_share_their_bytes() {
        let mut last = LastResult::default();
        let [one, two] = [(); 2].map(|()| last.store(&[7; 100]));
        assert_eq!(one.as_ptr(), two.as_ptr());
    }
}
