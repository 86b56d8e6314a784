//! The key-value store that simulated clients operate on.
//!
//! Appends make its state depend on the order of operations: a lost, duplicated or reordered append
//! is visible in every later read of the key.

use std::collections::BTreeMap;

use synod_linearizability::history::operation::{Action, Call, Return, Text};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::kit::frame::{Packed, pack, unpack};

/// An in-memory key-value store with an incrementally maintained digest.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeyValue {
    values: BTreeMap<Text, Text>,
    /// The wrapping sum of the digests of all key-value pairs.
    digest: u64,
}

fn digest(key: &[u8], value: &[u8]) -> u64 {
    xxh3_64_with_seed(value, xxh3_64(key))
}

impl KeyValue {
    /// Returns the value of a key.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&Text> {
        self.values.get(key)
    }

    /// Returns a hash of the content, independent of the order of insertion. It is 0 for an empty
    /// store.
    #[must_use]
    pub const fn digest(&self) -> u64 {
        self.digest
    }

    fn set(&mut self, key: &Text, value: Option<Text>) {
        let new = value.as_deref().map_or(0, |value| digest(key, value));
        let old = match value {
            Some(value) => self.values.insert(key.clone(), value),
            None => self.values.remove(key),
        };
        let old = old.map_or(0, |value| digest(key, &value));
        self.digest = self.digest.wrapping_add(new).wrapping_sub(old);
    }

    /// Executes an operation and returns its result.
    pub fn apply(&mut self, call: &Call) -> Return {
        let value = self.values.get(&call.key).cloned();
        let new = match (&call.action, &value) {
            (Action::Get, _) => return Return::Value(value),
            (Action::Put(new), _) => Some(new.clone()),
            (Action::Append(tag), old) => {
                let old = old.as_deref().unwrap_or_default();
                Some([old, tag].concat().into())
            }
            (Action::Cas { expected, new }, old) if expected == old => Some(new.clone()),
            (Action::Cas { .. }, _) => return Return::Mismatch(value),
            (Action::Delete, _) => None,
        };
        self.set(&call.key, new);
        Return::Done
    }

    /// Appends the encoded store to `into`, for a snapshot.
    pub fn write(&self, into: &mut Vec<u8>) {
        pack(&[self.values.len() as u64], &[], into);
        for (key, value) in &self.values {
            pack(&[], &[key, value], into);
        }
    }

    /// Decodes the output of [`KeyValue::write`]. Returns the store and the remaining bytes, or
    /// `None` if the input is malformed.
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let Packed {
            words: [count],
            mut rest,
            ..
        } = unpack::<1, 0>(bytes)?;
        let mut store = Self::default();
        for _ in 0..count {
            let Packed {
                texts: [key, value],
                rest: after,
                ..
            } = unpack::<0, 2>(rest)?;
            store.set(&key.into(), Some(value.into()));
            rest = after;
        }
        Some((store, rest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(action: Action) -> Call {
        Call {
            key: b"x"[..].into(),
            action,
        }
    }

    #[test]
    fn operations_return_the_specified_results_and_the_store_round_trips() {
        let text = |text: &str| Text::from(text.as_bytes());
        let cas = |expected: Option<&str>, new: &str| Action::Cas {
            expected: expected.map(text),
            new: text(new),
        };
        let mut store = KeyValue::default();
        for (action, result) in [
            (Action::Get, Return::Value(None)),
            (cas(Some("1"), "2"), Return::Mismatch(None)),
            (cas(None, "1"), Return::Done),
            (Action::Append(text("2")), Return::Done),
            (Action::Get, Return::Value(Some(text("12")))),
            (cas(Some("1"), "2"), Return::Mismatch(Some(text("12")))),
            (Action::Put(text("3")), Return::Done),
        ] {
            assert_eq!(store.apply(&call(action.clone())), result, "{action:?}");
        }
        let mut bytes = Vec::new();
        store.write(&mut bytes);
        bytes.extend_from_slice(b"more");
        assert_eq!(KeyValue::read(&bytes), Some((store.clone(), &b"more"[..])));
        assert_eq!(KeyValue::read(&bytes[..9]), None);
        let before = store.digest();
        assert_eq!(store.apply(&call(Action::Put(text("4")))), Return::Done);
        assert_ne!(store.digest(), before);
        assert_eq!(store.apply(&call(Action::Delete)), Return::Done);
        assert_eq!((store.get(b"x"), store.digest()), (None, 0));
    }
}
