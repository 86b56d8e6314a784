//! Checks a history of any built-in model: registers, sets, queues, counters and transactions.
//!
//! Linearizability is local (Herlihy and Wing), so a history is split into independent parts. A set
//! that is never read as a whole has one part per value. Registers under transactions have one part
//! per group that transactions connect. The check first looks for results that no operation can
//! have produced. It then decides each part with the model's fast path, or else with both searches.

use crate::checker::answer::{Explanation, Stuck, explain, shortest, stuck};
use crate::checker::budget::Budget;
use crate::checker::chain::{Answer, Judged, Method, searched};
use crate::checker::check::{ByKey, Report, Verdict, check, over_keys};
use crate::checker::contradiction::Contradiction;
use crate::checker::counter::{Counter, CounterMachine, CounterOperation};
use crate::checker::machine::{DynMachine, Interned, Machine, Numbered};
use crate::checker::partition::{Partition, Renumber, Timed};
use crate::checker::search::{Ending, Remember, search};
use crate::checker::turns::{InTurn, turns};
use crate::checker::unmade::{Use, unmade};
use crate::checker::{queue_order, set_order};
use crate::history::data_type::{DataType, Model};
use crate::history::multi_register::{Access, MultiRegister, accesses};
use crate::history::queue::{Queue, QueueOperation};
use crate::history::recorded::{Asked, History, NEVER, Outcome, Recorded, What};
use crate::history::set::{Set, SetOperation};
use crate::history::spec::{Effect, Spec};
use crate::history::values::{ABSENT, Val};

/// Checks a history of a model, and explains why if it is not linearizable.
#[must_use]
pub fn check_model(
    history: &History,
    model: Model,
    budget: Budget,
) -> (Report, Option<Explanation>) {
    check_data_type(history, DataType::of(model), budget)
}

/// Checks a history of any data type, and explains why if it is not linearizable.
#[must_use]
pub fn check_data_type(
    history: &History,
    data_type: DataType,
    budget: Budget,
) -> (Report, Option<Explanation>) {
    check_in_detail(history, data_type, budget, Detail::Explanation)
}

/// Checks a history without the cost of an explanation.
#[cfg(feature = "readers")]
pub(super) fn verdict(history: &History, data_type: DataType, budget: Budget) -> Verdict {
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
    history: &History,
    data_type: DataType,
    budget: Budget,
    detail: Detail,
) -> (Report, Option<Explanation>) {
    match data_type {
        DataType::Register | DataType::KeyValue | DataType::Mutex => {
            let report = check(history, budget);
            let explanation = match report.verdict {
                Verdict::NotLinearizable { key } if detail == Detail::Explanation => {
                    explain(history, key, budget)
                }
                _ => None,
            };
            (report, explanation)
        }
        DataType::Set => check_object(&Set, history, budget, detail),
        DataType::Queue => check_object(&Queue, history, budget, detail),
        DataType::Counter => check_object(&Counter::of(history), history, budget, detail),
        DataType::MultiRegister => {
            let initial = history.initial;
            check_object(&MultiRegister { initial }, history, budget, detail)
        }
    }
}

/// A built-in data type, with the hooks that its checker needs.
trait Object: Spec + Sized {
    /// Whether a refutation by [`Object::decide`] also identifies the shortest failing prefix.
    const DECIDES_EVERY_PREFIX: bool = true;

    /// Converts a recorded operation. Returns `None` if it neither observes nor changes the state.
    fn observed(&self, history: &History, operation: &Recorded) -> Option<Self::Operation>;

    /// Appends to `uses` the values that `operation` produces, observes or consumes.
    fn uses(&self, operation: &Self::Operation, uses: &mut Vec<Use>);

    /// Returns the independent part that each operation belongs to. Parts are numbered densely.
    fn parts(&self, history: &History) -> Vec<u32> {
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
        Interned::new(self, operations.iter().collect())
    }

    /// Returns whether `part` is linearizable, or `None` if the fast path cannot decide it.
    fn decide(
        &self,
        history: &History,
        part: &Partition<'_>,
        operations: &[&Self::Operation],
    ) -> Option<bool>;
}

impl Object for Queue {
    fn observed(&self, _history: &History, operation: &Recorded) -> Option<QueueOperation> {
        QueueOperation::of(operation)
    }

    fn uses(&self, operation: &QueueOperation, uses: &mut Vec<Use>) {
        match *operation {
            QueueOperation::Enqueue(value) => uses.push(Use::Makes(ABSENT, value)),
            QueueOperation::Dequeue(value) => uses.push(Use::Takes(ABSENT, value)),
            QueueOperation::Empty | QueueOperation::Take => {}
        }
    }

    fn decide(
        &self,
        history: &History,
        part: &Partition<'_>,
        operations: &[&QueueOperation],
    ) -> Option<bool> {
        let continues_drain = |id| history.continues_drain(id);
        queue_order::decide(&part.steps, operations, part.events.len(), continues_drain)
    }
}

impl Object for Counter {
    const DECIDES_EVERY_PREFIX: bool = false;

    fn observed(&self, history: &History, operation: &Recorded) -> Option<CounterOperation> {
        self.operation(history, operation)
    }

    fn uses(&self, _operation: &CounterOperation, _uses: &mut Vec<Use>) {}

    fn machine<'m>(
        &'m self,
        line: &'m Partition<'_>,
        operations: &'m [CounterOperation],
    ) -> impl Machine {
        CounterMachine::new(self, line, operations)
    }

    fn decide(
        &self,
        _history: &History,
        part: &Partition<'_>,
        operations: &[&CounterOperation],
    ) -> Option<bool> {
        (!self.reads_are_in_bounds(part, operations)).then_some(false)
    }
}

impl Object for Set {
    fn observed(&self, history: &History, operation: &Recorded) -> Option<SetOperation> {
        SetOperation::of(operation, &history.values)
    }

    fn uses(&self, operation: &SetOperation, uses: &mut Vec<Use>) {
        match operation {
            SetOperation::Read(members) => {
                uses.extend(members.iter().map(|value| Use::Finds(ABSENT, *value)));
            }
            SetOperation::Has(value, true) | SetOperation::Take(value) => {
                uses.push(Use::Finds(ABSENT, *value));
            }
            SetOperation::Add(value) | SetOperation::Insert(value) => {
                uses.push(Use::Makes(ABSENT, *value));
            }
            SetOperation::Has(_, false) | SetOperation::Remove(_) => {}
        }
    }

    fn parts(&self, history: &History) -> Vec<u32> {
        let mut whole = vec![false; history.keys.len()];
        for operation in &history.operations {
            let has_result = !matches!(operation.outcome, Outcome::Fail | Outcome::Unknown);
            whole[operation.key as usize] |= operation.asked == Asked::Read && has_result;
        }
        let mut numbers = Numbered::default();
        let part = |operation: &Recorded| {
            let value = match operation.asked {
                Asked::Add(value) | Asked::Remove(value) | Asked::Contains(value) => value,
                _ => ABSENT,
            };
            let is_per_value = !whole[operation.key as usize];
            let value = if is_per_value { value } else { ABSENT };
            numbers.number((operation.key, value.0 as usize), |_| 0)
        };
        history.operations.iter().map(part).collect()
    }

    fn decide(
        &self,
        _history: &History,
        part: &Partition<'_>,
        operations: &[&SetOperation],
    ) -> Option<bool> {
        set_order::decide(&part.steps, operations)
    }
}

impl Object for MultiRegister {
    fn observed(&self, history: &History, operation: &Recorded) -> Option<Vec<Access>> {
        accesses(operation, &history.values)
    }

    fn uses(&self, operation: &Vec<Access>, uses: &mut Vec<Use>) {
        // The values that this transaction has read or written so far, latest last.
        let mut known: Vec<(Val, Val)> = Vec::new();
        for access in operation {
            let key = access.key();
            let own = known.iter().rfind(|(other, _)| *other == key);
            match (*access, own) {
                (Access::Write(_, value), _) => {
                    uses.push(Use::Makes(key, value));
                    known.push((key, value));
                }
                (Access::Read(_, value), Some((_, own))) if *own != value => {
                    uses.push(Use::Denies(key, value));
                }
                (Access::Read(..), Some(_)) => {}
                (Access::Read(_, value), None) => {
                    if value != self.initial {
                        uses.push(Use::Finds(key, value));
                    }
                    known.push((key, value));
                }
            }
        }
    }

    fn parts(&self, history: &History) -> Vec<u32> {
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
        let mut numbers = Numbered::default();
        firsts
            .into_iter()
            .map(|(key, first)| numbers.number((key, root(&mut parents, first)), |_| 0))
            .collect()
    }

    fn decide(
        &self,
        _history: &History,
        _part: &Partition<'_>,
        _operations: &[&Vec<Access>],
    ) -> Option<bool> {
        None
    }
}

/// An independent part of a history: its event sequence, and the operation of each step.
struct Part<'a, S: Spec> {
    history: &'a History,
    line: Partition<'a>,
    operations: Vec<S::Operation>,
}

impl<'a, S: Object> Part<'a, S> {
    fn new(object: &S, history: &'a History, numbers: &[u32], renumber: &mut Renumber) -> Self {
        let observed = |number: u32| object.observed(history, &history.operations[number as usize]);
        // The partition needs only the times, and whether the operation is read-only.
        let timed = numbers.iter().filter_map(|number| {
            let operation = &history.operations[*number as usize];
            observed(*number).map(|observed| Timed {
                call: operation.call,
                ret: if operation.outcome == Outcome::Unknown {
                    NEVER
                } else {
                    operation.ret
                },
                what: match object.effect(&observed) {
                    Effect::Read => What::Read(ABSENT),
                    _ => What::Write(ABSENT),
                },
                id: *number,
            })
        });
        let timed: Vec<Timed> = timed.collect();
        let line = Partition::new(timed.iter().copied(), ABSENT, &history.values, renumber);
        let operations = line
            .steps
            .iter()
            .map(|step| observed(step.id).expect("the partition has only relevant operations"))
            .collect();
        let mut turns = turns(history, &line.steps);
        let drained = (0u32..)
            .zip(&line.steps)
            .filter(|(_, step)| history.continues_drain(step.id));
        turns.extend(drained.map(|(at, _)| (at, at - 1)));
        let line = Partition { turns, ..line };
        Self {
            history,
            line,
            operations,
        }
    }

    /// Checks the operations on `line`, which is `self.line` or its [`Partition::told_apart`].
    fn judge(&self, object: &S, line: &Partition<'_>, budget: Budget) -> Judged {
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
            Some(linearizable) => Judged {
                answer: if linearizable {
                    Answer::Linearizable
                } else {
                    Answer::NotLinearizable(None)
                },
                method: Method::Unique,
                log: None,
                steps: 0,
                certified: false,
            },
            None => searched(
                &mut DynMachine(&mut self.machine(object, line)),
                line,
                budget,
                |line, budget| self.judge(object, line, budget),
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
        let stuck = match (self.by_values(object, budget), found) {
            (Some(stuck), _) => stuck,
            (None, Some(found)) => self.up_to(found.operations()[0], object, budget)?,
            (None, None) => stuck(
                &mut DynMachine(&mut self.machine(object, &self.line)),
                &self.line,
                budget,
            )
            .ok()??,
        };
        Some(stuck.explanation(&self.line, key, found))
    }

    /// Locates the violation at the return of operation `id`, which observed a value that was never
    /// written, or earlier if a cheap search finds an earlier one.
    fn up_to(&self, id: u32, object: &S, budget: Budget) -> Option<Stuck> {
        let Partition { steps, events, .. } = &self.line;
        let (operation, step) = (0u32..).zip(steps).find(|(_, step)| step.id == id)?;
        let events = &events[..=step.ret as usize];
        let cheap = cheap(budget);
        let found = search(
            &mut DynMachine(&mut self.machine(object, &self.line)),
            steps,
            events,
            Remember::Order,
            cheap,
        );
        Some(match found {
            Ending::Linearizable { .. } => {
                panic!("the search linearized operation {id}, which observed an unwritten value")
            }
            Ending::Stuck {
                operation,
                place,
                order,
            } => Stuck {
                operation,
                place,
                order,
                shortest: true,
                searched: true,
            },
            Ending::Exhausted(_) => Stuck {
                operation,
                place: step.ret,
                order: Vec::new(),
                shortest: false,
                searched: false,
            },
        })
    }

    fn machine<'m>(&'m self, object: &'m S, line: &'m Partition<'_>) -> impl Machine {
        InTurn::new(object.machine(line, &self.operations), line)
    }

    /// Finds the shortest non-linearizable prefix by bisection with the fast path. The fast path
    /// gives no partial order, so a cheap search supplies that if it can.
    fn by_values(&self, object: &S, budget: Budget) -> Option<Stuck> {
        let has_order = |events: usize| {
            let prefix = self.line.prefix(events);
            // Both lists are in call order.
            let mut whole = self.line.steps.iter().zip(&self.operations);
            let operations: Vec<&S::Operation> = prefix
                .steps
                .iter()
                .filter_map(|step| whole.find(|(other, _)| other.id == step.id))
                .map(|(_, operation)| operation)
                .collect();
            object.decide(self.history, &prefix, &operations)
        };
        let Partition { steps, events, .. } = &self.line;
        if has_order(events.len())? {
            return None;
        }
        let good = shortest(events.len(), |events| has_order(events) == Some(false));
        let order = search(
            &mut DynMachine(&mut self.machine(object, &self.line)),
            steps,
            &events[..=good],
            Remember::Order,
            cheap(budget),
        );
        assert!(
            !matches!(order, Ending::Linearizable { .. }),
            "the search linearized the prefix up to event {good}, which the fast path refuted"
        );
        let last = (events[good] / 2, u32::try_from(good).ok()?);
        let ((operation, place), order, searched) = match order {
            Ending::Stuck { order, .. } if S::DECIDES_EVERY_PREFIX => (last, order, true),
            Ending::Stuck {
                operation,
                place,
                order,
            } => ((operation, place), order, true),
            _ => (last, Vec::new(), false),
        };
        Some(Stuck {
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

fn cheap(budget: Budget) -> Budget {
    Budget {
        steps: budget.steps.min(ORDER_STEPS_MAX),
        ..budget
    }
}

/// Checks a history part by part, and explains the part that is not linearizable.
fn check_object<S: Object>(
    object: &S,
    history: &History,
    budget: Budget,
    detail: Detail,
) -> (Report, Option<Explanation>) {
    let parts = object.parts(history);
    let count = parts.iter().max().map_or(0, |last| *last as usize + 1);
    let by_part = ByKey::grouped(parts.iter().copied(), count);
    let mut renumber = Renumber::default();
    let mut part = |number: u32| Part::new(object, history, by_part.of(number), &mut renumber);
    let key = |number: u32| history.operations[by_part.of(number)[0] as usize].key;
    let found = unmade(history, &|operation, uses| {
        if let Some(observed) = object.observed(history, operation) {
            object.uses(&observed, uses);
        }
    });
    let mut report = match found {
        Some(found) => Report::refuted(parts[found.operations()[0] as usize], Method::Unique),
        None => over_keys(&by_part, budget, &mut |number, given| {
            let part = part(number);
            part.judge(object, &part.line, given)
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
    use crate::checker::tests::small_objects::{Small, small_object};
    use crate::checker::tests::small_registers::drawn;

    /// Asserts that brute force agrees with the verdict and with the shortest failing prefix.
    fn agrees(small: &Small, model: Model) -> Result<Report, TestCaseError> {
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
        fn queues_of_unique_values_agree_with_brute_force(drawn in drawn(9)) {
            let report = agrees(&small_object(&drawn, Model::Queue, true), Model::Queue)?;
            prop_assert_eq!(report.methods, [0, 0, 0, 0, 1]);
        }

        #[test]
        fn queues_agree_with_brute_force(drawn in drawn(8)) {
            agrees(&small_object(&drawn, Model::Queue, false), Model::Queue)?;
        }

        #[test]
        fn sets_of_unique_values_agree_with_brute_force(drawn in drawn(9)) {
            agrees(&small_object(&drawn, Model::Set, true), Model::Set)?;
        }

        #[test]
        fn sets_agree_with_brute_force(drawn in drawn(8)) {
            agrees(&small_object(&drawn, Model::Set, false), Model::Set)?;
        }

        #[test]
        fn transactions_agree_with_brute_force(drawn in drawn(8)) {
            agrees(&small_object(&drawn, Model::MultiRegister, false), Model::MultiRegister)?;
        }
    }
}
