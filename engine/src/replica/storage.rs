//! The replica's disk: recovery at startup, stalls and repair.

pub(crate) mod commit_record;
pub(super) mod log_state;
pub(super) mod persistence;
pub(super) mod repair;
mod replay;

use super::compaction::snapshots::LoadedSnapshot;
use super::injected::bug_corrupt_snapshot_means_empty;
use super::prelude::*;
use super::{HUNG_DISK_TIMEOUTS, Replica, SLOW_DISK_TIMEOUTS};
use crate::record::logged_commit_index;
use crate::recovered::Recovered;
use crate::roles::acceptor::Acceptor;
use persistence::Persistence;
use replay::{LogContent, latest_records, log_snapshot_if_ahead};
use synod_assert::Limit;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Loads the recovered snapshot and records, and applies the values that they show to be
    /// chosen.
    pub(crate) fn recover(
        &mut self,
        snapshot: Option<LoadedSnapshot<M>>,
        recovered: Recovered,
        now: Mono,
        fx: &mut Effects,
    ) {
        let Recovered {
            promised,
            records,
            torn,
            lost,
            lost_is_chosen,
            ..
        } = recovered;
        let (grantor, core) = (&mut self.grantor, &mut self.core);
        grantor.wait_out_lease(now, core.options.lease.unwrap_or_default(), &mut core.probe);
        // No cluster has such a member: its disk should have been formatted as a new member.
        if self.core.members.standing() == Standing::Leaving {
            let cause = HaltCause::NotAFounder(self.core.config.node);
            return self.core.halt(Halt::Foreign, cause, fx);
        }
        self.core.members.bug_members(&mut self.core.probe);
        let resumed = self.applied();
        let start = snapshot.map_or(Slot(0), |snapshot| self.load_local_snapshot(snapshot, fx));
        // The log continues from a snapshot that could not be loaded.
        if fx.halt.is_some() {
            return;
        }
        let logged = logged_commit_index(&records);
        if self.core.options.policy.concerns_peers() {
            self.profiles.announce_at(now, &mut self.core);
        }
        if self.core.options.stuck_timeout.is_some() {
            self.core.schedule_upkeep(now);
        }
        log_snapshot_if_ahead(start, logged, self.executor.era(), &mut self.core, fx);
        // A persistent state machine may already have some of the logged slots.
        let applied = resumed.max(start);
        let hint = logged.max(applied);
        let LogContent {
            mut prefix,
            accepts,
            mut learned,
        } = latest_records(records, start, hint, &mut self.core);
        let accepts_end = accepts.last().map_or(Slot(0), |(slot, _)| slot.next());
        // The acceptor raises the promise to cover every accept.
        self.core.acceptor = Acceptor::recover(promised, accepts);
        let promised = self.core.promised();
        self.ballots.raise(promised);
        let prefix_end = prefix.iter().zip(start.0..);
        let held = prefix_end.take_while(|((slot, _), next)| slot.0 == *next);
        let held = Slot(start.0 + held.count() as u64);
        self.core.probe.fact(|| Fact::Recovered {
            promised,
            chosen_below: if lost_is_chosen { held } else { hint },
            torn,
        });
        let repairs = self.flip(Bug::LostVotesAreNone, lost.is_some(), false);
        if repairs {
            let is_chosen = lost_is_chosen;
            self.core.probe.fact(|| Fact::Repairs { is_chosen });
        }
        if applied > Slot(0) {
            let (below, state) = (applied, self.executor.digest());
            self.core.probe.fact(|| Fact::Installed { below, state });
        }
        bug_corrupt_snapshot_means_empty(start, &mut prefix, &mut self.core.probe);
        let mut next = start;
        while prefix.first().is_some_and(|(slot, _)| slot == next)
            && let Some((slot, value)) = prefix.pop_first()
        {
            self.core.probe.fact(|| Fact::Chosen {
                slot,
                value: value.clone(),
            });
            if slot >= applied {
                self.apply(now, slot, &value, fx);
            }
            // A snapshot that was due here was taken before the restart, or the next snapshot
            // covers it.
            self.count_for_snapshot(&value);
            self.core.chosen_log.push(slot, value, &mut self.core.probe);
            next = slot.next();
        }
        if next < hint && !lost_is_chosen {
            // Continuing would lose the records after the missing slot, including accepts.
            fx.halt = Some(Halt::SlotMissing(next));
        }
        self.log.resume(next, accepts_end);
        self.core.learner.resume(next, &mut self.core.probe);
        // Chosen values after a lost slot wait in the learner until that slot is fetched.
        while let Some((slot, value)) = prefix.pop_first().or_else(|| learned.pop_first()) {
            self.core.learner.choose(slot, value, &mut self.core.probe);
        }
        self.follow_applied_era(now, fx);
        self.eras.restore(!repairs, &self.core);
        self.greetings.greet_soon(now, &self.eras, &self.core);
        if repairs {
            self.begin_repair(lost_is_chosen.then_some(hint), fx);
        }
        // The acceptor has no accepts for these slots, so a promise could not report them.
        self.apply_chosen_up_to(now, usize::MAX, fx);
        self.request_catch_up(now, fx);
    }

    /// Handles a log that was unreadable at startup and has been read during the repair. The repair
    /// continues as if startup had salvaged these records, so it no longer needs a leader.
    pub(crate) fn on_reread(
        &mut self,
        now: Mono,
        snapshot: Option<LoadedSnapshot<M>>,
        records: Vec<Record>,
        fx: &mut Effects,
    ) {
        // A snapshot in progress ends the repair anyway.
        if self.snapshots.is_writing() || !self.repair.is_running() {
            return;
        }
        // The repair must not end before the uncommitted accepts are in the new log.
        self.repair.forget_target();
        self.core.probe.fact(|| Fact::Repairs { is_chosen: true });
        let start = snapshot.as_ref().map_or(Slot(0), |it| it.id.below);
        if let Some(snapshot) = snapshot.filter(|_| start > self.core.chosen_below()) {
            let Some(executor) = snapshot.loader.and_then(|it| self.load_state(it, fx)) else {
                fx.halt.get_or_insert(Halt::SnapshotForeign);
                return;
            };
            self.install_snapshot(now, snapshot.id, executor, fx);
            self.retain_snapshot(snapshot.id, snapshot.content);
        }
        let hint = logged_commit_index(&records).max(start);
        let core = &mut self.core;
        let content = latest_records(records, start, hint, core);
        for (slot, value) in content.prefix.iter().chain(content.learned.iter()) {
            if core.is_newly_chosen(slot, value, fx) {
                core.learner.choose(slot, value.clone(), &mut core.probe);
            }
        }
        self.apply_chosen_up_to(now, usize::MAX, fx);
        let mut acceptor = Acceptor::recover(self.core.promised(), content.accepts);
        acceptor.truncate_below(self.core.chosen_below(), &mut self.core.probe);
        self.core.acceptor = acceptor;
        self.begin_repair(Some(hint), fx);
        self.start_repair_snapshot(fx);
        self.request_catch_up(now, fx);
    }

    /// Loads this replica's own snapshot. Returns the first slot after it.
    fn load_local_snapshot(&mut self, snapshot: LoadedSnapshot<M>, fx: &mut Effects) -> Slot {
        let below = snapshot.id.below;
        if let Some(executor) = snapshot.loader.and_then(|it| self.load_state(it, fx)) {
            self.executor = executor;
        }
        self.on_state_loaded(snapshot.id);
        self.core.chosen_log.restart(below);
        self.snapshots.retain(snapshot.id, snapshot.content);
        below
    }

    fn begin_repair(&mut self, chosen: Option<Slot>, fx: &mut Effects) {
        self.repair.begin(chosen, &self.eras, &mut self.core, fx);
    }

    /// Whether a log repair is in progress. The next durable snapshot ends it.
    pub(crate) const fn is_repairing(&self) -> bool {
        self.repair.is_running()
    }

    /// Starts the snapshot that ends the repair, once every slot that can depend on a lost accept
    /// is applied. This needs no leader, since there may be none until this replica accepts again.
    pub(super) fn start_repair_snapshot(&mut self, fx: &mut Effects) {
        let (applied, core) = (self.applied(), &mut self.core);
        if self.repair.is_complete(applied, &self.eras, core) && !self.snapshots.is_writing() {
            self.start_snapshot(fx);
        }
    }

    /// How long the disk has had work pending and completed none. The snapshot that ends a repair
    /// counts as pending work, because the replica cannot accept before it is durable.
    pub(super) fn disk_stall(&mut self, now: Mono) -> Span {
        let repair = self.repair.is_running() && self.snapshots.is_saving();
        self.core.outbox.stall_duration(now, repair)
    }

    /// Whether the disk has stalled for more than `timeouts` maximum election timeouts.
    pub(super) fn disk_hangs(&mut self, now: Mono, timeouts: Limit<u64>) -> bool {
        timeouts.is_reached_by(
            self.disk_stall(now).0 / self.core.config.election_max.0.saturating_add(1),
        )
    }

    /// Whether this leader should resign because of its disk. It should once the followers have
    /// chosen a value that it proposed after the disk stalled, or once the disk counts as hung.
    /// Before that, a successor's disk may be just as slow, and every uncommitted slot would have
    /// to be accepted again.
    pub(super) fn should_resign_for_disk(&mut self, now: Mono) -> bool {
        if !self.disk_hangs(now, SLOW_DISK_TIMEOUTS) {
            return false;
        }
        let chosen = |slot| self.core.learner.is_chosen(slot);
        let overtaken = self.core.outbox.accepted_during_stall().any(chosen);
        self.flip(Bug::SlowDisksDeposeLeaders, overtaken, true)
            || self.disk_hangs(now, HUNG_DISK_TIMEOUTS)
    }

    /// Prepares the recovery of a persistent state machine. If the log `fits` its last commit, the
    /// replica continues from there. If not, it starts from a snapshot if it `has_snapshot`.
    pub(crate) fn open_persistent(
        &mut self,
        mut persistence: Box<Persistence<M, M::Checkpoint>>,
        fits: bool,
        has_snapshot: bool,
    ) {
        persistence.open(fits, has_snapshot, &mut self.executor, &mut self.core.probe);
        self.persistence = Some(persistence);
    }

    /// Halts if the state machine has met an I/O error. The node calls this before it performs the
    /// effects of a step.
    #[inline]
    pub(crate) fn check_machine(&mut self, fx: &mut Effects) {
        if let Some(error) = self.executor.machine().io_error() {
            self.core.halt_for_machine(error, fx);
        }
    }

    /// Executes the staged commit once the log covers it, or stages a commit if one is due. The
    /// node calls this after each step.
    #[inline]
    pub(crate) fn advance_commit(&mut self, fx: &mut Effects) {
        if let Some(persistence) = &mut self.persistence
            && !persistence.is_committing(self.executor.machine())
            && self.executor.machine().io_error().is_none()
        {
            // The log of a repair is provisional, and that of a full disk may lack applied values.
            let is_usable = !self.log.has_unlogged_values() && !self.repair.is_running();
            let snapshot = self.snapshots.pending().max(self.snapshots.newest());
            if is_usable && persistence.is_due(snapshot, &self.executor) {
                persistence.stage(&mut self.log, &self.executor, &mut self.core, fx);
            }
            persistence.execute(&mut self.executor, &mut self.core);
        }
    }
}
