//! A stuck replica stops itself, so that its supervisor restarts it or raises an alarm.

use super::Replica;
use crate::effects::Effects;
use crate::ids::Slot;
use crate::io::Halt;
use crate::probe::Probe;
use crate::status::HaltCause;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

/// The commit index at which a leader with proposals in flight was first seen, and when.
pub(super) type CommitStall = Option<(Slot, Mono)>;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Halts if the disk, or this leader's commit index, has not moved for `stuck_timeout`. Both are
    /// sampled once per maximum election timeout.
    pub(super) fn halt_if_stuck(&mut self, now: Mono, fx: &mut Effects) {
        let Some(timeout) = self.options.stuck_timeout else {
            return;
        };
        self.schedule_upkeep(now + self.config.election_max);
        let below = self.learner.chosen_below();
        let has_proposals = self.proposer.next().is_some_and(|next| next > below);
        let stall = self.commit_stall.filter(|(slot, _)| *slot == below);
        self.commit_stall = has_proposals.then(|| stall.unwrap_or((below, now)));
        let repair = self.repair.is_some() && self.is_saving();
        let cause = match self.commit_stall {
            _ if self.outbox.stall_duration(now, repair) >= timeout => HaltCause::DiskStuck,
            Some((slot, since)) if now - since >= timeout => HaltCause::CommitStuck(slot),
            _ => return,
        };
        if fx.halt.is_none() {
            self.halt_cause = Some(cause);
            fx.halt = Some(Halt::Unreadable);
        }
    }
}
