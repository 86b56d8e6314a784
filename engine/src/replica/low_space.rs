//! A replica whose disk is nearly full stops the growth of its log until it has compacted it.
//!
//! A leader answers writes with `Busy`, and resigns if the shortage lasts. A follower ignores
//! accepts for new slots, and all accepts while it lags. It still catches up, but in memory only: a
//! snapshot then makes those slots durable.

use super::{Replica, SLOW_DISK_TIMEOUTS};
use crate::effects::Effects;
use crate::ids::{Ballot, Slot};
use crate::log::store::{Compaction, SpaceLevel};
use crate::probe::Probe;
use crate::record::Record;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

/// The length, kind, slot and ballot of an accept in the log.
const RECORD_HEADER_BYTES: u64 = 22;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// The state that decides which files can go.
    #[inline]
    pub(crate) const fn compaction(&self) -> Compaction {
        Compaction {
            applied_below: self.executor.applied_below(),
            is_running: self.awaits_snapshot(),
            is_possible: self.repair.is_none(),
        }
    }

    /// Whether the replica takes no new commands for lack of disk space.
    pub(crate) const fn is_low_on_space(&self) -> bool {
        self.low_space_since.is_some()
    }

    /// The disk has run out of space, or has enough again.
    pub(crate) fn on_space(&mut self, now: Mono, level: SpaceLevel, fx: &mut Effects) {
        self.low_space_since = (level == SpaceLevel::Low).then_some(now);
        self.snapshots.due_in_shortage = 0;
        if level == SpaceLevel::Enough && self.has_unlogged_values() {
            self.on_corruption(self.unlogged_below, fx);
        }
        // The leader has backed off from the accepts that this replica ignored.
        if let Some(leader) = self
            .elector
            .followed()
            .filter(|_| level == SpaceLevel::Enough)
        {
            self.greet(leader.node);
        }
    }

    /// Counts a periodic snapshot that is due, and returns whether to skip it. During a shortage the
    /// interval doubles each time, because the store can test for free space only between snapshots.
    pub(super) fn skips_periodic_snapshot(&mut self) -> bool {
        self.snapshots.due_in_shortage += u64::from(self.is_low_on_space());
        self.is_low_on_space() && !self.snapshots.due_in_shortage.is_power_of_two()
    }

    /// Takes a snapshot to free disk space. A peer's snapshot that did not fit is fetched again
    /// afterwards.
    pub(crate) fn on_compact(&mut self, fx: &mut Effects) {
        self.snapshot_write = None;
        self.take_snapshot(fx);
    }

    /// The bytes that [`clean`](Self::clean_log) would write.
    pub(crate) fn uncommitted_bytes(&self) -> u64 {
        let accepted = self
            .acceptor
            .accepts_from(Slot(0))
            .map(|(_, cast)| &cast.value);
        let learned = self.learner.all_unreleased().map(|(_, value)| value);
        let values = accepted.chain(learned);
        values
            .map(|value| RECORD_HEADER_BYTES + value.0.len() as u64)
            .sum()
    }

    /// Whether an accept for `slot` may use scarce space. An accept below the highest accepted slot
    /// may, since the log cannot be compacted before those slots are chosen.
    pub(super) fn has_space_for(&self, slot: Slot) -> bool {
        !self.is_low_on_space() || slot < self.acceptor.end()
    }

    /// Whether this follower ignores the accepts of the leader of `ballot`, whose commit index is
    /// `committed`, until it has caught up. Only catching up lets it compact its log, and that needs
    /// no vote of its own. Further accepts could take the room for the snapshot, and for a boot.
    #[inline]
    pub(super) fn saves_space_for_catch_up(&self, ballot: Ballot, committed: Slot) -> bool {
        let next = self.learner.chosen_below();
        self.is_low_on_space()
            && next < committed
            && (self.acceptor.accepted(next)).is_none_or(|accept| accept.ballot != ballot)
    }

    /// Whether this leader has been short of space for so long that another replica should lead.
    pub(super) fn leads_without_space(&mut self, now: Mono) -> bool {
        let limit = self
            .config
            .election_max
            .0
            .saturating_mul(SLOW_DISK_TIMEOUTS);
        let Some(since) = &mut self.low_space_since else {
            return false;
        };
        // Each new leader gets the full time, so that reads continue when every disk is full.
        if self.elector.leads().is_none() || self.members.is_sole_voter() {
            *since = now;
        }
        (now - *since).0 > limit
    }

    /// Whether a chosen value was applied that neither the log nor a durable snapshot holds. Until
    /// a snapshot covers it, the log must not claim a higher commit index.
    pub(super) fn has_unlogged_values(&self) -> bool {
        self.unlogged_below > self.logged_chosen
    }

    /// Logs that only a snapshot holds the chosen values below `below`.
    pub(super) fn log_installed(&mut self, below: Slot, fx: &mut Effects) {
        self.logged_chosen = below;
        self.outbox.append();
        fx.records.push(Record::Installed { slot: below });
    }
}
