//! The abstract state of each replica, derived from lifecycle and instrumentation events.
//!
//! The state is coarse so that different runs visit equal states. A ballot is reduced to its rank
//! among the replicas, and the apply lag to one of three levels.

use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::Node;
use synod_reports::record::Deliveries;

use crate::trace::event::Event;
use crate::trace::replica_summary::ReplicaStatus;

/// The distances in slots behind the highest applied slot at which lag levels 1 and 2 begin.
const LAG_THRESHOLDS: [u64; 2] = [8, 64];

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
    pub const fn counter_in(self, counts: &mut Deliveries) -> &mut u64 {
        match self {
            Self::Follower => &mut counts.follower,
            Self::Candidate => &mut counts.candidate,
            Self::Leader => &mut counts.leader,
        }
    }
}

/// The peers that a replica can reach in both directions.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Connectivity {
    #[default]
    All,
    Partial,
    Isolated,
}

#[derive(Clone, Default)]
struct AbstractReplicaState {
    status: ReplicaStatus,
    /// The status to restore when a pause ends.
    status_before_pause: ReplicaStatus,
    role: Role,
    ballot: BallotPair,
    /// The number of slots that the replica reports as applied.
    applied: u64,
    /// The lag level: how many of the thresholds in [`LAG_THRESHOLDS`] the replica has reached.
    lag: u8,
    connectivity: Connectivity,
}

/// The abstract states of all replicas.
#[derive(Clone)]
pub(super) struct AbstractClusterState {
    replicas: Vec<AbstractReplicaState>,
    /// The highest number of slots that any replica has applied so far.
    max_applied: u64,
    /// Whether a replica has reported more than commits, applied slots and snapshots. Without such
    /// events, roles are unknown.
    pub knows_roles: bool,
}

impl AbstractClusterState {
    /// Creates the state of `replicas` replicas that have not started.
    pub fn new(replicas: u8) -> Self {
        Self {
            replicas: vec![AbstractReplicaState::default(); usize::from(replicas)],
            max_applied: 0,
            knows_roles: false,
        }
    }

    /// Returns the role of `node`.
    pub fn role(&self, node: Node) -> Role {
        self.replicas[usize::from(node.0)].role
    }

    /// Applies an event, and returns whether the abstract state may have changed.
    #[inline]
    pub fn on(&mut self, event: &Event<'_>) -> bool {
        match event {
            Event::Fact { node, fact } => {
                self.knows_roles |= !matches!(
                    fact,
                    Fact::Decided { .. } | Fact::Applied { .. } | Fact::Installed { .. }
                );
                self.on_fact(*node, fact)
            }
            Event::Delivered { .. } | Event::Sent { .. } => false,
            Event::Boot { node, .. } => {
                let standing = self.entry(*node);
                (standing.role, standing.applied) = (Role::Follower, 0);
                self.set_status(*node, ReplicaStatus::Recovering);
                self.update_lags();
                true
            }
            Event::Ready(node) => self.set_status(*node, ReplicaStatus::Up),
            Event::Killed(node) | Event::Exited(node) | Event::PowerLost(node) => {
                self.set_status(*node, ReplicaStatus::Down)
            }
            Event::Halted { node, .. } => self.set_status(*node, ReplicaStatus::Halted),
            Event::Paused(node) => {
                let standing = self.entry(*node);
                standing.status_before_pause = standing.status;
                self.set_status(*node, ReplicaStatus::Paused)
            }
            Event::Resumed(node) => {
                let before = self.entry(*node).status_before_pause;
                self.set_status(*node, before)
            }
            Event::Contacts(contacts) => {
                let others = self.replicas.len() - 1;
                for (standing, contacts) in self.replicas.iter_mut().zip(*contacts) {
                    standing.connectivity = match usize::from(*contacts) {
                        all if all == others => Connectivity::All,
                        0 => Connectivity::Isolated,
                        _ => Connectivity::Partial,
                    };
                }
                true
            }
            _ => false,
        }
    }

    fn entry(&mut self, node: Node) -> &mut AbstractReplicaState {
        &mut self.replicas[usize::from(node.0)]
    }

    fn set_status(&mut self, node: Node, life: ReplicaStatus) -> bool {
        self.entry(node).status = life;
        true
    }

    fn on_fact(&mut self, node: Node, fact: &Fact) -> bool {
        let standing = self.entry(node);
        match fact {
            Fact::Recovered {
                promised,
                chosen_below,
                ..
            } => {
                (standing.ballot, standing.applied) = (*promised, *chosen_below);
                self.update_lags();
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
                return self.update_lags();
            }
            Fact::Installed { below, .. } => {
                standing.applied = standing.applied.max(*below);
                return self.update_lags();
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
    fn update_lags(&mut self) -> bool {
        let applied = self.replicas.iter().map(|standing| standing.applied);
        self.max_applied = self.max_applied.max(applied.max().unwrap_or(0));
        let mut changed = false;
        for standing in &mut self.replicas {
            let behind = self.max_applied - standing.applied;
            let lag = u8::from(behind >= LAG_THRESHOLDS[0]) + u8::from(behind >= LAG_THRESHOLDS[1]);
            changed |= std::mem::replace(&mut standing.lag, lag) != lag;
        }
        changed
    }

    /// Encodes each replica's abstract state in 16 bits that do not include the replica's identity.
    pub fn encoded(&self) -> impl Iterator<Item = u16> + '_ {
        self.replicas.iter().map(|standing| {
            let lower = |other: &&AbstractReplicaState| other.ballot < standing.ballot;
            let rank = self.replicas.iter().filter(lower).count();
            let rank = u16::try_from(rank).expect("at most 9 replicas");
            rank << 9
                | (standing.connectivity as u16) << 7
                | u16::from(standing.lag) << 5
                | (standing.role as u16) << 3
                | standing.status as u16
        })
    }
}
