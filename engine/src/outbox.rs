//! What must wait for a durable record, and nothing else does.
//!
//! A promise leaves when the promise is durable; a vote is answered when its record is; a vote at a
//! ballot above the durable promise is not even cast before the promise is.

mod injected;

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};

use crate::command::Value;
use crate::contract;
use crate::ids::{Ballot, Lsn, NodeId, Slot};
use crate::message::Message;
use crate::probe::Probe;
use crate::time::{Mono, Span};

/// What waits for a durable promise.
#[derive(Clone, Hash, Debug)]
pub enum AfterPromise {
    /// Send the promise to the candidate.
    Promise(NodeId, Message),
    /// This node's own campaign may ask its peers.
    Campaign,
    /// Consider this accept again.
    Accept {
        /// The proposer.
        from: NodeId,
        /// The slot.
        slot: Slot,
        /// The value.
        value: Value,
    },
}

impl AfterPromise {
    /// Whether `other` is the same thing, come again.
    fn is_again(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Campaign, Self::Campaign) => true,
            (Self::Promise(to, _), Self::Promise(other, _)) => to == other,
            (Self::Accept { slot, .. }, Self::Accept { slot: other, .. }) => slot == other,
            _ => false,
        }
    }
}

/// A vote whose record is on its way to the disk.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Ack {
    /// Who proposed.
    pub to: NodeId,
    /// At which ballot.
    pub ballot: Ballot,
    /// In which slot.
    pub slot: Slot,
}

/// The one place where answers wait for the disk.
#[derive(Clone, Hash, Debug, Default)]
pub struct Outbox {
    appended: Lsn,
    durable: Lsn,
    promise: Ballot,
    after_promise: VecDeque<(Ballot, AfterPromise)>,
    acks: VecDeque<(Lsn, Ack)>,
    owing: Owing,
}

/// What the disk owes, as far as looks tell. It is in no hash: how long a disk hangs decides who leads, and
/// never what is chosen.
#[derive(Clone, Debug, Default)]
struct Owing(Option<Debt>);

/// More is owed than what is durable.
#[derive(Clone, Copy, Debug)]
struct Debt {
    durable: (Lsn, Ballot),
    /// Since when no more became durable.
    since: Mono,
    /// The last record then.
    last: Lsn,
}

impl Hash for Owing {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Outbox {
    /// An outbox of a node that came back with this promise.
    #[must_use]
    pub fn new(promise: Ballot) -> Self {
        Self {
            promise,
            ..Self::default()
        }
    }

    /// The number of the record that is appended next.
    pub const fn append(&mut self) -> Lsn {
        self.appended = Lsn(self.appended.0 + 1);
        self.appended
    }

    /// The highest promise that is durable.
    #[must_use]
    pub const fn promise(&self) -> Ballot {
        self.promise
    }

    /// Whether a promise of this ballot, or a higher one, is durable.
    #[must_use]
    pub fn has_promise(&self, ballot: Ballot) -> bool {
        ballot <= self.promise
    }

    /// Whether a record is durable.
    #[must_use]
    pub fn has_record(&self, lsn: Lsn) -> bool {
        lsn <= self.durable
    }

    /// Whether so much waits for the disk: records, and what has no promise yet.
    #[must_use]
    pub fn holds(&self, backlog: usize) -> bool {
        self.owed() as usize + self.after_promise.len() >= backlog
    }

    /// How many records the disk owes.
    #[must_use]
    pub const fn owed(&self) -> u64 {
        self.appended.0 - self.durable.0
    }

    /// Whether a promise is on its way to the disk, and somebody waits for it.
    #[must_use]
    pub fn awaits_promise(&self) -> bool {
        !self.after_promise.is_empty()
    }

    /// For how long the disk has owed records, a promise or `more`, and made none durable, from look to look.
    pub fn owed_for(&mut self, now: Mono, more: bool) -> Span {
        let owes = more || self.durable < self.appended || !self.after_promise.is_empty();
        let (durable, last) = ((self.durable, self.promise), self.appended);
        let same = |debt: &Debt| owes && debt.durable == durable;
        let debt = self.owing.0.filter(same).unwrap_or(Debt {
            durable,
            since: now,
            last,
        });
        self.owing.0 = owes.then_some(debt);
        now - debt.since
    }

    /// The slots of votes that were cast since the disk made anything durable, and wait for it.
    pub fn cast_meanwhile(&self) -> impl Iterator<Item = Slot> {
        let last = self.owing.0.map(|debt| debt.last);
        let later = move |(lsn, _): &&(Lsn, Ack)| last.is_some_and(|last| *lsn > last);
        self.acks.iter().filter(later).map(|(_, ack)| ack.slot)
    }

    /// Keeps something until the promise of `ballot` is durable. What comes again takes the place
    /// of what came first, and what waits for a lower ballot comes too late: this node keeps the higher one.
    pub fn after_promise<P: Probe>(&mut self, ballot: Ballot, what: AfterPromise, probe: &mut P) {
        contract!(
            probe,
            AwaitedPromiseIsNotDurable,
            ballot > self.promise,
            "an action waits for the promise of ballot {ballot}, but ballot {} is already durable",
            self.promise
        );
        contract!(
            probe,
            DurablePromiseReleasesActions,
            self.after_promise
                .iter()
                .all(|(held, _)| *held > self.promise),
            "an action is still queued although its promise is covered by the durable ballot {}",
            self.promise
        );
        self.after_promise.retain(|(held, _)| *held >= ballot);
        let place = self
            .after_promise
            .iter_mut()
            .find(|(held, old)| *held == ballot && old.is_again(&what));
        match place {
            Some((_, old)) => *old = what,
            None => self.after_promise.push_back((ballot, what)),
        }
    }

    /// Keeps an acknowledgement until the record is durable.
    pub fn after_record<P: Probe>(&mut self, lsn: Lsn, ack: Ack, probe: &mut P) {
        contract!(
            probe,
            AckWaitsForItsRecord,
            lsn == self.appended,
            "an acknowledgement waits for record {}, but the record just appended is {}",
            lsn.0,
            self.appended.0
        );
        self.acks.push_back((lsn, ack));
    }

    /// Keeps an acknowledgement that may be kept already, because the same accept came again.
    pub fn after_record_again(&mut self, lsn: Lsn, ack: Ack) {
        if !self.acks.contains(&(lsn, ack)) {
            self.acks.push_back((lsn, ack));
        }
    }

    /// A promise became durable: what waited for exactly this ballot may go; what waited for a
    /// lower one is out of date, and dropped.
    pub fn on_promise_durable<P: Probe>(
        &mut self,
        ballot: Ballot,
        probe: &mut P,
    ) -> Vec<AfterPromise> {
        contract!(
            probe,
            DurablePromisesIncrease,
            ballot >= self.promise,
            "the durable promise fell from ballot {} to ballot {ballot}",
            self.promise
        );
        self.promise = self.promise.max(ballot);
        let mut ready = Vec::new();
        self.after_promise.retain(|(wanted, what)| {
            if *wanted == ballot {
                ready.push(what.clone());
            }
            *wanted > ballot
        });
        ready
    }

    /// Records became durable: takes the acknowledgements that rest on them, in order.
    pub fn on_durable<P: Probe>(&mut self, lsn: Lsn, ready: &mut Vec<Ack>, probe: &mut P) {
        contract!(
            probe,
            DurableRecordWasAppended,
            lsn <= self.appended,
            "record {} is reported durable, but only {} records were appended",
            lsn.0,
            self.appended.0
        );
        contract!(
            probe,
            DurabilityMonotonic,
            lsn >= self.durable,
            "the last durable record fell from {} to {}",
            self.durable.0,
            lsn.0
        );
        self.durable = self.durable.max(lsn);
        // An ack for a record that was already durable may stand behind one that is not: order is
        // by arrival, not by record.
        let durable = self.durable;
        self.acks.retain(|(wanted, ack)| {
            let held = *wanted > durable;
            if !held {
                ready.push(*ack);
            }
            held
        });
    }

    /// How much waits.
    #[must_use]
    pub fn len(&self) -> usize {
        self.after_promise.len() + self.acks.len()
    }

    /// Whether nothing waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::Full;

    const LOW: Ballot = Ballot {
        round: 1,
        node: NodeId(0),
    };
    const HIGH: Ballot = Ballot {
        round: 2,
        node: NodeId(0),
    };
    const ACK: Ack = Ack {
        to: NodeId(1),
        ballot: LOW,
        slot: Slot(0),
    };

    #[test]
    fn acknowledgements_wait_for_their_records() {
        let (mut outbox, mut probe, mut ready) = (Outbox::default(), Full::default(), Vec::new());
        let acks = [0, 1, 2].map(|slot| Ack {
            slot: Slot(slot),
            ..ACK
        });
        for ack in acks {
            let lsn = outbox.append();
            outbox.after_record(lsn, ack, &mut probe);
        }
        outbox.on_durable(Lsn(2), &mut ready, &mut probe);
        assert_eq!(ready, acks[..2]);
        outbox.on_durable(Lsn(3), &mut ready, &mut probe);
        assert_eq!(ready, acks);
        assert!(outbox.is_empty());
    }

    #[test]
    fn what_waits_for_a_promise_goes_on_with_just_that_one() {
        let (mut outbox, mut probe) = (Outbox::default(), Full::default());
        outbox.after_promise(HIGH, AfterPromise::Campaign, &mut probe);
        assert!(outbox.on_promise_durable(LOW, &mut probe).is_empty());
        assert!(outbox.awaits_promise() && !outbox.has_promise(HIGH));
        assert_eq!(outbox.on_promise_durable(HIGH, &mut probe).len(), 1);

        let mut outbox = Outbox::default();
        outbox.after_promise(LOW, AfterPromise::Campaign, &mut probe);
        assert!(outbox.on_promise_durable(HIGH, &mut probe).is_empty());
        assert!(outbox.is_empty(), "it came too late");
    }

    #[test]
    fn what_comes_again_waits_once() {
        let (mut outbox, mut probe) = (Outbox::default(), Full::default());
        for slot in [0, 0, 1].map(Slot) {
            let (from, value) = (NodeId(1), Value::noop());
            let accept = AfterPromise::Accept { from, slot, value };
            outbox.after_promise(LOW, accept, &mut probe);
        }
        assert_eq!(outbox.len(), 2);
        let lsn = outbox.append();
        outbox.after_record(lsn, ACK, &mut probe);
        outbox.after_record_again(lsn, ACK);
        assert_eq!(outbox.len(), 3);
    }

    #[test]
    fn records_and_what_lacks_a_promise_make_the_backlog() {
        let (mut outbox, mut probe) = (Outbox::default(), Full::default());
        let lsn = outbox.append();
        outbox.after_promise(LOW, AfterPromise::Campaign, &mut probe);
        assert!(outbox.holds(2) && !outbox.holds(3));
        outbox.on_durable(lsn, &mut Vec::new(), &mut probe);
        assert!(!outbox.holds(2));
    }

    #[test]
    #[should_panic(expected = "contract AwaitedPromiseIsNotDurable")]
    fn waiting_for_a_durable_promise_breaks_a_contract() {
        Outbox::new(HIGH).after_promise(LOW, AfterPromise::Campaign, &mut Full::default());
    }

    #[test]
    #[should_panic(expected = "contract DurablePromiseReleasesActions")]
    fn waiting_on_when_a_promise_is_durable_breaks_a_contract() {
        let mut outbox = Outbox {
            after_promise: [(LOW, AfterPromise::Campaign)].into(),
            ..Outbox::new(LOW)
        };
        outbox.after_promise(HIGH, AfterPromise::Campaign, &mut Full::default());
    }

    #[test]
    fn a_disk_that_hangs_does_not_fill_memory_with_campaigns() {
        let (mut outbox, mut probe) = (Outbox::default(), Full::default());
        for ballot in [LOW, HIGH] {
            outbox.after_promise(ballot, AfterPromise::Campaign, &mut probe);
        }
        assert_eq!(outbox.len(), 1);
        assert_eq!(
            [0, 7].map(|at| outbox.owed_for(Mono(at), false)),
            [0, 7].map(Span)
        );
        assert_eq!(outbox.on_promise_durable(HIGH, &mut probe).len(), 1);
        assert_eq!(outbox.owed_for(Mono(9), false), Span(0));
        assert_eq!(
            [9, 12].map(|at| outbox.owed_for(Mono(at), true)),
            [0, 3].map(Span)
        );
    }

    #[test]
    #[should_panic(expected = "contract AckWaitsForItsRecord")]
    fn waiting_for_a_record_that_is_not_appended_breaks_a_contract() {
        Outbox::default().after_record(Lsn(1), ACK, &mut Full::default());
    }

    #[test]
    #[should_panic(expected = "contract DurablePromisesIncrease")]
    fn a_durable_promise_that_falls_breaks_its_contract() {
        Outbox::new(HIGH).on_promise_durable(LOW, &mut Full::default());
    }

    #[test]
    #[should_panic(expected = "contract DurableRecordWasAppended")]
    fn durability_of_nothing_breaks_a_contract() {
        Outbox::default().on_durable(Lsn(1), &mut Vec::new(), &mut Full::default());
    }

    #[test]
    #[should_panic(expected = "contract DurabilityMonotonic")]
    fn durability_that_falls_breaks_its_contract() {
        let (mut outbox, mut probe) = (Outbox::default(), Full::default());
        outbox.append();
        outbox.append();
        for lsn in [2, 1] {
            outbox.on_durable(Lsn(lsn), &mut Vec::new(), &mut probe);
        }
    }
}
