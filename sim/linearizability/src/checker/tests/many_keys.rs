//! Keys that need a search must not delay a violation that is cheap to find on another key.

use serde_json::json;

use crate::checker::budget::Budget;
use crate::checker::check::{Verdict, check};
use crate::checker::generate::{HistoryShape, generate};
use crate::checker::models::check_model;
use crate::checker::pipeline::Method;
use crate::history::input::{BuiltinModel, Format, read};
use crate::history::recorded::{Invocation, Outcome, RecordedHistory};

/// With this budget, a test whose search is not bounded otherwise does not finish.
const UNLIMITED_STEPS: Budget = Budget {
    steps: u64::MAX / 2,
    bytes: 768 << 20,
};

/// Returns the history of one client from the key, function and value of each operation.
fn sequential(model: BuiltinModel, operations: &[(&str, &str, u32)]) -> RecordedHistory {
    let events = operations.iter().flat_map(|(key, f, value)| {
        ["invoke", "ok"].map(|kind| {
            json!({"process": 0, "type": kind, "f": f, "key": key, "value": value}).to_string()
                + "\n"
        })
    });
    read(events.collect::<String>().as_bytes(), Format::Synod, model).expect("a history")
}

/// Makes the last read of `key` return the initial value, and returns that read's index.
fn make_last_read_stale(history: &mut RecordedHistory, key: u32) -> usize {
    let mut operations = history.operations.iter();
    let read = operations
        .rposition(|it| it.key == key && it.asked == Invocation::Read)
        .expect("there are reads");
    history.operations[read].outcome = Outcome::Ok(history.initial);
    read
}

fn hard_keys(keys: u32) -> RecordedHistory {
    generate(HistoryShape {
        keys,
        values: Some(20),
        writes: 30,
        swaps: 30,
        unknown: 90 * keys as usize,
        ..HistoryShape::new(300 * keys as usize, 5 * keys)
    })
}

#[test]
fn fast_paths_see_every_key_before_any_search() {
    for (model, put, get, method) in [
        (BuiltinModel::KeyValue, "write", "read", Method::Zones),
        (BuiltinModel::Queue, "enqueue", "dequeue", Method::Unique),
    ] {
        let repeated = [("a", put, 1), ("a", put, 1), ("a", get, 1)];
        let violated = [("b", put, 1), ("b", put, 2), ("b", put, 3), ("b", get, 2)];
        let history = sequential(model, &[&repeated[..], &violated].concat());
        let (report, _) = check_model(&history, model, Budget::default());
        assert_eq!(report.verdict, Verdict::NotLinearizable { key: 1 });
        let mut expected = [0; 5];
        expected[method as usize] = 1;
        assert_eq!(report.methods, expected, "{model:?}");
    }
}

#[test]
fn hard_key_cannot_use_up_the_budget_before_an_easy_search() {
    let mut history = generate(HistoryShape {
        values: Some(20),
        swaps: 30,
        ..HistoryShape::new(400, 200)
    });
    let budget = Budget::default().with_steps(100_000);
    assert!(matches!(
        check(&history, budget).verdict,
        Verdict::Unknown { .. }
    ));

    // The larger key comes second. Its values repeat, so only a search refutes it.
    let [one, two] = [b"one", b"two"].map(|text| history.values.text(text));
    history.keys.push(one);
    for index in 0..500 {
        let mut operation = history.operations[0];
        (operation.key, operation.process) = (1, 1000);
        (operation.call, operation.ret) = (2 * index, 2 * index + 1);
        let value = if index % 2 == 0 { one } else { two };
        operation.asked = if index == 4 {
            Invocation::Read
        } else {
            Invocation::Write(value)
        };
        operation.outcome = Outcome::Ok(value);
        history.operations.push(operation);
    }
    assert_eq!(
        check(&history, budget).verdict,
        Verdict::NotLinearizable { key: 1 }
    );
}

#[test]
fn explanation_does_not_wait_for_other_keys() {
    let mut history = hard_keys(20);
    let stale = make_last_read_stale(&mut history, 19);
    history.operations[stale].outcome = Outcome::Ok(history.values.text(b"never written"));
    let (_, explanation) = check_model(&history, BuiltinModel::KeyValue, UNLIMITED_STEPS);
    assert_eq!(explanation.map(|it| it.operation as usize), Some(stale));
}

#[test]
fn explanation_of_a_zone_violation_does_not_wait_for_a_search() {
    let mut history = generate(HistoryShape::new(3000, 300));
    let stale = make_last_read_stale(&mut history, 0);
    let (report, explanation) = check_model(&history, BuiltinModel::Register, UNLIMITED_STEPS);
    assert!(report.certified);
    assert_eq!(explanation.map(|it| it.operation as usize), Some(stale));
}
