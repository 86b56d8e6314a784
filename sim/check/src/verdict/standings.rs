//! The abstract state of each replica, derived from lifecycle and instrumentation events.
//!
//! The state is coarse so that different runs visit equal states. A ballot is reduced to its rank
//! among the replicas, and the apply lag to one of three levels.

use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::Node;
use synod_reports::record::Deliveries;

use crate::trace::event::Event;

/// The distances in slots behind the highest applied slot at which lag levels 1 and 2 begin.
const LAGS: [u64; 2] = [8, 64];

/// A replica's role, according to its instrumentation events.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Role {
    #[default]
    Follower,
    Candidate,
    Leader,
}

impl Role {
    /// Returns this role's counter in `counts`.
    pub const fn of(self, counts: &mut Deliveries) -> &mut u64 {
        match self {
            Self::Follower => &mut counts.follower,
            Self::Candidate => &mut counts.candidate,
            Self::Leader => &mut counts.leader,
        }
    }
}

/// The status of a replica's process.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Life {
    #[default]
    Down,
    Recovers,
    TakesPart,
    Paused,
    Halted,
}

/// The peers that a replica can reach in both directions.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Contact {
    #[default]
    Everybody,
    Some,
    Nobody,
}

#[derive(Clone, Default)]
struct Standing {
    life: Life,
    /// The status to restore when a pause ends.
    before: Life,
    role: Role,
    ballot: BallotPair,
    /// The number of slots that the replica reports as applied.
    applied: u64,
    /// The lag level: how many of the thresholds in [`LAGS`] the replica has reached.
    lag: u8,
    contact: Contact,
}

/// The abstract states of all replicas.
#[derive(Clone)]
pub(super) struct Standings {
    each: Vec<Standing>,
    /// The highest number of slots that any replica has applied so far.
    top: u64,
    /// Whether a replica has reported more than commits, applied slots and snapshots. Without such
    /// events, roles are unknown.
    pub told: bool,
}

impl Standings {
    /// Creates the state of `replicas` replicas that have not started.
    pub fn new(replicas: u8) -> Self {
        Self {
            each: vec![Standing::default(); usize::from(replicas)],
            top: 0,
            told: false,
        }
    }

    /// Returns the role of `node`.
    pub fn role(&self, node: Node) -> Role {
        self.each[usize::from(node.0)].role
    }

    /// Applies an event, and returns whether the abstract state may have changed.
    #[inline]
    pub fn on(&mut self, event: &Event<'_>) -> bool {
        match event {
            Event::Fact { node, fact } => {
                self.told |= !matches!(
                    fact,
                    Fact::Decided { .. } | Fact::Applied { .. } | Fact::Installed { .. }
                );
                self.says(*node, fact)
            }
            Event::Delivered { .. } | Event::Sent { .. } => false,
            Event::Boot { node, .. } => {
                let standing = self.of(*node);
                (standing.role, standing.applied) = (Role::Follower, 0);
                self.lives(*node, Life::Recovers);
                self.weigh_lags();
                true
            }
            Event::Ready(node) => self.lives(*node, Life::TakesPart),
            Event::Killed(node) | Event::PowerLost(node) => self.lives(*node, Life::Down),
            Event::Halted { node, .. } => self.lives(*node, Life::Halted),
            Event::Paused(node) => {
                let standing = self.of(*node);
                standing.before = standing.life;
                self.lives(*node, Life::Paused)
            }
            Event::Resumed(node) => {
                let before = self.of(*node).before;
                self.lives(*node, before)
            }
            Event::Contacts(contacts) => {
                let others = self.each.len() - 1;
                for (standing, contacts) in self.each.iter_mut().zip(*contacts) {
                    standing.contact = match usize::from(*contacts) {
                        all if all == others => Contact::Everybody,
                        0 => Contact::Nobody,
                        _ => Contact::Some,
                    };
                }
                true
            }
            _ => false,
        }
    }

    fn of(&mut self, node: Node) -> &mut Standing {
        &mut self.each[usize::from(node.0)]
    }

    fn lives(&mut self, node: Node, life: Life) -> bool {
        self.of(node).life = life;
        true
    }

    fn says(&mut self, node: Node, fact: &Fact) -> bool {
        let standing = self.of(node);
        match fact {
            Fact::Recovered {
                promised,
                chosen_below,
                ..
            } => {
                (standing.ballot, standing.applied) = (*promised, *chosen_below);
                self.weigh_lags();
            }
            Fact::Promised(ballot) => {
                standing.ballot = *ballot;
                if ballot.1 != node.0 {
                    standing.role = Role::Follower;
                }
            }
            Fact::Campaigned(_) => standing.role = Role::Candidate,
            Fact::Led(_) => standing.role = Role::Leader,
            Fact::SteppedDown(_) => standing.role = Role::Follower,
            Fact::Applied { slot, .. } => {
                standing.applied = standing.applied.max(slot + 1);
                return self.weigh_lags();
            }
            Fact::Installed { below, .. } => {
                standing.applied = standing.applied.max(*below);
                return self.weigh_lags();
            }
            Fact::Voted { .. }
            | Fact::Chosen { .. }
            | Fact::Decided { .. }
            | Fact::FellBack
            | Fact::Resumed
            | Fact::FoundDamage(_)
            | Fact::Repairs { .. }
            | Fact::Repaired { .. }
            | Fact::Executed { .. } => return false,
        }
        true
    }

    /// Recomputes all lag levels, and returns whether any changed.
    fn weigh_lags(&mut self) -> bool {
        let applied = self.each.iter().map(|standing| standing.applied);
        self.top = self.top.max(applied.max().unwrap_or(0));
        let mut changed = false;
        for standing in &mut self.each {
            let behind = self.top - standing.applied;
            let lag = u8::from(behind >= LAGS[0]) + u8::from(behind >= LAGS[1]);
            changed |= std::mem::replace(&mut standing.lag, lag) != lag;
        }
        changed
    }

    /// Encodes each replica's abstract state in 16 bits that do not include the replica's identity.
    pub fn words(&self) -> impl Iterator<Item = u16> + '_ {
        self.each.iter().map(|standing| {
            let lower = |other: &&Standing| other.ballot < standing.ballot;
            let rank = self.each.iter().filter(lower).count();
            let rank = u16::try_from(rank).expect("at most 9 replicas");
            rank << 9
                | (standing.contact as u16) << 7
                | u16::from(standing.lag) << 5
                | (standing.role as u16) << 3
                | standing.life as u16
        })
    }
}
