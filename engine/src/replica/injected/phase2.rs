//! Injected bugs in phase 2, in learning and applying chosen values, and in catch-up.

use std::iter::Take;

use crate::bugs::Bug;
use crate::codec::command::commands;
use crate::command::Value;
use crate::effects::{Destination, Effects};
use crate::ids::{Ballot, CommandPosition, NodeId, Slot};
use crate::message::Message;
use crate::probe::Probe;
use crate::replica::Replica;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    #[inline]
    pub(in crate::replica) fn bug_leader_self_ack_before_fsync(
        &mut self,
        now: Mono,
        ballot: Ballot,
        slot: Slot,
    ) {
        if self.flip(Bug::LeaderSelfAckBeforeFsync, false, true) {
            self.count_ack(now, self.config.node, ballot, slot);
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_ack_run_fills_gaps(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        slots: &[Slot],
    ) {
        let range = || match slots {
            [first, .., last] => first.0..last.0 + 1,
            _ => 0..0,
        };
        let has_gap = || range().end - range().start > slots.len() as u64;
        if self.probe.flip_with(Bug::AckRunFillsGaps, false, has_gap) {
            for slot in range().map(Slot) {
                self.count_ack(now, from, ballot, slot);
            }
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_commit_on_nack(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        fx: &mut Effects,
    ) {
        if self.elector.leads().is_some() && self.flip(Bug::CommitOnNack, false, true) {
            let end = self.proposer.next().unwrap_or_default();
            let open: Vec<Slot> = (self.learner.chosen_below().0..end.0).map(Slot).collect();
            self.on_accepted(now, from, ballot, &open, fx);
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_retransmit_to_first_laggard<I: Iterator + Clone>(
        &mut self,
        laggards: I,
    ) -> Take<I> {
        let stops_at = |(nth, _)| self.flip(Bug::RetransmitToFirstLaggard, false, nth > 0);
        let limit = laggards.clone().enumerate().position(stops_at);
        laggards.take(limit.unwrap_or(usize::MAX))
    }

    #[inline]
    pub(in crate::replica) fn bug_accept_in_chosen_slot_acked(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
        fx: &mut Effects,
    ) -> bool {
        let is_peer = from != self.config.node;
        if !self.flip(Bug::AcceptInChosenSlotAcked, false, is_peer) {
            return false;
        }
        let slots = vec![slot];
        fx.sends
            .push((Destination::One(from), Message::Accepted { ballot, slots }));
        true
    }

    #[inline]
    pub(in crate::replica) fn bug_accept_into_truncated_slot(&mut self, slot: Slot) {
        let first = self.chosen_log.first();
        if self.flip(Bug::AcceptIntoTruncatedSlot, false, slot < first) {
            panic!("slot {slot} is out of bounds: the compacted log starts at slot {first}");
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_gapped_accept_cumulative_ack(
        &mut self,
        ballot: Ballot,
        slots: &mut Vec<Slot>,
    ) {
        let first = slots.first().copied().unwrap_or_default();
        let earlier = (self.learner.chosen_below().0..first.0).map(Slot);
        let has_gap = || {
            let mut accepts = earlier.clone().map(|slot| self.acceptor.accepted(slot));
            accepts.any(|cast| cast.is_none_or(|cast| cast.ballot != ballot))
        };
        if self
            .probe
            .flip_with(Bug::GappedAcceptCumulativeAck, false, has_gap)
        {
            slots.splice(0..0, earlier);
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_commit_point_over_hole(&mut self, chosen_below: Slot) -> Slot {
        let end = self.learner.chosen_end().max(chosen_below);
        self.flip_slot(Bug::CommitPointOverHole, chosen_below, end)
    }

    #[inline]
    pub(in crate::replica) fn bug_commit_index_regresses(&mut self, below: Slot) {
        let is_lower = below < self.learner.chosen_below();
        if self.flip(Bug::CommitIndexRegresses, false, is_lower) {
            self.learner.resume(below, &mut self.probe);
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_commit_redelivery_reapplies(
        &mut self,
        now: Mono,
        below: Slot,
        fx: &mut Effects,
    ) {
        let is_repeated = below == self.learner.chosen_below() && below > Slot(0);
        if self.flip(Bug::CommitRedeliveryReapplies, false, is_repeated) {
            let last = Slot(below.0 - 1);
            if let Some(value) = self.chosen_log.get(last).cloned() {
                self.apply(now, last, &value, fx);
            }
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_commit_assert_on_regressed_peer(&mut self, below: Slot) {
        let end = self.learner.chosen_below();
        let lags_after_restart =
            || self.outbox.has_appended_nothing() && self.acceptor.accepted(end).is_none();
        if self
            .probe
            .flip_with(Bug::CommitAssertOnRegressedPeer, false, lags_after_restart)
        {
            panic!("the leader's commit index {below} is beyond the end of the local log at {end}");
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_learned_value_only_in_memory(
        &mut self,
        slot: Slot,
        is_logged: bool,
    ) -> bool {
        // The correct code does not log the value either in this case.
        if !is_logged && self.is_low_on_space() {
            return false;
        }
        let has_accept = || self.acceptor.accepted(slot).is_some();
        self.probe
            .flip_with(Bug::LearnedValueOnlyInMemory, is_logged, has_accept)
    }

    #[inline]
    pub(in crate::replica) fn bug_learned_slot_keeps_its_place(&mut self, slot: Slot) -> bool {
        let is_in_flight = || self.proposer.proposal(slot).is_some();
        self.probe
            .flip_with(Bug::LearnedSlotKeepsItsPlace, false, is_in_flight)
    }

    /// Fills the slots that [`Bug::CommitOverHole`] skipped with no-ops, so that the run can
    /// continue.
    #[inline]
    pub(in crate::replica) fn bug_pad_skipped_slots(&mut self, slot: Slot) {
        while self.chosen_log.end() < slot {
            let end = self.chosen_log.end();
            self.chosen_log.push(end, Value::noop(), &mut self.probe);
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_hash_order_leaks(
        &mut self,
        slot: Slot,
        value: &Value,
        fx: &mut Effects,
    ) -> bool {
        if !self.flip(Bug::HashOrderLeaks, false, self.executor.is_salted()) {
            return false;
        }
        let batch: Vec<_> = (0..=u16::MAX).zip(commands(value)).collect();
        for (index, command) in batch.into_iter().rev() {
            self.execute(CommandPosition { slot, index }, command, fx);
        }
        true
    }

    #[inline]
    pub(in crate::replica) fn bug_leader_below_truncation_stays(&mut self) -> bool {
        let lags = self.learner.chosen_below() < self.chosen_log.target();
        let is_lagging_leader = lags && self.elector.leads().is_some();
        self.flip(Bug::LeaderBelowTruncationStays, false, is_lagging_leader)
    }

    #[inline]
    pub(in crate::replica) fn bug_repair_from_undecided_copy(
        &mut self,
        first: Slot,
        values: &mut Vec<Value>,
    ) {
        let end = || Slot(first.0 + values.len() as u64);
        let has_undecided =
            || end() == self.chosen_log.end() && self.acceptor.accepted(end()).is_some();
        if self
            .probe
            .flip_with(Bug::RepairFromUndecidedCopy, false, has_undecided)
        {
            let accepts = (end().0..).map_while(|slot| self.acceptor.accepted(Slot(slot)));
            values.extend(accepts.map(|cast| cast.value.clone()));
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_late_catch_up_reply_shifted(
        &mut self,
        first: Slot,
        count: usize,
    ) -> Slot {
        let below = self.learner.chosen_below();
        let overlaps = first < below && below.since(first) < count as u64;
        if self.flip(Bug::LateCatchUpReplyShifted, false, overlaps) {
            below
        } else {
            first
        }
    }
}
