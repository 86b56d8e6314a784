//! Callbacks on the state changes of a node.
//!
//! A node passes each [`Notification`] to [`Sink::notify`] at the end of the step that caused it.
//! [`Notifying`] adds a callback to any sink.
//!
//! ```
//! use synod_engine::io::{Outputs, Sink};
//! use synod_engine::notification::{Notification, Notifying};
//!
//! let (mut outputs, mut alerts) = (Outputs::new(), 0);
//! let mut sink = Notifying::new(&mut outputs, |notification| {
//!     alerts += u32::from(notification == Notification::SpaceLow);
//! });
//! // A host calls `node.step(now, input, &mut sink)`, which does this when the disk fills up:
//! sink.notify(Notification::SpaceLow);
//! assert_eq!(alerts, 1);
//! ```

use synod_port::files::Bytes;

use crate::ids::{Ballot, ClientAddr, NodeId, Slot};
use crate::io::{Output, Sink};
use crate::leadership::TransferOutcome;
use crate::membership::Standing;
use crate::message::RequestId;

/// A change of a node's state that its application may want to act on.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Notification {
    /// The node leads at this ballot. Its state may still lack commands of earlier leaders.
    Leading(Ballot),
    /// The leader of this ballot has applied every command of earlier leaders.
    LeaderRecovered(Ballot),
    /// The node no longer leads at this ballot.
    SteppedDown(Ballot),
    /// The node knows of another leader, which may be itself, or of none.
    LeaderChanged(Option<NodeId>),
    /// A leadership transfer of this node has ended.
    TransferEnded {
        /// The voter that was to take over.
        target: NodeId,
        /// The way in which the transfer ended.
        outcome: TransferOutcome,
    },
    /// This request gets no reply on this connection, and may or may not take effect. Only sent with
    /// [`aborts_requests`](crate::options::Options::aborts_requests).
    Aborted {
        /// The connection on which the request arrived.
        client: ClientAddr,
        /// The request.
        request: RequestId,
    },
    /// The node has answered this write with `Busy` because the
    /// [`Reservation`](crate::reservation::Reservation) cannot rise. A host passes this on to
    /// [`ClientCore::on_no_space`](crate::client::ClientCore::on_no_space), after the reply.
    RefusedForSpace {
        /// The connection on which the request arrived.
        client: ClientAddr,
        /// The request.
        request: RequestId,
    },
    /// The node has applied another [membership](crate::node::Node::membership) or cluster version.
    MembershipChanged {
        /// The epoch of the new membership.
        epoch: u64,
    },
    /// The node's relation to its cluster has changed.
    StandingChanged(Standing),
    /// A peer has announced other [`data`](crate::leadership::Policy::data), or has restarted and
    /// not announced its data again yet.
    PeerData {
        /// The peer.
        peer: NodeId,
        /// The peer's data, which is empty after a restart.
        data: Bytes,
    },
    /// The node has a newer durable snapshot: its own, a peer's, or the one that it booted from.
    SnapshotSaved {
        /// The first slot that is not in the snapshot.
        below: Slot,
    },
    /// The node is [low on space](crate::node::Node::is_low_on_space). It may be still booting.
    SpaceLow,
    /// The state can grow again.
    SpaceRestored,
    /// The node's log is corrupt, so it stays out of quorums.
    RepairStarted,
    /// The node takes part in quorums again.
    RepairEnded,
    /// A peer's state differs from this node's. Either of them may be wrong.
    DigestMismatch {
        /// The peer.
        peer: NodeId,
        /// The states differ after applying the slots below this one.
        below: Slot,
    },
}

/// A [`Sink`] that passes outputs to another sink, and notifications to a callback.
#[derive(Debug)]
pub struct Notifying<'a, S, F> {
    outputs: &'a mut S,
    callback: F,
}

impl<'a, S: Sink, F: FnMut(Notification)> Notifying<'a, S, F> {
    /// Creates a sink that passes outputs to `outputs`, and notifications to `callback`.
    pub const fn new(outputs: &'a mut S, callback: F) -> Self {
        Self { outputs, callback }
    }
}

impl<S: Sink, F: FnMut(Notification)> Sink for Notifying<'_, S, F> {
    #[inline]
    fn push(&mut self, output: Output) {
        self.outputs.push(output);
    }

    fn free_disk_bytes(&self) -> Option<u64> {
        self.outputs.free_disk_bytes()
    }

    fn has_late_writes(&self) -> bool {
        self.outputs.has_late_writes()
    }

    #[inline]
    fn wants_notifications(&self) -> bool {
        true
    }

    fn notify(&mut self, notification: Notification) {
        (self.callback)(notification);
    }
}
