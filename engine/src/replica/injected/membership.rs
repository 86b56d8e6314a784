//! The hooks of the bugs in membership changes.

use std::sync::Arc;

use crate::bugs::Bug;
use crate::effects::Effects;
use crate::ids::{Ballot, Era, NodeSet};
use crate::membership::{Generation, Membership, MembershipChange, Standing};
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::replica::Replica;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Distorts the standing and the quorum that the replica has just derived from a membership.
    pub(in crate::replica) fn bug_members(&mut self) {
        let (me, current) = (self.config.node, self.members.current().clone());
        let replaces_voter = current.voter_nodes().contains(me) && !self.members.is_voter();
        if self.flip(Bug::ReaddedIdReusesProgress, false, replaces_voter) {
            self.members.standing = Standing::Voter;
        }
        let mut quorum = self.members.quorum().clone();
        let has_learners = !current.learners.is_empty();
        if self.flip(Bug::LearnerCountsInQuorum, false, has_learners) {
            quorum = quorum.bug_also_counting(current.nodes());
        }
        self.members.quorum = quorum.bug_half_is_a_quorum(&mut self.probe);
    }

    /// Mishandles the start of an era. `old_quorum` is that of the era that has ended.
    pub(in crate::replica) fn bug_era_start(
        &mut self,
        now: Mono,
        old_quorum: Quorum,
        was_leader: bool,
        fx: &mut Effects,
    ) {
        let differs = old_quorum != *self.members.quorum();
        if self.flip(Bug::ConfigAppliedLate, false, differs) {
            self.members.quorum = old_quorum;
        }
        let removed_itself = was_leader && self.members.standing == Standing::Leaving;
        if self.flip(Bug::RemovedLeaderCountsItself, false, removed_itself) {
            let me = NodeSet::from_iter([self.config.node]);
            self.members.standing = Standing::Voter;
            self.members.quorum = self.members.quorum().clone().bug_also_counting(me);
        }
        if self.flip(Bug::RemovedLeaderLeavesSilently, false, removed_itself) {
            self.dismiss(now, fx);
        }
    }

    /// Makes a new leader use the quorum of its era, which its campaign did not.
    pub(in crate::replica) fn bug_config_applied_late(&mut self) {
        if self.flip(Bug::ConfigAppliedLate, false, self.members.era() > Era(1)) {
            self.members.quorum = Quorum::majority_of(self.members.current().voter_nodes());
        }
    }

    /// Changes the quorum as soon as the leader proposes the stop that installs `next`.
    pub(in crate::replica) fn bug_quorum_changes_early(&mut self, next: &Membership) {
        let (old, new) = (self.members.current().voter_nodes(), next.voter_nodes());
        if self.flip(Bug::AlphaWindowIgnored, false, old != new) {
            self.members.quorum = Quorum::majority_of(new);
        }
        if self.flip(Bug::QuorumOverUnion, false, old != old.union(new)) {
            self.members.quorum = Quorum::majority_of(old.union(new));
        }
    }

    /// Proposes `change` behind the undecided stop of another change.
    pub(in crate::replica) fn bug_second_config_before_first_commits(
        &mut self,
        now: Mono,
        change: &MembershipChange,
        fx: &mut Effects,
    ) {
        if self.flip(Bug::SecondConfigBeforeFirstCommits, false, true) {
            self.propose_change(now, |old, slot| old.changed(change, slot), fx);
        }
    }

    /// Forgets the members that keep the cluster version from being raised.
    pub(in crate::replica) fn bug_raise_ignores_old_members(&mut self, not_upgraded: &mut NodeSet) {
        if self.flip(Bug::RaiseIgnoresOldMembers, false, !not_upgraded.is_empty()) {
            *not_upgraded = NodeSet::default();
        }
    }

    /// Whether a replica that was told to leave ignores a message.
    #[inline]
    pub(in crate::replica) fn bug_removed_leader_leaves_silently(&mut self) -> bool {
        let is_dismissed = self.eras.is_dismissed;
        self.flip(Bug::RemovedLeaderLeavesSilently, false, is_dismissed)
    }

    /// Makes a removed replica campaign without a pre-vote.
    pub(in crate::replica) fn bug_removed_node_keeps_campaigning(
        &mut self,
        now: Mono,
        ballot: Ballot,
        fx: &mut Effects,
    ) {
        let is_removed = self.members.standing == Standing::Leaving;
        if self.flip(Bug::RemovedNodeKeepsCampaigning, false, is_removed) {
            self.start_campaign(now, ballot, fx);
        }
    }

    /// Distorts the membership of a snapshot that has just replaced the applied state.
    pub(in crate::replica) fn bug_installed_membership(&mut self) {
        let Some(installed) = self.executor.membership().cloned() else {
            return;
        };
        let local = self.members.current().clone();
        let is_replaced = local.era() > Era::FOUNDING && local != installed;
        if self.flip(Bug::SnapshotKeepsPhantomConfig, false, is_replaced) {
            self.executor.set_membership(local);
        }
        let epoch = self.executor.applied_below().0;
        if self.flip(
            Bug::ConfigEpochFromSnapshotIndex,
            false,
            epoch > installed.epoch,
        ) {
            let inflated = Membership {
                epoch,
                ..Membership::clone(&installed)
            };
            self.executor.set_membership(Arc::new(inflated));
        }
    }

    /// Whether the node reports a promise as durable without writing it.
    #[inline]
    pub(crate) fn bug_uninitialized_member_forgets_promise(&mut self) -> bool {
        let is_new = self.members.me().generation != Generation::FOUNDER;
        let has_no_snapshot = self.chosen_log.first().0 == 0;
        self.flip(
            Bug::UninitializedMemberForgetsPromise,
            false,
            is_new && has_no_snapshot,
        )
    }
}
