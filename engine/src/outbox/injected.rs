//! Queries of the outbox that only injected bugs use.

use super::Outbox;
use crate::ids::Lsn;

impl Outbox {
    /// Whether no record has been appended since startup.
    #[must_use]
    pub fn is_untouched(&self) -> bool {
        self.appended == Lsn(0)
    }
}
