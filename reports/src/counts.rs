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
