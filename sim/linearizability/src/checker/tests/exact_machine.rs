//! A register machine without look-ahead, as a reference for `RegisterMachine`.

use crate::checker::machine::Machine;
use crate::checker::partition::Partition;
use crate::history::recorded::RegisterOperation;
use crate::history::spec::Effect;
use crate::history::values::{ABSENT, ValueId, Values};

/// Replaces each value in `what` by its image under `map`.
pub fn map_values(what: RegisterOperation, map: impl Fn(ValueId) -> ValueId) -> RegisterOperation {
    match what {
        RegisterOperation::Read(value) => RegisterOperation::Read(map(value)),
        RegisterOperation::Differs(value) => RegisterOperation::Differs(map(value)),
        RegisterOperation::Write(value) => RegisterOperation::Write(map(value)),
        RegisterOperation::Append(value) => RegisterOperation::Append(map(value)),
        RegisterOperation::Cas { expected, new } => RegisterOperation::Cas {
            expected: map(expected),
            new: map(new),
        },
    }
}

/// A register whose state is its exact value.
pub struct ExactMachine {
    operations: Vec<RegisterOperation>,
    initial: ValueId,
    values: Values,
}

impl ExactMachine {
    /// Creates the machine for `partition`.
    #[must_use]
    pub fn new(partition: &Partition<'_>) -> Self {
        let mut values = Values::default();
        let numbers: Vec<ValueId> = partition
            .vals
            .iter()
            .map(|value| {
                partition
                    .values
                    .get(*value)
                    .map_or(ABSENT, |(form, bytes)| values.intern(form, bytes))
            })
            .collect();
        let number = |value: ValueId| numbers[value.0 as usize];
        let what = |what| map_values(what, number);
        let operations = partition.steps.iter().map(|step| what(step.what)).collect();
        Self {
            operations,
            initial: number(partition.initial),
            values,
        }
    }
}

impl Machine for ExactMachine {
    fn initial(&self) -> u32 {
        self.initial.0
    }

    fn step(&mut self, state: u32, operation: u32, _now: u32) -> Option<u32> {
        match self.operations[operation as usize] {
            RegisterOperation::Read(value) => (value.0 == state).then_some(state),
            RegisterOperation::Differs(value) => (value.0 != state).then_some(state),
            RegisterOperation::Write(value) => Some(value.0),
            RegisterOperation::Cas { expected, new } => (expected.0 == state).then_some(new.0),
            RegisterOperation::Append(tail) => {
                let whole = [self.values.bytes(ValueId(state)), self.values.bytes(tail)].concat();
                Some(self.values.text(&whole).0)
            }
        }
    }

    fn effect(&self, operation: u32) -> Effect {
        match self.operations[operation as usize] {
            RegisterOperation::Read(_) | RegisterOperation::Differs(_) => Effect::Read,
            RegisterOperation::Write(_) => Effect::Blind,
            RegisterOperation::Append(_) => Effect::Total,
            RegisterOperation::Cas { .. } => Effect::Partial,
        }
    }

    fn alike(&self, one: u32, other: u32) -> bool {
        self.operations[one as usize] == self.operations[other as usize]
    }
}
