//! The acceptor: promises and accepts. The API calls an accept (phase 2b) a *vote*.
//!
//! The acceptor only decides. The outbox delays each reply until the decision is durable. Accepts
//! below the commit index are dropped, and the chosen log answers for those slots instead.

mod injected;

use crate::bugs::Bug;
use crate::codec::record::OVERHEAD;
use crate::command::Value;
use crate::fact::Fact;
use crate::ids::{Ballot, Lsn, Slot};
use crate::probe::Probe;
use crate::sorted::SortedDeque;
use crate::{contract, safety_contract};

/// A value that this acceptor has accepted in a slot.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct AcceptedValue {
    /// The ballot of the accept.
    pub ballot: Ballot,
    /// The accepted value.
    pub value: Value,
    /// The log record of the accept, or `Lsn(0)` if it was recovered at startup.
    pub lsn: Lsn,
}

/// The acceptor's decision on an accept message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AcceptDecision {
    /// The accept is new, and must be logged.
    New,
    /// The accept is new, but must wait until the promise of its ballot is durable. The promise has
    /// been raised in memory.
    PromiseFirst,
    /// The same value was already accepted at this ballot, in this record.
    Again(Lsn),
    /// A higher ballot was promised.
    Refused,
    /// Another value was already accepted at this ballot. No correct proposer sends this, and the
    /// message is ignored.
    Contradiction,
}

/// The promise and the accepts of a replica.
#[derive(Clone, Hash, Debug, Default)]
pub struct Acceptor {
    /// The acceptor rejects prepares and accepts below this ballot.
    promised: Ballot,
    /// The latest accept in each slot from the commit index on.
    accepts: SortedDeque<Slot, AcceptedValue>,
    /// The accepts below this slot have been dropped.
    truncated: Slot,
    /// The size of `accepts` as log records.
    bytes: u64,
}

fn record_bytes(value: &Value) -> u64 {
    (OVERHEAD + value.0.len()) as u64
}

impl Acceptor {
    /// Restores an acceptor from disk. The promise is raised to the highest ballot in `votes`.
    pub fn recover(promised: Ballot, votes: SortedDeque<Slot, AcceptedValue>) -> Self {
        let promised = votes
            .iter()
            .map(|(_, cast)| cast.ballot)
            .fold(promised, Ballot::max);
        Self {
            promised,
            bytes: votes
                .iter()
                .map(|(_, cast)| record_bytes(&cast.value))
                .sum(),
            accepts: votes,
            truncated: Slot(0),
        }
    }

    /// The highest promised ballot, which may not be durable yet.
    pub const fn promised(&self) -> Ballot {
        self.promised
    }

    /// Handles a prepare and returns whether `ballot` is promised. A repeated prepare is promised
    /// again.
    pub fn on_prepare<P: Probe>(&mut self, ballot: Ballot, probe: &mut P) -> bool {
        let refused = ballot < self.promised;
        if probe.flip(Bug::EqualPrepareRefused, refused, ballot <= self.promised) {
            return false;
        }
        self.raise(ballot, probe);
        true
    }

    /// Decides on an accept message. `covered` is whether the durable promise is at least `ballot`.
    pub fn on_accept<P: Probe>(
        &mut self,
        ballot: Ballot,
        slot: Slot,
        value: &Value,
        covered: bool,
        probe: &mut P,
    ) -> AcceptDecision {
        let deposed = ballot < self.promised;
        let deposed = probe.flip(Bug::AcceptBelowPromise, deposed, false);
        if deposed && !self.bug_accept_compares_round_only(ballot, probe) {
            return AcceptDecision::Refused;
        }
        match self.accepts.get(slot) {
            Some(cast) if cast.ballot == ballot && cast.value == *value => {
                return AcceptDecision::Again(cast.lsn);
            }
            Some(cast) if cast.ballot == ballot => return AcceptDecision::Contradiction,
            _ => {}
        }
        let needs_promise = ballot > self.promised || !covered;
        if probe.flip(Bug::AcceptDoesNotRaisePromise, needs_promise, false) {
            self.raise(ballot, probe);
            return AcceptDecision::PromiseFirst;
        }
        AcceptDecision::New
    }

    /// Stores an accept that [`on_accept`](Self::on_accept) found to be new. `lsn` is its log
    /// record.
    pub fn store_accept<P: Probe>(
        &mut self,
        ballot: Ballot,
        slot: Slot,
        value: Value,
        lsn: Lsn,
        probe: &mut P,
    ) {
        safety_contract!(
            probe,
            VotePrecedesMaxBal,
            ballot <= self.promised,
            "slot {slot} is accepted at ballot {ballot}, above the promised ballot {}",
            self.promised
        );
        contract!(
            probe,
            AcceptedBallotsIncrease,
            self.accepts.get(slot).is_none_or(|old| old.ballot < ballot),
            "slot {slot} is accepted again at ballot {ballot}, which is not above its earlier \
             accept"
        );
        safety_contract!(
            probe,
            AcceptsAboveTruncationPoint,
            slot >= self.truncated,
            "slot {slot} is accepted, but it is below the acceptor's truncation point {}",
            self.truncated
        );
        probe.fact(|| Fact::Voted {
            slot,
            ballot,
            value: value.clone(),
        });
        self.bytes += record_bytes(&value);
        let old = self
            .accepts
            .insert(slot, AcceptedValue { ballot, value, lsn });
        self.bytes -= old.map_or(0, |old| record_bytes(&old.value));
    }

    /// The size of the accepts as log records.
    pub(crate) const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The accept in `slot`.
    pub fn accepted(&self, slot: Slot) -> Option<&AcceptedValue> {
        self.accepts.get(slot)
    }

    /// The lowest slot with an accept.
    pub fn first_accepted_slot(&self) -> Option<Slot> {
        self.accepts.first().map(|(slot, _)| slot)
    }

    /// The slot after the highest accept, or slot 0 if there is no accept.
    pub fn end(&self) -> Slot {
        self.accepts.last().map_or(Slot(0), |(slot, _)| slot.next())
    }

    /// The accepts from `slot` on, in slot order.
    pub fn accepts_from(&self, slot: Slot) -> impl Iterator<Item = (Slot, &AcceptedValue)> {
        self.accepts.from(slot)
    }

    /// Drops the accepts below `slot`. Those slots must be committed.
    pub fn truncate_below<P: Probe>(&mut self, slot: Slot, probe: &mut P) {
        contract!(
            probe,
            LogTruncationPointMonotonic,
            slot >= self.truncated,
            "the acceptor's truncation point moved back from slot {} to slot {slot}",
            self.truncated
        );
        self.truncated = slot;
        while self.first_accepted_slot().is_some_and(|first| first < slot)
            && let Some((_, cast)) = self.accepts.pop_first()
        {
            self.bytes -= record_bytes(&cast.value);
        }
    }

    fn raise<P: Probe>(&mut self, ballot: Ballot, probe: &mut P) {
        if ballot > self.promised {
            self.promised = ballot;
            probe.fact(|| Fact::Promised(ballot));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use crate::probe::FullProbe;

    fn ballot(round: u64) -> Ballot {
        crate::tests::ballot(round, 0)
    }

    fn value(text: &str) -> Value {
        Value(text.as_bytes().into())
    }

    /// Asks for an accept in slot 0, at a ballot whose promise is durable.
    fn offer(acceptor: &mut Acceptor, round: u64, text: &str) -> AcceptDecision {
        let probe = &mut FullProbe::default();
        acceptor.on_accept(ballot(round), Slot(0), &value(text), true, probe)
    }

    fn store(acceptor: &mut Acceptor, round: u64, slot: Slot, text: &str, lsn: Lsn) {
        let probe = &mut FullProbe::default();
        acceptor.store_accept(ballot(round), slot, value(text), lsn, probe);
    }

    #[test]
    fn ballots_below_the_promise_are_rejected() {
        let (mut acceptor, mut probe) = (Acceptor::default(), FullProbe::default());
        assert!(acceptor.on_prepare(ballot(2), &mut probe));
        assert!(
            acceptor.on_prepare(ballot(2), &mut probe),
            "an equal prepare is answered again"
        );
        assert!(!acceptor.on_prepare(ballot(1), &mut probe));
        assert_eq!(offer(&mut acceptor, 1, "a"), AcceptDecision::Refused);
        assert_eq!(offer(&mut acceptor, 2, "a"), AcceptDecision::New);
        store(&mut acceptor, 2, Slot(0), "a", Lsn(1));
        assert_eq!(offer(&mut acceptor, 2, "a"), AcceptDecision::Again(Lsn(1)));
        assert_eq!(offer(&mut acceptor, 2, "b"), AcceptDecision::Contradiction);
    }

    #[test]
    fn first_accept_at_a_ballot_waits_for_its_promise() {
        let (mut acceptor, mut probe) = (Acceptor::default(), FullProbe::default());
        assert_eq!(
            acceptor.on_accept(ballot(3), Slot(0), &value("a"), false, &mut probe),
            AcceptDecision::PromiseFirst
        );
        assert_eq!(acceptor.promised(), ballot(3));
        assert_eq!(offer(&mut acceptor, 3, "a"), AcceptDecision::New);
    }

    #[test]
    fn promises_only_rise() {
        let (mut acceptor, mut probe) = (Acceptor::default(), FullProbe::default());
        let promised = [2, 1, 4, 3].map(|round| {
            acceptor.on_prepare(ballot(round), &mut probe);
            acceptor.promised()
        });
        assert_eq!(promised, [2, 2, 4, 4].map(ballot));
    }

    #[test]
    fn higher_replica_id_wins_within_a_round() {
        let (mut acceptor, mut probe) = (Acceptor::default(), FullProbe::default());
        let of = |node| crate::tests::ballot(1, node);
        let promises = [1, 0, 2].map(|node| acceptor.on_prepare(of(node), &mut probe));
        assert_eq!(promises, [true, false, true]);
        assert_eq!(
            acceptor.on_accept(of(1), Slot(0), &value("a"), true, &mut probe),
            AcceptDecision::Refused
        );
    }

    #[test]
    fn accept_replaces_an_accept_at_a_lower_ballot() {
        let (mut acceptor, mut probe) = (Acceptor::default(), FullProbe::default());
        for (round, text) in [(1, "a"), (3, "b")] {
            let (ballot, value) = (ballot(round), value(text));
            acceptor.on_prepare(ballot, &mut probe);
            assert_eq!(offer(&mut acceptor, round, text), AcceptDecision::New);
            acceptor.store_accept(ballot, Slot(0), value, Lsn(round), &mut probe);
        }
        let reported: Vec<_> = acceptor.accepts_from(Slot(0)).collect();
        let last = AcceptedValue {
            ballot: ballot(3),
            value: value("b"),
            lsn: Lsn(3),
        };
        assert_eq!(reported, [(Slot(0), &last)]);
    }

    #[test]
    fn uncommitted_accepts_are_reported_in_slot_order() {
        let mut acceptor = Acceptor::recover(ballot(1), SortedDeque::new());
        for slot in [4, 1, 2].map(Slot) {
            store(&mut acceptor, 1, slot, "a", Lsn(1));
        }
        let reported = |acceptor: &Acceptor, from| {
            let votes = acceptor.accepts_from(from);
            votes.map(|(slot, _)| slot.0).collect::<Vec<_>>()
        };
        assert_eq!(reported(&acceptor, Slot(2)), [2, 4]);
        acceptor.truncate_below(Slot(2), &mut FullProbe::default());
        assert_eq!(reported(&acceptor, Slot(0)), [2, 4]);
        assert_eq!(acceptor.promised(), ballot(1), "a promise is for all slots");
    }

    #[test]
    fn recovered_promise_covers_the_recovered_accepts() {
        let (mut votes, mut probe) = (SortedDeque::new(), FullProbe::default());
        let cast = AcceptedValue {
            ballot: ballot(4),
            value: value("a"),
            lsn: Lsn(0),
        };
        votes.insert(Slot(0), cast);
        let mut acceptor = Acceptor::recover(ballot(1), votes);
        assert!(!acceptor.on_prepare(ballot(3), &mut probe));
        assert_eq!(
            offer(&mut acceptor, 4, "a"),
            AcceptDecision::Again(Lsn(0)),
            "a retransmitted accept is not logged again"
        );
    }

    #[test]
    #[should_panic(expected = "contract VotePrecedesMaxBal")]
    fn accept_above_the_promise_fails_an_assertion() {
        store(&mut Acceptor::default(), 1, Slot(0), "a", Lsn(1));
    }

    #[test]
    #[should_panic(expected = "contract AcceptsAboveTruncationPoint")]
    fn accept_below_the_truncation_point_fails_an_assertion() {
        let mut acceptor = Acceptor::recover(ballot(5), SortedDeque::new());
        acceptor.truncate_below(Slot(3), &mut FullProbe::default());
        store(&mut acceptor, 5, Slot(2), "a", Lsn(1));
    }

    #[test]
    #[should_panic(expected = "contract LogTruncationPointMonotonic")]
    fn falling_truncation_point_fails_an_assertion() {
        let mut acceptor = Acceptor::default();
        for slot in [3, 2] {
            acceptor.truncate_below(Slot(slot), &mut FullProbe::default());
        }
    }

    #[test]
    #[should_panic(expected = "contract AcceptedBallotsIncrease")]
    fn second_accept_at_the_same_ballot_fails_an_assertion() {
        let mut acceptor = Acceptor::recover(ballot(5), SortedDeque::new());
        store(&mut acceptor, 2, Slot(0), "a", Lsn(1));
        store(&mut acceptor, 2, Slot(0), "b", Lsn(2));
    }
}
