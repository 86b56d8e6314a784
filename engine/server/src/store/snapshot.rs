//! The format of the store's snapshots.
//!
//! Until cluster version 3, a snapshot is that of the [`KeyValue`] with the entries. From then on, a header
//! precedes it. All numbers are little-endian.
//!
//! | field | bytes |
//! |---|---|
//! | [`MARKER`], and the format: 3, or 4 at machine version 2 | 6 and 2 |
//! | the revision, the number of ticks, the clock and the quota | 8 each |
//! | the number of groups with a removal, and the length of the scripts | 8 each |
//! | for each such group, its number and the removal's revision | 16 |
//! | the scripts, as a snapshot of a [`KeyValue`] | that length |

use synod_engine::key_value::{Entry, KeyValue};
use synod_engine::state_machine::StateMachine;

use super::Store;
use super::keyspace::{Counters, REMOVAL_GROUPS};
use super::script_cache::{self, ScriptCache};

/// The start of an entry with a value of 4 GiB, which no store has.
const MARKER: &[u8; 6] = b"\0\0\xff\xff\xff\xff";

pub(super) fn save(store: &Store, piece: u64, out: &mut Vec<u8>) -> bool {
    if let Some(counters) = store.keyspace.counters.as_ref().filter(|_| piece == 0) {
        let removals = (0..).zip(counters.removals.iter().copied());
        let removals: Vec<_> = removals.filter(|(_, revision)| *revision > 0).collect();
        let scripts = store.scripts.save();
        let numbers = [
            counters.revision,
            counters.ticks,
            counters.clock_millis,
            store.quota_bytes,
            removals.len() as u64,
            scripts.len() as u64,
        ];
        let removals = removals.into_iter().flat_map(<[u64; 2]>::from);
        out.extend(MARKER);
        out.extend([3 + u8::from(store.has_effects), 0]);
        out.extend(
            numbers
                .into_iter()
                .chain(removals)
                .flat_map(u64::to_le_bytes),
        );
        out.extend(scripts);
    }
    store.entries().save(piece, out)
}

/// Implements [`StateMachine::load_piece`].
pub(super) fn load_piece(
    current: &Store,
    partial: &mut Option<Store>,
    bytes: &[u8],
    is_last: bool,
) -> Option<usize> {
    let mut rest = bytes;
    if partial.is_none() {
        match take_header(&mut rest, is_last) {
            Ok(store) => *partial = Some(store),
            Err(HeaderError::Incomplete) if !is_last => return Some(0),
            Err(_) => return None,
        }
    }
    let keyspace = &mut partial.as_mut()?.keyspace;
    let mut entries = Some(std::mem::take(&mut keyspace.entries));
    let consumed = current.entries().load_piece(&mut entries, rest, is_last)?;
    keyspace.entries = entries?;
    let mut loaded = rest.split_off(..consumed)?;
    while let Some(entry) = Entry::take_saved(&mut loaded) {
        keyspace.account_loaded(entry);
    }
    Some(bytes.len() - rest.len())
}

enum HeaderError {
    Incomplete,
    Invalid,
}

/// Takes the header, if there is one, and returns the store without its entries.
fn take_header(rest: &mut &[u8], is_last: bool) -> Result<Store, HeaderError> {
    use HeaderError::{Incomplete, Invalid};
    if rest.len() < MARKER.len() && !is_last {
        return Err(Incomplete);
    }
    let mut store = Store::default();
    if !rest.starts_with(MARKER) {
        return Ok(store);
    }
    let mut number = || {
        let (bytes, after) = rest.split_first_chunk().ok_or(Incomplete)?;
        *rest = after;
        Ok(u64::from_le_bytes(*bytes))
    };
    store.has_effects = match number()?.to_le_bytes() {
        [.., format @ (3 | 4), 0] => format == 4,
        _ => return Err(Invalid),
    };
    let mut counters = Counters {
        revision: number()?,
        ticks: number()?,
        clock_millis: number()?,
        ..Counters::default()
    };
    store.quota_bytes = number()?;
    let (removals, script_bytes) = (number()?, number()?);
    if removals > REMOVAL_GROUPS as u64 || script_bytes > script_cache::CAPACITY_BYTES as u64 {
        return Err(Invalid);
    }
    for _ in 0..removals {
        let group = usize::try_from(number()?).map_err(|_| Invalid)?;
        *counters.removals.get_mut(group).ok_or(Invalid)? = number()?;
    }
    let scripts = rest.split_off(..script_bytes as usize).ok_or(Incomplete)?;
    store.scripts = ScriptCache::of(KeyValue::load(scripts).ok_or(Invalid)?);
    store.keyspace.counters = Some(counters);
    Ok(store)
}
