//! Hard benchmark histories whose verdicts are known by construction.
//!
//! Each is hard for at least one search: many indeterminate operations over few values, many
//! concurrent compare-and-sets, or many clients. A generated history is linearizable, and appending
//! a lost write makes it non-linearizable.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use crate::checker::generate::{HistoryShape, generate};
use crate::history::recorded::{Invocation, NEVER, Outcome, RecordedHistory, RecordedOperation};
use crate::history::values::{ABSENT, ValueId, ValueKind};

/// A benchmark history with its expected verdict.
pub struct BenchmarkHistory {
    /// The name of the benchmark.
    pub name: &'static str,
    /// The history.
    pub history: RecordedHistory,
    /// Whether the history is linearizable.
    pub linearizable: bool,
}

/// A register with five values, under equal shares of writes, compare-and-sets and reads.
const FIVE_VALUES: HistoryShape = HistoryShape {
    values: Some(5),
    writes: 33,
    swaps: 33,
    mute: true,
    ..HistoryShape::new(5_000, 5)
};

/// Twenty keys, with 30% of the operations indeterminate.
const ORDINARY: HistoryShape = HistoryShape {
    keys: 20,
    unknown: 1_800,
    operations: 6_000,
    clients: 10,
    ..FIVE_VALUES
};

/// Returns all benchmark histories.
pub fn all() -> Vec<BenchmarkHistory> {
    let linearizable = |name, history| BenchmarkHistory {
        name,
        history,
        linearizable: true,
    };
    let made = |name, shape| linearizable(name, generate(shape));
    let lost = |name, shape| {
        let mut history = generate(shape);
        lose_a_write(&mut history);
        BenchmarkHistory {
            name,
            history,
            linearizable: false,
        }
    };
    let unknown = |unknown, seed| HistoryShape {
        unknown,
        seed,
        ..FIVE_VALUES
    };
    let clients = |clients, seed| HistoryShape {
        clients,
        seed,
        ..FIVE_VALUES
    };
    let ordinary = |seed| HistoryShape { seed, ..ORDINARY };
    vec![
        made("unknown-48", unknown(48, 1)),
        made("unknown-48-again", unknown(48, 2)),
        made("unknown-100", unknown(100, 3)),
        lost("unknown-12-lost", unknown(12, 4)),
        lost("unknown-48-lost", unknown(48, 5)),
        made("ordinary", ORDINARY),
        made("ordinary-again", ordinary(2)),
        lost("ordinary-lost", ordinary(3)),
        linearizable("trail-80", trail(10, 80, 1)),
        linearizable("trail-80-of-20", trail(20, 80, 2)),
        made("forty-clients", clients(40, 6)),
        made(
            "forty-clients-unique",
            HistoryShape {
                swaps: 0,
                values: None,
                ..HistoryShape::new(5_000, 40)
            },
        ),
        lost("fifteen-clients-lost", clients(15, 7)),
    ]
}

/// Returns `swaps` concurrent compare-and-sets that form a trail (a walk that repeats no edge)
/// through the complete graph on `values` values, followed by a read of the trail's end.
fn trail(values: u32, swaps: u32, seed: u64) -> RecordedHistory {
    let mut history = RecordedHistory::default();
    history.keys.push(ABSENT);
    let vals: Vec<ValueId> = (0..values)
        .map(|value| {
            history
                .values
                .intern(ValueKind::Other, value.to_string().as_bytes())
        })
        .collect();
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut edges = Vec::new();
    let mut current = vals[0];
    while edges.len() < swaps as usize {
        let open: Vec<ValueId> = vals
            .iter()
            .copied()
            .filter(|next| *next != current && !edges.contains(&(current, *next)))
            .collect();
        let Some(bound) = u32::try_from(open.len()).ok().filter(|open| *open > 0) else {
            break;
        };
        let next = open[(rng.next_u32() % bound) as usize];
        edges.push((current, next));
        current = next;
    }
    let mut operations: Vec<(Invocation, Outcome)> = edges
        .iter()
        .map(|(expected, new)| {
            let (expected, new) = (*expected, *new);
            (Invocation::Cas { expected, new }, Outcome::Ok(ABSENT))
        })
        .collect();
    for at in (1..operations.len()).rev() {
        operations.swap(at, rng.next_u32() as usize % (at + 1));
    }
    let (start, behind) = (Invocation::Write(vals[0]), 3 + u64::from(swaps) * 2);
    push(&mut history, start, Outcome::Ok(ABSENT), (0, 1));
    for (at, (asked, outcome)) in (2u64..).zip(operations) {
        push(&mut history, asked, outcome, (at, behind - at));
    }
    let end = Outcome::Ok(current);
    push(&mut history, Invocation::Read, end, (behind, behind + 1));
    history.values.seal();
    history
}

/// Appends two sequential writes of new values, then a stale read of the first.
fn lose_a_write(history: &mut RecordedHistory) {
    let mut now = 1 + history
        .operations
        .iter()
        .map(|operation| {
            if operation.ret == NEVER {
                operation.call
            } else {
                operation.ret
            }
        })
        .max()
        .unwrap_or(0);
    let [lost, kept] = ["lost", "kept"].map(|name| history.values.text(name.as_bytes()));
    for (asked, outcome) in [
        (Invocation::Write(lost), Outcome::Ok(ABSENT)),
        (Invocation::Write(kept), Outcome::Ok(ABSENT)),
        (Invocation::Read, Outcome::Ok(lost)),
    ] {
        push(history, asked, outcome, (now, now + 1));
        now += 2;
    }
}

/// Appends an operation on the first key, by a new process.
fn push(history: &mut RecordedHistory, asked: Invocation, outcome: Outcome, times: (u64, u64)) {
    let process = u32::try_from(history.processes.len()).expect("processes have 32-bit numbers");
    history.processes.push(i64::from(process));
    let recorded = RecordedOperation::of_first_key(process, asked, outcome, times);
    history.operations.push(recorded);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::budget::Budget;
    use crate::checker::check::{Verdict, check};

    #[test]
    fn benchmark_histories_are_decided_within_20_million_steps() {
        let budget = Budget::default().with_steps(20_000_000);
        for known in all() {
            let report = check(&known.history, budget);
            let verdict = match report.verdict {
                Verdict::Linearizable => Some(true),
                Verdict::NotLinearizable { .. } => Some(false),
                Verdict::Unknown { .. } => None,
            };
            assert_eq!(
                verdict,
                Some(known.linearizable),
                "{}: {report:?}",
                known.name
            );
        }
    }
}
