//! The commands of the store.

/// A command, with the [`Response`](super::Response) that it gets.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Command<'a> {
    /// Returns `Value`, or `Nil` if the key is absent.
    Get {
        /// The key.
        key: &'a [u8],
    },
    /// Returns the number of listed keys that are present.
    Exists {
        /// The keys.
        keys: Vec<&'a [u8]>,
    },
    /// Returns `Ok`, or `Nil` if the condition does not hold.
    Set {
        /// The key.
        key: &'a [u8],
        /// The new value.
        value: &'a [u8],
        /// The requirement on the old value.
        condition: Condition<'a>,
    },
    /// Removes keys, and returns the number that were present.
    Delete {
        /// The keys.
        keys: Vec<&'a [u8]>,
    },
    /// Adds to a decimal value, and returns the sum. An absent value counts as 0.
    Increment {
        /// The key.
        key: &'a [u8],
        /// The amount, which may be negative.
        by: i64,
    },
    /// Appends to a value, and returns its new length. An absent value counts as empty.
    Append {
        /// The key.
        key: &'a [u8],
        /// The bytes to append.
        suffix: &'a [u8],
    },
}

/// The requirement of a [`Command::Set`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Condition<'a> {
    /// There is none.
    Always,
    /// The key must be absent.
    Absent,
    /// The key must be present.
    Present,
    /// The key must have this value.
    Equals(&'a [u8]),
}
