//! Applies the rules of a server file to a reply.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use synod_adapter::server::{LockAction, TaskOutcome};
use synod_adapter::workload::transactions::result_of_steps;
use synod_adapter::{Action, Refusal, Return};

use super::reply::{Evidence, Reply};
use super::request::Operation;
use super::rule_counts::{self, Symptom};
use crate::server_file::{ClientRules, EarlierRequest, Encoding, OperationRules, Pattern, Placed};

/// The first character of a reply that reports success by default.
const SUCCESS: [char; 4] = ['2', '+', ':', '$'];

#[derive(PartialEq, Eq, Debug)]
pub(super) enum Meaning {
    Done(Return),
    Refused(Refusal),
    /// The request may or may not take effect.
    Unknown,
    /// The same, because no rule fits.
    Unrecognised,
    /// The same, because a successful read has no value at the pointer, or in the encoding.
    NoValue,
}

/// Takes the reply to the next `before` request of `operation`.
///
/// # Errors
/// Returns the reason why the operation ends without an effect.
pub(super) fn prepare(
    rules: &ClientRules,
    operation: &mut Operation,
    reply: &Reply,
) -> Result<(), Meaning> {
    let step = operation.earlier.split_off_first();
    let (step, text) = (step.ok_or(Meaning::Unrecognised)?, reply.text());
    if is_known_error(rules, &text) {
        return Err(Meaning::Unknown);
    }
    let result = take_values(rules, step, operation, reply);
    rule_counts::with(|it| {
        it.count(
            Symptom::NoSuccess,
            step.request.place(),
            result.is_ok(),
            &text,
        );
        it.count_patterns([&step.absent], &text, result == Err(Meaning::Unrecognised));
    });
    result
}

fn take_values(
    rules: &ClientRules,
    step: &'static EarlierRequest,
    operation: &mut Operation,
    reply: &Reply,
) -> Result<(), Meaning> {
    let text = reply.text();
    if step
        .absent
        .as_ref()
        .map_or(text == "nil", |it| it.0.is_match(&text))
    {
        return Err(Meaning::Refused(Refusal::Never));
    }
    if !text.starts_with(SUCCESS) {
        return Err(Meaning::Unrecognised);
    }
    let document = serde_json::from_slice(&reply.body)
        .unwrap_or_else(|_| Value::from(String::from_utf8_lossy(&reply.body).trim_end()));
    if let Some(pointer) = &step.value {
        let found = scalar_at(&document, pointer)
            .and_then(|it| decode(it.into(), step.encoding.unwrap_or(rules.encoding)));
        if found.ok_or(Meaning::Unrecognised)? != operation.expected {
            return Err(Meaning::Refused(Refusal::Never));
        }
    }
    for (name, pointer) in &step.save {
        operation.arguments.insert(
            name,
            scalar_at(&document, pointer).ok_or(Meaning::Unrecognised)?,
        );
    }
    Ok(())
}

pub(super) fn is_known_error(rules: &ClientRules, text: &str) -> bool {
    rules
        .unknown
        .iter()
        .chain(&rules.retry)
        .any(|it| it.0.is_match(text))
}

pub(super) fn is_mismatch(operation: &OperationRules, reply: &Reply) -> bool {
    let (text, pattern) = (reply.text(), operation.mismatch.as_ref());
    reply.evidence == Evidence::Full
        && pattern.map_or(text == "nil" || text == ":0", |it| it.0.is_match(&text))
}

/// Returns the text of the string or number at `pointer`.
pub(super) fn scalar_at(document: &Value, pointer: &Placed<String>) -> Option<String> {
    let found = match document.pointer(pointer) {
        Some(Value::String(text)) => Some(text.clone()),
        Some(Value::Number(number)) => Some(number.to_string()),
        _ => None,
    };
    rule_counts::of_pointer(pointer.place(), found, || document.to_string())
}

/// Returns the position that `reply` has at `pointer`.
pub(super) fn position_in(reply: &Reply, pointer: &Placed<String>) -> Option<u64> {
    position_at(
        &serde_json::from_slice(&reply.body).unwrap_or_default(),
        pointer,
    )
}

pub(super) fn position_at(document: &Value, pointer: &Placed<String>) -> Option<u64> {
    let found = match document.pointer(pointer) {
        Some(Value::String(text)) => text.parse().ok(),
        other => other.and_then(Value::as_u64),
    };
    rule_counts::of_pointer(pointer.place(), found, || document.to_string())
}

pub(super) fn of(
    rules: &ClientRules,
    operation: &OperationRules,
    action: &Action,
    reply: &Reply,
) -> Meaning {
    let text = reply.text();
    let matches = |pattern: &Option<Pattern>| pattern.iter().any(|it| it.0.is_match(&text));
    if matches(&rules.unknown) {
        Meaning::Unknown
    } else if matches(&rules.retry) {
        match reply.evidence {
            Evidence::Inconclusive => Meaning::Unknown,
            _ => Meaning::Refused(Refusal::Retry(None)),
        }
    } else if matches(&rules.missing) {
        Meaning::Unknown
    } else {
        of_operation(rules, operation, action, reply)
    }
}

/// As [`of`], without the patterns of `[client]`.
pub(super) fn of_operation(
    rules: &ClientRules,
    operation: &OperationRules,
    action: &Action,
    reply: &Reply,
) -> Meaning {
    let text = reply.text();
    let matches = |pattern: Option<&Pattern>, default: bool| {
        pattern.map_or(default, |it| it.0.is_match(&text))
    };
    let value = || value_in(&reply.body, operation.value.as_deref(), rules);
    match action {
        _ if reply.evidence == Evidence::Inconclusive => Meaning::Unrecognised,
        _ if rules.txn.as_ref().is_some_and(|it| it.is_abort(&text)) => {
            Meaning::Refused(Refusal::Never)
        }
        _ if rules.txn.is_some() && matches(operation.ok.as_ref(), text.starts_with(SUCCESS)) => {
            let document: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
            let steps = document.pointer(operation.value.as_ref().map_or("", |it| it));
            let result = steps.and_then(result_of_steps);
            result.map_or(Meaning::NoValue, |it| {
                Meaning::Done(Return::Value(Some(it.into())))
            })
        }
        Action::Get if matches(operation.absent.as_ref(), text == "nil") => {
            Meaning::Done(Return::Value(None))
        }
        Action::Cas { .. } if is_mismatch(operation, reply) => {
            // Without the value that it found, the operation only counts as having no effect.
            match operation.value.as_ref().and_then(|_| value()) {
                Some(found) => Meaning::Done(Return::Mismatch(Some(found.into()))),
                None => Meaning::Refused(Refusal::Never),
            }
        }
        _ if !matches(operation.ok.as_ref(), text.starts_with(SUCCESS)) => Meaning::Unrecognised,
        Action::Get => value().map_or(Meaning::NoValue, |it| {
            Meaning::Done(Return::Value(Some(it.into())))
        }),
        _ => Meaning::Done(Return::Done),
    }
}

/// Returns the outcome of a request for a lock, or `None` if no rule fits.
pub(super) fn of_lock(
    rules: &ClientRules,
    action: LockAction,
    reply: &Reply,
) -> Option<TaskOutcome> {
    let (operation, text) = (rules.lock.as_ref()?.of(action)?, reply.text());
    let matches = |pattern: Option<&Pattern>| pattern.map(|it| it.0.is_match(&text));
    let is_mismatch = is_mismatch(operation, reply);
    let outcome = if reply.evidence == Evidence::Inconclusive {
        is_known_error(rules, &text).then_some(TaskOutcome::Unknown)
    } else if matches(rules.unknown.as_ref()) == Some(true) {
        Some(TaskOutcome::Unknown)
    } else if matches(rules.retry.as_ref()) == Some(true) {
        Some(TaskOutcome::Refused)
    } else if matches(operation.ok.as_ref()).unwrap_or(!is_mismatch && text.starts_with(SUCCESS)) {
        Some(TaskOutcome::Done)
    } else {
        is_mismatch.then_some(TaskOutcome::Refused)
    };
    rule_counts::with(|it| {
        it.count_patterns(
            [&operation.ok, &operation.mismatch],
            &text,
            outcome.is_none(),
        );
        let is_done = outcome == Some(TaskOutcome::Done);
        if action == LockAction::Acquire && (is_done || is_mismatch || outcome.is_none()) {
            it.on_acquire(operation.request.place(), is_done, &text);
        }
        if is_done || outcome.is_none() || action == LockAction::Acquire {
            it.count(
                Symptom::NoSuccess,
                operation.request.place(),
                is_done,
                &text,
            );
        }
    });
    outcome
}

fn value_in(body: &[u8], pointer: Option<&String>, rules: &ClientRules) -> Option<Vec<u8>> {
    let mut bytes = match pointer {
        Some(pointer) => serde_json::from_slice::<Value>(body)
            .ok()?
            .pointer(pointer)?
            .as_str()?
            .as_bytes()
            .to_vec(),
        None => body.to_vec(),
    };
    if rules.trim_newline && bytes.pop_if(|byte| *byte == b'\n').is_some() {
        bytes.pop_if(|byte| *byte == b'\r');
    }
    decode(bytes, rules.encoding)
}

pub(super) fn decode(bytes: Vec<u8>, encoding: Encoding) -> Option<Vec<u8>> {
    match encoding {
        Encoding::Plain => Some(bytes),
        Encoding::Base64 => STANDARD.decode(bytes).ok(),
    }
}
