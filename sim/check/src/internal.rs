//! Items that only Synod's own crates use. They can change in any release.

pub use crate::checkers::mutual_exclusion::LockChecker;
pub use crate::trace::shown_ballot::shown_ballot;
