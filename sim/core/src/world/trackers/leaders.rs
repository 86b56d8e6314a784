//! Who leads, as far as anybody outside can tell: by what replicas say to each other, or else by
//! who answered a client last.
//!
//! Facts are not used, though they would be exact: a role decides whom a fault hits, and a run must
//! not depend on how closely it is watched.

use synod_adapter::ids::Node;
use synod_adapter::time::{Instant, Span};

/// What is known about who leads.
#[derive(Clone, Debug)]
pub(crate) struct Roles {
    /// By node: the rank at which it last acted as leader, and when.
    acted: Vec<Option<((u64, u8), Instant)>>,
    highest: Option<((u64, u8), Node)>,
    /// By node, the highest rank at which it campaigned.
    campaigned: Vec<Option<(u64, u8)>>,
    /// By node, the highest rank at which it promised or voted.
    pledged: Vec<Option<(u64, u8)>>,
    /// By node, the rank at which it was last seen to act though a higher one was known.
    deposed: Vec<Option<(u64, u8)>>,
    answered: Option<Node>,
    /// The latest winner leads in another's place, and has acknowledged nothing since.
    unheard: bool,
    /// Whom a step named last as the leader, or parted from the others for that.
    pub named: Option<Node>,
    /// An act older than this says nothing about the present.
    fresh: Span,
}

/// What an act of leading showed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Shown {
    Nothing,
    /// Another node leads now.
    Change,
    /// The first act of a node at its rank after this one acted at a higher rank.
    Deposed(Node),
}

impl Roles {
    pub fn new(replicas: usize, fresh: Span) -> Self {
        Self {
            acted: vec![None; replicas],
            highest: None,
            campaigned: vec![None; replicas],
            pledged: vec![None; replicas],
            deposed: vec![None; replicas],
            answered: None,
            unheard: false,
            named: None,
            fresh,
        }
    }

    /// A node campaigned at this rank. Whether it never did so at a rank as high.
    pub fn campaigned(&mut self, node: Node, rank: (u64, u8)) -> bool {
        raised(&mut self.campaigned[usize::from(node.0)], rank)
    }

    /// A node promised or voted at this rank. Whether it never did so at a rank as high.
    pub fn pledged(&mut self, node: Node, rank: (u64, u8)) -> bool {
        raised(&mut self.pledged[usize::from(node.0)], rank)
    }

    /// Whether the node has not acted as leader at a rank as high as this.
    pub fn is_new(&self, node: Node, rank: (u64, u8)) -> bool {
        self.acted[usize::from(node.0)].is_none_or(|(before, _)| before < rank)
    }

    /// A node acted as leader at this rank.
    pub fn acted(&mut self, node: Node, rank: (u64, u8), now: Instant) -> Shown {
        self.acted[usize::from(node.0)] = Some((rank, now));
        match self.highest {
            Some((highest, other)) if rank < highest => {
                let first = self.deposed[usize::from(node.0)].replace(rank) != Some(rank);
                if other != node && first {
                    Shown::Deposed(other)
                } else {
                    Shown::Nothing
                }
            }
            before => {
                self.highest = Some((rank, node));
                if before.is_some_and(|(_, other)| other != node) {
                    self.unheard = true;
                    Shown::Change
                } else {
                    Shown::Nothing
                }
            }
        }
    }

    /// A node answered a client.
    pub const fn answered(&mut self, node: Node) {
        self.answered = Some(node);
    }

    /// Whether what the node acknowledges is the first since it leads in another's place.
    pub fn is_unheard(&self, node: Node) -> bool {
        self.unheard && self.latest() == Some(node)
    }

    /// The latest winner has acknowledged something.
    pub const fn is_heard(&mut self) {
        self.unheard = false;
    }

    /// The latest winner, or else the one that answered last.
    pub fn latest(&self) -> Option<Node> {
        self.highest.map(|(_, node)| node).or(self.answered)
    }

    /// How the node stands to the latest winner.
    pub fn standing(&self, node: Node) -> Standing {
        let at = usize::from(node.0);
        let acted = self.acted[at].map(|(rank, _)| rank);
        let Some((highest, winner)) = self.highest else {
            return self.campaigned[at].map_or(Standing::Follows, |_| Standing::Above);
        };
        match self.campaigned[at] {
            _ if winner == node => Standing::Leads,
            Some(rank) if rank > highest => Standing::Above,
            _ if self.deposed[at].is_some_and(|rank| Some(rank) == acted) => Standing::Deposed,
            campaigned if campaigned > acted => Standing::Below,
            _ => Standing::Follows,
        }
    }

    /// Whether the rank at which the node acted as leader last is below this one.
    pub fn acted_below(&self, node: Node, rank: (u64, u8)) -> bool {
        self.acted[usize::from(node.0)].is_none_or(|(acted, _)| acted < rank)
    }

    /// Whether the node acts as leader at present.
    pub fn leads(&self, node: Node, now: Instant) -> bool {
        match self.acted[usize::from(node.0)] {
            Some((_, at)) => now - at <= self.fresh,
            None => self.highest.is_none() && self.answered == Some(node),
        }
    }
}

/// Whether this rank is above the highest so far, which it is from now on.
fn raised(highest: &mut Option<(u64, u8)>, rank: (u64, u8)) -> bool {
    let is_new = *highest < Some(rank);
    *highest = (*highest).max(Some(rank));
    is_new
}

/// How a replica stands to the latest winner.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Standing {
    /// It is the winner.
    Leads,
    /// It campaigned above it.
    Above,
    /// It campaigned below it after it last led.
    Below,
    /// It acted as leader below it.
    Deposed,
    /// None of these.
    Follows,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_campaign_is_new_once() {
        let mut roles = Roles::new(3, Span(10));
        let ranks = [(1, 0), (1, 0), (3, 0), (2, 0), (3, 0), (4, 0)];
        let new = ranks.map(|rank| roles.campaigned(Node(0), rank));
        assert_eq!(new, [true, false, true, false, false, true]);
        assert!(roles.campaigned(Node(1), (1, 1)));
        // Of what a node promises nothing is known by that.
        assert!(roles.pledged(Node(0), (2, 1)) && !roles.pledged(Node(0), (2, 0)));
    }

    #[test]
    fn the_highest_rank_leads_and_a_deposed_leader_shows_once() {
        let mut roles = Roles::new(3, Span(10));
        roles.answered(Node(2));
        assert_eq!(roles.latest(), Some(Node(2)));
        assert_eq!(roles.acted(Node(0), (1, 0), Instant(1)), Shown::Nothing);
        assert_eq!(roles.acted(Node(1), (2, 1), Instant(2)), Shown::Change);
        assert_eq!(
            roles.acted(Node(0), (1, 0), Instant(3)),
            Shown::Deposed(Node(1))
        );
        assert_eq!(roles.acted(Node(0), (1, 0), Instant(4)), Shown::Nothing);
        assert_eq!(roles.latest(), Some(Node(1)));
        assert!(roles.leads(Node(1), Instant(12)) && !roles.leads(Node(1), Instant(13)));
    }

    #[test]
    fn who_takes_over_is_unheard_until_it_acknowledges_something() {
        let mut roles = Roles::new(3, Span(10));
        roles.acted(Node(0), (1, 0), Instant(1));
        assert!(!roles.is_unheard(Node(0)), "it took over from nobody");
        roles.acted(Node(1), (2, 1), Instant(2));
        assert!(roles.is_unheard(Node(1)) && !roles.is_unheard(Node(0)));
        roles.is_heard();
        roles.acted(Node(1), (3, 1), Instant(3));
        assert!(!roles.is_unheard(Node(1)));
    }

    #[test]
    fn everybody_stands_somehow_to_the_latest_winner() {
        let mut roles = Roles::new(5, Span(10));
        roles.campaigned(Node(3), (1, 3));
        let standings = |roles: &Roles| [0, 1, 2, 3, 4].map(|node| roles.standing(Node(node)));
        use Standing::{Above, Below, Deposed, Follows, Leads};
        assert_eq!(standings(&roles)[2..], [Follows, Above, Follows]);
        roles.campaigned(Node(0), (1, 0));
        roles.acted(Node(0), (1, 0), Instant(1));
        roles.campaigned(Node(1), (2, 1));
        roles.acted(Node(1), (2, 1), Instant(2));
        roles.acted(Node(0), (1, 0), Instant(3));
        roles.campaigned(Node(4), (3, 4));
        assert_eq!(standings(&roles), [Deposed, Leads, Follows, Below, Above]);
        // Who acted and was deposed, and campaigns again, is none of the deposed.
        roles.campaigned(Node(0), (4, 0));
        assert_eq!(roles.standing(Node(0)), Above);
    }
}
