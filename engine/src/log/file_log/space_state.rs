//! The state of a node's disk space. `space` has the policy that acts on it.

use crate::ids::Slot;
use crate::log::reserve::Reserve;
use crate::log::store::SpaceLevel;

/// The progress of a full compaction, which also frees the last segment and segments with open
/// accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FullCompaction {
    /// Ordinary snapshots may still free enough.
    NotNeeded,
    Due,
    /// The reserve grows to `bytes`, to prove that a copy of the open accepts and a snapshot fit.
    /// `bytes` is zero if no slot is open.
    Reserving {
        bytes: u64,
    },
    /// The log is moving to an empty segment. The open accepts, if any, are then copied there.
    Rotating {
        has_open_slots: bool,
    },
    /// The compaction ends once the log is idle.
    Ending,
    /// Another compaction is due when either number changes.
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
    /// The level that was last reported to the replica.
    pub reported: SpaceLevel,
    /// The number of bytes logged in this boot at which the reserve's size must be checked again.
    pub check_at: u64,
    pub full_compaction: FullCompaction,
    /// The applied index when the last full compaction began.
    pub compacted_below: Slot,
    /// Whether an operation has lacked space since the last full compaction ended.
    pub has_failed_since_compaction: bool,
    /// The bytes of uncommitted values that the reserve provides for.
    pub room_bytes: u64,
    /// The size of the reserve at which `room_bytes` is reported as held, until it is.
    pub room_held_at: Option<u64>,
}

impl Space {
    pub(super) const fn new(reserve: Reserve) -> Self {
        Self {
            reserve,
            level: SpaceLevel::Enough,
            reported: SpaceLevel::Enough,
            check_at: 0,
            full_compaction: FullCompaction::NotNeeded,
            compacted_below: Slot(0),
            has_failed_since_compaction: false,
            room_bytes: 0,
            room_held_at: None,
        }
    }

    pub(super) fn is_low(&self) -> bool {
        self.level == SpaceLevel::Low
    }
}
