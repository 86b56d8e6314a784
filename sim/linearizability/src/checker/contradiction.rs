//! Small sets of conflicting operations that prove a history non-linearizable.
//!
//! They are found for registers with unique writes, and for any model in which an operation
//! observed a value that was never written.

use crate::history::values::ValueId;

/// A set of operations whose results cannot all be correct.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Contradiction {
    /// An operation observed a value that was never written, or that contains one append twice.
    Unwritten {
        /// The operation.
        operation: u32,
    },
    /// The values require `first` to precede `second`, but `second` returned before `first` was
    /// called.
    Backwards {
        /// The operation that must be linearized first.
        first: u32,
        /// The operation that returned too early.
        second: u32,
    },
    /// An operation observed a value in a register, set or queue that no operation can have put
    /// there by then.
    Unmade {
        /// The operation.
        operation: u32,
        /// The register's key, or [`ABSENT`](crate::history::values::ABSENT) for a set or queue.
        place: ValueId,
        /// The value. Like `place`, it is an id in the history's values.
        value: ValueId,
    },
    /// Two updates were both applied directly to the same version of the value.
    Forked {
        /// The first update.
        one: u32,
        /// The second update.
        other: u32,
    },
    /// Two blocks of operations (see `zones`) must each precede the other: one
    /// value must have been current from `from` to `to`, but another was current within that time.
    Torn {
        /// The first block's earliest operation to return, or `None` for the initial value.
        from: Option<u32>,
        /// The first block's latest operation to be called.
        to: u32,
        /// The second block's earliest operation to return, or `None` for the initial value.
        other_from: Option<u32>,
        /// The second block's latest operation to be called.
        other_to: u32,
    },
    /// A compare-and-set reported a mismatch, but its expected value was current throughout.
    Differs {
        /// The failed compare-and-set.
        operation: u32,
        /// A later operation that still observed the expected value.
        witness: u32,
    },
}

impl Contradiction {
    /// Returns the operations involved.
    pub fn operations(&self) -> Vec<u32> {
        match *self {
            Self::Unwritten { operation } | Self::Unmade { operation, .. } => vec![operation],
            Self::Backwards {
                first: one,
                second: other,
            }
            | Self::Forked { one, other }
            | Self::Differs {
                operation: one,
                witness: other,
            } => {
                vec![one, other]
            }
            Self::Torn {
                from,
                to,
                other_from,
                other_to,
            } => from
                .into_iter()
                .chain([to])
                .chain(other_from)
                .chain([other_to])
                .collect(),
        }
    }

    /// Returns a description of the kind of anomaly. It names no values, so it can be part of a
    /// failure's fingerprint.
    pub const fn description(&self) -> &'static str {
        match self {
            Self::Unwritten { .. } | Self::Unmade { .. } => {
                "an operation observed a value that was never written, or a duplicated write"
            }
            Self::Forked { .. } => "two updates were applied to the same version of the value",
            Self::Backwards { .. } | Self::Torn { .. } | Self::Differs { .. } => {
                "an operation observed a stale value"
            }
        }
    }

    /// Returns the contradiction with every operation id mapped through `name`.
    #[must_use]
    pub fn map(self, name: impl Fn(u32) -> u32) -> Self {
        match self {
            Self::Unwritten { operation } => Self::Unwritten {
                operation: name(operation),
            },
            Self::Unmade {
                operation,
                place,
                value,
            } => Self::Unmade {
                operation: name(operation),
                place,
                value,
            },
            Self::Backwards { first, second } => Self::Backwards {
                first: name(first),
                second: name(second),
            },
            Self::Forked { one, other } => Self::Forked {
                one: name(one),
                other: name(other),
            },
            Self::Differs { operation, witness } => Self::Differs {
                operation: name(operation),
                witness: name(witness),
            },
            Self::Torn {
                from,
                to,
                other_from,
                other_to,
            } => Self::Torn {
                from: from.map(&name),
                to: name(to),
                other_from: other_from.map(&name),
                other_to: name(other_to),
            },
        }
    }
}
