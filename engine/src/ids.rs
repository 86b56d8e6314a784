//! The protocol's identifiers: nodes, ballots, slots and sessions.
//!
//! Every range in this crate is half-open. For example, the commit index `chosen_below` is the
//! first slot that is *not* known to be chosen.

use std::fmt;
use std::hash::{Hash, Hasher};

#[doc(hidden)]
pub use crate::released::in_ids::*;

/// A member of the cluster. Ids are consecutive from 0, so that a set of them fits in a
/// [`NodeSet`]. They are displayed from 1: `NodeId(0)` is `r1`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct NodeId(pub u8);

/// The cluster that a frame or a file belongs to. A node rejects those of another cluster.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct ClusterId(pub u64);

/// The number of times that a node has booted on its current disk. It is durable before the node
/// sends anything.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Incarnation(pub u64);

/// A Paxos ballot, ordered by round and then by node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Ballot {
    /// The round, which is the more significant part.
    pub round: u64,
    /// The only node that may propose at this ballot.
    pub node: NodeId,
}

impl Ballot {
    /// The initial promise, which is below every ballot that a node can use.
    pub const ZERO: Self = Self {
        round: 0,
        node: NodeId(0),
    };

    /// Returns the ballot of `node` in the round after `self`.
    #[must_use]
    pub const fn next_for(self, node: NodeId) -> Self {
        Self {
            round: self.round + 1,
            node,
        }
    }
}

/// A position in the replicated log, from 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Slot(pub u64);

impl Slot {
    /// A slot beyond the end of any log.
    pub const MAX: Self = Self(u64::MAX);

    /// Returns the slot after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Returns the number of slots in `earlier..self`, or 0 if that range is empty.
    #[must_use]
    pub const fn since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

/// The position of a command in the log: its slot, and its index in that slot's batch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct CommandPosition {
    /// The slot that holds the command.
    pub slot: Slot,
    /// The command's index in the batch, from 0.
    pub index: u16,
}

/// Identifies a client's session. The id is derived from the registration's position in the log, so
/// it is never reused (RIFL, SOSP '15).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct SessionId(pub u64);

impl SessionId {
    /// Returns the id of the session that a registration at `place` opens. It is never 0, which
    /// means "no session".
    #[must_use]
    pub const fn at(place: CommandPosition) -> Self {
        Self(((place.slot.0 + 1) << 16) | place.index as u64)
    }
}

/// The number of a request within its session, from 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Sequence(pub u64);

/// The host's identifier for a client connection, to which replies are addressed.
///
/// The host must not reuse an address within one boot, or the new client may receive replies that
/// were meant for the old one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct ClientAddr(pub u64);

/// The connection on which a session registration arrived, and where its client waits for the
/// reply. The nonce alone cannot identify the client, because clients choose their nonces.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Origin {
    /// The node that proposed the registration.
    pub node: NodeId,
    /// That node's incarnation at the time.
    pub incarnation: Incarnation,
    /// The client's connection to that node.
    pub client: ClientAddr,
}

/// A log sequence number: the position of a record among those that this node has appended since
/// its boot, from 1. Durability is reported as the highest durable number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Lsn(pub u64);

/// Hashes nothing, because a record's position is not protocol state. A search that compares
/// replicas by hash must compare their logs as well.
impl Hash for Lsn {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// A set of nodes with ids below 64. Quorums are counted in such a set, so a duplicate message
/// counts once.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct NodeSet(pub u64);

impl NodeSet {
    /// Adds a node, and returns whether it was absent.
    pub const fn insert(&mut self, node: NodeId) -> bool {
        let bit = 1u64 << node.0;
        let new = self.0 & bit == 0;
        self.0 |= bit;
        new
    }

    /// Whether the node is in the set.
    #[must_use]
    pub const fn contains(self, node: NodeId) -> bool {
        self.0 & (1 << node.0) != 0
    }

    /// Returns the number of nodes in the set.
    #[must_use]
    pub const fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Whether the set is empty.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the members in ascending order.
    pub fn iter(self) -> impl Iterator<Item = NodeId> {
        (0..64u8)
            .map(NodeId)
            .filter(move |node| self.contains(*node))
    }
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> Self {
        let mut set = Self::default();
        for node in nodes {
            set.insert(node);
        }
        set
    }
}

impl fmt::Debug for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "r{}", self.0 + 1)
    }
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.round, self.node)
    }
}

/// The same as `Display`, which numbers nodes from 1.
impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Debug for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
