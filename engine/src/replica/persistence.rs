//! Commits of a state machine that persists itself.
//!
//! A commit is *staged* first: the replica takes a checkpoint and logs its commit index. The state
//! machine gets the checkpoint once that record is durable. The log then has every value between
//! the snapshot and the commit, which a boot needs for its peers and for a later fallback.

use synod_port::files::Bytes;

use super::{Replica, commit_record};
use crate::bugs::Bug;
use crate::contract;
use crate::effects::Effects;
use crate::event::Event;
use crate::ids::{Lsn, Slot};
use crate::persistent::PersistentStateMachine;
use crate::probe::Probe;
use crate::roles::executor::Executor;
use crate::streaming::StreamingStateMachine;

/// The methods of a [`PersistentStateMachine`], for code that is generic over all state machines,
/// and the progress of its commits.
#[derive(Clone, Hash, Debug)]
pub(crate) struct Persistence<M, C> {
    pub recovered_record: fn(&M) -> Option<Bytes>,
    commit: fn(&mut M, C, Bytes),
    is_committing: fn(&M) -> bool,
    reset: fn(&mut M),
    commit_slots: fn(&M) -> u64,
    /// The head in the record that the boot found, until the replica has taken it.
    pub recovered: Option<Executor<()>>,
    /// The applied index of the last commit that was staged or found at boot.
    committed_below: Slot,
    /// The commits that wait for the log, in the order of their execution. Only an injected bug
    /// stages more than one.
    pub(super) staged: Vec<StagedCommit<C>>,
    /// The last record that was staged. Only an injected bug keeps it.
    pub(super) last_record: Option<Bytes>,
}

/// A commit that waits for the log.
#[derive(Clone, Hash, Debug)]
pub(super) struct StagedCommit<C> {
    pub(super) checkpoint: C,
    pub(super) record: Bytes,
    /// The log record with the checkpoint's applied index as its commit index.
    pub(super) logged_at: Lsn,
}

impl<M: PersistentStateMachine> Persistence<M, M::Checkpoint> {
    pub(crate) fn new() -> Self {
        Self {
            recovered_record: M::recovered_record,
            commit: M::commit,
            is_committing: M::is_committing,
            reset: M::reset,
            commit_slots: M::commit_slots,
            recovered: None,
            committed_below: Slot(0),
            staged: Vec::new(),
            last_record: None,
        }
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Prepares the recovery of a persistent state machine. If the log `fits` its last commit, the
    /// replica continues from there. If not, it starts from a snapshot if it `has_snapshot`.
    pub(crate) fn open_persistent(
        &mut self,
        mut persistence: Box<Persistence<M, M::Checkpoint>>,
        fits: bool,
        has_snapshot: bool,
    ) {
        match persistence.recovered.take() {
            Some(head) if fits => {
                let below = head.applied_below();
                persistence.committed_below = below;
                self.executor.set_head(head);
                self.probe.event(|| Event::StateResumed(below));
            }
            _ if has_snapshot => {}
            _ => (persistence.reset)(self.executor.machine_mut()),
        }
        self.persistence = Some(persistence);
    }

    /// The state machine, for changes that do not affect the replicated state.
    pub(crate) const fn machine_mut(&mut self) -> &mut M {
        self.executor.machine_mut()
    }

    /// Executes the staged commit once the log covers it, or stages a commit if one is due. The
    /// node calls this after each step.
    #[inline]
    pub(crate) fn advance_commit(&mut self, fx: &mut Effects) {
        if let Some(mut persistence) = self.persistence.take() {
            if !(persistence.is_committing)(self.executor.machine()) {
                if persistence.staged.is_empty() && self.is_commit_due(&persistence) {
                    self.stage_commit(&mut persistence, fx);
                }
                self.execute_commit(&mut persistence);
            }
            self.persistence = Some(persistence);
        }
    }

    fn is_commit_due(&self, persistence: &Persistence<M, M::Checkpoint>) -> bool {
        // The log of a repair is provisional, and that of a full disk may lack applied values.
        if self.repair.is_some() || self.is_low_on_space() || self.has_unlogged_values() {
            return false;
        }
        let (last, applied) = (persistence.committed_below, self.executor.applied_below());
        // A boot cannot use a commit that is older than the newest snapshot.
        let durable = self.snapshots.durable.back().map(|held| held.name.below);
        let snapshot = self.pending_snapshot_index().max(durable);
        applied.since(last) >= (persistence.commit_slots)(self.executor.machine()).max(1)
            || snapshot.is_some_and(|below| last < below && below <= applied)
    }

    fn stage_commit(&mut self, persistence: &mut Persistence<M, M::Checkpoint>, fx: &mut Effects) {
        let applied = self.executor.applied_below();
        self.log_commit_index(applied, fx);
        contract!(
            self.probe,
            StateCommitIsLogged,
            self.logged_chosen >= applied,
            "the state machine is to commit the slots below {applied}, but the logged commit index \
             is {}",
            self.logged_chosen
        );
        let head = self.executor.head(applied, &mut self.probe);
        let staged = StagedCommit {
            checkpoint: self.executor.machine().checkpoint(),
            record: commit_record::encode(self.config.peer_cluster(), &head),
            logged_at: self.outbox.last_record(),
        };
        self.bug_applied_index_not_atomic(persistence, &staged);
        persistence.staged.push(staged);
        persistence.committed_below = applied;
    }

    fn execute_commit(&mut self, persistence: &mut Persistence<M, M::Checkpoint>) {
        let Some(next) = persistence.staged.first() else {
            return;
        };
        let is_logged = self.outbox.is_record_durable(next.logged_at);
        if self.flip(Bug::ApplyBeforeLogDurable, is_logged, true) {
            let staged = persistence.staged.remove(0);
            let machine = self.executor.machine_mut();
            (persistence.commit)(machine, staged.checkpoint, staged.record);
        }
    }

    /// Drops the staged commit, whose checkpoint belongs to a state machine that is being replaced.
    pub(super) fn cancel_commit(&mut self) {
        if let Some(persistence) = &mut self.persistence {
            persistence.staged.clear();
        }
    }
}
