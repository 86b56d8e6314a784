//! Sorts the calls and returns of one key into a single event sequence. All algorithms work on
//! positions in that sequence rather than on timestamps.
//!
//! At equal timestamps calls come before returns, so closed intervals overlap and "A precedes B" is
//! one comparison. The exception is a process that calls at the time of its own previous return;
//! see [`ProgramOrder`]. Operations that neither observe nor change the state are left out.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use crate::history::recorded::{LogPosition, NEVER, RegisterOperation};
use crate::history::values::{ABSENT, ValueId, Values};

/// The return position of an indeterminate operation.
pub const NO_RETURN: u32 = u32::MAX;

/// An operation of a [`Partition`]. Its values are indices into [`Partition::vals`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Step {
    /// The position of the call event.
    pub call: u32,
    /// The position of the return event, or [`NO_RETURN`] if the operation is indeterminate.
    pub ret: u32,
    /// The observation and effect.
    pub what: RegisterOperation,
    /// The caller's id for the operation, usually its index in the history.
    pub id: u32,
}

impl Step {
    /// Returns whether the operation leaves the state unchanged.
    pub const fn only_reads(&self) -> bool {
        matches!(
            self.what,
            RegisterOperation::Read(_) | RegisterOperation::Differs(_)
        )
    }
}

/// The input of [`Partition::new`]: an operation with timestamps, whose values are ids in a
/// [`Values`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimedOperation {
    /// The call time.
    pub call: u64,
    /// The return time, or [`NEVER`] if the operation is indeterminate.
    pub ret: u64,
    /// The observation and effect.
    pub what: RegisterOperation,
    /// The caller's id for the operation, usually its index in the history.
    pub id: u32,
}

/// Program-order constraints that timestamps do not imply. Maps an operation to the previous
/// operation of its process, if that one returned at the time of this one's call.
pub type ProgramOrder = BTreeMap<u32, u32>;

/// The operations of one key in the order of their calls.
#[derive(Clone, Debug)]
pub struct Partition<'a> {
    /// The operations, in call order.
    pub steps: Vec<Step>,
    /// The events in order. `2 * i` is the call of `steps[i]`, and `2 * i + 1` is its return.
    pub events: Vec<u32>,
    /// Maps each partition-local value id to its id in `values`. Entry 0 is [`ABSENT`].
    pub vals: Vec<ValueId>,
    /// The initial value, as a partition-local id.
    pub initial: ValueId,
    /// The values of the whole history.
    pub values: &'a Values,
    /// Whether any operation is an append.
    pub appends: bool,
    /// The program-order constraints between operations that overlap in `events`.
    pub turns: ProgramOrder,
}

/// Assigns dense partition-local ids to values. Reuse it across partitions to allocate only once.
#[derive(Clone, Debug, Default)]
pub struct ValueRenumbering {
    local: Vec<u32>,
    vals: Vec<ValueId>,
}

impl ValueRenumbering {
    fn local(&mut self, value: ValueId) -> ValueId {
        let at = value.0 as usize;
        if value == ABSENT {
            return ABSENT;
        }
        if self.local[at] == 0 {
            self.local[at] = u32::try_from(self.vals.len()).expect("value ids fit in 32 bits");
            self.vals.push(value);
        }
        ValueId(self.local[at])
    }

    fn what(&mut self, what: RegisterOperation) -> RegisterOperation {
        match what {
            RegisterOperation::Read(value) => RegisterOperation::Read(self.local(value)),
            RegisterOperation::Differs(value) => RegisterOperation::Differs(self.local(value)),
            RegisterOperation::Write(value) => RegisterOperation::Write(self.local(value)),
            RegisterOperation::Append(value) => RegisterOperation::Append(self.local(value)),
            RegisterOperation::Cas { expected, new } => RegisterOperation::Cas {
                expected: self.local(expected),
                new: self.local(new),
            },
        }
    }

    fn start(&mut self, values: usize) {
        self.local.resize(values.max(self.local.len()), 0);
        self.vals.push(ABSENT);
    }

    fn finish(&mut self) -> Vec<ValueId> {
        for value in &self.vals {
            self.local[value.0 as usize] = 0;
        }
        std::mem::take(&mut self.vals)
    }
}

impl<'a> Partition<'a> {
    /// Builds the event sequence of `operations`.
    ///
    /// # Panics
    /// Panics if there are 2^31 operations or more.
    pub fn new(
        operations: impl Iterator<Item = TimedOperation> + Clone,
        initial: ValueId,
        values: &'a Values,
        renumber: &mut ValueRenumbering,
    ) -> Self {
        renumber.start(values.len());
        let initial = renumber.local(initial);
        let in_order = operations
            .clone()
            .is_sorted_by_key(|operation| operation.call);
        let partition = if in_order {
            Self::in_order(operations, values, renumber)
        } else {
            Self::from_unsorted(&mut operations.collect::<Vec<_>>(), values, renumber)
        };
        Self {
            initial,
            ..partition
        }
    }

    fn from_unsorted(
        operations: &mut [TimedOperation],
        values: &'a Values,
        renumber: &mut ValueRenumbering,
    ) -> Self {
        operations.sort_by_cached_key(|operation| operation.call);
        Self::in_order(operations.iter().copied(), values, renumber)
    }

    /// Merges the sorted calls with the returns. Only the returns of pending operations are kept in
    /// the heap.
    fn in_order(
        operations: impl Iterator<Item = TimedOperation> + Clone,
        values: &'a Values,
        renumber: &mut ValueRenumbering,
    ) -> Self {
        let (count, returning) = operations.clone().fold((0, 0), |(all, known), operation| {
            (all + 1, known + usize::from(operation.ret != NEVER))
        });
        assert!(
            count < 1 << 31,
            "a partition holds fewer than 2^31 operations"
        );
        let mut partition = Self {
            steps: Vec::with_capacity(count),
            events: Vec::with_capacity(count + returning),
            vals: Vec::new(),
            initial: ABSENT,
            values,
            appends: false,
            turns: ProgramOrder::new(),
        };
        let mut open = BinaryHeap::new();
        for operation in operations {
            partition.appends |= matches!(operation.what, RegisterOperation::Append(_));
            while let Some(&Reverse((ret, at))) = open.peek()
                && ret < operation.call
            {
                open.pop();
                partition.end(at);
            }
            let at = u32::try_from(partition.steps.len()).expect("fewer than 2^31 operations");
            let call = partition.next_position();
            partition.events.push(at * 2);
            partition.steps.push(Step {
                call,
                ret: NO_RETURN,
                what: renumber.what(operation.what),
                id: operation.id,
            });
            if operation.ret != NEVER {
                open.push(Reverse((operation.ret, at)));
            }
        }
        while let Some(Reverse((_, at))) = open.pop() {
            partition.end(at);
        }
        partition.vals = renumber.finish();
        partition
    }

    /// Returns the position of the next event.
    fn next_position(&self) -> u32 {
        u32::try_from(self.events.len()).expect("two events for each of fewer than 2^31 operations")
    }

    fn end(&mut self, at: u32) {
        self.steps[at as usize].ret = self.next_position();
        self.events.push(at * 2 + 1);
    }

    /// Returns the bytes of the value with this partition-local id.
    pub fn bytes(&self, value: ValueId) -> &'a [u8] {
        self.values.bytes(self.vals[value.0 as usize])
    }

    /// Returns a stricter partition in which each program-order constraint becomes real-time order:
    /// the earlier operation returns just before the later one is called. Any linearization of the
    /// result also linearizes `self`. Returns `None` if there are no such constraints.
    pub fn with_strict_program_order(&self) -> Option<Self> {
        if self.turns.is_empty() {
            return None;
        }
        let mut apart = Self {
            steps: self.steps.clone(),
            events: Vec::with_capacity(self.events.len()),
            vals: self.vals.clone(),
            turns: ProgramOrder::new(),
            ..*self
        };
        for step in &mut apart.steps {
            step.ret = NO_RETURN;
        }
        for event in &self.events {
            let at = event / 2;
            if event % 2 == 0 {
                if let Some(before) = self.turns.get(&at) {
                    apart.end(*before);
                }
                apart.steps[at as usize].call = apart.next_position();
                apart.events.push(*event);
            } else if apart.steps[at as usize].ret == NO_RETURN {
                apart.end(at);
            }
        }
        Some(apart)
    }

    /// Returns the partition of the first `events` events. Operations that are still pending become
    /// indeterminate, and pending reads are dropped.
    pub fn prefix(&self, events: usize) -> Self {
        let end = u32::try_from(events).unwrap_or(NO_RETURN);
        let mut kept = vec![NO_RETURN; self.steps.len()];
        let mut prefix = Self {
            steps: Vec::new(),
            events: Vec::new(),
            vals: self.vals.clone(),
            turns: ProgramOrder::new(),
            ..*self
        };
        for event in &self.events[..events.min(self.events.len())] {
            let at = (*event / 2) as usize;
            let place = u32::try_from(prefix.events.len())
                .expect("a prefix is no longer than its partition");
            if event % 2 == 1 {
                prefix.steps[kept[at] as usize].ret = place;
                prefix.events.push(kept[at] * 2 + 1);
                continue;
            }
            let step = self.steps[at];
            if step.ret >= end && step.only_reads() {
                continue;
            }
            kept[at] = u32::try_from(prefix.steps.len())
                .expect("a prefix is no longer than its partition");
            prefix.events.push(kept[at] * 2);
            prefix.steps.push(Step {
                call: place,
                ret: NO_RETURN,
                ..step
            });
        }
        prefix
    }
}

/// Looks up the log position of an operation by its [`Step::id`].
pub type LogPositions<'p> = &'p dyn Fn(u32) -> Option<LogPosition>;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::tests::partition_of;

    fn timed(call: u64, ret: u64) -> TimedOperation {
        TimedOperation {
            call,
            ret,
            what: RegisterOperation::Write(ABSENT),
            id: 0,
        }
    }

    #[test]
    fn equal_times_overlap() {
        let values = Values::default();
        let lined =
            |operations: Vec<TimedOperation>| partition_of(operations.into_iter(), ABSENT, &values);
        let touching = lined(vec![timed(1, 5), timed(5, 9)]);
        assert!(touching.steps[0].ret > touching.steps[1].call);
        let apart = lined(vec![timed(1, 4), timed(5, 9)]);
        assert!(apart.steps[0].ret < apart.steps[1].call);
        let point = lined(vec![timed(3, 3), timed(3, 3), timed(1, NEVER)]);
        assert_eq!(point.events, [0, 2, 4, 3, 5]);
        assert_eq!(point.steps[0].ret, NO_RETURN);
    }
}
