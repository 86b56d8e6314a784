//! Messages between replicas that software version 1 does not know, and drops.
//! [`codec::control`](crate::codec::control) encodes them.

use std::ops::RangeInclusive;

use synod_port::files::Bytes;

pub use crate::boots::{BootHistory, BootId};
pub use crate::budget::{Capacity, SpaceOffer};
use crate::ids::{Ballot, Era, Incarnation, NodeSet, Slot};
use crate::membership::{ClusterVersion, Generation, MachineVersion};
use crate::time::{Mono, Span};

/// A message between replicas, in addition to those of [`Message`](crate::message::Message).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Control {
    /// The sender's identity, versions and era.
    Hello(Hello),
    /// The leader hands over: the receiver should catch up, and then campaign without a pre-vote.
    TakeOver {
        /// The leader's ballot.
        ballot: Ballot,
        /// The leader's commit index, which covers all its proposals.
        chosen_below: Slot,
    },
    /// The sender's policy and fitness to lead.
    Profile(Profile),
    /// Answers the profile of a replica with a priority, which shows that the link works both ways.
    ProfileReply {
        /// The number of the profile.
        sequence: u64,
    },
    /// The sender's state digest. The receiver takes its own at the same applied index.
    Digest {
        /// The applied index.
        below: Slot,
        /// The digest, or `None` if the sender has yet to reach that index.
        digest: Option<u64>,
        /// Whether the receiver should send its own digest again.
        wants_reply: bool,
    },
    /// The sender knows the receiver's founding member by another disk, so the receiver's disk was
    /// formatted again and has lost its promises.
    UnknownDisk {
        /// The incarnation in the frame that the sender refused.
        incarnation: Incarnation,
    },
    /// Asks the leader for a read index.
    ReadIndex(ReadIndexId),
    /// The sender led at `ballot` at some time after it received the request.
    ReadIndexReply {
        /// The request.
        request: ReadIndexId,
        /// The sender's ballot.
        ballot: Ballot,
        /// The read index, which is the sender's commit index.
        below: Slot,
    },
    /// The leader asks a voter to grant or extend its lease.
    LeaseRequest(LeaseId),
    /// The sender promises to no other candidate for a time.
    LeaseGrant {
        /// The request.
        id: LeaseId,
        /// The true time for which the grant lasts at least, from when the request arrived.
        length: Span,
    },
    /// The sender no longer uses the grants for this request or any earlier one.
    LeaseRelease(LeaseId),
    /// The recent boots of the sender's disk, by which the receiver recognises an old copy of it.
    /// The [`Node`](crate::node::Node) handles all messages about boots.
    Boots {
        /// The boots.
        history: BootHistory,
        /// Whether the receiver should answer even if it finds nothing wrong.
        wants_verdict: bool,
    },
    /// Answers [`Boots`](Self::Boots).
    BootVerdict {
        /// The boot that sent its history.
        boot: BootId,
        /// Whether that history lacks something that the sender knows of the disk.
        is_copy: bool,
    },
    /// Answers a frame from an earlier boot than one that the sender has heard from.
    LaterBoot {
        /// The later boot. A receiver that runs an earlier boot of this disk is an old copy.
        incarnation: Incarnation,
    },
    /// Asks whether the receiver would refuse these [`Boots`](Self::Boots). The receiver records
    /// nothing.
    BootInquiry(BootHistory),
    /// Answers [`BootInquiry`](Self::BootInquiry).
    BootInquiryReply {
        /// The boot that sent its history.
        boot: BootId,
        /// Whether that history lacks something that the sender knows of the disk.
        is_copy: bool,
    },
    /// The highest machine version of the sender's build. It precedes each [`Hello`] unless it is
    /// the first version.
    MaxMachineVersion(MachineVersion),
    /// The sender is in a long step, and leads or follows at this ballot. The message only restarts
    /// timers. See [`Keepalive`](crate::node::Keepalive).
    Keepalive(Ballot),
    /// The highest machine version of the build with which the sender first started. It precedes
    /// each [`Hello`] unless it is the first version.
    FirstMachineVersion(MachineVersion),
    /// A report on disk space that builds without cluster version 4 send. It is ignored.
    Budget,
    /// The [disk space](crate::log#disk-space) that the sender holds, and can get.
    SpaceOffer(SpaceOffer),
    /// The leader asks the receiver to hold this capacity for a rise, and to send its offer.
    SpaceRequest(Capacity),
}

/// Identifies a replica's request for a read index, across all its boots.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct ReadIndexId {
    /// The boot in which the request was sent.
    pub incarnation: Incarnation,
    /// The request's number in that boot, from 1.
    pub number: u64,
}

/// Identifies a leader's request for a lease. Later requests have higher ids.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub struct LeaseId {
    /// The leader's ballot, which belongs to one of its boots.
    pub ballot: Ballot,
    /// When the request was sent, on the leader's clock.
    pub sent_at: Mono,
}

/// The part of a replica's [`Policy`](crate::leadership::Policy) that concerns its peers, and its
/// fitness to lead. A replica that has sent none has the default policy.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct Profile {
    /// The number of this profile in the sender's boot, from 1.
    pub sequence: u64,
    /// The sender's priority.
    pub priority: u8,
    /// Whether the sender's application allows it to lead.
    pub may_lead: bool,
    /// Whether the sender's log, disk and state would let it serve as a leader.
    pub is_healthy: bool,
    /// The peers that have answered one of the sender's recent profiles.
    pub reaches: NodeSet,
    /// The application's number.
    pub payload: u64,
    /// The application's data.
    pub data: Bytes,
}

/// A replica's description of itself. It is sent to every current and previous member at boot and
/// in each new era, until that member has answered from the same era.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct Hello {
    /// The sender's generation.
    pub generation: Generation,
    /// The cluster versions that the sender supports.
    pub versions: RangeInclusive<ClusterVersion>,
    /// The era of the sender's applied state.
    pub era: Era,
    /// The latest era that the sender knows to have had a leader.
    pub established: Era,
    /// The sender's commit index.
    pub chosen_below: Slot,
    /// Whether the sender's log is intact and its disk has room for accepts.
    pub is_healthy: bool,
    /// Whether the sender knows that it was removed.
    pub is_removed: bool,
    /// The member at the receiver's address that was removed, and that the cluster no longer needs.
    pub dismisses: Option<Generation>,
    /// Whether the receiver should answer with its own description.
    pub wants_reply: bool,
}
