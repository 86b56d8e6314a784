//! Builds a counterexample for a non-linearizable history: the shortest failing prefix, the
//! operation that cannot be linearized, the longest partial order, and the conflicting operations.
//!
//! A prefix uses the final outcome of each operation. An operation that fails after the end of the
//! prefix has no effect within it either.

mod failed_writes;
pub mod json;
pub mod text;

use crate::checker::breadth_first::{Remember, SearchResult, search};
use crate::checker::budget::{Budget, Exhausted};
use crate::checker::check::KeyIndex;
use crate::checker::contradiction::Contradiction;
use crate::checker::depth_first::depth_first;
use crate::checker::machine::Machine;
use crate::checker::partition::{NO_RETURN, Partition, ValueRenumbering};
use crate::checker::program_order::ProgramOrderMachine;
use crate::checker::register::RegisterMachine;
use crate::checker::restriction::{refute_unique_writes, written_once};
use crate::checker::zones::{Zones, zones};
use crate::history::recorded::RecordedHistory;

/// The steps for searches that can only improve an explanation, besides those per event.
const OPTIONAL_STEPS: u64 = 1_000_000;

/// Enough steps to search an easy key of any length.
const OPTIONAL_STEPS_PER_EVENT: u64 = 64;

/// Returns the budget for an optional search of `partition`, which is one of `shares` such searches.
fn optional_budget(budget: Budget, partition: &Partition<'_>, shares: u64) -> Budget {
    let steps = OPTIONAL_STEPS / shares + OPTIONAL_STEPS_PER_EVENT * partition.events.len() as u64;
    budget.with_steps(steps.min(budget.steps / shares))
}

/// Why a key of a history is not linearizable. Operations are indices into [`RecordedHistory::operations`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Explanation {
    /// The key, as an index into [`RecordedHistory::keys`].
    pub key: u32,
    /// The operation that cannot be linearized. Its return ends a non-linearizable prefix.
    pub operation: u32,
    /// Whether that prefix is the shortest one. False only if the budget ran out.
    pub shortest: bool,
    /// The operations on the key that were called within the prefix, in call order.
    pub prefix: Vec<u32>,
    /// The operations of `prefix` that were pending when `operation` returned.
    pub open: Vec<u32>,
    /// The longest partial linearization found for the events before that return.
    pub linearized: Vec<u32>,
    /// The conflicting operations that zones found, or the first read of a value never written.
    pub contradiction: Option<Contradiction>,
    /// Whether a general search confirmed the violation, independently of the fast paths.
    pub searched: bool,
}

/// Explains the violation on `key`. Returns `None` if the key is linearizable or the budget runs
/// out.
#[must_use]
pub fn explain_on(history: &RecordedHistory, key: u32, budget: Budget) -> Option<Explanation> {
    let by_key = KeyIndex::new(history);
    let partition = by_key.partition(history, key, &mut ValueRenumbering::default());
    explain_key(&partition, key, budget)
}

/// Explains the violation on `key`, or an earlier violation on another key if that is cheap to find.
/// Returns `None` if `key` is linearizable or the budget runs out.
#[must_use]
pub fn explain(history: &RecordedHistory, key: u32, budget: Budget) -> Option<Explanation> {
    let by_key = KeyIndex::new(history);
    let mut renumber = ValueRenumbering::default();
    let mut found = explain_key(&by_key.partition(history, key, &mut renumber), key, budget)?;
    for other in (0..u32::try_from(history.keys.len()).ok()?).filter(|other| *other != key) {
        let end = history.operations[found.operation as usize].ret;
        if by_key
            .operations_of(other)
            .iter()
            .all(|operation| history.operations[*operation as usize].call > end)
        {
            continue;
        }
        let partition = by_key.partition(history, other, &mut renumber);
        let budget = optional_budget(budget, &partition, history.keys.len() as u64);
        if let Some(earlier) = explain_key(&partition, other, budget)
            && history.operations[earlier.operation as usize].ret < end
        {
            found = earlier;
        }
    }
    Some(found)
}

fn explain_key(partition: &Partition<'_>, key: u32, budget: Budget) -> Option<Explanation> {
    if refute_unique_writes(partition).is_some()
        && let Some(part) = written_once(partition)
    {
        // The restriction shows the same violation with fewer operations.
        return explain_part(&part.partition, key, budget);
    }
    explain_part(partition, key, budget)
}

fn explain_part(partition: &Partition<'_>, key: u32, budget: Budget) -> Option<Explanation> {
    let budget = match zones(partition) {
        Zones::Contradiction(_) => optional_budget(budget, partition, 1),
        _ => budget,
    };
    let mut machine = ProgramOrderMachine::new(RegisterMachine::new(partition), partition);
    let stuck = match find_failure_point(&mut machine, partition, budget) {
        Ok(stuck) => stuck?,
        Err(_) => failure_point_from_zones(partition)?,
    };
    let before = partition.prefix(stuck.place as usize + 1);
    let contradiction = match zones(&before) {
        Zones::Contradiction(contradiction) => {
            Some(contradiction.map(|at| before.steps[at as usize].id))
        }
        _ => None,
    };
    Some(stuck.explanation(partition, key, contradiction))
}

/// The point at which a partition stops being linearizable. Operations are partition indices.
pub(super) struct FailurePoint {
    /// The operation that cannot be placed.
    pub operation: u32,
    /// The position of the operation's return.
    pub place: u32,
    /// The longest partial linearization found for the earlier events.
    pub order: Vec<u32>,
    /// Whether every shorter prefix is linearizable.
    pub shortest: bool,
    /// Whether a general search confirmed the violation.
    pub searched: bool,
}

impl FailurePoint {
    pub(super) fn explanation(
        self,
        partition: &Partition<'_>,
        key: u32,
        contradiction: Option<Contradiction>,
    ) -> Explanation {
        let place = self.place;
        let id = |at: u32| partition.steps[at as usize].id;
        let called = partition.steps.iter().take_while(|step| step.call < place);
        let open = called
            .clone()
            .filter(|step| step.ret == NO_RETURN || step.ret > place);
        Explanation {
            key,
            operation: id(self.operation),
            shortest: self.shortest,
            open: open.map(|step| step.id).collect(),
            prefix: called.map(|step| step.id).collect(),
            linearized: self.order.into_iter().map(id).collect(),
            contradiction,
            searched: self.searched,
        }
    }
}

/// Searches for the first violation. Returns `None` if the partition is linearizable.
///
/// # Errors
/// Returns the limit that was exceeded.
pub(super) fn find_failure_point<K: Machine>(
    machine: &mut K,
    partition: &Partition<'_>,
    budget: Budget,
) -> Result<Option<FailurePoint>, Exhausted> {
    let Partition { steps, events, .. } = partition;
    let mut found = search(machine, steps, events, Remember::Verdict, budget);
    match &mut found {
        SearchResult::Stuck { place, order, .. } => {
            // Search the prefix again, this time recording orders. The machine's look-ahead still
            // covers the whole partition, so the search stops at the same event.
            let events = &events[..=*place as usize];
            *order = match search(machine, steps, events, Remember::Order, budget) {
                SearchResult::Stuck { order, .. } => order,
                _ => Vec::new(),
            };
        }
        SearchResult::Exhausted(_) => found = depth_first(machine, steps, events, budget),
        SearchResult::Linearizable { .. } => {}
    }
    match found {
        SearchResult::Linearizable { .. } => Ok(None),
        SearchResult::Stuck {
            operation,
            place,
            order,
        } => Ok(Some(FailurePoint {
            operation,
            place,
            order,
            shortest: true,
            searched: true,
        })),
        SearchResult::Exhausted(reason) => Err(reason),
    }
}

/// Returns the position of the last event of the shortest prefix for which `contradicts` holds, by
/// bisection. `contradicts` takes a prefix length and must hold for `events`.
pub(super) fn bisect_shortest_prefix(events: usize, contradicts: impl Fn(usize) -> bool) -> usize {
    let (mut good, mut bad) = (0, events);
    while bad - good > 1 {
        let middle = usize::midpoint(good, bad);
        if contradicts(middle) {
            bad = middle;
        } else {
            good = middle;
        }
    }
    good
}

/// Finds the shortest prefix that zones refute, by bisection. Used when the search is too
/// expensive.
fn failure_point_from_zones(partition: &Partition<'_>) -> Option<FailurePoint> {
    let contradicts =
        |events: usize| matches!(zones(&partition.prefix(events)), Zones::Contradiction(_));
    if !contradicts(partition.events.len()) {
        return None;
    }
    let good = bisect_shortest_prefix(partition.events.len(), contradicts);
    let prefix = partition.prefix(good);
    let order = match zones(&prefix) {
        Zones::Order(order) => {
            let numbers = indices_in_partition(partition, &prefix);
            order.into_iter().map(|at| numbers[at as usize]).collect()
        }
        _ => Vec::new(),
    };
    let place = u32::try_from(good).ok()?;
    Some(FailurePoint {
        operation: partition.events[good] / 2,
        place,
        order,
        shortest: true,
        searched: false,
    })
}

/// Maps each operation of `prefix` to its index in `partition`. Both are in call order.
fn indices_in_partition(partition: &Partition<'_>, prefix: &Partition<'_>) -> Vec<u32> {
    let mut whole = (0u32..).zip(&partition.steps);
    prefix
        .steps
        .iter()
        .filter_map(|step| {
            whole
                .find(|(_, other)| other.id == step.id)
                .map(|(number, _)| number)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::generate::{HistoryShape, generate};
    use crate::history::input::{BuiltinModel, Format, read};
    use crate::history::recorded::{Invocation, Outcome};

    #[test]
    fn zones_find_the_shortest_prefix_when_the_search_budget_runs_out() {
        let mut history = generate(HistoryShape::new(300, 4));
        let read = history
            .operations
            .iter()
            .rposition(|operation| operation.asked == Invocation::Read)
            .expect("there are reads");
        history.operations[read].outcome = Outcome::Ok(history.initial);
        let searched = explain(&history, 0, Budget::default()).expect("an explanation");
        let halved =
            explain(&history, 0, Budget::default().with_steps(10)).expect("an explanation");
        assert_eq!(
            (searched.operation, &searched.prefix, &searched.open),
            (halved.operation, &halved.prefix, &halved.open)
        );
        assert!(searched.searched && !halved.searched);
        assert!(
            halved.contradiction.is_some()
                && halved.linearized.len() + 4 >= searched.linearized.len()
        );
    }

    #[test]
    fn key_with_the_earliest_violation_is_explained() {
        let mut history = generate(HistoryShape {
            keys: 3,
            ..HistoryShape::new(300, 4)
        });
        for key in [2, 0] {
            let on_key = |operation: &&mut crate::history::recorded::RecordedOperation| {
                operation.key == key && operation.asked == Invocation::Read
            };
            let late = history
                .operations
                .iter_mut()
                .filter(on_key)
                .nth(if key == 0 { 5 } else { 20 })
                .expect("there are reads");
            late.outcome = Outcome::Ok(history.initial);
        }
        assert_eq!(
            explain(&history, 2, Budget::default())
                .expect("an explanation")
                .key,
            0
        );
    }
    const STALE: &str = r#"{"process": 1, "type": "invoke", "f": "write", "value": "<b>"}
{"process": 1, "type": "ok", "f": "write"}
{"process": 2, "type": "invoke", "f": "write", "value": "2"}
{"process": 2, "type": "info", "f": "write"}
{"process": 3, "type": "invoke", "f": "read"}
{"process": 3, "type": "ok", "f": "read", "value": null}
{"process": 1, "type": "invoke", "f": "read"}
{"process": 1, "type": "ok", "f": "read", "value": "2"}"#;

    #[test]
    fn write_that_fails_later_has_no_effect_in_the_prefix() {
        let lines = r#"{"process": 0, "type": "invoke", "f": "write", "value": 1}
{"process": 1, "type": "invoke", "f": "read"}
{"process": 1, "type": "ok", "f": "read", "value": 1}
{"process": 0, "type": "fail", "f": "write"}"#;
        let history =
            read(lines.as_bytes(), Format::Synod, BuiltinModel::Register).expect("a history");
        let explanation = explain(&history, 0, Budget::default()).expect("an explanation");
        assert_eq!(
            (explanation.operation, &explanation.prefix[..]),
            (1, &[1][..])
        );
        let text = text::explanation(&history, &explanation);
        let expected = "its return ends the shortest non-linearizable prefix";
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn a_stale_read_is_explained() {
        let history =
            read(STALE.as_bytes(), Format::Synod, BuiltinModel::Register).expect("a history");
        let explanation = explain(&history, 0, Budget::default()).expect("an explanation");
        assert_eq!(
            (
                explanation.operation,
                &explanation.linearized[..],
                &explanation.prefix[..],
                &explanation.open[..]
            ),
            (2, &[0, 1][..], &[0, 1, 2][..], &[1][..])
        );
        let text = text::explanation(&history, &explanation);
        assert!(
            text.contains("cannot be placed: process 3: read → nil at 5..6 (lines 5 and 6)"),
            "{text}"
        );
        assert!(text.contains("contradiction: "), "{text}");
        let client =
            |of: &crate::history::recorded::RecordedOperation| format!("c{}", of.process + 1);
        let summary = text::Summary::of(&history, &explanation, &client).text;
        assert_eq!(summary, "c3 saw nil, after <b> was acknowledged at #2");
        let mut answer = serde_json::Map::new();
        json::explain(&mut answer, &history, &explanation);
        assert_eq!(answer["operation"]["process"], 3);
        assert_eq!(answer["linearized"][0]["value"], "<b>");
        assert!(answer["contradiction"]["operations"].is_array());
    }
}
