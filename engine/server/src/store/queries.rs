//! The commands that only read.

use super::command::Command;
use super::limits::{Allowance, KEY_WORK, check_room};
use super::response::{CommandError, Response};
use super::{Store, glob};

/// The most keys that one `Scan` examines, and the bytes of keys after which it ends.
const SCAN_KEYS: u64 = 100_000;
const SCAN_BYTES: usize = 1 << 20;

/// Appends the response of a command, unless it fails. Without `clock_millis`, it runs as of the last tick.
pub(super) fn query(
    store: &Store,
    clock_millis: Option<u64>,
    command: &Command<'_>,
    allowance: &mut Allowance,
    result: &mut Vec<u8>,
) -> Result<(), CommandError> {
    let (keyspace, entries) = (&store.keyspace, store.entries());
    let get = |key| entries.get(key).map_or(Response::Nil, Response::Value);
    let mut items = Vec::new();
    let response = match *command {
        Command::Get { key } => check_room(result.len()).map(|()| get(key))?,
        Command::Exists { ref keys } => {
            Response::count(keys.iter().filter_map(|key| entries.get(key)).count())
        }
        Command::GetMany { ref keys } => {
            let bytes = keys
                .iter()
                .filter_map(|key| entries.get(key))
                .map(<[u8]>::len);
            let bytes = result.len() + bytes.sum::<usize>();
            check_room(bytes).and_then(|()| allowance.check_reply(bytes))?;
            keys.iter().for_each(|key| get(key).encode(&mut items));
            Response::Array(&items)
        }
        Command::TimeToLive { key, unit_millis } => {
            match entries
                .entry(key)
                .map(|it| keyspace.time_to_live_at(it, clock_millis))
            {
                None => Response::Integer(-2),
                Some(None) => Response::Integer(-1),
                Some(Some(millis)) => {
                    Response::count(millis.saturating_add(unit_millis.get() / 2) / unit_millis)
                }
            }
        }
        Command::Type { key } => Response::Status(entries.get(key).map_or(b"none", |_| b"string")),
        Command::Length { key } => Response::count(entries.get(key).map_or(0, <[u8]>::len)),
        Command::GetRange { key, first, last } => {
            check_room(result.len())?;
            Response::Value(range_of(entries.get(key).unwrap_or_default(), first, last))
        }
        Command::CountKeys => Response::count(entries.count_keys()),
        Command::Keys { pattern } => {
            allowance.spend(entries.count_keys() as u64 * KEY_WORK)?;
            for (_, entry) in entries.entries_from(0) {
                if glob::matches(pattern, entry.key, allowance)? {
                    let bytes = result.len() + items.len();
                    check_room(bytes).and_then(|()| allowance.check_reply(bytes))?;
                    Response::Value(entry.key).encode(&mut items);
                }
            }
            Response::Array(&items)
        }
        Command::Scan {
            cursor,
            pattern,
            count,
        } => {
            check_room(result.len())?;
            let (next, keys) = scan(store, cursor, pattern, count, allowance)?;
            Response::Value(next.to_string().as_bytes()).encode(&mut items);
            Response::Array(&keys).encode(&mut items);
            Response::Array(&items)
        }
        Command::Revision => Response::count(keyspace.revision()),
        Command::RequireUnchanged { key, since } if keyspace.has_changed(key, since) => {
            Response::Nil
        }
        Command::RequireUnchanged { .. } => Response::Ok,
        Command::HasScripts { ref digests } => {
            check_room(result.len())?;
            for digest in digests {
                Response::count(store.scripts.get(digest).is_some()).encode(&mut items);
            }
            Response::Array(&items)
        }
        _ => return Err(CommandError::Malformed),
    };
    if let Response::Value(bytes) | Response::Array(bytes) = response {
        allowance.check_reply(result.len() + bytes.len())?;
    }
    response.encode(result);
    Ok(())
}

fn range_of(value: &[u8], first: i64, last: i64) -> &[u8] {
    let length = value.len() as i64;
    let [start, end] = [first, last].map(|at| if at < 0 { (length + at).max(0) } else { at });
    let range = value.get(start as usize..(end.min(length - 1) + 1) as usize);
    range
        .filter(|_| first >= 0 || first <= last)
        .unwrap_or_default()
}

/// Returns the next cursor and the encoded keys. A cursor is a position in the order of the keys, so it is
/// valid at every node, and a key that is present throughout a scan is returned exactly once.
fn scan(
    store: &Store,
    cursor: u64,
    pattern: &[u8],
    count: u64,
    allowance: &mut Allowance,
) -> Result<(u32, Vec<u8>), CommandError> {
    let (mut keys, mut previous) = (Vec::new(), None);
    let Ok(first) = u32::try_from(cursor) else {
        return Ok((0, keys));
    };
    for (examined, (position, entry)) in (0..).zip(store.entries().entries_from(first)) {
        let is_enough = examined >= count.min(SCAN_KEYS) || keys.len() >= SCAN_BYTES;
        if previous
            .replace(position)
            .is_some_and(|it| is_enough && it != position)
        {
            return Ok((position, keys));
        }
        allowance.spend(KEY_WORK)?;
        if glob::matches(pattern, entry.key, allowance)? {
            check_room(keys.len())?;
            Response::Value(entry.key).encode(&mut keys);
        }
    }
    Ok((0, keys))
}
