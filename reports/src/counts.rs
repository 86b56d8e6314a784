//! A helper for counters keyed by name.

use std::collections::BTreeMap;

/// Returns the counter for `name`, inserting a default if needed. Allocates only on insertion.
pub(crate) fn entry<'a, Count: Default>(
    counts: &'a mut BTreeMap<String, Count>,
    name: &str,
) -> &'a mut Count {
    if !counts.contains_key(name) {
        counts.insert(name.to_owned(), Count::default());
    }
    counts.get_mut(name).expect("just inserted")
}

/// Adds 1 to the counter of each of the sorted `names`, in one pass over the map.
pub(crate) fn increment_sorted(counts: &mut BTreeMap<String, u64>, mut names: &[&String]) {
    for (known, count) in &mut *counts {
        if names.first() == Some(&known) {
            *count += 1;
            names = &names[1..];
        }
    }
    // The pass stops counting at the first name that is new.
    for name in names {
        *entry(counts, name) += 1;
    }
}
