//! A voter's side of a [lease](super::lease_holder): while its grant lasts, no other candidate gets
//! its promise.
//!
//! The grantor answers such a candidate's prepare once it is released, or else a retransmission. If it is
//! itself the candidate, it delays phase 1, so its own promise does not count either. Grants are kept
//! in memory only, so a voter also waits out one lease after each boot.

use crate::control::LeaseId;
use crate::replica::prelude::*;

/// The grants of a voter.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct LeaseGrantor {
    /// The highest request that was granted or released. Lower requests are outdated: their leader
    /// has sent a later one, or a higher ballot has a leader, which ends every earlier lease.
    latest: Option<LeaseId>,
    /// The end of the grant to the leader of `latest`.
    until: Mono,
    /// The end of the grants that earlier boots may have made.
    earlier_boots_until: Mono,
    /// This replica's ballot, while its phase 1 waits for a grant to end.
    delayed_campaign: Option<Ballot>,
    /// The ballot, the first slot and the arrival of the last prepare that a grant left unanswered.
    withheld_prepare: Option<(Ballot, Slot, Mono)>,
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
    pub fn deadline(&self) -> Option<Mono> {
        let ballot = self.delayed_campaign?;
        Some(self.bound_until(ballot.node))
    }

    /// Returns the ballot of a delayed campaign, once, when the grant has ended.
    pub fn take_due_campaign(&mut self, now: Mono) -> Option<Ballot> {
        let is_due = self.deadline().is_some_and(|at| at <= now);
        self.delayed_campaign.take_if(|_| is_due)
    }

    /// Withholds promises for `length` from `now`, because an earlier boot may have granted a lease of
    /// that length just before it ended.
    pub fn wait_out_lease(&mut self, now: Mono, length: Span, probe: &mut impl Probe) {
        if length > Span(0) && probe.flip(Bug::GrantForgottenAtRestart, true, false) {
            let until = &mut self.earlier_boots_until;
            *until = (now + length).max(*until);
        }
    }

    /// Whether the wait of [`wait_out_lease`](Self::wait_out_lease) is over.
    pub fn has_waited_out_lease(&self, now: Mono) -> bool {
        now >= self.earlier_boots_until
    }

    /// Grants a lease to the leader that this voter follows, if leases are on here too.
    pub fn grant(&mut self, now: Mono, from: NodeId, id: LeaseId, core: &mut Core<impl Probe>) {
        let (Some(lease), Some(length)) = (core.options.lease, core.options.grant_length()) else {
            return;
        };
        let is_new = Some(id) > self.latest;
        let is_leader = id.ballot.node == from && core.follows(id.ballot);
        if !is_new || !is_leader || !core.members.is_voter() {
            return;
        }
        self.latest = Some(id);
        self.until = self.until.max(now + lease);
        core.send_control(Destination::One(from), Control::LeaseGrant { id, length });
    }

    /// Ends the grant, if its holder has given up all requests up to the one that was granted.
    /// Returns whether it has. `highest` is the highest ballot that this replica has seen.
    pub fn release(
        &mut self,
        from: NodeId,
        id: LeaseId,
        highest: Ballot,
        probe: &mut impl Probe,
    ) -> bool {
        // Only a ballot that this replica has seen may raise `latest`, or one message could block
        // all later grants.
        if id.ballot.node != from || id.ballot > highest {
            return false;
        }
        let is_current = Some(id) >= self.latest;
        let ends = probe.flip(Bug::StaleReleaseVoidsGrant, is_current, true);
        if ends {
            self.latest = self.latest.max(Some(id));
            self.until = Mono(0);
        }
        ends
    }

    /// Whether a grant keeps this replica from promising `ballot` to a peer now.
    pub fn withholds(&self, now: Mono, ballot: Ballot, core: &mut Core<impl Probe>) -> bool {
        let is_bound = now < self.bound_until(ballot.node);
        let withholds = is_bound && ballot >= core.promised();
        if withholds {
            core.probe.fact(|| Fact::PromiseWithheld(ballot));
        }
        core.flip(Bug::PromiseDuringGrantedLease, withholds, false)
    }

    /// Keeps a prepare that this replica [withholds](Self::withholds) its promise from.
    pub const fn defer_prepare(&mut self, now: Mono, ballot: Ballot, from: Slot) {
        self.withheld_prepare = Some((ballot, from, now));
    }

    /// Returns the deferred prepare, unless its campaign may have timed out.
    ///
    /// A release comes with the holder's resignation, which shortens the election timers. A rival could
    /// therefore win before the candidate retransmits.
    pub fn take_prepare(&mut self, now: Mono, core: &Core<impl Probe>) -> Option<(Ballot, Slot)> {
        let (ballot, from, arrived) = self.withheld_prepare.take()?;
        let is_open = ballot > core.promised() && now - arrived < core.config.election_min;
        is_open.then_some((ballot, from))
    }

    /// Whether phase 1 of this replica's own `ballot` has to wait for a grant to end.
    ///
    /// The replica has promised `ballot`, so it renews no grant, and rejects the holder's next
    /// heartbeat. A holder that hears this resigns and releases its grantors.
    pub fn delays(&mut self, now: Mono, ballot: Ballot, probe: &mut impl Probe) -> bool {
        let is_bound = now < self.bound_until(ballot.node);
        let delays = probe.flip(Bug::CandidateIgnoresOwnGrant, is_bound, false);
        if delays {
            probe.fact(|| Fact::PromiseWithheld(ballot));
        }
        self.delayed_campaign = delays.then_some(ballot);
        delays
    }

    /// Whether this replica is a candidate whose phase 1 waits for a grant to end.
    pub fn is_campaign_delayed(&self, core: &Core<impl Probe>) -> bool {
        self.delayed_campaign.map(ElectionState::Campaigning) == Some(core.elector.state())
    }

    /// Asserts that no grant binds a replica whose promise for `ballot` is about to count.
    pub fn assert_unbound(&self, now: Mono, ballot: Ballot, probe: &impl Probe) {
        contract!(
            probe,
            NoPromiseDuringAGrant,
            now >= self.bound_until(ballot.node),
            "the replica promises ballot {ballot} although it has granted a lease to another replica"
        );
    }
}
