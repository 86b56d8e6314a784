//! The hooks of the bugs that are injected into the executor. [`crate::bugs`] has the conventions.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::snapshot_format::FrozenState;
use super::{CachedReply, CommandOutcome, Executor, Registration, Session, SessionRequest};
use crate::bugs::Bug;
use crate::ids::{CommandPosition, Sequence, SessionId, Slot};
use crate::membership::Membership;
use crate::message::Outcome;
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Span};

/// How long a session may be idle under [`Bug::SessionExpiryByLocalClock`].
const LOCAL_EXPIRY: Span = Span::from_millis(1500);

/// The state of an [`Executor`] that only injected bugs need. It is not replicated.
#[derive(Clone, Hash, Debug)]
pub(super) struct ExecutorBugState {
    /// See [`Executor::salt`].
    salt: u64,
    /// The local time at which the current slot began to be applied.
    now: Mono,
    /// The local time of each session's last command. Empty unless
    /// [`Bug::SessionExpiryByLocalClock`] is enabled.
    last_active: BTreeMap<SessionId, Mono>,
    /// The session that each registration has opened. Empty unless
    /// [`Bug::LateRegisterReopensSession`] is enabled.
    opened: BTreeMap<Registration, SessionId>,
    /// The membership before the latest change, for [`Bug::SnapshotOmitsConfig`].
    pub(super) previous_membership: Option<Arc<Membership>>,
}

impl ExecutorBugState {
    pub(super) const fn new(salt: u64) -> Self {
        Self {
            salt,
            now: Mono(0),
            last_active: BTreeMap::new(),
            opened: BTreeMap::new(),
            previous_membership: None,
        }
    }

    #[inline]
    pub(super) const fn bug_note_time(&mut self, now: Mono) {
        self.now = now;
    }
}

impl<M: StreamingStateMachine> Executor<M> {
    /// A number that differs between replicas. Only injected bugs use it, to imitate hash-order
    /// nondeterminism.
    pub const fn salt(&self) -> u64 {
        self.injected.salt
    }

    /// Whether [`Bug::HashOrderLeaks`] reverses batches on this replica.
    pub const fn is_salted(&self) -> bool {
        self.salt() % 2 == 1
    }

    /// Returns the membership for a snapshot. The bug uses the previous one for 64 slots.
    pub(super) fn bug_snapshot_omits_config(
        &self,
        probe: &mut impl Probe,
    ) -> Option<&Arc<Membership>> {
        let current = self.membership.as_ref()?;
        let is_recent = self.applied_below.since(current.first_slot) < 64;
        if probe.flip(Bug::SnapshotOmitsConfig, false, is_recent) {
            self.injected.previous_membership.as_ref()
        } else {
            Some(current)
        }
    }

    #[inline]
    pub(super) fn bug_oldest_session_evicted(
        &self,
        victim: Option<SessionId>,
        probe: &mut impl Probe,
    ) -> Option<SessionId> {
        let oldest = || self.sessions.keys().min().copied();
        if probe.flip_with(Bug::OldestSessionEvicted, false, || victim != oldest()) {
            oldest()
        } else {
            victim
        }
    }

    #[inline]
    pub(super) fn bug_eviction_order_nondeterministic(
        &self,
        victim: Option<SessionId>,
        probe: &mut impl Probe,
    ) -> Option<SessionId> {
        let first_by_hash = || {
            let ids = self.sessions.keys().copied();
            ids.min_by_key(|id| (id.0 ^ self.salt()).wrapping_mul(0x9e37_79b9_7f4a_7c15))
        };
        let differs = || victim != first_by_hash();
        if probe.flip_with(Bug::EvictionOrderNondeterministic, false, differs) {
            first_by_hash()
        } else {
            victim
        }
    }

    #[inline]
    pub(super) fn bug_session_expiry_by_local_clock(
        &mut self,
        session: SessionId,
        probe: &mut impl Probe,
    ) {
        if !probe.flip(Bug::SessionExpiryByLocalClock, false, true) {
            return;
        }
        let now = self.injected.now;
        let last = self.injected.last_active.insert(session, now);
        if now - last.unwrap_or(now) > LOCAL_EXPIRY {
            self.close(session);
        }
    }

    #[inline]
    pub(super) fn bug_late_register_reopens_session(
        &mut self,
        asked: Registration,
        id: SessionId,
        probe: &mut impl Probe,
    ) -> SessionId {
        let mut old = id;
        let is_evicted = || {
            old = *self.injected.opened.entry(asked).or_insert(id);
            old != id && !self.sessions.contains_key(&old)
        };
        if probe.flip_with(Bug::LateRegisterReopensSession, false, is_evicted) {
            old
        } else {
            id
        }
    }

    #[inline]
    pub(super) fn bug_evicted_session_reopened<P: Probe>(
        &mut self,
        place: CommandPosition,
        request: SessionRequest<'_>,
        ending: CommandOutcome,
        probe: &mut P,
    ) -> CommandOutcome {
        if !probe.flip(Bug::EvictedSessionReopened, false, true) {
            return ending;
        }
        self.open(request.session, None, place, probe);
        self.apply_in_session(place, request, probe)
    }
}

impl Executor<()> {
    /// Whether the bug keeps the head of a corrupt commit record, without its cached replies.
    #[inline]
    pub(crate) fn bug_corrupt_cached_reply_reexecutes(&mut self, probe: &mut impl Probe) -> bool {
        if !probe.flip(Bug::CorruptCachedReplyReexecutes, false, true) {
            return false;
        }
        self.session_digest_sum = 0;
        for (id, session) in self.sessions.iter_mut() {
            session.drop_replies_below(Sequence(u64::MAX));
            self.session_digest_sum = self.session_digest_sum.wrapping_add(session.digest(*id));
        }
        true
    }
}

impl Session {
    #[inline]
    pub(super) fn bug_cached_reply_of_wrong_seq<'a>(
        &'a self,
        own: &'a CachedReply,
        probe: &mut impl Probe,
    ) -> &'a CachedReply {
        let newest = self.replies.last().map_or(own, |(_, newest)| newest);
        if probe.flip(Bug::CachedReplyOfWrongSeq, false, newest.place != own.place) {
            newest
        } else {
            own
        }
    }

    #[inline]
    pub(super) fn bug_seq_skip_counts_as_dup<'a>(
        &'a self,
        sequence: Sequence,
        cached: Option<&'a CachedReply>,
        probe: &mut impl Probe,
    ) -> Option<&'a CachedReply> {
        let Some((highest, newest)) = self.replies.last() else {
            return cached;
        };
        let was_skipped = cached.is_none() && sequence < highest;
        if probe.flip(Bug::SeqSkipCountsAsDup, false, was_skipped) {
            Some(newest)
        } else {
            cached
        }
    }

    #[inline]
    pub(super) fn bug_reply_forgotten_one_too_early(
        &self,
        kept_from: Sequence,
        probe: &mut impl Probe,
    ) -> Sequence {
        let is_cached = || self.replies.get(kept_from).is_some();
        let drops_one_more = probe.flip_with(Bug::ReplyForgottenOneTooEarly, false, is_cached);
        Sequence(kept_from.0 + u64::from(drops_one_more))
    }
}

impl<C> FrozenState<C> {
    /// Continues the snapshot from the executor's current state machine, which makes the snapshot
    /// inconsistent. Only [`Bug::UnfrozenSnapshot`] uses this.
    pub fn thaw<M: StreamingStateMachine<Checkpoint = C>>(&mut self, executor: &Executor<M>) {
        self.checkpoint = executor.machine.checkpoint();
        self.machine_digest = executor.machine.digest();
    }
}

#[inline]
pub(super) fn bug_unknown_session_is_gone(
    outcome: Option<Outcome>,
    probe: &mut impl Probe,
) -> Option<Outcome> {
    if probe.flip(Bug::UnknownSessionIsGone, false, true) {
        Some(Outcome::SessionGone)
    } else {
        outcome
    }
}

/// Whether the bug hides a reply that was cached in `slot`, before the current leader took over.
#[inline]
pub(super) fn bug_dedup_in_leader_memory(
    slot: Slot,
    led_from: Slot,
    probe: &mut impl Probe,
) -> bool {
    probe.flip(Bug::DedupInLeaderMemory, false, slot < led_from)
}

/// Hides the cached reply from the apply path, for the two bugs that deduplicate only at the
/// leader.
#[inline]
pub(super) fn bug_no_dedup_at_apply<'a>(
    cached: Option<&'a CachedReply>,
    probe: &mut impl Probe,
) -> Option<&'a CachedReply> {
    cached.filter(|_| {
        !probe.flip(Bug::DedupAtProposeOnly, false, true)
            && !probe.flip(Bug::DedupInLeaderMemory, false, true)
    })
}

#[inline]
pub(super) fn bug_fuzzy_snapshot(below: Slot, probe: &mut impl Probe) -> Slot {
    let is_one_too_low = probe.flip(Bug::FuzzySnapshot, false, below > Slot(0));
    Slot(below.0 - u64::from(is_one_too_low))
}

#[inline]
pub(super) fn bug_snapshot_forgets_who_asked(
    asked: Option<Registration>,
    probe: &mut impl Probe,
) -> Option<Registration> {
    let is_omitted = probe.flip(Bug::SnapshotForgetsWhoAsked, false, asked.is_some());
    asked.filter(|_| !is_omitted)
}

#[inline]
pub(super) fn bug_snapshot_omits_sessions(replies: usize, probe: &mut impl Probe) -> usize {
    if probe.flip(Bug::SnapshotOmitsSessions, false, replies > 0) {
        0
    } else {
        replies
    }
}
