//! What a replica's log holds.
//!
//! While the log waits for a compaction, the replica still catches up, but in memory only. A snapshot then
//! makes those slots durable.

use synod_assert::{Limit, limit};

use crate::outbox::Ack;
use crate::replica::prelude::*;

/// The commit index is logged with the next record once the values below it have this many bytes. A boot
/// finds those values unapplied, and the disk budget does not allow for many of them.
/// Fixed: it is a sector.
const COMMIT_RECORD_BYTES: u64 = 512;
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
    /// The bytes of the values that were applied since the commit index was last logged.
    applied_bytes: u64,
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

    /// Whether a chosen value was applied that neither the log nor a durable snapshot holds. Until
    /// a snapshot covers it, the log must not claim a higher commit index.
    pub fn has_unlogged_values(&self) -> bool {
        self.unlogged_below > self.logged_chosen
    }

    /// Logs and stores a new accept, and queues `ack` until its record is durable.
    pub fn store(&mut self, ack: Ack, value: Value, core: &mut Core<impl Probe>, fx: &mut Effects) {
        let Ack { ballot, slot, .. } = ack;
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

    /// Logs a chosen value, unless the slot's latest record holds it. With `is_postponed`, only the next
    /// snapshot makes the value durable.
    pub fn log_learned(
        &mut self,
        (slot, value): (Slot, &Value),
        is_postponed: bool,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let accepted = core.acceptor.accepted(slot);
        let is_logged = accepted.is_some_and(|cast| cast.value == *value);
        if !is_logged && is_postponed {
            self.unlogged_below = self.unlogged_below.max(slot.next());
        } else if !core.flip(Bug::LearnedValueOnlyInMemory, is_logged, accepted.is_some()) {
            let value = value.clone();
            self.append(Record::Learned { slot, value }, core, fx);
        }
    }

    pub fn on_applied(&mut self, value: &Value) {
        self.applied_bytes += value.0.len() as u64;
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
        let is_large = self.applied_bytes >= COMMIT_RECORD_BYTES && chosen > self.logged_chosen;
        if is_large || COMMIT_RECORD_INTERVAL.is_reached_by(chosen.since(self.logged_chosen)) {
            self.log_commit(chosen, core, fx);
        }
        fx.records.push(record);
        core.outbox.append()
    }

    /// Logs the commit index `chosen`. This asserts that the latest record of each earlier slot
    /// holds the chosen value.
    pub fn log_commit(&mut self, chosen: Slot, core: &mut Core<impl Probe>, fx: &mut Effects) {
        if core.flip(
            Bug::CommitCoversUnloggedValues,
            self.has_unlogged_values(),
            false,
        ) {
            return;
        }
        (self.logged_chosen, self.applied_bytes) = (chosen, 0);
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
