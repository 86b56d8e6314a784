//! The leader's side of phase 2: sending accepts, counting acknowledgements and retransmitting.

use super::Replica;
use crate::bugs::Bug;
use crate::command::Value;
use crate::contract;
use crate::contract::OrNothing;
use crate::effects::{Destination, Effects};
use crate::ids::{Ballot, NodeId, Slot};
use crate::message::Message;
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Proposes `value` in `slot` to all acceptors, including the leader's own.
    pub(super) fn propose(&mut self, now: Mono, slot: Slot, value: Value, fx: &mut Effects) {
        let Some(ballot) = self.elector.leads() else {
            return;
        };
        contract!(
            self.probe,
            ProposalsAboveChosen,
            !self.learner.is_chosen(slot),
            "the leader proposed at ballot {ballot} in slot {slot}, which it knows to be chosen"
        );
        self.assert_leader_holds_promise(ballot);
        self.assert_not_behind_stop(slot);
        self.proposer
            .start(slot, value.clone(), now, &mut self.probe);
        let chosen_below = self.learner.chosen_below();
        let accept = Message::Accept {
            ballot,
            slot,
            value: value.clone(),
            chosen_below,
        };
        self.send_accept(slot, accept, fx);
        let me = self.config.node;
        self.process_accept(now, me, ballot, slot, value, fx);
        let cast = self.acceptor.accepted(slot).map(|cast| cast.ballot);
        contract!(
            self.probe,
            LeaderAcceptsItsProposal,
            cast == Some(ballot),
            "the leader proposed in slot {slot} at ballot {ballot}, but its own acceptor has \
             accepted {} there",
            OrNothing(cast)
        );
        self.bug_leader_self_ack_before_fsync(now, ballot, slot);
    }

    pub(super) fn on_accepted(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        slots: &[Slot],
        fx: &mut Effects,
    ) {
        if self.elector.leads() == Some(ballot) {
            self.elector.on_peer_reply(from, now);
            self.unanswered.on_accepted(from, slots);
        }
        self.bug_ack_run_fills_gaps(now, from, ballot, slots);
        for slot in slots {
            self.count_ack(now, from, ballot, *slot);
        }
        self.apply_chosen(now, fx);
    }

    /// Counts a durable accept of `voter`, and marks the slot as chosen if that completes a quorum.
    pub(super) fn count_ack(&mut self, now: Mono, voter: NodeId, ballot: Ballot, slot: Slot) {
        if self.elector.leads().is_none() || self.proposer.proposal(slot).is_none() {
            return;
        }
        if self
            .learner
            .on_ack(voter, ballot, slot, self.members.quorum(), &mut self.probe)
            && let Some(value) = self.proposer.proposal(slot).cloned()
        {
            self.learner.choose(slot, value, &mut self.probe);
            self.proposer.on_chosen(slot, now);
        }
    }

    /// Fills the window, first with the values recovered in phase 1 and then with new batches.
    pub(super) fn fill_window(&mut self, now: Mono, fx: &mut Effects) {
        while let Some((slot, value)) = self.proposer.next_recovered() {
            // Catch-up may have learned the slot without phase 1 reporting it as chosen.
            if !self.learner.is_chosen(slot) {
                self.propose(now, slot, value, fx);
            }
        }
        while let Some((slot, value)) = self.proposer.batch(now, &mut self.probe) {
            self.propose(now, slot, value, fx);
        }
    }

    /// Retransmits overdue accepts to the peers that have not acknowledged them and seem to lack
    /// them.
    pub(super) fn retransmit(&mut self, now: Mono, fx: &mut Effects) {
        let Some(ballot) = self.elector.leads() else {
            return;
        };
        let chosen_below = self.learner.chosen_below();
        for (slot, value) in self.proposer.overdue(now, &mut self.probe) {
            let voters = self.learner.acked_by(slot);
            let laggards = self.members.peers().filter(|peer| !voters.contains(*peer));
            let laggards = self.bug_retransmit_to_first_laggard(laggards);
            for peer in laggards {
                let is_lost = self.proposer.should_retransmit(slot, peer);
                if !self.flip(Bug::OverdueIsLost, is_lost, true) {
                    continue;
                }
                fx.sends.push((
                    Destination::One(peer),
                    Message::Accept {
                        ballot,
                        slot,
                        value: value.clone(),
                        chosen_below,
                    },
                ));
            }
        }
    }
}
