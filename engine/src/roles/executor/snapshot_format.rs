//! The snapshot format: the executor's state as bytes.
//!
//! The sessions are serialised at once. The state machine may be large, so a checkpoint of it is
//! serialised piece by piece while the executor continues.
//!
//! - From cluster version 2 on: the number 2^63 (u64), which software version 1 rejects as an applied
//!   index, and the [membership].
//! - From cluster version 4 on: whether a reservation has been applied (u8), and if so, that reservation.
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

use synod_port::files::Bytes;

use super::cached_result::{CachedResult, LastResult};
use super::injected::{
    ExecutorBugState, bug_fuzzy_snapshot, bug_snapshot_forgets_who_asked,
    bug_snapshot_omits_sessions,
};
use super::lru::SessionLru;
use super::{CachedReply, Executor, Session};
use crate::bugs::Bug;
use crate::codec::wire::{Reader, put_bytes, put_count, put_slot, put_u8, put_u64};
use crate::codec::{Malformed, membership, reservation};
use crate::hash::Table;
use crate::ids::{ClientAddr, CommandPosition, Incarnation, Origin, Sequence, SessionId, Slot};
use crate::membership::{ClusterVersion, MachineVersion, Membership};
use crate::probe::Probe;
use crate::snapshot::{Snapshot, SnapshotId};
use crate::sorted::SortedDeque;
use crate::state_machine::StateMachine;
use crate::streaming::StreamingStateMachine;

/// The first number of a snapshot that holds a membership.
const HAS_MEMBERSHIP: u64 = 1 << 63;
/// The minimum size of a serialised session, in bytes.
pub(super) const MIN_SESSION_BYTES: usize = 3 * 8 + 1 + 4;
/// The size of an unused session's registration, in bytes.
pub(super) const REGISTRATION_BYTES: usize = 1 + 3 * 8;
/// The minimum size of a serialised reply, in bytes.
pub(super) const MIN_REPLY_BYTES: usize = 2 * 8 + 2 + 4;

/// A point-in-time copy of the executor's state that is being serialised. `C` is the state
/// machine's [checkpoint](StreamingStateMachine::Checkpoint).
#[derive(Clone, Hash, Debug)]
pub struct FrozenState<C> {
    /// The bytes that have been serialised so far, less the first `dropped` ones. The checksum
    /// covers all of them.
    snapshot: Snapshot,
    dropped: u64,
    /// The number of bytes that [`take`](Self::take) has returned. At least `dropped`.
    taken: u64,
    /// The bytes before the state machine's.
    head: Bytes,
    pub(super) checkpoint: C,
    /// The index of the next piece of `checkpoint` to serialise.
    piece: u64,
    is_complete: bool,
    /// The I/O error that has ended the serialisation. The snapshot then never completes.
    pub(crate) error: Option<String>,
    applied_below: Slot,
    pub(super) machine_digest: u64,
    /// The wrapping sum of the sessions' digests.
    session_digest_sum: u64,
}

impl<M: StateMachine> FrozenState<M> {
    /// Serialises whole pieces until at least `bytes` more bytes are written or the state ends.
    /// Returns whether the snapshot is complete.
    pub fn write(&mut self, bytes: usize) -> bool {
        self.write_more::<M>(bytes);
        self.is_complete
    }
}

impl<C> FrozenState<C> {
    /// Like [`write`](Self::write), for any state machine. Returns the new bytes.
    pub(crate) fn write_more<M>(&mut self, bytes: usize) -> &[u8]
    where
        M: StreamingStateMachine<Checkpoint = C>,
    {
        let (start, before) = (self.buffer_start(), self.buffered().len());
        self.dropped = self.taken;
        Arc::make_mut(&mut self.snapshot.state).drain(..start);
        self.snapshot.write(|state| {
            let mut piece = Vec::new();
            while !self.is_complete && self.error.is_none() && state.len() - before < bytes.max(1) {
                let has_more = M::save(&mut self.checkpoint, self.piece, &mut piece);
                self.error = M::save_error(&self.checkpoint);
                self.is_complete = !has_more && self.error.is_none();
                state.append(&mut piece);
                self.piece += 1;
            }
        });
        &self.snapshot.state[before..]
    }

    /// The snapshot as far as it has been serialised.
    pub const fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Whether `other` has the same applied index and digest as the frozen state.
    pub fn matches<M: StreamingStateMachine<Checkpoint = C>>(&self, other: &Executor<M>) -> bool {
        let digest = self.machine_digest ^ self.session_digest_sum;
        (self.applied_below, digest) == (other.applied_below, other.digest())
    }

    /// Whether the last piece has been serialised.
    pub(crate) const fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// The slot, the length and the checksum of the bytes so far.
    pub(crate) fn id(&self) -> SnapshotId {
        SnapshotId {
            length: self.dropped + self.snapshot.state.len() as u64,
            ..self.snapshot.id()
        }
    }

    /// The number of bytes that have been taken.
    pub(crate) const fn taken(&self) -> u64 {
        self.taken
    }

    /// The bytes that are serialised and not taken yet.
    pub(crate) fn buffered(&self) -> &[u8] {
        &self.snapshot.state[self.buffer_start()..]
    }

    fn buffer_start(&self) -> usize {
        usize::try_from(self.taken - self.dropped).expect("the bytes are in memory")
    }

    /// Removes and returns up to `bytes` of the buffered bytes.
    pub(crate) fn take(&mut self, bytes: usize) -> &[u8] {
        let (start, bytes) = (self.buffer_start(), bytes.min(self.buffered().len()));
        self.taken += bytes as u64;
        &self.snapshot.state[start..start + bytes]
    }

    /// Starts to serialise the same state again.
    pub(crate) fn rewind(&mut self, probe: &mut impl Probe) {
        self.snapshot = Snapshot::new(self.snapshot.below, self.head.to_vec());
        (self.dropped, self.taken, self.is_complete) = (0, 0, false);
        if probe.flip(Bug::SnapshotRetrySkipsPieces, true, false) {
            self.piece = 0;
        }
    }
}

impl<M: StreamingStateMachine> Executor<M> {
    /// Serialises the whole applied state. Equal states of a [`StateMachine`] give equal bytes.
    pub fn save<P: Probe>(&self, probe: &mut P) -> Snapshot {
        let mut frozen = self.freeze(probe);
        frozen.write_more::<M>(usize::MAX);
        frozen.snapshot
    }

    /// Takes a checkpoint of the applied state, so that it can be serialised in several steps.
    pub fn freeze<P: Probe>(&self, probe: &mut P) -> FrozenState<M::Checkpoint> {
        let below = bug_fuzzy_snapshot(self.applied_below, probe);
        let head = self.head(below, probe);
        FrozenState {
            head: head.as_slice().into(),
            snapshot: Snapshot::new(below, head),
            dropped: 0,
            taken: 0,
            checkpoint: self.machine.checkpoint(),
            piece: 0,
            is_complete: false,
            error: None,
            applied_below: self.applied_below,
            machine_digest: self.machine.digest(),
            session_digest_sum: self.session_digest_sum,
        }
    }

    /// Like [`freeze`](Self::freeze), for a new cluster, which starts with one founder. The state
    /// has `machine_version`, and the new cluster must not repeat the raises to it.
    pub(crate) fn freeze_as_founder(
        &mut self,
        machine_version: MachineVersion,
    ) -> FrozenState<M::Checkpoint> {
        let raised = (machine_version > MachineVersion::FIRST).then(|| Membership {
            version: ClusterVersion::THIRD,
            machine_version,
            first_slot: self.applied_below,
            ..Membership::founding(1)
        });
        let membership = std::mem::replace(&mut self.membership, raised.map(Arc::new));
        let frozen = self.freeze(&mut ());
        self.membership = membership;
        frozen
    }

    /// Takes the membership, the applied index and the sessions from `head`. The state machine must
    /// be at the same slot.
    pub(crate) fn set_head(&mut self, head: Executor<()>) {
        self.membership = head.membership;
        self.reservation = head.reservation;
        self.sessions = head.sessions;
        self.lru = head.lru;
        self.unused = head.unused;
        self.session_digest_sum = head.session_digest_sum;
        self.session_bytes = head.session_bytes;
        self.applied_below = head.applied_below;
    }

    /// Returns the length of the [head](Self::head). Of a membership, only the application's data counts.
    pub(crate) fn head_bytes(&self) -> u64 {
        let data = self.membership.as_ref().map_or(0, |it| it.data.len());
        (8 + 4 + data) as u64 + self.session_bytes
    }

    /// Serialises the membership, the applied index `below` and the sessions.
    pub(crate) fn head<P: Probe>(&self, below: Slot, probe: &mut P) -> Vec<u8> {
        let mut out = Vec::new();
        if let Some(current) = self.bug_snapshot_omits_config(probe) {
            put_u64(&mut out, HAS_MEMBERSHIP);
            membership::put(&mut out, current);
            if current.version >= ClusterVersion::FOURTH {
                put_u8(&mut out, u8::from(self.reservation.is_some()));
                self.reservation
                    .iter()
                    .for_each(|it| reservation::put(&mut out, it));
            }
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
        out
    }
}

impl<M: StateMachine> Executor<M> {
    /// Restores an executor from the bytes that [`save`](Self::save) wrote.
    ///
    /// # Errors
    /// Returns [`Malformed`] if the bytes are not a valid snapshot.
    pub fn load(bytes: &[u8], sessions_max: usize, salt: u64) -> Result<Self, Malformed> {
        let mut from = Reader::new(bytes);
        let head = Executor::read_head(&mut from)?;
        let machine = <M as StateMachine>::load(from.rest()).ok_or(Malformed::Unknown("state"))?;
        let mut loaded = Self::new(machine, sessions_max, salt);
        loaded.set_head(head);
        Ok(loaded)
    }
}

impl Executor<()> {
    /// Reads the bytes before the state machine's.
    pub(crate) fn read_head(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let membership = if from.rest().starts_with(&HAS_MEMBERSHIP.to_le_bytes()) {
            from.u64()?;
            Some(Arc::new(membership::get(from)?))
        } else {
            None
        };
        let has_reservation = (membership.as_ref())
            .is_some_and(|it| it.version >= ClusterVersion::FOURTH)
            && from.flag()?;
        let reservation = has_reservation
            .then(|| reservation::get(from))
            .transpose()?;
        let applied_below = from.slot()?;
        let count = from.count(MIN_SESSION_BYTES)?;
        let (mut sessions, mut unused) = (Table::default(), BTreeMap::new());
        for _ in 0..count {
            let (id, session) = read_session(from)?;
            unused.extend(session.registration.map(|asked| (asked, id)));
            sessions.insert(id, session);
        }
        let digests = sessions.iter().map(|(id, session)| session.digest(*id));
        Ok(Self {
            machine: (),
            session_digest_sum: digests.fold(0, u64::wrapping_add),
            session_bytes: sessions.values().map(Session::saved_bytes).sum(),
            lru: SessionLru::of(
                sessions
                    .iter()
                    .map(|(id, session)| (session.last_used, *id)),
            ),
            membership,
            reservation,
            sessions,
            unused,
            sessions_max: 0,
            applied_below,
            scratch: Vec::new(),
            last: LastResult::default(),
            injected: ExecutorBugState::new(0),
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
