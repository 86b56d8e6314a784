//! Identifiers of replicas, clients and faults.

/// The maximum number of replicas in a cluster.
pub const REPLICAS_MAX: u8 = 9;

/// A replica, numbered from 0. Shown as `r1`, `r2`, ...
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Node(pub u8);

/// A client, numbered from 0. Shown as `c1`, `c2`, ...
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Client(pub u16);

/// The sender or receiver of a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Endpoint {
    /// A replica.
    Node(Node),
    /// A client.
    Client(Client),
}

/// Identifies a fault in a plan.
///
/// The number is stored with the fault and keys its random streams. Removing other faults from the
/// plan therefore changes neither the number nor the fault's random decisions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct FaultNumber(pub u16);

impl FaultNumber {
    /// Marks an event that no fault caused: a replica's own halt, a script step or the final heal.
    pub const NONE: Self = Self(0);
    /// The highest fault number in a plan.
    pub const MAX: Self = Self(60_000);
    /// The highest number of a scripted fault in a scenario that also has a nemesis. The nemesis
    /// numbers its faults above the scripted ones.
    pub const MAX_SCRIPTED: Self = Self(30_000);

    /// Returns how many fault numbers are left above this one.
    #[must_use]
    pub const fn numbers_above(self) -> u16 {
        Self::MAX.0.saturating_sub(self.0)
    }
}

impl std::fmt::Display for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "r{}", self.0 + 1)
    }
}

impl std::fmt::Display for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "c{}", self.0 + 1)
    }
}

impl std::fmt::Display for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Node(node) => node.fmt(f),
            Self::Client(client) => client.fmt(f),
        }
    }
}
