//! The latest admitted boot of each peer's disk.

use crate::boots::Boot;
use crate::ids::{Incarnation, NodeId};
use crate::membership::{MAX_NODES, MemberId, Membership};

/// The most disks that a node remembers: a member and another disk at every address.
/// Fixed: a node must remember the disks of all members.
const MAX_DISKS: usize = 2 * MAX_NODES as usize;

/// One boot for each disk, the most recently discovered disk first.
///
/// An address can have several disks: a member, spares that may or may not replace it, and removed
/// members. Any of them may start there again, so none overwrites the record of another.
#[derive(Clone, Debug)]
pub(super) struct PeerBoots(Vec<(NodeId, Boot)>);

impl PeerBoots {
    pub(super) const fn new(stored: Vec<(NodeId, Boot)>) -> Self {
        Self(stored)
    }

    /// Returns the latest boot of the disk that `incarnation` belongs to.
    pub(super) fn get(&self, peer: NodeId, incarnation: Incarnation) -> Option<Boot> {
        Some(self.0[self.position(peer, incarnation)?].1)
    }

    pub(super) fn insert(&mut self, peer: NodeId, boot: Boot, membership: &Membership) {
        if let Some(index) = self.position(peer, boot.id.incarnation) {
            self.0[index].1 = boot;
            return;
        }
        if self.0.len() >= MAX_DISKS {
            self.0 = self.by_importance(membership);
            self.0.pop();
        }
        self.0.insert(0, (peer, boot));
    }

    /// Returns the boots of voters, then of learners, of spares, and of removed members.
    pub(super) fn by_importance(&self, membership: &Membership) -> Vec<(NodeId, Boot)> {
        let mut boots = self.0.clone();
        boots.sort_by_key(|&(node, boot)| {
            let generation = boot.id.incarnation.generation();
            let member = MemberId { node, generation };
            (
                !membership.voters.contains(&member),
                !membership.contains(member),
                membership.is_retired(member),
            )
        });
        boots
    }

    fn position(&self, peer: NodeId, incarnation: Incarnation) -> Option<usize> {
        let mut boots = self.0.iter();
        boots.position(|(at, boot)| *at == peer && boot.id.incarnation.disk() == incarnation.disk())
    }
}
