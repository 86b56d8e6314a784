//! The leader's side of a lease: a period in which no other replica can be elected, so that reads
//! need no heartbeat round (Gray and Cheriton, SOSP '89; Chandra et al., *Paxos Made Live*, 5.2).
//!
//! The leader asks for grants with each heartbeat. A grant states for how much true time its
//! [grantor](super::lease_grantor) promises to no other candidate. The leader counts that time from
//! when it sent the request, and assumes that its own clock runs as slowly as the drift bound allows.
//! It holds the lease while a quorum of grants is unexpired. Its own grant counts, because it gives up
//! the lease before it promises.

mod injected;

use crate::control::LeaseId;
use crate::quorum::Quorum;
use crate::replica::prelude::*;
use injected::{LeaseBugState, bug_lease_no_drift_margin};

/// The lease state of a leader.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct LeaseHolder {
    /// `None` before the first request, and after the lease was given up.
    lease: Option<Lease>,
    /// When the latest request was sent. Each request has a later time, which identifies it.
    last_request: Mono,
    /// No request is sent before this time.
    resume_at: Mono,
    injected: LeaseBugState,
}

/// The grants for the requests that a leader has sent since it last gave up its lease.
#[derive(Clone, Hash, Debug)]
struct Lease {
    ballot: Ballot,
    /// When the first of those requests was sent. Grants for earlier requests are released.
    first_request: Mono,
    /// The end of each grantor's longest grant, on this replica's clock, latest first.
    grants: Vec<(Mono, NodeId)>,
    /// The lease is held before this time. It never decreases.
    until: Mono,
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

impl LeaseHolder {
    /// When the lease ends or has ended, if there is one.
    #[inline]
    pub fn end(&self) -> Option<Mono> {
        let lease = self.lease.as_ref()?;
        (lease.until > Mono(0)).then_some(lease.until)
    }

    /// Whether the lease was valid when the host read `now`. That suffices for a read that had arrived
    /// by then, however long the process was paused afterwards.
    #[inline]
    pub fn is_held(&self, now: Mono, probe: &mut impl Probe) -> bool {
        let Some(until) = self.end() else {
            return false;
        };
        probe.flip(Bug::LeaseNeverExpires, now < until, true)
    }

    /// Asks the voters to grant or extend the lease of this leader, if leases are on.
    ///
    /// A leader asks only once it has applied every recovered slot. It must not ask while stopping:
    /// a chosen stop lets the next era begin, whose voters have granted nothing.
    #[inline]
    pub fn renew(&mut self, now: Mono, ballot: Ballot, applied: Slot, core: &mut Core<impl Probe>) {
        let Some(length) = core.options.grant_length() else {
            return;
        };
        let is_recovered = core.recovered_end().is_some_and(|end| end <= applied);
        let is_due = now > self.last_request && now >= self.resume_at;
        if !is_due || !is_recovered {
            return;
        }
        self.last_request = now;
        self.lease.get_or_insert_with(|| Lease {
            ballot,
            first_request: now,
            grants: Vec::new(),
            until: Mono(0),
        });
        self.bug_revive_lease(now, core);
        let id = LeaseId {
            ballot,
            sent_at: now,
        };
        core.send_control(Destination::Peers, Control::LeaseRequest(id));
        self.on_grant(now, core.config.node, id, length, core);
    }

    /// Counts the grant of `grantor`, which lasts for `length` of true time from when it got the
    /// request.
    pub fn on_grant(
        &mut self,
        now: Mono,
        grantor: NodeId,
        id: LeaseId,
        length: Span,
        core: &mut Core<impl Probe>,
    ) {
        let (Some(drift), Some(longest)) = (core.options.max_drift, core.options.grant_length())
        else {
            return;
        };
        let start = core.flip_to(Bug::LeaseFromAckReceipt, id.sent_at, now.max(id.sent_at));
        let length = drift.least_local_time(length.min(longest));
        let end = start + bug_lease_no_drift_margin(length, core);
        let Some(lease) = &mut self.lease else {
            return;
        };
        let counted = lease.first_request..=self.last_request;
        if id.ballot != lease.ballot || !counted.contains(&id.sent_at) {
            return;
        }
        let until = lease.add_grant(grantor, end, core.members.quorum());
        let until = core.flip_to(Bug::LeaseRenewedWithoutQuorum, until, until.max(end));
        self.extend(until, &mut core.probe);
    }

    /// Moves the end of the lease to `until`, if that is later.
    fn extend(&mut self, until: Mono, probe: &mut impl Probe) {
        let lease = self.lease.as_mut();
        if let Some(lease) = lease.filter(|lease| until > lease.until) {
            lease.until = until;
            let ballot = lease.ballot;
            probe.fact(|| Fact::LeaseHeld { ballot, until });
        }
    }

    /// Gives up the lease for a leadership transfer, so that the successor need not wait for the grants
    /// to expire. The leader asks for no new lease before `resume_at`.
    pub fn give_up_for_transfer(&mut self, resume_at: Mono, core: &mut Core<impl Probe>) {
        self.resume_at = resume_at;
        return_if!(self.bug_lease_survives_release(Bug::LeaseSurvivesTransfer, core));
        self.give_up(core);
    }

    /// Gives up the lease, because this leader proposes a stop.
    #[inline]
    pub fn give_up_for_stop(&mut self, core: &mut Core<impl Probe>) {
        if self.lease.is_some() {
            return_if!(self.bug_lease_survives_release(Bug::LeaseSurvivesStop, core));
            self.give_up(core);
        }
    }

    /// Stops using the lease, and releases its grantors.
    pub fn give_up(&mut self, core: &mut Core<impl Probe>) {
        self.release_grantors(core);
        if let Some(lease) = self.lease.take() {
            self.injected.on_end(&lease);
            core.probe.fact(|| Fact::LeaseEnded);
        }
    }

    /// Tells the grantors that no grant for the requests so far is used any more.
    fn release_grantors(&self, core: &mut Core<impl Probe>) {
        if let Some(Lease { ballot, .. }) = self.lease {
            let sent_at = self.last_request;
            let release = Control::LeaseRelease(LeaseId { ballot, sent_at });
            core.send_control(Destination::Peers, release);
        }
    }

    /// Asserts that only a leader that can serve reads from its own state has a lease.
    pub fn assert_invariants(&self, is_stopping: bool, applied: Slot, core: &Core<impl Probe>) {
        let Some(Lease { ballot, .. }) = self.lease else {
            return;
        };
        contract!(
            core.probe,
            OnlyLeaderHoldsALease,
            core.leads() == Some(ballot),
            "the replica has a lease of ballot {ballot} while it {}",
            core.elector.state()
        );
        contract!(
            core.probe,
            NoLeaseWhileStopping,
            !is_stopping,
            "the leader of ballot {ballot} has a lease although it has proposed a stop"
        );
        contract!(
            core.probe,
            LeaseFollowsRecovery,
            core.recovered_end() <= Some(applied),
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
