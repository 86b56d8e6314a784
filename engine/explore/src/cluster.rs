//! The state of the randomised search: a few replicas and the messages in flight between them.
//!
//! There are no crashes or disk failures. A write becomes durable when the search decides.
//! Messages can be reordered, delayed, duplicated or lost. All replicas share one clock, which
//! advances only when a timer fires. A replica that the search does not schedule is simply slow.

use std::sync::Arc;

use synod_engine::bugs::Bug;
use synod_engine::config::Config;
use synod_engine::effects::{Effects, To};
use synod_engine::fact::Fact;
use synod_engine::ids::{Ballot, ClientAddr, ClusterId, Lsn, NodeId};
use synod_engine::key_value::KeyValue;
use synod_engine::message::{Message, Request};
use synod_engine::probe::Full;
use synod_engine::recovered::Recovered;
use synod_engine::replica::Replica;
use synod_engine::roles::elector::Stand;
use synod_engine::time::{Mono, Now, Wall};

use crate::ledger::{Cast, Ledger, digest};
use crate::sort::{CATCH_UP_REPLY, is_idle, sort, supersedes};

/// The configuration of a [`Cluster`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Setup {
    /// The number of replicas, at most 32.
    pub nodes: u8,
    /// The maximum number of slots that a leader keeps in flight.
    pub window: u64,
    /// The limit on the accepts or values in one message, in bytes.
    pub message_bytes: u32,
    /// Whether the engine's assertions are evaluated. A failed assertion ends the search.
    pub contracts: bool,
    /// The injected bug, if any.
    pub bug: Option<Bug>,
}

/// A message in flight.
#[derive(Clone, Debug)]
pub struct Flight {
    /// The sender.
    pub from: NodeId,
    /// The recipient.
    pub to: NodeId,
    /// The message.
    pub message: Arc<Message>,
}

/// One step of a schedule. A message is identified by its index in [`Cluster::flights`].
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
    Ask(NodeId),
    /// Submits a read to a replica.
    Read(NodeId),
    /// Makes a replica's pending promise durable.
    Promised(NodeId),
    /// Makes all of a replica's appended log records durable.
    Logged(NodeId),
    /// Makes a replica's oldest unsynced log record durable.
    LoggedOne(NodeId),
}

/// A replica's state, as observed through its instrumentation events and messages.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    /// The highest ballot promised.
    pub promised: Ballot,
    /// Whether the replica is running a pre-vote.
    pub canvasses: bool,
    /// The replica's ballot, if it is a candidate.
    pub campaigns: Option<Ballot>,
    /// The replica's ballot, if it is a leader.
    pub leads: Option<Ballot>,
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
}

/// A replica's writes that are not yet durable.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unsynced {
    /// The promise that is being written.
    pub promise: Option<Ballot>,
    /// The promise to write after that one.
    next: Option<Ballot>,
    /// The sequence number of the last durable record.
    logged: u64,
    /// The sequence number of the last appended record.
    appended: u64,
}

impl Unsynced {
    /// Returns whether any appended record is not yet durable.
    #[must_use]
    pub const fn has_records(&self) -> bool {
        self.logged < self.appended
    }
}

/// The replicas, their unsynced writes, and the network. Clones share unchanged replicas.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The configuration.
    pub setup: Arc<Setup>,
    replicas: Vec<Arc<Replica<KeyValue, Full>>>,
    /// The unsynced writes, indexed by node.
    pub unsynced: Vec<Unsynced>,
    /// The messages in flight, oldest first.
    pub flights: Vec<Flight>,
    /// The observed replica states, indexed by node.
    pub seen: Vec<Seen>,
    ledger: Ledger,
    now: Mono,
    asked: u64,
}

/// The maximum number of messages in flight. At the limit, the oldest message for which [`is_idle`]
/// holds is dropped, or else the oldest message.
const FLIGHTS_MAX: usize = 200;

impl Cluster {
    /// Creates a cluster of replicas with empty disks.
    #[must_use]
    pub fn new(setup: Arc<Setup>) -> Self {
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
                ..Config::new(ClusterId(1), NodeId(node), setup.nodes)
            };
            let probe = if setup.contracts {
                Full::new(setup.bug)
            } else {
                Full::without_contracts(setup.bug)
            };
            let mut entropy = [0; 32];
            entropy[0] = node + 1;
            let mut fx = Effects::default();
            let replica = Replica::new(
                config,
                entropy,
                Recovered::default(),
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
            unsynced: vec![Unsynced::default(); nodes],
            flights: Vec::new(),
            seen: vec![Seen::default(); nodes],
            ledger: Ledger::new(setup.nodes),
            now: now.mono,
            asked: 0,
            setup,
        }
    }

    /// Returns the ids of all nodes.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.setup.nodes).map(NodeId)
    }

    /// Returns the number of client requests so far and the highest promised round. The search does
    /// not archive states in which either is large.
    #[must_use]
    pub fn size(&self) -> (u64, u64) {
        let rounds = self.seen.iter().map(|seen| seen.promised.round);
        (self.asked, rounds.max().unwrap_or(0))
    }

    /// Returns the node with the earliest deadline among those in the bit set `of`.
    #[must_use]
    pub fn next_deadline(&self, of: u32) -> Option<NodeId> {
        self.nodes()
            .filter(|node| of >> node.0 & 1 == 1)
            .min_by_key(|node| self.replicas[usize::from(node.0)].deadline())
    }

    /// Performs `action`. Returns the replica that took a step, or `None` for a dropped message.
    ///
    /// # Panics
    /// If an engine assertion fails.
    ///
    /// # Errors
    /// The violation that the [`Ledger`] reports.
    pub fn step(&mut self, action: Action) -> Result<Option<NodeId>, String> {
        let mut fx = Effects::default();
        let mut learned_bit = 0;
        let now = |mono| Now {
            mono,
            wall: Wall(0),
        };
        let node = match action {
            Action::Drop(at) => {
                self.flights.remove(at);
                return Ok(None);
            }
            Action::Deliver(at) | Action::DeliverCopy(at) => {
                let flight = if matches!(action, Action::Deliver(_)) {
                    self.flights.remove(at)
                } else {
                    self.flights[at].clone()
                };
                learned_bit = self.hear(&flight);
                let message = Arc::unwrap_or_clone(flight.message);
                let now = now(self.now);
                self.replica(flight.to)
                    .on_message(now, flight.from, message, &mut fx);
                flight.to
            }
            Action::Deadline(node) => {
                let due = self.replicas[usize::from(node.0)].deadline();
                self.now = self.now.max(due.unwrap_or(self.now));
                let now = now(self.now);
                self.replica(node).on_deadline(now, &mut fx);
                node
            }
            Action::Promised(node) => {
                let unsynced = &mut self.unsynced[usize::from(node.0)];
                let next = unsynced.next.take();
                if let Some(ballot) = std::mem::replace(&mut unsynced.promise, next) {
                    let now = now(self.now);
                    self.replica(node).on_promise_durable(now, ballot, &mut fx);
                }
                node
            }
            Action::Logged(node) | Action::LoggedOne(node) => {
                let unsynced = &mut self.unsynced[usize::from(node.0)];
                if unsynced.has_records() {
                    unsynced.logged = match action {
                        Action::LoggedOne(_) => unsynced.logged + 1,
                        _ => unsynced.appended,
                    };
                    let lsn = Lsn(unsynced.logged);
                    let now = now(self.now);
                    self.replica(node).on_durable(now, lsn, &mut fx);
                }
                node
            }
            Action::Ask(node) | Action::Read(node) => {
                self.asked += 1;
                let nonce = self.asked;
                let request = match action {
                    Action::Ask(_) => Request::Register { nonce },
                    _ => Request::Read {
                        nonce,
                        operation: Arc::from([]),
                    },
                };
                let now = now(self.now);
                self.replica(node)
                    .on_request(now, ClientAddr(1), request, &mut fx);
                node
            }
        };
        self.settle(node, learned_bit, fx)?;
        Ok(Some(node))
    }

    fn replica(&mut self, node: NodeId) -> &mut Replica<KeyValue, Full> {
        Arc::make_mut(&mut self.replicas[usize::from(node.0)])
    }

    /// Records the delivery of a message. Returns the bit of [`Seen::learned`] to set if the
    /// message makes its recipient commit a slot.
    fn hear(&mut self, flight: &Flight) -> u8 {
        let to = &mut self.seen[usize::from(flight.to.0)];
        match &*flight.message {
            Message::Promise { ballot, next, .. } => {
                if next.is_none() && Some(*ballot) == to.campaigns {
                    to.promisers |= 1 << flight.from.0;
                }
                1
            }
            message if sort(message) == CATCH_UP_REPLY => 2,
            _ => 0,
        }
    }

    /// Checks a replica after its step, and carries out the step's effects.
    fn settle(&mut self, node: NodeId, learned_bit: u8, fx: Effects) -> Result<(), String> {
        self.replicas[usize::from(node.0)].holds_together();
        self.observe(node, learned_bit)?;
        for (to, message) in fx.sends {
            self.ledger.says(node, &message)?;
            if let Message::Accept {
                ballot,
                slot,
                value,
                ..
            } = &message
            {
                let seen = &self.seen;
                let promised = |node: NodeId| seen[usize::from(node.0)].promised;
                let value = digest(&value.0);
                self.ledger.propose(*ballot, slot.0, value, promised)?;
            }
            let message = Arc::new(message);
            for peer in self.nodes().filter(|peer| *peer != node) {
                if to == To::Peers || to == To::One(peer) {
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
        let old = |flight: &Flight| {
            (flight.from, flight.to) == (from, to) && supersedes(message, &flight.message)
        };
        if let Some(at) = self.flights.iter().position(old) {
            self.flights.remove(at);
        }
        if self.flights.len() == FLIGHTS_MAX {
            let idle = |flight: &Flight| is_idle(&flight.message);
            let at = self.flights.iter().position(idle).unwrap_or(0);
            self.flights.remove(at);
        }
        self.flights.push(Flight {
            from,
            to,
            message: message.clone(),
        });
    }

    /// Processes a replica's instrumentation events. `learned_bit` comes from [`Self::hear`].
    fn observe(&mut self, node: NodeId, learned_bit: u8) -> Result<(), String> {
        let at = usize::from(node.0);
        let facts: Vec<Fact> = self.replica(node).probe_mut().drain().collect();
        let stand = self.replicas[at].stand();
        let seen = &mut self.seen[at];
        let before = seen.campaigns.or(seen.leads);
        for fact in facts {
            match fact {
                Fact::Promised(ballot) => seen.promised = seen.promised.max(ballot),
                Fact::Voted {
                    slot,
                    ballot,
                    value,
                } => self.ledger.vote(Cast {
                    slot: slot.0,
                    voter: node,
                    ballot,
                    value: digest(&value.0),
                    lost: false,
                }),
                Fact::Chosen { slot, value } => {
                    let value = digest(&value.0);
                    seen.learned |= learned_bit;
                    if let Some(ballot) = before
                        && self.ledger.is_above(ballot, slot.0, value)
                    {
                        seen.overtaken = true;
                    }
                    self.ledger.take(node, slot.0, value)?;
                }
                Fact::Applied { slot, .. } => seen.applied = slot.0 + 1,
                _ => {}
            }
        }
        let (campaigns, leads) = match stand {
            Stand::Campaigning(ballot) => (Some(ballot), None),
            Stand::Leading(ballot) => (None, Some(ballot)),
            Stand::Following | Stand::Canvassing { .. } => (None, None),
        };
        seen.canvasses = matches!(stand, Stand::Canvassing { .. });
        if (campaigns, leads) != (seen.campaigns, seen.leads) {
            seen.learned = 0;
            if campaigns.or(leads) != before {
                (seen.overtaken, seen.promisers) = (false, 0);
            }
        }
        (seen.campaigns, seen.leads) = (campaigns, leads);
        Ok(())
    }

    /// Returns whether a message could still affect its recipient, assuming a correct engine.
    #[must_use]
    pub fn is_useful(&self, flight: &Flight) -> bool {
        let to = &self.seen[usize::from(flight.to.0)];
        let is_active = |ballot: Ballot| Some(ballot) == to.leads || Some(ballot) == to.campaigns;
        match &*flight.message {
            Message::Canvass { ballot } => *ballot > to.promised,
            Message::CanvassReply { ballot, .. } => *ballot > to.promised && to.leads.is_none(),
            Message::Prepare { ballot, .. } => {
                let from = &self.seen[usize::from(flight.from.0)];
                *ballot >= to.promised && from.campaigns == Some(*ballot)
            }
            Message::Promise { ballot, .. } => is_active(*ballot),
            Message::Accept { ballot, slot, .. } => {
                *ballot > to.promised || (*ballot == to.promised && slot.0 >= to.applied)
            }
            Message::Accepted { ballot, slots } => {
                Some(*ballot) == to.leads && slots.iter().any(|slot| slot.0 >= to.applied)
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
    #[must_use]
    pub fn within_reach(&self, node: NodeId) -> u32 {
        let seen = &self.seen[usize::from(node.0)];
        let mut from = seen.promisers;
        for flight in self.flights.iter().filter(|flight| flight.to == node) {
            if let Message::Promise {
                ballot, next: None, ..
            } = &*flight.message
                && Some(*ballot) == seen.campaigns
            {
                from |= 1 << flight.from.0;
            }
        }
        from
    }
}
