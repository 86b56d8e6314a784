//! The steps of the transactions of a history.

use std::ops::Range;

use crate::history::multi_register::{Access, accesses};
use crate::history::recorded::RecordedHistory;
use crate::history::values::{ABSENT, ValueId};

/// The kind of object that transactions read and write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Workload {
    /// A write appends to a list, and a read returns the whole list.
    ListAppend,
    /// A write replaces the value of a register.
    Register,
}

/// One read or write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Step {
    /// The key.
    pub key: ValueId,
    /// What the step does.
    pub kind: StepKind,
}

/// The action of a [`Step`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StepKind {
    /// Writes or appends this value.
    Write(ValueId),
    /// A read whose result is unknown.
    Read,
    /// A read that has returned the [elements](Transactions::result) from the first index up to the second.
    Returned(u32, u32),
}

/// The steps of each operation of a [`RecordedHistory`], stored compactly.
#[derive(Clone, Debug)]
pub struct Transactions {
    /// The kind of object.
    pub workload: Workload,
    steps: Vec<Step>,
    /// The index of each transaction's first step, and then the number of steps.
    starts: Vec<u32>,
    elements: Vec<ValueId>,
}

impl Transactions {
    /// Creates a table without transactions.
    #[must_use]
    pub fn new(workload: Workload) -> Self {
        let (steps, starts, elements) = (Vec::new(), vec![0], Vec::new());
        Self {
            workload,
            steps,
            starts,
            elements,
        }
    }

    /// Returns the transactions of a history of the `multi-register` model.
    pub(crate) fn of_multi_register(history: &RecordedHistory) -> Self {
        let mut all = Self::new(Workload::Register);
        for operation in &history.operations {
            for access in accesses(operation, &history.values).unwrap_or_default() {
                let (key, kind) = match access {
                    Access::Write(key, value) => (key, StepKind::Write(value)),
                    Access::Read(key, value) => (key, all.store([value])),
                };
                all.steps.push(Step { key, kind });
            }
            all.push([]);
        }
        all
    }

    /// Adds the steps of the history's next operation.
    pub fn push(&mut self, steps: impl IntoIterator<Item = Step>) {
        self.steps.extend(steps);
        self.starts.push(self.steps.len() as u32);
    }

    /// Sets the result of the read at index `step`: the elements of a list, or the one value of a register.
    pub fn set_result(&mut self, step: u32, result: impl IntoIterator<Item = ValueId>) {
        self.steps[step as usize].kind = self.store(result);
    }

    fn store(&mut self, result: impl IntoIterator<Item = ValueId>) -> StepKind {
        let start = self.elements.len() as u32;
        self.elements.extend(result);
        StepKind::Returned(start, self.elements.len() as u32)
    }

    /// Makes the result unknown of each read that has returned nil or an empty list.
    pub fn forget_nil_reads(&mut self) {
        for step in 0..self.steps.len() {
            if matches!(self.result(step as u32), Some([] | [ABSENT])) {
                self.steps[step].kind = StepKind::Read;
            }
        }
    }

    /// Returns the steps of all transactions, in order.
    #[must_use]
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Returns the indexes of the steps of `transaction`.
    #[must_use]
    pub fn steps_of(&self, transaction: u32) -> Range<u32> {
        self.starts[transaction as usize]..self.starts[transaction as usize + 1]
    }

    /// Returns the transaction that has the step at index `step`.
    #[must_use]
    pub fn owner(&self, step: u32) -> u32 {
        self.starts.partition_point(|start| *start <= step) as u32 - 1
    }

    /// Returns what the step at index `step` has read, if that is known.
    #[must_use]
    pub fn result(&self, step: u32) -> Option<&[ValueId]> {
        match self.steps[step as usize].kind {
            StepKind::Returned(start, end) => Some(&self.elements[start as usize..end as usize]),
            StepKind::Write(_) | StepKind::Read => None,
        }
    }

    /// Returns the memory in use, in bytes.
    #[cfg(feature = "readers")]
    pub(crate) const fn memory_bytes(&self) -> usize {
        self.steps.len() * size_of::<Step>()
            + (self.starts.len() + self.elements.len()) * size_of::<u32>()
    }
}
