//! The replica's part of the [disk space](crate::budget): it has its store hold the capacity of the [`Reservation`],
//! and votes only while the store does. `admission` and `planning` have the leader's rules.

mod admission;
mod planning;
mod state_size;

use super::Replica;
use super::prelude::*;
use crate::budget::{Capacity, MAX_ROOM, SpaceOffer};
use crate::codec::record::OVERHEAD;
use crate::codec::reservation;
use crate::log::FileFormat;
use crate::log::store::{Compaction, SpaceReport};
use crate::reservation::{BlockedCommand, Cost, Reservation, SnapshotSize};
use crate::snapshot::{SnapshotChunk, SnapshotId};
use admission::Admission;
pub(super) use admission::Gate;
use planning::Planner;
use state_size::StateSize;

/// A demand for space lasts this many maximum election timeouts.
/// Fixed: short runs reach it.
const LIFETIME_TIMEOUTS: u64 = 8;

/// A value that returns to its default after a while.
#[derive(Clone, Copy, Hash, Debug, Default)]
struct Recent<T> {
    value: T,
    until: Mono,
}

impl<T: Default> Recent<T> {
    fn new(value: T, now: Mono, config: &Config) -> Self {
        let until = now + config.election_max.times(LIFETIME_TIMEOUTS);
        Self { value, until }
    }

    fn expire(&mut self, now: Mono) {
        if self.until <= now {
            self.value = T::default();
        }
    }
}

/// The disk space of a replica with a store, and the size of its state.
#[derive(Clone, Hash, Debug)]
pub(super) struct Budget<C> {
    own: SpaceReport,
    pub size: StateSize<C>,
    /// The size of a snapshot of the applied state.
    state: SnapshotSize,
    /// The node's own limit, which counts until the log has a reservation.
    local: Reservation,
    /// The capacity of the rise that the leader prepares, or has proposed.
    requested: Recent<Capacity>,
    /// The slot and the capacity of the last reservation that this replica has accepted.
    accepted: Option<(Slot, Capacity)>,
    /// The length of the snapshot that this replica fetches.
    download: Recent<u64>,
    /// Whether a chunk was dropped since the capacity last grew.
    has_deferred_chunk: bool,
    admission: Admission,
    planner: Planner,
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Starts to keep to a budget. The caller must pass the store's reports to [`on_space`](Self::on_space).
    pub(crate) fn use_budget(&mut self) {
        self.budget = Some(Box::new(Budget {
            own: SpaceReport::default(),
            size: StateSize::default(),
            state: SnapshotSize::default(),
            local: Reservation::default(),
            requested: Recent::default(),
            accepted: None,
            download: Recent::default(),
            has_deferred_chunk: false,
            admission: Admission::default(),
            planner: Planner::default(),
        }));
    }

    /// The reservation in force.
    #[inline]
    pub(super) fn reservation(&self) -> Reservation {
        let local = || self.budget.as_ref().map(|it| it.local).unwrap_or_default();
        self.executor.reservation().unwrap_or_else(local)
    }

    /// The capacity that this replica must hold to vote. It may have applied an accepted fall before a crash, and
    /// have released the space.
    #[inline]
    fn required_capacity(&self) -> Capacity {
        let logged =
            (self.executor.reservation()).map_or_else(Capacity::default, |it| it.capacity());
        match self.budget.as_deref().and_then(|it| it.accepted) {
            Some((slot, capacity)) if slot >= self.applied() => logged.meet(capacity),
            _ => logged,
        }
    }

    /// The state that decides which capacity the store holds, and which files can go.
    #[inline]
    pub(crate) fn compaction(&self) -> Compaction {
        let budget = self.budget.as_deref();
        let download = Capacity::new(budget.map_or(0, |it| it.download.value), 0);
        let requested = budget.map(|it| it.requested.value).unwrap_or_default();
        Compaction {
            applied_below: self.applied(),
            is_running: self.snapshots.is_writing(),
            is_possible: !self.repair.is_running(),
            state_bytes: budget.map_or(0, |it| it.state.total),
            required: self.required_capacity().join(download),
            wanted: self.reservation().capacity().join(requested),
            format: match self.executor.has_reservations() {
                true => FileFormat::Version5,
                false => FileFormat::Version4,
            },
            members: self.core.members.peer_set().len() as u64 + 1,
        }
    }

    pub(crate) fn is_low_on_space(&self) -> bool {
        self.reservation().limited_by.is_some() || self.lacks_space()
    }

    /// Whether this replica holds the space of the logged reservation.
    #[inline]
    fn holds_space(&self) -> bool {
        (self.budget.as_deref()).is_none_or(|it| it.own.offer.held.covers(self.required_capacity()))
    }

    /// Whether this replica cannot get that space. It then counts as failed.
    pub(super) fn has_lost_space(&self) -> bool {
        self.budget.as_deref().is_some_and(|it| it.own.is_final) && !self.holds_space()
    }

    /// Whether this replica cannot get the space for the reservation, a download, a record or a snapshot.
    pub(super) fn lacks_space(&self) -> bool {
        (self.budget.as_deref()).is_some_and(|it| it.own.is_final || it.own.is_stuck)
    }

    /// Whether the log could never take `value`.
    pub(super) fn exceeds_disk(&self, value: &Value) -> bool {
        let needed = (self.reservation().capacity())
            .join(Capacity::new(0, (OVERHEAD + value.0.len()) as u64));
        let offer = self.budget.as_deref().map(|it| it.own.offer);
        offer.is_some_and(|it| !it.held.covers(needed) && needed.room() > it.most)
    }

    /// Whether the log waits for a compaction.
    pub(super) fn is_log_waiting(&self) -> bool {
        self.budget.as_ref().is_some_and(|it| it.own.is_waiting)
    }

    /// Whether chosen values stay in memory until the next snapshot, because the log has no space for them.
    pub(super) fn postpones_values(&self) -> bool {
        self.budget
            .as_ref()
            .is_some_and(|it| it.own.is_waiting || it.own.is_stuck)
            || self.has_lost_space()
    }

    /// Calls `act` with the size of the state, and then updates the budget from it.
    #[inline]
    pub(super) fn update_size(&mut self, act: impl FnOnce(&mut StateSize<M::Checkpoint>)) {
        if let Some(budget) = &mut self.budget {
            act(&mut budget.size);
            budget.state = SnapshotSize {
                total: budget.size.of(&self.executor),
                replies: self.executor.reply_bytes(),
            };
            (budget.admission).on_progress(self.executor.applied_below(), &mut self.core.proposer);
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
        if self.budget.is_some() {
            self.log.on_applied(value);
        }
    }

    /// Handles a change of the store's disk space.
    pub(crate) fn on_space(&mut self, now: Mono, report: SpaceReport, fx: &mut Effects) {
        let was_postponing = self.postpones_values();
        let Some(budget) = &mut self.budget else {
            return;
        };
        let before = std::mem::replace(&mut budget.own, report);
        if before == report {
            return;
        }
        if !before.offer.held.covers(report.offer.held)
            && std::mem::take(&mut budget.has_deferred_chunk)
        {
            self.core.chosen_log.ask_again(now);
        }
        if report.offer != before.offer {
            self.offer_space(Destination::Peers);
        }
        if let Some(below) =
            (self.log.unlogged_below()).filter(|_| was_postponing && !self.postpones_values())
        {
            self.on_corruption(below, fx);
        }
        self.maintain_budget(now, fx);
    }

    /// Lets demands expire, and adapts the reservation. A replica does this at each heartbeat.
    pub(crate) fn maintain_budget(&mut self, now: Mono, fx: &mut Effects) {
        let (is_short, current) = (self.is_low_on_space(), self.reservation().capacity());
        let Some(budget) = &mut self.budget else {
            return;
        };
        budget.requested.expire(now);
        // A rise may be chosen although this replica has only accepted it, as after a boot.
        let accepts = self
            .core
            .acceptor
            .accepts_from(self.executor.applied_below());
        budget.accepted = None;
        for (slot, proposed) in
            accepts.filter_map(|it| Some((it.0, reservation::decode(&it.1.value)?)))
        {
            budget.accepted = Some((slot, proposed.capacity()));
            if !current.covers(proposed.capacity()) {
                let capacity = budget.requested.value.join(proposed.capacity());
                budget.requested = Recent::new(capacity, now, &self.core.config);
            }
        }
        if !self.snapshots.is_writing() {
            budget.download.expire(now);
        }
        if is_short {
            budget.size.make_exact(now, self.executor.machine());
        }
        self.plan(now);
        self.update_size(|_| ());
        if self.core.leads().is_some() {
            self.yield_for_space(now);
            self.fill_window(now, fx);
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

    /// Tells `to` which space this replica holds and can get, once the cluster has replicated reservations.
    pub(super) fn offer_space(&mut self, to: Destination) {
        // A spare or a removed member only answers.
        let may_send = to != Destination::Peers || self.core.members.is_member();
        if let Some(budget) = self
            .budget
            .as_deref()
            .filter(|_| may_send && self.executor.has_reservations())
        {
            self.core
                .send_control(to, Control::SpaceOffer(budget.own.offer));
        }
    }

    /// Handles a leader's [`Control::SpaceRequest`].
    pub(super) fn on_space_request(&mut self, now: Mono, from: NodeId, capacity: Capacity) {
        if let Some(budget) = self.budget.as_mut().filter(|_| self.core.leads().is_none()) {
            budget.requested = Recent::new(capacity, now, &self.core.config);
            self.core.send_control(
                Destination::One(from),
                Control::SpaceOffer(budget.own.offer),
            );
        }
    }

    /// Handles a peer's [`Control::SpaceOffer`].
    pub(super) fn on_space_offer(
        &mut self,
        now: Mono,
        from: NodeId,
        offer: SpaceOffer,
        fx: &mut Effects,
    ) {
        let Some(budget) = &mut self.budget else {
            return;
        };
        // The peer may have dropped an accept, from which this leader has backed off.
        if budget
            .planner
            .peers
            .insert(from, offer)
            .is_some_and(|old| !old.held.covers(offer.held))
        {
            self.core.proposer.end_backoff(now);
        }
        self.maintain_budget(now, fx);
    }

    /// The bytes that an accept of `value` in `slot` leaves unapplied. The later accepts do not count against the
    /// first unapplied slot, which they would otherwise keep out.
    #[inline]
    fn unapplied_with(&self, slot: Slot, value: &Value) -> u64 {
        let others = if slot == self.applied() {
            0
        } else {
            self.core.acceptor.bytes()
        };
        others + (OVERHEAD + value.0.len()) as u64
    }

    /// Whether this replica has the space for an accept. The leader's window is the same, so only a replica that lags
    /// or lacks the reserved space drops one.
    #[inline]
    pub(super) fn has_room_for(&self, slot: Slot, value: &Value) -> bool {
        let fits = self.unapplied_with(slot, value) <= self.reservation().window_bytes
            || (slot == self.applied() && !self.exceeds_disk(value));
        let is_held = || (self.core.acceptor.accepted(slot)).is_some_and(|it| it.value == *value);
        (fits && self.holds_space()) || self.budget.is_none() || slot < self.applied() || is_held()
    }

    /// Adapts the node's own limit to an accept that has not fitted.
    #[cold]
    pub(super) fn make_room_for(&mut self, now: Mono, slot: Slot, value: &Value) {
        let bytes = self.unapplied_with(slot, value);
        let is_blocked = slot == self.applied() && self.executor.reservation().is_none();
        if let Some(budget) = &mut self.budget {
            budget.planner.on_pipeline(now, bytes, &self.core.config);
            if is_blocked {
                let (cost, frees_space) = (Cost { bytes, growth: 0 }, true);
                budget.planner.blocked =
                    Recent::new(BlockedCommand { cost, frees_space }, now, &self.core.config);
            }
        }
        self.plan(now);
    }

    /// Whether this replica takes a chunk of a snapshot that is ahead of its commit index. The store gets the files
    /// during the download, which must not end before that: the replica could never replace a snapshot beyond its capacity.
    pub(super) fn admits_chunk(&mut self, now: Mono, from: NodeId, chunk: &SnapshotChunk) -> bool {
        let Some(budget) = &mut self.budget else {
            return true;
        };
        let length = chunk.of.length.min(MAX_ROOM);
        budget.download = Recent::new(length, now, &self.core.config);
        let is_last = chunk.at.saturating_add(chunk.bytes.len() as u64) >= length;
        // A repair installs the snapshot in memory.
        if length <= budget.own.offer.held.snapshot_bytes
            || self.repair.is_running()
            || !(is_last || budget.own.is_final)
        {
            return true;
        }
        budget.has_deferred_chunk = true;
        if budget.own.is_final {
            // A later snapshot may be smaller.
            self.downloads.drop_below(chunk.of.below);
        } else if self.downloads.on_deferred(chunk) {
            self.core.chosen_log.continue_with_source(from, now);
        }
        false
    }
}
