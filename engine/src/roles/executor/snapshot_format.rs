//! The snapshot format: the executor's state as bytes.
//!
//! The sessions are serialised at once. The state machine may be large, so a copy of it is
//! serialised piece by piece while the executor continues.
//!
//! - From cluster version 2 on: the number 2^63 (u64), which release 0.1.0 rejects as an applied
//!   index, and the [membership](crate::codec::membership).
//! - The applied index (u64) and the number of sessions (u32).
//! - For each session, in order of id: the id, the slot of its latest command, and the sequence
//!   number below which replies are acknowledged (u64 each); whether it is unused (u8); if so, its
//!   registration (replica u8; incarnation, client and nonce u64 each); and the number of cached
//!   replies (u32).
//! - After each session, for each of its replies: the sequence number and slot (u64 each), the
//!   index in the batch (u16), and the result (length u32, then the bytes).
//! - The state machine's bytes, up to the end.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::cached_result::{CachedResult, LastResult};
use super::injected::{
    ExecutorBugState, bug_fuzzy_snapshot, bug_snapshot_forgets_who_asked,
    bug_snapshot_omits_sessions,
};
use super::lru::SessionLru;
use super::{CachedReply, Executor, Session};
use crate::codec::wire::{Reader, put_bytes, put_count, put_slot, put_u8, put_u64};
use crate::codec::{Malformed, membership};
use crate::hash::Table;
use crate::ids::{ClientAddr, CommandPosition, Incarnation, Origin, Sequence, SessionId, Slot};
use crate::probe::Probe;
use crate::snapshot::Snapshot;
use crate::sorted::SortedDeque;
use crate::state_machine::StateMachine;

/// The first number of a snapshot that holds a membership.
const HAS_MEMBERSHIP: u64 = 1 << 63;
/// The minimum size of a serialised session, in bytes.
const MIN_SESSION_BYTES: usize = 3 * 8 + 1 + 4;
/// The minimum size of a serialised reply, in bytes.
const MIN_REPLY_BYTES: usize = 2 * 8 + 2 + 4;

/// A point-in-time copy of the executor's state that is being serialised.
#[derive(Clone, Hash, Debug)]
pub struct FrozenState<M> {
    /// The bytes that have been serialised so far.
    snapshot: Snapshot,
    pub(super) machine: M,
    /// The index of the next piece of `machine` to serialise.
    piece: u64,
    applied_below: Slot,
    /// The wrapping sum of the sessions' digests.
    session_digest_sum: u64,
}

impl<M: StateMachine> FrozenState<M> {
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
    pub fn matches(&self, other: &Executor<M>) -> bool {
        let digest = self.machine.digest() ^ self.session_digest_sum;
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
    pub fn freeze<P: Probe>(&self, probe: &mut P) -> FrozenState<M> {
        let below = bug_fuzzy_snapshot(self.applied_below, probe);
        let mut out = Vec::new();
        if let Some(current) = &self.membership {
            put_u64(&mut out, HAS_MEMBERSHIP);
            membership::put(&mut out, current);
        }
        put_slot(&mut out, below);
        put_count(&mut out, self.sessions.len());
        for (id, session) in self.sessions.in_order() {
            put_u64(&mut out, id.0);
            put_slot(&mut out, session.last_used);
            put_u64(&mut out, session.answered_below.0);
            let asked = bug_snapshot_forgets_who_asked(session.registration, probe);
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
        FrozenState {
            snapshot: Snapshot::new(below, out),
            machine: self.machine.clone(),
            piece: 0,
            applied_below: self.applied_below,
            session_digest_sum: self.session_digest_sum,
        }
    }

    /// Restores an executor from the bytes that [`save`](Self::save) wrote.
    ///
    /// # Errors
    /// Returns [`Malformed`] if the bytes are not a valid snapshot.
    pub fn load(bytes: &[u8], sessions_max: usize, salt: u64) -> Result<Self, Malformed> {
        let mut from = Reader::new(bytes);
        let membership = if bytes.starts_with(&HAS_MEMBERSHIP.to_le_bytes()) {
            from.u64()?;
            Some(Arc::new(membership::get(&mut from)?))
        } else {
            None
        };
        let applied_below = from.slot()?;
        let count = from.count(MIN_SESSION_BYTES)?;
        let (mut sessions, mut unused) = (Table::default(), BTreeMap::new());
        for _ in 0..count {
            let (id, session) = read_session(&mut from)?;
            unused.extend(session.registration.map(|asked| (asked, id)));
            sessions.insert(id, session);
        }
        let digests = sessions.iter().map(|(id, session)| session.digest(*id));
        Ok(Self {
            machine: M::load(from.rest()).ok_or(Malformed::Unknown("state"))?,
            session_digest_sum: digests.fold(0, u64::wrapping_add),
            lru: SessionLru::of(
                sessions
                    .iter()
                    .map(|(id, session)| (session.last_used, *id)),
            ),
            membership,
            sessions,
            unused,
            sessions_max,
            applied_below,
            scratch: Vec::new(),
            last: LastResult::default(),
            injected: ExecutorBugState::new(salt),
        })
    }
}

/// Reads the next session.
pub(super) fn read_session(from: &mut Reader<'_>) -> Result<(SessionId, Session), Malformed> {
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
        registration: asked,
        last_used: active,
        answered_below,
        replies: SortedDeque::new(),
        bytes: 0,
    };
    for _ in 0..from.count(MIN_REPLY_BYTES)? {
        let sequence = Sequence(from.counter("sequence")?);
        let slot: Slot = from.slot()?;
        let index = from.u16()?;
        let place = CommandPosition { slot, index };
        let result = CachedResult::of(from.bytes()?);
        session.cache_reply(sequence, CachedReply { place, result });
    }
    Ok((id, session))
}
