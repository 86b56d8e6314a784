//! The replica's part of the [disk budget](crate::budget): it asks its store for room, tells its peers what
//! it has got, and takes only the values that fit. `admission` has the leader's rules.

mod admission;
mod declined;
mod peers;
mod room;
mod state_size;

use synod_assert::{Limit, limit};

use super::Replica;
use super::prelude::*;
use crate::budget::{VALUE_FACTOR, round_up};
use crate::codec::command::commands;
use crate::codec::record::OVERHEAD;
use crate::command::Command;
use crate::log::store::{Compaction, SpaceReport};
use crate::snapshot::{SnapshotChunk, SnapshotId};
use admission::Admission;
pub(super) use admission::Gate;
use declined::DeclinedAccepts;
use peers::PeerRooms;
pub(super) use peers::RoomReport;
use room::{Load, deletion_bytes, room_for_growth};
use state_size::StateSize;

/// A demand for room, and a refusal of chosen values, last this many maximum election timeouts.
/// Fixed: short runs reach it.
const LIFETIME_TIMEOUTS: u64 = 4;
/// A replica asks for room for values of at least this size.
/// Fixed: it is a block.
const MIN_VALUE_BYTES: u64 = 4 << 10;

/// A replica that lags asks for room for this many bytes of accepts, or for a quarter of its state.
const LAGGING_BYTES: Limit<u64> = limit!("lagging-accept-bytes", 16 << 20, 4096..=262_144);

/// What the budget allows for a chunk of a peer's snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ChunkAdmission {
    Take,
    /// The chunk would end the download, so it is requested again when the room has grown.
    Defer,
    /// The disk is too small for the snapshot.
    Refuse,
}

/// The room of a replica with a store, and the bytes that it holds.
#[derive(Clone, Hash, Debug)]
pub(super) struct Budget<C> {
    own: SpaceReport,
    pub peers: PeerRooms,
    pub size: StateSize<C>,
    admission: Admission,
    /// The length of a snapshot of the applied state.
    state_bytes: u64,
    /// The largest value that this boot has applied, up to a full batch.
    largest_value: u64,
    /// The room that a waiting command, a declined value or the leader needs, and until when.
    demand: (u64, Mono),
    /// Whether the replica reports its room. One that does not greet starts to once it lacks some, or a peer reports.
    is_reporting: bool,
    /// When the replica next repeats a report without a change.
    repeat_at: Mono,
    /// The applied index at the last repetition.
    repeated_applied: Slot,
    declined: DeclinedAccepts,
    /// Whether the replica has declined a chosen value since its room last grew.
    has_declined_chosen: bool,
    /// Until this time, the replica can catch up only with a snapshot of a smaller state.
    outgrown_until: Option<Mono>,
}

impl<C> Budget<C> {
    const fn report(&self) -> RoomReport {
        RoomReport {
            room: self.own.room,
            is_final: self.own.is_final,
        }
    }

    /// The room to ask for. It lets the state grow while the store secures more.
    fn wanted_room(&self) -> u64 {
        let values = (VALUE_FACTOR + 1) * self.largest_value.max(MIN_VALUE_BYTES);
        round_up((self.state_bytes + self.state_bytes / 4 + values).max(self.demand.0))
    }

    /// Whether the disk has no room for another value like the earlier ones.
    fn is_low(&self, batch_bytes: u32) -> bool {
        let bytes = self
            .largest_value
            .max(deletion_bytes(self.own.room, batch_bytes));
        self.own.is_stuck
            || (self.own.is_final && self.state_bytes + (VALUE_FACTOR + 1) * bytes >= self.own.room)
    }

    /// Asks for `room`. Returns whether that is more than before.
    fn demand(&mut self, now: Mono, room: u64, config: &Config) -> bool {
        let is_more = room > self.wanted_room();
        if room >= self.demand.0 {
            self.demand = (room, now + config.election_max.times(LIFETIME_TIMEOUTS));
        }
        is_more
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Starts to keep to a budget. The caller must pass the store's reports to [`on_space`](Self::on_space).
    pub(crate) fn use_budget(&mut self) {
        self.budget = Some(Box::new(Budget {
            own: SpaceReport::default(),
            peers: PeerRooms::default(),
            size: StateSize::default(),
            admission: Admission::default(),
            state_bytes: 0,
            largest_value: 0,
            demand: (0, Mono(0)),
            is_reporting: self.core.options.greets_at_boot,
            repeat_at: Mono(0),
            repeated_applied: Slot(0),
            declined: DeclinedAccepts::default(),
            has_declined_chosen: false,
            outgrown_until: None,
        }));
    }

    /// The state that decides how much room the store secures, and which files can go.
    #[inline]
    pub(crate) fn compaction(&self) -> Compaction {
        let budget = self.budget.as_deref();
        Compaction {
            applied_below: self.applied(),
            is_running: self.snapshots.is_writing(),
            is_possible: !self.repair.is_running(),
            state_bytes: budget.map_or(0, |it| it.state_bytes),
            wanted_room: budget.map_or(0, Budget::wanted_room),
        }
    }

    pub(crate) fn is_low_on_space(&self) -> bool {
        (self.budget.as_ref()).is_some_and(|it| {
            it.is_low(self.core.config.batch_bytes) || it.outgrown_until.is_some()
        })
    }

    /// Whether this replica cannot keep up with its cluster. One that is only low on space can vote and lead.
    pub(super) fn is_out_of_space(&self) -> bool {
        (self.budget.as_ref()).is_some_and(|it| it.own.is_stuck || it.outgrown_until.is_some())
    }

    /// Returns the `peers` that may have more room than this replica.
    pub(super) fn with_more_room(&self, peers: NodeSet) -> NodeSet {
        let has_more = |peer: &NodeId| {
            self.budget.as_deref().is_none_or(|it| {
                let report = it.peers.of(*peer);
                !report.is_final || report.room > it.own.room
            })
        };
        peers.ascending().filter(has_more).collect()
    }

    /// Whether the log waits for a compaction.
    pub(super) fn is_log_waiting(&self) -> bool {
        self.budget.as_ref().is_some_and(|it| it.own.is_waiting)
    }

    pub(super) fn has_outgrown_disk(&self) -> bool {
        self.budget
            .as_ref()
            .is_some_and(|it| it.outgrown_until.is_some())
    }

    /// Calls `act` with the size of the state, and then updates the budget from it.
    #[inline]
    pub(super) fn update_size(&mut self, act: impl FnOnce(&mut StateSize<M::Checkpoint>)) {
        if let Some(budget) = &mut self.budget {
            act(&mut budget.size);
            budget.state_bytes = budget.size.of(&self.executor);
            budget
                .admission
                .on_progress(self.executor.applied_below(), &mut self.core.proposer);
        }
    }

    /// Notes that the state has been replaced by that of the snapshot `id`.
    pub(super) fn on_state_loaded(&mut self, id: SnapshotId) {
        let bytes = id.length.saturating_sub(self.executor.head_bytes());
        self.update_size(|size| size.on_loaded(bytes));
    }

    /// Counts a value that the state now includes.
    #[inline]
    pub(super) fn count_for_budget(&mut self, value: &Value) {
        self.update_size(|size| size.on_applied(value));
        if let Some(budget) = &mut self.budget {
            self.log.on_applied(value);
            let bytes = value.0.len().min(self.core.config.batch_bytes as usize);
            (budget.largest_value, budget.outgrown_until) =
                (budget.largest_value.max(bytes as u64), None);
        }
    }

    /// Handles a change of the store's room.
    pub(crate) fn on_space(&mut self, now: Mono, report: SpaceReport, fx: &mut Effects) {
        let Some(budget) = &mut self.budget else {
            return;
        };
        let (before, was_waiting) = (
            budget.report(),
            std::mem::replace(&mut budget.own, report).is_waiting,
        );
        budget.is_reporting |= report.is_final;
        budget.outgrown_until.take_if(|_| !report.is_final);
        if report.room > before.room && std::mem::take(&mut budget.has_declined_chosen) {
            self.core.chosen_log.ask_again(now);
        }
        if budget.report() != before {
            self.report_room(Destination::Peers);
        }
        if let Some(below) = self
            .log
            .unlogged_below()
            .filter(|_| was_waiting && !report.is_waiting)
        {
            self.on_corruption(below, fx);
        }
        self.maintain_budget(now);
        self.update_quota(now);
        self.fill_window(now, fx);
    }

    /// Lets demands expire, and finds out whether deletions have ended a shortage.
    pub(super) fn maintain_budget(&mut self, now: Mono) {
        let Some(budget) = &mut self.budget else {
            return;
        };
        if budget.demand.1 <= now {
            budget.demand.0 = 0;
        }
        budget.outgrown_until.take_if(|until| *until <= now);
        if budget.is_low(self.core.config.batch_bytes) {
            budget.size.make_exact(now, self.executor.machine());
        }
    }

    /// Continues a measurement of the state.
    pub(super) fn measure_state(&mut self, now: Mono, fx: &mut Effects) {
        let Some(budget) = &mut self.budget else {
            return;
        };
        match budget
            .size
            .measure::<M>(now, self.core.config.step_bytes().get() as u64)
        {
            Ok(true) => self.update_size(|_| ()),
            Ok(false) => {}
            Err(error) => self.core.halt_for_machine(error, fx),
        }
    }

    pub(super) fn report_room(&mut self, to: Destination) {
        // A spare or a removed member only answers.
        let may_send = to != Destination::Peers || self.core.members.is_member();
        if let Some(budget) = self
            .budget
            .as_deref()
            .filter(|it| it.is_reporting && may_send)
        {
            let report = Control::Budget {
                room_bytes: budget.own.room,
                is_final: budget.own.is_final,
                wanted_bytes: self.core.leads().map_or(0, |_| budget.wanted_room()),
            };
            self.core.send_control(to, report);
        }
    }

    /// Repeats the reports whose loss would matter: a leader's demand, and a follower's full disk. A replica
    /// does this at each heartbeat.
    #[inline]
    pub(super) fn repeat_reports(&mut self, now: Mono, leader: NodeId) {
        let Some(budget) = self.budget.as_mut().filter(|it| now >= it.repeat_at) else {
            return;
        };
        budget.repeat_at = now + Span(self.core.config.heartbeat.0 / 2);
        // A peer whose room is used up takes only the first unapplied slot, so each commit lets it take another.
        let applied = self.executor.applied_below();
        if std::mem::replace(&mut budget.repeated_applied, applied) < applied
            && budget.peers.is_any_final()
        {
            self.core.proposer.end_backoff(now);
        }
        let wanted = budget.wanted_room().min(budget.own.room);
        let is_behind = |peer: &NodeId| {
            budget.peers.of(*peer).room < wanted && self.followers.answers(now, *peer, &self.core)
        };
        let peers: NodeSet = match self.core.leads() {
            Some(_) => self.core.members.peers().filter(is_behind).collect(),
            None => budget.own.is_final.then_some(leader).into_iter().collect(),
        };
        self.maintain_budget(now);
        self.update_quota(now);
        for peer in peers.ascending() {
            self.report_room(Destination::One(peer));
        }
    }

    /// Handles a peer's [`Control::Budget`].
    pub(super) fn on_room_report(
        &mut self,
        now: Mono,
        from: NodeId,
        report: RoomReport,
        wanted: u64,
        fx: &mut Effects,
    ) {
        let Some(budget) = &mut self.budget else {
            return;
        };
        budget.is_reporting = true;
        // The peer may have declined an accept, from which this leader has backed off.
        if budget.peers.record(from, report) {
            self.core.proposer.end_backoff(now);
        }
        if wanted > 0 && self.core.leads().is_none() {
            budget.demand(now, wanted, &self.core.config);
            self.report_room(Destination::One(from));
        }
        self.update_quota(now);
        self.fill_window(now, fx);
    }

    fn load(&self, budget: &Budget<M::Checkpoint>) -> Load {
        let unapplied = self.core.acceptor.bytes();
        Load {
            state: budget.state_bytes,
            growth: 0,
            unapplied,
        }
    }

    fn is_deletion(&self, value: &Value) -> bool {
        commands(value).all(|command| match command {
            Command::Register { .. } => true,
            Command::Apply { operation, .. } => self.executor.machine().frees_space(operation),
        })
    }

    /// Whether the room has space for `load` beside half of what the leader leaves for deletions. The other
    /// half lets a replica keep up whose disk is slightly smaller.
    fn fits_growth(&self, room: u64, load: Load) -> bool {
        load.room(deletion_bytes(room, self.core.config.batch_bytes) / 2) <= room
    }

    /// Whether the accept of `value` fits without a closer look, and as many unapplied bytes again.
    #[inline]
    pub(super) fn has_room_for(&self, value: &Value) -> bool {
        self.budget.as_deref().is_none_or(|budget| {
            let unapplied = self.core.acceptor.bytes() + (OVERHEAD + value.0.len()) as u64;
            self.fits_growth(
                budget.own.room,
                Load::of_writes(budget.state_bytes, 2 * unapplied),
            )
        })
    }

    /// Asks for more room, and returns whether this follower takes an accept for which it may have
    /// [too little](Self::has_room_for).
    ///
    /// It uses the room for deletions if the value is one, or if the leader sends it again, because a quorum then
    /// lacks it. `chosen_below` is the leader's commit index.
    #[cold]
    pub(super) fn makes_room_for(
        &mut self,
        now: Mono,
        (ballot, slot): (Ballot, Slot),
        value: &Value,
        chosen_below: Slot,
    ) -> bool {
        let size = |value: &Value| (OVERHEAD + value.0.len()) as u64;
        let old = self.core.acceptor.accepted(slot).map(|it| size(&it.value));
        let unapplied = self.core.acceptor.bytes() + size(value).saturating_sub(old.unwrap_or(0));
        let is_lagging = chosen_below > self.applied();
        let Some(budget) = &mut self.budget else {
            return true;
        };
        let (room, ring_room, state) = (budget.own.room, budget.own.ring_room, budget.state_bytes);
        // A replica that lags would otherwise want room for all that the cluster writes meanwhile.
        let most = if is_lagging {
            LAGGING_BYTES.get().max(state / 4)
        } else {
            u64::MAX
        };
        let wanted = Load::of_writes(state, (2 * unapplied).min(most).max(size(value)));
        budget.demand(
            now,
            room_for_growth(wanted, self.core.config.batch_bytes),
            &self.core.config,
        );
        let is_repeated =
            budget
                .declined
                .is_needed(now, (ballot, slot), chosen_below, &self.core.config);
        let is_deletion = self.is_deletion(value);
        let counted = match slot == self.applied() {
            // The later accepts must not keep this one out.
            true => size(value),
            // Until it has caught up, the replica needs no room for the first unapplied slot.
            false if is_lagging && is_deletion => unapplied / 2,
            false => unapplied,
        };
        let load = Load {
            state,
            growth: 0,
            unapplied: counted,
        };
        // A ring that grows for a large value lowers the room, perhaps below what that value needs. The ring
        // holds the value's copies in the log, so the room must only cover its copy in the state.
        let in_ring = ring_room.min((VALUE_FACTOR - 1) * counted);
        if old >= Some(size(value))
            || self.fits_growth(room, Load::of_writes(state, unapplied))
            || (is_repeated && load.room(0) <= room.saturating_add(in_ring))
            || (load.fits_deletions(room) && (is_repeated || is_deletion))
        {
            return true;
        }
        self.lack_room(now, wanted);
        if let Some(budget) = &mut self.budget {
            budget.declined.add(now, (ballot, slot), chosen_below);
        }
        false
    }

    /// Asks the store for the room that `load` needs. Returns whether the disk is known to lack it.
    fn lack_room(&mut self, now: Mono, load: Load) -> bool {
        let Some(budget) = &mut self.budget else {
            return false;
        };
        budget.demand(
            now,
            room_for_growth(load, self.core.config.batch_bytes),
            &self.core.config,
        );
        let is_final = budget.own.is_final && budget.size.make_exact(now, self.executor.machine());
        if !std::mem::replace(&mut budget.is_reporting, true) {
            self.report_room(Destination::Peers);
        }
        is_final
    }

    /// Whether this replica can take chosen values or a snapshot that lead to `load`. If not, it stays at a
    /// state that it can save. A candidate, a leader and a repair cannot wait.
    fn can_catch_up_to(&mut self, now: Mono, load: Load) -> bool {
        let Some(budget) = self.budget.as_deref() else {
            return true;
        };
        if self.fits_growth(budget.own.room, load) {
            return true;
        }
        let is_final = self.lack_room(now, load);
        if self.core.is_leader_or_candidate() || self.repair.is_running() {
            return true;
        }
        if let Some(budget) = &mut self.budget {
            let until = now + self.core.config.election_max.times(LIFETIME_TIMEOUTS);
            budget.outgrown_until = budget.outgrown_until.or(is_final.then_some(until));
            budget.has_declined_chosen = true;
        }
        // The leader's state is the first to shrink, and the other peers may be down.
        if let Some(leader) = self.core.elector.followed().filter(|_| is_final) {
            self.core.chosen_log.continue_with_source(leader.node, now);
        }
        false
    }

    /// Whether this replica takes a chosen `value` from a peer, after `earlier` bytes that are not applied yet.
    pub(super) fn can_learn(&mut self, now: Mono, slot: Slot, value: &Value, earlier: u64) -> bool {
        let Some(budget) = self.budget.as_deref() else {
            return true;
        };
        let bytes = (OVERHEAD + value.0.len()) as u64;
        let load = Load {
            state: budget.state_bytes,
            growth: earlier + bytes,
            unapplied: bytes / 2,
        };
        let is_held = self.core.learner.is_chosen(slot)
            || (self.core.acceptor.accepted(slot)).is_some_and(|it| it.value == *value);
        is_held
            || self.fits_growth(budget.own.room, load)
            || self.is_deletion(value)
            || self.can_catch_up_to(now, load)
    }

    /// Decides about a chunk of a snapshot that is ahead of the commit index. The store secures the room during the
    /// download, which must not end before that: the replica could never replace a snapshot beyond its room.
    pub(super) fn admit_chunk(&mut self, now: Mono, chunk: &SnapshotChunk) -> ChunkAdmission {
        let load = Load {
            state: chunk.of.length,
            growth: 0,
            unapplied: 0,
        };
        let fits = self.can_catch_up_to(now, load);
        let Some(budget) = &mut self.budget else {
            return ChunkAdmission::Take;
        };
        let is_last = chunk.at.saturating_add(chunk.bytes.len() as u64) >= chunk.of.length;
        let admission = if !fits && budget.own.is_final {
            ChunkAdmission::Refuse
        } else if !fits && is_last {
            ChunkAdmission::Defer
        } else {
            ChunkAdmission::Take
        };
        budget.has_declined_chosen = admission == ChunkAdmission::Defer;
        budget.outgrown_until.take_if(|_| fits);
        admission
    }

    /// Takes a snapshot for `peer`, which has the slots below `below`, if the newest one does not help a
    /// replica with so little room and the current state would.
    pub(super) fn take_smaller_snapshot(
        &mut self,
        now: Mono,
        peer: NodeId,
        below: Slot,
        fx: &mut Effects,
    ) {
        let Some(budget) = self.budget.as_mut().filter(|it| it.peers.of(peer).is_final) else {
            return;
        };
        budget.size.make_exact(now, self.executor.machine());
        let (room, state) = (budget.peers.of(peer).room, budget.state_bytes);
        let fits = |state| {
            self.fits_growth(
                room,
                Load {
                    state,
                    growth: 0,
                    unapplied: 0,
                },
            )
        };
        let helps = self
            .snapshots
            .retained()
            .last()
            .is_some_and(|it| it.below > below && fits(it.length));
        if !helps && fits(state) && self.applied() > below {
            self.on_snapshot(fx);
        }
    }
}
