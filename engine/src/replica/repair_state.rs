//! The state of a log repair.

use crate::ids::{Ballot, Lsn, Slot};

/// A log repair in progress: corruption may have destroyed accepts of this replica.
#[derive(Clone, Copy, Hash, Debug)]
pub(super) struct RepairState {
    /// The highest ballot that a lost accept can have: the promise when the repair began.
    pub max_lost_ballot: Ballot,
    /// The applied index that the repair must reach, once known, with the ballot of the leader that
    /// reported it. That ballot is above `at_most`, or [`Ballot::ZERO`] if the index comes from the
    /// salvaged log or from the promise.
    pub target: Option<(Ballot, Slot)>,
    /// The last record that was copied to the new log. It must be durable before the repair ends,
    /// because the old log is deleted then.
    pub last_copied_record: Lsn,
}
