//! A voter's side of a [lease](super::lease_holder): while its grant lasts, no other candidate gets
//! its promise.
//!
//! The grantor ignores such a candidate's prepare, which the candidate retransmits. If the grantor is
//! itself the candidate, it delays phase 1, so its own promise does not count either. Grants are kept
//! in memory only, so a voter also waits out one lease after each boot.

use super::Replica;
use crate::bugs::Bug;
use crate::contract;
use crate::control::{Control, LeaseId};
use crate::effects::{Destination, Effects};
use crate::event::Event;
use crate::ids::{Ballot, NodeId};
use crate::outbox::AfterPromise;
use crate::probe::Probe;
use crate::roles::elector::ElectionState;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Span};

/// The grants of a voter.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct LeaseGrantor {
    /// The highest request that was granted or released. Lower requests are outdated: their leader
    /// has sent a later one, or a higher ballot has a leader, which ends every earlier lease.
    latest: Option<LeaseId>,
    /// The end of the grant to the leader of `latest`.
    until: Mono,
    /// The end of the grants that earlier boots may have made.
    earlier_boots_until: Mono,
    /// This replica's ballot, while its phase 1 waits for a grant to end.
    delayed_campaign: Option<Ballot>,
}

impl LeaseGrantor {
    /// The time from which `candidate` may get this replica's promise. The holder itself need not
    /// wait, because it has given up its lease if it campaigns again.
    fn bound_until(&self, candidate: NodeId) -> Mono {
        let is_holder = self.latest.is_some_and(|id| id.ballot.node == candidate);
        let grant = if is_holder { Mono(0) } else { self.until };
        grant.max(self.earlier_boots_until)
    }

    /// When a delayed campaign continues.
    #[inline]
    pub(super) fn deadline(&self) -> Option<Mono> {
        let ballot = self.delayed_campaign?;
        Some(self.bound_until(ballot.node))
    }

    /// Whether phase 1 of `ballot` waits for a grant to end.
    pub(super) fn delays(&self, ballot: Ballot) -> bool {
        self.delayed_campaign == Some(ballot)
    }

    /// Whether no earlier boot's grant can still be in use.
    pub(super) fn has_outlived_earlier_boots(&self, now: Mono) -> bool {
        now >= self.earlier_boots_until
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Withholds promises for `length` from `now`, because an earlier boot may have granted a lease of
    /// that length just before it ended.
    pub(crate) fn wait_out_lease(&mut self, now: Mono, length: Span) {
        if length > Span(0) && self.flip(Bug::GrantForgottenAtRestart, true, false) {
            let until = &mut self.lease_grantor.earlier_boots_until;
            *until = (now + length).max(*until);
        }
    }

    /// Whether the wait of [`wait_out_lease`](Self::wait_out_lease) is over.
    pub(crate) fn has_waited_out_lease(&self, now: Mono) -> bool {
        self.lease_grantor.has_outlived_earlier_boots(now)
    }

    /// Whether this replica follows the leader of `ballot`, and would accept at that ballot.
    pub(super) fn follows(&self, ballot: Ballot) -> bool {
        self.elector.followed() == Some(ballot)
            && ballot >= self.acceptor.promised()
            && ballot.era() == self.members.era()
    }

    /// Grants a lease to the leader that this voter follows, if leases are on here too.
    pub(super) fn on_lease_request(&mut self, now: Mono, from: NodeId, id: LeaseId) {
        let (Some(lease), Some(length)) = (self.options.lease, self.options.grant_length()) else {
            return;
        };
        let is_new = Some(id) > self.lease_grantor.latest;
        let is_leader = id.ballot.node == from && self.follows(id.ballot);
        if !is_new || !is_leader || !self.members.is_voter() {
            return;
        }
        let grantor = &mut self.lease_grantor;
        grantor.latest = Some(id);
        grantor.until = grantor.until.max(now + lease);
        self.send_control(Destination::One(from), Control::LeaseGrant { id, length });
    }

    /// Ends the grant, if its holder has given up all requests up to the one that was granted.
    pub(super) fn on_lease_release(
        &mut self,
        now: Mono,
        from: NodeId,
        id: LeaseId,
        fx: &mut Effects,
    ) {
        // Only a ballot that this replica has seen may raise `latest`, or one message could block
        // all later grants.
        if id.ballot.node != from || id.ballot > self.highest_ballot {
            return;
        }
        let is_current = Some(id) >= self.lease_grantor.latest;
        if self.flip(Bug::StaleReleaseVoidsGrant, is_current, true) {
            self.lease_grantor.latest = self.lease_grantor.latest.max(Some(id));
            self.lease_grantor.until = Mono(0);
            self.continue_delayed_campaign(now, fx);
        }
    }

    /// Whether a grant keeps this replica from promising `ballot` to a peer now.
    pub(super) fn withholds_promise(&mut self, now: Mono, ballot: Ballot) -> bool {
        let is_bound = now < self.lease_grantor.bound_until(ballot.node);
        let withholds = is_bound && ballot >= self.acceptor.promised();
        if withholds {
            self.probe.event(|| Event::PromiseWithheld(ballot));
        }
        self.flip(Bug::PromiseDuringGrantedLease, withholds, false)
    }

    /// Whether phase 1 of this replica's own `ballot` has to wait for a grant to end.
    ///
    /// The replica has promised `ballot`, so it renews no grant, and rejects the holder's next
    /// heartbeat. A holder that hears this resigns and releases its grantors.
    pub(super) fn delays_campaign(&mut self, now: Mono, ballot: Ballot) -> bool {
        let is_bound = now < self.lease_grantor.bound_until(ballot.node);
        let delays = self.flip(Bug::CandidateIgnoresOwnGrant, is_bound, false);
        if delays {
            self.probe.event(|| Event::PromiseWithheld(ballot));
        }
        self.lease_grantor.delayed_campaign = delays.then_some(ballot);
        delays
    }

    /// Starts phase 1 of a delayed campaign, if the grant has ended and the campaign has not.
    pub(super) fn continue_delayed_campaign(&mut self, now: Mono, fx: &mut Effects) {
        let is_due = self.lease_grantor.deadline().is_some_and(|at| at <= now);
        if let Some(ballot) = self.lease_grantor.delayed_campaign.take_if(|_| is_due) {
            self.run_after_promise(now, ballot, AfterPromise::Campaign, fx);
        }
    }

    /// Whether this replica is a candidate whose phase 1 waits for a grant to end.
    pub(super) fn is_campaign_delayed(&self) -> bool {
        matches!(
            self.elector.state(),
            ElectionState::Campaigning(ballot) if self.lease_grantor.delays(ballot)
        )
    }

    /// Asserts that no grant binds a replica whose promise for `ballot` is about to count.
    pub(super) fn assert_no_grant_binds(&self, now: Mono, ballot: Ballot) {
        contract!(
            self.probe,
            NoPromiseDuringAGrant,
            now >= self.lease_grantor.bound_until(ballot.node),
            "the replica promises ballot {ballot} although it has granted a lease to another replica"
        );
    }
}
