//! The learner: counts acknowledgements at the leader's ballot and tracks the chosen slots.
//!
//! Slots can be chosen in any order, but are released for execution in slot order.

mod injected;

use crate::bugs::Bug;
use crate::command::Value;
use crate::fact::Fact;
use crate::ids::{Ballot, NodeId, NodeSet, Slot};
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::sorted::SortedDeque;
use crate::{contract, safety_contract};
use injected::TallyBugState;

/// The replicas that have acknowledged a slot at the leader's ballot.
#[derive(Clone, Copy, Hash, Debug, Default)]
struct Tally {
    acked_by: NodeSet,
    injected: TallyBugState,
}

/// The acknowledgements of undecided slots, and the chosen values that are not released yet.
#[derive(Clone, Hash, Debug)]
pub struct Learner {
    /// The ballot whose acknowledgements are counted.
    ballot: Ballot,
    tallies: SortedDeque<Slot, Tally>,
    /// The chosen values that are not released yet, usually because an earlier slot is undecided.
    ahead: SortedDeque<Slot, Value>,
    /// The commit index: every earlier slot is chosen and released.
    chosen_below: Slot,
}

impl Learner {
    /// Creates a learner with the commit index `chosen_below`.
    pub const fn new(chosen_below: Slot) -> Self {
        Self {
            ballot: Ballot::ZERO,
            tallies: SortedDeque::new(),
            ahead: SortedDeque::new(),
            chosen_below,
        }
    }

    /// The commit index: every earlier slot is chosen and released.
    pub const fn chosen_below(&self) -> Slot {
        self.chosen_below
    }

    /// Raises the commit index to a value that was recovered from disk.
    pub fn resume<P: Probe>(&mut self, chosen_below: Slot, probe: &mut P) {
        safety_contract!(
            probe,
            ChosenPrefixMonotonic,
            chosen_below >= self.chosen_below,
            "the commit index moved back from {} to {chosen_below}",
            self.chosen_below
        );
        self.chosen_below = chosen_below;
    }

    /// Raises the commit index to `below`, the end of an installed snapshot.
    pub fn skip_to<P: Probe>(&mut self, below: Slot, probe: &mut P) {
        self.tallies.remove_below(below);
        let stale = self.ahead.first().is_some_and(|(slot, _)| slot < below);
        if probe.flip(Bug::ConflictAtSnapshotIndexLoop, stale, false) {
            self.ahead.remove_below(below);
        }
        self.resume(below, probe);
    }

    /// Whether `slot` is known to be chosen.
    pub fn is_chosen(&self, slot: Slot) -> bool {
        slot < self.chosen_below || self.ahead.get(slot).is_some()
    }

    /// The slot after the highest slot that is known to be chosen.
    pub fn chosen_end(&self) -> Slot {
        self.ahead
            .last()
            .map_or(self.chosen_below, |(slot, _)| slot.next())
    }

    /// The value of `slot`, if it is chosen but not released yet.
    pub fn unreleased(&self, slot: Slot) -> Option<&Value> {
        self.ahead.get(slot)
    }

    /// All chosen values that are not released yet, in slot order.
    pub fn all_unreleased(&self) -> impl Iterator<Item = (Slot, &Value)> {
        self.ahead.from(Slot(0))
    }

    /// Starts to count acknowledgements at `ballot`, and discards those of earlier ballots.
    pub fn lead<P: Probe>(&mut self, ballot: Ballot, probe: &mut P) {
        contract!(
            probe,
            CountedBallotsIncrease,
            ballot > self.ballot,
            "the learner starts to count ballot {ballot}, which is not above the previous ballot \
             {}",
            self.ballot
        );
        self.ballot = ballot;
        if !self.bug_tallies_survive_election(probe) {
            self.tallies.clear();
        }
    }

    /// Counts a durable accept of `voter`. Returns whether the undecided `slot` now has a quorum.
    pub fn on_ack<P: Probe>(
        &mut self,
        voter: NodeId,
        ballot: Ballot,
        slot: Slot,
        quorum: &Quorum,
        probe: &mut P,
    ) -> bool {
        let is_stale = probe.flip(Bug::AckBallotUnchecked, ballot != self.ballot, false);
        if is_stale || self.is_chosen(slot) {
            return false;
        }
        safety_contract!(
            probe,
            ChosenAtOneBallot,
            ballot == self.ballot,
            "an acknowledgement of slot {slot} at ballot {ballot} is counted for ballot {}",
            self.ballot
        );
        let tally = self.tallies.get_or_default(slot);
        let is_new = tally.acked_by.insert(voter);
        let chosen = quorum.is_reached(tally.acked_by);
        let chosen = tally.bug_accept_ack_counted_twice(is_new, chosen, quorum, probe);
        let chosen = tally.bug_reply_before_quorum(chosen, quorum, probe);
        if chosen {
            safety_contract!(
                probe,
                ChosenMeansQuorum,
                quorum.is_reached(tally.acked_by),
                "slot {slot} is committed with accepts from {} replicas, but a quorum is {}",
                tally.acked_by.len(),
                quorum.size()
            );
        }
        chosen
    }

    /// The replicas that have acknowledged `slot` at the current ballot.
    pub fn acked_by(&self, slot: Slot) -> NodeSet {
        self.tallies
            .get(slot)
            .map_or(NodeSet::default(), |tally| tally.acked_by)
    }

    /// The number of slots with acknowledgements that are being counted.
    pub fn tallied(&self) -> usize {
        self.tallies.len()
    }

    /// Marks `slot` as chosen with `value`. The slot must not be marked already.
    pub fn choose<P: Probe>(&mut self, slot: Slot, value: Value, probe: &mut P) {
        contract!(
            probe,
            ChosenOnce,
            !self.is_chosen(slot),
            "slot {slot} is marked as chosen for a second time"
        );
        probe.fact(|| Fact::Chosen {
            slot,
            value: value.clone(),
        });
        self.tallies.remove(slot);
        self.ahead.insert(slot, value);
    }

    /// If the slot at the commit index is chosen, returns it and advances the commit index.
    pub fn release<P: Probe>(&mut self, probe: &mut P) -> Option<(Slot, Value)> {
        let (slot, _) = self.ahead.first()?;
        contract!(
            probe,
            ChosenSlotIsReleasedOnce,
            slot >= self.chosen_below,
            "slot {slot} is waiting to be applied, but it is below the commit index {}",
            self.chosen_below
        );
        let must_wait = slot != self.chosen_below;
        if probe.flip(Bug::CommitOverHole, must_wait, slot < self.chosen_below) {
            return None;
        }
        let value = self
            .ahead
            .pop_first()
            .expect("the first entry was checked above")
            .1;
        self.chosen_below = slot.next();
        Some((slot, value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::FullProbe;

    const BALLOT: Ballot = crate::tests::ballot(1, 0);

    fn value(text: &str) -> Value {
        Value(text.as_bytes().into())
    }

    fn three() -> Quorum {
        Quorum::majority(3)
    }

    #[test]
    fn quorum_counts_replicas_not_messages() {
        let (mut learner, mut probe) = (Learner::new(Slot(0)), FullProbe::default());
        learner.lead(BALLOT, &mut probe);
        assert!(!learner.on_ack(NodeId(1), BALLOT, Slot(0), &three(), &mut probe));
        assert!(!learner.on_ack(NodeId(1), BALLOT, Slot(0), &three(), &mut probe));
        assert!(
            !learner.on_ack(NodeId(2), Ballot::ZERO, Slot(0), &three(), &mut probe),
            "an old ballot does not count"
        );
        assert!(learner.on_ack(NodeId(2), BALLOT, Slot(0), &three(), &mut probe));
    }

    #[test]
    fn slots_are_released_in_order() {
        let (mut learner, mut probe) = (Learner::new(Slot(0)), FullProbe::default());
        learner.choose(Slot(1), value("b"), &mut probe);
        assert_eq!(learner.release(&mut probe), None);
        assert_eq!(
            (learner.chosen_below(), learner.chosen_end()),
            (Slot(0), Slot(2))
        );
        learner.choose(Slot(0), value("a"), &mut probe);
        assert_eq!(learner.release(&mut probe), Some((Slot(0), value("a"))));
        assert_eq!(learner.release(&mut probe), Some((Slot(1), value("b"))));
        assert_eq!(
            (learner.chosen_below(), learner.chosen_end()),
            (Slot(2), Slot(2))
        );
    }

    #[test]
    fn new_ballot_discards_earlier_acknowledgements() {
        let (mut learner, mut probe) = (Learner::new(Slot(0)), FullProbe::default());
        learner.lead(BALLOT, &mut probe);
        assert!(!learner.on_ack(NodeId(1), BALLOT, Slot(0), &three(), &mut probe));
        let next = BALLOT.next_for(NodeId(0));
        learner.lead(next, &mut probe);
        assert!(!learner.on_ack(NodeId(2), next, Slot(0), &three(), &mut probe));
        assert!(learner.on_ack(NodeId(1), next, Slot(0), &three(), &mut probe));
    }

    #[test]
    fn acknowledgements_are_counted_until_the_slot_is_chosen() {
        let (mut learner, mut probe) = (Learner::new(Slot(0)), FullProbe::default());
        learner.lead(BALLOT, &mut probe);
        learner.on_ack(NodeId(1), BALLOT, Slot(0), &three(), &mut probe);
        let voted: Vec<_> = learner.acked_by(Slot(0)).iter().collect();
        assert_eq!(voted, [NodeId(1)], "only replica 1 has acknowledged");
        assert!(learner.on_ack(NodeId(2), BALLOT, Slot(0), &three(), &mut probe));
        learner.choose(Slot(0), value("a"), &mut probe);
        assert!(!learner.on_ack(NodeId(0), BALLOT, Slot(0), &three(), &mut probe));
        assert_eq!(learner.tallied(), 0);
    }

    #[test]
    fn snapshot_over_a_gap_releases_the_later_slots() {
        let (mut learner, mut probe) = (Learner::new(Slot(0)), FullProbe::default());
        for slot in [1, 3, 5].map(Slot) {
            learner.choose(slot, value("a"), &mut probe);
        }
        learner.skip_to(Slot(3), &mut probe);
        let mut release = || learner.release(&mut probe).map(|(slot, _)| slot);
        assert_eq!([release(), release()], [Some(Slot(3)), None]);
        assert!(learner.is_chosen(Slot(5)) && !learner.is_chosen(Slot(4)));
    }

    #[test]
    #[should_panic(expected = "contract ChosenPrefixMonotonic")]
    fn falling_commit_index_fails_an_assertion() {
        Learner::new(Slot(4)).resume(Slot(3), &mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract CountedBallotsIncrease")]
    fn counting_the_same_ballot_again_fails_an_assertion() {
        let mut learner = Learner::new(Slot(0));
        for _ in 0..2 {
            learner.lead(BALLOT, &mut FullProbe::default());
        }
    }

    #[test]
    #[should_panic(
        expected = "contract ChosenMeansQuorum: slot 0 is committed with accepts from 1 replicas, \
                    but a quorum is 2"
    )]
    fn counting_an_acknowledgement_twice_fails_an_assertion() {
        let (mut learner, mut probe) = (
            Learner::new(Slot(0)),
            FullProbe::new(Some(Bug::AcceptAckCountedTwice)),
        );
        learner.lead(BALLOT, &mut probe);
        for _ in 0..2 {
            learner.on_ack(NodeId(1), BALLOT, Slot(0), &three(), &mut probe);
        }
    }

    #[test]
    #[should_panic(expected = "contract ChosenAtOneBallot")]
    fn counting_an_acknowledgement_of_another_ballot_fails_an_assertion() {
        let mut probe = FullProbe::new(Some(Bug::AckBallotUnchecked));
        Learner::new(Slot(0)).on_ack(NodeId(1), BALLOT, Slot(0), &three(), &mut probe);
    }

    #[test]
    #[should_panic(expected = "contract ChosenSlotIsReleasedOnce")]
    fn releasing_a_slot_twice_fails_an_assertion() {
        let mut learner = Learner::new(Slot(4));
        learner.ahead.insert(Slot(3), value("a"));
        learner.release(&mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract ChosenOnce")]
    fn choosing_a_slot_twice_fails_an_assertion() {
        let mut learner = Learner::new(Slot(0));
        for _ in 0..2 {
            learner.choose(Slot(3), value("a"), &mut FullProbe::default());
        }
    }
}
