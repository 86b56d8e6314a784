//! The protocol's identifiers: nodes, ballots, slots and sessions.
//!
//! Every range in this crate is half-open. For example, the commit index `chosen_below` is the
//! first slot that is *not* known to be chosen.

use std::fmt;
use std::hash::{Hash, Hasher};

/// The address of a replica, below 63, so that a set of them fits in a [`NodeSet`]. The founders
/// have consecutive ids from 0. Ids are displayed from 1: `NodeId(0)` is `r1`.
///
/// A new member may take over the address of a removed one. A
/// [`MemberId`](crate::membership::MemberId) tells the two apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct NodeId(pub u8);

/// The cluster that a frame or a file belongs to. A node rejects those of another cluster.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct ClusterId(pub u64);

/// Identifies one boot of a node. It increases with each boot on the same disk, and is durable before
/// the node sends anything.
///
/// | bits | content |
/// |---|---|
/// | 0..32 | the number of boots |
/// | 32..61 | a random tag that the disk drew at its first boot; 0 for a founder that software version 1 or `Node::new` booted first |
/// | 61 | whether the disk was formatted for a new member, and not for a founder |
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Incarnation(pub u64);

/// Tells the disks apart that have run at one address: the bits of an [`Incarnation`] from 32 on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DiskTag(pub u32);

impl DiskTag {
    /// The bit that marks the disk of a new member. The lower bits are random.
    const NEW_MEMBER: u32 = 1 << 29;

    /// Returns the random part of a tag, which is never 0.
    pub(crate) const fn draw(random: u64) -> Self {
        Self((random % (Self::NEW_MEMBER as u64 - 1)) as u32 + 1)
    }
}

impl Incarnation {
    /// The incarnation of a disk that was formatted for a new member, before its first boot.
    pub const NEW_MEMBER: Self = Self((DiskTag::NEW_MEMBER as u64) << 32);

    /// Returns the number of boots on this disk.
    #[must_use]
    pub const fn boots(self) -> u32 {
        self.0 as u32
    }

    /// Returns the generation of the member that owns the disk.
    #[must_use]
    pub const fn generation(self) -> Generation {
        match self.disk() {
            DiskTag(tag) if tag & DiskTag::NEW_MEMBER != 0 => Generation(tag),
            _ => Generation::FOUNDER,
        }
    }

    pub(crate) const fn disk(self) -> DiskTag {
        DiskTag((self.0 >> 32) as u32)
    }

    /// Returns the incarnation of the next boot. The first boot of a disk takes `tag`.
    pub(crate) const fn next_boot(self, tag: Option<DiskTag>) -> Self {
        match tag {
            Some(DiskTag(tag)) if self.boots() == 0 => Self((self.0 | (tag as u64) << 32) + 1),
            _ => Self(self.0 + 1),
        }
    }
}

/// The number of membership changes and version raises in the log so far.
///
/// Each ballot belongs to one era, whose voters form its quorums. All ballots of an era are above
/// those of earlier eras.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Era(pub u64);

impl Era {
    /// The era of a new cluster, and the only one that software version 1 knows.
    pub const FOUNDING: Self = Self(0);
    /// The number of rounds in an era. Software version 1 drops a ballot that is this far ahead.
    pub const ROUNDS: u64 = 10_000_000_000;
    /// The last era whose rounds fit in a message.
    pub const MAX: Self = Self((1 << 62) / Self::ROUNDS - 1);

    /// Returns the era after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Returns a ballot that is below every ballot that a node can use in this era.
    #[must_use]
    pub const fn lowest_ballot(self) -> Ballot {
        Ballot {
            round: self.0 * Self::ROUNDS,
            node: NodeId(0),
        }
    }
}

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

    /// Returns the era to which the ballot belongs.
    #[must_use]
    #[inline]
    pub const fn era(self) -> Era {
        Era(self.round / Era::ROUNDS)
    }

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
        self.ascending()
    }

    /// Returns the members in ascending order, as an iterator that can be cloned.
    pub(crate) fn ascending(mut self) -> impl Iterator<Item = NodeId> + Clone {
        std::iter::from_fn(move || {
            let lowest = (!self.is_empty()).then(|| NodeId(self.0.trailing_zeros() as u8))?;
            self.0 &= self.0 - 1;
            Some(lowest)
        })
    }

    /// Returns the nodes that are in either set.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns the set without `node`.
    #[must_use]
    pub const fn without(self, node: NodeId) -> Self {
        Self(self.0 & !(1 << node.0))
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

/// Displays `round.node`, and `era.round.node` after the founding era.
impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.era() > Era::FOUNDING {
            write!(f, "{}.", self.era())?;
        }
        write!(f, "{}.{}", self.round % Era::ROUNDS, self.node)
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

impl fmt::Display for Era {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Distinguishes the members that have used one [`NodeId`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Generation(pub u32);

impl Generation {
    /// The generation of the members that founded the cluster. Every other member draws a random
    /// generation at its first boot.
    pub const FOUNDER: Self = Self(0);
}
