//! Restricts a register history to a subset of its values. If the restriction is not linearizable,
//! neither is the history.
//!
//! A compare-and-set connects its old and new value, and connected values are kept or dropped
//! together. Removing the operations on dropped values from a linearization leaves a linearization:
//! each remaining read keeps its writer, and only reads lie between the two. [`RegisterOperation::Differs`]
//! operations are always dropped. A history with appends cannot be restricted.
//!
//! This has two uses: confirming a zone contradiction with an independent search, and applying
//! zones to a history in which only some values are written once.

use crate::checker::breadth_first::SearchResult;
use crate::checker::budget::Budget;
use crate::checker::contradiction::Contradiction;
use crate::checker::depth_first::depth_first;
use crate::checker::machine::DynMachine;
use crate::checker::partition::{NO_RETURN, Partition, ProgramOrder, Step};
use crate::checker::register::RegisterMachine;
use crate::checker::zones::{Zones, zones};
use crate::history::recorded::RegisterOperation;
use crate::history::values::{ABSENT, ValueId};

/// A partition that is restricted to some of its values.
pub struct Restricted<'a> {
    /// The remaining operations.
    pub partition: Partition<'a>,
    /// The index of each remaining operation in the original partition.
    pub numbers: Vec<u32>,
}

/// Restricts `partition` to the groups of connected values that are each written once. Returns
/// `None` if that keeps every operation or none.
#[must_use]
pub fn written_once<'a>(partition: &Partition<'a>) -> Option<Restricted<'a>> {
    if partition.appends {
        return None;
    }
    let mut together = ConnectedValues::new(partition);
    let mut once = vec![true; partition.vals.len()];
    let mut made = vec![false; partition.vals.len()];
    made[partition.initial.0 as usize] = true;
    for step in &partition.steps {
        if let RegisterOperation::Write(value) | RegisterOperation::Cas { new: value, .. } =
            step.what
            && std::mem::replace(&mut made[value.0 as usize], true)
        {
            once[together.root(value)] = false;
        }
    }
    let part = restricted(partition, |value| once[together.root(value)]);
    (!part.numbers.is_empty() && part.numbers.len() < partition.steps.len()).then_some(part)
}

/// Returns the contradiction that zones find among the values that are written once, if any.
#[must_use]
pub fn refute_unique_writes(partition: &Partition<'_>) -> Option<Contradiction> {
    let part = written_once(partition)?;
    match zones(&part.partition) {
        Zones::Contradiction(found) => Some(found.map(|at| part.numbers[at as usize])),
        _ => None,
    }
}

/// Returns whether a search confirms `contradiction` on the values that it involves. Returns `None`
/// if the partition cannot be restricted to them or the budget runs out.
#[must_use]
pub fn confirm_by_search(
    partition: &Partition<'_>,
    contradiction: &Contradiction,
    budget: Budget,
) -> Option<bool> {
    if partition.appends || matches!(contradiction, Contradiction::Differs { .. }) {
        return None;
    }
    let mut together = ConnectedValues::new(partition);
    let mut kept = vec![false; partition.vals.len()];
    for operation in contradiction.operations() {
        let (RegisterOperation::Read(value)
        | RegisterOperation::Differs(value)
        | RegisterOperation::Write(value)
        | RegisterOperation::Append(value)
        | RegisterOperation::Cas { new: value, .. }) = partition.steps[operation as usize].what;
        kept[together.root(value)] = true;
    }
    let Restricted { partition, .. } = restricted(partition, |value| kept[together.root(value)]);
    let mut machine = RegisterMachine::new(&partition);
    let machine = &mut DynMachine(&mut machine);
    match depth_first(machine, &partition.steps, &partition.events, budget) {
        SearchResult::Stuck { .. } => Some(true),
        SearchResult::Linearizable { .. } => Some(false),
        SearchResult::Exhausted(_) => None,
    }
}

fn restricted<'a>(
    partition: &Partition<'a>,
    mut kept: impl FnMut(ValueId) -> bool,
) -> Restricted<'a> {
    let mut vals = partition.vals.clone();
    let initial = if kept(partition.initial) {
        partition.initial
    } else {
        // Start from a fresh value that differs from every kept value.
        vals.push(ABSENT);
        ValueId(u32::try_from(partition.vals.len()).expect("values have 32-bit numbers"))
    };
    let mut part = Partition {
        steps: Vec::new(),
        events: Vec::new(),
        vals,
        initial,
        values: partition.values,
        appends: false,
        turns: ProgramOrder::new(),
    };
    let mut numbers = Vec::new();
    let mut number_of = vec![NO_RETURN; partition.steps.len()];
    for event in &partition.events {
        let at = event / 2;
        let place = u32::try_from(part.events.len())
            .expect("a restriction is no longer than its partition");
        let known = &mut number_of[at as usize];
        if event % 2 == 1 {
            if *known != NO_RETURN {
                part.steps[*known as usize].ret = place;
                part.events.push(*known * 2 + 1);
            }
            continue;
        }
        let step = partition.steps[at as usize];
        let stays = match step.what {
            RegisterOperation::Read(value)
            | RegisterOperation::Write(value)
            | RegisterOperation::Cas { new: value, .. } => kept(value),
            RegisterOperation::Differs(_) | RegisterOperation::Append(_) => false,
        };
        if stays {
            *known = u32::try_from(numbers.len())
                .expect("a restriction is no longer than its partition");
            numbers.push(at);
            part.events.push(*known * 2);
            part.steps.push(Step {
                call: place,
                ret: NO_RETURN,
                ..step
            });
        }
    }
    Restricted {
        partition: part,
        numbers,
    }
}

/// A union-find forest of the values that compare-and-sets connect.
struct ConnectedValues {
    parents: Vec<usize>,
}

impl ConnectedValues {
    fn new(partition: &Partition<'_>) -> Self {
        let mut together = Self {
            parents: (0..partition.vals.len()).collect(),
        };
        for step in &partition.steps {
            if let RegisterOperation::Cas { expected, new } = step.what {
                let (one, other) = (together.root(expected), together.root(new));
                together.parents[one] = other;
            }
        }
        together
    }

    fn root(&mut self, value: ValueId) -> usize {
        let mut at = value.0 as usize;
        while self.parents[at] != at {
            self.parents[at] = self.parents[self.parents[at]];
            at = self.parents[at];
        }
        at
    }
}
