//! Changing the members: from the operator's goal to wiped disks and `reconfigure` commands.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::{Member, MembershipChange, OperatorCommand};
use synod_adapter::time::Span;
use synod_scenario::fault::{Reconfiguration, ReplicaTarget};
use synod_scenario::plan::ExpectedConfiguration;

use crate::world::counters::Effect;
use crate::world::machine::State;
use crate::world::operator::goal::{Goal, GoalEdit, nodes_of};
use crate::world::operator::log::DiskIdentity;
use crate::world::simulation::DynSimulation;
use crate::world::simulation::reformat::DiskRole;

impl DynSimulation<'_> {
    /// Makes `change` the operator's goal, unless it would leave no voter.
    pub(super) fn request_reconfiguration(&mut self, change: &Reconfiguration, fault: FaultNumber) {
        let mut resolve = |who: &Option<ReplicaTarget>| Some(self.resolve(who.as_ref()?));
        let edit = GoalEdit {
            voters: resolve(&change.voters),
            learners: resolve(&change.learners),
            add: resolve(&change.add).unwrap_or_default(),
            remove: resolve(&change.remove).unwrap_or_default(),
        };
        let goal = Goal {
            force: change.force,
            shut_down: change.shut_down,
            ..self.operator.goal_or_latest(fault)
        };
        let Some(edited) = goal.edited(edit) else {
            return;
        };
        self.set_goal(edited);
    }

    pub(super) fn request_replacement(&mut self, nodes: &[Node], fault: FaultNumber) {
        for node in nodes {
            if !self.operator.awaits_replacement(*node) {
                self.operator.replacements.push((*node, fault));
            }
        }
        self.set_goal(self.operator.goal_or_latest(fault));
    }

    fn set_goal(&mut self, goal: Goal) {
        if self.config.subject.reconfigures() {
            self.operator.goal = Some(goal);
            self.schedule_poll(Span(0));
        }
    }

    /// Takes the next step towards the goal. Returns the goal's fault unless the goal is reached.
    pub(super) fn pursue_goal(&mut self) -> Option<FaultNumber> {
        let goal = self.operator.goal.clone()?;
        self.refresh_injected_corruption();
        for node in self.config.replicas() {
            if !goal.contains(node) {
                self.shut_down_if_unneeded(node, &goal);
            } else if self.needs_new_disk(node) && !self.operator.awaits_replacement(node) {
                self.operator.replacements.push((node, goal.fault));
            }
        }
        for (node, fault) in self.operator.replacements.clone() {
            if self.may_wipe(node) {
                self.replace_disk(node, fault);
            }
        }
        let Some(mut change) = self.change_towards(&goal) else {
            return Some(goal.fault);
        };
        let latest = self.operator.log.latest();
        if change.voters == latest.voters && change.learners == latest.learners {
            if !self.operator.log.is_complete() {
                return Some(goal.fault);
            }
            // A request for the current members cancels the changes that the operator has abandoned.
            if !self.operator.results.has_undecided_request()
                || !self.operator.replacements.is_empty()
            {
                change = self.removal_before_replacement(change)?;
            }
        }
        self.prepare_software_for(&change, goal.fault);
        self.poll_leader(OperatorCommand::Reconfigure(change), goal.fault);
        Some(goal.fault)
    }

    /// Returns whether the disk of `node` is of no use to a future configuration.
    fn needs_new_disk(&self, node: Node) -> bool {
        let log = &self.operator.log;
        let has_given_up = self.machines[node].state == State::Halted { damaged: true };
        match log.disk(node) {
            DiskIdentity::Void => true,
            DiskIdentity::Of(member) if log.is_removed(member) => true,
            DiskIdentity::Of(member) => has_given_up && !log.latest().contains(member),
            DiskIdentity::Pending => has_given_up,
        }
    }

    /// Returns the change to the machines of `goal`, or `None` while one of them has no usable
    /// identity.
    fn change_towards(&self, goal: &Goal) -> Option<MembershipChange> {
        let log = &self.operator.log;
        let member = |node: &Node| match log.disk(*node) {
            DiskIdentity::Of(member) if log.latest().contains(member) => Some(member),
            // An open request may block the wipe of a spare. Only a new epoch ends that request, so
            // the spare joins with its present disk, and is replaced afterwards.
            DiskIdentity::Of(member) if !self.needs_new_disk(*node) => Some(member),
            DiskIdentity::Of(_) | DiskIdentity::Pending | DiskIdentity::Void => None,
        };
        let members = |nodes: &[Node]| nodes.iter().map(member).collect::<Option<Vec<_>>>();
        let mut change = MembershipChange::new(
            log.latest().epoch,
            members(&goal.voters)?,
            members(&goal.learners)?,
        );
        change.force = goal.force;
        Some(change)
    }

    /// Returns `current` without a voter that cannot be wiped while it is a member, as in a cluster
    /// of two. Drops the replacements for which a removal is not safe either.
    fn removal_before_replacement(
        &mut self,
        mut current: MembershipChange,
    ) -> Option<MembershipChange> {
        while let Some((node, _)) = self.operator.replacements.first().copied() {
            let mut others = current.voters.clone();
            others.retain(|it| it.node != node);
            if others != current.voters && self.has_intact_majority(&others, node) {
                current.voters = others;
                return Some(current);
            }
            self.operator.replacements.remove(0);
            self.trace_operator(
                node,
                format_args!("does not replace it, because too few intact voters would remain"),
            );
        }
        None
    }

    /// Returns whether the cluster can do without the disk of `node`.
    fn may_wipe(&self, node: Node) -> bool {
        let log = &self.operator.log;
        let DiskIdentity::Of(member) = log.disk(node) else {
            return true;
        };
        let is_leaving = log.is_removed(member) && log.is_needed(member);
        let survives =
            |voters: &[Member]| !voters.contains(&member) || self.has_intact_majority(voters, node);
        !is_leaving && log.possible().all(survives)
    }

    /// Returns whether a majority of `voters`, not counting `lost`, has an intact disk.
    fn has_intact_majority(&self, voters: &[Member], lost: Node) -> bool {
        let is_intact = |voter: &&Member| voter.node != lost && self.is_intact(**voter);
        voters.iter().filter(is_intact).count() > voters.len() / 2
    }

    /// Formats the disk of `node` for a new member, and starts the newest software on it.
    fn replace_disk(&mut self, node: Node, fault: FaultNumber) {
        self.operator
            .replacements
            .retain(|(other, _)| *other != node);
        self.stop_process(node, fault);
        self.machines[node].version = self.config.newest_version();
        self.operator.view_mut(node).was_upgraded = true;
        if self.operator.log.is_shut_down(node) {
            self.operator.log.set_shut_down(node, false);
            self.machines[node].banished = false;
            self.machines[node].downed_by.clear();
        }
        self.format_disk(node, DiskRole::NewMember);
        self.ctx.fault_counts.credit(fault);
        let detail = format_args!("the operator formats its disk for a new member");
        self.ctx.count_storage_effect(Effect::Replace, node, detail);
        self.start_process(node, fault);
    }

    fn shut_down_if_unneeded(&mut self, node: Node, goal: &Goal) {
        let log = &self.operator.log;
        if let DiskIdentity::Of(member) = log.disk(node)
            && goal.shut_down
            && log.is_removed(member)
            && !log.is_needed(member)
            && !log.is_shut_down(node)
        {
            self.trace_operator(node, format_args!("powers off the removed machine"));
            self.stop_process(node, goal.fault);
            self.machines[node].banished = true;
            self.operator.log.set_shut_down(node, true);
        }
    }

    /// Returns whether the cluster has the `expected` configuration. Members count only once their
    /// change is complete and none of them is wiped or about to be.
    pub(in crate::world::simulation) fn has_configuration(
        &mut self,
        expected: &ExpectedConfiguration,
    ) -> bool {
        let mut resolve =
            |who: &Option<ReplicaTarget>| Some(self.resolve_leader_candidates(who.as_ref()?));
        let (voters, learners) = (resolve(&expected.voters), resolve(&expected.learners));
        let (operator, log) = (&self.operator, &self.operator.log);
        let latest = log.latest();
        let is_settled =
            |member: Member| log.holds(member) && !operator.awaits_replacement(member.node);
        let matches = |nodes: Option<Vec<Node>>, members| {
            nodes.is_none_or(|nodes| {
                nodes == nodes_of(members) && log.is_complete() && latest.members().all(is_settled)
            })
        };
        matches(voters, &latest.voters)
            && matches(learners, &latest.learners)
            && expected
                .version
                .is_none_or(|version| version == latest.version)
    }
}
