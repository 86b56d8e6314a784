//! Log repair: how a replica with a corrupt log becomes an acceptor again.
//!
//! A quorum may have counted an accept that is now lost. The replica therefore neither accepts nor
//! promises, and only learns chosen values like any lagging replica.
//!
//! Its promise is intact, so every lost accept was at that ballot or below. A leader with a higher
//! ballot was elected without this replica. Any value that was or can be chosen below that ballot
//! had been accepted by a member of its quorum, and so was reported in its phase 1. Once the
//! replica has learned all the reported slots, nothing depends on its lost accepts. It then takes a
//! snapshot, starts a new log after the snapshot, and deletes the corrupt files.
//!
//! If the log is readable after the corruption, it shows which slots the lost accepts can belong to
//! (see `salvaged_records` in the log). If all of those slots are chosen, any peer that is not corrupt in
//! the same place can supply the values. This needs no leader, so a majority of corrupt replicas
//! can repair each other.
//!
//! Nor does a repair need a leader if the replica has never promised, or once it has applied the stop
//! that ends the epoch of its promise. It has then lost no accept that can still matter.
//!
//! The principle that a lost accept is unknown rather than absent is from Alagappan et al.,
//! *Protocol-Aware Recovery for Consensus-Based Storage*, FAST '18.

use super::Replica;
use super::repair_state::RepairState;
use crate::bugs::Bug;
use crate::contract::OrNothing;
use crate::effects::Effects;
use crate::fact::Fact;
use crate::ids::{Ballot, Era, Lsn, Slot};
use crate::outbox::AfterPromise;
use crate::probe::Probe;
use crate::safety_contract;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Starts a repair. `chosen` is the logged commit index if all lost records were below it.
    /// Surviving records of uncommitted slots are copied to the new log, because the snapshot that
    /// ends the repair may not cover them.
    pub(super) fn begin_repair(&mut self, chosen: Option<Slot>, fx: &mut Effects) {
        let is_open =
            self.acceptor.end().max(self.learner.chosen_end()) > self.learner.chosen_below();
        let rewrites = self.flip(Bug::OpenVotesGoWithTheLog, is_open, false);
        let last = rewrites.then(|| self.rewrite_uncommitted(fx)).flatten();
        self.repair = Some(RepairState {
            max_lost_ballot: self.acceptor.promised(),
            target: chosen.map(|below| (Ballot::ZERO, below)),
            last_copied_record: last.unwrap_or(Lsn(0)),
        });
        if let Some((below, peer)) = chosen.zip(self.catch_up_sources().iter().next()) {
            self.chosen_log.on_peer_commit_index(below, peer);
        }
    }

    /// Advances the repair with a heartbeat from the leader of `ballot`, whose phase 1 recovered
    /// the slots below `reported_below`.
    pub(super) fn advance_repair(
        &mut self,
        ballot: Ballot,
        reported_below: Slot,
        fx: &mut Effects,
    ) {
        let Some(RepairState {
            max_lost_ballot: at_most,
            target: bound,
            ..
        }) = &mut self.repair
        else {
            return;
        };
        let may_rely_on_lost = ballot <= *at_most;
        let probe = &mut self.probe;
        if probe.flip(Bug::RepairedByTheSameLeader, may_rely_on_lost, false) {
            let unbound = bound.is_none();
            if probe.flip(Bug::RepairDeposesNobody, unbound, false) {
                self.force_election(fx);
            }
            return;
        }
        // The bound of any such leader is safe, so keep the lowest. A later leader can report fewer
        // slots if earlier proposals were never chosen.
        if bound.is_none_or(|(_, end)| end > reported_below) {
            *bound = Some((ballot, reported_below));
        }
        self.start_repair_snapshot(fx);
    }

    /// Starts the snapshot that ends the repair, once every slot that can depend on a lost accept
    /// is applied. This needs no leader, since there may be none until this replica accepts again.
    pub(super) fn start_repair_snapshot(&mut self, fx: &mut Effects) {
        self.bound_repair_by_promise();
        let Some(RepairState {
            target: Some((_, end)),
            last_copied_record: rewritten,
            ..
        }) = self.repair
        else {
            return;
        };
        if !self.outbox.is_record_durable(rewritten) {
            return;
        }
        let is_caught_up = self.executor.applied_below() >= end;
        let is_caught_up = self.bug_repair_ends_one_early(end, is_caught_up);
        if is_caught_up && !self.awaits_snapshot() {
            self.start_snapshot(fx);
        }
    }

    /// Lets the repair end in the current era, if the promise rules out a lost accept in its epoch.
    fn bound_repair_by_promise(&mut self) {
        // A spare keeps its old files until a peer can supply their content.
        let waits = self.is_isolated_spare();
        let Some(repair) = self.repair.as_mut().filter(|_| !waits) else {
            return;
        };
        // The first version raise is not a stop, so the first two eras are one epoch.
        let last_era = repair.max_lost_ballot.era().max(Era::FOUNDING.next());
        if repair.max_lost_ballot == Ballot::ZERO || last_era < self.members.era() {
            repair.target = Some((Ballot::ZERO, self.members.current().first_slot));
        }
    }

    /// Forces a new election, because the current leader's quorum may have included this replica.
    ///
    /// The replica promises a higher ballot without campaigning, so it rejects the leader's next
    /// message. The ballot is its own, so that no peer can lead at it. It is in the same round if
    /// possible, or the next leader might be rejected as well.
    fn force_election(&mut self, fx: &mut Effects) {
        let (promised, node) = (self.acceptor.promised(), self.config.node);
        let next = if node > promised.node {
            Ballot { node, ..promised }
        } else {
            promised.next_for(node)
        };
        if self.acceptor.on_prepare(next, &mut self.probe) {
            self.highest_ballot = self.highest_ballot.max(next);
            self.persist_promise(next, AfterPromise::Campaign, fx);
        }
    }

    /// Ends the repair, if there is a repair, now that a snapshot is durable.
    pub(super) fn end_repair(&mut self, now: Mono) {
        let Some(RepairState { target: bound, .. }) = self.repair.take() else {
            return;
        };
        // The repair may end before the election that it has forced.
        if let Some(deposed) = self
            .elector
            .followed()
            .filter(|it| *it < self.acceptor.promised())
        {
            self.elector.on_resign(deposed, now);
        }
        let applied = self.executor.applied_below();
        safety_contract!(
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
