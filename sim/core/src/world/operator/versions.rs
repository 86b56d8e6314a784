//! Upgrades, rollbacks and raising the cluster version.
//!
//! A leader cannot know that a peer was rolled back just after it advertised a newer version. The
//! operator therefore undoes all rollbacks before it sends a command that can raise the version. A
//! member that was never upgraded keeps its software, and the engine must then refuse the command.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::{MembershipChange, OperatorCommand};
use synod_adapter::time::Span;

use crate::world::counters::Effect;
use crate::world::simulation::DynSimulation;

impl DynSimulation<'_> {
    pub(super) fn upgrade(&mut self, nodes: &[Node], fault: FaultNumber) {
        for node in nodes {
            self.upgrade_replica(*node, fault);
        }
        self.undo_rollbacks_if_raise_is_possible(fault);
    }

    fn upgrade_replica(&mut self, node: Node, fault: FaultNumber) {
        self.operator.view_mut(node).was_upgraded = true;
        self.install_software(node, self.config.newest_version(), Effect::Upgrade, fault);
    }

    pub(super) fn roll_back(&mut self, nodes: &[Node], fault: FaultNumber) {
        let version = self.operator.log.latest().version;
        for node in nodes {
            if !self.operator.forbids_rollback && self.operator.log.founders().contains(node) {
                // Old software may overwrite the data that only the new software keeps.
                self.operator.view_mut(*node).remembered = 0;
                self.install_software(*node, version, Effect::Rollback, fault);
            }
        }
    }

    /// Restarts `node` with `version`, unless it has that version. A replica that is down stays down.
    fn install_software(&mut self, node: Node, version: u32, effect: Effect, fault: FaultNumber) {
        if std::mem::replace(&mut self.machines[node].version, version) == version {
            return;
        }
        self.ctx.fault_counts.credit(fault);
        let detail = format_args!("the operator installs version {version}");
        self.ctx.count_storage_effect(effect, node, detail);
        if self.machines[node].runs() {
            self.stop_process(node, fault);
            self.boot(node, fault);
        }
    }

    pub(super) fn request_version(&mut self, version: u32, fault: FaultNumber) {
        self.operator.version_goal = Some((version, fault));
        self.undo_rollbacks_if_raise_is_possible(fault);
        self.schedule_poll(Span(0));
    }

    /// Asks for the wanted cluster version. Returns the fault that wants it, unless it is reached.
    pub(super) fn pursue_version(&mut self) -> Option<FaultNumber> {
        let current = self.operator.log.latest().version;
        let (version, fault) = self.operator.version_goal.filter(|(it, _)| *it > current)?;
        self.poll_leader(OperatorCommand::RaiseVersion(version), fault);
        Some(fault)
    }

    /// Prepares for a membership change, which may raise the version without the consent of the
    /// members that it removes or, if it is forced, of any member.
    pub(super) fn prepare_software_for(&mut self, change: &MembershipChange, fault: FaultNumber) {
        self.undo_rollbacks(fault);
        for node in self.config.replicas() {
            let mut members = change.voters.iter().chain(&change.learners);
            if change.force || !members.any(|member| member.node == node) {
                self.upgrade_replica(node, fault);
            }
        }
    }

    fn undo_rollbacks_if_raise_is_possible(&mut self, fault: FaultNumber) {
        let operator = &self.operator;
        if operator.version_goal.is_some() && operator.replicas.iter().all(|it| it.was_upgraded) {
            self.undo_rollbacks(fault);
        }
    }

    fn undo_rollbacks(&mut self, fault: FaultNumber) {
        self.operator.forbids_rollback = true;
        for node in self.config.replicas() {
            if self.operator.view(node).was_upgraded {
                self.upgrade_replica(node, fault);
            }
        }
    }
}
