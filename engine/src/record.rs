//! The records of a replica's log. The promise is not a record: it has [its own
//! files](crate::log#the-promise).

use crate::command::Value;
use crate::ids::{Ballot, Slot};

/// One record of the log. A later record for a slot supersedes an earlier one.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Record {
    /// This acceptor accepted `value` for `slot` at `ballot` (phase 2b).
    Vote {
        /// The slot.
        slot: Slot,
        /// The ballot.
        ballot: Ballot,
        /// The value.
        value: Value,
    },
    /// This replica learned from a peer that `value` is chosen in `slot`. It supersedes any accept
    /// for that slot.
    Learned {
        /// The slot.
        slot: Slot,
        /// The value.
        value: Value,
    },
    /// This replica continued from a snapshot, its own or a peer's, that is ahead of the log. Only
    /// a snapshot holds the chosen values of the slots below `slot`.
    Installed {
        /// The first slot that is not in the snapshot.
        slot: Slot,
    },
    /// The commit index: every slot below `slot` is chosen, and its latest record has the chosen
    /// value. This hint saves learning those slots again after a restart.
    ChosenBelow {
        /// The first slot that is not known to be chosen.
        slot: Slot,
        /// No earlier accept or learned value in the log has a slot at or above this one. This
        /// bounds the loss if the log is corrupt before this record. It is [`Slot::MAX`] in records
        /// of earlier versions, which lack the field.
        end: Slot,
    },
}

/// Returns one past the highest slot for which these records hold a value.
pub(crate) fn logged_end(records: &[Record]) -> Slot {
    let end = |record: &Record| match record {
        Record::Vote { slot, .. } | Record::Learned { slot, .. } => Some(slot.next()),
        Record::ChosenBelow { .. } | Record::Installed { .. } => None,
    };
    records.iter().filter_map(end).max().unwrap_or_default()
}

/// Returns the commit index according to these records.
pub(crate) fn logged_commit_index(records: &[Record]) -> Slot {
    let chosen_below = |record: &Record| match record {
        Record::ChosenBelow { slot, .. } | Record::Installed { slot } => Some(*slot),
        Record::Vote { .. } | Record::Learned { .. } => None,
    };
    let logged = records.iter().filter_map(chosen_below).max();
    logged.unwrap_or_default()
}
