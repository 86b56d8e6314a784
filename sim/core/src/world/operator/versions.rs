//! Upgrades, rollbacks and raising the cluster version.
//!
//! A leader cannot know that a peer was rolled back just after it advertised a newer version. The
//! operator therefore undoes all rollbacks before it sends a command that can raise the version. A
//! member that was never upgraded keeps its software, and the engine must then refuse the command.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::{MembershipChange, OperatorCommand};
use synod_adapter::time::Span;

use super::commands::CommandSender;
use crate::world::cluster::DynCluster;
use crate::world::config::RunConfig;
use crate::world::counters::Effect;

/// The operator's goal for the cluster version, and the software that it may install.
#[derive(Clone, Debug)]
pub(in crate::world) struct Upgrades {
    /// The cluster version to reach, with the fault that asked for it.
    version_goal: Option<(u32, FaultNumber)>,
    /// Whether old software may no longer be safe to run.
    pub forbids_rollback: bool,
    /// For each machine, whether it has ever had the newest software.
    pub(super) was_upgraded: Vec<bool>,
}

impl Upgrades {
    pub fn new(config: &RunConfig) -> Self {
        let is_newest = |node| config.initial_version(node) == config.newest_version();
        Self {
            version_goal: None,
            forbids_rollback: false,
            was_upgraded: config.replicas().map(is_newest).collect(),
        }
    }

    pub fn upgrade(&mut self, cluster: &mut DynCluster<'_>, nodes: &[Node], fault: FaultNumber) {
        for node in nodes {
            self.upgrade_replica(cluster, *node, fault);
        }
        self.prepare_for_raise(cluster, fault);
    }

    fn upgrade_replica(&mut self, cluster: &mut DynCluster<'_>, node: Node, fault: FaultNumber) {
        self.was_upgraded[usize::from(node.0)] = true;
        let version = cluster.config.newest_version();
        Self::install_software(cluster, node, version, Effect::Upgrade, fault);
    }

    pub fn roll_back(&mut self, cluster: &mut DynCluster<'_>, nodes: &[Node], fault: FaultNumber) {
        let version = cluster.membership.log.latest().version;
        for node in nodes {
            if !self.forbids_rollback && cluster.membership.log.founders().contains(node) {
                // Old software may overwrite the data that only the new software keeps.
                cluster.membership.view_mut(*node).remembered = 0;
                Self::install_software(cluster, *node, version, Effect::Rollback, fault);
            }
        }
    }

    /// Restarts `node` with `version`, unless it has that version. A replica that is down stays down.
    fn install_software(
        cluster: &mut DynCluster<'_>,
        node: Node,
        version: u32,
        effect: Effect,
        fault: FaultNumber,
    ) {
        if std::mem::replace(&mut cluster.machines[node].version, version) == version {
            return;
        }
        cluster.ctx.fault_counts.credit(fault);
        let detail = format_args!("the operator installs version {version}");
        cluster.ctx.count_storage_effect(effect, node, detail);
        if cluster.machines[node].runs() {
            cluster.lifecycle().stop_process(node, fault);
            cluster.boot(node, fault);
        }
    }

    pub fn request_version(
        &mut self,
        cluster: &mut DynCluster<'_>,
        version: u32,
        fault: FaultNumber,
    ) {
        self.version_goal = Some((version, fault));
        self.prepare_for_raise(cluster, fault);
        cluster.schedule_poll(Span(0));
    }

    /// Asks for the wanted cluster version. Returns the fault that wants it, unless it is reached.
    pub fn pursue_version(&mut self, cluster: &mut DynCluster<'_>) -> Option<FaultNumber> {
        let current = cluster.membership.log.latest().version;
        let (version, fault) = self.version_goal.filter(|(it, _)| *it > current)?;
        CommandSender::new(cluster, fault).poll_leader(OperatorCommand::RaiseVersion(version));
        Some(fault)
    }

    /// Prepares for a membership change, which may raise the version without the consent of the
    /// members that it removes or, if it is forced, of any member.
    pub fn prepare_software_for(
        &mut self,
        cluster: &mut DynCluster<'_>,
        change: &MembershipChange,
        fault: FaultNumber,
    ) {
        self.undo_rollbacks(cluster, fault);
        for node in cluster.config.replicas() {
            let mut members = change.voters.iter().chain(&change.learners);
            if change.force || !members.any(|member| member.node == node) {
                self.upgrade_replica(cluster, node, fault);
            }
        }
    }

    /// Undoes the rollbacks if the cluster version can now rise.
    fn prepare_for_raise(&mut self, cluster: &mut DynCluster<'_>, fault: FaultNumber) {
        if self.version_goal.is_some() && !self.was_upgraded.contains(&false) {
            self.undo_rollbacks(cluster, fault);
        }
    }

    fn undo_rollbacks(&mut self, cluster: &mut DynCluster<'_>, fault: FaultNumber) {
        self.forbids_rollback = true;
        for node in cluster.config.replicas() {
            if self.was_upgraded[usize::from(node.0)] {
                self.upgrade_replica(cluster, node, fault);
            }
        }
    }
}
