//! Tells from a client's own traffic whether the cluster has given it a reason to time out.

use std::collections::VecDeque;

use synod_engine::message::{Outcome, Reply, RequestId};
use synod_engine::time::{Mono, Span};

/// A cluster is healthy only if a call has time for this many round trips.
const ROUND_TRIPS_PER_CALL: u64 = 8;

/// Records the last time at which the cluster, or the client's own process, was slow or unavailable.
#[derive(Clone)]
pub(super) struct HealthMonitor {
    timeout: Span,
    /// The requests that await a reply, oldest first.
    requests: VecDeque<(RequestId, Mono)>,
    last_step: Mono,
    disturbed_at: Mono,
}

impl HealthMonitor {
    /// Creates the monitor of a client whose calls end after `timeout`.
    pub const fn new(timeout: Span) -> Self {
        Self {
            timeout,
            requests: VecDeque::new(),
            last_step: Mono(0),
            disturbed_at: Mono(0),
        }
    }

    pub const fn disturb(&mut self, now: Mono) {
        self.disturbed_at = now;
    }

    /// Notes late replies, and a pause of the process.
    pub fn on_step(&mut self, now: Mono) {
        let limit = Span(self.timeout.0 / ROUND_TRIPS_PER_CALL);
        let is_late = self
            .requests
            .front()
            .is_some_and(|(_, sent)| *sent + limit < now);
        // The client waits for a lost request no longer than its call lasts.
        self.requests
            .retain(|(_, sent)| now <= *sent + self.timeout);
        if is_late || self.last_step + limit < now {
            self.disturb(now);
        }
        self.last_step = now;
    }

    pub fn on_request(&mut self, now: Mono, id: RequestId) {
        self.requests.push_back((id, now));
    }

    pub fn on_reply(&mut self, now: Mono, reply: &Reply) {
        if let Some(index) = self.requests.iter().position(|(id, _)| *id == reply.to) {
            self.requests.remove(index);
        }
        // Clients that outnumber the sessions can keep evicting each other's new session.
        if matches!(
            reply.outcome,
            Outcome::NotLeader { .. } | Outcome::Busy | Outcome::Registered(_)
        ) {
            self.disturb(now);
        }
    }

    /// Returns whether there was a disturbance during a call that times out `now`.
    pub fn explains_timeout(&self, now: Mono) -> bool {
        now <= self.disturbed_at + self.timeout
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends a request at every tick, and answers the one at tick 450 with `outcome`, if any.
    fn explains(outcome: Option<&Outcome>) -> bool {
        let mut health = HealthMonitor::new(Span(100));
        for tick in 0..500 {
            let (now, to) = (Mono(tick), RequestId::Nonce(tick));
            health.on_step(now);
            health.on_request(now, to);
            let outcome = if tick == 450 {
                outcome.cloned()
            } else {
                Some(Outcome::SessionGone)
            };
            if let Some(outcome) = outcome {
                health.on_reply(now, &Reply { to, outcome });
            }
        }
        health.explains_timeout(Mono(500))
    }

    #[test]
    fn only_an_unavailable_cluster_explains_a_timeout() {
        assert!(!explains(Some(&Outcome::SessionGone)));
        assert!(explains(Some(&Outcome::Busy)));
        assert!(explains(None));
    }
}
