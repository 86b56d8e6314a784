//! A key-value store to replicate: get, put, append, compare-and-set, delete.
//!
//! Cloning it copies a pointer for each few dozen keys; a copy is made of the part that one of two
//! changes. Its digest is kept up to date, so that asking for it costs nothing. Keys are at most
//! 65,535 bytes. An operation that does not decode, and an append that would make a value longer
//! than [`VALUE_MAX`], is answered [`Returned::Malformed`] and changes nothing.

mod entry;
mod parts;

use std::hash::{Hash, Hasher};

use entry::{Entry, hash};
use parts::Parts;

use crate::ids::Place;
use crate::state_machine::StateMachine;

/// No append makes a value longer than so many bytes.
pub const VALUE_MAX: usize = 16 << 20;

/// An operation on one key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation<'a> {
    /// Read the value.
    Get {
        /// The key.
        key: &'a [u8],
    },
    /// Set the value.
    Put {
        /// The key.
        key: &'a [u8],
        /// The value.
        value: &'a [u8],
    },
    /// Append to the value; an absent one counts as empty.
    Append {
        /// The key.
        key: &'a [u8],
        /// What is appended.
        suffix: &'a [u8],
    },
    /// Set the value to `new` if it is `expected` (none: absent).
    CompareAndSet {
        /// The key.
        key: &'a [u8],
        /// What must be there.
        expected: Option<&'a [u8]>,
        /// The value to set.
        new: &'a [u8],
    },
    /// Make the key absent.
    Delete {
        /// The key.
        key: &'a [u8],
    },
}

const GET: u8 = 1;
const PUT: u8 = 2;
const APPEND: u8 = 3;
const SET_IF_EQUAL: u8 = 4;
const SET_IF_ABSENT: u8 = 5;
const DELETE: u8 = 6;

impl<'a> Operation<'a> {
    /// Appends the operation's bytes: kind (u8), length of the key (u16), key, for a compare with a
    /// value its length (u32) and itself, then the rest is the value.
    ///
    /// # Panics
    /// On a key of more than 65,535 bytes or an expected value of more than 4 GiB.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let (kind, key, rest) = match *self {
            Self::Get { key } => (GET, key, [].as_slice()),
            Self::Put { key, value } => (PUT, key, value),
            Self::Append { key, suffix } => (APPEND, key, suffix),
            Self::CompareAndSet {
                key,
                expected: Some(_),
                new,
            } => (SET_IF_EQUAL, key, new),
            Self::CompareAndSet {
                key,
                expected: None,
                new,
            } => (SET_IF_ABSENT, key, new),
            Self::Delete { key } => (DELETE, key, [].as_slice()),
        };
        out.push(kind);
        out.extend_from_slice(
            &u16::try_from(key.len())
                .expect("a key is at most 65,535 bytes")
                .to_le_bytes(),
        );
        out.extend_from_slice(key);
        if let Self::CompareAndSet {
            expected: Some(expected),
            ..
        } = self
        {
            out.extend_from_slice(
                &u32::try_from(expected.len())
                    .expect("a value is less than 4 GiB")
                    .to_le_bytes(),
            );
            out.extend_from_slice(expected);
        }
        out.extend_from_slice(rest);
    }

    /// Reads an operation; none when the bytes are not one.
    #[must_use]
    pub fn decode(bytes: &'a [u8]) -> Option<Self> {
        let (kind, rest) = bytes.split_first()?;
        let (length, rest) = rest.split_first_chunk()?;
        let (key, rest) = rest.split_at_checked(usize::from(u16::from_le_bytes(*length)))?;
        match (*kind, rest) {
            (GET, []) => Some(Self::Get { key }),
            (PUT, value) => Some(Self::Put { key, value }),
            (APPEND, suffix) => Some(Self::Append { key, suffix }),
            (SET_IF_EQUAL, rest) => {
                let (length, rest) = rest.split_first_chunk()?;
                let (expected, new) =
                    rest.split_at_checked(usize::try_from(u32::from_le_bytes(*length)).ok()?)?;
                Some(Self::CompareAndSet {
                    key,
                    expected: Some(expected),
                    new,
                })
            }
            (SET_IF_ABSENT, new) => Some(Self::CompareAndSet {
                key,
                expected: None,
                new,
            }),
            (DELETE, []) => Some(Self::Delete { key }),
            _ => None,
        }
    }
}

/// What an operation returned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Returned<'a> {
    /// Done; nothing to tell.
    Done,
    /// A get's value; none: absent.
    Value(Option<&'a [u8]>),
    /// A compare-and-set found this instead; none: absent.
    Mismatch(Option<&'a [u8]>),
    /// The operation makes no sense, and nothing was done.
    Malformed,
}

impl<'a> Returned<'a> {
    /// Appends the result's bytes: kind (u8), then the rest is the value.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let (kind, value) = match *self {
            Self::Done => (1, [].as_slice()),
            Self::Value(None) => (2, [].as_slice()),
            Self::Value(Some(value)) => (3, value),
            Self::Mismatch(None) => (4, [].as_slice()),
            Self::Mismatch(Some(value)) => (5, value),
            Self::Malformed => (6, [].as_slice()),
        };
        out.push(kind);
        out.extend_from_slice(value);
    }

    /// Reads a result; none when the bytes are not one.
    #[must_use]
    pub const fn decode(bytes: &'a [u8]) -> Option<Self> {
        match bytes {
            [1] => Some(Self::Done),
            [2] => Some(Self::Value(None)),
            [3, value @ ..] => Some(Self::Value(Some(value))),
            [4] => Some(Self::Mismatch(None)),
            [5, value @ ..] => Some(Self::Mismatch(Some(value))),
            [6] => Some(Self::Malformed),
            _ => None,
        }
    }
}

/// The store.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeyValue {
    entries: Parts,
    /// The sum of the entries' hashes: it does not depend on the order in which they came.
    digest: u64,
}

/// Equal states have equal digests.
impl Hash for KeyValue {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}

impl KeyValue {
    /// An empty store.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    fn get(&self, key: &[u8]) -> Option<&[u8]> {
        self.entries.get(hash(key), key).map(Entry::value)
    }

    fn put(&mut self, key: &[u8], value: &[u8]) {
        self.splice(key, 0, value);
    }

    /// Keeps so many bytes of a key's value, none or all, and puts these behind them.
    fn splice(&mut self, key: &[u8], kept: usize, suffix: &[u8]) {
        let hash = hash(key);
        let entry = self.entries.entry(hash, key);
        let old = entry.hash;
        entry.splice(hash, kept, suffix);
        self.digest = self.digest.wrapping_sub(old).wrapping_add(entry.hash);
    }

    fn delete(&mut self, key: &[u8]) {
        if let Some(gone) = self.entries.remove(hash(key), key) {
            self.digest = self.digest.wrapping_sub(gone.hash);
        }
    }
}

impl StateMachine for KeyValue {
    fn apply(&mut self, _: Place, operation: &[u8], result: &mut Vec<u8>) {
        match Operation::decode(operation) {
            Some(Operation::Get { .. }) | None => return self.read(operation, result),
            Some(Operation::Put { key, value }) => self.put(key, value),
            Some(Operation::Append { key, suffix }) => {
                let length = self.get(key).map_or(0, <[u8]>::len);
                if length + suffix.len() > VALUE_MAX {
                    return Returned::Malformed.encode(result);
                }
                self.splice(key, length, suffix);
            }
            Some(Operation::CompareAndSet { key, expected, new }) => {
                let found = self.get(key);
                if found != expected {
                    return Returned::Mismatch(found).encode(result);
                }
                self.put(key, new);
            }
            Some(Operation::Delete { key }) => self.delete(key),
        }
        Returned::Done.encode(result);
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        match Operation::decode(operation) {
            Some(Operation::Get { key }) => Returned::Value(self.get(key)).encode(result),
            _ => Returned::Malformed.encode(result),
        }
    }

    fn digest(&self) -> u64 {
        self.digest
    }

    /// For each key, in order of its hash and then of itself: its length (u16), itself, the value's length
    /// (u32), the value.
    fn save(&self, piece: u64, out: &mut Vec<u8>) -> bool {
        let number = usize::try_from(piece).unwrap_or(usize::MAX);
        for (key, value) in self.entries.part(number).iter().map(Entry::pair) {
            let length = u16::try_from(key.len()).expect("a key is at most 65,535 bytes");
            out.extend_from_slice(&length.to_le_bytes());
            out.extend_from_slice(key);
            let length = u32::try_from(value.len()).expect("a value is less than 4 GiB");
            out.extend_from_slice(&length.to_le_bytes());
            out.extend_from_slice(value);
        }
        number.saturating_add(1) < self.entries.len()
    }

    fn load(mut bytes: &[u8]) -> Option<Self> {
        let mut loaded = Self::new();
        while !bytes.is_empty() {
            let (length, rest) = bytes.split_first_chunk()?;
            let (key, rest) = rest.split_at_checked(usize::from(u16::from_le_bytes(*length)))?;
            let (length, rest) = rest.split_first_chunk()?;
            let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
            let (value, rest) = rest.split_at_checked(length)?;
            loaded.put(key, value);
            bytes = rest;
        }
        Some(loaded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn apply(store: &mut KeyValue, operation: Operation<'_>) -> Vec<u8> {
        let (mut bytes, mut result) = (Vec::new(), Vec::new());
        operation.encode(&mut bytes);
        assert_eq!(Operation::decode(&bytes), Some(operation));
        store.apply(Place::default(), &bytes, &mut result);
        result
    }

    #[test]
    fn operations_do_what_they_say() {
        let mut store = KeyValue::new();
        let key = b"x".as_slice();
        let mut check = |operation, returned| {
            let result = apply(&mut store, operation);
            assert_eq!(Returned::decode(&result), Some(returned), "{operation:?}");
        };
        check(Operation::Get { key }, Returned::Value(None));
        check(Operation::Append { key, suffix: b"1" }, Returned::Done);
        check(Operation::Append { key, suffix: b"2" }, Returned::Done);
        check(Operation::Get { key }, Returned::Value(Some(b"12")));
        check(
            Operation::CompareAndSet {
                key,
                expected: None,
                new: b"3",
            },
            Returned::Mismatch(Some(b"12")),
        );
        check(
            Operation::CompareAndSet {
                key,
                expected: Some(b"12"),
                new: b"",
            },
            Returned::Done,
        );
        check(Operation::Get { key }, Returned::Value(Some(b"")));
        check(Operation::Delete { key }, Returned::Done);
        check(
            Operation::CompareAndSet {
                key,
                expected: Some(b""),
                new: b"3",
            },
            Returned::Mismatch(None),
        );
        check(
            Operation::CompareAndSet {
                key,
                expected: None,
                new: b"3",
            },
            Returned::Done,
        );
        check(Operation::Put { key, value: b"4" }, Returned::Done);
        check(Operation::Get { key }, Returned::Value(Some(b"4")));
    }

    #[test]
    fn nonsense_is_answered_and_changes_nothing() {
        let mut store = KeyValue::new();
        let mut result = Vec::new();
        store.apply(Place::default(), &[PUT, 9, 0, b'x'], &mut result);
        assert_eq!(Returned::decode(&result), Some(Returned::Malformed));
        assert_eq!(store, KeyValue::new());
    }

    #[test]
    fn digests_are_those_of_other_builds() {
        let key = b"key-00000012".as_slice();
        assert_eq!(hash(key), 0x08b7_197c_c6d2_3008);
        let mut store = KeyValue::new();
        store.put(key, b"four");
        store.put(b"x", b"sixteen bytes of");
        store.splice(key, b"four".len(), b" them, and more");
        assert_eq!(store.digest(), 0x15b7_eee9_bcea_80d5);
    }

    #[test]
    fn a_copy_goes_its_own_way() {
        let mut store = KeyValue::new();
        apply(
            &mut store,
            Operation::Put {
                key: b"x",
                value: b"1",
            },
        );
        let mut copy = store.clone();
        apply(
            &mut copy,
            Operation::Append {
                key: b"x",
                suffix: b"2",
            },
        );
        assert_eq!(
            (store.get(b"x"), copy.get(b"x")),
            (Some(b"1".as_slice()), Some(b"12".as_slice()))
        );
    }

    #[test]
    fn no_value_grows_for_ever() {
        let (mut store, mut result) = (KeyValue::new(), Vec::new());
        let append = |suffix: &[u8]| {
            let mut bytes = Vec::new();
            Operation::Append { key: b"x", suffix }.encode(&mut bytes);
            bytes
        };
        store.apply(Place::default(), &append(&vec![0; VALUE_MAX]), &mut result);
        assert_eq!(Returned::decode(&result), Some(Returned::Done));
        result.clear();
        store.apply(Place::default(), &append(&[0]), &mut result);
        assert_eq!(Returned::decode(&result), Some(Returned::Malformed));
        assert_eq!(store.get(b"x").map(<[u8]>::len), Some(VALUE_MAX));
    }

    proptest! {
        #[test]
        fn equal_states_have_equal_digests_whatever_led_to_them(
            steps in prop::collection::vec((0u8..4, 0u8..3, any::<u8>()), 0..60),
        ) {
            let mut store = KeyValue::new();
            for (what, key, value) in steps {
                let (key, value) = ([key], [value]);
                apply(&mut store, match what {
                    0 => Operation::Put { key: &key, value: &value },
                    1 | 2 => Operation::Append { key: &key, suffix: &value },
                    _ => Operation::Delete { key: &key },
                });
            }
            let mut rebuilt = KeyValue::new();
            for entry in store.entries.part(0).iter().rev() {
                rebuilt.put(entry.key(), entry.value());
            }
            prop_assert_eq!(rebuilt.digest(), store.digest());
            prop_assert_eq!(&rebuilt, &store);
            rebuilt.put(b"another", b"");
            prop_assert_ne!(rebuilt.digest(), store.digest());
        }

        #[test]
        fn equal_states_write_equal_bytes_wherever_they_are_cut(
            keys in prop::collection::btree_set(any::<u16>(), 0..400),
        ) {
            let of = |keys: &mut dyn Iterator<Item = &u16>| {
                let mut store = KeyValue::new();
                keys.for_each(|key| store.put(&key.to_le_bytes(), b"x"));
                store
            };
            let saved = |store: &KeyValue| {
                let mut out = Vec::new();
                (0..).take_while(|piece| store.save(*piece, &mut out)).for_each(drop);
                out
            };
            let (one, other) = (of(&mut keys.iter()), of(&mut keys.iter().rev()));
            let bytes = saved(&one);
            prop_assert_eq!(&saved(&other), &bytes);
            prop_assert_eq!(KeyValue::load(&bytes), Some(one));
        }

        #[test]
        fn any_bytes_are_answered(bytes in prop::collection::vec(any::<u8>(), 0..20)) {
            let mut result = Vec::new();
            KeyValue::new().apply(Place::default(), &bytes, &mut result);
            prop_assert!(Returned::decode(&result).is_some());
        }
    }
}
