//! Sending and receiving [`Control`] messages.

use super::Replica;
use crate::control::Control;
use crate::effects::{Destination, Effects};
use crate::ids::NodeId;
use crate::io::Halt;
use crate::membership::Generation;
use crate::probe::Probe;
use crate::status::HaltCause;
use crate::streaming::StreamingStateMachine;
use crate::time::Now;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Handles a control message from a peer.
    pub fn on_control(&mut self, now: Now, from: NodeId, control: Control, fx: &mut Effects) {
        if !self.options.has_controls() {
            return;
        }
        match control {
            Control::Hello(hello) => self.on_hello(now.mono, from, hello, fx),
            Control::ReadIndex(request) => self.on_read_index_request(now.mono, from, request, fx),
            Control::ReadIndexReply {
                request,
                ballot,
                below,
            } => self.on_read_index_reply(now.mono, from, request, (ballot, below), fx),
            Control::LeaseRequest(id) => self.on_lease_request(now.mono, from, id),
            Control::LeaseGrant { id, length } => self.on_lease_grant(now.mono, from, id, length),
            Control::LeaseRelease(id) => self.on_lease_release(now.mono, from, id, fx),
            Control::TakeOver {
                ballot,
                chosen_below,
            } => self.on_take_over(now.mono, from, ballot, chosen_below, fx),
            Control::Profile(profile) => self.on_profile(now.mono, from, profile),
            Control::ProfileReply { sequence } => self.on_profile_reply(from, sequence),
            Control::Digest {
                below,
                digest,
                wants_reply,
            } => self.on_digest(now.mono, from, (below, digest), wants_reply, fx),
            Control::UnknownDisk { incarnation } => {
                let is_founder = self.member_id().generation == Generation::FOUNDER;
                if is_founder && incarnation.disk() == self.incarnation.disk() {
                    self.halt_cause = Some(HaltCause::UnknownDisk(from));
                    fx.halt = Some(Halt::PromiseLost);
                }
            }
        }
    }

    /// Removes and returns the control messages to send, oldest first. The caller does this after
    /// each step, unless the step halts the replica.
    pub fn drain_controls(&mut self) -> impl Iterator<Item = (Destination, Control)> {
        self.controls.drain(..)
    }

    /// Whether [`drain_controls`](Self::drain_controls) would return anything.
    #[inline]
    pub(crate) const fn has_controls_to_send(&self) -> bool {
        !self.controls.is_empty()
    }

    /// Queues a control message, unless this replica behaves like release 0.1.0.
    pub(crate) fn send_control(&mut self, to: Destination, control: Control) {
        if self.options.has_controls() {
            self.controls.push((to, control));
        }
    }
}
