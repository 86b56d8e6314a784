//! Recovery at startup: rebuilds the state of the roles from the snapshot and the log records.

use super::{LoadedSnapshot, Replica};
use crate::bugs::Bug;
use crate::command::Value;
use crate::effects::Effects;
use crate::fact::Fact;
use crate::ids::{Ballot, Era, Lsn, Slot};
use crate::io::Halt;
use crate::membership::Standing;
use crate::probe::Probe;
use crate::record::{Record, logged_commit_index};
use crate::recovered::Recovered;
use crate::roles::acceptor::{AcceptedValue, Acceptor};
use crate::sorted::SortedDeque;
use crate::status::HaltCause;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

/// The latest record of each slot in a log.
struct LogContent {
    /// The chosen values below the log's commit index.
    prefix: SortedDeque<Slot, Value>,
    /// The accepts from the commit index on.
    accepts: SortedDeque<Slot, AcceptedValue>,
    /// The values from the commit index on that are known to be chosen.
    learned: SortedDeque<Slot, Value>,
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Loads the recovered snapshot and records, and applies the values that they show to be
    /// chosen.
    pub(crate) fn recover(
        &mut self,
        snapshot: Option<LoadedSnapshot<M>>,
        recovered: Recovered,
        now: Mono,
        fx: &mut Effects,
    ) {
        let Recovered {
            promised,
            records,
            torn,
            lost,
            lost_is_chosen,
            ..
        } = recovered;
        self.wait_out_lease(now, self.options.lease.unwrap_or_default());
        // No cluster has such a member: its disk should have been formatted as a new member.
        if self.members.standing == Standing::Leaving {
            self.halt_cause = Some(HaltCause::NotAFounder(self.config.node));
            fx.halt = Some(Halt::Foreign);
            return;
        }
        self.bug_members();
        let resumed = self.executor.applied_below();
        let start = snapshot.map_or(Slot(0), |snapshot| self.load_local_snapshot(snapshot, fx));
        // The log continues from a snapshot that could not be loaded.
        if fx.halt.is_some() {
            return;
        }
        let logged = logged_commit_index(&records);
        self.start_upkeep(now);
        self.log_snapshot_if_ahead(start, logged, fx);
        // A persistent state machine may already have some of the logged slots.
        let applied = resumed.max(start);
        let hint = logged.max(applied);
        let LogContent {
            mut prefix,
            accepts: votes,
            mut learned,
        } = self.latest_records(records, start, hint);
        self.startup_accepts_end = votes.last().map_or(Slot(0), |(slot, _)| slot.next());
        let promised = self.restore_acceptor(promised, votes);
        let prefix_end = prefix.iter().zip(start.0..);
        let held = prefix_end.take_while(|((slot, _), next)| slot.0 == *next);
        let held = Slot(start.0 + held.count() as u64);
        self.probe.fact(|| Fact::Recovered {
            promised,
            chosen_below: if lost_is_chosen { held } else { hint },
            torn,
        });
        let repairs = self.flip(Bug::LostVotesAreNone, lost.is_some(), false);
        if repairs {
            let is_chosen = lost_is_chosen;
            self.probe.fact(|| Fact::Repairs { is_chosen });
        }
        if applied > Slot(0) {
            let (below, state) = (applied, self.executor.digest());
            self.probe.fact(|| Fact::Installed { below, state });
        }
        self.bug_corrupt_snapshot_means_empty(start, &mut prefix);
        let mut next = start;
        while prefix.first().is_some_and(|(slot, _)| slot == next)
            && let Some((slot, value)) = prefix.pop_first()
        {
            self.probe.fact(|| Fact::Chosen {
                slot,
                value: value.clone(),
            });
            if slot >= applied {
                self.apply(now, slot, &value, fx);
            }
            // A snapshot that was due here was taken before the restart, or the next snapshot
            // covers it.
            self.count_for_snapshot(&value);
            self.chosen_log.push(slot, value, &mut self.probe);
            next = slot.next();
        }
        if next < hint && !lost_is_chosen {
            // Continuing would lose the records after the missing slot, including accepts.
            fx.halt = Some(Halt::SlotMissing(next));
        }
        self.logged_chosen = next;
        self.learner.resume(next, &mut self.probe);
        // Chosen values after a lost slot wait in the learner until that slot is fetched.
        while let Some((slot, value)) = prefix.pop_first() {
            self.learner.choose(slot, value, &mut self.probe);
        }
        while let Some((slot, value)) = learned.pop_first() {
            self.learner.choose(slot, value, &mut self.probe);
        }
        self.restore_era(now, !repairs, fx);
        if repairs {
            self.begin_repair(lost_is_chosen.then_some(hint), fx);
        }
        self.apply_chosen(now, fx);
        self.request_catch_up(now, fx);
    }

    /// Handles a log that was unreadable at startup and has been read during the repair. The repair
    /// continues as if startup had salvaged these records, so it no longer needs a leader.
    pub(crate) fn on_reread(
        &mut self,
        now: Mono,
        snapshot: Option<LoadedSnapshot<M>>,
        records: Vec<Record>,
        fx: &mut Effects,
    ) {
        // A snapshot in progress ends the repair anyway.
        let is_ending = self.awaits_snapshot();
        let Some(lost) = self.repair.as_mut().filter(|_| !is_ending) else {
            return;
        };
        // The repair must not end before the uncommitted accepts are in the new log.
        lost.target = None;
        self.probe.fact(|| Fact::Repairs { is_chosen: true });
        let start = snapshot
            .as_ref()
            .map_or(Slot(0), |snapshot| snapshot.id.below);
        if let Some(snapshot) = snapshot.filter(|_| start > self.learner.chosen_below()) {
            let Some(Ok(executor)) = snapshot.loader.map(|loader| self.finish_loading(loader))
            else {
                fx.halt = Some(Halt::SnapshotForeign);
                return;
            };
            self.install_snapshot(now, start, executor, fx);
            self.retain_snapshot(snapshot.id, snapshot.content);
        }
        let hint = logged_commit_index(&records).max(start);
        let content = self.latest_records(records, start, hint);
        for (slot, value) in content.prefix.iter().chain(content.learned.iter()) {
            if self.is_newly_chosen(slot, value, fx) {
                self.learner.choose(slot, value.clone(), &mut self.probe);
            }
        }
        self.apply_chosen(now, fx);
        self.acceptor = Acceptor::recover(self.acceptor.promised(), content.accepts);
        self.acceptor
            .truncate_below(self.learner.chosen_below(), &mut self.probe);
        self.begin_repair(Some(hint), fx);
        self.start_repair_snapshot(fx);
        self.request_catch_up(now, fx);
    }

    /// Finds the latest record of each slot from `start` on. `hint` is the logged commit index.
    fn latest_records(&mut self, records: Vec<Record>, start: Slot, hint: Slot) -> LogContent {
        // Below `hint`, the latest record of each slot has the chosen value. From `hint` on, only
        // `Learned` records are known to be chosen.
        let mut prefix: SortedDeque<Slot, Value> = SortedDeque::new();
        let mut votes: SortedDeque<Slot, AcceptedValue> = SortedDeque::new();
        let mut learned: SortedDeque<Slot, Value> = SortedDeque::new();
        for record in records {
            match record {
                Record::Vote { slot, .. } | Record::Learned { slot, .. } if slot < start => {}
                Record::Vote { slot, value, .. } | Record::Learned { slot, value }
                    if slot < hint =>
                {
                    if !self.bug_replay_keeps_first_record(&prefix, slot, &value) {
                        prefix.insert(slot, value);
                    }
                }
                Record::Vote {
                    slot,
                    ballot,
                    value,
                } => {
                    // An accept after a `Learned` record means that a rewrite was interrupted. The
                    // value must be learned and logged again before a commit index covers the slot.
                    learned.remove(slot);
                    // The records do not show which accepts shared a block, so count a block for
                    // each.
                    if let Some(old) = votes.get(slot) {
                        self.superseded.add(&old.value);
                        self.superseded.on_durable(self.config.block_bytes);
                    }
                    votes.insert(
                        slot,
                        AcceptedValue {
                            ballot,
                            value,
                            lsn: Lsn(0),
                        },
                    );
                }
                Record::Learned { slot, value } => {
                    learned.insert(slot, value);
                }
                Record::ChosenBelow { .. } | Record::Installed { .. } => {}
            }
        }
        LogContent {
            prefix,
            accepts: votes,
            learned,
        }
    }

    /// Loads this replica's own snapshot. Returns the first slot after it.
    fn load_local_snapshot(&mut self, snapshot: LoadedSnapshot<M>, fx: &mut Effects) -> Slot {
        let below = snapshot.id.below;
        if let Some(loader) = snapshot.loader {
            match self.finish_loading(loader) {
                Ok(executor) => self.executor = executor,
                Err(_) => fx.halt = Some(Halt::SnapshotForeign),
            }
        }
        self.chosen_log.restart(below);
        self.snapshots.retain(snapshot.id, snapshot.content);
        below
    }

    /// Logs an `Installed` record if the snapshot, which ends at `start`, is ahead of the logged
    /// commit index `logged`.
    ///
    /// In between, the log may hold superseded accepts: the chosen values came in a peer's
    /// snapshot, or their records never became durable. The record must precede any later commit
    /// index. Otherwise those accepts would pass for chosen if the snapshot were lost.
    fn log_snapshot_if_ahead(&mut self, start: Slot, logged: Slot, fx: &mut Effects) {
        let alone = self.config.nodes == 1
            && self.executor.era() == Era::FOUNDING
            && self.members.is_voter();
        if logged < start && !alone && self.flip(Bug::StartsWithoutAWord, true, false) {
            self.outbox.append();
            fx.records.push(Record::Installed { slot: start });
        }
    }

    /// Restores the acceptor. Returns its promise, which is raised to cover every accept.
    fn restore_acceptor(
        &mut self,
        promised: Ballot,
        votes: SortedDeque<Slot, AcceptedValue>,
    ) -> Ballot {
        self.acceptor = Acceptor::recover(promised, votes);
        self.highest_ballot = self.acceptor.promised();
        self.highest_ballot
    }

    /// The end of the slots that this leader recovered in phase 1, or `None` if it is not the
    /// leader.
    pub(super) const fn recovered_end(&self) -> Option<Slot> {
        match self.proposer.phase() {
            crate::roles::proposer::Phase::Leading(lead) => Some(lead.recovered_end),
            _ => None,
        }
    }
}
