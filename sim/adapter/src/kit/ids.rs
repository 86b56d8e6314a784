//! What an engine calls the replicas, when it does not count them from 0.

use crate::ids::Node;
use crate::process::Setup;

/// Ids that lie so far apart, from the first on: with 10, they are 10, 20, 30. An engine that takes an id
/// for an index is found out by any number but 1.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ids {
    /// At least 1.
    pub apart: u64,
}

impl Ids {
    /// The id of a replica.
    #[must_use]
    pub fn of(self, node: Node) -> u64 {
        self.apart * (u64::from(node.0) + 1)
    }

    /// All of a cluster.
    pub fn all(self, setup: &Setup) -> impl Iterator<Item = u64> + use<> {
        (0..setup.replicas).map(move |node| self.of(Node(node)))
    }

    /// Whose id this is, in a cluster that is large enough; none when it is nobody's in any.
    #[must_use]
    pub fn node(self, id: u64) -> Option<Node> {
        let node = u8::try_from((id / self.apart).checked_sub(1)?).ok()?;
        id.is_multiple_of(self.apart).then_some(Node(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_one_replicas_or_nobodys() {
        let ids = Ids { apart: 3 };
        for node in [Node(0), Node(1), Node(255)] {
            assert_eq!(ids.node(ids.of(node)), Some(node));
        }
        for id in [0, 1, 2, 4, 771, u64::MAX] {
            assert_eq!(ids.node(id), None, "{id}");
        }
    }
}
