//! Interned sets of indeterminate operations that a configuration has linearized. Most
//! configurations have the empty set and many share a set, so each set is stored once.

use crate::checker::memory_accounting::vec_bytes;
use crate::history::table::{IndexTable, mix};

/// The interned sets of one search. Id 0 is the empty set.
pub struct IndeterminateSets {
    sets: Vec<Box<[u32]>>,
    table: IndexTable,
    /// The number of sets above which garbage collection is worthwhile.
    limit: usize,
    /// The heap bytes of the sets' members.
    bytes: usize,
}

impl Default for IndeterminateSets {
    fn default() -> Self {
        Self {
            sets: vec![Box::from([])],
            table: IndexTable::default(),
            limit: 64,
            bytes: 0,
        }
    }
}

impl IndeterminateSets {
    /// Returns the members of a set, in ascending order.
    pub fn get(&self, set: u32) -> &[u32] {
        &self.sets[set as usize]
    }

    /// Returns whether `set` contains `operation`.
    pub fn has(&self, set: u32, operation: u32) -> bool {
        set != 0 && self.get(set).binary_search(&operation).is_ok()
    }

    /// Returns the id of `set` with `operation` added.
    pub fn with(&mut self, set: u32, operation: u32) -> u32 {
        let old = self.get(set);
        let at = old.partition_point(|other| *other < operation);
        let mut longer = Vec::with_capacity(old.len() + 1);
        longer.extend_from_slice(&old[..at]);
        longer.push(operation);
        longer.extend_from_slice(&old[at..]);
        self.number(longer)
    }

    /// Interns the members of `set` for which `gone` is false, and returns the id.
    pub fn without(&mut self, set: &[u32], gone: impl Fn(u32) -> bool) -> u32 {
        self.number(
            set.iter()
                .copied()
                .filter(|operation| !gone(*operation))
                .collect(),
        )
    }

    fn number(&mut self, set: Vec<u32>) -> u32 {
        if set.is_empty() {
            return 0;
        }
        let hash = set
            .iter()
            .fold(0, |hash, operation| mix(hash, u64::from(*operation)));
        if let Some(found) = self.table.find(hash, |at| *self.sets[at as usize] == *set) {
            return found;
        }
        let number =
            u32::try_from(self.sets.len()).expect("the search's budget ends long before 2^32 sets");
        self.bytes += set.len() * size_of::<u32>() + 16;
        self.sets.push(set.into());
        self.table.insert(hash, number);
        number
    }

    /// Returns the total memory use in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes + vec_bytes(&self.sets) + self.table.bytes()
    }

    /// Returns whether `inner` is a subset of `outer`.
    pub fn is_subset(&self, inner: u32, outer: u32) -> bool {
        if inner == 0 || inner == outer {
            return true;
        }
        let (inner, mut outer) = (self.get(inner), self.get(outer));
        inner.len() <= outer.len()
            && inner
                .iter()
                .all(|operation| match outer.binary_search(operation) {
                    Ok(at) => {
                        outer = &outer[at + 1..];
                        true
                    }
                    Err(_) => false,
                })
    }

    /// Returns whether enough sets have accumulated to collect garbage.
    pub fn needs_collection(&self) -> bool {
        self.sets.len() > self.limit
    }

    /// Returns the intersection of `sets`.
    pub fn intersection(&self, mut sets: impl Iterator<Item = u32>) -> Vec<u32> {
        let mut common = sets
            .next()
            .map_or_else(Vec::new, |first| self.get(first).to_vec());
        for set in sets {
            common.retain(|operation| self.has(set, *operation));
        }
        common
    }

    /// Returns an empty collection into which the caller copies the live sets. Its collection
    /// threshold is the current number of sets, but at most twice the old threshold and at least
    /// 64.
    pub fn empty_successor(&self) -> Self {
        Self {
            limit: 64.max(self.sets.len().min(self.limit * 2)),
            ..Self::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_sets_share_an_id() {
        let mut sets = IndeterminateSets::default();
        let (three, five) = (sets.with(0, 3), sets.with(0, 5));
        let both = sets.with(three, 5);
        assert_eq!(both, sets.with(five, 3));
        assert!(
            sets.is_subset(three, both)
                && sets.is_subset(0, five)
                && !sets.is_subset(both, five)
                && !sets.is_subset(three, five)
        );
        assert!(sets.has(both, 3) && !sets.has(five, 3) && !sets.has(0, 3));
        assert_eq!(sets.intersection([both, five].into_iter()), [5]);
        let mut kept = sets.empty_successor();
        assert_eq!(
            kept.without(sets.get(both), |operation| operation == 5),
            kept.with(0, 3)
        );
    }
}
