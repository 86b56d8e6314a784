//! Decides whether a command such as `reconfigure`, `transfer` or `campaign` has had an effect.
//!
//! These faults are requests, which the engine may refuse. Neither the delivery of a command nor the
//! operator's preparations for it count, only the engine's acting on it.

use std::collections::BTreeMap;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::{Configuration, Member, OperatorCommand};
use synod_adapter::time::Instant;

use crate::world::operator::goal::Goal;

/// One bit for each voter and one for each learner.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Roles {
    voters: u16,
    learners: u16,
}

impl Roles {
    fn new(voters: &[Node], learners: &[Node]) -> Self {
        let bits = |nodes: &[Node]| nodes.iter().fold(0, |bits, node| bits | 1 << node.0);
        Self {
            voters: bits(voters),
            learners: bits(learners),
        }
    }

    fn of_members(voters: &[Member], learners: &[Member]) -> Self {
        let bits = |members: &[Member]| members.iter().fold(0, |bits, it| bits | 1 << it.node.0);
        Self {
            voters: bits(voters),
            learners: bits(learners),
        }
    }

    /// Returns one bit for each machine that has another role in `other`.
    const fn differences(self, other: Self) -> u16 {
        (self.voters ^ other.voters) | (self.learners ^ other.learners)
    }
}

/// A fault's part of the operator's goal. Several faults can contribute to one change.
#[derive(Clone, Debug)]
struct OpenChange {
    fault: FaultNumber,
    wanted: Roles,
    /// One bit for each machine whose role the fault changes.
    machines: u16,
}

/// The requests on which the engine has not acted yet, and the effects of all requests.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestTracker {
    changes: Vec<OpenChange>,
    /// The first fault that asked for each version.
    raises: BTreeMap<u32, FaultNumber>,
    /// The replicas that were asked to lead, each with the fault and the time by which it must act.
    candidates: BTreeMap<Node, (FaultNumber, Instant)>,
    /// The last change or raise that each replica has received.
    commands: BTreeMap<Node, OperatorCommand>,
    effects: BTreeMap<FaultNumber, u64>,
}

impl RequestTracker {
    /// Starts to count the effects of `fault` here.
    pub fn register(&mut self, fault: FaultNumber) {
        self.effects.entry(fault).or_default();
    }

    pub fn credit(&mut self, fault: FaultNumber) {
        *self.effects.entry(fault).or_default() += 1;
    }

    /// Records that `fault` has turned the goal `old` into `new` while the cluster is in `current`.
    pub fn on_goal(&mut self, fault: FaultNumber, old: &Goal, new: &Goal, current: &Configuration) {
        let wanted = Roles::new(&new.voters, &new.learners);
        let edited = wanted.differences(Roles::new(&old.voters, &old.learners));
        let missing = wanted.differences(Roles::of_members(&current.voters, &current.learners));
        self.changes.retain_mut(|earlier| {
            earlier.machines &= !edited;
            earlier.machines != 0
        });
        let changes_options = (old.force, old.shut_down) != (new.force, new.shut_down);
        let machines = if edited == 0 && changes_options {
            missing
        } else {
            missing & edited
        };
        if machines != 0 {
            self.changes.push(OpenChange {
                fault,
                wanted,
                machines,
            });
        } else if edited != 0 {
            // The fault cancels an earlier request.
            self.credit(fault);
        }
    }

    /// Records that `fault` asks for `version` while the cluster is in `current`.
    pub fn on_raise(&mut self, fault: FaultNumber, version: u32, current: &Configuration) {
        if version > current.version {
            self.raises.entry(version).or_insert(fault);
        }
    }

    /// Credits `fault` if `node` campaigns or becomes leader by `deadline`.
    pub fn await_leader(&mut self, fault: FaultNumber, node: Node, deadline: Instant) {
        self.candidates.insert(node, (fault, deadline));
    }

    pub fn on_new_ballot(&mut self, node: Node, now: Instant) {
        if let Some((fault, deadline)) = self.candidates.remove(&node)
            && now <= deadline
        {
            self.credit(fault);
        }
    }

    pub fn on_command(&mut self, node: Node, command: OperatorCommand) {
        self.commands.insert(node, command);
    }

    /// Credits the requests that `node` has proposed, whether or not they are ever chosen.
    pub fn on_proposal(&mut self, node: Node) {
        match self.commands.remove(&node) {
            Some(OperatorCommand::Reconfigure(change)) => {
                self.credit_changes(&change.voters, &change.learners)
            }
            Some(OperatorCommand::RaiseVersion(version)) => self.credit_raise(version),
            _ => {}
        }
    }

    /// Credits the requests that `current` satisfies.
    #[inline]
    pub fn observe(&mut self, current: &Configuration) {
        if !self.changes.is_empty() {
            self.credit_changes(&current.voters, &current.learners);
        }
        self.credit_raise(current.version);
    }

    fn credit_changes(&mut self, voters: &[Member], learners: &[Member]) {
        let roles = Roles::of_members(voters, learners);
        let is_met = |it: &mut OpenChange| it.wanted.differences(roles) & it.machines == 0;
        for change in self.changes.extract_if(.., is_met) {
            *self.effects.entry(change.fault).or_default() += 1;
        }
    }

    fn credit_raise(&mut self, version: u32) {
        if let Some(fault) = self.raises.remove(&version) {
            self.credit(fault);
        }
    }

    /// Returns the number of effects of each registered fault, which may be 0.
    pub const fn effects(&self) -> &BTreeMap<FaultNumber, u64> {
        &self.effects
    }
}
