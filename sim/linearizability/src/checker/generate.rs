//! Generates large linearizable histories for tests and benchmarks, deterministically.
//!
//! At each tick a random client advances by one phase: call, take effect, or return. The history is
//! therefore linearizable, and most clients have a pending operation at any time.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use crate::history::recorded::{
    Invocation, LogPosition, NEVER, Outcome, RecordedHistory, RecordedOperation,
};
use crate::history::values::{ABSENT, ValueId, ValueKind, Values};

/// The parameters of a generated history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HistoryShape {
    /// The number of operations.
    pub operations: usize,
    /// The number of concurrent clients.
    pub clients: u32,
    /// The number of keys.
    pub keys: u32,
    /// The number of distinct values to write, or `None` to make every write unique.
    pub values: Option<u32>,
    /// The percentage of writes. Operations that are not writes, `swaps` or `appends` are reads.
    pub writes: u32,
    /// The percentage of compare-and-sets.
    pub swaps: u32,
    /// The percentage of appends.
    pub appends: u32,
    /// The number of indeterminate writes and compare-and-sets, spread evenly over the history.
    /// Half of them take effect, some much later.
    pub unknown: usize,
    /// Whether a failed compare-and-set omits the value that it found.
    pub mute: bool,
    /// Whether operations carry their log position.
    pub places: bool,
    /// The seed of the RNG.
    pub seed: u64,
}

impl HistoryShape {
    /// Returns a shape with one key, half reads and half writes of unique values.
    pub const fn new(operations: usize, clients: u32) -> Self {
        Self {
            operations,
            clients,
            keys: 1,
            values: None,
            writes: 50,
            swaps: 0,
            appends: 0,
            unknown: 0,
            mute: false,
            places: false,
            seed: 1,
        }
    }
}

/// The phase of a client, with the index of its operation.
#[derive(Clone, Copy)]
enum Phase {
    Idle,
    Called(usize),
    Done(usize),
}

struct Generator {
    shape: HistoryShape,
    rng: ChaCha8Rng,
    history: RecordedHistory,
    /// The current value of each key.
    states: Vec<ValueId>,
    time: u64,
    slot: u64,
    written: u32,
    /// The indeterminate operations that may still take effect.
    undecided: Vec<usize>,
}

/// Generates a linearizable history of the given shape.
pub fn generate(shape: HistoryShape) -> RecordedHistory {
    let mut history = RecordedHistory::default();
    history.operations.reserve_exact(shape.operations);
    for key in 0..shape.keys {
        let name = if shape.keys == 1 {
            ABSENT
        } else {
            history.values.text(format!("k{key}").as_bytes())
        };
        history.keys.push(name);
    }
    let rng = ChaCha8Rng::seed_from_u64(shape.seed);
    let states = vec![ABSENT; shape.keys as usize];
    Generator {
        shape,
        rng,
        history,
        states,
        time: 0,
        slot: 0,
        written: 0,
        undecided: Vec::new(),
    }
    .run()
}

impl Generator {
    fn below(&mut self, range: u32) -> u32 {
        u32::try_from((u64::from(self.rng.next_u32()) * u64::from(range)) >> 32)
            .expect("a number below 2^32")
    }

    fn run(mut self) -> RecordedHistory {
        let mut phases = vec![Phase::Idle; self.shape.clients as usize];
        let mut processes: Vec<u32> = (0..self.shape.clients).collect();
        self.history.processes = (0..i64::from(self.shape.clients)).collect();
        let every = self
            .shape
            .operations
            .checked_div(self.shape.unknown)
            .unwrap_or(usize::MAX);
        let mut due = every / 2;
        loop {
            let client = self.below(self.shape.clients) as usize;
            self.time += 1;
            phases[client] = match phases[client] {
                Phase::Idle if self.history.operations.len() == self.shape.operations => {
                    if phases.iter().all(|phase| matches!(phase, Phase::Idle)) {
                        break;
                    }
                    Phase::Idle
                }
                Phase::Idle => Phase::Called(self.call(processes[client])),
                Phase::Called(at)
                    if at >= due
                        && matches!(
                            self.history.operations[at].asked,
                            Invocation::Write(_) | Invocation::Cas { .. }
                        ) =>
                {
                    due = due.saturating_add(every);
                    self.undecided.push(at);
                    processes[client] = u32::try_from(self.history.processes.len())
                        .expect("processes have 32-bit numbers");
                    self.history.processes.push(i64::from(processes[client]));
                    Phase::Idle
                }
                Phase::Called(at) => {
                    self.take_effect(at);
                    Phase::Done(at)
                }
                Phase::Done(at) => {
                    self.history.operations[at].ret = self.time;
                    Phase::Idle
                }
            };
            if !self.undecided.is_empty() && self.below(64) == 0 {
                self.resolve_undecided();
            }
        }
        self.history.values.seal();
        self.history
    }

    fn call(&mut self, process: u32) -> usize {
        let kind = self.below(100);
        let HistoryShape {
            writes,
            swaps,
            appends,
            keys,
            ..
        } = self.shape;
        let key = self.below(keys);
        let asked = if kind < writes {
            Invocation::Write(self.value())
        } else if kind < writes + swaps {
            let new = self.value();
            let expected = match self.shape.values {
                Some(values) => {
                    let any = self.below(values);
                    number(&mut self.history.values, any)
                }
                None => self.states[key as usize],
            };
            Invocation::Cas { expected, new }
        } else if kind < writes + swaps + appends {
            Invocation::Append(self.value())
        } else {
            Invocation::Read
        };
        let unknown = RecordedOperation {
            call: self.time,
            ret: NEVER,
            place: None,
            asked,
            outcome: Outcome::Unknown,
            process,
            key,
            lines: [0; 2],
        };
        self.history.operations.push(unknown);
        self.history.operations.len() - 1
    }

    fn value(&mut self) -> ValueId {
        let value = match self.shape.values {
            Some(values) => self.below(values),
            None => {
                self.written += 1;
                self.written
            }
        };
        if self.shape.appends > 0 {
            self.history.values.text(format!("{value}.").as_bytes())
        } else {
            number(&mut self.history.values, value)
        }
    }

    fn take_effect(&mut self, at: usize) {
        let operation = &mut self.history.operations[at];
        let state = &mut self.states[operation.key as usize];
        let before = *state;
        operation.outcome = match operation.asked {
            Invocation::Cas { expected, .. } if expected != before && self.shape.mute => {
                Outcome::Fail
            }
            Invocation::Read => Outcome::Ok(before),
            Invocation::Cas { expected, .. } if expected != before => Outcome::Saw(before),
            _ => Outcome::Ok(ABSENT),
        };
        match (operation.asked, operation.outcome) {
            (Invocation::Read, _) | (_, Outcome::Saw(_) | Outcome::Fail) => {
                operation.place = Some(LogPosition::after(self.slot));
            }
            (Invocation::Write(value) | Invocation::Cas { new: value, .. }, _) => *state = value,
            (Invocation::Delete, _) => *state = ABSENT,
            (Invocation::Append(tail), _) => {
                let whole = [
                    self.history.values.bytes(before),
                    self.history.values.bytes(tail),
                ]
                .concat();
                *state = self.history.values.text(&whole);
            }
            (other, _) => unreachable!("{other:?} is not generated"),
        }
        if operation.place.is_none() {
            self.slot += 1;
            operation.place = Some(LogPosition::new(self.slot, 0));
        }
        if !self.shape.places {
            operation.place = None;
        }
    }

    fn resolve_undecided(&mut self) {
        let range = u32::try_from(self.undecided.len()).expect("fewer than 2^32 operations");
        let at = self.below(range) as usize;
        let operation = self.undecided.swap_remove(at);
        if self.below(2) == 0 {
            self.take_effect(operation);
            self.history.operations[operation].outcome = Outcome::Unknown;
        }
    }
}

fn number(values: &mut Values, number: u32) -> ValueId {
    values.intern(ValueKind::Other, number.to_string().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::budget::Budget;
    use crate::checker::check::{Verdict, check};

    #[test]
    fn generated_history_is_linearizable_and_deterministic() {
        for (values, appends, unknown) in [(None, 0, 5), (Some(3), 0, 0), (None, 20, 0)] {
            let shape = HistoryShape {
                values,
                appends,
                unknown,
                swaps: 10,
                writes: 30,
                keys: 2,
                places: true,
                ..HistoryShape::new(500, 6)
            };
            let (history, again) = (generate(shape), generate(shape));
            assert_eq!(history.operations, again.operations);
            assert_eq!(history.operations.len(), 500);
            assert_eq!(
                history
                    .operations
                    .iter()
                    .filter(|operation| operation.outcome == Outcome::Unknown)
                    .count(),
                unknown
            );
            let report = check(&history, Budget::default());
            assert_eq!(
                (report.verdict, report.methods[0], report.log),
                (Verdict::Linearizable, 2, None)
            );
        }
    }
}
