//! The handover before a clean stop.

use super::Node;
use crate::bugs::Bug;
use crate::io::Sink;
use crate::leadership::TransferError;
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Now, Span};

/// The longest wait for a successor, in maximum election timeouts.
/// Fixed: it covers a transfer that times out and the election after it.
const WAIT_ELECTIONS: u64 = 3;

impl<M: StreamingStateMachine, P: Probe> Node<M, P> {
    /// Keeps the node from leading until its next boot, and hands over if it leads. The host goes on stepping
    /// the node until it [`may_stop`](Self::may_stop), so that clients need not wait for an election timeout.
    pub fn prepare_to_stop(&mut self, now: Now, out: &mut impl Sink) {
        if self.stops_at.is_some() {
            return;
        }
        let transfer = self.transfer_leadership(now, None, out);
        let has_successor = matches!(transfer, Ok(_) | Err(TransferError::InProgress(_)));
        let waits = (self.probe_mut()).flip(Bug::StopSkipsHandover, has_successor, false);
        let is_bounded = !waits || (self.probe_mut()).flip(Bug::StopWaitsForEver, true, false);
        let wait = self.config.election_max.0 * if is_bounded { WAIT_ELECTIONS } else { 1 << 20 };
        self.stops_at = Some(now.mono + Span(wait * u64::from(waits)));
        let policy = self.options.policy.clone();
        self.set_policy(now, policy, out)
            .expect("the policy was valid before");
    }

    /// Returns the time by which a node that [prepares to stop](Self::prepare_to_stop) may stop in any case.
    #[must_use]
    pub const fn stops_at(&self) -> Option<Mono> {
        self.stops_at
    }

    /// Whether a node that [prepares to stop](Self::prepare_to_stop) has no successor, has waited for three maximum
    /// election timeouts, or has redirected its clients for one heartbeat interval. The host asks after each step.
    pub fn may_stop(&mut self, now: Mono) -> bool {
        let Some(stops_at) = &mut self.stops_at else {
            return false;
        };
        let leader = self
            .replica
            .as_ref()
            .and_then(|it| it.core.elector.leader());
        if leader.is_some_and(|it| it != self.config.node) {
            *stops_at = (*stops_at).min(now + self.config.heartbeat);
        }
        *stops_at <= now
    }
}
