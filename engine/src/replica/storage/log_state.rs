//! What a replica's log holds, and whether there is room for more.
//!
//! A replica whose disk is nearly full stops the growth of its log until it has compacted it.
//!
//! A leader answers writes with `Busy`, and resigns if the shortage lasts. A follower ignores
//! accepts for new slots, and all accepts while it lags. It still catches up, but in memory only: a
//! snapshot then makes those slots durable. `shortage` has the exceptions for deletions.

mod cleaning;
mod superseded;

use synod_assert::{Limit, limit};

use crate::log::store::SpaceLevel;
use crate::outbox::Ack;
use crate::replica::SLOW_DISK_TIMEOUTS;
use crate::replica::prelude::*;
use crate::replica::validate::SLOT_DISTANCE;
use superseded::SupersededAccepts;

/// The commit index is logged with the next record once it has advanced by this many slots.
const COMMIT_RECORD_INTERVAL: Limit<u64> = limit!("commit-record-interval", 8, 1..=64);

/// The state of a replica's log, apart from the progress of its writes.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct LogState {
    /// The commit index that is recorded in the log.
    logged_chosen: Slot,
    /// The end of the chosen values that were applied without a log record, for lack of disk space.
    unlogged_below: Slot,
    /// The end of the accepts that were uncommitted at startup.
    startup_accepts_end: Slot,
    /// While disk space is low: since when this replica leads although a quorum has room.
    low_space_since: Option<Mono>,
    /// Whether compaction cannot make room on the disk.
    is_exhausted: bool,
    /// Whether the disk has been exhausted since space became low.
    was_exhausted: bool,
    /// The end of the slots that the leader needs accepted despite the shortage.
    backlog_below: Slot,
    superseded: SupersededAccepts,
}

impl LogState {
    /// Continues a recovered log, with this commit index and end of its uncommitted accepts.
    pub const fn resume(&mut self, logged_chosen: Slot, accepts_end: Slot) {
        (self.logged_chosen, self.startup_accepts_end) = (logged_chosen, accepts_end);
    }

    pub const fn logged_chosen(&self) -> Slot {
        self.logged_chosen
    }

    /// The end of the [unlogged values](Self::has_unlogged_values), if there are any.
    pub fn unlogged_below(&self) -> Option<Slot> {
        self.has_unlogged_values().then_some(self.unlogged_below)
    }

    pub fn on_space(&mut self, now: Mono, level: SpaceLevel) {
        self.low_space_since = (level == SpaceLevel::Low).then_some(now);
        (self.backlog_below, self.was_exhausted) = (Slot(0), false);
    }

    pub const fn set_exhausted(&mut self, is_exhausted: bool) {
        self.is_exhausted = is_exhausted;
        self.was_exhausted |= is_exhausted;
    }

    pub const fn is_exhausted(&self) -> bool {
        self.is_exhausted
    }

    /// Whether the log continues between the attempts to save a snapshot. A deletion ends the
    /// exhaustion at once, but many more may be needed before the snapshot fits.
    pub const fn needs_deletions(&self) -> bool {
        self.is_exhausted || self.was_exhausted
    }

    pub const fn set_backlog(&mut self, below: Slot) {
        self.backlog_below = below;
    }

    pub fn is_in_backlog(&self, slot: Slot) -> bool {
        slot < self.backlog_below
    }

    /// Whether the replica takes no new commands for lack of disk space.
    pub const fn is_low_on_space(&self) -> bool {
        self.low_space_since.is_some()
    }

    /// Whether a chosen value was applied that neither the log nor a durable snapshot holds. Until
    /// a snapshot covers it, the log must not claim a higher commit index.
    pub fn has_unlogged_values(&self) -> bool {
        self.unlogged_below > self.logged_chosen
    }

    /// Whether this acceptor takes a peer's accept for `slot` now. The leader retransmits an accept
    /// that is ignored. If space is scarce, it takes only those below the highest accepted slot,
    /// since the log cannot be compacted before they are chosen, and those that are `worthwhile`.
    pub fn has_room_for(
        &self,
        slot: Slot,
        worthwhile: impl FnOnce() -> bool,
        core: &Core<impl Probe>,
    ) -> bool {
        let is_near = !SLOT_DISTANCE.is_exceeded_by(slot.since(core.chosen_below()));
        let has_space = !self.is_low_on_space() || slot < core.acceptor.end() || worthwhile();
        is_near && !core.is_backlog_full() && has_space
    }

    /// Whether this follower ignores the accepts of the leader of `ballot`, whose commit index is
    /// `committed`, until it has caught up. Only catching up lets it compact its log, and that needs
    /// no vote of its own. Further accepts could take the room for the snapshot, and for a boot.
    ///
    /// The leader's backlog is exempt: no quorum has room, and the snapshot with which this
    /// follower could catch up may fit only after deletions that need its vote.
    #[inline]
    pub fn saves_space(
        &self,
        ballot: Ballot,
        slot: Slot,
        committed: Slot,
        core: &Core<impl Probe>,
    ) -> bool {
        let next = core.chosen_below();
        self.is_low_on_space()
            && next < committed
            && !self.is_in_backlog(slot)
            && (core.acceptor.accepted(next)).is_none_or(|accept| accept.ballot != ballot)
    }

    /// Whether this leader has been short of space for so long that another replica should lead.
    /// Only the time during which it `is_dispensable` counts.
    pub fn leads_without_space(
        &mut self,
        now: Mono,
        is_dispensable: bool,
        core: &Core<impl Probe>,
    ) -> bool {
        let limit = core.config.election_max.times(SLOW_DISK_TIMEOUTS.get());
        let Some(since) = &mut self.low_space_since else {
            return false;
        };
        if core.leads().is_none() || !is_dispensable {
            *since = now;
        }
        now - *since > limit
    }

    /// Logs and stores a new accept, and queues `ack` until its record is durable.
    pub fn store(&mut self, ack: Ack, value: Value, core: &mut Core<impl Probe>, fx: &mut Effects) {
        let Ack { ballot, slot, .. } = ack;
        if let Some(old) = core.acceptor.accepted(slot) {
            self.superseded.add(&old.value);
        }
        let record = Record::Vote {
            slot,
            ballot,
            value: value.clone(),
        };
        let lsn = self.append(record, core, fx);
        core.acceptor
            .store_accept(ballot, slot, value, lsn, &mut core.probe);
        core.outbox.after_record(lsn, ack, &mut core.probe);
    }

    /// Logs a chosen value, unless the slot's latest record holds it or disk space is low.
    pub fn log_learned(
        &mut self,
        slot: Slot,
        value: &Value,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let accepted = core.acceptor.accepted(slot);
        let is_logged = accepted.is_some_and(|cast| cast.value == *value);
        if !is_logged && self.is_low_on_space() {
            self.skip_learned(slot);
        } else if !core.flip(Bug::LearnedValueOnlyInMemory, is_logged, accepted.is_some()) {
            let value = value.clone();
            self.append(Record::Learned { slot, value }, core, fx);
        }
    }

    /// Records that the value chosen in `slot` is applied without a log record.
    pub fn skip_learned(&mut self, slot: Slot) {
        self.unlogged_below = self.unlogged_below.max(slot.next());
    }

    /// Appends `record` to the log, after a commit index record if that is due.
    pub fn append(&mut self, record: Record, core: &mut Core<impl Probe>, fx: &mut Effects) -> Lsn {
        let chosen = core.chosen_below();
        contract!(
            core.probe,
            LoggedChosenMonotonic,
            chosen >= self.logged_chosen,
            "the commit index {chosen} is below the logged commit index {}",
            self.logged_chosen
        );
        if COMMIT_RECORD_INTERVAL.is_reached_by(chosen.since(self.logged_chosen)) {
            self.log_commit(chosen, core, fx);
        }
        fx.records.push(record);
        core.outbox.append()
    }

    /// Logs the commit index `chosen`. This asserts that the latest record of each earlier slot
    /// holds the chosen value.
    pub fn log_commit(&mut self, chosen: Slot, core: &mut Core<impl Probe>, fx: &mut Effects) {
        if self.has_unlogged_values() {
            return;
        }
        self.logged_chosen = chosen;
        core.outbox.append();
        let slot = core.flip_to_target(Bug::HintFromHeardCommitPoint, chosen);
        let end = core.learner.chosen_end().max(core.acceptor.end());
        fx.records.push(Record::ChosenBelow { slot, end });
    }

    /// Logs the commit index once it covers the accepts that were uncommitted at startup. Otherwise
    /// an idle cluster would accept those slots again at every restart, each time in a new segment.
    pub fn log_startup_commit(&mut self, core: &mut Core<impl Probe>, fx: &mut Effects) {
        let chosen = core.chosen_below();
        if self.startup_accepts_end > self.logged_chosen && chosen >= self.startup_accepts_end {
            self.log_commit(chosen, core, fx);
        }
    }

    /// Logs that only a snapshot holds the chosen values below `below`.
    pub fn log_installed(&mut self, below: Slot, core: &mut Core<impl Probe>, fx: &mut Effects) {
        self.logged_chosen = below;
        core.outbox.append();
        fx.records.push(Record::Installed { slot: below });
    }
}
