//! The per-replica part of a global state, called a *cell*.
//!
//! The replica runs the production code. Its next state depends only on its cell and its input, so
//! each step is computed once and then cached.
//!
//! Time does not advance. The heartbeat interval is zero and the other timeouts are infinite. A
//! step in which a timer expires runs at the maximum time, and every other step runs at time zero.
//! So each timestamp in the replica has one of two values and can be hashed with the rest, random
//! timeouts have a single possible value, and any timer can expire at any step.

use std::collections::BTreeMap;
use std::hash::Hash;

use synod_engine::bugs::Bug;
use synod_engine::codec::membership::encode_change;
use synod_engine::config::Config;
use synod_engine::effects::{Destination, Effects};
use synod_engine::fact::Fact;
use synod_engine::ids::{
    Ballot, ClientAddr, ClusterId, Era, Lsn, NodeId, NodeSet, SessionId, Slot,
};
use synod_engine::io::Halt;
use synod_engine::key_value::KeyValue;
use synod_engine::membership::{ClusterVersion, Membership};
use synod_engine::message::{Message, Outcome, Reply, Request, RequestId};
use synod_engine::probe::{FullProbe, Probe};
use synod_engine::record::Record;
use synod_engine::recovered::Recovered;
use synod_engine::replica::Replica;
use synod_engine::roles::elector::ElectionState;
use synod_engine::snapshot::Snapshot;
use synod_engine::time::{Mono, Now, Span, Wall};
use xxhash_rust::xxh3::Xxh3Default;

use super::bounds::{Bounds, CheckDepth, SearchConfig};
use crate::machines;
use crate::reference_model::{AcceptRecord, digest};

/// The time of an ordinary step.
const NOW: Now = now(Mono(0));
/// The time of a step in which every timer has expired.
const LATE: Now = now(Mono(u64::MAX));

const fn now(mono: Mono) -> Now {
    Now {
        mono,
        wall: Wall(0),
    }
}

/// The input of one step of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Input {
    /// Delivers the message with this id.
    Deliver(u32),
    /// Delivers the message with this id after the replica's timers have expired.
    DeliverAfterTimeout(u32),
    /// Fires the replica's timers.
    Timeout,
    /// Fires the election timer and grants the pre-vote at once, so that the replica campaigns.
    Campaign,
    /// Submits a new command.
    Command,
    /// Submits a read that must see this many slots, because clients have had replies for them.
    Read(u8),
    /// Asks for the world's membership change.
    Reconfigure,
    /// Fires the heartbeat timer.
    Heartbeat,
    /// Makes the pending promise durable.
    SyncPromise,
    /// Makes the oldest unsynced log record durable.
    SyncOneRecord,
    /// Makes all log records durable.
    SyncLog,
    /// Crashes the replica and restarts it from its durable state.
    Restart,
    /// Crashes the replica and restarts it with a corrupt log.
    RestartCorrupt,
    /// Discards the sent message with this id, which can no longer affect its recipient.
    Discard(u32),
}

/// How many of each bounded action have happened.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct ActionCounts {
    pub(super) campaigns: u8,
    pub(super) commands: u8,
    pub(super) changes: u8,
    pub(super) reads: u8,
    pub(super) heartbeats: u8,
    pub(super) restarts: u8,
    pub(super) corruptions: u8,
}

impl ActionCounts {
    /// Returns the field-wise sum.
    pub(super) const fn plus(self, other: Self) -> Self {
        Self {
            campaigns: self.campaigns + other.campaigns,
            commands: self.commands + other.commands,
            changes: self.changes + other.changes,
            reads: self.reads + other.reads,
            heartbeats: self.heartbeats + other.heartbeats,
            restarts: self.restarts + other.restarts,
            corruptions: self.corruptions + other.corruptions,
        }
    }
}

/// A replica's durable state and pending writes.
#[derive(Clone, Hash, Debug, Default)]
struct Disk {
    promise: Ballot,
    /// The promise that is being written.
    writing: Option<Ballot>,
    /// The promise to write after that one.
    next: Option<Ballot>,
    /// The durable records, sorted by slot to merge equivalent states. Recovery ignores the order
    /// across slots, provided that no record holds a commit index.
    records: Vec<Record>,
    /// Whether the log is corrupt. Saving a snapshot clears the flag.
    damaged: bool,
    /// The accepts that were in the log when it was corrupted.
    lost: Vec<AcceptRecord>,
    /// The latest snapshot. It becomes durable in the step that takes it.
    snapshot: Option<Snapshot>,
    /// The unsynced records, oldest first.
    pending: Vec<Record>,
    /// The number of records that have become durable since the last restart.
    logged: Lsn,
}

impl Disk {
    /// Returns the initial disk of `node`. Before a change, the founders have raised the version.
    fn initial(bounds: &Bounds, node: NodeId) -> Self {
        let Some(change) = bounds.change.filter(|change| node.0 < change.founders) else {
            return Self::default();
        };
        let mut raised = Membership::founding(change.founders);
        (raised.version, raised.first_slot) = (ClusterVersion::SECOND, Slot(1));
        let ballot = Ballot::ZERO.next_for(NodeId(0));
        let (slot, value) = (Slot(0), encode_change(&raised));
        let end = slot.next();
        Self {
            promise: ballot,
            records: vec![
                Record::Vote {
                    slot,
                    ballot,
                    value,
                },
                Record::ChosenBelow { slot: end, end },
            ],
            ..Self::default()
        }
    }

    fn sync(&mut self, count: usize) -> Lsn {
        for record in self.pending.drain(..count) {
            let at = self
                .records
                .partition_point(|other| slot(other) <= slot(&record));
            self.records.insert(at, record);
        }
        self.logged.0 += count as u64;
        self.logged
    }
}

fn slot(record: &Record) -> Slot {
    match record {
        Record::Vote { slot, .. }
        | Record::Learned { slot, .. }
        | Record::ChosenBelow { slot, .. }
        | Record::Installed { slot } => *slot,
    }
}

fn accept_of(voter: NodeId, record: &Record) -> Option<AcceptRecord> {
    match record {
        Record::Vote {
            slot,
            ballot,
            value,
        } => Some(AcceptRecord::new(*slot, voter, *ballot, value)),
        Record::Learned { .. } | Record::ChosenBelow { .. } | Record::Installed { .. } => None,
    }
}

/// The externally visible outputs of a step.
#[derive(Debug, Default)]
pub(super) struct RawOutputs {
    /// The messages sent.
    pub(super) sends: Vec<(Destination, Message)>,
    /// The newly committed `(slot, value digest)` pairs.
    pub(super) committed: Vec<(u64, u64)>,
    /// For each answered read, the number of slots that it saw and the number that it had to see.
    pub(super) reads: Vec<(u64, u64)>,
}

/// A replica, its disk, and its externally visible history.
#[derive(Clone, Hash, Debug)]
pub(super) struct ReplicaCell {
    node: NodeId,
    replica: Replica<KeyValue, FullProbe>,
    disk: Disk,
    /// The ids of the messages that the replica has sent, sorted.
    pub(super) sent: Vec<u32>,
    /// Every `(slot, value digest)` pair that the replica has committed, across restarts.
    pub(super) committed: Vec<(u64, u64)>,
    pub(super) used: ActionCounts,
    /// The highest promise since the last restart, durable or not.
    pub(super) promised: Ballot,
    /// One more than the highest slot that the replica has revealed in a reply to a client.
    pub(super) answered: u64,
    /// The number of slots that each pending read must see, by nonce.
    read_floors: BTreeMap<u64, u64>,
}

impl ReplicaCell {
    /// Creates the cell of a replica that has not taken a step.
    pub(super) fn new(plan: &SearchConfig, node: NodeId) -> Self {
        let disk = Disk::initial(&plan.bounds, node);
        let recovered = Recovered {
            promised: disk.promise,
            records: disk.records.clone(),
            ..Recovered::default()
        };
        let mut cell = Self {
            node,
            replica: boot(plan, node, recovered, &mut Effects::default()),
            disk,
            sent: Vec::new(),
            committed: Vec::new(),
            used: ActionCounts::default(),
            promised: Ballot::ZERO,
            answered: 0,
            read_floors: BTreeMap::new(),
        };
        cell.observe(&mut RawOutputs::default());
        cell
    }

    /// Returns a 128-bit hash of the whole cell.
    pub(super) fn fingerprint(&self) -> u128 {
        let mut hasher = Xxh3Default::new();
        self.hash(&mut hasher);
        hasher.digest128()
    }

    pub(super) const fn node(&self) -> NodeId {
        self.node
    }

    pub(super) fn leads(&self) -> bool {
        matches!(self.replica.election_state(), ElectionState::Leading(_))
    }

    /// Returns the voters of the replica's era.
    pub(super) fn voters(&self) -> NodeSet {
        self.replica.membership().voter_nodes()
    }

    /// Returns the round of the replica's pre-vote within its era, or 0 if none is running.
    pub(super) fn pre_vote_round(&self) -> u64 {
        match self.replica.election_state() {
            ElectionState::Canvassing { ballot, .. } => ballot.round % Era::ROUNDS,
            _ => 0,
        }
    }

    /// Returns whether a promise is being written.
    pub(super) const fn writes_promise(&self) -> bool {
        self.disk.writing.is_some()
    }

    /// Returns the number of unsynced records.
    pub(super) const fn pending(&self) -> usize {
        self.disk.pending.len()
    }

    /// Returns the promise on disk.
    pub(super) const fn durable_promise(&self) -> Ballot {
        self.disk.promise
    }

    /// Returns the durable accepts, including those lost to corruption.
    pub(super) fn durable_accepts(&self) -> impl Iterator<Item = AcceptRecord> + '_ {
        let voter = self.node;
        let records = self.disk.records.iter();
        records
            .filter_map(move |record| accept_of(voter, record))
            .chain(self.disk.lost.iter().copied())
    }

    /// Returns the unsynced accepts.
    pub(super) fn unsynced_accepts(&self) -> impl Iterator<Item = AcceptRecord> + '_ {
        let voter = self.node;
        self.disk
            .pending
            .iter()
            .filter_map(move |record| accept_of(voter, record))
    }

    /// Applies an input. For a delivery, `received` is the sender and the message.
    pub(super) fn step(
        &mut self,
        plan: &SearchConfig,
        input: Input,
        received: Option<(NodeId, &Message)>,
        out: &mut RawOutputs,
    ) {
        let mut fx = Effects::default();
        match input {
            Input::Deliver(_) | Input::DeliverAfterTimeout(_) => {
                if let Some((from, message)) = received {
                    let late = matches!(input, Input::DeliverAfterTimeout(_));
                    let now = if late { LATE } else { NOW };
                    self.replica.on_message(now, from, message.clone(), &mut fx);
                }
            }
            Input::Timeout => self.replica.on_deadline(LATE, &mut fx),
            Input::Campaign => self.campaign(plan, &mut fx),
            Input::Command => {
                self.used.commands += 1;
                self.submit(false, &mut fx);
            }
            Input::Read(floor) => {
                self.used.reads += 1;
                let nonce = self.submit(true, &mut fx);
                self.read_floors.insert(nonce, u64::from(floor));
            }
            Input::Reconfigure => self.reconfigure(plan, &mut fx),
            Input::Heartbeat => {
                self.used.heartbeats += 1;
                self.replica.on_deadline(NOW, &mut fx);
            }
            Input::SyncPromise => self.promise_is_durable(&mut fx),
            Input::SyncOneRecord => self.records_are_durable(1, &mut fx),
            Input::SyncLog => self.records_are_durable(self.disk.pending.len(), &mut fx),
            Input::Restart => self.restart(plan, &mut fx),
            Input::RestartCorrupt => {
                self.used.corruptions += 1;
                self.disk.damaged = true;
                self.restart(plan, &mut fx);
            }
            Input::Discard(msg) => self.sent.retain(|other| *other != msg),
        }
        self.apply_effects(fx, out);
    }

    /// Submits a command, or a read if `reads` is set. Returns the request's globally unique nonce.
    fn submit(&mut self, reads: bool, fx: &mut Effects) -> u64 {
        let count = self.used.commands + self.used.reads;
        let nonce = u64::from(self.node.0 + 1) << 8 | u64::from(count);
        let request = if reads {
            Request::Read {
                nonce,
                operation: [].into(),
            }
        } else {
            Request::Register { nonce }
        };
        self.replica.on_request(NOW, ClientAddr(1), request, fx);
        nonce
    }

    fn reconfigure(&mut self, plan: &SearchConfig, fx: &mut Effects) {
        let Some(change) = plan.bounds.change else {
            return;
        };
        let change = machines::forced_change(0, change.founders, change.voters, NodeSet::default());
        self.used.changes += u8::from(self.replica.reconfigure(NOW, &change, fx).is_ok());
    }

    /// Starts a pre-vote, after stepping down if necessary, and delivers a grant from every peer.
    fn campaign(&mut self, plan: &SearchConfig, fx: &mut Effects) {
        self.replica.on_deadline(LATE, fx);
        if !matches!(
            self.replica.election_state(),
            ElectionState::Canvassing { .. }
        ) {
            self.replica.on_deadline(LATE, fx);
        }
        let ElectionState::Canvassing { ballot, .. } = self.replica.election_state() else {
            return;
        };
        for peer in self.peers(plan) {
            let grant = Message::CanvassReply {
                ballot,
                granted: true,
                promised: Ballot::ZERO,
                chosen_below: Slot(0),
            };
            self.replica.on_message(NOW, peer, grant, fx);
        }
    }

    fn promise_is_durable(&mut self, fx: &mut Effects) {
        let next = self.disk.next.take();
        let Some(ballot) = std::mem::replace(&mut self.disk.writing, next) else {
            return;
        };
        let probe = self.replica.probe_mut();
        if probe.flip(Bug::HardstateFileUnsynced, true, false) {
            self.disk.promise = ballot;
        }
        self.replica.on_promise_durable(NOW, ballot, fx);
    }

    fn records_are_durable(&mut self, count: usize, fx: &mut Effects) {
        let lsn = self.disk.sync(count);
        if self
            .replica
            .probe_mut()
            .flip(Bug::AcceptedBeforeFsync, true, false)
        {
            self.replica.on_durable(NOW, lsn, fx);
        }
    }

    fn restart(&mut self, plan: &SearchConfig, fx: &mut Effects) {
        let catch_up_replies = self.possible_catch_up_replies(plan);
        self.used.restarts += 1;
        self.read_floors.clear();
        let Disk {
            promise,
            mut records,
            damaged,
            mut lost,
            snapshot,
            ..
        } = std::mem::take(&mut self.disk);
        if damaged {
            let casts = records
                .drain(..)
                .filter_map(|record| accept_of(self.node, &record));
            lost.extend(casts.map(|cast| AcceptRecord { lost: true, ..cast }));
        }
        self.promised = Ballot::ZERO;
        let (segment, sector) = (1, 0);
        self.replica = boot(
            plan,
            self.node,
            Recovered {
                promised: promise,
                snapshot: snapshot.clone(),
                records: records.clone(),
                lost: damaged.then_some(Halt::LogDamaged { segment, sector }),
                ..Recovered::default()
            },
            fx,
        );
        self.disk = Disk {
            promise,
            records,
            damaged,
            lost,
            snapshot,
            ..Disk::default()
        };
        fx.sends.extend(catch_up_replies);
    }

    /// Returns every catch-up reply that the replica could send now. Such a reply can arrive after
    /// a crash has made the sender forget the chosen values.
    fn possible_catch_up_replies(&mut self, plan: &SearchConfig) -> Vec<(Destination, Message)> {
        let mut fx = Effects::default();
        for peer in self.peers(plan).filter(|_| plan.reductions.instant_replies) {
            for (slot, _) in &self.committed {
                let question = Message::CatchUp { from: Slot(*slot) };
                self.replica.on_message(NOW, peer, question, &mut fx);
            }
        }
        fx.sends
    }

    fn peers(&self, plan: &SearchConfig) -> impl Iterator<Item = NodeId> + use<> {
        let me = self.node;
        let all = (0..plan.bounds.nodes).map(NodeId);
        all.filter(move |peer| *peer != me)
    }

    /// Records the outputs of a step and starts the writes that it requests.
    fn apply_effects(&mut self, mut fx: Effects, out: &mut RawOutputs) {
        loop {
            self.observe(out);
            out.sends.append(&mut fx.sends);
            for (_, reply) in fx.replies.drain(..) {
                self.record_reply(&reply, out);
            }
            let recorded = !fx.records.is_empty();
            self.disk.pending.append(&mut fx.records);
            let mut begun = None;
            if let Some(ballot) = fx.promise.take() {
                match self.disk.writing {
                    None => {
                        self.disk.writing = Some(ballot);
                        begun = Some(ballot);
                    }
                    Some(_) => self.disk.next = Some(ballot),
                }
            }
            // The `BeforeFsync` bugs report a write as durable as soon as it is issued.
            let probe = self.replica.probe_mut();
            if recorded && probe.flip(Bug::AcceptedBeforeFsync, false, true) {
                let lsn = Lsn(self.disk.logged.0 + self.disk.pending.len() as u64);
                self.replica.on_durable(NOW, lsn, &mut fx);
            } else if let Some(snapshot) = fx.snapshot.take() {
                let below = snapshot.below;
                self.disk.damaged = false;
                self.disk.snapshot = Some(snapshot);
                self.replica.on_saved(NOW.mono, below, &mut fx);
            } else if let Some(ballot) = begun
                && probe.flip(Bug::PromiseBeforeFsync, false, true)
            {
                self.replica.on_promise_durable(NOW, ballot, &mut fx);
            } else {
                return;
            }
        }
    }

    fn observe(&mut self, out: &mut RawOutputs) {
        self.replica.assert_invariants();
        self.replica.drain_controls().for_each(drop);
        for fact in Vec::from_iter(self.replica.probe_mut().drain()) {
            match fact {
                Fact::MembershipAdopted(next) if next.epoch > 0 => {
                    let (request, mut fx) =
                        (Message::CatchUp { from: Slot(0) }, Effects::default());
                    self.replica.on_message(NOW, self.node, request, &mut fx);
                    let replies = fx.sends.into_iter().map(|(_, reply)| reply);
                    out.sends
                        .extend(replies.map(|reply| (Destination::Peers, reply)));
                }
                Fact::Promised(ballot)
                | Fact::Recovered {
                    promised: ballot, ..
                } => self.promised = self.promised.max(ballot),
                Fact::Campaigned(_) => self.used.campaigns += 1,
                Fact::Chosen { slot, value } | Fact::Applied { slot, value, .. } => {
                    let taken = (slot.0, digest(&value.0));
                    if let Err(at) = self.committed.binary_search(&taken) {
                        self.committed.insert(at, taken);
                        out.committed.push(taken);
                    }
                }
                _ => {}
            }
        }
    }

    fn record_reply(&mut self, reply: &Reply, out: &mut RawOutputs) {
        match &reply.outcome {
            Outcome::Registered(SessionId(id)) => self.answered = self.answered.max(id >> 16),
            Outcome::Read { below, .. } => {
                self.answered = self.answered.max(below.0);
                if let RequestId::Nonce(nonce) = reply.to
                    && let Some(floor) = self.read_floors.remove(&nonce)
                {
                    out.reads.push((below.0, floor));
                }
            }
            _ => {}
        }
    }
}

fn boot(
    plan: &SearchConfig,
    node: NodeId,
    recovered: Recovered,
    fx: &mut Effects,
) -> Replica<KeyValue, FullProbe> {
    let founders = plan.bounds.founders();
    let Bounds {
        change,
        window,
        message_bytes,
        ..
    } = plan.bounds;
    let endless = Span(u64::MAX);
    let config = Config {
        window,
        message_bytes,
        batch_count: 1,
        election_min: endless,
        election_max: endless,
        heartbeat: Span(0),
        retransmit: endless,
        ..Config::new(ClusterId(1), node, founders)
    };
    let probe = if plan.checks == CheckDepth::Assertions {
        FullProbe::new(plan.bug)
    } else {
        FullProbe::without_assertions(plan.bug)
    };
    let replica = Replica::with_options(
        (config, machines::options(change.is_some())),
        [0; 32],
        Recovered {
            incarnation: machines::incarnation(node, founders),
            ..recovered
        },
        KeyValue::default(),
        probe,
        NOW,
        fx,
    );
    let is_known = |record: &Record| !matches!(record, Record::Vote { .. });
    assert!(
        fx.sends.is_empty() && fx.records.iter().all(is_known) && fx.promise.is_none(),
        "a restarting replica must not send, promise or accept"
    );
    replica
}
