//! The commands of the store.

use std::num::NonZeroU64;

use super::clock::Tick;

/// A command, with the [`Response`](super::Response) that it gets.
///
/// The commands after `Append` need cluster version 3, and those after `Tick` machine version 2. Until
/// then, an operation that has one of them is [malformed](super::CommandError::Malformed).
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
    /// Like `Set`, which is this command with [`Lifetime::Unlimited`].
    SetWithLifetime {
        /// The key.
        key: &'a [u8],
        /// The new value.
        value: &'a [u8],
        /// The requirement on the old value.
        condition: Condition<'a>,
        /// When the key expires.
        lifetime: Lifetime,
        /// Whether the response is the old value or `Nil`, whether or not the condition holds.
        returns_old: bool,
    },
    /// Sets an absent key. Returns 1, or 0 if the key is present.
    SetIfAbsent {
        /// The key.
        key: &'a [u8],
        /// The new value.
        value: &'a [u8],
    },
    /// Returns an `Array` with the response of a `Get` for each key.
    GetMany {
        /// The keys.
        keys: Vec<&'a [u8]>,
    },
    /// Sets all keys or none, and returns `Ok`.
    SetMany {
        /// The keys and their values.
        pairs: Vec<[&'a [u8]; 2]>,
    },
    /// Removes a key that has the given value. Returns 1 if it did, and otherwise 0.
    DeleteIfEqual {
        /// The key.
        key: &'a [u8],
        /// The required value.
        value: &'a [u8],
    },
    /// Sets a key's time to live. Returns 1, or 0 if the key is absent or the condition does not hold.
    Expire {
        /// The key.
        key: &'a [u8],
        /// The time to live. With 0, the key is removed at once.
        millis: u64,
        /// The requirement on the old time to live.
        condition: ExpiryCondition,
    },
    /// Makes a key permanent. Returns 1 if it had a time to live, and otherwise 0.
    Persist {
        /// The key.
        key: &'a [u8],
    },
    /// Returns a key's time to live, -1 if it is permanent, or -2 if it is absent.
    TimeToLive {
        /// The key.
        key: &'a [u8],
        /// The unit of the response, in milliseconds. The response is rounded to the nearest unit.
        unit_millis: NonZeroU64,
    },
    /// Returns the `Status` `string`, or `none` if the key is absent.
    Type {
        /// The key.
        key: &'a [u8],
    },
    /// Returns the number of keys.
    CountKeys,
    /// Returns an `Array` of the keys that match.
    Keys {
        /// A glob pattern.
        pattern: &'a [u8],
    },
    /// Examines about `count` keys. Returns an `Array` of the next cursor, as decimal text, and an
    /// `Array` of the keys that match.
    Scan {
        /// 0, or the cursor of the previous response. A response with 0 ends the scan.
        cursor: u64,
        /// A glob pattern.
        pattern: &'a [u8],
        /// The number of keys to examine.
        count: u64,
    },
    /// Returns the store's revision, which increases with each change to a key.
    Revision,
    /// Returns `Ok` if the key has not changed since a revision. Otherwise it returns `Nil`, and the
    /// rest of the operation does not run.
    RequireUnchanged {
        /// The key.
        key: &'a [u8],
        /// The response of a `Revision`.
        since: u64,
    },
    /// Runs a Lua script, and returns its result. A `Failure` does not undo the script's writes, unless
    /// the script has exceeded a limit at machine version 2.
    Eval {
        /// The script.
        script: Script<'a>,
        /// The script's `KEYS`.
        keys: Vec<&'a [u8]>,
        /// The script's `ARGV`.
        arguments: Vec<&'a [u8]>,
    },
    /// Adds a script to the cache, and returns its digest.
    LoadScript {
        /// The script's text.
        source: &'a [u8],
    },
    /// Returns an `Array` with 1 for each script that is in the cache, and 0 for the others.
    HasScripts {
        /// The digests of the scripts.
        digests: Vec<&'a [u8]>,
    },
    /// Empties the cache of scripts, and returns `Ok`.
    FlushScripts,
    /// Sets the [quota](super::Store::quota_bytes), and returns `Ok`. The leader sends this.
    SetQuota {
        /// The quota, or 0 for none.
        bytes: u64,
    },
    /// Advances the store's clock, and removes expired keys. The leader sends this. Returns `Nil` if
    /// another tick came first. Otherwise it returns 1 if work remains for the next tick, or 0.
    Tick(Tick),
    /// Sets all keys and returns 1 if all are absent. Otherwise it returns 0.
    SetManyIfAbsent {
        /// The keys and their values.
        pairs: Vec<[&'a [u8]; 2]>,
    },
    /// Returns a part of a value. A negative offset counts from the end, and an absent value is empty.
    GetRange {
        /// The key.
        key: &'a [u8],
        /// The offset of the first byte.
        first: i64,
        /// The offset of the last byte.
        last: i64,
    },
    /// Returns the length of a value, or 0 if the key is absent.
    Length {
        /// The key.
        key: &'a [u8],
    },
    /// Like `Get`, and removes the key.
    GetAndDelete {
        /// The key.
        key: &'a [u8],
    },
    /// Moves a value and its time to live to another key, and returns `Ok`.
    Rename {
        /// The key, which must be present.
        key: &'a [u8],
        /// The key to set or overwrite.
        new_key: &'a [u8],
    },
    /// Removes all keys, and returns `Ok`.
    DeleteAll,
}

impl Command<'_> {
    /// Returns the level below which the command is malformed, and the most that it can do to the state.
    const fn properties(&self) -> (FeatureLevel, Effect) {
        use Effect::{Reads, Removes, Writes};
        use FeatureLevel::{ClusterVersion3, Initial, MachineVersion2};
        match self {
            Self::Get { .. } | Self::Exists { .. } => (Initial, Reads),
            Self::Delete { .. } => (Initial, Removes),
            Self::Set { .. } | Self::Increment { .. } | Self::Append { .. } => (Initial, Writes),

            Self::GetMany { .. }
            | Self::TimeToLive { .. }
            | Self::Type { .. }
            | Self::CountKeys
            | Self::Keys { .. }
            | Self::Scan { .. }
            | Self::Revision
            | Self::RequireUnchanged { .. }
            | Self::HasScripts { .. } => (ClusterVersion3, Reads),
            Self::DeleteIfEqual { .. }
            | Self::Expire { millis: 0, .. }
            | Self::FlushScripts
            | Self::Tick(_) => (ClusterVersion3, Removes),
            Self::SetWithLifetime { .. }
            | Self::SetIfAbsent { .. }
            | Self::SetMany { .. }
            | Self::Expire { .. }
            | Self::Persist { .. }
            | Self::Eval { .. }
            | Self::LoadScript { .. }
            | Self::SetQuota { .. } => (ClusterVersion3, Writes),

            Self::GetRange { .. } | Self::Length { .. } => (MachineVersion2, Reads),
            Self::GetAndDelete { .. } | Self::DeleteAll => (MachineVersion2, Removes),
            Self::SetManyIfAbsent { .. } | Self::Rename { .. } => (MachineVersion2, Writes),
        }
    }

    pub(crate) const fn level(&self) -> FeatureLevel {
        self.properties().0
    }

    /// Whether the quota can refuse the command, or a part of it.
    pub(super) const fn may_grow(&self) -> bool {
        matches!(
            self,
            Self::Set { .. }
                | Self::SetWithLifetime { .. }
                | Self::SetIfAbsent { .. }
                | Self::SetMany { .. }
                | Self::Increment { .. }
                | Self::Append { .. }
                | Self::Eval { .. }
                | Self::SetManyIfAbsent { .. }
                | Self::Rename { .. }
        )
    }

    /// Whether the command's response or effect can depend on the time that a key has left.
    pub(super) const fn reads_clock(&self) -> bool {
        match self {
            Self::Expire { condition, .. } => {
                condition.requires(ExpiryCondition::LONGER)
                    || condition.requires(ExpiryCondition::SHORTER)
            }
            Self::TimeToLive { .. } | Self::Eval { .. } => true,
            _ => false,
        }
    }

    /// Whether the response may be long.
    pub(super) const fn returns_values(&self) -> bool {
        matches!(
            self,
            Self::Get { .. }
                | Self::GetMany { .. }
                | Self::GetRange { .. }
                | Self::GetAndDelete { .. }
                | Self::SetWithLifetime {
                    returns_old: true,
                    ..
                }
                | Self::Keys { .. }
                | Self::Scan { .. }
                | Self::Eval { .. }
        )
    }

    pub(super) const fn effect(&self) -> Effect {
        self.properties().1
    }
}

/// The raises that have added commands to the store, in their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) enum FeatureLevel {
    #[default]
    Initial,
    ClusterVersion3,
    MachineVersion2,
}

/// The most that a command can do to the state.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Effect {
    Reads,
    Removes,
    Writes,
}

/// How long the key of a [`Command::SetWithLifetime`] lives.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Lifetime {
    /// The key is permanent.
    Unlimited,
    /// The key keeps its time to live.
    Unchanged,
    /// The key expires once at least this many milliseconds have passed since the commit.
    Millis(u64),
}

/// The requirements of a [`Command::Expire`] on the key's time to live. The default has none.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ExpiryCondition(pub(super) u8);

impl ExpiryCondition {
    /// The key must be permanent (`NX`).
    pub const PERMANENT: Self = Self(1);
    /// The key must have a time to live (`XX`).
    pub const EXPIRING: Self = Self(2);
    /// The new time to live must be longer (`GT`).
    pub const LONGER: Self = Self(4);
    /// The new time to live must be shorter (`LT`).
    pub const SHORTER: Self = Self(8);

    /// Returns the condition that requires both.
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) const fn requires(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    /// `old` is `None` for a permanent key.
    pub(super) fn holds(self, old: Option<u64>, new: u64) -> bool {
        let facts = [
            (Self::PERMANENT, old.is_none()),
            (Self::EXPIRING, old.is_some()),
            (Self::LONGER, old.is_some_and(|old| new > old)),
            (Self::SHORTER, old.is_none_or(|old| new < old)),
        ];
        facts.iter().all(|(it, fact)| *fact || !self.requires(*it))
    }
}

/// The script of a [`Command::Eval`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Script<'a> {
    /// The script's text, which also enters the cache.
    Source(&'a [u8]),
    /// The hexadecimal SHA-1 digest of a script in the cache.
    Digest(&'a [u8]),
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
