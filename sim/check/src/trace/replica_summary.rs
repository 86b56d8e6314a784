//! Tracks a short summary of each replica's state, from lifecycle and instrumentation events.

use std::fmt::{self, Display, Formatter};

use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::Node;
use synod_adapter::membership::Configuration;

use crate::trace::event::Event;
use crate::trace::pretty::Pretty;

/// The role of a replica that is not a follower.
#[derive(Clone, Copy, Debug)]
enum Role {
    Candidate,
    Leader,
}

/// The state of one replica in its current boot.
#[derive(Clone, Default, Debug)]
struct ReplicaSummary {
    status: Option<&'static str>,
    boot: u64,
    role: Option<(Role, BallotPair)>,
    /// Whether the role was inferred from messages, which do not show when a role ends.
    is_inferred: bool,
    promised: Option<BallotPair>,
    /// The highest accepted slot, with its highest ballot.
    accepted: Option<(u64, BallotPair)>,
    /// The highest committed slot.
    committed: Option<u64>,
    applied: Option<u64>,
    /// The adopted configuration, unless it has the founding members.
    configuration: Option<Configuration>,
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
pub struct ReplicaSummaries(Vec<ReplicaSummary>);

impl ReplicaSummaries {
    /// Applies an event, and returns the replica whose state it may have changed.
    pub fn on(&mut self, event: &Event<'_>) -> Option<Node> {
        let (node, status) = match event {
            Event::Boot { node, .. } => (node, "recovering"),
            Event::Ready(node) | Event::Resumed(node) => (node, "up"),
            Event::Killed(node) | Event::PowerLost(node) => (node, "down"),
            Event::Halted { node, .. } => (node, "halted"),
            Event::Paused(node) => (node, "paused"),
            Event::Fact { node, fact } => {
                self.entry(*node).on_fact(fact);
                return Some(*node);
            }
            _ => return None,
        };
        let portrait = self.entry(*node);
        if let Event::Boot { boot, .. } = event {
            *portrait = ReplicaSummary {
                boot: *boot,
                ..ReplicaSummary::default()
            };
        }
        portrait.status = Some(status);
        Some(*node)
    }

    /// Records that `node` has adopted `configuration`.
    pub fn on_configuration(&mut self, node: Node, configuration: &Configuration) {
        self.entry(node).configuration = (configuration.epoch > 0).then(|| configuration.clone());
    }

    fn entry(&mut self, node: Node) -> &mut ReplicaSummary {
        let at = usize::from(node.0);
        if self.0.len() <= at {
            self.0.resize_with(at + 1, ReplicaSummary::default);
        }
        &mut self.0[at]
    }

    /// Returns the state of `node` in the order of [`STATE_FIELDS`]. An unknown field is empty.
    #[must_use]
    pub fn fields(&self, node: Node) -> [String; 7] {
        let replica = self.0.get(usize::from(node.0)).cloned();
        let replica = replica.unwrap_or_default();
        let slot = |slot: Option<u64>| slot.map_or_else(String::new, |slot| slot.to_string());
        let promised = replica.promised.map(|ballot| Pretty(ballot).to_string());
        let accepted = replica
            .accepted
            .map(|(slot, ballot)| format!("slot {slot} at ballot {}", Pretty(ballot)));
        [
            replica.status.unwrap_or("down").to_owned(),
            replica.boot.to_string(),
            replica.role().unwrap_or_else(|| "follower".to_owned()),
            promised.unwrap_or_default(),
            accepted.unwrap_or_default(),
            slot(replica.committed),
            slot(replica.applied),
        ]
    }

    /// Marks all roles as inferred from messages. Such a role may have ended unnoticed, so it is
    /// shown as "last seen as".
    pub fn mark_roles_inferred(&mut self) {
        for portrait in &mut self.0 {
            portrait.is_inferred = true;
        }
    }

    /// Returns one line of text per replica.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let nodes = (0..).map(Node);
        let lines = nodes.zip(&self.0);
        lines
            .map(|(node, replica)| format!("{node} {replica}"))
            .collect()
    }
}

impl ReplicaSummary {
    fn role(&self) -> Option<String> {
        let (role, ballot) = self.role?;
        let role = match (role, self.is_inferred) {
            (Role::Candidate, false) => "candidate",
            (Role::Candidate, true) => "last seen as candidate",
            (Role::Leader, false) => "leader",
            (Role::Leader, true) => "last seen as leader",
        };
        Some(format!("{role} at ballot {}", Pretty(ballot)))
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
        write!(f, "{}, boot {}", self.status.unwrap_or("down"), self.boot)?;
        if let Some(role) = self.role() {
            let has_stopped = matches!(self.status, Some("down" | "halted"));
            let tense = if has_stopped { "was " } else { "" };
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
        if let Some(configuration) = &self.configuration {
            write!(f, ", in {configuration}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_shows_the_current_state() {
        let mut portraits = ReplicaSummaries::default();
        let node = Node(1);
        let voted = |slot| Fact::Voted {
            slot,
            ballot: (2, 1),
            value: 0,
        };
        let (led, three, four) = (Fact::Led((2, 1)), voted(3), voted(4));
        for event in [
            Event::Boot { node, boot: 1 },
            Event::Ready(node),
            Event::Fact { node, fact: &led },
            Event::Fact { node, fact: &four },
            Event::Fact { node, fact: &three },
        ] {
            portraits.on(&event);
        }
        let expected = [
            "r1 down, boot 0",
            "r2 up, boot 1, leader at ballot 2.r2, last accepted slot 4 at ballot 2.r2",
        ];
        assert_eq!(portraits.lines(), expected);
        let aspects = [
            "up",
            "1",
            "leader at ballot 2.r2",
            "",
            "slot 4 at ballot 2.r2",
            "",
            "",
        ];
        assert_eq!(portraits.fields(node), aspects);
        let (campaigned, promised) = (Fact::Campaigned((3, 1)), Fact::Promised((3, 2)));
        for fact in [&campaigned, &promised] {
            portraits.on(&Event::Fact { node, fact });
        }
        assert_eq!(portraits.fields(node)[2], "follower");
        portraits.on(&Event::Fact { node, fact: &led });
        portraits.on(&Event::Killed(node));
        assert!(portraits.lines()[1].starts_with("r2 down, boot 1, was leader"));
        portraits.on(&Event::Boot { node, boot: 2 });
        assert_eq!(portraits.lines()[1], "r2 recovering, boot 2");
    }
}
