//! Maelstrom's keys and values are integers, so a hash stands for each of the simulator's strings.

use std::cell::RefCell;
use std::collections::BTreeMap;

use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

/// JavaScript represents integers of this many bits exactly.
const BITS: u32 = 53;

thread_local! {
    /// Each entry depends only on its key, so runs cannot affect each other.
    static STRINGS: RefCell<BTreeMap<u64, String>> = RefCell::default();
}

/// Rewrites the body of a request as Maelstrom would send it.
pub(super) fn encode(body: &mut Value) {
    let Some(fields) = body.as_object_mut() else {
        return;
    };
    fields.retain(|name, value| !matches!(&**name, "answered_below" | "pauses") && *value != false);
    for (_, value) in fields.iter_mut().filter(|(name, _)| *name != "type") {
        if let Value::String(text) = value {
            let number = xxh3_64(text.as_bytes()) >> (u64::BITS - BITS);
            STRINGS.with_borrow_mut(|all| all.insert(number, std::mem::take(text)));
            *value = number.into();
        }
    }
}

/// Restores the string in the body of a reply. A value that no client has written becomes its JSON text.
pub(super) fn decode(body: &mut Value) {
    if let Some(value) = body.get_mut("value").filter(|it| !it.is_null()) {
        let known = STRINGS.with_borrow(|all| all.get(&(value.as_f64()? as u64)).cloned());
        *value = known.unwrap_or_else(|| value.to_string()).into();
    }
}
