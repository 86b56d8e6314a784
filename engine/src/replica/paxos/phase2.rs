//! The steps of phase 2 and of catch-up that involve only the roles.

use crate::outbox::Ack;
use crate::replica::prelude::*;
use crate::replica::validate::SLOT_DISTANCE;

impl<P: Probe> Core<P> {
    #[inline]
    pub fn on_peer_commit_index(&mut self, below: Slot, peer: NodeId) {
        self.chosen_log.on_peer_commit_index(below, peer);
    }

    /// Counts a durable accept of `voter`, and marks the slot as chosen if that completes a quorum.
    pub fn count_ack(&mut self, now: Mono, voter: NodeId, ballot: Ballot, slot: Slot) {
        if self.leads().is_none() || self.proposer.proposal(slot).is_none() {
            return;
        }
        let (quorum, probe) = (self.members.quorum(), &mut self.probe);
        if self.learner.on_ack(voter, ballot, slot, quorum, probe)
            && let Some(value) = self.proposer.proposal(slot).cloned()
        {
            self.learner.choose(slot, value, probe);
            self.proposer.on_chosen(slot, now);
        }
    }

    /// Whether this replica has yet to learn that `slot` is chosen. If the slot is known to be
    /// chosen with a value other than `value`, the replica halts.
    pub fn is_newly_chosen(&self, slot: Slot, value: &Value, fx: &mut Effects) -> bool {
        if !self.learner.is_chosen(slot) {
            return true;
        }
        let known = self.chosen_log.get(slot).or(self.learner.unreleased(slot));
        let same = known.is_none_or(|known| known == value);
        contract!(
            self.probe,
            ChosenQuorumsMatchValue,
            same,
            "the replica learned two different chosen values for slot {slot}"
        );
        if !same {
            fx.halt = Some(Halt::TwoValuesChosen(slot));
        }
        false
    }

    /// Tells a proposer that `slot` is already chosen, unless it would reject the reply as too far ahead.
    pub fn send_chosen(&self, to: NodeId, slot: Slot, fx: &mut Effects) {
        if to == self.config.node || SLOT_DISTANCE.is_reached_by(slot.since(self.chosen_below())) {
            return;
        }
        let value = self.chosen_log.get(slot).or(self.learner.unreleased(slot));
        let values = value.cloned().into_iter().collect();
        // A compacted slot has no value, but the commit index shows the peer that it lags.
        fx.send(to, self.catch_up_reply(slot, values));
    }

    /// Acknowledges durable accepts, with a single message for each run of the same proposer and
    /// ballot.
    pub fn acknowledge(&mut self, now: Mono, acks: &[Ack], fx: &mut Effects) {
        for run in acks.chunk_by(|one, two| (one.to, one.ballot) == (two.to, two.ballot)) {
            let Some(Ack { to, ballot, .. }) = run.first().copied() else {
                continue;
            };
            safety_contract!(
                self.probe,
                AckNeedsDurablePromise,
                self.outbox.is_promise_durable(ballot),
                "accepts at ballot {ballot} are acknowledged before the promise of that ballot is \
                 durable"
            );
            if to == self.config.node {
                for ack in run {
                    self.count_ack(now, to, ballot, ack.slot);
                }
                continue;
            }
            let mut slots: Vec<Slot> = run.iter().map(|ack| ack.slot).collect();
            slots.sort_unstable();
            slots.dedup();
            self.bug_gapped_accept_cumulative_ack(ballot, &mut slots);
            for slot in &slots {
                contract!(
                    self.probe,
                    TwoBMessageHasVote,
                    self.has_durable_accept(*slot, ballot),
                    "the replica acknowledged slot {slot} at ballot {ballot} without a durable \
                     accept"
                );
            }
            fx.send(to, Message::Accepted { ballot, slots });
        }
    }

    /// Whether the replica's state is consistent with a durable accept of `slot` at `ballot`. The
    /// accept may since have been superseded, or dropped because the slot is committed.
    fn has_durable_accept(&self, slot: Slot, ballot: Ballot) -> bool {
        let vote = self.acceptor.accepted(slot);
        slot < self.chosen_below()
            || vote.is_some_and(|cast| {
                cast.ballot > ballot
                    || (cast.ballot == ballot && self.outbox.is_record_durable(cast.lsn))
            })
    }

    /// Retransmits overdue accepts to the peers that have not acknowledged them and seem to lack
    /// them.
    pub fn retransmit(&mut self, now: Mono, fx: &mut Effects) {
        let Some(ballot) = self.leads() else {
            return;
        };
        let chosen_below = self.chosen_below();
        for (slot, value) in self.proposer.overdue(now, &mut self.probe) {
            let voters = self.learner.acked_by(slot);
            let laggards = self.members.peers().filter(|peer| !voters.contains(*peer));
            let laggards = self.bug_retransmit_to_first_laggard(laggards);
            for peer in laggards {
                let is_lost = self.proposer.should_retransmit(slot, peer);
                if self.flip(Bug::OverdueIsLost, is_lost, true) {
                    let accept = Message::Accept {
                        ballot,
                        slot,
                        value: value.clone(),
                        chosen_below,
                    };
                    fx.send(peer, accept);
                }
            }
        }
    }

    pub fn reply_to_leader(&mut self, now: Mono, ballot: Ballot, round: u64, fx: &mut Effects) {
        self.elector.on_reply_sent(now);
        let reply = Message::HeartbeatReply {
            ballot,
            round,
            chosen_below: self.chosen_below(),
        };
        fx.send(ballot.node, reply);
    }

    /// Replies to a catch-up request with the chosen values from `slot` on.
    pub fn send_chosen_page(&mut self, from: NodeId, slot: Slot, fx: &mut Effects) {
        let mut values = self.chosen_log.page(slot, self.config.message_bytes);
        self.bug_repair_from_undecided_copy(slot, &mut values);
        contract!(
            self.probe,
            CatchUpReplyIsBounded,
            values.len() <= 1 || bytes_of(&values) <= u64::from(self.config.message_bytes),
            "a catch-up reply with {} values has {} bytes, above the limit of {}",
            values.len(),
            bytes_of(&values),
            self.config.message_bytes
        );
        if !values.is_empty() {
            fx.send(from, self.catch_up_reply(slot, values));
        }
    }

    fn catch_up_reply(&self, from: Slot, values: Vec<Value>) -> Message {
        Message::CatchUpReply {
            from,
            values,
            chosen_below: self.chosen_below(),
        }
    }
}

fn bytes_of(values: &[Value]) -> u64 {
    values.iter().map(|value| value.0.len() as u64).sum()
}
