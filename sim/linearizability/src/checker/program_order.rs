//! Enforces program order when a process calls at the timestamp of its own previous return.
//!
//! Events of different processes with equal timestamps may have happened in any order, but each
//! process is sequential. One event sequence cannot express both facts if two processes do this at
//! the same time: each return would have to precede its own process's next call and follow the
//! other's. So these operations overlap in the event sequence, and a wrapper around the state
//! machine rejects an operation until its predecessor has been linearized.
//!
//! This order is not enforced across parts that are checked separately: different keys, the values
//! of a set that is never read as a whole, and registers that no transaction connects.

use std::collections::BTreeMap;

use crate::checker::machine::{Interner, Machine};
use crate::checker::partition::{NO_RETURN, Partition, ProgramOrder, Step};
use crate::history::recorded::RecordedHistory;
use crate::history::spec::Effect;

/// Returns the program-order constraints among `steps`, which are in call order.
#[must_use]
pub fn program_order_constraints(history: &RecordedHistory, steps: &[Step]) -> ProgramOrder {
    let mut turns = ProgramOrder::new();
    if !history.touching {
        return turns;
    }
    let mut latest = BTreeMap::new();
    for (at, step) in (0u32..).zip(steps) {
        let operation = &history.operations[step.id as usize];
        let before = latest.insert(operation.process, (at, operation.ret));
        if let Some((before, ret)) = before
            && ret == operation.call
        {
            turns.insert(at, before);
        }
    }
    turns
}

/// A [`Machine`] wrapper that rejects an operation until its program-order predecessor is
/// linearized.
pub struct ProgramOrderMachine<'a, K> {
    machine: K,
    steps: &'a [Step],
    turns: &'a ProgramOrder,
    /// For each operation, whether it is the predecessor in some constraint. Empty if there are no
    /// constraints.
    awaited: Vec<bool>,
    /// The states in which a predecessor is linearized but its successor is not: the inner state
    /// and those predecessors, in ascending order. All other states keep the inner machine's id.
    waiting: Interner<(u32, Vec<u32>)>,
}

/// The id of the first state in `ProgramOrderMachine::waiting`. No inner machine has this many states.
const FIRST_WAITING_STATE: u32 = 1 << 31;

impl<'a, K: Machine> ProgramOrderMachine<'a, K> {
    /// Wraps `machine` with the constraints of the partition.
    pub fn new(machine: K, line: &'a Partition<'_>) -> Self {
        let mut awaited = Vec::new();
        for predecessor in line.turns.values() {
            awaited.resize(line.steps.len(), false);
            awaited[*predecessor as usize] = true;
        }
        Self {
            machine,
            steps: &line.steps,
            turns: &line.turns,
            awaited,
            waiting: Interner::default(),
        }
    }

    /// Splits a state into the inner state and the linearized predecessors.
    fn split_state(&self, state: u32) -> (u32, Vec<u32>) {
        if (FIRST_WAITING_STATE..NO_RETURN).contains(&state) {
            self.waiting.get(state - FIRST_WAITING_STATE).clone()
        } else {
            (state, Vec::new())
        }
    }

    fn number(&mut self, state: u32, taken: Vec<u32>) -> u32 {
        if taken.is_empty() {
            return state;
        }
        let heap = |(_, taken): &(u32, Vec<u32>)| taken.capacity() * size_of::<u32>();
        FIRST_WAITING_STATE + self.waiting.intern((state, taken), heap)
    }

    fn is_awaited(&self, operation: u32) -> bool {
        self.awaited.get(operation as usize) == Some(&true)
    }

    fn is_constrained(&self, operation: u32) -> bool {
        self.turns.contains_key(&operation) || self.is_awaited(operation)
    }
}

impl<K: Machine> Machine for ProgramOrderMachine<'_, K> {
    fn initial(&self) -> u32 {
        self.machine.initial()
    }

    fn step(&mut self, state: u32, operation: u32, now: u32) -> Option<u32> {
        let (state, mut taken) = self.split_state(state);
        if let Some(before) = self.turns.get(&operation)
            && self.steps[*before as usize].ret >= now
        {
            taken.remove(taken.binary_search(before).ok()?);
        }
        let state = self.machine.step(state, operation, now)?;
        if self.is_awaited(operation) {
            taken.insert(taken.partition_point(|other| *other < operation), operation);
        }
        Some(self.number(state, taken))
    }

    fn effect(&self, operation: u32) -> Effect {
        if self.is_constrained(operation) {
            Effect::Partial
        } else {
            self.machine.effect(operation)
        }
    }

    fn alike(&self, one: u32, other: u32) -> bool {
        !self.is_constrained(one) && !self.is_constrained(other) && self.machine.alike(one, other)
    }

    fn settle(&mut self, state: u32, now: u32) -> u32 {
        let (state, mut taken) = self.split_state(state);
        taken.retain(|operation| self.steps[*operation as usize].ret >= now);
        let state = self.machine.settle(state, now);
        self.number(state, taken)
    }

    fn idle(&self, operation: u32, now: u32) -> bool {
        self.machine.idle(operation, now)
    }

    fn stop_pruning(&mut self) {
        self.machine.stop_pruning();
    }

    fn worst(&self) -> Option<u32> {
        self.machine.worst()
    }

    fn bytes(&self) -> usize {
        self.machine.bytes() + self.waiting.bytes()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use proptest::test_runner::TestRunner;

    use super::*;
    use crate::checker::budget::Budget;
    use crate::checker::check::{Verdict, check};
    use crate::checker::explanation::explain;
    use crate::checker::models::check_model;
    use crate::checker::tests::registers::recorded;
    use crate::checker::tests::small_registers::{
        RandomOperation, Shape, fast_config, random_operations, small_history,
    };
    use crate::history::input::{BuiltinModel, Format, read};
    use crate::history::recorded::{NEVER, RegisterOperation};
    use crate::history::values::{ABSENT, ValueId};

    /// A process, its call and return times, the function, the argument and the result.
    type ProcessOperation<'a> = (u32, [u64; 2], &'a str, &'a str, &'a str);

    fn linearizable(model: BuiltinModel, all: &[ProcessOperation<'_>]) -> bool {
        let mut lines = String::new();
        for (process, [call, ret], f, asked, answered) in all {
            for (kind, value, time) in [("invoke", asked, call), ("ok", answered, ret)] {
                lines += &format!(
                    "{{:process {process}, :type :{kind}, :f :{f}, :value {value}, :time {time}}}\n"
                );
            }
        }
        let history = read(lines.as_bytes(), Format::Jepsen, model).expect("a history");
        let (report, why) = check_model(&history, model, Budget::default());
        let linearizable = report.verdict == Verdict::Linearizable;
        assert_eq!(why.is_none(), linearizable, "{report:?}");
        linearizable
    }

    #[test]
    fn program_order_holds_at_equal_timestamps() {
        let [one, two] = [
            (0, [1, 2], "write", "1", "1"),
            (0, [2, 2], "write", "2", "2"),
        ];
        let three = (0, [2, 3], "write", "3", "3");
        let reads = |value| {
            let read = (0, [4, 5], "read", "nil", value);
            linearizable(BuiltinModel::Register, &[one, two, three, read])
        };
        assert_eq!(["1", "2", "3"].map(reads), [false, false, true]);
        let contains = |value| {
            let contains = (0, [2, 3], "contains", "1", value);
            let add = (0, [1, 2], "add", "1", "1");
            linearizable(BuiltinModel::Set, &[add, contains])
        };
        assert_eq!(["false", "true"].map(contains), [false, true]);
    }

    #[test]
    fn different_processes_are_concurrent_at_equal_timestamps() {
        let writes = [
            (0, [1, 5], "write", "1", "1"),
            (0, [5, 6], "write", "2", "2"),
        ];
        let reads = [
            (1, [1, 5], "read", "nil", "2"),
            (1, [5, 6], "read", "nil", "2"),
        ];
        // The order of the lines must not matter.
        for all in [[writes, reads], [reads, writes]] {
            let mut all = all.concat();
            assert!(linearizable(BuiltinModel::Register, &all));
            all.push((0, [6, 6], "read", "nil", "1"));
            assert!(!linearizable(BuiltinModel::Register, &all));
        }
    }

    /// Assigns the operations to three clients that often call at the time of their last return.
    /// After an indeterminate operation, a client continues as a new process.
    fn assign_to_three_clients(drawn: &[RandomOperation]) -> (Vec<RandomOperation>, Vec<u32>) {
        let mut processes = [(0, 0), (0, 1), (0, 2)];
        let mut fresh = 3;
        let moved = |draw: &RandomOperation| {
            let (free, process) = &mut processes[usize::from(draw.call % 3)];
            let (call, length) = (*free + draw.length % 2, draw.length / 2);
            let owner = *process;
            *free = call + length;
            if draw.unknown {
                *process = fresh;
                fresh += 1;
            }
            let moved = RandomOperation {
                call,
                length,
                ..*draw
            };
            (moved, owner)
        };
        drawn.iter().map(moved).unzip()
    }

    /// Returns whether the operations in `left` are linearizable, by brute force.
    fn has_order(history: &RecordedHistory, left: &mut Vec<usize>, state: ValueId) -> bool {
        let at = |number: usize| &history.operations[number];
        if left.iter().all(|number| at(*number).ret == NEVER) {
            return true;
        }
        for place in 0..left.len() {
            let number = left[place];
            let next = at(number);
            let waits = |other: &usize| {
                at(*other).ret < next.call || *other < number && at(*other).process == next.process
            };
            let after = match next.register_operation() {
                _ if left.iter().any(waits) => continue,
                Some(RegisterOperation::Read(value)) if value == state => state,
                Some(RegisterOperation::Write(value)) => value,
                Some(RegisterOperation::Cas { expected, new }) if expected == state => new,
                _ => continue,
            };
            left.remove(place);
            let found = has_order(history, left, after);
            left.insert(place, number);
            if found {
                return true;
            }
        }
        false
    }

    #[test]
    fn program_order_agrees_with_brute_force() {
        for shape in [Shape::Register, Shape::Unique] {
            // Counts of histories: linearizable, not linearizable, and violating only program
            // order.
            let seen = RefCell::new([0; 3]);
            let mut runner = TestRunner::new(fast_config(10_000));
            let tried = runner.run(&random_operations(8), |drawn| {
                let (drawn, processes) = assign_to_three_clients(&drawn);
                let small = small_history(&drawn, shape, true);
                let Some(mut history) = recorded(&small.operations, &small.values) else {
                    return Ok(());
                };
                for (operation, timed) in history.operations.iter_mut().zip(&small.operations) {
                    operation.process = processes[timed.id as usize];
                }
                let mut found = [false, true].map(|touching| {
                    history.touching = touching;
                    check(&history, Budget::default()).verdict == Verdict::Linearizable
                });
                let mut all = (0..history.operations.len()).collect();
                let truth = has_order(&history, &mut all, ABSENT);
                proptest::prop_assert_eq!(found[1], truth, "{:?}", history.operations);
                let why = explain(&history, 0, Budget::default());
                proptest::prop_assert_eq!(why.is_none(), truth);
                found[0] &= !truth;
                let mut seen = seen.borrow_mut();
                seen[usize::from(!truth)] += 1;
                seen[2] += u32::from(found[0]);
                Ok(())
            });
            if let Err(error) = tried {
                panic!("{shape:?}: {error}");
            }
            let seen = seen.into_inner();
            assert!(seen.iter().all(|seen| *seen > 0), "{shape:?} {seen:?}");
        }
    }
}
