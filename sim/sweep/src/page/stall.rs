//! Finds the event at which a run with a liveness failure stopped making progress.
//!
//! A liveness check fails only when its deadline passes, often many seconds after the cause.

use std::collections::BTreeMap;

use synod_adapter::fact::Fact;
use synod_adapter::ids::Node;
use synod_check::reason::Involved;
use synod_check::trace::spacetime::{Row, RowKind};
use synod_reports::page::model::{EventPosition, Operation, OperationOutcome};

use crate::page::rows::at;

/// The last progress of a run.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Stall {
    /// The event.
    pub at: EventPosition,
    /// A clause that says what happened at that event.
    pub description: String,
}

/// The highest slot that a replica has applied, and the first time that it did so.
#[derive(Clone, Copy)]
struct Applied {
    node: Node,
    slot: u64,
    at: EventPosition,
}

/// Returns the stall of a run that ended at `end` with `failure`. Returns `None` if no
/// client is left waiting and no replica lags, as with endless elections.
///
/// `operations` must be in call order.
pub(super) fn find<'a>(
    rows: impl Iterator<Item = &'a Row>,
    operations: &[Operation],
    failure: &Involved,
    end: EventPosition,
) -> Option<Stall> {
    let applied = highest_applied(rows);
    let leading = applied.iter().min_by_key(|it| (u64::MAX - it.slot, it.at));
    // The end of a run completes every pending operation with an unknown outcome.
    let is_pending = |operation: &&Operation| {
        operation.fate == OperationOutcome::Unknown
            && operation.ret.is_none_or(|ret| ret.time == end.time)
    };
    let pending = operations.iter().filter(is_pending);
    let (Some(oldest), Some(newest)) = (pending.clone().next(), pending.clone().next_back()) else {
        return lagging_replica(&applied, leading?.slot, failure);
    };
    let mut succeeded = operations
        .iter()
        .filter(|it| it.fate == OperationOutcome::Ok);
    let last_reply = succeeded.clone().filter_map(|it| it.ret).max();
    let others_are_served = succeeded.any(|it| it.call.time >= newest.call.time);
    let (at, description) = match (leading, last_reply) {
        (Some(Applied { node, slot, at }), _) if !others_are_served => (
            *at,
            format!("{node} applied slot {slot}, and no replica ever applied a later slot"),
        ),
        (None, Some(at)) if !others_are_served => {
            (at, "the last successful operation completed".to_owned())
        }
        _ => (
            oldest.call,
            format!(
                "process {} invoked an operation that never completed",
                oldest.process
            ),
        ),
    };
    Some(Stall { at, description })
}

/// Returns the invocation of the operation that completed last. For a `recovery-time` failure, this
/// is the slowest of the first writes after the heal.
pub(super) fn slowest_write(operations: &[Operation]) -> Option<Stall> {
    let succeeded = operations
        .iter()
        .filter(|it| it.fate == OperationOutcome::Ok);
    let last = succeeded.max_by_key(|it| it.ret)?;
    Some(Stall {
        at: last.call,
        description: format!("process {} invoked the slowest write", last.process),
    })
}

/// Returns the last progress of the replica that is furthest behind `highest_slot`. Only replicas
/// that `failure` names count, because those outside the healed core may lag.
fn lagging_replica(applied: &[Applied], highest_slot: u64, failure: &Involved) -> Option<Stall> {
    let words = failure
        .texts
        .iter()
        .flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric()));
    let is_named = |node: Node| {
        failure.replicas().any(|it| it == node)
            || words.clone().any(|word| word == node.to_string())
    };
    let lagging = applied
        .iter()
        .filter(|it| it.slot < highest_slot && is_named(it.node));
    let Applied { node, slot, at } = *lagging.min_by_key(|it| it.slot)?;
    let description = format!(
        "{node} applied slot {slot} and never a later one, while the cluster reached slot \
         {highest_slot}"
    );
    Some(Stall { at, description })
}

/// Returns each replica's highest applied slot. Replaying the log after a restart is not progress.
fn highest_applied<'a>(rows: impl Iterator<Item = &'a Row>) -> Vec<Applied> {
    let mut highest: BTreeMap<Node, Applied> = BTreeMap::new();
    for row in rows {
        let (node, slot) = match row.what {
            RowKind::Fact(node, Fact::Applied { slot, .. }) => (node, slot),
            RowKind::Fact(node, Fact::Installed { below, .. }) if below > 0 => (node, below - 1),
            _ => continue,
        };
        if highest.get(&node).is_none_or(|known| known.slot < slot) {
            let at = at(row.stamp);
            highest.insert(node, Applied { node, slot, at });
        }
    }
    highest.into_values().collect()
}

#[cfg(test)]
mod tests {
    use synod_adapter::time::Instant;
    use synod_check::trace::event::Stamp;

    use super::*;

    const END: u64 = 100;

    fn event(number: u64) -> EventPosition {
        EventPosition::from((number, number))
    }

    /// r1 reaches slot 9 at event 30. r2 reaches slot 4 at event 20 and again at event 40.
    fn rows() -> Vec<Row> {
        let installs = |(number, node, below)| Row {
            stamp: Stamp {
                time: Instant(number),
                number,
            },
            what: RowKind::Fact(Node(node), Fact::Installed { below, state: 0 }),
        };
        [(20, 1, 5), (30, 0, 10), (40, 1, 5)].map(installs).into()
    }

    fn operation(call: u64, ret: u64, fate: OperationOutcome) -> Operation {
        Operation {
            call: event(call),
            ret: Some(event(ret)),
            fate,
            ..Operation::default()
        }
    }

    fn stall_at(rows: &[Row], operations: &[Operation], message: &str) -> Option<u64> {
        let failure = Involved::of_message("", message);
        find(rows.iter(), operations, &failure, event(END)).map(|stall| stall.at.number)
    }

    #[test]
    fn stalled_cluster_stops_at_its_last_apply_or_reply() {
        let operations = [
            operation(1, 35, OperationOutcome::Ok),
            operation(50, END, OperationOutcome::Unknown),
        ];
        assert_eq!(stall_at(&rows(), &operations, "r2 lags"), Some(30));
        assert_eq!(stall_at(&[], &operations, ""), Some(35));
    }

    #[test]
    fn single_stuck_request_stops_at_its_invocation() {
        let operations = [
            operation(5, END, OperationOutcome::Unknown),
            operation(25, 35, OperationOutcome::Ok),
        ];
        assert_eq!(stall_at(&rows(), &operations, ""), Some(5));
    }

    #[test]
    fn lagging_replica_counts_only_if_the_failure_names_it() {
        let operations = [operation(1, 35, OperationOutcome::Ok)];
        assert_eq!(stall_at(&rows(), &operations, "r2 lags"), Some(20));
        assert_eq!(stall_at(&rows(), &operations, "r1 and r21"), None);
    }
}
