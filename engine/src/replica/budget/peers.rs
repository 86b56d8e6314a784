//! The rooms of a replica's peers, and the messages that report them.
//!
//! A replica reports its room with each greeting and after each change. A leader also names the room that it
//! wants, and repeats that to the peers that have less. A peer that has reported nothing has an older build
//! or does not greet, and counts as having room for everything.

use std::collections::BTreeMap;

use crate::replica::prelude::*;

/// A replica's room, as in [`Control::Budget`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct RoomReport {
    pub room: u64,
    /// Whether the disk has no more.
    pub is_final: bool,
}

impl RoomReport {
    pub const UNLIMITED: Self = Self {
        room: u64::MAX,
        is_final: false,
    };
}

/// The latest report from the current boot of each peer.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct PeerRooms {
    reports: BTreeMap<NodeId, RoomReport>,
}

impl PeerRooms {
    pub fn of(&self, peer: NodeId) -> RoomReport {
        self.reports
            .get(&peer)
            .copied()
            .unwrap_or(RoomReport::UNLIMITED)
    }

    pub fn is_any_final(&self) -> bool {
        self.reports.values().any(|it| it.is_final)
    }

    /// Records a report, and returns whether the peer's room has grown.
    pub fn record(&mut self, peer: NodeId, report: RoomReport) -> bool {
        self.reports
            .insert(peer, report)
            .is_some_and(|old| old.room < report.room)
    }

    pub fn forget(&mut self, peer: NodeId) {
        self.reports.remove(&peer);
    }
}
