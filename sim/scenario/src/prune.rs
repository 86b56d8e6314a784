//! Removes invalid entries from a document, so that the remaining entries can still be validated.
//!
//! The unit of removal is a whole step, a whole fault or one key of a section. Removing less could
//! leave an entry that the user did not write.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

use crate::problem::Problem;

/// The keys that references to replicas and clients are checked against.
const SIZE_KEYS: [(&str, &str); 2] = [("cluster", "replicas"), ("workload", "clients")];

/// Removes the entries that contain `problems`. Returns `false` if one of [`SIZE_KEYS`] was
/// removed, because further errors would then be misleading.
pub fn prune(document: &mut DeTable<'_>, problems: &[Problem]) -> bool {
    let starts: Vec<usize> = problems
        .iter()
        .filter_map(|problem| problem.place.as_ref().map(|place| place.start))
        .collect();
    let mut is_usable = true;
    let sections: Vec<(String, bool)> = document
        .iter()
        .map(|(name, _)| (name.get_ref().to_string(), within(&name.span(), &starts)))
        .collect();
    for (section, unknown) in sections {
        if unknown {
            document.remove(section.as_str());
            continue;
        }
        let is_scalar = match document.get_mut(section.as_str()).map(Spanned::get_mut) {
            Some(DeValue::Table(table)) => {
                is_usable &= prune_section(table, &section, &starts);
                false
            }
            Some(DeValue::Array(list)) => {
                prune_list(list, &starts);
                false
            }
            _ => true,
        };
        if is_scalar {
            prune_key(document, &section, &starts);
        }
    }
    is_usable
}

fn prune_section(table: &mut DeTable<'_>, section: &str, starts: &[usize]) -> bool {
    let mut is_usable = true;
    let keys: Vec<String> = table
        .iter()
        .map(|(name, _)| name.get_ref().to_string())
        .collect();
    for key in keys {
        // `nemesis.fault` is a list of tables inside a section.
        if let Some(DeValue::Array(list)) = table.get_mut(key.as_str()).map(Spanned::get_mut)
            && list.iter().all(|entry| entry.get_ref().is_table())
        {
            prune_list(list, starts);
            continue;
        }
        let is_removed = prune_key(table, &key, starts);
        is_usable &= !(is_removed && SIZE_KEYS.contains(&(section, key.as_str())));
    }
    is_usable
}

/// Removes the entries that contain any of the offsets in `starts`.
fn prune_list(list: &mut DeArray<'_>, starts: &[usize]) {
    let all = std::mem::replace(list, DeArray::new());
    for entry in all {
        if !contains_any(&entry, starts) {
            list.push(entry);
        }
    }
}

/// Removes `key` if its name or value contains any of the offsets, and returns whether it did.
fn prune_key(table: &mut DeTable<'_>, key: &str, starts: &[usize]) -> bool {
    let is_invalid = table.iter().any(|(name, value)| {
        name.get_ref() == key && (within(&name.span(), starts) || contains_any(value, starts))
    });
    if is_invalid {
        table.remove(key);
    }
    is_invalid
}

/// Returns whether a value contains any of the offsets, at any depth.
fn contains_any(value: &Spanned<DeValue<'_>>, starts: &[usize]) -> bool {
    let deeper = match value.get_ref() {
        DeValue::Table(table) => table
            .iter()
            .any(|(name, value)| within(&name.span(), starts) || contains_any(value, starts)),
        DeValue::Array(list) => list.iter().any(|entry| contains_any(entry, starts)),
        _ => false,
    };
    deeper || within(&value.span(), starts)
}

fn within(place: &Range<usize>, starts: &[usize]) -> bool {
    starts
        .iter()
        .any(|start| place.contains(start) || place.start == *start)
}
