//! The commands that may change the state.

use super::command::{Command, Condition, Lifetime, Script};
use super::keyspace::Keyspace;
use super::limits::{Allowance, SCRIPT_WORK, check_room};
use super::queries::query;
use super::response::{CommandError, Response};
use super::legacy_script::CompiledScript;
use super::script_cache::ScriptCache;
use super::{MAX_KEY_BYTES, MAX_VALUE_BYTES, Store, parse_integer};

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
            let writes = pairs.iter().map(|[key, value]| (*key, value.len()));
            check_writes(keyspace, writes, allowance)?;
            for [key, value] in pairs {
                keyspace.put(key, value, Lifetime::Unlimited);
            }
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
            let holds = entry.is_some_and(|it| condition.holds(keyspace.time_to_live(it), millis));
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
        } => {
            check_room(result.len())?;
            let source = match script {
                Script::Source(source) => source,
                Script::Digest(digest) => store
                    .scripts
                    .get(digest)
                    .ok_or(CommandError::UnknownScript)?,
            };
            let source = source.to_vec();
            allowance.spend(SCRIPT_WORK)?;
            if let Some(script) = CompiledScript::new(&source, result) {
                let start = keyspace.revision();
                store.scripts.insert(&source, start);
                script.run(keys, arguments, result, |command, result| {
                    // The quota stops a script only before its first change, so its first write must be
                    // one that cannot grow the state.
                    allowance.is_full &= store.keyspace.revision() == start;
                    if allowance.is_full && command.may_grow() {
                        return Err(CommandError::QuotaReached);
                    }
                    execute(store, command, allowance, result)
                });
            }
            return Ok(());
        }
        Command::LoadScript { source } => {
            allowance.spend(SCRIPT_WORK)?;
            if CompiledScript::new(source, result).is_some() {
                let digest = store.scripts.insert(source, keyspace.revision());
                Response::Value(digest.as_bytes()).encode(result);
            }
            return Ok(());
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
        _ => return query(store, None, command, allowance, result),
    };
    response.encode(result);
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
