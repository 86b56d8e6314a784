//! Items for Synod's own crates, which can change in any release.

use crate::checker::online::OnlineChecker;

/// Returns true if `history` is known to be linearizable without a check of all its operations.
#[must_use]
pub fn is_proved_linearizable(history: &OnlineChecker) -> bool {
    history.proves_history()
}
