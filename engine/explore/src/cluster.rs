//! The state of the randomised search: a few replicas and the messages in flight between them.
//!
//! There are no crashes or disk failures. A write becomes durable when the search decides.
//! Messages can be reordered, delayed, duplicated or lost. All replicas share one clock, which
//! advances only when a timer fires. A replica that the search does not schedule is simply slow.

use std::sync::Arc;

use synod_engine::bugs::Bug;
use synod_engine::config::Config;
use synod_engine::control::Control;
use synod_engine::effects::{Destination, Effects};
use synod_engine::fact::Fact;
use synod_engine::ids::{Ballot, ClientAddr, ClusterId, Era, Lsn, NodeId, NodeSet};
use synod_engine::key_value::KeyValue;
use synod_engine::message::{Message, Request};
use synod_engine::probe::FullProbe;
use synod_engine::recovered::Recovered;
use synod_engine::replica::Replica;
use synod_engine::roles::elector::ElectionState;
use synod_engine::time::{Mono, Now, Wall};

use crate::machines;
use crate::message_kind::{CATCH_UP_REPLY, is_low_priority, message_kind, supersedes};
use crate::reference_model::{AcceptRecord, ReferenceModel, digest};
use crate::violation::Violation;

/// The configuration of a [`Cluster`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterConfig {
    /// The number of replicas, at most 32.
    pub nodes: u8,
    /// The number of founders, if the search changes the membership. The other replicas are spare.
    pub founders: Option<u8>,
    /// The maximum number of slots that a leader keeps in flight.
    pub window: u64,
    /// The limit on the accepts or values in one message, in bytes.
    pub message_bytes: u32,
    /// Whether the engine's assertions are evaluated. A failed assertion ends the search.
    pub assertions: bool,
    /// The injected bug, if any.
    pub bug: Option<Bug>,
}

impl ClusterConfig {
    fn founder_count(&self) -> u8 {
        self.founders.unwrap_or(self.nodes)
    }
}

/// A message in flight.
#[derive(Clone, Debug)]
pub struct InFlightMessage {
    /// The sender.
    pub from: NodeId,
    /// The recipient.
    pub to: NodeId,
    /// The message.
    pub message: Arc<Message>,
}

/// One step of a schedule. A message is identified by its index in [`Cluster::in_flight`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// Delivers a message and removes it from the network.
    Deliver(usize),
    /// Delivers a message and leaves a duplicate in flight.
    DeliverCopy(usize),
    /// Drops a message.
    Drop(usize),
    /// Advances the clock to a replica's deadline and fires its timer.
    Deadline(NodeId),
    /// Submits a new command to a replica.
    Command(NodeId),
    /// Submits a read to a replica.
    Read(NodeId),
    /// Asks a replica to change the membership to these voters and learners.
    Reconfigure(NodeId, NodeSet, NodeSet),
    /// Delivers the latest greeting from the first replica to the second, if there is one.
    Greet(NodeId, NodeId),
    /// Makes a replica's pending promise durable.
    SyncPromise(NodeId),
    /// Makes all of a replica's appended log records durable.
    SyncLog(NodeId),
    /// Makes a replica's oldest unsynced log record durable.
    SyncOneRecord(NodeId),
}

/// A replica's state, as observed through its instrumentation events and messages.
#[derive(Clone, Debug, Default)]
pub struct ObservedReplica {
    /// The highest ballot promised.
    pub promised: Ballot,
    /// Whether the replica is running a pre-vote.
    pub in_pre_vote: bool,
    /// The replica's ballot, if it is a candidate.
    pub candidate_ballot: Option<Ballot>,
    /// The replica's ballot, if it is a leader.
    pub leader_ballot: Option<Ballot>,
    /// The first slot that is not applied.
    pub applied: u64,
    /// How the replica has learned chosen values since its role last changed. Bit 0 is set for a
    /// promise, and bit 1 for a catch-up reply.
    pub learned: u8,
    /// Whether, since its campaign began, the replica has learned a value that was accepted only at
    /// ballots above its own.
    pub overtaken: bool,
    /// The bit set of peers whose last promise page has arrived in this campaign.
    pub promisers: u32,
    /// The era of the applied state.
    pub era: Era,
    /// Whether the replica has accepted a change that would end that era.
    pub holds_change: bool,
    /// How the replica has dealt with stops since its campaign began. Bit 0 is set if it proposed or
    /// recovered one, and bit 1 if it found one void.
    pub stops: u8,
}

/// A replica's writes that are not yet durable.
#[derive(Clone, Copy, Debug, Default)]
pub struct PendingWrites {
    /// The promise that is being written.
    pub promise: Option<Ballot>,
    /// The promise to write after that one.
    next: Option<Ballot>,
    /// The sequence number of the last durable record.
    logged: u64,
    /// The sequence number of the last appended record.
    appended: u64,
}

impl PendingWrites {
    /// Returns whether any appended record is not yet durable.
    pub const fn has_records(&self) -> bool {
        self.logged < self.appended
    }
}

/// The replicas, their unsynced writes, and the network. Clones share unchanged replicas.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The configuration.
    pub setup: Arc<ClusterConfig>,
    replicas: Vec<Arc<Replica<KeyValue, FullProbe>>>,
    /// The unsynced writes, indexed by node.
    pub unsynced: Vec<PendingWrites>,
    /// The messages in flight, oldest first.
    pub in_flight: Vec<InFlightMessage>,
    /// The observed replica states, indexed by node.
    pub observed: Vec<ObservedReplica>,
    /// The latest greeting on each link, as its sender, its recipient and its content.
    pub greetings: Vec<(NodeId, NodeId, Control)>,
    model: ReferenceModel,
    now: Now,
    requests: u64,
}

/// The maximum number of messages in flight. At the limit, the oldest message for which [`is_low_priority`]
/// holds is dropped, or else the oldest message.
const MAX_IN_FLIGHT: usize = 200;

impl Cluster {
    /// Creates a cluster of replicas with empty disks.
    pub fn new(setup: Arc<ClusterConfig>) -> Self {
        let nodes = usize::from(setup.nodes);
        let now = Now {
            mono: Mono(1_000_000_000),
            wall: Wall(0),
        };
        let boot = |node| {
            let config = Config {
                window: setup.window,
                message_bytes: setup.message_bytes,
                batch_count: 1,
                ..Config::new(ClusterId(1), NodeId(node), setup.founder_count())
            };
            let probe = if setup.assertions {
                FullProbe::new(setup.bug)
            } else {
                FullProbe::without_assertions(setup.bug)
            };
            let mut entropy = [0; 32];
            entropy[0] = node + 1;
            let mut fx = Effects::default();
            let replica = Replica::with_options(
                (config, machines::options(setup.founders.is_some())),
                entropy,
                Recovered {
                    incarnation: machines::incarnation(NodeId(node), setup.founder_count()),
                    ..Recovered::default()
                },
                KeyValue::default(),
                probe,
                now,
                &mut fx,
            );
            assert!(fx.sends.is_empty() && fx.records.is_empty() && fx.promise.is_none());
            Arc::new(replica)
        };
        Self {
            replicas: (0..setup.nodes).map(boot).collect(),
            unsynced: vec![PendingWrites::default(); nodes],
            in_flight: Vec::new(),
            observed: vec![ObservedReplica::default(); nodes],
            model: ReferenceModel::new(setup.founder_count()),
            greetings: Vec::new(),
            now,
            requests: 0,
            setup,
        }
    }

    /// Returns the ids of all nodes.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.setup.nodes).map(NodeId)
    }

    /// Returns the number of client requests so far and the highest promised round of an era. The search does
    /// not archive states in which either is large.
    pub fn size(&self) -> (u64, u64) {
        let rounds = self
            .observed
            .iter()
            .map(|seen| seen.promised.round % Era::ROUNDS);
        (self.requests, rounds.max().unwrap_or(0))
    }

    /// Returns the node with the earliest deadline among those in the bit set `of`.
    pub fn next_deadline(&self, of: u32) -> Option<NodeId> {
        self.nodes()
            .filter(|node| of >> node.0 & 1 == 1)
            .min_by_key(|node| self.replicas[usize::from(node.0)].deadline())
    }

    /// Performs `action`. Returns the replica that took a step, or `None` if none did.
    ///
    /// # Panics
    /// If an engine assertion fails.
    ///
    /// # Errors
    /// The violation that the [`ReferenceModel`] reports.
    pub fn step(&mut self, action: Action) -> Result<Option<NodeId>, Violation> {
        let mut fx = Effects::default();
        let mut learned_bit = 0;
        let now = self.now;
        let node = match action {
            Action::Drop(at) => {
                self.in_flight.remove(at);
                return Ok(None);
            }
            Action::Deliver(at) | Action::DeliverCopy(at) => {
                let flight = if matches!(action, Action::Deliver(_)) {
                    self.in_flight.remove(at)
                } else {
                    self.in_flight[at].clone()
                };
                learned_bit = self.record_delivery(&flight);
                let message = Arc::unwrap_or_clone(flight.message);
                self.replica(flight.to)
                    .on_message(now, flight.from, message, &mut fx);
                flight.to
            }
            Action::Deadline(node) => {
                let due = self.replicas[usize::from(node.0)].deadline();
                self.now.mono = now.mono.max(due.unwrap_or(now.mono));
                let now = self.now;
                self.replica(node).on_deadline(now, &mut fx);
                node
            }
            Action::Reconfigure(node, voters, learners) => {
                let founders = self.setup.founder_count();
                let replica = self.replica(node);
                let epoch = replica.membership().epoch;
                let change = machines::forced_change(epoch, founders, voters, learners);
                // A refusal, for example of a member that was removed, has no effect.
                let _ = replica.reconfigure(now, &change, &mut fx);
                node
            }
            Action::Greet(from, to) => {
                let mut greetings = self.greetings.iter();
                let Some((_, _, control)) = greetings.find(|it| (it.0, it.1) == (from, to)) else {
                    return Ok(None);
                };
                let control = control.clone();
                self.replica(to).on_control(now, from, control, &mut fx);
                to
            }
            Action::SyncPromise(node) => {
                let unsynced = &mut self.unsynced[usize::from(node.0)];
                let next = unsynced.next.take();
                if let Some(ballot) = std::mem::replace(&mut unsynced.promise, next) {
                    self.replica(node).on_promise_durable(now, ballot, &mut fx);
                }
                node
            }
            Action::SyncLog(node) | Action::SyncOneRecord(node) => {
                let unsynced = &mut self.unsynced[usize::from(node.0)];
                if unsynced.has_records() {
                    unsynced.logged = match action {
                        Action::SyncOneRecord(_) => unsynced.logged + 1,
                        _ => unsynced.appended,
                    };
                    let lsn = Lsn(unsynced.logged);
                    self.replica(node).on_durable(now, lsn, &mut fx);
                }
                node
            }
            Action::Command(node) | Action::Read(node) => {
                self.requests += 1;
                let nonce = self.requests;
                let request = match action {
                    Action::Command(_) => Request::Register { nonce },
                    _ => Request::Read {
                        nonce,
                        operation: Arc::from([]),
                    },
                };
                self.replica(node)
                    .on_request(now, ClientAddr(1), request, &mut fx);
                node
            }
        };
        self.apply_effects(node, learned_bit, fx)?;
        Ok(Some(node))
    }

    fn replica(&mut self, node: NodeId) -> &mut Replica<KeyValue, FullProbe> {
        Arc::make_mut(&mut self.replicas[usize::from(node.0)])
    }

    /// Records the delivery of a message. Returns the bit of [`ObservedReplica::learned`] to set if the
    /// message makes its recipient commit a slot.
    fn record_delivery(&mut self, flight: &InFlightMessage) -> u8 {
        let to = &mut self.observed[usize::from(flight.to.0)];
        match &*flight.message {
            Message::Promise { ballot, next, .. } => {
                if next.is_none() && Some(*ballot) == to.candidate_ballot {
                    to.promisers |= 1 << flight.from.0;
                }
                1
            }
            message if message_kind(message) == CATCH_UP_REPLY => 2,
            _ => 0,
        }
    }

    /// Checks a replica after its step, and carries out the step's effects.
    fn apply_effects(
        &mut self,
        node: NodeId,
        learned_bit: u8,
        fx: Effects,
    ) -> Result<(), Violation> {
        self.replicas[usize::from(node.0)].assert_invariants();
        self.observe(node, learned_bit)?;
        let controls: Vec<_> = self.replica(node).drain_controls().collect();
        for (to, control) in controls {
            if let (Destination::One(to), Control::Hello(_)) = (to, &control) {
                self.greetings.retain(|it| (it.0, it.1) != (node, to));
                self.greetings.push((node, to, control));
            }
        }
        let members = self.replicas[usize::from(node.0)].peers();
        for (to, message) in fx.sends {
            self.model.check_message(node, &message)?;
            if let Message::Accept {
                ballot,
                slot,
                value,
                ..
            } = &message
            {
                let seen = &self.observed;
                let promised = |node: NodeId| seen[usize::from(node.0)].promised;
                let value = digest(&value.0);
                self.model.propose(*ballot, slot.0, value, promised)?;
            }
            let message = Arc::new(message);
            for peer in self.nodes().filter(|peer| *peer != node) {
                if (to == Destination::Peers && members.contains(peer))
                    || to == Destination::One(peer)
                {
                    self.send(node, peer, &message);
                }
            }
        }
        let unsynced = &mut self.unsynced[usize::from(node.0)];
        unsynced.appended += fx.records.len() as u64;
        match unsynced.promise {
            None => unsynced.promise = fx.promise,
            Some(_) => unsynced.next = fx.promise.or(unsynced.next),
        }
        Ok(())
    }

    fn send(&mut self, from: NodeId, to: NodeId, message: &Arc<Message>) {
        let old = |flight: &InFlightMessage| {
            (flight.from, flight.to) == (from, to) && supersedes(message, &flight.message)
        };
        if let Some(at) = self.in_flight.iter().position(old) {
            self.in_flight.remove(at);
        }
        if self.in_flight.len() == MAX_IN_FLIGHT {
            let idle = |flight: &InFlightMessage| is_low_priority(&flight.message);
            let at = self.in_flight.iter().position(idle).unwrap_or(0);
            self.in_flight.remove(at);
        }
        self.in_flight.push(InFlightMessage {
            from,
            to,
            message: message.clone(),
        });
    }

    /// Processes a replica's instrumentation events. `learned_bit` comes from [`Self::record_delivery`].
    fn observe(&mut self, node: NodeId, learned_bit: u8) -> Result<(), Violation> {
        let at = usize::from(node.0);
        let facts: Vec<Fact> = self.replica(node).probe_mut().drain().collect();
        let stand = self.replicas[at].election_state();
        let seen = &mut self.observed[at];
        let before = seen.candidate_ballot.or(seen.leader_ballot);
        for fact in &facts {
            match *fact {
                Fact::Promised(ballot) => seen.promised = seen.promised.max(ballot),
                Fact::Voted {
                    slot,
                    ballot,
                    ref value,
                } => {
                    let cast = AcceptRecord::new(slot, node, ballot, value);
                    seen.holds_change |= cast.change.is_some_and(|(era, _)| era > seen.era);
                    self.model.record_accept(cast);
                }
                Fact::Chosen { slot, ref value } => {
                    let value = digest(&value.0);
                    seen.learned |= learned_bit;
                    if let Some(ballot) = before
                        && self.model.is_accepted_only_above(ballot, slot.0, value)
                    {
                        seen.overtaken = true;
                    }
                    self.model.record_commit(node, slot.0, value)?;
                }
                Fact::Applied { slot, .. } => seen.applied = slot.0 + 1,
                _ => {}
            }
        }
        let (campaigns, leads) = match stand {
            ElectionState::Campaigning(ballot) => (Some(ballot), None),
            ElectionState::Leading(ballot) => (None, Some(ballot)),
            ElectionState::Following | ElectionState::Canvassing { .. } => (None, None),
        };
        seen.in_pre_vote = matches!(stand, ElectionState::Canvassing { .. });
        if (campaigns, leads) != (seen.candidate_ballot, seen.leader_ballot) {
            seen.learned = 0;
            if campaigns.or(leads) != before {
                (seen.overtaken, seen.promisers, seen.stops) = (false, 0, 0);
            }
        }
        (seen.candidate_ballot, seen.leader_ballot) = (campaigns, leads);
        // These apply to the new role.
        for fact in facts {
            match fact {
                Fact::MembershipAdopted(next) => {
                    (seen.era, seen.holds_change) = (next.era(), false)
                }
                Fact::ChangeProposed(_) | Fact::StopRecovered(_) => seen.stops |= 1,
                Fact::StopVoided(_) => seen.stops |= 2,
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns whether a message could still affect its recipient, assuming a correct engine.
    pub fn is_useful(&self, flight: &InFlightMessage) -> bool {
        let to = &self.observed[usize::from(flight.to.0)];
        let is_active = |ballot: Ballot| {
            Some(ballot) == to.leader_ballot || Some(ballot) == to.candidate_ballot
        };
        match &*flight.message {
            Message::Canvass { ballot } => *ballot > to.promised,
            Message::CanvassReply { ballot, .. } => {
                *ballot > to.promised && to.leader_ballot.is_none()
            }
            Message::Prepare { ballot, .. } => {
                let from = &self.observed[usize::from(flight.from.0)];
                *ballot >= to.promised && from.candidate_ballot == Some(*ballot)
            }
            Message::Promise { ballot, .. } => is_active(*ballot),
            Message::Accept { ballot, slot, .. } => {
                *ballot > to.promised || (*ballot == to.promised && slot.0 >= to.applied)
            }
            Message::Accepted { ballot, slots } => {
                Some(*ballot) == to.leader_ballot && slots.iter().any(|slot| slot.0 >= to.applied)
            }
            Message::Reject { promised, .. } => *promised > to.promised,
            Message::Heartbeat {
                ballot,
                chosen_below,
                ..
            } => *ballot > to.promised || (*ballot == to.promised && chosen_below.0 > to.applied),
            Message::HeartbeatReply { .. } => false,
            Message::Resign { ballot } => *ballot >= to.promised,
            Message::CatchUp { from } => from.0 < to.applied,
            Message::FetchSnapshot { .. } => true,
            Message::SnapshotPart { below, .. } => below.0 > to.applied,
            Message::CatchUpReply { from, values, .. } => {
                (from.0..from.0 + values.len() as u64).contains(&to.applied)
            }
        }
    }

    /// Returns the bit set of peers whose last promise page has reached this candidate or is in
    /// flight to it.
    pub fn available_promises(&self, node: NodeId) -> u32 {
        let seen = &self.observed[usize::from(node.0)];
        let mut from = seen.promisers;
        for flight in self.in_flight.iter().filter(|flight| flight.to == node) {
            if let Message::Promise {
                ballot, next: None, ..
            } = &*flight.message
                && Some(*ballot) == seen.candidate_ballot
            {
                from |= 1 << flight.from.0;
            }
        }
        from
    }
}
