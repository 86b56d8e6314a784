//! The hooks of the [injected bugs](crate::bugs) that involve several components. The others are
//! with their component. Each [`Bug`] describes its behaviour.

use std::sync::Arc;

use super::Replica;
use super::membership::members::Members;
use super::prelude::*;
use super::reads::leader_reads::Reader;
use crate::membership::MembershipChange;
use crate::rng::TimeoutRng;
use crate::sorted::SortedDeque;

/// Draws the per-replica number with which bugs imitate hash-order nondeterminism.
pub(crate) fn draw_salt(rng: &mut TimeoutRng) -> u64 {
    rng.between(Span(0), Span(u64::MAX - 1)).0
}

/// Forgets the members that keep the cluster version from being raised.
pub(crate) fn bug_raise_ignores_old_members(not_upgraded: &mut NodeSet, probe: &mut impl Probe) {
    if probe.flip(Bug::RaiseIgnoresOldMembers, false, !not_upgraded.is_empty()) {
        *not_upgraded = NodeSet::default();
    }
}

/// Replaces the compacted start of the log with no-ops when no snapshot is left to cover it.
#[inline]
pub(crate) fn bug_corrupt_snapshot_means_empty(
    start: Slot,
    prefix: &mut SortedDeque<Slot, Value>,
    probe: &mut impl Probe,
) {
    let first = prefix.first().map_or(start, |(first, _)| first);
    if probe.flip(Bug::CorruptSnapshotMeansEmpty, false, first > start) {
        for slot in (start.0..first.0).map(Slot) {
            prefix.insert(slot, Value::noop());
        }
    }
}

#[inline]
pub(crate) fn bug_replay_keeps_first_record(
    prefix: &SortedDeque<Slot, Value>,
    slot: Slot,
    value: &Value,
    probe: &mut impl Probe,
) -> bool {
    let differs = || prefix.get(slot).is_some_and(|earlier| earlier != value);
    probe.flip_with(Bug::ReplayKeepsFirstRecord, false, differs)
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Short for [`Probe::flip`], so that a guard fits on one line.
    #[inline(always)]
    pub(super) fn flip(&mut self, bug: Bug, correct: bool, buggy: bool) -> bool {
        self.core.flip(bug, correct, buggy)
    }

    /// Whether a replica that was told to leave ignores a message.
    #[inline]
    pub(super) fn bug_removed_leader_leaves_silently(&mut self) -> bool {
        let is_dismissed = self.eras.is_dismissed();
        self.flip(Bug::RemovedLeaderLeavesSilently, false, is_dismissed)
    }

    #[inline]
    pub(super) fn bug_read_index_unconfirmed(&mut self, reader: &Reader, has_lease: bool) -> bool {
        let is_peer =
            matches!(reader, Reader::Replica { node, .. } if *node != self.core.config.node);
        let is_recovered = self.core.recovered_end() <= Some(self.applied());
        has_lease || self.flip(Bug::ReadIndexUnconfirmed, false, is_peer && is_recovered)
    }

    /// Mishandles the start of an era that follows that of `old`.
    pub(super) fn bug_era_start(&mut self, now: Mono, old: &Members, led: bool, fx: &mut Effects) {
        let core = &mut self.core;
        let removed_itself = core.members.bug_era_start(old, led, &mut core.probe);
        if self.flip(Bug::RemovedLeaderLeavesSilently, false, removed_itself) {
            self.dismiss(now, fx);
        }
    }

    /// Proposes `change` behind the undecided stop of another change.
    pub(super) fn bug_second_config_before_first_commits(
        &mut self,
        now: Mono,
        change: &MembershipChange,
        fx: &mut Effects,
    ) {
        if self.flip(Bug::SecondConfigBeforeFirstCommits, false, true)
            && let Some(slot) = self.core.proposer.next()
        {
            self.propose_change(now, self.core.members.current().changed(change, slot), fx);
        }
    }

    /// Makes a removed replica campaign without a pre-vote.
    pub(super) fn bug_removed_campaigns(&mut self, now: Mono, ballot: Ballot, fx: &mut Effects) {
        let is_removed = self.core.members.standing() == Standing::Leaving;
        if self.flip(Bug::RemovedNodeKeepsCampaigning, false, is_removed) {
            self.ballots.campaign(now, ballot, &mut self.core, fx);
        }
    }

    /// Distorts the membership of a snapshot that has just replaced the applied state.
    pub(super) fn bug_installed_membership(&mut self) {
        let Some(installed) = self.executor.membership().cloned() else {
            return;
        };
        let local = self.core.members.current().clone();
        let is_replaced = local.era() > Era::FOUNDING && local != installed;
        if self.flip(Bug::SnapshotKeepsPhantomConfig, false, is_replaced) {
            self.executor.set_membership(local);
        }
        let epoch = self.applied().0;
        let is_higher = epoch > installed.epoch;
        if self.flip(Bug::ConfigEpochFromSnapshotIndex, false, is_higher) {
            let inflated = Membership {
                epoch,
                ..Membership::clone(&installed)
            };
            self.executor.set_membership(Arc::new(inflated));
        }
    }

    #[inline]
    pub(super) fn bug_skip_phase1_if_was_leader(
        &mut self,
        now: Mono,
        ballot: Ballot,
        from: Slot,
        fx: &mut Effects,
    ) -> bool {
        let has_led = self.ballots.last_led().is_some();
        if !self.flip(Bug::SkipPhase1IfWasLeader, false, has_led) {
            return false;
        }
        let next = self.core.acceptor.end().max(from);
        self.core.proposer.lead_without_phase1(ballot, next);
        self.become_leader(now, ballot, fx);
        true
    }

    #[inline]
    pub(super) fn bug_commit_on_nack(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        fx: &mut Effects,
    ) {
        if self.core.leads().is_some() && self.flip(Bug::CommitOnNack, false, true) {
            let end = self.core.proposer.next().unwrap_or_default();
            let open: Vec<Slot> = (self.core.chosen_below().0..end.0).map(Slot).collect();
            self.on_accepted(now, from, ballot, &open, fx);
        }
    }

    #[inline]
    pub(super) fn bug_commit_reapplies(&mut self, now: Mono, below: Slot, fx: &mut Effects) {
        let is_repeated = below == self.core.chosen_below() && below > Slot(0);
        if self.flip(Bug::CommitRedeliveryReapplies, false, is_repeated) {
            let last = Slot(below.0 - 1);
            if let Some(value) = self.core.chosen_log.get(last).cloned() {
                self.apply(now, last, &value, fx);
            }
        }
    }
}
