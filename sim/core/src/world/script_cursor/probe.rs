//! The client that measures latency for `writes-within` and `reads-within`.
//!
//! The step sends its own operations, one at a time, so it also checks a cluster whose workload is idle.

use synod_adapter::ids::{Client, Node};
use synod_adapter::time::{Instant, Span};
use synod_adapter::workload::OperationKind;
use synod_check::trace::event::Outcome;

use crate::world::clients::client::Purpose;
use crate::world::cluster::DynCluster;
use crate::world::context::Context;
use crate::world::scheduled_event::ScheduledEvent;

/// The pause between two operations. A stall that exceeds the limit by this much is always seen.
const INTERVAL: Span = Span::from_millis(10);

/// Returns a running replica that reaches a majority of the members: the leader, if that is one.
fn best_replica(cluster: &DynCluster<'_>) -> Option<Node> {
    let members = Vec::from_iter(
        cluster
            .membership
            .log
            .latest()
            .members()
            .map(|member| member.node),
    );
    let serving = || {
        members
            .iter()
            .copied()
            .filter(|node| cluster.machines[*node].is_serving())
    };
    serving().rev().max_by_key(|node| {
        let peers = serving().filter(|peer| peer == node || cluster.network.is_open(*node, *peer));
        (
            2 * peers.count() > members.len(),
            cluster.current_leader() == Some(*node),
        )
    })
}

/// The operations of one step.
///
/// Invariant: `waiting_since` is set while a request is open. Only an acknowledgement clears it: if a write
/// starts at 0 ms and is refused, and its successor succeeds at 90 ms, then the client has waited 90 ms.
#[derive(Clone, Debug, Default)]
pub(crate) struct Probe {
    /// The index of the step, which tells its requests from those of an earlier one.
    step: u32,
    is_open: bool,
    /// The earliest time of the next request.
    next_at: Instant,
    waiting_since: Option<Instant>,
    pub acknowledged: u64,
}

impl Probe {
    pub fn of_step(step: u32) -> Self {
        Self {
            step,
            ..Self::default()
        }
    }

    pub const fn is_waiting(&self) -> bool {
        self.waiting_since.is_some()
    }

    /// Sends the next operation if it is due, and returns whether the client has waited less than `limit`.
    /// Once the step has `expired`, the client only finishes its last operation.
    pub fn poll(
        &mut self,
        cluster: &mut DynCluster<'_>,
        client: Client,
        kind: OperationKind,
        limit: Span,
        expired: bool,
    ) -> bool {
        let now = cluster.ctx.now;
        let is_first = self.acknowledged == 0 && !self.is_waiting();
        if is_first && let Some(node) = best_replica(cluster) {
            // The search of a new client for the leader says nothing about the cluster's service.
            cluster.clients.prefer(client, node);
        }
        let is_due = !self.is_open && self.next_at <= now;
        if is_due && (is_first || self.is_waiting() || !expired) {
            if !self.is_waiting() {
                self.waiting_since = Some(now);
                cluster.ctx.schedule_after(limit, ScheduledEvent::Script);
            }
            self.is_open = true;
            let (ctx, network) = (&mut cluster.ctx, &mut cluster.network);
            let purpose = Purpose::Probe(self.step);
            cluster
                .clients
                .submit_any(ctx, network, client, kind, purpose, limit);
        }
        self.waiting_since.is_none_or(|since| now - since < limit)
    }

    /// Records the end of a request of the step at index `step`.
    pub fn finish(&mut self, ctx: &mut Context<'_>, step: u32, outcome: &Outcome) {
        if step != self.step {
            return;
        }
        assert!(
            self.is_open && self.is_waiting(),
            "no request is open: {self:?}"
        );
        (self.is_open, self.next_at) = (false, ctx.now + INTERVAL);
        ctx.schedule_after(INTERVAL, ScheduledEvent::Script);
        if matches!(outcome, Outcome::Ok { .. }) {
            self.waiting_since = None;
            self.acknowledged += 1;
        }
    }
}
