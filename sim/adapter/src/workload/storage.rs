//! The simulated file in which a persistent state machine keeps its commits.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The size of a write that a crash keeps or loses as a whole.
const SECTOR_BYTES: usize = 512;

/// A file in memory, with the operations that embedded databases ask of a storage backend. Clones
/// share the file.
///
/// A crash keeps the synced content, and any subset of the 512-byte sectors that have changed since.
/// It keeps the synced or the current length.
#[derive(Clone, Debug, Default)]
pub struct Storage(Arc<Mutex<Content>>);

#[derive(Debug, Default)]
struct Content {
    visible: Vec<u8>,
    synced: Vec<u8>,
    /// The number of changes until [`Storage::crashed`] is fixed, and the seed of that crash.
    armed: Option<(u64, u64)>,
    crashed: Option<Vec<u8>>,
}

impl Storage {
    /// Returns the length of the file in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.content().visible.len()
    }

    /// Returns whether the file has no bytes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns `length` bytes from `offset` on, or fewer if the file ends before.
    #[must_use]
    pub fn read(&self, offset: usize, length: usize) -> Vec<u8> {
        let content = self.content();
        let rest = content.visible.get(offset..).unwrap_or_default();
        rest[..length.min(rest.len())].to_vec()
    }

    /// Writes `bytes` at `offset`, and extends the file with zeros if necessary.
    pub fn write(&self, offset: usize, bytes: &[u8]) {
        self.change(|content| {
            let end = offset + bytes.len();
            content.visible.resize(end.max(content.visible.len()), 0);
            content.visible[offset..end].copy_from_slice(bytes);
        });
    }

    /// Truncates the file, or extends it with zeros.
    pub fn set_len(&self, length: usize) {
        self.change(|content| content.visible.resize(length, 0));
    }

    /// Makes all earlier changes durable.
    pub fn sync(&self) {
        self.change(|content| content.synced.clone_from(&content.visible));
    }

    /// Makes [`Self::crashed`] return the file as a crash would leave it after `changes` more writes,
    /// truncations and syncs. `seed` selects the sectors that survive.
    #[doc(hidden)]
    pub fn arm_crash(&self, changes: u64, seed: u64) {
        self.content().armed = Some((changes, seed));
    }

    /// Returns a separate file with the content after the armed crash, or else after a crash now.
    #[doc(hidden)]
    #[must_use]
    pub fn crashed(&self) -> Self {
        let mut content = self.content();
        let (_, seed) = content.armed.take().unwrap_or_default();
        let bytes = content.crashed.take();
        let bytes = bytes.unwrap_or_else(|| content.after_crash(seed));
        Self(Arc::new(Mutex::new(Content {
            visible: bytes.clone(),
            synced: bytes,
            ..Content::default()
        })))
    }

    fn change(&self, change: impl FnOnce(&mut Content)) {
        let mut content = self.content();
        match &mut content.armed {
            Some((0, seed)) => {
                let seed = *seed;
                (content.crashed, content.armed) = (Some(content.after_crash(seed)), None);
            }
            Some((changes, _)) => *changes -= 1,
            None => {}
        }
        change(&mut content);
    }

    fn content(&self) -> MutexGuard<'_, Content> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Content {
    fn after_crash(&self, seed: u64) -> Vec<u8> {
        let survives = |part: u64| xxh3_64_with_seed(&part.to_le_bytes(), seed) & 1 == 1;
        let mut bytes = self.synced.clone();
        if survives(0) {
            bytes.resize(self.visible.len(), 0);
        }
        let sectors = bytes.chunks_mut(SECTOR_BYTES);
        for (part, (old, new)) in (1..).zip(sectors.zip(self.visible.chunks(SECTOR_BYTES))) {
            if survives(part) {
                let length = old.len().min(new.len());
                old[..length].copy_from_slice(&new[..length]);
            }
        }
        bytes
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_crash_keeps_any_subset_of_the_unsynced_sectors() {
        let outcomes = |changes| -> BTreeSet<[u8; 2]> {
            let outcome = |seed| {
                let storage = Storage::default();
                storage.write(0, &[1; 1024]);
                storage.sync();
                storage.arm_crash(changes, seed);
                storage.write(0, &[2; 1024]);
                storage.sync();
                let crashed = storage.crashed();
                [0, 512].map(|offset| crashed.read(offset, 1)[0])
            };
            (0..64).map(outcome).collect()
        };
        assert_eq!(outcomes(0), [[1, 1]].into());
        assert_eq!(outcomes(1), [[1, 1], [1, 2], [2, 1], [2, 2]].into());
        assert_eq!(outcomes(2), [[2, 2]].into());
    }
}
