//! The disks of the founding members, as this node first heard them.
//!
//! A founder's identity does not name its disk, so a disk that is formatted again would pass for the
//! same member. Each node therefore trusts the first disk that it hears from at a founder's address,
//! and stores its tag with the promise.

use crate::ids::{DiskTag, NodeId};
use crate::membership::MAX_NODES;

/// For each founder, one more than its [`DiskTag`], or 0 if this node has not heard from it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FounderDisks([u32; MAX_NODES as usize]);

impl FounderDisks {
    /// The table of a node that has heard from no founder.
    pub(crate) const NONE: Self = Self([0; MAX_NODES as usize]);
    /// The byte offset of the table in a copy of the promise.
    const OFFSET: usize = 128;

    /// Returns the offset after the table, in a cluster with so many `founders`.
    pub(crate) fn end(founders: u8) -> usize {
        Self::OFFSET + 4 * usize::from(founders.min(MAX_NODES))
    }

    pub(crate) fn get(&self, node: NodeId) -> Option<DiskTag> {
        self.0[usize::from(node.0)].checked_sub(1).map(DiskTag)
    }

    pub(crate) fn insert(&mut self, node: NodeId, tag: DiskTag) {
        self.0[usize::from(node.0)] = tag.0 + 1;
    }

    /// Returns the table with the entries of both.
    pub(crate) fn merge(self, other: Self) -> Self {
        Self(std::array::from_fn(|node| self.0[node].max(other.0[node])))
    }

    pub(crate) fn put(&self, sector: &mut [u8], founders: u8) {
        let (bytes, table) = (
            self.0.map(u32::to_le_bytes),
            Self::OFFSET..Self::end(founders),
        );
        sector[table.clone()].copy_from_slice(&bytes.as_flattened()[..table.len()]);
    }

    pub(crate) fn read(sector: &[u8], founders: u8) -> Self {
        let (entries, _) = sector[Self::OFFSET..Self::end(founders)].as_chunks();
        Self(std::array::from_fn(|node| {
            entries.get(node).copied().map_or(0, u32::from_le_bytes)
        }))
    }
}
