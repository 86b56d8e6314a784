//! The state of a node's disk space. `space` has the policy that acts on it.

use crate::ids::Slot;
use crate::log::reserve::Reserve;

/// Whether the disk has room for new commands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SpaceLevel {
    Enough,
    Low,
}

/// The replica's state, as far as it decides which files can go.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Compaction {
    /// The first slot that is not applied.
    pub applied_below: Slot,
    /// A snapshot is being serialised or written.
    pub is_running: bool,
    /// The replica can take a snapshot on request, which it cannot during a repair.
    pub is_possible: bool,
}

/// The progress of a full compaction, which also frees the last segment and segments with open accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FullCompaction {
    /// Ordinary snapshots may still free enough.
    NotNeeded,
    Due,
    /// The reserve grows to this size, to prove that a copy of the open accepts and a snapshot fit. It is
    /// zero if no slot is open.
    Reserving {
        bytes: u64,
    },
    /// The log is moving to an empty segment. The open accepts, if any, are then copied there.
    Rotating {
        has_open_slots: bool,
    },
    /// It is over once the log is idle.
    Ending,
    /// Another one is due when either number changes.
    Done {
        logged_bytes: u64,
        applied_below: Slot,
    },
}

/// The state of a node's disk space.
#[derive(Clone, Debug)]
pub(super) struct Space {
    pub reserve: Reserve,
    pub level: SpaceLevel,
    /// The level that the replica knows of.
    pub reported: SpaceLevel,
    /// The reserve is large enough until the log has grown to this many bytes in this boot.
    pub check_at: u64,
    pub full_compaction: FullCompaction,
}

impl Space {
    pub(super) const fn new(reserve: Reserve) -> Self {
        Self {
            reserve,
            level: SpaceLevel::Enough,
            reported: SpaceLevel::Enough,
            check_at: 0,
            full_compaction: FullCompaction::NotNeeded,
        }
    }

    pub(super) fn is_low(&self) -> bool {
        self.level == SpaceLevel::Low
    }
}
