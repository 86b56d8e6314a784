//! A leader's knowledge of the disk space of its followers.

use std::collections::BTreeMap;

use crate::replica::prelude::*;

/// The lack of disk space of a replica, or of every quorum.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Shortage {
    None,
    /// Compaction may still make room.
    Low,
    /// Only deletions or a larger disk can help.
    Exhausted,
}

/// A peer's [`Control::LowSpace`].
#[derive(Clone, Copy, Hash, Debug)]
pub(crate) struct SpaceReport {
    pub at: Mono,
    pub applied_below: Slot,
    pub is_exhausted: bool,
}

/// The latest report of each peer that is low on space.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct PeerSpace(BTreeMap<NodeId, SpaceReport>);

impl PeerSpace {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn of(&self, peer: NodeId) -> Option<SpaceReport> {
        self.0.get(&peer).copied()
    }

    pub fn record(&mut self, peer: NodeId, report: SpaceReport) {
        self.0.insert(peer, report);
    }

    pub fn forget(&mut self, peer: NodeId) {
        self.0.remove(&peer);
    }

    /// Forgets the reports that were not repeated within `lifetime`.
    pub fn expire(&mut self, now: Mono, lifetime: Span) {
        self.0.retain(|_, report| now - report.at <= lifetime);
    }
}
