//! Applies the rules of a server file to a reply.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use synod_adapter::server::{LockAction, TaskOutcome};
use synod_adapter::{Action, Refusal, Return};

use super::reply::Reply;
use crate::server_file::{ClientRules, Encoding, OperationName, OperationRules, Pattern};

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

pub(super) fn of(rules: &ClientRules, action: &Action, reply: &Reply) -> Meaning {
    by_rules(rules, rules.of(OperationName::of(action)), action, reply)
}

pub(super) fn of_local_read(rules: &ClientRules, reply: &Reply) -> Meaning {
    by_rules(rules, rules.local_get.as_ref(), &Action::Get, reply)
}

fn by_rules(
    rules: &ClientRules,
    operation: Option<&OperationRules>,
    action: &Action,
    reply: &Reply,
) -> Meaning {
    let Some(operation) = operation else {
        return Meaning::Unrecognised;
    };
    let text = reply.text();
    let matches = |pattern: Option<&Pattern>, default: bool| {
        pattern.map_or(default, |it| it.0.is_match(&text))
    };
    let value = || value_in(&reply.body, operation.value.as_deref(), rules.encoding);
    match action {
        _ if matches(rules.unknown.as_ref(), false) => Meaning::Unknown,
        _ if matches(rules.retry.as_ref(), false) => Meaning::Refused(Refusal::Retry(None)),
        Action::Get if matches(operation.absent.as_deref(), text == "nil") => {
            Meaning::Done(Return::Value(None))
        }
        Action::Cas { .. }
            if matches(operation.mismatch.as_deref(), text == "nil" || text == ":0") =>
        {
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
    let is_mismatch =
        matches(operation.mismatch.as_deref()).unwrap_or(text == "nil" || text == ":0");
    if matches(rules.unknown.as_ref()) == Some(true) {
        Some(TaskOutcome::Unknown)
    } else if matches(rules.retry.as_ref()) == Some(true) {
        Some(TaskOutcome::Refused)
    } else if matches(operation.ok.as_ref()).unwrap_or(!is_mismatch && text.starts_with(SUCCESS)) {
        Some(TaskOutcome::Done)
    } else {
        is_mismatch.then_some(TaskOutcome::Refused)
    }
}

fn value_in(body: &[u8], pointer: Option<&String>, encoding: Encoding) -> Option<Vec<u8>> {
    let bytes = match pointer {
        Some(pointer) => serde_json::from_slice::<Value>(body)
            .ok()?
            .pointer(pointer)?
            .as_str()?
            .as_bytes()
            .to_vec(),
        None => body.to_vec(),
    };
    match encoding {
        Encoding::Plain => Some(bytes),
        Encoding::Base64 => STANDARD.decode(bytes).ok(),
    }
}
