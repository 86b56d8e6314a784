//! A node's state for operators and monitoring: the result of
//! [`Node::status`](crate::node::Node::status), and the details of a halt.

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use synod_port::files::Bytes;

use crate::ids::{Ballot, NodeId, NodeSet, Slot};
use crate::membership::{ClusterVersion, MachineVersion, MemberId, Membership, Standing};
use crate::time::Span;

/// The state of a running node. Slot bounds are exclusive. `Display` gives a report of a few lines.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Status {
    /// The node's identity.
    pub member: MemberId,
    /// The node's relation to its cluster.
    pub standing: Standing,
    /// The node's part in elections.
    pub role: Role,
    /// The highest ballot that the node has promised. A leader leads at this ballot.
    pub promised: Ballot,
    /// The leader that the node follows, or the node itself.
    pub leader: Option<NodeId>,
    /// The target of the leadership transfer in progress.
    pub transfer_target: Option<NodeId>,
    /// The time until the node's lease ends, if it holds one.
    pub lease_left: Option<Span>,
    /// The membership that the node has applied.
    pub membership: Arc<Membership>,
    /// The highest commit index that the node knows of, its own or a peer's.
    pub commit_index: Slot,
    /// The first slot that the node has not applied.
    pub applied_index: Slot,
    /// The first slot that the node can send to a peer without a snapshot.
    pub first_slot: Slot,
    /// The other voters and learners, in ascending order.
    pub peers: Vec<PeerStatus>,
    /// The lengths of the node's queues.
    pub queues: QueueDepths,
    /// The node's snapshots.
    pub snapshots: SnapshotStatus,
    /// The repair of a corrupt log, if one is in progress.
    pub repair: Option<RepairStatus>,
    /// Whether the node is [low on space](crate::node::Node::is_low_on_space).
    pub is_low_on_space: bool,
    /// The limits for which every voter holds disk space.
    pub reservation: crate::reservation::Reservation,
    /// Whether the node has lost some of that space, or cannot get it.
    pub lacks_space: bool,
    /// The latest applied index at which a quorum of voters had this node's state digest.
    pub verified_index: Option<Slot>,
    /// The applied index at which a voter had another digest, while no quorum has decided which is
    /// right. The node answers all requests with `Busy` meanwhile.
    pub disputed_index: Option<Slot>,
    /// The counters of this boot.
    pub statistics: Statistics,
}

/// A node's part in elections.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Role {
    /// The node follows a leader, or waits for one.
    Follower,
    /// The node hears no leader, and runs a pre-vote.
    PreCandidate,
    /// The node runs phase 1.
    Candidate,
    /// The node leads.
    Leader,
}

/// A node's knowledge of one peer.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct PeerStatus {
    /// The peer's identity.
    pub member: MemberId,
    /// Whether the peer counts towards quorums.
    pub is_voter: bool,
    /// The peer's health, as the leader sees it.
    pub health: PeerHealth,
    /// The peer's last heartbeat reply, if this node leads and has received one.
    pub progress: Option<PeerProgress>,
    /// The peer's [priority](crate::leadership::Policy::priority).
    pub priority: u8,
    /// Whether the peer's application [allows it to lead](crate::leadership::Policy::may_lead).
    pub may_lead: bool,
    /// The peer's [data](crate::leadership::Policy::data).
    pub data: Bytes,
    /// The peer's [payload](crate::leadership::Policy::payload).
    pub payload: u64,
    /// The highest cluster version of the peer's build, if the peer has greeted this node.
    pub max_version: Option<ClusterVersion>,
    /// The highest machine version that the peer has advertised in its current boot.
    pub max_machine_version: MachineVersion,
    pub(crate) first_machine_version: MachineVersion,
}

/// A peer's health, as the leader sees it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum PeerHealth {
    /// This node does not lead, so it gets no heartbeat replies.
    Unknown,
    /// The peer has not answered within the maximum election timeout. It is down or cut off, or its
    /// disk hangs.
    Silent,
    /// The peer answers, but lacks slots that were committed more than the maximum election timeout
    /// ago.
    Lagging,
    /// The peer answers and keeps up.
    Healthy,
}

/// The content and the age of a peer's last heartbeat reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct PeerProgress {
    /// The time since the reply.
    pub age: Span,
    /// The peer's commit index.
    pub commit_index: Slot,
    /// The number of slots by which that is behind the leader's current commit index.
    pub lag: u64,
}

/// The lengths of a node's queues.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct QueueDepths {
    /// Commands that wait for a slot. At most [`queue`](crate::config::Config::queue).
    pub commands: usize,
    /// Slots that are proposed and not committed. At most [`window`](crate::config::Config::window).
    pub proposals: usize,
    /// Commands whose client waits for a reply.
    pub awaiting_reply: usize,
    /// Reads that wait for a heartbeat round, a read index or a slot.
    pub reads: usize,
    /// Log records that are not durable yet.
    pub unsynced_records: u64,
}

/// A node's snapshots.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct SnapshotStatus {
    /// The first slot after the newest durable snapshot.
    pub newest: Option<Slot>,
    /// The first slot after the snapshot that is being serialised or made durable.
    pub writing: Option<Slot>,
    /// The snapshot that is being fetched from a peer.
    pub download: Option<DownloadProgress>,
}

/// The progress of a snapshot transfer at its receiver.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct DownloadProgress {
    /// The first slot that is not in the snapshot.
    pub below: Slot,
    /// The bytes that have arrived.
    pub received_bytes: u64,
    /// The length of the snapshot.
    pub total_bytes: u64,
}

/// The progress of a log repair.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct RepairStatus {
    /// The applied index that the node must reach, or `None` until a new leader has told it.
    pub target: Option<Slot>,
}

/// The counters of one boot.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Statistics {
    /// The campaigns that the node started.
    pub campaigns: u64,
    /// The campaigns that it won.
    pub elections_won: u64,
    /// The leadership transfers that it started.
    pub transfers: u64,
    /// The leadership transfers that timed out.
    pub transfer_timeouts: u64,
    /// The slots that it applied, including those replayed at boot.
    pub slots_applied: u64,
    /// The bytes of the values in those slots.
    pub bytes_applied: u64,
    /// The records that it appended to its log.
    pub records_appended: u64,
    /// The accepts that it delayed or did not send because of
    /// [`peer_window`](crate::options::Options::peer_window).
    pub accepts_withheld: u64,
    /// The comparisons in which a quorum had its state digest.
    pub digests_verified: u64,
}

/// The details of a halt, where [`Halt`](crate::io::Halt) has no variant for them.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HaltCause {
    /// The disk was formatted for a founder, but this id is not below `Config::nodes`. The node halts
    /// with [`Halt::Foreign`](crate::io::Halt::Foreign).
    #[error("{0} is not a founder; format its disk with `Node::format_new_member`")]
    NotAFounder(NodeId),
    /// This peer has recorded a different disk for the founder. The node halts with
    /// [`Halt::PromiseLost`](crate::io::Halt::PromiseLost).
    #[error(
        "{0} has recorded a different disk for this founder; a disk that was formatted again must join as a new member"
    )]
    UnknownDisk(NodeId),
    /// This peer knows a boot, a promise or an accept of the member that its disk lacks. The node
    /// writes a `refused-` file, and halts with [`Halt::PromiseLost`](crate::io::Halt::PromiseLost)
    /// at this boot and every later one.
    #[error(
        "{0} knows a later state of this member, so this data is an old copy or a clone, and may lack \
         promises and acknowledged writes; start the member from its current data, or replace it by \
         a new member if that data is lost or is refused too"
    )]
    OldCopy(NodeId),
    /// A quorum of voters agrees on another state than this node's. The node halts with
    /// [`Halt::TwoValuesChosen`](crate::io::Halt::TwoValuesChosen). Replace it with a new member.
    #[error(
        "the state has diverged: at applied index {below}, its digest is {own:016x}, but the quorum \
         {quorum:?} has {agreed:016x}"
    )]
    Diverged {
        /// The applied index at which the digests were taken.
        below: Slot,
        /// This node's digest.
        own: u64,
        /// The digest of the quorum.
        agreed: u64,
        /// The voters that have that digest.
        quorum: NodeSet,
    },
    /// So many voters have different states that no quorum can agree. The node halts with
    /// [`Halt::TwoValuesChosen`](crate::io::Halt::TwoValuesChosen). Most likely the state machine is
    /// not deterministic.
    #[error(
        "no quorum agrees on the state: at applied index {below}, its digest is {own:016x}, but \
         {others:?} have other digests"
    )]
    NoAgreedState {
        /// The applied index at which the digests were taken.
        below: Slot,
        /// This node's digest.
        own: u64,
        /// The voters that have other digests.
        others: NodeSet,
    },
    /// An earlier boot halted with [`Halt::TwoValuesChosen`](crate::io::Halt::TwoValuesChosen) at this
    /// slot. Its `halt-` file still exists, and has the reason as text if the state had diverged.
    #[error("an earlier boot found that replicas disagree at slot {0}, and left a `halt-` file")]
    HaltedEarlier(Slot),
    /// The disk has completed no write within
    /// [`stuck_timeout`](crate::options::Options::stuck_timeout). The node halts with
    /// [`Halt::Unreadable`](crate::io::Halt::Unreadable), and may boot again.
    #[error("the node is stuck: its disk completes no write")]
    DiskStuck,
    /// The node has led for [`stuck_timeout`](crate::options::Options::stuck_timeout) without
    /// committing this proposed slot. It halts with
    /// [`Halt::Unreadable`](crate::io::Halt::Unreadable), and may boot again.
    #[error("the node is stuck: it leads, but cannot commit slot {0}")]
    CommitStuck(Slot),
    /// The state machine has reported [`Node::machine_error`](crate::node::Node::machine_error). The
    /// node halts with [`Halt::Unreadable`](crate::io::Halt::Unreadable), and may boot again.
    #[error("the state machine has reported an I/O error")]
    MachineFailed,
}

impl Display for Status {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (member, standing, role) = (self.member, self.standing, self.role);
        write!(f, "{member}: {standing:?}, {role:?}")?;
        write!(f, ", epoch {}", self.membership.epoch)?;
        write!(f, ", version {}", self.membership.version)?;
        if self.membership.machine_version > MachineVersion::FIRST {
            write!(f, ", machine version {}", self.membership.machine_version)?;
        }
        write!(f, ", promised {}", self.promised)?;
        if let Some(leader) = self.leader.filter(|leader| *leader != member.node) {
            write!(f, ", follows {leader}")?;
        }
        if let Some(target) = self.transfer_target {
            write!(f, ", transfers to {target}")?;
        }
        let (first, applied) = (self.first_slot, self.applied_index);
        write!(f, "\nlog: from {first}, applied {applied}")?;
        write!(f, ", committed {}", self.commit_index)?;
        let indexes = [
            ("snapshot", self.snapshots.newest),
            ("writes snapshot", self.snapshots.writing),
            ("verified", self.verified_index),
            ("disputed", self.disputed_index),
        ];
        for (name, index) in indexes {
            index.map_or(Ok(()), |index| write!(f, ", {name} {index}"))?;
        }
        write!(f, "\nqueues: {}", self.queues)?;
        if let Some(download) = self.snapshots.download {
            let (received, total) = (download.received_bytes, download.total_bytes);
            let below = download.below;
            write!(f, "\nfetches snapshot {below}: {received} of {total} bytes")?;
        }
        match self.repair.map(|repair| repair.target) {
            Some(Some(target)) => write!(f, "\nrepairs its log up to {target}")?,
            Some(None) => f.write_str("\nrepairs its log, and waits for a new leader")?,
            None => {}
        }
        if let Some(left) = self.lease_left {
            write!(f, "\nholds a lease for {} ms", left.0 / 1_000_000)?;
        }
        if self.is_low_on_space {
            f.write_str("\nlow on disk space")?;
        }
        self.peers.iter().try_for_each(|peer| write!(f, "\n{peer}"))
    }
}

impl Display for QueueDepths {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "commands {}, proposals {}, awaiting reply {}, reads {}, unsynced records {}",
            self.commands, self.proposals, self.awaiting_reply, self.reads, self.unsynced_records
        )
    }
}

impl Display for PeerStatus {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let kind = if self.is_voter { "voter" } else { "learner" };
        write!(f, "{kind} {}: {:?}", self.member, self.health)?;
        if let Some(PeerProgress { age, lag, .. }) = self.progress {
            write!(f, ", lag {lag}, replied {} ms ago", age.0 / 1_000_000)?;
        }
        if self.priority > 0 {
            write!(f, ", priority {}", self.priority)?;
        }
        if !self.may_lead {
            f.write_str(", vetoed")?;
        }
        if self.payload > 0 {
            write!(f, ", payload {}", self.payload)?;
        }
        if !self.data.is_empty() {
            write!(f, ", data \"{}\"", self.data.escape_ascii())?;
        }
        Ok(())
    }
}
