//! A node's status, in a form that can be sent and printed as JSON.

use serde::{Deserialize, Serialize};
use synod_engine::membership::{ClusterVersion, MachineVersion, MemberId};
use synod_engine::status::{PeerHealth, Role, Status};

use crate::names::{Address, ClusterName, MemberName, NodeName};

/// The state of a running node. Slot bounds are exclusive.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeStatus {
    /// The node's cluster.
    pub cluster: ClusterName,
    /// The node's identity.
    pub member: MemberName,
    /// `joining`, `learner`, `voter`, `leaving` or `removed`.
    pub standing: String,
    /// `follower`, `pre-candidate`, `candidate` or `leader`.
    pub role: String,
    /// The leader that the node follows, or the node itself.
    pub leader: Option<NodeName>,
    /// Whether the node is a member that has caught up with a leader, and nothing but being a
    /// learner keeps it from voting.
    pub ready: bool,
    /// The reason why the node is not ready, as text for people.
    #[serde(default)]
    pub not_ready_reason: Option<String>,
    /// The highest ballot that the node has promised.
    pub ballot: String,
    /// The number of membership changes that the node has applied.
    pub epoch: u64,
    /// The cluster version.
    pub version: u16,
    /// The highest cluster version of the node's build.
    #[serde(default = "unreported_max_version")]
    pub max_version: u16,
    /// The version of the state machine's rules.
    #[serde(default = "first_machine_version")]
    pub machine_version: u16,
    /// The highest machine version of the node's build.
    #[serde(default = "first_machine_version")]
    pub max_machine_version: u16,
    /// The highest commit index that the node knows of.
    pub commit_index: u64,
    /// The first slot that the node has not applied.
    pub applied_index: u64,
    /// The first slot after the newest durable snapshot.
    pub snapshot_index: Option<u64>,
    /// Whether the node is repairing a corrupt log.
    pub repairing: bool,
    /// Whether the state cannot grow, or the node lacks its reserved disk space.
    pub low_on_space: bool,
    /// Whether the node has lost some of the disk space that every voter holds, or cannot get it.
    #[serde(default)]
    pub lacks_reserved_space: bool,
    /// The voter whose disk or budget keeps the state from growing.
    #[serde(default)]
    pub space_limited_by: Option<NodeName>,
    /// The longest snapshot for which every voter holds disk space, in bytes.
    #[serde(default)]
    pub reserved_snapshot_bytes: u64,
    /// The commands and reads that wait for their reply.
    pub pending_requests: u64,
    /// The open connections of native clients, including those of forwarding nodes.
    pub client_connections: u64,
    /// All members, including this node if it is one.
    pub members: Vec<MemberStatus>,
    /// The last 64 members that were removed, oldest first.
    #[serde(default)]
    pub removed_members: Vec<RemovedMember>,
    /// The counters since the node's start.
    pub counters: Counters,
}

/// The highest cluster version of the builds that do not report it.
const fn unreported_max_version() -> u16 {
    ClusterVersion::SECOND.0
}

pub(crate) const fn first_machine_version() -> u16 {
    MachineVersion::FIRST.0
}

/// A node's knowledge of one member.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MemberStatus {
    /// The member.
    pub member: MemberName,
    /// Its address.
    pub address: Option<Address>,
    /// Whether it counts towards quorums.
    pub voter: bool,
    /// Whether it answers heartbeats. Only the leader knows.
    pub reachable: Option<bool>,
    /// The slots by which it is behind. Only the leader knows.
    pub lag: Option<u64>,
}

/// A former member.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RemovedMember {
    /// The member.
    pub member: MemberName,
    /// The last address of its name, if the node remembers one.
    pub address: Option<Address>,
}

/// The counters of one start of a node.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Counters {
    /// Requests from native clients.
    pub requests: u64,
    /// Slots applied, including those replayed at the start.
    pub slots_applied: u64,
    /// Elections that the node started.
    pub campaigns: u64,
    /// Elections that it won.
    pub elections_won: u64,
    /// Fsyncs of files and of the directory.
    pub syncs: u64,
    /// Their total duration, in nanoseconds.
    pub sync_nanos: u64,
    /// Bytes that the engine wrote to its files.
    pub bytes_written: u64,
    /// Bytes by which the node has lengthened its free files.
    pub bytes_preallocated: u64,
    /// Disk operations that failed with an I/O error.
    pub disk_errors: u64,
    /// Bytes queued for peers.
    pub peer_bytes_sent: u64,
    /// Frames for peers that were dropped because the peer's buffer was full.
    pub peer_frames_dropped: u64,
    /// Connections that the node refused or closed.
    pub refusals: u64,
}

impl NodeStatus {
    pub(crate) fn new(
        cluster: ClusterName,
        status: &Status,
        counters: Counters,
        not_ready_reason: Option<String>,
        address_of: impl Fn(NodeName) -> Option<Address>,
    ) -> Self {
        let is_leader = status.role == Role::Leader;
        let member_status = |member: MemberId| {
            let peer = status.peers.iter().find(|peer| peer.member == member);
            MemberStatus {
                member: MemberName(member),
                address: address_of(NodeName(member.node)),
                voter: status.membership.voters.contains(&member),
                reachable: is_leader
                    .then(|| peer.is_none_or(|peer| peer.health != PeerHealth::Silent)),
                lag: peer
                    .map_or(Some(0), |peer| Some(peer.progress?.lag))
                    .filter(|_| is_leader),
            }
        };
        let removed = |member: &MemberId| RemovedMember {
            member: MemberName(*member),
            address: address_of(NodeName(member.node)),
        };
        Self {
            cluster,
            member: MemberName(status.member),
            standing: format!("{:?}", status.standing).to_lowercase(),
            role: match status.role {
                Role::PreCandidate => "pre-candidate".to_owned(),
                role => format!("{role:?}").to_lowercase(),
            },
            leader: status.leader.map(NodeName),
            ready: not_ready_reason.is_none(),
            not_ready_reason,
            ballot: status.promised.to_string(),
            epoch: status.membership.epoch,
            version: status.membership.version.0,
            max_version: ClusterVersion::LATEST.0,
            machine_version: status.membership.machine_version.0,
            max_machine_version: status.membership.machine_version.0,
            commit_index: status.commit_index.0,
            applied_index: status.applied_index.0,
            snapshot_index: status.snapshots.newest.map(|slot| slot.0),
            repairing: status.repair.is_some(),
            low_on_space: status.is_low_on_space,
            lacks_reserved_space: status.lacks_space,
            space_limited_by: status.reservation.limited_by.map(NodeName),
            reserved_snapshot_bytes: status.reservation.snapshot_bytes,
            pending_requests: (status.queues.awaiting_reply + status.queues.reads) as u64,
            client_connections: 0,
            members: status.membership.members().map(member_status).collect(),
            removed_members: status.membership.retired.iter().map(removed).collect(),
            counters: Counters {
                slots_applied: status.statistics.slots_applied,
                campaigns: status.statistics.campaigns,
                elections_won: status.statistics.elections_won,
                ..counters
            },
        }
    }

    /// Whether this node is the leader.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.members.iter().any(|member| member.reachable.is_some())
    }

    /// Returns the latest removed member that had the name `node`.
    #[must_use]
    pub fn removed_at(&self, node: NodeName) -> Option<&RemovedMember> {
        self.removed_members
            .iter()
            .rfind(|it| it.member.node() == node)
    }

    /// Returns the member that has the name `node`.
    #[must_use]
    pub fn member_at(&self, node: NodeName) -> Option<&MemberStatus> {
        self.members.iter().find(|it| it.member.node() == node)
    }
}
