//! The snapshot format: the executor's state as bytes.
//!
//! The sessions are serialised at once. The state machine may be large, so a copy of it is
//! serialised piece by piece while the executor continues.
//!
//! - The applied index (u64) and the number of sessions (u32).
//! - For each session, in order of id: the id, the slot of its latest command, and the sequence
//!   number below which replies are acknowledged (u64 each); whether it is unused (u8); if so, its
//!   registration (replica u8; incarnation, client and nonce u64 each); and the number of cached
//!   replies (u32).
//! - After each session, for each of its replies: the sequence number and slot (u64 each), the
//!   index in the batch (u16), and the result (length u32, then the bytes).
//! - The state machine's bytes, up to the end.

use std::collections::BTreeMap;

use super::idle::Idle;
use super::injected::{
    ExecutorBugState, bug_fuzzy_snapshot, bug_snapshot_forgets_who_asked,
    bug_snapshot_omits_sessions,
};
use super::kept::{Kept, Last};
use super::{Answer, Executor, Session};
use crate::codec::Malformed;
use crate::codec::wire::{Reader, put_bytes, put_count, put_slot, put_u8, put_u64};
use crate::hash::Table;
use crate::ids::{ClientAddr, Incarnation, Origin, Place, Sequence, SessionId, Slot};
use crate::probe::Probe;
use crate::snapshot::Snapshot;
use crate::sorted::Sorted;
use crate::state_machine::StateMachine;

/// The minimum size of a serialised session, in bytes.
const SESSION_LEAST: usize = 3 * 8 + 1 + 4;
/// The minimum size of a serialised reply, in bytes.
const ANSWER_LEAST: usize = 2 * 8 + 2 + 4;

/// A point-in-time copy of the executor's state that is being serialised.
#[derive(Clone, Hash, Debug)]
pub struct Frozen<M> {
    /// The bytes that have been serialised so far.
    snapshot: Snapshot,
    pub(super) machine: M,
    /// The index of the next piece of `machine` to serialise.
    piece: u64,
    applied_below: Slot,
    /// The wrapping sum of the sessions' digests.
    sum: u64,
}

impl<M: StateMachine> Frozen<M> {
    /// Serialises whole pieces until at least `bytes` more bytes are written or the state ends.
    /// Returns whether the snapshot is complete.
    pub fn write(&mut self, bytes: usize) -> bool {
        let (machine, piece) = (&self.machine, &mut self.piece);
        self.snapshot.write(|state| {
            let enough = state.len().saturating_add(bytes);
            loop {
                let more = machine.save(*piece, state);
                *piece += 1;
                if !more || state.len() >= enough {
                    return !more;
                }
            }
        })
    }

    /// The snapshot as far as it has been serialised.
    #[must_use]
    pub const fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Whether `other` has the same applied index and digest as the frozen state.
    #[must_use]
    pub fn is_where(&self, other: &Executor<M>) -> bool {
        let digest = self.machine.digest() ^ self.sum;
        (self.applied_below, digest) == (other.applied_below, other.digest())
    }
}

impl<M: StateMachine> Executor<M> {
    /// Serialises the whole applied state. Equal states give equal bytes.
    #[must_use]
    pub fn save<P: Probe>(&self, probe: &mut P) -> Snapshot {
        let mut frozen = self.freeze(probe);
        frozen.write(usize::MAX);
        frozen.snapshot
    }

    /// Copies the applied state, so that it can be serialised in several steps.
    #[must_use]
    pub fn freeze<P: Probe>(&self, probe: &mut P) -> Frozen<M> {
        let below = bug_fuzzy_snapshot(self.applied_below, probe);
        let mut out = Vec::new();
        put_slot(&mut out, below);
        put_count(&mut out, self.sessions.len());
        for (id, session) in self.sessions.in_order() {
            put_u64(&mut out, id.0);
            put_slot(&mut out, session.active);
            put_u64(&mut out, session.answered_below.0);
            let asked = bug_snapshot_forgets_who_asked(session.asked, probe);
            put_u8(&mut out, u8::from(asked.is_some()));
            if let Some((origin, nonce)) = asked {
                put_u8(&mut out, origin.node.0);
                put_u64(&mut out, origin.incarnation.0);
                put_u64(&mut out, origin.client.0);
                put_u64(&mut out, nonce);
            }
            let count = bug_snapshot_omits_sessions(session.replies.len(), probe);
            put_count(&mut out, count);
            for (sequence, answer) in session.replies.iter().take(count) {
                put_u64(&mut out, sequence.0);
                put_slot(&mut out, answer.place.slot);
                out.extend_from_slice(&answer.place.index.to_le_bytes());
                put_bytes(&mut out, &answer.result);
            }
        }
        Frozen {
            snapshot: Snapshot::new(below, out),
            machine: self.machine.clone(),
            piece: 0,
            applied_below: self.applied_below,
            sum: self.sum,
        }
    }

    /// Restores an executor from the bytes that [`save`](Self::save) wrote.
    ///
    /// # Errors
    /// Returns [`Malformed`] if the bytes are not a valid snapshot.
    pub fn load(bytes: &[u8], sessions_max: usize, salt: u64) -> Result<Self, Malformed> {
        let mut from = Reader::new(bytes);
        let applied_below = from.slot()?;
        let count = from.count(SESSION_LEAST)?;
        let (mut sessions, mut unused) = (Table::default(), BTreeMap::new());
        for _ in 0..count {
            let (id, session) = session(&mut from)?;
            unused.extend(session.asked.map(|asked| (asked, id)));
            sessions.insert(id, session);
        }
        let digests = sessions.iter().map(|(id, session)| session.digest(*id));
        Ok(Self {
            machine: M::load(from.rest()).ok_or(Malformed::Unknown("state"))?,
            sum: digests.fold(0, u64::wrapping_add),
            idle: Idle::of(sessions.iter().map(|(id, session)| (session.active, *id))),
            sessions,
            unused,
            sessions_max,
            applied_below,
            scratch: Vec::new(),
            last: Last::default(),
            injected: ExecutorBugState::new(salt),
        })
    }
}

/// Reads the next session.
pub(super) fn session(from: &mut Reader<'_>) -> Result<(SessionId, Session), Malformed> {
    let id = SessionId(from.u64()?);
    let (active, answered_below) = (from.slot()?, Sequence(from.counter("sequence")?));
    let asked = if from.flag()? {
        let origin = Origin {
            node: from.node()?,
            incarnation: Incarnation(from.counter("incarnation")?),
            client: ClientAddr(from.u64()?),
        };
        Some((origin, from.u64()?))
    } else {
        None
    };
    let mut session = Session {
        asked,
        active,
        answered_below,
        replies: Sorted::new(),
        bytes: 0,
    };
    for _ in 0..from.count(ANSWER_LEAST)? {
        let sequence = Sequence(from.counter("sequence")?);
        let slot: Slot = from.slot()?;
        let index = from.u16()?;
        let place = Place { slot, index };
        let result = Kept::of(from.bytes()?);
        session.keep(sequence, Answer { place, result });
    }
    Ok((id, session))
}
