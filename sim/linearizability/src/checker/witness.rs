//! Checks whether a given order is a linearization, by replaying it in linear time.
//!
//! The order must contain every completed operation, give each operation its recorded result, and
//! respect real-time order. A failure refutes only that order, not the history.

use crate::checker::machine::Machine;
use crate::checker::partition::{LogPositions, NO_RETURN, Step};

/// The reason why an order is not a linearization.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OrderViolation {
    /// The order lacks a completed operation.
    Missing {
        /// The operation.
        operation: u32,
    },
    /// The order violates real-time order: `later` returned before `earlier` was called.
    RealTime {
        /// The operation that comes first in the order.
        earlier: u32,
        /// The operation that comes later in the order.
        later: u32,
    },
    /// An operation's result is impossible at its position in the order.
    Reply {
        /// The operation.
        operation: u32,
    },
}

impl OrderViolation {
    /// Returns the reason with every operation id mapped through `name`.
    #[must_use]
    pub fn map(self, name: impl Fn(u32) -> u32) -> Self {
        match self {
            Self::Missing { operation } => Self::Missing {
                operation: name(operation),
            },
            Self::Reply { operation } => Self::Reply {
                operation: name(operation),
            },
            Self::RealTime { earlier, later } => Self::RealTime {
                earlier: name(earlier),
                later: name(later),
            },
        }
    }
}

/// Checks that `order` is a linearization of `steps`.
///
/// # Errors
/// Returns the first violation of real-time order, else the first impossible result, else the first
/// missing operation.
///
/// # Panics
/// Panics if `order` contains an operation twice.
pub fn replay<K: Machine>(
    machine: &mut K,
    steps: &[Step],
    order: &[u32],
) -> Result<(), OrderViolation> {
    check_real_time_order(steps, order)?;
    let (mut state, mut now) = (machine.initial(), 0);
    let mut is_placed = vec![false; steps.len()];
    for &operation in order {
        let step = &steps[operation as usize];
        let is_again = std::mem::replace(&mut is_placed[operation as usize], true);
        assert!(!is_again, "the order contains operation {operation} twice");
        now = now.max(step.call);
        state = machine.settle(state, now);
        // An indeterminate cas that finds another value here has no effect.
        let unchanged = (step.ret == NO_RETURN).then_some(state);
        state = (machine.step(state, operation, now).or(unchanged))
            .ok_or(OrderViolation::Reply { operation })?;
    }
    let is_missing = |at: &u32| steps[*at as usize].ret != NO_RETURN && !is_placed[*at as usize];
    let missing = (0u32..).take(steps.len()).find(is_missing);
    missing.map_or(Ok(()), |operation| {
        Err(OrderViolation::Missing { operation })
    })
}

/// Checks that no operation is ordered after one that was called after it returned.
fn check_real_time_order(steps: &[Step], order: &[u32]) -> Result<(), OrderViolation> {
    let mut latest = (0, 0);
    for &later in order {
        let (step, (call, earlier)) = (&steps[later as usize], latest);
        if step.ret < call {
            return Err(OrderViolation::RealTime { earlier, later });
        }
        latest = latest.max((step.call, later));
    }
    Ok(())
}

/// Returns the operations that have a log position, sorted by it. At equal positions, updates come
/// before reads, and remaining ties are broken by call order.
pub fn log_order(steps: &[Step], places: LogPositions<'_>) -> Vec<u32> {
    let mut placed = Vec::with_capacity(steps.len());
    for (operation, step) in (0u32..).zip(steps) {
        placed.extend(places(step.id).map(|place| (place, step.only_reads(), operation)));
    }
    if !placed.is_sorted() {
        // Steps are in call order, so the operation index breaks ties.
        placed.sort();
    }
    let order = placed.into_iter().map(|(_, _, operation)| operation);
    order.collect()
}

#[cfg(test)]
mod tests {
    use super::OrderViolation;
    use crate::checker::budget::Budget;
    use crate::checker::check::{Verdict, check};
    use crate::checker::generate::{HistoryShape, generate};
    use crate::history::input::{BuiltinModel, Format, read};
    use crate::history::recorded::Invocation;

    #[test]
    fn wrong_log_order_is_reported_even_if_a_search_finds_a_linearization() {
        // The indeterminate write took effect later than its log position says. One value is
        // written twice, so zones cannot decide the history.
        let lines = r#"{"process":0,"type":"invoke","f":"write","key":"x","value":"1","time":1}
            {"process":0,"type":"ok","f":"write","key":"x","value":"1","time":2,"slot":1}
            {"process":1,"type":"invoke","f":"write","key":"x","value":"2","time":3}
            {"process":1,"type":"info","f":"write","key":"x","value":"2","time":4,"slot":2}
            {"process":2,"type":"invoke","f":"read","key":"x","value":null,"time":5}
            {"process":4,"type":"invoke","f":"read","key":"x","value":null,"time":6}
            {"process":2,"type":"ok","f":"read","key":"x","value":"1","time":8,"slot":3}
            {"process":4,"type":"ok","f":"read","key":"x","value":"1","time":9,"slot":4}
            {"process":3,"type":"invoke","f":"read","key":"x","value":null,"time":10}
            {"process":3,"type":"ok","f":"read","key":"x","value":"2","time":11,"slot":5}
            {"process":0,"type":"invoke","f":"write","key":"x","value":"1","time":20}
            {"process":0,"type":"ok","f":"write","key":"x","value":"1","time":21,"slot":6}
            {"process":2,"type":"invoke","f":"read","key":"x","value":null,"time":22}
            {"process":2,"type":"ok","f":"read","key":"x","value":"1","time":23,"slot":6}"#;
        let history =
            read(lines.as_bytes(), Format::Synod, BuiltinModel::KeyValue).expect("a history");
        let report = check(&history, Budget::default());
        assert_eq!(report.verdict, Verdict::Linearizable);
        assert_eq!(
            report.methods[..2],
            [0, 0],
            "only a search can decide this history"
        );
        assert!(report.log.is_some());
    }

    #[test]
    fn correct_log_order_is_not_blamed_for_indeterminate_operations() {
        let last = |value| {
            format!(
                r#"{{"process":9,"type":"invoke","f":"read","key":"x","value":null,"time":8}}
            {{"process":9,"type":"ok","f":"read","key":"x","value":{value},"time":9,"slot":2}}"#
            )
        };
        let not_right_before_the_read = r#"
            {"process":0,"type":"invoke","f":"append","key":"x","value":"a","time":1}
            {"process":1,"type":"invoke","f":"append","key":"x","value":"b","time":2}
            {"process":1,"type":"ok","f":"append","key":"x","value":"b","time":3,"slot":2}"#;
        let mismatch = r#"
            {"process":0,"type":"invoke","f":"cas","key":"x","value":["a","b"],"time":1}
            {"process":0,"type":"info","f":"cas","key":"x","value":["a","b"],"time":2,"slot":1}"#;
        for (before, value) in [(not_right_before_the_read, r#""ab""#), (mismatch, "null")] {
            let lines = format!("{}\n{}", before.trim(), last(value));
            let history = read(lines.as_bytes(), Format::Synod, BuiltinModel::KeyValue);
            let report = check(&history.expect("a history"), Budget::default());
            assert_eq!((report.verdict, report.log), (Verdict::Linearizable, None));
        }
    }

    #[test]
    fn unplaced_operations_do_not_hide_a_wrong_log_order() {
        // The log has the two writes in the wrong order.
        let blamed = |first: &str, overlap: u32| {
            let lines = format!(
                r#"{first}
                {{"process":1,"type":"invoke","f":"write","key":"x","value":"a","time":3}}
                {{"process":2,"type":"invoke","f":"write","key":"x","value":"b","time":{}}}
                {{"process":1,"type":"ok","f":"write","key":"x","value":"a","time":4,"slot":5}}
                {{"process":2,"type":"ok","f":"write","key":"x","value":"b","time":6,"slot":4}}
                {{"process":1,"type":"invoke","f":"read","key":"x","value":null,"time":7}}
                {{"process":1,"type":"ok","f":"read","key":"x","value":"b","time":8,"slot":9}}"#,
                5 - overlap
            );
            let history = read(lines.as_bytes(), Format::Synod, BuiltinModel::KeyValue);
            let log = check(&history.expect("a history"), Budget::default()).log;
            log.map(|log| log.refuted)
        };
        let unknown = r#"{"process":0,"type":"invoke","f":"write","key":"x","value":"u","time":0}
            {"process":1,"type":"invoke","f":"read","key":"x","value":null,"time":1}
            {"process":1,"type":"ok","f":"read","key":"x","value":"u","time":2,"slot":1}"#;
        let unplaced = r#"{"process":1,"type":"invoke","f":"read","key":"x","value":null,"time":1}
            {"process":1,"type":"ok","f":"read","key":"x","value":null,"time":2}"#;
        let found = [blamed(unknown, 0), blamed(unplaced, 2)];
        assert!(
            matches!(
                found,
                [
                    Some(OrderViolation::RealTime { .. }),
                    Some(OrderViolation::Reply { .. })
                ]
            ),
            "{found:?}"
        );
    }

    #[test]
    fn log_positions_of_writes_alone_suffice() {
        let mut history = generate(HistoryShape {
            values: Some(20),
            places: true,
            ..HistoryShape::new(2000, 80)
        });
        for operation in &mut history.operations {
            operation.place = operation
                .place
                .filter(|_| operation.asked != Invocation::Read);
        }
        let budget = Budget::default().with_steps(1_000_000);
        assert_eq!(check(&history, budget).methods, [1, 0, 0, 0, 0]);
    }

    #[test]
    fn a_few_missing_log_positions_keep_the_check_cheap() {
        let mut history = generate(HistoryShape {
            values: Some(20),
            swaps: 20,
            places: true,
            ..HistoryShape::new(2000, 40)
        });
        let budget = Budget::default().with_steps(1_000_000);
        for (every, is_decided) in [(50, true), (1, false)] {
            for operation in history.operations.iter_mut().step_by(every) {
                operation.place = None;
            }
            let verdict = check(&history, budget).verdict;
            assert_eq!(verdict == Verdict::Linearizable, is_decided, "{verdict:?}");
        }
    }
}
