//! Instrumentation events in addition to those of [`Fact`](crate::fact::Fact), which cannot grow.
//! They never affect a message, a file or a decision.

use std::sync::Arc;

use crate::ids::{Ballot, NodeId, Slot};
use crate::membership::Membership;
use crate::time::Mono;

/// An instrumentation event, reported through [`Probe::event`](crate::probe::Probe::event).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Event {
    /// The replica adopted a membership other than the founding one: from a committed command, from
    /// a snapshot, or from its files at boot.
    MembershipAdopted(Arc<Membership>),
    /// The leader proposed this membership in the slot before its first.
    ChangeProposed(Arc<Membership>),
    /// The leader started a transfer to this voter.
    TransferStarted(NodeId),
    /// The leader gave up a transfer.
    TransferTimedOut,
    /// A quorum has this replica's state digest at this applied index.
    StateVerified(Slot),
    /// A voter has another state digest at this applied index, and no quorum has decided yet.
    StateDisputed(Slot),
    /// Phase 1 found a stop in this slot, and the new leader proposes it again.
    StopRecovered(Slot),
    /// Phase 1 found a void stop in this slot, and the new leader proposes a no-op instead.
    StopVoided(Slot),
    /// The replica learned that it was removed and that the cluster no longer needs it.
    Removed,
    /// The boot continues from the last commit of a persistent state machine, which has the slots
    /// below this one.
    StateResumed(Slot),
    /// The leader holds a lease. This replaces the end that it reported before.
    LeaseHeld {
        /// The leader's ballot.
        ballot: Ballot,
        /// The end of the lease, on the leader's clock.
        until: Mono,
    },
    /// The replica gave up its lease.
    LeaseEnded,
    /// The leader relied on its lease to serve a read or a read index.
    LeaseRead,
    /// A lease that this replica granted keeps its promise from the candidate of this ballot, which
    /// may be the replica itself.
    PromiseWithheld(Ballot),
}
