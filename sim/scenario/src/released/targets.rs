//! The released selections of replicas, and the types that contain them.
//!
//! The role `triggered` appears as an empty list, which no file can produce.

use serde::{Deserialize, Deserializer};
use synod_adapter::ids::{Client, Node};

use crate::internal::fault::PartitionShape;
use crate::internal::kinds::Renumber;
use crate::internal::{View, frozen};
use crate::units::{Count, Diagnostic};
use crate::value::{Keyword, Ranged};

mod open {
    pub use crate::internal::fault::*;
    pub use crate::select::*;
}

frozen! {
    #[derive(Clone, PartialEq, Eq, Debug)]
    enum ReplicaSelection {
        All, Any, Leader, Others, Follower, Minority, Majority, Core, Acknowledgers, Laggards, LastHolder,
        Voters, Learners, Spares, Count(count: Ranged<Count>), Nodes(nodes: Vec<Node>),
        Pick(options => Vec<ReplicaSelection>),
    }
    else _ => Self::Pick(Vec::new());
    unless Self::Pick(options) if options.is_empty() => open::ReplicaSelection::Triggered,
}

frozen! {
    #[derive(Clone, PartialEq, Eq, Debug)]
    enum SideMember { Replicas(selection => ReplicaSelection), Client(client: Client), }
}

frozen! {
    #[derive(Clone, PartialEq, Eq, Debug)]
    enum ReplicaTarget {
        All, Nodes(nodes: Vec<Node>), Leader, Others, Follower, Acknowledgers(among: Vec<Node>),
        Laggards(among: Vec<Node>), LastHolder, Voters, Learners, Spares,
    }
    else _ => Self::Laggards(Vec::new());
    unless Self::Laggards(among) if among.is_empty() => open::ReplicaTarget::Triggered,
}

frozen! {
    [#[derive(Clone, PartialEq, Eq, Debug, Default)]]
    struct Side { replicas => Vec<ReplicaTarget>, clients: Vec<Client> }
}

frozen! {
    [#[derive(Clone, PartialEq, Eq, Debug)]]
    struct MessageFilter { from => ReplicaTarget, to => ReplicaTarget, kinds: Vec<String>, nth: Option<u32> }
}

impl Keyword for ReplicaSelection {
    const WHAT: &'static str = "a selection of replicas";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("all", Self::All),
        ("any", Self::Any),
        ("leader", Self::Leader),
        ("others", Self::Others),
        ("follower", Self::Follower),
        ("minority", Self::Minority),
        ("majority", Self::Majority),
        ("core", Self::Core),
        ("acknowledgers", Self::Acknowledgers),
        ("laggards", Self::Laggards),
        ("last-holder", Self::LastHolder),
        ("voters", Self::Voters),
        ("learners", Self::Learners),
        ("spares", Self::Spares),
        ("triggered", Self::Pick(Vec::new())),
    ];
}

impl<'de> Deserialize<'de> for ReplicaSelection {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self::from_open(&Deserialize::deserialize(deserializer)?))
    }
}

impl<'de> Deserialize<'de> for SideMember {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self::from_open(&Deserialize::deserialize(deserializer)?))
    }
}

impl ReplicaSelection {
    pub fn parse(text: &str) -> Result<Self, Diagnostic> {
        View::from_open(&open::ReplicaSelection::parse(text))
    }

    pub fn names(names: &[String]) -> Result<Self, Diagnostic> {
        View::from_open(&open::ReplicaSelection::names(names))
    }

    pub const fn is_empty_list(&self) -> bool {
        matches!(self, Self::Nodes(nodes) if nodes.is_empty())
    }

    pub fn each(&self, visit: &mut dyn FnMut(&Self)) {
        self.to_open().each(&mut |it| visit(&Self::from_open(it)));
    }
}

impl ReplicaTarget {
    pub(super) const fn is_triggered(&self) -> bool {
        matches!(self, Self::Laggards(among) if among.is_empty())
    }

    pub const fn needs_accept_tracking(&self) -> bool {
        matches!(self, Self::Acknowledgers(_) | Self::Laggards(_)) && !self.is_triggered()
    }

    pub const fn needs_storage_inspection(&self) -> bool {
        matches!(self, Self::LastHolder)
    }

    pub fn restrict(&mut self, renumber: &Renumber<'_>) -> bool {
        self.edit_open(|open| open.restrict(renumber))
    }
}

/// A network partition. A replica or client that is on no side keeps all its links.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Partition {
    /// The listed sides cannot reach each other.
    Groups(Vec<Side>),
    /// The links that a named shape cuts.
    Cut {
        /// The shape.
        cut: PartitionShape,
        /// All replicas, in the order in which they fill the positions of the shape.
        order: Vec<Node>,
        /// The clients on the leader's side.
        clients: Vec<Client>,
    },
}

/// Returns the third side of [`Partition::Groups`] that marks it as one-way.
fn one_way_mark() -> Side {
    Side {
        replicas: vec![ReplicaTarget::Nodes(Vec::new())],
        clients: Vec::new(),
    }
}

impl View for Partition {
    type Open = open::Partition;

    fn from_open(open: &Self::Open) -> Self {
        match open.clone() {
            open::Partition::Groups { sides, is_one_way } => {
                let sides = sides.iter().map(Side::from_open);
                Self::Groups(sides.chain(is_one_way.then(one_way_mark)).collect())
            }
            open::Partition::Cut {
                cut,
                order,
                clients,
            } => Self::Cut {
                cut,
                order,
                clients,
            },
        }
    }

    fn to_open(&self) -> Self::Open {
        match self.clone() {
            Self::Groups(mut sides) => open::Partition::Groups {
                is_one_way: sides.len() == 3 && sides.pop_if(|it| *it == one_way_mark()).is_some(),
                sides: sides.to_open(),
            },
            Self::Cut {
                cut,
                order,
                clients,
            } => open::Partition::Cut {
                cut,
                order,
                clients,
            },
        }
    }
}
