//! The log's order with the operations that have no place put where they show.
//!
//! Most of unknown outcome took effect just before the first operation that says something which the
//! order cannot explain without them. So the order is replayed, and where an outcome does not fit, the
//! shortest chain of unplaced unknown operations that makes it fit is put in. One of known outcome,
//! as an answer from a replica's memory may be, has to go somewhere: a read where it first fits, and
//! anything else as late as it can be, and earlier where that leads nowhere.
//!
//! What comes out is only a proposal: [`replay`](super::witness::replay) judges it like any other
//! order, real time included, so a wrong guess costs time and nothing else.

use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;

use crate::checker::budget::Budget;
use crate::checker::machine::Machine;
use crate::checker::partition::{OPEN, Step};
use crate::history::spec::Effect;

/// Longer chains are left to the search.
const CHAIN_MAX: usize = 4;

/// So many operations that are only compared count as one step.
const COMPARED: u64 = 16;

/// The beginning of an order.
#[derive(Clone, Default)]
struct Prefix {
    /// How many operations it has, and how many of them are of the log's order.
    length: usize,
    placed: usize,
    state: u32,
    /// The latest call of an operation that it has, and the earliest return of one that it lacks: what comes next was
    /// called before that.
    now: u32,
    due: u32,
    /// Of the known operations without a place: how many were called by then, and which of them it lacks.
    called: usize,
    open: Vec<u32>,
    /// The unknown operations without a place that it lacks, by their calls.
    unknown: Rc<Vec<u32>>,
}

/// What all prefixes share.
struct Repair<'a, K> {
    machine: &'a mut K,
    steps: &'a [Step],
    /// The known operations without a place, by their calls.
    known: Vec<u32>,
    /// The operations of the prefix that is being tried.
    repaired: Vec<u32>,
    /// The steps and the bytes that guesses have taken.
    spent: u64,
    bytes: usize,
    budget: Budget,
}

/// An order that may be a witness, made of the log's order, and the steps that were spent on guesses. None when an
/// outcome has no short explanation, or the guesses take more than a quarter of the budget.
pub fn repair<K: Machine>(
    machine: &mut K,
    steps: &[Step],
    order: &[u32],
    budget: Budget,
) -> (Option<Vec<u32>>, u64) {
    let mut is_placed = vec![false; steps.len()];
    let mut earliest = vec![OPEN; order.len() + 1];
    for (at, &operation) in order.iter().enumerate().rev() {
        is_placed[operation as usize] = true;
        earliest[at] = earliest[at + 1].min(steps[operation as usize].ret);
    }
    let unplaced = (0u32..).zip(is_placed).filter(|(_, is_placed)| !is_placed);
    let (unknown, known) = unplaced
        .map(|(operation, _)| operation)
        .partition(|operation| steps[*operation as usize].ret == OPEN);
    let empty = Prefix {
        state: machine.initial(),
        unknown: Rc::new(unknown),
        ..Prefix::default()
    };
    let mut repair = Repair {
        machine,
        steps,
        known,
        repaired: Vec::with_capacity(steps.len()),
        spent: 0,
        bytes: 0,
        budget,
    };
    // Each with the operation that is to follow it. The last is tried first.
    let mut ways = vec![(empty, None)];
    let mut seen = BTreeSet::new();
    while let Some((mut prefix, next)) = ways.pop()
        && repair.is_in_budget()
    {
        if next.is_some_and(|next| !repair.take(&mut prefix, next)) {
            continue;
        }
        repair.admit(earliest[prefix.placed], &mut prefix);
        let Prefix { placed, open, .. } = &prefix;
        if *placed == order.len() && open.is_empty() {
            return (Some(repair.repaired), repair.spent);
        }
        // What only reads, and fits, takes nothing away from the others.
        if let Some(&read) = open.iter().find(|open| repair.reads(&prefix, **open)) {
            repair.spent += open.len() as u64;
            ways.push((prefix, Some(read)));
            continue;
        }
        // Without known operations that lack a place there is one way.
        if !repair.known.is_empty() {
            let progress = (*placed, prefix.called, prefix.unknown.len());
            if !seen.insert((progress, prefix.state, open.clone())) {
                continue;
            }
            repair.spent += open.len() as u64 + 1;
            repair.bytes += (open.len() + 2) * (size_of::<Prefix>() + size_of_val(&open[..]));
        }
        let of_the_log =
            (order.get(*placed)).filter(|next| steps[**next as usize].call < prefix.due);
        let nexts = open.iter().rev().chain(of_the_log);
        ways.extend(nexts.map(|next| (prefix.clone(), Some(*next))));
    }
    (None, repair.spent)
}

impl<K: Machine> Repair<'_, K> {
    fn is_in_budget(&self) -> bool {
        self.spent <= self.budget.steps / 4
            && self.bytes + self.machine.bytes() <= self.budget.bytes / 4
    }

    /// Opens the known operations that may come next, given the earliest return in the rest of the log's order.
    fn admit(&self, earliest: u32, prefix: &mut Prefix) {
        let step = |operation: &u32| self.steps[*operation as usize];
        let returns = prefix.open.iter().map(|open| step(open).ret);
        prefix.due = returns.fold(earliest, u32::min);
        while let Some(next) = self.known.get(prefix.called)
            && step(next).call < prefix.due
        {
            prefix.due = prefix.due.min(step(next).ret);
            prefix.open.push(*next);
            prefix.called += 1;
        }
    }

    /// Whether an operation only reads, and what it saw is there.
    fn reads(&mut self, prefix: &Prefix, operation: u32) -> bool {
        self.machine.effect(operation) == Effect::Read
            && (self.machine.step(prefix.state, operation, prefix.now)).is_some()
    }

    /// Adds an operation, behind unknown ones if it needs them. Whether it fits.
    fn take(&mut self, prefix: &mut Prefix, operation: u32) -> bool {
        let step = self.steps[operation as usize];
        self.repaired.truncate(prefix.length);
        if let Some(next) = self.machine.step(prefix.state, operation, prefix.now) {
            prefix.state = next;
        } else if let Some((chain, next)) = self.explain(prefix, operation) {
            // Other ways may keep the list as it is.
            let is_copied = Rc::strong_count(&prefix.unknown) > 1;
            self.bytes += usize::from(is_copied) * size_of_val(&prefix.unknown[..]);
            self.spent += prefix.unknown.len() as u64 / COMPARED;
            Rc::make_mut(&mut prefix.unknown).retain(|unknown| !chain.contains(unknown));
            self.repaired.extend(chain);
            prefix.state = next;
        } else if step.ret != OPEN {
            return false;
        }
        self.repaired.push(operation);
        prefix.length = self.repaired.len();
        prefix.placed += usize::from(!prefix.open.contains(&operation));
        prefix.open.retain(|open| *open != operation);
        prefix.now = prefix.now.max(step.call);
        prefix.state = self.machine.settle(prefix.state, prefix.now);
        true
    }

    /// The shortest chain of unknown operations that may come next, after which this one fits; and the state behind it.
    fn explain(&mut self, prefix: &Prefix, operation: u32) -> Option<(Vec<u32>, u32)> {
        let is_called = |unknown: &u32| self.steps[*unknown as usize].call < prefix.due;
        let called = &prefix.unknown[..prefix.unknown.partition_point(is_called)];
        let mut reached = BTreeSet::from([prefix.state]);
        let mut chains = VecDeque::from([(Vec::new(), prefix.state)]);
        while let Some((chain, state)) = chains.pop_front()
            && chain.len() < CHAIN_MAX
            && self.is_in_budget()
        {
            for unknown in called.iter().filter(|unknown| !chain.contains(*unknown)) {
                self.spent += 1;
                if let Some(next) = self.machine.step(state, *unknown, prefix.now)
                    && reached.insert(next)
                {
                    let longer = [&chain[..], &[*unknown]].concat();
                    if let Some(behind) = self.machine.step(next, operation, prefix.now) {
                        return Some((longer, behind));
                    }
                    chains.push_back((longer, next));
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use crate::checker::budget::Budget;
    use crate::checker::check::Verdict;
    use crate::checker::online::Online;
    use crate::history::operation::{Action, Call, Return, Text};
    use crate::history::recorded::Place;

    fn text(s: &str) -> Text {
        s.as_bytes().into()
    }

    fn call(action: Action) -> Call {
        Call {
            key: text("x"),
            action,
        }
    }

    /// A put, an unknown delete and an unknown put, and a read that sees what the latter wrote or
    /// something else.
    fn seen(value: &str) -> (Verdict, [usize; 5]) {
        let mut online = Online::new();
        for (process, action) in [
            (1, Action::Put(text("a"))),
            (2, Action::Delete),
            (3, Action::Put(text("b"))),
        ] {
            online.invoke(process, &call(action), process);
        }
        online.ok(1, Return::Done, Some(Place::new(1, 0)), 5);
        online.unknown(2);
        online.unknown(3);
        let expected = Action::Cas {
            expected: Some(text(value)),
            new: text("c"),
        };
        online.invoke(4, &call(expected), 6);
        online.ok(4, Return::Done, Some(Place::new(7, 0)), 8);
        online.invoke(5, &call(Action::Get), 9);
        online.ok(5, Return::Value(None), Some(Place::after(7)), 10);
        let report = online.verdict(Budget::default());
        (report.verdict, report.methods)
    }

    #[test]
    fn unknown_operations_are_found_where_they_show() {
        assert_eq!(seen("b"), (Verdict::Linearizable, [1, 0, 0, 0, 0]));
    }

    #[test]
    fn what_nobody_wrote_is_not_explained() {
        assert!(matches!(
            seen("nothing like it").0,
            Verdict::NotLinearizable { .. }
        ));
    }

    #[test]
    fn an_unknown_append_takes_effect_once() {
        let is_linearizable = |value| {
            let mut online = Online::new();
            online.invoke(1, &call(Action::Append(text("a"))), 1);
            online.unknown(1);
            online.invoke(2, &call(Action::Get), 2);
            online.ok(
                2,
                Return::Value(Some(text(value))),
                Some(Place::after(7)),
                3,
            );
            online.verdict(Budget::default()).verdict == Verdict::Linearizable
        };
        assert_eq!(["a", "aa"].map(is_linearizable), [true, false]);
    }

    #[test]
    fn guesses_are_paid_for() {
        // Each read shows the latest unknown write that none has shown, and all the others are tried first.
        let mut online = Online::new();
        let values = (0..200).map(|value: u64| (value, text(&value.to_string())));
        for (process, value) in values.clone() {
            online.invoke(process, &call(Action::Put(value)), 1);
            online.unknown(process);
        }
        for (time, (_, value)) in (1..).zip(values.rev()) {
            online.invoke(200, &call(Action::Get), time * 2);
            let place = Some(Place::after(time));
            online.ok(200, Return::Value(Some(value)), place, time * 2 + 1);
        }
        // While it is open, each way keeps its own list of them.
        online.invoke(201, &call(Action::Delete), 1);
        online.ok(201, Return::Done, None, 1000);
        let methods = |steps, bytes| online.verdict(Budget { steps, bytes }).methods;
        assert_eq!(methods(100_000, 1 << 20), [1, 0, 0, 0, 0]);
        assert_eq!(methods(10_000, 1 << 20)[0], 0);
        assert_eq!(methods(100_000, 1 << 18)[0], 0);
    }
}
