//! The sequential specification of a counter, a fast test of the bounds on each read, and the
//! machine that the searches run.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use crate::checker::machine::{Interner, Machine};
use crate::checker::partition::{NO_RETURN, Partition, Step};
use crate::history::recorded::{Invocation, Outcome, RecordedHistory, RecordedOperation};
use crate::history::spec::{Effect, SequentialSpec};
use crate::history::values::{ABSENT, ValueId};

/// An operation on a counter, with its result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CounterOperation {
    /// Adds this amount, which may be negative.
    Add(i128),
    /// Returned this value.
    Read(i128),
}

/// A counter. Amounts have 64 bits and there are fewer than 2^31 of them, so sums cannot overflow.
pub struct Counter {
    initial: i128,
}

impl Counter {
    /// The counter of `history`.
    pub fn of(history: &RecordedHistory) -> Self {
        Self {
            initial: integer(history, history.initial).unwrap_or(0),
        }
    }

    /// Converts a recorded operation. Returns `None` if it neither observes nor changes the
    /// counter. A read of nil observes the initial value.
    pub fn operation(
        &self,
        history: &RecordedHistory,
        operation: &RecordedOperation,
    ) -> Option<CounterOperation> {
        Some(match (operation.asked, operation.outcome) {
            (Invocation::Add(amount), Outcome::Ok(_) | Outcome::Unknown) => {
                CounterOperation::Add(integer(history, amount)?)
            }
            (Invocation::Read, Outcome::Ok(ABSENT)) => CounterOperation::Read(self.initial),
            (Invocation::Read, Outcome::Ok(value)) => {
                CounterOperation::Read(integer(history, value)?)
            }
            _ => return None,
        })
    }

    /// Whether every read lies between the smallest and the largest sum that it can have seen, and,
    /// if the counter only grows, not below an earlier read. This is necessary for linearizability
    /// but not sufficient, and takes linear time.
    pub fn reads_are_in_bounds(
        &self,
        line: &Partition<'_>,
        operations: &[&CounterOperation],
    ) -> bool {
        let only_grows = !operations
            .iter()
            .any(|operation| matches!(operation, CounterOperation::Add(..0)));
        // Sums of the [negative, positive] amounts that have been called, and that have returned.
        let (mut called, mut returned) = ([0; 2], [0; 2]);
        let mut highest_read = i128::MIN;
        let mut at_call = vec![([0; 2], 0); operations.len()];
        for event in &line.events {
            let (at, is_return) = ((event / 2) as usize, event % 2 == 1);
            match (*operations[at], is_return) {
                (CounterOperation::Add(amount), false) => called[usize::from(amount > 0)] += amount,
                (CounterOperation::Add(amount), true) => {
                    returned[usize::from(amount > 0)] += amount
                }
                (CounterOperation::Read(_), false) => at_call[at] = (returned, highest_read),
                (CounterOperation::Read(value), true) => {
                    let (before, earlier_read) = at_call[at];
                    let bounds = before[1] + called[0]..=before[0] + called[1];
                    if !bounds.contains(&(value - self.initial))
                        || only_grows && value < earlier_read
                    {
                        return false;
                    }
                    highest_read = highest_read.max(value);
                }
            }
        }
        true
    }
}

fn integer(history: &RecordedHistory, value: ValueId) -> Option<i128> {
    let text = std::str::from_utf8(history.values.bytes(value)).ok()?;
    text.parse::<i64>().ok().map(i128::from)
}

impl SequentialSpec for Counter {
    type Operation = CounterOperation;
    type State = i128;

    fn initial(&self) -> i128 {
        self.initial
    }

    fn step(&self, state: &i128, operation: &CounterOperation) -> Option<i128> {
        match *operation {
            CounterOperation::Add(amount) => Some(state + amount),
            CounterOperation::Read(value) => (value == *state).then_some(value),
        }
    }

    fn effect(&self, operation: &CounterOperation) -> Effect {
        match operation {
            CounterOperation::Add(_) => Effect::Total,
            CounterOperation::Read(_) => Effect::Read,
        }
    }
}

/// A counter that applies an add of unknown outcome only to approach the value of a pending read.
///
/// That loses no linearization. Adds commute, so such an add can always wait until just before the
/// next read, and those before one read can be ordered so that each moves towards its value.
/// Without this rule a search tries every combination of them at every dead end.
pub struct CounterMachine<'a> {
    counter: &'a Counter,
    steps: &'a [Step],
    operations: &'a [CounterOperation],
    only_grows: bool,
    prunes: bool,
    /// For each event position, the lowest and the highest value of the pending reads.
    pending_reads: Vec<Option<(i128, i128)>>,
    states: Interner<i128>,
}

impl<'a> CounterMachine<'a> {
    /// The machine for `operations`, which are the steps of `line`.
    pub fn new(
        counter: &'a Counter,
        line: &'a Partition<'_>,
        operations: &'a [CounterOperation],
    ) -> Self {
        let mut pending = BTreeSet::new();
        let mut pending_reads = Vec::with_capacity(line.events.len());
        for event in &line.events {
            let range = pending.first().zip(pending.last());
            pending_reads.push(range.map(|(&(lowest, _), &(highest, _))| (lowest, highest)));
            if let CounterOperation::Read(value) = operations[(event / 2) as usize]
                && !pending.remove(&(value, event / 2))
            {
                pending.insert((value, event / 2));
            }
        }
        let mut states = Interner::default();
        states.intern(counter.initial, |_| 0);
        let only_grows = !operations
            .iter()
            .any(|operation| matches!(operation, CounterOperation::Add(..0)));
        Self {
            counter,
            steps: &line.steps,
            operations,
            only_grows,
            prunes: true,
            pending_reads,
            states,
        }
    }

    fn is_unknown(&self, operation: u32) -> bool {
        self.steps[operation as usize].ret == NO_RETURN
    }

    fn approaches_a_read(&self, from: i128, to: i128, now: u32) -> bool {
        let pending = self.pending_reads.get(now as usize).copied().flatten();
        pending.is_some_and(|(lowest, highest)| match to.cmp(&from) {
            Ordering::Greater if self.only_grows => to <= highest,
            Ordering::Greater => from < highest,
            Ordering::Less => from > lowest,
            Ordering::Equal => false,
        })
    }
}

impl Machine for CounterMachine<'_> {
    fn initial(&self) -> u32 {
        0
    }

    fn step(&mut self, state: u32, operation: u32, now: u32) -> Option<u32> {
        let from = *self.states.get(state);
        let to = self
            .counter
            .step(&from, &self.operations[operation as usize])?;
        if self.prunes && self.is_unknown(operation) && !self.approaches_a_read(from, to, now) {
            return None;
        }
        Some(self.states.intern(to, |_| 0))
    }

    fn effect(&self, operation: u32) -> Effect {
        if self.is_unknown(operation) {
            Effect::Partial
        } else {
            self.counter.effect(&self.operations[operation as usize])
        }
    }

    fn alike(&self, one: u32, other: u32) -> bool {
        self.operations[one as usize] == self.operations[other as usize]
            && self.is_unknown(one) == self.is_unknown(other)
    }

    fn stop_pruning(&mut self) {
        self.prunes = false;
    }

    fn bytes(&self) -> usize {
        self.states.bytes()
    }
}
