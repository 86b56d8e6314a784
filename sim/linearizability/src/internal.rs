//! Items for Synod's own crates, which can change in any release.

use crate::checker::online::OnlineChecker;
#[cfg(feature = "readers")]
use crate::history::input::{BuiltinModel, Nil, ReadOptions, TimeField};
use crate::history::recorded::RecordedHistory;

/// Returns the keys of `history` that are not yet known to be linearizable, with all their operations.
#[must_use]
pub fn unproved_history(history: &OnlineChecker) -> RecordedHistory {
    history.unproved_history()
}

/// Makes `options` read what Jepsen's `total-queue` reads. An enqueue without an invocation has the call `NEVER`.
#[cfg(feature = "readers")]
#[must_use]
pub fn for_total_queue(mut options: ReadOptions) -> ReadOptions {
    options.data_type = BuiltinModel::Queue;
    options.wanted.nil = Some(Nil::Absent);
    options.time_field = TimeField::LineOrder;
    options.only_counts = true;
    options
}
