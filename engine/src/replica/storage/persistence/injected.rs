//! The injected bug in the commits of a persistent state machine.

use super::{Persistence, StagedCommit};
use crate::replica::prelude::*;

impl<M: StreamingStateMachine> Persistence<M, M::Checkpoint> {
    /// Stages a commit of the new state with the previous record, ahead of the commit `next`.
    #[inline]
    pub(super) fn bug_applied_index_not_atomic(
        &mut self,
        next: &StagedCommit<M::Checkpoint>,
        executor: &Executor<M>,
        probe: &mut impl Probe,
    ) {
        if probe.flip(Bug::AppliedIndexNotAtomic, false, true)
            && let Some(record) = self.last_record.replace(next.record.clone())
        {
            self.staged.push(StagedCommit {
                checkpoint: executor.machine().checkpoint(),
                record,
                logged_at: next.logged_at,
            });
        }
    }
}
