//! The commands that may change the state.

use super::command::{Command, Condition, Lifetime};
use super::keyspace::Keyspace;
use super::limits::{Allowance, COPIED_BYTES_PER_WORK, check_room};
use super::queries::query;
use super::response::{CommandError, Response};
use super::script_cache::ScriptCache;
use super::{MAX_KEY_BYTES, MAX_VALUE_BYTES, Store, legacy_script, parse_integer};

/// Runs any command, and appends its response unless it fails. A command that fails has no effect.
pub(super) fn execute(
    store: &mut Store,
    command: &Command<'_>,
    allowance: &mut Allowance,
    result: &mut Vec<u8>,
) -> Result<(), CommandError> {
    let keyspace = &mut store.keyspace;
    let response = match *command {
        Command::Set {
            key,
            value,
            condition,
        } => {
            let holds = check_set(keyspace, key, value, condition, allowance)?;
            holds.then(|| keyspace.put(key, value, Lifetime::Unlimited));
            if holds { Response::Ok } else { Response::Nil }
        }
        Command::SetWithLifetime {
            key,
            value,
            condition,
            lifetime,
            returns_old,
        } => {
            let holds = check_set(keyspace, key, value, condition, allowance)?;
            match keyspace.entries.get(key).filter(|_| returns_old) {
                Some(old) => check_room(result.len()).map(|()| Response::Value(old))?,
                None if holds && !returns_old => Response::Ok,
                None => Response::Nil,
            }
            .encode(result);
            holds.then(|| keyspace.put(key, value, lifetime));
            return Ok(());
        }
        Command::SetIfAbsent { key, value } => {
            let holds = check_set(keyspace, key, value, Condition::Absent, allowance)?;
            holds.then(|| keyspace.put(key, value, Lifetime::Unlimited));
            Response::count(holds)
        }
        Command::SetMany { ref pairs } => {
            set_many(keyspace, pairs, allowance)?;
            Response::Ok
        }
        Command::Delete { ref keys } => {
            Response::count(keys.iter().filter(|key| keyspace.remove(key)).count())
        }
        Command::DeleteIfEqual { key, value } => {
            Response::count(keyspace.entries.get(key) == Some(value) && keyspace.remove(key))
        }
        Command::Increment { key, by } => {
            let old = keyspace.entries.get(key).map_or(Some(0), parse_integer);
            let new = old.ok_or(CommandError::NotAnInteger)?.checked_add(by);
            let new = new.ok_or(CommandError::Overflow)?;
            let text = new.to_string();
            check_writes(keyspace, [(key, text.len())], allowance)?;
            keyspace.put(key, text.as_bytes(), Lifetime::Unchanged);
            Response::Integer(new)
        }
        Command::Append { key, suffix } => {
            let length = keyspace.entries.get(key).map_or(0, <[u8]>::len) + suffix.len();
            check_writes(keyspace, [(key, length)], allowance)?;
            keyspace.append(key, suffix, Lifetime::Unchanged);
            Response::count(length)
        }
        Command::Expire {
            key,
            millis,
            condition,
        } => {
            let entry = keyspace.entries.entry(key);
            let holds = entry.is_some_and(|it| {
                condition.holds(keyspace.time_to_live_at(it, allowance.clock_millis), millis)
            });
            match millis {
                _ if !holds => {}
                0 => _ = keyspace.remove(key),
                _ => keyspace.append(key, &[], Lifetime::Millis(millis)),
            }
            Response::count(holds)
        }
        Command::Persist { key } => {
            let entry = keyspace.entries.entry(key);
            let expires = entry.is_some_and(|it| keyspace.time_to_live(it).is_some());
            expires.then(|| keyspace.append(key, &[], Lifetime::Unlimited));
            Response::count(expires)
        }
        Command::Eval {
            script,
            ref keys,
            ref arguments,
        } => return legacy_script::eval(store, (script, keys, arguments), allowance, result),
        Command::LoadScript { source } => {
            return legacy_script::load(store, source, allowance, result);
        }
        Command::SetManyIfAbsent { ref pairs } => {
            let holds = pairs
                .iter()
                .all(|[key, _]| keyspace.entries.get(key).is_none());
            holds
                .then(|| set_many(keyspace, pairs, allowance))
                .transpose()?;
            Response::count(holds)
        }
        Command::GetAndDelete { key } => {
            query(store, None, &Command::Get { key }, allowance, result)?;
            store.keyspace.remove(key);
            return Ok(());
        }
        Command::Rename { key, new_key } => {
            let length = keyspace
                .entries
                .get(key)
                .ok_or(CommandError::NoSuchKey)?
                .len();
            check_lengths(new_key, length)?;
            if allowance.is_full
                && new_key.len() > key.len()
                && keyspace.entries.get(new_key).is_none()
            {
                return Err(CommandError::QuotaReached);
            }
            allowance.spend(length as u64 / COPIED_BYTES_PER_WORK)?;
            keyspace.rename(key, new_key);
            Response::Ok
        }
        Command::DeleteAll => {
            keyspace.clear();
            Response::Ok
        }
        Command::FlushScripts => {
            store.scripts = ScriptCache::default();
            Response::Ok
        }
        Command::SetQuota { bytes } => {
            store.quota_bytes = bytes;
            Response::Ok
        }
        Command::Tick(tick) => keyspace.tick(tick).map_or(Response::Nil, Response::count),
        _ => return query(store, allowance.clock_millis, command, allowance, result),
    };
    response.encode(result);
    Ok(())
}

fn set_many(
    keyspace: &mut Keyspace,
    pairs: &[[&[u8]; 2]],
    allowance: &Allowance,
) -> Result<(), CommandError> {
    check_writes(
        keyspace,
        pairs.iter().map(|[key, value]| (*key, value.len())),
        allowance,
    )?;
    for [key, value] in pairs {
        keyspace.put(key, value, Lifetime::Unlimited);
    }
    Ok(())
}

/// Returns whether the condition of a `Set` holds. Fails if the write is not allowed.
fn check_set(
    keyspace: &Keyspace,
    key: &[u8],
    value: &[u8],
    condition: Condition<'_>,
    allowance: &Allowance,
) -> Result<bool, CommandError> {
    check_lengths(key, value.len())?;
    let holds = match condition {
        Condition::Always => true,
        Condition::Absent => keyspace.entries.get(key).is_none(),
        Condition::Present => keyspace.entries.get(key).is_some(),
        Condition::Equals(expected) => keyspace.entries.get(key) == Some(expected),
    };
    check_writes(keyspace, holds.then_some((key, value.len())), allowance)?;
    Ok(holds)
}

/// Checks keys and the new lengths of their values against the limits and the quota.
fn check_writes<'a>(
    keyspace: &Keyspace,
    writes: impl IntoIterator<Item = (&'a [u8], usize)>,
    allowance: &Allowance,
) -> Result<(), CommandError> {
    for (key, value_bytes) in writes {
        check_lengths(key, value_bytes)?;
        let grows = || {
            keyspace
                .entries
                .get(key)
                .is_none_or(|old| value_bytes > old.len())
        };
        if allowance.is_full && grows() {
            return Err(CommandError::QuotaReached);
        }
    }
    Ok(())
}

const fn check_lengths(key: &[u8], value_bytes: usize) -> Result<(), CommandError> {
    if key.len() > MAX_KEY_BYTES {
        Err(CommandError::KeyTooLong)
    } else if value_bytes > MAX_VALUE_BYTES {
        Err(CommandError::ValueTooLong)
    } else {
        Ok(())
    }
}
