//! Checks a history of any built-in model: registers, sets, queues, counters and transactions.
//!
//! Linearizability is local (Herlihy and Wing), so a history is split into independent parts. A set
//! that is never read as a whole has one part per value. Registers under transactions have one part
//! per group that transactions connect. The check first looks for results that no operation can
//! have produced. It then decides each part with the model's fast path, or else with both searches.

use crate::checker::breadth_first::{Remember, SearchResult, search};
use crate::checker::budget::Budget;
use crate::checker::check::{KeyIndex, Report, Verdict, check, check_keys_in_rounds};
use crate::checker::contradiction::Contradiction;
use crate::checker::counter::{Counter, CounterMachine, CounterOperation};
use crate::checker::explanation::{
    Explanation, FailurePoint, bisect_shortest_prefix, explain, find_failure_point,
};
use crate::checker::garbage_reads::{ValueUse, find_garbage_read};
use crate::checker::machine::{DynMachine, Interner, Machine, SpecMachine};
use crate::checker::partition::{Partition, TimedOperation, ValueRenumbering};
use crate::checker::pipeline::{
    Algorithms, Method, PartitionReport, PartitionVerdict, check_by_search,
};
use crate::checker::program_order::{ProgramOrderMachine, program_order_constraints};
use crate::checker::{queue_order, set_order};
use crate::history::data_type::BuiltinModel;
use crate::history::multi_register::{Access, MultiRegister, accesses};
use crate::history::queue::{Queue, QueueOperation};
use crate::history::recorded::{
    Invocation, NEVER, Outcome, RecordedHistory, RecordedOperation, RegisterOperation,
};
use crate::history::set::{Set, SetOperation};
use crate::history::spec::{Effect, SequentialSpec};
use crate::history::values::{ABSENT, ValueId};
use crate::isolation::{self, IsolationVerdict, Level, Transactions};

/// Checks a history of a model, and explains why if it is not linearizable.
#[must_use]
pub fn check_model(
    history: &RecordedHistory,
    model: BuiltinModel,
    budget: Budget,
) -> (Report, Option<Explanation>) {
    check_in_detail(history, model, budget, Detail::Explanation)
}

/// Checks a history without the cost of an explanation.
#[cfg(feature = "readers")]
pub(super) fn verdict(
    history: &RecordedHistory,
    data_type: BuiltinModel,
    budget: Budget,
) -> Verdict {
    check_in_detail(history, data_type, budget, Detail::Verdict)
        .0
        .verdict
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Detail {
    #[cfg(feature = "readers")]
    Verdict,
    Explanation,
}

fn check_in_detail(
    history: &RecordedHistory,
    data_type: BuiltinModel,
    budget: Budget,
    detail: Detail,
) -> (Report, Option<Explanation>) {
    match data_type {
        BuiltinModel::Register | BuiltinModel::KeyValue | BuiltinModel::Mutex => {
            let report = check(history, budget);
            let explanation = match report.verdict {
                Verdict::NotLinearizable { key } if detail == Detail::Explanation => {
                    explain(history, key, budget)
                }
                _ => None,
            };
            (report, explanation)
        }
        BuiltinModel::Set => check_object(&Set, history, budget, detail),
        BuiltinModel::Queue => check_object(&Queue, history, budget, detail),
        BuiltinModel::Counter => check_object(&Counter::of(history), history, budget, detail),
        BuiltinModel::MultiRegister => {
            let (initial, transactions) =
                (history.initial, Transactions::of_multi_register(history));
            let verdict =
                isolation::check(history, &transactions, Level::STRICT_SERIALIZABLE, budget);
            if verdict == IsolationVerdict::Valid {
                return (Report::linearizable(Method::Unique), None);
            }
            // Only the search takes repeated values, and explains a violation by its shortest prefix.
            match (
                check_object(&MultiRegister { initial }, history, budget, detail),
                verdict,
            ) {
                (
                    (
                        Report {
                            verdict: Verdict::Unknown { key, .. },
                            ..
                        },
                        _,
                    ),
                    IsolationVerdict::Invalid(_),
                ) => (Report::violation(key, Method::Unique), None),
                (searched, _) => searched,
            }
        }
    }
}

/// A built-in data type, with the hooks that its checker needs.
trait BuiltinObject: SequentialSpec + Sized {
    /// Whether a refutation by [`BuiltinObject::decide`] also identifies the shortest failing prefix.
    const DECIDES_EVERY_PREFIX: bool = true;

    /// Converts a recorded operation. Returns `None` if it neither observes nor changes the state.
    fn operation_of(
        &self,
        history: &RecordedHistory,
        operation: &RecordedOperation,
    ) -> Option<Self::Operation>;

    /// Appends to `uses` the values that `operation` produces, observes or consumes.
    fn uses(&self, operation: &Self::Operation, uses: &mut Vec<ValueUse>);

    /// Returns the independent part that each operation belongs to. Parts are numbered densely.
    fn parts(&self, history: &RecordedHistory) -> Vec<u32> {
        history
            .operations
            .iter()
            .map(|operation| operation.key)
            .collect()
    }

    /// The machine that searches run for `operations`, which are the steps of `line`.
    fn machine<'m>(
        &'m self,
        _line: &'m Partition<'_>,
        operations: &'m [Self::Operation],
    ) -> impl Machine {
        SpecMachine::new(self, operations.iter().collect())
    }

    /// Returns whether `part` is linearizable, or `None` if the fast path cannot decide it.
    fn decide(
        &self,
        history: &RecordedHistory,
        part: &Partition<'_>,
        operations: &[&Self::Operation],
    ) -> Option<bool>;
}

impl BuiltinObject for Queue {
    fn operation_of(
        &self,
        _history: &RecordedHistory,
        operation: &RecordedOperation,
    ) -> Option<QueueOperation> {
        QueueOperation::of(operation)
    }

    fn uses(&self, operation: &QueueOperation, uses: &mut Vec<ValueUse>) {
        match *operation {
            QueueOperation::Enqueue(value) => uses.push(ValueUse::Stores(ABSENT, value)),
            QueueOperation::Dequeue(value) => uses.push(ValueUse::Removes(ABSENT, value)),
            QueueOperation::Empty | QueueOperation::Take => {}
        }
    }

    fn decide(
        &self,
        history: &RecordedHistory,
        part: &Partition<'_>,
        operations: &[&QueueOperation],
    ) -> Option<bool> {
        let continues_drain = |id| history.continues_drain(id);
        queue_order::decide(&part.steps, operations, part.events.len(), continues_drain)
    }
}

impl BuiltinObject for Counter {
    const DECIDES_EVERY_PREFIX: bool = false;

    fn operation_of(
        &self,
        history: &RecordedHistory,
        operation: &RecordedOperation,
    ) -> Option<CounterOperation> {
        self.operation(history, operation)
    }

    fn uses(&self, _operation: &CounterOperation, _uses: &mut Vec<ValueUse>) {}

    fn machine<'m>(
        &'m self,
        line: &'m Partition<'_>,
        operations: &'m [CounterOperation],
    ) -> impl Machine {
        CounterMachine::new(self, line, operations)
    }

    fn decide(
        &self,
        _history: &RecordedHistory,
        part: &Partition<'_>,
        operations: &[&CounterOperation],
    ) -> Option<bool> {
        (!self.reads_are_in_bounds(part, operations)).then_some(false)
    }
}

impl BuiltinObject for Set {
    fn operation_of(
        &self,
        history: &RecordedHistory,
        operation: &RecordedOperation,
    ) -> Option<SetOperation> {
        SetOperation::of(operation, &history.values)
    }

    fn uses(&self, operation: &SetOperation, uses: &mut Vec<ValueUse>) {
        match operation {
            SetOperation::Read(members) => {
                uses.extend(
                    members
                        .iter()
                        .map(|value| ValueUse::Observes(ABSENT, *value)),
                );
            }
            SetOperation::Has(value, true) | SetOperation::Take(value) => {
                uses.push(ValueUse::Observes(ABSENT, *value));
            }
            SetOperation::Add(value) | SetOperation::Insert(value) => {
                uses.push(ValueUse::Stores(ABSENT, *value));
            }
            SetOperation::Has(_, false) | SetOperation::Remove(_) => {}
        }
    }

    fn parts(&self, history: &RecordedHistory) -> Vec<u32> {
        let mut whole = vec![false; history.keys.len()];
        for operation in &history.operations {
            let has_result = !matches!(operation.outcome, Outcome::Fail | Outcome::Unknown);
            whole[operation.key as usize] |= operation.asked == Invocation::Read && has_result;
        }
        let mut numbers = Interner::default();
        let part = |operation: &RecordedOperation| {
            let value = match operation.asked {
                Invocation::Add(value)
                | Invocation::Remove(value)
                | Invocation::Contains(value) => value,
                _ => ABSENT,
            };
            let is_per_value = !whole[operation.key as usize];
            let value = if is_per_value { value } else { ABSENT };
            numbers.intern((operation.key, value.0 as usize), |_| 0)
        };
        history.operations.iter().map(part).collect()
    }

    fn decide(
        &self,
        _history: &RecordedHistory,
        part: &Partition<'_>,
        operations: &[&SetOperation],
    ) -> Option<bool> {
        set_order::decide(&part.steps, operations)
    }
}

impl BuiltinObject for MultiRegister {
    fn operation_of(
        &self,
        history: &RecordedHistory,
        operation: &RecordedOperation,
    ) -> Option<Vec<Access>> {
        accesses(operation, &history.values)
    }

    fn uses(&self, operation: &Vec<Access>, uses: &mut Vec<ValueUse>) {
        // The values that this transaction has read or written so far, latest last.
        let mut known: Vec<(ValueId, ValueId)> = Vec::new();
        for access in operation {
            let key = access.key();
            let own = known.iter().rfind(|(other, _)| *other == key);
            match (*access, own) {
                (Access::Write(_, value), _) => {
                    uses.push(ValueUse::Stores(key, value));
                    known.push((key, value));
                }
                (Access::Read(_, value), Some((_, own))) if *own != value => {
                    uses.push(ValueUse::Contradicts(key, value));
                }
                (Access::Read(..), Some(_)) => {}
                (Access::Read(_, value), None) => {
                    if value != self.initial {
                        uses.push(ValueUse::Observes(key, value));
                    }
                    known.push((key, value));
                }
            }
        }
    }

    fn parts(&self, history: &RecordedHistory) -> Vec<u32> {
        // A union-find forest over the registers. Each entry is the register's parent.
        let mut parents: Vec<usize> = (0..history.values.len()).collect();
        let root = |parents: &mut Vec<usize>, mut at: usize| {
            while parents[at] != at {
                parents[at] = parents[parents[at]];
                at = parents[at];
            }
            at
        };
        let mut firsts = Vec::with_capacity(history.operations.len());
        for operation in &history.operations {
            let keys = accesses(operation, &history.values).unwrap_or_default();
            let first = keys.first().map_or(0, |access| access.key().0 as usize);
            for access in keys {
                let (one, other) = (
                    root(&mut parents, first),
                    root(&mut parents, access.key().0 as usize),
                );
                parents[one] = other;
            }
            firsts.push((operation.key, first));
        }
        let mut numbers = Interner::default();
        firsts
            .into_iter()
            .map(|(key, first)| numbers.intern((key, root(&mut parents, first)), |_| 0))
            .collect()
    }

    fn decide(
        &self,
        _history: &RecordedHistory,
        _part: &Partition<'_>,
        _operations: &[&Vec<Access>],
    ) -> Option<bool> {
        None
    }
}

/// An independent part of a history: its event sequence, and the operation of each step.
struct Part<'a, S: SequentialSpec> {
    history: &'a RecordedHistory,
    partition: Partition<'a>,
    operations: Vec<S::Operation>,
}

impl<'a, S: BuiltinObject> Part<'a, S> {
    fn new(
        object: &S,
        history: &'a RecordedHistory,
        numbers: &[u32],
        renumber: &mut ValueRenumbering,
    ) -> Self {
        let observed =
            |number: u32| object.operation_of(history, &history.operations[number as usize]);
        // The partition needs only the times, and whether the operation is read-only.
        let timed = numbers.iter().filter_map(|number| {
            let operation = &history.operations[*number as usize];
            observed(*number).map(|observed| TimedOperation {
                call: operation.call,
                ret: if operation.outcome == Outcome::Unknown {
                    NEVER
                } else {
                    operation.ret
                },
                what: match object.effect(&observed) {
                    Effect::Read => RegisterOperation::Read(ABSENT),
                    _ => RegisterOperation::Write(ABSENT),
                },
                id: *number,
            })
        });
        let timed: Vec<TimedOperation> = timed.collect();
        let line = Partition::new(timed.iter().copied(), ABSENT, &history.values, renumber);
        let operations = line
            .steps
            .iter()
            .map(|step| observed(step.id).expect("the partition has only relevant operations"))
            .collect();
        let mut turns = program_order_constraints(history, &line.steps);
        let drained = (0u32..)
            .zip(&line.steps)
            .filter(|(_, step)| history.continues_drain(step.id));
        turns.extend(drained.map(|(at, _)| (at, at - 1)));
        let line = Partition { turns, ..line };
        Self {
            history,
            partition: line,
            operations,
        }
    }

    /// Checks the operations on `line`, which is `self.line` or its [`Partition::with_strict_program_order`].
    fn check(
        &self,
        object: &S,
        line: &Partition<'_>,
        algorithms: Algorithms,
        budget: Budget,
    ) -> PartitionReport {
        // `decide` respects the order within a drain, but no other program-order constraint.
        let in_drain = |at: &u32| self.history.continues_drain(line.steps[*at as usize].id);
        let decided = object
            .decide(
                self.history,
                line,
                &self.operations.iter().collect::<Vec<_>>(),
            )
            .filter(|linearizable| !linearizable || line.turns.keys().all(in_drain));
        match decided {
            Some(true) => PartitionReport::new(PartitionVerdict::Linearizable, Method::Unique, 0),
            Some(false) => {
                PartitionReport::new(PartitionVerdict::NotLinearizable(None), Method::Unique, 0)
            }
            None if algorithms == Algorithms::FastPaths => PartitionReport::needs_search(),
            None => check_by_search(
                &mut DynMachine(&mut self.machine(object, line)),
                line,
                budget,
                |line, budget| self.check(object, line, algorithms, budget),
            ),
        }
    }

    /// Explains a violation. `found` is the observation of a value that was never written, if any.
    fn explain(
        &self,
        object: &S,
        key: u32,
        found: Option<Contradiction>,
        budget: Budget,
    ) -> Option<Explanation> {
        let stuck = match (self.failure_point_from_fast_path(object, budget), found) {
            (Some(stuck), _) => stuck,
            (None, Some(found)) => {
                self.failure_point_up_to(found.operations()[0], object, budget)?
            }
            (None, None) => find_failure_point(
                &mut DynMachine(&mut self.machine(object, &self.partition)),
                &self.partition,
                budget,
            )
            .ok()??,
        };
        Some(stuck.explanation(&self.partition, key, found))
    }

    /// Locates the violation at the return of operation `id`, which observed a value that was never
    /// written, or earlier if a cheap search finds an earlier one.
    fn failure_point_up_to(&self, id: u32, object: &S, budget: Budget) -> Option<FailurePoint> {
        let Partition { steps, events, .. } = &self.partition;
        let (operation, step) = (0u32..).zip(steps).find(|(_, step)| step.id == id)?;
        let events = &events[..=step.ret as usize];
        let cheap = order_budget(budget);
        let found = search(
            &mut DynMachine(&mut self.machine(object, &self.partition)),
            steps,
            events,
            Remember::Order,
            cheap,
        );
        Some(match found {
            SearchResult::Linearizable { .. } => {
                panic!("the search linearized operation {id}, which observed an unwritten value")
            }
            SearchResult::Stuck {
                operation,
                place,
                order,
            } => FailurePoint {
                operation,
                place,
                order,
                shortest: true,
                searched: true,
            },
            SearchResult::Exhausted(_) => FailurePoint {
                operation,
                place: step.ret,
                order: Vec::new(),
                shortest: false,
                searched: false,
            },
        })
    }

    fn machine<'m>(&'m self, object: &'m S, line: &'m Partition<'_>) -> impl Machine {
        ProgramOrderMachine::new(object.machine(line, &self.operations), line)
    }

    /// Finds the shortest non-linearizable prefix by bisection with the fast path. The fast path
    /// gives no partial order, so a cheap search supplies that if it can.
    fn failure_point_from_fast_path(&self, object: &S, budget: Budget) -> Option<FailurePoint> {
        let has_order = |events: usize| {
            let prefix = self.partition.prefix(events);
            // Both lists are in call order.
            let mut whole = self.partition.steps.iter().zip(&self.operations);
            let operations: Vec<&S::Operation> = prefix
                .steps
                .iter()
                .filter_map(|step| whole.find(|(other, _)| other.id == step.id))
                .map(|(_, operation)| operation)
                .collect();
            object.decide(self.history, &prefix, &operations)
        };
        let Partition { steps, events, .. } = &self.partition;
        if has_order(events.len())? {
            return None;
        }
        let good = bisect_shortest_prefix(events.len(), |events| has_order(events) == Some(false));
        let order = search(
            &mut DynMachine(&mut self.machine(object, &self.partition)),
            steps,
            &events[..=good],
            Remember::Order,
            order_budget(budget),
        );
        assert!(
            !matches!(order, SearchResult::Linearizable { .. }),
            "the search linearized the prefix up to event {good}, which the fast path refuted"
        );
        let last = (events[good] / 2, u32::try_from(good).ok()?);
        let ((operation, place), order, searched) = match order {
            SearchResult::Stuck { order, .. } if S::DECIDES_EVERY_PREFIX => (last, order, true),
            SearchResult::Stuck {
                operation,
                place,
                order,
            } => ((operation, place), order, true),
            _ => (last, Vec::new(), false),
        };
        Some(FailurePoint {
            operation,
            place,
            order,
            shortest: searched || S::DECIDES_EVERY_PREFIX,
            searched,
        })
    }
}

/// The most steps to spend on finding the partial order of an explanation.
const ORDER_STEPS_MAX: u64 = 1_000_000;

fn order_budget(budget: Budget) -> Budget {
    budget.with_steps(budget.steps.min(ORDER_STEPS_MAX))
}

/// Checks a history part by part, and explains the part that is not linearizable.
fn check_object<S: BuiltinObject>(
    object: &S,
    history: &RecordedHistory,
    budget: Budget,
    detail: Detail,
) -> (Report, Option<Explanation>) {
    let parts = object.parts(history);
    let count = parts.iter().max().map_or(0, |last| *last as usize + 1);
    let by_part = KeyIndex::grouped(parts.iter().copied(), count);
    let mut renumber = ValueRenumbering::default();
    let mut part = |number: u32| {
        Part::new(
            object,
            history,
            by_part.operations_of(number),
            &mut renumber,
        )
    };
    let key = |number: u32| history.operations[by_part.operations_of(number)[0] as usize].key;
    let found = find_garbage_read(history, &|operation, uses| {
        if let Some(observed) = object.operation_of(history, operation) {
            object.uses(&observed, uses);
        }
    });
    let mut report = match found {
        Some(found) => Report::violation(parts[found.operations()[0] as usize], Method::Unique),
        None => check_keys_in_rounds(&by_part, budget, &mut |number, algorithms, given| {
            let part = part(number);
            part.check(object, &part.partition, algorithms, given)
        }),
    };
    let mut explanation = None;
    match &mut report.verdict {
        Verdict::Linearizable => {}
        Verdict::Unknown { key: at, .. } => *at = key(*at),
        Verdict::NotLinearizable { key: at } => {
            if detail == Detail::Explanation {
                explanation = part(*at).explain(object, key(*at), found, budget);
            }
            *at = key(*at);
        }
    }
    (report, explanation)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::checker::tests::small_objects::{SmallObjectHistory, small_object};
    use crate::checker::tests::small_registers::random_operations;

    /// Asserts that brute force agrees with the verdict and with the shortest failing prefix.
    fn agrees(small: &SmallObjectHistory, model: BuiltinModel) -> Result<Report, TestCaseError> {
        let history = &small.history;
        let all: Vec<usize> = (0..history.operations.len()).collect();
        let required = |at: usize| history.operations[at].ret != NEVER;
        let expected = small.has_order(&all, &required);
        let (report, explanation) = check_model(history, model, Budget::default());
        let verdict = matches!(report.verdict, Verdict::Linearizable);
        prop_assert_eq!(verdict, expected, "{:?}", report);
        prop_assert_eq!(explanation.is_some(), !expected);
        let Some(explanation) = explanation else {
            return Ok(report);
        };
        prop_assert!(explanation.searched);
        let prefix: Vec<usize> = explanation.prefix.iter().map(|at| *at as usize).collect();
        let returned = |at: usize| !explanation.open.iter().any(|open| *open as usize == at);
        prop_assert!(!small.has_order(&prefix, &returned), "{:?}", explanation);
        let before = |at: usize| returned(at) && at != explanation.operation as usize;
        let earlier = small.before(&before);
        prop_assert!(earlier.has_order(&prefix, &before), "{:?}", explanation);
        Ok(report)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(3_000))]

        #[test]
        fn queues_of_unique_values_agree_with_brute_force(drawn in random_operations(9)) {
            let report = agrees(&small_object(&drawn, BuiltinModel::Queue, true), BuiltinModel::Queue)?;
            prop_assert_eq!(report.methods, [0, 0, 0, 0, 1]);
        }

        #[test]
        fn queues_agree_with_brute_force(drawn in random_operations(8)) {
            agrees(&small_object(&drawn, BuiltinModel::Queue, false), BuiltinModel::Queue)?;
        }

        #[test]
        fn sets_of_unique_values_agree_with_brute_force(drawn in random_operations(9)) {
            agrees(&small_object(&drawn, BuiltinModel::Set, true), BuiltinModel::Set)?;
        }

        #[test]
        fn sets_agree_with_brute_force(drawn in random_operations(8)) {
            agrees(&small_object(&drawn, BuiltinModel::Set, false), BuiltinModel::Set)?;
        }

        #[test]
        fn transactions_agree_with_brute_force(drawn in random_operations(8)) {
            agrees(&small_object(&drawn, BuiltinModel::MultiRegister, false), BuiltinModel::MultiRegister)?;
        }
    }
}
