//! A replica's view of the membership that it has applied.

mod injected;

use std::sync::Arc;

use crate::quorum::Quorum;
use crate::replica::prelude::*;

/// The applied membership, and the sets that the protocol derives from it.
#[derive(Clone, Hash, Debug)]
pub(crate) struct Members {
    me: MemberId,
    current: Arc<Membership>,
    era: Era,
    quorum: Quorum,
    peers: NodeSet,
    /// This replica's standing. It is `Leaving` also once the replica is no longer needed.
    standing: Standing,
}

impl Members {
    pub fn new(me: MemberId, current: Arc<Membership>) -> Self {
        let standing = if current.voters.contains(&me) {
            Standing::Voter
        } else if current.learners.contains(&me) {
            Standing::Learner
        } else if current.is_retired(me) {
            Standing::Leaving
        } else {
            Standing::Joining
        };
        Self {
            me,
            era: current.era(),
            quorum: Quorum::majority_of(current.voter_nodes()),
            peers: current.nodes().without(me.node),
            standing,
            current,
        }
    }

    /// This replica's identity.
    pub const fn me(&self) -> MemberId {
        self.me
    }

    pub const fn standing(&self) -> Standing {
        self.standing
    }

    pub const fn current(&self) -> &Arc<Membership> {
        &self.current
    }

    #[inline]
    pub const fn era(&self) -> Era {
        self.era
    }

    /// The quorums of the ballots of this era.
    #[inline]
    pub const fn quorum(&self) -> &Quorum {
        &self.quorum
    }

    /// The other voters and learners.
    #[inline]
    pub const fn peer_set(&self) -> NodeSet {
        self.peers
    }

    /// The other voters and learners, in ascending order.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + Clone + use<> {
        self.peers.ascending()
    }

    /// The other members of this epoch and of the previous one.
    pub fn contacts(&self) -> NodeSet {
        self.peers
            .union(self.current.previous)
            .without(self.me.node)
    }

    pub const fn is_voter(&self) -> bool {
        matches!(self.standing, Standing::Voter)
    }

    /// Whether this replica is a voter or a learner.
    #[inline]
    pub const fn is_member(&self) -> bool {
        matches!(self.standing, Standing::Voter | Standing::Learner)
    }
}
