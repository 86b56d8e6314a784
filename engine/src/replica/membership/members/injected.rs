//! Injected bugs in the standing and the quorum that a replica derives from a membership.

use super::Members;
use crate::quorum::Quorum;
use crate::replica::prelude::*;

impl Members {
    /// Distorts the standing and the quorum that the replica has just derived from a membership.
    pub fn bug_members(&mut self, probe: &mut impl Probe) {
        let (me, current) = (self.me.node, self.current().clone());
        let replaces_voter = current.voter_nodes().contains(me) && !self.is_voter();
        if probe.flip(Bug::ReaddedIdReusesProgress, false, replaces_voter) {
            self.standing = Standing::Voter;
        }
        let mut quorum = self.quorum().clone();
        let has_learners = !current.learners.is_empty();
        if probe.flip(Bug::LearnerCountsInQuorum, false, has_learners) {
            quorum = quorum.bug_also_counting(current.nodes());
        }
        self.quorum = quorum.bug_half_is_a_quorum(probe);
    }

    /// Mishandles the start of an era that follows that of `old`. Returns whether the leader has
    /// removed itself.
    pub fn bug_era_start(&mut self, old: &Members, led: bool, probe: &mut impl Probe) -> bool {
        let differs = old.quorum != self.quorum;
        if probe.flip(Bug::ConfigAppliedLate, false, differs) {
            self.quorum = old.quorum.clone();
        }
        let removed_itself = led && self.standing() == Standing::Leaving;
        if probe.flip(Bug::RemovedLeaderCountsItself, false, removed_itself) {
            let me = NodeSet::from_iter([self.me.node]);
            self.standing = Standing::Voter;
            self.quorum = self.quorum().clone().bug_also_counting(me);
        }
        removed_itself
    }

    /// Makes a new leader use the quorum of its era, which its campaign did not.
    pub fn bug_config_applied_late(&mut self, probe: &mut impl Probe) {
        if probe.flip(Bug::ConfigAppliedLate, false, self.era() > Era(1)) {
            self.quorum = Quorum::majority_of(self.current().voter_nodes());
        }
    }

    /// Changes the quorum as soon as the leader proposes the stop that installs `next`.
    pub fn bug_quorum_changes_early(&mut self, next: &Membership, probe: &mut impl Probe) {
        let (old, new) = (self.current().voter_nodes(), next.voter_nodes());
        if probe.flip(Bug::AlphaWindowIgnored, false, old != new) {
            self.quorum = Quorum::majority_of(new);
        }
        if probe.flip(Bug::QuorumOverUnion, false, old != old.union(new)) {
            self.quorum = Quorum::majority_of(old.union(new));
        }
    }
}
