//! Learning chosen values and applying them in slot order.

use super::Replica;
use super::pending_requests::RequestKey;
use crate::bugs::Bug;
use crate::codec::command::{self, commands};
use crate::codec::membership::decode_change;
use crate::command::{Command, Value};
use crate::contract;
use crate::effects::Effects;
use crate::fact::Fact;
use crate::ids::{Ballot, ClientAddr, CommandPosition, NodeId, Slot};
use crate::io::{Halt, Unsupported};
use crate::message::RequestId;
use crate::probe::Probe;
use crate::record::Record;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Handles the commit index `below` of the leader of `ballot`. Each earlier slot that this
    /// replica accepted at that ballot is chosen with the accepted value.
    pub(super) fn on_leader_commit_index(
        &mut self,
        now: Mono,
        leader: NodeId,
        ballot: Ballot,
        below: Slot,
        fx: &mut Effects,
    ) {
        self.chosen_log.on_peer_commit_index(below, leader);
        let from = self.learner.chosen_below();
        if below <= from {
            self.bug_commit_index_regresses(below);
            self.bug_commit_redelivery_reapplies(now, below, fx);
            return;
        }
        self.bug_commit_assert_on_regressed_peer(below);
        // Accepts pile up after a missing slot. Skip those that an earlier call has examined, or
        // every message from the leader would scan them all again.
        let start = match self.scanned_accepts {
            (at, end) if at == ballot => from.max(end),
            _ => from,
        };
        let mut known = std::mem::take(&mut self.newly_chosen);
        let probe = &mut self.probe;
        for (slot, cast) in self.acceptor.accepts_from(start) {
            if probe.flip(Bug::CommitBoundInclusive, slot >= below, slot > below) {
                break;
            }
            let is_current = cast.ballot == ballot;
            if probe.flip(Bug::CommitAppliesStaleBallotEntry, is_current, true) {
                known.push((slot, cast.value.clone()));
            }
        }
        for (slot, value) in known.drain(..) {
            if self.is_newly_chosen(slot, &value, fx) {
                self.learner.choose(slot, value, &mut self.probe);
            }
        }
        self.newly_chosen = known;
        self.scanned_accepts = (ballot, below.max(start));
        self.apply_chosen(now, fx);
        self.request_catch_up(now, fx);
    }

    /// Whether this replica has yet to learn that `slot` is chosen. If the slot is known to be
    /// chosen with a value other than `value`, the replica halts.
    pub(super) fn is_newly_chosen(&mut self, slot: Slot, value: &Value, fx: &mut Effects) -> bool {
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

    /// Learns from a peer that `value` is chosen in `slot`. Logs the value, unless the slot's
    /// latest record already holds it or disk space is low.
    pub(super) fn learn(&mut self, now: Mono, slot: Slot, value: Value, fx: &mut Effects) {
        if !self.is_newly_chosen(slot, &value, fx) {
            return;
        }
        let accepted = self.acceptor.accepted(slot);
        let is_logged = accepted.is_some_and(|cast| cast.value == value);
        let is_logged = self.bug_learned_value_only_in_memory(slot, is_logged);
        if !is_logged && self.is_low_on_space() {
            self.unlogged_below = self.unlogged_below.max(slot.next());
        } else if !is_logged {
            let value = value.clone();
            self.append_record(Record::Learned { slot, value }, fx);
        }
        // If a higher ballot chose another value, this leader must step down. Its followers treat
        // their accepts at its ballot as chosen once its commit index passes them.
        let overruled = self
            .proposer
            .proposal(slot)
            .is_some_and(|proposal| *proposal != value);
        self.learner.choose(slot, value, &mut self.probe);
        if !self.bug_learned_slot_keeps_its_place(slot) {
            self.proposer.on_chosen(slot, now);
        }
        if self.flip(Bug::OverruledLeaderGoesOn, overruled, false) {
            self.step_down(now, fx);
        }
        contract!(
            self.probe,
            OverruledLeaderStepsDown,
            !overruled || self.elector.leads().is_none(),
            "slot {slot} was chosen with a value that this leader did not propose, but it is \
             still leading"
        );
    }

    /// Applies the chosen slots that are next in order, then resumes the proposals, snapshots,
    /// repair and reads that waited for them.
    pub(super) fn apply_chosen(&mut self, now: Mono, fx: &mut Effects) {
        let before = self.learner.chosen_below();
        self.follow_applied_era(now, fx);
        while let Some((slot, value)) = self.learner.release(&mut self.probe) {
            self.bug_pad_skipped_slots(slot);
            self.apply(now, slot, &value, fx);
            let is_due = self.count_for_snapshot(&value);
            self.chosen_log.push(slot, value, &mut self.probe);
            self.take_digest_if_due(now, is_due, fx);
            let is_due =
                is_due && self.options.policy.takes_snapshots && !self.skips_periodic_snapshot();
            self.follow_applied_era(now, fx);
            if is_due && !self.bug_leader_takes_no_snapshots() {
                self.take_snapshot(fx);
            }
            contract!(
                self.probe,
                DueSnapshotIsTaken,
                !is_due || self.awaits_snapshot() || self.repair.is_some(),
                "a snapshot was due after slot {slot}, but none was started"
            );
        }
        let below = self.learner.chosen_below();
        let ends = [self.executor.applied_below(), self.chosen_log.end()];
        contract!(
            self.probe,
            AppliedIndexMatchesCommitIndex,
            ends == [below; 2],
            "the commit index {below}, the applied index {} and the end of the chosen log {} are \
             not all equal",
            ends[0],
            ends[1]
        );
        if below >= self.scanned_accepts.1 {
            self.scanned_accepts = (Ballot::ZERO, Slot(0));
        }
        if below > before {
            self.acceptor.truncate_below(below, &mut self.probe);
            self.log_commit_index_after_startup(below, fx);
            self.take_replacement_snapshot(fx);
            self.fill_window(now, fx);
            self.advance_transfer(now);
        }
        self.activate_era(now, fx);
        self.start_repair_snapshot(fx);
        self.serve_reads(fx);
        self.serve_replica_reads(fx);
    }

    /// Executes the commands of the value that is chosen in `slot`.
    pub(super) fn apply(&mut self, now: Mono, slot: Slot, value: &Value, fx: &mut Effects) {
        self.executor.begin_slot(slot, now, &mut self.probe);
        self.statistics.0.slots_applied += 1;
        self.statistics.0.bytes_applied += value.0.len() as u64;
        let change = decode_change(value).filter(|next| next.version <= self.options.max_version);
        if change.is_none()
            && let Err(cause) = command::validate(value)
        {
            self.unsupported
                .get_or_insert(Unsupported::Command { slot, cause });
        }
        // Later slots in this step are not executed either, and the halt discards the step's
        // effects.
        if self.unsupported.is_some() {
            fx.halt = Some(Halt::Foreign);
            return;
        }
        if let Some(next) = change {
            self.apply_change(slot, next);
        }
        self.bug_noop_consumes_reply(slot, value, fx);
        if !self.bug_hash_order_leaks(slot, value, fx) {
            for (index, command) in (0..=u16::MAX).zip(commands(value)) {
                self.execute(CommandPosition { slot, index }, command, fx);
            }
        }
        let executor = &self.executor;
        self.probe.fact(|| Fact::Applied {
            slot,
            value: value.clone(),
            state: executor.digest(),
        });
    }

    /// Executes a command, and replies if its client waits at this replica.
    pub(super) fn execute(
        &mut self,
        place: CommandPosition,
        command: Command<'_>,
        fx: &mut Effects,
    ) {
        let ended = self.executor.apply(place, command, &mut self.probe);
        let (nonce, origin) = match command {
            Command::Register { nonce, origin } => (nonce, origin),
            Command::Apply {
                session, sequence, ..
            } => {
                let id = RequestId::Numbered(session, sequence);
                return self.reply_to_command(RequestKey::of(id, ClientAddr(0)), ended, fx);
            }
        };
        let key = RequestKey::of(RequestId::Nonce(nonce), origin.client);
        if (origin.node, origin.incarnation) == (self.config.node, self.incarnation) {
            return self.reply_to_command(key, ended, fx);
        }
        // Another replica or an earlier incarnation took this registration, so no client waits
        // here.
        self.bug_one_nonce_one_session(key, ended, fx);
    }
}
