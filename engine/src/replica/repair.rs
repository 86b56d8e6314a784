//! Coming back with a damaged log, and becoming a voter again.
//!
//! A quorum may rest on a vote that is lost, so who has lost some is no witness: it votes for nothing,
//! promises nobody, and only learns what is chosen, as everybody who lags. Its promise is intact, so every
//! vote that may be lost was at that ballot or below. A leadership above was elected without this node:
//! whatever was chosen below that ballot, or ever can be, somebody of that quorum had voted for, and
//! phase 1 was told of it. Once this node knows all those slots to be chosen, nothing rests on its lost
//! votes any more. A snapshot then says what it knows, a new log begins behind it, and what is damaged
//! goes.
//!
//! Where the log goes on behind the damage it says itself which slots lost votes can have been for (`salvage`). When
//! all of them are chosen, any peer has the values that was not damaged at the same place. That takes no
//! leader, so a majority of damaged nodes can repair each other.
//!
//! (The question is that of Alagappan et al., *Protocol-Aware Recovery for Consensus-Based Storage*, FAST
//! '18: what is lost is not what never was.)

use super::Replica;
use super::lost::Lost;
use crate::bugs::Bug;
use crate::contract;
use crate::contract::OrNothing;
use crate::effects::Effects;
use crate::fact::Fact;
use crate::ids::{Ballot, Lsn, Slot};
use crate::outbox::AfterPromise;
use crate::probe::Probe;
use crate::state_machine::StateMachine;

impl<M: StateMachine, P: Probe> Replica<M, P> {
    /// The log was damaged. If what is lost was about slots that are chosen, they are all below `chosen`; what is left,
    /// and may not be in the snapshot that ends the repair, goes into the new log.
    pub(super) fn begin_repair(&mut self, chosen: Option<Slot>, fx: &mut Effects) {
        let is_open =
            self.acceptor.end().max(self.learner.chosen_end()) > self.learner.chosen_below();
        let rewrites = self.flip(Bug::OpenVotesGoWithTheLog, is_open, false);
        let last = rewrites.then(|| self.rewrite(fx)).flatten();
        self.lost = Some(Lost {
            at_most: self.acceptor.promised(),
            bound: chosen.map(|below| (Ballot::ZERO, below)),
            rewritten: last.unwrap_or(Lsn(0)),
        });
        if let Some((below, peer)) = chosen.zip(self.config.peers().next()) {
            self.librarian.hear_of(below, peer);
        }
    }

    /// The leader of this ballot, which is not deposed here, says where what it was told of ends.
    pub(super) fn repair(&mut self, ballot: Ballot, reported_below: Slot, fx: &mut Effects) {
        let Some(Lost { at_most, bound, .. }) = &mut self.lost else {
            return;
        };
        let counted = ballot <= *at_most;
        let probe = &mut self.probe;
        if probe.flip(Bug::RepairedByTheSameLeader, counted, false) {
            let unbound = bound.is_none();
            if probe.flip(Bug::RepairDeposesNobody, unbound, false) {
                self.depose(fx);
            }
            return;
        }
        // Each leadership above says enough. A later one was told of less when what was open before never
        // was chosen.
        if bound.is_none_or(|(_, end)| end > reported_below) {
            *bound = Some((ballot, reported_below));
        }
        self.close_repair(fx);
    }

    /// Begins the snapshot that ends a repair, once this node knows all that can rest on what it lost. For that it
    /// needs no leader: perhaps there is none before this node votes again.
    pub(super) fn close_repair(&mut self, fx: &mut Effects) {
        let Some(Lost {
            bound: Some((_, end)),
            rewritten,
            ..
        }) = self.lost
        else {
            return;
        };
        if !self.outbox.has_record(rewritten) {
            return;
        }
        let is_caught_up = self.executor.applied_below() >= end;
        let is_caught_up = self.bug_repair_ends_one_early(end, is_caught_up);
        if is_caught_up && !self.awaits_snapshot() {
            self.freeze(fx);
        }
    }

    /// The leader's quorum may have counted on this node. After a promise to nobody its next word is refused,
    /// and somebody is elected anew, without this node. So that no other can lead at that ballot, it is one
    /// of this node's; and in the same round if there is one, or the next leader might be refused as well.
    fn depose(&mut self, fx: &mut Effects) {
        let (promised, node) = (self.acceptor.promised(), self.config.node);
        let next = if node > promised.node {
            Ballot { node, ..promised }
        } else {
            promised.next_for(node)
        };
        if self.acceptor.on_prepare(next, &mut self.probe) {
            self.seen = self.seen.max(next);
            self.ask_for_promise(next, AfterPromise::Campaign, fx);
        }
    }

    /// The snapshot is durable with which the repair ends.
    pub(super) fn end_repair(&mut self) {
        let Some(Lost { bound, .. }) = self.lost.take() else {
            return;
        };
        let applied = self.executor.applied_below();
        contract!(
            self.probe,
            RepairCoversLostSlots,
            bound.is_some_and(|(_, end)| applied >= end),
            "the log repair ended at applied index {applied}, but the index that it had to reach \
             is {}",
            OrNothing(bound.map(|(_, end)| end))
        );
        if let Some((ballot, below)) = bound {
            self.probe.fact(|| Fact::Repaired { ballot, below });
        }
    }
}
