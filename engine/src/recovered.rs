//! The durable state from which a replica restarts.

use crate::ids::{Ballot, Incarnation};
use crate::io::Halt;
use crate::record::Record;
use crate::snapshot::Snapshot;

/// The state that recovery read from a node's files.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Recovered {
    /// The number of this boot, which is already durable.
    pub incarnation: Incarnation,
    /// The highest ballot that the node has promised, which is already durable in two new copies.
    pub promised: Ballot,
    /// The newest intact snapshot, if any.
    pub snapshot: Option<Snapshot>,
    /// The log records after the snapshot, oldest first. All are durable. Some may be for slots
    /// that the snapshot covers.
    pub records: Vec<Record>,
    /// Whether a torn write at the end of the log was discarded.
    pub torn: bool,
    /// The corruption that recovery found, if accepts at or below the promised ballot may be lost.
    /// Until it is repaired, the replica must not report that it has no accept for a slot.
    pub lost: Option<Halt>,
    /// Whether every lost record was for a chosen slot. If so, `records` has the salvaged records.
    /// If `lost` is set and this is `false`, `records` is empty.
    pub lost_is_chosen: bool,
}
