//! The identity and the stage of a fault, as a trace shows them.

use serde::{Deserialize, Serialize};
use synod_adapter::ids::{FaultNumber, Node};

/// A stage in the life of a fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum FaultStage {
    /// A lasting fault began.
    Begins,
    /// A lasting fault ended.
    Ends,
    /// An instantaneous fault was injected.
    Injected,
    /// A fault began to wait for its trigger.
    Armed,
    /// A fault expired before its trigger fired.
    Expired,
}

impl FaultStage {
    /// Returns the stage's spelling in a line's tags and in `--kind`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Begins => "begins",
            Self::Ends => "ends",
            Self::Injected => "happens",
            Self::Armed => "waits",
            Self::Expired => "never came",
        }
    }
}

/// Identifies a fault of any kind. All stages of a fault have the same identity.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FaultIdentity {
    name: String,
    number: u16,
    replicas: Vec<u8>,
}

impl FaultIdentity {
    /// Identifies the fault `number` of the kind `name`, which targets `replicas` or their links.
    pub fn new(name: &str, number: FaultNumber, replicas: impl IntoIterator<Item = Node>) -> Self {
        let mut replicas: Vec<u8> = replicas.into_iter().map(|node| node.0).collect();
        replicas.sort_unstable();
        replicas.dedup();
        Self {
            name: name.to_owned(),
            number: number.0,
            replicas,
        }
    }

    /// Returns the kind of the fault, such as `pause`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the targeted replicas, in ascending order.
    pub fn replicas(&self) -> impl Iterator<Item = Node> {
        self.replicas.iter().copied().map(Node)
    }
}
