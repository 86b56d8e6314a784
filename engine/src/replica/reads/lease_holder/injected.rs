//! Injected bugs in the leader's lease.

use super::{Lease, LeaseHolder};
use crate::replica::prelude::*;

/// The state that only injected lease bugs read.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct LeaseBugState {
    /// The ballot and the end of the lease that was given up last.
    ended: (Ballot, Mono),
    /// The wall clock minus the monotonic clock, at the last read.
    wall_offset: Option<i128>,
}

impl LeaseBugState {
    pub const fn on_end(&mut self, lease: &Lease) {
        self.ended = (lease.ballot, lease.until);
    }
}

impl LeaseHolder {
    /// Moves the end of the lease by as much as the wall clock has jumped since the last read, which
    /// is how a deadline on that clock behaves.
    #[inline]
    pub fn bug_wall_clock(&mut self, now: Now, core: &mut Core<impl Probe>) {
        if core.options.lease.is_none() || !core.flip(Bug::LeaseOnWallClock, false, true) {
            return;
        }
        let offset = i128::from(now.wall.0) - i128::from(now.mono.0);
        let jump = offset - self.injected.wall_offset.replace(offset).unwrap_or(offset);
        let lease = self.lease.as_mut();
        if let Some(lease) = lease.filter(|lease| jump != 0 && lease.until > Mono(0)) {
            let until = Mono(u64::try_from(i128::from(lease.until.0) - jump).unwrap_or(0));
            lease.until = until;
            let ballot = lease.ballot;
            core.probe.fact(|| Fact::LeaseHeld { ballot, until });
        }
    }

    /// Releases the grantors, but keeps the lease.
    #[inline]
    pub fn bug_lease_survives_release(&self, bug: Bug, core: &mut Core<impl Probe>) -> bool {
        let survives = core.flip(bug, false, self.end().is_some());
        if survives {
            self.release_grantors(core);
        }
        survives
    }

    #[inline]
    pub fn bug_revive_lease(&mut self, now: Mono, core: &mut Core<impl Probe>) {
        let (ballot, until) = self.injected.ended;
        let is_revived = core.leads() > Some(ballot) && until > now;
        if core.flip(Bug::LeaseRegressOnOwnHigherBallot, false, is_revived) {
            self.extend(until, &mut core.probe);
        }
    }
}

#[inline]
pub(crate) fn bug_lease_no_drift_margin(length: Span, core: &mut Core<impl Probe>) -> Span {
    let whole = core.options.lease.unwrap_or(length);
    core.flip_to(Bug::LeaseNoDriftMargin, length, whole.max(length))
}
