//! Injected bugs in logging, snapshots, recovery at startup and log repair.

use crate::bugs::Bug;
use crate::command::Value;
use crate::effects::Effects;
use crate::ids::Slot;
use crate::probe::Probe;
use crate::record::Record;
use crate::replica::Replica;
use crate::replica::persistence::{Persistence, StagedCommit};
use crate::roles::acceptor::Acceptor;
use crate::sorted::SortedDeque;
use crate::streaming::StreamingStateMachine;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    #[inline]
    pub(in crate::replica) fn bug_hint_from_heard_commit_point(&mut self, chosen: Slot) -> Slot {
        self.flip_to_peer_commit_index(Bug::HintFromHeardCommitPoint, chosen)
    }

    #[inline]
    pub(in crate::replica) fn bug_leader_takes_no_snapshots(&mut self) -> bool {
        let is_leader = self.elector.leads().is_some();
        self.flip(Bug::LeaderTakesNoSnapshots, false, is_leader)
    }

    #[inline]
    pub(in crate::replica) fn bug_unfrozen_snapshot(&mut self) {
        let write = self.snapshot_write.as_mut();
        let Some(write) = write.filter(|it| !it.is_fetched && !it.frozen.is_complete()) else {
            return;
        };
        let frozen = &mut write.frozen;
        let has_changed = || !frozen.matches(&self.executor);
        if self
            .probe
            .flip_with(Bug::UnfrozenSnapshot, false, has_changed)
        {
            frozen.thaw(&self.executor);
        }
    }

    /// Whether a local snapshot is loaded again, so that the bug can install it.
    #[inline]
    pub(in crate::replica) fn bug_install_older_snapshot(&mut self) -> bool {
        let mut is_enabled = false;
        self.probe.flip_with(Bug::InstallOlderSnapshot, false, || {
            is_enabled = true;
            false
        });
        is_enabled
    }

    /// Stages a commit of the new state with the previous record, ahead of the commit `next`.
    #[inline]
    pub(in crate::replica) fn bug_applied_index_not_atomic(
        &mut self,
        persistence: &mut Persistence<M, M::Checkpoint>,
        next: &StagedCommit<M::Checkpoint>,
    ) {
        if self.flip(Bug::AppliedIndexNotAtomic, false, true)
            && let Some(record) = persistence.last_record.replace(next.record.clone())
        {
            persistence.staged.push(StagedCommit {
                checkpoint: self.executor.machine().checkpoint(),
                record,
                logged_at: next.logged_at,
            });
        }
    }

    /// Keeps only the values after the second newest snapshot, although a peer fetches an older
    /// one.
    #[inline]
    pub(in crate::replica) fn bug_snapshot_restart_loop(&mut self, kept_from: Slot) -> Slot {
        let second_newest = self.snapshots.durable.iter().nth_back(1);
        let later = second_newest.map_or(kept_from, |held| held.name.below.max(kept_from));
        self.flip_slot(Bug::SnapshotRestartLoop, kept_from, later)
    }

    #[inline]
    pub(in crate::replica) fn bug_install_resets_promise(&mut self) {
        if self.flip(Bug::InstallResetsPromise, false, true) {
            self.acceptor = Acceptor::default();
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_crash_mid_install(&mut self, below: Slot, fx: &mut Effects) {
        if self.flip(Bug::CrashMidInstall, false, true) {
            self.outbox.append();
            let (slot, end) = (below, below);
            fx.records.push(Record::ChosenBelow { slot, end });
        }
    }

    /// Replaces the compacted start of the log with no-ops when no snapshot is left to cover it.
    #[inline]
    pub(in crate::replica) fn bug_corrupt_snapshot_means_empty(
        &mut self,
        start: Slot,
        prefix: &mut SortedDeque<Slot, Value>,
    ) {
        let first = prefix.first().map_or(start, |(first, _)| first);
        if self.flip(Bug::CorruptSnapshotMeansEmpty, false, first > start) {
            for slot in (start.0..first.0).map(Slot) {
                prefix.insert(slot, Value::noop());
            }
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_replay_keeps_first_record(
        &mut self,
        prefix: &SortedDeque<Slot, Value>,
        slot: Slot,
        value: &Value,
    ) -> bool {
        let differs = || prefix.get(slot).is_some_and(|earlier| earlier != value);
        self.probe
            .flip_with(Bug::ReplayKeepsFirstRecord, false, differs)
    }

    #[inline]
    pub(in crate::replica) fn bug_repair_ends_one_early(
        &mut self,
        end: Slot,
        is_caught_up: bool,
    ) -> bool {
        let lacks_at_most_one = || self.executor.applied_below().next() >= end;
        self.probe
            .flip_with(Bug::RepairEndsOneEarly, is_caught_up, lacks_at_most_one)
    }
}
