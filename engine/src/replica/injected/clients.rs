//! Injected bugs in replies to clients and in reads.

use crate::bugs::Bug;
use crate::command::Value;
use crate::effects::Effects;
use crate::ids::{CommandPosition, NodeId, Slot};
use crate::message::{Outcome, Reply};
use crate::probe::Probe;
use crate::replica::Replica;
use crate::replica::pending_requests::{PendingRead, PendingReads, RequestKey};
use crate::roles::executor::CommandOutcome;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    #[inline]
    pub(in crate::replica) fn bug_definite_fail_on_stepdown(&mut self, fx: &mut Effects) {
        let any = !self.pending_commands.waiting.is_empty();
        if self.flip(Bug::DefiniteFailOnStepdown, false, any) {
            let mut waiting: Vec<_> = self.pending_commands.waiting.drain().collect();
            waiting.sort_unstable();
            for (key, (client, _)) in waiting {
                self.reply_not_leader(client, key.id, fx);
            }
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_noop_consumes_reply(
        &mut self,
        slot: Slot,
        value: &Value,
        fx: &mut Effects,
    ) {
        if value.is_noop()
            && self.flip(
                Bug::NoopConsumesReply,
                false,
                !self.pending_commands.waiting.is_empty(),
            )
            && let Some(key) = self.pending_commands.waiting.keys().copied().min()
            && let Some(client) = self.pending_commands.remove(key)
        {
            let outcome = Outcome::Done {
                place: CommandPosition { slot, index: 0 },
                result: [1].into(),
            };
            let to = key.id;
            fx.replies.push((client, Reply { to, outcome }));
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_one_nonce_one_session(
        &mut self,
        key: RequestKey,
        ended: CommandOutcome,
        fx: &mut Effects,
    ) {
        let same_nonce = || {
            let waiting = self.pending_commands.waiting.keys().copied();
            waiting.filter(|other| other.id == key.id).min()
        };
        let any = || same_nonce().is_some();
        if self.probe.flip_with(Bug::OneNonceOneSession, false, any)
            && let Some(other) = same_nonce()
        {
            self.reply_to_command(other, ended, fx);
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_reads_survive_step_down(&mut self) -> bool {
        let any = !self.reads.queue.is_empty();
        self.flip(Bug::ReadsSurviveStepDown, false, any)
    }

    #[inline]
    pub(in crate::replica) fn bug_read_before_recovery_commits(
        &mut self,
        read_index: Slot,
    ) -> Slot {
        let commit_index = self.learner.chosen_below();
        self.flip_slot(Bug::ReadBeforeRecoveryCommits, read_index, commit_index)
    }

    #[inline]
    pub(in crate::replica) fn bug_read_index_after_confirm(&mut self, round: u64) -> u64 {
        let is_round_open = self.reads.confirmed != self.reads.round;
        if self.flip(Bug::ReadIndexAfterConfirm, false, is_round_open) {
            self.reads.round
        } else {
            round
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_read_lease_from_ack_receipt(
        &mut self,
        now: Mono,
        round: u64,
    ) -> u64 {
        let has_lease = || self.elector.hears_quorum(now, self.members.quorum());
        if self
            .probe
            .flip_with(Bug::ReadLeaseFromAckReceipt, false, has_lease)
        {
            self.reads.confirmed
        } else {
            round
        }
    }

    #[inline]
    pub(in crate::replica) fn bug_read_confirmed_by_late_answer(
        &mut self,
        round: u64,
        is_stale: bool,
    ) -> bool {
        let is_future = round > self.reads.round;
        self.flip(Bug::ReadConfirmedByLateAnswer, is_stale, is_future)
    }

    #[inline]
    pub(in crate::replica) fn bug_read_confirmed_by_one_peer_twice(
        &mut self,
        node: NodeId,
        is_new: bool,
        is_quorum: bool,
    ) -> bool {
        let is_duplicate = !is_new && node != self.config.node;
        let counts_twice = self.flip(Bug::ReadConfirmedByOnePeerTwice, false, is_duplicate);
        is_quorum || (counts_twice && self.reads.acks.len() + 1 >= self.members.quorum().size())
    }

    #[inline]
    pub(in crate::replica) fn bug_read_names_its_index(
        &mut self,
        read: &PendingRead,
        applied_below: Slot,
    ) -> Slot {
        let read_index = read.read_index.min(applied_below);
        self.flip_slot(Bug::ReadNamesItsIndex, applied_below, read_index)
    }
}

impl PendingReads {
    #[inline]
    pub(in crate::replica) fn bug_read_acks_of_earlier_round(
        &self,
        probe: &mut impl Probe,
    ) -> bool {
        probe.flip(Bug::ReadAcksOfEarlierRound, false, !self.acks.is_empty())
    }
}
