//! One timer for the jobs that are idle in most clusters: leadership transfers, profiles, digest
//! retransmissions and the detection of a stuck replica. Each job checks its own time when the timer
//! expires, and schedules the timer again.

use super::Replica;
use crate::effects::Effects;
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, earlier};

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Makes the timer expire at `at` or earlier.
    pub(super) fn schedule_upkeep(&mut self, at: Mono) {
        self.upkeep_at = earlier(self.upkeep_at, Some(at));
    }

    /// Starts the jobs that the options ask for.
    pub(super) fn start_upkeep(&mut self, now: Mono) {
        if self.options.policy.concerns_peers() {
            self.announce_profile_at(now);
        }
        if self.options.stuck_timeout.is_some() {
            self.schedule_upkeep(now);
        }
    }

    #[inline]
    pub(super) fn run_upkeep_if_due(&mut self, now: Mono, fx: &mut Effects) {
        if self.upkeep_at.take_if(|at| *at <= now).is_some() {
            self.run_upkeep(now, fx);
        }
    }

    #[cold]
    fn run_upkeep(&mut self, now: Mono, fx: &mut Effects) {
        self.announce_profile_if_due(now);
        self.expire_transfer(now, fx);
        self.advance_transfer(now);
        self.retransmit_digest_if_due(now, fx);
        self.halt_if_stuck(now, fx);
    }
}
