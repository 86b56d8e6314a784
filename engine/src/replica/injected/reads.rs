//! Injected bugs in leases, and in reads at any replica.

use crate::bugs::Bug;
use crate::event::Event;
use crate::ids::{Ballot, Slot};
use crate::probe::Probe;
use crate::replica::Replica;
use crate::replica::lease_holder::Lease;
use crate::replica::pending_requests::Reader;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Now, Span};

/// The state that only injected lease bugs read.
#[derive(Clone, Hash, Debug, Default)]
pub(in crate::replica) struct LeaseBugState {
    /// The ballot and the end of the lease that was given up last.
    ended: (Ballot, Mono),
    /// The wall clock minus the monotonic clock, at the last read.
    wall_offset: Option<i128>,
}

impl LeaseBugState {
    pub(in crate::replica) const fn on_end(&mut self, lease: &Lease) {
        self.ended = (lease.ballot, lease.until);
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    #[inline]
    pub(in crate::replica) fn bug_lease_from_ack_receipt(&mut self, sent: Mono, now: Mono) -> Mono {
        if self.flip(Bug::LeaseFromAckReceipt, false, now > sent) {
            now
        } else {
            sent
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_lease_no_drift_margin(&mut self, length: Span) -> Span {
        let whole = self.options.lease.unwrap_or(length);
        if self.flip(Bug::LeaseNoDriftMargin, false, whole > length) {
            whole
        } else {
            length
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_lease_renewed_without_quorum(
        &mut self,
        until: Mono,
        grant: Mono,
    ) -> Mono {
        if self.flip(Bug::LeaseRenewedWithoutQuorum, false, grant > until) {
            grant
        } else {
            until
        }
    }

    /// Moves the end of the lease by as much as the wall clock has jumped since the last read, which
    /// is how a deadline on that clock behaves.
    #[inline]
    pub(in crate::replica) fn bug_lease_on_wall_clock(&mut self, now: Now) {
        if self.options.lease.is_none() || !self.flip(Bug::LeaseOnWallClock, false, true) {
            return;
        }
        let offset = i128::from(now.wall.0) - i128::from(now.mono.0);
        let holder = &mut self.lease_holder;
        let jump = offset
            - holder
                .injected
                .wall_offset
                .replace(offset)
                .unwrap_or(offset);
        let lease = holder.lease.as_mut();
        if let Some(lease) = lease.filter(|lease| jump != 0 && lease.until > Mono(0)) {
            let until = Mono(u64::try_from(i128::from(lease.until.0) - jump).unwrap_or(0));
            lease.until = until;
            let ballot = lease.ballot;
            self.probe.event(|| Event::LeaseHeld { ballot, until });
        }
    }

    /// Releases the grantors, but keeps the lease.
    #[inline]
    pub(in crate::replica) fn bug_lease_survives_release(&mut self, bug: Bug) -> bool {
        let survives = self.flip(bug, false, self.lease_end().is_some());
        if survives {
            self.release_grantors();
        }
        survives
    }

    #[inline]
    pub(in crate::replica) fn bug_lease_regress_on_own_higher_ballot(&mut self, now: Mono) {
        let (ballot, until) = self.lease_holder.injected.ended;
        let is_revived = self.elector.leads() > Some(ballot) && until > now;
        if self.flip(Bug::LeaseRegressOnOwnHigherBallot, false, is_revived) {
            self.extend_lease(until);
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_follower_read_joins_sent_request(&mut self, first: u64) -> u64 {
        let is_sent = self.replica_reads.request_at.is_some() && self.elector.leads().is_none();
        first - u64::from(self.flip(Bug::FollowerReadJoinsSentRequest, false, is_sent))
    }

    #[inline]
    pub(in crate::replica) fn bug_follower_read_ignores_apply_lag(&mut self, index: Slot) -> Slot {
        let applied = self.executor.applied_below();
        self.flip_slot(Bug::FollowerReadIgnoresApplyLag, index, index.min(applied))
    }

    #[inline]
    pub(in crate::replica) fn bug_staleness_from_reply_receipt(&mut self, now: Mono, index: Slot) {
        if self.flip(Bug::StalenessFromReplyReceipt, false, true) {
            self.replica_reads.newest_index = Some((now, index));
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_read_index_unconfirmed(
        &mut self,
        reader: &Reader,
        is_confirmed: bool,
    ) -> bool {
        let is_peer = matches!(reader, Reader::Replica { node, .. } if *node != self.config.node);
        let is_recovered = self.recovered_end() <= Some(self.executor.applied_below());
        is_confirmed || self.flip(Bug::ReadIndexUnconfirmed, false, is_peer && is_recovered)
    }
}
