//! Commits of a state machine that persists itself.
//!
//! A commit is *staged* first: the replica takes a checkpoint and logs its commit index. The state
//! machine gets the checkpoint once that record is durable. The log then has every value between
//! the snapshot and the commit, which a boot needs for its peers and for a later fallback.

mod injected;

use super::commit_record;
use super::log_state::LogState;
use crate::persistent::PersistentStateMachine;
use crate::replica::prelude::*;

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
    staged: Vec<StagedCommit<C>>,
    /// The last record that was staged. Only an injected bug keeps it.
    last_record: Option<Bytes>,
}

/// A commit that waits for the log.
#[derive(Clone, Hash, Debug)]
struct StagedCommit<C> {
    checkpoint: C,
    record: Bytes,
    /// The log record with the checkpoint's applied index as its commit index.
    logged_at: Lsn,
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

impl<M: StreamingStateMachine> Persistence<M, M::Checkpoint> {
    pub fn is_committing(&self, machine: &M) -> bool {
        (self.is_committing)(machine)
    }

    /// Drops the staged commit, whose checkpoint belongs to a state machine that is being replaced.
    pub fn cancel(&mut self) {
        self.staged.clear();
    }

    /// Gives `executor` the head of the last commit if the log `fits` it. Otherwise resets the
    /// state machine, unless a snapshot will replace it.
    pub fn open(
        &mut self,
        fits: bool,
        has_snapshot: bool,
        executor: &mut Executor<M>,
        probe: &mut impl Probe,
    ) {
        match self.recovered.take() {
            Some(head) if fits => {
                let below = head.applied_below();
                self.committed_below = below;
                executor.set_head(head);
                probe.fact(|| Fact::StateResumed(below));
            }
            _ if has_snapshot => {}
            _ => (self.reset)(executor.machine_mut()),
        }
    }

    /// Whether to stage a commit. `snapshot` is the first slot after the newest snapshot.
    pub fn is_due(&self, snapshot: Option<Slot>, executor: &Executor<M>) -> bool {
        let (last, applied) = (self.committed_below, executor.applied_below());
        // A boot cannot use a commit that is older than the newest snapshot.
        let is_behind = snapshot.is_some_and(|below| last < below && below <= applied);
        let interval = || (self.commit_slots)(executor.machine()).max(1);
        self.staged.is_empty() && (applied.since(last) >= interval() || is_behind)
    }

    pub fn stage(
        &mut self,
        log: &mut LogState,
        executor: &Executor<M>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let applied = executor.applied_below();
        log.log_commit(applied, core, fx);
        contract!(
            core.probe,
            StateCommitIsLogged,
            log.logged_chosen() >= applied,
            "the state machine is to commit the slots below {applied}, but the logged commit index \
             is {}",
            log.logged_chosen()
        );
        let head = executor.head(applied, &mut core.probe);
        let staged = StagedCommit {
            checkpoint: executor.machine().checkpoint(),
            record: commit_record::encode(core.config.peer_cluster(), &head),
            logged_at: core.outbox.last_record(),
        };
        self.bug_applied_index_not_atomic(&staged, executor, &mut core.probe);
        self.staged.push(staged);
        self.committed_below = applied;
    }

    pub fn execute(&mut self, executor: &mut Executor<M>, core: &mut Core<impl Probe>) {
        let Some(next) = self.staged.first() else {
            return;
        };
        let is_logged = core.outbox.is_record_durable(next.logged_at);
        if core.flip(Bug::ApplyBeforeLogDurable, is_logged, true) {
            let staged = self.staged.remove(0);
            let machine = executor.machine_mut();
            (self.commit)(machine, staged.checkpoint, staged.record);
        }
    }
}
