//! The application's interface to a node: status, leadership, policy and notifications.

use super::Node;
use crate::codec::request::decode_request;
use crate::ids::{ClientAddr, NodeId, Slot};
use crate::io::{Halt, Input, Sink};
use crate::leadership::{Placement, Policy, PolicyError, TransferError};
use crate::log::RedundancyLoss;
use crate::notification::Notification;
use crate::probe::Probe;
use crate::status::{HaltCause, Status};
use crate::streaming::StreamingStateMachine;
use crate::time::Now;

impl<M: StreamingStateMachine, P: Probe> Node<M, P> {
    /// Returns the node's state for monitoring, or `None` until recovery has finished.
    #[must_use]
    pub fn status(&self, now: Now) -> Option<Status> {
        self.replica.as_ref().map(|replica| replica.status(now))
    }

    /// Returns whether the node has won an election and has not stepped down since. Another node
    /// may already have replaced it, so this must not guard a read or a write.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        let replica = self.replica.as_ref();
        replica.is_some_and(|replica| replica.core.leads().is_some())
    }

    /// Returns the redundant copies that this boot found missing or corrupt.
    #[must_use]
    pub fn redundancy_losses(&self) -> &[RedundancyLoss] {
        self.store
            .as_ref()
            .map_or(&[], |store| store.redundancy_losses())
    }

    /// Returns the bytes of the values that the node has applied in this boot. A small input can
    /// commit a large value, so a host that shares its thread counts these as work.
    #[must_use]
    pub fn bytes_applied(&self) -> u64 {
        (self.replica.as_ref()).map_or(0, |replica| replica.core.statistics.0.bytes_applied)
    }

    /// Returns the details of the node's halt, if [`Halt`] has no variant for them.
    #[must_use]
    pub fn halt_cause(&self) -> Option<HaltCause> {
        match (&self.replica, self.halted) {
            (Some(replica), _) => replica.halt_cause(),
            (None, Some(Halt::TwoValuesChosen(slot))) => Some(HaltCause::HaltedEarlier(slot)),
            (None, _) => self.store.as_ref()?.refused_by().map(HaltCause::OldCopy),
        }
    }

    /// Returns the state machine's I/O error, after a halt with [`HaltCause::MachineFailed`].
    #[must_use]
    pub fn machine_error(&self) -> Option<&str> {
        self.replica.as_ref()?.core.machine_error.as_deref()
    }

    /// Returns the applied index and the state machine at that index, or `None` unless the node
    /// serves clients.
    ///
    /// A host can clone the state machine to serve reads on other threads. The state covers every
    /// reply that the node has output, so a read of it is linearizable if the node has answered a
    /// [`Request::Read`](crate::message::Request::Read) that it received after the read began.
    #[must_use]
    pub fn applied_state(&self) -> Option<(Slot, &M)> {
        let is_running = self.halted.is_none() && self.halting.is_none();
        self.replica
            .as_ref()
            .filter(|_| is_running)?
            .applied_state()
    }

    /// Starts to hand the leadership to `target`, and appends the resulting outputs to `out`.
    /// Without a target, the leader picks the healthiest voter with the highest priority. Returns
    /// the target.
    ///
    /// The leader serves until the target has nearly caught up. It then answers new commands with `Busy`,
    /// commits those that it has taken, and tells the target to campaign. After
    /// [`transfer_timeout`](crate::options::Options::transfer_timeout), it takes commands again.
    /// [`Notification::TransferEnded`] gives the
    /// outcome. Repeating the call during the transfer changes nothing.
    ///
    /// # Errors
    /// If this node is not the leader, or the target cannot take over.
    pub fn transfer_leadership(
        &mut self,
        now: Now,
        target: Option<NodeId>,
        out: &mut impl Sink,
    ) -> Result<NodeId, TransferError> {
        self.operate(now, out, |replica, fx| {
            let target = replica.transfer_leadership(now, target)?;
            replica.hasten_successor(now.mono, fx);
            Ok(target)
        })
        .unwrap_or(Err(TransferError::NotReady))
    }

    /// Replaces the node's [`Policy`], and appends the resulting outputs to `out`. The host may call
    /// this at any time, also before the boot.
    ///
    /// # Errors
    /// If the policy is invalid. The old one then stays.
    pub fn set_policy(
        &mut self,
        now: Now,
        mut policy: Policy,
        out: &mut impl Sink,
    ) -> Result<(), PolicyError> {
        policy.validate()?;
        policy.may_lead &= self.stops_at.is_none();
        self.options.policy = policy.clone();
        self.operate(now, out, |replica, _| replica.set_policy(now, policy))
            .unwrap_or(Ok(()))
    }

    /// Handles a client's frame like [`Input::Request`], but gives its
    /// command a slot of its own. A read, a refused command, and a retry of a command that is already
    /// proposed keep their place.
    pub fn submit(
        &mut self,
        now: Now,
        from: ClientAddr,
        bytes: &[u8],
        placement: Placement,
        out: &mut impl Sink,
    ) {
        match decode_request(bytes) {
            Ok((header, request))
                if header.cluster == self.config.cluster && self.replica.is_some() =>
            {
                self.operate(now, out, |replica, fx| {
                    replica.submit(now, from, request, placement, fx);
                });
            }
            _ => self.step(now, Input::Request { from, bytes }, out),
        }
    }

    /// Lets `corrupt` change the state machine without a command, as a memory error or a
    /// nondeterministic operation would. This is for tests of divergence detection only. It does
    /// nothing until recovery has finished.
    pub fn corrupt_state(&mut self, corrupt: impl FnOnce(&mut M)) {
        if let Some(replica) = &mut self.replica {
            replica.corrupt_state(corrupt);
        }
    }

    /// Passes the notifications of this step to `out`.
    #[inline]
    pub(super) fn notify(&mut self, out: &mut impl Sink) {
        let Some(replica) = &mut self.replica else {
            if self.is_low_on_space()
                && out.wants_notifications()
                && !std::mem::replace(&mut self.has_reported_low_space, true)
            {
                out.notify(Notification::SpaceLow);
            }
            return;
        };
        if out.wants_notifications() {
            replica.drain_notifications().for_each(|it| out.notify(it));
        } else {
            replica.core.notifications.discard();
        }
    }
}
