//! Finds a leader that delays its writes although it has a healthy quorum.
//!
//! A replica or a link is healthy only if no fault has ever touched it, and only a leader from before the
//! first fault counts. No election, catch-up or retransmission can then explain the delay.

use std::ops::Range;

use synod_adapter::ids::{Node, REPLICAS_MAX};
use synod_adapter::kit::batching::BATCHING;
use synod_adapter::kit::voters::VOTERS;
use synod_adapter::membership::OperatorCommand;
use synod_adapter::time::{Instant, Span};
use synod_check::reason::FailureReason;

use crate::world::audit_state::outage::format_nodes;
use crate::world::config::RunConfig;
use crate::world::nemesis::ActiveFault;
use crate::world::outbox::Outbox;

synod_check::reasons! {
    leader_stalled(leader: Replica, stall: Context, healthy: Detail, limit: Context) =
        "the leader {leader} acknowledged no write for {stall}, although no fault has touched the quorum \
         {healthy}; `max_stall_heartbeats` and the latencies allow {limit}";
}

/// The sequential messages, each with a write and an fsync, that a write may wait for. They cover
/// a change of the voters or a snapshot ahead of it.
const HOPS_MAX: u64 = 16;

#[derive(Clone, Debug)]
pub(crate) struct StallTracker {
    limit: Span,
    first_fault: Option<Instant>,
    /// For each replica, one bit for each peer to which a fault has impaired the link in either direction.
    /// Its own bit stands for its machine and for its links to clients.
    impaired: [u16; REPLICAS_MAX as usize],
    last_write: Option<Instant>,
    /// The latest long period without an acknowledged write. The write that has waited longest need not
    /// be the one that ends it.
    silence: Option<Range<Instant>>,
    /// The stalls of an engine that declares no bound.
    pub warnings: u64,
    pub violation: Option<FailureReason>,
}

impl StallTracker {
    pub(super) fn new(config: &RunConfig) -> Self {
        let (plan, knobs) = (&config.plan, &config.plan.cluster.knobs);
        let hop =
            plan.network.latency.longest() + plan.disk.access.longest() + plan.disk.sync.longest();
        let bound = config.subject.capabilities().max_stall_heartbeats;
        let bound = bound.map_or(knobs.election_timeout.0.0, |it| {
            knobs.heartbeat.0.saturating_mul(it.into())
        });
        Self {
            limit: Span(
                bound
                    .saturating_add(hop.0.saturating_mul(HOPS_MAX))
                    .saturating_add(knobs.batch_delay.0),
            ),
            first_fault: None,
            impaired: Default::default(),
            last_write: None,
            silence: None,
            warnings: 0,
            violation: None,
        }
    }

    pub(crate) fn on_fault(&mut self, fault: &ActiveFault, now: Instant, replicas: u16) {
        // A campaign matters only if it changes the ballot.
        if fault.fault.when.is_some() || fault.fault.kind() == "campaign" {
            return;
        }
        let machines = fault
            .nodes
            .iter()
            .map(|node| ((*node).into(), (*node).into()));
        let ends = fault.ends.iter().flat_map(|(from, to)| {
            from.iter()
                .flat_map(move |from| to.iter().map(move |to| (*from, *to)))
        });
        for (from, to) in machines
            .chain(ends.filter(|(from, to)| from != to))
            .chain(fault.cuts.iter().copied())
        {
            self.first_fault.get_or_insert(now);
            for (one, other) in [(from.0, to.0), (to.0, from.0)]
                .into_iter()
                .filter(|it| it.0 < replicas)
            {
                self.impaired[usize::from(one)] |= 1 << if other < replicas { other } else { one };
            }
        }
    }

    fn is_healthy(&self, one: Node, other: Node) -> bool {
        self.impaired[usize::from(one.0)] >> other.0 & 1 == 0
    }
}

/// Records that `node` acknowledges a write. `sent` is the time of its request, if that was sent only once.
pub(crate) fn on_write(world: &mut Outbox<'_, '_>, node: Node, sent: Option<Instant>) {
    let (now, stalls) = (world.ctx.now, &mut world.trackers.stalls);
    if let Some(last) = stalls
        .last_write
        .replace(now)
        .filter(|last| now - *last > stalls.limit)
    {
        stalls.silence = Some(last..now);
    }
    let waited = stalls
        .silence
        .as_ref()
        .zip(sent)
        .map(|(it, sent)| (sent.clamp(it.start, it.end), it.end));
    let Some((start, end)) = waited.filter(|(start, end)| *end - *start > stalls.limit) else {
        return;
    };
    stalls.silence = None;
    let Some(healthy) = healthy_quorum(world, node, start) else {
        return;
    };
    let stalls = &mut world.trackers.stalls;
    if world
        .config
        .subject
        .capabilities()
        .max_stall_heartbeats
        .is_some()
    {
        let [stall, limit] =
            [end - start, stalls.limit].map(|it| Span::from_millis(it.0 / 1_000_000).to_string());
        stalls.violation = Some(leader_stalled(node, stall, format_nodes(&healthy), limit));
    } else {
        stalls.warnings += 1;
    }
}

/// Returns the healthy replicas, if they are a quorum that `leader` had led for a while at `start`.
#[cold]
fn healthy_quorum(world: &Outbox<'_, '_>, leader: Node, start: Instant) -> Option<Vec<Node>> {
    let (config, stalls, plan) = (world.config, &world.trackers.stalls, &world.config.plan);
    let settled = world.trackers.leaders.leads_since(leader)? + config.max_election_timeout();
    let is_settled = settled <= stalls.first_fault.map_or(start, |first| first.min(start));
    let is_reliable = (
        plan.network.loss,
        plan.network.corrupt,
        plan.network.bandwidth,
    ) == (0, 0, 0)
        && plan.overrides.is_empty()
        && plan.crash_points.is_empty();
    // These options of the adapter kit are faults on every replica.
    if [BATCHING, VOTERS]
        .iter()
        .any(|it| config.setup.option(it.name) == Some(it.values[1]))
    {
        return None;
    }
    let healthy = Vec::from_iter(config.replicas().filter(|node| {
        let machine = &world.machines[*node];
        let has_room = machine.disk.free_bytes() > 4 * machine.disk.used_bytes();
        config.is_founder(*node)
            && machine.boot == 1
            && machine.is_serving()
            && has_room
            && stalls.is_healthy(*node, *node)
            && stalls.is_healthy(leader, *node)
    }));
    let has_majority = |voters: &[Node]| {
        2 * voters.iter().filter(|it| healthy.contains(it)).count() > voters.len()
    };
    let quorums = config.subject.quorums(&config.setup);
    let has_quorum = quorums.is_empty()
        || quorums
            .iter()
            .any(|it| it.iter().all(|node| healthy.contains(node)));
    let survives = |command: &OperatorCommand| match command {
        OperatorCommand::Reconfigure(change) => {
            let voters = Vec::from_iter(change.voters.iter().map(|it| it.node));
            voters.contains(&leader) && has_majority(&voters)
        }
        OperatorCommand::RaiseVersion(_) => true,
        _ => false,
    };
    let is_healthy = healthy.contains(&leader)
        && has_quorum
        && has_majority(&plan.cluster.founders())
        && world.membership.commands.iter().all(survives);
    (is_settled && is_reliable && is_healthy && world.ctx.now < plan.heal.at + world.ctx.startup)
        .then_some(healthy)
}
