//! Limits the bytes in flight to what a quorum can log.
//!
//! A slot that has been proposed can never be skipped. If no quorum has the disk space for it, then no
//! deletion is applied and no read is served. A leader therefore keeps at most [`ALLOWANCE_BYTES`] in
//! flight, unless it and a quorum hold more [room](super::storage::room). It asks for room when that
//! limit holds a command back, and refuses a command for which no quorum can get it.
//!
//! For example, leader r1 of three voters gets a command of 40 KiB, with an allowance of 16 KiB:
//!
//! | event | room of r1, r2, r3 (KiB) | limit (KiB) |
//! |---|---|---|
//! | The command waits. r1 asks all for 48 KiB, the next multiple of the allowance. | 0, 0, 0 | 16 |
//! | r1's store holds the room. | 48, 0, 0 | 16 |
//! | r2 reports its room, and r1 proposes the command. | 48, 48, 0 | 48 |
//! | The request expires, and r1 forgets the reports. | 48, 0, 0 | 16 |

use synod_assert::{Limit, limit};

use super::Replica;
use super::prelude::*;
use super::storage::peer_space::Shortage;
use super::storage::room::{OwnRoom, PeerRooms, RoomReport};
use crate::codec::command::commands;
use crate::command::Command;

/// The bytes in flight that need no room, because the slack in every reserve covers them.
const ALLOWANCE_BYTES: Limit<u64> = limit!("flow-allowance-bytes", 16 << 10, 128..=8192);
/// The most room that a replica holds.
/// Fixed: it must exceed the largest value.
const ROOM_MAX_BYTES: u64 = 256 << 20;
/// More than the bytes of a batch that do not count towards `batch_bytes`.
/// Fixed: it follows from the format of a batch.
const BATCH_HEADER_BYTES: u64 = 1 << 10;
/// A leader asks for room, and a replica refuses it, for this many maximum election timeouts.
/// Fixed: short runs reach it.
const LIFETIME_TIMEOUTS: u64 = 4;

/// The state behind the *limit*, which is the proposer's `max_bytes`.
///
/// Invariants:
/// - Unless `is_enabled`, the limit is `usize::MAX` and nothing is `wanted`.
/// - Otherwise the limit is at least the allowance, and exceeds it only while room is `wanted`.
/// - Only a leader wants room, and at most [`ROOM_MAX_BYTES`].
///
/// The bytes in flight can exceed the limit: it may fall after a proposal, and a new leader must
/// propose whatever phase 1 has recovered.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct FlowControl {
    /// Whether a store reports room. Otherwise nothing is limited.
    is_enabled: bool,
    pub own: OwnRoom,
    pub peers: PeerRooms,
    /// The room that this leader asks for, and the time until which it does.
    wanted: Option<(u64, Mono)>,
    /// The time at which that request is repeated.
    repeat_at: Mono,
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Starts to limit the bytes in flight. The caller must pass the store's room to
    /// [`on_room`](Self::on_room).
    pub(crate) fn track_room(&mut self) {
        if self.core.options.has_controls() {
            self.flow.is_enabled = true;
            self.core.proposer.max_bytes = ALLOWANCE_BYTES.get() as usize;
        }
    }

    /// The store now holds room for `bytes`.
    pub(crate) fn on_room(&mut self, now: Mono, bytes: u64, fx: &mut Effects) {
        self.flow.own.on_held(bytes);
        if self.core.leads().is_some() {
            self.update_limit(now);
            self.fill_window(now, fx);
        } else if let Some(leader) = self.core.elector.followed() {
            self.report_room(now, leader.node);
            // The leader may have backed off from an accept that this replica ignored.
            if self.is_oversized(bytes) {
                self.greet(leader.node);
            }
        }
    }

    pub(super) fn on_room_request(&mut self, now: Mono, from: NodeId, bytes: u64) {
        if self.flow.is_enabled {
            self.ask_store(now, bytes);
            self.report_room(now, from);
        }
    }

    pub(super) fn on_room_report(
        &mut self,
        now: Mono,
        from: NodeId,
        report: RoomReport,
        fx: &mut Effects,
    ) {
        if self.flow.wanted.is_some() && self.core.leads().is_some() {
            self.flow.peers.on_report(from, report);
            self.update_limit(now);
            self.fill_window(now, fx);
        }
    }

    fn report_room(&mut self, now: Mono, leader: NodeId) {
        let RoomReport {
            held_bytes,
            refused_bytes,
        } = self.flow.own.report(now);
        let report = Control::Room {
            held_bytes,
            refused_bytes,
        };
        self.core.send_control(Destination::One(leader), report);
    }

    fn ask_store(&mut self, now: Mono, bytes: u64) {
        if !self.log.is_low_on_space() {
            self.flow.own.ask(now, bytes.min(ROOM_MAX_BYTES));
        }
    }

    pub(super) fn room_lifetime(&self) -> Span {
        self.core.config.election_max.times(LIFETIME_TIMEOUTS)
    }

    /// Whether a value of `bytes` is larger than any batch, as only a prepared one can be.
    #[inline]
    fn is_oversized(&self, bytes: u64) -> bool {
        let batch_bytes = self.core.config.batch_bytes.into();
        bytes > ALLOWANCE_BYTES.get().max(batch_bytes) + BATCH_HEADER_BYTES
    }

    /// Whether this replica must not log a peer's `value` yet. It then asks its store for room. A
    /// record that does not fit would block the log, even after deletions.
    #[inline]
    pub(super) fn lacks_room_for(&mut self, now: Mono, value: &Value) -> bool {
        let bytes = value.0.len() as u64;
        let lacks =
            self.is_oversized(bytes) && self.flow.is_enabled && bytes > self.flow.own.held_bytes;
        if lacks {
            self.ask_store(now, bytes.next_multiple_of(ALLOWANCE_BYTES.get()));
        }
        lacks
    }

    /// Handles an applied `value`. If it frees space, a refused room is tried again.
    #[inline]
    pub(super) fn on_value_applied(&mut self, now: Mono, value: &Value) {
        // A new leader that lacks this commit would need the vote of a follower without room.
        if self.is_oversized(value.0.len() as u64)
            && self.flow.is_enabled
            && self.core.leads().is_some()
        {
            self.reads.hasten_heartbeat(now);
        }
        let frees_space = |command| matches!(command, Command::Apply { operation, .. } if self.executor.machine().frees_space(operation));
        if self.flow.own.has_refused() && commands(value).any(frees_space) {
            self.flow.own.on_deletion();
        }
    }

    /// Makes this leader ask itself and its peers for room for `bytes`.
    pub(super) fn want_room(&mut self, now: Mono, bytes: u64) {
        contract!(
            self.core.probe,
            RoomNeedsFlowControl,
            self.flow.is_enabled,
            "room for {bytes} bytes is wanted, but no store reports room"
        );
        let bytes = bytes
            .next_multiple_of(ALLOWANCE_BYTES.apply())
            .min(ROOM_MAX_BYTES);
        let until = now + self.room_lifetime();
        let earlier = self.flow.wanted.replace((bytes, until));
        // A request for 48 KiB covers a later one for 32 KiB, which can wait for the next heartbeat.
        if earlier.is_none_or(|(earlier, _)| earlier < bytes) {
            self.request_room(now, bytes);
        }
    }

    pub(super) fn request_room(&mut self, now: Mono, bytes: u64) {
        let wanted = self.flow.wanted.map(|(bytes, _)| bytes);
        contract!(
            self.core.probe,
            RequestedRoomIsWanted,
            wanted == Some(bytes),
            "room for {bytes} bytes is requested, but {wanted:?} is wanted"
        );
        self.ask_store(now, bytes);
        for peer in self.core.members.peer_set().ascending() {
            let answers = self.followers.answers(now, peer, &self.core);
            self.flow.peers.on_request(now, peer, answers);
        }
        self.core
            .send_control(Destination::Peers, Control::RoomRequest(bytes));
        self.flow.repeat_at = now + self.core.config.heartbeat;
        self.update_limit(now);
    }

    /// Keeps the room of the followers known while it is needed. A leader does this at each heartbeat.
    #[inline]
    pub(super) fn renew_room(&mut self, now: Mono) {
        let in_flight = self.core.proposer.bytes_in_flight() as u64;
        if in_flight > ALLOWANCE_BYTES.get() && self.flow.is_enabled && now >= self.flow.repeat_at {
            self.provide_for_proposals(now);
        }
        match self.flow.wanted {
            Some((_, until)) if until <= now => self.stop_wanting_room(),
            Some((bytes, _)) if now >= self.flow.repeat_at => self.request_room(now, bytes),
            _ => {}
        }
    }

    /// Wants room for the largest value in flight, which an earlier leader may have proposed. If no
    /// quorum can get that room, the followers must try to log the value without it.
    fn provide_for_proposals(&mut self, now: Mono) {
        let proposals = self.core.proposer.proposals_from(self.applied());
        let largest = proposals
            .map(|(_, value)| value.0.len() as u64)
            .max()
            .unwrap_or(0);
        let wanted = self.flow.wanted.map_or(0, |(bytes, _)| bytes);
        self.want_room(now, wanted.max(largest));
        if self.is_oversized(largest)
            && self.is_room_refused(now, largest)
            && let Some(below) = self.core.proposer.next()
        {
            self.core
                .send_control(Destination::Peers, Control::AcceptBacklog { below });
            self.core.proposer.end_backoff(now);
        }
    }

    pub(super) fn stop_wanting_room(&mut self) {
        if self.flow.wanted.take().is_some() {
            self.flow.peers.forget_reports();
            self.core.proposer.max_bytes = ALLOWANCE_BYTES.get() as usize;
        }
    }

    fn room_of(&self, now: Mono, node: NodeId) -> RoomReport {
        if node == self.core.config.node {
            return self.flow.own.report(now);
        }
        let mut report = self.flow.peers.of(node);
        // A peer that is low on space has given up its room, whatever it reported before.
        if self.peer_space.of(node).is_some() {
            report.held_bytes = 0;
        }
        report
    }

    /// Whether the room of this leader, and of a quorum of the voters that answer it, satisfies `test`.
    fn has_quorum_with(&self, now: Mono, test: impl Fn(RoomReport) -> bool) -> bool {
        let passes = |node: &NodeId| test(self.room_of(now, *node));
        let voters = self.answering_voters(now).filter(passes).collect();
        passes(&self.core.config.node) && self.core.members.quorum().is_reached(voters)
    }

    /// Whether a quorum answers, but none can get room for `bytes`. A leader that is cut off from its
    /// followers thus does not take their silence for full disks.
    fn is_room_refused(&self, now: Mono, bytes: u64) -> bool {
        let bytes = bytes.next_multiple_of(ALLOWANCE_BYTES.get());
        self.has_quorum_with(now, |_| true)
            && !self.has_quorum_with(now, |room| bytes < room.refused_bytes)
    }

    /// Sets the limit of the bytes in flight to the most room that this leader and a quorum hold.
    ///
    /// If the leader holds 64 KiB and its followers 48 and 0, that is 48 KiB. If it holds 32 and both
    /// followers 64, it is 32 KiB, because the leader logs every value.
    pub(super) fn update_limit(&mut self, now: Mono) {
        if self.flow.wanted.is_some() {
            let nodes = self.answering_voters(now).chain([self.core.config.node]);
            let held = nodes.map(|node| self.room_of(now, node).held_bytes);
            let most = held
                .filter(|bytes| self.has_quorum_with(now, |room| room.held_bytes >= *bytes))
                .max();
            self.core.proposer.max_bytes = most.unwrap_or(0).max(ALLOWANCE_BYTES.get()) as usize;
        }
    }

    /// Handles the first queued command, which has `bytes` and which the limit holds back.
    #[cold]
    pub(super) fn await_room(&mut self, now: Mono, bytes: usize, fx: &mut Effects) {
        let limit = self.core.proposer.max_bytes;
        // Under a limit of 16 KiB, a command of 40 KiB needs its own size. One of 1 KiB waits only for
        // a full pipeline, so the limit doubles.
        let wanted = if bytes > limit { bytes } else { 2 * limit };
        self.want_room(now, wanted as u64);
        let shortage = self.cluster_shortage(now);
        let is_refused = self.is_room_refused(now, bytes as u64);
        let (proposer, config) = (&mut self.core.proposer, &self.core.config);
        let Some(first) = proposer
            .commands()
            .next()
            .filter(|_| bytes > proposer.max_bytes)
        else {
            // The command fits once the slots before it are chosen, if it does not fit now.
            self.has_deferred_work |= proposer.blocked_bytes().is_none();
            return;
        };
        let is_short = is_refused || shortage > Shortage::None;
        let (operation, machine) = (first.operation.as_ref(), self.executor.machine());
        let is_deletion = operation.is_some_and(|(_, operation)| machine.frees_space(operation));
        if is_short && is_deletion && bytes <= config.batch_bytes as usize {
            // Nothing else can end the shortage.
            proposer.max_bytes = bytes;
        } else if is_short || now - first.since > config.election_max {
            let shortage = if is_refused {
                Shortage::Exhausted
            } else {
                shortage
            };
            let refused = proposer.take(1);
            self.commands
                .refuse_for_space(refused, shortage, &mut self.core, fx);
        } else {
            return;
        }
        self.has_deferred_work = true;
    }
}
