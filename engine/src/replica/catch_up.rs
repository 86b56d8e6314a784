//! Catch-up: a lagging replica fetches chosen values from its peers.

use super::Replica;
use crate::bugs::Bug;
use crate::command::Value;
use crate::contract;
use crate::effects::{Destination, Effects};
use crate::ids::{NodeId, Slot};
use crate::message::Message;
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Requests the missing chosen values or the next snapshot chunk, unless a request is in
    /// flight.
    pub(super) fn request_catch_up(&mut self, now: Mono, fx: &mut Effects) {
        let from = self.learner.chosen_below();
        if from >= self.chosen_log.target() {
            return;
        }
        let peers = self.catch_up_sources().ascending();
        if !self.bug_leader_below_truncation_stays()
            && let Some(source) = self
                .chosen_log
                .start_request(now, peers.clone(), &mut self.probe)
        {
            let request = self.snapshots.next_request(from, peers.count());
            fx.sends.push((Destination::One(source), request));
        }
        let target = self.chosen_log.target();
        contract!(
            self.probe,
            LaggingReplicaCatchesUp,
            self.chosen_log.source().is_some(),
            "the commit index is {from} and a peer reported {target}, but no catch-up request is \
             in flight"
        );
    }

    /// Replies with the chosen values from `slot` on, or offers a snapshot if `slot` is compacted.
    pub(super) fn on_catch_up(&mut self, from: NodeId, slot: Slot, fx: &mut Effects) {
        if slot < self.chosen_log.first() {
            if self.flip(Bug::GapBelowTruncationIgnored, true, false) {
                self.offer_snapshot(from, fx);
            }
            return;
        }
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
            fx.sends.push((
                Destination::One(from),
                Message::CatchUpReply {
                    from: slot,
                    values,
                    chosen_below: self.learner.chosen_below(),
                },
            ));
        }
    }

    /// Learns the values of a catch-up reply, which start at slot `first`, and requests more.
    pub(super) fn on_catch_up_reply(
        &mut self,
        now: Mono,
        from: NodeId,
        first: Slot,
        values: Vec<Value>,
        chosen_below: Slot,
        fx: &mut Effects,
    ) {
        self.chosen_log.on_peer_commit_index(chosen_below, from);
        if self.is_backlog_full() {
            return;
        }
        let below = self.learner.chosen_below();
        let count = values.len();
        let mut slot = self.bug_late_catch_up_reply_shifted(first, count);
        for value in values {
            self.learn(now, slot, value, fx);
            slot = slot.next();
        }
        self.assert_backlog_bounded(count);
        let was_requested = self.chosen_log.awaits(from, first);
        if was_requested {
            self.chosen_log.measure_round_trip(now);
        }
        self.apply_chosen(now, fx);
        // A duplicate reply must not trigger a request, because the next request is already in
        // flight.
        let is_new = was_requested || self.learner.chosen_below() > below;
        if self.flip(Bug::QuestionsPileUp, is_new, true) {
            self.chosen_log.on_reply(from, chosen_below > slot);
        }
        self.request_catch_up(now, fx);
        if self.learner.chosen_below() > below {
            self.on_caught_up(now, fx);
        }
    }
}

fn bytes_of(values: &[Value]) -> u64 {
    values.iter().map(|value| value.0.len() as u64).sum()
}
