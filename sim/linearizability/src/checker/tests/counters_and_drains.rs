//! Compares the verdicts on counters and on drained queues with brute force.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use serde_json::{Value, json};

use crate::checker::budget::Budget;
use crate::checker::check::Verdict;
use crate::checker::models::check_model;
use crate::history::input::{BuiltinModel, HistoryReader, ReadOptions};

/// An atomic step of an operation.
#[derive(Clone, Copy, Debug)]
enum Step {
    Add(i64),
    Read(i64),
    Enqueue(i64),
    Dequeue(Option<i64>),
}

#[derive(Clone, Debug)]
struct Operation {
    call: i64,
    /// `None` if the outcome is unknown.
    ret: Option<i64>,
    steps: Vec<Step>,
}

/// Returns whether the remaining steps are linearizable, by trying every order. `done` counts the
/// steps of each operation that are already linearized.
fn has_order(operations: &[Operation], done: &mut [usize], sum: i64, queue: &[i64]) -> bool {
    let unfinished =
        (operations.iter().zip(&*done)).filter(|(operation, done)| **done < operation.steps.len());
    let Some(deadline) = unfinished.filter_map(|(operation, _)| operation.ret).min() else {
        return true;
    };
    operations.iter().enumerate().any(|(at, operation)| {
        let longer;
        let (sum, queue) = match operation.steps.get(done[at]) {
            _ if operation.call > deadline => return false,
            Some(Step::Add(amount)) => (sum + amount, queue),
            Some(Step::Enqueue(value)) => {
                longer = [queue, &[*value]].concat();
                (sum, &longer[..])
            }
            Some(Step::Read(value)) if *value == sum => (sum, queue),
            Some(Step::Dequeue(value)) if value.as_ref() == queue.first() => {
                (sum, queue.get(1..).unwrap_or_default())
            }
            _ => return false,
        };
        done[at] += 1;
        let found = has_order(operations, done, sum, queue);
        done[at] -= 1;
        found
    })
}

fn is_linearizable(operations: &[Operation], data_type: BuiltinModel) -> bool {
    let render = |operation: &Operation| {
        let dequeued = |step: &Step| {
            if let Step::Dequeue(value) = step {
                *value
            } else {
                None
            }
        };
        let (op, value, output) = match operation.steps[0] {
            Step::Add(amount) => ("add", json!(amount), Value::Null),
            Step::Read(value) => ("read", Value::Null, json!(value)),
            Step::Enqueue(value) => ("enqueue", json!(value), Value::Null),
            Step::Dequeue(value) if operation.steps.len() == 1 => {
                ("dequeue", Value::Null, json!(value))
            }
            Step::Dequeue(_) => (
                "drain",
                Value::Null,
                operation.steps.iter().filter_map(dequeued).collect(),
            ),
        };
        let input = json!({"op": op, "value": value});
        format!(
            "{}\n",
            json!({"input": input, "call": operation.call, "output": output, "return": operation.ret})
        )
    };
    let mut reader = HistoryReader::new(ReadOptions::new(data_type));
    reader
        .read(operations.iter().map(render).collect::<String>().as_bytes())
        .expect("the generated history is well-formed");
    let history = reader
        .finish()
        .expect("the generated history is well-formed")
        .history;
    let (report, why) = check_model(&history, data_type, Budget::default());
    assert!(
        !matches!(report.verdict, Verdict::Unknown { .. }),
        "{report:?}"
    );
    assert_eq!(
        why.is_none(),
        report.verdict == Verdict::Linearizable,
        "{operations:?}"
    );
    why.is_none()
}

/// Draws an integer below its argument.
type Below<'a> = &'a mut dyn FnMut(i64) -> i64;

fn with_rng<T>(seed: u64, draw: impl FnOnce(Below<'_>) -> T) -> T {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    draw(&mut |bound| i64::from(rng.next_u32()) % bound)
}

fn agrees_with_brute_force(data_type: BuiltinModel, draw: impl Fn(Below<'_>) -> Vec<Vec<Step>>) {
    let mut seen = [0; 2];
    for seed in 0..super::scaled(20_000).into() {
        let operations: Vec<Operation> = with_rng(seed, |below| {
            let timed = |steps: Vec<Step>| {
                let changes = matches!(steps[0], Step::Add(_) | Step::Enqueue(_));
                let call = below(10) + if changes { 0 } else { 3 };
                let ret = (!changes || below(4) > 0).then(|| call + below(8));
                Operation { call, ret, steps }
            };
            with_rng(!seed, &draw).into_iter().map(timed).collect()
        });
        let expected = has_order(&operations, &mut vec![0; operations.len()], 0, &[]);
        assert_eq!(
            is_linearizable(&operations, data_type),
            expected,
            "{operations:?}"
        );
        seen[usize::from(expected)] += 1;
    }
    assert!(
        seen.iter().all(|count| *count > super::scaled(1000)),
        "{seen:?}"
    );
}

#[test]
fn counters_agree_with_brute_force() {
    agrees_with_brute_force(BuiltinModel::Counter, |below| {
        let lowest = -2 * below(2);
        let step = |at| {
            vec![if at < 5 {
                Step::Add(lowest + below(4))
            } else {
                Step::Read(lowest + below(6))
            }]
        };
        (0..7).map(step).collect()
    });
}

#[test]
fn drains_agree_with_brute_force() {
    agrees_with_brute_force(BuiltinModel::Queue, |below| {
        // Some histories enqueue a value twice, which only the searches can decide.
        let distinct = 3 + below(4).min(1);
        let mut operations: Vec<Vec<Step>> = (0..4)
            .map(|at| vec![Step::Enqueue(at % distinct)])
            .collect();
        let mut takers = [const { Vec::new() }; 2];
        for at in 0..4 {
            let step = vec![Step::Dequeue(Some(at % distinct))];
            match below(6) {
                0 => {}
                1 => operations.push(step),
                taker => takers[usize::from(taker == 2)].extend(step),
            }
        }
        operations.extend(takers.map(|steps| [steps, vec![Step::Dequeue(None)]].concat()));
        operations
    });
}

#[test]
fn a_long_counter_history_with_many_timeouts_is_decided() {
    let operations: Vec<Operation> = with_rng(1, |below| {
        let mut sum = 0;
        let operation = |at: i64| {
            let (call, ret) = (10 * at - below(40), Some(10 * at + below(40)));
            let (amount, is_known) = (below(5), below(30) > 0);
            if below(3) == 0 {
                return Operation {
                    call,
                    ret,
                    steps: [Step::Read(sum)].into(),
                };
            }
            sum += if is_known { amount } else { amount * below(2) };
            Operation {
                call,
                ret: ret.filter(|_| is_known),
                steps: [Step::Add(amount)].into(),
            }
        };
        (10..10_000).map(operation).collect()
    });
    assert!(is_linearizable(&operations, BuiltinModel::Counter));
}
