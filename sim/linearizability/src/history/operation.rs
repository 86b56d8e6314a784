//! Client requests to a key-value store, and their replies.

use std::sync::Arc;

/// A key or a value: an immutable byte string, usually UTF-8.
pub type Text = Arc<[u8]>;

/// The byte with which a workload pads values to the configured size.
pub const FILLER: u8 = b'x';

/// A client request on a single key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Call {
    /// The key.
    pub key: Text,
    /// The operation on the key.
    pub action: Action,
}

/// An operation on one key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Action {
    /// Read the value.
    Get,
    /// Set the value.
    Put(Text),
    /// Append to the value. An absent value counts as empty.
    Append(Text),
    /// Set the value to `new` if it equals `expected`.
    Cas {
        /// The required current value. `None` requires the key to be absent.
        expected: Option<Text>,
        /// The value to set.
        new: Text,
    },
    /// Remove the key.
    Delete,
}

impl Action {
    /// The names of the variants, indexed by [`Action::kind`].
    pub const KINDS: [&str; 5] = ["get", "put", "append", "cas", "delete"];

    /// Returns the index of this variant in [`Action::KINDS`].
    #[must_use]
    pub const fn kind(&self) -> usize {
        match self {
            Self::Get => 0,
            Self::Put(_) => 1,
            Self::Append(_) => 2,
            Self::Cas { .. } => 3,
            Self::Delete => 4,
        }
    }
}

/// The reply to a request that was executed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Return {
    /// The result of a get, or `None` if the key is absent.
    Value(Option<Text>),
    /// A put, append, delete or compare-and-set succeeded.
    Done,
    /// A compare-and-set failed. Holds the value that it found, or `None` if the key is absent.
    Mismatch(Option<Text>),
}
