//! Instrumentation events, which a replica reports to checkers through its probe. They never affect
//! a message, a file or a decision.

use std::sync::Arc;

use synod_port::files::FileName;

use crate::command::Value;
use crate::ids::{Ballot, CommandPosition, NodeId, Sequence, SessionId, Slot};
use crate::membership::Membership;
use crate::time::Mono;

/// An instrumentation event: a protocol step that the replica reports having taken.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fact {
    /// Recovery at startup has read the promise and the log.
    Recovered {
        /// The recovered promise.
        promised: Ballot,
        /// The recovered commit index: the first slot that is not known to be chosen.
        chosen_below: Slot,
        /// Whether an incomplete write was cut from the end of the log.
        torn: bool,
    },
    /// The promise was raised to this ballot. It is not durable yet.
    Promised(Ballot),
    /// The acceptor accepted a value (phase 2b). The accept is not durable yet.
    Voted {
        /// The slot.
        slot: Slot,
        /// The ballot.
        ballot: Ballot,
        /// The value.
        value: Value,
    },
    /// The replica became a candidate at this ballot.
    Campaigned(Ballot),
    /// The replica completed phase 1 and leads at this ballot.
    Led(Ballot),
    /// The replica stopped leading at this ballot.
    SteppedDown(Ballot),
    /// The replica learned that a value is chosen.
    Chosen {
        /// The slot.
        slot: Slot,
        /// The value.
        value: Value,
    },
    /// The replica applied a slot.
    Applied {
        /// The slot.
        slot: Slot,
        /// The value.
        value: Value,
        /// A digest of the replicated state after the slot.
        state: u64,
    },
    /// The replica loaded a snapshot: its own at startup, or a peer's.
    Installed {
        /// The first slot that the snapshot does not cover.
        below: Slot,
        /// A digest of the state in the snapshot.
        state: u64,
    },
    /// The newest snapshot is corrupt, so recovery used an older snapshot.
    FellBack,
    /// A snapshot download continued from another peer, or after a restart.
    Resumed,
    /// Scrubbing found this file corrupt before it was needed. The file will be replaced.
    FoundDamage(FileName),
    /// The log is corrupt and accepts may be lost. The replica stays out of quorums until it is
    /// repaired.
    Repairs {
        /// Whether the log shows that all lost records were in committed slots, so that catch-up
        /// suffices.
        is_chosen: bool,
    },
    /// The repair has ended, and the replica takes part in quorums again. It has applied every slot
    /// in which a lost accept could matter, according to either a leader with a higher ballot or
    /// the log.
    Repaired {
        /// The ballot of that leader, or [`Ballot::ZERO`] if the bound came from the log.
        ballot: Ballot,
        /// The end of the slots in which a lost accept could matter.
        below: Slot,
    },
    /// The state machine executed an operation. A reply from the session's cache does not count.
    Executed {
        /// The position of the command in the log.
        place: CommandPosition,
        /// The session.
        session: SessionId,
        /// The sequence number of the request.
        sequence: Sequence,
    },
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
