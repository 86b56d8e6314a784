//! Graceful leadership transfer (Raft thesis 3.10).
//!
//! The leader stops taking commands, and commits those that it has taken. It then sends its commit
//! index to the target, which catches up to it and campaigns without a pre-vote. The campaign is an
//! ordinary phase 1, so safety does not depend on anything here.

use super::Replica;
use crate::bugs::Bug;
use crate::contract;
use crate::control::Control;
use crate::effects::{Destination, Effects};
use crate::event::Event;
use crate::ids::{Ballot, NodeId, Slot};
use crate::leadership::{TransferError, TransferOutcome};
use crate::notification::Notification;
use crate::probe::Probe;
use crate::status::PeerHealth;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Now};

/// A period in which the leader takes no commands because it is handing over.
#[derive(Clone, Copy, Hash, Debug)]
pub(super) struct Transfer {
    /// The voter that should take over. `None` if the leader only waits for its last command.
    pub(super) target: Option<NodeId>,
    /// When the leader gives up.
    until: Mono,
    /// The earliest time for the next [`Control::TakeOver`].
    send_at: Mono,
    /// Whether the leader has taken its last command, and so resigns instead of giving up.
    is_final: bool,
}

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
        if self.elector.leads().is_none() {
            let hint = self.elector.leader();
            return Err(TransferError::NotLeader { hint });
        }
        if let Some(transfer) = self.transfer {
            let current = transfer.target.ok_or(TransferError::NoSuccessor)?;
            let is_repeated = target.is_none_or(|target| target == current);
            return is_repeated
                .then_some(current)
                .ok_or(TransferError::InProgress(current));
        }
        let target = target.or_else(|| self.best_successor(now));
        let target = target.ok_or(TransferError::NoSuccessor)?;
        self.check_successor(now, target)?;
        self.start_transfer(now, Some(target));
        Ok(target)
    }

    /// Checks that this leader can hand over to `target`.
    pub(super) fn check_successor(&self, now: Mono, target: NodeId) -> Result<(), TransferError> {
        let voters = &self.members.current().voters;
        if !self.options.has_controls() {
            Err(TransferError::Unsupported)
        } else if target == self.config.node {
            Err(TransferError::AlreadyLeader)
        } else if !voters.iter().any(|voter| voter.node == target) {
            Err(TransferError::NotAVoter(target))
        } else if self.proposed_change().is_some() {
            Err(TransferError::Reconfiguring)
        } else if !self.profiles.may_lead(target) {
            Err(TransferError::Vetoed(target))
        } else if !self.peer_answers(now, target) {
            Err(TransferError::Unreachable(target))
        } else {
            Ok(())
        }
    }

    /// The best voter to hand over to: by health, then by priority, then by commit index.
    pub(super) fn best_successor(&self, now: Mono) -> Option<NodeId> {
        let rank = |peer: &NodeId| {
            let keeps_up = self.peer_health(now, *peer) == PeerHealth::Healthy;
            let is_healthy = keeps_up && self.profiles.of(*peer).is_none_or(|it| it.is_healthy);
            let commit_index = self.peer_progress(now, *peer).map(|it| it.commit_index);
            (is_healthy, self.profiles.priority(*peer), commit_index)
        };
        let voters = self.members.current().voter_nodes().ascending();
        voters
            .filter(|peer| self.peer_answers(now, *peer) && self.profiles.may_lead(*peer))
            .max_by_key(rank)
    }

    pub(super) fn start_transfer(&mut self, now: Mono, target: Option<NodeId>) {
        let timeout = self.options.transfer_timeout;
        if let Some(target) = target {
            self.statistics.0.transfers += 1;
            self.probe.event(|| Event::TransferStarted(target));
        }
        self.transfer = Some(Transfer {
            target,
            until: now + timeout.unwrap_or(self.config.election_max.twice()),
            send_at: now,
            is_final: false,
        });
        self.advance_transfer(now);
    }

    /// Takes no further command at this ballot, and hands over if a voter can take over.
    pub(super) fn start_final_transfer(&mut self, now: Mono) {
        if self.transfer.is_none() {
            let target = self.best_successor(now);
            let target = target.filter(|target| self.check_successor(now, *target).is_ok());
            self.start_transfer(now, target);
        }
        if let Some(transfer) = &mut self.transfer {
            transfer.is_final = true;
        }
    }

    /// Tells the target to campaign, once every command that the leader has taken is committed.
    #[inline]
    pub(super) fn advance_transfer(&mut self, now: Mono) {
        if let Some(transfer) = self.transfer {
            self.advance_running_transfer(now, transfer);
        }
    }

    #[cold]
    fn advance_running_transfer(&mut self, now: Mono, mut transfer: Transfer) {
        let chosen_below = self.learner.chosen_below();
        let is_drained = self.proposer.queued() == 0 && self.proposer.next() == Some(chosen_below);
        if let Some(ballot) = self.elector.leads().filter(|_| is_drained) {
            match transfer.target {
                None => transfer.until = now,
                Some(target) if now >= transfer.send_at => {
                    transfer.send_at = now + self.config.retransmit;
                    self.give_up_lease(transfer.until);
                    let take_over = Control::TakeOver {
                        ballot,
                        chosen_below,
                    };
                    self.send_control(Destination::One(target), take_over);
                }
                Some(_) => {}
            }
        }
        self.transfer = Some(transfer);
        if transfer.send_at > now {
            self.schedule_upkeep(transfer.send_at);
        }
        if self.flip(Bug::TransferNeverTimesOut, true, false) {
            self.schedule_upkeep(transfer.until);
        }
    }

    /// Gives up the transfer if its time is over.
    pub(super) fn expire_transfer(&mut self, now: Mono, fx: &mut Effects) {
        let Some(transfer) = self.transfer else {
            return;
        };
        if !self.flip(Bug::TransferNeverTimesOut, now >= transfer.until, false) {
            return;
        }
        if transfer.target.is_some() {
            self.statistics.0.transfer_timeouts += 1;
            self.probe.event(|| Event::TransferTimedOut);
        }
        self.end_transfer(TransferOutcome::TimedOut);
        if transfer.is_final {
            self.resign(now, fx);
        }
    }

    /// Ends the transfer, if there is one, because the leader steps down.
    pub(super) fn end_transfer_on_step_down(&mut self) {
        let target = self.transfer.and_then(|transfer| transfer.target);
        self.end_transfer(if target == Some(self.highest_ballot.node) {
            TransferOutcome::HandedOver
        } else {
            TransferOutcome::SteppedDown
        });
    }

    fn end_transfer(&mut self, outcome: TransferOutcome) {
        if let Some(target) = self.transfer.take().and_then(|transfer| transfer.target) {
            self.notify(Notification::TransferEnded { target, outcome });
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
            && self.elector.followed() == Some(ballot)
            && ballot.era() == self.members.era();
        if !is_current || !self.is_fit_to_lead(now) {
            return;
        }
        self.on_leader_commit_index(now, from, ballot, chosen_below, fx);
        if self.learner.chosen_below() >= chosen_below {
            self.campaign(now, self.next_ballot(), fx);
        }
    }

    /// Asserts that only a leader transfers, and that the timer will end the transfer.
    pub(super) fn assert_transfer_invariants(&self) {
        let Some(transfer) = self.transfer else {
            return;
        };
        let state = self.elector.state();
        contract!(
            self.probe,
            OnlyLeaderTransfers,
            self.elector.leads().is_some(),
            "the replica {state}, but its leadership transfer has not ended"
        );
        contract!(
            self.probe,
            TransferHasATimeout,
            self.upkeep_at.is_some_and(|at| at <= transfer.until),
            "a leadership transfer should end at {:?}, but no timer is set for that",
            transfer.until
        );
    }
}
