//! Maps the simulator's replica numbers, which start at 0, to an engine's node ids.

use crate::ids::Node;
use crate::process::Setup;

/// Evenly spaced node ids. With a spacing of 10, the replicas have the ids 10, 20, 30 and so on.
///
/// A spacing other than 1 exposes engine code that confuses an id with an index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct IdMapping {
    /// The spacing, which is also the first id. At least 1.
    pub apart: u64,
}

impl IdMapping {
    /// Returns the id of a replica.
    #[must_use]
    pub fn of(self, node: Node) -> u64 {
        self.apart * (u64::from(node.0) + 1)
    }

    /// Returns the ids of all replicas in the cluster.
    pub fn all(self, setup: &Setup) -> impl Iterator<Item = u64> + use<> {
        (0..setup.replicas).map(move |node| self.of(Node(node)))
    }

    /// Returns the replica with this id, or `None` if [`IdMapping::of`] never returns the id. The replica
    /// is not checked against the cluster size.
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
    fn ids_round_trip_and_other_numbers_map_to_no_replica() {
        let ids = IdMapping { apart: 3 };
        for node in [Node(0), Node(1), Node(255)] {
            assert_eq!(ids.node(ids.of(node)), Some(node));
        }
        for id in [0, 1, 2, 4, 771, u64::MAX] {
            assert_eq!(ids.node(id), None, "{id}");
        }
    }
}
