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

use crate::replica::election::ballots::Ballots;
use crate::replica::membership::eras::Eras;
use crate::replica::prelude::*;
use crate::status::RepairStatus;

/// The log repair, if one is in progress. Until it ends, the replica neither promises nor accepts.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct Repair {
    state: Option<RepairState>,
}

/// A log repair in progress: corruption may have destroyed accepts of this replica.
#[derive(Clone, Copy, Hash, Debug)]
struct RepairState {
    /// The highest ballot that a lost accept can have: the promise when the repair began.
    max_lost_ballot: Ballot,
    /// The applied index that the repair must reach, once known, with the ballot of the leader that
    /// reported it. That ballot is above `max_lost_ballot`, or [`Ballot::ZERO`] if the index comes
    /// from the salvaged log or from the promise.
    target: Option<(Ballot, Slot)>,
    /// The last record that was copied to the new log. The end of the repair deletes the old log, so
    /// this record must be durable first, unless the repair's snapshot has the slots below `copied_below`.
    last_copied_record: Lsn,
    /// One past the highest slot whose records were copied.
    copied_below: Slot,
}

impl Repair {
    pub fn status(&self) -> Option<RepairStatus> {
        let target = self.state?.target.map(|(_, below)| below);
        Some(RepairStatus { target })
    }

    pub const fn forget_target(&mut self) {
        if let Some(state) = &mut self.state {
            state.target = None;
        }
    }

    /// Whether a log repair is in progress. The next durable snapshot ends it.
    pub const fn is_running(&self) -> bool {
        self.state.is_some()
    }

    /// Starts a repair. `chosen` is the logged commit index if all lost records were below it.
    /// Surviving records of uncommitted slots are copied to the new log, because the snapshot that
    /// ends the repair may not cover them.
    pub fn begin(
        &mut self,
        chosen: Option<Slot>,
        eras: &Eras,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let copied_below = core.acceptor.end().max(core.learner.chosen_end());
        let is_open = copied_below > core.chosen_below();
        let rewrites = core.flip(Bug::OpenVotesGoWithTheLog, is_open, false);
        let last = rewrites.then(|| copy_open_slots(core, fx)).flatten();
        self.state = Some(RepairState {
            max_lost_ballot: core.promised(),
            target: chosen.map(|below| (Ballot::ZERO, below)),
            last_copied_record: last.unwrap_or(Lsn(0)),
            copied_below,
        });
        if let Some((below, peer)) = chosen.zip(eras.catch_up_sources(core).iter().next()) {
            core.chosen_log.on_peer_commit_index(below, peer);
        }
    }

    /// Advances the repair with a heartbeat from the leader of `ballot`, whose phase 1 recovered
    /// the slots below `reported_below`. Returns whether that may let the repair end.
    pub fn advance(
        &mut self,
        ballot: Ballot,
        reported_below: Slot,
        ballots: &mut Ballots,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) -> bool {
        let Some(state) = &mut self.state else {
            return false;
        };
        let (may_rely_on_lost, bound) = (ballot <= state.max_lost_ballot, &mut state.target);
        if core.flip(Bug::RepairedByTheSameLeader, may_rely_on_lost, false) {
            let unbound = bound.is_none();
            if core.flip(Bug::RepairDeposesNobody, unbound, false) {
                ballots.force_election(core, fx);
            }
            return false;
        }
        // The bound of any such leader is safe, so keep the lowest. A later leader can report fewer
        // slots if earlier proposals were never chosen.
        if bound.is_none_or(|(_, end)| end > reported_below) {
            *bound = Some((ballot, reported_below));
        }
        true
    }

    /// Whether every slot that can depend on a lost accept is applied, and the rest is copied.
    #[inline]
    pub fn is_complete(&mut self, applied: Slot, eras: &Eras, core: &mut Core<impl Probe>) -> bool {
        let Some(state) = &mut self.state else {
            return false;
        };
        // The promise can rule out a lost accept in the current epoch. The first version raise is
        // not a stop, so the first two eras are one epoch.
        let last_era = state.max_lost_ballot.era().max(Era::FOUNDING.next());
        let is_harmless = state.max_lost_ballot == Ballot::ZERO || last_era < core.members.era();
        // A spare keeps its old files until a peer can supply their content.
        if is_harmless && !eras.is_isolated_spare(core) {
            state.target = Some((Ballot::ZERO, core.members.current().first_slot));
        }
        // The new log may lack the space for the copies while the old log exists.
        let is_copied = applied >= state.copied_below
            || core.outbox.is_record_durable(state.last_copied_record);
        let Some((_, end)) = state.target.filter(|_| is_copied) else {
            return false;
        };
        let is_reached = applied >= end;
        core.flip(Bug::RepairEndsOneEarly, is_reached, applied.next() >= end)
    }

    /// Ends the repair, if there is a repair, now that a snapshot is durable.
    pub fn end(&mut self, now: Mono, applied: Slot, core: &mut Core<impl Probe>) {
        let Some(RepairState { target: bound, .. }) = self.state.take() else {
            return;
        };
        // The repair may end before the election that it has forced.
        let followed = core.elector.followed();
        if let Some(deposed) = followed.filter(|it| *it < core.promised()) {
            core.elector.on_resign(deposed, now);
        }
        safety_contract!(
            core.probe,
            RepairCoversLostSlots,
            bound.is_some_and(|(_, end)| applied >= end),
            "the log repair ended at applied index {applied}, but the index that it had to reach \
             is {}",
            OrNothing(bound.map(|(_, end)| end))
        );
        if let Some((ballot, below)) = bound {
            core.probe.fact(|| Fact::Repaired { ballot, below });
        }
    }
}

/// Appends the records of all unapplied slots again. Returns the last record, if there are any.
fn copy_open_slots(core: &mut Core<impl Probe>, fx: &mut Effects) -> Option<Lsn> {
    // Write the accepts in ballot order, as they were made. Include those of slots that are
    // chosen out of order, because a promise reports a slot only if the slot has an accept.
    let mut votes: Vec<_> = core.acceptor.accepts_from(Slot(0)).collect();
    votes.sort_by_key(|(_, cast)| cast.ballot);
    let votes = votes.into_iter().map(|(slot, cast)| Record::Vote {
        slot,
        ballot: cast.ballot,
        value: cast.value.clone(),
    });
    let learned = core.learner.all_unreleased();
    let learned = learned.map(|(slot, value)| Record::Learned {
        slot,
        value: value.clone(),
    });
    let mut last = None;
    for record in votes.chain(learned) {
        last = Some(core.outbox.append());
        fx.records.push(record);
    }
    last
}

#[cfg(test)]
impl Repair {
    /// Returns a repair of accepts up to `max_lost_ballot`, whose target is unknown.
    pub const fn of(max_lost_ballot: Ballot) -> Self {
        let state = RepairState {
            max_lost_ballot,
            target: None,
            last_copied_record: Lsn(0),
            copied_below: Slot(0),
        };
        Self { state: Some(state) }
    }
}
