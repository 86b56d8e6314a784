//! Compact storage for the results that sessions cache.

use std::hash::{Hash, Hasher};
use std::ops::Deref;

use synod_port::files::Bytes;

/// The longest inline result, in bytes. With its length it fills a 64-bit word.
const SHORT: usize = 7;

/// The result of a command. Most results are short, and are stored inline to avoid an allocation
/// and reference counting.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Kept {
    /// The bytes, padded with zeros. The last byte is the length.
    Short([u8; SHORT + 1]),
    Long(Bytes),
}

impl Kept {
    #[inline]
    pub(super) fn of(result: &[u8]) -> Self {
        if result.len() > SHORT {
            return Self::Long(result.into());
        }
        let bytes = result.iter().rev();
        let word = bytes.fold(0, |word, byte| word << 8 | u64::from(*byte));
        Self::Short((word | (result.len() as u64) << (8 * SHORT)).to_le_bytes())
    }

    /// Returns the result as shared bytes for a reply.
    pub(super) fn bytes(&self) -> Bytes {
        match self {
            Self::Short(_) => Bytes::from(&**self),
            Self::Long(bytes) => bytes.clone(),
        }
    }
}

impl Default for Kept {
    fn default() -> Self {
        Self::of(&[])
    }
}

impl Deref for Kept {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match self {
            Self::Short(bytes) => &bytes[..usize::from(bytes[SHORT])],
            Self::Long(bytes) => bytes,
        }
    }
}

/// The result of the command that was applied last.
#[derive(Clone, Debug, Default)]
pub(super) struct Last {
    pub(super) result: Kept,
    /// The last short result that was sent to a client, and its allocated copy.
    told: (Kept, Bytes),
}

impl Last {
    /// Stores the result of a new command. A long result that equals the previous result shares its
    /// bytes, because many sessions may read and cache the same large value.
    #[inline]
    pub(super) fn keep(&mut self, result: &[u8]) -> Kept {
        if result.len() <= SHORT || *self.result != *result {
            self.result = Kept::of(result);
        }
        self.result.clone()
    }

    /// Returns the result as shared bytes for a reply. Consecutive equal results share an
    /// allocation.
    pub(super) fn tell(&mut self) -> Bytes {
        if let Kept::Long(bytes) = &self.result {
            return bytes.clone();
        }
        if self.told.0 != self.result {
            self.told = (self.result.clone(), self.result.bytes());
        }
        self.told.1.clone()
    }
}

/// Excluded from the hash, because this is only a cache.
impl Hash for Last {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_of_any_length_are_returned_unchanged() {
        let mut last = Last::default();
        for length in (0..20).chain([0, 1, 1]) {
            let result: Vec<u8> = (0..length).map(|at| at * 13).collect();
            assert_eq!(*last.keep(&result), *result);
            assert_eq!(*last.tell(), *result);
        }
    }

    #[test]
    fn equal_long_results_share_their_bytes() {
        let mut last = Last::default();
        let [one, two] = [(); 2].map(|()| last.keep(&[7; 100]));
        assert_eq!(one.as_ptr(), two.as_ptr());
    }
}
