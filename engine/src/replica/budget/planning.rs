//! Sizing the [`Reservation`]. A leader asks the voters for the space of a rise, and proposes the rise once they
//! hold it. Until the cluster has replicated reservations, each node applies the same rules to its own disk.

use std::collections::BTreeMap;

use super::{Budget, Recent};
use crate::budget::{Capacity, MAX_ROOM, SpaceOffer};
use crate::codec::reservation::encode;
use crate::replica::Replica;
use crate::replica::prelude::*;
use crate::reservation::{BlockedCommand, Demand, Reservation, Supply};

/// The window has space for a batch of at least this size.
/// Fixed: it is a block.
const MIN_BATCH_BYTES: u64 = 4 << 10;

/// What the next reservation depends on, apart from the state.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Planner {
    /// The last report of each peer.
    pub peers: BTreeMap<NodeId, SpaceOffer>,
    pipeline_bytes: Recent<u64>,
    pub blocked: Recent<BlockedCommand>,
    pub rise: Option<Rise>,
}

/// A rise for which the voters are getting their space.
#[derive(Clone, Copy, Hash, Debug)]
pub(super) struct Rise {
    next: Reservation,
    since: Mono,
    /// Once a quorum holds the space, the time until which the leader waits for the other running voters.
    due: Option<Mono>,
}

impl Planner {
    /// Notes that the pipeline holds `bytes`, or has tried to.
    #[inline]
    pub fn on_pipeline(&mut self, now: Mono, bytes: u64, config: &Config) {
        if bytes > self.pipeline_bytes.value / 2 {
            self.pipeline_bytes = Recent::new(bytes.max(self.pipeline_bytes.value), now, config);
        }
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// The offer of `node`. A voter that has not reported counts as holding the logged reservation.
    fn offer_of(&self, budget: &Budget<M::Checkpoint>, node: NodeId) -> SpaceOffer {
        let assumed = self.executor.reservation().map(|it| SpaceOffer {
            held: it.capacity(),
            next: it.ceiling,
            most: it.ceiling,
        });
        match node == self.core.config.node {
            true => budget.own.offer,
            false => (budget.planner.peers.get(&node).copied().or(assumed)).unwrap_or_default(),
        }
    }

    /// The voters whose disks limit the reservation, and those of them that are running.
    fn limiting_voters(&self, now: Mono) -> (NodeSet, NodeSet) {
        let me = self.core.config.node;
        let voters = match self.executor.has_reservations() {
            true => self.core.members.current().voter_nodes(),
            false => NodeSet::from_iter([me]),
        };
        let is_running = |it: &NodeId| *it == me || self.followers.answers(now, *it, &self.core);
        (voters, voters.ascending().filter(is_running).collect())
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        match self.executor.has_reservations() {
            true => self.core.members.quorum().is_reached(nodes),
            false => nodes.contains(self.core.config.node),
        }
    }

    pub(super) fn supply(&self, now: Mono, budget: &Budget<M::Checkpoint>) -> Supply {
        let ((voters, running), current) = (self.limiting_voters(now), self.reservation());
        let room_of = |node| {
            let SpaceOffer { held, next, most } = self.offer_of(budget, node);
            // A voter that is down cannot confirm that it gets all of its free space.
            held.room().max(if running.contains(node) {
                next
            } else {
                most - most / 16
            })
        };
        let me = self.core.config.node;
        let smallest = voters
            .ascending()
            .min_by_key(|it| room_of(*it))
            .unwrap_or(me);
        let least = room_of(smallest);
        // Equal disks would otherwise take turns.
        let is_smallest = |it: &NodeId| voters.contains(*it) && room_of(*it) <= least + least / 8;
        let most = voters
            .ascending()
            .map(|it| self.offer_of(budget, it).most)
            .min();
        Supply {
            // A voter that has lost space only blocks rises.
            room: least.max(self.required_capacity().room()),
            smallest_voter: current.limited_by.filter(is_smallest).unwrap_or(smallest),
            ceiling: most.unwrap_or(MAX_ROOM),
        }
    }

    pub(super) fn demand(&self, budget: &Budget<M::Checkpoint>) -> Demand {
        Demand {
            state: budget.state,
            pipeline_bytes: budget.planner.pipeline_bytes.value,
            blocked: budget.planner.blocked.value,
            batch_bytes: u64::from(self.core.config.batch_bytes).max(MIN_BATCH_BYTES),
        }
    }

    /// Whether this replica decides about the reservation now.
    fn may_plan(&self, budget: &Budget<M::Checkpoint>) -> bool {
        if !self.executor.has_reservations() {
            return true;
        }
        // An earlier leader's reservation may be among the recovered slots.
        self.core
            .recovered_end()
            .is_some_and(|end| end <= self.applied())
            && budget.admission.paused_below <= self.applied()
            && self.changes.proposed().is_none()
            && (!self.handover.is_draining() || self.core.proposer.queued() > 0)
    }

    /// Takes the next step towards the reservation that the demand needs. Returns whether there is one.
    pub(super) fn plan(&mut self, now: Mono) -> bool {
        let Some(budget) = &mut self.budget else {
            return false;
        };
        budget.planner.pipeline_bytes.expire(now);
        budget.planner.blocked.expire(now);
        let rise = budget.planner.rise.take();
        let Some(budget) = self.budget.as_deref() else {
            return false;
        };
        let (logged, demand) = (self.executor.reservation(), self.demand(budget));
        if !self.may_plan(budget) {
            // A follower's own limit serves until the first reservation is applied.
            let offer = budget.own.offer;
            let own = Supply {
                room: offer.held.room().max(offer.next),
                smallest_voter: self.core.config.node,
                ceiling: offer.most,
            };
            if let Some(budget) = self.budget.as_mut().filter(|_| logged.is_none()) {
                budget.local = budget.local.next(&demand, &own).unwrap_or(budget.local);
            }
            return self.core.leads().is_some();
        }
        let is_replicated = self.executor.has_reservations();
        let current = if is_replicated {
            logged.unwrap_or_default()
        } else {
            budget.local
        };
        let supply = self.supply(now, budget);
        let admitted = budget.state.total + budget.admission.growth_bytes;
        let drops_admitted =
            |it: &Reservation| it.snapshot_bytes < current.snapshot_bytes.min(admitted);
        // The demand and the reports change while the voters get their space, and must not keep a rise from ending.
        // A voter holds both reservations until the rise is applied.
        let running = rise.filter(|it| {
            current.capacity().join(it.next.capacity()).room() <= supply.room
                && !drops_admitted(&it.next)
        });
        // Even the smallest window may exceed the supply.
        let is_possible = |it: &Reservation| it.room() <= supply.room.max(current.room());
        let fresh = || {
            Some(Rise {
                next: current.next(&demand, &supply).filter(is_possible)?,
                since: now,
                due: None,
            })
        };
        let Some(mut rise) = running.or_else(fresh) else {
            return false;
        };
        let next = rise.next;
        if drops_admitted(&next) && budget.admission.growth_bytes > 0 {
            return true;
        }
        let is_ready = self.core.leads().is_none()
            || current.capacity().covers(next.capacity())
            || self.is_held(now, budget, &mut rise);
        let Some(budget) = &mut self.budget else {
            return false;
        };
        if !is_ready {
            budget.planner.rise = Some(rise);
            budget.requested = Recent::new(next.capacity(), now, &self.core.config);
            if running.is_none() {
                self.request_space(now);
            }
        } else if is_replicated {
            self.core.proposer.propose_alone(encode(&next));
            budget.admission.paused_below = self.core.proposer.next().unwrap_or_default();
        } else {
            budget.local = next;
        }
        true
    }

    /// Whether the voters hold the space of `rise`. One slow disk delays it by as long as the quorum has taken.
    fn is_held(&self, now: Mono, budget: &Budget<M::Checkpoint>, rise: &mut Rise) -> bool {
        let (_, running) = self.limiting_voters(now);
        let holds = |it: &NodeId| self.offer_of(budget, *it).held.covers(rise.next.capacity());
        let holders: NodeSet = running.ascending().filter(holds).collect();
        if !(holders.contains(self.core.config.node) && self.is_quorum(holders)) {
            return false;
        }
        let due = now + (now - rise.since) + self.core.config.heartbeat;
        holders == running || now >= *rise.due.get_or_insert(due)
    }

    /// Asks the peers that have not reported the space of the next rise, or whose disks limit the reservation. A
    /// leader repeats this at each heartbeat, because a request or a report may be lost.
    pub(in crate::replica) fn request_space(&mut self, now: Mono) {
        let Some(budget) = self
            .budget
            .as_deref()
            .filter(|_| self.executor.has_reservations())
        else {
            return;
        };
        let (current, rise) = (
            self.reservation(),
            (budget.planner.rise).map_or_else(Capacity::default, |it| it.next.capacity()),
        );
        let is_asked = |peer: &NodeId| {
            let is_settled = |it: &SpaceOffer| {
                it.held.covers(rise.join(current.capacity())) && it.next / 2 >= current.room()
            };
            !budget.planner.peers.get(peer).is_some_and(is_settled)
                && self.followers.answers(now, *peer, &self.core)
        };
        let peers: NodeSet = self.core.members.peers().filter(is_asked).collect();
        for peer in peers.ascending() {
            self.core
                .send_control(Destination::One(peer), Control::SpaceRequest(rise));
        }
    }

    /// The peers that have reported less than the reserved space, and those of them that cannot get it.
    pub(in crate::replica) fn peers_without_room(&self) -> (NodeSet, NodeSet) {
        let required = self.required_capacity();
        let peers = self.budget.iter().flat_map(|it| &it.planner.peers);
        let short = peers.filter(|(_, it)| !it.held.covers(required));
        let too_small = short.clone().filter(|(_, it)| it.most < required.room());
        (
            short.map(|it| *it.0).collect(),
            too_small.map(|it| *it.0).collect(),
        )
    }
}
