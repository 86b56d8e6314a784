//! Injected bugs in writing and retaining snapshots.

use super::Snapshots;
use crate::replica::prelude::*;

impl<M: StreamingStateMachine> Snapshots<M, M::Checkpoint> {
    #[inline]
    pub fn bug_unfrozen_snapshot(&mut self, executor: &Executor<M>, probe: &mut impl Probe) {
        let write = self.write.as_mut();
        let Some(write) = write.filter(|it| !it.is_fetched && !it.frozen.is_complete()) else {
            return;
        };
        let frozen = &mut write.frozen;
        let has_changed = || !frozen.matches(executor);
        if probe.flip_with(Bug::UnfrozenSnapshot, false, has_changed) {
            frozen.thaw(executor);
        }
    }

    /// Keeps only the values after the second newest snapshot, although a peer fetches an older
    /// one.
    #[inline]
    pub fn bug_restart_loop(&self, kept_from: Slot, core: &mut Core<impl Probe>) -> Slot {
        let second_newest = self.durable.iter().nth_back(1);
        let later = second_newest.map_or(kept_from, |held| held.name.below.max(kept_from));
        core.flip_to(Bug::SnapshotRestartLoop, kept_from, later)
    }
}

/// Whether a local snapshot is loaded again, so that the bug can install it.
#[inline]
pub(crate) fn bug_install_older_snapshot(probe: &mut impl Probe) -> bool {
    let mut is_enabled = false;
    probe.flip_with(Bug::InstallOlderSnapshot, false, || {
        is_enabled = true;
        false
    });
    is_enabled
}
