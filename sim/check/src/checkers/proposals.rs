//! The `proposals` check: every proposed value is safe (Lamport, *Paxos Made Simple*, P2c).
//!
//! A leader proposes only at its own ballot. Some majority of the voters of that ballot's epoch
//! must have promised it for the slot, and either the highest accept that those replicas reported is
//! for the proposed value, or they reported none. A promise counts once the candidate has received
//! it uncorrupted.
//!
//! Stops add three rules (Lamport, Malkhi and Zhou, *Stoppable Paxos*). A stop is *void* if a later
//! slot has a value at a higher ballot, which shows that the stop cannot have been chosen.
//!
//! - A void stop, and an accept of an earlier epoch, bind the leader to nothing.
//! - A leader proposes nothing behind a stop that its promises bind it to.
//! - A leader proposes a stop only if no later slot may be chosen.
//!
//! The candidate's promise to itself is never sent. The checker assumes that it reports either the
//! highest accept below the ballot on the candidate's disk, or any later proposal below the ballot,
//! which the candidate may have accepted in memory.
//!
//! **Needs:** a disk reader and a message reader.
//!
//! **Exceptions:** The chosen value is always safe, however the leader learned it. A leader is not
//! bound by an accept that it lost in a completed repair (`ReferenceModel::may_have_lost`).

use smallvec::SmallVec;
use synod_adapter::ids::Node;
use synod_adapter::process::{Claim, PromiseEntry};

use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, PackedBallot, Signal, SignalMask};

crate::reasons! {
    proposed_at_foreign_ballot(node: Replica, slot: Slot, ballot: Ballot) =
        "{node} proposed a value for slot {slot} at ballot {ballot}, which belongs to another \
         replica";
    proposed_unsafe_value(leader: Replica, slot: Slot, ballot: Ballot) =
        "{leader} proposed a value for slot {slot} at ballot {ballot}, but the promises that it \
         received require a different, previously accepted value";
    proposed_without_quorum(leader: Replica, slot: Slot, ballot: Ballot) =
        "{leader} proposed a value for slot {slot} at ballot {ballot} before a quorum had sent it \
         promises that cover that slot";
    proposed_behind_possible_stop(leader: Replica, slot: Slot, ballot: Ballot, stop: Slot) =
        "{leader} proposed a value for slot {slot} at ballot {ballot}, but the promises that it \
         received show that the stop in slot {stop} may be chosen";
    proposed_unsafe_stop(leader: Replica, slot: Slot, ballot: Ballot, later: Slot) =
        "{leader} proposed a stop for slot {slot} at ballot {ballot}, but the promises that it \
         received show that the later slot {later} may be chosen";
}

/// The precedence of a report in phase 1. A chosen value outranks every accept, and accepts rank by
/// ballot. The default stands for no accept and ranks lowest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
struct Rank {
    chosen: bool,
    ballot: PackedBallot,
}

/// One replica's phase 1 report for a slot.
#[derive(Clone, Copy, Debug)]
struct SlotReport {
    /// The bit of the replica's disk.
    disk: u8,
    rank: Rank,
    value: u64,
}

/// Checks that every proposed value is safe.
#[derive(Clone, Debug)]
pub struct ProposalChecker {
    /// The last proposal. A leader sends it to each peer in turn, and only the first copy is
    /// checked.
    last: Option<(Node, PackedBallot, u64, u64)>,
    checked: u64,
}

impl Checker for ProposalChecker {
    const NAME: &'static str = "proposals";
    const SUBSCRIPTIONS: SignalMask = SignalMask::CLAIMS;
    const USES_MODEL: bool = true;

    fn new(_: u8) -> Self {
        Self {
            last: None,
            checked: 0,
        }
    }

    fn check_signal(&mut self, model: &ReferenceModel, signal: &Signal<'_>) -> CheckResult {
        let Signal::Claim(
            node,
            Claim::Proposal {
                ballot,
                slot,
                value,
            },
        ) = *signal
        else {
            return Ok(());
        };
        let ballot = PackedBallot::of(*ballot);
        if self.last.replace((node, ballot, *slot, *value)) == Some((node, ballot, *slot, *value))
            || !model.reads_disks()
        {
            return Ok(());
        }
        self.checked += 1;
        if ballot.owner() != node {
            return Err(proposed_at_foreign_ballot(node, *slot, ballot));
        }
        if model.chosen(*slot) == Some(*value) {
            return Ok(());
        }
        let phase1 = Phase1 {
            model,
            leader: node,
            ballot,
        };
        phase1.check_value_is_safe(*slot, *value)?;
        if model.epochs().can_change() {
            phase1.check_earlier_stops(*slot)?;
            phase1.check_later_slots(*slot, *value)?;
        }
        Ok(())
    }

    fn checked(&self) -> u64 {
        self.checked
    }
}

/// The promises that a leader has for its ballot.
struct Phase1<'a> {
    model: &'a ReferenceModel,
    leader: Node,
    ballot: PackedBallot,
}

impl Phase1<'_> {
    /// Returns whether some majority's highest report for `slot` is absent, belongs to an earlier
    /// epoch, or satisfies `is_harmless`.
    fn has_majority(&self, slot: u64, is_harmless: impl Fn(&SlotReport) -> bool) -> bool {
        let epochs = self.model.epochs();
        let quorum = epochs.quorum(self.ballot);
        let reports = reports_for_slot(self.model, self.leader, self.ballot, slot);
        let is_highest_of_majority = |highest: &SlotReport| {
            let lower = reports.iter().filter(|report| report.rank <= highest.rank);
            quorum.is_reached(lower.fold(0, |disks, report| disks | 1 << report.disk))
        };
        let binds_nothing = |Rank { chosen, ballot }| {
            !chosen && (ballot == PackedBallot::NONE || epochs.is_superseded(ballot, self.ballot))
        };
        reports
            .iter()
            .filter(|report| binds_nothing(report.rank) || is_harmless(report))
            .any(is_highest_of_majority)
    }

    /// Returns whether `report` is a void stop. The leader itself may have accepted the later value
    /// in memory, so any proposal below its ballot counts.
    fn is_void_stop(&self, slot: u64, report: &SlotReport) -> bool {
        let is_between = |ballot| report.rank.ballot < ballot && ballot < self.ballot;
        !report.rank.chosen
            && self.model.epochs().is_stop(self.ballot, report.value)
            && (self.model.tallies().after(slot)).any(|(_, tally)| is_between(tally.ballot))
    }

    fn check_value_is_safe(&self, slot: u64, value: u64) -> CheckResult {
        let Self { leader, ballot, .. } = *self;
        if self.has_majority(slot, |it| it.value == value || self.is_void_stop(slot, it)) {
            Ok(())
        } else if self.has_majority(slot, |_| true) {
            Err(proposed_unsafe_value(leader, slot, ballot))
        } else {
            Err(proposed_without_quorum(leader, slot, ballot))
        }
    }

    /// Checks that no stop of a lower ballot may be chosen in a slot before `slot`.
    fn check_earlier_stops(&self, slot: u64) -> CheckResult {
        let Self { leader, ballot, .. } = *self;
        for stop in self.model.epochs().stops_before(slot, ballot) {
            let chosen = self.model.chosen(stop.slot);
            let is_harmless =
                |it: &SlotReport| it.value != stop.value || self.is_void_stop(stop.slot, it);
            if stop.ballot < ballot
                && chosen.is_none_or(|value| value == stop.value)
                && !self.has_majority(stop.slot, is_harmless)
            {
                return Err(proposed_behind_possible_stop(
                    leader, slot, ballot, stop.slot,
                ));
            }
        }
        Ok(())
    }

    /// If `value` is a stop, checks that no value of a lower ballot may be chosen behind it.
    fn check_later_slots(&self, slot: u64, value: u64) -> CheckResult {
        let Self { leader, ballot, .. } = *self;
        if !self.model.epochs().is_stop(ballot, value) {
            return Ok(());
        }
        // An earlier leader that proposed this stop has ruled out the ballots below its own.
        let earlier = self.model.tallies().of(slot).iter();
        let earlier = earlier.filter(|tally| tally.value == value && tally.ballot < ballot);
        let earlier = earlier.map(|tally| tally.ballot).max().unwrap_or_default();
        let is_ruled_out = |it: &SlotReport| !it.rank.chosen && it.rank.ballot < earlier;
        let mut later = self.model.tallies().after(slot);
        match later.find(|(later, _)| !self.has_majority(*later, is_ruled_out)) {
            Some((later, _)) => Err(proposed_unsafe_stop(leader, slot, ballot, later)),
            None => Ok(()),
        }
    }
}

/// Returns the reports for `slot` that `leader` received for `ballot`, plus every report that its
/// promise to itself may have contained.
fn reports_for_slot(
    model: &ReferenceModel,
    leader: Node,
    ballot: PackedBallot,
    slot: u64,
) -> SmallVec<SlotReport, 8> {
    let nothing = |disk| SlotReport {
        disk,
        rank: Rank::default(),
        value: 0,
    };
    let mut reports = SmallVec::new();
    for page in model.sent_promises().of(ballot) {
        if page.heard && page.by != leader && page.covers(slot) {
            reports.push(
                page.report(slot)
                    .map_or(nothing(page.disk()), |report| SlotReport {
                        disk: page.disk(),
                        rank: rank(report),
                        value: report.value,
                    }),
            );
        }
    }
    if model.promised(leader) >= ballot {
        let least = model.tallies().accept_below(leader, slot, ballot);
        let least = least.filter(|vote| !model.may_have_lost(leader, slot, vote.ballot));
        let least = least.map_or(PackedBallot::NONE, |vote| vote.ballot);
        if least == PackedBallot::NONE {
            reports.push(nothing(leader.0));
        }
        let tallies = model.tallies().of(slot).iter();
        let maybe_accepted = tallies.filter(|tally| (least..ballot).contains(&tally.ballot));
        reports.extend(maybe_accepted.map(|tally| SlotReport {
            disk: leader.0,
            rank: Rank {
                chosen: false,
                ballot: tally.ballot,
            },
            value: tally.value,
        }));
    }
    reports
}

fn rank(report: &PromiseEntry) -> Rank {
    Rank {
        chosen: report.chosen,
        ballot: if report.chosen {
            PackedBallot::NONE
        } else {
            PackedBallot::of(report.ballot)
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{proposal, report, stored_accept, stored_promise, voted};
    use synod_adapter::fact::Fact;
    use synod_adapter::process::Promise;

    const BALLOT: (u64, u8) = (3, 0);

    /// The reference model and the checker under test.
    #[derive(Clone)]
    struct Fixture(ReferenceModel, ProposalChecker);

    impl Fixture {
        /// Five replicas, of which r1 has durably promised its own ballot 3.r1.
        fn new() -> Self {
            let mut fixture = Self(ReferenceModel::new(5, true), ProposalChecker::new(5));
            fixture.feed(&stored_promise(Node(0), BALLOT));
            fixture
        }

        fn feed(&mut self, signal: &Signal<'_>) {
            self.0.check_signal(signal).unwrap();
            self.1.check_signal(&self.0, signal).unwrap();
        }

        /// `node` sends a promise of 3.r1 that covers the slots from 4, and r1 receives it.
        fn promise(&mut self, node: u8, next: Option<u64>, reports: &[PromiseEntry]) {
            let promise = page(next, reports);
            self.feed(&Signal::Claim(Node(node), &Claim::Promise(promise.clone())));
            self.feed(&Signal::Heard(Node(0), Node(node), &promise));
        }

        fn vote(&mut self, node: u8, slot: u64, ballot: (u64, u8), value: u64) {
            self.feed(&stored_accept(Node(node), slot, ballot, value));
        }

        /// Returns the finding if r1 were to propose `value` now.
        fn proposes(&self, slot: u64, value: u64) -> CheckResult {
            let mut fixture = self.clone();
            let claim = proposal(Node(0), slot, BALLOT, value);
            fixture.1.check_signal(&fixture.0, &claim)
        }
    }

    fn page(next: Option<u64>, reports: &[PromiseEntry]) -> Promise {
        Promise {
            ballot: BALLOT,
            from: 4,
            next,
            reports: reports.to_vec(),
        }
    }

    #[test]
    fn a_proposal_needs_a_majority_of_promises_for_its_slot() {
        let mut fixture = Fixture::new();
        fixture.promise(1, None, &[]);
        fixture.promise(1, None, &[report(9, (1, 1), 7)]);
        assert_eq!(
            fixture.proposes(4, 7).unwrap_err().to_string(),
            "r1 proposed a value for slot 4 at ballot 3.r1 before a quorum had sent it promises \
             that cover that slot"
        );
        fixture.promise(2, Some(8), &[]);
        fixture.proposes(4, 7).unwrap();
        fixture.proposes(3, 7).unwrap_err();
        fixture.proposes(8, 7).unwrap_err();
        fixture.promise(2, None, &[]);
        fixture.proposes(8, 7).unwrap();
        let claim = proposal(Node(0), 4, (3, 1), 7);
        let error = fixture.1.check_signal(&fixture.0, &claim);
        assert_eq!(
            error.unwrap_err().to_string(),
            "r1 proposed a value for slot 4 at ballot 3.r2, which belongs to another replica"
        );
        assert_eq!(fixture.1.checked(), 1);
    }

    #[test]
    fn promise_counts_from_its_arrival_until_the_candidate_restarts() {
        let mut fixture = Fixture::new();
        let promise = page(None, &[]);
        for node in 1..3 {
            let claim = Claim::Promise(promise.clone());
            fixture.feed(&Signal::Claim(Node(node), &claim));
            fixture.feed(&Signal::Heard(Node(0), Node(1), &promise));
        }
        fixture.proposes(4, 7).unwrap_err();
        fixture.feed(&Signal::Heard(Node(0), Node(2), &page(Some(9), &[])));
        fixture.feed(&Signal::Heard(Node(3), Node(2), &promise));
        fixture.proposes(4, 7).unwrap_err();
        fixture.feed(&Signal::Heard(Node(0), Node(2), &promise));
        fixture.proposes(4, 7).unwrap();
        fixture.feed(&Signal::Boot(Node(1)));
        fixture.proposes(4, 7).unwrap();
        fixture.feed(&Signal::Boot(Node(0)));
        fixture.proposes(4, 7).unwrap_err();
    }

    #[test]
    fn reelected_leader_may_repeat_its_own_accept_that_it_neither_sent_nor_synced() {
        let mut fixture = Fixture::new();
        let (slot, ballot, value) = (5, (2, 0), 7);
        for node in 1..3 {
            fixture.feed(&stored_promise(Node(node), ballot));
            fixture.promise(node, None, &[report(slot, (1, 1), 8)]);
        }
        fixture.proposes(slot, value).unwrap_err();
        let accepted = voted(slot, ballot, value);
        fixture.feed(&Signal::Fact(Node(0), &Fact::Led(ballot)));
        fixture.feed(&Signal::Fact(Node(0), &accepted));
        fixture.proposes(slot, value).unwrap();
        fixture.proposes(slot, 9).unwrap_err();
    }

    #[test]
    fn proposal_must_match_the_highest_accept_of_some_majority() {
        let mut fixture = Fixture::new();
        fixture.promise(1, None, &[report(5, (2, 1), 7)]);
        fixture.promise(2, None, &[report(5, (1, 1), 8)]);
        fixture.proposes(5, 7).unwrap();
        assert_eq!(
            fixture.proposes(5, 8).unwrap_err().to_string(),
            "r1 proposed a value for slot 5 at ballot 3.r1, but the promises that it received \
             require a different, previously accepted value"
        );
        fixture.proposes(5, 9).unwrap_err();
        fixture.proposes(6, 9).unwrap();
        fixture.promise(3, None, &[]);
        fixture.proposes(5, 8).unwrap();
        fixture.proposes(5, 9).unwrap_err();
        fixture.promise(4, None, &[]);
        fixture.proposes(5, 9).unwrap();
    }

    #[test]
    fn leader_is_bound_by_the_accepts_on_its_own_disk() {
        let mut fixture = Fixture::new();
        fixture.promise(1, None, &[]);
        fixture.promise(2, None, &[]);
        fixture.vote(0, 5, (2, 1), 7);
        fixture.proposes(5, 7).unwrap();
        fixture.proposes(5, 8).unwrap_err();
        fixture.vote(1, 6, (2, 1), 7);
        fixture.proposes(6, 7).unwrap();
        fixture.proposes(6, 8).unwrap();
        fixture.vote(1, 5, (1, 1), 8);
        fixture.proposes(5, 8).unwrap_err();
    }

    #[test]
    fn repaired_leader_is_not_bound_by_lost_accepts() {
        let mut fixture = Fixture(ReferenceModel::new(5, true), ProposalChecker::new(5));
        for slot in 4..6 {
            fixture.vote(0, slot, (1, 1), 7);
        }
        let repaired = Fact::Repaired {
            ballot: (2, 1),
            below: 5,
        };
        fixture.feed(&Signal::Fact(Node(0), &repaired));
        fixture.feed(&stored_promise(Node(0), BALLOT));
        fixture.promise(1, None, &[]);
        fixture.promise(2, None, &[]);
        // The two promises are a majority only together with the leader's own report.
        fixture.proposes(5, 8).unwrap();
        fixture.proposes(4, 8).unwrap_err();
        fixture.proposes(4, 7).unwrap();
    }

    #[test]
    fn chosen_value_is_safe_and_outranks_all_accepts() {
        let mut fixture = Fixture::new();
        fixture.promise(1, None, &[report(5, (2, 1), 7)]);
        let chosen = PromiseEntry {
            chosen: true,
            ..report(5, (0, 0), 8)
        };
        fixture.promise(2, None, &[chosen]);
        fixture.proposes(5, 8).unwrap();
        fixture.proposes(5, 7).unwrap_err();
        let mut fixture = Fixture::new();
        for node in 1..4 {
            fixture.vote(node, 5, (1, 1), 7);
        }
        fixture.proposes(5, 7).unwrap();
        fixture.proposes(5, 8).unwrap_err();
    }
}
