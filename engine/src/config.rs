//! What a host decides about a replica before it boots. The bounds are checked by
//! [`Config::validate`].

use crate::ids::{ClusterId, NodeId};
use crate::time::Span;

/// The settings of one replica. All replicas of a cluster should have the same, `node` apart.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Config {
    /// The cluster.
    pub cluster: ClusterId,
    /// This node, below `nodes`.
    pub node: NodeId,
    /// How many nodes the cluster has, 1 to 63; they are numbered from 0.
    pub nodes: u8,
    /// Undecided slots that a leader keeps in flight, at least 1.
    pub window: u64,
    /// Commands in a batch, at least 1.
    pub batch_count: u32,
    /// Encoded bytes of a batch; a single larger command is refused.
    pub batch_bytes: u32,
    /// How long the first command of a batch may wait for company.
    pub batch_delay: Span,
    /// Commands that wait for a place in the window, and reads that wait for a round that confirms
    /// them, before clients are told to come back later: so many of each.
    pub queue: usize,
    /// Records, and accepts without a promise, that wait for the disk before no more are taken in: no more than
    /// have room in 256 MiB at `batch_bytes` each, but twice the window at least. Beyond it are those of one
    /// message, and of the commands that a leader has queued.
    pub backlog: usize,
    /// A follower suspects its leader after a silence drawn from this range. A link has to carry the longest
    /// message in less, for heartbeats wait behind it.
    pub election_min: Span,
    /// The end of that range.
    pub election_max: Span,
    /// The time between heartbeats, well below `election_min`.
    pub heartbeat: Span,
    /// Undecided accepts, and questions without an answer, are sent again after this long; later where answers take
    /// longer.
    pub retransmit: Span,
    /// Bytes of values in one message (a promise page, a catch-up reply); at least one value always
    /// fits. An election waits for such messages: they have to get through well within `election_min`.
    pub message_bytes: u32,
    /// Sessions that are kept, 1 to 2^24; beyond it the one that was idle longest, in log order, is
    /// evicted. The same in the whole cluster, for ever: what commands mean depends on it.
    pub sessions: u32,
    /// A snapshot is taken, and the log cut behind the one before, each time that so many slots were
    /// applied; 0: never.
    pub snapshot_slots: u64,
    /// So it is each time that the values applied since one was due have so many bytes; 0: never. Where both
    /// are the same in the whole cluster, a transfer goes on when its source changes.
    pub snapshot_bytes: u64,
    /// Files are read again and again, so that damage is found and replaced in time: a piece each time that so
    /// long has passed; 0: never.
    pub scrub_interval: Span,
    /// Bytes of such a piece: a multiple of a sector, at least one.
    pub scrub_bytes: u32,
    /// Length of a log segment in bytes: a multiple of 8 sectors (4 KiB), at most 128 MiB.
    pub segment_bytes: u32,
    /// What the disk writes as one, in bytes: 512 to 4,096, a power of two. A power loss that catches it
    /// at that may cost all that is in it, so nothing is written beside what is synced. Where the device
    /// is not known, the default does.
    pub block_bytes: u32,
}

/// The version of what a log means. Whoever changes what comes of applying the same commands (batches, sessions, what
/// is kept of results) raises it: then no build goes on with what another has agreed on.
pub(crate) const MEANING: u16 = 0;

/// The bytes under one checksum; of these a power loss leaves all or nothing.
pub const SECTOR: usize = 512;

impl Config {
    /// Sensible settings for a cluster on one local network.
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

    /// What replicas call their cluster among themselves. One that counts other quorums, keeps other
    /// sessions, or gives the log another meaning, is of another cluster.
    #[must_use]
    pub const fn peer_cluster(&self) -> ClusterId {
        let limits = (MEANING as u64) << 40 | (self.nodes as u64) << 32 | self.sessions as u64;
        ClusterId(self.cluster.0 ^ limits.wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }

    /// The longest that anything is waited for at first.
    pub(crate) fn patience(&self) -> Span {
        self.election_max
            .max(self.heartbeat)
            .max(self.retransmit)
            .max(self.batch_delay)
    }

    /// The other nodes, in order.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + Clone + use<> {
        let me = self.node;
        (0..self.nodes).map(NodeId).filter(move |node| *node != me)
    }

    /// Says what is wrong with the settings, if anything.
    ///
    /// # Errors
    /// The first bound that does not hold.
    pub fn validate(&self) -> Result<(), &'static str> {
        let segment = self.segment_bytes as usize;
        match () {
            () if self.nodes == 0 || self.nodes > 63 => Err("a cluster has 1 to 63 nodes"),
            () if self.node.0 >= self.nodes => Err("the node is not one of the cluster"),
            () if self.window == 0 => Err("the window is at least 1"),
            () if self.batch_count == 0 || self.batch_count > 1 << 15 => {
                Err("a batch has 1 to 32,768 commands")
            }
            () if self.election_min.0 == 0 || self.election_max < self.election_min => {
                Err("the election timeout is an empty range")
            }
            () if self.heartbeat.0 == 0 || self.heartbeat.0 > self.election_min.0 / 2 => {
                Err("the heartbeat is at most half the election timeout")
            }
            () if self.queue == 0 => Err("the queue has room for 1 command or more"),
            () if self.backlog == 0 => Err("1 record or more may wait for the disk"),
            () if self.batch_bytes < 32 => Err("a batch has room for a registration: 32 bytes"),
            () if self.message_bytes == 0 => Err("a message has room for 1 byte or more"),
            () if self.retransmit.0 == 0 => Err("the retransmit interval is at least 1 ns"),
            () if self.sessions == 0 || self.sessions > 1 << 24 => {
                Err("1 to 16,777,216 sessions are kept")
            }
            () if !segment.is_multiple_of(8 * SECTOR) || segment == 0 || segment > 1 << 27 => {
                Err("a segment is a multiple of 4 KiB, at least one and at most 128 MiB")
            }
            () if self.scrub_bytes == 0 || !self.scrub_bytes.is_multiple_of(SECTOR as u32) => {
                Err("files are read in pieces of whole sectors, of 512 bytes each")
            }
            () if !self.block_bytes.is_power_of_two()
                || !(SECTOR..=8 * SECTOR).contains(&(self.block_bytes as usize)) =>
            {
                Err("a block has 512, 1,024, 2,048 or 4,096 bytes")
            }
            () if self.batch_bytes as usize > (segment / 2).min(1 << 24) => {
                Err("a batch takes at most half a segment, and at most 16 MiB")
            }
            () => Ok(()),
        }
    }
}
