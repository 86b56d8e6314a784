//! A client's sessions, and the sequence numbers of its writes.

use super::CallId;
use super::window::Window;
use crate::ids::{Sequence, SessionId};
use crate::roles::executor::MAX_CACHED_REPLIES;

/// The state of a session, according to the replies so far.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SessionState {
    Open,
    /// The session is full of cached replies, or evicted. It carries one write at a time, because only
    /// the reply to a write that acknowledges all earlier ones tells which.
    InDoubt,
    /// The session gets no new writes, and goes with its last one.
    Evicted,
}

#[derive(Clone, Debug)]
struct Session {
    id: SessionId,
    /// The writes that have not ended, by sequence number.
    writes: Window<CallId>,
    state: SessionState,
}

impl Session {
    fn has_room(&self) -> bool {
        match self.state {
            SessionState::Open => !MAX_CACHED_REPLIES.is_reached_by(self.writes.span()),
            SessionState::InDoubt => self.writes.span() == 0,
            SessionState::Evicted => false,
        }
    }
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
            state: SessionState::Open,
        });
    }

    /// Updates the state after a reply. A late reply cannot undo an eviction.
    pub(super) fn set_state(&mut self, id: SessionId, state: SessionState) {
        let session = self.0.iter_mut().find(|session| session.id == id);
        if let Some(session) = session.filter(|it| it.state != SessionState::Evicted) {
            session.state = state;
        }
    }

    /// Numbers a write in the first session whose replies the cluster can still cache.
    pub(super) fn assign(&mut self, call: CallId) -> Option<(SessionId, Sequence)> {
        let session = self.0.iter_mut().find(|session| session.has_room())?;
        Some((session.id, Sequence(session.writes.push(call))))
    }

    /// Ends a write. Later requests then tell the cluster to drop its reply and its late attempts.
    pub(super) fn release(&mut self, id: SessionId, sequence: Sequence) {
        let Some(index) = self.0.iter().position(|session| session.id == id) else {
            return;
        };
        let session = &mut self.0[index];
        session.writes.remove(sequence.0);
        if session.state == SessionState::Evicted && session.writes.span() == 0 {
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
