//! Compaction: taking snapshots, installing them, and dropping the values that they cover.
//!
//! A local or fetched snapshot takes effect only once it is durable. Until then, no value is
//! dropped and the snapshot is not installed. The exception is a snapshot that is fetched during a
//! log repair, which is installed in memory at once.

pub(super) mod downloads;
pub(super) mod snapshots;

use super::Replica;
use super::prelude::*;
use crate::roles::executor::snapshot_loader::{LoadError, SnapshotLoader};
use crate::snapshot::{Snapshot, SnapshotChunk, SnapshotId};
use downloads::ChunkAction;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Counts the value that the chosen log gets next. Returns whether a snapshot is due after it.
    pub(super) fn count_for_snapshot(&mut self, value: &Value) -> bool {
        let below = self.core.chosen_log.end().next();
        self.count_for_budget(value);
        self.snapshots.count(below, value, &self.core.config)
    }

    /// Takes an extra snapshot now. Does nothing if the newest snapshot is up to date, another is
    /// in progress, or the log is being repaired.
    pub fn on_snapshot(&mut self, fx: &mut Effects) {
        if self.snapshots.newest() < Some(self.applied()) {
            self.take_snapshot(fx);
        }
    }

    /// Handles corruption that a snapshot of all slots below `below` will make obsolete.
    pub(crate) fn on_corruption(&mut self, below: Slot, fx: &mut Effects) {
        // A snapshot that is already being saved may depend on the corrupt file.
        let was_saving = self.snapshots.is_saving();
        self.take_snapshot(fx);
        if was_saving || self.snapshots.pending().unwrap_or_default() < below {
            self.snapshots.require_replacement(below);
        }
    }

    /// Takes a snapshot to free disk space. A peer's snapshot that did not fit is fetched again
    /// afterwards.
    pub(crate) fn on_compact(&mut self, fx: &mut Effects) {
        self.snapshots.cancel_write();
        self.take_snapshot(fx);
    }

    /// Takes the snapshot that replaces corrupt data, once enough slots are applied.
    pub(super) fn take_replacement_snapshot(&mut self, fx: &mut Effects) {
        if self.snapshots.is_replacement_due(self.applied()) {
            self.take_snapshot(fx);
        }
    }

    /// Starts a snapshot, unless another is in progress or the log is being repaired.
    pub(super) fn take_snapshot(&mut self, fx: &mut Effects) {
        // Any durable snapshot ends a repair, so take none while repairing.
        if !self.snapshots.is_writing() && !self.repair.is_running() {
            self.start_snapshot(fx);
        }
    }

    /// Starts a snapshot of the applied state.
    pub(super) fn start_snapshot(&mut self, fx: &mut Effects) {
        let (length, head_bytes) = (self.compaction().state_bytes, self.executor.head_bytes());
        self.snapshots
            .write_local(&self.executor, length, &mut self.core);
        self.update_size(|size| size.on_checkpoint(head_bytes));
        self.continue_snapshot(fx);
    }

    /// Serialises about `message_bytes` more of the snapshot in progress, so that a large state
    /// does not block other work.
    pub(super) fn continue_snapshot(&mut self, fx: &mut Effects) {
        let Some(length) = self.snapshots.serialise(&self.executor, &mut self.core, fx) else {
            return;
        };
        self.update_size(|size| size.on_serialised(length));
        // With this record, the previous snapshot and the log can restore the same state. A needless
        // record could begin a segment, and so make another snapshot due.
        let applied = self.applied();
        if !self.repair.is_running()
            && (self.budget.is_none() || self.log.logged_chosen() < applied)
        {
            self.log.log_commit(applied, &mut self.core, fx);
        }
    }

    /// Handles the news that the snapshot of all slots below `below` is durable.
    pub fn on_saved(&mut self, now: Mono, below: Slot, fx: &mut Effects) {
        let Some((id, content, loaded)) = self.snapshots.take_saved(below) else {
            return;
        };
        let chosen = self.core.chosen_below();
        if self.flip(Bug::InstallOlderSnapshot, below > chosen, below != chosen)
            && let Some(executor) = loaded
        {
            self.install_snapshot(now, id, executor, fx);
        } else if self.log.logged_chosen() < below && self.log.has_unlogged_values() {
            self.log.log_installed(below, &mut self.core, fx);
        } else if self.log.logged_chosen() < below && !self.repair.is_running() {
            // The snapshot was fetched, but catch-up has meanwhile logged the same slots.
            self.log.log_commit(below, &mut self.core, fx);
        }
        self.retain_snapshot(id, content);
        self.repair.end(now, self.applied(), &mut self.core);
        self.activate_era(now, fx);
        self.take_replacement_snapshot(fx);
    }

    /// Retains a snapshot for peers, and drops the values that no retained snapshot needs.
    pub(super) fn retain_snapshot(&mut self, id: SnapshotId, content: Option<Snapshot>) {
        let kept_from = self.snapshots.retain(id, content);
        let kept_from = self.snapshots.bug_restart_loop(kept_from, &mut self.core);
        self.core.chosen_log.compact_below(kept_from);
    }

    /// Replaces the applied state with `executor`, the state of the snapshot `id`, which is ahead of the commit index.
    pub(super) fn install_snapshot(
        &mut self,
        now: Mono,
        id: SnapshotId,
        executor: Executor<M>,
        fx: &mut Effects,
    ) {
        let below = id.below;
        contract!(
            self.core.probe,
            NoInstallDuringSnapshotWrite,
            !self.snapshots.is_writing(),
            "the snapshot at slot {below} is installed while another snapshot is being written"
        );
        let chosen = self.core.chosen_below();
        safety_contract!(
            self.core.probe,
            InstalledSnapshotIsNewer,
            below > chosen,
            "the installed snapshot at slot {below} is not ahead of the commit index {chosen}"
        );
        // Another leader must have chosen the slots that this replica lacks.
        self.step_down(now, fx);
        if let Some(persistence) = &mut self.persistence {
            persistence.cancel();
        }
        self.executor = executor;
        self.on_state_loaded(id);
        self.bug_installed_membership();
        self.snapshots.on_install();
        self.pages.clear();
        let core = &mut self.core;
        core.learner.skip_to(below, &mut core.probe);
        core.chosen_log.restart(below);
        core.acceptor.truncate_below(below, &mut core.probe);
        core.bug_install_resets_promise();
        self.log.log_installed(below, core, fx);
        let state = self.executor.digest();
        self.core.probe.fact(|| Fact::Installed { below, state });
        self.apply_chosen(now, fx);
        self.request_catch_up(now, fx);
    }

    /// Returns the state in an intact snapshot, all of whose bytes `loader` has received, or halts.
    pub(super) fn load_state(
        &mut self,
        loader: SnapshotLoader<M>,
        fx: &mut Effects,
    ) -> Option<Executor<M>> {
        let max_version = self.core.options.max_version;
        match loader.finish(&self.executor) {
            Ok(loaded)
                if loaded
                    .membership()
                    .is_none_or(|it| it.version <= max_version) =>
            {
                return Some(loaded);
            }
            Ok(_) | Err(LoadError::Invalid) => fx.halt = Some(Halt::SnapshotForeign),
            Err(LoadError::Unsupported(unsupported)) => {
                (fx.halt, self.unsupported) = (Some(Halt::Foreign), Some(unsupported));
            }
            Err(LoadError::Io(error)) => self.core.halt_for_machine(error, fx),
        }
        None
    }

    /// Handles a chunk from a peer: decides whether it belongs to the snapshot download, and if so
    /// adds it.
    pub(super) fn on_snapshot_part(
        &mut self,
        now: Mono,
        from: NodeId,
        chunk: &SnapshotChunk,
        fx: &mut Effects,
    ) {
        let chosen = self.core.chosen_below();
        // Ignore the chunk while another snapshot is in progress, if that snapshot is ahead of the
        // commit index, ends a repair (it must be the newest at that time), or frees disk space.
        let takes_precedence =
            |awaited| awaited > chosen || self.repair.is_running() || self.is_log_waiting();
        if self.snapshots.pending().is_some_and(takes_precedence) {
            return;
        }
        if chunk.of.below > chosen && !self.admits_chunk(now, from, chunk) {
            return;
        }
        let peers = self.eras.catch_up_sources(&self.core).len();
        match self
            .downloads
            .on_chunk(now, from, chunk, peers, &mut self.core)
        {
            None => {}
            Some(ChunkAction::Ask(request)) => fx.send(from, request),
            Some(ChunkAction::SkipSource) => {
                self.core.chosen_log.skip_source(now);
                self.request_catch_up(now, fx);
            }
            Some(ChunkAction::Append) => {
                let (core, machine) = (&mut self.core, self.executor.machine());
                core.chosen_log.continue_with_source(from, now);
                if let Some(loader) = self.downloads.append(now, from, chunk, machine, core, fx) {
                    self.complete_download(now, chunk.of, loader, fx);
                }
            }
        }
    }

    /// Saves or installs the downloaded snapshot `name`.
    fn complete_download(
        &mut self,
        now: Mono,
        name: SnapshotId,
        loader: SnapshotLoader<M>,
        fx: &mut Effects,
    ) {
        let Some(loaded) = self.load_state(loader, fx) else {
            return;
        };
        self.core.bug_crash_mid_install(name.below, fx);
        if !self.repair.is_running() {
            self.snapshots
                .write_fetched(loaded, name.length, &mut self.core);
            return self.continue_snapshot(fx);
        }
        let is_in_memory = self.snapshots.is_in_memory();
        let content = is_in_memory.then(|| loaded.save(&mut self.core.probe));
        self.install_snapshot(now, name, loaded, fx);
        self.retain_snapshot(content.as_ref().map_or(name, |it| it.id()), content);
    }

    /// Whether a snapshot is being written, served or fetched.
    #[inline]
    pub(crate) const fn is_streaming(&self) -> bool {
        self.snapshots.is_streaming() || self.downloads.is_running()
    }

    /// See [`Snapshots::write_group`].
    pub(crate) fn write_snapshot_group(
        &mut self,
        at: u64,
        store: impl FnOnce(&[u8], Option<SnapshotId>, &mut P),
    ) {
        if self.is_log_waiting() {
            self.core.outbox.end_stall();
        }
        let machine = self.executor.machine();
        self.snapshots
            .write_group(at, machine, &mut self.core.probe, store);
    }

    /// See [`Downloads::resume`].
    pub(crate) fn resume_download(&mut self, saved: &SnapshotChunk) {
        if saved.of.below > self.core.chosen_below() {
            self.downloads.resume(saved, self.executor.machine());
        }
    }

    /// Drops a download that catch-up has made needless. Otherwise stops requesting chunks while
    /// the disk is behind with those received, and then resumes.
    pub(crate) fn pace_download(&mut self, now: Mono, is_behind: bool, fx: &mut Effects) {
        self.downloads.drop_below(self.core.chosen_below());
        self.downloads
            .throttle(now, is_behind, &self.core.probe, fx);
    }

    /// The bytes of snapshots that wait in the replica to be written or decoded.
    pub(crate) fn buffered_snapshot_bytes(&self) -> u64 {
        self.snapshots.buffered_bytes()
            + self.downloads.buffered_bytes()
            + self.pages.buffered_bytes()
    }
}
