//! Tracks a short summary of each replica's state, from lifecycle and instrumentation events.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};
use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::Node;
use synod_adapter::membership::Configuration;
use synod_adapter::process::{FactLevel, Subject};

use crate::trace::event::Event;
use crate::trace::pretty::Pretty;

/// The role of a replica that is not a follower.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
enum Role {
    Candidate,
    Leader,
}

/// The status of a replica's process. The discriminants are part of the hashes of abstract states.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub enum ReplicaStatus {
    /// The process has crashed, or has never started.
    #[default]
    Down,
    /// The process has started but is not ready.
    Recovering,
    /// The process is running.
    Up,
    /// The process is paused.
    Paused,
    /// The process has stopped itself.
    Halted,
}

impl ReplicaStatus {
    /// Returns whether the replica has no process.
    pub const fn has_stopped(self) -> bool {
        matches!(self, Self::Down | Self::Halted)
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::Recovering => "recovering",
            Self::Up => "up",
            Self::Paused => "paused",
            Self::Halted => "halted",
        }
    }
}

/// The state of one replica in its current boot.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct ReplicaSummary {
    /// The status of the process.
    pub status: ReplicaStatus,
    boot: u64,
    role: Option<(Role, BallotPair)>,
    /// Whether the role was inferred from messages, which do not show when a role ends.
    is_inferred: bool,
    promised: Option<BallotPair>,
    /// The highest accepted slot, with its highest ballot.
    accepted: Option<(u64, BallotPair)>,
    /// The highest committed slot.
    committed: Option<u64>,
    /// The highest applied slot.
    pub applied: Option<u64>,
}

/// The labels of the fields of a replica's state. The last three are the highest such slots.
pub const STATE_FIELDS: [&str; 7] = [
    "status",
    "boot",
    "role",
    "promised",
    "last accepted",
    "last committed",
    "last applied",
];

/// The state summaries of all replicas.
#[derive(Clone, Default, Debug)]
pub struct ReplicaSummaries {
    replicas: Vec<ReplicaSummary>,
    /// The configuration that each replica has adopted.
    configurations: BTreeMap<Node, Configuration>,
    /// Whether a replica without a known role may have any.
    lacks_role_events: bool,
}

impl ReplicaSummaries {
    pub(super) fn of(subject: &dyn Subject) -> Self {
        Self {
            lacks_role_events: subject.tells_facts() != FactLevel::All,
            ..Self::default()
        }
    }

    /// Applies an event, and returns the replica whose state it may have changed.
    pub fn on(&mut self, event: &Event<'_>) -> Option<Node> {
        let (node, status) = match event {
            Event::Boot { node, .. } => (node, ReplicaStatus::Recovering),
            Event::Ready(node) | Event::Resumed(node) => (node, ReplicaStatus::Up),
            Event::Killed(node) | Event::Exited(node) | Event::PowerLost(node) => {
                (node, ReplicaStatus::Down)
            }
            Event::Halted { node, .. } => (node, ReplicaStatus::Halted),
            Event::Paused(node) => (node, ReplicaStatus::Paused),
            Event::Fact { node, fact } => {
                self.entry(*node).on_fact(fact);
                return Some(*node);
            }
            _ => return None,
        };
        if let Event::Boot { boot, .. } = event {
            self.configurations.remove(node);
            *self.entry(*node) = ReplicaSummary {
                boot: *boot,
                ..ReplicaSummary::default()
            };
        }
        self.entry(*node).status = status;
        Some(*node)
    }

    /// Records that `node` has adopted `configuration`.
    pub fn on_configuration(&mut self, node: Node, configuration: &Configuration) {
        self.entry(node);
        self.configurations.insert(node, configuration.clone());
    }

    /// Returns the state of `node`.
    pub(super) fn get(&self, node: Node) -> ReplicaSummary {
        let replica = self.replicas.get(usize::from(node.0));
        replica.copied().unwrap_or_default()
    }

    fn entry(&mut self, node: Node) -> &mut ReplicaSummary {
        let at = usize::from(node.0);
        if self.replicas.len() <= at {
            self.replicas.resize_with(at + 1, ReplicaSummary::default);
        }
        &mut self.replicas[at]
    }

    /// Returns the state of `node` in the order of [`STATE_FIELDS`]. An unknown field is empty.
    pub fn fields(&self, node: Node) -> [String; 7] {
        let replica = self.get(node);
        let slot = |slot: Option<u64>| slot.map_or_else(String::new, |slot| slot.to_string());
        let promised = replica.promised.map(|ballot| Pretty(ballot).to_string());
        let accepted = replica
            .accepted
            .map(|(slot, ballot)| format!("slot {slot} at ballot {}", Pretty(ballot)));
        [
            replica.status.name().to_owned(),
            replica.boot.to_string(),
            replica
                .role()
                .or_else(|| (!self.lacks_role_events).then(|| "follower".to_owned()))
                .unwrap_or_default(),
            promised.unwrap_or_default(),
            accepted.unwrap_or_default(),
            slot(replica.committed),
            slot(replica.applied),
        ]
    }

    /// Marks all roles as inferred from messages. Such a role may have ended unnoticed, so it is
    /// shown as "last seen as".
    pub(crate) fn mark_roles_inferred(&mut self) {
        for summary in &mut self.replicas {
            summary.is_inferred = true;
        }
    }

    /// Returns one line of text per replica.
    pub fn lines(&self) -> Vec<String> {
        let line = |(node, replica)| match self.configurations.get(&node) {
            // Epoch 0 has the founding members.
            Some(adopted) if adopted.epoch > 0 => format!("{node} {replica}, in {adopted}"),
            _ => format!("{node} {replica}"),
        };
        (0..).map(Node).zip(&self.replicas).map(line).collect()
    }
}

impl ReplicaSummary {
    /// Returns whether the replica is neither leader nor candidate.
    pub const fn is_follower(&self) -> bool {
        self.role.is_none()
    }

    fn role(&self) -> Option<String> {
        let (role, ballot) = self.role?;
        let role = match (role, self.is_inferred) {
            (Role::Candidate, false) => "candidate",
            (Role::Candidate, true) => "last seen as candidate",
            (Role::Leader, false) => "leader",
            (Role::Leader, true) => "last seen as leader",
        };
        Some(format!("{role}{}", super::shown_ballot::at_ballot(ballot)))
    }

    fn on_fact(&mut self, fact: &Fact) {
        match *fact {
            Fact::Recovered {
                promised,
                chosen_below,
                ..
            } => {
                self.promised = Some(promised);
                self.committed = chosen_below.checked_sub(1);
            }
            Fact::Promised(ballot) => {
                self.promised = Some(ballot);
                // A candidate that promises a higher ballot has abandoned its own campaign.
                if matches!(self.role, Some((Role::Candidate, own)) if own < ballot) {
                    self.role = None;
                }
            }
            Fact::Voted { slot, ballot, .. } => {
                self.accepted = self.accepted.max(Some((slot, ballot)));
            }
            Fact::Campaigned(ballot) => self.role = Some((Role::Candidate, ballot)),
            Fact::Led(ballot) => self.role = Some((Role::Leader, ballot)),
            Fact::SteppedDown(_) => self.role = None,
            Fact::Chosen { slot, .. } => self.committed = self.committed.max(Some(slot)),
            Fact::Decided { below } => self.committed = self.committed.max(below.checked_sub(1)),
            Fact::Applied { slot, .. } => self.applied = self.applied.max(Some(slot)),
            Fact::Installed { below, .. } => {
                self.applied = self.applied.max(below.checked_sub(1));
                self.committed = self.committed.max(self.applied);
            }
            Fact::FellBack
            | Fact::Resumed
            | Fact::FoundDamage(_)
            | Fact::Repairs { .. }
            | Fact::Repaired { .. }
            | Fact::Executed { .. } => {}
        }
    }
}

impl Display for ReplicaSummary {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}, boot {}", self.status.name(), self.boot)?;
        if let Some(role) = self.role() {
            let tense = if self.status.has_stopped() {
                "was "
            } else {
                ""
            };
            write!(f, ", {tense}{role}")?;
        }
        if let Some(promised) = self.promised {
            write!(f, ", promised {}", Pretty(promised))?;
        }
        if let Some((slot, ballot)) = self.accepted {
            write!(
                f,
                ", last accepted slot {slot} at ballot {}",
                Pretty(ballot)
            )?;
        }
        if let Some(slot) = self.committed {
            write!(f, ", last committed slot {slot}")?;
        }
        if let Some(slot) = self.applied {
            write!(f, ", last applied slot {slot}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::voted;

    #[test]
    fn summary_shows_the_current_state() {
        let mut summaries = ReplicaSummaries::default();
        let node = Node(1);
        let (led, three, four) = (Fact::Led((2, 1)), voted(3, (2, 1), 0), voted(4, (2, 1), 0));
        for event in [
            Event::Boot { node, boot: 1 },
            Event::Ready(node),
            Event::Fact { node, fact: &led },
            Event::Fact { node, fact: &four },
            Event::Fact { node, fact: &three },
        ] {
            summaries.on(&event);
        }
        let expected = [
            "r1 down, boot 0",
            "r2 up, boot 1, leader at ballot 2.r2, last accepted slot 4 at ballot 2.r2",
        ];
        assert_eq!(summaries.lines(), expected);
        let aspects = [
            "up",
            "1",
            "leader at ballot 2.r2",
            "",
            "slot 4 at ballot 2.r2",
            "",
            "",
        ];
        assert_eq!(summaries.fields(node), aspects);
        let (campaigned, promised) = (Fact::Campaigned((3, 1)), Fact::Promised((3, 2)));
        for fact in [&campaigned, &promised] {
            summaries.on(&Event::Fact { node, fact });
        }
        assert_eq!(summaries.fields(node)[2], "follower");
        summaries.on(&Event::Fact { node, fact: &led });
        summaries.on(&Event::Killed(node));
        assert!(summaries.lines()[1].starts_with("r2 down, boot 1, was leader"));
        summaries.on(&Event::Boot { node, boot: 2 });
        assert_eq!(summaries.lines()[1], "r2 recovering, boot 2");
    }
}
