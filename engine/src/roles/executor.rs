//! The executor: applies chosen commands to the state machine, and keeps the client sessions that
//! make execution exactly-once.
//!
//! Sessions are replicated state. The executed requests, their replies and the evictions all follow
//! from the log alone (RIFL, SOSP '15; Raft thesis 6.3).

mod cached_result;
mod eviction;
mod injected;
mod lru;

pub mod snapshot_format;
pub(crate) mod snapshot_loader;
#[cfg(test)]
mod tests;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use synod_assert::{Limit, limit};
use synod_port::files::Bytes;

use crate::bugs::{Bug, return_if};
use crate::command::Command;
use crate::fact::Fact;
use crate::hash::Table;
use crate::ids::{CommandPosition, Era, Origin, Sequence, SessionId, Slot};
use crate::membership::Membership;
use crate::message::Outcome;
use crate::probe::Probe;
use crate::reservation::Reservation;
use crate::sorted::SortedDeque;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;
use crate::{contract, safety_contract};
use cached_result::{CachedResult, LastResult};
use injected::{
    ExecutorBugState, bug_dedup_in_leader_memory, bug_no_dedup_at_apply,
    bug_unknown_session_is_gone,
};
use lru::SessionLru;
use snapshot_format::{MIN_REPLY_BYTES, MIN_SESSION_BYTES, REGISTRATION_BYTES};
pub(crate) use versions::EngineCommand;

/// The most unacknowledged replies that a session caches. A further request is not executed, and
/// gets `SessionGone`.
pub(crate) const MAX_CACHED_REPLIES: Limit<usize> = limit!("session-replies", 256, 2..=16);
/// The same limit in bytes of cached results. The last result may exceed it.
const MAX_CACHED_BYTES: Limit<usize> = limit!("session-reply-bytes", 1 << 24, 16..=4096);

/// The most that a command adds to the sessions in a snapshot, apart from its result.
/// Fixed: it follows from the format of a snapshot.
pub(crate) const SESSION_GROWTH_BYTES: u64 = (MIN_SESSION_BYTES + REGISTRATION_BYTES) as u64;

/// Replaces the digest `before` with `after` in a sum of digests.
const fn replace_digest(sum: &mut u64, before: u64, after: u64) {
    *sum = sum.wrapping_sub(before).wrapping_add(after);
}

/// Identifies a registration: the replica and connection that received it, and the client's nonce.
type Registration = (Origin, u64);

/// The fields of a [`Command::Apply`].
#[derive(Clone, Copy)]
struct SessionRequest<'a> {
    session: SessionId,
    sequence: Sequence,
    answered_below: Sequence,
    operation: &'a [u8],
}

/// One client's session.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Session {
    /// The registration that opened the session, until the session's first command.
    registration: Option<Registration>,
    /// The slot of the latest command. The session with the lowest is evicted first.
    last_used: Slot,
    /// The client has acknowledged the replies below this sequence number, so they have been
    /// dropped.
    answered_below: Sequence,
    /// The cached replies, which the client may ask for again. Usually there is only a single
    /// reply.
    replies: SortedDeque<Sequence, CachedReply>,
    /// The total bytes of the cached results.
    bytes: usize,
}

/// A cached reply.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct CachedReply {
    place: CommandPosition,
    result: CachedResult,
}

impl CachedReply {
    fn outcome(&self) -> Outcome {
        Outcome::Done {
            place: self.place,
            result: self.result.bytes(),
        }
    }

    /// Makes this reply the outcome of the current command, which is a duplicate.
    fn repeat(&self, last: &mut LastResult) -> CommandOutcome {
        last.result.clone_from(&self.result);
        CommandOutcome::Done(self.place)
    }
}

impl Session {
    /// The cached reply of request `sequence`.
    fn reply<P: Probe>(&self, sequence: Sequence, probe: &mut P) -> Option<&CachedReply> {
        let own = self.replies.get(sequence)?;
        Some(self.bug_cached_reply_of_wrong_seq(own, probe))
    }

    /// Whether the cached reply of request `sequence` has this place and result.
    fn has_reply(&self, sequence: Sequence, place: CommandPosition, result: &CachedResult) -> bool {
        let kept = self.replies.get(sequence);
        kept.is_some_and(|own| own.place == place && own.result == *result)
    }

    /// Caches a reply, and returns the reply that it replaces.
    #[inline]
    fn cache_reply(&mut self, sequence: Sequence, answer: CachedReply) -> Option<CachedReply> {
        self.bytes += answer.result.len();
        let old = self.replies.insert(sequence, answer);
        self.bytes -= old.as_ref().map_or(0, |old| old.result.len());
        old
    }

    /// Drops the replies below `sequence`, which the client has acknowledged.
    #[inline(always)]
    fn drop_replies_below(&mut self, sequence: Sequence) {
        while self
            .replies
            .first()
            .is_some_and(|(first, _)| first < sequence)
        {
            let removed = self.replies.pop_first();
            self.bytes -= removed.map_or(0, |(_, removed)| removed.result.len());
        }
    }

    /// Recomputes the total bytes of the cached results.
    fn count_bytes(&self) -> usize {
        let kept = self.replies.iter().map(|(_, answer)| answer.result.len());
        kept.sum()
    }

    /// The length of the session in a snapshot.
    fn saved_bytes(&self) -> u64 {
        let registration = self.registration.map_or(0, |_| REGISTRATION_BYTES);
        (MIN_SESSION_BYTES + registration + self.replies.len() * MIN_REPLY_BYTES + self.bytes)
            as u64
    }

    fn digest(&self, id: SessionId) -> u64 {
        let word = id.0 ^ self.last_used.0.rotate_left(32) ^ self.answered_below.0.rotate_left(48);
        let waits = u64::from(self.registration.is_some()) << 32;
        word.wrapping_add(self.replies.len() as u64 | waits)
            .wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }
}

/// The outcome of a command without its result bytes, which only the replica that replies needs.
/// [`Executor::outcome`] adds them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CommandOutcome {
    /// The registration opened this session, or had already opened it.
    Registered(SessionId),
    /// The request was executed at this place, now or earlier.
    Done(CommandPosition),
    /// The request was not executed now: its session is closed or full, or its reply was
    /// acknowledged.
    Gone,
}

/// The state machine, the client sessions, the membership and the reservation, as of the applied index.
#[derive(Clone, Hash, Debug)]
pub struct Executor<M> {
    machine: M,
    /// `None` while the cluster has its founding membership.
    membership: Option<Arc<Membership>>,
    /// `None` until the first one is applied.
    reservation: Option<Reservation>,
    sessions: Table<SessionId, Session>,
    lru: SessionLru,
    /// The sessions without a command yet, by registration. A repeated registration gets the same
    /// session.
    unused: BTreeMap<Registration, SessionId>,
    sessions_max: usize,
    /// The wrapping sum of the sessions' digests.
    session_digest_sum: u64,
    /// The length of the sessions in a snapshot.
    session_bytes: u64,
    applied_below: Slot,
    scratch: Vec<u8>,
    last: LastResult,
    injected: ExecutorBugState,
}

impl<M> Executor<M> {
    /// The applied index: the first slot that is not applied.
    pub const fn applied_below(&self) -> Slot {
        self.applied_below
    }

    /// The membership that the latest change installed, or `None` before the first change.
    pub(crate) const fn membership(&self) -> Option<&Arc<Membership>> {
        self.membership.as_ref()
    }
}

impl<M: StreamingStateMachine> Executor<M> {
    /// Creates an executor for an empty log. `salt` matters only to injected bugs.
    pub fn new(machine: M, sessions_max: usize, salt: u64) -> Self {
        Self {
            machine,
            membership: None,
            reservation: None,
            sessions: Table::default(),
            lru: SessionLru::default(),
            unused: BTreeMap::new(),
            sessions_max,
            session_digest_sum: 0,
            session_bytes: 0,
            applied_below: Slot(0),
            scratch: Vec::new(),
            last: LastResult::default(),
            injected: ExecutorBugState::new(salt),
        }
    }

    /// Declares that the state machine already has the slots below `applied_below`.
    pub(crate) fn starting_at(self, applied_below: Slot) -> Self {
        Self {
            applied_below,
            ..self
        }
    }

    pub(crate) fn into_machine(self) -> M {
        self.machine
    }

    /// The state machine.
    pub(crate) const fn machine(&self) -> &M {
        &self.machine
    }

    /// The era of the applied state.
    #[inline]
    pub(crate) fn era(&self) -> Era {
        self.membership
            .as_ref()
            .map_or(Era::FOUNDING, |it| it.era())
    }

    /// Starts to apply `slot`, which must be the applied index.
    pub fn begin_slot<P: Probe>(&mut self, slot: Slot, now: Mono, probe: &mut P) {
        contract!(
            probe,
            AppliedPrefixIsContiguous,
            slot == self.applied_below,
            "slot {slot} is applied out of order: the applied index is {}",
            self.applied_below
        );
        self.applied_below = slot.next();
        self.injected.bug_note_time(now);
    }

    /// Applies a command of the slot that was last passed to [`begin_slot`](Self::begin_slot).
    pub fn apply<P: Probe>(
        &mut self,
        place: CommandPosition,
        command: Command<'_>,
        probe: &mut P,
    ) -> CommandOutcome {
        let entered = self.applied_below;
        contract!(
            probe,
            CommandBelongsToCurrentSlot,
            place.slot.next() == entered,
            "a command of slot {} is executed, but the current slot is the one before {entered}",
            place.slot
        );
        match command {
            Command::Register { nonce, origin } => {
                CommandOutcome::Registered(self.register((origin, nonce), place, probe))
            }
            Command::Apply {
                session,
                sequence,
                answered_below,
                operation,
            } => {
                let request = SessionRequest {
                    session,
                    sequence,
                    answered_below,
                    operation,
                };
                self.bug_session_expiry_by_local_clock(session, probe);
                self.apply_in_session(place, request, probe)
            }
        }
    }

    /// Builds the client's reply to the command that was just applied with the outcome `ended`.
    pub fn outcome(&mut self, ended: CommandOutcome) -> Outcome {
        match ended {
            CommandOutcome::Registered(session) => Outcome::Registered(session),
            CommandOutcome::Done(place) => Outcome::Done {
                place,
                result: self.last.reply_bytes(),
            },
            CommandOutcome::Gone => Outcome::SessionGone,
        }
    }

    /// Returns the reply to a request that was already executed or acknowledged, or `None` if the
    /// request has to be proposed. `led_from`, the leader's first new slot, matters only to an
    /// injected bug.
    pub fn cached_outcome<P: Probe>(
        &self,
        session: SessionId,
        sequence: Sequence,
        led_from: Slot,
        probe: &mut P,
    ) -> Option<Outcome> {
        let Some(known) = self.sessions.get(&session) else {
            return bug_unknown_session_is_gone(None, probe);
        };
        if sequence < known.answered_below {
            return Some(Outcome::SessionGone);
        }
        let answer = known.reply(sequence, probe)?;
        let (slot, below) = (answer.place.slot, self.applied_below);
        contract!(
            probe,
            ReplyInReplyCacheIsAllowed,
            slot < below,
            "a cached reply is from slot {slot}, which is not below the applied index {below}"
        );
        contract!(
            probe,
            CachedReplyMatchesRequest,
            known.has_reply(sequence, answer.place, &answer.result),
            "request {} of session {} is answered with the cached reply of another request, from \
             slot {slot}",
            sequence.0,
            session.0
        );
        return_if!(bug_dedup_in_leader_memory(slot, led_from, probe), None);
        Some(answer.outcome())
    }

    /// Whether `session` is open as of the applied index.
    pub fn has_session(&self, session: SessionId) -> bool {
        self.sessions.contains_key(&session)
    }

    /// Whether `session` is open, and has neither executed nor acknowledged the request `sequence`.
    pub(crate) fn is_new(&self, session: SessionId, sequence: Sequence) -> bool {
        (self.sessions.get(&session))
            .is_some_and(|it| sequence >= it.answered_below && it.replies.get(sequence).is_none())
    }

    /// Predicts whether the registration `asked` would evict an unused session, if `ahead` other
    /// registrations are applied first. Returns the slot in which that session was opened, or the
    /// applied index if it is yet to be opened. The `busy` sessions have a command pending, so they
    /// will not be idle by then.
    pub fn would_evict_unused(
        &mut self,
        asked: Registration,
        ahead: usize,
        busy: impl FnOnce() -> BTreeSet<SessionId>,
    ) -> Option<Slot> {
        let after = self.sessions.len() + ahead;
        if after < self.sessions_max || self.unused.contains_key(&asked) {
            return None;
        }
        let before = after - self.sessions_max;
        let (sessions, busy) = (&self.sessions, busy());
        let idle = self.lru.order(|id| last_used(sessions, id));
        let Some(closed) = idle.filter(|id| !busy.contains(id)).nth(before) else {
            // Only busy sessions are left, so a session that is yet to be opened may be evicted
            // first.
            return (ahead > 0).then_some(self.applied_below);
        };
        let closed = sessions.get(&closed)?;
        closed.registration.map(|_| closed.last_used)
    }

    /// Mutable access to the state machine, for its commits and for fault injection.
    pub(crate) const fn machine_mut(&mut self) -> &mut M {
        &mut self.machine
    }

    /// Runs a read-only operation on the applied state.
    pub fn read(&mut self, operation: &[u8]) -> Bytes {
        self.scratch.clear();
        self.machine.read(operation, &mut self.scratch);
        Arc::from(self.scratch.as_slice())
    }

    /// A digest of the replicated state: the state machine and the sessions.
    pub fn digest(&self) -> u64 {
        self.machine.digest() ^ self.session_digest_sum
    }

    /// Opens a session, unless the same registration already has an unused session. A retry after a
    /// lost reply therefore evicts no other session.
    fn register<P: Probe>(
        &mut self,
        asked: Registration,
        place: CommandPosition,
        probe: &mut P,
    ) -> SessionId {
        if let Some(waiting) = self.unused.get(&asked) {
            contract!(
                probe,
                RegistrationReturnsOpenSession,
                self.sessions.contains_key(waiting),
                "a repeated registration returns session {}, which is closed",
                waiting.0
            );
            return *waiting;
        }
        let id = SessionId::at(place);
        let id = self.bug_late_register_reopens_session(asked, id, probe);
        self.open(id, Some(asked), place, probe);
        self.unused.insert(asked, id);
        id
    }

    /// Opens a session. At the limit, first evicts the least recently used session.
    fn open<P: Probe>(
        &mut self,
        id: SessionId,
        asked: Option<Registration>,
        place: CommandPosition,
        probe: &mut P,
    ) {
        if self.sessions.len() >= self.sessions_max {
            let victim = self.lru.least_recent(|id| last_used(&self.sessions, id));
            let victim = self.bug_oldest_session_evicted(victim, probe);
            let victim = self.bug_eviction_order_nondeterministic(victim, probe);
            if let Some(victim) = victim {
                // Ties are broken by id, so that every replica evicts the same session.
                let rank = |id| (self.sessions.get(id).map(|session| session.last_used), *id);
                contract!(
                    probe,
                    LeastRecentSessionIsEvicted,
                    self.sessions.keys().all(|id| rank(id) >= rank(&victim)),
                    "session {} is evicted, but it is not the least recently used session",
                    victim.0
                );
                self.close(victim);
            }
        }
        contract!(
            probe,
            SessionsNeedRegistration,
            asked.is_some(),
            "session {} is opened without a registration command",
            id.0
        );
        let fresh = Session {
            registration: asked,
            last_used: place.slot,
            answered_below: Sequence(0),
            replies: SortedDeque::new(),
            bytes: 0,
        };
        self.session_digest_sum = self.session_digest_sum.wrapping_add(fresh.digest(id));
        self.session_bytes += fresh.saved_bytes();
        let old = self.sessions.insert(id, fresh);
        self.touch(place.slot, id);
        let (open, most) = (self.sessions.len(), self.sessions_max);
        contract!(
            probe,
            SessionsAreBounded,
            open <= most,
            "{open} sessions are open, above the limit of {most}"
        );
        contract!(
            probe,
            SessionIdsAreUnique,
            old.is_none(),
            "session {} is opened twice",
            id.0
        );
    }

    fn touch(&mut self, slot: Slot, id: SessionId) {
        let sessions = &self.sessions;
        let active = |id| last_used(sessions, id);
        self.lru.touch(slot, id, sessions.len(), active);
    }

    fn close(&mut self, session: SessionId) {
        if let Some(removed) = self.sessions.remove(&session) {
            self.session_digest_sum = self
                .session_digest_sum
                .wrapping_sub(removed.digest(session));
            self.session_bytes -= removed.saved_bytes();
            removed
                .registration
                .and_then(|asked| self.unused.remove(&asked));
        }
    }

    /// Executes a request in its session, unless it is a duplicate or the session cannot take it.
    fn apply_in_session<P: Probe>(
        &mut self,
        place: CommandPosition,
        request: SessionRequest<'_>,
        probe: &mut P,
    ) -> CommandOutcome {
        let SessionRequest {
            session,
            sequence,
            answered_below,
            operation,
        } = request;
        let Some(open) = self.sessions.get_mut(&session) else {
            return self.bug_evicted_session_reopened(place, request, CommandOutcome::Gone, probe);
        };
        let (before, bytes_before) = (open.digest(session), open.saved_bytes());
        if let Some(asked) = open.registration.take() {
            self.unused.remove(&asked);
        }
        let last = std::mem::replace(&mut open.last_used, place.slot);
        let ended = 'answered: {
            let cached = open.reply(sequence, probe);
            let cached = open.bug_seq_skip_counts_as_dup(sequence, cached, probe);
            let cached = bug_no_dedup_at_apply(cached, probe);
            if let Some(cached) = cached {
                break 'answered cached.repeat(&mut self.last);
            }
            let forgotten = sequence < open.answered_below;
            if probe.flip(Bug::ForgottenRequestRunsAgain, forgotten, false) {
                break 'answered CommandOutcome::Gone;
            }
            if answered_below > open.answered_below {
                open.answered_below = answered_below;
                let kept_from = open.bug_reply_forgotten_one_too_early(answered_below, probe);
                open.drop_replies_below(kept_from);
            }
            // Check the limits only now, after the acknowledged replies have been dropped.
            if MAX_CACHED_REPLIES.is_reached_by(open.replies.len())
                || MAX_CACHED_BYTES.is_reached_by(open.bytes)
            {
                break 'answered CommandOutcome::Gone;
            }
            self.scratch.clear();
            self.machine.apply(place, operation, &mut self.scratch);
            let result = self.last.store(&self.scratch);
            probe.fact(|| Fact::Executed {
                place,
                session,
                sequence,
            });
            let old = open.cache_reply(sequence, CachedReply { place, result });
            safety_contract!(
                probe,
                ExecutedOnce,
                old.is_none(),
                "request {} of session {} is executed twice",
                sequence.0,
                session.0
            );
            CommandOutcome::Done(place)
        };
        if let CommandOutcome::Done(place) = ended {
            contract!(
                probe,
                AppliedReplyMatchesRequest,
                open.has_reply(sequence, place, &self.last.result),
                "applying request {} of session {} returned the result of another request, from \
                 slot {}",
                sequence.0,
                session.0,
                place.slot
            );
        }
        contract!(
            probe,
            SessionByteCountIsExact,
            open.count_bytes() == open.bytes,
            "session {} counts {} bytes of cached results, but holds {}",
            session.0,
            open.bytes,
            open.count_bytes()
        );
        replace_digest(&mut self.session_digest_sum, before, open.digest(session));
        self.session_bytes = self.session_bytes + open.saved_bytes() - bytes_before;
        if last < place.slot {
            self.touch(place.slot, session);
        }
        ended
    }
}

/// The slot of the session's latest command, if the session is open.
fn last_used(sessions: &Table<SessionId, Session>, id: SessionId) -> Option<Slot> {
    sessions.get(&id).map(|session| session.last_used)
}
