//! The acceptor's side of phase 2: accepting values, logging them, and acknowledging them once they
//! are durable.

use super::Replica;
use super::validate::MAX_SLOT_DISTANCE;
use crate::bugs::{Bug, return_if};
use crate::command::Value;
use crate::contract;
use crate::effects::{Destination, Effects};
use crate::ids::{Ballot, Lsn, NodeId, Slot};
use crate::message::Message;
use crate::outbox::{Ack, AfterPromise};
use crate::probe::Probe;
use crate::record::Record;
use crate::roles::acceptor::AcceptDecision;
use crate::safety_contract;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

/// The commit index is logged with the next record once it has advanced by this many slots.
const COMMIT_RECORD_INTERVAL: u64 = 8;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    #[expect(
        clippy::too_many_arguments,
        reason = "the arguments are the fields of the message"
    )]
    pub(super) fn on_accept(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
        value: Value,
        chosen_below: Slot,
        fx: &mut Effects,
    ) {
        self.highest_ballot = self.highest_ballot.max(ballot);
        if ballot >= self.acceptor.promised() {
            self.follow(now, from, ballot, fx);
        }
        if !self.saves_space_for_catch_up(ballot, chosen_below) {
            self.process_accept(now, from, ballot, slot, value, fx);
        }
        if ballot >= self.acceptor.promised() {
            self.on_leader_commit_index(now, from, ballot, chosen_below, fx);
            self.reply_if_silent(now, ballot, fx);
        }
    }

    /// Follows the leader of `ballot`, which must not be below this replica's promise.
    pub(super) fn follow(&mut self, now: Mono, from: NodeId, ballot: Ballot, fx: &mut Effects) {
        if from != self.config.node && ballot.node == from {
            let promised = self.acceptor.promised();
            contract!(
                self.probe,
                DeposedLeaderIsNotFollowed,
                ballot >= promised,
                "the replica starts to follow ballot {ballot} after it promised the higher ballot \
                 {promised}"
            );
            self.step_down(now, fx);
            self.elector.on_leader(ballot, now, &mut self.probe);
        }
    }

    /// Passes an accept to the acceptor. Logs a new accept and acknowledges it once it is durable.
    pub(super) fn process_accept(
        &mut self,
        now: Mono,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
        value: Value,
        fx: &mut Effects,
    ) {
        if self.learner.is_chosen(slot) {
            return_if!(self.bug_accept_in_chosen_slot_acked(from, ballot, slot, fx));
            self.bug_accept_into_truncated_slot(slot);
            self.send_chosen(from, slot, fx);
            return;
        }
        if self.repair.is_some() || (from != self.config.node && !self.has_room_for(slot)) {
            return;
        }
        let covered = self.outbox.is_promise_durable(ballot);
        let ack = Ack {
            to: from,
            ballot,
            slot,
        };
        match self
            .acceptor
            .on_accept(ballot, slot, &value, covered, &mut self.probe)
        {
            AcceptDecision::Refused if from == self.config.node => self.step_down(now, fx),
            AcceptDecision::Refused => {
                fx.sends.push((
                    Destination::One(from),
                    Message::Reject {
                        ballot,
                        promised: self.acceptor.promised(),
                    },
                ));
            }
            AcceptDecision::Contradiction => {}
            AcceptDecision::PromiseFirst => {
                self.persist_promise(ballot, AfterPromise::Accept { from, slot, value }, fx)
            }
            AcceptDecision::Again(lsn) => {
                let durable = self.outbox.is_record_durable(lsn);
                if self.flip(Bug::ResentAcceptAckedAtOnce, durable, true) {
                    self.acknowledge(now, &[ack], fx);
                } else {
                    self.outbox.after_record_again(lsn, ack);
                }
            }
            AcceptDecision::New => {
                if let Some(old) = self.acceptor.accepted(slot) {
                    self.superseded.add(&old.value);
                }
                let lsn = self.append_record(
                    Record::Vote {
                        slot,
                        ballot,
                        value: value.clone(),
                    },
                    fx,
                );
                self.acceptor
                    .store_accept(ballot, slot, value, lsn, &mut self.probe);
                if ballot == self.scanned_accepts.0 {
                    self.scanned_accepts.1 = self.scanned_accepts.1.min(slot);
                }
                self.outbox.after_record(lsn, ack, &mut self.probe);
                if from != self.config.node {
                    self.assert_backlog_bounded(1);
                }
            }
        }
    }

    /// Whether this acceptor takes a peer's accept for `slot` now. The leader retransmits an accept
    /// that is ignored.
    fn has_room_for(&self, slot: Slot) -> bool {
        let is_near = slot.since(self.learner.chosen_below()) <= MAX_SLOT_DISTANCE;
        is_near && !self.is_backlog_full() && self.has_space_for(slot)
    }

    /// Whether the replica's state is consistent with a durable accept of `slot` at `ballot`. The
    /// accept may since have been superseded, or dropped because the slot is committed.
    fn has_durable_accept(&self, slot: Slot, ballot: Ballot) -> bool {
        let vote = self.acceptor.accepted(slot);
        slot < self.learner.chosen_below()
            || vote.is_some_and(|cast| {
                cast.ballot > ballot
                    || (cast.ballot == ballot && self.outbox.is_record_durable(cast.lsn))
            })
    }

    /// Appends `record` to the log, after a commit index record if that is due.
    pub(super) fn append_record(&mut self, record: Record, fx: &mut Effects) -> Lsn {
        let chosen = self.learner.chosen_below();
        contract!(
            self.probe,
            LoggedChosenMonotonic,
            chosen >= self.logged_chosen,
            "the commit index {chosen} is below the logged commit index {}",
            self.logged_chosen
        );
        if chosen.since(self.logged_chosen) >= COMMIT_RECORD_INTERVAL {
            self.log_commit_index(chosen, fx);
        }
        fx.records.push(record);
        self.outbox.append()
    }

    /// Logs the commit index `chosen`. This asserts that the latest record of each earlier slot
    /// holds the chosen value.
    pub(super) fn log_commit_index(&mut self, chosen: Slot, fx: &mut Effects) {
        if self.has_unlogged_values() {
            return;
        }
        self.logged_chosen = chosen;
        self.outbox.append();
        let slot = self.bug_hint_from_heard_commit_point(chosen);
        let end = self.learner.chosen_end().max(self.acceptor.end());
        fx.records.push(Record::ChosenBelow { slot, end });
    }

    /// Logs the commit index once it covers the accepts that were uncommitted at startup. Otherwise
    /// an idle cluster would accept those slots again at every restart, each time in a new segment.
    pub(super) fn log_commit_index_after_startup(&mut self, chosen: Slot, fx: &mut Effects) {
        if self.startup_accepts_end > self.logged_chosen
            && chosen >= self.startup_accepts_end
            && self.repair.is_none()
        {
            self.log_commit_index(chosen, fx);
        }
    }

    /// Acknowledges durable accepts, with a single message for each run of the same proposer and
    /// ballot.
    pub(super) fn acknowledge(&mut self, now: Mono, acks: &[Ack], fx: &mut Effects) {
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
            fx.sends
                .push((Destination::One(to), Message::Accepted { ballot, slots }));
        }
        self.apply_chosen(now, fx);
    }

    /// Tells a proposer that `slot` is already chosen.
    pub(super) fn send_chosen(&mut self, to: NodeId, slot: Slot, fx: &mut Effects) {
        if to == self.config.node {
            return;
        }
        let value = self.chosen_log.get(slot).or(self.learner.unreleased(slot));
        // For a compacted slot the reply has no value, but its commit index shows the peer that it
        // lags.
        fx.sends.push((
            Destination::One(to),
            Message::CatchUpReply {
                from: slot,
                values: value.cloned().into_iter().collect(),
                chosen_below: self.learner.chosen_below(),
            },
        ));
    }
}
