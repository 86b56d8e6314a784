//! The log's order with the operations that have no place put where they show.
//!
//! Most of unknown outcome took effect just before the first operation that says something which the
//! order cannot explain without them. So the order is replayed, and where an outcome does not fit, the
//! shortest chain of unplaced unknown operations that makes it fit is put in. One of known outcome,
//! as an answer from a replica's memory may be, has to go somewhere: it is put as late as it can be, and
//! earlier where that leads nowhere.
//!
//! What comes out is only a proposal: [`replay`](super::witness::replay) judges it like any other
//! order, real time included, so a wrong guess costs time and nothing else.

use std::collections::BTreeSet;
use std::rc::Rc;

use crate::check::linearizability::budget::Budget;
use crate::check::linearizability::machine::Machine;
use crate::check::linearizability::partition::{OPEN, Step};

/// Longer chains are left to the search.
const CHAIN_MAX: usize = 4;

/// The beginning of an order.
#[derive(Clone, Default)]
struct Prefix {
    /// How many operations it has, and how many of them are of the log's order.
    length: usize,
    placed: usize,
    state: u32,
    /// The earliest return of an operation that it lacks: what comes next was called before.
    due: u32,
    /// Of the known operations without a place: how many were called before that, and which of them it lacks.
    called: usize,
    open: Vec<u32>,
    /// The unknown operations without a place that it lacks.
    unknown: Rc<Vec<u32>>,
}

impl Prefix {
    /// Takes an operation, behind unknown ones if it needs them. None when it does not fit.
    fn take<K: Machine>(
        &mut self,
        machine: &mut K,
        steps: &[Step],
        operation: u32,
        into: &mut Vec<u32>,
    ) -> Option<()> {
        into.truncate(self.length);
        if let Some(next) = machine.step(self.state, operation, 0) {
            self.state = next;
        } else {
            let (chain, next) = explain(machine, steps, self, operation)?;
            Rc::make_mut(&mut self.unknown).retain(|unknown| !chain.contains(unknown));
            into.extend(chain);
            self.state = next;
        }
        into.push(operation);
        self.length = into.len();
        self.placed += usize::from(!self.open.contains(&operation));
        self.open.retain(|open| *open != operation);
        Some(())
    }

    /// Opens those of the `known` that may come next, given the earliest return in the rest of the log's order.
    fn admit(&mut self, steps: &[Step], known: &[u32], earliest: u32) {
        let returns = self.open.iter().map(|open| steps[*open as usize].ret);
        self.due = returns.fold(earliest, u32::min);
        while let Some(&next) = known.get(self.called)
            && steps[next as usize].call < self.due
        {
            self.due = self.due.min(steps[next as usize].ret);
            self.open.push(next);
            self.called += 1;
        }
    }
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
    let (unknown, known): (Vec<u32>, Vec<u32>) = unplaced
        .map(|(operation, _)| operation)
        .partition(|operation| steps[*operation as usize].ret == OPEN);
    let empty = Prefix {
        state: machine.initial(),
        unknown: Rc::new(unknown),
        ..Prefix::default()
    };
    let mut repaired = Vec::with_capacity(steps.len());
    // Each with the operation that is to follow it. The last is tried first.
    let mut ways = vec![(empty, None)];
    let (mut seen, mut spent, mut bytes) = (BTreeSet::new(), 0, 0);
    while let Some((mut prefix, next)) = ways.pop()
        && spent <= budget.steps / 4
        && bytes <= budget.bytes / 4
    {
        if next.is_some_and(|next| prefix.take(machine, steps, next, &mut repaired).is_none()) {
            if !ways.is_empty() {
                spent += (prefix.unknown.len() as u64).pow(2);
            }
            continue;
        }
        prefix.admit(steps, &known, earliest[prefix.placed]);
        let Prefix { placed, open, .. } = &prefix;
        if *placed == order.len() && open.is_empty() {
            return (Some(repaired), spent);
        }
        // Without such operations there is one way, and nothing to guess.
        if !known.is_empty() {
            let progress = (*placed, prefix.called, prefix.unknown.len());
            if !seen.insert((progress, prefix.state, open.clone())) {
                continue;
            }
            spent += open.len() as u64 + 1;
            bytes += (open.len() + 2) * (size_of::<Prefix>() + size_of_val(&open[..]));
        }
        let of_the_log =
            (order.get(*placed)).filter(|next| steps[**next as usize].call < prefix.due);
        let nexts = open.iter().rev().chain(of_the_log);
        ways.extend(nexts.map(|next| (prefix.clone(), Some(*next))));
    }
    (None, spent)
}

/// The shortest chain of unknown operations that may come next, after which this one fits; and the state behind it.
fn explain<K: Machine>(
    machine: &mut K,
    steps: &[Step],
    prefix: &Prefix,
    operation: u32,
) -> Option<(Vec<u32>, u32)> {
    let may_come = |unknown: &&u32| steps[**unknown as usize].call < prefix.due;
    let mut reached = vec![(Vec::new(), prefix.state)];
    let mut at = 0;
    while let Some((chain, state)) = reached.get(at).cloned()
        && chain.len() < CHAIN_MAX
    {
        for unknown in prefix.unknown.iter().filter(may_come) {
            if !chain.contains(unknown)
                && let Some(next) = machine.step(state, *unknown, 0)
                && reached.iter().all(|(_, known)| *known != next)
            {
                let longer = [&chain[..], &[*unknown]].concat();
                if let Some(behind) = machine.step(next, operation, 0) {
                    return Some((longer, behind));
                }
                reached.push((longer, next));
            }
        }
        at += 1;
    }
    None
}

#[cfg(test)]
mod tests {
    use crate::check::linearizability::budget::Budget;
    use crate::check::linearizability::check::Verdict;
    use crate::check::linearizability::online::Online;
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
}
