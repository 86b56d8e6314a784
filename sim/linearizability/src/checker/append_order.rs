//! Splits an observed value into the written base value and the appended suffixes that produced it.
//!
//! The split reveals the order of the appends only if it is unique. An ambiguous value gives no
//! result.

use crate::checker::partition::Partition;
use crate::history::table::IndexTable;
use crate::history::values::{ABSENT, ValueId};

/// The base values and suffixes of a partition, each written by exactly one operation.
pub struct AppendParser<'a> {
    bases: FragmentIndex<'a>,
    suffixes: FragmentIndex<'a>,
    /// Whether the initial value is empty, so that appends alone can produce a value.
    empty_start: bool,
    initial: ValueId,
    /// For each value, the range of its cached path in `paths`, or `(0, 0)` if it is not parsed
    /// yet.
    cached_paths: Vec<(usize, usize)>,
    paths: Vec<u32>,
}

#[derive(Default)]
struct FragmentIndex<'a> {
    parts: Vec<(&'a [u8], u32)>,
    table: IndexTable,
    /// The distinct lengths of the parts, in ascending order.
    lengths: Vec<usize>,
}

impl<'a> FragmentIndex<'a> {
    /// Adds a part. Returns false if it is already present.
    fn add(&mut self, bytes: &'a [u8], version: u32) -> bool {
        if self.find(bytes).is_some() {
            return false;
        }
        let number = u32::try_from(self.parts.len()).expect("no more parts than operations");
        self.table.insert(xxhash_rust::xxh3::xxh3_64(bytes), number);
        self.parts.push((bytes, version));
        if let Err(at) = self.lengths.binary_search(&bytes.len()) {
            self.lengths.insert(at, bytes.len());
        }
        true
    }

    fn find(&self, bytes: &[u8]) -> Option<u32> {
        let found = self.table.find(xxhash_rust::xxh3::xxh3_64(bytes), |at| {
            self.parts[at as usize].0 == bytes
        })?;
        Some(self.parts[found as usize].1)
    }
}

/// Parsing gives up on a value, treating it as ambiguous, after this many dead ends.
const MAX_DEAD_ENDS: usize = 1000;

impl<'a> AppendParser<'a> {
    /// Creates an index that holds only the initial value.
    pub fn new(partition: &Partition<'a>) -> Self {
        let initial = partition.initial;
        let start = partition.bytes(initial);
        let mut bases = FragmentIndex::default();
        let empty_start = start.is_empty();
        if !empty_start {
            bases.add(start, 0);
        }
        let known = vec![(0, 0); partition.vals.len()];
        Self {
            bases,
            suffixes: FragmentIndex::default(),
            empty_start,
            initial,
            cached_paths: known,
            paths: vec![0],
        }
    }

    /// Adds a value that a write or cas stored. Returns `None` if it is empty or a duplicate.
    pub fn add_base(&mut self, bytes: &'a [u8], version: u32, value: ValueId) -> Option<()> {
        (value != ABSENT && !bytes.is_empty() && self.bases.add(bytes, version)).then_some(())
    }

    /// Adds an appended suffix. Returns `None` if it is empty or a duplicate.
    pub fn add_suffix(&mut self, bytes: &'a [u8], version: u32) -> Option<()> {
        (!bytes.is_empty() && self.suffixes.add(bytes, version)).then_some(())
    }

    /// Returns the versions that led to `value`, ending with its own. The path is empty if the
    /// value cannot be produced, or only by repeating an append. Returns `None` if the split is
    /// ambiguous.
    pub fn parse(&mut self, partition: &Partition<'a>, value: ValueId) -> Option<&[u32]> {
        let at = value.0 as usize;
        if self.cached_paths[at] == (0, 0) {
            let start = self.paths.len();
            if value == self.initial {
                self.paths.push(0);
                // An empty initial value cannot be produced again, but any other initial value can.
                if !self.empty_start && self.find_splits(partition.bytes(value), start)? {
                    return None;
                }
            } else if value != ABSENT
                && !(self.initial == ABSENT && partition.bytes(value).is_empty())
            {
                self.find_splits(partition.bytes(value), start)?;
                self.drop_repeated(start);
            }
            self.cached_paths[at] = (start, self.paths.len());
        }
        let (start, end) = self.cached_paths[at];
        Some(&self.paths[start..end])
    }

    /// Discards the path at `start` if it contains a version twice.
    fn drop_repeated(&mut self, start: usize) {
        let mut sorted = self.paths[start..].to_vec();
        sorted.sort_unstable();
        if sorted.windows(2).any(|pair| pair[0] == pair[1]) {
            self.paths.truncate(start);
        }
    }

    /// Appends the unique split of `bytes` to `paths`, if there is one, and returns `Some(false)`.
    /// Returns `None` if the split is ambiguous. For the initial value, whose trivial path is
    /// already at `start`, returns whether another split exists.
    fn find_splits(&mut self, bytes: &[u8], start: usize) -> Option<bool> {
        let own = self.paths.len() > start;
        let mut found = 0;
        // A stack of untried branches: (bytes consumed, path length, next version).
        let mut open: Vec<(usize, usize, u32)> = Vec::new();
        let mut dead: Vec<usize> = Vec::new();
        let mut path: Vec<u32> = Vec::new();
        let mut best: Vec<u32> = Vec::new();
        if self.empty_start {
            open.push((0, 0, 0));
        }
        for &length in self
            .bases
            .lengths
            .iter()
            .take_while(|length| **length <= bytes.len())
        {
            if let Some(version) = self.bases.find(&bytes[..length])
                && !(own && version == 0)
            {
                open.push((length, 0, version));
            }
        }
        let mut steps = 0usize;
        while let Some((at, depth, version)) = open.pop() {
            path.truncate(depth);
            path.push(version);
            if at == bytes.len() {
                found += 1;
                if found > 1 || own {
                    return if own { Some(true) } else { None };
                }
                best.clone_from(&path);
                continue;
            }
            steps += 1;
            if steps > bytes.len() + MAX_DEAD_ENDS {
                return None;
            }
            let before = open.len();
            for &length in self
                .suffixes
                .lengths
                .iter()
                .take_while(|length| at + **length <= bytes.len())
            {
                if let Some(version) = self.suffixes.find(&bytes[at..at + length]) {
                    open.push((at + length, depth + 1, version));
                }
            }
            if open.len() == before {
                dead.push(at);
                if dead.len() > MAX_DEAD_ENDS {
                    return None;
                }
            }
        }
        self.paths.extend(best);
        Some(false)
    }
}
