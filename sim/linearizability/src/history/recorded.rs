//! A recorded history of a built-in model, stored compactly enough for millions of operations.
//!
//! Intervals are closed: an operation that returns at time t overlaps one that is called at t. The
//! register checkers first reduce each operation and its outcome to a [`What`].

use std::num::NonZeroU64;

use crate::history::values::{ABSENT, Val, Values};

/// The return time of an operation that never returned.
pub const NEVER: u64 = u64::MAX;

/// The function and arguments of an operation.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Asked {
    /// Read the value.
    Read,
    /// Set the value.
    Write(Val),
    /// Append to the value. An absent value counts as empty.
    Append(Val),
    /// Set the value to `new` if it is `expected`.
    Cas {
        /// The required current value.
        expected: Val,
        /// The value to set.
        new: Val,
    },
    /// Make the value absent.
    Delete,
    /// Add a value to the back of a queue.
    Enqueue(Val),
    /// Remove and return the value at the front of a queue.
    Dequeue,
    /// Add a value to a set, or an integer to a counter.
    Add(Val),
    /// Remove a value from a set.
    Remove(Val),
    /// Test whether a set contains a value.
    Contains(Val),
    /// A list of reads and writes of registers: `["read", key]` and `["write", key, value]`.
    Txn(Val),
}

impl Asked {
    /// Returns the function name, as in the `f` field of a history file.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write(_) => "write",
            Self::Append(_) => "append",
            Self::Cas { .. } => "cas",
            Self::Delete => "delete",
            Self::Enqueue(_) => "enqueue",
            Self::Dequeue => "dequeue",
            Self::Add(_) => "add",
            Self::Remove(_) => "remove",
            Self::Contains(_) => "contains",
            Self::Txn(_) => "txn",
        }
    }
}

/// The result of an operation.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Outcome {
    /// The operation took effect and returned this value, or [`ABSENT`] if it returns nothing. A
    /// set read returns a list. A transaction returns itself, with reads as `["read", key, value]`.
    Ok(Val),
    /// The operation had no effect and reveals nothing about the state.
    Fail,
    /// The operation had no effect and observed this value.
    Saw(Val),
    /// A compare-and-set failed because the value differed from the expected one.
    Mismatch,
    /// The operation is indeterminate: it may take effect at any time after its call, or never.
    Unknown,
}

/// The position of an operation in the replicated log: a slot, and an index in that slot's batch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Place(NonZeroU64);

impl Place {
    /// The exclusive upper bound on slots. [`Place::new`] clamps larger slots.
    pub const SLOT_END: u64 = 1 << 48;
    const AFTER: u64 = 0xffff;

    /// Returns the position of command `index` in `slot`. Index 65535 means after the whole slot.
    #[must_use]
    pub const fn new(slot: u64, index: u16) -> Self {
        let slot = if slot < Self::SLOT_END {
            slot
        } else {
            Self::SLOT_END - 1
        };
        Self(NonZeroU64::MIN.saturating_add(slot << 16 | index as u64))
    }

    /// Returns the position after every command in `slot`, for a read that saw the log up to there.
    #[must_use]
    pub const fn after(slot: u64) -> Self {
        Self::new(slot, 0xffff)
    }

    /// Returns the slot.
    #[must_use]
    pub const fn slot(self) -> u64 {
        (self.0.get() - 1) >> 16
    }

    /// Returns the index in the slot's batch, or `None` for the position after the whole slot.
    #[must_use]
    pub fn index(self) -> Option<u16> {
        let index = (self.0.get() - 1) & Self::AFTER;
        if index == Self::AFTER {
            None
        } else {
            u16::try_from(index).ok()
        }
    }
}

/// The observation and the effect of a register operation at its linearization point.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum What {
    /// The register held this value.
    Read(Val),
    /// The register did not hold this value.
    Differs(Val),
    /// The register was set to this value.
    Write(Val),
    /// This value was appended to the register.
    Append(Val),
    /// The register held `expected` and was set to `new`.
    Cas {
        /// The value before the operation.
        expected: Val,
        /// The value after the operation.
        new: Val,
    },
}

/// One operation of a recorded history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Recorded {
    /// The call time.
    pub call: u64,
    /// The return time, or [`NEVER`] if the outcome is unknown.
    pub ret: u64,
    /// The log position, if it is known.
    pub place: Option<Place>,
    /// The function and its arguments.
    pub asked: Asked,
    /// The result.
    pub outcome: Outcome,
    /// The calling process, as an index into [`History::processes`].
    pub process: u32,
    /// The key, as an index into [`History::keys`].
    pub key: u32,
    /// The line numbers of the call and the return in the input file. Zero means no line.
    pub lines: [u32; 2],
}

impl Recorded {
    /// Returns the operation's observation of, and effect on, a register. Returns `None` for a
    /// failure that reveals nothing, a read without a result, or an operation of another model.
    #[must_use]
    pub fn what(&self) -> Option<What> {
        let definite = match self.outcome {
            Outcome::Fail => return None,
            Outcome::Saw(value) => return Some(What::Read(value)),
            Outcome::Mismatch => match self.asked {
                Asked::Cas { expected, .. } => return Some(What::Differs(expected)),
                _ => return None,
            },
            Outcome::Ok(_) => true,
            Outcome::Unknown => false,
        };
        Some(match (self.asked, self.outcome) {
            (Asked::Read, Outcome::Ok(value)) => What::Read(value),
            (Asked::Read, _) => return None,
            (Asked::Write(value), _) => What::Write(value),
            (Asked::Delete, _) => What::Write(ABSENT),
            (Asked::Append(value), _) => What::Append(value),
            // A cas with `expected == new` changes nothing. It is a read if it is known to have
            // succeeded, and can be ignored otherwise.
            (Asked::Cas { expected, new }, _) if expected == new && definite => {
                What::Read(expected)
            }
            (Asked::Cas { expected, new }, _) if expected == new => return None,
            (Asked::Cas { expected, new }, _) => What::Cas { expected, new },
            (
                Asked::Enqueue(_)
                | Asked::Dequeue
                | Asked::Add(_)
                | Asked::Remove(_)
                | Asked::Contains(_)
                | Asked::Txn(_),
                _,
            ) => return None,
        })
    }
}

/// A recorded history of one of the built-in models.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The operations, in the order of their calls in the input.
    pub operations: Vec<Recorded>,
    /// The interned values and keys that the operations refer to.
    pub values: Values,
    /// The name of each key. A history of a single register has one key, named [`ABSENT`].
    pub keys: Vec<Val>,
    /// The number by which the input identifies each process.
    pub processes: Vec<i64>,
    /// The initial value of every key.
    pub initial: Val,
    /// Whether some process calls an operation at the same timestamp at which its previous one
    /// returned. If so, the checkers enforce program order in addition to real-time order.
    pub touching: bool,
}

impl History {
    /// The name or number by which the input calls the process with this index.
    #[must_use]
    pub fn process_name(&self, process: u32) -> String {
        match self.values.process_name(process) {
            Some(name) => name.escape_debug().to_string(),
            None => self
                .processes
                .get(process as usize)
                .copied()
                .unwrap_or_default()
                .to_string(),
        }
    }

    /// Whether operation `index` is a dequeue of the same drain as operation `index - 1`. The
    /// dequeues of a drain share its interval and its lines, but take effect in order.
    pub(crate) fn continues_drain(&self, index: u32) -> bool {
        let Some(previous) = (index as usize).checked_sub(1) else {
            return false;
        };
        let (previous, next) = (self.operations[previous], self.operations[index as usize]);
        matches!((previous.asked, previous.outcome), (Asked::Dequeue, Outcome::Ok(value)) if value != ABSENT)
            && matches!(next.outcome, Outcome::Ok(_))
            && next.lines != [0; 2]
            && next
                == Recorded {
                    outcome: next.outcome,
                    ..previous
                }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(asked: Asked, outcome: Outcome) -> Option<What> {
        Recorded {
            call: 0,
            ret: 1,
            place: None,
            asked,
            outcome,
            process: 0,
            key: 0,
            lines: [0; 2],
        }
        .what()
    }

    #[test]
    fn failed_operation_observes_only_the_value_it_reports() {
        let cas = Asked::Cas {
            expected: Val(1),
            new: Val(2),
        };
        assert_eq!(outcome(cas, Outcome::Fail), None);
        assert_eq!(outcome(cas, Outcome::Saw(Val(3))), Some(What::Read(Val(3))));
        assert_eq!(outcome(cas, Outcome::Mismatch), Some(What::Differs(Val(1))));
        assert_eq!(outcome(Asked::Write(Val(1)), Outcome::Fail), None);
        assert_eq!(outcome(Asked::Read, Outcome::Unknown), None);
    }

    #[test]
    fn cas_to_the_same_value_is_a_read() {
        let cas = Asked::Cas {
            expected: Val(1),
            new: Val(1),
        };
        assert_eq!(outcome(cas, Outcome::Ok(ABSENT)), Some(What::Read(Val(1))));
        assert_eq!(outcome(cas, Outcome::Unknown), None);
    }

    #[test]
    fn log_positions_are_ordered_by_slot_then_index() {
        assert!(Place::new(1, 3) < Place::after(1) && Place::after(1) < Place::new(2, 0));
        assert_eq!(
            (
                Place::new(7, 3).slot(),
                Place::new(7, 3).index(),
                Place::after(7).index()
            ),
            (7, Some(3), None)
        );
    }
}
