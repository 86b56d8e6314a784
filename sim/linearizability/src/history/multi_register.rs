//! The sequential specification of registers under multi-key read/write transactions.

use std::collections::BTreeMap;

use crate::history::recorded::{Invocation, Outcome, RecordedOperation};
use crate::history::spec::{Effect, SequentialSpec};
use crate::history::values::{ABSENT, ValueId, Values};

/// One read or write within a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Access {
    /// A read of a key (first field) that returned a value (second field).
    Read(ValueId, ValueId),
    /// A write to a key (first field) of a value (second field).
    Write(ValueId, ValueId),
}

impl Access {
    /// Returns the key that is accessed.
    #[must_use]
    pub fn key(self) -> ValueId {
        match self {
            Self::Read(key, _) | Self::Write(key, _) => key,
        }
    }
}

/// Returns the accesses of a transaction in order, or `None` if the operation neither observes nor
/// changes any register.
#[must_use]
pub fn accesses(operation: &RecordedOperation, values: &Values) -> Option<Vec<Access>> {
    let transaction = match (operation.asked, operation.outcome) {
        (Invocation::Txn(_), Outcome::Ok(answered)) if answered != ABSENT => answered,
        (Invocation::Txn(asked), Outcome::Ok(_) | Outcome::Unknown) => asked,
        _ => return None,
    };
    let access = |part: &ValueId| match *values.members(*part)? {
        [name, key, value] if values.bytes(name) == b"read" => Some(Access::Read(key, value)),
        [_, key, value] => Some(Access::Write(key, value)),
        // A read with an unknown result.
        _ => None,
    };
    let accesses: Vec<Access> = values
        .members(transaction)?
        .iter()
        .filter_map(access)
        .collect();
    let writes = |access: &Access| matches!(access, Access::Write(..));
    let known = operation.outcome != Outcome::Unknown;
    (accesses.iter().any(writes) || known && !accesses.is_empty()).then_some(accesses)
}

/// The estimated size of a `BTreeMap` leaf in bytes, including its share of the inner nodes.
const NODE: usize = 144;

/// The sequential specification of a set of registers that transactions access atomically.
#[derive(Clone, Copy, Debug, Default)]
pub struct MultiRegister {
    /// The initial value of every register.
    pub initial: ValueId,
}

impl SequentialSpec for MultiRegister {
    type Operation = Vec<Access>;
    /// The registers that differ from the initial value, by key.
    type State = BTreeMap<ValueId, ValueId>;

    fn initial(&self) -> BTreeMap<ValueId, ValueId> {
        BTreeMap::new()
    }

    fn step(
        &self,
        state: &BTreeMap<ValueId, ValueId>,
        operation: &Vec<Access>,
    ) -> Option<BTreeMap<ValueId, ValueId>> {
        let mut after = state.clone();
        for access in operation {
            match *access {
                Access::Write(key, value) if value == self.initial => _ = after.remove(&key),
                Access::Write(key, value) => _ = after.insert(key, value),
                Access::Read(key, value) => {
                    if after.get(&key).copied().unwrap_or(self.initial) != value {
                        return None;
                    }
                }
            }
        }
        Some(after)
    }

    fn effect(&self, operation: &Vec<Access>) -> Effect {
        let writes = |access: &Access| matches!(access, Access::Write(..));
        if operation.iter().all(writes) {
            Effect::Total
        } else if operation.iter().any(writes) {
            Effect::Partial
        } else {
            Effect::Read
        }
    }

    fn heap(&self, state: &BTreeMap<ValueId, ValueId>) -> usize {
        // A B-tree node holds up to 11 entries, and every node except the root is at least half
        // full.
        state.len().div_ceil(5) * NODE
    }
}
