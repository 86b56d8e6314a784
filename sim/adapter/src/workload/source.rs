//! The seeded source from which a workload draws one operation.

use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::ids::Client;

/// The random numbers and the context for drawing one operation. A workload must use no other source
/// of variation, so that a seed always gives the same run.
#[derive(Debug)]
pub struct OperationSource<'a> {
    seed: u64,
    draws: u64,
    number: u32,
    client: Client,
    last_write: Option<(&'a [u8], &'a [u8])>,
}

impl<'a> OperationSource<'a> {
    /// Creates the source for operation `number` of a run. The arguments are what the methods return.
    #[must_use]
    pub const fn new(
        seed: u64,
        number: u32,
        client: Client,
        last_write: Option<(&'a [u8], &'a [u8])>,
    ) -> Self {
        Self {
            seed,
            draws: 0,
            number,
            client,
            last_write,
        }
    }

    /// Draws 64 random bits, for example to seed another generator.
    pub fn bits(&mut self) -> u64 {
        self.draws += 1;
        xxh3_64_with_seed(&self.draws.to_le_bytes(), self.seed)
    }

    /// Draws a number in `range`.
    ///
    /// # Panics
    /// Panics if `range` is empty.
    #[track_caller]
    pub fn range(&mut self, range: Range<u64>) -> u64 {
        assert!(
            !range.is_empty(),
            "cannot draw from the empty range {range:?}"
        );
        range.start + self.bits() % (range.end - range.start)
    }

    /// Draws one of `items`.
    ///
    /// # Panics
    /// Panics if `items` is empty.
    #[track_caller]
    pub fn pick<'i, T>(&mut self, items: &'i [T]) -> &'i T {
        let index = self.range(0..items.len() as u64);
        &items[usize::try_from(index).expect("the index is below the length")]
    }

    /// Returns a number that no other operation of the run has. Use it for ids and payloads, so that
    /// a lost or repeated write shows.
    #[must_use]
    pub const fn number(&self) -> u32 {
        self.number
    }

    /// Returns the client that will invoke the operation.
    #[must_use]
    pub const fn client(&self) -> Client {
        self.client
    }

    /// Returns the client's last acknowledged write and its result, so that an operation can use an id
    /// that the machine has assigned.
    #[must_use]
    pub const fn last_write(&self) -> Option<(&'a [u8], &'a [u8])> {
        self.last_write
    }
}
