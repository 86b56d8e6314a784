//! The members of a cluster whose membership can change.

use std::fmt::{self, Display, Formatter};

use crate::ids::Node;

/// The identity of a member. It belongs to one disk, and is never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub struct Member {
    /// The machine on which the member runs.
    pub node: Node,
    /// Distinguishes the members that have used that machine. It is 0 for a founder.
    pub generation: u64,
}

impl Member {
    /// Creates an identity.
    #[must_use]
    pub const fn new(node: Node, generation: u64) -> Self {
        Self { node, generation }
    }
}

/// The members of a cluster during one epoch.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Configuration {
    /// The number of membership changes since the cluster was founded.
    pub epoch: u64,
    /// The cluster version.
    pub version: u32,
    /// The members that count towards quorums, in ascending order.
    pub voters: Vec<Member>,
    /// The members that only receive the log, in ascending order.
    pub learners: Vec<Member>,
}

impl Configuration {
    /// Creates a configuration, and sorts its members.
    #[must_use]
    pub fn new(
        epoch: u64,
        version: u32,
        mut voters: Vec<Member>,
        mut learners: Vec<Member>,
    ) -> Self {
        voters.sort_unstable();
        learners.sort_unstable();
        Self {
            epoch,
            version,
            voters,
            learners,
        }
    }
}

impl Display for Member {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.generation {
            0 => self.node.fmt(f),
            generation => write!(f, "{}/{generation:08x}", self.node),
        }
    }
}
