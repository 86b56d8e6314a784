//! Items that only Synod's own crates use. They can change in any release.

pub use crate::checkers::mutual_exclusion::LockChecker;
pub use crate::feeds::history::{Change, DeliverySource, FeedHistory};
pub use crate::feeds::queue::MessageCounts;
pub use crate::trace::shown_ballot::shown_ballot;

/// The kind of the lines about consumers in the event log.
pub const CONSUMER_LINE: &str = "consumer";
