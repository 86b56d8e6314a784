//! Compaction: taking snapshots, installing them, and dropping the values that they cover.
//!
//! A local or fetched snapshot takes effect only once it is durable. Until then, no value is
//! dropped and the snapshot is not installed. The exception is a snapshot that is fetched during a
//! log repair, which is installed in memory at once.

use super::Replica;
use super::snapshot_write::SnapshotWrite;
use super::snapshots::Storage;
use crate::bugs::Bug;
use crate::codec::Malformed;
use crate::command::Value;
use crate::contract;
use crate::effects::Effects;
use crate::fact::Fact;
use crate::ids::Slot;
use crate::probe::Probe;
use crate::roles::executor::Executor;
use crate::roles::executor::snapshot_loader::SnapshotLoader;
use crate::safety_contract;
use crate::snapshot::{Snapshot, SnapshotId};
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Counts the value that the chosen log gets next, and returns whether a snapshot is due after it. The result depends
    /// only on the log, so all replicas take snapshots at the same slots.
    pub(super) fn count_for_snapshot(&mut self, value: &Value) -> bool {
        let below = self.chosen_log.end().next();
        let (slots, bytes) = (self.config.snapshot_slots, self.config.snapshot_bytes);
        self.snapshots.applied_bytes += value.0.len() as u64;
        let is_due = (slots > 0 && below.0.is_multiple_of(slots))
            || (bytes > 0 && self.snapshots.applied_bytes >= bytes);
        if is_due {
            self.snapshots.applied_bytes = 0;
            self.superseded.reset();
        }
        is_due
    }

    /// Takes an extra snapshot now. Does nothing if the newest snapshot is up to date, another is
    /// in progress, or the log is being repaired.
    pub fn on_snapshot(&mut self, fx: &mut Effects) {
        let newest = self.snapshots.durable.back();
        if newest.is_none_or(|newest| newest.name.below < self.executor.applied_below()) {
            self.take_snapshot(fx);
        }
    }

    /// Handles corruption that a snapshot of all slots below `below` will make obsolete.
    pub(crate) fn on_corruption(&mut self, below: Slot, fx: &mut Effects) {
        // A snapshot that is already being saved may depend on the corrupt file.
        let was_saving = self.is_saving();
        self.take_snapshot(fx);
        if was_saving || self.pending_snapshot_index().unwrap_or_default() < below {
            self.snapshots.replacement_index = self.snapshots.replacement_index.max(Some(below));
        }
    }

    /// Takes the snapshot that replaces corrupt data, once enough slots are applied.
    pub(super) fn take_replacement_snapshot(&mut self, fx: &mut Effects) {
        let applied = self.executor.applied_below();
        if self
            .snapshots
            .replacement_index
            .is_some_and(|below| below <= applied)
        {
            self.take_snapshot(fx);
        }
    }

    /// Starts a snapshot, unless another is in progress or the log is being repaired.
    pub(super) fn take_snapshot(&mut self, fx: &mut Effects) {
        // Any durable snapshot ends a repair, so take none while repairing.
        if !self.awaits_snapshot() && self.repair.is_none() {
            self.start_snapshot(fx);
        }
    }

    /// Starts a snapshot of the applied state.
    pub(super) fn start_snapshot(&mut self, fx: &mut Effects) {
        let mut write = SnapshotWrite::local(self.executor.freeze(&mut self.probe));
        if self.probe.contracts() || self.bug_install_older_snapshot() {
            write.start_check(self.executor.machine());
        }
        self.begin_snapshot_write(write, fx);
    }

    /// Starts to serialise and save a snapshot, in place of any snapshot in progress.
    pub(super) fn begin_snapshot_write(
        &mut self,
        write: SnapshotWrite<M, M::Checkpoint>,
        fx: &mut Effects,
    ) {
        contract!(
            self.probe,
            LocalSnapshotIsNotInterrupted,
            !self.awaits_snapshot() || write.below() > self.learner.chosen_below(),
            "a local snapshot at slot {} replaces a snapshot that is still being written",
            write.below()
        );
        self.snapshot_write = Some(write);
        self.continue_snapshot(fx);
    }

    /// Whether a snapshot is in progress whose serialisation does not wait for the disk.
    #[inline]
    pub(super) fn has_bytes_to_serialise(&self) -> bool {
        let write = self.snapshot_write.as_ref();
        write.is_some_and(|write| write.can_serialise(self.snapshots.storage))
    }

    /// Serialises about `message_bytes` more of the snapshot in progress, so that a large state
    /// does not block other work.
    pub(super) fn continue_snapshot(&mut self, fx: &mut Effects) {
        self.bug_unfrozen_snapshot();
        let storage = self.snapshots.storage;
        let write = self.snapshot_write.as_mut();
        let Some(write) = write.filter(|write| write.can_serialise(storage)) else {
            return;
        };
        let max_bytes = match storage {
            Storage::Memory if write.is_fetched => usize::MAX,
            _ => self.config.message_bytes as usize,
        };
        write.serialise(max_bytes, self.executor.machine());
        if write.frozen.is_complete() {
            self.check_snapshot();
            self.on_snapshot_serialised(fx);
        }
    }

    /// Asserts that the bytes of the complete snapshot restore its state, if they were loaded.
    fn check_snapshot(&mut self) {
        let Some(write) = &mut self.snapshot_write else {
            return;
        };
        let Some(check) = write.check.take() else {
            return;
        };
        write.loaded = check.finish(&self.executor).ok();
        contract!(
            self.probe,
            SnapshotRestoresState,
            (write.loaded.as_ref()).is_some_and(|loaded| write.frozen.matches(loaded)),
            "loading the snapshot at slot {} does not restore the state from which it was taken",
            write.below()
        );
    }

    /// Logs the commit index of a local snapshot. If the snapshot is corrupted later, the previous
    /// snapshot and the log can then restore the same state.
    fn on_snapshot_serialised(&mut self, fx: &mut Effects) {
        let Some(write) = &mut self.snapshot_write else {
            return;
        };
        if std::mem::replace(&mut write.was_serialised, true) {
            return;
        }
        let wanted = &mut self.snapshots.replacement_index;
        wanted.take_if(|below| *below <= write.below());
        if self.snapshots.storage == Storage::Memory {
            fx.snapshot = Some(write.frozen.snapshot().clone());
        }
        let (is_local, applied) = (!write.is_fetched, self.executor.applied_below());
        // On a full disk a needless record could begin a segment, and so make another snapshot due.
        let is_needless = self.is_low_on_space() && self.logged_chosen >= applied;
        if is_local && self.repair.is_none() && !is_needless {
            self.log_commit_index(applied, fx);
        }
    }

    /// The first slot after the snapshot that is being serialised or saved, if there is such a
    /// snapshot.
    pub(super) fn pending_snapshot_index(&self) -> Option<Slot> {
        self.snapshot_write.as_ref().map(SnapshotWrite::below)
    }

    /// Handles the news that the snapshot of all slots below `below` is durable.
    pub fn on_saved(&mut self, now: Mono, below: Slot, fx: &mut Effects) {
        let write = &mut self.snapshot_write;
        let Some(saved) = write.take_if(|it| it.frozen.is_complete() && it.below() == below) else {
            return;
        };
        let chosen = self.learner.chosen_below();
        if self.flip(Bug::InstallOlderSnapshot, below > chosen, below != chosen)
            && let Some(executor) = saved.loaded
        {
            self.install_snapshot(now, below, executor, fx);
        } else if self.logged_chosen < below && self.has_unlogged_values() {
            self.log_installed(below, fx);
        } else if self.logged_chosen < below && self.repair.is_none() {
            // The snapshot was fetched, but catch-up has meanwhile logged the same slots.
            self.log_commit_index(below, fx);
        }
        let is_in_memory = self.snapshots.storage == Storage::Memory;
        let content = is_in_memory.then(|| saved.frozen.snapshot().clone());
        self.retain_snapshot(saved.frozen.id(), content);
        self.end_repair(now);
        self.activate_era(now, fx);
        self.take_replacement_snapshot(fx);
    }

    /// Retains a snapshot for peers, and drops the values that no retained snapshot needs.
    pub(super) fn retain_snapshot(&mut self, id: SnapshotId, content: Option<Snapshot>) {
        let kept_from = self.snapshots.retain(id, content);
        let kept_from = self.bug_snapshot_restart_loop(kept_from);
        self.chosen_log.compact_below(kept_from);
    }

    /// Replaces the applied state with `executor`, the state of a snapshot of the slots below
    /// `below`, which is ahead of the commit index.
    pub(super) fn install_snapshot(
        &mut self,
        now: Mono,
        below: Slot,
        executor: Executor<M>,
        fx: &mut Effects,
    ) {
        contract!(
            self.probe,
            NoInstallDuringSnapshotWrite,
            !self.awaits_snapshot(),
            "the snapshot at slot {below} is installed while another snapshot is being written"
        );
        let chosen = self.learner.chosen_below();
        safety_contract!(
            self.probe,
            InstalledSnapshotIsNewer,
            below > chosen,
            "the installed snapshot at slot {below} is not ahead of the commit index {chosen}"
        );
        // Another leader must have chosen the slots that this replica lacks.
        self.step_down(now, fx);
        self.cancel_commit();
        self.executor = executor;
        self.bug_installed_membership();
        self.snapshots.applied_bytes = 0;
        self.learner.skip_to(below, &mut self.probe);
        self.chosen_log.restart(below);
        self.acceptor.truncate_below(below, &mut self.probe);
        self.bug_install_resets_promise();
        self.log_installed(below, fx);
        let state = self.executor.digest();
        self.probe.fact(|| Fact::Installed { below, state });
        self.apply_chosen(now, fx);
        self.request_catch_up(now, fx);
    }

    /// Returns the state in a snapshot, all of whose bytes `loader` has received.
    pub(super) fn finish_loading(
        &self,
        loader: SnapshotLoader<M>,
    ) -> Result<Executor<M>, Malformed> {
        let loaded = loader.finish(&self.executor)?;
        match loaded.membership() {
            Some(it) if it.version > self.options.max_version => {
                Err(Malformed::Unknown("cluster version"))
            }
            _ => Ok(loaded),
        }
    }
}
