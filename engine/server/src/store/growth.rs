//! Upper bounds on the size of a snapshot and on its growth, for the engine's disk budget.

use synod_engine::state_machine::StateMachine;

use super::command::Command;
use super::keyspace::REMOVAL_GROUPS;
use super::limits::{PIPELINE_RESULT_BYTES, RESULT_BYTES};
use super::operation::{Mode, commands_of};
use super::{Effects, MAX_VALUE_BYTES, Store};

/// The most that one key of a command adds beyond its encoding: an entry's framing and metadata, the digits of a
/// counter, and a response without a value.
const KEY_BYTES: u64 = 80;
/// The header of a snapshot without its scripts.
const HEADER_BYTES: u64 = 56 + 16 * REMOVAL_GROUPS as u64;

pub(super) fn saved_bytes(store: &Store) -> Option<u64> {
    Some(HEADER_BYTES + store.scripts.saved_bytes()? + store.entries().saved_bytes()?)
}

/// Implements [`StateMachine::max_growth`].
pub(super) fn max_growth(store: &Store, operation: &[u8], earlier_bytes: u64) -> u64 {
    let (own, earlier) = (
        operation.len() as u64,
        earlier_bytes + operation.len() as u64,
    );
    // Effects contain their result.
    let effects = Effects::decode(operation);
    let value_of = |key: &[u8]| {
        let bytes = store.entries().get(key).map_or(0, <[u8]>::len) as u64;
        (bytes + earlier).min(MAX_VALUE_BYTES as u64)
    };
    let (mut keys, mut returned, mut removes_only) = (0, 0, true);
    for command in commands_of(effects.as_ref().map_or(operation, |it| it.writes)) {
        removes_only &= command.effect() != super::Effect::Writes;
        let (count, bytes) = match &command {
            Command::Get { key }
            | Command::GetRange { key, .. }
            | Command::SetWithLifetime {
                key,
                returns_old: true,
                ..
            } => (1, value_of(key)),
            Command::GetMany { keys } => (keys.len(), keys.iter().map(|key| value_of(key)).sum()),
            Command::Keys { .. } | Command::Scan { .. } => (1, store.size_bytes() + earlier),
            Command::SetMany { pairs } | Command::SetManyIfAbsent { pairs } => (pairs.len(), 0),
            // The result of a `GetAndDelete` takes the place of the value.
            _ => (1, 0),
        };
        (keys, returned) = (keys + count as u64, returned + bytes);
    }
    let most_returned = match operation.first() {
        _ if effects.is_some() => 0,
        Some(&mode) if mode == Mode::Pipeline as u8 => PIPELINE_RESULT_BYTES + MAX_VALUE_BYTES,
        _ => RESULT_BYTES + MAX_VALUE_BYTES,
    };
    let stored = if removes_only {
        effects.map_or(0, |it| it.result.len() as u64)
    } else {
        own
    };
    stored + keys * KEY_BYTES + returned.min(most_returned as u64)
}
