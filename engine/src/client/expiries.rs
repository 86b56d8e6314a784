//! The order in which a client's calls time out.

use std::collections::BTreeSet;

use super::CallId;
use crate::time::Mono;

/// The calls that expire before one with a lower number.
///
/// All calls have the same timeout, so they normally expire in the order of their numbers. A call
/// that is sent again after a merged call gets a new number, but keeps its deadline.
#[derive(Clone, Debug, Default)]
pub(super) struct EarlyExpiries {
    latest: Mono,
    calls: BTreeSet<(Mono, CallId)>,
}

impl EarlyExpiries {
    /// Notes the deadline of the call with the highest number so far.
    pub(super) fn insert(&mut self, expires: Mono, id: CallId) {
        if expires < self.latest {
            self.calls.insert((expires, id));
        } else {
            self.latest = expires;
        }
    }

    pub(super) fn remove(&mut self, expires: Mono, id: CallId) {
        self.calls.remove(&(expires, id));
    }

    pub(super) fn first(&self) -> Option<(Mono, CallId)> {
        self.calls.first().copied()
    }
}
