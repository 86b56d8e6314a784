//! The leader's side of a lease: a period in which no other replica can be elected, so that reads
//! need no heartbeat round (Gray and Cheriton, SOSP '89; Chandra et al., *Paxos Made Live*, 5.2).
//!
//! The leader asks for grants with each heartbeat. A grant states for how much true time its
//! [grantor](super::lease_grantor) promises to no other candidate. The leader counts that time from
//! when it sent the request, and assumes that its own clock runs as slowly as the drift bound allows.
//! It holds the lease while a quorum of grants is unexpired. Its own grant counts, because it gives up
//! the lease before it promises.

use super::Replica;
use super::injected::reads::LeaseBugState;
use crate::bugs::{Bug, return_if};
use crate::contract;
use crate::control::{Control, LeaseId};
use crate::effects::Destination;
use crate::event::Event;
use crate::ids::{Ballot, NodeId, NodeSet};
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Span};

/// The lease state of a leader.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct LeaseHolder {
    /// `None` before the first request, and after the lease was given up.
    pub(super) lease: Option<Lease>,
    /// When the latest request was sent. Each request has a later time, which identifies it.
    last_request: Mono,
    /// No request is sent before this time.
    resume_at: Mono,
    pub(super) injected: LeaseBugState,
}

/// The grants for the requests that a leader has sent since it last gave up its lease.
#[derive(Clone, Hash, Debug)]
pub(super) struct Lease {
    pub(super) ballot: Ballot,
    /// When the first of those requests was sent. Grants for earlier requests are released.
    first_request: Mono,
    /// The end of each grantor's longest grant, on this replica's clock, latest first.
    grants: Vec<(Mono, NodeId)>,
    /// The lease is held before this time. It never decreases.
    pub(super) until: Mono,
}

impl Lease {
    /// Records a grant, and returns the time until which a quorum has granted the lease.
    fn add_grant(&mut self, grantor: NodeId, end: Mono, quorum: &Quorum) -> Mono {
        match self.grants.iter_mut().find(|(_, node)| *node == grantor) {
            Some((known, _)) => *known = end.max(*known),
            None => self.grants.push((end, grantor)),
        }
        self.grants.sort_unstable_by(|one, other| other.cmp(one));
        let mut grantors = NodeSet::default();
        let completes_quorum = |(_, node): &&(Mono, NodeId)| {
            grantors.insert(*node);
            quorum.is_reached(grantors)
        };
        let last = self.grants.iter().find(completes_quorum);
        last.map_or(Mono(0), |(end, _)| *end)
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// The time on this replica's clock at which its lease ends or has ended, or `None` if it has no
    /// lease.
    #[must_use]
    pub fn lease_end(&self) -> Option<Mono> {
        let lease = self.lease_holder.lease.as_ref()?;
        (lease.until > Mono(0)).then_some(lease.until)
    }

    /// Whether the lease was valid when the host read `now`. That suffices for a read that had arrived
    /// by then, however long the process was paused afterwards.
    #[inline]
    pub(super) fn holds_lease(&mut self, now: Mono) -> bool {
        let Some(until) = self.lease_end() else {
            return false;
        };
        self.flip(Bug::LeaseNeverExpires, now < until, true)
    }

    /// Asks the voters to grant or extend the lease of this leader, if leases are on.
    ///
    /// A leader asks only once it has applied every recovered slot, and not while it is stopping: a
    /// chosen stop lets the next era begin, whose voters have granted nothing.
    #[inline]
    pub(super) fn request_lease(&mut self, now: Mono, ballot: Ballot) {
        let Some(length) = self.options.grant_length() else {
            return;
        };
        let applied = self.executor.applied_below();
        let is_recovered = self.recovered_end().is_some_and(|end| end <= applied);
        let holder = &self.lease_holder;
        let is_due = now > holder.last_request && now >= holder.resume_at;
        if !is_due || !is_recovered || self.is_stopping() {
            return;
        }
        self.lease_holder.last_request = now;
        self.lease_holder.lease.get_or_insert_with(|| Lease {
            ballot,
            first_request: now,
            grants: Vec::new(),
            until: Mono(0),
        });
        self.bug_lease_regress_on_own_higher_ballot(now);
        let id = LeaseId {
            ballot,
            sent_at: now,
        };
        self.send_control(Destination::Peers, Control::LeaseRequest(id));
        self.on_lease_grant(now, self.config.node, id, length);
    }

    /// Counts the grant of `grantor`, which lasts for `length` of true time from when it got the
    /// request.
    pub(super) fn on_lease_grant(&mut self, now: Mono, grantor: NodeId, id: LeaseId, length: Span) {
        let (Some(drift), Some(longest)) = (self.options.max_drift, self.options.grant_length())
        else {
            return;
        };
        let start = self.bug_lease_from_ack_receipt(id.sent_at, now);
        let length = self.bug_lease_no_drift_margin(drift.least_local_time(length.min(longest)));
        let holder = &mut self.lease_holder;
        let Some(lease) = &mut holder.lease else {
            return;
        };
        let counted = lease.first_request..=holder.last_request;
        if id.ballot != lease.ballot || !counted.contains(&id.sent_at) {
            return;
        }
        let until = lease.add_grant(grantor, start + length, self.members.quorum());
        let until = self.bug_lease_renewed_without_quorum(until, start + length);
        self.extend_lease(until);
    }

    /// Moves the end of the lease to `until`, if that is later.
    pub(super) fn extend_lease(&mut self, until: Mono) {
        let lease = self.lease_holder.lease.as_mut();
        if let Some(lease) = lease.filter(|lease| until > lease.until) {
            lease.until = until;
            let ballot = lease.ballot;
            self.probe.event(|| Event::LeaseHeld { ballot, until });
        }
    }

    /// Gives up the lease for a leadership transfer, so that the successor need not wait for the grants
    /// to expire. The leader asks for no new lease before `resume_at`.
    pub(super) fn give_up_lease(&mut self, resume_at: Mono) {
        self.lease_holder.resume_at = resume_at;
        return_if!(self.bug_lease_survives_release(Bug::LeaseSurvivesTransfer));
        self.end_lease();
    }

    /// Gives up the lease if this leader is about to propose a stop.
    #[inline]
    pub(super) fn end_lease_if_stopping(&mut self) {
        if self.lease_holder.lease.is_some() && self.is_stopping() {
            return_if!(self.bug_lease_survives_release(Bug::LeaseSurvivesStop));
            self.end_lease();
        }
    }

    /// Stops using the lease, and releases its grantors.
    pub(super) fn end_lease(&mut self) {
        self.release_grantors();
        if let Some(lease) = self.lease_holder.lease.take() {
            self.lease_holder.injected.on_end(&lease);
            self.probe.event(|| Event::LeaseEnded);
        }
    }

    /// Tells the grantors that no grant for the requests so far is used any more.
    pub(super) fn release_grantors(&mut self) {
        if let Some(Lease { ballot, .. }) = self.lease_holder.lease {
            let sent_at = self.lease_holder.last_request;
            let release = Control::LeaseRelease(LeaseId { ballot, sent_at });
            self.send_control(Destination::Peers, release);
        }
    }

    /// Asserts that only a leader that can serve reads from its own state has a lease.
    pub(super) fn assert_lease_invariants(&self) {
        let Some(Lease { ballot, .. }) = self.lease_holder.lease else {
            return;
        };
        contract!(
            self.probe,
            OnlyLeaderHoldsALease,
            self.elector.leads() == Some(ballot),
            "the replica has a lease of ballot {ballot} while it {}",
            self.elector.state()
        );
        contract!(
            self.probe,
            NoLeaseWhileStopping,
            !self.is_stopping(),
            "the leader of ballot {ballot} has a lease although it has proposed a stop"
        );
        let applied = self.executor.applied_below();
        contract!(
            self.probe,
            LeaseFollowsRecovery,
            self.recovered_end() <= Some(applied),
            "the leader has a lease at applied index {applied}, before it has applied the slots \
             that it recovered in phase 1"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lease_ends_with_the_grant_that_completes_the_longest_quorum() {
        let mut lease = Lease {
            ballot: Ballot::ZERO,
            first_request: Mono(0),
            grants: Vec::new(),
            until: Mono(0),
        };
        let quorum = Quorum::majority(5);
        let mut grant = |node, end| lease.add_grant(NodeId(node), Mono(end), &quorum).0;
        assert_eq!([grant(0, 90), grant(1, 50), grant(1, 60)], [0; 3]);
        assert_eq!(grant(7, 99), 0, "a replica that is not a voter");
        assert_eq!(grant(2, 40), 40);
        assert_eq!(grant(3, 80), 60);
        assert_eq!(grant(3, 10), 60, "a delayed grant");
    }
}
