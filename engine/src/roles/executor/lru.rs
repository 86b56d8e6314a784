//! Finds the least recently used session without scanning all sessions.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};

use synod_assert::{Limit, limit};

use crate::ids::{SessionId, Slot};

/// The number of stale entries that are always tolerated.
const SLACK: Limit<usize> = limit!("stale-session-entries", 64, 0..=4);

/// The uses of sessions in slot order. Only a session's latest entry is valid. Stale entries are
/// dropped when they reach the front, or when they make up more than half of the queue.
#[derive(Clone, Debug, Default)]
pub(super) struct SessionLru(VecDeque<(Slot, SessionId)>);

/// Excluded from the hash, because the order can be derived from the sessions.
impl Hash for SessionLru {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl SessionLru {
    /// Builds the queue from the sessions of a snapshot, each with the slot of its latest command.
    pub(super) fn of(sessions: impl Iterator<Item = (Slot, SessionId)>) -> Self {
        let mut all: Vec<_> = sessions.collect();
        all.sort_unstable();
        Self(all.into())
    }

    /// Records a use of session `id` in `slot`, which must be the latest slot. `open` is the number
    /// of open sessions, and `active` returns the slot of an open session's latest command.
    pub(super) fn touch(
        &mut self,
        slot: Slot,
        id: SessionId,
        open: usize,
        active: impl Fn(SessionId) -> Option<Slot>,
    ) {
        if SLACK.is_reached_by(self.0.len().saturating_sub(2 * open)) {
            self.0.retain(|(slot, id)| active(*id) == Some(*slot));
        }
        self.0.push_back((slot, id));
    }

    #[cfg(test)]
    pub(super) fn entries(&self) -> usize {
        self.0.len()
    }

    /// The sessions, least recently used first. Sessions of the same slot come in any order.
    pub(super) fn order(
        &mut self,
        active: impl Fn(SessionId) -> Option<Slot>,
    ) -> impl Iterator<Item = SessionId> {
        let is_last = move |(slot, id): &(Slot, SessionId)| active(*id) == Some(*slot);
        while self.0.front().is_some_and(|entry| !is_last(entry)) {
            self.0.pop_front();
        }
        let all = self.0.iter().filter(move |entry| is_last(entry));
        all.map(|(_, id)| *id)
    }

    /// The least recently used session. Of several in the same slot, this is the lowest id.
    pub(super) fn least_recent(
        &mut self,
        active: impl Fn(SessionId) -> Option<Slot>,
    ) -> Option<SessionId> {
        let is_last = |(slot, id): &(Slot, SessionId)| active(*id) == Some(*slot);
        while self.0.front().is_some_and(|entry| !is_last(entry)) {
            self.0.pop_front();
        }
        let (slot, _) = *self.0.front()?;
        let equal = self.0.iter().take_while(|(other, _)| *other == slot);
        equal
            .filter(|entry| is_last(entry))
            .map(|(_, id)| *id)
            .min()
    }
}
