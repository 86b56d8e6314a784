//! Whole-history rules for string values: appends, and stores in which a missing key reads as "".

use crate::history::input::error::InputError;
use crate::history::recorded::{Invocation, Outcome, RecordedHistory, RecordedOperation};
use crate::history::values::{ABSENT, ValueId, ValueKind};

/// The values that an operation writes, expects or observes, each with its line.
fn mentioned(operation: &RecordedOperation) -> [(ValueId, u32); 3] {
    let [first, second] = match operation.asked {
        Invocation::Write(value) | Invocation::Append(value) => [value, ABSENT],
        Invocation::Cas { expected, new } => [expected, new],
        _ => [ABSENT; 2],
    };
    let seen = match operation.outcome {
        Outcome::Ok(value) | Outcome::Saw(value) => value,
        _ => ABSENT,
    };
    let [call, ret] = operation.lines;
    [(first, call), (second, call), (seen, ret)]
}

/// Checks that every key that is appended to holds only strings.
pub fn check_appends(history: &RecordedHistory) -> Result<(), InputError> {
    let mut first_append = vec![None; history.keys.len()];
    for operation in &history.operations {
        if matches!(operation.asked, Invocation::Append(_)) {
            first_append[operation.key as usize].get_or_insert(operation.lines[0]);
        }
    }
    for operation in &history.operations {
        let Some(first) = first_append[operation.key as usize] else {
            continue;
        };
        if let Some((ValueKind::Other, bytes)) = history.values.get(history.initial) {
            return Err(InputError::Initial {
                value: String::from_utf8_lossy(bytes).into_owned(),
                message: "the history has appends, so the value must be a string".into(),
            });
        }
        for (value, line) in mentioned(operation) {
            if matches!(history.values.get(value), Some((ValueKind::Other, _))) {
                let message =
                    format!("the value is not a string, but line {first} appends to this key");
                return Err(InputError::at(line, message));
            }
        }
    }
    Ok(())
}

/// The empty string, if any operation mentions it.
pub fn empty_string(history: &RecordedHistory) -> Option<ValueId> {
    let mut values = history
        .operations
        .iter()
        .flat_map(mentioned)
        .map(|(value, _)| value);
    values.find(|value| matches!(history.values.get(*value), Some((ValueKind::Text, []))))
}

/// Replaces nil by `empty` in the arguments of an operation.
pub fn invocation_without_nil(asked: Invocation, empty: ValueId) -> Invocation {
    let filled = |value| if value == ABSENT { empty } else { value };
    match asked {
        Invocation::Delete => Invocation::Write(empty),
        Invocation::Write(value) => Invocation::Write(filled(value)),
        Invocation::Cas { expected, new } => Invocation::Cas {
            expected: filled(expected),
            new: filled(new),
        },
        other => other,
    }
}

/// Replaces nil by `empty` in the result of an operation.
pub fn outcome_without_nil(asked: Invocation, outcome: Outcome, empty: ValueId) -> Outcome {
    match (asked, outcome) {
        (Invocation::Read, Outcome::Ok(ABSENT)) => Outcome::Ok(empty),
        (_, Outcome::Saw(ABSENT)) => Outcome::Saw(empty),
        _ => outcome,
    }
}
