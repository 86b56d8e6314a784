//! Items for Synod's own crates, which can change in any release.

use crate::checker::online::OnlineChecker;
#[cfg(feature = "readers")]
use crate::history::input::{DataType, Nil, ReadOptions, TimeField};

/// Returns true if `history` is known to be linearizable without a check of all its operations.
#[must_use]
pub fn is_proved_linearizable(history: &OnlineChecker) -> bool {
    history.proves_history()
}

/// Makes `options` read what Jepsen's `total-queue` reads. An enqueue without an invocation has the call `NEVER`.
#[cfg(feature = "readers")]
#[must_use]
pub fn for_total_queue(mut options: ReadOptions) -> ReadOptions {
    options.data_type = DataType::Queue;
    options.wanted.nil = Some(Nil::Absent);
    options.time_field = TimeField::LineOrder;
    options.only_counts = true;
    options
}
