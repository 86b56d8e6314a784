//! Swarm testing: each episode of the search draws its own action weights. They decide which links
//! work, which kinds of message are preferred, and how slow the disks are.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::Rng;
use synod_engine::ids::{NodeId, NodeSet};

use crate::cluster::{Action, Cluster};
use crate::message_kind::{MESSAGE_KINDS, message_kind};

/// The random number generator of a search.
#[derive(Clone, Debug)]
pub struct SearchRng(pub ChaCha8Rng);

impl SearchRng {
    /// Returns a number in `0..bound`. `bound` must not be 0.
    pub fn below(&mut self, bound: usize) -> usize {
        let drawn = ((self.0.next_u64() >> 32) * bound as u64) >> 32;
        usize::try_from(drawn).unwrap_or(0)
    }

    /// Returns a random element of a non-empty slice.
    pub fn pick<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.below(of.len())]
    }

    /// Returns a bit set that contains each node with probability `chances / 8`.
    fn subset(&mut self, nodes: usize, chances: usize) -> u32 {
        (0..nodes).fold(0, |set, node| {
            set | u32::from(self.below(8) < chances) << node
        })
    }
}

/// The action weights of one episode.
#[derive(Clone, Debug)]
pub struct ActionWeights {
    /// The delivery weight of each kind of message.
    kinds: Vec<u64>,
    /// The delivery weight of each link, indexed by `sender * nodes + recipient`.
    links: Vec<u64>,
    /// The bit set of nodes whose timers can fire and that can receive client requests.
    active_nodes: u32,
    /// Whether 7 in 8 deliveries pick the newest deliverable message.
    prefer_newest: bool,
    /// The factor on the weight of a message that can still affect its recipient.
    useful_factor: u64,
    /// The weight of a client request. This and the next two are relative to 60 for a delivery.
    requests: usize,
    deadlines: usize,
    drops: usize,
    /// The number of deliveries in 60 that leave a duplicate in flight.
    duplicates: usize,
    /// The number of steps in 16 in which a pending write stays unsynced.
    sync_delay: usize,
}

impl ActionWeights {
    /// Draws random weights for a cluster of `nodes` replicas.
    pub fn draw(nodes: u8, rng: &mut SearchRng) -> Self {
        let nodes = usize::from(nodes);
        let all = (1 << nodes) - 1;
        let (links, awake, apart) = match rng.below(8) {
            // A star: one node is connected to a subset of the others.
            0..3 => {
                let hub = rng.below(nodes);
                let island = rng.subset(nodes, 5) | 1 << hub;
                (links_within(nodes, island, Some(hub)), 1 << hub, true)
            }
            // A partition: only the nodes of a subset are connected to each other.
            3..6 => {
                let island = rng.subset(nodes, 5).max(1);
                (links_within(nodes, island, None), island, true)
            }
            6 => {
                let mut links = Vec::new();
                links.resize_with(nodes * nodes, || rng.pick(&[0, 1, 1, 2]));
                (links, all, false)
            }
            _ => (vec![1; nodes * nodes], all, false),
        };
        let plain = apart && rng.below(2) == 0;
        let mut like = || if plain { 1 } else { rng.pick(&[0, 1, 4, 16]) };
        Self {
            kinds: (0..MESSAGE_KINDS).map(|_| like()).collect(),
            links,
            active_nodes: awake,
            prefer_newest: apart && rng.below(3) > 0,
            useful_factor: rng.pick(&[1, 4, 16, 64]),
            requests: rng.pick(&[1, 4, 10]),
            deadlines: rng.pick(&[1, 3, 8]),
            drops: rng.pick(&[0, 2, 10]),
            duplicates: rng.pick(&[0, 4, 16]),
            sync_delay: rng.pick(&[0, 0, 12, 15]),
        }
    }

    /// Draws the next action.
    pub fn choose(&self, cluster: &Cluster, rng: &mut SearchRng) -> Action {
        if let Some(action) = self.sync(cluster, rng) {
            return action;
        }
        let awake = cluster
            .nodes()
            .filter(|node| self.active_nodes >> node.0 & 1 == 1);
        let awake: Vec<NodeId> = awake.collect();
        let first = cluster.next_deadline(self.active_nodes).unwrap_or(awake[0]);
        let leads = |node: &NodeId| {
            cluster.observed[usize::from(node.0)]
                .leader_ballot
                .is_some()
        };
        let leaders: Vec<NodeId> = awake.iter().copied().filter(leads).collect();
        let asks = if leaders.is_empty() { 0 } else { self.requests };
        if cluster.setup.founders.is_some()
            && let Some(action) = self.membership(cluster, &leaders, rng)
        {
            return action;
        }
        let mut drawn = rng.below(60 + asks + self.deadlines + self.drops);
        if drawn < asks {
            let leader = rng.pick(&leaders);
            return match rng.below(8) {
                0 => Action::Read(leader),
                _ => Action::Command(leader),
            };
        }
        drawn -= asks;
        if drawn < self.deadlines || cluster.in_flight.is_empty() {
            return Action::Deadline(match rng.below(3) {
                0 => rng.pick(&awake),
                _ => first,
            });
        }
        drawn -= self.deadlines;
        if drawn < self.drops {
            return Action::Drop(rng.below(cluster.in_flight.len()));
        }
        match self.message(cluster, rng) {
            None => Action::Deadline(first),
            Some(at) if rng.below(60) < self.duplicates => Action::DeliverCopy(at),
            Some(at) => Action::Deliver(at),
        }
    }

    /// Sometimes returns a membership change, or the delivery of a greeting over a working link.
    fn membership(
        &self,
        cluster: &Cluster,
        leaders: &[NodeId],
        rng: &mut SearchRng,
    ) -> Option<Action> {
        let nodes = usize::from(cluster.setup.nodes);
        if !leaders.is_empty() && rng.below(120) < self.requests {
            let voters = rng.subset(nodes, 4);
            let learners = rng.subset(nodes, 4) & !voters;
            let (voters, learners) = (NodeSet(voters.into()), NodeSet(learners.into()));
            return Some(Action::Reconfigure(rng.pick(leaders), voters, learners));
        }
        if cluster.greetings.is_empty() || rng.below(8) > 0 {
            return None;
        }
        let (from, to, _) = cluster.greetings[rng.below(cluster.greetings.len())];
        let link = usize::from(from.0) * nodes + usize::from(to.0);
        (self.links[link] > 0).then_some(Action::Greet(from, to))
    }

    /// Returns an action that completes a pending write, or `None` if all writes stay pending.
    fn sync(&self, cluster: &Cluster, rng: &mut SearchRng) -> Option<Action> {
        for (node, unsynced) in cluster.nodes().zip(&cluster.unsynced) {
            if unsynced.promise.is_some() && rng.below(16) >= self.sync_delay {
                return Some(Action::SyncPromise(node));
            }
            if unsynced.has_records() && rng.below(16) >= self.sync_delay {
                return Some(if self.sync_delay > 0 && rng.below(2) == 0 {
                    Action::SyncOneRecord(node)
                } else {
                    Action::SyncLog(node)
                });
            }
        }
        None
    }

    /// Draws the index of the message to deliver. Returns `None` if every message has weight 0.
    fn message(&self, cluster: &Cluster, rng: &mut SearchRng) -> Option<usize> {
        let nodes = usize::from(cluster.setup.nodes);
        let weight = |at: usize| {
            let flight = &cluster.in_flight[at];
            let link = usize::from(flight.from.0) * nodes + usize::from(flight.to.0);
            let weight = self.kinds[message_kind(&flight.message)] * self.links[link];
            if weight > 0 && cluster.is_useful(flight) {
                weight * self.useful_factor
            } else {
                weight
            }
        };
        let weights: Vec<u64> = (0..cluster.in_flight.len()).map(weight).collect();
        let total: u64 = weights.iter().sum();
        if total == 0 {
            return None;
        }
        if self.prefer_newest && rng.below(8) > 0 {
            return weights.iter().rposition(|weight| *weight > 0);
        }
        let mut drawn = rng.0.next_u64() % total;
        weights.iter().position(|weight| {
            let here = drawn < *weight;
            drawn = drawn.saturating_sub(*weight);
            here
        })
    }
}

/// Returns link weights that connect the nodes in the bit set `island`. With a `hub`, only the
/// links to and from the hub are included.
fn links_within(nodes: usize, island: u32, hub: Option<usize>) -> Vec<u64> {
    (0..nodes * nodes)
        .map(|link| {
            let ends = [link / nodes, link % nodes];
            let inside = ends.iter().all(|end| island >> end & 1 == 1);
            u64::from(inside && hub.is_none_or(|hub| ends.contains(&hub)))
        })
        .collect()
}
