//! The settings that a host passes to [`Node::new`](crate::node::Node::new).

use synod_assert::{Limit, limit};

use crate::ids::{ClusterId, NodeId};
use crate::time::Span;

/// The settings of one replica. [`Config::new`] supplies the defaults, and [`Config::validate`]
/// checks the limits.
///
/// All replicas of a cluster should have the same settings, apart from `node`. `cluster`, `node`,
/// `nodes` and `sessions` are stored in the files and can never change. The others may change
/// between boots.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Config {
    /// The cluster's id. The node rejects frames and files that carry another id.
    pub cluster: ClusterId,
    /// This node's id. That of a founder is below `nodes`.
    pub node: NodeId,
    /// The number of nodes that founded the cluster, 1 to 63. Their ids start at 0. The number stays
    /// the same when the [membership](crate::membership) changes, also on new members.
    pub nodes: u8,
    /// The maximum number of uncommitted slots that a leader keeps in flight. At least 1;
    /// default 32.
    pub window: u64,
    /// The maximum number of commands in one slot. 1 to 32,768; default 64.
    pub batch_count: u32,
    /// The maximum encoded size of the commands in one slot, in bytes. A larger request is answered
    /// with `TooLarge`. At least 32, and at most 16 MiB and half of `segment_bytes`; default
    /// 16 KiB.
    pub batch_bytes: u32,
    /// How long the first command of a batch may wait for more commands. Default 0.
    pub batch_delay: Span,
    /// The maximum number of commands that wait for a slot at the leader, and separately of reads
    /// that wait for a confirmation round. Further requests are answered with `Busy`. At least 1;
    /// default 1,024.
    pub queue: usize,
    /// The number of records, and of accepts that wait for a promise to be synced, at which the
    /// node stops taking in more until the disk catches up. At least 1; default 4,096.
    ///
    /// The effective limit is at most 256 MiB divided by `batch_bytes`, but at least twice
    /// `window`. The records of one message, and the commands that a leader has already queued, may
    /// exceed it. A follower drops the accepts beyond it, so a limit far below the leader's `window` is slow.
    pub backlog: usize,
    /// The lower bound of the election timeout. A follower suspects its leader after a silence of
    /// random length between this and `election_max`. Default 150 ms.
    ///
    /// A link must carry the largest message in less than this time, because heartbeats queue
    /// behind that message.
    pub election_min: Span,
    /// The upper bound of the election timeout. At least `election_min`; default 300 ms.
    pub election_max: Span,
    /// The interval between a leader's heartbeats. Above 0 and at most half of `election_min`;
    /// default 50 ms.
    pub heartbeat: Span,
    /// The initial retransmission timeout for uncommitted accepts and unanswered requests to peers.
    /// The node lengthens it when replies are slower. Above 0; default 60 ms.
    pub retransmit: Span,
    /// The maximum bytes of values in one promise page or catch-up reply, and the size of a
    /// snapshot chunk. A message always holds at least one value. At least 1; default 64 KiB.
    ///
    /// An election waits for such messages, so a link must carry one well within `election_min`.
    pub message_bytes: u32,
    /// The maximum number of client sessions. Beyond it, the session that has been idle longest in
    /// log order is evicted. 1 to 2^24; default 256.
    ///
    /// Evictions decide which commands execute, so the value must be the same on all nodes and can
    /// never change.
    pub sessions: u32,
    /// The number of slots between two snapshots. After each snapshot, the log before the previous
    /// one is removed. 0 disables this trigger; default 16,384.
    pub snapshot_slots: u64,
    /// The bytes of applied values after which a snapshot is due, counted since the last one was
    /// due. 0 disables this trigger; default 64 MiB.
    ///
    /// If all nodes have the same `snapshot_slots` and `snapshot_bytes`, they take identical
    /// snapshots, and a transfer can resume from another peer.
    pub snapshot_bytes: u64,
    /// The interval between two reads of the scrubber, which rereads all files to find and replace
    /// corrupt ones before a boot needs them. 0 disables scrubbing; default 1 s.
    pub scrub_interval: Span,
    /// The length of each read of the scrubber, in bytes. A positive multiple of 512; default
    /// 64 KiB.
    pub scrub_bytes: u32,
    /// The length of a log segment, in bytes. A positive multiple of 4 KiB, at most 128 MiB;
    /// default 1 MiB.
    pub segment_bytes: u32,
    /// The disk's unit of writing, in bytes: 512, 1,024, 2,048 or 4,096. The default, 4,096, is the
    /// safe choice for an unknown device.
    ///
    /// A power loss during a write may destroy a whole block, so the log never writes to a block
    /// that holds synced data.
    pub block_bytes: u32,
}

/// The version of the log's semantics.
///
/// Increase it with any change to the result of applying the same commands (batching, sessions,
/// cached results). Builds with different versions reject each other's files and messages.
/// Fixed: it is part of a stored format.
pub(crate) const SEMANTICS_VERSION: u16 = 0;

/// The size of a sector in bytes. Each sector has its own checksum, and a power loss leaves either
/// all of a sector's write or none of it.
/// Fixed: it is part of a stored format.
pub const SECTOR: usize = 512;

impl Config {
    /// Returns the default settings for `node` in a cluster of `nodes` nodes. They suit a local
    /// network.
    #[must_use]
    pub fn new(cluster: ClusterId, node: NodeId, nodes: u8) -> Self {
        Self {
            cluster,
            node,
            nodes,
            window: 32,
            batch_count: 64,
            batch_bytes: 1 << 14,
            batch_delay: Span(0),
            queue: 1024,
            backlog: 4096,
            election_min: Span::from_millis(150),
            election_max: Span::from_millis(300),
            heartbeat: Span::from_millis(50),
            retransmit: Span::from_millis(60),
            message_bytes: 1 << 16,
            sessions: 256,
            snapshot_slots: 1 << 14,
            snapshot_bytes: 1 << 26,
            scrub_interval: Span::from_millis(1000),
            scrub_bytes: 1 << 16,
            segment_bytes: 1 << 20,
            block_bytes: 1 << 12,
        }
    }

    /// Returns the bytes of values after which a step applies, or proposes, no further slot.
    pub(crate) fn step_bytes(&self) -> Limit<usize> {
        limit!(
            "step-bytes",
            (self.message_bytes as usize).saturating_mul(8).max(4 << 10),
            1..=2048
        )
    }

    /// Returns the cluster id for frames between replicas. It mixes `cluster` with `nodes`,
    /// `sessions` and the version of the log's semantics, so replicas that disagree on any of them
    /// drop each other's frames.
    #[must_use]
    pub const fn peer_cluster(&self) -> ClusterId {
        let limits =
            (SEMANTICS_VERSION as u64) << 40 | (self.nodes as u64) << 32 | self.sessions as u64;
        ClusterId(self.cluster.0 ^ limits.wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }

    /// Returns the longest configured timeout, before any backoff.
    pub(crate) fn longest_timeout(&self) -> Span {
        self.election_max
            .max(self.heartbeat)
            .max(self.retransmit)
            .max(self.batch_delay)
    }

    /// Returns the ids of the other founders, in ascending order.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + Clone + use<> {
        let me = self.node;
        (0..self.nodes).map(NodeId).filter(move |node| *node != me)
    }

    /// Checks the settings of a founder against their limits.
    ///
    /// # Errors
    /// A description of the first violated limit.
    pub fn validate(&self) -> Result<(), &'static str> {
        if (1..=63).contains(&self.nodes) && self.node.0 >= self.nodes {
            return Err("`node` must be below `nodes`");
        }
        self.validate_for_any_member()
    }

    /// Like [`validate`](Self::validate), but allows the ids that only a new member can have.
    ///
    /// # Errors
    /// A description of the first violated limit.
    pub fn validate_for_any_member(&self) -> Result<(), &'static str> {
        let segment = self.segment_bytes as usize;
        match () {
            () if self.nodes == 0 || self.nodes > 63 => Err("`nodes` must be 1 to 63"),
            () if self.node.0 >= 63 => Err("`node` must be below 63"),
            () if self.window == 0 => Err("`window` must be at least 1"),
            () if self.batch_count == 0 || self.batch_count > 1 << 15 => {
                Err("`batch_count` must be 1 to 32,768")
            }
            () if self.election_min.0 == 0 || self.election_max < self.election_min => {
                Err("`election_min` must be above 0 and at most `election_max`")
            }
            () if self.heartbeat.0 == 0 || self.heartbeat.0 > self.election_min.0 / 2 => {
                Err("`heartbeat` must be above 0 and at most half of `election_min`")
            }
            () if self.queue == 0 => Err("`queue` must be at least 1"),
            () if self.backlog == 0 => Err("`backlog` must be at least 1"),
            () if self.batch_bytes < 32 => {
                Err("`batch_bytes` must be at least 32, to hold a session registration")
            }
            () if self.message_bytes == 0 => Err("`message_bytes` must be at least 1"),
            () if self.retransmit.0 == 0 => Err("`retransmit` must be above 0"),
            () if self.sessions == 0 || self.sessions > 1 << 24 => {
                Err("`sessions` must be 1 to 16,777,216")
            }
            () if !segment.is_multiple_of(8 * SECTOR) || segment == 0 || segment > 1 << 27 => {
                Err("`segment_bytes` must be a positive multiple of 4 KiB, at most 128 MiB")
            }
            () if self.scrub_bytes == 0 || !self.scrub_bytes.is_multiple_of(SECTOR as u32) => {
                Err("`scrub_bytes` must be a positive multiple of 512")
            }
            () if !self.block_bytes.is_power_of_two()
                || !(SECTOR..=8 * SECTOR).contains(&(self.block_bytes as usize)) =>
            {
                Err("`block_bytes` must be 512, 1,024, 2,048 or 4,096")
            }
            () if self.batch_bytes as usize > (segment / 2).min(1 << 24) => {
                Err("`batch_bytes` must be at most 16 MiB and half of `segment_bytes`")
            }
            () => Ok(()),
        }
    }
}
