//! A register state machine that looks ahead in the history to merge equivalent states.
//!
//! All results are known before the search starts, so the last observation of each value is known
//! too. A value that no remaining operation observes is *dead*, and all dead values are one state.
//!
//! With appends, a state matters only as a prefix of a value that will be observed. It is stored as
//! a length and a range in the sorted list of observed values, so strings are never concatenated. A
//! state that is a prefix of no such value is dead.

use crate::checker::machine::Machine;
use crate::checker::memory_accounting::vec_bytes;
use crate::checker::partition::{NO_RETURN, Partition, Step};
use crate::history::recorded::RegisterOperation;
use crate::history::spec::Effect;
use crate::history::table::{IndexTable, mix};
use crate::history::values::{ABSENT, ValueId};

/// The state that represents every value that no remaining operation observes.
const DEAD: u32 = u32::MAX;

/// The state machine of a register, specialised to the operations of one partition.
pub struct RegisterMachine<'a> {
    operations: Operations<'a>,
    initial: u32,
    /// For each state, the position from which it is dead: one past the last return that observes
    /// the state or, with appends, an extension of it.
    dead_from: Vec<u32>,
    /// Whether any operation is a [`RegisterOperation::Differs`].
    differs: bool,
    prefixes: Option<PrefixStates<'a>>,
}

/// The operations, with every value except an appended suffix expressed as a state id.
enum Operations<'a> {
    /// Without appends, value ids are state ids.
    Same(&'a [Step]),
    /// With appends, values are translated to the ids of prefix states.
    Translated(Vec<RegisterOperation>),
}

impl Operations<'_> {
    fn what(&self, operation: u32) -> RegisterOperation {
        match self {
            Self::Same(steps) => steps[operation as usize].what,
            Self::Translated(operations) => operations[operation as usize],
        }
    }
}

impl<'a> RegisterMachine<'a> {
    /// Creates the machine for `partition`.
    pub fn new(partition: &'a Partition<'a>) -> Self {
        let mut observed_until = vec![0; partition.vals.len()];
        let mut differs = false;
        for step in &partition.steps {
            let value = match step.what {
                RegisterOperation::Read(value)
                | RegisterOperation::Cas {
                    expected: value, ..
                } => value,
                RegisterOperation::Differs(value) => {
                    differs = true;
                    value
                }
                RegisterOperation::Write(_) | RegisterOperation::Append(_) => continue,
            };
            let until = &mut observed_until[value.0 as usize];
            *until = step.ret.saturating_add(1).max(*until);
        }
        if !partition.appends {
            let operations = Operations::Same(&partition.steps);
            return Self {
                operations,
                initial: partition.initial.0,
                dead_from: observed_until,
                differs,
                prefixes: None,
            };
        }
        let mut endings = PrefixStates::new(partition, &observed_until);
        let mut death = vec![
            endings
                .range_dead_from(0, endings.sorted.len())
                .max(observed_until[0]),
        ];
        let mut state = |value: ValueId| {
            ValueId(if value == ABSENT {
                0
            } else {
                endings.state_of_value(partition.bytes(value), &mut death)
            })
        };
        let operations = partition
            .steps
            .iter()
            .map(|step| match step.what {
                RegisterOperation::Read(value) => RegisterOperation::Read(state(value)),
                RegisterOperation::Differs(value) => RegisterOperation::Differs(state(value)),
                RegisterOperation::Write(value) => RegisterOperation::Write(state(value)),
                RegisterOperation::Append(value) => RegisterOperation::Append(value),
                RegisterOperation::Cas { expected, new } => RegisterOperation::Cas {
                    expected: state(expected),
                    new: state(new),
                },
            })
            .collect();
        let initial = state(partition.initial).0;
        Self {
            operations: Operations::Translated(operations),
            initial,
            dead_from: death,
            differs,
            prefixes: Some(endings),
        }
    }

    fn live_or_dead(&self, state: u32, now: u32) -> u32 {
        if state != DEAD && self.dead_from[state as usize] > now {
            state
        } else {
            DEAD
        }
    }
}

impl Machine for RegisterMachine<'_> {
    fn initial(&self) -> u32 {
        self.initial
    }

    fn step(&mut self, state: u32, operation: u32, now: u32) -> Option<u32> {
        match self.operations.what(operation) {
            RegisterOperation::Read(value) => (value.0 == state).then_some(state),
            RegisterOperation::Differs(value) => (value.0 != state).then_some(state),
            RegisterOperation::Write(value) => Some(self.live_or_dead(value.0, now)),
            RegisterOperation::Cas { expected, new } => {
                (expected.0 == state).then(|| self.live_or_dead(new.0, now))
            }
            RegisterOperation::Append(tail) => {
                let longer = match &mut self.prefixes {
                    Some(endings) if state != DEAD => {
                        endings.append(state, tail, &mut self.dead_from)
                    }
                    _ => DEAD,
                };
                Some(self.live_or_dead(longer, now))
            }
        }
    }

    fn effect(&self, operation: u32) -> Effect {
        match self.operations.what(operation) {
            RegisterOperation::Read(_) | RegisterOperation::Differs(_) => Effect::Read,
            RegisterOperation::Write(_) => Effect::Blind,
            RegisterOperation::Append(_) => Effect::Total,
            RegisterOperation::Cas { .. } => Effect::Partial,
        }
    }

    fn alike(&self, one: u32, other: u32) -> bool {
        self.operations.what(one) == self.operations.what(other)
    }

    fn settle(&mut self, state: u32, now: u32) -> u32 {
        self.live_or_dead(state, now)
    }

    fn idle(&self, operation: u32, now: u32) -> bool {
        let written = match self.operations.what(operation) {
            RegisterOperation::Write(value) | RegisterOperation::Cas { new: value, .. } => value.0,
            RegisterOperation::Append(_) => return false,
            RegisterOperation::Read(_) | RegisterOperation::Differs(_) => return true,
        };
        // Writing a dead value can only help a `Differs` operation.
        !self.differs && self.live_or_dead(written, now) == DEAD
    }

    fn worst(&self) -> Option<u32> {
        (!self.differs).then_some(DEAD)
    }

    fn bytes(&self) -> usize {
        self.prefixes.as_ref().map_or(0, PrefixStates::bytes)
    }
}

/// The states of a register with appends: prefixes of the observed values.
struct PrefixStates<'a> {
    /// Every observed value, in lexicographic order.
    sorted: Vec<&'a [u8]>,
    /// A range-maximum segment tree over the position from which each value in `sorted` is dead.
    until: Vec<u32>,
    /// For each state, its length and the range of `sorted` that starts with it. State 0 is the
    /// absent value, which appends treat as empty.
    rows: Vec<PrefixRange>,
    by_row: IndexTable,
    /// The bytes of each partition-local value, for looking up appended suffixes.
    suffixes: Vec<&'a [u8]>,
    /// Memoised appends, as (state, suffix, resulting state).
    append_cache: Vec<(u32, u32, u32)>,
    by_append: IndexTable,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct PrefixRange {
    low: usize,
    high: usize,
    len: usize,
}

impl<'a> PrefixStates<'a> {
    fn new(partition: &Partition<'a>, observed_until: &[u32]) -> Self {
        let mut order: Vec<usize> = (1..observed_until.len())
            .filter(|at| observed_until[*at] > 0)
            .collect();
        let all: Vec<&[u8]> = partition
            .vals
            .iter()
            .map(|value| partition.values.bytes(*value))
            .collect();
        order.sort_unstable_by_key(|at| all[*at]);
        let mut until = vec![0; order.len() * 2];
        for (at, value) in order.iter().enumerate() {
            until[order.len() + at] = observed_until[*value];
        }
        for at in (1..order.len()).rev() {
            until[at] = until[at * 2].max(until[at * 2 + 1]);
        }
        let sorted: Vec<&[u8]> = order.iter().map(|at| all[*at]).collect();
        let absent = PrefixRange {
            low: 0,
            high: sorted.len(),
            len: 0,
        };
        Self {
            sorted,
            until,
            rows: vec![absent],
            by_row: IndexTable::default(),
            suffixes: all,
            append_cache: Vec::new(),
            by_append: IndexTable::default(),
        }
    }

    /// Returns the position from which all values in `sorted[low..high]` are dead.
    fn range_dead_from(&self, low: usize, high: usize) -> u32 {
        let size = self.sorted.len();
        let (mut low, mut high, mut longest) = (low + size, high + size, 0);
        while low < high {
            if low % 2 == 1 {
                longest = longest.max(self.until[low]);
                low += 1;
            }
            if high % 2 == 1 {
                high -= 1;
                longest = longest.max(self.until[high]);
            }
            low /= 2;
            high /= 2;
        }
        longest
    }

    /// Returns the subrange of `row` whose values continue with `bytes`.
    fn narrow(&self, row: PrefixRange, bytes: &[u8]) -> PrefixRange {
        let rest = |value: &&'a [u8]| -> &'a [u8] { &value[row.len..] };
        let range = &self.sorted[row.low..row.high];
        let low = range.partition_point(|value| rest(value) < bytes);
        let count = range[low..].partition_point(|value| rest(value).starts_with(bytes));
        PrefixRange {
            low: row.low + low,
            high: row.low + low + count,
            len: row.len + bytes.len(),
        }
    }

    /// Returns the memory used by the states, in bytes.
    fn bytes(&self) -> usize {
        vec_bytes(&self.rows)
            + vec_bytes(&self.append_cache)
            + self.by_row.bytes()
            + self.by_append.bytes()
    }

    fn number(&mut self, row: PrefixRange, death: &mut Vec<u32>) -> u32 {
        if row.low == row.high {
            return DEAD;
        }
        let hash = mix(mix(1, row.low as u64), row.len as u64);
        if let Some(found) = self.by_row.find(hash, |at| self.rows[at as usize] == row) {
            return found;
        }
        let number = u32::try_from(self.rows.len())
            .expect("the search's budget ends long before 2^32 states");
        self.rows.push(row);
        death.push(self.range_dead_from(row.low, row.high));
        self.by_row.insert(hash, number);
        number
    }

    fn state_of_value(&mut self, bytes: &[u8], death: &mut Vec<u32>) -> u32 {
        let row = self.narrow(self.rows[0], bytes);
        self.number(row, death)
    }

    fn append(&mut self, state: u32, tail: ValueId, death: &mut Vec<u32>) -> u32 {
        let hash = mix(u64::from(state), u64::from(tail.0));
        if let Some(found) = self.by_append.find(hash, |at| {
            self.append_cache[at as usize].0 == state && self.append_cache[at as usize].1 == tail.0
        }) {
            return self.append_cache[found as usize].2;
        }
        let row = self.narrow(self.rows[state as usize], self.suffixes[tail.0 as usize]);
        let longer = self.number(row, death);
        self.by_append.insert(
            hash,
            u32::try_from(self.append_cache.len())
                .expect("the search's budget ends long before 2^32 states"),
        );
        self.append_cache.push((state, tail.0, longer));
        longer
    }
}

const _: () = assert!(
    DEAD == NO_RETURN,
    "the searches reserve one sentinel for both"
);
