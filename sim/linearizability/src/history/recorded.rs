//! A recorded history of a built-in model, stored compactly enough for millions of operations.
//!
//! Intervals are closed: an operation that returns at time t overlaps one that is called at t. The
//! register checkers first reduce each operation and its outcome to a [`RegisterOperation`].

use std::num::NonZeroU64;

use crate::history::values::{ABSENT, ValueId, Values};

/// The return time of an operation that never returned.
pub const NEVER: u64 = u64::MAX;

/// The function and arguments of an operation.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Invocation {
    /// Read the value.
    Read,
    /// Set the value.
    Write(ValueId),
    /// Append to the value. An absent value counts as empty.
    Append(ValueId),
    /// Set the value to `new` if it is `expected`.
    Cas {
        /// The required current value.
        expected: ValueId,
        /// The value to set.
        new: ValueId,
    },
    /// Make the value absent.
    Delete,
    /// Add a value to the back of a queue.
    Enqueue(ValueId),
    /// Remove and return the value at the front of a queue.
    Dequeue,
    /// Add a value to a set, or an integer to a counter.
    Add(ValueId),
    /// Remove a value from a set.
    Remove(ValueId),
    /// Test whether a set contains a value.
    Contains(ValueId),
    /// A list of reads and writes of registers: `["read", key]` and `["write", key, value]`.
    Txn(ValueId),
}

impl Invocation {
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
    Ok(ValueId),
    /// The operation had no effect and reveals nothing about the state.
    Fail,
    /// The operation had no effect and observed this value.
    Saw(ValueId),
    /// A compare-and-set failed because the value differed from the expected one.
    Mismatch,
    /// The operation is indeterminate: it may take effect at any time after its call, or never.
    Unknown,
}

/// The position of an operation in the replicated log: a slot, and an index in that slot's batch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct LogPosition(NonZeroU64);

impl LogPosition {
    /// The exclusive upper bound on slots. [`LogPosition::new`] clamps larger slots.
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
pub enum RegisterOperation {
    /// The register held this value.
    Read(ValueId),
    /// The register did not hold this value.
    Differs(ValueId),
    /// The register was set to this value.
    Write(ValueId),
    /// This value was appended to the register.
    Append(ValueId),
    /// The register held `expected` and was set to `new`.
    Cas {
        /// The value before the operation.
        expected: ValueId,
        /// The value after the operation.
        new: ValueId,
    },
}

/// One operation of a recorded history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordedOperation {
    /// The call time.
    pub call: u64,
    /// The return time, or [`NEVER`] if the outcome is unknown.
    pub ret: u64,
    /// The log position, if it is known.
    pub place: Option<LogPosition>,
    /// The function and its arguments.
    pub asked: Invocation,
    /// The result.
    pub outcome: Outcome,
    /// The calling process, as an index into [`RecordedHistory::processes`].
    pub process: u32,
    /// The key, as an index into [`RecordedHistory::keys`].
    pub key: u32,
    /// The line numbers of the call and the return in the input file. Zero means no line.
    pub lines: [u32; 2],
}

impl RecordedOperation {
    /// Returns an operation on key 0 that has no log position and comes from no file.
    #[doc(hidden)]
    #[must_use]
    pub const fn of_first_key(
        process: u32,
        asked: Invocation,
        outcome: Outcome,
        (call, ret): (u64, u64),
    ) -> Self {
        Self {
            call,
            ret,
            place: None,
            asked,
            outcome,
            process,
            key: 0,
            lines: [0; 2],
        }
    }

    /// Returns the operation's observation of, and effect on, a register. Returns `None` for a
    /// failure that reveals nothing, a read without a result, or an operation of another model.
    #[must_use]
    pub fn register_operation(&self) -> Option<RegisterOperation> {
        let definite = match self.outcome {
            Outcome::Fail => return None,
            Outcome::Saw(value) => return Some(RegisterOperation::Read(value)),
            Outcome::Mismatch => match self.asked {
                Invocation::Cas { expected, .. } => {
                    return Some(RegisterOperation::Differs(expected));
                }
                _ => return None,
            },
            Outcome::Ok(_) => true,
            Outcome::Unknown => false,
        };
        Some(match (self.asked, self.outcome) {
            (Invocation::Read, Outcome::Ok(value)) => RegisterOperation::Read(value),
            (Invocation::Read, _) => return None,
            (Invocation::Write(value), _) => RegisterOperation::Write(value),
            (Invocation::Delete, _) => RegisterOperation::Write(ABSENT),
            (Invocation::Append(value), _) => RegisterOperation::Append(value),
            // A cas with `expected == new` changes nothing. It is a read if it is known to have
            // succeeded, and can be ignored otherwise.
            (Invocation::Cas { expected, new }, _) if expected == new && definite => {
                RegisterOperation::Read(expected)
            }
            (Invocation::Cas { expected, new }, _) if expected == new => return None,
            (Invocation::Cas { expected, new }, _) => RegisterOperation::Cas { expected, new },
            (
                Invocation::Enqueue(_)
                | Invocation::Dequeue
                | Invocation::Add(_)
                | Invocation::Remove(_)
                | Invocation::Contains(_)
                | Invocation::Txn(_),
                _,
            ) => return None,
        })
    }
}

/// A recorded history of one of the built-in models.
#[derive(Clone, Debug, Default)]
pub struct RecordedHistory {
    /// The operations, in the order of their calls in the input.
    pub operations: Vec<RecordedOperation>,
    /// The interned values and keys that the operations refer to.
    pub values: Values,
    /// The name of each key. A history of a single register has one key, named [`ABSENT`].
    pub keys: Vec<ValueId>,
    /// The number by which the input identifies each process.
    pub processes: Vec<i64>,
    /// The processes that the input names instead, by index.
    pub process_names: std::collections::BTreeMap<u32, Box<str>>,
    /// The initial value of every key.
    pub initial: ValueId,
    /// Whether some process calls an operation at the same timestamp at which its previous one
    /// returned. If so, the checkers enforce program order in addition to real-time order.
    pub touching: bool,
}

impl RecordedHistory {
    /// The name or number by which the input calls the process with this index.
    #[must_use]
    pub fn process_name(&self, process: u32) -> String {
        match self.process_names.get(&process) {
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
        matches!((previous.asked, previous.outcome), (Invocation::Dequeue, Outcome::Ok(value)) if value != ABSENT)
            && matches!(next.outcome, Outcome::Ok(_))
            && next.lines != [0; 2]
            && next
                == RecordedOperation {
                    outcome: next.outcome,
                    ..previous
                }
    }
}

#[cfg(test)]
mod tests {
    use super::RegisterOperation::{Differs, Read};
    use super::*;

    fn outcome(asked: Invocation, outcome: Outcome) -> Option<RegisterOperation> {
        RecordedOperation::of_first_key(0, asked, outcome, (0, 1)).register_operation()
    }

    #[test]
    fn failed_operation_observes_only_the_value_it_reports() {
        let cas = Invocation::Cas {
            expected: ValueId(1),
            new: ValueId(2),
        };
        for (reply, observed) in [
            (Outcome::Fail, None),
            (Outcome::Saw(ValueId(3)), Some(Read(ValueId(3)))),
            (Outcome::Mismatch, Some(Differs(ValueId(1)))),
        ] {
            assert_eq!(outcome(cas, reply), observed, "{reply:?}");
        }
        assert_eq!(outcome(Invocation::Write(ValueId(1)), Outcome::Fail), None);
        assert_eq!(outcome(Invocation::Read, Outcome::Unknown), None);
    }

    #[test]
    fn cas_to_the_same_value_is_a_read() {
        let cas = Invocation::Cas {
            expected: ValueId(1),
            new: ValueId(1),
        };
        assert_eq!(outcome(cas, Outcome::Ok(ABSENT)), Some(Read(ValueId(1))));
        assert_eq!(outcome(cas, Outcome::Unknown), None);
    }

    #[test]
    fn log_positions_are_ordered_by_slot_then_index() {
        assert!(
            LogPosition::new(1, 3) < LogPosition::after(1)
                && LogPosition::after(1) < LogPosition::new(2, 0)
        );
        assert_eq!(
            (
                LogPosition::new(7, 3).slot(),
                LogPosition::new(7, 3).index(),
                LogPosition::after(7).index()
            ),
            (7, Some(3), None)
        );
    }
}
