//! The isolation levels, under Elle's names.

/// What a level promises about the reads and writes of concurrent transactions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Guarantee {
    /// The writes of transactions are ordered alike on all keys (Adya's PL-1).
    ReadUncommitted,
    /// A read also sees only the final writes of committed transactions (PL-2).
    ReadCommitted,
    /// A transaction that sees one write of another sees all of them, and those of its own process.
    ReadAtomic,
    /// A transaction also sees everything that the transactions it sees have seen.
    Causal,
    /// A transaction reads one snapshot, and no concurrent transaction writes a key that it writes.
    SnapshotIsolation,
    /// The transactions appear to run one at a time. Without predicate reads, this equals repeatable read.
    Serializable,
}

impl Guarantee {
    pub(super) const fn constrains_visibility(self) -> bool {
        matches!(self, Self::ReadAtomic | Self::Causal)
    }

    /// Whether a read precedes the writes that it misses.
    pub(super) fn orders_overwrites(self) -> bool {
        self >= Self::SnapshotIsolation
    }
}

/// The order outside the database that a level respects.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Ordering {
    /// None.
    Any,
    /// That of each process.
    Session,
    /// A transaction follows all that have ended before its start.
    RealTime,
}

/// An isolation level.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Level {
    /// Elle's name.
    pub name: &'static str,
    /// The promise about concurrent transactions.
    pub guarantee: Guarantee,
    /// The promise about transactions that follow each other.
    pub ordering: Ordering,
}

impl Level {
    /// The level at which transactions are linearizable.
    pub const STRICT_SERIALIZABLE: Self = Self::ALL[Self::ALL.len() - 1];

    /// All levels. None precedes a weaker one.
    pub const ALL: &[Self] = {
        use Guarantee::*;
        use Ordering::*;
        const fn level(name: &'static str, guarantee: Guarantee, ordering: Ordering) -> Level {
            Level {
                name,
                guarantee,
                ordering,
            }
        }
        &[
            level("read-uncommitted", ReadUncommitted, Any),
            level("strong-session-read-uncommitted", ReadUncommitted, Session),
            level("strong-read-uncommitted", ReadUncommitted, RealTime),
            level("read-committed", ReadCommitted, Any),
            level("strong-session-read-committed", ReadCommitted, Session),
            level("strong-read-committed", ReadCommitted, RealTime),
            level("read-atomic", ReadAtomic, Session),
            level("causal", Causal, Session),
            level("snapshot-isolation", SnapshotIsolation, Any),
            level(
                "strong-session-snapshot-isolation",
                SnapshotIsolation,
                Session,
            ),
            level("strong-snapshot-isolation", SnapshotIsolation, RealTime),
            level("repeatable-read", Serializable, Any),
            level("serializable", Serializable, Any),
            level("strong-session-serializable", Serializable, Session),
            level("strict-serializable", Serializable, RealTime),
        ]
    };

    /// Returns the level called `name`. `strong-serializable` is another name for `strict-serializable`.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let found = Self::ALL.iter().copied().find(|it| it.name == name);
        found.or((name == "strong-serializable").then_some(Self::STRICT_SERIALIZABLE))
    }

    /// Whether every history that satisfies this level also satisfies `other`.
    #[must_use]
    pub fn implies(self, other: Self) -> bool {
        self.guarantee >= other.guarantee && self.ordering >= other.ordering
    }
}
