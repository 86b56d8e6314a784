//! Tests of the API for user-defined models.

use proptest::prelude::*;

use crate::checker::partition::TimedOperation;
use crate::checker::tests::small_registers::{
    Shape, SmallHistory, brute_force, fast_config, random_operations, small_history,
};
use crate::custom::history::OperationId;
use crate::history::recorded::{NEVER, RegisterOperation};
use crate::history::values::{ABSENT, ValueId};
use crate::{
    Budget, CheckResult, Effect, Exhausted, History, HistoryError, Model, check, check_with_budget,
};

type Value = Option<Vec<u8>>;

#[derive(Clone, PartialEq, Debug)]
enum Request {
    Read,
    /// Asserts that the register does not hold this value.
    Differs(Value),
    Write(Value),
    Append(Vec<u8>),
    Cas(Value, Value),
}

/// One register per key. Only reads have a meaningful output.
struct Registers {
    gives_guarantees: bool,
}

const REGISTERS: Registers = Registers {
    gives_guarantees: false,
};

type RegisterHistory = History<(usize, Request), Value>;

impl Model for Registers {
    type State = Value;
    type Input = (usize, Request);
    type Output = Value;

    fn initial_state(&self) -> Value {
        None
    }

    fn step(&self, state: &Value, input: &Self::Input, output: Option<&Value>) -> Option<Value> {
        match &input.1 {
            Request::Read => (output.is_none_or(|read| read == state)).then(|| state.clone()),
            Request::Differs(value) => (value != state).then(|| state.clone()),
            Request::Write(value) => Some(value.clone()),
            Request::Append(tail) => Some(Some([state.as_deref().unwrap_or(b""), tail].concat())),
            Request::Cas(expected, new) => (expected == state).then(|| new.clone()),
        }
    }

    fn partition_key(&self, input: &Self::Input) -> impl Ord {
        input.0
    }

    fn effect(&self, input: &Self::Input, _output: Option<&Value>) -> Effect {
        match input.1 {
            _ if !self.gives_guarantees => Effect::Partial,
            Request::Read | Request::Differs(_) => Effect::Read,
            Request::Write(_) => Effect::Blind,
            Request::Append(_) => Effect::Total,
            Request::Cas(..) => Effect::Partial,
        }
    }
}

/// Puts each small history on its own key. Also returns the key and times of each operation.
fn combine(keys: &[SmallHistory]) -> (RegisterHistory, Vec<(usize, TimedOperation)>) {
    let (mut history, mut all) = (History::new(), Vec::new());
    for (key, SmallHistory { operations, values }) in keys.iter().enumerate() {
        let value = |id: ValueId| (id != ABSENT).then(|| values.bytes(id).to_vec());
        for timed in operations {
            let (request, output) = match timed.what {
                RegisterOperation::Read(read) => (Request::Read, value(read)),
                RegisterOperation::Differs(other) => (Request::Differs(value(other)), None),
                RegisterOperation::Write(new) => (Request::Write(value(new)), None),
                RegisterOperation::Append(tail) => {
                    (Request::Append(values.bytes(tail).to_vec()), None)
                }
                RegisterOperation::Cas { expected, new } => {
                    (Request::Cas(value(expected), value(new)), None)
                }
            };
            match timed.ret {
                NEVER => history.add_indeterminate((key, request), timed.call),
                ret => history.add_completed((key, request), output, timed.call, ret),
            }
            .unwrap();
            all.push((key, *timed));
        }
    }
    (history, all)
}

/// Asserts that `order` has no duplicates, respects real time and is legal on both keys.
fn assert_legal(history: &RegisterHistory, all: &[(usize, TimedOperation)], order: &[OperationId]) {
    let mut states = [None, None];
    for (position, id) in order.iter().enumerate() {
        let (key, timed) = all[id.index()];
        for earlier in &order[..position] {
            assert_ne!(earlier, id, "duplicate in {order:?}");
            let call = all[earlier.index()].1.call;
            assert!(call <= timed.ret, "{order:?} violates real-time order");
        }
        states[key] = (REGISTERS.step(&states[key], history.input(*id), history.output(*id)))
            .unwrap_or_else(|| panic!("{id} is illegal in {order:?}"));
    }
}

/// Returns whether the operations in `ids` are linearizable if only the `returned` ones must take
/// effect.
fn prefix_is_linearizable(
    small: &SmallHistory,
    all: &[(usize, TimedOperation)],
    ids: &[usize],
    returned: impl Fn(usize) -> bool,
) -> bool {
    let truncated = |id: &usize| TimedOperation {
        ret: if returned(*id) { all[*id].1.ret } else { NEVER },
        ..all[*id].1
    };
    let prefix: Vec<TimedOperation> = ids.iter().map(truncated).collect();
    brute_force(&prefix, &mut small.values.clone(), ABSENT, &mut Vec::new())
}

/// Compares the result on two keys with brute force, and returns whether they are linearizable.
fn agrees_with_brute_force(keys: &[SmallHistory; 2], model: &Registers) -> bool {
    let (history, all) = combine(keys);
    let expected = keys.iter().all(|SmallHistory { operations, values }| {
        brute_force(operations, &mut values.clone(), ABSENT, &mut Vec::new())
    });
    let result = check(model, &history);
    assert_eq!(result.is_linearizable(), expected, "{history:?}");
    let (order, required): (_, Vec<usize>) = match result {
        CheckResult::Linearizable { order } => {
            let completed = (0..all.len()).filter(|id| all[*id].1.ret != NEVER);
            (order, completed.collect())
        }
        CheckResult::NotLinearizable(found) => {
            let last = found.operation.index();
            let (key, end) = (all[last].0, all[last].1.ret);
            let called: Vec<usize> = (0..all.len())
                .filter(|id| all[*id].0 == key && all[*id].1.call <= end)
                .collect();
            let returned = |id: usize| found.pending.iter().all(|other| other.index() != id);
            let earlier = |id: usize| returned(id) && id != last;
            assert!(!prefix_is_linearizable(&keys[key], &all, &called, returned));
            assert!(prefix_is_linearizable(&keys[key], &all, &called, earlier));
            assert!(!found.longest_order.contains(&found.operation), "{found:?}");
            let required = called.into_iter().filter(|id| earlier(*id)).collect();
            (found.longest_order, required)
        }
        CheckResult::Unknown(limit) => panic!("{limit}: {history:?}"),
    };
    assert_legal(&history, &all, &order);
    for id in required {
        let is_present = order.iter().any(|placed| placed.index() == id);
        assert!(is_present, "{order:?} lacks #{id}: {history:?}");
    }
    expected
}

#[test]
fn results_agree_with_brute_force() {
    for shape in [Shape::Register, Shape::Appends, Shape::Unique] {
        let verdicts = std::cell::RefCell::new([0; 2]);
        proptest!(fast_config(3_000), |(first in random_operations(8), second in random_operations(5))| {
            let keys = [small_history(&first, shape, true), small_history(&second, shape, true)];
            for gives_guarantees in [false, true] {
                let verdict = agrees_with_brute_force(&keys, &Registers { gives_guarantees });
                verdicts.borrow_mut()[usize::from(verdict)] += 1;
            }
        });
        let verdicts = verdicts.into_inner();
        assert!(verdicts.iter().all(|count| *count > 600), "{verdicts:?}");
    }
}

fn write(key: usize, byte: u8) -> (usize, Request) {
    (key, Request::Write(Some(vec![byte])))
}

#[test]
fn empty_history_is_linearizable() {
    let result = check(&REGISTERS, &History::new());
    assert_eq!(result, CheckResult::Linearizable { order: Vec::new() });
}

#[test]
fn indeterminate_write_may_take_effect_but_failed_write_may_not() {
    let mut history = History::new();
    let put = history.invoke(write(0, 1));
    let get = history.invoke((0, Request::Read));
    history.complete(get, Some(vec![1])).unwrap();
    let order = vec![put, get];
    let result = check(&REGISTERS, &history);
    assert_eq!(result, CheckResult::Linearizable { order });
    history.fail(put).unwrap();
    assert!(!check(&REGISTERS, &history).is_linearizable());
}

#[test]
fn equal_timestamps_overlap_but_consecutive_events_do_not() {
    let mut history = History::new();
    history.add_completed(write(0, 1), None, 0, 5).unwrap();
    let mut with_event = history.clone();
    (history.add_completed((0, Request::Read), None, 5, 9)).unwrap();
    assert!(check(&REGISTERS, &history).is_linearizable());
    let get = with_event.invoke((0, Request::Read));
    with_event.complete(get, None).unwrap();
    assert!(!check(&REGISTERS, &with_event).is_linearizable());
}

#[test]
fn malformed_events_are_rejected_and_change_nothing() {
    let mut history = History::new();
    let (done, failed) = (history.invoke('a'), history.invoke('b'));
    history.complete(done, 1).unwrap();
    history.fail(failed).unwrap();
    let before = format!("{history:?}");
    for id in [done, failed] {
        let error = Err(HistoryError::AlreadyFinished(id));
        assert_eq!((history.complete(id, 2), history.fail(id)), (error, error));
    }
    let error = Err(HistoryError::NoSuchOperation(done));
    assert_eq!(History::<char, u8>::new().complete(done, 1), error);
    let error = Err(HistoryError::ReturnBeforeCall {
        call_time: 9,
        return_time: 8,
    });
    assert_eq!(history.add_completed('c', 1, 9, 8), error);
    let error = Err(HistoryError::TimeOutOfRange(u64::MAX));
    assert_eq!(history.add_completed('c', 1, 9, u64::MAX), error);
    assert_eq!(history.add_indeterminate('c', u64::MAX), error);
    assert_eq!(format!("{history:?}"), before);
}

/// Returns `count` concurrent appends to key 0, followed by a read of `result`.
fn concurrent_appends(count: u8, result: Vec<u8>) -> RegisterHistory {
    let mut history = History::new();
    for byte in 0..count {
        (history.add_completed((0, Request::Append(vec![byte])), None, 0, 1)).unwrap();
    }
    (history.add_completed((0, Request::Read), Some(result), 2, 3)).unwrap();
    history
}

#[test]
fn depth_first_search_linearizes_a_history_with_a_wide_window() {
    for count in [20, 100] {
        let result = check(&REGISTERS, &concurrent_appends(count, (0..count).collect()));
        let order = (0..=count.into()).map(OperationId).collect();
        assert_eq!(result, CheckResult::Linearizable { order });
    }
}

#[test]
fn exhausted_budget_gives_unknown_unless_another_key_has_a_violation() {
    let mut history = concurrent_appends(20, Vec::new());
    let budget = |steps, bytes| Budget { steps, bytes };
    for (budget, limit) in [
        (budget(10_000, 1 << 30), Exhausted::Steps),
        (budget(1 << 30, 100_000), Exhausted::Bytes),
    ] {
        let result = check_with_budget(&REGISTERS, &history, budget);
        assert_eq!(result, CheckResult::Unknown(limit));
    }
    let get = history.invoke((1, Request::Read));
    history.complete(get, Some(vec![7])).unwrap();
    let result = check_with_budget(&REGISTERS, &history, budget(10_000, 1 << 30));
    assert!(matches!(result, CheckResult::NotLinearizable(found) if found.operation == get));
}

#[test]
fn counterexample_shows_the_operation_the_order_and_pending_operations() {
    let mut history = History::new();
    history.add_completed(write(0, 1), None, 0, 1).unwrap();
    (history.add_indeterminate((0, Request::Read), 2)).unwrap();
    (history.add_completed((0, Request::Read), None, 3, 4)).unwrap();
    let CheckResult::NotLinearizable(found) = check(&REGISTERS, &history) else {
        panic!("the stale read must be detected");
    };
    let expected = "cannot be linearized: #2 (0, Read) -> None\n\
        longest legal order without it:\n  #0 (0, Write(Some([1]))) -> None\n\
        pending when it returned:\n  #1 (0, Read) -> unknown";
    assert_eq!(found.describe(&history), expected);
}
