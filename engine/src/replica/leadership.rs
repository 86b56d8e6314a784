//! Leadership transfers, on request or to a preferred voter, and the policies behind them.

pub(super) mod handover;
pub(super) mod profiles;

use super::prelude::*;
use super::{Replica, SLOW_DISK_TIMEOUTS};
use crate::leadership::{Policy, PolicyError, TransferError};

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Starts a leadership transfer. See
    /// [`Node::transfer_leadership`](crate::node::Node::transfer_leadership).
    ///
    /// # Errors
    /// If this replica is not the leader, or the target cannot take over.
    pub fn transfer_leadership(
        &mut self,
        now: Now,
        target: Option<NodeId>,
    ) -> Result<NodeId, TransferError> {
        let now = now.mono;
        if self.core.leads().is_none() {
            let hint = self.core.elector.leader();
            return Err(TransferError::NotLeader { hint });
        }
        if self.handover.is_running() {
            let current = self.handover.target().ok_or(TransferError::NoSuccessor)?;
            let is_repeated = target.is_none_or(|target| target == current);
            return is_repeated
                .then_some(current)
                .ok_or(TransferError::InProgress(current));
        }
        let target = target.or_else(|| self.best_successor(now));
        let target = target.ok_or(TransferError::NoSuccessor)?;
        self.check_successor(now, target)?;
        self.handover.start(now, Some(target), &mut self.core);
        self.advance_handover(now);
        Ok(target)
    }

    /// Sends a heartbeat if a transfer waits for its target, which then learns what it lacks.
    pub(crate) fn hasten_successor(&mut self, now: Mono, fx: &mut Effects) {
        if !self.handover.is_draining() {
            self.heartbeat(now, fx);
        }
    }

    /// Replaces the policy. See [`Node::set_policy`](crate::node::Node::set_policy).
    ///
    /// # Errors
    /// If the policy is invalid.
    pub fn set_policy(&mut self, now: Now, policy: Policy) -> Result<(), PolicyError> {
        policy.validate()?;
        if self.profiles.set_policy(now.mono, policy, &mut self.core) {
            self.announce_profile_if_due(now.mono);
        }
        Ok(())
    }

    fn best_successor(&self, now: Mono) -> Option<NodeId> {
        let voters = self.core.members.current().voter_nodes();
        let best = |voters| self.profiles.best(now, voters, &self.followers, &self.core);
        let (short, _) = self.peers_without_room();
        best(
            voters
                .ascending()
                .filter(|it| !short.contains(*it))
                .collect(),
        )
        .or_else(|| best(voters))
    }

    /// Checks that this leader can hand over to `target`.
    fn check_successor(&self, now: Mono, target: NodeId) -> Result<(), TransferError> {
        let voters = &self.core.members.current().voters;
        if !self.core.options.has_controls() {
            Err(TransferError::Unsupported)
        } else if target == self.core.config.node {
            Err(TransferError::AlreadyLeader)
        } else if !voters.iter().any(|voter| voter.node == target) {
            Err(TransferError::NotAVoter(target))
        } else if self.changes.proposed().is_some() {
            Err(TransferError::Reconfiguring)
        } else if !self.profiles.may_lead(target) {
            Err(TransferError::Vetoed(target))
        } else if !self.followers.answers(now, target, &self.core) {
            Err(TransferError::Unreachable(target))
        } else {
            Ok(())
        }
    }

    /// Takes no further command at this ballot, and hands over if a voter can take over.
    pub(super) fn start_final_transfer(&mut self, now: Mono) {
        if !self.handover.is_running() {
            let target = self.best_successor(now);
            let target = target.filter(|target| self.check_successor(now, *target).is_ok());
            self.handover.start(now, target, &mut self.core);
        }
        self.handover.make_final();
        self.advance_handover(now);
    }

    #[inline]
    pub(super) fn advance_handover(&mut self, now: Mono) {
        if self.handover.is_running() {
            self.handover
                .advance(now, &self.followers, &mut self.lease, &mut self.core);
        }
    }

    /// Names the first candidate of an era with these `voters`, if this replica leads and is not among them.
    pub(super) fn name_successor(&mut self, now: Mono, voters: NodeSet) {
        let is_leaving =
            !voters.contains(self.core.config.node) && self.core.options.has_controls();
        let Some(ballot) = self.core.leads().filter(|_| is_leaving) else {
            return;
        };
        if let Some(target) = self.profiles.best(now, voters, &self.followers, &self.core) {
            let chosen_below = self.applied();
            self.core.send_control(
                Destination::One(target),
                Control::TakeOver {
                    ballot,
                    chosen_below,
                },
            );
        }
    }

    /// Handles the request of the leader of `ballot` to take over. A target that lags catches up,
    /// and campaigns when the request is retransmitted.
    pub(super) fn on_take_over(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        chosen_below: Slot,
        fx: &mut Effects,
    ) {
        let is_current = ballot.node == from
            && self.core.elector.followed() == Some(ballot)
            && ballot.era() == self.core.members.era();
        if !is_current || !self.is_fit_to_lead(now) {
            return;
        }
        self.handover.offered_by = Some(ballot);
        self.on_leader_commit_index(now, from, ballot, chosen_below, fx);
        if self.core.chosen_below() >= chosen_below && ballot.era() == self.core.members.era() {
            self.campaign(now, self.ballots.next(&self.core), fx);
        }
    }

    /// Whether this replica's log, disk and state would let it serve as a leader.
    fn is_fit_to_lead(&mut self, now: Mono) -> bool {
        !self.repair.is_running()
            && !self.lacks_space()
            && !self.digests.is_disputed()
            && !self.disk_hangs(now, SLOW_DISK_TIMEOUTS)
    }

    pub(super) fn announce_profile_if_due(&mut self, now: Mono) {
        if self.profiles.take_due(now, &mut self.core) {
            let is_healthy = self.is_fit_to_lead(now);
            self.profiles.announce(is_healthy, &mut self.core);
            self.consider_handover(now);
        }
    }

    /// Starts a transfer if another voter should lead. Called for each profile sent or received.
    pub(super) fn consider_handover(&mut self, now: Mono) {
        let mut node = None;
        if self.core.leads().is_some() && !self.handover.is_running() {
            let core = &mut self.core;
            node = self.profiles.preferred(now, &self.followers, core);
            if node.is_none() && !core.options.policy.may_lead {
                node = self.best_successor(now);
            }
        }
        let node = node.filter(|node| self.check_successor(now, *node).is_ok());
        let (handover, core) = (&mut self.handover, &mut self.core);
        if handover.preference.is_due(now, node, &self.profiles, core) {
            handover.start(now, node, core);
            self.advance_handover(now);
        }
    }
}
