//! A client's sessions, and the sequence numbers of its writes.

use super::CallId;
use super::window::Window;
use crate::ids::{Sequence, SessionId};
use crate::roles::executor::MAX_CACHED_REPLIES;

#[derive(Clone, Debug)]
struct Session {
    id: SessionId,
    /// The writes that have not ended, by sequence number.
    writes: Window<CallId>,
    /// Whether the cluster has evicted the session. It gets no new writes, and goes with its last one.
    is_closed: bool,
}

/// The sessions of one client, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Sessions(Vec<Session>);

impl Sessions {
    pub(super) const fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn contains(&self, id: SessionId) -> bool {
        self.get(id).is_some()
    }

    pub(super) fn open(&mut self, id: SessionId) {
        self.0.push(Session {
            id,
            writes: Window::default(),
            is_closed: false,
        });
    }

    pub(super) fn close(&mut self, id: SessionId) {
        if let Some(session) = self.0.iter_mut().find(|session| session.id == id) {
            session.is_closed = true;
        }
    }

    /// Numbers a write in the first session whose replies the cluster can still cache.
    pub(super) fn assign(&mut self, call: CallId) -> Option<(SessionId, Sequence)> {
        let has_room = |it: &&mut Session| !it.is_closed && it.writes.span() < MAX_CACHED_REPLIES;
        let session = self.0.iter_mut().find(has_room)?;
        Some((session.id, Sequence(session.writes.push(call))))
    }

    /// Ends a write. Later requests then tell the cluster to drop its reply and its late attempts.
    pub(super) fn release(&mut self, id: SessionId, sequence: Sequence) {
        let Some(index) = self.0.iter().position(|session| session.id == id) else {
            return;
        };
        let session = &mut self.0[index];
        session.writes.remove(sequence.0);
        if session.is_closed && session.writes.span() == 0 {
            self.0.remove(index);
        }
    }

    pub(super) fn call(&self, id: SessionId, sequence: Sequence) -> Option<CallId> {
        self.get(id)?.writes.get(sequence.0).copied()
    }

    pub(super) fn answered_below(&self, id: SessionId) -> Option<Sequence> {
        Some(Sequence(self.get(id)?.writes.start()))
    }

    fn get(&self, id: SessionId) -> Option<&Session> {
        self.0.iter().find(|session| session.id == id)
    }
}
