//! The part of the replica audit that tries the other kinds of operation at each replica that must serve.
//!
//! A follower that serves reads may refuse a write, so any answer suffices for one. A consumer needs its message.

use synod_adapter::ids::FaultNumber;
use synod_adapter::internal::ReplicaDuty;
use synod_adapter::internal::feed::Feed;
use synod_adapter::server::{LockAction, LockRequest, Task};
use synod_adapter::time::Span;
use synod_adapter::{Action, Call, Node};

use super::{Finding, ReplicaFork, is_running_member};
use crate::world::clients::client::{OnRefusal, Purpose, RequestParameters};
use crate::world::cluster::DynCluster;
use crate::world::consumers::{self, QueueService, drain};
use crate::world::machine::Command;

/// The attempts within the bound. A correct replica may lose a request that it forwards.
const ATTEMPTS: u64 = 4;
/// No step of a scenario reaches this number.
const LOCK: FaultNumber = FaultNumber(u16::MAX);

type Sender<'a> = &'a dyn Fn(&mut DynCluster<'_>, Node);

impl ReplicaFork<'_, '_> {
    /// Sends each replica every kind of write, and of request for a lock.
    pub(super) fn unanswered_operation(&mut self) -> Option<Finding> {
        let config = self.sim.cluster.config.clone();
        if config.platform.replica_duty != ReplicaDuty::Serve {
            return None;
        }
        let (client, patience) = (
            self.sim.client_checks.audit_reader(),
            Span(self.within.0 / ATTEMPTS),
        );
        let value = || b"audit"[..].into();
        let cas = |expected| Action::Cas {
            expected,
            new: value(),
        };
        let writes = [
            ("put", Action::Put(value())),
            ("append", Action::Append(value())),
            ("cas", cas(Some(value()))),
            ("create", cas(None)),
            ("delete", Action::Delete),
        ];
        let has_store = !config.platform.lacks_store && !config.subject.runs_workloads();
        for (name, action) in writes {
            let send: Sender<'_> = &|cluster, node| {
                cluster.clients.route = Some((node, None));
                let key = cluster.clients.keys.write(0, 0).key;
                cluster.submit(RequestParameters {
                    client,
                    call: Call {
                        key,
                        action: action.clone(),
                    },
                    purpose: Purpose::Audit,
                    patience,
                    on_refusal: OnRefusal::Fail,
                });
            };
            if has_store
                && config.subject.dialect().offers(&action)
                && let Some(node) = self.first_unanswered(send)
            {
                return Some(Finding::Unanswered(name, node));
            }
        }
        for (name, feed) in [("produce", Feed::Log), ("enqueue", Feed::Queue)] {
            let send: Sender<'_> = &|cluster, node| {
                cluster.clients.route = Some((node, None));
                let (ctx, network) = (&mut cluster.ctx, &mut cluster.network);
                cluster
                    .clients
                    .submit_marker(ctx, network, client, feed, patience);
            };
            if self.uses(feed)
                && let Some(node) = self.first_unanswered(send)
            {
                return Some(Finding::Unanswered(name, node));
            }
        }
        let send: Sender<'_> = &|cluster, node| {
            let request = LockRequest {
                lock: LOCK,
                action: LockAction::Acquire,
                owner: node.0.into(),
                ttl: Span::from_millis(1),
                sent: cluster.ctx.now,
            };
            cluster.send_command(node, Command::Task(Task::Lock(request)));
        };
        let node = config
            .platform
            .has_locks
            .then(|| self.first_unanswered(send))??;
        Some(Finding::Unanswered("lock.acquire", node))
    }

    fn uses(&self, feed: Feed) -> bool {
        let producers = &self.sim.cluster.clients.producers;
        producers.histories.contains_key(&feed)
    }

    /// Returns a replica that does not answer the requests of `send`, although another one does.
    fn first_unanswered(&mut self, send: Sender<'_>) -> Option<Node> {
        let start = self.sim.cluster.ctx.now;
        let is_silent = |cluster: &DynCluster<'_>, node: &Node| {
            !cluster.trackers.answers.has_replied_since(*node, start)
                && is_running_member(cluster, *node)
        };
        let mut silent = self.nodes.to_vec();
        for _ in 0..ATTEMPTS {
            silent
                .iter()
                .for_each(|node| send(&mut self.sim.cluster, *node));
            let end = self.sim.cluster.ctx.now + Span(self.within.0 / ATTEMPTS);
            self.run_until(end, |cluster| {
                !silent.iter().any(|it| is_silent(cluster, it))
            })?;
            silent.retain(|node| is_silent(&self.sim.cluster, node));
        }
        let cluster = &mut self.sim.cluster;
        cluster.clients.close(&mut cluster.ctx);
        let node = *silent.first().filter(|_| silent.len() < self.nodes.len())?;
        self.require_write().map(|()| node)
    }

    /// Has each replica in turn deliver a message of the queue, and take its ack.
    ///
    /// A message that an earlier consumer has left without an ack may hold up the whole queue. So a replica gets a
    /// second turn, after another one has shown that the queue works.
    pub(super) fn unserved_queue(&mut self) -> Option<Finding> {
        if self.sim.cluster.config.platform.replica_duty != ReplicaDuty::Serve
            || !self.uses(Feed::Queue)
        {
            return None;
        }
        for (index, node) in self.nodes.iter().copied().enumerate() {
            if self.queue_service(node, true)? == QueueService::Acked {
                continue;
            }
            let other = self.nodes[(index + 1) % self.nodes.len()];
            (self.queue_service(other, false)? == QueueService::Acked).then_some(())?;
            match self.queue_service(node, true)? {
                _ if !is_running_member(&self.sim.cluster, node) => {}
                QueueService::Nothing => return Some(Finding::Unserved(Feed::Queue, node)),
                QueueService::Delivered => return Some(Finding::AckUnserved(node)),
                QueueService::Acked => {}
            }
        }
        None
    }

    /// Enqueues messages for one consumer at `node`. Returns `None` if the cluster takes none, or the fork ends.
    fn queue_service(&mut self, node: Node, is_pinned: bool) -> Option<QueueService> {
        consumers::dequeue_at(&mut self.sim.cluster, node, is_pinned);
        let (first_event, end) = (
            self.sim.cluster.ctx.next_trace_number,
            self.sim.cluster.ctx.now + self.within,
        );
        let is_served =
            |cluster: &DynCluster<'_>| cluster.consumers.queue_service == QueueService::Acked;
        while self.sim.cluster.ctx.now < end && !is_served(&self.sim.cluster) {
            let cluster = &mut self.sim.cluster;
            // A queue may have several parts, so that only some messages reach this replica.
            let event = cluster.ctx.next_trace_number;
            drain::mark(cluster, &self.sim.client_checks, Feed::Queue, event, end);
            let next = end.min(cluster.ctx.now + cluster.config.min_election_timeout());
            self.run_until(next, is_served)?;
        }
        let cluster = &self.sim.cluster;
        let has_message =
            cluster.clients.producers.histories[&Feed::Queue].has_acknowledged_since(first_event);
        (has_message || is_served(cluster)).then_some(cluster.consumers.queue_service)
    }
}
