//! Keeps a workload's large values beside a run, which carries short handles in their place.
//!
//! Scenarios scale segments, messages, links and disks down, so that small values reach an engine's
//! limits. A real node has room for values that none of those would hold. The engine never looks into an
//! operation, a result or a state, so a handle takes the same paths, and the machine gets the real bytes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use synod_linearizability::history::operation::Text;
use xxhash_rust::xxh3::xxh3_128;

use super::simulated_machine::SavedState;

/// The longest operation or result that a run carries itself.
const INLINE_BYTES_MAX: usize = 1024;
/// The start of a handle, which the value's hash follows.
const HANDLE: &[u8] = b"\xffsynod-payload\xff";

/// The stores that have values. Checkers and reports expand handles without access to their run.
static STORES: Mutex<Vec<Weak<Mutex<Store>>>> = Mutex::new(Vec::new());

/// The large values of a run. Its forks share them, because a key depends only on the value.
#[derive(Clone, Debug, Default)]
pub struct Payloads(Arc<Mutex<Store>>);

#[derive(Debug, Default)]
struct Store {
    values: BTreeMap<[u8; 16], Text>,
    states: BTreeMap<u64, SavedState>,
}

impl Payloads {
    /// Returns `value` if it is short, and otherwise keeps it and returns its handle.
    #[must_use]
    pub fn shorten(&self, value: Text) -> Text {
        if value.len() <= INLINE_BYTES_MAX {
            return value;
        }
        let hash = xxh3_128(&value).to_le_bytes();
        let mut stores = lock(&STORES);
        let values = &mut lock(&self.0).values;
        if values.is_empty() {
            stores.retain(|it| it.strong_count() > 0);
            stores.push(Arc::downgrade(&self.0));
        }
        values.entry(hash).or_insert(value);
        [HANDLE, &hash].concat().into()
    }

    /// Undoes [`Self::shorten`]. A handle that no live run has given out stays as it is.
    #[must_use]
    pub fn expand(bytes: &[u8]) -> Text {
        Self::try_expand(bytes).unwrap_or_else(|| bytes.into())
    }

    pub(super) fn try_expand(bytes: &[u8]) -> Option<Text> {
        let Some(hash) = bytes.strip_prefix(HANDLE) else {
            return Some(bytes.into());
        };
        let find = |store: &Weak<Mutex<Store>>| lock(&*store.upgrade()?).values.get(hash).cloned();
        lock(&STORES).iter().rev().find_map(find)
    }

    pub(super) fn keep_state(&self, key: u64, state: SavedState) {
        lock(&self.0).states.entry(key).or_insert(state);
    }

    pub(super) fn state(&self, key: u64) -> Option<SavedState> {
        lock(&self.0).states.get(&key).cloned()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_value_lives_as_long_as_its_run() {
        let (payloads, value) = (Payloads::default(), Text::from([7; INLINE_BYTES_MAX + 1]));
        assert_eq!(*payloads.shorten(value[1..].into()), value[1..]);
        let handle = payloads.shorten(value.clone());
        assert_eq!((handle.len(), Payloads::expand(&handle)), (31, value));
        drop(payloads);
        assert_eq!(Payloads::try_expand(&handle), None);
    }
}
