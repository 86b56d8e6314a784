//! Expands the `:drain` operations of Jepsen's queue workloads into dequeues.
//!
//! A drain dequeues until the queue is empty. It is not atomic: its dequeues take effect one after
//! another, anywhere within its interval. See [`History::continues_drain`].

use std::collections::BTreeSet;

use crate::history::recorded::{Invocation, Outcome, RecordedHistory, RecordedOperation};
use crate::history::values::{ABSENT, ValueId};

/// Expands the operations whose indices are in `drains`. Returns the new index of every operation.
pub fn expand(history: &mut RecordedHistory, drains: &BTreeSet<usize>) -> Vec<usize> {
    let left = left_in_queues(history, drains);
    // A crashed drain may have dequeued everything that is left. The earliest one can stand in for
    // all others, because it never ends.
    let mut earliest_crashed = vec![None; history.keys.len()];
    for &at in drains {
        let drain = &history.operations[at];
        if drain.outcome == Outcome::Unknown {
            let earliest = earliest_crashed[drain.key as usize].get_or_insert((drain.call, at));
            *earliest = (*earliest).min((drain.call, at));
        }
    }
    let mut indices = Vec::with_capacity(history.operations.len());
    for (at, operation) in std::mem::take(&mut history.operations)
        .into_iter()
        .enumerate()
    {
        indices.push(history.operations.len());
        match operation.outcome {
            Outcome::Ok(list) if drains.contains(&at) => {
                let items = history.values.members(list).unwrap_or_default();
                let dequeue = |item: &ValueId| RecordedOperation {
                    outcome: Outcome::Ok(*item),
                    ..operation
                };
                history
                    .operations
                    .extend(items.iter().chain([&ABSENT]).map(dequeue));
            }
            _ if earliest_crashed[operation.key as usize] == Some((operation.call, at)) => {
                let count = left[operation.key as usize].max(1);
                history
                    .operations
                    .extend(std::iter::repeat_n(operation, count));
            }
            _ => history.operations.push(operation),
        }
    }
    indices
}

/// For each key, how many values may have been enqueued and were not seen to be dequeued.
fn left_in_queues(history: &RecordedHistory, drains: &BTreeSet<usize>) -> Vec<usize> {
    let mut balance = vec![[0; 2]; history.keys.len()];
    for (at, operation) in history.operations.iter().enumerate() {
        let [enqueued, dequeued] = &mut balance[operation.key as usize];
        match (operation.asked, operation.outcome) {
            (Invocation::Enqueue(_), Outcome::Ok(_) | Outcome::Unknown) => *enqueued += 1,
            (_, Outcome::Ok(list)) if drains.contains(&at) => {
                *dequeued += history.values.members(list).map_or(0, <[ValueId]>::len);
            }
            (Invocation::Dequeue, Outcome::Ok(value)) if value != ABSENT => *dequeued += 1,
            _ => {}
        }
    }
    let left = |[enqueued, dequeued]: [usize; 2]| enqueued.saturating_sub(dequeued);
    balance.into_iter().map(left).collect()
}
