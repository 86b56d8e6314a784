//! Checks a history against a user-defined model with the two general searches.
//!
//! Only the adapter is generic. The searches reach the model through `dyn Machine`, so a user's
//! crate does not compile a copy of them.

use std::collections::BTreeMap;

use crate::checker::breadth_first::{Remember, SearchResult};
use crate::checker::budget::Budget;
use crate::checker::check::{KeyIndex, Verdict, check_keys_in_rounds};
use crate::checker::machine::{DynMachine, Machine, SpecMachine};
use crate::checker::partition::{Partition, Step, TimedOperation, ValueRenumbering};
use crate::checker::pipeline::{Algorithms, PartitionReport, PartitionVerdict};
use crate::checker::portfolio::{PortfolioResult, SearchKind, search_portfolio};
use crate::checker::witness::replay;
use crate::custom::history::{History, OperationId, Status};
use crate::custom::model::Model;
use crate::custom::result::{CheckResult, Counterexample};
use crate::history::recorded::{NEVER, RegisterOperation};
use crate::history::spec::{Effect, SequentialSpec};
use crate::history::values::{ABSENT, Values};

/// Checks whether `history` is linearizable with respect to `model`, under the default [`Budget`].
///
/// See the [crate documentation](crate) for an example.
///
/// # Panics
/// May panic if [`Model::step`] is not a pure function or [`Model::effect`] gives a false guarantee.
pub fn check<M: Model>(model: &M, history: &History<M::Input, M::Output>) -> CheckResult {
    check_with_budget(model, history, Budget::default())
}

/// Like [`check`], but with the given budget.
///
/// All keys share the budget. A hard key cannot hide a violation on an easy one, because keys get
/// their steps in growing slices. Once a key is decided, its search may run a second time to record
/// the order; those steps are not counted again.
///
/// # Panics
/// As for [`check`].
pub fn check_with_budget<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    budget: Budget,
) -> CheckResult {
    let mut key_ids = BTreeMap::new();
    let mut intervals = Vec::with_capacity(history.len());
    for (id, operation) in (0u32..).zip(&history.operations) {
        let ret = match operation.status {
            Status::Completed { return_time, .. } => return_time,
            Status::Indeterminate => NEVER,
            Status::Failed => continue,
        };
        let next_key = u32::try_from(key_ids.len()).expect("there are fewer keys than operations");
        let key = key_ids.entry(model.partition_key(&operation.input));
        // The searches read only the times and the id, so `what` is a placeholder.
        let timed = TimedOperation {
            call: operation.call_time,
            ret,
            what: RegisterOperation::Write(ABSENT),
            id,
        };
        intervals.push((*key.or_insert(next_key), timed));
    }
    let spec = ModelSpec(model);
    let operations = history.operations.iter();
    let operations: Vec<_> = operations.map(|op| (&op.input, op.output())).collect();
    let new_machine = |steps: &[Step]| -> Box<dyn Machine + '_> {
        let operations = steps.iter().map(|step| &operations[step.id as usize]);
        Box::new(SpecMachine::new(&spec, operations.collect()))
    };
    check_keys(&intervals, key_ids.len(), &new_machine, budget)
}

/// Presents a [`Model`] as a [`SequentialSpec`] whose operations borrow from a history.
struct ModelSpec<'a, M>(&'a M);

impl<'a, M: Model> SequentialSpec for ModelSpec<'a, M> {
    type Operation = (&'a M::Input, Option<&'a M::Output>);
    type State = M::State;

    fn initial(&self) -> M::State {
        self.0.initial_state()
    }

    fn step(&self, state: &M::State, &(input, output): &Self::Operation) -> Option<M::State> {
        self.0.step(state, input, output)
    }

    fn effect(&self, &(input, output): &Self::Operation) -> Effect {
        self.0.effect(input, output)
    }

    fn heap(&self, state: &M::State) -> usize {
        self.0.state_heap_bytes(state)
    }
}

/// Creates the machine for the operations of one key.
type NewMachine<'f, 'm> = &'f dyn Fn(&[Step]) -> Box<dyn Machine + 'm>;

/// Checks `intervals`, each of which is paired with its key, and merges the orders of the keys.
fn check_keys(
    intervals: &[(u32, TimedOperation)],
    key_count: usize,
    new_machine: NewMachine<'_, '_>,
    budget: Budget,
) -> CheckResult {
    let by_key = KeyIndex::grouped(intervals.iter().map(|(key, _)| *key), key_count);
    let (values, mut renumber) = (Values::default(), ValueRenumbering::default());
    // (linearization time, rank, operation). The rank keeps each key's order at equal times.
    let mut points = Vec::with_capacity(intervals.len());
    let mut counterexample = None;
    let report = check_keys_in_rounds(&by_key, budget, &mut |key, algorithms, budget| {
        if algorithms == Algorithms::FastPaths {
            return PartitionReport::needs_search();
        }
        let mut timed: Vec<TimedOperation> = (by_key.operations_of(key).iter())
            .map(|index| intervals[*index as usize].1)
            .collect();
        // In call order, `timed[i]` is step `i` of the partition.
        timed.sort_unstable_by_key(|operation| (operation.call, operation.id));
        let partition = Partition::new(timed.iter().copied(), ABSENT, &values, &mut renumber);
        let id = |step: u32| OperationId(partition.steps[step as usize].id);
        let searched = search_key(&partition, new_machine, budget);
        let answer = match searched.ending {
            SearchResult::Linearizable { order } => {
                // Linearize each operation at the latest call so far. The order respects real
                // time, so that instant lies within the operation's interval.
                let mut time = 0;
                for step in order {
                    time = timed[step as usize].call.max(time);
                    points.push((time, points.len(), id(step)));
                }
                PartitionVerdict::Linearizable
            }
            SearchResult::Stuck {
                operation,
                place,
                order,
            } => {
                let is_pending = |step: &&Step| step.call < place && place < step.ret;
                let pending = partition.steps.iter().filter(is_pending);
                counterexample = Some(Counterexample {
                    operation: id(operation),
                    longest_order: order.into_iter().map(id).collect(),
                    pending: pending.map(|step| OperationId(step.id)).collect(),
                });
                PartitionVerdict::NotLinearizable(None)
            }
            SearchResult::Exhausted(limit) => PartitionVerdict::Unknown(limit),
        };
        PartitionReport::by_search(answer, searched.part, searched.steps)
    });
    match report.verdict {
        Verdict::Linearizable => {
            points.sort_unstable();
            let order = points.into_iter().map(|(_, _, id)| id).collect();
            CheckResult::Linearizable { order }
        }
        Verdict::NotLinearizable { .. } => {
            CheckResult::NotLinearizable(counterexample.expect("the failing key recorded one"))
        }
        Verdict::Unknown { reason, .. } => CheckResult::Unknown(reason),
    }
}

/// Decides one key and returns its order.
///
/// Recording orders takes memory for every step, so the verdict is found without them first. A
/// violation is then reported even if its partial order does not fit in the budget.
fn search_key(
    partition: &Partition<'_>,
    new_machine: NewMachine<'_, '_>,
    budget: Budget,
) -> PortfolioResult {
    let Partition { steps, events, .. } = partition;
    let search = |machine: &mut dyn Machine, remember| {
        search_portfolio(&mut DynMachine(machine), steps, events, remember, budget)
    };
    let mut machine = new_machine(steps);
    let mut searched = search(&mut *machine, Remember::Verdict);
    let lacks_order = match searched.ending {
        SearchResult::Linearizable { .. } => searched.part == SearchKind::Breadth,
        SearchResult::Stuck { .. } => true,
        SearchResult::Exhausted(_) => false,
    };
    if lacks_order {
        machine = new_machine(steps);
        let again = search(&mut *machine, Remember::Order);
        searched.steps = searched.steps.max(again.steps);
        searched.ending = match (searched.ending, again.ending) {
            (stuck @ SearchResult::Stuck { .. }, SearchResult::Exhausted(_)) => stuck,
            (_, ending) => ending,
        };
    }
    if let SearchResult::Linearizable { order } = &searched.ending {
        assert_eq!(
            replay(&mut DynMachine(&mut *machine), steps, order),
            Ok(()),
            "the order is illegal: `Model::step` is not pure, or `Model::effect` is wrong"
        );
    }
    searched
}
