//! Actions that wait for a durable write. No other part of the replica waits for the disk.
//!
//! - A promise is sent once it is durable.
//! - An accept is acknowledged once its record is durable.
//! - An accept above the durable promise is not made until the raised promise is durable.

mod injected;

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};

use crate::command::Value;
use crate::ids::{Ballot, Lsn, NodeId, Slot};
use crate::message::Message;
use crate::probe::Probe;
use crate::time::{Mono, Span};
use crate::{contract, safety_contract};

/// An action that waits for a durable promise.
#[derive(Clone, Hash, Debug)]
pub enum AfterPromise {
    /// Send the promise to the candidate.
    Promise(NodeId, Message),
    /// Send the prepare of this replica's own campaign.
    Campaign,
    /// Process this accept again.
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
    /// Whether `other` is a retransmission or a newer version of this action.
    fn is_duplicate_of(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Campaign, Self::Campaign) => true,
            (Self::Promise(to, _), Self::Promise(other, _)) => to == other,
            (Self::Accept { slot, .. }, Self::Accept { slot: other, .. }) => slot == other,
            _ => false,
        }
    }
}

/// The acknowledgement of an accept, which waits for the accept's record to become durable.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Ack {
    /// The proposer.
    pub to: NodeId,
    /// The ballot of the accept.
    pub ballot: Ballot,
    /// The slot of the accept.
    pub slot: Slot,
}

/// Tracks which writes are durable, and holds the actions that wait for the others.
#[derive(Clone, Hash, Debug, Default)]
pub struct Outbox {
    appended: Lsn,
    durable: Lsn,
    promise: Ballot,
    after_promise: VecDeque<(Ballot, AfterPromise)>,
    acks: VecDeque<(Lsn, Ack)>,
    stall: DiskStallTracker,
}

/// The current disk stall, as sampled by [`Outbox::stall_duration`]. Excluded from the hash, because a
/// stall affects only which replica leads, never safety.
#[derive(Clone, Debug, Default)]
struct DiskStallTracker(Option<DiskStall>);

/// A period in which writes were pending and none became durable.
#[derive(Clone, Copy, Debug)]
struct DiskStall {
    durable: (Lsn, Ballot),
    /// When the stall was first observed.
    since: Mono,
    /// The last record that had been appended at that time.
    last: Lsn,
}

impl Hash for DiskStallTracker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Outbox {
    /// Creates an empty outbox for a replica whose durable promise is `promise`.
    pub fn new(promise: Ballot) -> Self {
        Self {
            promise,
            ..Self::default()
        }
    }

    /// Counts an appended record and returns its log sequence number.
    pub const fn append(&mut self) -> Lsn {
        self.appended = Lsn(self.appended.0 + 1);
        self.appended
    }

    /// The log sequence number of the last appended record.
    pub(crate) const fn last_record(&self) -> Lsn {
        self.appended
    }

    /// The highest durable promise.
    pub const fn promise(&self) -> Ballot {
        self.promise
    }

    /// Whether the durable promise is at least `ballot`.
    pub fn is_promise_durable(&self, ballot: Ballot) -> bool {
        ballot <= self.promise
    }

    /// Whether the record `lsn` is durable.
    pub fn is_record_durable(&self, lsn: Lsn) -> bool {
        lsn <= self.durable
    }

    /// Whether the unsynced records and the actions that wait for a promise number at least
    /// `backlog`.
    pub fn has_backlog_of(&self, backlog: usize) -> bool {
        self.unsynced_records() as usize + self.after_promise.len() >= backlog
    }

    /// The number of records that are appended but not durable yet.
    pub const fn unsynced_records(&self) -> u64 {
        self.appended.0 - self.durable.0
    }

    /// Whether an action waits for a promise to become durable.
    pub fn awaits_promise(&self) -> bool {
        !self.after_promise.is_empty()
    }

    /// Returns how long writes have been pending without any becoming durable. Only calls of this
    /// method sample the state. `more` says that a write outside the outbox is pending too.
    pub fn stall_duration(&mut self, now: Mono, more: bool) -> Span {
        let is_pending = more || self.durable < self.appended || !self.after_promise.is_empty();
        let (durable, last) = ((self.durable, self.promise), self.appended);
        let same = |stall: &DiskStall| is_pending && stall.durable == durable;
        let stall = self.stall.0.filter(same).unwrap_or(DiskStall {
            durable,
            since: now,
            last,
        });
        self.stall.0 = is_pending.then_some(stall);
        now - stall.since
    }

    /// Ends the current disk stall, because the disk has completed other work for which the writes wait.
    pub(crate) const fn end_stall(&mut self) {
        self.stall.0 = None;
    }

    /// Shortens the current disk stall by `pause`, a time up to `now` in which no completion could arrive.
    pub(crate) fn skip(&mut self, pause: Span, now: Mono) {
        if let Some(stall) = &mut self.stall.0 {
            stall.since = (stall.since + pause).min(now);
        }
    }

    /// The slots of the unsynced accepts that were made after the current disk stall was first
    /// observed.
    pub fn accepted_during_stall(&self) -> impl Iterator<Item = Slot> {
        let last = self.stall.0.map(|stall| stall.last);
        let later = move |(lsn, _): &&(Lsn, Ack)| last.is_some_and(|last| *lsn > last);
        self.acks.iter().filter(later).map(|(_, ack)| ack.slot)
    }

    /// Queues an action until the promise of `ballot` is durable. A retransmission replaces the
    /// queued action. Actions for lower ballots are dropped, because the new promise supersedes
    /// them.
    pub fn after_promise<P: Probe>(&mut self, ballot: Ballot, action: AfterPromise, probe: &mut P) {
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
            .find(|(held, old)| *held == ballot && old.is_duplicate_of(&action));
        match place {
            Some((_, old)) => *old = action,
            None => self.after_promise.push_back((ballot, action)),
        }
    }

    /// Queues an acknowledgement until `lsn`, the record that was just appended, is durable.
    pub fn after_record<P: Probe>(&mut self, lsn: Lsn, ack: Ack, probe: &mut P) {
        safety_contract!(
            probe,
            AckWaitsForItsRecord,
            lsn == self.appended,
            "an acknowledgement waits for record {}, but the record just appended is {}",
            lsn.0,
            self.appended.0
        );
        self.acks.push_back((lsn, ack));
    }

    /// Queues the acknowledgement of a retransmitted accept, unless it is already queued.
    pub fn after_record_again(&mut self, lsn: Lsn, ack: Ack) {
        if !self.acks.contains(&(lsn, ack)) {
            self.acks.push_back((lsn, ack));
        }
    }

    /// Notes that the promise of `ballot` is durable, and returns the actions that waited for
    /// exactly that ballot. Actions for lower ballots are obsolete and are dropped.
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
        self.after_promise.retain(|(wanted, action)| {
            if *wanted == ballot {
                ready.push(action.clone());
            }
            *wanted > ballot
        });
        ready
    }

    /// Notes that the records up to `lsn` are durable, and moves their acknowledgements to `ready`
    /// in arrival order.
    pub fn on_durable<P: Probe>(&mut self, lsn: Lsn, ready: &mut Vec<Ack>, probe: &mut P) {
        safety_contract!(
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
        // The queue is in arrival order, not record order, so all of it has to be scanned.
        let durable = self.durable;
        self.acks.retain(|(wanted, ack)| {
            let held = *wanted > durable;
            if !held {
                ready.push(*ack);
            }
            held
        });
    }

    /// The number of queued actions and acknowledgements.
    pub fn len(&self) -> usize {
        self.after_promise.len() + self.acks.len()
    }

    /// Whether no action or acknowledgement is queued.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::FullProbe;
    use crate::tests::ballot;

    const LOW: Ballot = ballot(1, 0);
    const HIGH: Ballot = ballot(2, 0);
    const ACK: Ack = Ack {
        to: NodeId(1),
        ballot: LOW,
        slot: Slot(0),
    };

    #[test]
    fn acknowledgements_wait_for_their_records() {
        let (mut outbox, mut probe, mut ready) =
            (Outbox::default(), FullProbe::default(), Vec::new());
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
    fn action_is_released_only_by_its_own_ballot() {
        let (mut outbox, mut probe) = (Outbox::default(), FullProbe::default());
        outbox.after_promise(HIGH, AfterPromise::Campaign, &mut probe);
        assert!(outbox.on_promise_durable(LOW, &mut probe).is_empty());
        assert!(outbox.awaits_promise() && !outbox.is_promise_durable(HIGH));
        assert_eq!(outbox.on_promise_durable(HIGH, &mut probe).len(), 1);

        let mut outbox = Outbox::default();
        outbox.after_promise(LOW, AfterPromise::Campaign, &mut probe);
        assert!(outbox.on_promise_durable(HIGH, &mut probe).is_empty());
        assert!(
            outbox.is_empty(),
            "the action for the lower ballot is dropped"
        );
    }

    #[test]
    fn retransmitted_action_is_queued_once() {
        let (mut outbox, mut probe) = (Outbox::default(), FullProbe::default());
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
    fn backlog_counts_records_and_actions() {
        let (mut outbox, mut probe) = (Outbox::default(), FullProbe::default());
        let lsn = outbox.append();
        outbox.after_promise(LOW, AfterPromise::Campaign, &mut probe);
        assert!(outbox.has_backlog_of(2) && !outbox.has_backlog_of(3));
        outbox.on_durable(lsn, &mut Vec::new(), &mut probe);
        assert!(!outbox.has_backlog_of(2));
    }

    #[test]
    #[should_panic(expected = "contract AwaitedPromiseIsNotDurable")]
    fn waiting_for_a_durable_promise_fails_an_assertion() {
        Outbox::new(HIGH).after_promise(LOW, AfterPromise::Campaign, &mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract DurablePromiseReleasesActions")]
    fn action_left_after_its_promise_is_durable_fails_an_assertion() {
        let mut outbox = Outbox {
            after_promise: [(LOW, AfterPromise::Campaign)].into(),
            ..Outbox::new(LOW)
        };
        outbox.after_promise(HIGH, AfterPromise::Campaign, &mut FullProbe::default());
    }

    #[test]
    fn hung_disk_queues_one_campaign_and_reports_the_stall() {
        let (mut outbox, mut probe) = (Outbox::default(), FullProbe::default());
        for ballot in [LOW, HIGH] {
            outbox.after_promise(ballot, AfterPromise::Campaign, &mut probe);
        }
        assert_eq!(outbox.len(), 1);
        assert_eq!(
            [0, 7].map(|at| outbox.stall_duration(Mono(at), false)),
            [0, 7].map(Span)
        );
        assert_eq!(outbox.on_promise_durable(HIGH, &mut probe).len(), 1);
        assert_eq!(outbox.stall_duration(Mono(9), false), Span(0));
        assert_eq!(
            [9, 12].map(|at| outbox.stall_duration(Mono(at), true)),
            [0, 3].map(Span)
        );
    }

    #[test]
    #[should_panic(expected = "contract AckWaitsForItsRecord")]
    fn waiting_for_an_unappended_record_fails_an_assertion() {
        Outbox::default().after_record(Lsn(1), ACK, &mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract DurablePromisesIncrease")]
    fn falling_durable_promise_fails_an_assertion() {
        Outbox::new(HIGH).on_promise_durable(LOW, &mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract DurableRecordWasAppended")]
    fn durable_record_that_was_never_appended_fails_an_assertion() {
        Outbox::default().on_durable(Lsn(1), &mut Vec::new(), &mut FullProbe::default());
    }

    #[test]
    #[should_panic(expected = "contract DurabilityMonotonic")]
    fn falling_durable_record_fails_an_assertion() {
        let (mut outbox, mut probe) = (Outbox::default(), FullProbe::default());
        outbox.append();
        outbox.append();
        for lsn in [2, 1] {
            outbox.on_durable(Lsn(lsn), &mut Vec::new(), &mut probe);
        }
    }
}
