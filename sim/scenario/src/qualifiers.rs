//! The keys `when` and `files`, which mean the same in the table of every fault that has them.
//!
//! Users write them in the fault's table. Before deserialization, [`lift`] moves them to the
//! enclosing entry, so that no fault needs fields for them.

use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::fault_form::{WhenForm, form};
use crate::step_form::FAULT_KEYS;

/// The key of an entry under which [`lift`] stores the qualifiers. Validation rejects it in a file.
pub(crate) const KEY: &str = "qualifiers";

form!(
    /// The keys that delay or narrow a fault.
    Qualifiers {
        /// The trigger that starts the fault.
        when: Option<WhenForm>,
        /// Restricts a disk fault to files whose name has this prefix.
        #[serde(default)]
        files: String,
    }
);

/// Returns the keys that are lifted out of the table of the fault `verb`.
pub(crate) fn lifted_keys(verb: &str) -> &'static [&'static str] {
    match verb {
        // The released structs of these faults have a field for `when`.
        "partition" | "clog" | "slow-link" | "kill" | "power-loss" => &[],
        "slow-disk" | "disk-stall" | "sync-failure" | "write-failure" | "read-failure" => {
            &["when", "files"]
        }
        _ if FAULT_KEYS.iter().any(|key| key.name == verb) => &["when"],
        _ => &[],
    }
}

/// Lifts the qualifiers of every fault in the steps, the nemesis and the conditions of `document`.
pub(crate) fn lift(document: &mut DeTable<'_>) {
    tables(document, "step")
        .into_iter()
        .for_each(lift_from_entry);
    for section in ["nemesis", "condition"] {
        for table in tables(document, section) {
            tables(table, "fault").into_iter().for_each(lift_from_entry);
        }
    }
}

/// Returns the table at `key`, or the tables in the list at `key`.
fn tables<'a, 'i>(parent: &'a mut DeTable<'i>, key: &str) -> Vec<&'a mut DeTable<'i>> {
    let values = match parent.get_mut(key).map(Spanned::get_mut) {
        Some(DeValue::Array(list)) => list.iter_mut().map(Spanned::get_mut).collect(),
        value => Vec::from_iter(value),
    };
    let table = |value: &'a mut DeValue<'i>| match value {
        DeValue::Table(table) => Some(table),
        _ => None,
    };
    values.into_iter().filter_map(table).collect()
}

fn lift_from_entry(entry: &mut DeTable<'_>) {
    let (mut lifted, mut place) = (DeTable::new(), 0..0);
    for (verb, value) in entry.iter_mut() {
        let span = value.span();
        let DeValue::Table(fault) = value.get_mut() else {
            continue;
        };
        for key in lifted_keys(verb.get_ref()) {
            if let Some((key, value)) = fault.remove_entry(*key) {
                lifted.insert(key, value);
                place = span.clone();
            }
        }
    }
    if !lifted.is_empty() {
        let key = Spanned::new(place.clone(), KEY.into());
        entry.insert(key, Spanned::new(place, DeValue::Table(lifted)));
    }
}
