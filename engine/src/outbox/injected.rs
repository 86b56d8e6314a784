//! Queries of the outbox that only injected bugs use.

use super::Outbox;
use crate::ids::Lsn;

impl Outbox {
    /// Whether no record has been appended since startup.
    pub fn has_appended_nothing(&self) -> bool {
        self.appended == Lsn(0)
    }
}
