//! The requests with which a fork of the replica audit tests each member.

mod operations;

use std::collections::BTreeMap;

use synod_adapter::Node;
use synod_adapter::internal::feed::Feed;
use synod_adapter::internal::{MachineTask, ReplicaDuty};
use synod_adapter::time::{Instant, Span};
use synod_linearizability::history::operation::Text;
use synod_scenario::fault::NonCoreFault;

use crate::run::audit::requests::QuorumReadResult;
use crate::world::clients::checks::READS_PER_PERIOD;
use crate::world::clients::client::{OnRefusal, Purpose, RequestParameters};
use crate::world::cluster::DynCluster;
use crate::world::consumers::drain;
use crate::world::simulation::DynSimulation;

/// In a quiet period, a read gets this multiple of the latency of a write, on top of its bound.
const WRITE_LATENCIES: u64 = 4;

/// The values of each part of a local state, by replica.
type LocalStates = BTreeMap<String, BTreeMap<Node, String>>;

/// The point of a run at which its replicas are audited.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// No fault acts, and the audited replicas have served a client since the last one.
    Quiet,
    Healed,
}

#[derive(PartialEq)]
pub(crate) enum Finding {
    Silent(Node),
    /// A replica of an engine without a store does not do its duty for a write to this feed.
    WriteUnanswered(Feed, Node),
    /// A replica does not deliver the newest event of this feed.
    Unserved(Feed, Node),
    /// A replica does not answer the operation with this name.
    Unanswered(&'static str, Node),
    /// A replica delivers messages of the queue, but takes no ack.
    AckUnserved(Node),
    /// Two replicas keep these different values of a part of their local states.
    Differs(String, [(Node, String); 2]),
    /// A local state is missing or empty, or keeps changing. This is only a warning.
    Incomparable,
    /// Writes do not change a local state. This is only a warning.
    Constant,
}

/// Returns the replicas that must serve a read promptly. Any other may still be recovering from a fault.
pub(crate) fn settled_replicas(cluster: &DynCluster<'_>) -> Vec<Node> {
    let (mut nodes, network) = (
        Vec::from_iter(cluster.config.replicas()),
        &cluster.config.plan.network,
    );
    let is_quiet = cluster.machines.are_serving(&nodes)
        && !has_maintenance(cluster)
        && !cluster.membership.is_active
        && network.loss == 0
        && network.corrupt == 0
        && cluster.inspector().link_backlog().is_none();
    let since = cluster.nemesis.last_disturbance(cluster.ctx.now);
    nodes.retain(|node| is_quiet && cluster.trackers.answers.has_served_since(*node, since));
    nodes
}

fn has_maintenance(cluster: &DynCluster<'_>) -> bool {
    cluster
        .machines
        .iter()
        .any(|(_, machine)| machine.is_in_maintenance)
}

/// A fresh copy of a simulation, and the replicas to audit in it.
pub(crate) struct ReplicaFork<'a, 'o> {
    pub sim: &'a mut DynSimulation<'o>,
    pub nodes: &'a [Node],
    pub within: Span,
}

impl ReplicaFork<'_, '_> {
    /// Returns the first finding. There is none if the fork ends early.
    pub fn run(mut self, occasion: Occasion) -> Option<Finding> {
        let (start, keys) = (
            self.sim.cluster.ctx.now,
            self.sim.cluster.clients.audit_keys(),
        );
        // One key comes first, so that a replica which hangs gets few retries.
        let (first, rest) = keys.split_at(keys.len().min(1));
        if occasion == Occasion::Quiet {
            let all = Vec::from_iter(self.sim.cluster.config.replicas());
            self.sim.faults().end_fault_phase(&all, NonCoreFault::Gone);
            self.require_write()?;
            self.within =
                self.within + Span((self.sim.cluster.ctx.now - start).0 * WRITE_LATENCIES);
            return self
                .silent_replica(first)
                .or_else(|| self.unanswered_write());
        }
        // Each command has a timeout.
        while has_maintenance(&self.sim.cluster) {
            self.sim.advance_audit().then_some(())?;
        }
        let reads = self.sim.start_reads(self.within);
        (self.sim.await_success(reads, self.within) == QuorumReadResult::All).then_some(())?;
        if let Some(silent) = self
            .silent_replica(first)
            .or_else(|| self.silent_replica(rest))
        {
            return Some(silent);
        }
        let convergence = self.lasting_difference(&keys);
        if matches!(convergence, Some(Finding::Differs(..))) {
            return convergence;
        }
        // The remaining parts write, which could help a replica to converge.
        let states = std::mem::take(&mut self.sim.cluster.trackers.observations.local_state);
        self.unanswered_write()
            .or_else(|| self.unserved_stream())
            .or_else(|| {
                let warning = convergence.or_else(|| self.constant_state(&keys, states));
                self.unanswered_operation()
                    .or_else(|| self.unserved_queue())
                    .or(warning)
            })
    }

    /// Writes to a feed at each replica, if the engine has no key to read. A dequeue would not do, because it may
    /// wait for a message. A replica can serve a log without taking writes, which [`Self::unserved_stream`] checks.
    fn unanswered_write(&mut self) -> Option<Finding> {
        let cluster = &self.sim.cluster;
        let platform = cluster.config.platform;
        let mut feeds = cluster.clients.producers.histories.keys().copied();
        let feed = match platform.replica_duty {
            ReplicaDuty::Serve if platform.lacks_store => {
                feeds.find(|feed| *feed == Feed::Queue)?
            }
            ReplicaDuty::Reply if platform.lacks_store => feeds.next()?,
            _ => return None,
        };
        self.require_write()?;
        let (start, client) = (
            self.sim.cluster.ctx.now,
            self.sim.client_checks.audit_reader(),
        );
        let is_silent = |cluster: &DynCluster<'_>, node| {
            let has_answered = match platform.replica_duty {
                ReplicaDuty::Serve => cluster.trackers.answers.has_served_since(node, start),
                _ => cluster.trackers.answers.has_replied_since(node, start),
            };
            !has_answered && is_running_member(cluster, node)
        };
        let mut silent = self.nodes.to_vec();
        let end = start + self.within;
        while !silent.is_empty() && self.sim.cluster.ctx.now < end {
            let cluster = &mut self.sim.cluster;
            for node in &silent {
                if !cluster.clients.awaits(*node) {
                    cluster.clients.route = Some((*node, None));
                    let (ctx, network) = (&mut cluster.ctx, &mut cluster.network);
                    cluster
                        .clients
                        .submit_marker(ctx, network, client, feed, self.within);
                }
            }
            let retry_at = end.min(cluster.ctx.now + cluster.config.min_election_timeout());
            self.run_until(retry_at, |cluster| {
                !silent.iter().any(|node| is_silent(cluster, *node))
            })?;
            silent.retain(|node| is_silent(&self.sim.cluster, *node));
        }
        let cluster = &mut self.sim.cluster;
        cluster.clients.close(&mut cluster.ctx);
        Some(Finding::WriteUnanswered(feed, *silent.first()?))
    }

    /// Writes at growing intervals, until the digest and a key have changed at one of the converged replicas.
    fn constant_state(&mut self, keys: &[Text], mut before: LocalStates) -> Option<Finding> {
        let node = *before.values().next()?.keys().next()?;
        let config = &self.sim.cluster.config;
        let sources =
            usize::from(config.platform.has_digest) + usize::from(config.platform.has_local_reads);
        let (mut pause, end) = (
            Span(config.min_election_timeout().0.div_ceil(4)),
            self.sim.cluster.ctx.now + self.within,
        );
        while self.sim.cluster.ctx.now < end {
            self.require_write()?;
            self.run_until(end.min(self.sim.cluster.ctx.now + pause), |_| false)?;
            self.read_states(&[node], keys)
                .filter(|is_complete| *is_complete)?;
            let after = std::mem::take(&mut self.sim.cluster.trackers.observations.local_state);
            let parts = before.values().zip(after.values());
            if parts
                .filter(|(old, new)| old.get(&node) != new.get(&node))
                .count()
                >= sources
            {
                return None;
            }
            (before, pause) = (after, pause + pause);
        }
        Some(Finding::Constant)
    }

    /// Drains the feeds with consumers that stay at their replica.
    fn unserved_stream(&mut self) -> Option<Finding> {
        let cluster = &mut self.sim.cluster;
        if cluster.config.platform.replica_duty != ReplicaDuty::Serve
            || !drain::start(cluster, self.within + Span(1))
        {
            return None;
        }
        cluster.consumers.pinned = self.nodes.to_vec();
        let end = cluster.ctx.now + self.within;
        self.run_until(end, |cluster| !cluster.consumers.is_draining())?;
        let cluster = &self.sim.cluster;
        let members = Vec::from_iter(
            self.nodes
                .iter()
                .copied()
                .filter(|node| is_running_member(cluster, *node)),
        );
        drain::unserved(cluster, &members).map(|(feed, node)| Finding::Unserved(feed, node))
    }

    /// Returns `Some` if the cluster takes a write.
    fn require_write(&mut self) -> Option<()> {
        (self.sim.write_once(self.within) == QuorumReadResult::All).then_some(())
    }

    /// Runs until the cluster `is_done` or the time is `end`. Returns `None` if the fork ends first.
    fn run_until(&mut self, end: Instant, is_done: impl Fn(&DynCluster<'_>) -> bool) -> Option<()> {
        while !is_done(&self.sim.cluster) {
            if !self.sim.cluster.ctx.has_event_by(end) {
                self.sim.run_until(end);
                break;
            }
            if !self.sim.advance_audit() {
                return None;
            }
        }
        Some(())
    }

    /// Reads `keys` at each replica.
    fn silent_replica(&mut self, keys: &[Text]) -> Option<Finding> {
        let (cluster, nodes) = (&mut self.sim.cluster, self.nodes);
        let on_refusal = match cluster.config.platform.replica_duty {
            ReplicaDuty::None => return None,
            ReplicaDuty::Reply | ReplicaDuty::ReplyIfUsual => OnRefusal::Fail,
            ReplicaDuty::Serve => OnRefusal::Retry,
        };
        let periods = (1 + keys.len() / READS_PER_PERIOD) as u64;
        for node in nodes {
            for key in keys {
                let read = RequestParameters::read(
                    self.sim.client_checks.audit_reader(),
                    key.clone(),
                    Purpose::Audit,
                    Span(self.within.0.saturating_mul(periods)) + Span(1),
                );
                cluster.clients.route = Some((*node, None));
                cluster.submit(RequestParameters { on_refusal, ..read });
            }
        }
        // Even where one reply suffices, the other results get time to arrive, so that they are checked.
        let (start, grace) = (
            cluster.ctx.now,
            cluster.config.min_election_timeout().min(self.within),
        );
        let silent = |cluster: &DynCluster<'_>| {
            let has_replied = |node| {
                on_refusal == OnRefusal::Fail
                    && cluster.ctx.now >= start + grace
                    && cluster.trackers.answers.has_replied_since(node, start)
            };
            nodes.iter().copied().find(|node| {
                cluster.clients.awaits(*node)
                    && !has_replied(*node)
                    && is_running_member(cluster, *node)
            })
        };
        for _ in 0..periods {
            let cluster = &self.sim.cluster;
            let (end, earlier) = (cluster.ctx.now + self.within, cluster.clients.acknowledged);
            self.run_until(end, |cluster| silent(cluster).is_none())?;
            if self.sim.cluster.clients.acknowledged < earlier + READS_PER_PERIOD as u64 {
                break;
            }
        }
        let cluster = &mut self.sim.cluster;
        let finding = silent(cluster).map(Finding::Silent);
        cluster.clients.close(&mut cluster.ctx);
        finding
    }

    /// Compares the local states at growing intervals. A difference counts only if the last two readings show the
    /// same one, because a server's own work can change its state between the readings of two replicas.
    fn lasting_difference(&mut self, keys: &[Text]) -> Option<Finding> {
        let (mut pause, end) = (
            self.sim.cluster.config.min_election_timeout(),
            self.sim.cluster.ctx.now + self.within,
        );
        let mut earlier = None;
        loop {
            let difference = self.difference(keys)?;
            let now = self.sim.cluster.ctx.now;
            if now >= end || difference == Finding::Incomparable {
                return Some(
                    earlier
                        .filter(|earlier| *earlier == difference)
                        .unwrap_or(Finding::Incomparable),
                );
            }
            self.run_until(end.min(now + pause), |_| false)?;
            (earlier, pause) = (Some(difference), pause + pause);
        }
    }

    /// Has `nodes` report their local states. Returns whether all parts have arrived, or `None` if the fork ends.
    fn read_states(&mut self, nodes: &[Node], keys: &[Text]) -> Option<bool> {
        let cluster = &mut self.sim.cluster;
        let platform = cluster.config.platform;
        let parts =
            usize::from(platform.has_digest) + usize::from(platform.has_local_reads) * keys.len();
        let nodes = Vec::from_iter(
            nodes
                .iter()
                .filter(|node| parts > 0 && is_running_member(cluster, **node)),
        );
        cluster.trackers.observations.local_state.clear();
        for node in &nodes {
            cluster.start_task(**node, MachineTask::ReadLocalState(keys.to_vec()));
        }
        let end = cluster.ctx.now + Span(self.within.0 / 8);
        let is_complete = |cluster: &DynCluster<'_>| {
            let reports = cluster.trackers.observations.local_state.values();
            reports.map(|values| values.len()).sum::<usize>() >= parts * nodes.len()
        };
        self.run_until(end, is_complete)?;
        Some(is_complete(&self.sim.cluster))
    }

    /// Reads the local states once. A replica that reports no value is left out.
    fn difference(&mut self, keys: &[Text]) -> Option<Finding> {
        let is_complete = self.read_states(self.nodes, keys)?;
        let platform = self.sim.cluster.config.platform;
        let state = self.sim.cluster.trackers.observations.local_state.clone();
        let with_data = state
            .values()
            .filter(|values| values.values().any(|value| !value.trim().is_empty()));
        let has_data = with_data.count()
            >= usize::from(platform.has_digest) + usize::from(platform.has_local_reads);
        let difference = state.into_iter().find_map(|(part, mut values)| {
            let first = values.pop_first()?;
            let other = values.into_iter().find(|(_, value)| *value != first.1)?;
            Some(Finding::Differs(part, [first, other]))
        });
        difference.or((!is_complete || !has_data).then_some(Finding::Incomparable))
    }
}

/// The operator can remove a replica during the audit, and the `unexplained-halt` check judges an exit.
fn is_running_member(cluster: &DynCluster<'_>, node: Node) -> bool {
    cluster.machines[node].runs() && cluster.budget().must_converge(node)
}
