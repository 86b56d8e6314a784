//! Small random histories of sets, queues and transactions, and a brute-force checker with its own
//! implementation of those types.
//!
//! The generator runs the operations sequentially and corrupts some results.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::checker::tests::small_registers::RandomOperation;
use crate::history::input::BuiltinModel;
use crate::history::recorded::{Invocation, NEVER, Outcome, RecordedHistory, RecordedOperation};
use crate::history::values::{ABSENT, ValueId, ValueKind};

/// A history and the initial state of its object.
pub struct SmallObjectHistory {
    pub history: RecordedHistory,
    start: State,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum State {
    Queue(VecDeque<ValueId>),
    Set(BTreeSet<ValueId>),
    Registers(BTreeMap<ValueId, ValueId>),
}

/// Builds a history of `model` from `drawn`. With `unique`, each value is enqueued or added once,
/// and a set that is read as a whole has no removes.
pub fn small_object(
    drawn: &[RandomOperation],
    model: BuiltinModel,
    unique: bool,
) -> SmallObjectHistory {
    let mut history = RecordedHistory::default();
    history.keys.push(ABSENT);
    let start = match model {
        BuiltinModel::Queue => State::Queue(VecDeque::new()),
        BuiltinModel::Set => State::Set(BTreeSet::new()),
        _ => State::Registers(BTreeMap::new()),
    };
    // Half of the set histories have whole-set reads.
    let whole = drawn
        .iter()
        .map(|draw| draw.other)
        .fold(0, u8::wrapping_add)
        % 2
        == 0;
    let mut fresh = 0;
    let mut points = Vec::new();
    for (at, draw) in drawn.iter().enumerate() {
        let mut value = |values: &mut crate::history::values::Values, new: bool| {
            let number = if new && unique {
                fresh += 1;
                fresh
            } else {
                1 + draw.value % 3
            };
            values.intern(ValueKind::Other, number.to_string().as_bytes())
        };
        let values = &mut history.values;
        let asked = match (&start, draw.kind) {
            (State::Queue(_), 0..8) => Invocation::Enqueue(value(values, true)),
            (State::Queue(_), _) => Invocation::Dequeue,
            (State::Set(_), 0..7) => Invocation::Add(value(values, true)),
            (State::Set(_), 7..11) if whole => Invocation::Read,
            (State::Set(_), _) if unique && whole => Invocation::Read,
            (State::Set(_), 11..14) => Invocation::Remove(value(values, false)),
            (State::Set(_), _) => Invocation::Contains(value(values, false)),
            (State::Registers(_), _) => Invocation::Txn(transaction(draw, values)),
        };
        points.push((
            u64::from(draw.call) + u64::from(draw.point) % (u64::from(draw.length) + 1),
            at,
        ));
        let times = (u64::from(draw.call), u64::from(draw.call + draw.length));
        let recorded = RecordedOperation::of_first_key(0, asked, Outcome::Unknown, times);
        history.operations.push(recorded);
    }
    points.sort_unstable();
    let mut state = start.clone();
    for (_, at) in points {
        let draw = drawn[at];
        let RecordedOperation { asked, .. } = history.operations[at];
        let before = state.clone();
        if !draw.unknown || draw.other.is_multiple_of(2) {
            run(&mut state, asked, &history);
        }
        // A wrong result comes from the initial state, the state after the operation, or an altered
        // one.
        let seen = match (draw.wrong, draw.point % 3) {
            (false, _) => before,
            (true, 0) => start.clone(),
            (true, 1) => state.clone(),
            (true, _) => shuffled(&before, draw.value, &mut history),
        };
        let outcome = answer(&seen, asked, draw.value.is_multiple_of(2), &mut history);
        let operation = &mut history.operations[at];
        if draw.unknown {
            operation.ret = NEVER;
        } else {
            operation.outcome = outcome;
        }
    }
    SmallObjectHistory { history, start }
}

/// Returns a transaction of one or two accesses to three registers.
fn transaction(draw: &RandomOperation, values: &mut crate::history::values::Values) -> ValueId {
    let [read, write] = ["read", "write"].map(|name| values.text(name.as_bytes()));
    let mut parts = Vec::new();
    for (writes, key, value) in [
        (
            draw.kind.is_multiple_of(2),
            draw.value % 3,
            draw.value / 3 % 3,
        ),
        (
            draw.kind.is_multiple_of(3),
            draw.other % 3,
            draw.other / 3 % 3,
        ),
    ] {
        let key = values.text(&[b'x' + key]);
        let value = values.intern(ValueKind::Other, value.to_string().as_bytes());
        parts.push(if writes {
            values.list(&[write, key, value])
        } else {
            values.list(&[read, key])
        });
        if draw.point.is_multiple_of(2) {
            break;
        }
    }
    values.list(&parts)
}

fn shuffled(state: &State, by: u8, history: &mut RecordedHistory) -> State {
    let value = history
        .values
        .intern(ValueKind::Other, (1 + by % 4).to_string().as_bytes());
    let mut other = state.clone();
    match &mut other {
        State::Queue(queue) => {
            queue.pop_front();
            queue.push_front(value);
        }
        State::Set(set) => {
            if !set.remove(&value) {
                set.insert(value);
            }
        }
        State::Registers(registers) => {
            let key = history.values.text(&[b'x' + by % 3]);
            registers.insert(key, value);
        }
    }
    other
}

/// Returns the accesses of a transaction as (is a write, key, value if known).
fn parts(history: &RecordedHistory, transaction: ValueId) -> Vec<(bool, ValueId, Option<ValueId>)> {
    let part = |part: &ValueId| {
        let part = history.values.members(*part).expect("an access is a list");
        let writes = history.values.bytes(part[0]) == b"write";
        (writes, part[1], part.get(2).copied())
    };
    let parts = history
        .values
        .members(transaction)
        .expect("a transaction is a list");
    parts.iter().map(part).collect()
}

/// Applies the effect of an operation to `state`.
fn run(state: &mut State, asked: Invocation, history: &RecordedHistory) {
    match (state, asked) {
        (State::Queue(queue), Invocation::Enqueue(value)) => queue.push_back(value),
        (State::Queue(queue), Invocation::Dequeue) => _ = queue.pop_front(),
        (State::Set(set), Invocation::Add(value)) => _ = set.insert(value),
        (State::Set(set), Invocation::Remove(value)) => _ = set.remove(&value),
        (State::Registers(registers), Invocation::Txn(transaction)) => {
            for (writes, key, value) in parts(history, transaction) {
                if let (true, Some(value)) = (writes, value) {
                    registers.insert(key, value);
                }
            }
        }
        _ => {}
    }
}

/// Returns the result of an operation in `state`. With `reports_change`, an add or remove reports
/// whether it changed the set.
fn answer(
    state: &State,
    asked: Invocation,
    reports_change: bool,
    history: &mut RecordedHistory,
) -> Outcome {
    let [no, yes] =
        ["false", "true"].map(|truth| history.values.intern(ValueKind::Other, truth.as_bytes()));
    let truth = |truth: bool| Outcome::Ok(if truth { yes } else { no });
    match (state, asked) {
        (State::Queue(queue), Invocation::Dequeue) => {
            Outcome::Ok(queue.front().copied().unwrap_or(ABSENT))
        }
        (State::Set(set), Invocation::Read) => {
            let members: Vec<ValueId> = set.iter().rev().copied().collect();
            Outcome::Ok(history.values.list(&members))
        }
        (State::Set(set), Invocation::Contains(value)) => truth(set.contains(&value)),
        (State::Set(set), Invocation::Add(value)) if reports_change => truth(!set.contains(&value)),
        (State::Set(set), Invocation::Remove(value)) if reports_change => {
            truth(set.contains(&value))
        }
        (State::Registers(registers), Invocation::Txn(transaction)) => {
            let [read, write] = ["read", "write"].map(|name| history.values.text(name.as_bytes()));
            let mut registers = registers.clone();
            let mut seen = Vec::new();
            for (writes, key, value) in parts(history, transaction) {
                if let (true, Some(value)) = (writes, value) {
                    registers.insert(key, value);
                    seen.push(history.values.list(&[write, key, value]));
                } else {
                    let value = registers.get(&key).copied().unwrap_or(ABSENT);
                    seen.push(history.values.list(&[read, key, value]));
                }
            }
            Outcome::Ok(history.values.list(&seen))
        }
        _ => Outcome::Ok(ABSENT),
    }
}

impl SmallObjectHistory {
    /// Returns whether some legal order of `operations` contains all `required` ones.
    pub fn has_order(&self, operations: &[usize], required: &dyn Fn(usize) -> bool) -> bool {
        let mut left = operations.to_vec();
        self.orders(&mut left, required, &self.start)
    }

    /// Returns the history in which the operations that have not `returned` are indeterminate.
    pub fn before(&self, returned: &dyn Fn(usize) -> bool) -> Self {
        let mut history = self.history.clone();
        for (at, operation) in history.operations.iter_mut().enumerate() {
            if !returned(at) {
                operation.outcome = Outcome::Unknown;
            }
        }
        Self {
            history,
            start: self.start.clone(),
        }
    }

    fn orders(
        &self,
        left: &mut Vec<usize>,
        required: &dyn Fn(usize) -> bool,
        state: &State,
    ) -> bool {
        if !left.iter().any(|at| required(*at)) {
            return true;
        }
        let at = |number: usize| &self.history.operations[number];
        for place in 0..left.len() {
            let next = left[place];
            let waits = |other: &usize| required(*other) && at(*other).ret < at(next).call;
            if left.iter().any(waits) {
                continue;
            }
            let Some(after) = self.after(state, at(next)) else {
                continue;
            };
            left.remove(place);
            let found = self.orders(left, required, &after);
            left.insert(place, next);
            if found {
                return true;
            }
        }
        false
    }

    /// Returns the state after `operation`, or `None` if its result is impossible in `state`.
    fn after(&self, state: &State, operation: &RecordedOperation) -> Option<State> {
        let history = &self.history;
        let mut after = state.clone();
        if let Outcome::Ok(answer) = operation.outcome {
            let truth = (answer != ABSENT).then(|| history.values.bytes(answer) == b"true");
            let possible = match (state, operation.asked) {
                (State::Queue(queue), Invocation::Dequeue) => {
                    queue.front().copied().unwrap_or(ABSENT) == answer
                }
                (State::Set(set), Invocation::Read) => {
                    let members = history.values.members(answer).unwrap_or_default();
                    *set == members.iter().copied().collect()
                }
                (State::Set(set), Invocation::Contains(value) | Invocation::Remove(value)) => {
                    truth.is_none_or(|truth| truth == set.contains(&value))
                }
                (State::Set(set), Invocation::Add(value)) => {
                    truth.is_none_or(|truth| truth != set.contains(&value))
                }
                (State::Registers(registers), Invocation::Txn(_)) => {
                    let mut registers = registers.clone();
                    parts(history, answer)
                        .into_iter()
                        .all(|(writes, key, value)| {
                            let value = value.expect("a completed transaction has all its values");
                            if writes {
                                registers.insert(key, value);
                            }
                            registers.get(&key).copied().unwrap_or(ABSENT) == value
                        })
                }
                _ => true,
            };
            if !possible {
                return None;
            }
        }
        run(&mut after, operation.asked, history);
        Some(after)
    }
}
